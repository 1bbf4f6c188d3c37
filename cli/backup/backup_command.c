/* backup list, verify, prune: what a directory of backups holds, whether it is sound, and less of it. They
 * need no node. */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "cli/backup/pruning.h"
#include "cli/common/clock.h"
#include "cli/common/command.h"
#include "cli/common/progress.h"
#include "cli/common/table.h"
#include "cli/net/answer.h"
#include "snapshots/backup.h"

static int list_table(const struct catalog *catalog, struct error *e)
{
    struct table t;

    table_begin(&t, "BACKUP|MADE|>NODE|>MB|>CHUNKS");
    for (unsigned i = 0; i < catalog->count; i++) {
        const struct catalog_entry *entry = &catalog->entry[i];
        char date[CLOCK_DATE_MAX];

        clock_date(entry->made_ms, date);
        table_addf(&t, "%" PRIu64 "-%" PRIu64, entry->index, entry->term);
        table_add(&t, entry->damaged ? "damaged: its manifest cannot be read" : date);
        table_addf(&t, entry->damaged ? "-" : "%" PRIu64, entry->node);
        table_addf(&t, entry->damaged ? "-" : "%.1f", (double)entry->snapshot_bytes / 1e6);
        table_addf(&t, entry->damaged ? "-" : "%" PRIu32, entry->chunks);
    }
    return table_end(&t, e);
}

static void list_json(const struct catalog *catalog)
{
    json_t *all = json_array();

    for (unsigned i = 0; i < catalog->count; i++) {
        const struct catalog_entry *entry = &catalog->entry[i];
        json_array_append_new(
            all, json_pack("{s:I,s:I,s:b,s:I,s:I,s:I,s:I}", "index", (json_int_t)entry->index, "term",
                           (json_int_t)entry->term, "damaged", entry->damaged, "made_ms",
                           (json_int_t)entry->made_ms, "node", (json_int_t)entry->node, "bytes",
                           (json_int_t)entry->snapshot_bytes, "chunks", (json_int_t)entry->chunks));
    }
    answer_print(all);
}

static int run_list(const struct args *a, struct env *env, struct error *e)
{
    struct backup *backup;
    int rv = backup_open(env, a->words[0], BACKUP_READ, &backup, e);

    if (rv != 0) {
        return rv;
    }
    if (args_flag(a, "json")) {
        list_json(backup->catalog);
    } else {
        rv = list_table(backup->catalog, e);
    }
    backup_close(backup);
    return rv;
}

struct findings {
    json_t *damages, *each; /* NULL: they are printed as they come */
    unsigned told;          /* damages */
    struct progress progress;
};

static void on_damage(void *ctx, const struct error *what)
{
    struct findings *f = ctx;

    f->told++;
    if (f->damages != NULL) {
        json_array_append_new(f->damages, json_string(what->text));
    } else {
        progress_end(&f->progress);
        printf("damaged: %s\n", what->text);
    }
}

static void on_backup(void *ctx, const struct catalog_entry *entry, bool whole)
{
    struct findings *f = ctx;

    if (f->each != NULL) {
        json_array_append_new(f->each, json_pack("{s:I,s:I,s:b}", "index", (json_int_t)entry->index, "term",
                                                 (json_int_t)entry->term, "whole", whole));
    } else {
        progress_end(&f->progress);
        printf("backup %" PRIu64 "-%" PRIu64 ": %s\n", entry->index, entry->term,
               whole ? "whole" : "damaged, it cannot be restored");
    }
}

static void on_progress(void *ctx, uint64_t bytes_done, uint64_t bytes_all)
{
    struct findings *f = ctx;

    progress_step(&f->progress, f->progress.facts.rows + 1, bytes_done, bytes_all);
}

