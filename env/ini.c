#include "env/ini.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/blanks.h"
#include "base/buf.h"
#include "env/text_file.h"

static char *trim(char *text)
{
    size_t n;
    while (isspace((unsigned char)*text)) {
        text++;
    }
    n = strlen(text);
    while (n > 0 && isspace((unsigned char)text[n - 1])) {
        n--;
    }
    text[n] = 0;
    return text;
}

/* Cuts VALUE at the first of MARKS that follows a blank. Returns the comment with its mark, or "" if none. */
static const char *cut_comment(char *value, const char *marks)
{
    char *p = value;

    for (; *p != 0; p++) {
        if (strchr(marks, *p) != NULL && p > value && isspace((unsigned char)p[-1])) {
            p[-1] = 0;
            break;
        }
    }
    return p;
}

/* True if REST, the text after a quoted value, is empty or a comment. */
static bool is_end(const char *rest)
{
    const char *text = rest + strspn(rest, " \t\r");
    return *text == 0 || (text > rest && (*text == ';' || *text == '#'));
}

char *ini_value(char *value, const char **ret_comment)
{
    char *text = trim(value);
    char *end = *text == '"' || *text == '\'' ? strchr(text + 1, *text) : NULL;

    if (end != NULL && is_end(end + 1)) {
        *end = 0;
        *ret_comment = end + 1 + strspn(end + 1, " \t\r");
        return text + 1;
    }
    *ret_comment = cut_comment(value, ";#"); /* a comment may follow an empty value */
    return trim(value);
}

/* Removes the blanks around TEXT, and then one pair of quotes. */
static char *unwrap(char *text)
{
    size_t n;

    text += blanks_before(text, strlen(text));
    n = strlen(text);
    n -= blanks_after(text, n);
    text[n] = 0;
    if (n >= 2 && (*text == '"' || *text == '\'') && strchr(text + 1, *text) == text + n - 1) {
        text[n - 1] = 0;
        return text + 1;
    }
    return text;
}

struct reading {
    int (*pair)(void *ctx, const struct ini_pair *pair, struct error *e);
    void *ctx;
    const char *section;
};

static int read_line(char *line, unsigned number, struct reading *r, struct error *e)
{
    struct ini_pair pair = {.section = r->section, .line = number};
    char *separator, *plain;
    int rv;

    line = trim(line + blanks_before(line, strlen(line)));
    if (*line == 0 || *line == ';' || *line == '#') {
        return 0;
    }
    if (*line == '[' && strchr(line, ']') != NULL) {
        line[strcspn(line, "]")] = 0;
        r->section = trim(line + 1);
        return 0;
    }
    separator = line + strcspn(line, "=:");
    if (separator == line || *separator == 0) {
        return error_set(e, Q_INVALID, "neither a section, a comment nor name = value");
    }
    *separator = 0;
    size_t bytes = strlen(separator + 1) + 1;
    plain = malloc(2 * bytes);
    if (plain == NULL) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    memcpy(plain, separator + 1, bytes);
    cut_comment(plain, ";");
    pair.name = unwrap(line);
    pair.spaced = ini_value(separator + 1, &pair.comment);
    bool is_quoted = pair.spaced[-1] == '"' || pair.spaced[-1] == '\'';
    pair.value =
        is_quoted ? pair.spaced : unwrap(memcpy(plain + bytes, pair.spaced, strlen(pair.spaced) + 1));
    pair.plain = trim(plain);
    rv = r->pair(r->ctx, &pair, e);
    explicit_bzero(plain, 2 * bytes);
    free(plain);
    return rv;
}

static int read_lines(char *text, size_t n, struct reading *r, const char *path, struct error *e)
{
    const char *line_end = memchr(text, '\n', n) != NULL ? "\n" : "\r";
    unsigned number = 1;
    int rv = 0;

    for (char *line = text, *end = text + n; rv == 0 && line < end; number++) {
        size_t len = strcspn(line, line_end);
        char *next = line + len + 1;
        bool cut = line + len < end && line[len] == 0; /* true if the line contains a NUL */
        line[len] = 0;
        rv = cut ? error_set(e, Q_INVALID, "a byte that is 0") : read_line(line, number, r, e);
        if (rv != 0) {
            error_wrap(e, "%s, line %u", path, number);
        }
        line = next;
    }
    return rv;
}

int ini_parse(struct buf *text, const char *path,
              int (*pair)(void *ctx, const struct ini_pair *pair, struct error *e), void *ctx,
              struct error *e)
{
    struct reading reading = {pair, ctx, ""};
    size_t skip = 0;

    buf_put_u8(text, 0);
    TRY(buf_check(text, path, e));
    TRY(text_file_mark(text->data, text->len - 1, path, &skip, e));
    return read_lines((char *)text->data + skip, text->len - 1 - skip, &reading, path, e);
}

int ini_read(const char *path, int (*pair)(void *ctx, const struct ini_pair *pair, struct error *e),
             void *ctx, struct error *e)
{
    FILE *file = fopen(path, "re");
    struct buf b;
    int rv, failed;

    if (file == NULL) {
        return error_errno(e, errno, "configuration file %s", path);
    }
    buf_init(&b, INI_BYTES_MAX + 1);
    failed = text_file_rest(file, &b);
    fclose(file);
    rv = failed != 0 ? error_errno(e, failed, "configuration file %s", path)
                     : ini_parse(&b, path, pair, ctx, e);
    buf_wipe(&b); /* Wipe the buffer, because the file may contain a secret. */
    return rv;
}
