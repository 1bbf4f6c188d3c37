/* env_names: the addresses of hosts that are given by name, looked up by threads of its own: a name server
 * that does not answer holds up neither the loop nor other names, and the program may keep libuv's threads as
 * busy as it likes.
 *
 * Each name has at most one lookup at a time, for all that wait for it, and keeps the last addresses that
 * were found. A lookup cannot be ended: its thread is left alone at the end, and goes when it has its answer.
 */
#ifndef QUORATE_ENV_ENV_NAMES_H
#define QUORATE_ENV_ENV_NAMES_H

#include <stdbool.h>
#include <sys/socket.h>
#include <uv.h>

#include "base/error.h"
#include "base/list.h"

enum { NAMES_ADDRESSES_MAX = 8 /* of one name */ };

struct names_found {
    struct sockaddr_storage address[NAMES_ADDRESSES_MAX]; /* with port 0 */
    unsigned count;
    int why; /* there are none: as gai_strerror() knows it */
};

struct env_names;

/* Embedded by the caller, until FOUND comes, once, or it is taken out of its list. If the lookup fails, FOUND
 * gets the last addresses that were found, if there are any. */
struct names_wait {
    void (*found)(struct names_wait *wait, const struct names_found *found);
    struct list link;
};

/* Q_NOMEM, Q_IO. */
int env_names_new(uv_loop_t *loop, struct env_names **ret_names, struct error *e);
/* No caller may wait any more. NULL is fine. */
void env_names_free(struct env_names *n);
/* Looks HOST up, or waits for the lookup that is under way. Q_NOMEM. */
int env_names_find(struct env_names *n, const char *host, struct names_wait *wait, struct error *e);
/* The last addresses that were found; false if there never were any. */
bool env_names_last(const struct env_names *n, const char *host, struct names_found *ret_found);

#endif
