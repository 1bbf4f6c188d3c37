#include "storage/transactions/statement_log.h"

#include <assert.h>
#include <stdlib.h>

#include "base/object.h"
#include "storage/execute/validated_result.h"

static void shorten(struct statement_log *log, uint32_t count)
{
    assert(count <= log->count);
    while (log->count > count) {
        free(log->item[--log->count].tables);
        log->statements.len = log->item[log->count].at;
    }
}

void statement_log_close(struct statement_log *log)
{
    shorten(log, 0);
    free(log->item);
    free(log->savepoint);
    buf_close(&log->statements);
}

size_t statement_log_memory(const struct statement_log *log)
{
    return log->statements.len + log->count * sizeof *log->item;
}

struct cursor statement_log_statement(const struct statement_log *log, uint32_t i)
{
    size_t end = i + 1 < log->count ? log->item[i + 1].at : log->statements.len;

    return cursor_of(log->statements.data + log->item[i].at, end - log->item[i].at);
}

bool statement_log_keeps(const struct statement_log *log, enum statement_log_kind kind)
{
    for (uint32_t i = 0; i < log->count; i++) {
        if (log->item[i].kept && log->item[i].kind == kind) {
            return true;
        }
    }
    return false;
}

/* Adds item I to the totals of the kept statements if SIGN is 1, and subtracts it if SIGN is UINT64_MAX
 * (-1). */
static void count_kept(struct statement_log *log, uint32_t i, uint64_t sign)
{
    const struct statement_log_cost *cost = &log->item[i].cost;
    const struct cursor statement = statement_log_statement(log, i);

    assert(log->item[i].kept);
    assert(sign == 1 || log->kept > 0);
    log->kept += (uint32_t)sign;
    log->kept_bytes += sign * (cursor_left(&statement) + COMMAND_RECORD_BYTES);
    log->cost.instructions += sign * cost->instructions;
    log->cost.elapsed_ns += sign * cost->elapsed_ns;
    log->cost.rows_affected += sign * cost->rows_affected;
    log->cost.effect += sign * cost->effect;
}

int statement_log_add(struct statement_log *log, const struct statement_log_item *item,
                      struct cursor statement, struct error *e)
{
    size_t at = log->statements.len;

    log->statements.max = SIZE_MAX;
    shared_texts_put(&log->texts, &log->statements, statement);
    if (log->statements.failed != Q_OK || !array_grow(&log->item, log->count, &log->cap, sizeof *log->item)) {
        free(item->tables);
        log->statements.len = at;
        return error_set(e, Q_NOMEM, "out of memory for the transaction");
    }
    log->item[log->count] = *item;
    log->item[log->count].replayed = item->cost;
    log->item[log->count++].at = at;
    log->unvalidated += item->is_unvalidated;
    if (item->kept) {
        count_kept(log, log->count - 1, 1);
    } else if (statement_log_is_store_read(item)) {
        log->store_reads++;
        log->kept_bytes += log->statements.len - at + COMMAND_RECORD_BYTES;
        log->cost.elapsed_ns += item->cost.elapsed_ns;
    }
    return 0;
}

void statement_log_adopt(struct statement_log *log)
{
    for (uint32_t i = 0; i < log->count; i++) {
        if (log->item[i].kept) {
            count_kept(log, i, UINT64_MAX);
            log->item[i].cost = log->item[i].replayed;
            count_kept(log, i, 1);
        }
    }
}

/* ---- savepoints ---- */

int statement_log_save(struct statement_log *log, uint64_t name, struct error *e)
{
    if (!array_grow(&log->savepoint, log->savepoints, &log->savepoint_cap, sizeof *log->savepoint)) {
        return error_set(e, Q_NOMEM, "out of memory for a savepoint");
    }
    log->savepoint[log->savepoints++] = (struct statement_log_savepoint){name, log->count};
    return 0;
}

size_t statement_log_find_savepoint(const struct statement_log *log, uint64_t name)
{
    size_t depth = log->savepoints;

    while (depth > 0 && log->savepoint[depth - 1].name != name) {
        depth--;
    }
    return depth;
}

void statement_log_release(struct statement_log *log)
{
    assert(log->savepoints > 0);
    log->savepoints--;
}

void statement_log_undo(struct statement_log *log)
{
    assert(log->savepoints > 0);
    uint32_t *first = &log->savepoint[log->savepoints - 1].before;
    bool has_undone = false, has_store_reads = false;

    for (uint32_t i = *first; i < log->count; i++) {
        has_store_reads = has_store_reads || statement_log_is_store_read(&log->item[i]);
        if (log->item[i].kept) {
            count_kept(log, i, UINT64_MAX);
            log->item[i].kept = false;
            has_undone = true;
        }
    }
    if (!log->has_results && !has_store_reads) {
        shorten(log, *first);
    } else if (has_undone) {
        log->item[*first].saves++;
        log->item[log->count - 1].undoes++;
    }
    *first = log->count; /* the rows are now what they were at the savepoint */
}

/* ---- COMMIT ---- */

/* Appends the CALLS, or else the other statements. Returns the sum of the hashes of the results to validate.
 */
static uint64_t put_items(const struct statement_log *log, bool calls, bool validates, struct buf *command,
                          struct buf *records)
{
    struct shared_texts texts = {.at = {0}};
    uint64_t hashes = 0;

    for (uint32_t i = 0; i < log->count; i++) {
        const struct statement_log_item *item = &log->item[i];
        struct command_record record = item->record;

        if ((item->kind == LOGGED_CALL) != calls ||
            !(item->kept || (validates && statement_log_is_store_read(item)))) {
            continue;
        }
        if (validates && item->shows_stores) {
            record.stream.flags &= (uint16_t)~STREAM_QUERY_ONLY;
            record.stream.flags |= RECORD_VALIDATES_RESULT;
            hashes += item->shown_hash;
        }
        shared_texts_put(&texts, command, statement_log_statement(log, i));
        command_put_record(records, &record);
    }
    return hashes;
}

void statement_log_put_commit(const struct statement_log *log, struct command_recorded recorded,
                              bool validates, struct buf *command)
{
    struct buf records = {.max = SIZE_MAX};

    command_put_sql(command, COMMAND_SQL_REQUEST, COMMAND_TRANSACTION,
                    log->kept + (validates ? log->store_reads : 0));
    recorded.effect = log->cost.effect + put_items(log, false, validates, command, &records);
    put_items(log, true, validates, command, &records);
    recorded.records = cursor_of(records.data, records.len);
    command_add_recorded(command, &recorded);
    command->failed = records.failed != Q_OK ? records.failed : command->failed;
    buf_close(&records);
}
