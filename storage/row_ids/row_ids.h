/* row_ids: the leader's counters of row ids, one for each table. Without them, concurrent transactions would
 * give their new rows the same id.
 *
 *     holder         a transaction that can reserve ids. It keeps them until it ends.
 *     single write   a write outside of an open transaction
 *     watch          Ids are watched while concurrent transactions are in use. Only then are writes noted.
 *     note           to tell this module about a write. The *clock* counts the noted rows.
 *     overtake       A commit overtakes a holder if it inserts a higher id than one that the holder has
 *                    reserved in the same table.
 *
 * While ids of a table are reserved, a single write also takes its ids from the counter (given_ids.h). Any
 * other new row may get a reserved id, and the holder of that id then cannot commit. A counter that nothing
 * depends on restarts at the highest id of its table, so a lone client gets the ids that SQLite would choose.
 *
 * A holder that was overtaken can commit only if it depends (rw_set.h) neither on the overtaking commit, nor
 * on a later commit that depends on that one, directly or through others. "The order of row ids" in
 * docs/internals/transactions.md proves that this is enough.
 *
 * Threads: any. */
#ifndef QUORATE_STORAGE_ROW_IDS_ROW_IDS_H
#define QUORATE_STORAGE_ROW_IDS_ROW_IDS_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/buf.h"
#include "base/list.h"
#include "storage/command/command.h"
#include "storage/rw_sets/rw_set.h"

/* One per store. The caller owns the memory; the fields are private. */
struct row_ids {
    _Atomic uint64_t period; /* how often watching began or ended; odd while ids are watched */
    _Atomic uint64_t clock;  /* counts the rows that were noted */
    _Atomic uint64_t held;   /* row_ids_hold_clock(): the clock plus 1, or 0 */
    atomic_uint holding;     /* the transactions in HOLDERS */
    pthread_mutex_t lock;    /* guards what follows */
    struct list counters, writes, holders, noted;
    uint64_t ranks;
    uint64_t freed_at[RW_SET_SLOTS]; /* the clock when a key of such a table was last freed */
};

/* One per transaction. Zeroed at first. */
struct row_ids_holder {
    /* Set by the owner. */
    uint64_t seen, first_seen; /* row_ids_clock() at its snapshot, and at its first one */
    struct rw_set rw_set;
    bool may_find_newer; /* True if its constraints may have found a row of an overtaking commit. */
    bool sees_higher;    /* True if its snapshot may contain such a commit. */
    bool are_lost;       /* Also set by row_ids_are_lost(), and never cleared. */

    /* Read-only. */
    unsigned reservations;

    /* Private. */
    atomic_bool is_taken; /* True if another row has taken one of the holder's ids. */
    atomic_bool is_overtaken;
    struct rw_set reserved;
    struct rw_set overtakers; /* the union of the overtaking commits and those that depend on them */
    uint64_t rank;            /* orders the holders by their first reservation; 0: it has none */
    const uint8_t *seed;      /* of its COMMIT, once that is noted */
    struct list link, noted;
    struct id_counter *last; /* of the last row_ids_reserve() */
};

/* Returns a case-insensitive hash of a table's name. */
uint32_t row_ids_hash(const char *table, size_t n);
/* Returns the bit of HASH in a set of tables. Tables can share a bit, so a set has false positives. */
static inline uint64_t row_ids_bit(uint32_t hash)
{
    return UINT64_C(1) << hash % 64;
}

void row_ids_init(struct row_ids *ids);
void row_ids_close(struct row_ids *ids);

/* Starts or stops watching; it is off at first. The caller must start it before a concurrent transaction
 * takes its snapshot. One thread at a time. */
void row_ids_watch(struct row_ids *ids, bool watches);
static inline bool row_ids_watches(const struct row_ids *ids)
{
    return atomic_load(&ids->period) % 2 == 1;
}
/* Returns the clock up to which a new snapshot contains the noted rows. The writer must not be running. */
static inline uint64_t row_ids_clock(const struct row_ids *ids)
{
    uint64_t held = atomic_load(&ids->held);

    return held != 0 ? held - 1 : atomic_load(&ids->clock);
}

/* A speculative run (speculative_state.h) notes rows before the database contains them. The next three
 * functions account for that. */
struct row_ids_moment {
    uint64_t period, clock;
};
static inline struct row_ids_moment row_ids_moment(const struct row_ids *ids)
{
    return (struct row_ids_moment){atomic_load(&ids->period), atomic_load(&ids->clock)};
}
/* Stops row_ids_clock() at SINCE, because no snapshot contains the rows that were noted later. NULL lets it
 * advance again. */
static inline void row_ids_hold_clock(struct row_ids *ids, const struct row_ids_moment *since)
{
    atomic_store(&ids->held, since != NULL ? since->clock + 1 : 0);
}
/* True if ids are watched now, and a row that was written after SINCE may have gone unnoted. */
static inline bool row_ids_may_have_missed(const struct row_ids *ids, const struct row_ids_moment *since)
{
    uint64_t period = atomic_load(&ids->period);

    return period % 2 == 1 && period != since->period;
}

/* True if some transaction has reserved ids. */
static inline bool row_ids_are_held(const struct row_ids *ids)
{
    return atomic_load(&ids->holding) > 0;
}

/* Notes the WRITE of one row. BY is NULL for the writer, or else the holder whose COMMIT is being
 * validated. */
void row_ids_note(struct row_ids *ids, const struct access *write, const struct row_ids_holder *by);
/* Notes the read and write set of a command of the writer. Call it before any snapshot contains the
 * command. */
void row_ids_note_command(struct row_ids *ids, const struct rw_set *rw_set);
/* Notes the COMMIT of HOLDER, once its position in the log is decided. SEED identifies its command, and is
 * kept. */
void row_ids_note_commit(struct row_ids *ids, struct row_ids_holder *holder, const uint8_t *seed);
/* True if the COMMIT with SEED was noted, so that the writer need not note it. */
bool row_ids_know_commit(struct row_ids *ids, const uint8_t seed[COMMAND_SEED_BYTES]);

static inline bool row_ids_are_overtaken(const struct row_ids_holder *holder)
{
    return atomic_load(&holder->is_overtaken);
}
/* True if HOLDER cannot commit with its ids: another row has taken one, or it depends on a commit that has
 * overtaken it. Only the owner of HOLDER may call this. */
bool row_ids_are_lost(struct row_ids *ids, struct row_ids_holder *holder);
/* True if the COMMIT of HOLDER would overtake OTHER, and OTHER should commit first. IS_WAITING is true if the
 * COMMIT of OTHER is waiting, too. COMMITs that wait according to this function cannot deadlock. */
bool row_ids_would_overtake(struct row_ids *ids, const struct row_ids_holder *holder,
                            const struct row_ids_holder *other, bool is_waiting);

/* Reserves COUNT ids above HIGHEST, the table's highest id as HOLDER sees it. Returns the first id, or 0 if
 * none are available. */
int64_t row_ids_reserve(struct row_ids *ids, struct row_ids_holder *holder, const char *table,
                        int64_t highest, uint32_t count);
/* Extends the last reservation of HOLDER: its statement has used the ids up to LAST. */
void row_ids_extend(struct row_ids *ids, struct row_ids_holder *holder, int64_t last);
/* Releases the ids of HOLDER. May be called twice. */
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
