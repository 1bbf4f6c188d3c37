/* stream_run: one request of a stream while it runs: the next step, the outcomes so far, and the state of the
 * stream after them. It runs the steps that need no database. The caller runs the others, and completes each
 * with one of the functions below.
 *
 * Threads: one at a time. */
#ifndef QUORATE_STORAGE_EXECUTE_STREAM_RUN_H
#define QUORATE_STORAGE_EXECUTE_STREAM_RUN_H

#include "storage/command/foreign_keys_default.h"
#include "storage/command/outcome.h"
#include "storage/command/steps.h"
#include "storage/command/stream.h"

/* Memory of the caller, which may read all of it, and change the phase of STREAM and the fields from
 * KEYS to UNUSED_FROM. */
struct stream_run {
    struct stream stream;
    const struct rights *rights;    /* NULL for all permissions */
    enum foreign_keys_default keys; /* the cluster's default */
    enum stream_begins begins;      /* the cluster's option `transactions` */
    bool logs_lone_keys;            /* true if the log can record a lone OFF (run_children.h) */
    bool has_lone_off;              /* true if it has one of any account */
    uint32_t unused_from;           /* as in struct steps_summary */
    struct cursor left;             /* the next step and all later ones */
    uint32_t number;                /* of the next step */
    struct buf ends, outcomes;      /* of the earlier steps: enum outcome_end; outcome.h */
    bool next_commits;              /* see stream_run_note_commit() */
};

/* STEPS have passed steps_check(); they and RIGHTS are kept. MAX: bytes of the outcomes. */
void stream_run_init(struct stream_run *run, const struct stream *stream, struct cursor steps,
                     const struct rights *rights, enum foreign_keys_default keys, size_t max);
void stream_run_close(struct stream_run *run);
/* Fails with Q_TOO_BIG or Q_NOMEM if the outcomes could not be stored. */
[[nodiscard]] int stream_run_check(const struct stream_run *run, struct error *e);

/* Finds the next step that needs the database. Returns false if there is none, or if the outcomes could not
 * be stored. Outside of a transaction that step is a statement, a BEGIN, a SAVEPOINT, or a lone PRAGMA
 * foreign_keys that must run as a write; a step that describes counts as a statement. */
bool stream_run_next(struct stream_run *run, struct step *ret_step);
/* True if statements may write: the account has the permission, and query_only is off. */
bool stream_run_may_write(const struct stream_run *run);
/* True if the first COUNT of STEPS may write without that permission: only their procedure calls can write,
 * and the account has a permission call:NAME for each. */
bool stream_run_may_call(const struct stream_run *run, struct cursor steps, uint32_t count);
/* True if a transaction can write only by its calls: the account has a permission call:NAME, and not execute.
 */
bool stream_run_only_calls(const struct stream_run *run);
/* The settings for the command of STEP. */
struct command_stream stream_run_settings(const struct stream_run *run, const struct step *step);
/* The kind of transaction that STEP, a BEGIN or a SAVEPOINT, asks for; never STREAM_BEGINS_AS_CLUSTER. */
enum stream_begins stream_run_begins(const struct stream_run *run, const struct step *step);
/* Bytes that the result of the next step may have. */
size_t stream_run_room(const struct stream_run *run);

/* A point between two steps. */
struct stream_run_mark {
    struct stream stream;
    struct cursor left;
    uint32_t number;
    size_t bytes; /* of the outcomes */
};
struct stream_run_mark stream_run_mark(const struct stream_run *run);
/* Discards the outcomes of the steps after MARK. */
void stream_run_rewind(struct stream_run *run, const struct stream_run_mark *mark);
/* Lets RUN, which has completed no step, continue where FROM, a run of a copy of its steps, has stopped. The
 * outcomes move to RUN. */
void stream_run_take_over(struct stream_run *run, struct stream_run *from);

/* The most that the outcomes after a mark tell the client about the database. */
enum stream_run_shown { STREAM_SHOWS_COUNTS, STREAM_SHOWS_ROWS, STREAM_SHOWS_ERROR };
enum stream_run_shown stream_run_shown(const struct stream_run *run, const struct stream_run_mark *mark);

/* Records that STEP, which opens a transaction, has failed. STREAM then refuses the statements of that
 * transaction. */
void stream_run_fail_begin(struct stream *stream, const struct step *step);
/* True if STEP may try again to open the transaction of such a STREAM. */
bool stream_run_begins_again(const struct stream *stream, const struct step *step);

/* Records that the next step is a RELEASE that commits. If the transaction fails before that step is
 * complete, the step ends it, as a COMMIT does. */
void stream_run_note_commit(struct stream_run *run);

/* ---- completing the next step ---- */

void stream_run_succeed(struct stream_run *run);
/* CODE is an SQLite result code. */
void stream_run_fail(struct stream_run *run, int code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Fails the step with the SQLite code that corresponds to WHY. */
void stream_run_refuse(struct stream_run *run, const struct error *why);
/* Fails STEP because its savepoint does not exist. */
void stream_run_lack_savepoint(struct stream_run *run, const struct step *step);
/* Completes the step with an outcome from an earlier run. */
void stream_run_put(struct stream_run *run, const struct outcome *outcome);

/* The answer of one statement of a COMMAND_STREAM. */
struct stream_result {
    struct outcome outcome;
    struct result_status status;
};
/* Reads the next statement's answer from the BODY of a RESULT_SQL. Returns false if there is none. */
bool stream_result_next(struct cursor *body, struct stream_result *ret_result);
/* Completes the step with RESULT, whose counters become the stream's. */
void stream_run_take(struct stream_run *run, const struct stream_result *result);

/* Returns the stream to autocommit. Call it before completing the step that has ended a transaction. */
void stream_run_end_transaction(struct stream_run *run);

#endif
