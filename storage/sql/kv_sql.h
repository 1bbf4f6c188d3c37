/* kv_sql: the SQL that decides when a key has expired and which version a write gives it. The key commands
 * (stores/kv.c) and the procedures (stores/kv.sql) both use these texts.
 *
 * A key's versions are 1, 2, 3, ... Deleting a key raises the floor of its namespace to the key's version,
 * and a new key starts above the floor. So a version of a key never names two values.
 *
 * A restore or a recovery loses writes whose versions clients may still hold. So it sets the floor of the
 * namespace '', which no client can use. Each later write of any key gets a version above that one.
 *
 * The texts are part of the procedures and of the stored schema: stores/stores.h says what a change needs. */
#ifndef QUORATE_STORAGE_SQL_KV_SQL_H
#define QUORATE_STORAGE_SQL_KV_SQL_H

/* True if the key of a row of quorate_kv_expiry has expired. NULL if an outer join has found no such row. */
#define KV_SQL_EXPIRED "until <= now_ms()"

#define KV_SQL_COMMON_FLOOR "ifnull((SELECT version FROM quorate_kv_floor WHERE ns = ''), 0)"

/* The version of a key that is created in the namespace :ns. An expired key must be deleted first. */
#define KV_SQL_FIRST_VERSION                                                                                 \
    "max(ifnull((SELECT version FROM quorate_kv_floor WHERE ns = :ns), 0), " KV_SQL_COMMON_FLOOR ") + 1"

/* The version of a row of quorate_kv after its next write. */
#define KV_SQL_NEXT_VERSION "max(version, " KV_SQL_COMMON_FLOOR ") + 1"

/* The statement that follows the deletion of a key. */
#define KV_SQL_RAISE_FLOOR(ns, version)                                                                      \
    "INSERT INTO quorate_kv_floor(ns, version) VALUES(" ns ", " version                                      \
    ") ON CONFLICT DO UPDATE SET version = max(version, excluded.version)"

#endif
