/* divergence: finds the node with wrong data when two members have different digests at one index.
 *
 * A batch header carries the leader's digest. A node with another digest at that index cannot know which is
 * wrong, so it sends its own to all members (ASK). Each member answers with its digest (SAY). A member whose
 * digest differs from the asker's asks all members, too; so the leader learns of the difference. Each node
 * counts the digests, its own included, and all come to the same result:
 *
 *   A majority of the voters has one digest: each node with another digest is wrong, also a standby.
 *
 *   No digest has a majority when all voters have answered, or after DIVERGENCE_PATIENCE_MS: the content is
 *   disputed. No node counts as wrong, because the node that differs from the leader may have the only good
 *   copy. Each node that differs from a voter goes on asking, about newer indexes. That ends when a majority
 *   has one digest (a voter came back), a member vouches (below), or the differing nodes have lost their
 *   content.
 *
 * Kept digests are compared. A digest can be wrong although the rows are right, so a log entry makes all
 * nodes compute the digests of these tables again (COMMAND_RECOUNT). A node whose new digest equals its old
 * one vouches for it. That node is right whatever the majority has, because wrong content can be copied from
 * node to node. So a majority counts only after all members have answered. While the content is disputed, a
 * node vouches only after it has also checked all its other tables; until then it answers "not yet".
 *
 * A fenced node does not tell a digest that differs from the asker's, so that it causes no doubt.
 *
 * A node keeps digests for some time, and not over a restart; it answers "not known" for an older index. That
 * loses nothing: different contents stay different, and the next header raises the question again. Until the
 * decision, the node that differs from the leader answers no requests from its own content (SUSPECT).
 *
 * Frame body, little-endian: u8 version 1, u8 kind (1 ASK, 2 SAY), u8 state (0 not known, 1 known, 2 not
 * applied yet, 3 known and vouched for), u64 index, 16 bytes digest (of a known one; else zeros). A frame may
 * be lost: ASK is repeated.
 *
 * Threads: loop only. */
#ifndef QUORATE_CLUSTER_INTEGRITY_DIVERGENCE_H
#define QUORATE_CLUSTER_INTEGRITY_DIVERGENCE_H

#include "base/metrics.h"
#include "cluster/context/context.h"
#include "cluster/directory/members.h"
#include "storage/command/batch.h"

enum {
    DIVERGENCE_PATIENCE_MS = 5000,
    DIVERGENCE_REPEAT_MS = 200,
    DIVERGENCE_RENEW_MS = 1000, /* disputed: the members are asked about a newer index */
    DIVERGENCE_FRAME_BYTES = 27,
    DIVERGENCE_COUNTERS = 4,
};

struct divergence_verdict {
    uint64_t index;
    bool majority; /* a majority of the voters has one digest; false: there is none, or not enough have spoken
                    */
    unsigned agree;              /* voters that have the majority's digest or, without one, this node's */
    uint64_t members[PEERS_MAX]; /* their ids */
    unsigned differ;             /* voters that are known to have another */
    uint64_t others[PEERS_MAX];
};

/* Whether an entry has counted rows anew, and what that showed. */
enum divergence_count {
    DIVERGENCE_NOT_COUNTED,
    DIVERGENCE_RIGHT, /* the digest had named them */
    DIVERGENCE_WRONG,
    DIVERGENCE_COUNTING, /* it had, and the other tables are still being read */
};

/* What one member has at the index in question. */
struct member_digest {
    uint64_t id;
    bool spoke;
    enum { NOT_KNOWN, KNOWN, NOT_YET, VOUCHED } known;
    uint8_t digest[DIGEST_BYTES];
};

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct divergence {
    struct context *context;
    enum divergence_count (*counted)(void *ctx, uint64_t index); /* by the entry INDEX, here */
    /* This node has wrong data and must be fenced. It asks nothing after that. */
    void (*odd)(void *ctx, const struct divergence_verdict *verdict);
    /* Another one is, or no node has another content any more. */
    void (*settled)(void *ctx, const struct divergence_verdict *verdict);
    /* The content is disputed from now on. ODD or SETTLED comes later. */
    void (*undecided)(void *ctx, const struct divergence_verdict *verdict);
    /* Optional. A member states its digest at INDEX, in a question (ASKS) or in an answer. */
    void (*heard)(void *ctx, bool asks, uint64_t index, const struct member_digest *said);

    /* Set by the owner: this node has applied what the others' log has lost. However many agree, that does
     * not show that its content is wrong. */
    bool keeps;
    /* To be read. */
    bool suspect;  /* it differs from the leader, and it is not known yet which is wrong */
    bool disputed; /* since UNDECIDED */

    /* Private. */
    bool open, fenced;
    bool comparing; /* the inquiry is one of divergence_compare() */
    uint64_t against[PEERS_MAX];
    unsigned against_count;
    uint64_t index, since_ms, asked_ms;
    uint64_t settled_index; /* of the last inquiry */
    struct member_digest
        statements[PEERS_MAX]; /* of the nodes that were members when it was opened, this node first */
    unsigned count;
    struct metric counters[DIVERGENCE_COUNTERS];
};

void divergence_init(struct divergence *d);
/* Counts a digest that was replaced. */
void divergence_corrected(struct divergence *d);

/* A leader's digest at INDEX is not this node's. ODD or SETTLED may come inside. */
void divergence_differs(struct divergence *d, uint64_t index);
/* Asks all members what they have at INDEX, which no node doubts yet. ODD or SETTLED comes, maybe inside.
 * False: not now, as another inquiry is under way, or this node is fenced or does not know its own digest
 * there. */
bool divergence_compare(struct divergence *d, uint64_t index);
/* Asks member TO once what it has at INDEX, without an inquiry here. The answer goes to HEARD. */
void divergence_ask(struct divergence *d, uint64_t to, uint64_t index);
/* An inquiry is under way that ends soon. */
bool divergence_compares(const struct divergence *d);
/* A frame of member FROM. Errors: Q_CORRUPT, Q_MISMATCH (a newer version). */
int divergence_received(struct divergence *d, uint64_t from, const uint8_t *body, size_t n, struct error *e);
/* Call about every 50 ms. */
void divergence_tick(struct divergence *d);
/* FENCED: this node's content is known to be wrong: it asks no more, but still answers. Else it has another
 * content now, that of the others. */
void divergence_set_fenced(struct divergence *d, bool fenced);
/* The voters that had another content when they were last heard, while it is disputed; returns how many. */
unsigned divergence_against(const struct divergence *d, uint64_t ret_ids[PEERS_MAX]);
/* An earlier process knew that the content is disputed, and that this node differs from the leader. */
void divergence_remember(struct divergence *d);
/* This node's content is right, as the operator may say, too: it is not disputed any more, until a member
 * that has other content is heard again. */
void divergence_settle(struct divergence *d);

#endif
