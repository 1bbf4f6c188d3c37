/* sql_dots: the commands of `sql` that are not SQL, by sqlite3's names (.tables) and some of psql's (\dt).
 * They work at the prompt, in files and as arguments; so files are run here, too. */
#ifndef QUORATE_CLI_SQL_SQL_DOTS_H
#define QUORATE_CLI_SQL_SQL_DOTS_H

#include "cli/sql/sql_session.h"

/* Whether TEXT is such a command and no SQL. */
bool sql_dots_begin(const char *text);
/* Runs the line of N bytes. Errors: Q_INVALID (unknown, wrong words), and those of what it does. */
int sql_dots_run(struct sql_session *s, const char *line, size_t n, struct error *e);

/* Statements and dot commands that come line by line. A transaction from BEGIN to COMMIT is one request,
 * unless sql_session_begins_at_once(), or a file has a savepoint or a dot command in it. */
struct sql_script {
    bool typed;      /* at a prompt: there a BEGIN that is held says so, and ROLLBACK drops the statements */
    struct buf text; /* that was not run yet */
    size_t held;     /* bytes at its beginning: whole statements of a transaction that has not ended */
    unsigned line;   /* where the text begins */
};
/* Takes a line, which is terminated, and runs what is whole, until the first that fails: the next call, whose
 * line may be empty, goes on behind it. Errors: those of sql_session_run() and sql_dots_run(), with the line
 * unless it was typed; of TEXT. */
int sql_script_take(struct sql_session *s, struct sql_script *script, const char *row, size_t n,
                    struct error *e);
/* Runs one statement or dot command after the other from FROM, until the first that fails; with transaction
 * set, all statements in one request. Errors name the line. */
int sql_dots_run_file(struct sql_session *s, FILE *from, struct error *e);
/* The same for a file, "-" is standard input. */
int sql_dots_run_path(struct sql_session *s, const char *path, struct error *e);
/* The text of .nullvalue or .separator, which NAME is: \t is a tab. Errors: Q_TOO_BIG. */
int sql_dots_set_text(char to[SQL_FORMAT_TEXT_MAX], const char *name, const char *text, struct error *e);
/* The names, for completion; NULL behind the last. */
const char *sql_dots_name(unsigned i);

#endif
