/* dqlite_wire: a client's end of dqlite's wire protocol
 * (https://canonical.com/dqlite/docs/reference/wire-protocol), for benchmarks. Each function ends the process
 * after an error, except for the errors of a locked database. */
#ifndef QUORATE_TESTS_BENCH_DQLITE_WIRE_H
#define QUORATE_TESTS_BENCH_DQLITE_WIRE_H

#include "base/buf.h"

enum { DQLITE_WORD = 8 };
enum dqlite_request { DQLITE_OPEN = 3, DQLITE_PREPARE = 4, DQLITE_EXECUTE = 5, DQLITE_QUERY = 6 };

struct dqlite_wire {
    int fd;
    struct buf request;
    struct cursor response; /* the last response, without its header */
    /* Private: the bytes that have arrived, of which the first USED belong to earlier responses. */
    size_t used, received;
    uint8_t input[64 * 1024];
};

/* Opens a database through the connected socket FD. */
void dqlite_wire_open(struct dqlite_wire *w, int fd);
/* Compiles the N bytes of SQL, and returns the statement's id. */
uint64_t dqlite_wire_prepare(struct dqlite_wire *w, const char *sql, size_t n);
/* Begins a request that runs STATEMENT. Append its COUNT values, which have SQLite's TYPES, to w->request. */
void dqlite_wire_begin(struct dqlite_wire *w, enum dqlite_request kind, uint64_t statement,
                       const uint8_t *types, unsigned count);
void dqlite_wire_put_text(struct dqlite_wire *w, const char *text, size_t n);
/* Sends the request, and receives the first response. Returns SQLite's code. */
uint64_t dqlite_wire_exchange(struct dqlite_wire *w);
/* Receives the next response: the rows of a query arrive in several. Returns SQLite's code. */
uint64_t dqlite_wire_receive(struct dqlite_wire *w);

#endif
