/* json_scan: reads JSON in place, without a tree, so that numbers keep their digits and values need no extra
 * memory. It does not check UTF-8. Threads: any; json_scan_real() needs the locale "C".
 *
 * json_scan_value() checks a value, and copies it without white space. A view is a cursor over one value of
 * such a copy; an empty view stands for a member that is missing or null. Each call walks its view once. */
#ifndef QUORATE_BASE_JSON_SCAN_H
#define QUORATE_BASE_JSON_SCAN_H

#include "base/buf.h"

enum { JSON_SCAN_NESTING_MAX = 2048 };

/* ---- any text, valid or not ---- */

/* Skips white space. Returns the byte that follows, without consuming it, or -1 at the end. */
int json_scan_peek(struct cursor *text);
/* Advances TEXT past one value, and appends the value to COPY, which may be NULL. Returns false if it is
 * invalid, or has a value inside more than NESTING arrays and objects; the appended bytes are useless then.
 */
bool json_scan_value(struct cursor *text, unsigned nesting, struct buf *copy);
/* Returns the length of the value at P, unchecked: a string ends with its quote, and any other value before
 * the next comma or closing bracket of its container. */
size_t json_scan_skip(const void *p, const void *end);
/* Advances TEXT past the next number outside of strings. Returns false if there is none. */
bool json_scan_number(struct cursor *text, struct cursor *ret_number);
/* True if NUMBER has a fraction or an exponent. */
bool json_scan_is_real(struct cursor number);
/* Returns an upper bound for the number of values in TEXT. */
size_t json_scan_count(struct cursor text);

/* ---- views ---- */

static inline bool json_scan_exists(struct cursor view)
{
    return view.p != view.end;
}

/* True if VIEW is exactly the JSON text TEXT. */
static inline bool json_scan_is(struct cursor view, const char *text)
{
    return cursor_left(&view) == strlen(text) && memcmp(view.p, text, strlen(text)) == 0;
}

/* Returns the string, array or object VIEW without its enclosing quotes or brackets. */
static inline struct cursor json_scan_inside(struct cursor view)
{
    return (struct cursor){.p = view.p + 1, .end = view.end - 1};
}

/* Takes the next value from the inside of an array, or the next name or value from that of an object. */
bool json_scan_next(struct cursor *elements, struct cursor *ret_element);
/* Gets the inside of the array VIEW. An empty VIEW, which stands for a missing or null member, counts as an
 * empty array. Otherwise returns false if VIEW is not an array. */
bool json_scan_elements(struct cursor view, struct cursor *ret_elements);

struct json_scan_member {
    const char *name;
    struct cursor *ret_value;
};

/* Finds the members that WANTED names, and ignores others. WANTED ends with a NULL name. Returns false if
 * VIEW is not an object. */
bool json_scan_members(struct cursor view, const struct json_scan_member *wanted);
#define JSON_SCAN_MEMBERS(view, ...)                                                                         \
    json_scan_members(view, (const struct json_scan_member[]){__VA_ARGS__, {NULL, NULL}})

/* Appends the bytes of STRING to TO. Returns false if it has an unpaired surrogate, which becomes U+FFFD. */
bool json_scan_unescape(struct cursor string, struct buf *to);
/* Gets the bytes of the string VIEW. They are borrowed from VIEW, or from SCRATCH if the string has escapes;
 * the caller checks SCRATCH for errors. Returns false if VIEW is not a string. */
bool json_scan_text(struct cursor view, struct buf *scratch, struct cursor *ret_text);
/* Parses a number without fraction and exponent, or a string of such a number. Returns false for any other
 * value, or if the number is out of range. */
bool json_scan_integer(struct cursor view, int64_t *ret_integer);
/* Parses a number; one that is too large becomes infinity. VIEW must be inside an object or array. Returns
 * false if VIEW is not a number. */
bool json_scan_real(struct cursor view, double *ret_real);

#endif
