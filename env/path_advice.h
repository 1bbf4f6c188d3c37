/* path_advice: adds advice to the error when the node cannot use a path that an option names. One possible
 * cause is the node's systemd unit, which hides some directories and makes the others read-only. Threads:
 * any. */
#ifndef QUORATE_ENV_PATH_ADVICE_H
#define QUORATE_ENV_PATH_ADVICE_H

#include "base/error.h"

/* True if the systemd unit hides PATH, by ProtectHome or PrivateTmp. */
bool path_advice_is_hidden(const char *path);
/* Appends advice to E if E says that PATH is missing, forbidden or read-only. WRITES is true for a directory
 * that the node writes, and false for a file that it reads. Returns true if E has changed. */
bool path_advice_add(struct error *e, const char *path, bool writes);

#endif
