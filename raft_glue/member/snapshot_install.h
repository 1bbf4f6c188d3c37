/* snapshot_install: keeps meta and log consistent while a snapshot of another member replaces the database.
 *
 *   1. The commit point: meta records durably which snapshot is installed, and whether the log is dropped
 *      with the old database (META_INSTALLING_LOG) or stays (META_INSTALLING_DATABASE).
 *   2. The owner of the database swaps it.
 *   3. A log that is dropped is emptied, and restarts after the snapshot.
 *   4. Meta records that the install has ended, and the fence is lifted.
 *
 * After a crash between 1 and 4, snapshot_install_resume() repeats steps 2 to 4. Step 1 has three forms:
 *
 *     the log lacks entries that all other logs have dropped     snapshot_install_begin()
 *     the log is damaged, and no member has the lost entries     snapshot_install_begin_damaged()
 *     the log is whole, and only the database is wrong           snapshot_install_begin_beside()
 *
 * An error that a comment does not call soft is final: the process must stop.
 *
 * Threads: loop only. All functions except snapshot_install_check_beside() block for small durable writes. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_SNAPSHOT_INSTALL_H
#define QUORATE_RAFT_GLUE_MEMBER_SNAPSHOT_INSTALL_H

#include <raft.h>

#include "raft_glue/member/log_recovery.h"

/* The owner allocates it, sets the first group of fields, and zeroes the rest. */
struct snapshot_install {
    struct member_files *files;
    struct log_recovery *recovery;

    bool due; /* true after step 1; the owner clears it when it requests step 2 */
};

/* METADATA is that of driver_ready.install. */
[[nodiscard]] int snapshot_install_begin(struct snapshot_install *i,
                                         const struct raft_snapshot_metadata *metadata, struct error *e);
/* KNOWN_IN is the term from snapshot_meta_decode(). Does nothing if the log has lost no entry. Soft:
 * Q_INVALID the snapshot does not cover the lost entries. */
[[nodiscard]] int snapshot_install_begin_damaged(struct snapshot_install *i,
                                                 const struct raft_snapshot_metadata *metadata,
                                                 uint64_t known_in, struct error *e);
/* Soft: Q_CONFLICT the log does not continue SNAPSHOT. */
[[nodiscard]] int snapshot_install_check_beside(const struct snapshot_install *i,
                                                const struct consensus_snapshot *snapshot, struct error *e);
/* Does not set DUE: the caller does step 2 itself. */
[[nodiscard]] int snapshot_install_begin_beside(struct snapshot_install *i,
                                                const struct consensus_snapshot *snapshot, struct error *e);

/* Steps 3 and 4, for a log that a driver uses. */
[[nodiscard]] int snapshot_install_end(struct snapshot_install *i, struct error *e);
/* The same without a driver. A damaged log that stays may still have to be repaired. */
[[nodiscard]] int snapshot_install_end_damaged(struct snapshot_install *i, struct error *e);
/* Only step 4: the log stays unchanged. */
[[nodiscard]] int snapshot_install_end_beside(struct snapshot_install *i, struct error *e);

/* Before the log is opened: completes an interrupted install, if there is one, with CONFIG's swap(). */
[[nodiscard]] int snapshot_install_resume(struct snapshot_install *i, const struct consensus_config *config,
                                          struct error *e);

#endif
