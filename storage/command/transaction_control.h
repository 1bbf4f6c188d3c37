/* transaction_control: what BEGIN, COMMIT, ROLLBACK and SAVEPOINT mean as statements of a request, which is
 * one entry of the log and cannot leave a transaction open. A caller settles a command before it is sent.
 *
 *     BEGIN ... COMMIT            around the whole request: it becomes COMMAND_TRANSACTION. Only PRAGMAs may
 *                                 stand outside
 *     BEGIN ... ROLLBACK          the same, and ROLLBACK stays the last statement: it undoes the request
 * (sql.h)
 *     "...; BEGIN; ...; COMMIT"   within one string, which is all or nothing in any case: both are left out
 *     anything else               the request is refused as a whole, so that nothing of it is done
 *
 * What is left out is overwritten with blanks, so that each string still has its answer. */
#ifndef QUORATE_STORAGE_COMMAND_TRANSACTION_CONTROL_H
#define QUORATE_STORAGE_COMMAND_TRANSACTION_CONTROL_H

#include "base/buf.h"
#include "storage/command/token.h"

/* COMMAND: an SQL command as its encoders made it (command.h); any other is left alone. Errors: Q_SQL: it
 * must not be sent, and why. */
int transaction_control_settle(struct buf *command, struct error *e);

enum control {
    CONTROL_NONE, /* also a BEGIN, COMMIT or ROLLBACK that SQLite would not parse, so that SQLite says so */
    CONTROL_BEGIN,
    CONTROL_COMMIT,
    CONTROL_ROLLBACK,  /* of the whole transaction */
    CONTROL_SAVEPOINT, /* also RELEASE and ROLLBACK TO */
};

enum control transaction_control_of(const struct token_statement *s);

/* For a text of many statements as dumps are: leaves out of the N bytes of SQL what begins or ends a
 * transaction, since the script is one in any case. TURNS_OFF: PRAGMA foreign_keys = OFF stays, for the store
 * knows what it means (sql.h), and so does ON behind it; otherwise PRAGMA foreign_keys is left out. */
void script_clean(char *sql, size_t n, bool turns_off);
/* The same with TURNS_OFF for one piece of a script. *WAS_OFF is false before the first one. */
void script_clean_piece(char *sql, size_t n, bool *was_off);

#endif
