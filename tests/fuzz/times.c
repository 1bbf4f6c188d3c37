/* times: the schedules of next_time(), the durations of ms(), and the dates of unix_ms() and of imports
 * (cli/import/records/moment.h). A schedule skips none of its times, and the two readers of dates agree. */
#include "base/object.h"
#include "cli/import/records/moment.h"
#include "storage/functions/determinism.h"
#include "tests/fuzz/target.h"

/* Runs SQL with TEXT as ?1 and NUMBER as ?2. Returns false if the function refuses them. */
static bool ask(const char *sql, struct cursor text, int64_t number, int64_t *ret_value)
{
    static struct authorizer authorizer;
    static sqlite3 *db;
    sqlite3_stmt *row;
    struct error e;

    if (db == NULL) {
        FUZZ_CHECK(sqlite3_open(":memory:", &db) == SQLITE_OK &&
                       determinism_attach_reader(&authorizer, db, &e) == 0,
                   "there is a connection");
    }
    FUZZ_CHECK(sqlite3_prepare_v2(db, sql, -1, &row, NULL) == SQLITE_OK, "the call compiles");
    sqlite3_bind_text(row, 1, (const char *)text.p, (int)cursor_left(&text), SQLITE_TRANSIENT);
    sqlite3_bind_int64(row, 2, number);
    bool answers = sqlite3_step(row) == SQLITE_ROW;
    FUZZ_CHECK(answers || sqlite3_strglob("invalid: *", sqlite3_errmsg(db)) == 0, "a refusal has its reason");
    *ret_value = answers ? sqlite3_column_int64(row, 0) : 0;
    sqlite3_finalize(row);
    return answers;
}

static void check_schedule(struct cursor text, int64_t after)
{
    static const char sql[] = "SELECT next_time(?1, ?2)";
    int64_t next, again;

    if (ask(sql, text, after, &next)) {
        FUZZ_CHECK(next > after && next % 60000 == 0, "the next time is a later whole minute");
        FUZZ_CHECK(ask(sql, text, after + (next - after) / 2, &again) && again == next, "no time is skipped");
        FUZZ_CHECK(ask(sql, text, next, &again) && again > next, "a schedule does not end");
    }
}

static void check_date(struct cursor text)
{
    json_t *value = json_stringn_nocheck((const char *)text.p, cursor_left(&text));
    struct moment m;
    int64_t ms;
    bool is_time = moment_read(value, &m) && m.kind == MOMENT_TIME;

    if (ask("SELECT unix_ms(?1)", text, 0, &ms) && is_time) {
        FUZZ_CHECK(llabs(m.whole * 1000 + (int64_t)(m.fraction * 1000) - ms) <= 1, "both read the same time");
    }
    json_decref(value);
}

static void run(const uint8_t *p, size_t n)
{
    struct cursor input = cursor_of(p, n);
    int64_t after = (int64_t)input_range(&input, 0, UINT32_MAX) * 1999, ms, again;

    check_schedule(input, after);
    check_date(input);
    if (ask("SELECT ms(?1)", input, 0, &ms) && llabs(ms) < INT64_C(1) << 50) {
        FUZZ_CHECK(ask("SELECT ms(?2 || 'ms')", input, ms, &again) && again == ms, "a duration is read back");
    }
}

static void seeds(struct seeds *s, UNUSED struct buf *b)
{
    /* The first four bytes are the time after which a schedule is searched. */
    static const char *const texts[] = {"now:0,30 8-18/2 * jan-nov fri-sun +01:00",
                                        "now:0 0 29 2 */7",
                                        "now:@weekly UTC",
                                        "now:03:30 -14:00",
                                        "now:2024-02-29T23:59:60.123456+01:30",
                                        "now:0001-01-01 00:00Z",
                                        "now:1709632800.5e1",
                                        "now:-1.5h"};

    seeds_add_texts(s, texts, sizeof texts / sizeof texts[0]);
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds, .cost = 2};
