#include "stores/json_tree.h"

#include <assert.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/json_scan.h"
#include "base/memory_budget.h"
#include "base/shorten.h"
#include "base/text.h"
#include "env/thread_state.h"

/* Iterates over the numbers of a JSON text. */
struct numbers {
    const uint8_t *text;
    struct cursor rest, current;
};

static bool next_real(struct numbers *s)
{
    while (json_scan_number(&s->rest, &s->current)) {
        if (json_scan_is_real(s->current)) {
            return true;
        }
    }
    return false;
}

/* Fills WHY as Jansson does, with the position of the current number. Returns NULL. */
static json_t *fail_at_number(const struct numbers *s, enum json_error_code code, json_error_t *why)
{
    enum { SHOWN_MAX = 20 };
    size_t len = cursor_left(&s->current);

    if (why != NULL) {
        *why = (json_error_t){.line = 1, .position = (int)(s->current.end - s->text)};
        why->line += (int)text_line_ends(s->text, s->current.p);
        shorten_printf(why->text, sizeof why->text, "%s near '%s'",
                       code == json_error_out_of_memory ? "out of memory" : "real number overflow",
                       SHORTENED_N(s->current.p, len, SHOWN_MAX));
        why->text[sizeof why->text - 1] = (char)code; /* json_error_code() reads this byte */
    }
    return NULL;
}

/* Replaces the placeholders in TREE with the reals of the original text, which must end in a NUL. Jansson
 * keeps the order of an object's members, so tree and text have their numbers in the same order. Returns a
 * new reference to TREE or to its replacement, or NULL. */
static json_t *restore_reals(json_t *tree, struct numbers *s, json_error_t *why)
{
    if (json_is_integer(tree) && json_scan_number(&s->rest, &s->current) && json_scan_is_real(s->current)) {
        double value = strtod((const char *)s->current.p, NULL);
        if (isinf(value)) {
            return fail_at_number(s, json_error_numeric_overflow, why);
        }
        json_t *real = json_real(value);
        return real != NULL ? real : fail_at_number(s, json_error_out_of_memory, why);
    }
    for (size_t i = 0; i < json_array_size(tree); i++) {
        if (json_array_set_new(tree, i, restore_reals(json_array_get(tree, i), s, why)) != 0) {
            return NULL;
        }
    }
    for (void *at = json_object_iter(tree); at != NULL; at = json_object_iter_next(tree, at)) {
        if (json_object_iter_set_new(tree, at, restore_reals(json_object_iter_value(at), s, why)) != 0) {
            return NULL;
        }
    }
    return json_incref(tree);
}

/* Jansson does not survive each failed allocation, so a large TEXT is judged before it is parsed. A string is
 * copied up to three times. */
static bool fits_into_memory(struct cursor text)
{
    enum { ALWAYS_BYTES = 64 * 1024, VALUE_BYTES = 128, COPIES = 3 };

    if (cursor_left(&text) <= ALWAYS_BYTES) {
        return true;
    }
    uint64_t values = VALUE_BYTES * (uint64_t)json_scan_count(text);
    return (values <= ALWAYS_BYTES || memory_budget_fits(MEMORY_LARGE, values)) &&
           memory_budget_fits(MEMORY_WRITE, values + COPIES * cursor_left(&text));
}

json_t *json_tree_parse(const void *text, size_t n, size_t flags, json_error_t *why)
{
    struct numbers s = {.text = text, .rest = cursor_of(text, n)};

    assert((flags & JSON_DECODE_INT_AS_REAL) == 0);
    if (!fits_into_memory(s.rest)) {
        s.current = cursor_of(text, 0);
        return fail_at_number(&s, json_error_out_of_memory, why);
    }
    if (!next_real(&s)) {
        return json_loadb(text, n, flags, why);
    }
    char *copy = calloc(n + 1, 1);
    if (copy == NULL) {
        return fail_at_number(&s, json_error_out_of_memory, why);
    }
    /* Jansson gets the placeholder " 0 " for each real, which has at least three characters. The blanks keep
     * invalid text such as --1.5 invalid. */
    memcpy(copy, text, n);
    do {
        char *place = memset(copy + (s.current.p - s.text), ' ', cursor_left(&s.current));
        place[1] = '0';
    } while (next_real(&s));
    json_t *masked = json_loadb(copy, n, flags | JSON_REJECT_DUPLICATES, why);

    s = (struct numbers){.text = memcpy(copy, text, n), .rest = cursor_of(copy, n)};
    struct thread_state state;
    thread_state_enter(&state);
    json_t *tree = masked != NULL ? restore_reals(masked, &s, why) : NULL;
    thread_state_leave(&state);
    json_decref(masked);
    free(copy);
    return tree;
}

static void write_real(struct json *j, double value)
{
    char text[32];
    int n = snprintf(text, sizeof text, "%.17g", value);

    if (strpbrk(text, ".e") == NULL) {
        n = snprintf(text, sizeof text, "%.17g.0", value);
    }
    js_raw(j, text, (size_t)n);
}

void json_tree_write(struct json *j, json_t *tree)
{
    switch (json_typeof(tree)) {
    case JSON_OBJECT:
        js_begin_object(j);
        for (void *at = json_object_iter(tree); at != NULL; at = json_object_iter_next(tree, at)) {
            js_key(j, json_object_iter_key(at));
            json_tree_write(j, json_object_iter_value(at));
        }
        js_end_object(j);
        break;
    case JSON_ARRAY:
        js_begin_array(j);
        for (size_t i = 0; i < json_array_size(tree); i++) {
            json_tree_write(j, json_array_get(tree, i));
        }
        js_end_array(j);
        break;
    case JSON_STRING: js_text(j, json_string_value(tree), json_string_length(tree)); break;
    case JSON_INTEGER: js_integer(j, json_integer_value(tree)); break;
    case JSON_REAL: write_real(j, json_real_value(tree)); break;
    case JSON_TRUE:
    case JSON_FALSE: js_bool(j, json_is_true(tree)); break;
    case JSON_NULL: js_null(j); break;
    }
}

const char *json_tree_text(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text != NULL ? text : "";
}

uint64_t json_tree_number(const json_t *object, const char *key)
{
    json_int_t v = json_integer_value(json_object_get(object, key));
    return v > 0 ? (uint64_t)v : 0;
}

bool json_tree_flag(const json_t *object, const char *key)
{
    return json_is_true(json_object_get(object, key));
}
