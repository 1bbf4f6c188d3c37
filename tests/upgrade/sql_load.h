/* sql_load: clients that insert rows while nodes are replaced, and what each was told. Each row is sent once,
 * so that one that is there twice was applied twice. Every third comes with an UPDATE in one transaction,
 * every tenth is large, and each has random() and CURRENT_TIMESTAMP.
 *
 * Threads: the functions here are for the main thread. */
#ifndef QUORATE_TESTS_UPGRADE_SQL_LOAD_H
#define QUORATE_TESTS_UPGRADE_SQL_LOAD_H

#include "tests/cluster/processes.h"

struct sql_load;

/* Creates the tables through node 0. NODES is kept; ports are all that is read of it. */
struct sql_load *sql_load_start(struct processes *nodes);
/* Waits until so many more rows are acknowledged. */
void sql_load_wait(struct sql_load *l, uint64_t more);
/* While PAUSED, the clients begin no further row. */
void sql_load_pause(struct sql_load *l, bool paused);
/* Ends the clients; what they remember stays. Twice is fine. */
void sql_load_stop(struct sql_load *l);
/* On each node by itself: every acknowledged row once, no refused one, a transaction whole or not at all, and
 * the same rows as on the others. Call it settled, and the load stopped. */
void sql_load_check(struct sql_load *l);
void sql_load_free(struct sql_load *l); /* NULL is fine */

#endif
