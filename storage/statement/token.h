/* token: reads SQL word by word: strings, quoted names, comments and parameters are told apart from words.
 * Only a parser includes this file. Other code asks sql_text.h, sql_values.h or definition.h. */
#ifndef QUORATE_STORAGE_STATEMENT_TOKEN_H
#define QUORATE_STORAGE_STATEMENT_TOKEN_H

#include "base/text.h"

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

/* The rules by which a text is read. Log entries depend on each of them, so none may change. */
enum token_rules {
    TOKEN_FROZEN = 0,      /* those of the first release, which lack all that follows */
    TOKEN_WHOLE_NAMES = 1, /* "a""b" is one token, not two */
    /* A rare space, which is a byte order mark or a vertical tab, is white space. $name(') is one parameter,
     * and begins no string. ?1JOIN is two tokens, and so is 0x1JOIN, as in SQLite 3.40. */
    TOKEN_RARE_FORMS = 2,
    TOKEN_NO_SEMICOLONS = 4, /* they are white space */

    TOKEN_AS_SQLITE = TOKEN_WHOLE_NAMES | TOKEN_RARE_FORMS,   /* for all new code */
    TOKEN_AS_GUARDS = TOKEN_RARE_FORMS | TOKEN_NO_SEMICOLONS, /* of ABILITY_WIDER_GUARDS */
};

/* Returns the start of the next token between SQL and END, or END. */
const char *token_skip(const char *sql, const char *end, enum token_rules rules);
/* Gets the next token between *SQL and END, and advances *SQL. Returns false at the end. */
bool token_read(const char **sql, const char *end, enum token_rules rules, struct token *ret_token);
/* The same with TOKEN_FROZEN. */
bool token_next(const char **sql, const char *end, struct token *ret_token);

/* True if the N bytes of SQL contain a rare space anywhere, also in a string. */
bool token_has_rare_space(const char *sql, size_t n);
/* Overwrites the rare spaces between the tokens in the N bytes of SQL with blanks, for a frozen guard. */
void token_blank_rare_spaces(char *sql, size_t n);

/* ---- one token ---- */

static inline struct cursor token_bytes(struct token t)
{
    return cursor_of(t.p, t.n);
}

/* T without its quotes, as a word. */
struct token token_unquoted(struct token t);
/* True if it is this word, without quotes, in any case. */
bool token_is(const struct token *t, const char *word);
/* True if it is one of WORDS, as for text_is_one_of(). */
bool token_is_one_of(const struct token *t, const char *words);
/* True if it is this name, with or without quotes, in any case. */
bool token_names(const struct token *t, const char *name);
/* True if it is a name, with or without quotes, that begins with PREFIX, in any case. */
bool token_begins(const struct token *t, const char *prefix);
/* True if it is this one byte, outside of names and strings. */
bool token_is_byte(const struct token *t, char byte);
/* Orders two names regardless of quotes and case. Equal names have the same hash. */
int token_compare_names(const struct token *a, const struct token *b);
uint64_t token_hash_name(const struct token *name);
/* Writes the name without quotes, and a NUL. That needs at most N + 1 bytes. */
void token_copy_name(const struct token *name, char *ret_name);

/* ---- the words of a statement ---- */

struct words {
    struct token next;        /* N 0: the statement has ended, at a semicolon or at END */
    const char *previous_end; /* of the token before NEXT */
    const char *at, *end;     /* the text after NEXT */
    enum token_rules rules;
};

struct words words_of(const char *from, const char *to, enum token_rules rules);
/* Reads the token after NEXT. Returns false if the statement has ended; another call begins the next one. */
bool words_advance(struct words *w);
/* These advance, and return true, if NEXT is one of WORDS, is BYTE, or is a name. RET_NAME has its quotes. */
bool words_take(struct words *w, const char *words);
bool words_take_byte(struct words *w, char byte);
bool words_take_name(struct words *w, struct token *ret_name);
/* Advances past one token, or past a pair of parentheses. Returns false at the end of the statement, and at a
 * parenthesis that closes another pair. */
bool words_skip_term(struct words *w);
/* Advances past the next one of WORDS. Returns false if the statement has none. */
bool words_find(struct words *w, const char *words);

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
bool token_read_statement(const char **sql, const char *end, enum token_rules rules,
                          struct token_statement *ret_statement);
/* The same with TOKEN_FROZEN. */
bool token_next_statement(const char **sql, const char *end, struct token_statement *ret_statement);
/* True if the first token from SQL to END is one of WORDS, with TOKEN_FROZEN. */
bool token_first_is(const char *sql, const char *end, const char *words);

#endif
