#include "http/cluster/member_list.h"

#include "cluster/replica/member_status.h"
#include "http/api/api.h"

const char *const member_list_roles[] = {
    [ROLE_OUT] = "out", [ROLE_VOTER] = "voter", [ROLE_STANDBY] = "standby"};
const char *const member_list_states[] = {
    [MEMBER_AUTO] = "auto",       [MEMBER_VOTER] = "voter",     [MEMBER_STANDBY] = "standby",
    [MEMBER_LEAVING] = "leaving", [MEMBER_REMOVED] = "removed",
};

static void put_progress(struct json *j, const struct replica_status *status, const struct replica_member *m)
{
    if (status->leader == status->id) {
        js_put_bool(j, "caught_up", m->caught_up || m->leader);
        js_put_unsigned(j, "match", m->match);
        js_put_unsigned(j, "lag", status->log_last > m->match ? status->log_last - m->match : 0);
        return;
    }
    js_key(j, "caught_up");
    js_null(j);
    js_key(j, "match");
    js_null(j);
    js_key(j, "lag");
    js_null(j);
}

static void put_member(struct json *j, const struct replica_status *status, const struct replica_member *m)
{
    js_begin_object(j);
    js_put_unsigned(j, "id", m->id);
    js_put_string(j, "address", m->address);
    js_put_string(j, "api_address", m->api_address);
    js_put_string(j, "role", member_list_roles[m->role]);
    js_put_string(j, "state", member_list_states[m->wanted]);
    js_put_bool(j, "settled", member_status_is_settled(status, m));
    js_put_bool(j, "leader", m->leader);
    js_put_bool(j, "reachable", m->reachable);
    put_progress(j, status, m);
    js_put_bool(j, "disk_full", m->disk_full);
    if (m->zone[0] != '\0') {
        js_put_string(j, "zone", m->zone);
    }
    js_put_unsigned(j, "last_heard_ms", m->last_heard_ms);
    js_put_unsigned(j, "changed", m->changed);
    js_end_object(j);
}

static void put_removed(struct json *j, const struct member *m)
{
    js_begin_object(j);
    js_put_unsigned(j, "id", m->id);
    js_put_string(j, "address", m->address);
    js_put_string(j, "role", member_list_roles[ROLE_OUT]);
    js_put_string(j, "state", member_list_states[MEMBER_REMOVED]);
    js_put_bool(j, "settled", true);
    js_put_unsigned(j, "changed", m->changed);
    js_end_object(j);
}

void member_list_put(struct json *j, struct replica *r, bool removed_too)
{
    struct replica_status status;
    struct member gone;

    replica_status(r, &status);
    js_put_string(j, "cluster", status.cluster_name);
    js_put_unsigned(j, "leader", status.leader);
    js_put_unsigned(j, "term", status.term);
    js_put_unsigned(j, "applied", status.applied);
    js_put_unsigned(j, "voters", status.voters);
    js_put_string(j, "waiting", status.reconciler);
    if (status.removed) {
        /* Tell the client that this node was removed from the cluster, so its member list is outdated. */
        js_put_bool(j, "removed", true);
        js_put_unsigned(j, "node", status.id);
    }
    js_put_array(j, "members");
    for (unsigned i = 0; i < status.count; i++) {
        put_member(j, &status, &status.members[i]);
    }
    for (unsigned i = 0; removed_too && replica_removed(r, i, &gone); i++) {
        put_removed(j, &gone);
    }
    js_end_array(j);
}
