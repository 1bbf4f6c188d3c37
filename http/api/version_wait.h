/* version_wait: delays a request briefly if its handler needs the cluster's command version and this node has
 * not yet heard from all members, as in the first seconds of a new cluster. Threads: loop only. */
#ifndef QUORATE_HTTP_API_VERSION_WAIT_H
#define QUORATE_HTTP_API_VERSION_WAIT_H

#include "http/api/api.h"
#include "storage/command/abilities.h"

enum { VERSION_WAIT_MS = 3000 };

/* Calls HANDLER(API, R) as soon as the command version of the next entry has ABILITY, or a connected member
 * lacks ABILITY, but at the latest after VERSION_WAIT_MS. The call may happen inside this one. If the node
 * stops or the client leaves first, R is refused. */
void version_wait(struct api *api, struct http_request *r, enum ability ability, http_handler handler);

#endif
