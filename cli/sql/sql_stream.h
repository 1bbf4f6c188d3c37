/* sql_stream: statements that need a connection's state, as SQLite keeps it: an open transaction, or a PRAGMA
 * that holds for later statements. They go to /v3/pipeline one by one, and each may be repeated at any node.
 *
 * A transaction is FAILED when the cluster has ended it, when a statement had no answer, and when its BEGIN
 * has failed. It then refuses statements, so that those of a pasted text do not run outside of it. */
#ifndef QUORATE_CLI_SQL_SQL_STREAM_H
#define QUORATE_CLI_SQL_SQL_STREAM_H

#include "cli/net/client.h"

enum sql_phase { SQL_AUTOCOMMIT, SQL_OPEN, SQL_FAILED };

enum sql_kind {
    SQL_OTHER,
    SQL_BEGIN,
    SQL_BEGIN_READONLY,
    SQL_COMMIT,
    SQL_ROLLBACK,
    SQL_SAVEPOINT, /* also RELEASE and ROLLBACK TO */
    SQL_SETTING,   /* a PRAGMA that belongs to a connection */
};

/* A new one is zeros but for CLIENT. */
struct sql_stream {
    struct client *client;
    enum sql_phase phase; /* to be read */
    char *settings;       /* to be read: the PRAGMAs that were set; NULL: none */
    char *commit;         /* to be read: the request of a COMMIT with an unknown outcome; NULL: none */
    bool told_outcome;    /* to be read: the last failure said what became of the transaction */
    /* Private. */
    char *baton;       /* NULL: the cluster knows no stream */
    bool by_savepoint; /* SAVEPOINT has opened the transaction, so RELEASE may commit it */
    bool offered;
};

/* Of the one statement in N bytes at P. */
enum sql_kind sql_stream_kind(const char *p, size_t n);

/* False: a member runs a release without open transactions. Asks a node until it has said true. */
bool sql_stream_is_offered(struct sql_stream *s);
/* Runs the statement, and appends its item to RESULT (storage/command/result.h). READS: it changes nothing.
 * False: the item is an error. */
struct command_sql;
bool sql_stream_run(struct sql_stream *s, const struct command_sql *statement, bool reads,
                    struct buf *result);
/* Ends the transaction, whether or not a node answers. False: there was none. */
bool sql_stream_roll_back(struct sql_stream *s);
/* The same, and frees what S holds. */
bool sql_stream_close(struct sql_stream *s);

#endif
