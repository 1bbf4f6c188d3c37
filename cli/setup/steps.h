/* steps: writes what the operator does after a request to a setup directory: the commands that copy files to
 * the machines, and start, restore or drop a database there. Each function needs the directory open, after
 * the call for that request; only steps_run() does not. */
#ifndef QUORATE_CLI_SETUP_STEPS_H
#define QUORATE_CLI_SETUP_STEPS_H

#include <stdio.h>

#include "base/reporter.h"
#include "cli/setup/setup_directory.h"

struct steps {
    FILE *out;
    const struct setup_directory *directory;
    struct buf commands; /* the shell commands written so far, each followed by a NUL; the caller closes it */
};

/* Writes the installation steps for each machine that was added, changed, or got a new certificate, and how
 * to connect to the database. Errors: as setup_options(). */
[[nodiscard]] int steps_install(struct steps *t, struct error *e);
/* Writes the shell script that restores the existing database. Errors: Q_CONFLICT if the first node's
 * configuration contains the master key itself (option `key`), which the script would expose; those of
 * setup_options(). */
[[nodiscard]] int steps_restore(struct steps *t, struct error *e);
/* Writes the commands that delete the database on each machine that has not yet confirmed its deletion. */
void steps_drop(struct steps *t);
/* Runs the commands, with the output of this process, and reports each. Stops at the first failure unless
 * GOES_ON is true. Errors: Q_IO if a command failed. */
[[nodiscard]] int steps_run(const struct steps *t, bool goes_on, struct reporter *reporter, struct error *e);

#endif
