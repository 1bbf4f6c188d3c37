#include "storage/transfer/load_hidden.h"

#include <stdlib.h>
#include <string.h>

#include "storage/integrity/digest_table.h"
#include "storage/integrity/state.h"
#include "storage/sqlite/statement.h"
#include "storage/stores/inventory.h"
#include "storage/stores/stores.h"

#define TWIN    "main." DIGEST_TWIN_PREFIX
#define VERSION "version INTEGER NOT NULL CHECK(version BETWEEN 1 AND 1 << 53)"
#define IS_COPIED                                                                                            \
    "(" INVENTORY_IS_SETTING " OR key = 'time_zone' OR key = 'next_id' AND typeof(value) = 'integer')"
#define RAISE   " ON CONFLICT DO UPDATE SET version = max(version, excluded.version);"
#define WAY_OUT "use quorate load --replace-all, or the parameter replace_all"
/* True if the rows quorate_state and excluded name the same time zone. */
#define IS_SAME_ZONE                                                                                         \
    "(excluded.key = 'time_zone' AND substr(excluded.value, 1, instr(excluded.value, ' '))"                  \
    " = substr(quorate_state.value, 1, instr(quorate_state.value, ' ')))"

enum { KEYS, FLOORS, EXPIRY, AUDIT, AUDIT_SETTINGS, STATE, TABLES };

static const struct hidden_table tables[TABLES] = {
    [KEYS] = {"quorate_kv", "SELECT ns, key, version, value FROM main.quorate_kv",
              "CREATE TABLE quorate_kv(ns TEXT NOT NULL, key BLOB NOT NULL, " VERSION
              ", value BLOB NOT NULL) STRICT"},
    [FLOORS] = {"quorate_kv_floor", "SELECT ns, version FROM main.quorate_kv_floor",
                "CREATE TABLE quorate_kv_floor(ns TEXT NOT NULL, " VERSION ") STRICT"},
    [EXPIRY] = {"quorate_kv_expiry", "SELECT ns, key, until FROM main.quorate_kv_expiry",
                "CREATE TABLE quorate_kv_expiry(ns TEXT NOT NULL, key BLOB NOT NULL, until INTEGER NOT NULL) "
                "STRICT"},
    [AUDIT] = {"quorate_audit",
               "SELECT number, at, log_index, client, request, statement, result FROM main.quorate_audit",
               "CREATE TABLE quorate_audit(number INTEGER PRIMARY KEY CHECK(number < 1 << 53), at, log_index,"
               " client, request, statement, result)"},
    [AUDIT_SETTINGS] = {"quorate_audit_settings", "SELECT id, keep FROM main.quorate_audit_settings",
                        "CREATE TABLE quorate_audit_settings(id, keep)"},
    [STATE] = {"quorate_state", "SELECT key, value FROM main.quorate_state WHERE " IS_COPIED,
               "CREATE TABLE quorate_state(key, value, CHECK" IS_COPIED ")"},
};

const struct hidden_table *load_hidden_table(unsigned i)
{
    return i < TABLES ? &tables[i] : nullptr;
}

const struct hidden_table *load_hidden_find(struct cursor name)
{
    for (const struct hidden_table *t = tables; t < tables + TABLES; t++) {
        if (cursor_left(&name) == strlen(t->name) && memcmp(name.p, t->name, strlen(t->name)) == 0) {
            return t;
        }
    }
    return nullptr;
}

static int has_table(struct sql *w, const char *prefix, const char *name, bool *ret_has, struct error *e)
{
    sqlite3_stmt *row = nullptr;
    int rv = statement_with(w->db, "SELECT 1 FROM main.sqlite_schema WHERE name = ?1 || ?2", &row, e, "ss",
                            prefix, name);

    *ret_has = statement_next(row, "reading the schema", &rv, e);
    sqlite3_finalize(row);
    return rv;
}

