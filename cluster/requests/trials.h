/* trials: the leader tries a write before it goes into the log, because every node must apply what is there,
 * and again after each restart. What passes a limit is refused, and no other node hears of it. It does not
 * know how a write is run (storage/command/store_types.h), nor where it came from.
 *
 *     push ── surely takes little ─────────────────> log ──> done
 *       `───> waits ──> is tried ──> passes ─────────^  |
 *               ^          `──> refused ──> done        |
 *               `── it takes more than it did then <────'
 *
 * Before all that, a write waits for its turn if a transaction is open (turn.h).
 *
 * Whether a write surely takes little is remembered by the shape of its text, so ordinary writes are not
 * tried at all. Each entry of the log says how much its commands may take, by what their tries took: so
 * nothing that others do in between can make an endless write of a short one.
 *
 * What the disk has no room for is tried once more with BATCH_SAVES (storage/command/batch.h): so that a
 * table can always be dropped.
 *
 * A new leader tries nothing before it has applied what was in its log: a write could fail there only because
 * its table is still to come.
 *
 * A try takes turns with the entries that are applied. So that a long one holds up no short one, each first
 * has TRIALS_SHORT_MS; those that need more go one by one, when no other waits, and after each as much time
 * is the others'.
 *
 * Threads: loop only; the tries run on the apply thread. */
#ifndef QUORATE_CLUSTER_REQUESTS_TRIALS_H
#define QUORATE_CLUSTER_REQUESTS_TRIALS_H

#include "cluster/context/context.h"
#include "cluster/requests/turn.h"
#include "raft_glue/batcher.h"
#include "storage/engine/store.h"

struct trials;

enum {
    TRIALS_SHORT_MS = 50,
    TRIALS_HANG_MS = 1000, /* beyond the time that it might have: then a try hangs */
};

/* A command on its way into the log. The asker embeds it, fills the first part and leaves it alone until
 * DONE, which never comes inside trials_push(). */
struct trials_command {
    const uint8_t *bytes; /* kept until DONE */
    size_t len;
    uint64_t deadline_ms; /* when its asker stops waiting */
    bool version_0;       /* as in struct batcher_command, as is the next */
    uint32_t company;
    bool runs_commit; /* it is the last step of a COMMAND_RECORDED in parts, whose transaction has the turn */
    struct {
        uint64_t instructions, elapsed_ns, bytes;
    } ran; /* of a COMMAND_RECORDED: what its transaction took. If that is little, it is not tried again */
    /* As that of the batcher. Besides, from a try: Q_SQL the write passed a limit; Q_NO_SPACE, Q_NOMEM and
     * the like. Nothing was done then, and another node need not be asked. */
    void (*done)(struct trials_command *, const struct batcher_answer *);
    /* Private. */
    struct trials *owner;
    struct list link;
    struct turn_ticket ticket;
    enum { TRIALS_BEFORE_TURN, TRIALS_WAITING, TRIALS_RUNNING, TRIALS_WRITING } stage;
    unsigned place; /* RUNNING: in the run */
    bool again;     /* it was in the log, and took more than it might */
    bool is_long;   /* it needs more than a short try */
    bool saves;     /* the disk has no room for it but with BATCH_SAVES */
    bool dry;       /* it is only tried */
    enum { TRIALS_NEVER, TRIALS_BY_SHAPE, TRIALS_BY_RUN, TRIALS_ALWAYS } tried; /* how that is decided */
    uint64_t shape, since_us;
    uint64_t allowed_ms;       /* for its last try, if that is a long one */
    struct row_ids_write *ids; /* has the bytes of WRITING, if they are others */
    struct batcher_command writing;
};

/* FATAL: the database is damaged. HANGS: a try did not end at its limit, and other writes wait for it:
 * another node should lead. At most once a second. */
int trials_new(struct context *context, void (*fatal)(void *ctx, const struct error *why),
               void (*hangs)(void *ctx), struct trials **ret_trials, struct error *e);
/* Pending commands get no callback. Idle, or the world has crashed. NULL is fine. */
void trials_free(struct trials *t);

/* DECODED is what C's bytes are. Errors (nothing was taken): those of batcher_push(). */
int trials_push(struct trials *t, struct trials_command *c, const struct command *decoded, struct error *e);
/* As batcher_give_up(). */
int trials_give_up(struct trials_command *c, struct error *e);
/* Whether C may be in the log. */
bool trials_has_begun(const struct trials_command *c);

/* After a change of leadership, and when more was applied. */
void trials_poll(struct trials *t);
/* Call about every 50 ms. */
void trials_tick(struct trials *t);
/* Nothing is on the apply thread. */
bool trials_idle(const struct trials *t);
/* Between two events: the invariant that is broken, as a static text; NULL: all hold. */
const char *trials_check_state(const struct trials *t);
void trials_metrics(struct trials *t, struct metrics *metrics);

#endif
