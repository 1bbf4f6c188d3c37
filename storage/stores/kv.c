#include "storage/stores/kv.h"

#include <assert.h>
#include <string.h>

#include "storage/command/result.h"
#include "storage/command/result_spill.h"
#include "storage/sqlite/statement.h"

/* One text if keys may expire, another while no key ever could. */
#define FROM_ALL  " FROM quorate_kv"
#define FROM_LIVE FROM_ALL " LEFT JOIN quorate_kv_expiry USING (ns, key)"
#define IS_LIVE   " AND ifnull(until > now_ms(), 1)"
#define ONE_KEY   " WHERE ns = ?1 AND key = ?2"
/* The value is not read from the disk unless it is wanted. */
#define LISTED      "SELECT key, version, CASE WHEN ?5 THEN value END, "
#define IN_RANGE    " WHERE ns = ?1 AND key >= ?2 AND key < ?3"
#define UP_TO_LIMIT " ORDER BY key LIMIT ?4"

enum {
    GET,
    LIST,
    FOR_READS,
    VERSION_OF = FOR_READS,
    FLOOR_OF,
    INSERT,
    UPDATE,
    REMOVE,
    RAISE_FLOOR,
    KEEP,
    ALL
};

/* The second text: where keys may expire, if it differs. */
static const char *const sql[ALL][2] = {
    [GET] = {"SELECT version, value, 0" FROM_ALL ONE_KEY,
             "SELECT version, value, until" FROM_LIVE ONE_KEY IS_LIVE},
    [LIST] = {LISTED "0" FROM_ALL IN_RANGE UP_TO_LIMIT,
              LISTED "until" FROM_LIVE IN_RANGE IS_LIVE UP_TO_LIMIT},
    [VERSION_OF] = {"SELECT version, 0" FROM_ALL ONE_KEY,
                    "SELECT version, until <= now_ms()" FROM_LIVE ONE_KEY},
    [FLOOR_OF] = {"SELECT version FROM quorate_kv_floor WHERE ns = ?1"},
    [INSERT] = {"INSERT INTO quorate_kv (ns, key, version, value) VALUES (?1, ?2, ?3, ?4)"},
    [UPDATE] = {"UPDATE quorate_kv SET version = ?3, value = ?4" ONE_KEY},
    [REMOVE] = {"DELETE FROM quorate_kv" ONE_KEY},
    [RAISE_FLOOR] = {"INSERT INTO quorate_kv_floor (ns, version) VALUES (?1, ?2)"
                     " ON CONFLICT (ns) DO UPDATE SET version = max(version, excluded.version)"},
    [KEEP] = {NULL, "DELETE FROM quorate_kv_expiry" ONE_KEY},
};

#define NAMES                                                                                                \
    "WITH RECURSIVE n(ns) AS (SELECT min(ns) FROM quorate_kv UNION ALL SELECT (SELECT min(ns) FROM "         \
    "quorate_kv WHERE ns > n.ns) FROM n WHERE n.ns IS NOT NULL) SELECT n.ns AS \"namespace\""
#define FROM_NAMES " FROM n WHERE n.ns IS NOT NULL"

const char kv_namespaces_sql[] = NAMES FROM_NAMES;
const char kv_namespaces_counted_sql[] =
    NAMES ", (SELECT count(*) FROM quorate_kv AS k WHERE k.ns = n.ns) AS \"keys\"" FROM_NAMES;

bool kv_may_expire(sqlite3 *db)
{
    return sqlite3_table_column_metadata(db, "main", "quorate_kv_expiry", NULL, NULL, NULL, NULL, NULL,
                                         NULL) == SQLITE_OK;
}

static int compile(struct kv *kv, struct error *e)
{
    int rc = 0;

    for (int i = 0; rc == 0 && i < (kv->writes ? ALL : FOR_READS); i++) {
        const char *text = kv->expires && sql[i][1] != NULL ? sql[i][1] : sql[i][0];
        rc = text != NULL ? statement_new(kv->db, text, &kv->statement[i], e) : 0;
    }
    return rc;
}

int kv_init(struct kv *kv, sqlite3 *db, bool writes, struct error *e)
{
    *kv = (struct kv){.db = db, .writes = writes};
    if (compile(kv, e) != 0) {
        kv_close(kv);
        return (int)e->code;
    }
    return 0;
}

void kv_close(struct kv *kv)
{
    for (int i = 0; i < ALL; i++) {
        sqlite3_finalize(kv->statement[i]);
    }
    memset(kv, 0, sizeof *kv);
}

/* After the first step of STATEMENT, which returned RC: whether quorate_kv_expiry has come, or has been taken
 * back, since the statements were compiled. SQLite compiles them again whenever the schema has changed; only
 * then it is looked for. */
