#include "cluster/snapshot/snapshot_sources.h"

void snapshot_sources_renew(struct snapshot_sources *g)
{
    for (unsigned i = 0; i < g->count; i++) {
        g->of[i].has = SNAPSHOT_MAY_HAVE;
        g->of[i].flights = 0;
    }
}

/* Returns the slot of member ID. A new member gets a free slot, or else the least recently used one. That
 * slot belongs to a former member, because there are more slots than other members. */
static struct snapshot_source *place_for(struct snapshot_sources *g, uint64_t id)
{
    struct snapshot_source *place = g->of;

    for (unsigned i = 0; i < g->count; i++) {
        if (g->of[i].id == id) {
            return &g->of[i];
        }
        place = g->of[i].turn < place->turn ? &g->of[i] : place;
    }
    if (g->count < PEERS_MAX) {
        place = &g->of[g->count++];
    }
    *place = (struct snapshot_source){.id = id};
    return place;
}

struct snapshot_source *snapshot_sources_find(struct snapshot_sources *g, uint64_t id)
{
    struct snapshot_source *source = place_for(g, id);

    source->turn = ++g->turns;
    return source;
}

struct snapshot_source *snapshot_sources_pick(struct snapshot_sources *g, const uint64_t *ids, unsigned n,
                                              uint64_t now_ms, bool *ret_later)
{
    struct snapshot_source *best = NULL;

    *ret_later = false;
    for (unsigned i = 0; i < n; i++) {
        struct snapshot_source *source = snapshot_sources_find(g, ids[i]);
        if (source->has == SNAPSHOT_LACKS) {
            continue;
        }
        if (now_ms < source->wait_until_ms || (source->has == SNAPSHOT_MAY_HAVE && source->flights > 0)) {
            *ret_later = true;
        } else if (best == NULL || source->flights < best->flights) {
            best = source;
        }
    }
    return best;
}
