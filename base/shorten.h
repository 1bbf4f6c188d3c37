/* shorten: fits a message into a buffer, and marks each gap with "...". snprintf() and a precision such as
 * %.50s would turn a path into that of its parent, and drop the advice at the end.
 *
 * A message that is too long first loses the middle of its longest words, which are paths, names and values.
 * If that is not enough, it loses its own middle. No UTF-8 character is split.
 *
 * Threads: any. */
#ifndef QUORATE_BASE_SHORTEN_H
#define QUORATE_BASE_SHORTEN_H

#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#define SHORTEN_MARK "..."

/* As snprintf(), with a SIZE above 0. Returns true if the message is whole. No argument may point into TO. */
[[gnu::format(printf, 3, 4)]] bool shorten_printf(char *to, size_t size, const char *format, ...);
[[gnu::format(printf, 3, 0)]] bool shorten_vprintf(char *to, size_t size, const char *format, va_list args);

/* Appends to the message in TO, and fits both parts into SIZE. */
[[gnu::format(printf, 3, 4)]] void shorten_append(char *to, size_t size, const char *format, ...);
[[gnu::format(printf, 3, 0)]] void shorten_vappend(char *to, size_t size, const char *format, va_list args);

/* For advice to delete something, which is never shortened. Returns PATH if an error has room for it beside
 * 250 other bytes, and otherwise DESCRIPTION. */
const char *shorten_whole_or(const char *path, const char *description);

/* An argument for %s: the first MAX bytes of a value, and the mark if it has more. MAX is a constant. The
 * value ends at a NUL, or after N bytes. The result lives until the end of the block. */
#define SHORTENED(value, max)      SHORTENED_N(value, SIZE_MAX, max)
#define SHORTENED_N(value, n, max) shorten_value(value, n, max, (char[(max) + sizeof SHORTEN_MARK]){})
const char *shorten_value(const void *value, size_t n, size_t max, char *to);

/* Stored messages of old log entries were cut at their end, without a mark. If IS_UNMARKED, this thread cuts
 * in that way until the end of the block. */
#define WITH_UNMARKED_CUTS(is_unmarked)                                                                      \
    [[gnu::cleanup(shorten_restore)]] const bool was_unmarked = shorten_select(is_unmarked)
bool shorten_select(bool is_unmarked);
void shorten_restore(const bool *was_unmarked);

#endif
