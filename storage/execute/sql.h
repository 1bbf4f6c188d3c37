/* sql: runs the statements of an SQL command on one connection and writes their result. On the writer it
 * keeps a statement that fails from leaving anything behind.
 *
 * A command has strings (run_string.h), and a string has statements (run_statement.h). A statement may be a
 * CALL (run_call.h) or a PRAGMA (run_pragma.h). This module decides what is kept and what is taken back.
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
 * On the writer, if the command version has the ability (abilities.h):
 *     PRAGMA foreign_keys = OFF    lasts to the end of the command or to ON; then all rows are
 *                                  checked: if one has no parent, nothing of the command is done
 *     PRAGMA of one node           is not run: WRITE in an EXECUTE, else an ERROR
 *     CALL NAME(ARGUMENT, ...)     runs a procedure (procedures.h) as one statement, whose answer is
 *                                  that of its last one, also in an EXECUTE. Where there are no
 *                                  brackets its parameters are those of the string. A reader does
 *                                  it, too, if the procedure only reads
 *     ROLLBACK at the very end     of a COMMAND_TRANSACTION: EMPTY; nothing of the command is done
 *
 * Under later command versions, PRAGMA legacy_alter_table and recursive_triggers can be on until the end of
 * the command; a CALL takes arguments as NAME => VALUE, and leaves last_insert_rowid() and changes() as they
 * were.
 *
 * A command of a stream (COMMAND_STREAM) runs with its settings, and each string has a RESULT_STATUS behind
 * its item. More values than parameters are an error there. A COMMAND_RECORDED runs each statement with the
 * time, the random values and the settings that it had in its open transaction. It answers with one WRITE, or
 * with the first failure, and a RESULT_STATUS. A COMMAND_CHECKED fails with SQLITE_ABORT if its effect is not
 * the one that it names. Its statements may be followed by calls, of which each must succeed.
 *
 * Where the command says what its sender may do (rights.h), a statement that needs more fails. The body of a
 * procedure runs with the permissions to read and to write, whichever account calls it, that of a store with
 * all.
 *
 * Parameters: a named one sets all of :name, @name and $name. Those parameters of the statement that got
 * nothing so take the positional ones, in order; a further statement of the same string goes on where the one
 * before it stopped. Too few is an error, also none at all. With ABILITY_PACKED_ROWS the only parameter
 * of a statement that writes and returns no rows may be COMMAND_ROWS_PARAMETER, a blob of values (command.h):
 * the statement is compiled once, and runs with the next values until they are used up. So may
 * COMMAND_MANY_PARAMETER. */
#ifndef QUORATE_STORAGE_EXECUTE_SQL_H
#define QUORATE_STORAGE_EXECUTE_SQL_H

#include "storage/command/result.h"
#include "storage/execute/sql_connection.h"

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

/* As sql_run() on the writer, with SCRIPT in place of the one string of COMMAND. */
int sql_run_script(struct sql *s, const struct command *command, const struct sql_script *script,
                   struct buf *result, struct error *e);

/* After a statement that is kept, and has ended with STATUS: what it adds to the effect of a COMMAND_CHECKED.
 * FLAGS: those of its record. Errors: as digest_effect(). */
int sql_effect(struct sql *s, unsigned flags, const struct result_status *status, uint64_t *ret_effect,
               struct error *e);

#endif
