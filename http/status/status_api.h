/* status_api: what the node says of itself to a person or a monitor: /status and /metrics. It asks the
 * replica and changes nothing.
 *
 * /status has the shape that rqlite's clients read (store.leader, store.node_id, store.nodes, store.raft,
 * http.queue); node ids are strings in it. What is ours stands under "quorate", with ids as numbers; the
 * incarnation is 16 hexadecimal digits, and last_leader_contact_ms null if no leader was ever heard of.
 * key=a.b.c selects a part, {} if there is none. */
#ifndef QUORATE_HTTP_STATUS_STATUS_API_H
#define QUORATE_HTTP_STATUS_STATUS_API_H

#include "http/api/api.h"

/* {"status":{...},"metrics":{...},"events":[...],"curves":{...}}: /status, /metrics by name, the events with
 * an id above AFTER, and the last hour (UINT64_MAX: neither), as other members get and show it. */
void status_api_report(const struct api *api, uint64_t after, struct buf *to);

#endif
