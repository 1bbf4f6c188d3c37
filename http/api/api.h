/* api: the state that all endpoints of the HTTP API share, and the answers that they have in common. */
#ifndef QUORATE_HTTP_API_API_H
#define QUORATE_HTTP_API_API_H

#include <stdatomic.h>

#include "base/env.h"
#include "base/json.h"
#include "base/metrics.h"
#include "cluster/replica/replica.h"
#include "http/access/origin.h"
#include "http/conditions/condition_watch.h"
#include "http/conditions/status_version.h"

struct accounts;
struct login;
struct uv_loop_s;
struct waiting;

/* The rqlite version that rqlite's clients expect, followed by this product's name. */
#define API_VERSION "v9.4.5-quorate"

enum {
    API_REQUEST_TIMEOUT_MS = 30000,
    API_COMMAND_MAX = 16 * 1024 * 1024,
    API_BODY_MAX = 8 * 1024 * 1024,
    API_REPLY_MAX = 64 * 1024 * 1024,
    API_NAME_MAX = 1024, /* most bytes of a resource's name in a URL path */
};

struct api_config {
    struct replica *replica; /* the replica, the env and the metrics are borrowed, not copied */
    struct metrics *metrics; /* the registry of the metrics that /metrics shows */
    struct env *env;
    const char *vfs;             /* the VFS for SQLite files in the node's directory; NULL: the default */
    uint64_t request_timeout_ms; /* default for the parameter `timeout`; 0: API_REQUEST_TIMEOUT_MS */
    /* True if the time that a write spends executing does not count towards the default timeout, which then
     * limits only waiting (requester.h). */
    bool is_patient;
    uint64_t command_max; /* most bytes of a request's body; 0: API_COMMAND_MAX */
    uint64_t body_max;    /* most bytes of a request body that waits in memory; 0: API_BODY_MAX */
    uint64_t reply_max;   /* most bytes of an answer's body in memory; 0: API_REPLY_MAX */
    /* /db/load splits its input into log entries of this many bytes. The default (0) and the maximum are
     * LOAD_API_PIECE_BYTES. */
    uint64_t piece_bytes;
    /* Writes LINE to the node's log. May be NULL. */
    void (*log)(void *ctx, const char *line);
    /* Lets the node add further members to the object "quorate" of /status. May be NULL. */
    void (*put_status)(void *ctx, struct json *j);
    /* Adds the JSON member "events" to a status report: the node's events with an id above AFTER. May be
     * NULL. */
    void (*put_events)(void *ctx, struct json *j, uint64_t after);
    /* Adds the JSON member "curves", the recent values of the metrics, to a status report. May be NULL. */
    void (*put_metric_history)(void *ctx, struct json *j);
    /* Begins the rotation of the node's data key. NULL if the node has no key. */
    int (*rotate_key)(void *ctx, struct error *e);
    /* Starts deleting the extra copies of the database that the node has made, such as for a test restore.
     * Returns true if none is left. May be NULL. */
    bool (*drop_copies)(void *ctx);
    /* The functions of node/faults.h, and their first argument. NULL: the API has no node. */
    int (*inject_fault)(void *faults, const char *text, bool responds_first, struct error *e);
    void (*put_faults)(void *faults, struct json *j);
    void *faults;
    void *ctx; /* the context pointer for the callbacks of this configuration; see api_owner() */
    /* The origins of web pages that may use the node (origin.h); NULL allows only the node's own pages. The
     * string must outlive the api. */
    const char *allow_origin;
    /* The user accounts; NULL allows every request. The API takes ownership, even if its creation fails. */
    struct accounts *accounts;
    struct uv_loop_s *loop; /* the event loop, borrowed; needed only to check logins to accounts */
    bool encrypts;          /* true if a dump needs the parameter plain */
    unsigned waiting_max;   /* limit of reads that wait for a change; 0: WAITING_MAX (waiting.h) */
};

