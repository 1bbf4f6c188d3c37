/* coverage: what runs have really met: faults by kind, pairs of kinds that were there together, and the ways
 * of the product that lead out of trouble. It does not make anything happen. Plain data: sums can be added
 * and sent. */
#ifndef QUORATE_TESTS_SIM_COVERAGE_H
#define QUORATE_TESTS_SIM_COVERAGE_H

#include <stdint.h>

#include "tests/sim/fault.h"

/* Ways out of trouble. A long run that never took one of them proves nothing about it. */
#define PATHS(X)                                                                                             \
    X(RESTART_KILL, "restart after kill")                                                                    \
    X(RESTART_POWER, "restart after power loss")                                                             \
    X(RESTART_POWER_ALL, "restart after power loss of all")                                                  \
    X(RESTART_FATAL, "restart after the process stopped itself")                                             \
    X(TORN_TAIL, "torn tail cut")                                                                            \
    X(CONFLICT, "conflicting entries truncated")                                                             \
    X(PENDING, "leader change with pending writes")                                                          \
    X(FORWARD_UNKNOWN, "forwarded write with an unknown outcome")                                            \
    X(PREFERRED, "transfer to the preferred leader")                                                         \
    X(WRITE_UNKNOWN, "leader's own write with an unknown outcome")                                           \
    X(ROUND_FAILED, "read index round failed")                                                               \
    X(LEASE_OUTVOTED, "read lease held while a later term had a candidate")                                  \
    X(RETRIED, "refused operation tried again and done")                                                     \
    X(REPLAYED, "write of unknown outcome tried again with its key, and already done")                       \
    X(DEPOSED, "write refused because its leader term was over")                                             \
    X(REPLAYED_DEPOSED, "retry got its first result after its leader term was over")                         \
    X(VERSION_RAISED, "command version raised after an upgrade")                                             \
    X(WENT_BACK, "upgraded node went back before the command version rose")                                  \
    X(COMPACTED, "log compacted")                                                                            \
    X(COMPACTED_DOWN, "node down within a second of a compaction")                                           \
    X(SPILLED, "transaction overwrote pages that its cache had spilled")                                     \
    X(UNDONE, "write of many pages failed, and was undone")                                                  \
    X(IN_PARTS, "write or COMMIT went into the log in parts")                                                \
    X(CHECKPOINT_ALL_DOWN, "all nodes down right after a checkpoint")                                        \
    X(REFUSED_DISK, "start refused by a failing or full disk, later done")                                   \
    X(DAMAGED, "log found damaged at the start")                                                             \
    X(REPAIRED, "damaged log mended from other members")                                                     \
    X(NEEDS_SNAPSHOT, "damaged log waits for an image, since all others have compacted it")                  \
    X(TAKEN, "image taken by a leader")                                                                      \
    X(TAKEN_BY_FOLLOWER, "image taken by a follower")                                                        \
    X(SHIPPED, "image shipped")                                                                              \
    X(SNAPSHOT_RESUMED, "shipment gone on with after its target went down")                                  \
    X(SNAPSHOT_OVERTAKEN, "shipment overtaken by a newer image")                                             \
    X(INSTALLED, "image installed in place of the log")                                                      \
    X(REBUILT, "database rebuilt, log kept")                                                                 \
    X(INSTALLED_AT_START, "install that was cut short finished by the next start")                           \
    X(PAGE_BAD, "damaged page found")                                                                        \
    X(SNAPSHOT_DAMAGED, "damaged or lost snapshot found and dropped")                                        \
    X(JOINED, "machine let in as a new member")                                                              \
    X(REPLACED, "machine let in in place of one whose disk was lost")                                        \
    X(JOIN_REFUSED, "machine not let in")                                                                    \
    X(CHANGED, "change of the members granted")                                                              \
    X(CHANGE_REFUSED, "change of the members refused, as it would do harm")                                  \
    X(CHANGE_FAILED, "change of the members without an answer")                                              \
    X(MOVED, "member moved to another address")                                                              \
    X(REMOVED, "removed member learned of it")                                                               \
    X(REMOVED_ALONE, "removed member taken away before it learned of it")                                    \
    X(CORE_LIVE, "progress of a healthy majority beside lasting faults")                                     \
    X(DEATH_SURVIVED, "progress after a death during a change of members")                                   \
    X(VOTE_OF_SILENT, "vote of a silent voter taken by a standby")                                           \
    X(VOTE_AT_STOP, "vote handed over at a stop")                                                            \
    X(VOTE_ON_REQUEST, "vote handed over on request")                                                        \
    X(VOTE_FOR_ZONE, "vote moved to another zone")                                                           \
    X(REJOINED, "initial member took a new id after a lost disk")                                            \
    X(BACKED_UP, "image carried into a directory of backups")                                                \
    X(RESTORED, "cluster made of a backup")                                                                  \
    X(BACKED_UP_BY_NODE, "backup made by a node")                                                            \
    X(BACKED_UP_IN_TURNS, "snapshot for a backup received after several turns")                              \
    X(REPLAYED_ARCHIVE, "moment restored from a backup and the archive")                                     \
    X(STORAGE_AWAY, "storage of the backups failing or hanging")                                             \
    X(STORAGE_SLOW, "storage of the backups slow")                                                           \
    X(STORAGE_OLDER, "storage of the backups set back, or files lost")                                       \
    X(ARCHIVE_HOLE, "hole in the archive logged")                                                            \
    X(STORAGE_POWER, "storage of the backups without power")                                                 \
    X(SCRUBBED, "database read as a whole and found good")                                                   \
    X(VACUUMED, "database file rewritten")                                                                   \
    X(VACUUM_DOWN, "node down while it rewrote its database file")                                           \
    X(ROTATED, "all files encrypted with a new data key")                                                    \
    X(DECRYPTED, "all files plain again")                                                                    \
    X(ROTATION_DOWN, "node down while it rotated its key")                                                   \
    X(REFUSED_STALE, "stale disk refused")                                                                   \
    X(REFUSED_DAMAGE, "start refused because of damage, with the place")                                     \
    X(COMMITTED, "open transaction committed")                                                               \
    X(COMMITTED_AT_ONCE, "batch or single write of a stream committed")                                      \
    X(READ_ONLY, "read-only transaction read to its end")                                                    \
    X(DEFERRED_CONFLICT, "deferred transaction had a conflict at its first write")                           \
    X(LOCK_PASSED_ON, "write lock passed on at a pending COMMIT")                                            \
    X(CHAIN_GREW, "write lock passed on by a transaction whose predecessor was pending")                     \
    X(DOWN_IN_CHAIN, "leader killed right after it had passed the write lock on")                            \
    X(ORPHANED, "transaction lost its predecessor")                                                          \
    X(ROLLED_BACK, "transaction rolled back by its client")                                                  \
    X(ROLLED_BACK_BY_SQL, "transaction rolled back by a failing statement")                                  \
    X(LOCK_TIMEOUT, "BEGIN or single statement refused")                                                     \
    X(BORROWED, "request of a transaction run on its client's thread")                                       \
    X(ENDED_BY_ELECTION, "transaction ended by a change of leader")                                          \
    X(LOCK_OVERDUE, "transaction aborted for holding the write lock too long")                               \
    X(ENDED_BY_TIME, "transaction ended, as its time was over")                                              \
    X(ENDED_BY_SIZE, "transaction ended, as it was too large")                                               \
    X(ENDED_BY_WORK, "transaction ended, as it took too many instructions")                                  \
    X(ENDED_OTHERWISE, "transaction ended for another reason")                                               \
    X(REPEAT_COMMITTED, "COMMIT repeated, and told that it is done")                                         \
    X(REPEAT_REFUSED, "COMMIT repeated, and told that it is not done")                                       \
    X(SKIPPED, "request of a stream left without an answer")                                                 \
    X(SPECULATIVE_BEHIND_PENDING, "entry run speculatively behind a pending one")                            \
    X(SPECULATIVE_REFUSED, "entry stopped at a limit of its speculative run")                                \
    X(LONG_DONE, "long write done")                                                                          \
    X(LONG_FORWARDED, "long write done through a follower")                                                  \
    X(LONG_PATIENT, "long write of a patient client done after its timeout")                                 \
    X(LONG_REFUSED, "long write refused, and nothing was done")                                              \
    X(LONG_LEFT, "long write left by its client")                                                            \
    X(LONG_MIGRATED, "migration committed")                                                                  \
    X(LONG_KEPT_LOCK, "migration committed after the limit of the write lock")                               \
    X(LONG_LISTED, "long write listed by a follower")                                                        \
    X(LONG_ENDED, "long write ended by the operator")                                                        \
    X(LONG_ENDED_MIGRATION, "migration ended by the operator")                                               \
    X(LONG_NOT_ENDED, "long write not ended, as it was in the log")                                          \
    X(LONG_HELD, "long entry held back by a follower")                                                       \
    X(LONG_RELEASED, "held entry released in its term")                                                      \
    X(LONG_RELEASED_LATER, "held entry released by the leader of a later term")                              \
    X(LONG_INHERITED, "held entry applied by a new leader")                                                  \
    X(LONG_DOWN, "node down while it applied a long entry")                                                  \
    X(LONG_READ_BEFORE, "linearizable read before a committed long entry")                                   \
    X(LONG_BEGUN_BEFORE, "read-only transaction before a committed long entry")                              \
    X(LONG_READ_EARLY, "long entry read before the applier reported it")                                     \
    X(LONG_READ_ELSEWHERE, "read answered while its follower applied a long entry")                          \
    X(LONG_READ_CALM, "read beside a long write timed in a calm cluster")                                    \
    X(THREAD_WAITED, "thread waited for another one")

#define PATH_ENUM(NAME, text) PATH_##NAME,
enum path { PATHS(PATH_ENUM) PATH_COUNT };
#undef PATH_ENUM

struct coverage {
    uint64_t faults[FAULT_COUNT], pairs[FAULT_COUNT][FAULT_COUNT], paths[PATH_COUNT];
    /* Of this run. */
    unsigned active[FAULT_COUNT];
    uint64_t until_us[FAULT_COUNT]; /* of what is not active: when it ended, plus one second */
};

/* A fault strikes or sets in; it ends with coverage_end(), at once for one that strikes. */
void coverage_begin(struct coverage *c, enum fault fault, uint64_t now_us);
void coverage_end(struct coverage *c, enum fault fault, uint64_t now_us);
void coverage_path(struct coverage *c, enum path path);

void coverage_add(struct coverage *sum, const struct coverage *of_run);
uint64_t coverage_faults(const struct coverage *c);
/* The three tables. */
void coverage_print(const struct coverage *c);
/* The rarest paths are taken in about one of 150 seeds, so fewer seeds miss one by chance. */
enum { COVERAGE_SEEDS_MIN = 800 };
/* Prints each path that was never taken. Returns false if there is one. */
bool coverage_complete(const struct coverage *c);

#endif
