#include "storage/sql/word_checks.h"

#include <string.h>

#include "base/shorten.h"
#include "storage/sql/authorizer.h"
#include "storage/statement/token.h"

int word_checks_reserved_names(const char *sql, size_t n, struct error *e)
{
    const char *end = sql + n;
    struct token before = {.kind = TOKEN_OTHER}, t;

    if (!text_holds(cursor_of(sql, n), AUTHORIZER_OWN_PREFIX)) {
        return Q_OK;
    }
    for (; token_next(&sql, end, &t); before = t) {
        if (token_is_one_of(&before, "references to") && token_begins(&t, AUTHORIZER_OWN_PREFIX)) {
            return error_set(e, Q_DENIED,
                             "%s is reserved: names that begin with " AUTHORIZER_OWN_PREFIX
                             " are the store's own",
                             SHORTENED_N(t.p, t.n, 100));
        }
    }
    return Q_OK;
}

static bool ends_argument(char c)
{
    return c == ',' || c == ')' || c == ';';
}

/* The next word in the argument at *at: quotes are as good as blanks. Empty: there is none. */
static struct token next_argument_word(const char **at, const char *end)
{
    static const char letters[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-";
    const char *p = *at;

    while (p < end && !ends_argument(*p) && strchr(letters, *p) == NULL) {
        p++;
    }
    struct token word = {.kind = TOKEN_WORD, .p = p};
    while (p < end && !ends_argument(*p) && strchr(letters, *p) != NULL) {
        p++;
    }
    word.n = (size_t)(p - word.p);
    *at = p;
    return word;
}

/* Behind `tokenize =`: 'porter unicode61 remove_diacritics 1' */
static int check_tokenizer(const char *at, const char *end, struct error *e)
{
    struct token name = next_argument_word(&at, end);

    if (token_is(&name, "porter")) {
        name = next_argument_word(&at, end);
    }
    if (name.n == 0 || token_is_one_of(&name, "unicode61 ascii trigram porter")) {
        return 0;
    }
    return error_set(
        e, Q_DENIED,
        "tokenizer %s is not allowed in what is replicated: it is not FTS5's own, and other nodes may "
        "lack it",
        SHORTENED_N(name.p, name.n, 100));
}

int word_checks_tokenizers(const char *sql, size_t n, struct error *e)
{
    const char *end = sql + n;
    struct token_statement s;
    struct token t, before = {.kind = TOKEN_OTHER};

    while (text_holds(cursor_of(sql, (size_t)(end - sql)), "tokenize") &&
           token_next_statement(&sql, end, &s)) {
        const char *at = s.from;

        if (!token_is(&s.word[0], "create") || !token_is(&s.word[1], "virtual")) {
            continue;
        }
        for (; token_next(&at, s.to, &t); before = t) {
            if (token_is(&before, "tokenize") && token_is_byte(&t, '=')) {
                TRY(check_tokenizer(at, s.to, e));
            }
        }
    }
    return 0;
}

bool word_checks_hides_name(const char *sql, size_t n)
{
    const char *end = sql + n;
    struct token t, before = {.kind = TOKEN_OTHER};
    bool defines = false, is_named = false;

    for (; token_read(&sql, end, TOKEN_AS_GUARDS, &t); before = t) {
        defines = defines || (token_is(&before, "virtual") && token_is(&t, "table")) ||
                  (token_is(&before, "rename") && token_is(&t, "to"));
        is_named = is_named || token_begins(&t, AUTHORIZER_OWN_PREFIX) || token_begins(&t, "stored_");
    }
    return defines && is_named;
}
