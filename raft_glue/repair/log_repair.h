/* log_repair: repairs a damaged log with entries of other members, which the caller fetches.
 *
 * Nothing is repaired in place. A new log is written beside the damaged one, entry by entry: copied where the
 * old one is good, fetched where it has a hole. When it is complete and durable, it replaces the old one
 * (log_swap.h). After a crash the repair starts again.
 *
 * WHY THIS IS SAFE. Of a hole we know the index and term of its last entry. Two logs that have an entry of
 * the same index and term in common are the same up to there (the Log Matching Property: Ongaro and
 * Ousterhout, "In Search of an Understandable Consensus Algorithm", 5.3), whichever node leads now, and
 * whether it is committed or not. So entries of any member whose log has, or once had, that last entry are
 * ours. What is below a hole may have been replaced by a group that is lost with it: so the entry before it
 * has to match as well; if it does not, the hole grows downwards until one does. A member that runs and has
 * committed entries at the place of the hole may give those: if the last one differs from ours, ours was
 * never committed, and neither was anything after it, which goes. Nothing else ever goes: the repair waits
 * for an entry that no member has (PAR, FAST'18, decides the same way for a leader; here it needs none).
 *
 * Threads: loop only. */
#ifndef QUORATE_RAFT_GLUE_REPAIR_LOG_REPAIR_H
#define QUORATE_RAFT_GLUE_REPAIR_LOG_REPAIR_H

#include "raft_glue/log/log.h"

struct log_repair;

/* Blocking: makes DIR/log.new. CONFIG is that of the damaged log OLD, which is kept; of its callbacks only
 * FAILED is called, once: the process must stop. CHANGED gets its CTX: what is wanted, or whether it is done,
 * may have changed; never inside a function of this header. Errors: those of log_open(). */
int log_repair_new(const struct log_config *config, struct log *old, void (*changed)(void *ctx),
                   struct log_repair **ret_repair, struct error *e);
/* Blocking: the damaged log begins later than it did (log_skip()): starts over from there. */
int log_repair_restart(struct log_repair *m, struct error *e);
/* Stops the repair; DIR/log.new stays as it is. NULL is fine. */
void log_repair_free(struct log_repair *m);

/* Missing entries, to be fetched from another member: FROM to TO, of which the last has TERM (0: unknown,
 * then only committed ones are accepted). NULL: none now. */
struct log_want {
    uint64_t from, to, term;
};
const struct log_want *log_repair_want(const struct log_repair *m);

enum log_proof {
    /* The source's log has (or had) an entry TO of the wanted term, and these before it. */
    LOG_PROOF_MATCH = 1,
    LOG_PROOF_COMMITTED = 2, /* the source knows them to be committed */
};
/* N entries from the wanted FROM on, at most to TO; copied. BEFORE_TERM: of the source's entry before them,
 * 0: unknown. Returns how many were taken: 0 also if the want has grown downwards since the terms before them
 * differ. Errors, nothing is taken: Q_CORRUPT they contradict each other or what is wanted. Q_NOMEM: the
 * process must stop. */
int log_repair_add(struct log_repair *m, enum log_proof proof, uint64_t before_term,
                   const struct log_entry *entries, uint32_t n, uint32_t *ret_taken, struct error *e);

/* The new log is complete and durable. */
bool log_repair_done(const struct log_repair *m);
/* As log_lacks_room() and log_retry(), of the new log. */
bool log_repair_lacks_room(const struct log_repair *m);
void log_repair_retry(struct log_repair *m);
/* How many entries were added so far. */
uint64_t log_repair_added(const struct log_repair *m);

#endif
