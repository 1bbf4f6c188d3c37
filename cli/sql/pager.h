/* pager: sends terminal output through the user's pager if it is longer than the screen. The pager is the
 * shell command in QUORATE_PAGER or PAGER, or else less or more. An empty variable turns paging off. */
#ifndef QUORATE_CLI_SQL_PAGER_H
#define QUORATE_CLI_SQL_PAGER_H

#include <stdio.h>

/* Returns a stream to use in place of stdout, or NULL without a terminal or a pager. fclose() waits until the
 * user quits the pager. Writes fail after the user has quit it. */
FILE *pager_open(void);

#endif
