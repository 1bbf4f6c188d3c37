/* workers: programs that use the stores as docs/use/stores.md describes them: a queue, a log, a task, usage
 * records, a blob, a key that expires. Each sends one call at a time to any node and keeps what it was told.
 * Checked, by the time of the log and by what was answered before a call began:
 *   - queue: an acknowledged message stays until it is acknowledged by a consumer and does not return then;
 *     neither one message nor one key has two live leases; an old lease is refused; a message is delivered at
 *     most as often as its attempts allow, then it is a dead letter; only those are listed as failed; the
 *     sender finds the result from the acknowledgement on, and not before;
 *   - log: a position has one record, positions grow without gaps, a read says what was trimmed, and the
 *     position of a group never goes back;
 *   - task: one owner at a time, the token of an earlier owner is refused, no saved version is lost;
 *   - usage: a record that is sent again counts once, and totals are exact;
 *   - blob: it is whole, and never one that was replaced;
 *   - a key that expires: no node finds it afterwards, and each linearizable read finds it before;
 *   - the leader calls a procedure at its interval, also a new leader; a retention rule deletes no row too
 *     early and all in the end; when nothing is due, nothing is written;
 *   - while at most one clock is wrong: no write runs at a time in the future, and no key, lease, record
 *     or row that has an hour to live ends during the run;
 *   - after clocks were wrong, no message waits for a time in the future. */
#ifndef QUORATE_TESTS_SIM_WORKERS_H
#define QUORATE_TESTS_SIM_WORKERS_H

#include "tests/sim/invariants.h"
#include "tests/sim/swarm.h"

struct workers;

/* On a group whose members all know procedures, though not from the first moment on. If clocks are wrong, the
 * time of the log may go back, so leases are not compared with it. */
struct workers *workers_new(struct group *group, const struct swarm *swarm);
/* No new calls; those under way end. */
void workers_stop(struct workers *w);
bool workers_idle(const struct workers *w);
/* Once all nodes have caught up: compares the database with what the workers were told, waits for the jobs,
 * and ends them. Runs the simulation; group_fail() if something is wrong. FAULT_JUMP has put no clock
 * further ahead than JUMPED_MAX_MS. */
void workers_judge(struct workers *w, struct invariants *invariants, int64_t jumped_max_ms);
/* All machines are off. NULL is fine. */
void workers_free(struct workers *w);

#endif
