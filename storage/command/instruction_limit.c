#include "storage/command/instruction_limit.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "storage/command/store_types.h"
#include "storage/command/token.h"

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
    const struct token word = {.kind = TOKEN_WORD, .p = text, .n = strlen(text)};
    uint64_t limit = 0;

    if (token_is(&word, growing)) {
        return INSTRUCTIONS_GROWING;
    }
    for (; *text >= '0' && *text <= '9' && limit <= INSTRUCTION_LIMIT_MAX; text++) {
        limit = limit * 10 + (uint64_t)(*text - '0');
    }
    bool is_valid = *text == '\0' && limit >= STORE_INSTRUCTIONS_MIN && limit <= INSTRUCTION_LIMIT_MAX;
    return is_valid ? limit : INSTRUCTIONS_AS_OPTION;
}

/* True if the text at AT begins with PRAGMA, this name, and = or (. */
static bool sets(const char *at, const char *end)
{
    struct token t;

    if (!token_next(&at, end, &t) || !token_is(&t, "pragma") || !token_next(&at, end, &t) ||
        !token_names(&t, INSTRUCTION_LIMIT_PRAGMA) || !token_next(&at, end, &t)) {
        return false;
    }
    return token_is_byte(&t, '=') || token_is_byte(&t, '(');
}

bool instruction_setting_is_in(const struct command *command)
{
    struct cursor next = command->statement;

    for (uint32_t i = 0; i < command->statements; i++) {
        struct cursor sql = command_statement(&next).sql;

        if (sets((const char *)sql.p, (const char *)sql.end)) {
            return true;
        }
    }
    return false;
}
