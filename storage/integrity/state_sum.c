#include "storage/integrity/state_sum.h"

#include <string.h>

#include <xxhash.h>

#include "storage/command/abilities.h"
#include "storage/sqlite/statement.h"

enum number { INDEX, TERM, TIME_MS, BASE, NEXT_ID, NUMBERS };
static const char *const numbers[NUMBERS] = {"index", "term", "time_ms", "base", "next_id"};

/* The rows as the checksum sees them. */
struct rows {
    uint64_t others;
    uint64_t number[NUMBERS];
    int64_t format;
    struct buf digest;
};

static uint64_t sum_of(uint64_t others, const uint64_t number[NUMBERS])
{
    uint8_t bytes[8 * NUMBERS];

    for (size_t i = 0; i < NUMBERS; i++) {
        put_le64(bytes + 8 * i, number[i]);
    }
    return XXH3_64bits_withSeed(bytes, sizeof bytes, others);
}

/* A known key counts as an unknown one if the key or its value has an unexpected type. */
static void take_row(struct rows *r, sqlite3_stmt *row)
{
    bool is_text = sqlite3_column_type(row, 0) == SQLITE_TEXT;
    uint8_t type = is_text ? (uint8_t)sqlite3_column_type(row, 1) : 0;
    const struct cursor key = statement_bytes(row, 0);

    for (size_t i = 0; i < NUMBERS && type == SQLITE_INTEGER; i++) {
        if (cursor_is(&key, numbers[i])) {
            r->number[i] = (uint64_t)sqlite3_column_int64(row, 1);
            return;
        }
    }
    if (cursor_is(&key, "format")) {
        r->format = sqlite3_column_int64(row, 1);
    }
    const struct cursor value = statement_bytes(row, 1);
    if (cursor_is(&key, "digest") && (type == SQLITE_BLOB || type == SQLITE_NULL)) {
        buf_put_bytes(&r->digest, value.p, cursor_left(&value));
        return;
    }
    r->others = XXH3_64bits_withSeed(key.p, cursor_left(&key), r->others);
    r->others = XXH3_64bits_withSeed(&type, 1, r->others);
    r->others = XXH3_64bits_withSeed(value.p, cursor_left(&value), r->others);
}

/* The caller closes R->DIGEST, also after an error. */
static int read_rows(sqlite3 *db, struct rows *r, struct error *e)
{
    sqlite3_stmt *rows = NULL;
    int rv = statement_new(db, "SELECT key, value FROM quorate_state", &rows, e);

    *r = (struct rows){.digest = {.max = SIZE_MAX}};
    while (statement_next(rows, "reading quorate_state", &rv, e)) {
        take_row(r, rows);
        rv =
            sqlite3_errcode(db) == SQLITE_NOMEM ? sql_error(db, SQLITE_NOMEM, "reading quorate_state", e) : 0;
    }
    sqlite3_finalize(rows);
    if (rv != 0) {
        return rv;
    }
    return buf_check(&r->digest, "the saved digest", e);
}

/* ---- the writer ---- */

void state_sum_close(struct state_sum *s)
{
    sqlite3_finalize(s->read_next_id);
}

static int cache_rows(struct state_sum *s, sqlite3 *db, struct error *e)
{
    struct rows r;
    int rv = read_rows(db, &r, e);

    s->others = r.others;
    s->base = r.number[BASE];
    s->next_id = r.number[NEXT_ID];
    buf_close(&r.digest);
    return rv;
}

/* Reads next_id from the table, because the last id that was generated may have been rolled back. */
static int cache_next_id(struct state_sum *s, sqlite3 *db, struct error *e)
{
    static const char sql[] = "SELECT value FROM quorate_state WHERE key = 'next_id'";
    int rv = 0;

    TRY(statement_keep(db, sql, &s->read_next_id, e));
    bool found = statement_next(s->read_next_id, "reading quorate_state", &rv, e);
    s->next_id = found ? (uint64_t)sqlite3_column_int64(s->read_next_id, 0) : 0;
    sqlite3_reset(s->read_next_id);
    return rv;
}

static int refresh_cache(struct state_sum *s, sqlite3 *db, uint64_t ids_drawn, struct error *e)
{
    if (!s->known) {
        return cache_rows(s, db, e);
    }
    return ids_drawn != s->ids_drawn ? cache_next_id(s, db, e) : 0;
}

int state_sum_append(struct state_sum *s, sqlite3 *db, const struct store_position *state, uint64_t ids_drawn,
                     struct buf *digest, struct error *e)
{
    int rv = refresh_cache(s, db, ids_drawn, e);
    const uint64_t number[NUMBERS] = {state->index, state->term, state->time_ms, s->base, s->next_id};

    s->known = rv == 0;
    s->ids_drawn = ids_drawn;
    buf_put_u64(digest, sum_of(s->others, number));
    return rv;
}

/* ---- any connection ---- */

size_t state_sum_digest_bytes(int64_t format, size_t n)
{
    bool has_sum =
        format > 0 && command_version_has((unsigned)(format - 1), ABILITY_STATE_SUM) && n >= STATE_SUM_BYTES;

    return has_sum ? n - STATE_SUM_BYTES : n;
}

int state_sum_check(sqlite3 *db, bool *ret_has_sum, struct error *e)
{
    struct rows r;
    int rv = read_rows(db, &r, e);
    size_t n = state_sum_digest_bytes(r.format, r.digest.len);

    if (rv == 0 && n < r.digest.len && get_le64(r.digest.data + n) != sum_of(r.others, r.number)) {
        rv = error_set(e, Q_CORRUPT, "quorate_state fails its checksum");
    }
    if (rv == 0 && ret_has_sum != NULL) {
        *ret_has_sum = n < r.digest.len;
    }
    buf_close(&r.digest);
    return rv;
}

int state_sum_renew(sqlite3 *db, struct error *e)
{
    struct rows r;
    int rv = read_rows(db, &r, e);
    size_t n = state_sum_digest_bytes(r.format, r.digest.len);

    if (rv == 0 && n < r.digest.len) {
        const struct cursor value = cursor_of(r.digest.data, r.digest.len);

        put_le64(r.digest.data + n, sum_of(r.others, r.number));
        rv = statement_run_with(db, "UPDATE quorate_state SET value = ?1 WHERE key = 'digest'",
                                "writing quorate_state", e, "b", &value);
    }
    buf_close(&r.digest);
    return rv;
}
