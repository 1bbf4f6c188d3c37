/* progress: the replication progress of each follower on the leader: which entries it was sent and has
 * acknowledged, and the AppendEntries messages that bring it the next ones.
 *
 * libraft names the entries of an AppendEntries by count alone, thousands at a time, and takes them for sent.
 * They are noted as pending and sent in an in-flight window: each message is limited in bytes and entries, at
 * most PROGRESS_MESSAGES of them are in flight to a follower, and each acknowledgement lets the next ones go.
 * So the bytes in flight are bounded, and a follower that is far behind catches up without waiting for
 * heartbeats.
 *
 *       acknowledged        in flight         pending       not requested yet
 *     ---------------|--------------------|--------------|---------------------
 *                acked                  next            end
 *
 * When libraft does not continue at `end` (after a rejection or silence), replication restarts at its index
 * with a window of one message. The window doubles with every acknowledgement. */
#ifndef QUORATE_RAFT_GLUE_CORE_PROGRESS_H
#define QUORATE_RAFT_GLUE_CORE_PROGRESS_H

#include "raft_glue/core/guards.h"
#include "raft_glue/core/message.h"

enum { PROGRESS_MESSAGES = 8 };

struct follower {
    uint64_t id;                        /* 0: unused */
    uint64_t next, end;                 /* pending: next .. end; end is next - 1 when nothing is */
    uint64_t acked;                     /* since the last restart; below everything in flight */
    uint64_t flight[PROGRESS_MESSAGES]; /* last index of each message in flight, oldest first */
    unsigned in_flight, window;         /* messages */
    uint64_t commit;                    /* the commit index in the last message */
    uint64_t sent_ms;                   /* when the last message was sent, an empty one too */
};

struct progress {
    /* Set by the caller. */
    const struct raft *raft;
    struct guards *guards;
    const struct log *log;
    struct message_list *out; /* takes the messages */
    uint32_t message_bytes;   /* a message ends with the entry that passes this */
    unsigned heartbeat_ms;
    /* Zeros. */
    struct follower follower[CONFIGURATION_SERVERS_MAX];
};

/* Forgets all followers: this node became leader, or ceased to be. */
void progress_reset(struct progress *p);
/* Forgets ID, which rejected a message: libraft chooses where to continue. */
void progress_forget(struct progress *p, uint64_t id);

/* MESSAGE is an AppendEntries of libraft, of which only the count of entries is used. Sends what the window
 * allows; an empty message if that is nothing and a heartbeat is due. Entries above DURABLE may be sent,
 * configurations excepted. */
void progress_append(struct progress *p, uint64_t now_ms, uint64_t durable,
                     const struct raft_message *message);
/* Sends follower ID an empty message if it has not been sent a commit index of at least INDEX, unless entries
 * are pending for it, whose messages will have one. */
void progress_tell_commit(struct progress *p, uint64_t now_ms, uint64_t id, uint64_t index);
/* Follower FROM acknowledged everything up to INDEX. */
void progress_acked(struct progress *p, uint64_t from, uint64_t index);
/* Sends what the windows allow now: call after an acknowledgement, or when entries became durable. */
void progress_continue(struct progress *p, uint64_t now_ms, uint64_t durable);

#endif
