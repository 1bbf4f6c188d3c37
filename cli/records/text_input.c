#include "cli/records/text_input.h"

#include <errno.h>
#include <fcntl.h>
#include <iconv.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/text.h"
#include "cli/common/memory.h"
#include "cli/common/progress.h"
#include "cli/records/encodings.h"
#include "cli/records/quoting.h"

enum { HEAD_BYTES = 4096, PART_BYTES = 16 * 1024, MAGIC_MAX = 16 };

/* State of the stream for input that is not UTF-8 or not seekable. */
struct decoder {
    int fd; /* the descriptor of the input file, or -1 if none is open */
    bool converts, ended;
    iconv_t iconv;
    size_t in_at, in_len, out_at, out_len;
    char in[PART_BYTES], out[PART_BYTES * 4];
};

/* ---- formats ---- */

static const struct {
    const char *name;
    enum import_format format;
} names[] = {
    {"csv", FORMAT_CSV},        {"tsv", FORMAT_TSV},     {"tab", FORMAT_TSV},       {"json", FORMAT_JSON},
    {"jsonl", FORMAT_JSON},     {"ndjson", FORMAT_JSON}, {"sql", FORMAT_SQL},       {"sqlite", FORMAT_SQLITE},
    {"sqlite3", FORMAT_SQLITE}, {"db", FORMAT_SQLITE},   {"deb822", FORMAT_DEB822},
};

enum import_format import_format_of(const char *name)
{
    for (unsigned i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcasecmp(names[i].name, name) == 0) {
            return names[i].format;
        }
    }
    return FORMAT_UNKNOWN;
}

static enum import_format format_of_text(const char *text)
{
    size_t word = strcspn(text, " \t\r\n");

    if (*text == '{' || *text == '[') {
        return FORMAT_JSON;
    }
    if (strncmp(text, "/*", 2) == 0 ||
        (text[word] != 0 &&
         text_is_one_of(cursor_of(text, word), "create insert begin pragma drop replace --"))) {
        return FORMAT_SQL;
    }
    return strncmp(text, "Package:", 8) == 0 ? FORMAT_DEB822 : FORMAT_CSV;
}

/* Returns "HTML" or "XML" if TEXT begins like one, or NULL. Web applications export such files as .xls. */
static const char *markup_of(struct cursor text)
{
    static const struct {
        const char *start, *markup;
    } rows[] = {
        {"<!DOCTYPE html", "HTML"}, {"<html", "HTML"},  {"<head", "HTML"},  {"<body", "HTML"},
        {"<meta", "HTML"},          {"<style", "HTML"}, {"<table", "HTML"}, {"<div", "HTML"},
        {"MIME-Version:", "HTML"},  {"<?xml", "XML"},   {"<!", "XML"},      {"<Workbook", "XML"},
    };

    for (unsigned i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (text_begins(text, rows[i].start)) {
            return rows[i].markup;
        }
    }
    return NULL;
}

/* Guesses the file's format: from SQLite's magic, or else from the file extension, or else from the text at
 * the start of the file. */
static void suggest(const char *path, const char *head, size_t n, struct text_input *input)
{
    const char *dot = strrchr(path, '.');
    enum import_format named = dot != NULL ? import_format_of(dot + 1) : FORMAT_UNKNOWN;
    char text[HEAD_BYTES + 1];
    size_t len = 0;

    /* To guess the format, keep only the ASCII characters of the file's first bytes. Dropping zero bytes also
     * turns UTF-16 into ASCII. */
    for (size_t i = 0; i < n; i++) {
        if (head[i] != 0 && (unsigned char)head[i] < 0x80) {
            text[len++] = head[i];
        }
    }
    text[len] = 0;
    const char *start = text + strspn(text, " \t\r\n");
    input->markup = markup_of(cursor_of(start, strlen(start)));
    if (n >= 16 && memcmp(head, "SQLite format 3", 16) == 0) {
        input->suggested = FORMAT_SQLITE;
    } else if (named != FORMAT_UNKNOWN && named != FORMAT_SQLITE) {
        input->suggested = named;
    } else {
        input->suggested = format_of_text(start);
    }
}

