/* server: quorate setup --install. On a server with only the unpacked release archive, it installs what the
 * package quorate-server would: the Unix user, its directories, the systemd units, and the programs on the
 * PATH. */
#ifndef QUORATE_CLI_SETUP_SERVER_H
#define QUORATE_CLI_SETUP_SERVER_H

#include "cli/setup/setup.h"

#define SERVER_LINKS "/usr/local/bin"

struct server_installation {
    char top[PATH_MAX];       /* the folder of the unpacked archive */
    struct setup_files files; /* counts the units */
    bool had_units;           /* true if an earlier call had installed them */
};

/* Installs Quorate from the unpacked release archive that contains this program. Keeps existing files, except
 * the systemd units and symlinks from an earlier call. Starts and stops no node.
 *
 * Errors, before any change: Q_NOT_FOUND if
 * the archive or systemd is missing; Q_DENIED if the user is not root, or the unit could not run the programs
 * safely; Q_CONFLICT if another installation is in the way. Later errors are Q_IO and other codes derived
 * from errno, after which the call may be repeated. */
[[nodiscard]] int server_install(struct server_installation *ret_done, struct error *e);

#endif
