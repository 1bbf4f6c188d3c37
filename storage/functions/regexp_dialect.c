#include "storage/functions/regexp_dialect.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/shorten.h"
#include "base/utf8.h"

enum {
    DEPTH_MAX = 50,
    GROUPS_MAX = 200,
    REPEAT_MAX = 65535,
    BEHIND_MAX = 255,        /* characters of a lookbehind */
    COMPILED_MAX = 60000,    /* bytes; PCRE2 has 65,535 */
    ITEM_BYTES = 8,          /* of a compiled item and its callout, besides the length of its text */
    CLASS_BYTES = 64,        /* of a compiled class, besides its items */
    VARIES = BEHIND_MAX + 1, /* as a width: not fixed, or too large */
};

/* Bits of the letters in FLAG_LETTERS. */
#define FLAG_LETTERS "imsxau"
enum { NO_CASE = 1, LINES = 2, DOT_ALL = 4, VERBOSE = 8, ASCII = 16, UNICODE = 32 };

#define WORD        "\\p{Xan}_"
#define ASCII_WORD  "0-9A-Z_a-z"
#define ABOVE_ASCII "\\x{80}-\\x{10ffff}"

/* As items of a class. PCRE2's own \w has changed between releases, and its \s is not Python's. */
static const struct {
    char letter;
    const char *unicode, *ascii;
} categories[] = {
    {'d', "\\p{Nd}", "0-9"},
    {'D', "\\P{Nd}", "\\x00-/:-\\x7f" ABOVE_ASCII},
    {'s', "\\p{Z}\\t-\\r\\x1c-\\x1f\\x85", " \\t-\\r"},
    {'S', "\\p{L}\\p{M}\\p{N}\\p{P}\\p{S}\\p{Cf}\\p{Co}\\p{Cn}\\x00-\\x08\\x0e-\\x1b\\x7f-\\x84\\x86-\\x9f",
     "\\x00-\\x08\\x0e-\\x1f!-\\x7f" ABOVE_ASCII},
    {'w', WORD, ASCII_WORD},
    {'W',
     "\\p{C}\\p{M}\\p{S}\\p{Z}\\p{Pd}\\p{Ps}\\p{Pe}\\p{Pi}\\p{Pf}\\p{Po}\\x{203f}\\x{2040}\\x{2054}\\x{fe33}"
     "\\x{fe34}\\x{fe4d}-\\x{fe4f}\\x{ff3f}",
     "\\x00-/:-@\\x5b-\\x5e`{-\\x7f" ABOVE_ASCII},
};

struct translation {
    const char *at, *end;
    const char *why; /* it has failed; NULL: not so far */
    struct buf *out;
    uint64_t compiled; /* bytes that PCRE2 makes of OUT, at most */
    unsigned flags, depth;
    struct regexp_traits traits;
    struct group {
        struct cursor name;
        bool is_closed;
    } group[GROUPS_MAX + 1];
};

static unsigned regexp_dialect_fail(struct translation *t, const char *why)
{
    t->why = t->why != NULL ? t->why : why;
    return 0;
}

static bool has_more(const struct translation *t)
{
    return t->why == NULL && t->at < t->end;
}

static bool regexp_dialect_take(struct translation *t, const char *text)
{
    bool is_there = strncmp(t->at, text, strlen(text)) == 0;

    t->at += is_there ? strlen(text) : 0;
    return is_there;
}

static bool is_in(char c, const char *set)
{
    return c != '\0' && strchr(set, c) != NULL;
}

static uint32_t take_character(struct translation *t)
{
    const uint8_t *at = (const uint8_t *)t->at;

    if (t->at == t->end) {
        return regexp_dialect_fail(t, "unexpected end");
    }
    uint32_t c = *at;
    if (c >= 0xf0) {
        c &= 0x07;
    } else if (c >= 0xe0) {
        c &= 0x0f;
    } else if (c >= 0x80) {
        c &= 0x1f;
    }
    while ((*++at & 0xc0) == 0x80) {
        c = c << 6 | (*at & 0x3fU);
    }
    t->at = (const char *)at;
    return c;
}

