/* env_names: resolves host names on its own threads. So a name server that does not answer delays neither the
 * loop nor the lookups of other names. Lookups also proceed while the host program occupies all of libuv's
 * thread pool.
 *
 * Each name has at most one lookup at a time, which all waiting callers share, and keeps the last addresses
 * that were found. A lookup cannot be cancelled: env_names_free() leaves its thread to end by itself. */
#ifndef QUORATE_ENV_ENV_NAMES_H
#define QUORATE_ENV_ENV_NAMES_H

#include <sys/socket.h>
#include <uv.h>

#include "base/error.h"
#include "base/list.h"

enum { NAMES_ADDRESSES_MAX = 8 /* most addresses that are kept for one name */ };

struct names_found {
    struct sockaddr_storage address[NAMES_ADDRESSES_MAX]; /* the host's resolved addresses, with port 0 */
    unsigned count;
    int why; /* if the lookup found no address: its error code, for gai_strerror() */
};

struct env_names;

/* A wait for a name lookup. The callback FOUND runs once. The caller embeds this struct, and keeps it valid
 * until then, or cancels the wait by removing LINK from its list. If the lookup fails, FOUND gets the last
 * addresses that were found, if there are any. */
struct names_wait {
    void (*found)(struct names_wait *wait, const struct names_found *found);
    struct list link;
};

/* Creates a resolver. Errors: Q_NOMEM, Q_IO. */
[[nodiscard]] int env_names_new(uv_loop_t *loop, struct env_names **ret_names, struct error *e);
/* Frees the resolver N, which may be NULL. No caller may still wait for a lookup. */
void env_names_free(struct env_names *n);
/* Starts a lookup of HOST, or adds WAIT to the lookup in progress. Errors: Q_NOMEM. */
[[nodiscard]] int env_names_find(struct env_names *n, const char *host, struct names_wait *wait,
                                 struct error *e);
/* Returns the last addresses that were found for HOST; false if none were ever found. */
bool env_names_last(const struct env_names *n, const char *host, struct names_found *ret_found);

#endif
