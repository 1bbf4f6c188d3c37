/* token: reads SQL word by word, as SQLite's tokenizer would: strings, quoted names, comments and parameters
 * are told apart from words. */
#ifndef QUORATE_STORAGE_COMMAND_TOKEN_H
#define QUORATE_STORAGE_COMMAND_TOKEN_H

#include <stdbool.h>
#include <stddef.h>

enum token_kind {
    TOKEN_WORD,   /* a name or keyword without quotes */
    TOKEN_QUOTED, /* a string or a name in quotes, with them; the closing one may be missing at the end */
    TOKEN_OTHER,  /* a parameter, or one byte of anything else */
};

struct token {
    enum token_kind kind;
    const char *p;
    size_t n;
};

/* Gets the next token between *SQL and END, and advances *SQL. Skips white space and comments. Returns false
 * at the end. A doubled quote ends a token and begins the next: "a""b" is two tokens. */
bool token_next(const char **sql, const char *end, struct token *ret_token);
/* T without its quotes, as a word. */
struct token token_unquoted(struct token t);
/* True if it is this word, without quotes, in any case. */
bool token_is(const struct token *t, const char *word);
/* True if it is one of WORDS, which are in lower case and have blanks between them. */
bool token_is_one_of(const struct token *t, const char *words);
/* True if it is this name, with or without quotes, in any case. */
bool token_names(const struct token *t, const char *name);
/* True if it is a name, with or without quotes, that begins with PREFIX, in any case. */
bool token_begins(const struct token *t, const char *prefix);
/* True if it is this one byte, outside of names and strings. */
bool token_is_byte(const struct token *t, char byte);

/* A rare space is a byte order mark or a vertical tab. SQLite takes it for white space, and token_next() does
 * not: that function cannot change, because it decides what old entries do. So a guard reads a copy with
 * blanks. */

/* True if the N bytes of SQL contain a rare space anywhere, also in a string. */
bool token_has_rare_space(const char *sql, size_t n);
/* Overwrites the rare spaces between the tokens in the N bytes of SQL with blanks. */
void token_blank_rare_spaces(char *sql, size_t n);
/* Returns the start of the first token from SQL on that is neither a rare space nor a semicolon, or END. */
const char *token_skip_ignored(const char *sql, const char *end);

/* True if the first token from SQL to END is one of WORDS. */
bool token_first_is(const char *sql, const char *end, const char *words);
/* True if the N bytes of SQL contain TEXT anywhere, in any case; TEXT is in lower case. This spares most
 * statements from being tokenized. */
bool token_holds(const char *sql, size_t n, const char *text);

/* How many lines end between SQL and END. */
size_t token_line_ends(const char *sql, const char *end);

/* The number of tokens that are kept from the beginning of a statement. */
enum { TOKEN_STATEMENT_WORDS = 6 };

struct token_statement {
    const char *from, *to; /* its first token; just after its semicolon, or the end of the text */
    struct token word[TOKEN_STATEMENT_WORDS];
    unsigned words; /* how many tokens it has, the semicolon not counted; word[] holds the first of them */
    bool ended;     /* there is a semicolon */
};

/* Gets the next non-empty statement between *SQL and END, and moves *SQL past it. A trigger's body belongs to
 * its CREATE TRIGGER. Returns false at the end. */
bool token_next_statement(const char **sql, const char *end, struct token_statement *ret_statement);

/* Writes the N bytes of SQL with ? in place of each value, without comments, and terminated; a text longer
 * than SIZE is truncated and ends with "...". SQLite treats "x" as a string if no column has that name, so it
 * is kept only where a name is likely. */
void token_hide_values(const char *sql, size_t n, char *ret_sql, size_t size);

/* Returns how many values the N bytes of SQL take by position: the sum of each statement's highest parameter
 * number. Repeated names are recognized among the first TOKEN_NAMES_MAX of a statement; later names count
 * each time. */
enum { TOKEN_NAMES_MAX = 1000 };
size_t token_parameters(const char *sql, size_t n);

#endif
