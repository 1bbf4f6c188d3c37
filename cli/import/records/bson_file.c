#include "cli/import/records/bson_file.h"

#include <bson/bson.h>
#include <errno.h>
#include <fcntl.h>
#include <float.h>
#include <inttypes.h>
#include <math.h>
#include <string.h>
#include <unistd.h>
#include <zlib.h>

#include "base/json.h"
#include "base/utf8.h"
#include "cli/common/json_text.h"
#include "cli/import/records/mongo.h"
#include "cli/import/records/records.h"
#include "clients/c/memory.h"

enum {
    LENGTH_BYTES = 4,
    DOCUMENT_LEAST = 5,
    /* The size limit of a BSON document: MongoDB's 16 MiB, plus 16 KiB that its server may add. */
    DOCUMENT_MOST = 16 * 1024 * 1024 + 16 * 1024,
    DEPTH_MAX = 200, /* MongoDB's nesting limit, with a margin */
};

static const uint32_t archive_magic = 0x8199e26d;

struct reader {
    FILE *plain;
    gzFile gzip; /* The zlib stream that reads the BSON file, or NULL if the file is not compressed. */
    bool keeps_wrappers, is_archive;
    struct buf document, text, wrapped;
    unsigned depth; /* nesting level of the current document or array; 1 is the outermost */
};

/* ---- converting a BSON document to JSON ---- */

static int put_document(struct reader *r, const uint8_t *p, uint32_t n, bool is_array, struct error *e);

/* Appends a JSON string. js_text() would escape < and &, so the text would differ from mongoexport's. */
static int put_string(struct reader *r, const char *p, size_t n, struct error *e)
{
    return json_text_put_string(&r->text, p, n) ? 0 : error_set(e, Q_INVALID, "a text is not UTF-8");
}

/* Appends REAL with the fewest digits that preserve it. libbson would write 0.1 as 0.10000000000000000555. */
static void put_real(struct buf *to, double real)
{
    char text[sizeof "-1.2345678901234567e-308"];

    for (int digits = DBL_DIG; digits <= DBL_DECIMAL_DIG; digits++) {
        snprintf(text, sizeof text, "%.*g", digits, real);
        if (strtod(text, NULL) == real) {
            break;
        }
    }
    buf_printf(to, "%s%s", text, strpbrk(text, ".e") == NULL ? ".0" : "");
}

/* Appends a BSON value without nested documents, such as an ObjectId, by way of libbson's Extended JSON. */
static int put_wrapped(struct reader *r, const bson_iter_t *at, struct error *e)
{
    const size_t before = strlen("{\"v\":");
    bson_t one;
    size_t n = 0;

    bson_init(&one);
    char *json = bson_append_iter(&one, "v", 1, at) ? bson_as_canonical_extended_json(&one, &n) : NULL;
    buf_clear(&r->wrapped);
    bool good = json != NULL && utf8_valid(json, n) && js_copy(&r->wrapped, json, n) != 0;
    bson_free(json);
    bson_destroy(&one);
    TRY(buf_check(&r->wrapped, "a value", e));
    if (!good || r->wrapped.len <= before) {
        return error_set(e, Q_INVALID, "a value of type 0x%02x is not valid", bson_iter_type(at));
    }
    const char *value = (const char *)r->wrapped.data + before;
    n = r->wrapped.len - before - 1;
    if (r->keeps_wrappers || (r->depth == 1 && (BSON_ITER_HOLDS_BINARY(at) || BSON_ITER_HOLDS_OID(at)))) {
        buf_put_bytes(&r->text, value, n);
    } else {
        mongo_put_plain(&r->text, value, n, MONGO_DATES);
    }
    return 0;
}

