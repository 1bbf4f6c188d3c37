/* pager: output for a terminal that goes through the user's pager if it is longer than the screen. The pager
 * is the shell command in QUORATE_PAGER or PAGER, else less or more; an empty one means none. */
#ifndef QUORATE_CLI_SQL_PAGER_H
#define QUORATE_CLI_SQL_PAGER_H

#include <stdio.h>

/* A stream to use in place of stdout; fclose() waits until the user has left the pager, and writes fail once
 * the user has. NULL: nobody is at a terminal, or there is no pager. */
FILE *pager_open(void);

#endif
