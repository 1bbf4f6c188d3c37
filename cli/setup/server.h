/* server: quorate setup --install. On a server with only the unpacked archive, it installs what the package
 * quorate-server would: the user, its directories, the systemd units, and the programs on the PATH. */
#ifndef QUORATE_CLI_SETUP_SERVER_H
#define QUORATE_CLI_SETUP_SERVER_H

#include "cli/common/args.h"

/* Installs the archive that this program belongs to. Keeps existing files, except the units and links of an
 * earlier call. Starts and stops no node.
 *
 * Errors, before any change: Q_INVALID A has other options or arguments; Q_NOT_FOUND no archive or systemd;
 * Q_DENIED not root, or the unit could not run the programs safely; Q_CONFLICT another installation.
 * Later: Q_IO and others of errno, after which the call may be repeated. */
int server_install(const struct args *a, struct error *e);

#endif
