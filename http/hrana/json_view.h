/* json_view: reads JSON where it is, without a tree, so that a request costs no memory for each value. The
 * text must come from js_copy(), which checks it and removes the white space.
 *
 * A view is a cursor over one value; an empty one stands for a member that is missing or null. Each call
 * walks its value once. Any thread. */
#ifndef QUORATE_HTTP_HRANA_JSON_VIEW_H
#define QUORATE_HTTP_HRANA_JSON_VIEW_H

#include "base/buf.h"

static inline bool json_view_exists(struct cursor view)
{
    return view.p != view.end;
}

/* Whether VIEW is exactly this JSON text. */
static inline bool json_view_is(struct cursor view, const char *text)
{
    return cursor_left(&view) == strlen(text) && memcmp(view.p, text, strlen(text)) == 0;
}

struct json_view_member {
    const char *name;
    struct cursor *ret_value;
};

/* Finds the members that WANTED names, which ends with a NULL name; others are ignored. False: VIEW is no
 * object. */
bool json_view_members(struct cursor view, const struct json_view_member *wanted);
#define JSON_VIEW_MEMBERS(view, ...)                                                                         \
    json_view_members(view, (const struct json_view_member[]){__VA_ARGS__, {NULL, NULL}})

/* The elements of an array, for json_view_next(); an empty view has none. False: VIEW is something else. */
bool json_view_elements(struct cursor view, struct cursor *ret_elements);
bool json_view_next(struct cursor *elements, struct cursor *ret_element);

/* The bytes of a string, borrowed from VIEW, or from SCRATCH if it has escapes; SCRATCH may fail. Half of a
 * surrogate pair becomes U+FFFD. False: VIEW is no string. */
bool json_view_text(struct cursor view, struct buf *scratch, struct cursor *ret_text);
/* A number without fraction and exponent, or a string of its digits. False: something else, or out of range.
 */
bool json_view_integer(struct cursor view, int64_t *ret_integer);
/* A number that is too large is infinite. VIEW must be inside an object or array. False: it is no number. */
bool json_view_real(struct cursor view, double *ret_real);

#endif
