#include "storage/functions/call_functions.h"

#include <assert.h>
#include <math.h>

#include "base/hex.h"
/* The SHA256_*() calls allocate no memory, so a hash cannot fail. OpenSSL deprecates them only in favour of
 * providers. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/sha.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/object.h"
#include "base/shorten.h"
#include "storage/functions/functions.h"
#include "storage/functions/pseudonym.h"
#include "storage/sqlite/statement.h"

enum {
    CALL_FUNCTIONS_MAGIC = 0x5143414c,
    IDS_EACH_MS = 1024,
};

/* SQLite counts ms from the beginning of the Julian days. */
static const sqlite3_int64 unix_epoch_ms = INT64_C(210866760000000);
static const sqlite3_int64 id_max = INT64_C(1) << 53;

static const char last_sql[] = "SELECT value FROM quorate_state WHERE key = 'next_id'";
static const char save_sql[] = "REPLACE INTO quorate_state VALUES ('next_id', ?1)";

int64_t call_functions_now_ms(sqlite3 *db)
{
    sqlite3_vfs *vfs = NULL;
    sqlite3_int64 now = 0;

    sqlite3_file_control(db, "main", SQLITE_FCNTL_VFS_POINTER, (void *)&vfs);
    if (vfs != NULL && vfs->iVersion >= 2 && vfs->xCurrentTimeInt64 != NULL) {
        vfs->xCurrentTimeInt64(vfs, &now);
    }
    return now - unix_epoch_ms;
}

static void sql_now_ms(sqlite3_context *context, UNUSED int n, UNUSED sqlite3_value **arguments)
{
    sqlite3_result_int64(context, call_functions_now_ms(sqlite3_context_db_handle(context)));
}

/* 0 for what is no unit. */
static double ms_of(const char *unit)
{
    static const struct {
        const char *name;
        double ms;
    } units[] = {{"ms", 1}, {"s", 1e3}, {"m", 60e3}, {"h", 3600e3}, {"d", 24 * 3600e3}};

    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++) {
        if (strcmp(unit, units[i].name) == 0) {
            return units[i].ms;
        }
    }
    return 0;
}

static void sql_ms(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    if (sqlite3_value_type(arguments[0]) == SQLITE_NULL) {
        return;
    }
    bool is_text = sqlite3_value_type(arguments[0]) == SQLITE_TEXT; /* where '60' may mean seconds */
    const char *text = (const char *)sqlite3_value_text(arguments[0]);
    if (text == NULL) {
        sqlite3_result_error_nomem(context);
        return;
    }
    char *end = (char *)text;
    size_t digits = strspn(text, "+-.0123456789");
    double value = digits > 0 && digits < 25 ? strtod(text, &end) : 0;
    double unit = *end == '\0' && (!is_text || value == 0) ? 1 : ms_of(end);
    if (digits == 0 || end != text + digits || unit == 0 || !(fabs(value * unit) < (double)id_max)) {
        char *why =
            sqlite3_mprintf("invalid: \"%s\" is no duration with a unit: write 500ms, 30s, 5m, 2h or 7d",
                            SHORTENED(text, 40));
        sqlite3_result_error(context, why != NULL ? why : "invalid: no duration", -1);
        sqlite3_free(why);
        return;
    }
    sqlite3_result_int64(context, (sqlite3_int64)llround(value * unit));
}

static void sql_content_id(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    unsigned char hash[SHA256_DIGEST_LENGTH];
    SHA256_CTX state;
    char text[2 * sizeof hash + 1];

    if (sqlite3_value_type(arguments[0]) == SQLITE_NULL) {
        return;
    }
    const void *p = sqlite3_value_blob(arguments[0]);
    int size = sqlite3_value_bytes(arguments[0]);
    if (p == NULL && size > 0) {
        sqlite3_result_error_nomem(context);
        return;
    }
    int good = SHA256_Init(&state) == 1 && SHA256_Update(&state, p != NULL ? p : "", (size_t)size) == 1 &&
               SHA256_Final(hash, &state) == 1;
    assert(good);
    hex_text(hash, sizeof hash, text);
    sqlite3_result_text(context, text, sizeof text - 1, SQLITE_TRANSIENT);
}

static void sql_assert(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    if (sqlite3_value_type(arguments[0]) != SQLITE_NULL && sqlite3_value_double(arguments[0]) != 0) {
        return;
    }
    const char *code = (const char *)sqlite3_value_text(arguments[1]);
    const char *text = (const char *)sqlite3_value_text(arguments[2]);
    char *why = sqlite3_mprintf("%s: %s", code != NULL ? code : "failed", text != NULL ? text : "");

    if (why != NULL) {
        sqlite3_result_error(context, why, -1);
    } else if (why == NULL) {
        sqlite3_result_error_nomem(context);
    }
    sqlite3_free(why);
}

