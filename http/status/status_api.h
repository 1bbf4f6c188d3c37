/* status_api: serves /status and /metrics, the node's state for operators and monitoring. It changes nothing.
 *
 * /status has the shape that rqlite's clients read (store.leader, store.node_id, store.nodes, store.raft,
 * http.queue); node ids are strings in it. Quorate's own fields are under "quorate", with ids as numbers; the
 * incarnation is 16 hexadecimal digits, and last_leader_contact_ms is null if the node has never heard from a
 * leader. The parameter key=a.b.c selects a part; a missing part gives {}. */
#ifndef QUORATE_HTTP_STATUS_STATUS_API_H
#define QUORATE_HTTP_STATUS_STATUS_API_H

#include "http/api/api.h"

/* Writes this node's report for other members, an object with "status" (/status), "metrics" (by name),
 * "events" (those whose id is above AFTER), "curves" (the metrics of the last hour) and "digests" (at a few
 * recent indexes, the same on each node). If AFTER is UINT64_MAX, the last three are omitted. */
void status_api_report(struct api *api, uint64_t after, struct buf *to);

/* Returns a new list of this node's conditions (conditions.h), or NULL without memory. Call it every few
 * seconds, so that the node knows since when it has each. */
json_t *status_api_conditions(struct api *api);
/* Responds to R with the document of /status. */
void status_api_respond_status(struct api *api, struct http_request *r);
/* Returns the current version of the status (status_version.h). It is cheap enough for each call of a
 * replica_wait() for index 0, which is how a client waits for a change. */
uint64_t status_api_version(struct api *api);

#endif
