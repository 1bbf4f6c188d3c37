/* version_wait: delays a request briefly if its handler needs the cluster's command version and this node has
 * not yet heard from all members, as in the first seconds of a new cluster. Threads: loop only. */
#ifndef QUORATE_HTTP_API_VERSION_WAIT_H
#define QUORATE_HTTP_API_VERSION_WAIT_H

#include "http/api/api.h"
#include "storage/command/abilities.h"

enum { VERSION_WAIT_MS = 3000 };

/* Calls HANDLER(API, R): at once if the next entry has ABILITY, or a connected member lacks it; else when one
 * of these holds, or after VERSION_WAIT_MS. If the node stops or the client leaves meanwhile, R is refused.
 */
void version_wait(struct api *api, struct http_request *r, enum ability ability, http_handler handler);

#endif