static bool is_outdated(struct kv *kv, sqlite3_stmt *statement, int rc)
{
    /* A failure of the node must not be tried again: SQLite may have rolled back the whole transaction. */
    if (rc != SQLITE_ROW && rc != SQLITE_DONE && rc != SQLITE_ERROR) {
        return false;
    }
    bool changed = sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_REPREPARE, 1) != 0;

    if (kv->looked && !changed && rc != SQLITE_ERROR) {
        return false;
    }
    kv->looked = true;
    return kv_may_expire(kv->db) != kv->expires;
}

/* The caller then begins its command anew. */
static int compile_again(struct kv *kv, struct error *e)
{
    struct kv next = {.db = kv->db, .writes = kv->writes, .expires = !kv->expires, .looked = true};
    int rc = compile(&next, e);

    if (rc != 0) {
        kv_close(&next);
        return rc;
    }
    kv_close(kv);
    *kv = next;
    return 0;
}

/* After a statement failed with RC: what is too large is the client's fault. */
static int kv_failed(struct kv *kv, int rc, struct buf *result, struct error *e)
{
    if (rc != SQLITE_TOOBIG) {
        return sql_error(kv->db, rc, "key-value store", e);
    }
    result_refuse(result, Q_TOO_BIG, "the value is larger than the limit of %d bytes",
                  sqlite3_limit(kv->db, SQLITE_LIMIT_LENGTH, -1));
    return 0;
}

