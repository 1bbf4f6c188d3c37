/* row_ids: the leader's counters of row ids, one for each table, while transactions run concurrently. Without
 * them, each transaction would give its new row the same id.
 *
 * A transaction reserves ids, and keeps them until it ends. While ids are reserved, a single write also takes
 * its ids from the counter (given_ids.h). Any other new row may get a reserved id; the transaction that
 * reserved that id then cannot commit. A counter that nothing depends on restarts at the highest id of its
 * table, so a lone client gets the ids that SQLite would choose.
 *
 * Threads: any. */
#ifndef QUORATE_STORAGE_EXECUTE_ROW_IDS_H
#define QUORATE_STORAGE_EXECUTE_ROW_IDS_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/buf.h"
#include "base/list.h"
#include "storage/command/command.h"

/* One per store. The caller owns the memory; the fields are private. */
struct row_ids {
    atomic_bool watches;
    _Atomic uint64_t clock; /* counts the rows that were noted */
    pthread_mutex_t lock;   /* guards what follows */
    struct list counters, writes;
};

/* One per transaction. Zeroed at first. */
struct row_ids_holder {
    uint64_t seen;            /* set by the owner: row_ids_clock() at its snapshot */
    _Atomic uint64_t ordered; /* set by the owner: tables in which no higher id may commit first */

    /* Private. */
    atomic_bool is_taken;    /* True if another row has taken one of the holder's ids. */
    _Atomic uint64_t passed; /* the tables in which another row has got a higher id */
    bool has_some;
    struct id_counter *last; /* of the last row_ids_reserve() */
};

/* Returns a case-insensitive hash of a table's name. */
uint32_t row_ids_hash(const char *table, size_t n);
/* Returns the bit of HASH in a set of tables. Tables can share a bit, so a set has false positives. */
static inline uint64_t row_ids_bit(uint32_t hash)
{
    return UINT64_C(1) << hash % 64;
}

/* True if HOLDER cannot commit with its ids. */
static inline bool row_ids_are_lost(const struct row_ids_holder *holder)
{
    return atomic_load(&holder->is_taken) ||
           (atomic_load(&holder->passed) & atomic_load(&holder->ordered)) != 0;
}

void row_ids_init(struct row_ids *ids);
void row_ids_close(struct row_ids *ids);

/* WATCHES is true while transactions run concurrently; it is false at first. Turn it on before the first of
 * them takes a snapshot. */
void row_ids_watch(struct row_ids *ids, bool watches);
static inline bool row_ids_watches(const struct row_ids *ids)
{
    return atomic_load(&ids->watches);
}
/* Called while the writer is stopped. */
static inline uint64_t row_ids_clock(const struct row_ids *ids)
{
    return atomic_load(&ids->clock);
}

/* Records that a row of TABLE gets ID: on the writer if BY is NULL, otherwise in a pending COMMIT of BY. */
void row_ids_note(struct row_ids *ids, const char *table, int64_t id, const struct row_ids_holder *by);

/* Reserves COUNT ids above HIGHEST, the table's highest id as HOLDER sees it. Returns the first id, or 0 if
 * none are available. */
int64_t row_ids_reserve(struct row_ids *ids, struct row_ids_holder *holder, const char *table,
                        int64_t highest, uint32_t count);
/* Extends the last reservation of HOLDER: its statement has used the ids up to LAST. */
void row_ids_extend(struct row_ids *ids, struct row_ids_holder *holder, int64_t last);
void row_ids_release(struct row_ids *ids, struct row_ids_holder *holder);

/* A single write that is proposed but not yet applied. */
struct row_ids_write;
/* Counts the rows that the SQL COMMAND inserts; BYTES is its encoding. The caller proposes *RET_BYTES in
 * place of BYTES. They are borrowed from the result, and are no longer than MAX. Returns NULL if the command
 * inserts no rows, or if out of memory. */
struct row_ids_write *row_ids_begin_write(struct row_ids *ids, const struct command *command,
                                          struct cursor bytes, size_t max, struct cursor *ret_bytes);
/* WRITE may be NULL. */
void row_ids_end_write(struct row_ids *ids, struct row_ids_write *write);

#endif
