/* log_wipe: how far the wiping of a log's files has come (log_wipe() of log.h). */
#ifndef QUORATE_RAFT_GLUE_LOG_LOG_WIPE_H
#define QUORATE_RAFT_GLUE_LOG_LOG_WIPE_H

enum log_wipe {
    LOG_WIPE_NEEDS_TIME,       /* the entry is not on the disk yet, or files are being unlinked */
    LOG_WIPE_NEEDS_ENTRIES,    /* the log must go on to further segments: at most five */
    LOG_WIPE_NEEDS_COMPACTION, /* of the segments before those */
    LOG_WIPED,
};

#endif