static int put_code_with_scope(struct reader *r, const bson_iter_t *at, struct error *e)
{
    const uint8_t *scope;
    uint32_t n, scope_len;
    const char *code = bson_iter_codewscope(at, &n, &scope_len, &scope);

    buf_put_text(&r->text, "{\"$code\":");
    int rv = put_string(r, code, n, e);
    buf_put_text(&r->text, ",\"$scope\":");
    if (rv == 0) {
        rv = put_document(r, scope, scope_len, false, e);
    }
    buf_put_u8(&r->text, '}');
    return rv;
}

static int put_value(struct reader *r, const bson_iter_t *at, struct error *e)
{
    const uint8_t *p;
    uint32_t n;

    if (BSON_ITER_HOLDS_DOCUMENT(at) || BSON_ITER_HOLDS_ARRAY(at)) {
        (BSON_ITER_HOLDS_ARRAY(at) ? bson_iter_array : bson_iter_document)(at, &n, &p);
        return put_document(r, p, n, BSON_ITER_HOLDS_ARRAY(at), e);
    }
    if (BSON_ITER_HOLDS_UTF8(at)) {
        const char *text = bson_iter_utf8(at, &n);
        return put_string(r, text, n, e);
    }
    if (BSON_ITER_HOLDS_INT(at)) {
        buf_printf(&r->text, "%" PRId64, bson_iter_as_int64(at));
        return 0;
    }
    /* A date stays in the form {"$date":...}, because json_fields.c needs that to format it both as this
     * release does and as release 0.2 did (mongo.h). */
    if (BSON_ITER_HOLDS_DATE_TIME(at) && !r->keeps_wrappers) {
        buf_printf(&r->text, "{\"$date\":%" PRId64 "}", bson_iter_date_time(at));
        return 0;
    }
    if (BSON_ITER_HOLDS_DOUBLE(at) && isfinite(bson_iter_double(at))) {
        put_real(&r->text, bson_iter_double(at));
        return 0;
    }
    return BSON_ITER_HOLDS_CODEWSCOPE(at) ? put_code_with_scope(r, at, e) : put_wrapped(r, at, e);
}

static int put_document(struct reader *r, const uint8_t *p, uint32_t n, bool is_array, struct error *e)
{
    bson_iter_t at;
    bson_t document;
    int rv = 0;

    if (!bson_init_static(&document, p, n) || !bson_iter_init(&at, &document)) {
        return error_set(e, Q_INVALID, "it does not end where its length says: the file is damaged");
    }
    if (++r->depth > DEPTH_MAX) {
        return error_set(e, Q_TOO_BIG, "it is nested more than %d levels deep", DEPTH_MAX);
    }
    buf_put_u8(&r->text, is_array ? '[' : '{');
    for (bool first = true; rv == 0 && bson_iter_next(&at); first = false) {
        buf_put_bytes(&r->text, ",", !first);
        if (!is_array) {
            rv = put_string(r, bson_iter_key(&at), strlen(bson_iter_key(&at)), e);
            buf_put_u8(&r->text, ':');
        }
        if (rv == 0) {
            rv = put_value(r, &at, e);
        }
    }
    buf_put_u8(&r->text, is_array ? ']' : '}');
    r->depth--;
    if (rv == 0 && at.err_off != 0) {
        return error_set(e, Q_INVALID, "a field has an unknown type or a wrong length: the file is damaged");
    }
    return rv;
}

/* ---- reading the BSON file ---- */

/* Appends the next N bytes of the file to r->document, or fewer if the file ends. */
static int read_bytes(struct reader *r, size_t n, struct error *e)
{
    uint8_t *to = memory_or_end(buf_reserve(&r->document, n));
    int code = Z_OK;

    if (r->gzip == NULL) {
        r->document.len += fread(to, 1, n, r->plain);
        return ferror(r->plain) ? error_errno(e, errno, "reading it") : 0;
    }
    r->document.len += gzfread(to, 1, n, r->gzip);
    gzerror(r->gzip, &code);
    if (code == Z_OK) {
        return 0;
    }
    if (code == Z_ERRNO) {
        return error_errno(e, errno, "reading it");
    }
    return error_set(e, Q_INVALID, "the compressed data is %s", code == Z_BUF_ERROR ? "cut off" : "damaged");
}

