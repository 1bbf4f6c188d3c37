#include "storage/engine/writer_ids.h"

static bool is_watching(const struct writer_ids *w)
{
    return row_ids_watches(w->ids) && !w->is_muted;
}

static void on_written(void *ctx, const struct access *write)
{
    const struct writer_ids *w = ctx;
    struct access only = *write;

    row_ids_note(w->ids, write, NULL);
    if (!w->is_in_command && row_ids_are_held(w->ids)) { /* in a load, or a script in parts */
        row_ids_note_command(w->ids, &(struct rw_set){.is_unknown = true, .access = &only, .count = 1});
    }
}

static void on_row(void *ctx, const char *table, int operation, int64_t before, int64_t after)
{
    struct writer_ids *w = ctx;

    if (is_watching(w)) {
        rw_tracker_row(&w->tracker, table, operation, before, after);
    }
}

void writer_ids_init(struct writer_ids *w, struct row_ids *ids, struct digest *digest)
{
    w->ids = ids;
    w->tracker.noted = on_written;
    w->tracker.ctx = w;
    digest_watch_rows(digest, on_row, w);
}

void writer_ids_close(struct writer_ids *w)
{
    rw_tracker_close(&w->tracker);
}

/* The entry of a COMMIT has only the writes of its transaction, so its reads are unknown. A command that has
 * failed and left nothing is not part of any order. */
static int run_and_note(struct writer_ids *w, struct sql *s, const struct command *command,
                        struct buf *result, struct error *e)
{
    const struct clients_mark before = digest_mark_clients(s->digest);

    w->rw_set.is_unknown = (command->flags & COMMAND_RECORDED) != 0 || !row_ids_are_held(w->ids);
    w->tracker.into = &w->rw_set;
    w->tracker.has_failed = false;
    s->tracker = &w->tracker;
    int rv = sql_run(s, command, 0, result, e);
    s->tracker = NULL;
    w->tracker.into = NULL;
    if (!w->tracker.has_failed || digest_clients_changed(s->digest, &before)) {
        row_ids_note_command(w->ids, &w->rw_set);
    }
    rw_set_close(&w->rw_set);
    return rv;
}

int writer_ids_run(struct writer_ids *w, struct sql *s, const struct command *command, struct buf *result,
                   struct error *e)
{
    if (!is_watching(w)) {
        return sql_run(s, command, 0, result, e);
    }
    TRY(rw_tracker_update(&w->tracker, s->db, s->digest, e));
    bool is_noted =
        (command->flags & COMMAND_RECORDED) != 0 && row_ids_know_commit(w->ids, command->recorded.seed);
    w->is_in_command = true;
    int rv = is_noted ? sql_run(s, command, 0, result, e) : run_and_note(w, s, command, result, e);
    w->is_in_command = false;
    if (is_noted && s->next_base == 0) { /* a call may have fired a trigger */
        row_ids_note_command(w->ids, &(struct rw_set){.is_unknown = true});
    }
    return rv;
}
