/* bindings: the parameters of a statement, with their names and the values that are bound to them.
 *
 * Threads: one at a time. */
#ifndef QUORATE_LIBRARY_BINDINGS_H
#define QUORATE_LIBRARY_BINDINGS_H

#include "storage/command/command.h"

struct binding {
    char *name; /* the SQL parameter's name; NULL if it has none */
    struct value value;
    /* This callback frees the bound text or blob when it is no longer needed. It may be NULL. */
    void (*release)(void *);
};

/* All parameters of a statement. Initialize the struct with zeros. */
struct bindings {
    uint32_t count;
    struct binding *binding;
};

/* Creates COUNT parameters with the value NULL. NAMES is encoded like the columns of a result; if it is
 * empty, the parameters have no names. Close B even after an error. Errors: Q_NOMEM. */
[[nodiscard]] int bindings_open(struct bindings *b, uint32_t count, struct cursor names, struct error *e);
void bindings_close(struct bindings *b);
/* Binds VALUE to parameter AT, which counts from 0, and releases the old value. */
void bindings_set(struct bindings *b, uint32_t at, const struct value *value, void (*release)(void *));
void bindings_clear(struct bindings *b);
/* Appends the bound values to the buffer TO, encoded as the parameters of a statement (command.h). */
void bindings_put(const struct bindings *b, struct buf *to);

#endif
