/* encoding: a file of any encoding on its way to the formats that are imported,
 * cli/import/records/text_input.h. */
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/utf8.h"
#include "cli/import/records/text_input.h"
#include "tests/fuzz/target.h"

enum { GROWS_MOST = 4 }; /* a byte of any encoding here is at most so many of UTF-8 */

/* NULL: UTF-8, or what a byte order mark says. */
static const char *const encodings[] = {NULL,       "UTF-8",     "windows-1252", "UTF-16",
                                        "UTF-16BE", "SHIFT_JIS", "UTF-7"};
enum { ENCODINGS = sizeof encodings / sizeof encodings[0] };

static bool is_marked(const uint8_t *p, size_t n)
{
    return n >= 3 && memcmp(p, "\xef\xbb\xbf", 3) == 0;
}

static void read_all(struct text_input *input, const uint8_t *p, size_t n)
{
    size_t max = n * GROWS_MOST + 1, got;
    uint8_t *text = malloc(max);

    FUZZ_CHECK(text != NULL, "there is memory");
    got = fread(text, 1, max, input->text.from);
    bool failed = ferror(input->text.from) != 0;
    FUZZ_CHECK(got < max, "a text grows by no more than its encoding allows");
    FUZZ_CHECK(input->suggested == FORMAT_SQLITE || utf8_valid(text, got), "what is read is UTF-8");
    if (is_marked(p, n)) {
        FUZZ_CHECK(!failed && got == n - 3 && memcmp(text, p + 3, got) == 0,
                   "a mark is left out, and nothing else");
    }
    free(text);
}

static void run(const uint8_t *p, size_t n)
{
    const char *encoding = encodings[n > 0 ? *p % ENCODINGS : 0];
    struct text_input input;
    struct error e;
    char path[40];
    int fd = memfd_create("input", MFD_CLOEXEC);

    FUZZ_CHECK(fd >= 0, "there is a file");
    p += n > 0;
    n -= n > 0;
    FUZZ_CHECK(write(fd, p, n) == (ssize_t)n, "it takes the input");
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    if (text_input_open(path, encoding, &input, &e) == 0) {
        read_all(&input, p, n);
    } else {
        FUZZ_CHECK(e.code == Q_INVALID, "a refusal says what the file is");
    }
    text_reader_close(&input.text, 0, &e);
    close(fd);
}

static void seeds(struct seeds *s, struct buf *b)
{
    seeds_add_literal(s, "utf16",
                      "\0\xff\xfe"
                      "a\0,\0\xe4\0\n\0\x3d\xd8\x00\xde\n");
    seeds_add_literal(s, "unmarked", "\0a\0,\0b\0\n\0001\0,\0002\0\n");
    seeds_add_literal(s, "marked", "\2\xef\xbb\xbfZo\xc3\xab\n");
    seeds_add_literal(s, "sqlite", "\3SQLite format 3\0\x10\0\1\1");
    seeds_add_literal(s, "latin", "\2Zo\xeb;\x80\n");
    seeds_add_literal(s, "japanese", "\5\x93\xfa\x96\x7b\n");
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds};
