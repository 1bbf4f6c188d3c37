/* streamer: a client of a stream in the simulated cluster of cluster.h. */
#ifndef QUORATE_TESTS_UNIT_CLUSTER_STREAMER_H
#define QUORATE_TESTS_UNIT_CLUSTER_STREAMER_H

#include "cluster/streams/stream_request.h"
#include "tests/unit/cluster/cluster.h"

/* A client that sends one request at a time. A copy of it repeats its next request. */
struct streamer {
    struct stream_request request;
    struct stream stream;
    uint8_t steps[1024];
    bool waits;
    enum error_code error;
    enum replay replay;
    uint32_t code;             /* of the step that failed; 0: none did */
    char text[ERROR_TEXT_MAX]; /* of that failure */
    int64_t value;             /* the first of the last row */
};

/* The callback of its requests. */
void answered(struct stream_request *request, const struct stream_answer *answer);
/* Fills the REQUEST of S. A | in SQL divides scripts: the step behind it has no condition. */
void prepare_request(struct streamer *s, const char *sql);
/* Submits such a request, and returns S at once. */
struct streamer *ask_stream(struct streamer *s, struct group_node *node, const char *sql);
/* Waits for the answer; returns the code of SQLite. */
uint32_t code_of(struct streamer *s);
uint32_t run(struct streamer *s, struct group_node *node, const char *sql);

#endif
