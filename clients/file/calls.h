/* calls: calls of a file's procedures (store.sql) over HTTP, at whichever node answers, and best at the
 * leader. A write has an idempotency key, so each call is repeated until a node answers or the time is over.
 *
 * libcurl is loaded at the first call, and the answers are read without a JSON library: the libraries that a
 * preloaded one links would take the place of the program's own. One thread at a time. */
#ifndef QUORATE_CLIENTS_FILE_CALLS_H
#define QUORATE_CLIENTS_FILE_CALLS_H

#include "base/buf.h"

enum { CALLS_NAME_MAX = 64 };

struct calls {
    char name[CALLS_NAME_MAX + 1]; /* of the file */
    /* Private. */
    void *easy;
    unsigned generation, node;
    int resting_fd;         /* of the connection, after calls_rest() */
    uint64_t resting_inode; /* 0: it does not rest */
    uint64_t seek_ms;       /* when to ask next which node leads */
    struct buf request, answer, headers;
    const char *row; /* in ANSWER */
};

/* Errors: Q_INVALID. */
int calls_check_name(const char *name, struct error *e);
void calls_init(struct calls *c, const char *name);
void calls_close(struct calls *c);
/* The program has closed its database, and may close all descriptors before the next call. */
void calls_rest(struct calls *c);

/* Adds a call to the next request. NAMES: those of its parameters, with blanks between; each has an int64_t.
 */
void calls_add(struct calls *c, const char *procedure, const char *names, const int64_t *values);
/* Gives the last call the parameter "data". */
void calls_add_data(struct calls *c, const uint8_t *p, size_t n);
/* Sends the request, as one transaction. Errors: Q_UNKNOWN a write may have been done; Q_NO_LEADER, Q_DENIED,
 * Q_NOT_FOUND, Q_NO_SPACE; Q_IO for all other refusals. */
int calls_send(struct calls *c, bool writes, uint64_t timeout_ms, struct error *e);

/* The value of COLUMN in the last answer that has rows, as JSON with the rest behind it; "" if there is none.
 */
const char *calls_value(const struct calls *c, const char *column);
/* 0 for NULL. */
int64_t calls_number(const struct calls *c, const char *column);
/* Appends the next blob of the column "data" to TO. False: there is none. */
bool calls_next_data(struct calls *c, struct buf *to);

#endif
