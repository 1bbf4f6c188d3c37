/* steps: prints what the operator does after quorate setup: the commands that copy files to the machines, and
 * start, restore or drop a database there. */
#ifndef QUORATE_CLI_SETUP_STEPS_H
#define QUORATE_CLI_SETUP_STEPS_H

#include "cli/setup/setup.h"

struct steps {
    /* The options of `quorate restore` that choose the point in time, such as --at, each after a space. */
    const char *moment;
    /* The name of the database whose backups are to be restored; NULL accepts those of any database. */
    const char *backups_of;
    /* The database whose configuration has the key and credentials for reading the backups. */
    const struct setup *source;
    struct buf commands; /* the shell commands printed for the operator so far, each followed by a NUL */
};

/* Prints the installation steps for each machine that this run of setup added, changed, or gave a new
 * certificate. Errors: as setup_options(). */
[[nodiscard]] int steps_install(struct steps *t, const struct setup *s, struct error *e);
/* Prints how to connect to the database S. Also prints `quorate member remove` for each node removed from the
 * COUNT databases of ALL. */
void steps_use(const struct setup *s, struct setup *const *all, unsigned count);
/* Prints the shell script that restores the existing database S. Errors: Q_CONFLICT if the first node's
 * configuration contains the master key itself (option `key`), which the script would expose; those of
 * setup_options(). */
[[nodiscard]] int steps_restore(struct steps *t, const struct setup *s, struct error *e);
/* Prints the commands that delete the database S on each machine that has not yet confirmed its deletion. */
void steps_drop(struct steps *t, const struct setup *s);
/* Runs the shell commands that were printed for the operator. Stops at the first failure unless GOES_ON is
 * true. Errors: Q_IO if a command failed. */
[[nodiscard]] int steps_run(const struct steps *t, bool goes_on, struct error *e);

#endif
