#include "cluster/replica/sqlite_report.h"

#include <inttypes.h>

#include "storage/engine/store.h"

enum { REPORT_VERSION = 1, ROW_BYTES = 8 + 8 + 4 + 8 };

static void put_row(uint8_t *to, uint64_t id, uint64_t number, struct build_id build)
{
    put_le64(to, id);
    put_le64(to + 8, number);
    put_le32(to + 16, build.number);
    put_le64(to + 20, build.options);
}

void sqlite_report_send(const struct context *c, struct build_id own, uint64_t id)
{
    uint8_t report[1 + 2 * ROW_BYTES] = {REPORT_VERSION};
    WITH_SQLITE(store_sqlite(c->store));
    struct build_id current = own;
    struct error ignored; /* only a leader of 0.6.0 reads it, which then confirms its writes */

    (void)build_id_own(&current, &ignored);
    put_row(report + 1, c->id, c->raft->meta->boots, current);
    put_row(report + 1 + ROW_BYTES, 0, 1, own);
    context_send(c, id, PEERS_URGENT, FRAME_SQLITE, report, sizeof report);
}

static void refuse_member(const struct context *c, struct build_id own, uint64_t id, struct build_id theirs)
{
    const char *architecture = build_other_architecture(theirs, own);
    struct error why;

    if (architecture != NULL) {
        error_set(&why, Q_MISMATCH,
                  "node %" PRIu64 " runs on %s, and node %" PRIu64
                  " on %s: SQLite reads some decimals differently there, so "
                  "all members need processors of one architecture",
                  id, architecture, c->id, build_own_architecture());
    } else {
        error_set(&why, Q_MISMATCH,
                  "node %" PRIu64 " was built without the SQLite %s of node %" PRIu64
                  ", and could get other rows: stop all "
                  "nodes, install the release of node %" PRIu64
                  " on each, and start them (docs/run/upgrade.md)",
                  id, build_sqlite(LINKED_SQLITE), c->id, c->id);
    }
    context_log(c, "sqlite_differs detail=\"%s\"", why.text);
    peers_refuse(c->peers, id, why.text);
}

int sqlite_report_received(const struct context *c, struct build_id own, uint64_t from, const uint8_t *body,
                           size_t n, struct error *e)
{
    struct cursor rows = cursor_of(body, n);
    uint8_t version = cursor_u8(&rows);
    struct build_id theirs = {};

    if (!rows.bad && version != REPORT_VERSION) {
        return error_set(e, Q_MISMATCH, "a table of SQLite versions has format %u, this node knows %d",
                         (unsigned)version, REPORT_VERSION);
    }
    if (rows.bad || cursor_left(&rows) % ROW_BYTES != 0) {
        return error_set(e, Q_CORRUPT, "a table of SQLite versions is not understood");
    }
    for (const uint8_t *row = rows.p; row < rows.end; row += ROW_BYTES) {
        if (get_le64(row) == 0) {
            theirs = (struct build_id){.number = get_le32(row + 16), .options = get_le64(row + 20)};
        }
    }
    if (theirs.number != own.number || theirs.options != own.options) {
        refuse_member(c, own, from, theirs);
    }
    return 0;
}
