/* log_repair: repairs a damaged log with entries of other members, which the caller fetches.
 *
 * Nothing is repaired in place. A new log is written beside the damaged one, entry by entry: copied where the
 * old log is good, fetched where it has a hole. When the new log is complete and durable, it replaces the old
 * one (log_swap.h). After a crash the repair starts again.
 *
 * WHY THIS IS SAFE. The index and term of a hole's last entry are known. Two logs that share an entry with
 * the same index and term are equal up to that entry (the Log Matching Property: Ongaro and Ousterhout, "In
 * Search of an Understandable Consensus Algorithm", 5.3), whichever node leads now, and whether the entry is
 * committed or not. So any member whose log has, or once had, that last entry can supply the lost entries.
 *
 * A lost group may have replaced entries below the hole, so the entry before the hole must match too. If it
 * does not, the hole grows downwards until an entry matches.
 *
 * A running member may also supply committed entries at the indexes of the hole. If the last of them differs
 * from the lost entry, the lost entry was never committed. Neither were the entries after it, which are
 * dropped. No other entry is ever dropped: if no member has an entry, the repair waits (PAR, FAST'18, decides
 * the same way for a leader; this repair needs no leader).
 *
 * Threads: loop only. */
#ifndef QUORATE_RAFT_GLUE_REPAIR_LOG_REPAIR_H
#define QUORATE_RAFT_GLUE_REPAIR_LOG_REPAIR_H

#include "raft_glue/log/log.h"

struct log_repair;

/* Blocking: creates DIR/log.new. CONFIG is that of the damaged log OLD, which is kept. Of CONFIG's callbacks
 * only FAILED is called, once: the process must stop. CHANGED is called with CONFIG's CTX when
 * log_repair_want() or log_repair_done() may have changed, never inside a function of this header. Errors:
 * those of log_open(). */
[[nodiscard]] int log_repair_new(const struct log_config *config, struct log *old, void (*changed)(void *ctx),
                                 struct log_repair **ret_repair, struct error *e);
/* Blocking: starts over at the new beginning of the damaged log, after log_skip(). */
[[nodiscard]] int log_repair_restart(struct log_repair *m, struct error *e);
/* Stops the repair, and leaves DIR/log.new unchanged. Accepts NULL. */
void log_repair_free(struct log_repair *m);

/* The missing entries to fetch from another member: FROM to TO. The last has TERM; if that is 0 (unknown),
 * only committed entries are accepted. log_repair_want() returns NULL if none are wanted now. */
struct log_want {
    uint64_t from, to, term;
};
const struct log_want *log_repair_want(const struct log_repair *m);

enum log_proof {
    /* The source's log has, or once had, an entry TO of the wanted term, and these entries precede it. */
    LOG_PROOF_MATCH = 1,
    LOG_PROOF_COMMITTED = 2, /* the source knows them to be committed */
};
/* Adds N entries (copied), from the wanted FROM on and at most up to TO. BEFORE_TERM is the term of the
 * source's entry before them; 0: unknown. RET_TAKEN is the number that were added. It is 0 if the term before
 * them differs, and the wanted range has grown downwards. Errors (nothing is added): Q_CORRUPT they
 * contradict each other or the wanted range. Q_NOMEM: the process must stop. */
[[nodiscard]] int log_repair_add(struct log_repair *m, enum log_proof proof, uint64_t before_term,
                                 const struct log_entry *entries, uint32_t n, uint32_t *ret_taken,
                                 struct error *e);

/* True if the new log is complete and durable. */
bool log_repair_done(const struct log_repair *m);
/* As log_lacks_room() and log_retry(), of the new log. */
bool log_repair_lacks_room(const struct log_repair *m);
void log_repair_retry(struct log_repair *m);
/* How many entries were added so far. */
uint64_t log_repair_added(const struct log_repair *m);

#endif