/* Converts the next BSON document to JSON in r->text, which is left empty at the end of the file. */
static int read_document(struct reader *r, struct error *e)
{
    buf_clear(&r->document);
    buf_clear(&r->text);
    r->depth = 0;
    TRY(read_bytes(r, LENGTH_BYTES, e));
    if (r->document.len == 0) {
        return 0;
    }
    uint32_t n = r->document.len == LENGTH_BYTES ? get_le32(r->document.data) : DOCUMENT_LEAST;
    r->is_archive = n == archive_magic;
    if (n < DOCUMENT_LEAST || n > DOCUMENT_MOST) {
        return error_set(e, Q_INVALID, "its length is %" PRIu32 " bytes: the file is damaged, or is not BSON",
                         n);
    }
    TRY(read_bytes(r, n - LENGTH_BYTES, e));
    if (r->document.len < n) {
        return error_set(e, Q_INVALID, "the file is cut off after %zu of its bytes", r->document.len);
    }
    TRY(put_document(r, r->document.data, n, false, e));
    return buf_check(&r->text, "its JSON", e);
}

/* True if the file begins with a BSON document, even one that is too large to import. */
static bool begins_with_document(struct reader *r)
{
    struct error e;
    int rv = read_document(r, &e);

    return rv == Q_TOO_BIG || (rv == 0 && r->text.len > 0);
}

static void reader_init(struct reader *r, FILE *from, bool keeps_wrappers)
{
    static const uint8_t gzip_magic[] = {0x1f, 0x8b, 0x08};

    *r = (struct reader){.plain = from,
                         .keeps_wrappers = keeps_wrappers,
                         .document = {.max = SIZE_MAX},
                         .text = {.max = RECORD_MAX_BYTES},
                         .wrapped = {.max = RECORD_MAX_BYTES}};
    rewind(from);
    /* Try BSON first: the length field of a document can look like the gzip magic. */
    bool is_gzip = !begins_with_document(r) && r->document.len >= sizeof gzip_magic &&
                   memcmp(r->document.data, gzip_magic, sizeof gzip_magic) == 0;
    rewind(from);
    if (is_gzip) {
        /* Seek the descriptor that zlib will read, because rewind() may not move its offset. */
        lseek(fileno(from), 0, SEEK_SET);
        r->gzip = memory_or_end(gzdopen(fcntl(fileno(from), F_DUPFD_CLOEXEC, 0), "rb"));
    }
}

static void reader_close(struct reader *r)
{
    if (r->gzip != NULL) {
        gzclose(r->gzip);
    }
    buf_close(&r->document);
    buf_close(&r->text);
    buf_close(&r->wrapped);
}

bool bson_file_is(FILE *from)
{
    struct reader r;

    reader_init(&r, from, true);
    bool is = begins_with_document(&r) || r.is_archive;
    reader_close(&r);
    return is;
}

int bson_file_to_json(FILE *from, bool keeps_wrappers, FILE *to, struct error *e)
{
    struct reader r;
    uint64_t number = 1;
    int rv;

    reader_init(&r, from, keeps_wrappers);
    fputc('[', to);
    while ((rv = read_document(&r, e)) == 0 && r.text.len > 0) {
        fputs(number++ > 1 ? ",\n" : "", to);
        fwrite(r.text.data, 1, r.text.len, to);
    }
    if (r.is_archive) {
        rv =
            error_set(e, Q_INVALID,
                      "it is an archive of mongodump: run mongodump without --archive and import the folder; "
                      "if the server is gone, first read the archive into another one with mongorestore");
    } else if (rv != 0) {
        error_wrap(e, "document %" PRIu64, number);
    } else if (fputs("]\n", to) == EOF || fflush(to) != 0 || ferror(to)) {
        rv = error_errno(e, errno, "writing a temporary file");
    }
    reader_close(&r);
    return rv;
}
