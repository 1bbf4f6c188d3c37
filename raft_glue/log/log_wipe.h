/* log_wipe: the progress of wiping a log's files (log_wipe() of log.h). */
#ifndef QUORATE_RAFT_GLUE_LOG_LOG_WIPE_H
#define QUORATE_RAFT_GLUE_LOG_LOG_WIPE_H

enum log_wipe {
    LOG_WIPE_NEEDS_TIME,       /* the entry is not on the disk yet, or files are being unlinked */
    LOG_WIPE_NEEDS_ENTRIES,    /* the log must grow into further segments: at most five */
    LOG_WIPE_NEEDS_COMPACTION, /* the segments before those must be trimmed */
    LOG_WIPED,
};

#endif
