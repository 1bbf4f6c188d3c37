/* kv: runs the commands of the key-value store on the tables quorate_kv and quorate_kv_floor, on one
 * connection. A command either fails before it has written, or with an error that undoes the whole entry.
 * storage/sql/kv_sql.h defines the versions and the expiry of keys.
 *
 * Keys may expire once a procedure of stores/kv.sql has created the table quorate_kv_expiry. An expired key
 * does not exist for any command. The next write of the key deletes it, or kv.sweep does. */
#ifndef QUORATE_STORAGE_STORES_KV_H
#define QUORATE_STORAGE_STORES_KV_H

#include <sqlite3.h>

#include "storage/command/command.h"

/* Memory of the caller; its fields are private. Zeroed until init. */
struct kv {
    sqlite3 *db;
    bool writes;
    bool expires;     /* True if the statements use quorate_kv_expiry. */
    bool has_checked; /* True if the schema was searched for that table. */
    sqlite3_stmt *statement[9];
};

/* DB is kept until close. WRITES: false for a read-only connection. Errors: SQLite's. */
[[nodiscard]] int kv_init(struct kv *kv, sqlite3 *db, bool writes, struct error *e);
/* A zeroed struct may be closed. */
void kv_close(struct kv *kv);

/* True if DB has the table quorate_kv_expiry. */
bool kv_may_expire(sqlite3 *db);

/* Makes all later versions higher than those of the writes that a restore at NOW_MS may have lost. Errors:
 * SQLite's. */
[[nodiscard]] int kv_skip_versions(sqlite3 *db, uint64_t now_ms, struct error *e);

/* Runs a KV command and appends its whole result, which is a RESULT_ERROR if the client is at fault. A put or
 * a delete needs WRITES at init. The caller checks whether RESULT was too small. Errors: failures of this
 * node. */
[[nodiscard]] int kv_run(struct kv *kv, const struct command *command, struct buf *result, struct error *e);

/* The range of a listing: the keys from FROM on and below TO, in memcmp's order. Both have
 * room for a byte more than the longest key, so that there is always a smallest string above a key and one
 * above all keys. */
struct kv_range {
    uint8_t from[KV_KEY_MAX + 1], to[KV_KEY_MAX + 1];
    size_t from_len, to_len;
};

/* The keys of a COMMAND_KV_LIST that begin with its prefix and sort behind its cursor. */
void kv_range_of(const struct kv_command *c, struct kv_range *ret_range);

/* A SELECT of the namespaces that have keys, in the order of their bytes, in the column "namespace". The
 * first text does not scan the keys. The second one counts them, in the column "keys". */
extern const char kv_namespaces_sql[], kv_namespaces_counted_sql[];

#endif
