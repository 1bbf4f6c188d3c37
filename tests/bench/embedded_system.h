/* embedded_system: what statements_bench needs of a database inside its process. Each function ends the
 * process after an error. */
#ifndef QUORATE_TESTS_BENCH_EMBEDDED_SYSTEM_H
#define QUORATE_TESTS_BENCH_EMBEDDED_SYSTEM_H

#include <dlfcn.h>
#include <err.h>
#include <stdint.h>
#include <stdlib.h>

/* A row of the benchmark's tables. */
struct person {
    int64_t id;
    char name[24], mail[40];
    int64_t visits;
    double balance;
};

struct embedded_system {
    /* Starts the system NAME from the loaded LIBRARY, with its files in DIR. */
    void (*start)(const char *name, void *library, const char *dir);
    /* Returns a connection, for one thread. */
    void *(*connect)(void);
    void *(*prepare)(void *connection, const char *sql);
    /* Runs a statement without rows. Its parameters are the columns of PERSON; it has none if that is NULL.
     */
    void (*write)(void *statement, const struct person *person);
    /* Runs a query of persons with the parameter ID, and reads each value. Returns the sum of their visits.
     */
    int64_t (*read)(void *statement, int64_t id);
};

/* Plain SQLite and Quorate have the same calls. */
extern const struct embedded_system stepping_system, dqlite_system;

static inline void *embedded_symbol(void *library, const char *name)
{
    void *symbol = dlsym(library, name);

    if (symbol == NULL) {
        errx(EXIT_FAILURE, "%s", dlerror());
    }
    return symbol;
}

#endif
