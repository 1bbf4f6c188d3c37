#include "cli/common/text_reader.h"

#include <errno.h>
#include <fcntl.h>
#include <iconv.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "base/utf8.h"
#include "clients/c/memory.h"
#include "env/temporary_file.h"

enum { PART_BYTES = 64 * 1024, CHARACTER_MAX = 4 };

struct text_decoder {
    const char *name;
    const char *encoding; /* NULL for UTF-8, which needs no conversion */
    iconv_t iconv;
    int fd;
    bool is_regular, is_binary, ended;
    bool allows_controls; /* true if the user has said that the file is UTF-8 */
    size_t mark;
    uint64_t line_feeds, returns; /* the numbers of LF and CR in the text so far */
    struct cursor raw;            /* the part of IN that is not decoded yet */
    struct cursor text;           /* decoded text that is not returned yet */
    struct error pending;         /* the error that follows this text, if its code is not 0 */
    bool failed;                  /* true once the stream has returned that error */
    uint8_t in[PART_BYTES], out[PART_BYTES];
};

static const struct {
    const char *bytes, *encoding;
    size_t len;
} marks[] = {{"\xef\xbb\xbf", NULL, 3},
             {"\xff\xfe\0\0", "UTF-32LE", 4},
             {"\0\0\xfe\xff", "UTF-32BE", 4},
             {"\xff\xfe", "UTF-16LE", 2},
             {"\xfe\xff", "UTF-16BE", 2}};

static int refill(struct text_decoder *d, struct error *e)
{
    size_t left = cursor_left(&d->raw);
    ssize_t got;

    memmove(d->in, d->raw.p, left);
    do {
        got = read(d->fd, d->in + left, sizeof d->in - left);
    } while (got < 0 && errno == EINTR);
    d->raw = cursor_of(d->in, left + (got > 0 ? (size_t)got : 0));
    d->ended = got == 0;
    return got < 0 ? error_errno(e, errno, "%s", d->name) : 0;
}

/* Returns the length of the longest prefix of TEXT that is whole characters of UTF-8. */
static size_t valid_length(struct cursor text)
{
    size_t n = cursor_left(&text), at = n - (n > 0);

    while (at > 0 && n - at < CHARACTER_MAX && (text.p[at] & 0xc0) == 0x80) {
        at--;
    }
    at = utf8_valid(text.p, at) ? at : 0;
    for (size_t width = 1; width <= CHARACTER_MAX && at + width <= n; width++) {
        if (utf8_valid(text.p + at, width)) {
            at += width;
            width = 0;
        }
    }
    return at;
}

/* Moves as much as possible from d->raw to d->text. Returns false if an invalid character follows. */
static bool convert(struct text_decoder *d)
{
    if (d->encoding == NULL) {
        d->text = cursor_of(d->raw.p, d->is_binary ? cursor_left(&d->raw) : valid_length(d->raw));
        d->raw.p = d->text.end;
        return cursor_left(&d->raw) < (d->ended ? 1 : CHARACTER_MAX);
    }
    char *in = (char *)d->in + (d->raw.p - d->in), *out = (char *)d->out;
    size_t left = cursor_left(&d->raw), space = sizeof d->out;
    /* At the end, iconv() returns a letter that it has held back for a combining accent. */
    bool stopped = iconv(d->iconv, d->ended && left == 0 ? NULL : &in, &left, &out, &space) == (size_t)-1;

    d->raw.p = (uint8_t *)in;
    d->text = cursor_of(d->out, sizeof d->out - space);
    return !stopped || errno == E2BIG || (errno == EINVAL && !d->ended);
}

static uint64_t count_bytes(struct cursor text, int byte)
{
    uint64_t count = 0;

    for (; (text.p = memchr(text.p, byte, cursor_left(&text))) != NULL; text.p++) {
        count++;
    }
    return count;
}

/* Ends d->text before the N bytes at PART, and returns whether it has them. */
static bool cut_at(struct text_decoder *d, const char *part, size_t n)
{
    const uint8_t *at = memchr(d->text.p, part[0], cursor_left(&d->text));

    at = at != NULL ? memmem(at, (size_t)(d->text.end - at), part, n) : NULL;
    d->text.end = at != NULL ? at : d->text.end;
    return at != NULL;
}

/* Decodes the bytes that have been read. UTF-16 without a mark and ISO-2022 can pass for UTF-8, so their
 * control characters are errors. */
static void decode_part(struct text_decoder *d)
{
    bool is_valid = convert(d);
    bool has_escape = !d->allows_controls && cut_at(d, "\x1b$", 2);
    bool has_nul = !d->allows_controls && cut_at(d, "", 1);

    d->line_feeds += count_bytes(d->text, '\n');
    d->returns += count_bytes(d->text, '\r');
    uint64_t line = 1 + (d->line_feeds > 0 ? d->line_feeds : d->returns);
    if (has_nul || has_escape) {
        error_set(&d->pending, Q_INVALID,
                  "%s: line %" PRIu64
                  " has %s: give the file's encoding, such as --encoding %s, or keep such "
                  "bytes with --encoding utf-8",
                  d->name, line, has_nul ? "a NUL byte" : "an escape sequence",
                  has_nul ? "utf-16le" : "iso-2022-jp");
    } else if (!is_valid) {
        error_set(&d->pending, Q_INVALID, "%s: line %" PRIu64 " is not %s (byte 0x%02X): %s", d->name, line,
                  d->encoding != NULL ? d->encoding : "UTF-8", d->raw.p[0],
                  d->mark > 0 ? "correct the line; --encoding does not override a byte order mark"
                              : "give the encoding that the file was saved in, such as --encoding "
                                "windows-1252 for Western Windows (iconv --list shows all names)");
    }
}

