#include "node/watch/exclusion_watch.h"

#include "node/host/public_error.h"

static bool is_excluded(struct replica *replica, struct error *ret_why)
{
    if (!replica_is_excluded(replica, ret_why)) {
        return false;
    }
    error_because(ret_why, QUORATE_REMOVED, 0);
    public_error_name_options(ret_why->text);
    return true;
}

void exclusion_watch_tick(struct exclusion_watch *w, struct replica *replica)
{
    struct error why;
    bool is_member = !is_excluded(replica, &why);

    if (!is_member && !w->was_member) {
        replica_end(replica, &why);
    }
    w->was_member = is_member;
}

void exclusion_watch_explain(struct replica *replica, struct error *e)
{
    struct error why;

    if (e->code == Q_NO_LEADER && is_excluded(replica, &why)) {
        *e = why;
    }
}
