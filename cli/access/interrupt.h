/* interrupt: lets Ctrl-C cancel a request instead of killing the process, so that a command can roll back its
 * transaction and say what has become of its write. Outside of a request, and the second time, Ctrl-C kills.
 */
#ifndef QUORATE_CLI_ACCESS_INTERRUPT_H
#define QUORATE_CLI_ACCESS_INTERRUPT_H

#include "clients/c/client.h"

/* Makes Ctrl-C cancel the running request of CLIENT, which must stay valid until interrupt_end(). Does
 * nothing if SIGINT is ignored. */
void interrupt_catch(struct client *client);
/* Stops catching Ctrl-C, and returns RV, the command's result. If Ctrl-C was pressed, prints any error and
 * ends the process by SIGINT instead, so that a calling script stops, too. */
int interrupt_end(int rv, const struct error *e);

#endif
