#include "storage/command/refusals.h"

#include <string.h>

enum refusal_kind : uint8_t { KIND_COMMAND = 1, KIND_STRING = 2, KIND_AGAIN = 3 };

/* Reads the record of a string into REFUSAL, which has the previous one. Returns false for any other. */
static bool read_string(struct cursor *c, struct refusal *refusal)
{
    uint8_t kind = cursor_u8(c);

    refusal->string = cursor_u32(c);
    if (kind == KIND_STRING) {
        refusal->command = cursor_u16(c);
        refusal->steps = cursor_u64(c);
        refusal->code = cursor_u32(c);
        refusal->writes = cursor_u8(c) != 0;
        refusal->text = cursor_blob(c);
    }
    return !c->bad && (kind == KIND_STRING || (kind == KIND_AGAIN && refusal->text.p != NULL));
}

static bool is_like_last(const struct refusals_writer *w, const struct refusal *refusal)
{
    struct refusal last = {.command = 0};
    size_t n = cursor_left(&refusal->text);

    if (w->last_at >= w->bytes.len) {
        return false;
    }
    struct cursor record = cursor_of(w->bytes.data + w->last_at, w->bytes.len - w->last_at);
    return read_string(&record, &last) && last.command == refusal->command && last.steps == refusal->steps &&
           last.code == refusal->code && last.writes == refusal->writes && cursor_left(&last.text) == n &&
           memcmp(last.text.p, refusal->text.p, n) == 0;
}

void refusals_put_string(struct refusals_writer *w, const struct refusal *refusal)
{
    bool is_again = is_like_last(w, refusal);

    w->last_at = is_again ? w->last_at : w->bytes.len;
    buf_put_u8(&w->bytes, is_again ? KIND_AGAIN : KIND_STRING);
    buf_put_u32(&w->bytes, refusal->string);
    if (!is_again) {
        buf_put_u16(&w->bytes, (uint16_t)refusal->command);
        buf_put_u64(&w->bytes, refusal->steps);
        buf_put_u32(&w->bytes, refusal->code);
        buf_put_u8(&w->bytes, refusal->writes);
        buf_put_blob(&w->bytes, refusal->text.p, cursor_left(&refusal->text));
    }
}

void refusals_put_command(struct refusals_writer *w, struct cursor result)
{
    buf_clear(&w->bytes);
    buf_put_u8(&w->bytes, KIND_COMMAND);
    buf_put_blob(&w->bytes, result.p, cursor_left(&result));
}

bool refusals_get_command(struct cursor records, struct cursor *ret_result)
{
    if (cursor_left(&records) == 0 || cursor_u8(&records) != KIND_COMMAND) {
        return false;
    }
    *ret_result = cursor_blob(&records);
    return !records.bad && cursor_left(&records) == 0;
}

static bool is_before(const struct refusal *refusal, uint32_t command, uint32_t string)
{
    return refusal->command != command ? refusal->command < command : refusal->string < string;
}

bool refusals_are_valid(struct cursor records, uint32_t commands)
{
    struct refusal next = {.command = 0};
    struct cursor result;

    if (refusals_get_command(records, &result)) {
        return commands == 1;
    }
    for (bool is_first = true; cursor_left(&records) > 0; is_first = false) {
        const struct refusal last = next;

        if (!read_string(&records, &next) || next.command >= commands ||
            !(is_first || is_before(&last, next.command, next.string))) {
            return false;
        }
    }
    return true;
}

struct refusals_reader refusals_reader_of(struct cursor records)
{
    struct refusals_reader r = {.left = records};

    r.has_next = read_string(&r.left, &r.next);
    return r;
}

const struct refusal *refusals_find(struct refusals_reader *r, uint32_t command, uint32_t string)
{
    while (r->has_next && is_before(&r->next, command, string)) {
        r->has_next = read_string(&r->left, &r->next);
    }
    return r->has_next && r->next.command == command && r->next.string == string ? &r->next : NULL;
}
