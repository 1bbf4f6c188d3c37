/* sql_client: what transactions_bench needs of a database: one connection that runs one statement at a time.
 */
#ifndef QUORATE_TESTS_BENCH_SQL_CLIENT_H
#define QUORATE_TESTS_BENCH_SQL_CLIENT_H

#include <stdint.h>

enum { SQL_VALUES_MAX = 4, SQL_STATEMENTS_MAX = 16 };

enum sql_end {
    SQL_DONE,
    SQL_CONFLICT, /* roll back, and run the transaction again */
};

struct sql_statement {
    unsigned number; /* below SQL_STATEMENTS_MAX: a client may prepare it once */
    const char *sql; /* with $1, $2 and so on, in this order; without quotes and backslashes */
    unsigned values;
};

/* Each function ends the process after any other error. */
struct sql_client {
    void *(*connect)(const char *address);
    /* RET_VALUE: the first integer of its answer; 0 if there is none. */
    enum sql_end (*run)(void *connection, const struct sql_statement *statement, const int64_t *values,
                        int64_t *ret_value);
};

extern const struct sql_client quorate_client, postgresql_client, dqlite_client;

/* For the clients. ADDRESS: 127.0.0.1:PORT. */
int sql_connect_socket(const char *address);
void sql_send(int fd, const void *p, unsigned long n);
[[noreturn]] __attribute__((format(printf, 1, 2))) void sql_die(const char *format, ...);

#endif
