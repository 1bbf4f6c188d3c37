/* Stanzas of a Debian package list (deb822(5)) as records.
 *
 * A stanza is a run of lines; blank lines (or lines of white space) stand between stanzas. A line that begins
 * with a space or tab continues the field before it; one that begins with # is a comment, and belongs to no
 * field. Everything else is "Name: value". The last line may lack its line end.
 *
 * The key is "name/version/architecture". A repeated key gets the suffix "#2", "#3" and so on, so the same
 * input always gives the same keys. Fields that have no column go into the column `rest`, a JSON object. */
#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <string.h>

#include "base/text.h"
#include "cli/import/records/records.h"
#include "cli/import/records/seen.h"
#include "clients/c/memory.h"

enum { FIELDS_MAX = 1000, KEY_MAX = 8192 };

enum { KEY, NAME, ARCHITECTURE = 3, INSTALLED_SIZE = 7, REST = 9, COLUMNS };
static const char *const names[COLUMNS] = {"key",         "name",     "version",    "architecture",
                                           "section",     "priority", "maintainer", "installed_size",
                                           "description", "rest"};
/* The stanza field that fills each column, or "" if there is none. */
static const char *const sources[COLUMNS] = {
    "",         "Package",    "Version",        "Architecture", "Section",
    "Priority", "Maintainer", "Installed-Size", "Description",  ""};
static const char schema[] =
    "key TEXT PRIMARY KEY, name TEXT, version TEXT, architecture TEXT, section TEXT, priority TEXT, "
    "maintainer TEXT, installed_size INTEGER, description TEXT, rest TEXT) WITHOUT ROWID";

/* One "Name: value" field, given as offsets and lengths in the text of its stanza. */
struct field {
    size_t name, name_len;
    /* The offset and length of the field's value, without surrounding white space. Continuation lines within
     * it are unchanged. */
    size_t value, value_len;
};

struct deb822 {
    /* This member must be first, because its pointer is cast to this struct. records.place.line is the next
     * line to read. */
    struct records records;
    char *line;
    size_t line_cap;
    uint64_t first_line;
    struct buf bytes; /* The text of the current stanza (one package's entry); each line ends in "\n". */
    struct field fields[FIELDS_MAX];
    unsigned field_count;
    struct seen seen;
    struct buf key;
    char *rest;
    struct insert_value values[COLUMNS];
};

static void deb822_free(struct records *r)
{
    struct deb822 *d = (struct deb822 *)r;

    free(d->line);
    free(d->rest);
    buf_close(&d->bytes);
    buf_close(&d->key);
    seen_close(&d->seen);
    free(d);
}

/* ---- lines ---- */

/* Field names are printable ASCII without colon (Debian Policy, section 5.1). */
static size_t name_length(const char *line, size_t n)
{
    size_t i = 0;
    while (i < n && line[i] > ' ' && line[i] < 0x7f && line[i] != ':') {
        i++;
    }
    return i < n && line[i] == ':' && i > 0 && line[0] != '-' ? i : 0;
}

static int take_line(struct deb822 *d, size_t n, uint64_t number, struct error *e)
{
    const char *line = d->line;
    size_t at = d->bytes.len, name = name_length(line, n);
    bool continues = line[0] == ' ' || line[0] == '\t';

    if (line[0] == '#') {
        return 0;
    }
    if ((continues && d->field_count == 0) || (!continues && name == 0)) {
        return error_set(e, Q_INVALID,
                         "line %" PRIu64 " is neither \"Name: value\" nor a continuation of a field", number);
    }
    if (!continues && d->field_count == FIELDS_MAX) {
        return error_set(e, Q_TOO_BIG, "the stanza that begins in line %" PRIu64 " has more than %d fields",
                         d->first_line, FIELDS_MAX);
    }
    while (n > 0 && (line[n - 1] == '\n' || line[n - 1] == '\r')) {
        n--;
    }
    buf_put_bytes(&d->bytes, line, n);
    buf_put_u8(&d->bytes, '\n'); /* NOLINT(clang-analyzer-unix.Malloc): D owns the line */
    if (d->bytes.failed != Q_OK) {
        char what[64];
        snprintf(what, sizeof what, "the stanza that begins in line %" PRIu64, d->first_line);
        return buf_check(&d->bytes, what, e);
    }
    if (!continues) {
        d->fields[d->field_count++] = (struct field){.name = at, .name_len = name, .value = at + name + 1};
    }
    struct field *f = &d->fields[d->field_count - 1];
    f->value_len = d->bytes.len - f->value;
    return 0;
}