static void tell_verified(const struct findings *f, const struct backup_verify *v)
{
    if (f->damages == NULL && v->being_made) {
        puts("the first backup is being made: there is none yet that could be verified");
        return;
    }
    if (f->damages == NULL) {
        printf("%u backups, %u of them damaged; read %" PRIu64 " chunks, %.1f MB\n", v->backups,
               v->damaged_backups, v->chunks_read, (double)v->bytes_read / 1e6);
        if (v->chunks_damaged > 0 && v->remove_damaged) {
            printf("removed %" PRIu64
                   " damaged chunks: the next quorate backup create fetches again what is missing and "
                   "the database still has\n",
                   v->chunks_removed);
        }
        return;
    }
    answer_print(json_pack("{s:i,s:i,s:I,s:I,s:I,s:I,s:O,s:O}", "backups", (int)v->backups, "damaged_backups",
                           (int)v->damaged_backups, "chunks_read", (json_int_t)v->chunks_read, "bytes_read",
                           (json_int_t)v->bytes_read, "chunks_damaged", (json_int_t)v->chunks_damaged,
                           "chunks_removed", (json_int_t)v->chunks_removed, "damages", f->damages, "each",
                           f->each));
}

static int run_verify(const struct args *a, struct env *env, struct error *e)
{
    struct findings f = {.damages = args_flag(a, "json") ? json_array() : NULL,
                         .each = args_flag(a, "json") ? json_array() : NULL};
    struct backup_verify v = {.damage = on_damage,
                              .backup = on_backup,
                              .progress = on_progress,
                              .ctx = &f,
                              .remove_damaged = args_flag(a, "remove-damaged")};
    struct backup *backup;
    int rv = backup_open(env, a->words[0], v.remove_damaged ? BACKUP_WRITE : BACKUP_READ, &backup, e);

    if (rv == 0) {
        progress_begin(&f.progress, "chunks", "verified");
        rv = backup_verify(backup, &v, e);
        progress_end(&f.progress);
        backup_close(backup);
    }
    if (rv == 0) {
        tell_verified(&f, &v);
    }
    json_decref(f.damages);
    json_decref(f.each);
    return rv == 0 && (v.damaged_backups > 0 || f.told > 0) ? OUTCOME_SILENT : rv;
}

static int run_prune(const struct args *a, struct env *env, struct error *e)
{
    struct backup_prune prune = {.keep = (unsigned)args_number(a, "keep")};
    struct backup *backup;

    if (!args_given(a, "keep") && !args_given(a, "older-than")) {
        error_set(e, Q_INVALID,
                  "--keep N or --older-than TIME is missing: it says which backups are deleted");
        return OUTCOME_USAGE;
    }
    if (args_given(a, "older-than")) {
        uint64_t now = env_wall_ms(env), age = (uint64_t)args_number(a, "older-than");
        prune.before_ms = now > age ? now - age : 1;
    }
    int rv = backup_open(env, a->words[0], BACKUP_WRITE, &backup, e);
    if (rv != 0) {
        return rv;
    }
    rv = pruning_run(backup, &prune, e);
    backup_close(backup);
    if (rv != 0) {
        return rv;
    }
    if (args_flag(a, "json")) {
        printf("{\"removed\":%u,\"kept\":%u,\"chunks\":%" PRIu64 ",\"bytes\":%" PRIu64 ",\"damaged\":%u}\n",
               prune.backups, prune.kept, prune.chunks, prune.bytes, prune.damaged);
    } else {
        printf("removed %u backups and %" PRIu64 " chunks, %.1f MB; %u backups are left\n", prune.backups,
               prune.chunks, (double)prune.bytes / 1e6, prune.kept);
    }
    return 0;
}

static const struct args_option verify_options[] = {
    COMMAND_QUIET,
    {"remove-damaged", .help = "remove damaged chunks; the next backup copies what it needs of them"},
};

static const struct args_option prune_options[] = {
    COMMAND_QUIET,
    {"keep", ARGS_NUMBER, "N", NULL, 1, 1000000, "keep the newest N backups, remove the others"},
    {"older-than", ARGS_TIME, "TIME", NULL, 0, INT64_C(3650) * 86400000,
     "remove backups that are older than this, but never the newest"},
};

const struct command backup_commands[] = {
    {"backup list", "DIR", "list the backups in a directory", .words_min = 1, .files = run_list},
    {"backup verify", "DIR", "read all backups in a directory and report damage",
     "Says for each backup whether it is whole. Exits with 1 if something is damaged. Damage that\n"
     "several backups share is reported once.\n",
     COMMAND_OPTIONS(verify_options), .words_min = 1, .files = run_verify},
    {"backup prune", "DIR", "remove old backups", COMMAND_OPTIONS(prune_options), .words_min = 1,
     .files = run_prune},
    {.name = NULL},
};
