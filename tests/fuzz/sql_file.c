/* sql_file: files of SQL: a procedure (http/data/procedure_file.h) and a dump (storage/transfer/script.h).
 * The settings of a procedure lie in its body. A script has the same statements however its reads are cut. */
#include "base/object.h"
#include "base/utf8.h"
#include "http/data/procedure_file.h"
#include "storage/transfer/script.h"
#include "tests/fuzz/target.h"

static bool lies_in(struct cursor part, const struct buf *body)
{
    return part.p == NULL ||
           (part.p >= body->data && part.p < part.end && part.end <= body->data + body->len);
}

static void check_procedure(const uint8_t *p, size_t n)
{
    const char *const given[PROCEDURE_SETTINGS] = {NULL};
    struct procedure_file f;
    struct error e;
    int rv = procedure_file_read(&f, p, n, given, &e);

    FUZZ_CHECK(rv == 0 || rv == Q_INVALID, "a refusal has the promised code");
    if (rv == 0) {
        const char *body = (const char *)f.body.data;

        FUZZ_CHECK(strlen(body) == f.body.len && utf8_valid(body, f.body.len), "the body is text");
        FUZZ_CHECK(p[0] == 0xef || memchr(p, '\r', n) != NULL || buf_holds(&f.body, p, n),
                   "a file from Unix stays as it is");
        for (unsigned i = 0; i < PROCEDURE_SETTINGS; i++) {
            FUZZ_CHECK(lies_in(f.setting[i], &f.body), "a setting is a part of the body");
        }
        FUZZ_CHECK(lies_in(procedure_file_required(&f), &f.body), "a parameter is a part of the body");
        FUZZ_CHECK(!f.calls || strcasestr(body, "call") != NULL, "a call has its keyword");
    }
    procedure_file_close(&f);
}

struct file {
    const uint8_t *p;
    size_t n, step;
};

static int read_part(void *ctx, uint64_t offset, void *p, size_t n, size_t *ret_n, UNUSED struct error *e)
{
    const struct file *f = ctx;

    n = n < f->step ? n : f->step;
    *ret_n = n < f->n - offset ? n : f->n - offset;
    memcpy(p, f->p + offset, *ret_n);
    return 0;
}

static struct buf read_script(struct file f)
{
    struct script_reader reader = {.read = read_part, .ctx = &f};
    struct buf all = {.max = SIZE_MAX};
    struct cursor piece;
    struct error e;

    do {
        FUZZ_CHECK(script_reader_next(&reader, &piece, &e) == 0, e.text);
        buf_put_bytes(&all, piece.p, cursor_left(&piece));
    } while (cursor_left(&piece) > 0);
    script_reader_reset(&reader);
    return all;
}

static bool has_counters(const uint8_t *p, size_t n)
{
    static const char name[] = "sqlite_sequence";

    for (size_t i = 0; i + strlen(name) <= n; i++) {
        if (strncasecmp((const char *)p + i, name, strlen(name)) == 0) {
            return true;
        }
    }
    return false;
}

static void run(const uint8_t *p, size_t n)
{
    struct buf whole = read_script((struct file){p, n, n}),
               cut = read_script((struct file){p, n, 3 + n / 16});

    /* A counter in an unknown form cancels the rewriting of counters only in its own piece. */
    FUZZ_CHECK(has_counters(p, n) || buf_holds(&whole, cut.data, cut.len), "the pieces make the same script");
    FUZZ_CHECK(whole.len <= 4 * n && cut.len <= 4 * n, "a script grows within bounds");
    buf_close(&whole);
    buf_close(&cut);
    check_procedure(p, n);
}

static void seeds(struct seeds *s, UNUSED struct buf *b)
{
    static const char *const texts[] = {
        "\xef\xbb\xbf/* a */\r\n-- parameters: n=1, sku \r\n-- cron: 0 3 * * 1-5\r\nCALL take(:sku, "
        "'é\r\n');",
        "-- every: 1h\n-- at:\nSELECT 1, 2 INTO :a, :b; SELECT :call, :a, :c",
        "PRAGMA foreign_keys=OFF;\nBEGIN;\nCREATE TRIGGER g AFTER INSERT ON t BEGIN SELECT ';'; END; -- "
        ";\nCOMMIT;",
        "BEGIN;\nDELETE FROM sqlite_sequence;\nINSERT INTO sqlite_sequence VALUES('t',3);\n"
        "INSERT INTO \"sqlite_sequence\"(rowid,\"name\",\"seq\") VALUES(7,'u',3);\nCOMMIT;\n",
    };

    seeds_add_texts(s, texts, sizeof texts / sizeof texts[0]);
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds, .cost = 2};
