/* command: what every command of the tool is: a row of words, a function, and what they share. The table of
 * them all is in commands.c. */
#ifndef QUORATE_CLI_COMMON_COMMAND_H
#define QUORATE_CLI_COMMON_COMMAND_H

#include "cli/common/args.h"

/* What a command's function returns besides 0, and besides the code of its error, which ends the process
 * with 1. */
enum outcome {
    OUTCOME_USAGE = -1,   /* it was called wrongly, and the error says how: exits with 2 */
    OUTCOME_SILENT = -2,  /* failed, and the function has said so itself: exits with 1 */
    OUTCOME_DIFFERS = -3, /* a comparison is done, and has found differences: exits with 3 */
};

/* For the table of a command whose output is a report: main() prints it only if the command fails, and no
 * progress and no notes. */
#define COMMAND_QUIET                                                                                        \
    {                                                                                                        \
        "quiet", .help = "print nothing unless it fails (for cron)"                                          \
    }

#define COMMAND_KEY                                                                                          \
    {                                                                                                        \
        "idempotency-key", ARGS_TEXT, "KEY",                                                                 \
            .help = "do it once, however often this KEY is used within an hour"                              \
    }

#define COMMAND_OPTIONS(table) .options = (table), .option_count = sizeof(table) / sizeof(table)[0]

struct client;
struct endpoints;
struct env;
struct local_cluster;
struct local_node;

struct command {
    const char *name;    /* one word, or two such as "kv get" */
    const char *usage;   /* what follows the name */
    const char *summary; /* one line */
    const char *details; /* more for --help; ends in a newline; NULL: none */
    const struct args_option *options;
    unsigned option_count;
    const char *how; /* where several commands share a function: what it does for this one, as a->how */
    unsigned words_min, words_max; /* how many words may follow; words_max 0: no more than words_min */
    bool offline; /* it asks no node, like those with FILES: certificates and logins do not matter */
    /* One of these does the work. It returns 0, the code of E, or an outcome. ASK gets a client for the
     * endpoints and the timeout that the arguments name; FILES the files of this machine as an env
     * (local_files.h); LOCAL the cluster on this machine that --dir names, and the node whose number is the
     * first word, or NULL. */
    int (*run)(const struct args *a, struct error *e);
    int (*ask)(const struct args *a, struct client *client, struct error *e);
    int (*files)(const struct args *a, struct env *env, struct error *e);
    int (*local)(const struct args *a, struct local_cluster *c, const struct local_node *node,
                 struct error *e);
};

/* Calls COMMAND->local(). Of its errors, Q_INVALID is wrong usage. (local_command.c) */
int local_run(const struct command *command, const struct args *a, struct error *e);

/* Command number I, from 0, in the order of the help; NULL behind the last. */
const struct command *command_at(unsigned i);

/* The tables that it looks into, each of which ends with a row without a name. */
extern const struct command sql_commands[], kv_commands[], kv_list_commands[], blob_commands[],
    call_commands[], follow_commands[], procedure_commands[], rule_commands[], audit_commands[],
    account_commands[], status_commands[], events_commands[], doctor_commands[], verify_commands[],
    vacuum_commands[], key_rotate_commands[], member_commands[], backup_create_commands[], backup_commands[],
    backup_log_commands[], restore_commands[], key_commands[], recover_commands[], copy_commands[],
    import_commands[], bench_commands[], setup_commands[], local_commands[], log_commands[], run_commands[],
    file_commands[];

enum { COMMAND_DEFAULT_PORT = 4001 };

/* A client for the endpoints and the timeout that the arguments name: --endpoint, else QUORATE_ENDPOINT, else
 * the default. To be freed by the caller. */
int command_client(const struct args *a, struct client **ret_client, struct error *e);
/* The endpoints alone. Errors: as endpoints_add(). */
int command_endpoints(const struct args *a, struct endpoints *ret_endpoints, struct error *e);

/* Checks the values of --level and --idempotency-key, in commands that have them, and warns of options
 * that have no effect beside others. Errors: Q_INVALID. */
int command_check_options(const struct args *a, struct error *e);
/* If OPTION is given: a warning that it has no effect. FORMAT goes on with the cause, such as "with SQL". */
void command_warn_unused(const struct args *a, const char *option, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* The level words of reads. Q_INVALID names those that there are. */
int command_check_level(const char *level, struct error *e);

enum { COMMAND_CONDITION_MAX = 100 };
/* The condition of a write, as a header: OPTION, which is a number or a text, --if-absent or --if-exists.
 * LINE is "" if none is given. Errors: Q_INVALID more than one. */
int command_condition(const struct args *a, const char *option, char line[COMMAND_CONDITION_MAX],
                      struct error *e);

/* How large the file PATH is that was copied. */
void command_print_bytes(const struct args *a, const char *path, uint64_t bytes);

#endif
