/* member_list: the members of the cluster as JSON. */
#ifndef QUORATE_HTTP_CLUSTER_MEMBER_LIST_H
#define QUORATE_HTTP_CLUSTER_MEMBER_LIST_H

#include "cluster/replica/replica.h"
#include "storage/command/json.h"

extern const char *const member_list_roles[];  /* "voter", "standby", "out", by enum member_role */
extern const char *const member_list_states[]; /* "auto", "voter", "standby", "leaving", "removed" */

/* Into an open object: "cluster":NAME,"leader":ID,"term":N,"applied":N,"voters":N,"members":[...], as R knows
 * it, with those that were removed if REMOVED_TOO. "match", "lag" and "caught_up" are null where they are not
 * known, which is everywhere but on the leader. If this node was removed itself, there is
 * "removed":true,"node":ID before the members, which are those that it knew. */
void member_list_put(struct json *j, struct replica *r, bool removed_too);

#endif