/* Up to DIGITS digits of BASE, which is at most 10. What is too large becomes REPEAT_MAX + 1. */
static unsigned take_number(struct translation *t, unsigned base, unsigned digits)
{
    unsigned number = 0;

    for (; digits > 0 && *t->at >= '0' && *t->at < '0' + (int)base; digits--) {
        number = number * base + (unsigned)(*t->at++ - '0');
        number = number > REPEAT_MAX ? REPEAT_MAX + 1 : number;
    }
    return number;
}

static void regexp_dialect_grow(struct translation *t, uint64_t bytes)
{
    t->compiled += bytes;
    if (t->compiled > COMPILED_MAX) {
        regexp_dialect_fail(t, "too large");
    }
}

__attribute__((format(printf, 2, 3))) static void put(struct translation *t, const char *format, ...)
{
    char text[200];
    va_list values;

    va_start(values, format);
    shorten_vprintf(text, sizeof text, format, values);
    va_end(values);
    buf_put_text(t->out, text);
    regexp_dialect_grow(t, ITEM_BYTES + strlen(text));
    for (const char *p = text; *p != '\0'; p++) {
        regexp_dialect_grow(t, *p == '[' ? CLASS_BYTES : 0);
    }
}

/* ---- characters and classes ---- */

/* Behind a backslash: the items of \d, \W and so on; NULL: it is none of them. */
static const char *take_category(struct translation *t)
{
    for (size_t i = 0; i < sizeof categories / sizeof categories[0]; i++) {
        if (*t->at == categories[i].letter) {
            t->traits.uses_unicode |= (t->flags & ASCII) == 0 && !is_in(*t->at, "sS");
            t->at++;
            return (t->flags & ASCII) != 0 ? categories[i].ascii : categories[i].unicode;
        }
    }
    return NULL;
}

/* Behind a backslash: the character that is meant. */
static uint32_t take_escaped(struct translation *t)
{
    static const char letters[] = "abfnrtv", controls[] = "\a\b\f\n\r\t\v";
    char c = *t->at;
    uint32_t code;

    if (is_in(c, "xuU")) {
        unsigned digits = 8;

        if (c == 'x') {
            digits = 2;
        } else if (c == 'u') {
            digits = 4;
        }

        if (!utf8_read_hex(t->at + 1, digits, &code) || code > 0x10ffff) {
            return regexp_dialect_fail(t, "bad escape");
        }
        t->at += 1 + digits;
        return code;
    }
    if (c >= '0' && c <= '7') {
        code = take_number(t, 8, 3);
        return code <= 0xff ? code : regexp_dialect_fail(t, "bad escape");
    }
    if (is_in(c, letters)) {
        t->at++;
        return (uint32_t)controls[strchr(letters, c) - letters];
    }
    bool is_reserved = is_in(c, "89") || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
    return is_reserved ? regexp_dialect_fail(t, "bad escape") : take_character(t);
}

/* A character, a range or a category. */
static void read_class_item(struct translation *t)
{
    enum { OTHER_CASES_MAX = 200 }; /* PCRE2 adds them to the class */
    bool escaped = regexp_dialect_take(t, "\\");
    const char *category = escaped ? take_category(t) : NULL;
    uint32_t from = 0;

    if (category == NULL) {
        from = escaped ? take_escaped(t) : take_character(t);
    }
    uint32_t to = from;

    if (t->at[0] == '-' && t->at[1] != ']' && regexp_dialect_take(t, "-")) {
        to = regexp_dialect_take(t, "\\") ? take_escaped(t) : take_character(t);
        if (category != NULL || to < from) {
            regexp_dialect_fail(t, "bad character range");
        }
    }
    if (category != NULL) {
        put(t, "%s", category);
    } else {
        put(t, to > from ? "\\x{%x}-\\x{%x}" : "\\x{%x}", from, to);
    }
    if ((t->flags & NO_CASE) != 0 && to > 0x7f) {
        regexp_dialect_grow(t, (uint64_t)ITEM_BYTES *
                                   (to - from < OTHER_CASES_MAX ? to - from + 1 : OTHER_CASES_MAX));
    }
}

static void note_class(struct translation *t, uint64_t bytes)
{
    t->traits.class_bytes = bytes > t->traits.class_bytes ? (unsigned)bytes : t->traits.class_bytes;
}

/* Behind [. */
static void read_class(struct translation *t)
{
    put(t, "%s", regexp_dialect_take(t, "^") ? "[^" : "[");
    uint64_t before = t->compiled;
    do {
        read_class_item(t);
    } while (t->why == NULL && !regexp_dialect_take(t, "]"));
    note_class(t, t->compiled - before);
    put(t, "]");
}

