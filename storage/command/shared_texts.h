/* shared_texts: writes statements into a buffer so that a repeated text refers to its earlier copy
 * (command.h). command_statement() reads them. */
#ifndef QUORATE_STORAGE_COMMAND_SHARED_TEXTS_H
#define QUORATE_STORAGE_COMMAND_SHARED_TEXTS_H

#include "storage/command/command.h"

enum { SHARED_TEXTS_KEPT = 128 };

/* The texts of one buffer, which may be truncated at any time. Zeroed at first. */
struct shared_texts {
    uint32_t at[SHARED_TEXTS_KEPT]; /* where a text begins, by its hash */
};

/* STATEMENT has passed command_check_statement(), or was written by this function into another buffer.
 * Failures are the sticky ones of OUT. */
void shared_texts_put(struct shared_texts *texts, struct buf *out, struct cursor statement);

#endif
