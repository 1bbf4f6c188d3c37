/* sql_session: sends statements to a node and prints their results, for `quorate sql` and its shell. */
#ifndef QUORATE_CLI_SQL_SQL_SESSION_H
#define QUORATE_CLI_SQL_SQL_SESSION_H

#include <stdio.h>

#include "cli/sql/sql_result.h"
#include "cli/sql/sql_stream.h"
#include "clients/c/client.h"

/* The splitter finds the ends of SQL statements in a text that may still be incomplete. */

/* Returns the length of the first statement in the N bytes at P, with its semicolon, or 0 if it is
 * incomplete. Sets RET_BLANK if the statement so far is only white space, comments and the semicolon. */
size_t splitter_next(const char *p, size_t n, bool *ret_blank);

/* The values for ?, ?1, :name, @name and $name in SQL statements. They are sent separately from the
 * statement, so they are never parsed as SQL. */

struct parameters {
    /* The values by parameter name, without its prefix (:@$?); the first ? is "1". NULL if none was set. */
    json_t *values;
};

void parameters_close(struct parameters *p);
/* Sets the SQL parameter NAME, given with or without its prefix (such as ':'). Takes ownership of VALUE, even
 * on failure. Errors: Q_INVALID (no name, or not UTF-8). */
[[nodiscard]] int parameters_set(struct parameters *p, const char *name, json_t *value, struct error *e);
void parameters_unset(struct parameters *p, const char *name);
/* Sets a parameter from --param: "name=text" is literal text, "name:=5" is JSON, "name:=x'00'" a blob.
 * Errors: Q_INVALID. */
[[nodiscard]] int parameters_set_option(struct parameters *p, const char *option, struct error *e);
/* Converts TEXT to a value: 5 and 1.5 are numbers, NULL is null, x'00' is a blob, and anything else is text
 * as it stands. */
json_t *parameters_literal(const char *text);

/* Returns SQL as /db/request takes it: a string, or an array of the SQL and its values. The caller releases
 * it. Returns NULL with Q_INVALID if SQL is not UTF-8, or if a parameter has no value; the error then names
 * that parameter. */
json_t *parameters_bind(const struct parameters *p, const char *sql, size_t n, struct error *e);

struct sql_session {
    struct client *client;
    struct sql_stream *stream;
    /* True in the interactive shell, where the user types all statements except those from .read. */
    bool shell;
    /* The command line. Dot commands that run `quorate` as a child process pass on its login and TLS
     * options. */
    const struct args *args;
    const char *level; /* the consistency level of reads */
    bool json;         /* If true, the node's JSON answers are printed unchanged. */
    bool transaction;
    bool bails;          /* true with --bail: statements that are no transaction are sent one by one */
    bool dry;            /* true with --dry-run, under which statements leave the database unchanged */
    uint64_t timeout_ms; /* the timeout of each request; 0 means the client's timeout */
    /* For --wait: how long a query is repeated until it returns a row; 0 runs it only once. */
    uint64_t wait_ms;
    /* The user's idempotency key, or NULL. The first write request uses KEY, the second KEY/2, and so on. */
    const char *key;
    /* The number of write requests so far that got an idempotency key derived from the user's key. */
    unsigned keyed;
    struct sql_format format;
    struct parameters parameters;
    FILE *out;
    bool hints; /* true if SQL errors get a hint, such as the table name that was probably meant */
    /* True once a node has denied this account access to /db/request. Reads then use /db/query. */
    bool may_only_read;
    bool left_out;             /* true if a VACUUM of this session left the file of some node unshrunk */
    bool altered;              /* true if the open transaction has run ALTER TABLE or DROP TABLE */
    bool may_have_lost_output; /* true if the reader had closed the pipe when a child process exited */
    bool is_at_end;            /* true if the statements are the last arguments of the command */
    /* The remaining fields of the session are set by dot commands, such as .once and .quit. */
    char level_text[16];
    bool once;      /* true after .once: the output file applies only to the next statements or command */
    bool left;      /* true once the command .quit has asked to end the session */
    unsigned depth; /* the number of nested .read commands that are running script files */
};

/* Sends later results to TO, and closes the previous .output file. Errors: writing that file failed. */
[[nodiscard]] int sql_session_output(struct sql_session *s, FILE *to, struct error *e);

/* Flushes the output after statements or a command whose result is RV, and ends a .once. Returns RV, or, if
 * RV is 0, any error from writing the output, except for a closed pipe. */
[[nodiscard]] int sql_session_end_output(struct sql_session *s, int rv, struct error *e);

/* Call it before anything that can change the database, which may rely on an export. Errors: Q_IO if some of
 * the standard output was lost, also to a closed pipe. */
[[nodiscard]] int sql_session_check_output(const struct sql_session *s, struct error *e);

/* True if BEGIN opens a transaction on the cluster at once; false if the statements up to COMMIT are buffered
 * and sent as one request. Scripts buffer where they can, to avoid the time and size limits of an open
 * transaction. */
bool sql_session_begins_at_once(struct sql_session *s);
/* Runs SQL with a short timeout and returns its rows, one per line, or "" without an answer. The caller frees
 * the text. */
char *sql_session_ask(const struct sql_session *s, const char *sql);

/* Runs the statements in TEXT and prints the results. Sends them all as one transaction if possible, and
 * otherwise one by one (sql_stream.h). Both stop at the first that fails. Reads may be retried. Other
 * requests get an idempotency key, so that a retry does not apply them twice. If they contain EXPLAIN and the
 * user gave no key, they are sent only once instead. Errors: those of client_call(), client_refusal() and
 * sql_result_print(); Q_INVALID as for parameters_bind(). */
[[nodiscard]] int sql_session_run(struct sql_session *s, const char *text, size_t n, struct error *e);
/* Runs the interactive shell on standard input, until the user leaves it. Defined in shell.c. */
void sql_session_shell(struct sql_session *s);
/* Appends a hint, if there is one, to E, the error of a statement: for example the table that was meant. May
 * ask a node for the names of tables and columns, for at most a second. Defined in shell.c. */
void sql_session_hint(struct sql_session *s, struct error *e);

#endif
