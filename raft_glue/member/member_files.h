/* member_files: the two durable parts of a member, meta and log, which have to fit each other. It opens the
 * log where meta says that it begins, and checks it against the database. compaction.h, log_recovery.h and
 * snapshot_install.h move that beginning.
 *
 * Threads: loop only. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_MEMBER_FILES_H
#define QUORATE_RAFT_GLUE_MEMBER_MEMBER_FILES_H

#include "raft_glue/log/log.h"
#include "raft_glue/member/consensus_types.h"

/* Memory of the owner, which sets the first part; the rest begins as zeros. */
struct member_files {
    struct meta *meta; /* given */
    /* Without what meta says: the cluster, and where the log begins. */
    struct log_config config;

    struct log *log; /* to be read; NULL before member_files_open_log() */
};

/* Blocking: completes an interrupted swap of logs (log_swap.h), and opens the log. The caller closes an
 * earlier one. Errors (LOG stays as it is): those of log_open(). */
int member_files_open_log(struct member_files *f, struct log_report *ret_report, struct error *e);
void member_files_close(struct member_files *f); /* also half-opened ones */
/* CONFIG with what meta says now. */
struct log_config member_files_log_config(const struct member_files *f);

/* Writes entry 1 with MEMBERS into the empty log of a founder; nothing into any other log. Errors: Q_CORRUPT
 * the log had entries once; Q_NOT_FOUND it needs MEMBERS, and COUNT is 0; Q_INVALID, Q_NOMEM. */
int member_files_begin_log(struct member_files *f, const struct consensus_server *members, unsigned count,
                           struct error *e);
/* The index of the first configuration. */
uint64_t member_files_first_index(const struct member_files *f);
/* Whether they are a founder's whose log has only the first configuration, and that has not voted. */
bool member_files_are_new(const struct member_files *f);
/* Q_CORRUPT: the log does not continue a database whose last entry is INDEX of TERM. */
int member_files_check_database(const struct member_files *f, uint64_t index, uint64_t term, struct error *e);
/* Between the commit point of an install and its end. */
bool member_files_installing(const struct member_files *f);
/* As consensus_check_state(), after member_files_check_database() has passed. */
const char *member_files_check_state(const struct member_files *f);

#endif
