/* backup create and backup purge: make a new backup of the running cluster. */
#include <inttypes.h>

#include "cli/access/access.h"
#include "cli/access/answer_print.h"
#include "cli/backup/backup_copy.h"
#include "cli/backup/place.h"
#include "cli/common/local_files.h"
#include "cli/terminal/command.h"

#define RATE_OPTION                                                                                          \
    {"rate", ARGS_SIZE, "BYTES", "0", 0, INT64_C(1) << 40, "copy at most so many bytes a second; 0: no limit"}
#define TIMEOUT_OPTION                                                                                       \
    {"timeout",                                                                                              \
     ARGS_TIME,                                                                                              \
     "TIME",                                                                                                 \
     "10m",                                                                                                  \
     1,                                                                                                      \
     86400000,                                                                                               \
     "give up if the snapshot, or another process in DIR, takes longer; the default does not count "         \
     "time in which they make progress"}

static const struct args_option create_options[] = {
    COMMAND_QUIET,
    {"to", ARGS_TEXT, "DIR",
     .help = "directory for the backups, which is created if its parent exists; or s3://BUCKET/PREFIX"},
    {"from", ARGS_TEXT, "WHOM", "any", 0, 0,
     "node to copy from: any (a follower, else the leader), follower, leader or a URL"},
    RATE_OPTION,
    {"keep", ARGS_NUMBER, "N", NULL, 1, 1000000, "keep the newest N backups, remove the others"},
    TIMEOUT_OPTION,
    PLACE_OPTIONS,
    PLACE_PLAIN_OPTION,
};

static const struct args_option purge_options[] = {
    COMMAND_QUIET, RATE_OPTION, TIMEOUT_OPTION, PLACE_OPTIONS, PLACE_PLAIN_OPTION,
};

/* Makes a backup with the settings in COPY, and prints the result. First adds to COPY the options that
 * `backup create` and `backup purge` share. */
static int run_copy(const struct args *a, struct client *client, struct backup_copy *copy, struct error *e)
{
    struct backup_made made;

    copy->args = a;
    copy->client = client;
    copy->rate = (uint64_t)args_number(a, "rate");
    copy->limit = work_limit_of(a, "timeout");
    copy->env = local_files_open(e);
    if (copy->env == NULL) {
        return (int)e->code;
    }
    int rv = backup_copy_run(copy, &made, e);
    local_files_close();
    if (rv == 0 && args_flag(a, "json")) {
        answer_print(backup_made_json(&made));
    } else if (rv == 0) {
        backup_made_print(&made);
    }
    return rv;
}

static int run_backup_create(const struct args *a, struct client *client, struct error *e)
{
    struct backup_copy copy = {
        .dir = args_text(a, "to"), .from = args_text(a, "from"), .keep = (unsigned)args_number(a, "keep")};

    if (copy.dir == NULL) {
        error_set(e, Q_INVALID, "--to DIR is missing: the directory of the backups");
        return OUTCOME_USAGE;
    }
    return backup_copy_check_from(copy.from, e) != 0 ? OUTCOME_USAGE : run_copy(a, client, &copy, e);
}

static int run_backup_purge(const struct args *a, struct client *client, struct error *e)
{
    struct backup_copy copy = {.dir = a->words[0], .from = "any", .purges = true};

    return run_copy(a, client, &copy, e);
}

const struct command backup_create_commands[] = {
    {"backup create", "--to DIR", "back up the database into a directory or an object store",
     "The first backup copies everything. Each later one fetches and stores only the changed\n"
     "pages. The next backup resumes an interrupted one. If DIR has the backups of another\n"
     "history, as after a restore, the backup goes to a folder in it.\n",
     COMMAND_OPTIONS(create_options), .ask = run_backup_create},
    {"backup purge", "DIR", "make a backup, then remove all older ones and their archived log",
     "No moment before the new backup can be restored afterwards. Nodes may keep backing up to DIR.\n"
     "Nothing is removed until the new backup is complete. To remove the data of a person, use\n"
     "quorate forget --purge --purge-backups DIR, which cleans the nodes first.\n",
     COMMAND_OPTIONS(purge_options), .words_min = 1, .ask = run_backup_purge},
    {.name = NULL},
};
