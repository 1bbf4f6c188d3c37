/* bindings: the parameters of a statement, with their names and the values that are bound to them.
 *
 * Threads: one at a time. */
#ifndef QUORATE_LIBRARY_BINDINGS_H
#define QUORATE_LIBRARY_BINDINGS_H

#include "storage/command/command.h"

struct binding {
    char *name; /* NULL: it has none */
    struct value value;
    void (*release)(void *); /* gets the bytes of VALUE when they are not needed any more; may be NULL */
};

/* Begins as zeros. */
struct bindings {
    uint32_t count;
    struct binding *binding;
};

/* COUNT parameters that are NULL. NAMES: as the columns of a result; without bytes they have none. Errors:
 * Q_NOMEM; B is to be closed then, too. */
int bindings_open(struct bindings *b, uint32_t count, struct cursor names, struct error *e);
void bindings_close(struct bindings *b);
/* AT counts from 0. */
void bindings_set(struct bindings *b, uint32_t at, const struct value *value, void (*release)(void *));
void bindings_clear(struct bindings *b);
/* Appends the values as the parameters of a statement (command.h). */
void bindings_put(const struct bindings *b, struct buf *to);

#endif
