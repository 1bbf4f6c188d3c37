/* calls: calls the stored procedures (store.sql) that keep an SQLite file in the cluster. It sends them over
 * HTTP to any node that answers, preferably the leader. A write has an idempotency key, so every call can be
 * retried until a node answers or the timeout expires.
 *
 * libcurl is loaded at the first call, and the answers are read without a JSON library: any library that this
 * preloaded library linked would replace the program's own copy. One thread at a time. */
#ifndef QUORATE_CLIENTS_FILE_CALLS_H
#define QUORATE_CLIENTS_FILE_CALLS_H

#include "backup/s3/libcurl.h"
#include "base/buf.h"

enum { CALLS_NAME_MAX = 64 };

struct calls {
    char name[CALLS_NAME_MAX + 1]; /* the name under which the cluster stores the database file */
    unsigned node;                 /* the endpoint that the next request tries first */
    /* Unless NULL, this transfers the request of EASY in place of curl_easy_perform(). */
    CURLcode (*perform)(struct calls *c, const struct libcurl *curl);
    CURL *easy;
    /* The fields below are private to this module. */
    unsigned generation;
    /* The HTTP socket, which stays open for reuse after the program closes its database. Before reusing it,
     * the next request checks that the program has not closed this descriptor. */
    int resting_fd;
    /* The socket's inode reveals whether the program has closed or reused the descriptor. It is 0 if not
     * recorded. */
    uint64_t resting_inode;
    uint64_t seek_ms; /* the time at which requests begin to look for the cluster's leader again */
    struct buf request, answer, headers;
    const char *row; /* The search for the next result row continues at this position in the JSON response. */
};

/* Returns Q_INVALID unless NAME is a valid name for a file stored in the cluster. */
[[nodiscard]] int calls_check_name(const char *name, struct error *e);
void calls_init(struct calls *c, const char *name);
void calls_close(struct calls *c);
/* Records the HTTP socket, so that the next request can check that it is still open. Call this when the
 * program closes its database, because the program may then close all descriptors. */
void calls_rest(struct calls *c);

/* Adds a call of PROCEDURE to the next request. NAMES lists its parameters, separated by spaces; VALUES has
 * one value for each. */
void calls_add(struct calls *c, const char *procedure, const char *names, const int64_t *values);
/* Adds the N bytes at P, as the parameter "data", to the procedure call that calls_add() added last. */
void calls_add_data(struct calls *c, const uint8_t *p, size_t n);
/* Moves the calls that were added to FROM to the end of TO's request. Both must have a call. */
void calls_move(struct calls *to, struct calls *from);
/* Forgets the calls that were added. */
void calls_drop(struct calls *c);
/* Sends the request as one transaction. Errors: Q_UNKNOWN if a write may have been applied; Q_NO_LEADER,
 * Q_DENIED, Q_NOT_FOUND, Q_NO_SPACE; Q_IO for all other refusals. */
[[nodiscard]] int calls_send(struct calls *c, bool writes, uint64_t timeout_ms, struct error *e);
/* Posts the JSON text BODY to TARGET, once, on the current node. A TIMEOUT_MS of 0 means none. Returns the
 * HTTP status, or 0 without a response. After that or an error status, the next node becomes current. */
long calls_post(struct calls *c, const char *target, const char *body, uint64_t timeout_ms);

/* Makes the functions below read the result with this INDEX, from 0, among the results that have rows. */
void calls_choose_result(struct calls *c, size_t index);
/* Returns the JSON value of COLUMN in the last result that has rows, or "" if there is none. The value is not
 * terminated: the rest of the answer follows it. */
const char *calls_value(const struct calls *c, const char *column);
/* Returns the value of COLUMN in the cluster's last response as an integer; 0 if it is NULL or missing. */
int64_t calls_number(const struct calls *c, const char *column);
/* Appends the next blob in the column "data" of the cluster's answer to TO. Returns false if there is
 * none. */
bool calls_next_data(struct calls *c, struct buf *to);

#endif
