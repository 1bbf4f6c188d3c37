/* command: describes a subcommand of `quorate` (name, options, function), and declares the helpers that
 * commands share. cli/commands.c has the table of all commands. */
#ifndef QUORATE_CLI_TERMINAL_COMMAND_H
#define QUORATE_CLI_TERMINAL_COMMAND_H

#include "cli/terminal/args.h"

/* Special results of a command's function. It may also return 0, or an error code, which makes the process
 * exit with 1. */
enum outcome {
    /* The command line is wrong, and the command's error says how. The process exits with 2. */
    OUTCOME_USAGE = -1,
    OUTCOME_SILENT = -2, /* The command failed and has printed its own error. The process exits with 1. */
    /* The command completed a comparison, and found differences. The process exits with 3. */
    OUTCOME_DIFFERS = -3,
};

/* The option --quiet, for a command that prints a report. With it, main() prints the report only if the
 * command fails, and progress and notes are suppressed. */
#define COMMAND_QUIET {"quiet", .help = "print nothing unless it fails (for cron)"}

#define COMMAND_KEY                                                                                          \
    {"idempotency-key", ARGS_TEXT, "KEY",                                                                    \
     .help = "execute only once, however often this KEY is used within an hour"}

#define COMMAND_LEADER_TERM                                                                                  \
    {"leader-term", ARGS_NUMBER, "TERM", NULL, 1, INT64_MAX, "write only in this leader term, or fail"}

#define COMMAND_OPTIONS(table) .options = (table), .option_count = sizeof(table) / sizeof(table)[0]

struct client;
struct endpoints;
struct env;
struct local_choice;
struct local_cluster;

struct command {
    const char *name;    /* the command's name: one word, or two such as "kv get" */
    const char *usage;   /* the command's arguments, as the usage line shows them after its name */
    const char *summary; /* a one-line description of the command, for the help */
    const char *details; /* further text for --help, ending in a newline; may be NULL */
    const struct args_option *options;
    unsigned option_count;
    /* If several commands share a function, this text tells it which one to run. It is passed in struct
     * args. */
    const char *how;
    /* The minimum and maximum number of positional arguments. A maximum of 0 means exactly the minimum. */
    unsigned words_min, words_max;
    /* True if the command contacts no node, and needs no certificate or login; implied by FILES. */
    bool offline;
    /* The command's handler: exactly one of RUN, ASK, FILES and LOCAL is set. It returns 0, an error code, or
     * a value of `enum outcome`. ASK receives a client with the endpoints and timeout of the arguments. FILES
     * receives an env for local files (local_files.h). LOCAL receives the local cluster in --dir, and
     * the nodes that the first positional argument names, if there is one. */
    int (*run)(const struct args *a, struct error *e);
    int (*ask)(const struct args *a, struct client *client, struct error *e);
    int (*files)(const struct args *a, struct env *env, struct error *e);
    int (*local)(const struct args *a, struct local_cluster *c, const struct local_choice *nodes,
                 struct error *e);
};

/* Calls COMMAND->local(), and treats Q_INVALID as wrong usage. Defined in local_command.c. */
[[nodiscard]] int local_run(const struct command *command, const struct args *a, struct error *e);

/* Returns command number I, from 0, in the order of the help, or NULL after the last. */
const struct command *command_at(unsigned i);

/* The tables of all commands, which command_at() iterates over. Each ends with a row whose name is NULL. */
extern const struct command sql_commands[], kv_commands[], kv_list_commands[], blob_commands[],
    call_commands[], follow_commands[], procedure_commands[], rule_commands[], audit_commands[],
    account_commands[], status_commands[], events_commands[], doctor_commands[], verify_commands[],
    vacuum_commands[], key_rotate_commands[], member_commands[], backup_create_commands[], backup_commands[],
    backup_log_commands[], restore_commands[], key_commands[], recover_commands[], copy_commands[],
    import_commands[], bench_commands[], setup_commands[], local_commands[], chaos_commands[], log_commands[],
    run_commands[], file_commands[], write_commands[];

/* Creates a client with the timeout of the arguments. The endpoints come from the first of these that exists:
 * --endpoint, QUORATE_ENDPOINT, local_directory_find_last() unless --dir is given, the default. The caller
 * frees the client. */
[[nodiscard]] int command_client(const struct args *a, struct client **ret_client, struct error *e);
/* Returns the endpoints that command_client() would use. Errors: as endpoints_add(). */
[[nodiscard]] int command_endpoints(const struct args *a, struct endpoints *ret_endpoints, struct error *e);

/* Returns the value of --leader-term, or 0. */
uint64_t command_leader_term(const struct args *a);
/* With --leader-term, calls client_keep_fencing_nodes(). Call it before the first write. */
[[nodiscard]] int command_check_fencing(const struct args *a, struct endpoints *endpoints, struct error *e);

/* Checks the values of --level and --idempotency-key, in commands that have them, and warns of options
 * that have no effect beside others. Errors: Q_INVALID. */
[[nodiscard]] int command_check_options(const struct args *a, struct error *e);
/* If OPTION is given, warns that it has no effect. FORMAT ends the sentence, as in "with SQL". */
void command_warn_unused(const struct args *a, const char *option, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Checks that LEVEL names a read consistency level. Errors: Q_INVALID, with a list of the valid levels. */
[[nodiscard]] int command_check_level(const char *level, struct error *e);

enum { COMMAND_CONDITION_MAX = 100 };
/* Writes the If-Match or If-None-Match header of a conditional write to LINE, or "" if there is no condition.
 * The condition comes from --if-absent, --if-exists, or the numeric or text option named OPTION, such as
 * "if-version". Errors: Q_INVALID if more than one is given. */
[[nodiscard]] int command_condition(const struct args *a, const char *option,
                                    char line[COMMAND_CONDITION_MAX], struct error *e);

/* Prints the size of the copied file PATH, as text or, with --json, as JSON. */
void command_print_bytes(const struct args *a, const char *path, uint64_t bytes);

#endif
