#include "cli/backup/backup_create_command.h"

#include <inttypes.h>

#include "cli/access/access.h"
#include "cli/access/answer_print.h"
#include "cli/common/local_files.h"
#include "cli/terminal/command.h"
#include "cli/terminal/progress.h"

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

static void print_made(const struct backup_made *made)
{
    const struct backup_totals *totals = &made->totals;
    const struct backup_prune *prune = &made->prune;

    printf("backup %" PRIu64 "-%" PRIu64 " from node %" PRIu64 "%s: %.1f MB in %" PRIu32 " chunks, %" PRIu32
           " of them new (%.1f MB fetched, %.1f MB stored), %" PRIu32 " reused, in %.1f s, of %s\n",
           made->index, made->term, made->node, made->from_leader ? " (the leader)" : "",
           (double)made->snapshot_bytes / 1e6, totals->chunks_all, totals->chunks_new,
           (double)made->fetched_bytes / 1e6, (double)totals->bytes_new / 1e6,
           totals->chunks_all - totals->chunks_new, (double)made->elapsed_us / 1e6, made->whose.text);
    if (prune->backups > 0 || prune->purge) {
        printf("removed %u older backups, %" PRIu64 " chunks", prune->backups, prune->chunks);
        if (prune->bytes > 0) {
            printf(", %.1f MB", (double)prune->bytes / 1e6);
        }
        if (prune->log_objects > 0) {
            printf(", %" PRIu64 " objects of the archived log", prune->log_objects);
        }
        putchar('\n');
    }
    if (prune->purge && made->keeps_versions) {
        printf("not yet gone: the bucket of %s has versioning, so the removed objects stay as old versions "
               "until you delete these or a rule of the bucket expires them\n",
               made->dir);
    } else if (prune->purge) {
        printf("purged%s: %s has nothing %sfrom before index %" PRIu64 "\n",
               made->has_others ? " in part" : "", made->dir, made->has_others ? "of this history " : "",
               made->index);
    }
}

json_t *backup_made_json(const struct backup_made *made)
{
    const struct backup_totals *totals = &made->totals;
    uint64_t ms = made->elapsed_us / 1000;
    json_t *root =
        json_pack("{s:I,s:I,s:I,s:I,s:I,s:I,s:I,s:I,s:I,s:I,s:f,s:I,s:o*,s:b,s:b}", "index",
                  (json_int_t)made->index, "term", (json_int_t)made->term, "node", (json_int_t)made->node,
                  "bytes", (json_int_t)made->snapshot_bytes, "chunks", (json_int_t)totals->chunks_all,
                  "chunks_new", (json_int_t)totals->chunks_new, "bytes_new", (json_int_t)totals->bytes_new,
                  "chunks_reused", (json_int_t)(totals->chunks_all - totals->chunks_new), "bytes_fetched",
                  (json_int_t)made->fetched_bytes, "pruned", (json_int_t)made->prune.backups, "seconds",
                  (double)ms / 1e3, "pruned_log_objects", (json_int_t)made->prune.log_objects, "dir",
                  json_string(made->dir), "old_versions_stay", made->keeps_versions, "other_histories",
                  made->has_others);

    whose_put_json(&made->whose, root);
    return root;
}

int backup_create(const struct args *a, struct env *env, const char *dir, struct backup_copy *copy,
                  struct backup_made *ret_made, struct error *e)
{
    copy->reporter = progress_reporter();
    copy->accepts_plain = args_flag(a, "plain");
    copy->limit = work_limit_of(a, "timeout");
    TRY(place_config_to_write(a, env, dir, &copy->place, e));
    TRY(backup_copy_run(copy, ret_made, e));
    if (ret_made->may_lack_writes) {
        fprintf(stderr,
                "warning: no ready leader responds, so the backup from node %" PRIu64
                " may lack the newest writes\n",
                ret_made->node);
    }
    if (!args_flag(a, "json")) {
        print_made(ret_made);
    }
    return 0;
}

static int run_copy(const struct args *a, const char *dir, struct backup_copy *copy, struct error *e)
{
    struct env *env = local_files_open(e);
    struct backup_made made;

    if (env == NULL) {
        return (int)e->code;
    }
    copy->rate = (uint64_t)args_number(a, "rate");
    int rv = backup_create(a, env, dir, copy, &made, e);
    local_files_close();
    TRY(rv);
    return args_flag(a, "json") ? answer_print(backup_made_json(&made)) : 0;
}

static int run_backup_create(const struct args *a, struct client *client, struct error *e)
{
    struct backup_copy copy = {
        .client = client, .from = args_text(a, "from"), .keep = (unsigned)args_number(a, "keep")};

    if (!args_given(a, "to")) {
        error_set(e, Q_INVALID, "--to DIR is missing: the directory of the backups");
        return OUTCOME_USAGE;
    }
    return backup_copy_check_from(copy.from, e) != 0 ? OUTCOME_USAGE
                                                     : run_copy(a, args_text(a, "to"), &copy, e);
}

static int run_backup_purge(const struct args *a, struct client *client, struct error *e)
{
    struct backup_copy copy = {.client = client, .from = "any", .purges = true};

    return run_copy(a, a->words[0], &copy, e);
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
