/* transaction_control: what BEGIN, COMMIT, ROLLBACK and SAVEPOINT mean as statements of a request, which is
 * one entry of the log and cannot leave a transaction open. A caller settles a command before it is sent.
 *
 *     BEGIN ... COMMIT            around the whole request: it becomes COMMAND_TRANSACTION. Only PRAGMAs may
 *                                 stand outside
 *     BEGIN ... ROLLBACK          the same, and ROLLBACK stays the last statement: it undoes the
 *                                 request (sql.h)
 *     "...; BEGIN; ...; COMMIT"   within one string, which is all or nothing in any case: both are left out
 *     anything else               the request is refused as a whole, so that nothing of it is done
 *
 * What is left out is overwritten with blanks, so that each string still has its answer. So is a byte order
 * mark that hides one of these statements. */
#ifndef QUORATE_STORAGE_COMMAND_TRANSACTION_CONTROL_H
#define QUORATE_STORAGE_COMMAND_TRANSACTION_CONTROL_H

#include "storage/statement/sql_text.h"

/* Rewrites COMMAND as described above. It is an SQL command from the encoders of command.h; any other
 * is left alone. Errors: Q_SQL it must not be sent, with the reason. */
[[nodiscard]] int transaction_control_settle(struct buf *command, struct error *e);

enum control {
    CONTROL_NONE, /* also an invalid BEGIN, COMMIT or ROLLBACK, so that SQLite reports the error */
    CONTROL_BEGIN,
    CONTROL_COMMIT,
    CONTROL_ROLLBACK,  /* of the whole transaction */
    CONTROL_SAVEPOINT, /* also RELEASE and ROLLBACK TO */
};

/* Reads STATEMENT as a frozen text. */
enum control transaction_control_of(struct sql_text statement);

/* For a script such as a dump: blanks out the statements in the N bytes of SQL that begin or end a
 * transaction, because the script runs as one transaction anyway. PRAGMA foreign_keys = OFF
 * stays, because the store handles it (sql.h), and so does a later ON. Any other PRAGMA foreign_keys is
 * blanked out. A statement with further words, as after a missing semicolon, stays for SQLite to refuse. */
void script_clean(char *sql, size_t n);
/* The same for one piece of a script. *WAS_OFF is false before the first one. */
void script_clean_piece(char *sql, size_t n, bool *was_off);

#endif
