/* tuning: handles the PRAGMAs that programs send on connecting to tune their connection and file. A node
 * manages these settings itself, and none of them changes the meaning of a statement. The authorizer can
 * ignore a PRAGMA, but cannot return the row that programs expect, so another statement is compiled in its
 * place. */
#ifndef QUORATE_STORAGE_SQL_TUNING_H
#define QUORATE_STORAGE_SQL_TUNING_H

#include "base/buf.h"
#include "storage/command/foreign_keys_default.h"

/* With ABILITY_HARMLESS_DROP, setting it has no effect. */
#define TABLE_REBUILDS_PRAGMA "cluster_table_rebuilds"

/* The settings of the cluster that a PRAGMA without a value returns. */
struct tuning_settings {
    enum foreign_keys_default keys; /* KEYS_AS_OPTION: its PRAGMA is not replaced */
    const char *rebuilds_sql;       /* the SELECT for TABLE_REBUILDS_PRAGMA; NULL: the same */
    bool shows_limit;               /* false: the same; the limit in force differs between nodes */
    uint64_t instructions_max;
    bool shows_zone;          /* true to replace the PRAGMA of the time zone */
    const char *pending_zone; /* the rules that count if the database has none; may be NULL */
};

/* Returns true if the first statement from *SQL to END is such a PRAGMA. OUT then has a NUL-terminated
 * statement that has no effect and returns SQLite's columns, and *SQL moves past the PRAGMA. OUT may have
 * failed (buf_check()). The PRAGMAs that read SETTINGS are replaced too. */
bool tuning_replace(const char **sql, const char *end, const struct tuning_settings *settings,
                    struct buf *out);

#endif
