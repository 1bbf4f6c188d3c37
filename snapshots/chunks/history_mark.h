/* history_mark: a position in a history, of a cluster, a backup or the archive. This module decides whether
 * two marks belong to the same history.
 *
 * If both marks have an id, the ids decide. A history has no id before its first write, under older command
 * versions, and in the backups of older releases. Then indexes and times decide: the marks belong to one
 * history unless they contradict each other.
 *
 * Threads: any thread. */
#ifndef QUORATE_SNAPSHOTS_CHUNKS_HISTORY_MARK_H
#define QUORATE_SNAPSHOTS_CHUNKS_HISTORY_MARK_H

#include "snapshots/chunks/manifest.h"

struct history_mark {
    uint8_t cluster_id[MANIFEST_CLUSTER_ID_BYTES];
    struct history_id id;
    uint64_t index;      /* of the last entry; 0: unknown */
    uint64_t time_ms;    /* of the last batch; 0: there is none */
    uint64_t first_ms;   /* no batch of the history is earlier; 0: unknown */
    bool past_version_0; /* True if the command version is known to be above 0. */
};

struct history_mark history_mark_of(const struct manifest *m);

/* True if the marks have the same cluster id. Different histories may have the same cluster id. */
bool history_mark_shares_cluster(const struct history_mark *a, const struct history_mark *b);
/* True if the marks belong to different histories, judged by their ids, or by the id of one and the position
 * of the other. The order of A and B does not matter. */
bool history_mark_differs(const struct history_mark *a, const struct history_mark *b);

enum history_verdict {
    HISTORY_SAME,
    HISTORY_AHEAD, /* the node is behind, or its cluster is a new one that has not written yet */
    HISTORY_OTHER,
};
/* Decides whether FOUND, the newest backup of a directory or the end of its archive, belongs to the history
 * of OWNER, a node or its snapshot. */
enum history_verdict history_mark_judge(const struct history_mark *owner, const struct history_mark *found);

/* Sets E to Q_MISMATCH, with the message that OWNER cannot use DIR because it holds FOUND. */
[[nodiscard]] int history_mark_refuse(const struct history_mark *owner, const struct history_mark *found,
                                      const char *dir, struct error *e);

#endif
