/* wide_client: a client whose writes change all rows of a table of about 20 pages. Most of them fail late and
 * are undone, and some are long enough to go in parts. With a small cache (sizes.h), SQLite has spilled their
 * pages into the WAL by then.
 *
 * Each write that succeeds adds 1 to each row. A linearizable read must find the same number in all rows, and
 * that number counts each acknowledged write, and no write that has failed or was refused. */
#ifndef QUORATE_TESTS_SIM_WIDE_CLIENT_H
#define QUORATE_TESTS_SIM_WIDE_CLIENT_H

#include "tests/sim/coverage.h"
#include "tests/sim/group.h"

struct wide_client;

/* GROUP and COVERAGE are kept. Returns NULL if the seed has no such client. All functions accept NULL. */
struct wide_client *wide_client_new(struct group *group, struct coverage *coverage, uint64_t seed);
/* The client begins no further write, and reads until it gets an answer. */
void wide_client_stop(struct wide_client *c);
/* True if the client was stopped, and has judged its last read. */
bool wide_client_idle(const struct wide_client *c);
/* Call it after all machines are off. */
void wide_client_free(struct wide_client *c);

#endif
