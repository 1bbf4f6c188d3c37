/* status_wait: the handler of /status. With the parameters `after` and `wait`, it responds when the version
 * of the status (status_version.h) differs from `after`, or else with the unchanged status when the wait
 * expires.
 *
 * Threads: loop only. */
#ifndef QUORATE_HTTP_STATUS_STATUS_WAIT_H
#define QUORATE_HTTP_STATUS_STATUS_WAIT_H

#include "http/api/api.h"

/* Refuses all requests that wait, because the node stops. */
void status_wait_stop(struct api *api);

#endif
