#include "cli/records/records.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/utf8.h"
#include "cli/common/files.h"
#include "cli/common/input.h"
#include "cli/records/encodings.h"
#include "cli/records/quoting.h"

enum { SAMPLE_BYTES = 32 * 1024, CONTEXT_BYTES = 12, PROGRESS_ROWS = 4096 };

const struct insert_value *record_former_value(const struct record *record, unsigned i)
{
    const struct insert_value *now = &record->values[i];
    const struct insert_value *then = record->former != NULL ? &record->former->values[i] : now;

    return then != now && now->type == INSERT_TEXT &&
                   (then->len != now->len || memcmp(then->text, now->text, now->len) != 0)
               ? then
               : NULL;
}

void records_free(struct records *r)
{
    if (r == NULL) {
        return;
    }
    if (r->owns_from) {
        fclose(r->from);
    }
    r->free(r);
}

int records_next(struct records *r, struct record *ret_record, bool *ret_end, struct error *e)
{
    r->before = r->place;
    r->before.at = ftello(r->from);
    return r->next(r, ret_record, ret_end, e);
}

static uint64_t last_line(FILE *from)
{
    uint64_t line = 1;
    int error = errno;

    for (int c = fseeko(from, 0, SEEK_SET); c != EOF; c = getc_unlocked(from)) {
        line += c == '\n';
    }
    errno = error;
    return line;
}

int records_keep(struct records *r, struct error *e)
{
    if (ftello(r->from) >= 0) {
        return 0;
    }
    FILE *kept = files_temporary();
    if (kept == NULL) {
        return error_errno(e, errno, "creating a temporary file for the input");
    }
    if (!input_copy(r->from, kept, NULL) || fseeko(kept, 0, SEEK_SET) != 0) {
        int rv = ferror(r->from) ? records_read_error(last_line(kept), e)
                                 : error_errno(e, errno, "writing the input to a temporary file");
        fclose(kept);
        return rv;
    }
    r->from = kept;
    r->owns_from = true;
    return 0;
}

int records_return(struct records *r, const struct records_place *place, struct error *e)
{
    if (fseeko(r->from, place->at, SEEK_SET) != 0) {
        return error_errno(e, errno, "reading the input again");
    }
    r->place = *place;
    return 0;
}

void records_show_progress(const struct records *r, struct progress *progress, uint64_t rows)
{
    struct stat st;

    if (rows % PROGRESS_ROWS == 0 && fstat(fileno(r->from), &st) == 0) {
        progress_step(progress, rows, (uint64_t)ftello(r->from), (uint64_t)st.st_size);
    }
}

static bool is_of_word(char c)
{
    return (unsigned char)c >= '@';
}

/* Appends up to SAMPLE_BYTES of the N bytes at P to SAMPLE, the text from which the file's encoding is
 * guessed. Drops a last word that this limit may have cut. */
static void add_sample(struct buf *sample, const char *p, size_t n)
{
    size_t len = n < SAMPLE_BYTES ? n : SAMPLE_BYTES;

    while (n >= SAMPLE_BYTES && len > 0 && is_of_word(p[len - 1])) {
        len--;
    }
    buf_put_bytes(sample, p, len);
    buf_put_u8(sample, '\n');
}

/* Writes to TO which encodings may fit a file that is not UTF-8. TEXT begins with a word of WORD_LEN bytes
 * that is invalid in UTF-8. The guess uses TEXT and, if the file is seekable, bytes from its start and its
 * read position. */
static void advise(struct records *r, const char *text, size_t n, size_t word_len,
                   char to[ENCODINGS_ADVICE_MAX])
{
    char part[SAMPLE_BYTES];
    const off_t places[] = {0, ftello(r->from)};
    struct buf sample;

    buf_init(&sample, 3 * (sizeof part + 1));
    for (unsigned i = 0; i < 2; i++) {
        ssize_t got =
            i == 0 || places[i] > SAMPLE_BYTES ? pread(fileno(r->from), part, sizeof part, places[i]) : 0;
        add_sample(&sample, part, got > 0 ? (size_t)got : 0);
    }
    bool has_zero = sample.len > 0 && memchr(sample.data, 0, sample.len) != NULL;
    if (places[1] > SAMPLE_BYTES || sample.len <= 2) {
        add_sample(&sample, text, n);
    }
    if (has_zero) {
        snprintf(to, ENCODINGS_ADVICE_MAX,
                 "the file has zero bytes: it is no text, or needs --encoding utf-16le");
    } else {
        encodings_advise((const char *)sample.data, sample.len, text, word_len, to);
    }
    buf_close(&sample);
}

int records_check_text(struct records *r, const char *text, size_t n, uint64_t line, struct error *e)
{
    char shown[QUOTING_EXCERPT_MAX], advice[ENCODINGS_ADVICE_MAX] = "";
    size_t bad = 0, begin, end;

    if (utf8_valid(text, n)) {
        return 0;
    }
    for (size_t width; (width = quoting_character(text + bad, n - bad)) > 0; bad += width) {
        line += text[bad] == '\n';
    }
    for (begin = bad; begin > 0 && is_of_word(text[begin - 1]) &&
                      (bad - begin < CONTEXT_BYTES || (text[begin - 1] & 0x80) != 0);
         begin--) {
    }
    for (end = bad; end < n && is_of_word(text[end]); end++) {
    }
    if (!r->has_advised) {
        advise(r, text + begin, n - begin, end - begin, advice);
        r->has_advised = true;
    }
    return error_set(e, Q_INVALID, "line %" PRIu64 " is not UTF-8: byte 0x%02X in \"%s\"%s%s", line,
                     (unsigned char)text[bad], quoting_excerpt(text + begin, end - begin, shown),
                     advice[0] != 0 ? "; " : "", advice);
}

int records_read_error(uint64_t line, struct error *e)
{
    if (errno == EILSEQ || errno == EINVAL) {
        return error_set(e, Q_INVALID,
                         "a character in or behind line %" PRIu64
                         " does not belong to the encoding: without --encoding, import "
                         "names those that fit",
                         line);
    }
    return error_errno(e, errno, "reading the input behind line %" PRIu64, line);
}
