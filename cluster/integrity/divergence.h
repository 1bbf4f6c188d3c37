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
 *   copy. Each node that differs from a voter continues to ask about newer indexes. That ends when a majority
 *   has one digest (a voter came back), a member vouches (below), or the differing nodes have lost their
 *   content.
 *
 * Nodes compare their stored digests. A digest can be wrong although the rows are right, so a log entry makes
 * all nodes compute the digests of these tables again (COMMAND_RECOUNT). A node whose new digest equals its
 * old one vouches for it. That node is right whatever the majority has, because wrong content can be copied
 * from node to node. So a majority counts only after all members have answered. While the content is
 * disputed, a node vouches only after it has also checked all its other tables; until then it answers "not
 * yet".
 *
 * No header follows the last entry. So a follower that has applied nothing for DIVERGENCE_IDLE_MS sends an
 * ASK to the leader alone, and treats the answer as a header.
 *
 * An installed snapshot has the wrong rows of its sender, so the two could outvote the only right node. Until
 * a scan has proven its copy, a node asks without its digest, and answers "not yet" to a member that differs.
 * So does a node whose digest a recount has replaced, for its wrong rows now match their digest. It does not
 * vouch, and continues to ask all members: about that recount, or later about its newest entry. That ends
 * when all voters, or one that vouches, have its digest. Until then a voter that differs from it is not
 * outvoted: the content is disputed, and content_check.h lets that voter vouch at a new recount.
 *
 * A fenced node does not report a digest that differs from the asker's, so that it starts no dispute. If it
 * was outvoted, it reports none at all, or it would give a majority to a node with the same wrong rows.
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
    DIVERGENCE_IDLE_MS = 1000,
    DIVERGENCE_FRAME_BYTES = 27,
    DIVERGENCE_COUNTERS = 4,
};

struct divergence_verdict {
    uint64_t index;
    bool is_comparison;          /* true if divergence_compare() has asked, and not a difference */
    bool is_certain;             /* true if all voters have this node's digest, or one that vouches for it */
    bool majority;               /* true if a majority of the voters has reported the same digest */
    unsigned agree;              /* voters that have the majority's digest or, without one, this node's */
    uint64_t members[PEERS_MAX]; /* their ids */
    unsigned differ;             /* voters that are known to have another */
    uint64_t others[PEERS_MAX];
};

/* Whether an entry was a recount, and its result on this node. */
enum divergence_count {
    DIVERGENCE_NOT_COUNTED,
    DIVERGENCE_RIGHT, /* the digest matched the rows */
    DIVERGENCE_WRONG,
    DIVERGENCE_COUNTING, /* the digest matched, but the scan of the other tables has not ended */
};

enum digest_standing { NOT_KNOWN, KNOWN, NOT_YET, VOUCHED };

/* The digest of one member at the index of an inquiry. */
struct member_digest {
    uint64_t id;
    bool has_answered;
    enum digest_standing known;
    uint8_t digest[DIGEST_BYTES];
};

/* The owner allocates this struct zeroed, and sets the first group of fields. */
struct divergence {
    struct context *context;
    enum divergence_count (*counted)(void *ctx, uint64_t index); /* local result of the entry at INDEX */
    /* This node has wrong data and must be fenced. It starts no inquiry after that. */
    void (*outvoted)(void *ctx, const struct divergence_verdict *verdict);
    /* Another node has wrong data, or no node has different content any more. */
    void (*settled)(void *ctx, const struct divergence_verdict *verdict);
    /* A dispute begins. ODD or SETTLED is called when it ends. */
    void (*undecided)(void *ctx, const struct divergence_verdict *verdict);

    /* Set by the owner. True if this node has applied entries that the other members have lost. Then no
     * majority proves that its content is wrong. */
    bool has_last_copy;
    bool is_outvoted; /* set by the owner with a fence: its cause is the content, not damage */
    /* Shared with content_check.h: whether the rows of an installed snapshot matched its digest. */
    enum { COPY_PROVEN, COPY_UNSCANNED, COPY_SCANNING, COPY_MISCOUNTED } copy;
    uint64_t copy_scan_ms; /* when the scan is due; 0: at once, because members differ */
    /* Read-only for other modules. */
    bool suspect;     /* true while this node differs from the leader, until a majority decides */
    bool disputed;    /* true from the call of UNDECIDED until the dispute ends */
    bool is_complete; /* during a dispute: true if all voters have answered the last inquiry */

    /* Private. */
    bool is_open; /* true while an inquiry collects digests */
    bool fenced;
    bool comparing;              /* true if divergence_compare() opened the inquiry */
    uint64_t against[PEERS_MAX]; /* voters whose last digest differed from this node's */
    unsigned against_count;
    uint64_t index, since_ms, asked_ms;
    uint64_t settled_index; /* of the last inquiry */
    /* One for each node that was a member when the inquiry was opened. This node is first. */
    struct member_digest digests[PEERS_MAX];
    unsigned count;
    struct idle_comparison {
        uint64_t index, since_ms; /* the last applied entry; when it was applied, or last asked about */
        bool is_answered;
    } idle;
    struct metric counters[DIVERGENCE_COUNTERS];
};

void divergence_init(struct divergence *d);
/* True from a recount that replaced this node's digest until a certain verdict, also after a restart. */
bool divergence_is_miscounted(const struct divergence *d);
/* Counts a digest that was replaced. */
void divergence_corrected(struct divergence *d);

/* Call it when the leader's digest at INDEX differs from this node's. May call ODD or SETTLED. */
void divergence_differs(struct divergence *d, uint64_t index);
/* Opens an inquiry about INDEX, although no difference is known. ODD or SETTLED follows, possibly inside this
 * call. Returns false if another inquiry is open, if this node is fenced, or if it does not know its own
 * digest at INDEX. */
bool divergence_compare(struct divergence *d, uint64_t index);
/* The same for a comparison that is repeated, which the metric of inquiries does not count. */
bool divergence_poll(struct divergence *d, uint64_t index);
/* True if an inquiry is open that ends soon, unlike the repeated inquiries of a dispute. */
bool divergence_is_comparing(const struct divergence *d);
/* Handles a frame from member FROM. Errors: Q_CORRUPT, Q_MISMATCH (a newer version). */
[[nodiscard]] int divergence_received(struct divergence *d, uint64_t from, const uint8_t *body, size_t n,
                                      struct error *e);
/* Call about every 50 ms. */
void divergence_tick(struct divergence *d);
/* FENCED true: this node's content is known to be wrong; it stops asking, but still answers. False: its
 * database was replaced by that of another member. */
void divergence_set_fenced(struct divergence *d, bool fenced);
/* During a dispute, lists the voters whose last digest differed from this node's. Returns their number. */
unsigned divergence_against(const struct divergence *d, uint64_t ret_ids[PEERS_MAX]);
/* Sets the state "disputed, and different from the leader" without an inquiry, as after a restart. */
void divergence_restore_dispute(struct divergence *d);
/* Ends the inquiry and any dispute, as when an operator declares this node's content right. A new dispute
 * begins if a member reports a different digest again. */
void divergence_settle(struct divergence *d);

#endif
