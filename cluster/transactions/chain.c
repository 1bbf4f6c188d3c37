#include "cluster/transactions/chain.h"

#include <assert.h>

bool chain_pass_on(struct chain_link *link, struct chain_link *next)
{
    assert(link->successor == NULL);
    if (link->is_orphan || next->is_orphan || next->predecessor != NULL ||
        !open_transaction_pass_on(link->open, next->open)) {
        return false;
    }
    link->successor = next;
    next->predecessor = link;
    next->has_inherited = true;
    return true;
}

/* All successors become orphans at once. Otherwise:
 * 1. A updates a row, B follows A, and C follows B. The COMMIT of A fails.
 * 2. C reads the row. Its only pending predecessor is B, which has not used that row.
 * 3. The client of C sees the update of A. */
bool chain_leave(struct chain_link *link, bool has_committed)
{
    struct chain_link *before = link->predecessor, *after = link->successor;

    for (struct chain_link *later = after; later != NULL && !has_committed; later = later->successor) {
        later->is_orphan = true;
    }
    if (before != NULL) {
        before->successor = after;
    }
    if (after != NULL) {
        after->predecessor = before;
    }
    link->predecessor = link->successor = NULL;
    return after != NULL;
}

static bool depends_on_predecessor(const struct chain_link *link)
{
    for (const struct chain_link *earlier = link->predecessor; earlier != NULL;
         earlier = earlier->predecessor) {
        if (open_transaction_depends_on(link->open, earlier->open)) {
            return true;
        }
    }
    return false;
}

bool chain_withholds(const struct chain_link *link, const struct stream_run *run,
                     const struct stream_run_mark *mark)
{
    if (link->predecessor == NULL) {
        return false;
    }
    enum stream_run_shown shown = stream_run_shown(run, mark);
    return run->stream.phase != STREAM_OPEN || shown == STREAM_SHOWS_ERROR ||
           (shown == STREAM_SHOWS_ROWS && depends_on_predecessor(link));
}