static int find_twins(struct sql *w, bool ret_has[TABLES], struct error *e)
{
    for (unsigned i = 0; i < TABLES; i++) {
        TRY(has_table(w, DIGEST_TWIN_PREFIX, tables[i].name, &ret_has[i], e));
    }
    return 0;
}

/* ---- checks ---- */

int load_hidden_check(const struct load_scope *scope, struct error *e)
{
    /* Feeds outlive a load (changes.h). */
    unsigned replaced = (INVENTORY_STORES & ~INVENTORY_FEEDS) | (scope->is_dump ? INVENTORY_KEYS : 0u);
    unsigned lost = scope->held & replaced & ~(scope->replaces_files ? INVENTORY_FILES : 0u);

    if ((lost & ~INVENTORY_FILES) != 0) { /* load.c refuses the files, with their names */
        return error_set(
            e, Q_INVALID,
            "the load would delete the cluster's %s: nothing was changed. To replace them too, " WAY_OUT
            "; to replace only tables, use quorate restore --from FILE --table A,B --replace",
            inventory_text(lost).text);
    }
    if (scope->brings_audit && (scope->held & INVENTORY_AUDIT)) {
        return error_set(
            e, Q_INVALID,
            "the cluster keeps its own audit records, so the load would leave out those of the file: "
            "nothing was changed. To load the rest, " WAY_OUT);
    }
    return 0;
}

/* Each new cluster has a time zone, so that counts only if there are tables that may have used it. */
static int check_settings(struct sql *w, struct error *e)
{
    static const char sql[] =
        "SELECT ifnull(min(key), '') FROM main.quorate_state WHERE (" INVENTORY_IS_SETTING
        " OR key = 'time_zone' AND EXISTS(SELECT 1 FROM main.sqlite_schema"
        " WHERE tbl_name NOT GLOB 'quorate_*' AND tbl_name NOT GLOB 'sqlite_*'))"
        " AND EXISTS(SELECT 1 FROM " TWIN "quorate_state AS excluded WHERE key = quorate_state.key"
        " AND value IS NOT quorate_state.value AND NOT " IS_SAME_ZONE ")";
    char name[STORES_NAME_MAX];

    TRY(statement_ask_text(w->db, sql, "reading the settings", name, sizeof name, e));
    return name[0] == '\0'
               ? 0
               : error_set(e, Q_INVALID,
                           "the load would change the cluster's setting %s: nothing was changed. To "
                           "take the setting of the file, " WAY_OUT,
                           name);
}

int load_hidden_check_end(struct sql *w, bool replaces_files, struct error *e)
{
    struct load_scope scope = {.replaces_files = replaces_files};
    int64_t has_records = 0;
    bool has[TABLES];

    TRY(find_twins(w, has, e));
    TRY(inventory_read(w->db, &scope.held, e));
    if (has[AUDIT]) {
        TRY(statement_ask(w->db, "SELECT EXISTS(SELECT 1 FROM " TWIN "quorate_audit)", nullptr, &has_records,
                          e));
    }
    scope.is_dump = has[KEYS];
    scope.brings_audit = has_records != 0;
    TRY(load_hidden_check(&scope, e));
    return has[STATE] ? check_settings(w, e) : 0;
}

/* ---- the end of a load ---- */

/* Creates the tables of the store of PROCEDURE, as its first call would, unless TABLE exists. */
static int create_store(struct sql *w, const char *procedure, const char *table, struct error *e)
{
    struct stores_procedure p;
    bool exists;

    TRY(has_table(w, "", table, &exists, e));
    if (exists || !stores_find(procedure, strlen(procedure), &p)) {
        return 0;
    }
    const struct stores_text text = stores_tables(&p);
    char *sql = strndup(text.p, text.n);
    int rv =
        sql != nullptr ? statement_once(w->db, sql, e) : error_set(e, Q_NOMEM, "out of memory for a store");

    free(sql);
    TRY(rv);
    return digest_follow(w->digest, e);
}

