/* log_line: formats a line of the log, for a module that was given a function to log with. Threads: any. */
#ifndef QUORATE_BASE_LOG_LINE_H
#define QUORATE_BASE_LOG_LINE_H

void log_line(void (*log)(void *ctx, const char *line), void *ctx, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
