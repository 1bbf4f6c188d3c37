/* log: the durable Raft log of one node: entries in recycled, zero-filled segment files, written in groups.
 *
 * All entries that are appended during a write are written together in the next one. An entry is durable when
 * its write and all earlier writes are. The first write or sync error is final: the owner stops the process,
 * because the content of the disk is unknown after a failed fsync.
 *
 * Files, in the directory DIR/log:
 *   segment-<sequence, 16 hex digits>   in use; read in the order of their sequence numbers
 *   spare-<number>                      zero-filled or recycled, to become a next segment
 *   durable                             how far the log was durable: kept apart from the records, so that
 *                                       damage differs from a torn tail (PAR: Alagappan et al., FAST'18)
 * log_format.h describes the formats, and how the end of the log is found.
 *
 * A truncation is part of the next group: that group's first index is at or below the log's last index, and
 * it replaces all entries from there on. The truncation is durable when that group is. A crash before that
 * may bring the dropped entries back.
 *
 * Threads: loop only. Blocking calls are marked; segments are prepared on the worker thread. log_close() must
 * not be called from a callback of the log; everything else may. */
#ifndef QUORATE_RAFT_GLUE_LOG_LOG_H
#define QUORATE_RAFT_GLUE_LOG_LOG_H

#include "base/env.h"
#include "raft_glue/log/log_format.h"
#include "raft_glue/log/log_wipe.h"

struct log;

struct log_config {
    struct env *env;
    const char *dir;        /* the node's directory; copied */
    const char *name;       /* of the log's own directory in it; NULL: "log" */
    uint64_t cluster;       /* stored in every segment header; another cluster's segment is Q_MISMATCH */
    uint64_t segment_bytes; /* a multiple of ENV_BLOCK; a larger entry gets a larger segment */
    uint64_t cache_bytes;   /* payload kept in memory; older entries are read back from their segment */
    uint64_t first_index; /* from the snapshot metadata; entries below it are dropped. 1 without a snapshot */
    uint64_t before_term; /* term of the entry at first_index - 1; 0 without a snapshot */
    /* An entry that is known to have been durable here, for instance because it was applied; 0, 0 if there is
     * none. It is further evidence besides the durable mark, which lags. */
    uint64_t known_index, known_term;
    /* Called when all entries up to INDEX are durable. Never called for an index that was truncated since. */
    void (*durable)(void *ctx, uint64_t index);
    /* Called once, on a fatal error; nothing is written after it. A full disk is fatal only for a write to an
     * existing file: see log_lacks_room(). */
    void (*failed)(void *ctx, const struct error *why);
    /* Called inside log_open(), once for each damaged place, with file, offset and cause. May be NULL. */
    void (*damage)(void *ctx, const struct error *what);
    void *ctx;
    /* True to inspect the log: no file changes, no entry is appended, and DURABLE and FAILED are not used. */
    bool read_only;
};

/* The result of log_open(), for the start-up log line. Entries below config.first_index are not counted. */
struct log_report {
    uint64_t first, last; /* indexes; last = first - 1 when empty */
    uint64_t segments;
    /* Bytes of the unfinished writes that were cut off, as far as their headers are on disk. */
    uint64_t torn_bytes;
    bool damaged; /* true if the log is damaged (see below); then the next fields are set */
    uint64_t lost, lost_first, lost_last; /* how many entries are lost, and between which indexes; 0: none */
    struct error damage;                  /* the first damaged place: file, offset and cause */
};

/* DAMAGE. Entries that were durable and cannot be read are a hole in the log: their indexes are known, their
 * bytes are not, and LAST counts them. A damaged log accepts no entries and changes no file; log_repair.h
 * builds a complete log from it. Damage that costs no entry (a segment header, a group that was replaced
 * since) leaves no hole, but the log must still be rebuilt. So a damaged record is distinguished from a torn
 * tail, which may be cut, and is never dropped (Alagappan et al., "Protocol-Aware Recovery for
 * Consensus-Based Storage", FAST'18).
 *
 * The entry before a hole certainly belongs to this log unless the hole is DETACHED. In that case a whole
 * group is lost, and that group may have replaced earlier entries too. */
struct log_hole {
    uint64_t first, last;
    uint64_t term; /* of the entry at LAST; 0: unknown */
    bool detached;
};
/* Returns the first hole at or above INDEX; false if there is none. */
bool log_hole(const struct log *l, uint64_t index, struct log_hole *ret_hole);
bool log_damaged(const struct log *l);
/* How many entries are in holes. */
uint64_t log_lost(const struct log *l);
/* Turns an entry that log_get() found damaged into a hole. The log counts as damaged from now on. */
void log_lose(struct log *l, uint64_t index);
/* Drops the entries of a damaged log up to INDEX, which is of TERM, whether they are lost or not. */
void log_skip(struct log *l, uint64_t index, uint64_t term);
/* True if the log has the entries from FIRST + 1 to LAST, and no detached hole begins among them. If the
 * entry at LAST then belongs to some log, so do the earlier ones. */
bool log_linked(const struct log *l, uint64_t first, uint64_t last);

