/* stream_run: one request of a stream while it runs: which step is next, the outcomes so far, and the stream
 * as they have left it. It does the steps that need no database; its caller does the others, and ends each
 * with one of the functions below.
 *
 * Threads: one at a time. */
#ifndef QUORATE_STORAGE_ENGINE_STREAM_RUN_H
#define QUORATE_STORAGE_ENGINE_STREAM_RUN_H

#include "storage/command/foreign_keys_default.h"
#include "storage/command/outcome.h"
#include "storage/command/steps.h"
#include "storage/command/stream.h"

/* Memory of the caller, which may read all of it, and change the phase of STREAM and the next four facts. */
struct stream_run {
    struct stream stream;
    const struct rights *rights;    /* NULL: all */
    enum foreign_keys_default keys; /* the cluster's */
    bool is_concurrent;             /* its option transactions */
    bool knows_concurrent;          /* all its members know that setting */
    bool knows_more_flags;          /* and STREAM_MORE_FLAGS */
    uint32_t unused_from;           /* as in struct steps_summary */
    struct cursor left;             /* the next step and those behind it */
    uint32_t number;                /* of the next step */
    struct buf ends, outcomes;      /* of those before it: enum outcome_end; outcome.h */
};

/* STEPS have passed steps_check(); they and RIGHTS are kept. MAX: bytes of the outcomes. */
void stream_run_init(struct stream_run *run, const struct stream *stream, struct cursor steps,
                     const struct rights *rights, enum foreign_keys_default keys, size_t max);
void stream_run_close(struct stream_run *run);
/* Errors: Q_TOO_BIG, Q_NOMEM: there are no outcomes. */
int stream_run_check(const struct stream_run *run, struct error *e);

/* The next step that needs the database. False: there is none, or the outcomes have failed. Outside of a
 * transaction it is a statement, a BEGIN or a SAVEPOINT; a step that describes is a statement. */
bool stream_run_next(struct stream_run *run, struct step *ret_step);
/* Whether statements may write: the account has the permission, and query_only is off. */
bool stream_run_may_write(const struct stream_run *run);
/* Whether the first COUNT of STEPS may write without that permission: only their calls of procedures can, and
 * the account has a permission call:NAME. */
bool stream_run_may_call(const struct stream_run *run, struct cursor steps, uint32_t count);
/* The settings for the command of STEP. */
struct command_stream stream_run_settings(const struct stream_run *run, const struct step *step);
/* Whether STEP, a BEGIN or a SAVEPOINT, asks for a concurrent transaction. */
bool stream_run_begins_concurrent(const struct stream_run *run, const struct step *step);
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
/* Forgets the steps behind MARK. */
void stream_run_rewind(struct stream_run *run, const struct stream_run_mark *mark);

/* STEP, which opens a transaction, has failed: STREAM refuses the statements of that transaction. */
void stream_run_fail_begin(struct stream *stream, const struct step *step);
/* Whether STEP may open the transaction of such a STREAM after all. */
bool stream_run_begins_again(const struct stream *stream, const struct step *step);

/* ---- Ending the next step ---- */

void stream_run_succeed(struct stream_run *run);
/* CODE: SQLite's. */
void stream_run_fail(struct stream_run *run, int code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* With the code that stands for WHY. */
void stream_run_refuse(struct stream_run *run, const struct error *why);
/* STEP names a savepoint that is not there. */
void stream_run_lack_savepoint(struct stream_run *run, const struct step *step);
/* With an outcome that it had before. */
void stream_run_put(struct stream_run *run, const struct outcome *outcome);

/* What one statement of a COMMAND_STREAM has answered. */
struct stream_result {
    struct outcome outcome;
    struct result_status status;
};
/* Reads that of the next statement from the BODY of a RESULT_SQL. False: there is none. */
bool stream_result_next(struct cursor *body, struct stream_result *ret_result);
/* With RESULT, whose counters become the stream's. */
void stream_run_take(struct stream_run *run, const struct stream_result *result);

/* Before the step ends that has ended a transaction. */
void stream_run_end_transaction(struct stream_run *run);

#endif