/* The floor of the namespace '' applies to all of them (kv_sql.h). */
static int install_keys(struct sql *w, struct error *e)
{
    return statement_once(
        w->db,
        "INSERT INTO main.quorate_kv_floor SELECT ns, max(version) FROM main.quorate_kv WHERE 1 "
        "GROUP BY ns" RAISE "DELETE FROM main.quorate_kv;"
        "INSERT INTO main.quorate_kv SELECT ns, key, max(version, 1 + (SELECT ifnull(max(f.version), 0)"
        " FROM main.quorate_kv_floor AS f WHERE f.ns IN (t.ns, ''))), value FROM " TWIN "quorate_kv AS t",
        e);
}

static int install_floors(struct sql *w, struct error *e)
{
    return statement_once(w->db,
                          "INSERT INTO main.quorate_kv_floor SELECT ns, version FROM " TWIN
                          "quorate_kv_floor WHERE 1" RAISE,
                          e);
}

static int install_expiry(struct sql *w, struct error *e)
{
    TRY(create_store(w, "kv.put", "quorate_kv_expiry", e));
    return statement_once(w->db, "INSERT INTO main.quorate_kv_expiry SELECT * FROM " TWIN "quorate_kv_expiry",
                          e);
}

static int install_audit(struct sql *w, struct error *e)
{
    int64_t has_records;

    TRY(create_store(w, "audit.configure", "quorate_audit", e));
    TRY(statement_ask(w->db, "SELECT EXISTS(SELECT 1 FROM main.quorate_audit)", nullptr, &has_records, e));
    return has_records ? 0
                       : statement_once(
                             w->db, "INSERT INTO main.quorate_audit SELECT * FROM " TWIN "quorate_audit", e);
}

static int install_audit_settings(struct sql *w, struct error *e)
{
    TRY(create_store(w, "audit.configure", "quorate_audit", e));
    return statement_once(
        w->db,
        "INSERT OR IGNORE INTO main.quorate_audit_settings SELECT * FROM " TWIN "quorate_audit_settings", e);
}

/* The stores of the dump have ids up to its next_id, even if that cluster's clock was ahead. Its rules for
 * the cluster's own zone may be out of date. */
static int install_state(struct sql *w, struct error *e)
{
    static const char sql[] =
        "INSERT INTO main.quorate_state SELECT key, value FROM " TWIN "quorate_state WHERE 1"
        " ON CONFLICT DO UPDATE SET value = iif(key = 'next_id', max(value, excluded.value), excluded.value)"
        " WHERE NOT " IS_SAME_ZONE;
    struct store_position state;

    w->has_changed_setting = w->zone->may_change = true;
    TRY(statement_once(w->db, sql, e));
    int rv = state_read(w->db, &state, nullptr, nullptr, e);
    return rv == Q_CORRUPT && sqlite3_errcode(w->db) != SQLITE_CORRUPT
               ? error_set(e, Q_INVALID, "invalid SQLite data: the file has an invalid setting")
               : rv;
}

int load_hidden_install(struct sql *w, struct error *e)
{
    static typeof(install_keys) *const install[TABLES] = {
        [KEYS] = install_keys,
        [FLOORS] = install_floors,
        [EXPIRY] = install_expiry,
        [AUDIT] = install_audit,
        [AUDIT_SETTINGS] = install_audit_settings,
        [STATE] = install_state,
    };
    bool has[TABLES];

    TRY(find_twins(w, has, e));
    for (unsigned i = 0; i < TABLES; i++) {
        TRY(has[i] ? install[i](w, e) : 0);
    }
    TRY(statement_run_each(w->db,
                           "SELECT name FROM main.sqlite_schema WHERE type = 'table' AND name GLOB "
                           "'" DIGEST_TWIN_PREFIX AUTHORIZER_OWN_PREFIX "*'",
                           "DROP TABLE main.\"%w\";", e));
    return digest_follow(w->digest, e);
}
