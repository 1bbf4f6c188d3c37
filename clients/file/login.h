/* login: passes the login of `quorate run`, an Authorization header, to the program and its descendants.
 *
 * The login is encrypted with a one-time pad. The pad is in the environment, and the encrypted login is in an
 * inherited descriptor of a file in memory. Neither reveals anything alone: a program may publish its
 * environment, and a child whose environment was cleared gets no login. Each process keeps the encrypted
 * login in memory, so it can replace the descriptor for its children after it has closed it (intercept.c). */
#ifndef QUORATE_CLIENTS_FILE_LOGIN_H
#define QUORATE_CLIENTS_FILE_LOGIN_H

#include "base/error.h"

#define LOGIN_PAD_VARIABLE "QUORATE_FILE_PAD"

/* Sets the variable and opens the descriptor for HEADER. The process must have one thread. Errors: Q_TOO_BIG;
 * those of error_errno(). */
[[nodiscard]] int login_send(const char *header, struct error *e);
/* Returns the header that this process has inherited, in static memory, or NULL. One thread at a time. */
char *login_receive(void);

/* The functions below do nothing until login_receive() has found a login. Any thread. */

/* Returns the descriptor that children must inherit, and opens it again if necessary; or -1. */
int login_keep_open(void);
/* As login_keep_open(), but writes no memory, so a child of vfork() may call it. Returns a new descriptor,
 * which the caller closes if its exec fails, or -1 if none was opened. */
int login_open_for_exec(void);

#endif
