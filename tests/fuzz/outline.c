/* outline: the large answers that the command line reads from a file (cli/common/json_outline.h).
 * Of a document that jansson reads whole, they give the same rows. */
#include "base/object.h"
#include "cli/common/json_outline.h"
#include "tests/fuzz/target.h"

/* WANTED may be NULL. */
static void check_rows(FILE *file, const json_t *array, const json_t *wanted, size_t bytes)
{
    struct json_elements rows;
    const json_t *row;
    struct error e;
    size_t count = 0;
    int rv;

    json_elements_init(&rows, file, array);
    while ((rv = json_elements_next(&rows, &row, &e)) == 0 && row != NULL) {
        FUZZ_CHECK(wanted == NULL || json_equal(row, json_array_get(wanted, count)), "a row is the same");
        count++;
        FUZZ_CHECK(count <= bytes, "each row takes bytes");
    }
    FUZZ_CHECK(rv == 0 || rv == Q_CORRUPT, "a refusal has the promised code");
    FUZZ_CHECK(wanted == NULL || (rv == 0 && count == json_array_size(wanted)), "all rows are read");
    json_elements_close(&rows);
}

static void run(const uint8_t *p, size_t n)
{
    /* -0 becomes a real on purpose. A node escapes no letter of a name, and jansson overlooks some zeros. */
    bool compares = memmem(p, n, "-0", 2) == NULL && memmem(p, n, "\\u006", 5) == NULL &&
                    memmem(p, n, "\\u007", 5) == NULL && memchr(p, 0, n) == NULL;
    json_t *whole = compares ? json_loadb((const char *)p, n, JSON_ALLOW_NUL, NULL) : NULL;
    FILE *file = fdopen(memory_file(p, n, NULL), "r");
    struct error e;

    FUZZ_CHECK(file != NULL, "there is a file");
    json_t *outline = json_outline(file, "values", &e);
    FUZZ_CHECK(outline != NULL || (whole == NULL && e.code == Q_CORRUPT), "JSON has an outline");
    check_rows(file, json_object_get(outline, "values"), json_object_get(whole, "values"), n);
    json_decref(outline);
    json_decref(whole);
    fclose(file);
}

static void seeds(struct seeds *s, UNUSED struct buf *b)
{
    seeds_add_literal(
        s, "rows",
        "{\"columns\":[\"values\"],\"values\" : [ [1,\"],\\\"\\\\\",null],{\"values\":[]},\"é\",2.5e3]}");
    seeds_add_literal(s, "wide", "{\"values\":[[-0,9223372036854775808,-1e999,\"-0,\"]],\"time\":1e999}");
    seeds_add_literal(s, "empty", "{\"results\":[{\"values\":[[1]]}],\"values\":[ ]}");
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds};
