#include "storage/command/instruction_limit.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "storage/command/store_types.h"
#include "storage/statement/sql_text.h"

static const char growing[] = "default";

uint64_t instruction_limit_of(uint64_t setting, uint64_t option, uint64_t database_bytes)
{
    uint64_t fixed = setting != INSTRUCTIONS_AS_OPTION ? setting : option;

    if (fixed != 0 && fixed != INSTRUCTIONS_GROWING) {
        return fixed;
    }
    if (database_bytes > INSTRUCTION_LIMIT_MAX / INSTRUCTION_LIMIT_PER_BYTE) {
        return INSTRUCTION_LIMIT_MAX;
    }
    uint64_t grown = database_bytes * INSTRUCTION_LIMIT_PER_BYTE;
    return grown > STORE_INSTRUCTIONS_DEFAULT ? grown : STORE_INSTRUCTIONS_DEFAULT;
}

void instruction_setting_format(uint64_t setting, char ret_text[INSTRUCTION_SETTING_TEXT_MAX])
{
    if (setting == INSTRUCTIONS_GROWING) {
        memcpy(ret_text, growing, sizeof growing);
    } else {
        snprintf(ret_text, INSTRUCTION_SETTING_TEXT_MAX, "%" PRIu64, setting);
    }
}

uint64_t instruction_setting_read(const char *text)
{
    uint64_t limit = 0;

    if (text_is(cursor_of(text, strlen(text)), growing)) {
        return INSTRUCTIONS_GROWING;
    }
    for (; *text >= '0' && *text <= '9' && limit <= INSTRUCTION_LIMIT_MAX; text++) {
        limit = limit * 10 + (uint64_t)(*text - '0');
    }
    bool is_valid = *text == '\0' && limit >= STORE_INSTRUCTIONS_MIN && limit <= INSTRUCTION_LIMIT_MAX;
    return is_valid ? limit : INSTRUCTIONS_AS_OPTION;
}
