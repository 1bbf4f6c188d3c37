/* sql: runs the statements of an SQL command on one connection and writes their result. On the writer, a
 * failed statement leaves no changes behind.
 *
 * A command has strings (run_string.h), and a string has statements (run_statement.h). A statement may be a
 * CALL (run_call.h) or a PRAGMA (run_pragma.h). This module decides which changes are kept and which are
 * rolled back.
 *
 * The statements of a string run in order. The string has one result item, however many statements it has:
 *     it is empty                  no item at all
 *     comments and blanks only     EMPTY
 *     a statement failed           ERROR; the whole string is rolled back
 *     otherwise, if its last statement:
 *         reads                    ROWS; in an EXECUTE its rows are dropped: WRITE
 *         reads, without columns   EMPTY (some PRAGMAs); in an EXECUTE: WRITE
 *         writes, with RETURNING   ROWS
 *         writes                   WRITE
 *
 * A statement reads if SQLite says that it cannot change the database, or if it begins with EXPLAIN. In a
 * QUERY, and on a reader, a statement that writes fails.
 *
 * On the writer, if the command version has the ability (abilities.h):
 *     PRAGMA foreign_keys = OFF    lasts until ON or the end of the command; then all rows are
 *                                  checked, and a row without a parent rolls the command back
 *     node-local PRAGMA            is not run: WRITE in an EXECUTE, otherwise an ERROR
 *     CALL NAME(ARGUMENT, ...)     runs a procedure (procedures.h) as one statement. The result is
 *                                  that of its last statement, even in an EXECUTE. Without
 *                                  parentheses, it takes the parameters of the string. A reader
 *                                  can also run a procedure that only reads
 *     ROLLBACK at the very end     of a COMMAND_TRANSACTION: EMPTY; the command is rolled back
 *
 * Under later command versions, PRAGMA legacy_alter_table and recursive_triggers can be on until the end of
 * the command; a CALL takes arguments as NAME => VALUE, and leaves last_insert_rowid() and changes() as they
 * were.
 *
 * A command of a stream (COMMAND_STREAM) runs with the stream's settings, and a RESULT_STATUS follows the
 * item of each string. In a stream, more values than parameters are an error. A COMMAND_RECORDED runs each
 * statement with the time, the random values and the settings that it had in its open transaction. Its result
 * is one WRITE or the first failure, and a RESULT_STATUS. A COMMAND_CHECKED fails with SQLITE_ABORT if its
 * effect differs from the recorded effect. Calls may follow its statements, and each call must succeed.
 *
 * If the command carries the permissions of its sender (rights.h), a statement that needs more fails. The
 * body of a client's procedure runs with the permissions to read and to write, whichever account calls it.
 * The body of a store's procedure runs with all permissions.
 *
 * Parameters: a named value sets all of :name, @name and $name. The remaining parameters take the positional
 * values in order; the next statement of the string continues with the next unused value. Too few values are
 * an error, even if there are none at all. With ABILITY_PACKED_ROWS, a statement that writes and returns no
 * rows may have COMMAND_ROWS_PARAMETER or COMMAND_MANY_PARAMETER as its only parameter. That is a blob of
 * values (command.h): the statement is compiled once, and runs repeatedly until the values are used up. */
#ifndef QUORATE_STORAGE_EXECUTE_SQL_H
#define QUORATE_STORAGE_EXECUTE_SQL_H

#include "storage/command/result.h"
#include "storage/execute/sql_connection.h"

/* Runs COMMAND and writes its whole result to RESULT, which must be empty. TIMEOUT_MS applies to each string;
 * 0 for none.
 *
 * On the writer, a transaction must be open. The changes of a failed statement are rolled back. So are the
 * changes of the command if RESULT is too small; the caller checks RESULT for that. The statement that
 * exceeds the budget fails, and so do all later statements. If that statement writes, SQLite rolls back the
 * whole transaction. If RESULT exceeds the lower limit of a call, that stays its max, and the caller resets
 * it.
 *
 * The transaction may be lost on return (transaction_lost()). RESULT then reports that the command had no
 * effect, and the command must not run again with the other commands of its entry.
 *
 * Errors: failures of this node; or a client's statement left changes that cannot be saved (digest_settle()),
 * and the caller must abandon the transaction. */
[[nodiscard]] int sql_run(struct sql *s, const struct command *command, uint64_t timeout_ms,
                          struct buf *result, struct error *e);

/* As sql_run() on the writer, with SCRIPT in place of the one string of COMMAND. */
[[nodiscard]] int sql_run_script(struct sql *s, const struct command *command,
                                 const struct sql_script *script, struct buf *result, struct error *e);

/* The rows that follow those of a result whose statement was left open (struct sql). */
struct sql_rows {
    /* Set by the caller. */
    struct buf bytes;           /* gets the rows and their end, as in an item; empty, with its limit */
    struct result_spill *spill; /* of BYTES; may be NULL */
    size_t batch_bytes;         /* as in struct sql; 0: all rows */
    uint64_t timeout_ms;

    int code; /* SQLite's, if the statement has failed; otherwise 0 */
};

/* Reads further ROWS of the open statement, and ends it unless they are a full batch. Errors: Q_SQL the
 * statement has failed; failures of this node. The caller checks the buffer. */
[[nodiscard]] int sql_more_rows(struct sql *s, struct sql_rows *rows, struct error *e);
/* Ends the open statement, if there is one. */
void sql_end_open(struct sql *s);

/* Returns the contribution of the last statement to the effect of a COMMAND_CHECKED. That statement is kept,
 * and has ended with STATUS. FLAGS are the flags of its record. Errors: as digest_effect(). */
[[nodiscard]] int sql_effect(struct sql *s, unsigned flags, const struct result_status *status,
                             uint64_t *ret_effect, struct error *e);

#endif
