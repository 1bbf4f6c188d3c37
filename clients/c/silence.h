/* silence: distinguishes a long request from a hung node or a connection that loses bytes. When no byte has
 * moved for a second, a probe on a new connection asks the node whether the request is still running
 * (http/status/health_api.h). If it is, the client waits as long as the work takes.
 *
 * The process remembers the nodes that were silent, so that a command's next request starts at another
 * node. */
#ifndef QUORATE_CLIENTS_C_SILENCE_H
#define QUORATE_CLIENTS_C_SILENCE_H

#include <stdint.h>

#include "base/reporter.h"
#include "clients/c/endpoints.h"

/* How long the client waits for an unresponsive node if it can send the request to another node. */
enum { SILENCE_BRIEF_MS = 2000 };

/* The state for detecting that a node has stopped responding to one request. Initialize it with zeros. */
struct silence {
    /* The caller sets the fields `patience_ms`, `stall_ms` and `stays`, and may change them during a
     * request. */
    /* How long the node may leave a liveness probe unanswered before the request is abandoned. */
    uint64_t patience_ms;
    /* The request is abandoned if a partly received response stalls this long, even if the node is alive. */
    uint64_t stall_ms;
    /* True to keep waiting even if liveness probes get no answer, because there is no other node to try. */
    bool stays;
    /* True if the request was abandoned because probes found no node working on it. Callers only read it. */
    bool is_lost;
    /* The time at which a node last reported the request as running, or 0. Callers only read it. */
    uint64_t running_ms;
    /* The time at which the watched request last sent or received a byte. Callers only read it. */
    uint64_t moved_ms;
    /* True if the answer to the last liveness probe included the request's progress. Callers only read it. */
    bool has_progress;
    struct reporter *reporter; /* The caller may set this field to have the request's progress reported. */
    /* The remaining fields are private to this module. */
    bool has_reported;
    char header[sizeof "Quorate-Attempt: 123456789abcdef"];
    /* The number of consecutive probes for which the node did not know the watched request. */
    unsigned misses;
    /* The number of consecutive attempts to send a request that were abandoned because probes found no node
     * working on it. */
    unsigned losses;
    void *request, *question; /* libcurl's handles for the watched request and for the probe */
    uint64_t bytes, ask_ms;
};

/* Returns a Quorate-Attempt header with a new random id. The string is borrowed from S. */
char *silence_name_attempt(struct silence *s);
/* Starts watching the request that the libcurl handle CURL is about to send. CURL must stay valid while the
 * request is watched. */
void silence_begin(struct silence *s, void *curl);
void silence_close(struct silence *s);
void silence_report(struct silence *s, struct reporter_step step);
/* Calls reporter_end() if a step was reported, so that a short request leaves its caller's progress alone. */
void silence_end_report(struct silence *s);
/* True if the request should be abandoned. Call it from libcurl's progress callback, with the bytes SENT and
 * RECEIVED so far. Blocks for at most SILENCE_BRIEF_MS. */
bool silence_lasts(struct silence *s, uint64_t sent, uint64_t received);
/* True if the node at URL leaves a probe unanswered for SILENCE_BRIEF_MS; false if it refuses the connection.
 * Call it before a request that cannot be repeated. */
bool silence_node_hangs(struct silence *s, const char *url);
/* Returns the index of the first endpoint that this process has never found unresponsive, or 0 if there is
 * none. */
unsigned silence_first_endpoint(const struct endpoints *endpoints);

#endif
