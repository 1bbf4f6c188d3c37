#include "node/public_error.h"

#include <assert.h>
#include <string.h>

#include "base/buf.h"

enum { NUMBER_AT = ERROR_TEXT_MAX - 8, REASON_AT = NUMBER_AT - 1 };

static_assert(sizeof((struct quorate_error *)NULL)->text == ERROR_TEXT_MAX, "the text has the room");
static_assert((int)QUORATE_CONDITION_FAILED == REASON_CONDITION_FAILED, "one number for each reason");
static_assert((int)QUORATE_CONSTRAINT == REASON_CONSTRAINT, "one number for each reason");

void public_error_put(struct quorate_error *to, const struct error *from)
{
    *to = (struct quorate_error){.code = (enum quorate_code)from->code};
    memcpy(to->text, from->text, strnlen(from->text, REASON_AT - 1));
    to->text[REASON_AT] = (char)error_reason(from);
    put_le64((uint8_t *)to->text + NUMBER_AT, error_number(from));
}

int public_error_reason(const struct quorate_error *error)
{
    return error->code != QUORATE_OK && error->text[REASON_AT] != 0 ? error->text[REASON_AT]
                                                                    : (int)error->code;
}

uint64_t public_error_number(const struct quorate_error *error)
{
    return error->code != QUORATE_OK ? get_le64((const uint8_t *)error->text + NUMBER_AT) : 0;
}
