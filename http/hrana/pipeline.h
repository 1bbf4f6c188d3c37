/* pipeline: turns the JSON body of a Hrana request into the steps of one stream request, and remembers which
 * steps answer which of its requests. Requests about stored SQL are done here, in the baton.
 *
 * Time and memory are linear in the body and the steps. Any thread. */
#ifndef QUORATE_HTTP_HRANA_PIPELINE_H
#define QUORATE_HTTP_HRANA_PIPELINE_H

#include "http/hrana/baton.h"
#include "storage/command/steps.h"

enum {
    PIPELINE_REQUESTS_MAX = 100000,
    PIPELINE_NESTING_MAX = 32, /* of conditions in each other */
};

enum pipeline_type {
    PIPELINE_EXECUTE,
    PIPELINE_BATCH,
    PIPELINE_SEQUENCE,
    PIPELINE_DESCRIBE,
    PIPELINE_STORE_SQL,
    PIPELINE_CLOSE_SQL,
    PIPELINE_GET_AUTOCOMMIT,
    PIPELINE_CLOSE,
    PIPELINE_TYPES
};

/* Why a request fails without any step, while the others run. */
enum pipeline_refusal {
    PIPELINE_ACCEPTED,
    PIPELINE_STREAM_CLOSED,
    PIPELINE_SQL_NOT_FOUND,
    PIPELINE_SQL_EXISTS,
    PIPELINE_SQL_STORE_FULL,
};

struct pipeline_request {
    enum pipeline_type type;
    enum pipeline_refusal refusal;
    uint32_t steps; /* how many; they follow those of the request before it */
    bool explains;  /* PIPELINE_DESCRIBE: the statement is an EXPLAIN */
};

/* The caller zeroes it and fills the first part. */
struct pipeline {
    bool is_cursor;     /* the body is that of /v3/cursor: its batch becomes the only request */
    struct baton baton; /* a new one, which that of the body replaces */
    struct steps steps; /* with the limit of its bytes */

    struct pipeline_request *requests;
    size_t count, cap;
    bool has_baton; /* the body had one */
    bool closes;    /* the stream ends with it */
};

/* Errors: Q_INVALID, which names the request and its member; Q_TOO_BIG; Q_NOMEM. */
int pipeline_parse(struct pipeline *p, const void *body, size_t n, struct error *e);
void pipeline_close(struct pipeline *p);

/* As a JSON string, with its quotes. Static. */
const char *pipeline_type_json(enum pipeline_type type);

#endif
