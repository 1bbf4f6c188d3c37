#include "library/change.h"

#include <assert.h>
#include <string.h>

#include "base/base64.h"
#include "base/json_scan.h"
#include "base/object.h"
#include "env/thread_state.h"
#include "library/library_result.h"

static struct cursor record_of(const struct change *c)
{
    return cursor_of(c->json.data, c->json.len - 1);
}

/* Decodes the JSON string VIEW, which is base64 if IS_BASE64. A NUL follows the returned bytes. */
static struct cursor decode(struct change *c, struct cursor view, bool is_base64)
{
    const uint8_t *const strings = c->strings.data;
    const size_t at = (size_t)(view.p - c->json.data);

    c->strings.len = at;
    if (!is_base64 || !base64_put_decoded(&c->strings, (const char *)view.p + 1, cursor_left(&view) - 2)) {
        c->strings.len = at;
        json_scan_unescape(view, &c->strings);
    }
    buf_put_u8(&c->strings, 0);
    assert(c->strings.data == strings && c->strings.failed == Q_OK);
    return cursor_of(strings + at, c->strings.len - at - 1);
}

/* Returns the member NAME of the JSON OBJECT; an empty view if there is none. */
static struct cursor find_member(struct change *c, struct cursor object, const char *name)
{
    struct cursor key, value;

    if (json_scan_exists(object) && *object.p == '{') {
        for (object = json_scan_inside(object);
             json_scan_next(&object, &key) && json_scan_next(&object, &value);) {
            const struct cursor text = decode(c, key, false);

            if (cursor_is(&text, name)) {
                return value;
            }
        }
    }
    return cursor_of(NULL, 0);
}

static struct quorate_value value_of(struct change *c, struct cursor view, bool is_base64)
{
    struct quorate_value v = {.type = QUORATE_NULL};
    struct thread_state state;

    if (json_scan_exists(view) && *view.p == '"') {
        v = library_result_blob(decode(c, view, is_base64));
        v.type = is_base64 ? QUORATE_BLOB : QUORATE_TEXT;
    } else if (json_scan_integer(view, &v.integer)) {
        v.type = QUORATE_INTEGER;
        v.real = (double)v.integer; /* the feed writes the real 2.0 as 2 */
    } else {
        thread_state_enter(&state);
        v.type = json_scan_real(view, &v.real) ? QUORATE_REAL : QUORATE_NULL;
        thread_state_leave(&state);
    }
    return v;
}

struct quorate_value quorate_change_value(const struct quorate_change *change, const char *name)
{
    if (change == NULL || name == NULL) {
        return (struct quorate_value){.type = QUORATE_NULL};
    }
    struct change *c = CONTAINER_OF(change, struct change, change);
    const struct cursor record = record_of(c);

    if (c->has_row) {
        struct cursor column = find_member(c, find_member(c, record, "row"), name);

        if (!json_scan_exists(column)) {
            column = find_member(c, find_member(c, record, "key"), name);
        }
        return value_of(c, column, false);
    }
    const struct cursor binary_key = find_member(c, record, "key_base64");

    return strcmp(name, "key") == 0 && json_scan_exists(binary_key)
               ? value_of(c, binary_key, true)
               : value_of(c, find_member(c, record, name), strcmp(name, "value") == 0);
}

int change_set(struct change *c, enum follow_source_kind kind, const struct follow_page *page, size_t i,
               struct error *e)
{
    const struct follow_event *event = &page->event[i];

    c->json.max = c->strings.max = SIZE_MAX;
    buf_clear(&c->json);
    buf_clear(&c->strings);
    buf_put_bytes(&c->json, page->text.data + event->json, event->json_len);
    buf_put_u8(&c->json, 0);
    buf_reserve(&c->strings, c->json.len);
    TRY(buf_check(&c->json, "a change", e));
    TRY(buf_check(&c->strings, "a change", e));

    const struct quorate_value op = value_of(c, find_member(c, record_of(c), "op"), false);

    c->has_row = kind == SOURCE_TABLE;
    c->change = (struct quorate_change){.position = event->position,
                                        .reset = event->reset,
                                        .json = (const char *)c->json.data,
                                        .op = op.type == QUORATE_TEXT ? op.bytes : "",
                                        .large = json_scan_is(find_member(c, record_of(c), "large"), "true")};
    return 0;
}

void change_close(struct change *c)
{
    buf_close(&c->json);
    buf_close(&c->strings);
}
