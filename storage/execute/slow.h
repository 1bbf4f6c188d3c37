/* slow: logs the statements that took longer than SLOW_MS, according to the times in their results. A log
 * line omits the statement's text, which may hold a user's data:
 *
 *     slow_statement kind=write ms=1250 index=42    the entry's index; for a read, the index that it saw
 *     slow_entry ms=1250 index=42                   no single statement of the entry took that long
 *
 * It also lists the recent slow statements for the status. Statements that differ only in their values share
 * an item, and the values are not kept: `UPDATE t SET a = ? WHERE id = ?`. Threads: any. */
#ifndef QUORATE_STORAGE_EXECUTE_SLOW_H
#define QUORATE_STORAGE_EXECUTE_SLOW_H

#include <pthread.h>

#include "storage/command/result.h"
#include "storage/command/store_types.h"

enum { SLOW_MS = 1000 };

enum { SLOW_LIST_MAX = 16, SLOW_SQL_MAX = 400 };

struct slow_statement {
    char sql[SLOW_SQL_MAX]; /* a truncated text ends with ... */
    bool writes;
    uint64_t count, max_ms;
    uint64_t last_ns; /* the end of its last run, by the clock of CONFIG */
    uint64_t index;   /* the log index of that run; for a read, the index that it saw */
};

struct slow_list {
    const struct store_config *config; /* has the clock and the log callback */
    pthread_mutex_t lock;
    unsigned count;
    struct slow_statement statement[SLOW_LIST_MAX];
};

/* CONFIG is kept. */
void slow_list_init(struct slow_list *list, const struct store_config *config);
void slow_list_close(struct slow_list *list);
/* Adds a statement. If the list is full, it replaces the oldest item. */
void slow_list_add(struct slow_list *list, const char *sql, size_t n, bool writes, uint64_t ms,
                   uint64_t now_ns, uint64_t index);
/* Copies the entries, newest first; returns how many there are. */
unsigned slow_list_copy(struct slow_list *list, struct slow_statement ret_statements[SLOW_LIST_MAX]);

/* Called after an entry was applied or a read has ended, which took ELAPSED_NS in all. ENTRY is the entry's
 * bytes (batch.h). RESULTS has one blob per command; RESULT is the one result of the read. Both return at
 * once unless ELAPSED_NS is slow. */
void slow_record_write(struct slow_list *list, uint64_t elapsed_ns, uint64_t index, struct cursor entry,
                       struct cursor results);
void slow_record_read(struct slow_list *list, uint64_t elapsed_ns, uint64_t index,
                      const struct command *command, struct cursor result);

#endif
