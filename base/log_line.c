#include "base/log_line.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/error.h"
#include "base/shorten.h"

void log_line(void (*log)(void *ctx, const char *line), void *ctx, const char *format, ...)
{
    char line[4096 + ERROR_TEXT_MAX];
    va_list args;

    va_start(args, format);
    shorten_vprintf(line, sizeof line, format, args);
    va_end(args);
    log(ctx, line);
}
