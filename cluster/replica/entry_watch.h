/* entry_watch: names the log entry in which this node hangs or dies, so that an operator can leave it out
 * (docs/run/recovery.md). The leader has run each entry before, so this should not happen, unless it had
 * 0.4.0 or an earlier release.
 *
 * A node cannot report its own death. So after a crash it writes a mark before each of the first entries, and
 * clears it afterwards. The next start finds the mark. After the second death in one entry, the node waits
 * before it tries again, so that it can be asked.
 *
 * The mark is the content of DIR/lock: u64 index, u64 times that the entry was begun; little-endian. It is
 * not synced, because only the process dies.
 *
 * Threads: loop only, but for entry_watch_enter(). */
#ifndef QUORATE_CLUSTER_REPLICA_ENTRY_WATCH_H
#define QUORATE_CLUSTER_REPLICA_ENTRY_WATCH_H

#include <stdatomic.h>

#include "cluster/context/context.h"

enum { ENTRY_WATCH_STUCK_MS = 10000, ENTRY_WATCH_PAUSE_MS = 15000, ENTRY_WATCH_TEXT_MAX = 120 };

/* The owner provides the memory and sets the first part; the rest starts zeroed. */
struct entry_watch {
    struct context *context;
    struct env_file *lock;

    /* Private. */
    _Atomic uint64_t index;      /* of the entry that the apply thread is in; 0: none */
    uint64_t marks_until;        /* entries up to this index get a mark; constant once entries are applied */
    uint64_t died_index, deaths; /* as the mark said at the start; constant, too */
    bool has_mark;               /* apply thread */
    uint64_t seen_index, seen_ms,
        told_index; /* INDEX at the last tick, and since when; the last one logged */
    bool is_held;   /* true if SEEN_INDEX is a long entry that waits for the leader (long_entries.h) */
    uint64_t paused_until_ms; /* 0: the node does not wait */
    uint64_t interrupted_ms;  /* when a stop first interrupted the entry; 0: it has not */
};

struct stuck_entry {
    uint64_t index; /* 0: there is none */
    bool may_end;   /* true for a long entry, such as a migration */
    char text[ENTRY_WATCH_TEXT_MAX];
};

/* Call it before the first entry is applied. AFTER_CRASH: the last run of the node has ended without a stop.
 */
void entry_watch_start(struct entry_watch *w, bool after_crash);
/* The entering() of struct store_config. W is the watch. */
void entry_watch_enter(void *w, uint64_t index);
/* Call about every 50 ms. While the node stops, it interrupts an entry that is stuck, and ends the node if
 * that does not help. */
void entry_watch_tick(struct entry_watch *w);
void entry_watch_describe(const struct entry_watch *w, struct stuck_entry *ret_entry);

#endif
