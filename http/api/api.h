/* api: the state that all endpoints of the HTTP API share, and the answers that they have in common. */
#ifndef QUORATE_HTTP_API_API_H
#define QUORATE_HTTP_API_API_H

#include <stdatomic.h>

#include "base/env.h"
#include "base/metrics.h"
#include "cluster/replica/replica.h"
#include "http/access/origin.h"
#include "storage/command/json.h"

struct accounts;
struct login;
struct uv_loop_s;
struct waiting;

/* What rqlite's clients look for, and this product's name. */
#define API_VERSION "v9.4.5-quorate"

enum {
    API_REQUEST_TIMEOUT_MS = 30000,
    API_COMMAND_MAX = 16 * 1024 * 1024,
    API_BODY_MAX = 8 * 1024 * 1024,
    API_REPLY_MAX = 64 * 1024 * 1024,
    API_NAME_MAX = 1024, /* bytes of a name in a path */
};

struct api_config {
    struct replica *replica; /* kept, as are the next two */
    struct metrics *metrics; /* what /metrics shows */
    struct env *env;
    const char *vfs;             /* of SQLite's files in the node's directory; NULL: the default one */
    uint64_t request_timeout_ms; /* of requests without `timeout`; 0: API_REQUEST_TIMEOUT_MS */
    uint64_t command_max;        /* bytes of one request's body; 0: API_COMMAND_MAX */
    uint64_t body_max;           /* bytes of one body that waits in memory; 0: API_BODY_MAX */
    uint64_t reply_max;          /* bytes of one answer's body in memory; 0: API_REPLY_MAX */
    uint64_t piece_bytes;        /* of a load; 0 or more than LOAD_API_PIECE_BYTES selects that size */
    /* A line for the operator's log. NULL: nobody hears. */
    void (*log)(void *ctx, const char *line);
    /* Adds what only the owner knows to "quorate" in /status, as keys with values. NULL: nothing. */
    void (*put_status)(void *ctx, struct json *j);
    /* Adds the member "events": those with an id above AFTER. NULL: there are none. */
    void (*put_events)(void *ctx, struct json *j, uint64_t after);
    /* Adds the member "curves" to a report that has events. NULL: there are none. */
    void (*put_metric_history)(void *ctx, struct json *j);
    /* Begins the rotation of the node's data key. NULL: it has none. */
    int (*rotate_key)(void *ctx, struct error *e);
    /* Begins to delete the owner's copies of the database; true if none is left. NULL: it makes none. */
    bool (*drop_copies)(void *ctx);
    void *ctx; /* the owner's; see api_owner() */
    /* Web pages that may use the node: origin.h. Kept; NULL: none but its own. */
    const char *allow_origin;
    struct accounts *accounts; /* taken, also on failure; NULL: everybody may do everything */
    struct uv_loop_s *loop;    /* kept; only with accounts */
    bool encrypts;             /* the node has a key for its files or for backups */
    unsigned waiting_max;      /* reads that wait for a change; 0: WAITING_MAX (waiting.h) */
};

enum api_metric {
    API_HRANA_PIPELINES,
    API_HRANA_CURSORS,
    API_HRANA_FAILED,
    API_SUBSCRIBERS,
    API_FOLLOW_READS,
    API_METRICS
};

/* For the endpoints of this folder; others only pass it on. */
struct api {
    struct api_config config;
    unsigned holders; /* api_hold() */
    bool closed;      /* by service_free(): only the config's env may still be used */
    uint64_t id;      /* of this node */
    char address[PEERS_ADDRESS_MAX + 1];
    struct origin_rules origins;
    uint64_t started_wall_ms; /* env_wall_ms() */
    uint64_t started_ms;      /* env_now_ms() */
    int64_t sequence_number;  /* of the last queued request; 0 before the first */
    struct list deferred;     /* the requests that deferred.h tells when the replica has stopped */
    bool dumping;             /* the content is being written down for one of dump_api */
    uint64_t spooled;         /* files of spool.h that were named */
    unsigned upload_count;    /* of blob_upload */
    bool large_body;          /* one has the turn */
    char why[200];            /* of the last refusal in service_sink() */
    struct waiting *waiting;  /* reads that wait for a change */
    struct list followed;     /* the sources of subscribers.h */
    struct login *login;      /* NULL: there are no accounts */
    struct metric metrics[API_METRICS];
    /* Of overflow.h: */
    char dir[REPLICA_DIR_MAX];                  /* the node's */
    _Atomic uint64_t overflows;                 /* files that were named */
    uint64_t disk_needed, disk_needed_until_ms; /* as in the replica's status, and when to ask again */
};

/* Learns anew at which URL clients reach this node: call it when the replica was told another one. */
void api_find_address(struct api *api);
/* An endpoint that waits for a callback holds the api until it has come, and looks at api->closed then. Loop
 * only. Returns API. */
struct api *api_hold(struct api *api);
void api_release(struct api *api);
/* The config's ctx, of what the HTTP server has as its ctx. */
void *api_owner(void *api);

/* A node that does not lead names the leader's URL in a header of the answer, if it knows it. */
void api_name_leader(struct api *api, struct http_request *r);
/* Answers with 301 to the leader, with the request's path and query. False, and no answer, if it is not known
 * where that is. */
bool api_redirect(struct api *api, struct http_request *r);
/* Begins an answer in BODY, with J in an open object; R says whether it is indented. */
void api_begin_json(const struct http_request *r, struct buf *body, struct json *j);
/* Ends the object and answers with what J has written. */
void api_respond_json(struct http_request *r, int status, struct json *j);
/* The path of R from where its route has the first {name}, not decoded. R must have a route. */
const char *api_path_rest(struct http_request *r);
/* The same, decoded: 1 to MAX bytes of UTF-8 without zeros. False: something else. */
bool api_read_name(struct http_request *r, size_t max, char *ret_name);

#define API_JSON "application/json; charset=utf-8"
/* @libsql/client shows the message of an error only with exactly this type. */
#define API_HRANA_JSON "application/json"

#endif
