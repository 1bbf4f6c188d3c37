/* snapshot_messages: encodes and decodes the requests ("questions") of a snapshot receiver and the answers of
 * a sender: the bodies of two frame types. snapshot_sender.h and snapshot_receiver.h act on them. snapshots/
 * defines the formats of manifest, chunk and delta.
 *
 * Little-endian; session and number are the head of every request (rpc.h). A receiver that may have lost an
 * answer sends the same question, with its number, again.
 *
 *     Question:  u64 session, u64 number, u8 kind, then
 *       MANIFEST:  u64 at least (the lowest acceptable index), u64 index, u64 term (0, 0: any snapshot;
 *                  otherwise the snapshot whose manifest is being read), u64 offset
 *       CHUNK:     u64 index, u64 term (of the snapshot), u32 chunk (its number in it), 32 bytes name,
 *                  u8 has base, and if it is 1: 2048 bytes, the block sums of the receiver's version
 *     Answer:    u64 session, u64 number, u8 kind, u16 code (enum error_code), then
 *       not Q_OK:  blob text, for the operator
 *       MANIFEST:  u64 index, u64 term, u64 bytes of the whole manifest, u64 offset, blob part
 *       CHUNK:     blob, as it is in the chunk store
 *       DELTA:     blob: the difference between the chunk and the base that the question describes
 *
 * Error codes in an answer: Q_BUSY means that a snapshot is being taken or too many questions are queued; the
 * receiver asks again. After any other code it asks another member. Examples are Q_NOT_FOUND (the sender does
 * not have the data, or no longer) and Q_NO_SPACE (no snapshot fits on the sender's disk). */
#ifndef QUORATE_CLUSTER_SNAPSHOT_SNAPSHOT_MESSAGES_H
#define QUORATE_CLUSTER_SNAPSHOT_SNAPSHOT_MESSAGES_H

#include "cluster/context/rpc.h"
#include "snapshots/chunks/delta.h"

enum snapshot_kind : uint8_t { SNAPSHOT_MANIFEST = 1, SNAPSHOT_CHUNK = 2, SNAPSHOT_DELTA = 3 };

enum {
    SNAPSHOT_PART_BYTES = 256 * 1024,             /* of a manifest in one answer */
    SNAPSHOT_BLOB_MAX = CHUNK_ENCODED_MAX + 1024, /* of a chunk or a delta */
    SNAPSHOT_FRAME_MAX = SNAPSHOT_BLOB_MAX + 1024,
};

struct snapshot_question {
    struct rpc_head head;
    enum snapshot_kind kind; /* SNAPSHOT_MANIFEST or SNAPSHOT_CHUNK */
    uint64_t index, term;
    uint64_t at_least, offset; /* MANIFEST */
    uint32_t chunk;            /* CHUNK, like the fields below */
    struct chunk_name name;
    bool has_base;
    uint8_t base[DELTA_SUMS_BYTES];
};

struct snapshot_answer {
    struct rpc_head head;
    enum snapshot_kind kind;
    struct error error;
    uint64_t index, term, bytes, offset; /* MANIFEST */
    const uint8_t *blob;                 /* borrowed */
    size_t len;
};

void snapshot_put_question(struct buf *b, const struct snapshot_question *question);
void snapshot_put_answer(struct buf *b, const struct snapshot_answer *answer);
/* Both return Q_CORRUPT if the body is malformed. */
[[nodiscard]] int snapshot_get_question(const uint8_t *body, size_t n, struct snapshot_question *ret_question,
                                        struct error *e);
[[nodiscard]] int snapshot_get_answer(const uint8_t *body, size_t n, struct snapshot_answer *ret_answer,
                                      struct error *e);

#endif
