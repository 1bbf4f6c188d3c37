/* change: one change of a feed as the program sees it, and quorate_change_value(). Threads: one at a time. */
#ifndef QUORATE_LIBRARY_CHANGE_H
#define QUORATE_LIBRARY_CHANGE_H

#include "node/quorate.h"
#include "stores/follow_page.h"

/* Initialize it with zeros. */
struct change {
    struct quorate_change change;
    bool has_row; /* true if it is of a table */
    struct buf json;
    /* As long as JSON, so that it never moves. A decoded string is stored at the offset of its JSON text. */
    struct buf strings;
};

/* Makes C the event I of PAGE, which is of a source of this KIND. Errors: Q_NOMEM. */
[[nodiscard]] int change_set(struct change *c, enum follow_source_kind kind, const struct follow_page *page,
                             size_t i, struct error *e);
void change_close(struct change *c);

#endif