/* ---- groups. The functions that read a part of the pattern return its width in characters. ---- */

static unsigned read_alternatives(struct translation *t, unsigned most);

/* Before the character END. */
static struct cursor take_name(struct translation *t, const char *end)
{
    const char *from = t->at;

    while ((*t->at & 0x80) != 0 || is_in(*t->at, "0123456789_") ||
           ((*t->at | 0x20) >= 'a' && (*t->at | 0x20) <= 'z')) {
        t->at++;
    }
    struct cursor name = cursor_of(from, (size_t)(t->at - from));
    if (t->at == from || is_in(*from, "0123456789") || !regexp_dialect_take(t, end)) {
        regexp_dialect_fail(t, "bad group name");
    }
    return name;
}

/* 0: there is none. */
static unsigned find_group(const struct translation *t, struct cursor name)
{
    unsigned i = t->traits.groups;

    while (i > 0 && (cursor_left(&t->group[i].name) != cursor_left(&name) || cursor_left(&name) == 0 ||
                     memcmp(t->group[i].name.p, name.p, cursor_left(&name)) != 0)) {
        i--;
    }
    return i;
}

static unsigned refer_to(struct translation *t, unsigned group)
{
    t->traits.has_references = true;
    return group <= GROUPS_MAX && t->group[group].is_closed
               ? group
               : regexp_dialect_fail(t, "invalid group reference");
}

static unsigned put_reference(struct translation *t, unsigned group)
{
    put(t, "\\g{%u}", refer_to(t, group));
    return VARIES;
}

/* The rest of a group with at most MOST alternatives. */
static unsigned read_inside(struct translation *t, unsigned most)
{
    unsigned width =
        ++t->depth > DEPTH_MAX ? regexp_dialect_fail(t, "nested too deeply") : read_alternatives(t, most);

    t->depth--;
    put(t, ")");
    return regexp_dialect_take(t, ")") ? width : regexp_dialect_fail(t, "missing )");
}

static unsigned read_capture(struct translation *t, struct cursor name)
{
    if (t->traits.groups == GROUPS_MAX || find_group(t, name) != 0) {
        return regexp_dialect_fail(t, t->traits.groups == GROUPS_MAX ? "more than 200 groups"
                                                                     : "group name is used twice");
    }
    struct group *group = &t->group[++t->traits.groups];
    group->name = name;
    put(t, "(");
    regexp_dialect_grow(t, ITEM_BYTES);
    unsigned width = read_inside(t, UINT32_MAX);
    group->is_closed = true;
    return width;
}

static unsigned take_flags(struct translation *t)
{
    static const char letters[] = FLAG_LETTERS;
    unsigned flags = 0;

    while (is_in(*t->at, letters)) {
        flags |= 1U << (strchr(letters, *t->at++) - letters);
    }
    return flags;
}

/* END follows the flags that PCRE2 sees to. */
static void set_flags(struct translation *t, unsigned on, unsigned off, char end)
{
    t->flags = ((t->flags & ~((on & UNICODE) != 0 ? (unsigned)ASCII : 0)) | on) & ~off;
    if ((on & off) != 0 || (off & (ASCII | UNICODE)) != 0 || (on & (ASCII | UNICODE)) == (ASCII | UNICODE)) {
        regexp_dialect_fail(t, "flags contradict each other");
    } else if ((t->flags & (NO_CASE | ASCII)) == (NO_CASE | ASCII)) {
        regexp_dialect_fail(t, "the flags a and i together are not supported");
    }
    t->traits.uses_unicode |= (t->flags & NO_CASE) != 0;
    put(t, "(?^%s%s%s%c", (t->flags & NO_CASE) != 0 ? "i" : "", (t->flags & LINES) != 0 ? "m" : "",
        (t->flags & DOT_ALL) != 0 ? "s" : "", end);
}

/* Behind (?, as in (?i-s:...). */
static unsigned read_with_flags(struct translation *t)
{
    unsigned outer = t->flags, on = take_flags(t), off = regexp_dialect_take(t, "-") ? take_flags(t) : 0;

    if (t->at[-1] == '-' || !regexp_dialect_take(t, ":")) {
        return regexp_dialect_fail(t, on != 0 && *t->at == ')'
                                          ? "flags for the whole pattern must be at its start"
                                          : "unknown kind of group");
    }
    set_flags(t, on, off, ':');
    unsigned width = read_inside(t, UINT32_MAX);
    t->flags = outer;
    return width;
}

