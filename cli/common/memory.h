/* memory: a command that cannot have the little memory that it needs ends at once, and says so. What a user
 * makes large, such as a file or an answer, is in a buf (base/buf.h), whose errors are those of the command.
 */
#ifndef QUORATE_CLI_COMMON_MEMORY_H
#define QUORATE_CLI_COMMON_MEMORY_H

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

/* DONE: false if a library has failed, which it does for want of memory alone. */
static inline void done_or_end(bool done)
{
    if (!done) {
        fputs("quorate: out of memory\n", stderr);
        exit(EXIT_FAILURE);
    }
}

/* P, which is not NULL. */
static inline void *memory_or_end(void *p)
{
    done_or_end(p != NULL);
    return p;
}

#endif
