/* trail: the statements of an open transaction, so that they can run again (private_run.h), and its COMMIT.
 *
 * While other transactions may commit, it has all statements, each with a hash of its answer: the client has
 * also learnt from reads, from failures, and from writes that a savepoint took back. Otherwise it needs only
 * the statements that are kept, which are those of the COMMIT.
 *
 * Threads: one at a time. */
#ifndef QUORATE_STORAGE_ENGINE_TRAIL_H
#define QUORATE_STORAGE_ENGINE_TRAIL_H

#include "storage/command/shared_texts.h"
#include "storage/engine/private_connection.h"

/* What writes have taken and done. */
struct trail_cost {
    uint64_t instructions, elapsed_ns, rows_affected;
    uint64_t effect; /* sql_effect() */
};

enum trail_kind {
    TRAIL_READ,
    TRAIL_WRITE,
    TRAIL_CALL, /* of a store's procedure: it runs only in the entry of the COMMIT */
};

struct trail_item {
    enum trail_kind kind;
    bool kept;
    bool is_unchecked; /* a read of the stores alone, whose answer may change */
    uint32_t room;     /* bytes that its result could have */
    struct command_record record;
    uint8_t answer[PRIVATE_HASH_BYTES];
    struct trail_cost cost, replayed; /* REPLAYED: in a run that is not adopted yet */
    struct touched_tables *tables;    /* of a long read, ours; NULL: not known */

    /* Set by the trail. Between savepoints that were rolled back: how many begin before it, and end behind
     * it. */
    uint32_t saves, undoes;
    size_t at;
};

struct trail_savepoint {
    uint64_t name;   /* its hash */
    uint32_t before; /* the item that follows it */
};

/* Memory of the caller, which may read all of it; zeros at first. */
struct trail {
    bool has_answers;  /* to be set at first, and cleared later */
    bool shares_texts; /* to be set at first: ABILITY_BULK */
    struct trail_item *item;
    uint32_t count;
    struct trail_savepoint *savepoint; /* those that are open */
    size_t savepoints;
    uint32_t kept, unchecked;
    size_t kept_bytes;      /* that they take in the COMMIT */
    struct trail_cost cost; /* of the kept ones */

    /* Private. */
    struct buf statements;
    struct shared_texts texts;
    size_t cap, savepoint_cap;
};

void trail_close(struct trail *t);
/* Bytes that it takes. */
size_t trail_memory(const struct trail *t);
/* Of an item, as a command has it. Borrowed until the next change. */
struct cursor trail_statement(const struct trail *t, uint32_t i);

/* The tables of ITEM are given. Errors: Q_NOMEM. */
int trail_add(struct trail *t, const struct trail_item *item, struct cursor statement, struct error *e);
/* The costs of the last run become those of the kept items. */
void trail_adopt(struct trail *t);

/* Errors: Q_NOMEM. */
int trail_save(struct trail *t, uint64_t name, struct error *e);
/* How many savepoints there are up to the last one of this NAME; 0: there is none. */
size_t trail_find_savepoint(const struct trail *t, uint64_t name);
/* Ends the innermost savepoint. */
void trail_release(struct trail *t);
/* Takes back all that follows the innermost savepoint, which stays. */
void trail_undo(struct trail *t);

/* Makes the COMMIT of the kept statements, with the calls last. RECORDED lacks only records and effect. */
void trail_put_commit(const struct trail *t, struct command_recorded recorded, struct buf *command);

#endif