/* Behind (. */
static unsigned read_group(struct translation *t)
{
    const char *from = t->at;

    if (regexp_dialect_take(t, "?P<")) {
        return read_capture(t, take_name(t, ">"));
    }
    if (regexp_dialect_take(t, "?P=")) {
        return put_reference(t, find_group(t, take_name(t, ")")));
    }
    if (regexp_dialect_take(t, "?(")) {
        unsigned group = take_number(t, 10, 3);

        put(t, "(?(%u)",
            refer_to(t, group > 0 && regexp_dialect_take(t, ")") ? group : find_group(t, take_name(t, ")"))));
        read_inside(t, 2);
        return VARIES;
    }
    if (regexp_dialect_take(t, "?:") || regexp_dialect_take(t, "?>") || regexp_dialect_take(t, "?=") ||
        regexp_dialect_take(t, "?!") || regexp_dialect_take(t, "?<=") || regexp_dialect_take(t, "?<!")) {
        uint64_t before = t->compiled;

        put(t, "(%.*s", (int)(t->at - from), from);
        unsigned width = read_inside(t, UINT32_MAX);
        regexp_dialect_grow(t, from[1] == '<' ? 3 * (t->compiled - before)
                                              : 0); /* PCRE2 takes 2,000 alternatives in these */
        if (from[1] == '<' && width == VARIES) {
            return regexp_dialect_fail(t, "a lookbehind needs a fixed width of at most 255 characters");
        }
        return is_in(from[1], ":>") ? width : 0;
    }
    return regexp_dialect_take(t, "?") ? read_with_flags(t) : read_capture(t, cursor_of(NULL, 0));
}

/* ---- sequences ---- */

static void skip_comments(struct translation *t)
{
    while (has_more(t)) {
        bool verbose = (t->flags & VERBOSE) != 0;

        if (regexp_dialect_take(t, "(?#")) {
            while (t->why == NULL && take_character(t) != ')') {
                t->at += t->at[-1] == '\\' && t->at < t->end && is_in(*t->at, "\\)");
            }
        } else if (verbose && regexp_dialect_take(t, "#")) {
            t->at += strcspn(t->at, "\n");
        } else if (verbose && is_in(*t->at, " \t\n\v\f\r")) {
            t->at++;
        } else {
            return;
        }
    }
}

/* *, +, ? or {N,M}. A MOST of UINT32_MAX is no limit. */
static bool take_repeat(struct translation *t, unsigned *ret_least, unsigned *ret_most)
{
    const char *from = t->at;

    if (regexp_dialect_take(t, "*") || regexp_dialect_take(t, "+") || regexp_dialect_take(t, "?")) {
        *ret_least = *from == '+';
        *ret_most = *from == '?' ? 1 : UINT32_MAX;
        return true;
    }
    if (regexp_dialect_take(t, "{") && *t->at != '}') {
        *ret_least = *ret_most = take_number(t, 10, UINT32_MAX);
        if (regexp_dialect_take(t, ",")) {
            *ret_most = *t->at == '}' ? UINT32_MAX : take_number(t, 10, UINT32_MAX);
        }
        if (regexp_dialect_take(t, "}")) {
            return true;
        }
    }
    t->at = from;
    return false;
}

/* What matches at a place, and cannot be repeated. */
static bool take_anchor(struct translation *t)
{
    const char *word = (t->flags & ASCII) != 0 ? "[" ASCII_WORD "]" : "[" WORD "]";

    if (regexp_dialect_take(t, "^") || regexp_dialect_take(t, "$")) {
        put(t, "%c", t->at[-1]);
    } else if (regexp_dialect_take(t, "\\A") || regexp_dialect_take(t, "\\Z") ||
               regexp_dialect_take(t, "\\z")) {
        put(t, "\\%c", t->at[-1] == 'A' ? 'A' : 'z');
    } else if (regexp_dialect_take(t, "\\b") || regexp_dialect_take(t, "\\B")) {
        bool differs = t->at[-1] == 'b';

        t->traits.uses_unicode |= (t->flags & ASCII) == 0;
        put(t, "(?(?<=%s)(?%c%s)|(?%c%s))", word, differs ? '!' : '=', word, differs ? '=' : '!', word);
    } else {
        return false;
    }
    return true;
}