/* The first column of the one row that a bound statement gives; 0 if it gives none. */
static int read_number(sqlite3_stmt *statement, int64_t *ret_number)
{
    int rc = sqlite3_step(statement);

    *ret_number = rc == SQLITE_ROW ? sqlite3_column_int64(statement, 0) : 0;
    statement_end(statement);
    return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* Runs a write whose parameters were bound with RC. */
static int run(sqlite3_stmt *write, int rc)
{
    if (rc != SQLITE_OK) {
        statement_end(write);
    }
    return rc == SQLITE_OK ? statement_run(write) : rc;
}

static bool condition_holds(const struct kv_command *c, int64_t version)
{
    switch (c->condition) {
    case KV_ALWAYS: return true;
    case KV_IF_ABSENT: return version == 0;
    case KV_IF_VERSION: return version != 0 && (uint64_t)version == c->version;
    case KV_IF_PRESENT: return version != 0;
    }
    return false;
}

static void put_outcome(struct buf *result, enum result_kind kind, bool done, int64_t version)
{
    result_put_header(result, kind);
    buf_put_u8(result, done);
    buf_put_u64(result, (uint64_t)version);
}

static int write_value(struct kv *kv, const struct kv_command *c, int64_t before, int64_t *ret_version)
{
    sqlite3_stmt *write = kv->statement[before == 0 ? INSERT : UPDATE], *floor_of = kv->statement[FLOOR_OF];
    int64_t base = before;
    int rc = SQLITE_OK;

    if (before == 0) {
        rc = statement_bind(floor_of, "t", &c->ns);
        rc = rc == SQLITE_OK ? read_number(floor_of, &base) : rc;
    }
    *ret_version = base + 1;
    rc = rc == SQLITE_OK ? run(write, statement_bind(write, "tbib", &c->ns, &c->key, base + 1, &c->value))
                         : rc;
    return rc == SQLITE_OK && kv->expires
               ? run(kv->statement[KEEP], statement_bind(kv->statement[KEEP], "tb", &c->ns, &c->key))
               : rc;
}

static int remove_key(struct kv *kv, const struct kv_command *c, int64_t version)
{
    sqlite3_stmt *remove = kv->statement[REMOVE], *raise = kv->statement[RAISE_FLOOR];
    int rc = run(remove, statement_bind(remove, "tb", &c->ns, &c->key));

    return rc == SQLITE_OK ? run(raise, statement_bind(raise, "ti", &c->ns, version)) : rc;
}

static int write_key(struct kv *kv, enum command_op op, const struct kv_command *c, struct buf *result,
                     struct error *e)
{
    sqlite3_stmt *row = kv->statement[VERSION_OF];
    int64_t version = 0, expired = 0;

    assert(kv->writes);
    int rc = statement_bind(row, "tb", &c->ns, &c->key);
    rc = rc == SQLITE_OK ? sqlite3_step(row) : rc;
    if (is_outdated(kv, row, rc)) {
        statement_end(row);
        return compile_again(kv, e) || write_key(kv, op, c, result, e) ? (int)e->code : 0;
    }
    if (rc == SQLITE_ROW) {
        bool has_expired = sqlite3_column_int(row, 1) != 0;
        *(has_expired ? &expired : &version) = sqlite3_column_int64(row, 0);
    }
    statement_end(row);
    if (rc != SQLITE_ROW && rc != SQLITE_DONE) {
        return kv_failed(kv, rc, result, e);
    }
    bool done = condition_holds(c, version);
    bool existed = version != 0;
    rc = done && expired != 0 ? remove_key(kv, c, expired) : SQLITE_OK; /* as a sweep would have */
    if (rc == SQLITE_OK && done && op == COMMAND_KV_PUT) {
        rc = write_value(kv, c, version, &version);
    } else if (rc == SQLITE_OK && done && existed) {
        rc = remove_key(kv, c, version);
        version = 0;
    }
    if (rc != SQLITE_OK) {
        return kv_failed(kv, rc, result, e);
    }
    put_outcome(result, op == COMMAND_KV_PUT ? RESULT_KV_PUT : RESULT_KV_DELETE, done, version);
    if (op == COMMAND_KV_DELETE) {
        buf_put_u8(result, existed);
    }
    return 0;
}

static int get_key(struct kv *kv, const struct kv_command *c, struct buf *result, struct error *e)
{
    sqlite3_stmt *row = kv->statement[GET];
    int rc = statement_bind(row, "tb", &c->ns, &c->key);

    rc = rc == SQLITE_OK ? sqlite3_step(row) : rc;
    if (is_outdated(kv, row, rc)) {
        statement_end(row);
        return compile_again(kv, e) || get_key(kv, c, result, e) ? (int)e->code : 0;
    }
    if (rc == SQLITE_ROW) {
        struct cursor value = statement_bytes(row, 1);
        int64_t until = sqlite3_column_int64(row, 2);

        put_outcome(result, RESULT_KV_GET, true, sqlite3_column_int64(row, 0));
        buf_put_blob(result, value.p, cursor_left(&value));
        if (until != 0) {
            buf_put_u64(result, (uint64_t)until);
        }
    } else if (rc == SQLITE_DONE) {
        put_outcome(result, RESULT_KV_GET, false, 0);
        buf_put_blob(result, NULL, 0);
    }
    statement_end(row);
    return rc == SQLITE_ROW || rc == SQLITE_DONE ? 0 : kv_failed(kv, rc, result, e);
}

void kv_range_of(const struct kv_command *c, struct kv_range *r)
{
    size_t prefix = cursor_left(&c->key), after = cursor_left(&c->after);

    if (prefix > 0) {
        memcpy(r->from, c->key.p, prefix);
        memcpy(r->to, c->key.p, prefix);
    }
    r->from_len = r->to_len = prefix;
    while (r->to_len > 0 && r->to[r->to_len - 1] == 0xff) {
        r->to_len--;
    }
    if (r->to_len > 0) {
        r->to[r->to_len - 1]++;
    } else {
        memset(r->to, 0xff, sizeof r->to);
        r->to_len = sizeof r->to;
    }
    if (c->has_after) {
        size_t common = after < prefix ? after : prefix;
        int order = common > 0 ? memcmp(c->after.p, c->key.p, common) : 0;

        if (order > 0 || (order == 0 && after >= prefix)) {
            if (after > 0) {
                memcpy(r->from, c->after.p, after);
            }
            r->from[after] = 0;
            r->from_len = after + 1;
        }
    }
}

static int list_keys(struct kv *kv, const struct kv_command *c, struct result_spill *spill,
                     struct buf *result, struct error *e)
{
    sqlite3_stmt *row = kv->statement[LIST];
    struct kv_range range;
    uint32_t listed = 0;

    kv_range_of(c, &range);
    struct cursor from = cursor_of(range.from, range.from_len), to = cursor_of(range.to, range.to_len);
    int rc = statement_bind(row, "tbbii", &c->ns, &from, &to, (int64_t)c->limit + 1, (int64_t)c->with_values);
    rc = rc == SQLITE_OK ? sqlite3_step(row) : rc;
    if (is_outdated(kv, row, rc)) {
        statement_end(row);
        return compile_again(kv, e) || list_keys(kv, c, spill, result, e) ? (int)e->code : 0;
    }
    result_put_header(result, RESULT_KV_LIST);
    result_spill_begin(spill, result);
    while (rc == SQLITE_ROW && listed < c->limit && result->failed == Q_OK) {
        struct result_key key = {.key = statement_bytes(row, 0),
                                 .version = (uint64_t)sqlite3_column_int64(row, 1),
                                 .has_value = c->with_values,
                                 .value = statement_bytes(row, 2),
                                 .until_ms = (uint64_t)sqlite3_column_int64(row, 3)};

        result_put_key(result, &key);
        result_spill_row(spill, result);
        listed++;
        rc = sqlite3_step(row);
    }
    result_spill_end(spill, result);
    buf_put_u8(result, 0);
    buf_put_u8(result, rc == SQLITE_ROW);
    statement_end(row);
    return rc == SQLITE_ROW || rc == SQLITE_DONE ? 0 : kv_failed(kv, rc, result, e);
}

int kv_run(struct kv *kv, const struct command *command, struct buf *result, struct error *e)
{
    return command->op == COMMAND_KV_GET    ? get_key(kv, &command->kv, result, e)
           : command->op == COMMAND_KV_LIST ? list_keys(kv, &command->kv, command->spill, result, e)
                                            : write_key(kv, command->op, &command->kv, result, e);
}