/* The counter is saved in the entry's transaction, so after a rollback every node draws the same id again. */
int call_functions_next_id(struct call_functions *f, int64_t *ret_id)
{
    int step = sqlite3_step(f->last);
    sqlite3_int64 last = step == SQLITE_ROW ? sqlite3_column_int64(f->last, 0) : 0;
    sqlite3_int64 id = call_functions_now_ms(f->db) * IDS_EACH_MS;

    statement_end(f->last);
    if (step != SQLITE_ROW && step != SQLITE_DONE) {
        return step;
    }
    if (id <= last) {
        id = last + 1;
    }
    if (id >= id_max) {
        return SQLITE_FULL;
    }
    *ret_id = id;
    f->drawn++;
    sqlite3_bind_int64(f->save, 1, id);
    return statement_run(f->save);
}

static void sql_next_id(sqlite3_context *context, UNUSED int n, UNUSED sqlite3_value **arguments)
{
    struct call_functions *f = CAST(struct call_functions, sqlite3_user_data(context), CALL_FUNCTIONS_MAGIC);
    bool trusted = f->authorizer->trusted;
    int64_t id = 0;

    authorizer_trust(f->authorizer, true); /* SQLite may compile the two statements again */
    int rc = call_functions_next_id(f, &id);
    authorizer_trust(f->authorizer, trusted);
    if (rc == SQLITE_OK) {
        sqlite3_result_int64(context, id);
    } else {
        sqlite3_result_error_code(context, rc);
    }
}

static int add_functions(sqlite3 *db, struct call_functions *f, struct error *e)
{
    const struct sql_function added[] = {
        {"now_ms", 0, sql_now_ms, f, 0},
        {"ms", 1, sql_ms, f, SQLITE_DETERMINISTIC},
        {"assert", 3, sql_assert, f, 0},
        {"content_id", 1, sql_content_id, f, SQLITE_DETERMINISTIC},
        {"pseudonym", 1, function_refuse, "pseudonym() works in reads only: write what it answers", 0},
        {"next_id", 0, f != NULL ? sql_next_id : function_refuse,
         f != NULL ? (void *)f : "next_id() works in writes only", 0},
    };

    return function_list_add(db, added, sizeof added / sizeof added[0], SQLITE_UTF8 | SQLITE_INNOCUOUS, e);
}

int call_functions_attach(struct call_functions *f, sqlite3 *db, struct authorizer *authorizer,
                          struct error *e)
{
    *f = (struct call_functions){.magic = CALL_FUNCTIONS_MAGIC, .db = db, .authorizer = authorizer};
    TRY(statement_new(db, last_sql, &f->last, e));
    TRY(statement_new(db, save_sql, &f->save, e));
    return add_functions(db, f, e);
}

void call_functions_detach(struct call_functions *f)
{
    sqlite3_finalize(f->last);
    sqlite3_finalize(f->save);
    f->last = f->save = NULL;
}

int call_functions_attach_reader(sqlite3 *db, struct error *e)
{
    return add_functions(db, NULL, e);
}

static void sql_corrected_now_ms(sqlite3_context *context, UNUSED int n, UNUSED sqlite3_value **arguments)
{
    const _Atomic int64_t *ahead_ms = sqlite3_user_data(context);

    sqlite3_result_int64(context, call_functions_now_ms(sqlite3_context_db_handle(context)) - *ahead_ms);
}

int call_functions_correct_now(sqlite3 *db, _Atomic int64_t *ahead_ms, struct error *e)
{
    const struct sql_function now = {"now_ms", 0, sql_corrected_now_ms, ahead_ms, 0};

    return function_list_add(db, &now, 1, SQLITE_UTF8 | SQLITE_INNOCUOUS, e);
}

struct hasher {
    keyed_hash hash;
    void *ctx;
};

static void sql_pseudonym(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    const struct hasher *h = sqlite3_user_data(context);
    uint8_t hash[KEYED_HASH_BYTES];
    char name[PSEUDONYM_LENGTH + 1];

    if (sqlite3_value_type(arguments[0]) == SQLITE_NULL) {
        return;
    }
    const char *text = (const char *)sqlite3_value_text(arguments[0]);
    size_t len = (size_t)sqlite3_value_bytes(arguments[0]);
    if (text == NULL) {
        sqlite3_result_error_nomem(context);
        return;
    }
    if (!h->hash(h->ctx, text, len, hash)) {
        sqlite3_result_error(context, "pseudonym() needs the members' secret: see the option secret-file",
                             -1);
        return;
    }
    if (len == PSEUDONYM_LENGTH && memcmp(text, PSEUDONYM_PREFIX, sizeof PSEUDONYM_PREFIX - 1) == 0) {
        sqlite3_result_value(context, arguments[0]);
        return;
    }
    pseudonym_format(hash, name);
    sqlite3_result_text(context, name, PSEUDONYM_LENGTH, SQLITE_TRANSIENT);
}

int call_functions_add_pseudonym(sqlite3 *db, keyed_hash hash, void *ctx, struct error *e)
{
    struct hasher *h = malloc(sizeof *h);

    if (h == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a function");
    }
    *h = (struct hasher){hash, ctx};
    int rc = sqlite3_create_function_v2(db, "pseudonym", 1, SQLITE_UTF8 | SQLITE_INNOCUOUS, h, sql_pseudonym,
                                        NULL, NULL, free); /* which it calls after a failure, too */
    return rc == SQLITE_OK ? 0 : sql_error(db, rc, "adding a function", e);
}
