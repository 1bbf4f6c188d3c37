/* value_read: value_get() (command.h) for loops over many rows, where a call and a copy of the value would
 * take most of the time. */
#ifndef QUORATE_STORAGE_COMMAND_VALUE_READ_H
#define QUORATE_STORAGE_COMMAND_VALUE_READ_H

#include "storage/command/command.h"

static inline void value_read(struct cursor *c, struct value *ret_value)
{
    const uint8_t *type = cursor_bytes(c, 1), *p;

    *ret_value = (struct value){.type = VALUE_NULL};
    if (type == NULL || *type == VALUE_NULL) {
        return;
    }
    if (*type == VALUE_INTEGER && (p = cursor_bytes(c, sizeof(uint64_t))) != NULL) {
        ret_value->integer = (int64_t)get_le64(p);
    } else if (*type == VALUE_REAL && (p = cursor_bytes(c, sizeof(uint64_t))) != NULL) {
        uint64_t bits = get_le64(p);

        memcpy(&ret_value->real, &bits, sizeof bits);
    } else if ((*type == VALUE_TEXT || *type == VALUE_BLOB) &&
               (p = cursor_bytes(c, sizeof(uint32_t))) != NULL && cursor_bytes(c, get_le32(p)) != NULL) {
        ret_value->bytes.p = p + sizeof(uint32_t);
        ret_value->bytes.end = c->p;
    } else {
        c->bad = true;
        return;
    }
    ret_value->type = *type;
}

#endif
