/* sql_text: what the text of a statement says without a database: where it ends, its verb, and its words.
 * program.h asks SQLite for the rest. Threads: any. */
#ifndef QUORATE_STORAGE_STATEMENT_SQL_TEXT_H
#define QUORATE_STORAGE_STATEMENT_SQL_TEXT_H

#include "base/text.h"

/* Borrowed SQL: one statement, or several. */
struct sql_text {
    const char *at, *end;
    bool is_frozen;
};

/* A text that is read as SQLite reads it. */
struct sql_text sql_text_of(const char *sql, size_t n);
struct sql_text sql_text_in(struct cursor sql);
struct sql_text sql_text_whole(const char *sql);
/* A text that is read as the first release did: for a check that decides what a log entry does. It sees
 * neither past a rare space (token.h), nor past a semicolon before the verb. */
struct sql_text sql_text_frozen(const void *from, const void *to);

static inline struct cursor sql_text_bytes(struct sql_text text)
{
    return cursor_of(text.at, (size_t)(text.end - text.at));
}

/* ---- statements ---- */

/* Returns the start of the first token, which may be a semicolon; or the end of TEXT. */
const char *sql_text_start(struct sql_text text);
/* Gets the next non-empty statement, from its first token to its semicolon, and moves SCRIPT past it. Returns
 * false at the end. */
bool sql_text_next(struct sql_text *script, struct sql_text *ret_statement);
/* Returns the bytes up to the semicolon of the first statement, or 0 if that has none. */
size_t sql_text_complete(struct sql_text text);
/* Returns the text that closes the comment or string in which TEXT ends, or "". */
const char *sql_text_unclosed(struct sql_text text);

/* ---- the first statement ---- */

/* A set of verbs is their bits. */
enum verb {
    VERB_OTHER = 0,
    VERB_SELECT = 1 << 0,
    VERB_VALUES = 1 << 1,
    VERB_WITH = 1 << 2,
    VERB_INSERT = 1 << 3, /* also REPLACE */
    VERB_UPDATE = 1 << 4,
    VERB_DELETE = 1 << 5,
    VERB_CREATE = 1 << 6,
    VERB_ALTER = 1 << 7,
    VERB_DROP = 1 << 8,
    VERB_ANALYZE = 1 << 9,
    VERB_REINDEX = 1 << 10,
    VERB_VACUUM = 1 << 11,
    VERB_PRAGMA = 1 << 12,
    VERB_EXPLAIN = 1 << 13, /* of another statement than CALL */
    VERB_CALL = 1 << 14,
    VERB_EXPLAIN_CALL = 1 << 15,
    VERB_BEGIN = 1 << 16,
    VERB_COMMIT = 1 << 17, /* also END */
    VERB_ROLLBACK = 1 << 18,
    VERB_SAVEPOINT = 1 << 19,
    VERB_RELEASE = 1 << 20,

    VERBS_QUERY = VERB_SELECT | VERB_VALUES,
    VERBS_CHANGE = VERB_INSERT | VERB_UPDATE | VERB_DELETE,
    VERBS_DEFINE = VERB_CREATE | VERB_ALTER | VERB_DROP,
    VERBS_SCHEMA = VERBS_DEFINE | VERB_ANALYZE | VERB_REINDEX,
    VERBS_CALL = VERB_CALL | VERB_EXPLAIN_CALL,
    VERBS_ANY = (VERB_RELEASE << 1) - 1,
    VERBS_CONTROL = VERB_BEGIN | VERB_COMMIT | VERB_ROLLBACK | VERB_SAVEPOINT | VERB_RELEASE,
};

enum verb sql_text_verb(struct sql_text text);
/* Overwrites the byte order marks before the statements with one of VERBS, and behind the last if it is one.
 * The frozen checks do not skip a mark (token.h). It also overwrites those inside a statement that the node
 * interprets itself: SQLite stores the text of the others, or names columns by it. Returns false if the N
 * bytes have no rare space. */
bool sql_text_blank_marks(char *sql, size_t n, unsigned verbs);

/* True if the verb is one of VERBS. */
bool sql_text_is(struct sql_text text, unsigned verbs);
/* Returns TEXT from the verb that follows its WITH clause, if it has one. */
struct sql_text sql_text_after_with(struct sql_text text);
/* Returns the table that the statement changes, or else the first one after FROM; without quotes. */
struct cursor sql_text_table(struct sql_text text);
/* True if nothing follows the verb but the name main: VACUUM and ANALYZE then cover all tables. */
bool sql_text_is_bare(struct sql_text text);

/* PRAGMA [SCHEMA.]NAME, with = VALUE or (VALUE). */
struct sql_pragma {
    struct cursor name, value; /* without quotes */
    char opens;                /* the '=' or '(' before the value; 0 if there is none */
    bool has_more;             /* True if a token is missing or surplus, as the sign of a number is. */
};

/* Returns false for another statement. */
bool sql_text_pragma(struct sql_text text, struct sql_pragma *ret_pragma);

/* ---- words, outside of strings and comments; the lists are those of text_is_one_of() ---- */

bool sql_text_has(struct sql_text text, const char *words);
/* True if one of SECOND follows one of FIRST. */
bool sql_text_has_pair(struct sql_text text, const char *first, const char *second);
/* True if TEXT has NAME, in any case and with any quotes. */
bool sql_text_has_name(struct sql_text text, const char *name);
/* True if TEXT calls one of FUNCTIONS. With IS_EMPTY, only a call without arguments counts. */
bool sql_text_has_call(struct sql_text text, const char *functions, bool is_empty);

#endif
