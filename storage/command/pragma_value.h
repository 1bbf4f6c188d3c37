/* pragma_value: reads the value of a PRAGMA as SQLite does. Any thread. */
#ifndef QUORATE_STORAGE_COMMAND_PRAGMA_VALUE_H
#define QUORATE_STORAGE_COMMAND_PRAGMA_VALUE_H

#include "base/buf.h"

/* True if VALUE, which has no quotes, turns a setting on. Log entries depend on the result. */
bool pragma_value_is_on(struct cursor value);

#endif
