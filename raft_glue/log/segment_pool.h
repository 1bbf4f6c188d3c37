/* segment_pool: the files of a log: makes and opens segments, prepares them for the log, and recycles those
 * that it no longer needs. log_format.h describes their format.
 *
 *            take                     retire                  covered, written
 *     ready ------> (in the log's use) ------> old, in order ----------------> spare, or unlinked
 *       ^                                                                        |
 *       +------------------------------------------------------------------------+
 *                        new header, next sequence number
 *
 * A file changes its role by a durable rename. A full disk is no error, the log only waits: no new file is
 * created until a segment is retired, the log begins to wait for a segment, or segment_pool_retry() is
 * called. A failed attempt leaves no file.
 *
 * One job runs at a time. Old segments are retired in the order of their sequence numbers, each durably
 * before the next, so that a crash never leaves a gap.
 *
 * A segment has the size `bytes`, unless the log needs a larger one for one entry. Such a file is not
 * recycled.
 *
 * A recycled file keeps its old bytes wherever no new entry overwrites them. After segment_pool_wipe(), each
 * file that existed at that time is unlinked instead of being recycled.
 *
 * Threads: loop only; RUN of the embedded work is on the worker thread. */
#ifndef QUORATE_RAFT_GLUE_LOG_SEGMENT_POOL_H
#define QUORATE_RAFT_GLUE_LOG_SEGMENT_POOL_H

#include "base/list.h"
#include "raft_glue/log/log_format.h"

enum {
    SEGMENT_BYTES_MIN = 2 * ENV_BLOCK,
    SEGMENT_BYTES_MAX = 1 << 30,
    SEGMENT_DIR_MAX = 3900, /* bytes of the log directory's path */
    SEGMENT_PATH_MAX = 4096,
    POOL_READY = 2,  /* segments prepared ahead of the writer */
    POOL_SPARES = 4, /* files kept for them; the compaction of a busy log frees several segments at once */
};

struct segment {
    struct format_segment head;
    struct env_file *file; /* ENV_WRITE|ENV_DURABLE|ENV_DIRECT */
    /* True if the header is damaged: only sequence, cluster and bytes (the file's size) are known. */
    bool damaged;
    /* Set by the log: */
    uint64_t last_number; /* of its last group; the mark must reach it before the segment is retired */
    uint64_t last_index;  /* highest index that it holds, dropped entries included; 0: none */
    unsigned writes;      /* in flight */
    struct list link;
};

/* P has SEGMENT_PATH_MAX bytes, DIR at most SEGMENT_DIR_MAX. */
void segment_path(const char *dir, uint64_t sequence, char *p);
/* Allocates BYTES, aligned for ENV_DIRECT; release with free(). Returns NULL if out of memory. */
void *segment_memory(size_t bytes);
/* Closes and frees the SEGMENTS, and empties the list. No write may be in flight. */
void segments_free(struct env *env, struct list *segments);

enum pool_job { POOL_IDLE, POOL_PREPARE, POOL_RETIRE };

struct segment_pool {
    OBJECT_MAGIC;
    struct env *env;
    const char *dir; /* borrowed for the pool's life */
    uint64_t bytes, cluster;

    struct list ready, old; /* of struct segment */
    unsigned ready_count;
    uint64_t next_sequence;
    uint64_t spares[POOL_SPARES]; /* their numbers */
    unsigned spare_count;
    uint64_t next_spare;
    uint64_t clean_sequence, clean_spare; /* files with lower numbers are to be wiped */
    uint64_t covered;                     /* the mark has reached this group in both slots; set by the log */

    enum pool_job job;
    struct env_work work;
    struct segment *segment; /* that the job makes or retires */
    struct format_segment head;
    uint64_t spare; /* number of the file that the job begins or ends with */
    bool zero;      /* true if the job must create that file */
    bool renew;     /* true if the job first unlinks the file of that name */
    bool drop;      /* true if the job unlinks the retired file */
    int rv;
    struct error error;

    /* The size of the segment that the log has requested and not received. The log clears it too. */
    uint64_t needed_bytes;

    bool wanted;  /* true while the log waits for a segment */
    bool no_room; /* true if the disk was full; a new file is then created only if AGAIN */
    bool again;   /* true if one attempt is due in spite of NO_ROOM */
    bool stopped; /* true if no further job starts; the log sets it too */
    /* Called after each job; a segment may be ready now. If FAILED is set, the pool has stopped. */
    void (*ended)(void *ctx, const struct error *failed);
    void *ctx;
};

/* ENV, DIR, BYTES, CLUSTER and the callback are filled by the caller. */
void segment_pool_init(struct segment_pool *p);
/* Frees the pool's segments. No job may be running, unless the env has ended. */
void segment_pool_close(struct segment_pool *p);

/* Blocking; call it first. Opens all segments. Those from the one in which the log starts go to IN_USE, in
 * order; earlier ones become old. A segment whose header is damaged or does not match the file's size is
 * opened as `damaged`. DAMAGE is called for each of these, and for each gap in the sequence. Unless there is
 * damage or READ_ONLY is set, surplus spares and spares of a wrong size are unlinked. Errors: Q_MISMATCH
 * another cluster's segment, or an unknown version; Q_IO, Q_NOMEM. */
[[nodiscard]] int segment_pool_load(struct segment_pool *p, bool read_only, struct list *in_use,
                                    void (*damage)(void *ctx, const struct error *what), void *ctx,
                                    struct error *e);
/* Blocking: moves the segments after END, where the log ends, from IN_USE to the ready list. From the first
 * one of a wrong size on, they become spares instead. */
[[nodiscard]] int segment_pool_keep_ready(struct segment_pool *p, struct list *in_use,
                                          const struct segment *end, struct error *e);
/* Blocking: creates the segment in which the log restarts. The caller sets the last four fields of HEAD, and
 * this sets the others. All ready segments have lower sequence numbers, and become old. */
[[nodiscard]] int segment_pool_begin(struct segment_pool *p, struct format_segment *head,
                                     struct segment **ret_segment, struct error *e);

/* Gives the next segment to the log. Returns NULL if none is ready; ENDED is then called when one is. If the
 * segment is smaller than BYTES, one of the following segments has that size. */
struct segment *segment_pool_take(struct segment_pool *p, uint64_t bytes);
/* Takes S over. It is recycled or unlinked once the mark covers it and its writes have completed. */
void segment_pool_retire(struct segment_pool *p, struct segment *s);
/* True if an old segment waits for the mark. */
bool segment_pool_waits_for_mark(const struct segment_pool *p);
/* Starts the next job, if one is due and none is running. Call it after each change. */
void segment_pool_work(struct segment_pool *p);
/* Begins to wipe all files that exist now. */
void segment_pool_wipe(struct segment_pool *p);
/* True if a spare still has to be wiped. The log must take one more segment for each such spare. */
bool segment_pool_has_dirty_spare(const struct segment_pool *p);
/* True if an old segment still has to be wiped, or a job is running. */
bool segment_pool_is_wiping(const struct segment_pool *p);
/* Prepares again the ready segments that another program has deleted. Blocking. Call it again if a file stays
 * missing. */
void segment_pool_renew(struct segment_pool *p);
/* Allows one more attempt to create a file after NO_ROOM. */
void segment_pool_retry(struct segment_pool *p);

#endif
