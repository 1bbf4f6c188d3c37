/* named_texts: lets a store's SQL file define a condition once and use it by name. An SQL function or a view
 * would not do: SQLite uses a partial index only if the statement repeats the condition of the index.
 *
 *     -- definitions
 *     -- A comment.
 *     {late} = @due_at <= now_ms()
 *     {lost} = @lease IS NULL AND {late}
 *
 * The block ends at the first empty line, and each definition is one line. Behind the block, {lost} stands
 * for its text without the @ signs. {OLD.lost} puts "OLD." in place of each @, as a trigger needs it. Braces
 * that enclose no defined name stay as they are.
 *
 * Threads: any. */
#ifndef QUORATE_STORAGE_STORES_NAMED_TEXTS_H
#define QUORATE_STORAGE_STORES_NAMED_TEXTS_H

#include <stddef.h>

/* Writes FILE to RET_TEXT without its block of definitions, with the names expanded, and with a NUL at the
 * end. SHARED has further definitions, each with a newline before and behind it. Returns the number of bytes
 * written; 0: FILE has no block, and needs no expansion.
 *
 * Only for texts that are part of the program: a result of more than SIZE bytes fails an assertion. */
size_t named_texts_expand(const char *file, const char *shared, char *ret_text, size_t size);

#endif
