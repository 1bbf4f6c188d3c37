#include "storage/sql/expression.h"

#include <string.h>

#include "storage/statement/token.h"

/* SQLite refuses a higher tree, so more operators stand side by side, as in a long CASE. But it starts to
 * count anew at each COLLATE. */
enum { PLAIN_HEIGHT_MAX = 1000 };

bool expression_is_operator(const struct token *t)
{
    if (t->kind == TOKEN_OTHER) {
        return *t->p != ',' && strchr("+-*/%<>=&|~", *t->p) != NULL;
    }
    if (*t->p >= '0' && *t->p <= '9') {
        return t->p[t->n - 1] > '9'; /* ?1OR is two tokens for SQLite */
    }
    return token_is_one_of(t, "and or not is in like glob match regexp isnull notnull case collate over");
}

void expression_measure(struct expression_height *h, const struct token *t)
{
    if (token_is_byte(t, ',') || token_is_byte(t, ';') || token_is(t, "select")) {
        h->current = h->plain = 0;
    } else if (token_is(t, "between")) { /* with its AND, it needs the stack of two levels */
        h->current += h->plain < PLAIN_HEIGHT_MAX;
    } else if (expression_is_operator(t)) {
        h->plain = token_is(t, "collate") ? 0 : h->plain + 1;
        h->current += h->plain <= PLAIN_HEIGHT_MAX;
        h->highest = h->current > h->highest ? h->current : h->highest;
    }
}
