#include "base/quote.h"

#include <stdio.h>
#include <string.h>

void quote_put(struct buf *out, char mark, const void *p, size_t n)
{
    buf_put_u8(out, (uint8_t)mark);
    for (size_t i = 0; i < n; i++) {
        const char *c = (const char *)p + i;

        buf_put_bytes(out, c, *c == mark);
        buf_put_bytes(out, c, 1);
    }
    buf_put_u8(out, (uint8_t)mark);
}

void quote_put_for_shell(struct buf *out, const char *text)
{
    buf_put_u8(out, '\'');
    for (const char *p = text; *p != '\0'; p++) {
        buf_put_text(out, *p == '\'' ? "'\\''" : (char[]){*p, '\0'});
    }
    buf_put_u8(out, '\'');
}

struct quote_word quote_word(const char *text)
{
    static const char safe[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789%+,-./:=@_~";
    struct buf quoted = {.max = SIZE_MAX};
    struct quote_word word;

    if (text[0] != '\0' && text[0] != '~' && text[strspn(text, safe)] == '\0') {
        buf_put_text(&quoted, text);
    } else {
        quote_put_for_shell(&quoted, text);
    }
    buf_put_u8(&quoted, 0);
    /* A word that is cut, or empty, could make a command work on other files. No shell accepts this one. */
    bool fits = quoted.failed == Q_OK && quoted.len <= sizeof word.text;
    snprintf(word.text, sizeof word.text, "%s", fits ? (const char *)quoted.data : "(...)");
    buf_close(&quoted);
    return word;
}