enum api_metric {
    API_HRANA_PIPELINES,
    API_HRANA_CURSORS,
    API_HRANA_FAILED,
    API_SUBSCRIBERS,
    API_FOLLOW_READS,
    API_METRICS
};

/* The shared state of the endpoints in http/. Other code treats it as opaque. */
struct api {
    struct api_config config;
    unsigned holders; /* reference count; see api_hold() */
    bool closed;      /* true after service_free(); pending callbacks may then use only config.env */
    uint64_t id;      /* this node's member id */
    char address[PEERS_ADDRESS_MAX + 1];
    struct origin_rules origins;
    uint64_t started_wall_ms; /* Unix time at which the HTTP API started */
    uint64_t started_ms;      /* time at which the HTTP API started, by env_now_ms() */
    /* The last "sequence_number" given to a write with rqlite's parameter `queue`; 0 before the first. */
    int64_t sequence_number;
    struct list deferred;   /* pending requests to notify when the replica stops; see deferred_on_close() */
    bool dumping;           /* true while dump_api.c writes a copy of the database */
    uint64_t spooled;       /* counter for the names of spool files (spool.h) */
    unsigned upload_count;  /* blob uploads in progress */
    unsigned late_listings; /* reads of file_status.c that have outlasted their request */
    /* True while a large request body is in memory. Other large bodies wait in their files meanwhile. */
    bool large_body;
    char why[200];           /* error text for the last request body that service_sink() refused */
    struct waiting *waiting; /* the read requests that wait for a table to change */
    struct list followed;    /* the tables and stores whose changes clients follow (subscribers.h) */
    struct login *login;     /* checks clients' credentials; NULL if the node runs without accounts */
    struct metric metrics[API_METRICS];
    struct condition_watch conditions;
    struct status_version status_version;
    /* overflow.c uses the following fields to keep large answers in files. */
    char dir[REPLICA_DIR_MAX];  /* path of the node's data directory */
    _Atomic uint64_t overflows; /* a counter that gives each temporary file a unique name */
    /* The disk space that the replica needs, cached, and when that cache expires. */
    uint64_t disk_needed, disk_needed_until_ms;
};

/* Rereads this node's id and HTTP URL from the replica. Call it when the replica gets a new URL. */
void api_find_address(struct api *api);
/* Takes a reference to API, and returns API. An endpoint holds one while it waits for a callback, and checks
 * api->closed in that callback. Call it only on the event loop's thread. */
struct api *api_hold(struct api *api);
void api_release(struct api *api);
/* Returns the callback context (config.ctx) that API was created with. API points to a struct api, but is
 * declared void *, because HTTP handlers receive it that way. */
void *api_owner(void *api);

/* Sets the header X-Quorate-Leader to the leader's URL, if this node is not the leader and knows that URL. */
void api_name_leader(struct api *api, struct http_request *r);
/* Redirects R to the leader with 301, keeping its path and query. Returns false, without answering, if the
 * leader's URL is unknown. */
bool api_redirect(struct api *api, struct http_request *r);
/* Initializes BODY and J, and opens a JSON object. The JSON is indented if R has the parameter `pretty`. */
void api_begin_json(const struct http_request *r, struct buf *body, struct json *j);
/* Closes the JSON object that api_begin_json() has opened in J, and answers request R with it. */
void api_respond_json(struct http_request *r, int status, struct json *j);
/* Returns the rest of R's path, not decoded, from the first {name} of its route. R must have a route. */
const char *api_path_rest(struct http_request *r);
/* Percent-decodes the variable end of R's path (api_path_rest()) into RET_NAME. Returns false unless the
 * result is 1 to MAX bytes of UTF-8 without NUL. */
bool api_read_name(struct http_request *r, size_t max, char *ret_name);

#define API_JSON "application/json; charset=utf-8"
/* The Content-Type for Hrana. @libsql/client shows an error's message only if the type is exactly this. */
#define API_HRANA_JSON "application/json"

#endif
