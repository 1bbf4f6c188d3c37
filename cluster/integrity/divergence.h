/* divergence: finds out whose database is the odd one when two members have different digests at one index.
 *
 * The digest in a batch header is a leader's. A node that has another one at that index cannot know which is
 * wrong, so it asks all members what they have there (ASK, which says what the asker has). A member that is
 * asked answers (SAY), and asks the others in turn if its own digest is different: so the leader learns of
 * it, too. Each node counts for itself, itself included:
 *
 *   A majority of the voters has one digest: a node with another is wrong, a standby too. A voter's own word
 *   counts as much as the others', so all come to the same result.
 *
 *   All voters have spoken and there is none, or DIVERGENCE_PATIENCE_MS have passed: the content is disputed.
 *   No node counts as wrong, since the node that differs from the leader may have the only good copy. Each
 * node that has another content than a voter goes on asking, about ever newer indexes, until a majority has
 * one digest (a voter came back), a member vouches (below), or those that had another content have none any
 * more.
 *
 * What is compared are kept digests. One can be wrong although the content is not, so no node is judged by a
 * scan of its own: an entry of the log makes all count the same tables anew (COMMAND_RECOUNT), and its
 * digests are compared. A node that found what its digest had named vouches for it, and is right whatever a
 * majority has: wrong content that was copied from node to node is no better for that. So all are heard
 * before a majority counts. While the content is disputed a node vouches only when it has also found all its
 * other tables right; until it knows, it says "not yet".
 *
 * A fenced node keeps a digest that differs from the asker's to itself: it makes no other node doubt.
 *
 * Digests are remembered for some time and not over a restart; a node that does not know any more says so.
 * That loses nothing: contents that differ go on to differ, and the next header asks again. Until it is
 * decided the node that differs from the leader does not answer out of its own content (SUSPECT).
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
    /* This node is the odd one: it must be fenced. Nothing is asked any more after that. */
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
