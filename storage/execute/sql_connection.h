/* sql_connection: a connection that runs SQL commands, and the conditions that interrupt its statements. */
#ifndef QUORATE_STORAGE_EXECUTE_SQL_CONNECTION_H
#define QUORATE_STORAGE_EXECUTE_SQL_CONNECTION_H

#include <stdatomic.h>

#include "storage/command/abilities.h"
#include "storage/command/refusals.h"
#include "storage/command/store_types.h"
#include "storage/execute/cluster_zone.h"
#include "storage/execute/kept_statements.h"
#include "storage/execute/reads.h"
#include "storage/execute/stream_settings.h"
#include "storage/execute/transaction.h"
#include "storage/functions/determinism.h"
#include "storage/row_ids/given_ids.h"
#include "storage/rw_sets/rw_tracker.h"
#include "storage/sqlite/budget.h"
#include "storage/stores/procedures.h"

#define SQL_WRITE_REFUSED AUTHORIZER_WRITE_REFUSED

struct shadow_guard;

/* One connection that runs SQL commands. The caller owns the memory and sets the fields, except deadline_ns.
 * The pointers are kept. */
struct sql {
    sqlite3 *db;
    struct authorizer *authorizer;
    struct transaction *transaction; /* these four on the writer only; NULL on a reader */
    struct determinism *determinism;
    struct digest *digest;
    struct budget *budget;
    struct kept_statements *kept;      /* statement cache, or NULL */
    struct given_ids *ids;             /* NULL on a reader, and without ABILITY_GIVEN_IDS */
    struct rw_tracker *tracker;        /* NULL unless a read and write set is recorded */
    struct shadow_guard *shadows;      /* NULL unless the command is not in the log yet */
    uint8_t command_version;           /* of the running command (abilities.h); 0 on a reader */
    const struct store_config *config; /* for its clock */
    struct procedures *procedures;     /* of this connection */
    struct cluster_zone *zone;         /* of this connection */
    struct changes *changes;           /* of the writer; NULL on a reader */
    uint64_t index, time_ms;           /* of the entry that the writer applies */
    uint32_t position;                 /* of the running command in that entry */
    struct refusals_writer *noted;     /* NULL unless the leader runs an entry that gets its refusals */
    struct refusals_reader *copied;    /* NULL unless the entry has its leader's refusals */
    const atomic_bool *ends; /* On a reader: interrupts every statement while it is true. May be NULL. */
    struct reading *reading; /* On a reader: if this read is stopped, the command ends with IS_LONG. */
    atomic_uint *running;    /* As in struct write_limits. */
    struct stream_settings settings;
    struct command_counters counters; /* on a reader: stream_settings_attach_reader() */
    /* True if the commands are parts of one open transaction: deferred foreign keys are not checked, and
     * settings stay in force. */
    bool stays_open;
    /* If true, a command is not taken back alone: its transaction is doomed, and NEEDS_RESTART is set. */
    bool undoes_by_restart, needs_restart;
    bool has_changed_setting;     /* True if a PRAGMA may have changed a setting in quorate_state. */
    uint64_t instructions_max;    /* On a reader: the limit in force, which its PRAGMA shows. */
    uint64_t schema_without_like; /* The last digest_schema_sum() at which run_hazards.c found no LIKE. */
    uint64_t next_base;           /* Set by a COMMIT that the next COMMIT may follow (command_next_base()). */

    bool counts_rows;      /* True if the audit needs ROWS_CHANGED. */
    uint64_t rows_changed; /* by the statements of the last command, but for those of the stores */

    uint64_t deadline_ns; /* of the running string; 0: none. Private */
    bool has_timeouts;    /* True after sql_allow_timeouts(). Private */
    /* On a reader: the deadline of the whole command; 0: none. A command that misses it ends at once with an
     * arbitrary result, and sets IS_LONG. So does a statement that cannot be interrupted (uninterruptible.h),
     * unless MAY_OVERRUN is true. */
    uint64_t brief_until_ns;
    bool may_overrun, is_long;

    /* On a reader. */
    uint64_t schema_version; /* for KEPT: changes with the schema of the snapshot */
    /* If this is not 0, the only statement of a command stays OPEN once the result has that many bytes. */
    size_t batch_bytes;
    sqlite3_stmt *open; /* for sql_more_rows(); NULL: none. Read-only */
    bool keeps_open;    /* True if OPEN belongs to KEPT. Private */
};

/* The text of a script, in pieces of whole statements. */
struct sql_script {
    /* RET_PIECE is borrowed until the next call, and is empty at the end. A client error fails the script. */
    int (*next)(void *ctx, struct cursor *ret_piece, struct error *e);
    void *ctx;
};

/* Sets IS_LONG if a brief read has missed its deadline, or if the read was stopped (reads.h). Returns
 * IS_LONG. */
bool sql_is_long(struct sql *s);
/* True if the running statement must be interrupted now, for any reason. */
bool sql_must_stop(struct sql *s);
/* Installs the connection's progress handler. Call it before the first sql_run() with a timeout. */
void sql_allow_timeouts(struct sql *s);
/* Call these two around a client's statements, on one thread. DEADLINE_NS is 0 for no timeout. */
void sql_begin_statements(struct sql *s, uint64_t deadline_ns);
void sql_end_statements(struct sql *s);
/* If TRUSTED, the next statements are internal, and the authorizer allows everything. No statement of a
 * reader is trusted. */
void sql_trust(const struct sql *s, bool trusted);

/* A reader has all abilities, because its results are not replicated. */
static inline bool sql_can(const struct sql *s, enum ability ability)
{
    return s->transaction == NULL || command_version_has(s->command_version, ability);
}

/* True if the entry has its leader's refusals, or is about to get them. */
static inline bool sql_has_refusals(const struct sql *s)
{
    return s->noted != NULL || s->copied != NULL;
}

/* False if the entry says what its leader has refused. Ask this before each check that only refuses: such a
 * check may then change without a command version (docs/internals/frozen.md). */
static inline bool sql_checks(const struct sql *s)
{
    return s->copied == NULL;
}

/* Returns the command version by which sql_can() decides. */
static inline uint8_t sql_command_version(const struct sql *s)
{
    return s->transaction == NULL ? COMMAND_VERSION_MAX : s->command_version;
}

/* sqlite3_step(), within the budget if there is one. */
static inline int sql_step(const struct sql *s, sqlite3_stmt *statement)
{
    if (s->tracker != NULL && !sqlite3_stmt_busy(statement)) {
        rw_tracker_statement(s->tracker, statement);
    }
    s->authorizer->running = statement;
    int rc = s->budget != NULL ? budget_step(s->budget, statement) : sqlite3_step(statement);
    s->authorizer->running = NULL;
    return rc;
}

#endif
