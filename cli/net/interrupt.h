/* interrupt: lets Ctrl-C cancel a request instead of killing the process, so that a command can roll back its
 * transaction and say what has become of its write. Outside of a request, and the second time, Ctrl-C kills.
 */
#ifndef QUORATE_CLI_NET_INTERRUPT_H
#define QUORATE_CLI_NET_INTERRUPT_H

#include "cli/net/client.h"

/* Sets the CANCEL of CLIENT, which is kept until interrupt_end(). Does nothing if SIGINT is ignored. */
void interrupt_catch(struct client *client);
/* Returns RV, the result of the command. After a Ctrl-C it prints E if RV is an error, and ends the process
 * by SIGINT, so that a calling script stops, too. */
int interrupt_end(int rv, const struct error *e);

#endif
