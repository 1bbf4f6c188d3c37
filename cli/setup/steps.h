/* steps: prints what the operator does after quorate setup: the commands that copy files to the machines, and
 * start, restore or drop a database there. */
#ifndef QUORATE_CLI_SETUP_STEPS_H
#define QUORATE_CLI_SETUP_STEPS_H

#include "cli/setup/setup.h"

struct steps {
    const char *moment;         /* options for quorate restore that choose the moment, each behind a blank */
    const char *backups_of;     /* the database whose backups are restored; NULL: any */
    const struct setup *source; /* for steps_restore(): its options open the backups */
    struct buf commands;        /* those that were printed, each terminated */
};

/* For the machines that this run has added, renewed or changed. Errors: as setup_options(). */
int steps_install(struct steps *t, const struct setup *s, struct error *e);
/* How to use S, and how to remove the members that this run has removed from the COUNT databases of ALL. */
void steps_use(const struct setup *s, struct setup *const *all, unsigned count);
/* For a database that exists. Errors: Q_INVALID a moment is needed; as setup_options(). */
int steps_restore(struct steps *t, const struct setup *s, struct error *e);
/* For the machines that have not confirmed the drop. */
void steps_drop(struct steps *t, const struct setup *s);
/* Runs the printed commands with sh. A failure ends that unless GOES_ON. Errors: Q_IO a command failed. */
int steps_run(const struct steps *t, bool goes_on, struct error *e);

#endif
