/* expression: measures expressions, for the limits of expansion.h and generated_columns.h. */
#ifndef QUORATE_STORAGE_SQL_EXPRESSION_H
#define QUORATE_STORAGE_SQL_EXPRESSION_H

#include <stdint.h>

struct token;

/* True if T may add a level to an expression's tree. */
bool expression_is_operator(const struct token *t);

/* Estimates the levels that the operators within one pair of parentheses add. It starts zeroed. */
struct expression_height {
    uint32_t highest;        /* of all expressions so far */
    uint32_t current, plain; /* of the last one, and of its part after the last COLLATE */
};

void expression_measure(struct expression_height *h, const struct token *t);

#endif
