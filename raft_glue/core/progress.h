/* progress: the replication progress of each follower on the leader: which entries it was sent and has
 * acknowledged, and the AppendEntries messages that bring it the next ones.
 *
 * libraft gives only the number of entries of an AppendEntries, thousands at a time, and counts them as sent.
 * This module records them as pending, and sends them in an in-flight window: each message is limited in
 * bytes and entries, at most PROGRESS_MESSAGES are in flight to a follower, none is added once they have
 * PROGRESS_BYTES, and each acknowledgement releases the next ones. So the bytes in flight are bounded, and a
 * follower that is far behind catches up without waiting for heartbeats.
 *
 *       acknowledged        in flight         pending       not requested yet
 *     ---------------|--------------------|--------------|---------------------
 *                acked                  next            end
 *
 * After a rejection, replication restarts at libraft's index with a window of one message. The window doubles
 * with every acknowledgement.
 *
 * libraft repeats its entries at each heartbeat while a follower is silent. Those in flight are not sent
 * again, because the copies would fill a slow link. The heartbeat names the last of them, so a follower that
 * has lost one rejects it. */
#ifndef QUORATE_RAFT_GLUE_CORE_PROGRESS_H
#define QUORATE_RAFT_GLUE_CORE_PROGRESS_H

#include "raft_glue/core/guards.h"
#include "raft_glue/core/message.h"

enum { PROGRESS_MESSAGES = 8, PROGRESS_BYTES = 8 * 1024 * 1024 };

struct follower {
    uint64_t id;                              /* 0: unused */
    uint64_t next, end;                       /* next to end are pending; end is next - 1 if no entry is */
    uint64_t acked;                           /* highest acknowledged index since the last restart */
    uint64_t repeat_from;                     /* where libraft last asked to repeat entries in flight */
    uint64_t last_indexes[PROGRESS_MESSAGES]; /* of the messages in flight, oldest first */
    unsigned in_flight, window;               /* messages */
    uint64_t commit;                          /* the commit index in the last message */
    uint64_t sent_ms;                         /* when the last message was sent, an empty one too */
};

struct progress {
    /* Set by the caller. */
    const struct raft *raft;
    struct guards *guards;
    const struct log *log;
    struct message_list *out; /* receives the messages */
    uint32_t message_bytes;   /* a message ends with the entry that passes this */
    unsigned heartbeat_ms;
    /* Private; zero at first. */
    struct follower follower[CONFIGURATION_SERVERS_MAX];
};

/* Forgets all followers. Call it when this node becomes leader or steps down. */
void progress_reset(struct progress *p);
/* Forgets what is in flight to ID, which rejected a message: libraft chooses where to continue. */
void progress_forget(struct progress *p, uint64_t id);

/* MESSAGE is an AppendEntries of libraft, whose entries are only counted. Sends as many entries as the window
 * allows. If it sends none and a heartbeat is due, sends an empty message. Entries above DURABLE may be sent,
 * except configurations. */
void progress_append(struct progress *p, uint64_t now_ms, uint64_t durable,
                     const struct raft_message *message);
/* Sends follower ID an empty message if it has not been sent a commit index of at least INDEX. Does nothing
 * if entries are pending for it, because their messages carry the commit index. */
void progress_send_commit(struct progress *p, uint64_t now_ms, uint64_t id, uint64_t index);
/* Records that follower FROM has acknowledged all entries up to INDEX. */
void progress_acked(struct progress *p, uint64_t from, uint64_t index);
/* Sends the entries that the windows allow. Call it after an acknowledgement, or when entries became
 * durable. */
void progress_continue(struct progress *p, uint64_t now_ms, uint64_t durable);

#endif
