/* node_words: the only module of the command line that searches what a node says. It is for texts that come
 * without a reason (docs/internals/decisions/0025-reasons.md). */
#ifndef QUORATE_CLI_NET_NODE_WORDS_H
#define QUORATE_CLI_NET_NODE_WORDS_H

#include <stdbool.h>
#include <stddef.h>

enum node_words {
    /* An answer of release 0.1 or 0.2. */
    WORDS_NO_LEADER,
    /* /readyz, which is text. */
    WORDS_REMOVED,
    WORDS_ADVISES_MOVE,
    /* Why a member refuses a connection: the handshake carries a code and a text. */
    WORDS_ADVISES_REPLACE,
    WORDS_ENDED_EARLY,
    /* The result of a statement. */
    WORDS_NOTHING_DONE,
    WORDS_PRAGMA_REFUSED,
    WORDS_QUERY_TIMEOUT,
    WORDS_ATTACH_REFUSED,
    WORDS_SHOW,
    WORDS_DESCRIBE,
    WORDS_USE,
    /* The same; a name follows. */
    WORDS_MISSING_TABLE,
    WORDS_MISSING_COLUMN,
    WORDS_MISSING_INSERT_COLUMN,
};

/* What follows the WORDS in TEXT; NULL: it does not have them. */
const char *node_words_find(const char *text, enum node_words words);

static inline bool node_words_in(const char *text, enum node_words words)
{
    return node_words_find(text, words) != NULL;
}

#endif
