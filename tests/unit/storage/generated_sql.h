/* generated_sql: random statements for the tests that compare stores. Many of them fail, or roll their
 * transaction back. */
#ifndef QUORATE_TESTS_UNIT_STORAGE_GENERATED_SQL_H
#define QUORATE_TESTS_UNIT_STORAGE_GENERATED_SQL_H

#include "base/buf.h"
#include "base/rng.h"

/* A statement for any database: on rows, triggers, foreign keys, FTS5, R-tree, or the schema. If IS_CALM is
 * true, it seldom changes more than rows. */
const char *generated_statement(struct rng *r, bool is_calm);

/* A command that leaves state in the connection, or depends on it. It needs that schema. The caller closes
 * it. */
struct buf generated_stateful_command(struct rng *r);
extern const char generated_stateful_schema[];

#endif
