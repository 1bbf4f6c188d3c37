#include "raft_glue/member/bootstrap.h"

#include <raft.h>

void bootstrap_begin(struct bootstrap *b, const struct raft_configuration *members, uint64_t self)
{
    for (unsigned i = 0; i < members->n && b->count < META_PEERS_MAX; i++) {
        if (members->servers[i].id != self) {
            b->others[b->count++].id = members->servers[i].id;
        }
    }
    b->waits = b->count > 0;
}

static unsigned count_new(const struct bootstrap *b)
{
    unsigned n = 0;

    for (unsigned i = 0; i < b->count; i++) {
        n += b->others[i].is_new;
    }
    return n;
}

bool bootstrap_poll(struct bootstrap *b)
{
    b->waits = b->waits && count_new(b) < b->count;
    return b->waits;
}

static struct bootstrap_member *bootstrap_find(struct bootstrap *b, uint64_t id)
{
    for (unsigned i = 0; i < b->count; i++) {
        if (b->others[i].id == id) {
            return &b->others[i];
        }
    }
    return NULL;
}

bool bootstrap_is_initial(struct bootstrap *b, uint64_t id)
{
    return bootstrap_find(b, id) != NULL;
}

void bootstrap_connected(struct bootstrap *b, uint64_t id, bool is_new, bool superseded)
{
    struct bootstrap_member *member = bootstrap_find(b, id);

    if (member != NULL && is_new) {
        member->is_new = true;
        b->by = b->by == id ? 0 : b->by;
    } else if (!superseded) {
        b->waits = false; /* the cluster has begun, and this node is late */
    }
}

void bootstrap_superseded(struct bootstrap *b, uint64_t by)
{
    struct bootstrap_member *member = bootstrap_find(b, by);

    if (member != NULL) {
        member->is_new = false;
    }
    b->by = by;
}
