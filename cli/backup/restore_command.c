/* restore: the directory of a node of a new cluster, out of a backup or of an SQLite file. */
#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "cli/backup/restore.h"
#include "cli/common/clock.h"
#include "cli/common/command.h"
#include "cli/net/answer.h"
#include "cluster/directory/members.h"
#include "env/address.h"

static const struct args_option options[] = {
    {"from", ARGS_TEXT, "DIR|FILE", .help = "a directory of backups, or an SQLite file"},
    {"index", ARGS_TEXT, "BACKUP",
     .help =
         "the backup as quorate backup list names it, such as 1938-3, or its index (default: the newest)"},
    {"dir", ARGS_TEXT, "DIR", .help = "directory for the node's data, empty or new"},
    {"id", ARGS_NUMBER, "N", NULL, 1, INT64_MAX, "id of this node in --members"},
    {"members", ARGS_TEXT, "LIST",
     .help = "all nodes of the new cluster: 1=host:port,2=host:port,3=host:port"},
    {"cluster-name", ARGS_TEXT, "NAME", .help = "name of the new cluster (default: the name in the backup)"},
    {"foreign-keys", .help = "the new cluster enforces foreign keys, as quorated --foreign-keys"},
    {"sql-instructions", ARGS_NUMBER, "N", NULL, 100000, INT64_C(1) << 50, "the same option of quorated"},
    {"no-scan", .help = "do not read the new database again to compare it with its digest"},
};

/* INDEX or INDEX-TERM. */
static int take_backup_name(const char *name, struct restore *r, struct error *e)
{
    char *end = NULL;

    errno = 0;
    r->index = isdigit((unsigned char)name[0]) ? strtoull(name, &end, 10) : 0;
    if (r->index != 0 && end[0] == '-' && end[1] >= '1' && end[1] <= '9') {
        r->term = strtoull(end + 1, &end, 10);
    }
    return r->index != 0 && *end == '\0' && errno == 0
               ? 0
               : error_set(e, Q_INVALID,
                           "--index: \"%s\" is no name of a backup, such as 1938-3 in quorate backup list",
                           name);
}

static int take_arguments(const struct args *a, struct peers_member members[PEERS_MAX],
                          struct restore *ret_restore, struct error *e)
{
    static const char *const needed[] = {"from", "dir", "id", "members"};
    struct restore r = {
        .from = args_text(a, "from"),
        .dir = args_text(a, "dir"),
        .id = (uint64_t)args_number(a, "id"),
        .members = members,
        .cluster_name = args_text(a, "cluster-name"),
        .foreign_keys = args_flag(a, "foreign-keys"),
        .instructions_max = (uint64_t)args_number(a, "sql-instructions"),
        .scan = !args_flag(a, "no-scan"),
    };

    for (unsigned i = 0; i < sizeof needed / sizeof needed[0]; i++) {
        if (!args_given(a, needed[i])) {
            return error_set(e, Q_INVALID, "--%s is missing", needed[i]);
        }
    }
    if (args_given(a, "index") && take_backup_name(args_text(a, "index"), &r, e) != 0) {
        return (int)e->code;
    }
    if (members_parse(args_text(a, "members"), address_with_port, members, &r.count, e) != 0) {
        return error_wrap(e, "--members");
    }
    for (unsigned i = 0; i < r.count; i++) {
        if (members[i].id == r.id) {
            *ret_restore = r;
            return 0;
        }
    }
    return error_set(e, Q_INVALID, "--members does not name node %" PRIu64, r.id);
}

static void restore_tell(const struct args *a, const struct restore *r, uint64_t us)
{
    if (args_flag(a, "json")) {
        answer_print(json_pack("{s:s,s:I,s:I,s:I,s:s,s:f,s:s}", "dir", r->dir, "id", (json_int_t)r->id,
                               "index", (json_int_t)r->at_index, "term", (json_int_t)r->at_term,
                               "cluster_name", r->name, "seconds", (double)us / 1e6, "note", r->note));
        return;
    }
    if (r->note[0] != '\0') {
        fprintf(stderr, "note: %s\n", r->note);
    }
    printf("restored node %" PRIu64 " into %s at index %" PRIu64 " of term %" PRIu64 ", in %.1f s\n", r->id,
           r->dir, r->at_index, r->at_term, (double)us / 1e6);
    /* Quorated has to be told at each start what decides results. */
    printf("Start it with: quorated --dir %s%s", r->dir, r->foreign_keys ? " --foreign-keys" : "");
    if (r->instructions_max != 0) {
        printf(" --sql-instructions %" PRIu64, r->instructions_max);
    }
    printf(" ... (the directory knows id, members and name)\n");
    if (r->of_backup) {
        printf("The new cluster needs a new backup-dir, such as %s/restored-%" PRIu64 ".\n", r->from,
               r->at_index);
    }
    if (r->count > 1) {
        printf("The other members are restored in the same way, from the same backup with the same "
               "--members.\n");
    }
}

static int restore_command_run(const struct args *a, struct env *env, struct error *e)
{
    struct peers_member members[PEERS_MAX];
    struct progress progress;
    struct restore r;
    uint64_t started_us = clock_us();

    if (take_arguments(a, members, &r, e) != 0) {
        return OUTCOME_USAGE;
    }
    progress_begin(&progress, "chunks", "restored");
    r.progress = &progress;
    r.env = env;
    int rv = restore_run(&r, e);
    if (rv == 0) {
        restore_tell(a, &r, clock_us() - started_us);
    }
    return rv;
}

const struct command restore_commands[] = {
    {"restore", "--from DIR|FILE --dir DIR --id N --members LIST",
     "create a node of a new cluster from a backup or an SQLite file",
     "Run it on each machine of the new cluster with the same --members, --from and --index, then\n"
     "start quorated there. Or restore one machine, and let the others join it. Nodes of the old\n"
     "cluster and of the new one refuse each other. For a cluster that runs, restore into a spare\n"
     "directory, and load its db.sqlite: quorate load --replace DIR/db.sqlite\n"
     "\n"
     "What is read is verified, and stays unchanged. If the command is killed, remove the\n"
     "directory and run it again.\n",
     COMMAND_OPTIONS(options), .files = restore_command_run},
    {.name = NULL},
};
