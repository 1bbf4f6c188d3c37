#include "cli/setup/shell.h"

#include <string.h>

void shell_put_quoted(struct buf *out, const char *text)
{
    buf_put_u8(out, '\'');
    for (const char *p = text; *p != '\0'; p++) {
        if (*p == '\'') {
            buf_put_text(out, "'\\''");
        } else {
            buf_put_u8(out, (uint8_t)*p);
        }
    }
    buf_put_u8(out, '\'');
}

void shell_put_word(struct buf *out, const char *text)
{
    static const char safe[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789%+,-./:=@_~";

    if (text[0] != '\0' && text[strspn(text, safe)] == '\0') {
        buf_put_text(out, text);
    } else {
        shell_put_quoted(out, text);
    }
}
