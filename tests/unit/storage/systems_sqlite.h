/* systems_sqlite: for tests of what the SQLite of earlier releases does. */
#ifndef QUORATE_TESTS_UNIT_STORAGE_SYSTEMS_SQLITE_H
#define QUORATE_TESTS_UNIT_STORAGE_SYSTEMS_SQLITE_H

#include "storage/sql/build.h"

/* The SQLite on which entries of earlier releases run, in any build. */
static inline enum which_sqlite systems_sqlite(void)
{
    struct error e;

    return build_load(&e) == 0 ? LOADED_SQLITE : LINKED_SQLITE;
}

#endif
