#include "storage/transactions/statement_log.h"

#include <assert.h>
#include <stdlib.h>

#include "base/object.h"

static void shorten(struct statement_log *t, uint32_t count)
{
    assert(count <= t->count);
    while (t->count > count) {
        free(t->item[--t->count].tables);
        t->statements.len = t->item[t->count].at;
    }
}

void statement_log_close(struct statement_log *t)
{
    shorten(t, 0);
    free(t->item);
    free(t->savepoint);
    buf_close(&t->statements);
}

size_t statement_log_memory(const struct statement_log *t)
{
    return t->statements.len + t->count * sizeof *t->item;
}

struct cursor statement_log_statement(const struct statement_log *t, uint32_t i)
{
    size_t end = i + 1 < t->count ? t->item[i + 1].at : t->statements.len;

    return cursor_of(t->statements.data + t->item[i].at, end - t->item[i].at);
}

/* Adds item I to the totals of the kept statements if SIGN is 1, and subtracts it if SIGN is UINT64_MAX
 * (-1). */
static void count_kept(struct statement_log *t, uint32_t i, uint64_t sign)
{
    const struct statement_log_cost *cost = &t->item[i].cost;
    const struct cursor statement = statement_log_statement(t, i);

    assert(t->item[i].kept);
    assert(sign == 1 || t->kept > 0);
    t->kept += (uint32_t)sign;
    t->kept_bytes += sign * (cursor_left(&statement) + COMMAND_RECORD_BYTES);
    t->cost.instructions += sign * cost->instructions;
    t->cost.elapsed_ns += sign * cost->elapsed_ns;
    t->cost.rows_affected += sign * cost->rows_affected;
    t->cost.effect += sign * cost->effect;
}

static void put_statement(const struct statement_log *t, struct shared_texts *texts, struct buf *out,
                          struct cursor statement)
{
    if (t->shares_texts) {
        shared_texts_put(texts, out, statement);
    } else {
        buf_put_bytes(out, statement.p, cursor_left(&statement));
    }
}

int statement_log_add(struct statement_log *t, const struct statement_log_item *item, struct cursor statement,
                      struct error *e)
{
    size_t at = t->statements.len;

    t->statements.max = SIZE_MAX;
    put_statement(t, &t->texts, &t->statements, statement);
    if (t->statements.failed != Q_OK || !array_grow(&t->item, t->count, &t->cap, sizeof *t->item)) {
        free(item->tables);
        t->statements.len = at;
        return error_set(e, Q_NOMEM, "out of memory for the transaction");
    }
    t->item[t->count] = *item;
    t->item[t->count].replayed = item->cost;
    t->item[t->count++].at = at;
    t->unvalidated += item->is_unvalidated;
    if (item->kept) {
        count_kept(t, t->count - 1, 1);
    }
    return 0;
}

void statement_log_adopt(struct statement_log *t)
{
    for (uint32_t i = 0; i < t->count; i++) {
        if (t->item[i].kept) {
            count_kept(t, i, UINT64_MAX);
            t->item[i].cost = t->item[i].replayed;
            count_kept(t, i, 1);
        }
    }
}

/* ---- savepoints ---- */

int statement_log_save(struct statement_log *t, uint64_t name, struct error *e)
{
    if (!array_grow(&t->savepoint, t->savepoints, &t->savepoint_cap, sizeof *t->savepoint)) {
        return error_set(e, Q_NOMEM, "out of memory for a savepoint");
    }
    t->savepoint[t->savepoints++] = (struct statement_log_savepoint){name, t->count};
    return 0;
}

size_t statement_log_find_savepoint(const struct statement_log *t, uint64_t name)
{
    size_t depth = t->savepoints;

    while (depth > 0 && t->savepoint[depth - 1].name != name) {
        depth--;
    }
    return depth;
}

void statement_log_release(struct statement_log *t)
{
    assert(t->savepoints > 0);
    t->savepoints--;
}

void statement_log_undo(struct statement_log *t)
{
    assert(t->savepoints > 0);
    uint32_t *first = &t->savepoint[t->savepoints - 1].before;
    bool has_undone = false;

    for (uint32_t i = *first; i < t->count; i++) {
        if (t->item[i].kept) {
            count_kept(t, i, UINT64_MAX);
            t->item[i].kept = false;
            has_undone = true;
        }
    }
    if (!t->has_results) {
        shorten(t, *first);
    } else if (has_undone) {
        t->item[*first].saves++;
        t->item[t->count - 1].undoes++;
    }
    *first = t->count; /* the rows are now what they were at the savepoint */
}

/* ---- COMMIT ---- */

static void put_kept(const struct statement_log *t, enum statement_log_kind kind, struct buf *command,
                     struct buf *records)
{
    struct shared_texts texts = {.at = {0}};

    for (uint32_t i = 0; i < t->count; i++) {
        if (t->item[i].kept && t->item[i].kind == kind) {
            put_statement(t, &texts, command, statement_log_statement(t, i));
            command_put_record(records, &t->item[i].record);
        }
    }
}

void statement_log_put_commit(const struct statement_log *t, struct command_recorded recorded,
                              struct buf *command)
{
    struct buf records = {.max = SIZE_MAX};

    command_put_sql(command, COMMAND_SQL_REQUEST, COMMAND_TRANSACTION, t->kept);
    put_kept(t, LOGGED_WRITE, command, &records);
    put_kept(t, LOGGED_CALL, command, &records);
    recorded.records = cursor_of(records.data, records.len);
    recorded.effect = t->cost.effect;
    command_add_recorded(command, &recorded);
    command->failed = records.failed != Q_OK ? records.failed : command->failed;
    buf_close(&records);
}
