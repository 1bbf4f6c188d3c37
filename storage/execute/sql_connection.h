/* sql_connection: a connection that runs SQL commands, and when its statements must stop. */
#ifndef QUORATE_STORAGE_EXECUTE_SQL_CONNECTION_H
#define QUORATE_STORAGE_EXECUTE_SQL_CONNECTION_H

#include <stdatomic.h>

#include "storage/command/abilities.h"
#include "storage/command/store_types.h"
#include "storage/execute/given_ids.h"
#include "storage/execute/kept_statements.h"
#include "storage/execute/reads.h"
#include "storage/execute/stream_settings.h"
#include "storage/execute/transaction.h"
#include "storage/functions/determinism.h"
#include "storage/sqlite/budget.h"
#include "storage/stores/procedures.h"

#define SQL_WRITE_REFUSED AUTHORIZER_WRITE_REFUSED

/* One connection that runs SQL commands. Memory of the caller, which fills all but the last; it keeps
 * pointers.
 */
struct sql {
    sqlite3 *db;
    struct authorizer *authorizer;
    struct transaction *transaction; /* these four on the writer only; NULL on a reader */
    struct determinism *determinism;
    struct digest *digest;
    struct budget *budget;
    struct kept_statements *kept;      /* NULL: none are. It needs DIGEST */
    struct given_ids *ids;             /* NULL on a reader, and without ABILITY_GIVEN_IDS */
    uint8_t command_version;           /* by which the command is executed (abilities.h); 0 on a reader */
    const struct store_config *config; /* for its clock */
    struct procedures *procedures;     /* of this connection */
    struct changes *changes;           /* of the writer; NULL on a reader */
    uint64_t index, time_ms;           /* of the entry that the writer applies */
    const atomic_bool *ends; /* of a reader: each statement is stopped when it is set; NULL: none is */
    struct reading *reading; /* of a reader: when it is stopped, the command ends as one that is long */
    struct stream_settings settings;
    struct command_counters counters; /* on a reader: stream_settings_attach_reader() */
    /* The commands are parts of one transaction: deferred foreign keys are not checked, and settings stay. */
    bool stays_open;
    bool has_set_keys;            /* set by a statement that may have changed the default of foreign keys */
    uint64_t schema_without_like; /* the last digest_schema_sum() for which run_hazards.h found that */
    uint64_t link;                /* set by a COMMIT that the next one may follow (command_link()) */

    uint64_t deadline_ns; /* of the string that is run; 0: none. Private */
    /* On a reader: the whole command must be over then; 0: none. What is later ends at once, with any result,
     * and sets IS_LONG. So does what cannot be interrupted (bounded.h), unless it MAY_OVERRUN. */
    uint64_t brief_until_ns;
    bool may_overrun, is_long;
};

/* The text of a script, in pieces of whole statements. */
struct sql_script {
    /* RET_PIECE is borrowed until the next call, and empty at the end. An error of the client's fails the
     * script. */
    int (*next)(void *ctx, struct cursor *ret_piece, struct error *e);
    void *ctx;
};

/* Sets IS_LONG if the time of a brief read is over, or the read must make way; returns it. */
bool sql_is_long(struct sql *s);
/* Whether the statement that runs must end now, for any reason. */
bool sql_must_stop(struct sql *s);
/* Before the first sql_run() that has a timeout: takes the connection's progress handler. */
void sql_allow_timeouts(struct sql *s);
/* TRUSTED: the next statements are the store's own, not a client's. A reader has none. */
void sql_trust(const struct sql *s, bool trusted);

/* A reader has all abilities: its results are in no log. */
static inline bool sql_can(const struct sql *s, enum ability ability)
{
    return s->transaction == NULL || command_version_has(s->command_version, ability);
}

/* sqlite3_step(), within the budget if there is one. */
static inline int sql_step(const struct sql *s, sqlite3_stmt *statement)
{
    return s->budget != NULL ? budget_step(s->budget, statement) : sqlite3_step(statement);
}

#endif