static bool is_space(char c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

/* Trims the white space around the value of F. Call it after all lines of the value are read. */
static void trim(const char *p, struct field *f)
{
    while (f->value_len > 0 && is_space(p[f->value])) {
        f->value++;
        f->value_len--;
    }
    while (f->value_len > 0 && is_space(p[f->value + f->value_len - 1])) {
        f->value_len--;
    }
}

/* Reads the next stanza (one package's entry); d->field_count is 0 at the end of the input. RET_BYTES gets
 * the number of bytes consumed, including blank lines. */
static int read_stanza(struct deb822 *d, size_t *ret_bytes, struct error *e)
{
    struct records *r = &d->records;
    ssize_t n;
    int rv = 0;

    buf_clear(&d->bytes);
    d->field_count = 0;
    d->first_line = 0;
    *ret_bytes = 0;
    while (rv == 0 && (n = getline(&d->line, &d->line_cap, r->from)) > 0) {
        bool blank = strspn(d->line, " \t\r\n") == (size_t)n;

        *ret_bytes += (size_t)n;
        r->place.line++;
        if (blank && d->field_count > 0) {
            break;
        }
        if (!blank) {
            d->first_line = d->first_line != 0 ? d->first_line : r->place.line - 1;
            rv = take_line(d, (size_t)n, r->place.line - 1, e);
        }
    }
    if (rv == 0 && n < 0 && !feof(r->from)) {
        return records_read_error(r->place.line - 1, e);
    }
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the reader keeps the line's buffer until it is closed */
    for (unsigned i = 0; i < d->field_count; i++) {
        trim((const char *)d->bytes.data, &d->fields[i]);
    }
    return rv;
}

/* ---- columns ---- */

/* Returns the first field called NAME, ignoring case, or NULL. */
static const struct field *records_deb822_find(const struct deb822 *d, const char *name)
{
    for (const struct field *f = d->fields; f < d->fields + d->field_count; f++) {
        if (text_is(cursor_of(d->bytes.data + f->name, f->name_len), name)) {
            return f;
        }
    }
    return NULL;
}

static struct insert_value text_of(const void *p, size_t n)
{
    return (struct insert_value){.type = INSERT_TEXT, .text = p, .len = n};
}

static int make_key(struct deb822 *d, struct error *e)
{
    struct buf *key = &d->key;

    if (d->values[NAME].len == 0) {
        return error_set(e, Q_INVALID, "the stanza that begins in line %" PRIu64 " has no Package",
                         d->first_line);
    }
    buf_clear(key);
    for (unsigned i = NAME; i <= ARCHITECTURE; i++) {
        buf_put_bytes(key, "/", i > NAME);
        buf_put_bytes(key, d->values[i].text, d->values[i].len);
    }
    size_t plain = key->len;
    for (unsigned again = 2; key->failed == Q_OK && !seen_add(&d->seen, key->data, key->len); again++) {
        key->len = plain;
        buf_printf(key, "#%u", again);
    }
    d->values[KEY] = text_of(key->data, key->len);
    return buf_check(key, "a key", e);
}

static bool has_column(const char *name, size_t n)
{
    for (unsigned i = 0; i < COLUMNS; i++) {
        if (text_is(cursor_of(name, n), sources[i])) {
            return true;
        }
    }
    return false;
}

/* Builds the JSON object for the column `rest`. A value that is not UTF-8 becomes null. */
static void make_rest(struct deb822 *d)
{
    const char *p = (const char *)d->bytes.data;
    json_t *rest = json_object();

    for (const struct field *f = d->fields; f < d->fields + d->field_count; f++) {
        if (!has_column(p + f->name, f->name_len)) {
            json_t *value = json_stringn(p + f->value, f->value_len);
            json_object_setn_new(rest, p + f->name, f->name_len, value != NULL ? value : json_null());
        }
    }
    free(d->rest);
    d->rest = memory_or_end(json_dumps(rest, JSON_COMPACT));
    json_decref(rest);
    d->values[REST] = text_of(d->rest, strlen(d->rest));
}

static void set_values(struct deb822 *d)
{
    struct insert_value *size = &d->values[INSTALLED_SIZE];
    char *end;

    for (unsigned i = 0; i < COLUMNS; i++) {
        const struct field *f = records_deb822_find(d, sources[i]);
        d->values[i] = f != NULL ? text_of(d->bytes.data + f->value, f->value_len) : (struct insert_value){0};
    }
    if (size->len > 0) {
        errno = 0;
        size->integer = strtoll(size->text, &end, 10);
        size->type = errno == 0 && end == size->text + size->len ? INSERT_INTEGER : INSERT_TEXT;
    }
}

static int deb822_next(struct records *r, struct record *ret_record, bool *ret_end, struct error *e)
{
    struct deb822 *d = (struct deb822 *)r;
    size_t bytes;
    int rv = read_stanza(d, &bytes, e);

    *ret_end = rv == 0 && d->field_count == 0;
    if (rv != 0 || *ret_end) {
        return rv; /* NOLINT(clang-analyzer-unix.Malloc): the reader keeps the line's buffer */
    }
    set_values(d);
    make_rest(d);
    *ret_record = r->columns;
    ret_record->line = d->first_line;
    ret_record->bytes = bytes;
    ret_record->text = (const char *)d->bytes.data;
    ret_record->text_len = d->bytes.len;
    ret_record->values = d->values;
    return make_key(d, e);
}

struct records *records_deb822_new(FILE *from)
{
    struct deb822 *d = memory_or_end(calloc(1, sizeof *d));

    d->records = (struct records){.from = from,
                                  .place = {.line = 1},
                                  .columns = {.count = COLUMNS, .names = names},
                                  .key = names[KEY],
                                  .schema = schema,
                                  .next = deb822_next,
                                  .free = deb822_free};
    buf_init(&d->bytes, RECORD_MAX_BYTES);
    buf_init(&d->key, KEY_MAX);
    return &d->records;
}
