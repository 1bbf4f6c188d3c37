/* slow_statements: makes a statement take virtual time, although its table is small. It takes about as many
 * milliseconds as follow SLOW_MARK in a comment of its text, and another time in each run. The linker puts
 * this module between the product and the linked SQLite.
 *
 * The piece of work sleeps between the statement's instructions, with its locks and its snapshot, and the
 * product can interrupt it there. If the statement completes, the work sleeps once more when its transaction
 * has ended, and its DONE is late. */
#ifndef QUORATE_TESTS_SIM_SLOW_STATEMENTS_H
#define QUORATE_TESTS_SIM_SLOW_STATEMENTS_H

#include "tests/lib/sim.h"

#define SLOW_MARK "takes ms: "

/* Call it before the nodes start. It affects those with sim_node_let_work_sleep(). One simulation at a time.
 */
void slow_statements_start(struct sim *sim);
/* While HURRIES is true, the statements run many times faster, so that they do not count against a limit of
 * liveness. */
void slow_statements_hurry(bool hurries);
/* Call it after all connections are closed. */
void slow_statements_end(void);

#endif
