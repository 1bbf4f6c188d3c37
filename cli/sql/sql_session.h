/* sql_session: statements to a node and their results to a person or a program, as `sql` and its shell do it.
 */
#ifndef QUORATE_CLI_SQL_SQL_SESSION_H
#define QUORATE_CLI_SQL_SQL_SESSION_H

#include <stdio.h>

#include "cli/net/client.h"
#include "cli/sql/sql_result.h"
#include "cli/sql/sql_stream.h"

/* Where one SQL statement ends and the next begins in a text that may go on. */

/* The length of the first statement in N bytes at P, with its semicolon; 0 if it has not ended. ret_blank: it
 * (or what there is of it) is made of white space, comments and the semicolon only. */
size_t splitter_next(const char *p, size_t n, bool *ret_blank);

/* The values for ?, ?1, :name, @name and $name in SQL statements. They travel beside the statement, so what
 * they hold is never read as SQL. */

struct parameters {
    json_t *values; /* by name, without what marks it in SQL; the first ? is "1". NULL: none was ever set */
};

void parameters_close(struct parameters *p);
/* NAME may have its mark. VALUE is taken also after an error. Errors: Q_INVALID (no name, not UTF-8). */
int parameters_set(struct parameters *p, const char *name, json_t *value, struct error *e);
void parameters_unset(struct parameters *p, const char *name);
/* "name=text": exactly this text. "name:=5": a JSON number, text, true, false or null. Errors: Q_INVALID. */
int parameters_set_option(struct parameters *p, const char *option, struct error *e);
/* A value as it is written in SQL: 5, 1.5, 'text', NULL; anything else is text. */
json_t *parameters_literal(const char *text);

/* The statement as /db/request takes it: a string, or an array with the values behind it. To be released by
 * the caller. NULL with Q_INVALID: not UTF-8, or a parameter without a value, which is named. */
json_t *parameters_bind(const struct parameters *p, const char *sql, size_t n, struct error *e);

struct sql_session {
    struct client *client;
    struct sql_stream *stream;
    bool shell;              /* statements are typed, but for those of .read */
    const struct args *args; /* of the command: how others reach the same nodes */
    const char *level;       /* of reads */
    bool json;               /* print the node's answers as they are */
    bool transaction;
    bool dry;            /* statements are only tried */
    uint64_t timeout_ms; /* 0: the client's */
    uint64_t wait_ms;    /* how long reads wait for a row; 0: not */
    const char *key; /* idempotency key of the first request that writes; the next has KEY/2, ...; or NULL */
    unsigned keyed;  /* how many had one */
    struct sql_format format;
    struct parameters parameters;
    FILE *out;
    bool hints;         /* adds advice to the error of a statement */
    bool may_only_read; /* a node has said that this account may not send both reads and writes */
    bool left_out;      /* a VACUUM did not shrink the files of all nodes */
    bool altered;       /* the open transaction has changed or dropped a table */
    /* Set by dot commands. */
    char level_text[16];
    bool once;      /* OUT is for the next statements or command alone */
    bool left;      /* .quit */
    unsigned depth; /* of .read in .read */
};

/* Results go to TO from now on; what .output has opened before is closed. Errors: what could not be written
 * there. */
int sql_session_output(struct sql_session *s, FILE *to, struct error *e);

/* Behind the output of statements or a command, whose outcome is RV: ends that of .once. Returns RV, or else
 * an error if the file of .output did not take all. */
int sql_session_end_output(struct sql_session *s, int rv, struct error *e);

/* Whether BEGIN would open a transaction, and is not to be kept for one request with the statements up to its
 * COMMIT. One request has no limit of time and takes any size, so scripts use it where they can. */
bool sql_session_begins_at_once(struct sql_session *s);
/* The rows of SQL, a line each, to be freed by the caller. Nobody waits long for them: without an answer
 * there are none. */
char *sql_session_ask(const struct sql_session *s, const char *sql);

/* Sends the statements in TEXT and prints the results: all in one request, or, where that cannot do what they
 * say, through the stream, up to the first that fails. Statements that only read may be
 * repeated; anything else has an idempotency key, so that it is done once. Errors: those of client_call(),
 * client_refusal() and sql_result_print(); Q_INVALID for an unfinished statement or a parameter without
 * value. */
int sql_session_run(struct sql_session *s, const char *text, size_t n, struct error *e);
/* The interactive shell on standard input; returns when the user leaves. (shell.c) */
void sql_session_shell(struct sql_session *s);
/* Adds to the text of E, of a statement, what a user can do about it, where that is known, such as the table
 * that was meant. Asks a node for the names of tables and columns, for a second at most. (shell.c) */
void sql_session_hint(struct sql_session *s, struct error *e);

#endif
