/* A vacuum of this node alone, for a new data key. */
#include "cluster/replica/replica_impl.h"

int replica_rewrite(struct replica *r, uint64_t run, struct error *e)
{
    const struct rewrite *w = &r->rewrite;
    int rv = w->run != run ? rewrite_begin(&r->rewrite, run, e) : 0;

    if (rv != 0 || w->report.state == VACUUM_DONE) {
        return rv;
    }
    return w->report.state == VACUUM_FAILED ? error_copy(e, &w->why)
                                            : error_set(e, Q_BUSY, "the database file is being rewritten");
}