/* Fills d->text, which stays empty at the end of the file. */
static int decode(struct text_decoder *d, struct error *e)
{
    while (cursor_left(&d->text) == 0) {
        if (d->pending.code != Q_OK) {
            d->failed = true;
            return error_copy(e, &d->pending);
        }
        decode_part(d);
        if (cursor_left(&d->text) == 0 && d->pending.code == Q_OK) {
            if (d->ended) {
                break;
            }
            (void)refill(d, &d->pending);
        }
    }
    return 0;
}

static ssize_t read_stream(void *cookie, char *to, size_t n)
{
    struct text_decoder *d = cookie;
    struct error kept;

    if (decode(d, &kept) != 0) {
        errno = EILSEQ;
        return -1;
    }
    n = cursor_left(&d->text) < n ? cursor_left(&d->text) : n;
    memcpy(to, d->text.p, n);
    d->text.p += n;
    return (ssize_t)n;
}

/* Checks a regular file to its end, and sets r->from: to the file, or to a converted copy. */
static int start_regular(struct text_reader *r, struct error *e)
{
    struct text_decoder *d = r->decoder;
    bool copies = d->encoding != NULL;
    struct stat st;

    r->from = copies ? temporary_file() : fdopen(fcntl(d->fd, F_DUPFD_CLOEXEC, 0), "rb");
    for (size_t n = 1; r->from != NULL && !d->is_binary && n > 0 && !ferror(r->from); d->text.p += n) {
        TRY(decode(d, e));
        n = cursor_left(&d->text);
        fwrite(d->text.p, 1, copies ? n : 0, r->from);
    }
    if (r->from == NULL || ferror(r->from) || fseeko(r->from, copies ? 0 : (off_t)d->mark, SEEK_SET) != 0 ||
        fstat(fileno(r->from), &st) != 0) {
        return error_errno(e, errno, copies ? "converting %s in a temporary file" : "%s", d->name);
    }
    r->bytes = (uint64_t)st.st_size;
    return 0;
}

static int start_stream(struct text_reader *r, struct error *e)
{
    if (r->decoder->is_regular) {
        return start_regular(r, e);
    }
    r->from = memory_or_end(fopencookie(r->decoder, "r", (cookie_io_functions_t){.read = read_stream}));
    return 0;
}

int text_reader_start(struct text_reader *r, const char *encoding, struct error *e)
{
    struct text_decoder *d = r->decoder;

    if (encoding != NULL && text_is_one_of(cursor_of(encoding, strlen(encoding)), "utf-8 utf8")) {
        d->allows_controls = true;
        encoding = NULL;
    }
    for (unsigned i = 0; d->mark == 0 && i < sizeof marks / sizeof marks[0]; i++) {
        if (cursor_left(&d->raw) >= marks[i].len && memcmp(d->raw.p, marks[i].bytes, marks[i].len) == 0) {
            d->mark = marks[i].len;
            encoding = marks[i].encoding;
        }
    }
    d->raw.p += d->mark;
    r->marked = d->mark > 0;
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): as iconv_open(3) says */
    if (encoding != NULL && (d->iconv = iconv_open("UTF-8", encoding)) == (iconv_t)-1) {
        return error_set(e, Q_INVALID, "the encoding \"%s\" is not known (iconv --list shows all)", encoding);
    }
    d->encoding = encoding;
    return start_stream(r, e);
}

int text_reader_start_binary(struct text_reader *r, struct error *e)
{
    r->decoder->is_binary = r->decoder->allows_controls = true;
    return start_stream(r, e);
}

/* True if more bytes could show a byte order mark. A short line from a pipe must not wait for them. */
static bool may_be_mark(struct cursor head)
{
    return cursor_left(&head) == 0 ||
           (cursor_left(&head) < CHARACTER_MAX && (*head.p == 0 || *head.p >= 0xef));
}

int text_reader_open(const char *path, size_t least, struct text_reader *ret_reader, struct error *e)
{
    bool is_stdin = strcmp(path, "-") == 0;
    struct text_decoder *d = memory_or_end(calloc(1, sizeof *d));
    struct stat st;

    *ret_reader = (struct text_reader){.decoder = d};
    d->name = is_stdin ? "standard input" : path;
    d->raw = d->text = cursor_of(d->in, 0);
    d->fd = is_stdin ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0) : open(path, O_RDONLY | O_CLOEXEC);
    if (d->fd < 0 || fstat(d->fd, &st) != 0) {
        return error_errno(e, errno, "%s", d->name);
    }
    if (S_ISDIR(st.st_mode)) {
        return error_set(e, Q_INVALID, "%s is a directory", d->name);
    }
    d->is_regular = S_ISREG(st.st_mode) && lseek(d->fd, 0, SEEK_CUR) == 0;
    while (!d->ended && (cursor_left(&d->raw) < least || may_be_mark(d->raw))) {
        TRY(refill(d, e));
    }
    ret_reader->head = d->raw;
    return 0;
}

int text_reader_close(struct text_reader *r, int rv, struct error *e)
{
    struct text_decoder *d = r->decoder;

    if (r->from != NULL) {
        fclose(r->from);
    }
    if (d != NULL) {
        rv = d->failed ? error_copy(e, &d->pending) : rv;
        if (d->encoding != NULL) {
            iconv_close(d->iconv);
        }
        if (d->fd >= 0) {
            close(d->fd);
        }
    }
    free(d);
    *r = (struct text_reader){};
    return rv;
}
