/* sql: runs the statements of an SQL command on one connection and writes their result. On the writer it
 * keeps a statement that fails from leaving anything behind.
 *
 * What one string of SQL answers, whatever the number of statements in it (each runs in its turn):
 *     it is empty                  no item at all
 *     comments and blanks only     EMPTY
 *     one of them failed           ERROR; nothing of the string was done
 *     else as its last statement:
 *         reads                    ROWS; in an EXECUTE its rows are dropped: WRITE
 *         reads, without columns   EMPTY (some PRAGMAs); in an EXECUTE: WRITE
 *         writes, with RETURNING   ROWS
 *         writes                   WRITE
 *
 * A statement reads if SQLite says that it cannot change the database, or if it begins with EXPLAIN. In a
 * QUERY, and on a reader, a statement that writes fails.
 *
 * From BATCH_RULES_1 on (batch.h), on the writer:
 *     PRAGMA foreign_keys = OFF    lasts to the end of the command or to ON; then all rows are
 *                                  checked: if one has no parent, nothing of the command is done
 *     PRAGMA of one node           is not run: WRITE in an EXECUTE, else an ERROR
 *     CALL NAME(ARGUMENT, ...)     runs a procedure (procedures.h) as one statement, whose answer is
 *                                  that of its last one, also in an EXECUTE. Where there are no
 *                                  brackets its parameters are those of the string. A reader does
 *                                  it, too, if the procedure only reads
 *     ROLLBACK at the very end     of a COMMAND_TRANSACTION: EMPTY; nothing of the command is done
 *
 * From BATCH_RULES_2 on, PRAGMA legacy_alter_table and recursive_triggers can be on until the end of the
 * command; a CALL takes arguments as NAME => VALUE, and leaves last_insert_rowid() and changes() as they
 * were.
 *
 * A command of a stream (COMMAND_STREAM) runs with its settings, and each string has a RESULT_STATUS behind
 * its item. More values than parameters are an error there. A COMMAND_RECORDED runs each statement with the
 * time, the random values and the settings that it had in its open transaction. It answers with one WRITE, or
 * with the first failure, and a RESULT_STATUS.
 *
 * Where the command says what its sender may do (rights.h), a statement that needs more fails. The body of a
 * procedure runs with the permissions to read and to write, whichever account calls it, that of a store with
 * all.
 *
 * Parameters: a named one sets all of :name, @name and $name. Those parameters of the statement that got
 * nothing so take the positional ones, in order; a further statement of the same string goes on where the one
 * before it stopped. Too few is an error, also none at all. By BATCH_RULES_2 the only parameter
 * of a statement that writes and returns no rows may be COMMAND_ROWS_PARAMETER, a blob of values (command.h):
 * the statement is compiled once, and runs with the next values until they are used up. */
#ifndef QUORATE_STORAGE_EXECUTE_SQL_H
#define QUORATE_STORAGE_EXECUTE_SQL_H

#include <stdatomic.h>

#include "storage/command/store_types.h"
#include "storage/command/touched.h"
#include "storage/execute/reads.h"
#include "storage/execute/transaction.h"
#include "storage/functions/determinism.h"
#include "storage/sql/stream_settings.h"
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
    uint8_t rules;                     /* by which the command is executed (batch.h); 0 on a reader */
    const struct store_config *config; /* for its clock */
    struct procedures *procedures;     /* of this connection */
    struct changes *changes;           /* of the writer; NULL on a reader */
    uint64_t index, time_ms;           /* of the entry that the writer applies */
    const atomic_bool *ends; /* of a reader: each statement is stopped when it is set; NULL: none is */
    struct reading *reading; /* of a reader: when it is stopped, the command ends as one that is long */
    struct stream_settings settings;  /* on a writer */
    struct command_counters counters; /* on a reader: stream_settings_attach_reader() */
    /* The commands are parts of one transaction: deferred foreign keys are not checked, and settings stay. */
    bool stays_open;

    uint64_t deadline_ns; /* of the string that is run; 0: none. Private */
    /* On a reader: the whole command must be over then; 0: none. What is later ends at once, with any result,
     * and sets IS_LONG. So does what cannot be interrupted (bounded.h), unless it MAY_OVERRUN. */
    uint64_t brief_until_ns;
    bool may_overrun, is_long;
};

/* Before the first sql_run() that has a timeout: takes the connection's progress handler. */
void sql_allow_timeouts(struct sql *s);

/* Runs COMMAND; RESULT, which is empty at first, gets its whole result. On the writer within a transaction;
 * what a failure must take back is taken back, also when RESULT turned out too small (the caller asks
 * RESULT). TIMEOUT_MS: of each string, 0 for none. On the writer the statement that passes the budget fails,
 * and all that come after it; SQLite takes a statement that wrote back only together with the whole
 * transaction, which is then lost. The transaction may be lost at return (transaction_lost()): RESULT is then
 * what the command answers if nothing of it is done, and it must not be run again with the others of its
 * entry. Errors: this node's; or a client's statement left what cannot be saved, then nothing but to abandon
 * the transaction is left (digest_settle()). */
int sql_run(struct sql *s, const struct command *command, uint64_t timeout_ms, struct buf *result,
            struct error *e);

/* The text of a script, in pieces of whole statements. */
struct sql_script {
    /* RET_PIECE is borrowed until the next call, and empty at the end. An error of the client's fails the
     * script. */
    int (*next)(void *ctx, struct cursor *ret_piece, struct error *e);
    void *ctx;
};

/* As sql_run() on the writer, with SCRIPT in place of the one string of COMMAND. */
int sql_run_script(struct sql *s, const struct command *command, const struct sql_script *script,
                   struct buf *result, struct error *e);

/* Whether COMMAND's sender may do all that it does. False also if a statement does not compile (any more). On
 * the writer, between commands. */
bool sql_permits(struct sql *s, const struct command *command);

/* Adds the tables that COMMAND, which only reads, needs. Only on a reader. */
void sql_tables(struct sql *s, const struct command *command, struct touched_tables *tables);

/* Whether all statements of COMMAND only read, or do not compile. Only on a reader. */
bool sql_only_reads(struct sql *s, const struct command *command);

#endif
