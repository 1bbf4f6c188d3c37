/* sql_stream: runs statements that need the state of an SQLite connection: an open transaction, or a PRAGMA
 * that affects later statements. Each goes to /v3/pipeline by itself, and may be retried on any node.
 *
 * A transaction is SQL_FAILED if the cluster ended it, a statement got no answer, or its BEGIN failed. It
 * then refuses statements, so that the rest of a pasted text does not run outside of the transaction. */
#ifndef QUORATE_CLI_SQL_SQL_STREAM_H
#define QUORATE_CLI_SQL_SQL_STREAM_H

#include "clients/c/client.h"

enum sql_phase { SQL_AUTOCOMMIT, SQL_OPEN, SQL_FAILED };

enum sql_kind {
    SQL_OTHER,
    SQL_BEGIN,
    SQL_BEGIN_READONLY,
    SQL_COMMIT,
    SQL_ROLLBACK,
    SQL_SAVEPOINT, /* The statement is SAVEPOINT, RELEASE or ROLLBACK TO. */
    SQL_SETTING,   /* The statement is a PRAGMA that changes a setting of the connection. */
};

/* The client's state for an SQL session that spans several requests. To initialize it, set the field `client`
 * and zero the rest. */
struct sql_stream {
    struct client *client;
    /* Whether the session has a transaction, and whether that has failed. Callers only read it. */
    enum sql_phase phase;
    /* The user's earlier PRAGMAs, to repeat in each new server-side SQL session, or NULL. Callers only read
     * this field. */
    char *settings;
    /* The request body of a COMMIT whose outcome is unknown, saved for a retry, or NULL. Callers only read
     * this field. */
    char *commit;
    /* True if the last error message already told the user what became of the transaction. Callers only read
     * this field. */
    bool told_outcome;
    /* The remaining fields are private to this module. */
    /* The token that identifies the server-side SQL session in libSQL's protocol Hrana; NULL if none is
     * open. */
    char *baton;
    bool by_savepoint; /* true if SAVEPOINT opened the transaction, so that RELEASE may commit it */
};

/* Classifies the single statement in the N bytes at P. */
enum sql_kind sql_stream_kind(const char *p, size_t n);

/* Runs STATEMENT, and appends its result item to RESULT (storage/command/result.h). READS means that the
 * statement changes nothing. Returns false if the item is an error. */
struct command_sql;
bool sql_stream_run(struct sql_stream *s, const struct command_sql *statement, bool reads,
                    struct buf *result);
/* Rolls back the transaction, even if no node answers. Returns false if none was open. */
bool sql_stream_roll_back(struct sql_stream *s);
/* Like sql_stream_roll_back(), and also frees the memory of S. */
bool sql_stream_close(struct sql_stream *s);

#endif
