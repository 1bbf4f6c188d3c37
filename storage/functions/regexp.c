/* TEXT REGEXP PATTERN, as Python's re.search(), by PCRE2.
 *
 * PCRE2's own limits count differently in each release, so they are off. It calls back before each item of
 * the pattern, and the work is counted there. In what is replicated its optimizations are off, too: then the
 * calls depend only on pattern and text (docs/internals/decisions/0023-application-functions.md). */
#include "storage/functions/functions.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>
#include <stdlib.h>

#include "base/object.h"
#include "base/utf8.h"
#include "storage/functions/regexp_dialect.h"
#include "storage/functions/text_pattern.h"
#include "storage/sql/authorizer.h"
#include "storage/sqlite/budget.h"

/* A step takes about as long as an instruction of SQLite. */
enum {
    STEPS_MAX = 100000000,
    REPORT_STEPS = 65536,
    BYTES_OF_STEP = 8,       /* that an item scans or compares */
    CLASS_BYTES_OF_SCAN = 4, /* so many bytes of a class make a scan take as long again */
    GROUPS_OF_STEP = 8,      /* whose places are copied */
    DEPTH_MAX = 500000,      /* steps but those of scans, with a repeated group: each may keep 300 bytes */
    STEPS_OF_COMPILED_BYTE = 4,
};

/* What a callout returns to end the match. */
enum { TOO_COMPLEX = PCRE2_ERROR_MATCHLIMIT, STOPPED = PCRE2_ERROR_CALLOUT };

/* Characters that Unicode 14 to 16 agree on: whether they are letters or digits, and their other case. */
static const struct {
    uint32_t from, to;
} stable[] = {{0, 0x19a},       {0x19c, 0x263},   {0x265, 0x38f},     {0x391, 0x3af},
              {0x3b1, 0x1c88},  {0x1c90, 0x1fd2}, {0x1fd4, 0x1fe2},   {0x1fe4, 0xa7ca},
              {0xa7f2, 0xfb04}, {0xfb07, 0xffff}, {0x1f000, 0x1faff}, {0xe0000, 0xe01ef}};

struct regexp {
    pcre2_code *code;
    struct regexp_traits traits;
    bool replicated;
};

/* One match. */
struct work {
    const struct regexp_traits *traits;
    const struct authorizer *authorizer;
    size_t position; /* in the text, at the last callout */
    uint64_t steps, reported;
    uint64_t depth; /* since PCRE2 began at this place of the text */
};

static void regexp_free(void *regexp)
{
    struct regexp *r = regexp;

    if (r != NULL) {
        pcre2_code_free(r->code);
        free(r);
    }
}

static int compile(struct regexp *r, const struct buf *translated, struct error *e)
{
    const uint32_t literal = PCRE2_NO_AUTO_POSSESS | PCRE2_NO_DOTSTAR_ANCHOR | PCRE2_NO_START_OPTIMIZE;
    pcre2_compile_context *settings = pcre2_compile_context_create(NULL);
    int code = PCRE2_ERROR_HEAP_FAILED;
    size_t at;

    if (settings != NULL) {
        pcre2_set_newline(settings, PCRE2_NEWLINE_LF);
        pcre2_set_compile_extra_options(settings, PCRE2_EXTRA_ALLOW_SURROGATE_ESCAPES);
        r->code = pcre2_compile(translated->len > 0 ? translated->data : (PCRE2_SPTR) "", translated->len,
                                PCRE2_UTF | PCRE2_ALT_CIRCUMFLEX | PCRE2_AUTO_CALLOUT |
                                    (r->replicated ? literal : 0),
                                &code, &at, settings);
        pcre2_compile_context_free(settings);
    }
    if (r->code != NULL) {
        return 0;
    }
    if (code == PCRE2_ERROR_HEAP_FAILED) {
        return error_set(e, Q_NOMEM, "out of memory");
    }
    return error_set(e, Q_INVALID, "invalid regular expression: PCRE2 error %d", code);
}

/* NULL: the result is an error. */
static struct regexp *regexp_new(sqlite3_context *context, const char *pattern, size_t n, struct work *w)
{
    struct regexp *r = calloc(1, sizeof *r);
    struct buf translated = {.max = SIZE_MAX};
    struct error e = {.code = Q_NOMEM};

    if (r != NULL) {
        r->replicated = authorizer_replicates(w->authorizer);
    }
    if (r == NULL || regexp_dialect_translate(pattern, n, &translated, &r->traits, &e) ||
        compile(r, &translated, &e)) {
        function_error(context, &e);
        regexp_free(r);
        r = NULL;
    }
    w->steps += n + STEPS_OF_COMPILED_BYTE * translated.len;
    buf_close(&translated);
    return r;
}

/* False: the statement must end. */
static bool regexp_report(struct work *w)
{
    bool may_continue = budget_spend(w->steps - w->reported) && !authorizer_must_stop(w->authorizer);

    w->reported = w->steps;
    return may_continue;
}

/* The most bytes that the last item can have looked at; one that fails does not say how far it got. */
static uint64_t bytes_seen(const struct work *w, const pcre2_callout_block *b)
{
    uint64_t longest = 0, least = w->traits->least_max;

    for (size_t i = 1; w->traits->has_references && i < b->capture_top; i++) {
        const size_t *group = &b->offset_vector[2 * i];
        longest = group[1] > group[0] && group[1] - group[0] > longest ? group[1] - group[0] : longest;
    }
    uint64_t hidden = least + longest * (least + 1), left = b->subject_length - b->current_position;
    return (hidden < left ? hidden : left) + (uint64_t)llabs((long long)(b->current_position - w->position));
}