/* Behind a backslash. Three octal digits are a character, and so is \0; other digits are a group. */
static unsigned read_escape(struct translation *t)
{
    const char *category = take_category(t);

    if (category != NULL) {
        put(t, "[%s]", category);
        note_class(t, strlen(category));
    } else if (is_in(*t->at, "123456789") && strspn(t->at, "01234567") < 3) {
        return put_reference(t, take_number(t, 10, 2));
    } else {
        put(t, "\\x{%x}", take_escaped(t));
    }
    return 1;
}

static unsigned read_atom(struct translation *t)
{
    unsigned least, most;

    if (regexp_dialect_take(t, "(")) {
        return read_group(t);
    }
    if (regexp_dialect_take(t, "\\")) {
        return read_escape(t);
    }
    if (regexp_dialect_take(t, "[")) {
        read_class(t);
    } else if (regexp_dialect_take(t, ".")) {
        put(t, ".");
    } else if (take_repeat(t, &least, &most)) {
        regexp_dialect_fail(t, "nothing to repeat");
    } else {
        put(t, "\\x{%x}", take_character(t));
    }
    return 1;
}

/* An atom, and how often. PCRE2 makes a copy of a group for each repetition up to a limit. */
static unsigned read_repeated(struct translation *t)
{
    bool is_group = *t->at == '(';
    uint64_t before = t->compiled;
    unsigned width = read_atom(t), least, most;

    skip_comments(t);
    if (t->why != NULL || !take_repeat(t, &least, &most)) {
        return width;
    }
    unsigned last = most != UINT32_MAX ? most : least;
    if (least > most || last > REPEAT_MAX) {
        return regexp_dialect_fail(t,
                                   least > most ? "minimum is above maximum" : "more than 65535 repetitions");
    }
    regexp_dialect_grow(t, is_group ? (t->compiled - before + (uint64_t)2 * ITEM_BYTES) * last : 0);
    put(t, most != UINT32_MAX ? "{%u,%u}" : "{%u,}", least, most);
    if (regexp_dialect_take(t, "?") || regexp_dialect_take(t, "+")) {
        put(t, "%c", t->at[-1]);
    }
    t->traits.repeats_group |= (is_group || width == VARIES) && most > 1;
    t->traits.least_max = least > t->traits.least_max ? least : t->traits.least_max;
    return least == most && width != VARIES ? width * least : VARIES;
}

static unsigned read_sequence(struct translation *t)
{
    unsigned width = 0;

    for (skip_comments(t); has_more(t) && !is_in(*t->at, "|)"); skip_comments(t)) {
        width += take_anchor(t) ? 0 : read_repeated(t);
        width = width < VARIES ? width : VARIES;
    }
    return width;
}

static unsigned read_alternatives(struct translation *t, unsigned most)
{
    unsigned width = read_sequence(t);

    while (t->why == NULL && --most > 0 && regexp_dialect_take(t, "|")) {
        put(t, "|");
        width = read_sequence(t) == width ? width : VARIES;
    }
    return width;
}

/* As (?i) at the start of the pattern. */
static bool take_global_flags(struct translation *t)
{
    skip_comments(t);
    const char *from = t->at;
    unsigned flags = regexp_dialect_take(t, "(?") ? take_flags(t) : 0;

    if (flags == 0 || !regexp_dialect_take(t, ")")) {
        t->at = from;
        return false;
    }
    set_flags(t, flags, 0, ')');
    return t->why == NULL;
}

int regexp_dialect_translate(const char *pattern, size_t n, struct buf *out, struct regexp_traits *ret_traits,
                             struct error *e)
{
    struct translation t = {.at = pattern, .end = pattern + n, .out = out};

    while (take_global_flags(&t)) {
    }
    read_alternatives(&t, UINT32_MAX);
    if (has_more(&t)) {
        regexp_dialect_fail(&t, "unbalanced )");
    }
    if (t.why != NULL) {
        return error_set(e, Q_INVALID, "invalid regular expression: %s (near byte %td)", t.why,
                         t.at - pattern);
    }
    *ret_traits = t.traits;
    return buf_check(out, "a regular expression", e);
}