static int refuse_binary(const char *path, const char *head, size_t n, struct error *e)
{
#define MAGIC(at, bytes) (at), sizeof(bytes) - 1, (bytes)
    static const struct {
        size_t at, len;
        /* MAGIC has the bytes that identify a binary file format, and TEXT describes the format to the user.
         * PROGRAM, such as "gunzip -c", converts such a file to text. */
        const char *magic, *text, *program;
    } rows[] = {
        {MAGIC(0, "\x1f\x8b"), "compressed", "gunzip -c"},
        {MAGIC(4, "1AY&SY"), "compressed", "bunzip2 -c"},
        {MAGIC(0, "\3757zXZ"), "compressed", "xz -dc"},
        {MAGIC(0, "\x28\xb5\x2f\xfd"), "compressed", "zstd -dc"},
        {MAGIC(5, "_id\0"), "BSON of MongoDB", "bsondump"},
        {MAGIC(0, "\x6d\xe2\x99\x81"), "an archive of mongodump: export each collection with mongoexport",
         NULL},
        {MAGIC(0, "PK\x03\x04"),
         "a spreadsheet or a ZIP archive: save the sheet as CSV, or unpack the archive", NULL},
        {MAGIC(0, "\xd0\xcf\x11\xe0"), "an Excel file: save the sheet as CSV", NULL},
        {MAGIC(0, "PAR1\x15"), "a Parquet file: export its rows as CSV or JSON", NULL},
        {MAGIC(0, "PGDMP"),
         "a dump that only PostgreSQL reads: export each table with psql -c \"\\copy TABLE TO "
         "'TABLE.csv' CSV HEADER\"",
         NULL},
        {MAGIC(0, "%PDF"), "a PDF file, which cannot be imported", NULL},
    };
#undef MAGIC
    char word[QUOTING_WORD_MAX];

    for (unsigned i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (n < rows[i].at + rows[i].len || memcmp(head + rows[i].at, rows[i].magic, rows[i].len) != 0) {
            continue;
        }
        if (rows[i].program == NULL) {
            return error_set(e, Q_INVALID, "%s is %s", path, rows[i].text);
        }
        return error_set(e, Q_INVALID, "%s is %s: %s %s | quorate import - --table TABLE", path, rows[i].text,
                         rows[i].program, strcmp(path, "-") != 0 ? quoting_for_shell(path, word) : "FILE");
    }
    return 0;
}

/* ---- encodings ---- */

/* Guesses a file's encoding from its first N bytes at P, and returns its name, or NULL for UTF-8. RET_MARK
 * gets the length of the byte-order mark. */
static const char *find_encoding(const unsigned char *p, size_t n, size_t *ret_mark)
{
    size_t even = 0, odd = 0;

    *ret_mark = 0;
    if (n >= 3 && memcmp(p, "\xef\xbb\xbf", 3) == 0) {
        *ret_mark = 3;
        return NULL;
    }
    if (n >= 4 && memcmp(p, "\xff\xfe\0\0", 4) == 0) {
        *ret_mark = 4;
        return "UTF-32LE";
    }
    if (n >= 2 && (memcmp(p, "\xff\xfe", 2) == 0 || memcmp(p, "\xfe\xff", 2) == 0)) {
        *ret_mark = 2;
        return p[0] == 0xff ? "UTF-16LE" : "UTF-16BE";
    }
    for (size_t i = 0; i + 1 < n; i += 2) {
        even += p[i] == 0;
        odd += p[i + 1] == 0;
    }
    /* Detect UTF-16 by its zero bytes. Text in any language has many ASCII line ends, separators and digits,
     * and each has a zero byte in UTF-16. */
    if (n >= 4 && odd > n / 8 && even == 0) {
        return "UTF-16LE";
    }
    if (n >= 4 && even > n / 8 && odd == 0) {
        return "UTF-16BE";
    }
    return NULL;
}

static ssize_t refill(struct decoder *d)
{
    ssize_t got;

    memmove(d->in, d->in + d->in_at, d->in_len - d->in_at);
    d->in_len -= d->in_at;
    d->in_at = 0;
    do {
        got = read(d->fd, d->in + d->in_len, sizeof d->in - d->in_len);
    } while (got < 0 && errno == EINTR);
    d->in_len += got > 0 ? (size_t)got : 0;
    d->ended = got == 0;
    return got;
}

static ssize_t convert(struct decoder *d)
{
    char *in = d->in + d->in_at, *out = d->out;
    size_t in_left = d->in_len - d->in_at, out_left = sizeof d->out;

    d->out_at = d->out_len = 0;
    if (iconv(d->iconv, &in, &in_left, &out, &out_left) == (size_t)-1 && errno == EILSEQ && out == d->out) {
        /* Fail on an invalid character only when all text before it has been returned to the reader. */
        return -1;
    }
    d->in_at = d->in_len - in_left;
    d->out_len = sizeof d->out - out_left;
    return (ssize_t)d->out_len;
}

