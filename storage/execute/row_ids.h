/* row_ids: the leader's counters of row ids, one for each table, while transactions run side by side. Without
 * them each transaction would give its new row the same id.
 *
 * A transaction reserves ids, and keeps them until it ends. A single write takes its ids from the counter,
 * too, if some are reserved (given_ids.h). Any other new row may get a reserved id: the transaction that has
 * it then cannot commit. A counter that nothing depends on begins again at the highest id of its table, so a
 * client that is alone gets the ids of SQLite.
 *
 * Threads: any. */
#ifndef QUORATE_STORAGE_EXECUTE_ROW_IDS_H
#define QUORATE_STORAGE_EXECUTE_ROW_IDS_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/buf.h"
#include "base/list.h"
#include "storage/command/command.h"

/* Of one store. Memory of the caller; private. */
struct row_ids {
    atomic_bool watches;
    _Atomic uint64_t clock; /* counts the rows that were noted */
    pthread_mutex_t lock;   /* guards what follows */
    struct list counters, writes;
};

/* Of one transaction. Zeros at first. */
struct row_ids_holder {
    uint64_t seen;            /* to be set: row_ids_clock() at its snapshot */
    _Atomic uint64_t ordered; /* to be set: the tables in which no higher id may commit before its own */

    /* Private. */
    atomic_bool is_taken;    /* another row has got one of its ids */
    _Atomic uint64_t passed; /* the tables in which another row has got a higher id */
    bool has_some;
    struct id_counter *last; /* of the last row_ids_reserve() */
};

/* Of the name of a table, in any case of letters. */
uint32_t row_ids_hash(const char *table, size_t n);
/* A set of tables has this bit for each hash. It may seem to have other tables, too. */
static inline uint64_t row_ids_bit(uint32_t hash)
{
    return UINT64_C(1) << hash % 64;
}

/* Whether HOLDER cannot commit with its ids. */
static inline bool row_ids_are_lost(const struct row_ids_holder *holder)
{
    return atomic_load(&holder->is_taken) ||
           (atomic_load(&holder->passed) & atomic_load(&holder->ordered)) != 0;
}

void row_ids_init(struct row_ids *ids);
void row_ids_close(struct row_ids *ids);

/* Whether transactions run side by side; at first not. It is on before the first of them takes a snapshot. */
void row_ids_watch(struct row_ids *ids, bool watches);
static inline bool row_ids_watches(const struct row_ids *ids)
{
    return atomic_load(&ids->watches);
}
/* While the writer is stopped. */
static inline uint64_t row_ids_clock(const struct row_ids *ids)
{
    return atomic_load(&ids->clock);
}

/* A row of TABLE gets this ID: on the writer if BY is NULL, else in a COMMIT of BY that is on its way. */
void row_ids_note(struct row_ids *ids, const char *table, int64_t id, const struct row_ids_holder *by);

/* The first of COUNT ids above HIGHEST, which is that of the table as HOLDER sees it. 0: there are none. */
int64_t row_ids_reserve(struct row_ids *ids, struct row_ids_holder *holder, const char *table,
                        int64_t highest, uint32_t count);
/* The statement that has reserved last has used the ids up to LAST. */
void row_ids_extend(struct row_ids *ids, struct row_ids_holder *holder, int64_t last);
void row_ids_release(struct row_ids *ids, struct row_ids_holder *holder);

/* A single write on its way through the log. */
struct row_ids_write;
/* Counts the rows that the SQL COMMAND inserts; it has these BYTES. RET_BYTES, borrowed from the result, go
 * into the log in their place, and are no longer than MAX. NULL: it inserts none, or there is no memory. */
struct row_ids_write *row_ids_begin_write(struct row_ids *ids, const struct command *command,
                                          struct cursor bytes, size_t max, struct cursor *ret_bytes);
/* NULL is fine. */
void row_ids_end_write(struct row_ids *ids, struct row_ids_write *write);

#endif
