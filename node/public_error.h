/* public_error: a struct error as programs get it. struct quorate_error is the program's memory, and cannot
 * grow. So reason and number are in the last bytes of its text, behind the zero byte. */
#ifndef QUORATE_NODE_PUBLIC_ERROR_H
#define QUORATE_NODE_PUBLIC_ERROR_H

#include "base/error.h"
#include "node/quorate.h"

void public_error_put(struct quorate_error *to, const struct error *from);
int public_error_reason(const struct quorate_error *error);
uint64_t public_error_number(const struct quorate_error *error);

#endif
