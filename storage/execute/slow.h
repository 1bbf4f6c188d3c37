/* slow: tells the operator which statements took longer than SLOW_MS, from what their results say of it.
 * Lines have no text of a statement, which may hold a user's data:
 *
 *     slow_statement kind=write ms=1250 index=42    index: of the entry; of a read, what it has seen
 *     slow_entry ms=1250 index=42                   none of its statements alone took so long
 *
 * and puts the slowest recent ones into a list for the status. Statements that differ only in their values
 * are one entry there, and values are not kept: `UPDATE t SET a = ? WHERE id = ?`. Any thread. */
#ifndef QUORATE_STORAGE_EXECUTE_SLOW_H
#define QUORATE_STORAGE_EXECUTE_SLOW_H

#include <pthread.h>

#include "storage/command/result.h"
#include "storage/command/store_types.h"

enum { SLOW_MS = 1000 };

enum { SLOW_LIST_MAX = 16, SLOW_SQL_MAX = 400 };

struct slow_statement {
    char sql[SLOW_SQL_MAX]; /* a longer one ends with ... */
    bool writes;
    uint64_t count, max_ms;
    uint64_t last_ns; /* when it ended last, by the clock of CONFIG */
    uint64_t index;   /* of the log entry, then; of a read, what it has seen */
};

struct slow_list {
    const struct store_config *config; /* its clock, and the callback for lines */
    pthread_mutex_t lock;
    unsigned count;
    struct slow_statement statement[SLOW_LIST_MAX];
};

/* CONFIG is kept. */
void slow_list_init(struct slow_list *list, const struct store_config *config);
void slow_list_close(struct slow_list *list);
/* In place of the entry that is oldest if there is no room. */
void slow_list_add(struct slow_list *list, const char *sql, size_t n, bool writes, uint64_t ms,
                   uint64_t now_ns, uint64_t index);
/* Copies the entries, newest first; returns how many there are. */
unsigned slow_list_copy(struct slow_list *list, struct slow_statement ret_statements[SLOW_LIST_MAX]);

/* After an entry was applied, or a read ended, that took ELAPSED_NS in all. ENTRY: its bytes (batch.h).
 * RESULTS: blobs, one a command, or the bytes of the one result. Costs nothing if that was quick. */
void slow_record_write(struct slow_list *list, uint64_t elapsed_ns, uint64_t index, struct cursor entry,
                       struct cursor results);
void slow_record_read(struct slow_list *list, uint64_t elapsed_ns, uint64_t index,
                      const struct command *command, struct cursor result);

#endif
