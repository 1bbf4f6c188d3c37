#include "storage/execute/kept_statements.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

enum { LARGEST_SHARE = 4 }; /* one statement may use at most this fraction (1/n) of bytes_max */

struct kept_statement {
    sqlite3_stmt *statement;
    struct kept_conditions conditions;
    uint64_t hash;
    size_t bytes, len;
    uint8_t sql[];
};

static struct kept_statement **set_of(struct kept_statements *k, const struct kept_key *key)
{
    return k->set[key->hash % KEPT_SETS];
}

static void drop(struct kept_statements *k, struct kept_statement **place)
{
    if (*place != NULL) {
        k->bytes -= (*place)->bytes;
        sqlite3_finalize((*place)->statement);
        free(*place);
        *place = NULL;
    }
}

void kept_statements_clear(struct kept_statements *k)
{
    for (unsigned i = 0; i < KEPT_SETS * KEPT_WAYS; i++) {
        drop(k, &k->set[i / KEPT_WAYS][i % KEPT_WAYS]);
    }
}

struct kept_key kept_key_of(struct cursor sql, const struct kept_conditions *conditions)
{
    return (struct kept_key){sql, *conditions,
                             XXH3_64bits_withSeed(sql.p, cursor_left(&sql), conditions->settings)};
}

static void move_to_front(struct kept_statement **set, unsigned way)
{
    struct kept_statement *moved = set[way];

    for (; way > 0; way--) {
        set[way] = set[way - 1];
    }
    set[0] = moved;
}

sqlite3_stmt *kept_statements_find(struct kept_statements *k, const struct kept_key *key)
{
    struct kept_statement **set = set_of(k, key);

    for (unsigned way = 0; way < KEPT_WAYS; way++) {
        const struct kept_statement *kept = set[way];

        if (kept == NULL || kept->hash != key->hash || kept->len != cursor_left(&key->sql) ||
            memcmp(kept->sql, key->sql.p, kept->len) != 0) {
            continue;
        }
        /* sqlite3_step() would recompile an expired statement, and report a compile error differently. */
        if (memcmp(&kept->conditions, &key->conditions, sizeof key->conditions) != 0 ||
            sqlite3_expired(kept->statement)) {
            drop(k, &set[way]);
            return NULL;
        }
        move_to_front(set, way);
        return kept->statement;
    }
    return NULL;
}

void kept_statements_reset(sqlite3_stmt *statement)
{
    sqlite3_reset(statement);
    sqlite3_clear_bindings(statement);
    sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_VM_STEP, 1); /* budget.h counts from 0 */
}

/* True if HASH was probably seen before. Each hash has two slots, so that two texts that share a slot do not
 * evict each other. */
static bool was_seen(struct kept_statements *k, uint64_t hash)
{
    uint8_t *one = &k->seen[(hash >> 16) % KEPT_SEEN], *other = &k->seen[(hash >> 32) % KEPT_SEEN];
    uint8_t tag = (uint8_t)(hash >> 56) | 1;
    bool seen = *one == tag || *other == tag;

    *one = *other = tag;
    return seen;
}

/* Returns NULL if the statement is not worth caching, or if out of memory. */
static struct kept_statement *make_kept(struct kept_statements *k, const struct kept_key *key,
                                        sqlite3_stmt *statement)
{
    size_t len = cursor_left(&key->sql);

    if (!was_seen(k, key->hash)) {
        return NULL;
    }
    kept_statements_reset(statement);
    size_t bytes = len + (size_t)sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_MEMUSED, 0);
    struct kept_statement *kept = bytes <= k->bytes_max / LARGEST_SHARE ? malloc(sizeof *kept + len) : NULL;
    if (kept != NULL) {
        *kept = (struct kept_statement){statement, key->conditions, key->hash, bytes, len};
        memcpy(kept->sql, key->sql.p, len);
    }
    return kept;
}

void kept_statements_offer(struct kept_statements *k, const struct kept_key *key, sqlite3_stmt *statement)
{
    struct kept_statement **set = set_of(k, key), *kept = make_kept(k, key, statement);
    unsigned way = 0;

    if (kept == NULL) {
        sqlite3_finalize(statement);
        return;
    }
    if (k->bytes + kept->bytes > k->bytes_max) {
        kept_statements_clear(k);
    }
    while (way < KEPT_WAYS - 1 && set[way] != NULL) {
        way++;
    }
    drop(k, &set[way]);
    set[way] = kept;
    k->bytes += kept->bytes;
    move_to_front(set, way);
}
