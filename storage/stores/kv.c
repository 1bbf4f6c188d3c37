#include "storage/stores/kv.h"

#include <assert.h>
#include <string.h>

#include "storage/command/result.h"
#include "storage/command/result_spill.h"
#include "storage/sql/kv_sql.h"
#include "storage/sqlite/statement.h"

/* FROM_ALL is for a database without quorate_kv_expiry, in which no key expires. */
#define FROM_ALL  " FROM quorate_kv"
#define FROM_LIVE FROM_ALL " LEFT JOIN quorate_kv_expiry USING (ns, key)"
#define IS_LIVE   " AND (" KV_SQL_EXPIRED ") IS NOT TRUE"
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
    FIRST_VERSION,
    INSERT,
    UPDATE,
    REMOVE,
    RAISE_FLOOR,
    CLEAR_EXPIRY,
    ALL
};

/* The second text, if there is one, replaces the first once the table quorate_kv_expiry exists. */
static const char *const sql[ALL][2] = {
    [GET] = {"SELECT version, value, 0" FROM_ALL ONE_KEY,
             "SELECT version, value, until" FROM_LIVE ONE_KEY IS_LIVE},
    [LIST] = {LISTED "0" FROM_ALL IN_RANGE UP_TO_LIMIT,
              LISTED "until" FROM_LIVE IN_RANGE IS_LIVE UP_TO_LIMIT},
    [VERSION_OF] = {"SELECT version, " KV_SQL_NEXT_VERSION FROM_ALL ONE_KEY,
                    "SELECT version, " KV_SQL_NEXT_VERSION ", " KV_SQL_EXPIRED FROM_LIVE ONE_KEY},
    [FIRST_VERSION] = {"SELECT " KV_SQL_FIRST_VERSION},
    [INSERT] = {"INSERT INTO quorate_kv (ns, key, version, value) VALUES (?1, ?2, ?3, ?4)"},
    [UPDATE] = {"UPDATE quorate_kv SET version = ?3, value = ?4" ONE_KEY},
    [REMOVE] = {"DELETE FROM quorate_kv" ONE_KEY},
    [RAISE_FLOOR] = {KV_SQL_RAISE_FLOOR("?1", "?2")},
    [CLEAR_EXPIRY] = {NULL, "DELETE FROM quorate_kv_expiry" ONE_KEY},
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

/* The time also orders two restores of the same backup: no key is written 1024 times a millisecond. Versions
 * stay below 2^53, which JavaScript holds exactly. */
int kv_skip_versions(sqlite3 *db, uint64_t now_ms, struct error *e)
{
    return statement_run_with(
        db,
        "INSERT INTO quorate_kv_floor VALUES ('', min(?1 * 1024, 1 << 52))"
        " ON CONFLICT DO UPDATE SET version = max(version + (1 << 32), excluded.version)",
        "key-value store", e, "i", (int64_t)now_ms);
}

static int compile(struct kv *kv, struct error *e)
{
    for (int i = 0; i < (kv->writes ? ALL : FOR_READS); i++) {
        const char *text = kv->expires && sql[i][1] != NULL ? sql[i][1] : sql[i][0];

        if (text != NULL) {
            TRY(statement_new(kv->db, text, &kv->statement[i], e));
        }
    }
    return 0;
}

int kv_init(struct kv *kv, sqlite3 *db, bool writes, struct error *e)
{
    *kv = (struct kv){.db = db, .writes = writes};
    int rv = compile(kv, e);

    if (rv != 0) {
        kv_close(kv);
    }
    return rv;
}

void kv_close(struct kv *kv)
{
    for (int i = 0; i < ALL; i++) {
        sqlite3_finalize(kv->statement[i]);
    }
    memset(kv, 0, sizeof *kv);
}

/* True if quorate_kv_expiry was created or rolled back since the statements were compiled. RC is the code of
 * the first step of STATEMENT. SQLite recompiles a statement whenever the schema has changed; only then does
 * this function look for the table. */
static bool is_outdated(struct kv *kv, sqlite3_stmt *statement, int rc)
{
    /* A failure of the node must not be tried again: SQLite may have rolled back the whole transaction. */
    if (rc != SQLITE_ROW && rc != SQLITE_DONE && rc != SQLITE_ERROR) {
        return false;
    }
    bool changed = sqlite3_stmt_status(statement, SQLITE_STMTSTATUS_REPREPARE, 1) != 0;

    if (kv->has_checked && !changed && rc != SQLITE_ERROR) {
        return false;
    }
    kv->has_checked = true;
    return kv_may_expire(kv->db) != kv->expires;
}

/* Switches to the other set of statements. The caller then restarts its command. */
static int compile_again(struct kv *kv, struct error *e)
{
    struct kv next = {.db = kv->db, .writes = kv->writes, .expires = !kv->expires, .has_checked = true};
    int rv = compile(&next, e);

    if (rv != 0) {
        kv_close(&next);
        return rv;
    }
    kv_close(kv);
    *kv = next;
    return 0;
}

/* Reports that a statement has failed with RC. A value that is too large is the client's error, and goes into
 * RESULT. Any other code is a failure of this node. */
static int kv_failed(struct kv *kv, int rc, struct buf *result, struct error *e)
{
    if (rc != SQLITE_TOOBIG) {
        return sql_error(kv->db, rc, "key-value store", e);
    }
    result_refuse(result, Q_TOO_BIG, "the value is larger than the limit of %d bytes",
                  sqlite3_limit(kv->db, SQLITE_LIMIT_LENGTH, -1));
    return 0;
}

/* Steps ROW, unless RC, the code of binding its parameters, is an error. Returns SQLite's code. */
static int first_step(sqlite3_stmt *row, int rc)
{
    return rc == SQLITE_OK ? sqlite3_step(row) : rc;
}

/* Reads the first column of the only row of a bound statement; 0 if it has no row. Returns SQLite's code. */
static int read_number(sqlite3_stmt *statement, int64_t *ret_number)
{
    int rc = sqlite3_step(statement);

    *ret_number = rc == SQLITE_ROW ? sqlite3_column_int64(statement, 0) : 0;
    statement_end(statement);
    return rc == SQLITE_ROW || rc == SQLITE_DONE ? SQLITE_OK : rc;
}

/* Runs WRITE, unless RC, the code of binding its parameters, is an error. Returns SQLite's code. */
static int run(sqlite3_stmt *write, int rc)
{
    if (rc != SQLITE_OK) {
        statement_end(write);
        return rc;
    }
    return statement_run(write);
}

/* VERSION 0: the key does not exist, or has expired. */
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

/* A key before a write. Zeros: there is no row. */
struct stored_key {
    int64_t version;         /* 0: the key does not exist, or has expired */
    int64_t next_version;    /* set only for a put, if VERSION is not 0 */
    int64_t expired_version; /* not 0: the key has expired, but its row is still there */
};

/* ROW is a row of VERSION_OF. */
static struct stored_key read_stored_key(const struct kv *kv, enum command_op op, sqlite3_stmt *row)
{
    bool has_expired = kv->expires && sqlite3_column_int(row, 2) != 0;
    int64_t version = sqlite3_column_int64(row, 0);

    if (has_expired) {
        return (struct stored_key){.expired_version = version};
    }
    return (struct stored_key){.version = version,
                               .next_version = op == COMMAND_KV_PUT ? sqlite3_column_int64(row, 1) : 0};
}

/* Returns SQLite's code, as do the next two functions. */
static int write_value(struct kv *kv, const struct kv_command *c, const struct stored_key *stored,
                       int64_t *ret_version)
{
    sqlite3_stmt *write = kv->statement[stored->version == 0 ? INSERT : UPDATE];
    sqlite3_stmt *first = kv->statement[FIRST_VERSION], *clear = kv->statement[CLEAR_EXPIRY];
    int64_t version = stored->next_version;

    if (stored->version == 0) {
        TRY(statement_bind(first, "t", &c->ns));
        TRY(read_number(first, &version));
    }
    TRY(run(write, statement_bind(write, "tbib", &c->ns, &c->key, version, &c->value)));
    if (kv->expires) {
        TRY(run(clear, statement_bind(clear, "tb", &c->ns, &c->key)));
    }
    *ret_version = version;
    return SQLITE_OK;
}

static int remove_key(struct kv *kv, const struct kv_command *c, int64_t version)
{
    sqlite3_stmt *remove = kv->statement[REMOVE], *raise = kv->statement[RAISE_FLOOR];

    TRY(run(remove, statement_bind(remove, "tb", &c->ns, &c->key)));
    return run(raise, statement_bind(raise, "ti", &c->ns, version));
}

/* Does a put or a delete whose condition holds. RET_VERSION: the new version; 0 after a delete. */
static int change_key(struct kv *kv, enum command_op op, const struct kv_command *c,
                      const struct stored_key *stored, int64_t *ret_version)
{
    if (stored->expired_version != 0) {
        TRY(remove_key(kv, c, stored->expired_version)); /* as kv.sweep would have done */
    }
    if (op == COMMAND_KV_PUT) {
        return write_value(kv, c, stored, ret_version);
    }
    *ret_version = 0;
    return stored->version != 0 ? remove_key(kv, c, stored->version) : SQLITE_OK;
}

static int write_key(struct kv *kv, enum command_op op, const struct kv_command *c, struct buf *result,
                     struct error *e)
{
    sqlite3_stmt *row = kv->statement[VERSION_OF];
    struct stored_key stored = {.version = 0};

    assert(kv->writes);
    int rc = first_step(row, statement_bind(row, "tb", &c->ns, &c->key));
    if (is_outdated(kv, row, rc)) {
        statement_end(row);
        TRY(compile_again(kv, e));
        return write_key(kv, op, c, result, e);
    }
    if (rc == SQLITE_ROW) {
        stored = read_stored_key(kv, op, row);
    }
    statement_end(row);
    if (rc != SQLITE_ROW && rc != SQLITE_DONE) {
        return kv_failed(kv, rc, result, e);
    }
    int64_t version = stored.version;
    bool done = condition_holds(c, version);

    rc = done ? change_key(kv, op, c, &stored, &version) : SQLITE_OK;
    if (rc != SQLITE_OK) {
        return kv_failed(kv, rc, result, e);
    }
    put_outcome(result, op == COMMAND_KV_PUT ? RESULT_KV_PUT : RESULT_KV_DELETE, done, version);
    if (op == COMMAND_KV_DELETE) {
        buf_put_u8(result, stored.version != 0);
    }
    return 0;
}

static int get_key(struct kv *kv, const struct kv_command *c, struct buf *result, struct error *e)
{
    sqlite3_stmt *row = kv->statement[GET];
    int rc = first_step(row, statement_bind(row, "tb", &c->ns, &c->key));

    if (is_outdated(kv, row, rc)) {
        statement_end(row);
        TRY(compile_again(kv, e));
        return get_key(kv, c, result, e);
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

    rc = first_step(row, rc);
    if (is_outdated(kv, row, rc)) {
        statement_end(row);
        TRY(compile_again(kv, e));
        return list_keys(kv, c, spill, result, e);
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
    switch (command->op) {
    case COMMAND_KV_GET: return get_key(kv, &command->kv, result, e);
    case COMMAND_KV_LIST: return list_keys(kv, &command->kv, command->spill, result, e);
    default: return write_key(kv, command->op, &command->kv, result, e);
    }
}
