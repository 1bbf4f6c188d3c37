/* inventory: the list of all that a database holds besides the tables, views, indexes and triggers of its
 * clients. An item is a kind of data that users know, such as queues; it has one or more tables.
 *
 * Each command that copies or replaces a database asks here what the source and the target hold, and refuses
 * to drop an item. tests/tidy/inventory fails if a table or a row of quorate_state is missing from the list.
 *
 * Threads: any. */
#ifndef QUORATE_STORAGE_STORES_INVENTORY_H
#define QUORATE_STORAGE_STORES_INVENTORY_H

#include <sqlite3.h>

#include "base/buf.h"

/* Bits; an unsigned is a set of items. */
enum inventory_item : unsigned {
    INVENTORY_KEYS = 1 << 0,
    INVENTORY_QUEUES = 1 << 1,
    INVENTORY_LOGS = 1 << 2,
    INVENTORY_FEEDS = 1 << 3,
    INVENTORY_TASKS = 1 << 4,
    INVENTORY_USAGE = 1 << 5,
    INVENTORY_BLOBS = 1 << 6,
    INVENTORY_PROCEDURES = 1 << 7,
    INVENTORY_JOBS = 1 << 8,
    INVENTORY_RULES = 1 << 9,
    INVENTORY_FILES = 1 << 10,
    INVENTORY_AUDIT = 1 << 11,
    INVENTORY_SETTINGS = 1 << 12,
    /* No database counts as holding this one: it describes the cluster, or its requests and imports. */
    INVENTORY_BOOKKEEPING = 1 << 13,

    /* The items in ordinary tables, which SQL text and any SQLite file can carry. */
    INVENTORY_STORES = INVENTORY_QUEUES | INVENTORY_LOGS | INVENTORY_FEEDS | INVENTORY_TASKS |
                       INVENTORY_USAGE | INVENTORY_BLOBS | INVENTORY_PROCEDURES | INVENTORY_JOBS |
                       INVENTORY_RULES | INVENTORY_FILES,
    /* The data in tables named quorate_*, which only a dump as an SQLite file and a backup carry. */
    INVENTORY_HIDDEN_DATA = INVENTORY_KEYS | INVENTORY_AUDIT,
};

/* True for the rows of quorate_state that are settings, and do not name the default. A load copies these
 * rows, so a change needs a feature gate once a release has it. */
#define INVENTORY_IS_SETTING                                                                                 \
    "(key IN ('foreign_keys', 'instructions') AND value NOT IN ('by_client', 'default'))"

enum { INVENTORY_DEFINITION_MAX = 4096 }; /* inventory_found() reads fewer bytes of a definition */

struct inventory_text {
    char text[200];
};
/* Lists ITEMS for a message: "keys, queues, retention rules". */
struct inventory_text inventory_text(unsigned items);

/* Finds the items of which DB has data. The authorizer must trust the caller. Errors: failures of this node;
 * Q_CORRUPT. */
[[nodiscard]] int inventory_read(sqlite3 *db, unsigned *ret_items, struct error *e);

/* The same for a database that only takes queries: run each probe, and pass each row to inventory_found(). A
 * probe fails if its table is missing, and then finds nothing. */
unsigned inventory_probes(void);
/* Appends the SELECT of probe I, without a NUL. It returns at most one row, with one text or NULL. */
void inventory_put_probe(unsigned i, struct buf *sql);
/* Returns the item that probe I has found if it returned DEFINITION; 0 if the table is a client's. */
unsigned inventory_found(unsigned i, const char *definition);

#endif
