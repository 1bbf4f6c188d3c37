/* setup_directory: applies a request to the directory of `quorate setup`, which has a default database and
 * any number of named ones (setup.h). It decides which databases the request affects, and checks the change
 * for all of them before it writes a file. */
#ifndef QUORATE_CLI_SETUP_SETUP_DIRECTORY_H
#define QUORATE_CLI_SETUP_SETUP_DIRECTORY_H

#include "cli/setup/setup.h"

/* Callers only read the fields. */
struct setup_directory {
    const struct setup_request *request;
    struct setup **all; /* even dropped databases: the default one, then the rest by name */
    unsigned count;
    struct setup *chosen; /* the database of the request */
    struct setup **changed;
    unsigned changed_count;
    /* The name of the database whose backups are to be restored; NULL accepts those of any database. */
    const char *backups_of;
    /* The database whose configuration has the key and credentials for reading these backups. */
    const struct setup *source;
    int lock;
};

/* Locks and reads the directory, which need not exist. REQUEST is kept. Close R also after an error. Errors:
 * Q_NOT_FOUND, Q_CONFLICT or Q_INVALID if the request does not fit the directory; those of setup_read(). */
[[nodiscard]] int setup_directory_open(struct setup_directory *r, const struct setup_request *request,
                                       struct error *e);
void setup_directory_close(struct setup_directory *r);

/* Writes the files for any request that neither lists, drops, nor restores an existing database. Errors:
 * those of setup.h; Q_CONFLICT also if a port belongs to another database. */
[[nodiscard]] int setup_directory_change(struct setup_directory *r, struct error *e);
/* For a restore of an existing database, decides whether its own backups are meant or those of another. It
 * cannot read them, so the steps check them. Errors: Q_MISMATCH if they are of another database, and the
 * request does not name it; Q_CONFLICT if a data directory contains backups or another database. */
[[nodiscard]] int setup_directory_choose_backups(struct setup_directory *r, struct error *e);

struct setup_drop {
    unsigned machines_left;                  /* that have not confirmed */
    char kept[PATH_MAX + SETUP_PLACE_BYTES]; /* the database's folder once none is left */
};

/* Begins or continues the drop of a named database. It is complete only when every machine has confirmed it,
 * since machines that missed it could form a majority and keep the database running. Errors: Q_INVALID or
 * Q_NOT_FOUND for a wrong confirmation; Q_CONFLICT as above; those of setup_files.h. */
[[nodiscard]] int setup_directory_drop(struct setup_directory *r, struct setup_drop *ret_drop,
                                       struct error *e);

#endif