static ssize_t decoder_read(void *cookie, char *to, size_t n)
{
    struct decoder *d = cookie;
    size_t part;

    if (!d->converts) {
        if (d->in_at == d->in_len && refill(d) < 0) {
            return -1;
        }
        part = d->in_len - d->in_at < n ? d->in_len - d->in_at : n;
        memcpy(to, d->in + d->in_at, part);
        d->in_at += part;
        return (ssize_t)part;
    }
    while (d->out_at == d->out_len) {
        ssize_t made = d->in_len > d->in_at ? convert(d) : 0;
        if (made < 0 || (made == 0 && !d->ended && refill(d) < 0)) {
            return -1;
        }
        if (made == 0 && d->ended) {
            errno = EILSEQ;
            /* Leftover bytes mean that the input ends inside a character. */
            return d->in_len == d->in_at ? 0 : -1;
        }
    }
    part = d->out_len - d->out_at < n ? d->out_len - d->out_at : n;
    memcpy(to, d->out + d->out_at, part);
    d->out_at += part;
    return (ssize_t)part;
}

static int decoder_close(void *cookie)
{
    struct decoder *d = cookie;

    if (d->converts) {
        iconv_close(d->iconv);
    }
    if (d->fd >= 0) {
        close(d->fd);
    }
    free(d);
    return 0;
}

/* ---- opening ---- */

/* Wraps the decoder D in a FILE, which begins with the bytes that D has already read. Frees D on failure. */
static int open_decoder(struct decoder *d, const char *encoding, FILE **ret_from, struct error *e)
{
    static const cookie_io_functions_t functions = {.read = decoder_read, .close = decoder_close};

    if (encoding != NULL) {
        d->iconv = iconv_open("UTF-8", encoding);
        d->converts = d->iconv != (iconv_t)-1; /* NOLINT(performance-no-int-to-ptr): as iconv_open(3) says */
        if (!d->converts) {
            decoder_close(d);
            return error_set(e, Q_INVALID, "the encoding \"%s\" is not known (iconv --list shows all)",
                             encoding);
        }
    }
    *ret_from = memory_or_end(fopencookie(d, "r", functions));
    return 0;
}

int text_input_open(const char *path, const char *encoding, struct text_input *ret_input, struct error *e)
{
    bool is_stdin = strcmp(path, "-") == 0;
    struct text_input input = {0};
    struct decoder *d = memory_or_end(calloc(1, sizeof *d));
    struct stat st;
    size_t mark;

    d->fd = is_stdin ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0) : open(path, O_RDONLY | O_CLOEXEC);
    int rv;

    if (d->fd < 0 || fstat(d->fd, &st) != 0) {
        rv = error_errno(e, errno, "%s", path);
    } else if (S_ISDIR(st.st_mode)) {
        rv = error_set(e, Q_INVALID, "%s is a directory", path);
    } else {
        rv = 0;
    }
    while (rv == 0 && d->in_len < MAGIC_MAX && !d->ended) {
        rv = refill(d) < 0 ? error_errno(e, errno, "%s", path) : 0;
    }
    if (rv == 0) {
        rv = refuse_binary(path, d->in, d->in_len, e);
    }
    if (rv != 0) {
        decoder_close(d);
        return rv;
    }
    size_t head = d->in_len < HEAD_BYTES ? d->in_len : HEAD_BYTES;
    const char *found = find_encoding((const unsigned char *)d->in, head, &mark);
    suggest(path, d->in, head, &input);
    input.marked = mark > 0;
    if (input.suggested == FORMAT_SQLITE) {
        found = encoding = NULL;
    }
    /* A byte-order mark overrides --encoding, because those bytes are never text. */
    if (mark > 0 || encoding == NULL) {
        encoding = found;
    } else if (text_is_one_of(cursor_of(encoding, strlen(encoding)), "utf-8 utf8")) {
        encoding = NULL;
    }
    if (encoding != NULL && found == NULL && encodings_is_mostly_utf8(d->in, d->in_len)) {
        progress_note("%s looks like UTF-8: read as %s, its letters become others (leave out --encoding)",
                      path, encoding);
    }
    input.bytes = encoding == NULL && S_ISREG(st.st_mode) ? (uint64_t)st.st_size : 0;
    if (encoding == NULL && !is_stdin && S_ISREG(st.st_mode)) {
        /* Skip the byte-order mark. lseek() cannot fail on a regular file. */
        lseek(d->fd, (off_t)mark, SEEK_SET);
        input.from = memory_or_end(fdopen(d->fd, "rb"));
        d->fd = -1;
        decoder_close(d);
    } else {
        d->in_at = mark;
        rv = open_decoder(d, encoding, &input.from, e);
    }
    if (rv == 0) {
        *ret_input = input;
    }
    return rv;
}

void text_input_close(struct text_input *input)
{
    if (input->from != NULL) {
        fclose(input->from);
        input->from = NULL;
    }
}
