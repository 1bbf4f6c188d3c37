#include "storage/command/foreign_keys_default.h"

#include <string.h>

#include "base/text.h"
#include "storage/command/command.h"

static const struct {
    const char *name, *spellings;
} defaults[] = {
    [KEYS_AS_OPTION] = {"", ""},
    [KEYS_OFF] = {"off", "off no false 0"},
    [KEYS_ON] = {"on", "on yes true 1"},
    [KEYS_BY_CLIENT] = {"by_client", "by_client"},
};

enum foreign_keys_default foreign_keys_default_or(enum foreign_keys_default keys, bool option)
{
    if (keys != KEYS_AS_OPTION) {
        return keys;
    }
    return option ? KEYS_ON : KEYS_OFF;
}

bool foreign_keys_default_enforces(enum foreign_keys_default keys, unsigned flags)
{
    if ((flags & (STREAM_FOREIGN_KEYS_ON | STREAM_FOREIGN_KEYS_OFF)) != 0) {
        return (flags & STREAM_FOREIGN_KEYS_ON) != 0;
    }
    return keys == KEYS_ON || (keys == KEYS_BY_CLIENT && (flags & STREAM_EXPECTS_FOREIGN_KEYS) != 0);
}

const char *foreign_keys_default_name(enum foreign_keys_default keys)
{
    return defaults[keys].name;
}

enum foreign_keys_default foreign_keys_default_read(const char *value)
{
    for (enum foreign_keys_default keys = KEYS_OFF; keys <= KEYS_BY_CLIENT; keys++) {
        if (text_is_one_of(cursor_of(value, strlen(value)), defaults[keys].spellings)) {
            return keys;
        }
    }
    return KEYS_AS_OPTION;
}
