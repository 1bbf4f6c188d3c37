/* load_hidden: the part of a load (load.h) that concerns the hidden tables, quorate_*. A dump has the keys,
 * the audit and the cluster's settings there. Their rows travel into twins like those of other tables, and
 * the end of the load merges them into the hidden tables:
 *
 * - The keys replace those of the database. They keep their expiry times, and their versions unless the
 *   database has used that version in the namespace: no version may name two values.
 * - The audit arrives only if the database has none, so that no load erases or forges its records.
 * - The settings that the dump names replace those of the database.
 *
 * All but load_hidden_check() is part of what an entry does, so a change needs a feature gate. */
#ifndef QUORATE_STORAGE_TRANSFER_LOAD_HIDDEN_H
#define QUORATE_STORAGE_TRANSFER_LOAD_HIDDEN_H

#include "storage/execute/sql.h"

struct hidden_table {
    const char *name;
    const char *select; /* reads the rows in a dump */
    const char *create; /* defines its twin, which refuses the values that a node never writes */
};

/* Returns table I, or NULL after the last one. */
const struct hidden_table *load_hidden_table(unsigned i);
/* Returns NULL if a load brings no hidden table NAME. */
const struct hidden_table *load_hidden_find(struct cursor name);

/* What a load is about to do. The sets are those of inventory.h. */
struct load_scope {
    unsigned held;       /* the items of the database */
    bool is_dump;        /* true if the file has hidden tables */
    bool brings_audit;   /* true if it has audit records */
    bool replaces_files; /* true if the client allows that */
};

/* Checks a load whose client has not allowed it to replace everything. Errors: Q_INVALID if the load would
 * delete anything but tables and views, or leave out a part of the file. */
[[nodiscard]] int load_hidden_check(const struct load_scope *scope, struct error *e);
/* The same at the end of the load, on the writer W. It also refuses to change a setting that was set before.
 * Errors: also failures of this node. */
[[nodiscard]] int load_hidden_check_end(struct sql *w, bool replaces_files, struct error *e);

/* Merges the twins of the hidden tables, if there are any, and drops them. Errors: Q_INVALID for an invalid
 * setting; SQLite's. */
[[nodiscard]] int load_hidden_install(struct sql *w, struct error *e);

#endif
