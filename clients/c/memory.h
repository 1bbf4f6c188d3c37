/* memory: exits with a message if a small allocation fails. Data whose size the user controls, such as a file
 * or an answer, is in a buf (base/buf.h) instead, and the command returns the buf's errors. */
#ifndef QUORATE_CLIENTS_C_MEMORY_H
#define QUORATE_CLIENTS_C_MEMORY_H

#include <stdio.h>
#include <stdlib.h>

/* Exits if DONE is false. Use it for library calls that can fail only for lack of memory. */
static inline void done_or_end(bool done)
{
    if (!done) {
        fputs("quorate: out of memory\n", stderr);
        exit(EXIT_FAILURE);
    }
}

/* Returns P, or exits if P is NULL. */
static inline void *memory_or_end(void *p)
{
    done_or_end(p != NULL);
    return p;
}

#endif
