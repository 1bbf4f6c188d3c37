/* output: whether all that a command printed has arrived, asked once before it ends. */
#ifndef QUORATE_ENV_OUTPUT_H
#define QUORATE_ENV_OUTPUT_H

#include <stdbool.h>
#include <stdio.h>

/* fflush(), which remembers the reason for output_finish() if it fails. */
void output_flush(FILE *to);
/* Writes what waits in stdout and closes it. Else false, with a line on standard error that begins with
 * PROGRAM and gives the reason. A reader that has closed the pipe (| head) wanted no more: true. */
bool output_finish(const char *program);
/* The reader of standard output has closed it. */
bool output_is_unwanted(void);

#endif
