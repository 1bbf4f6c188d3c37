/* bson: files of mongodump, bson_file_to_json() of cli/import/records/bson_file.h. What it accepts becomes
 * JSON in UTF-8. */
#include <string.h>
#include <sys/mman.h>

#include "base/json.h"
#include "base/utf8.h"
#include "cli/import/records/bson_file.h"
#include "tests/fuzz/target.h"

static void run(const uint8_t *p, size_t n)
{
    struct buf copy = {.max = SIZE_MAX};
    char *text = NULL;
    size_t len = 0;
    FILE *from = fdopen(memfd_create("bson", MFD_CLOEXEC), "w+"), *to = open_memstream(&text, &len);
    struct error e;

    FUZZ_CHECK(from != NULL && to != NULL && (n == 0 || fwrite(p, 1, n, from) == n) && fflush(from) == 0,
               "there is a file");
    if (bson_file_to_json(from, n % 2 == 0, to, &e) == 0) {
        FUZZ_CHECK(utf8_valid(text, len) && js_copy(&copy, text, len) >= len - 1, "the documents are JSON");
        FUZZ_CHECK(len == strlen("[]\n") || bson_file_is(from), "and the file is recognized");
    } else {
        FUZZ_CHECK(e.code == Q_INVALID || e.code == Q_TOO_BIG, "a refusal has one of the promised codes");
    }
    fclose(from);
    fclose(to);
    free(text);
    buf_close(&copy);
}

static void seeds(struct seeds *s, struct buf *b)
{
#define VALUE(type, bytes)                                                                                   \
    {                                                                                                        \
        type, sizeof(bytes) - 1, bytes                                                                       \
    }
    static const struct {
        uint8_t type;
        size_t len;
        const char *bytes;
    } values[] = {
        VALUE(0x01, "\x9a\x99\x99\x99\x99\x99\xb9\x3f"),
        VALUE(0x01, "\0\0\0\0\0\0\xf0\x7f"),
        VALUE(0x02, "\3\0\0\0\"\0\0"),
        VALUE(0x03, "\10\0\0\0\12a\0\0"),
        VALUE(0x04, "\11\0\0\0\0100\0\1\0"),
        VALUE(0x05, "\1\0\0\0\0\xff"),
        VALUE(0x05, "\5\0\0\0\2\1\0\0\0\xff"),
        VALUE(0x05, "\20\0\0\0\0040123456789abcdef"),
        VALUE(0x06, ""),
        VALUE(0x07, "0123456789ab"),
        VALUE(0x09, "\1\0\0\0\0\0\0\0"),
        VALUE(0x0b, "a\0i\0"),
        VALUE(0x0c, "\2\0\0\0a\0000123456789ab"),
        VALUE(0x0d, "\2\0\0\0a\0"),
        VALUE(0x0e, "\2\0\0\0a\0"),
        VALUE(0x0f, "\17\0\0\0\2\0\0\0a\0\5\0\0\0\0"),
        VALUE(0x10, "\1\0\0\0"),
        VALUE(0x11, "\1\0\0\0\2\0\0\0"),
        VALUE(0x12, "\1\0\0\0\0\0\0\x80"),
        VALUE(0x13, "\x96\0\0\0\0\0\0\0\0\0\0\0\0\0\x3c\x30"),
        VALUE(0x7f, ""),
        VALUE(0xff, ""),
    };
#undef VALUE

    for (unsigned i = 0; i < sizeof values / sizeof values[0]; i++) {
        buf_put_u32(b, (uint32_t)values[i].len + 8);
        buf_put_u8(b, values[i].type);
        buf_put_bytes(b, "v", 2);
        buf_put_bytes(b, values[i].bytes, values[i].len);
        buf_put_u8(b, 0);
    }
    seeds_take(s, "types", b);
    seeds_add_literal(s, "gzip",
                      "\x1f\x8b\x08\x00\x00\x00\x00\x00\x02\x03\xe3\x60\x60\x60\xe0\x4a\x64\x60\x00\x00\xaf"
                      "\x85\x6f\x90\x08\x00\x00\x00");
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds};
