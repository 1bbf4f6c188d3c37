#include "base/shorten.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    MARK_BYTES = sizeof SHORTEN_MARK - 1,
    WORD_KEPT_BYTES = 40, /* a word is not shortened below this */
    WHOLE_PATH_BYTES = 200,
    CONTINUATIONS_MAX = 3, /* bytes of a UTF-8 character after its first */
};

static const char blanks[] = " \n";
static thread_local bool cuts_unmarked;

bool shorten_select(bool is_unmarked)
{
    bool before = cuts_unmarked;

    cuts_unmarked = is_unmarked;
    return before;
}

void shorten_restore(const bool *was_unmarked)
{
    cuts_unmarked = *was_unmarked;
}

static bool is_continuation(char byte)
{
    return ((unsigned char)byte & 0xc0) == 0x80;
}

/* Returns the offset of the character that has the byte at offset AT. */
static size_t character_start(const char *text, size_t at)
{
    for (int i = 0; i < CONTINUATIONS_MAX && at > 0 && is_continuation(text[at]); i++) {
        at--;
    }
    return at;
}

/* Copies the N bytes at FROM, without their middle if they exceed MAX. TO is not after FROM in the same
 * buffer. Returns the bytes written. */
static size_t copy_ends(char *to, const char *from, size_t n, size_t max)
{
    if (n <= max) {
        memmove(to, from, n);
        return n;
    }
    size_t mark = max < MARK_BYTES ? max : MARK_BYTES;
    size_t head = character_start(from, (max - mark) / 2), tail = max - mark - head;

    for (int i = 0; i < CONTINUATIONS_MAX && tail > 0 && is_continuation(from[n - tail]); i++) {
        tail--;
    }
    memmove(to, from, head);
    memset(to + head, '.', mark);
    memmove(to + head + mark, from + n - tail, tail);
    return head + mark + tail;
}

/* Returns the length that TEXT would have if no word exceeded WORD_MAX. */
static size_t length_with(const char *text, size_t word_max)
{
    size_t length = 0;

    while (*text != '\0') {
        size_t word = strcspn(text, blanks), gap = strspn(text + word, blanks);

        length += (word < word_max ? word : word_max) + gap;
        text += word + gap;
    }
    return length;
}

/* Writes WHOLE, which it changes, to TO. */
static void fit(char *to, size_t size, char *whole)
{
    size_t word_max = WORD_KEPT_BYTES, too_long = size, n = 0;

    while (word_max + 1 < too_long) {
        size_t middle = word_max + (too_long - word_max) / 2;

        *(length_with(whole, middle) < size ? &word_max : &too_long) = middle;
    }
    for (const char *at = whole; *at != '\0';) {
        size_t word = strcspn(at, blanks), gap = strspn(at + word, blanks);

        n += copy_ends(whole + n, at, word, word_max);
        n += copy_ends(whole + n, at + word, gap, gap);
        at += word + gap;
    }
    to[copy_ends(to, whole, n, size - 1)] = '\0';
}

/* Formats a message after the first KEPT bytes of TO. */
[[gnu::format(printf, 4, 0)]] static bool format_after(char *to, size_t size, size_t kept, const char *format,
                                                       va_list args)
{
    va_list again;

    va_copy(again, args);
    int n = vsnprintf(to + kept, size - kept, format, args);
    bool is_cut = n > 0 && kept + (size_t)n >= size;

    if (is_cut && !cuts_unmarked) {
        char *whole = malloc(kept + (size_t)n + 1);

        if (whole != NULL) {
            memcpy(whole, to, kept);
            vsnprintf(whole + kept, (size_t)n + 1, format, again);
            fit(to, size, whole);
        } else if (size > MARK_BYTES) {
            memcpy(to + character_start(to, size - sizeof SHORTEN_MARK), SHORTEN_MARK, sizeof SHORTEN_MARK);
        }
        free(whole);
    }
    va_end(again);
    return !is_cut;
}

bool shorten_vprintf(char *to, size_t size, const char *format, va_list args)
{
    return format_after(to, size, 0, format, args);
}

bool shorten_printf(char *to, size_t size, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    bool is_whole = shorten_vprintf(to, size, format, args);
    va_end(args);
    return is_whole;
}

void shorten_vappend(char *to, size_t size, const char *format, va_list args)
{
    format_after(to, size, strlen(to), format, args);
}

void shorten_append(char *to, size_t size, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    shorten_vappend(to, size, format, args);
    va_end(args);
}

const char *shorten_whole_or(const char *path, const char *description)
{
    return strlen(path) <= WHOLE_PATH_BYTES ? path : description;
}

const char *shorten_value(const void *value, size_t n, size_t max, char *to)
{
    if (value == NULL) {
        return n > 0 ? "(null)" : "";
    }
    n = strnlen(value, n <= max ? n : max + 1);
    bool marks = n > max && !cuts_unmarked;
    size_t kept = n <= max ? n : max;

    if (marks) {
        kept = character_start(value, max);
    }
    memcpy(to, value, kept);
    memcpy(to + kept, marks ? SHORTEN_MARK : "", marks ? sizeof SHORTEN_MARK : 1);
    return to;
}
