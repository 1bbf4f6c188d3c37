/* deb822: stanzas of a package list, records_deb822_new() of cli/import/records/records.h. The text of a
 * stanza is read as the same record. */
#include <string.h>

#include "base/utf8.h"
#include "cli/import/records/records.h"
#include "tests/fuzz/target.h"

enum { STANZAS_MAX = 2000, KEY = 0 };

static bool is_space(char c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static void check(const struct record *record)
{
    FUZZ_CHECK(record->text_len > 0 && record->text_len <= record->bytes + 1,
               "a stanza is a part of the input");
    FUZZ_CHECK(record->values[KEY].len > 0, "and has a key");
    for (unsigned i = KEY + 1; i < record->count; i++) {
        const struct insert_value *v = &record->values[i];
        FUZZ_CHECK(v->len == 0 || (!is_space(v->text[0]) && !is_space(v->text[v->len - 1])),
                   "a value has no white space around it");
    }
}

static void read_again(const struct record *was)
{
    FILE *file = fmemopen((void *)(uintptr_t)was->text, was->text_len, "r");
    struct records *records = records_deb822_new(file);
    struct record is;
    struct error e;
    bool end;

    FUZZ_CHECK(records_next(records, &is, &end, &e) == 0 && !end, "it can be read again");
    for (unsigned i = KEY + 1; i < was->count; i++) {
        const struct insert_value *a = &was->values[i], *b = &is.values[i];
        FUZZ_CHECK(a->type == b->type && a->len == b->len &&
                       (a->len == 0 || memcmp(a->text, b->text, a->len) == 0),
                   "with the same values");
    }
    records_free(records);
    fclose(file);
}

static void run(const uint8_t *p, size_t n)
{
    FILE *file = n > 0 && utf8_valid(p, n) ? fmemopen((void *)(uintptr_t)p, n, "r") : NULL;
    struct records *records;
    struct record record;
    struct error e;
    bool end = false;

    if (file == NULL) {
        return;
    }
    records = records_deb822_new(file);
    for (unsigned i = 0; i < STANZAS_MAX && !end; i++) {
        if (records_next(records, &record, &end, &e) != 0) {
            FUZZ_CHECK(e.code == Q_INVALID || e.code == Q_TOO_BIG, "a refusal has one of the promised codes");
            break;
        }
        if (!end) {
            check(&record);
            read_again(&record);
        }
    }
    records_free(records);
    fclose(file);
}

static void seeds(struct seeds *s, struct buf *b)
{
    seeds_add_literal(s, "list",
                      "Package: zlib\nDescription: a\n library\n .\n  of it\n# a comment\nVersion:1.2\n\n"
                      " \t\nPackage: a\r\nEmpty:\nTab:\t x \t\n\n\nPackage: without an end");
    seeds_add_literal(s, "bad", "Package: a\n\n continues nothing\n");
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds};
