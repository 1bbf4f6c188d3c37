/* segment_pool: the files of a log: makes and opens segments, prepares them for the log, and recycles those
 * that it no longer needs. log_format.h describes their format.
 *
 *            take                     retire                  covered, written
 *     ready ------> (in the log's use) ------> old, in order ----------------> spare, or unlinked
 *       ^                                                                        |
 *       +------------------------------------------------------------------------+
 *                        new header, next sequence number
 *
 * A file changes its role by a rename, which is made durable. A full disk only means waiting: no new file is
 * made until a segment comes back, the log asks for one for the first time, or segment_pool_retry() is
 * called. A failed attempt leaves no file.
 *
 * One piece of work is under way at a time. Old segments go in the order of their sequence numbers, each
 * durably before the next, so that a crash never leaves a hole.
 *
 * A segment has `bytes`, unless the log needs a larger one for one entry. Such a file is not recycled.
 *
 * A recycled file keeps its old bytes wherever no new entry takes their place. From segment_pool_wipe() on,
 * each file that was there is unlinked when its turn comes, in place of being recycled.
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
    bool damaged; /* of the header only sequence, cluster and bytes are known, and the last is the file's size
                   */
    /* Set by the log: */
    uint64_t last_number; /* of its last group; what the mark must have reached before it may go */
    uint64_t last_index;  /* highest index that it holds, dropped entries included; 0: none */
    unsigned writes;      /* in flight */
    struct list link;
};

/* P has SEGMENT_PATH_MAX bytes, DIR at most SEGMENT_DIR_MAX. */
void segment_path(const char *dir, uint64_t sequence, char *p);
/* BYTES of memory, aligned as ENV_DIRECT wants it; free(). NULL when there is none. */
void *segment_memory(size_t bytes);
/* Closes the files of LIST, and empties it; no write is in flight. */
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
    bool zero;      /* the job has to make that file */
    bool renew;     /* it unlinks the file of that name first */
    bool drop;      /* the job unlinks it */
    int rc;
    struct error error;

    uint64_t
        needed_bytes; /* of the segment that the log has asked for and not got; cleared by the log, too */

    bool wanted;  /* the log waits for a segment */
    bool no_room; /* the disk was full: a new file is made only on AGAIN */
    bool again;   /* one attempt is due in spite of it */
    bool stopped; /* nothing more is begun; set by the log, too */
    void (*ended)(void *ctx,
                  const struct error *failed); /* a job: there may be a segment; or the pool stops */
    void *ctx;
};

/* ENV, DIR, BYTES, CLUSTER and the callback are filled by the caller. */
void segment_pool_init(struct segment_pool *p);
/* Frees what it holds. No job is under way, or the env is gone. */
void segment_pool_close(struct segment_pool *p);

/* Blocking, at first: opens all segments. Those from the one in which the log starts go to IN_USE, in their
 * order; older ones are old. One with a damaged header, or of another size than it says, is opened as
 * `damaged`. DAMAGE is called for each of these, and for each that is missing between others. If there is no
 * damage, and not READ_ONLY, spares of a wrong size and surplus ones are unlinked. Errors: Q_MISMATCH another
 * cluster's, or unknown version; Q_IO, Q_NOMEM. */
int segment_pool_load(struct segment_pool *p, bool read_only, struct list *in_use,
                      void (*damage)(void *ctx, const struct error *what), void *ctx, struct error *e);
/* Blocking: the segments of IN_USE behind END, where the log ends, are ready for use, unless the size of
 * segments has been changed. */
int segment_pool_keep_ready(struct segment_pool *p, struct list *in_use, const struct segment *end,
                            struct error *e);
/* Blocking: makes the segment in which the log begins anew, as HEAD's four last fields say; the others are
 * filled in. Everything ready before is older and has to go: it becomes old. */
int segment_pool_begin(struct segment_pool *p, struct format_segment *head, struct segment **ret_segment,
                       struct error *e);

/* The next segment, or NULL: then ENDED is called when there is one. Given to the log. If it has less than
 * BYTES, one of the following segments has that many. */
struct segment *segment_pool_take(struct segment_pool *p, uint64_t bytes);
/* S is given: it goes when the mark covers it and its writes are done. */
void segment_pool_retire(struct segment_pool *p, struct segment *s);
/* Whether an old segment waits for the mark. */
bool segment_pool_waits_for_mark(const struct segment_pool *p);
/* Starts the next job, if there is one to do and none under way. Call when something changed. */
void segment_pool_work(struct segment_pool *p);
/* Begins to wipe all files that exist now. */
void segment_pool_wipe(struct segment_pool *p);
/* Whether a spare is still to be wiped. That takes one more segment for each. */
bool segment_pool_has_dirty_spare(const struct segment_pool *p);
/* Whether an old segment is still to be wiped, or a job is under way. */
bool segment_pool_is_wiping(const struct segment_pool *p);
/* After NO_ROOM: there may be room now. */
void segment_pool_retry(struct segment_pool *p);

#endif
