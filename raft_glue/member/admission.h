/* admission: keeps a directory that may have forgotten a vote or an acknowledgement out of Raft.
 *
 *     a new directory of a founder    waits for the other founders (bootstrap.h)
 *     a copied directory              waits for the other voters, and cannot be elected yet (copy_check.h)
 *     an old copy of a disk           is retired when a member reports a later state (peer_memory.h)
 *     a sole voter                    waits for such a report, for at most an election timeout
 *
 * Threads: loop only. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_ADMISSION_H
#define QUORATE_RAFT_GLUE_MEMBER_ADMISSION_H

#include "raft_glue/member/bootstrap.h"
#include "raft_glue/member/copy_check.h"
#include "raft_glue/member/peer_memory.h"

/* The owner allocates it, sets the first group of fields and COPY.IS_SUSPECT, and zeroes the rest. */
struct admission {
    const struct consensus_config *config;
    struct member_files *files;
    struct env_timer *timer; /* when it fires in CONSENSUS_STARTING, the owner calls admission_poll() */

    struct bootstrap bootstrap; /* users may read these two */
    struct copy_check copy;
    struct peer_memory memory;
    /* Until then a sole voter waits for another node to confirm its disk; 0: it does not wait. */
    uint64_t disk_check_until_ms;
};

/* Checks this disk against SEEN, member FROM's record of this node. Q_CONFLICT: the disk is behind that
 * record, or has diverged from it, so it is an old copy. That is then saved (the directory is never opened
 * again), and FATAL has been called. The same holds for META_SECOND_PROCESS, but a node that knows a leader
 * only refuses FROM. */
[[nodiscard]] int admission_check_own_disk(struct admission *a, uint64_t from, const struct meta_peer *seen,
                                           struct error *e);
/* Records LIFE, the state that member LIFE->id reports of itself. That member must have passed
 * peer_memory_admit(), and have had the chance to check its disk against this node's record. */
void admission_record_peer(struct admission *a, const struct meta_peer *life);
/* Reports that a majority without this node has confirmed the leader of TERM, after this node's start. */
void admission_confirm_leader(struct admission *a, uint64_t term);
/* True if this node waits because the cluster has data, and this node's copy is lost. */
bool admission_is_superseded(const struct admission *a);

/* For the owner. */

/* Decides what the member waits for. Errors: as snapshot_meta_set(). */
[[nodiscard]] int admission_begin(struct admission *a, struct error *e);
/* Returns true if the driver may start, which it then must. */
bool admission_poll(struct admission *a);
/* Learns from the BYTES of an ENVELOPE_CORE that a member without a driver drops. */
void admission_overhear(struct admission *a, uint64_t from, const uint8_t *bytes, size_t n);
/* Returns true if the driver may receive MESSAGE; otherwise it counts as lost. */
bool admission_passes(struct admission *a, const struct raft_message *message);
/* Call it when more entries have become durable. */
void admission_poll_copy(struct admission *a);

#endif
