/* variable: reads the environment of the process. */
#ifndef QUORATE_ENV_VARIABLE_H
#define QUORATE_ENV_VARIABLE_H

#include <stdlib.h>

/* Returns the environment variable NAME, or NULL if it is unset or empty. */
static inline const char *variable_get(const char *name)
{
    const char *value = getenv(name);

    return value != NULL && value[0] != '\0' ? value : NULL;
}

#endif
