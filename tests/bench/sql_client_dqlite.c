/* dqlite's wire protocol (https://canonical.com/dqlite/docs/reference/wire-protocol), with prepared
 * statements. One transaction writes at a time, and the others get SQLITE_BUSY at once: they wait as SQLite's
 * own busy handler does. */
#include <sqlite3.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/buf.h"
#include "tests/bench/sql_client.h"

enum { WORD = 8, PROTOCOL = 1, INTEGER = 1, WAIT_MAX_MS = 64 };
enum { OPEN = 3, PREPARE = 4, EXECUTE = 5, QUERY = 6 }; /* requests */
enum { FAILURE = 0 };                                   /* an answer */

struct dqlite {
    int fd;
    uint64_t prepared[SQL_STATEMENTS_MAX]; /* the numbers of the database and the statement */
    bool is_prepared[SQL_STATEMENTS_MAX];
    struct buf request;
    uint8_t answer[4096];
};

static void begin_request(struct dqlite *d, uint8_t type)
{
    buf_clear(&d->request);
    buf_put_u64(&d->request, (uint64_t)type << 32);
}

static void put_text(struct dqlite *d, const char *text, size_t n)
{
    buf_put_bytes(&d->request, text, n);
    buf_put_zeros(&d->request, WORD - n % WORD);
}

/* Returns SQLite's code. The words of the answer follow its header. */
static uint64_t exchange(struct dqlite *d)
{
    buf_set_u32(&d->request, 0, (uint32_t)(d->request.len / WORD - 1));
    sql_send(d->fd, d->request.data, d->request.len);
    for (size_t n = 0; n < WORD || n < WORD + (size_t)get_le32(d->answer) * WORD;) {
        ssize_t more = read(d->fd, d->answer + n, sizeof d->answer - n);

        if (more <= 0) {
            sql_die("dqlite has closed the connection");
        }
        n += (size_t)more;
    }
    uint64_t code = d->answer[4] == FAILURE ? get_le64(d->answer + WORD) : SQLITE_OK;
    if (code != SQLITE_OK && code != SQLITE_BUSY && code != SQLITE_BUSY_SNAPSHOT) {
        sql_die("dqlite: %s", (const char *)d->answer + WORD + WORD);
    }
    return code;
}

static void *connect_dqlite(const char *address)
{
    struct dqlite *d = calloc(1, sizeof *d);
    uint8_t protocol[WORD] = {PROTOCOL};

    if (d == NULL) {
        sql_die("out of memory");
    }
    d->fd = sql_connect_socket(address);
    sql_send(d->fd, protocol, sizeof protocol);
    buf_init(&d->request, SIZE_MAX);
    begin_request(d, OPEN);
    put_text(d, "bench", strlen("bench"));
    buf_put_u64(&d->request, 0);
    put_text(d, "volatile", strlen("volatile"));
    exchange(d);
    return d;
}

/* A write returns no rows, but its answer has the id of the new one. */
static void prepare(struct dqlite *d, const struct sql_statement *statement)
{
    const char *returning = strstr(statement->sql, " RETURNING");

    begin_request(d, PREPARE);
    buf_put_u64(&d->request, 0);
    put_text(d, statement->sql,
             returning != NULL ? (size_t)(returning - statement->sql) : strlen(statement->sql));
    exchange(d);
    d->prepared[statement->number] = get_le64(d->answer + WORD);
    d->is_prepared[statement->number] = true;
}

static enum sql_end run_dqlite(void *connection, const struct sql_statement *statement, const int64_t *values,
                               int64_t *ret_value)
{
    struct dqlite *d = connection;
    bool reads = strncmp(statement->sql, "SELECT", strlen("SELECT")) == 0;
    uint64_t code;

    if (!d->is_prepared[statement->number]) {
        prepare(d, statement);
    }
    begin_request(d, reads ? QUERY : EXECUTE);
    buf_put_u64(&d->request, d->prepared[statement->number]);
    for (unsigned i = 0; statement->values > 0 && i < WORD; i++) {
        buf_put_u8(&d->request, i == 0 ? (uint8_t)statement->values : i <= statement->values ? INTEGER : 0);
    }
    for (unsigned i = 0; i < statement->values; i++) {
        buf_put_u64(&d->request, (uint64_t)values[i]);
    }
    for (long ms = 1; (code = exchange(d)) == SQLITE_BUSY; ms = ms < WAIT_MAX_MS ? 2 * ms : ms) {
        nanosleep(&(struct timespec){.tv_nsec = ms * 1000000}, NULL);
    }
    /* The one value of a query is its last word but one. */
    *ret_value = (int64_t)get_le64(d->answer + (reads ? ((size_t)get_le32(d->answer) - 1) * WORD : WORD));
    return code == SQLITE_OK ? SQL_DONE : SQL_CONFLICT;
}

const struct sql_client dqlite_client = {connect_dqlite, run_dqlite};
