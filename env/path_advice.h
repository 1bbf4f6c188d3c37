/* path_advice: what an operator can do when the node may not use a path that an option names, such as under
 * the systemd unit, which hides some directories and makes the others read-only. Threads: any. */
#ifndef QUORATE_ENV_PATH_ADVICE_H
#define QUORATE_ENV_PATH_ADVICE_H

#include <stdbool.h>

#include "base/error.h"

/* Whether the unit hides PATH, by ProtectHome and PrivateTmp. */
bool path_advice_is_hidden(const char *path);
/* Appends the advice if E names PATH, and says that it is missing, forbidden or read-only. WRITES: PATH is a
 * directory of the node, else a file that it reads. Returns whether E has changed. */
bool path_advice_add(struct error *e, const char *path, bool writes);

#endif
