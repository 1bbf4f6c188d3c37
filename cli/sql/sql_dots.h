/* sql_dots: the dot commands of `quorate sql`, with sqlite3's names (.tables) and some of psql's (\dt). They
 * work at the prompt, in files and as arguments, so this module also runs script files. */
#ifndef QUORATE_CLI_SQL_SQL_DOTS_H
#define QUORATE_CLI_SQL_SQL_DOTS_H

#include "cli/sql/sql_session.h"

/* True if TEXT starts a dot command rather than SQL. */
bool sql_dots_begin(const char *text);
/* Runs the dot command in LINE. Errors: Q_INVALID for a bad name or arguments; those of the command. */
[[nodiscard]] int sql_dots_run(struct sql_session *s, const char *line, size_t n, struct error *e);

/* Statements and dot commands that arrive line by line. The statements from BEGIN to COMMIT are buffered and
 * sent as one request. They are sent one by one instead if sql_session_begins_at_once() is true, or if a
 * script file has a savepoint or dot command among them. */
struct sql_script {
    /* True if the input is typed at a prompt. The user is then told when statements are buffered until
     * COMMIT, and ROLLBACK discards them. */
    bool typed;
    struct buf text; /* the text of the script that has been read, but has not run yet */
    /* The number of bytes at the start of the buffered SQL that wait for their transaction's COMMIT. */
    size_t held;
    unsigned line; /* the line number in the script at which the buffered SQL starts */
};
/* Adds the NUL-terminated line ROW to SCRIPT, and runs the complete statements until one fails. The next
 * call, even with an empty line, continues after the failed statement. Errors: the buffer script->text cannot
 * grow; those of sql_session_run() and sql_dots_run(), which get a line number unless the input comes from
 * the interactive prompt. */
[[nodiscard]] int sql_script_take(struct sql_session *s, struct sql_script *script, const char *row, size_t n,
                                  struct error *e);
/* Runs the statements and dot commands of the file PATH one by one, until one fails; "-" is standard input.
 * With s->transaction, sends all statements in one request. Errors name the line. */
[[nodiscard]] int sql_dots_run_path(struct sql_session *s, const char *path, struct error *e);
/* Copies TEXT, the value of the setting NAME, to TO. The text \t becomes a tab. Errors: Q_TOO_BIG. */
[[nodiscard]] int sql_dots_set_text(char to[SQL_FORMAT_TEXT_MAX], const char *name, const char *text,
                                    struct error *e);
/* Returns the name of dot command I, for completion, or NULL after the last. */
const char *sql_dots_name(unsigned i);

#endif