static int on_item(pcre2_callout_block *b, void *work)
{
    struct work *w = work;
    uint64_t item = 1 + w->traits->groups / GROUPS_OF_STEP;

    w->depth = ((b->callout_flags & PCRE2_CALLOUT_STARTMATCH) != 0 ? 0 : w->depth) + item;
    w->steps +=
        item + (1 + bytes_seen(w, b)) * (1 + w->traits->class_bytes / CLASS_BYTES_OF_SCAN) / BYTES_OF_STEP;
    w->position = b->current_position;
    if (w->steps > STEPS_MAX || (w->traits->repeats_group && w->depth > DEPTH_MAX)) {
        return TOO_COMPLEX;
    }
    return w->steps - w->reported < REPORT_STEPS || regexp_report(w) ? 0 : STOPPED;
}

/* A match can need more than 100 MB. It takes that from SQLite, where the limit of a write counts it. */
static void *allocate_for_match(size_t bytes, UNUSED void *ctx)
{
    return sqlite3_malloc64(bytes);
}

static void free_for_match(void *p, UNUSED void *ctx)
{
    sqlite3_free(p);
}

/* Returns the code of PCRE2. */
static int search(const struct regexp *r, const uint8_t *text, size_t n, struct work *w)
{
    pcre2_general_context *memory = pcre2_general_context_create(allocate_for_match, free_for_match, NULL);
    pcre2_match_data *data = memory != NULL ? pcre2_match_data_create(1, memory) : NULL;
    pcre2_match_context *settings = memory != NULL ? pcre2_match_context_create(memory) : NULL;
    int rc = PCRE2_ERROR_NOMEMORY;

    w->traits = &r->traits;
    if (data != NULL && settings != NULL) {
        pcre2_set_match_limit(settings, UINT32_MAX);
        pcre2_set_depth_limit(settings, UINT32_MAX);
        pcre2_set_heap_limit(settings, UINT32_MAX);
        pcre2_set_callout(settings, on_item, w);
        rc = pcre2_match(r->code, text, n, 0, PCRE2_NO_UTF_CHECK, data, settings);
    }
    pcre2_match_context_free(settings);
    pcre2_match_data_free(data);
    pcre2_general_context_free(memory);
    return regexp_report(w) ? rc : STOPPED;
}

static bool is_stable(uint32_t c, const struct authorizer *a)
{
    size_t i = 0;

    if (a->knows_unicode_17 && (c == 0x88f || c == 0xc5c || c == 0xcdc)) { /* letters since that version */
        return false;
    }
    while (i + 1 < sizeof stable / sizeof stable[0] && c > stable[i].to) {
        i++;
    }
    return c >= stable[i].from && c <= stable[i].to;
}

/* False: the result is an error. */
static bool check_stable(sqlite3_context *context, const uint8_t *text, size_t n)
{
    for (const uint8_t *end = text + n; text < end;) {
        uint32_t c = *text < 0x80 ? *text++ : text_next(&text);

        if (!is_stable(c, sqlite3_user_data(context))) {
            return function_fail(
                context,
                "REGEXP with \\w, \\d, \\b or (?i) is not allowed in writes and schemas for a "
                "text with U+%04X, because the Unicode tables of nodes may differ: name the "
                "characters, as in [A-Za-z]",
                c);
        }
    }
    return true;
}

static void regexp_answer(sqlite3_context *context, int rc)
{
    if (rc >= PCRE2_ERROR_NOMATCH) {
        sqlite3_result_int(context, rc != PCRE2_ERROR_NOMATCH);
    } else if (rc == STOPPED) {
        sqlite3_result_error_code(context, SQLITE_INTERRUPT);
    } else if (rc == PCRE2_ERROR_NOMEMORY) {
        sqlite3_result_error_nomem(context);
    } else {
        function_fail(context, "regular expression too complex for this text");
    }
}

/* regexp(PATTERN, TEXT) */
static void sql_regexp(sqlite3_context *context, int n, sqlite3_value **arguments)
{
    struct work w = {.authorizer = sqlite3_user_data(context)};
    struct regexp *r = sqlite3_get_auxdata(context, 0), *made = NULL;

    if (function_has_null(n, arguments)) {
        return;
    }
    const uint8_t *pattern = sqlite3_value_text(arguments[0]), *text = sqlite3_value_text(arguments[1]);
    size_t pattern_len = (size_t)sqlite3_value_bytes(arguments[0]),
           len = (size_t)sqlite3_value_bytes(arguments[1]);
    if (pattern == NULL || text == NULL) {
        sqlite3_result_error_nomem(context);
        return;
    }
    if ((r == NULL && !utf8_valid(pattern, pattern_len)) || !utf8_valid(text, len)) {
        function_fail(context, "REGEXP takes only text that is valid UTF-8");
        return;
    }
    if (r == NULL) {
        r = made = regexp_new(context, (const char *)pattern, pattern_len, &w);
    }
    w.steps += len / BYTES_OF_STEP;
    if (r != NULL && (!r->replicated || !r->traits.uses_unicode || check_stable(context, text, len))) {
        regexp_answer(context, search(r, text, len, &w));
    }
    if (made != NULL) { /* SQLite frees it if the pattern may be another next time */
        sqlite3_set_auxdata(context, 0, made, regexp_free);
    }
}

int regexp_attach(sqlite3 *db, const struct authorizer *a, struct error *e)
{
    const struct sql_function regexp = {"regexp", 2, sql_regexp, a, 0};

    return function_list_add(db, &regexp, 1, FUNCTION_PURE, e);
}
