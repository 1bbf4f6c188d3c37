/* dqlite, with prepared statements. One transaction writes at a time, and the others get SQLITE_BUSY at once:
 * they wait as SQLite's own busy handler does. */
#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "tests/bench/dqlite_wire.h"
#include "tests/bench/sql_client.h"

enum { WAIT_MAX_MS = 64 };

struct dqlite {
    struct dqlite_wire wire;
    uint64_t prepared[SQL_STATEMENTS_MAX];
    bool is_prepared[SQL_STATEMENTS_MAX];
};

static void *connect_dqlite(const char *address)
{
    struct dqlite *d = calloc(1, sizeof *d);

    if (d == NULL) {
        sql_die("out of memory");
    }
    dqlite_wire_open(&d->wire, sql_connect_socket(address));
    return d;
}

/* A write returns no rows, but its answer has the id of the new one. */
static void prepare(struct dqlite *d, const struct sql_statement *statement)
{
    const char *returning = strstr(statement->sql, " RETURNING");
    size_t n = returning != NULL ? (size_t)(returning - statement->sql) : strlen(statement->sql);

    d->prepared[statement->number] = dqlite_wire_prepare(&d->wire, statement->sql, n);
    d->is_prepared[statement->number] = true;
}

static enum sql_end run_dqlite(void *connection, const struct sql_statement *statement, const int64_t *values,
                               int64_t *ret_value)
{
    static const uint8_t types[SQL_VALUES_MAX] = {SQLITE_INTEGER, SQLITE_INTEGER, SQLITE_INTEGER,
                                                  SQLITE_INTEGER};
    struct dqlite *d = connection;
    bool reads = strncmp(statement->sql, "SELECT", strlen("SELECT")) == 0;
    uint64_t code;

    if (!d->is_prepared[statement->number]) {
        prepare(d, statement);
    }
    dqlite_wire_begin(&d->wire, reads ? DQLITE_QUERY : DQLITE_EXECUTE, d->prepared[statement->number], types,
                      statement->values);
    for (unsigned i = 0; i < statement->values; i++) {
        buf_put_u64(&d->wire.request, (uint64_t)values[i]);
    }
    for (long ms = 1; (code = dqlite_wire_exchange(&d->wire)) == SQLITE_BUSY;
         ms = ms < WAIT_MAX_MS ? 2 * ms : ms) {
        nanosleep(&(struct timespec){.tv_nsec = ms * 1000000}, NULL);
    }
    /* The one value of a query is its last word but one. */
    struct cursor response = d->wire.response;
    *ret_value = (int64_t)get_le64(reads ? response.end - (ptrdiff_t)2 * DQLITE_WORD : response.p);
    return code == SQLITE_OK ? SQL_DONE : SQL_CONFLICT;
}

const struct sql_client dqlite_client = {connect_dqlite, run_dqlite};
