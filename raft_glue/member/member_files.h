/* member_files: the two durable parts of a member, meta and log, which must be consistent. It opens the log
 * at the first index in meta, and checks it against the database. compaction.h, log_recovery.h and
 * snapshot_install.h advance that index.
 *
 * A save that fails stops the member: it enters CONSENSUS_FAILED, and its owner's fatal() is called.
 *
 * Threads: loop only. */
#ifndef QUORATE_RAFT_GLUE_MEMBER_MEMBER_FILES_H
#define QUORATE_RAFT_GLUE_MEMBER_MEMBER_FILES_H

#include "raft_glue/log/log.h"
#include "raft_glue/member/consensus_types.h"

/* The owner allocates it, sets the first group of fields, and zeroes the rest. */
struct member_files {
    struct meta *meta; /* given */
    const struct consensus_status *status;
    /* Lacks the fields that come from meta: the cluster, and the beginning of the log. FAILED stops the
     * member. */
    struct log_config config;

    /* NULL before member_files_open_log(). Users may read entries, but must not keep the pointer: a repair or
     * an install may replace the log. */
    struct log *log;
    struct log_repair *repair; /* builds the log that replaces a damaged one (log_recovery.h); or NULL */
};

/* Records durably that reads need a database with the entry INDEX of TERM, or with one of a later term. Does
 * nothing if a later entry is already set. */
void member_files_set_min_read(struct member_files *f, uint64_t index, uint64_t term);
/* Records durably whether a recount has replaced the digest of rows that may be wrong. The install of a
 * snapshot clears the flag. */
void member_files_set_miscounted(struct member_files *f, bool miscounted);
/* True between the commit point of an install and its end. */
bool member_files_installing(const struct member_files *f);

/* As the functions of log.h with the same names, but they allow for a repair and for a member that has
 * failed. Call member_files_retry() about every second while member_files_lack_room(). */
bool member_files_lack_room(const struct member_files *f);
void member_files_retry(struct member_files *f);
void member_files_renew_segments(struct member_files *f);
enum log_wipe member_files_wipe(struct member_files *f, uint64_t index);

/* For the modules of this folder. */

/* Stops the member. Returns the code of WHY. */
int member_files_fail(struct member_files *f, const struct error *why);
/* Blocking: saves STATE in meta. The format names the change, for the error that stops the member. */
void member_files_save(struct member_files *f, const struct meta_state *state, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Blocking: completes an interrupted swap of logs (log_swap.h), and opens the log. The caller closes an
 * earlier one. Errors (LOG stays as it is): those of log_open(). */
[[nodiscard]] int member_files_open_log(struct member_files *f, struct log_report *ret_report,
                                        struct error *e);
void member_files_close(struct member_files *f); /* accepts half-opened files */
/* Returns CONFIG, completed with the current values in meta. */
struct log_config member_files_log_config(const struct member_files *f);

/* Writes entry 1 with MEMBERS into the empty log of a founder; leaves any other log unchanged. Errors:
 * Q_CORRUPT the log had entries once; Q_NOT_FOUND MEMBERS are needed, and COUNT is 0; Q_INVALID, Q_NOMEM. */
[[nodiscard]] int member_files_begin_log(struct member_files *f, const struct consensus_server *members,
                                         unsigned count, struct error *e);
/* The index of the first configuration. */
uint64_t member_files_first_index(const struct member_files *f);
/* True if this node is a founder that has not voted, and its log has only the first configuration. */
bool member_files_are_new(const struct member_files *f);
/* Q_CORRUPT: the log does not continue a database whose last entry is INDEX of TERM. */
[[nodiscard]] int member_files_check_database(const struct member_files *f, uint64_t index, uint64_t term,
                                              struct error *e);
/* As consensus_check_state(), after member_files_check_database() has passed. */
const char *member_files_check_state(const struct member_files *f);

#endif
