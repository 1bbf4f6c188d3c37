/* results: sends SQL to the cluster, and reads the results. RESULTS is always the JSON array of a response,
 * with one element for each statement.
 *
 * Errors of all functions: those of client_ask(); Q_CORRUPT for a response without results; Q_UNKNOWN; Q_SQL
 * with SQLite's message, and in e->number the failed statement, counted from 1. */
#ifndef QUORATE_CLI_IMPORT_WRITING_RESULTS_H
#define QUORATE_CLI_IMPORT_WRITING_RESULTS_H

#include "clients/c/client.h"

/* Returns the first error in ROOT, a whole response. Errors also: Q_IO if the request failed as a whole. */
[[nodiscard]] int results_check(const json_t *root, struct error *e);
/* The same for the response BODY, with errors for a user who has several statements: the message names the
 * failed one. A request that failed as a whole, as at its commit, gives Q_SQL with the number 0. The caller
 * releases RET_RESULTS, or passes NULL. */
[[nodiscard]] int results_read(const struct buf *body, json_t **ret_results, struct error *e);

/* Returns a linearizable read of the JSON text BODY, which is borrowed. */
struct client_request results_read_request(const void *body, size_t len);
/* Sends that request, and calls results_read(). */
[[nodiscard]] int results_fetch(struct client *client, const void *body, size_t len, json_t **ret_results,
                                struct error *e);
/* The same for one statement. FORMAT is as for insert_format(). */
[[nodiscard]] int results_query(struct client *client, json_t **ret_results, struct error *e,
                                const char *format, ...);

/* Returns the rows of a statement, counted from 0. They are borrowed. */
static inline json_t *results_rows(const json_t *results, size_t statement)
{
    return json_object_get(json_array_get(results, statement), "values");
}

/* Returns a row of the first statement, borrowed, or NULL if there is none. */
static inline const json_t *results_row(const json_t *results, size_t row)
{
    return json_array_get(results_rows(results, 0), row);
}

/* Return value I of a row as an integer or as text; 0 or "" if the value has another type. */
static inline int64_t results_integer(const json_t *row, size_t i)
{
    return json_integer_value(json_array_get(row, i));
}

static inline const char *results_text(const json_t *row, size_t i)
{
    return json_is_string(json_array_get(row, i)) ? json_string_value(json_array_get(row, i)) : "";
}

/* Returns how many rows all statements have changed. */
uint64_t results_changes(const json_t *results);

#endif
