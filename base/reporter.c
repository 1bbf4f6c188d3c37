#include "base/reporter.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

void reporter_note(struct reporter *r, const char *format, ...)
{
    va_list args;
    char *text;

    if (r == NULL) {
        return;
    }
    va_start(args, format);
    if (vasprintf(&text, format, args) >= 0) {
        r->note(r, text);
        free(text);
    }
    va_end(args);
}

void reporter_step(struct reporter *r, struct reporter_step step)
{
    if (r != NULL) {
        r->step(r, &step);
    }
}

void reporter_end(struct reporter *r)
{
    if (r != NULL) {
        r->step(r, NULL);
    }
}
