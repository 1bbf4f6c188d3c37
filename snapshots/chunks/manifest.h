/* manifest: describes a snapshot: its cluster, its log index, and the names of its chunks in order. If the
 * manifest's hash is right, the chunks may come from any node.
 *
 * Format, little-endian:
 *    8 bytes  "QRTMANI1"; the last character is the version
 *   16 bytes  cluster id
 *    u64 u64  index, term: of the last entry that is in the snapshot
 *    u64      time of that entry, Unix ms
 *    u64      index of the configuration that was committed as of INDEX
 *    blob     that configuration, as the consensus core encodes it
 *   16 bytes  digest of the content
 *    u64 u64  node that took the snapshot, and the time by that node's clock (Unix ms)
 *    u32      page size
 *    u64      length of the snapshot
 *    blob     the SQLite that wrote it: its version, and what was compiled in (storage/sql/build.h).
 *             If the history has an id, a line feed and the id follow (storage/command/history_id.h). It is
 *             stored here so that the commands of older releases can still copy and prune
 *    blob     name of the cluster
 *    blob     the settings that must be equal on all members (the cluster id is derived from them)
 *    u32      number of chunks: the length over CHUNK_BYTES, rounded up
 *   32 bytes  for each chunk: SHA-256 of its plain bytes
 *   32 bytes  SHA-256 of all before it: the manifest's own hash, in every version
 * A blob is a u32 length and that many bytes; texts have no zero byte in them.
 *
 * Threads: any thread; one at a time per object. */
#ifndef QUORATE_SNAPSHOTS_CHUNKS_MANIFEST_H
#define QUORATE_SNAPSHOTS_CHUNKS_MANIFEST_H

#include "snapshots/chunks/chunk.h"
#include "storage/command/history_id.h"

enum {
    MANIFEST_CHUNKS_MAX = 4 * 1024 * 1024, /* 1 TiB */
    MANIFEST_CONFIGURATION_MAX = 4096,
    MANIFEST_SQLITE_MAX = 4096,
    MANIFEST_NAME_MAX = 256,
    MANIFEST_SEMANTICS_MAX = 128,
    MANIFEST_CLUSTER_ID_BYTES = 16,
    MANIFEST_DIGEST_BYTES = 16,
    MANIFEST_BYTES_MAX = MANIFEST_CHUNKS_MAX * CHUNK_NAME_BYTES + 16384,
};

struct manifest {
    uint8_t cluster_id[MANIFEST_CLUSTER_ID_BYTES];
    struct history_id history;
    uint64_t index, term, time_ms;
    uint64_t configuration_index;
    uint32_t configuration_len;
    uint8_t configuration[MANIFEST_CONFIGURATION_MAX];
    uint8_t digest[MANIFEST_DIGEST_BYTES];
    uint64_t node, made_ms;
    uint32_t page_bytes;
    uint64_t snapshot_bytes;
    char sqlite[MANIFEST_SQLITE_MAX]; /* zero-terminated, like the other texts */
    char cluster_name[MANIFEST_NAME_MAX], semantics[MANIFEST_SEMANTICS_MAX];
    uint32_t chunks;
    struct chunk_name *chunk; /* freed by manifest_close() */
    uint8_t hash[CHUNK_NAME_BYTES];
};

uint64_t manifest_chunks_of(uint64_t bytes);
/* Fills in M's hash, and appends the encoded manifest to OUT. M->chunks must match M->snapshot_bytes. Errors:
 * Q_TOO_BIG if there are more than MANIFEST_CHUNKS_MAX chunks, or OUT is full; Q_NOMEM. */
[[nodiscard]] int manifest_encode(struct manifest *m, struct buf *out, struct error *e);
/* Allocates at most N bytes. The caller closes RET_M with manifest_close(). Errors: Q_CORRUPT if the hash is
 * wrong or the fields contradict each other; Q_MISMATCH for an unknown version, or a page size other than
 * PAGE_BYTES; Q_TOO_BIG for more than MANIFEST_CHUNKS_MAX chunks; Q_NOMEM. */
[[nodiscard]] int manifest_decode(const void *p, size_t n, struct manifest *ret_m, struct error *e);
/* Makes a copy with its own list of chunks. Errors: Q_NOMEM. */
[[nodiscard]] int manifest_copy(const struct manifest *m, struct manifest *ret_m, struct error *e);
/* Accepts a zeroed or already closed manifest. */
void manifest_close(struct manifest *m);
/* Plain bytes of chunk I, which is below m->chunks: all have CHUNK_BYTES but the last, which may be short. */
size_t manifest_chunk_bytes(const struct manifest *m, uint32_t i);

#endif
