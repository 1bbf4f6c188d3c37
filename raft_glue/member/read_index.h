/* read_index: linearizable reads without a log entry (Ongaro's thesis, section 6.4). The leader records its
 * commit index, and asks all voters for their term. If a majority, the leader included, is still in its term,
 * that index covers every write that was acknowledged before the round began. No clock is trusted. One round
 * serves all reads that were waiting when it began; a read that arrives during a round waits for the next
 * one. A follower sends its term when it asks for an index. If that follower and the leader are a majority,
 * no further round is needed.
 *
 * Messages: u8 kind (ENVELOPE_READ_ASK or _ANSWER), u64 term (the sender's), u64 round;
 * little-endian. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_READ_INDEX_H
#define QUORATE_RAFT_GLUE_MEMBER_READ_INDEX_H

#include "base/metrics.h"
#include "raft_glue/member/consensus_types.h"

/* The first byte of each message between members. */
enum envelope {
    ENVELOPE_CORE = 1, /* a message of the consensus core follows (message.h) */
    ENVELOPE_READ_ASK = 2,
    ENVELOPE_READ_ANSWER = 3,
};

enum { READ_INDEX_BYTES = 17, READ_INDEX_VOTERS_MAX = 64 };

/* The current state of the member, as far as a round needs it. */
struct read_index_view {
    bool leads;    /* true if this node leads, and an entry of its term is committed */
    bool may_lead; /* true if this node leads; reads then wait for LEADS instead of failing */
    uint64_t term, commit, self;
    uint64_t voters[READ_INDEX_VOTERS_MAX];
    unsigned count;
};

struct read_index {
    struct list waiting, running; /* struct consensus_read */
    uint64_t round, term, index;  /* of the running round */
    uint64_t asked_ms;
    uint64_t voters[READ_INDEX_VOTERS_MAX];
    bool answered[READ_INDEX_VOTERS_MAX];
    unsigned count;
    struct metric *rounds, *reads;
};

void read_index_init(struct read_index *r, struct metric *rounds, struct metric *reads);
void read_index_add(struct read_index *r, struct consensus_read *read);

/* Starts, repeats, finishes or fails a round, according to VIEW and the time. Calls SEND for each voter that
 * must be asked. Returns the time of the next call (monotonic ms; UINT64_MAX: only after a change). */
uint64_t read_index_poll(struct read_index *r, const struct read_index_view *view, uint64_t now_ms,
                         uint64_t repeat_ms,
                         void (*send)(void *ctx, uint64_t to, const uint8_t *bytes, size_t n), void *ctx);
/* True if the leader needs no round for a read of member ID, which was in TERM after that read arrived. */
bool read_index_is_witness(const struct read_index_view *view, uint64_t id, uint64_t term);
/* Handles a voter's answer. Returns true if it counts for the running round; call read_index_poll() then. */
bool read_index_answer(struct read_index *r, uint64_t from, uint64_t term, uint64_t round);
void read_index_put(uint8_t bytes[READ_INDEX_BYTES], uint8_t kind, uint64_t term, uint64_t round);

#endif
