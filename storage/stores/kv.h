/* kv: the key-value store: commands on the tables quorate_kv and quorate_kv_floor, on one connection. Each
 * fails before it wrote, or for reasons that undo the whole entry.
 *
 * A key's versions are 1, 2, 3, ...; a key that is deleted at version v lifts the floor of its namespace to
 * v, and a key that is created starts above the floor: so a version of a key never names two values, whatever
 * is deleted.
 *
 * Keys may expire once the table quorate_kv_expiry is there, which SQL makes (stores/kv.sql). A key that has
 * expired does not exist for any command, and is deleted by the next one that writes it, or by kv.sweep. */
#ifndef QUORATE_STORAGE_STORES_KV_H
#define QUORATE_STORAGE_STORES_KV_H

#include <sqlite3.h>

#include "storage/command/command.h"

/* Memory of the caller; its fields are private. Zeroed until init. */
struct kv {
    sqlite3 *db;
    bool writes;
    bool expires; /* the statements heed quorate_kv_expiry */
    bool looked;  /* whether it is there */
    sqlite3_stmt *statement[9];
};

/* DB is kept until close. WRITES: false for a read-only connection. Errors: SQLite's. */
int kv_init(struct kv *kv, sqlite3 *db, bool writes, struct error *e);
/* A zeroed struct may be closed. */
void kv_close(struct kv *kv);

/* Whether keys of DB may have expired: the table is there. */
bool kv_may_expire(sqlite3 *db);

/* Runs a KV command (put and delete only if made to write) and appends its whole result (a RESULT_ERROR if
 * the client is at fault). Whether RESULT was too small is for the caller to ask. Errors: this node's. */
int kv_run(struct kv *kv, const struct command *command, struct buf *result, struct error *e);

/* Which keys a listing is about, as two bounds: those from FROM on and below TO, in memcmp's order. Both have
 * room for a byte more than the longest key, so that there is always a smallest string above a key and one
 * above all keys. */
struct kv_range {
    uint8_t from[KV_KEY_MAX + 1], to[KV_KEY_MAX + 1];
    size_t from_len, to_len;
};

/* The keys of a COMMAND_KV_LIST that begin with its prefix and sort behind its cursor. */
void kv_range_of(const struct kv_command *c, struct kv_range *ret_range);

/* A SELECT of the namespaces that have keys, in the order of their bytes, with how many keys each has:
 * columns "namespace" and "keys". The names alone are found without a look at every key. */
extern const char kv_namespaces_sql[], kv_namespaces_counted_sql[];

#endif