/* Blocking: opens or creates the directory, reads all records, verifies checksums and chain, and cuts a torn
 * tail. A log that does not reach the snapshot (first_index - 1), or has another term there, restarts after
 * the snapshot, as by log_reset(). A damaged log opens, and the report shows the damage. Errors: Q_CORRUPT
 * (both slots of the durable mark are damaged, all segments are missing, or a damaged log does not match the
 * snapshot: it is unknown which entries were durable), Q_MISMATCH (another cluster's files, unknown version),
 * Q_INVALID, Q_TOO_BIG (configuration), Q_IO, Q_NO_SPACE, Q_NOMEM. */
[[nodiscard]] int log_open(const struct log_config *config, struct log **ret_log,
                           struct log_report *ret_report, struct error *e);
/* Does not wait for writes, so entries that are not durable may be lost. No callback is called afterwards.
 * The memory is freed when the I/O in progress has ended, or at once if the env has ended (its blocking calls
 * return Q_CLOSED). Accepts NULL. */
void log_close(struct log *l);

/* The largest payload that fits into a segment of segment_bytes. */
uint32_t log_entry_max(const struct log *l);
uint64_t log_first(const struct log *l); /* index of the first entry that is kept; may be last + 1 */
uint64_t log_last(const struct log *l);
uint64_t log_durable(const struct log *l);
/* Term of an entry from first - 1 to last; 0 for any other index. No I/O. */
uint64_t log_term(const struct log *l, uint64_t index);
/* Type of an entry from first to last. No I/O. */
enum log_entry_type log_type(const struct log *l, uint64_t index);
/* Reads an entry from first to last: from memory, or blocking from its segment, then verified again.
 * Errors: Q_NOT_FOUND, Q_CORRUPT (names file, offset and index; or a hole), Q_IO. */
[[nodiscard]] int log_get(struct log *l, uint64_t index, struct log_entry *ret_entry, struct error *e);
/* The bytes of payload of the entries from INDEX to the last. */
uint64_t log_bytes_from(const struct log *l, uint64_t index);

/* The size of the segments in use, all of which a start reads. */
uint64_t log_file_bytes(const struct log *l);
/* The lowest index from which the log takes at most BYTES of segments, if all earlier entries are trimmed.
 * The newest segment always stays. At most durable + 1. */
uint64_t log_index_within(const struct log *l, uint64_t bytes);

/* Appends an entry with the index last + 1 in memory; log_flush() writes it. The bytes are copied. LEN may
 * exceed log_entry_max(), because the leader's limit may be higher. Errors: Q_TOO_BIG LEN is near 1 GiB or
 * above; Q_NOMEM. */
[[nodiscard]] int log_append(struct log *l, uint64_t term, enum log_entry_type type, const void *p,
                             uint32_t len, struct error *e);
/* Drops the entries from INDEX to the last; they may be in flight. INDEX is above first - 1. */
void log_truncate(struct log *l, uint64_t index);
/* Starts to write the waiting entries. If LOG_WRITES_MAX writes are in flight, the next completion does that.
 * Call it after a round of appends. */
void log_flush(struct log *l);
/* Starts no further write. The waiting entries may depend on state that could not be saved. */
void log_stop(struct log *l);

/* Drops the entries below FIRST, which is at most durable + 1. Segments without a needed entry become
 * spares. */
void log_trim(struct log *l, uint64_t first);
/* Drops all entries. The next entry has index NEXT, and follows one of BEFORE_TERM. Blocking, and durable on
 * return. This is for the install of a snapshot, whose metadata must be durable first: otherwise the entries
 * below NEXT are missing after a crash. An error is final. */
[[nodiscard]] int log_reset(struct log *l, uint64_t next, uint64_t before_term, struct error *e);

/* True if the disk had no space for the next segment. Entries that need it stay in memory until log_retry()
 * succeeds or a segment is trimmed, so the owner must limit its appends. */
bool log_lacks_room(const struct log *l);
/* Tries again to create a segment. Call it periodically while log_lacks_room(). */
void log_retry(struct log *l);
/* Begins to remove each file that may hold bytes of the entries up to INDEX, unless that has already begun
 * for INDEX. Returns what the wipe needs next. The wipe starts over when the log is reopened. */
enum log_wipe log_wipe(struct log *l, uint64_t index);
/* Prepares again the segments without entries that another program has deleted. Blocking. */
void log_renew_segments(struct log *l);
/* True if no I/O is in progress, and all entries are durable. */
bool log_idle(const struct log *l);
/* Blocking: writes the end of the log into both slots of the durable mark. The log must be idle. */
[[nodiscard]] int log_seal(struct log *l, struct error *e);

struct log_stats {
    uint64_t writes, written_bytes, cached_bytes;
    uint64_t cold_reads;  /* entries read back from disk */
    uint64_t cached_from; /* log_get() reads older entries from disk */
    uint64_t reported;    /* the highest index that DURABLE was called for */
    uint64_t marked;      /* the index in the older slot of the durable mark; 0: it was replaced since */
};
void log_stats(const struct log *l, struct log_stats *ret_stats);

/* The location of an entry's record, durable or being written. For tests that damage it. */
struct log_location {
    const char *dir;      /* borrowed */
    uint64_t sequence;    /* of the segment */
    uint64_t offset, len; /* the payload is at the end */
};
/* Returns false if there is no such entry, or its write has not begun. */
bool log_locate(const struct log *l, uint64_t index, struct log_location *ret_location);

#endif
