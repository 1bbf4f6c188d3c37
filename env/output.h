/* output: checks, before a command exits, that all its output was written. */
#ifndef QUORATE_ENV_OUTPUT_H
#define QUORATE_ENV_OUTPUT_H

#include <stdio.h>

/* Calls fflush(), and remembers a failure for output_finish(). */
void output_flush(FILE *to);
/* Flushes and closes stdout. If any output was lost, prints PROGRAM and the reason to stderr, and returns
 * false. A reader that has closed the pipe (| head) is not an error. */
bool output_finish(const char *program);
/* Flushes stdout, and returns the errno of a write to it that has failed, or 0. */
int output_failure(void);
/* True if the reader of standard output has closed it. */
bool output_is_unwanted(void);

#endif
