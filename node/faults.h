/* faults: injects the faults of fault_table.h into a running node, and lists those in force. Each takes
 * effect in the layer that it imitates; without the option test-faults, those layers have no hooks.
 *
 * The faults in force are a list in which later lines override earlier ones, so "cut" and then "heal 2"
 * leaves only the link to node 2. A fault replaces an earlier one of the same kind and peer.
 *
 * Threads: loop only. */
#ifndef QUORATE_NODE_FAULTS_H
#define QUORATE_NODE_FAULTS_H

#include "base/json.h"
#include "cluster/context/client_faults.h"
#include "cluster/transport/faulty_link.h"
#include "node/fault_table.h"

struct env_uv;
struct options;
struct replica;
struct replica_config;

enum { FAULTS_MAX = 256 };

struct faults {
    /* The owner sets these. REPLICA must be open before a fault is injected. */
    struct env_uv *env;
    struct replica *replica;
    void (*log)(void *ctx, const char *line);
    void *ctx;
    bool shares_process; /* as in struct node_hooks */

    /* Private. */
    bool is_enabled;
    struct link_faults links;
    struct client_faults clients;
    struct fault_in_force {
        struct fault fault;
        uint64_t hits;
    } list[FAULTS_MAX];
    unsigned count;
    enum fault_kind stop;         /* the fault that stops the node */
    struct env_timer *stop_timer; /* the env frees it */
};

/* If OPTIONS enable faults, adds their hooks to CONFIG. F must not move afterwards. */
void faults_open(struct faults *f, const struct options *options, struct replica_config *config);

/* Ends slow-disk, which nothing could heal during a stop. */
void faults_prepare_stop(struct faults *f);

/* These take a struct faults, and are callbacks of struct api_config. */

/* Parses TEXT and injects that fault. With RESPONDS_FIRST, a fault that stops the node does so in the next
 * turn of the loop, after the caller's response has left. Errors: Q_DENIED without the option; Q_INVALID;
 * Q_TOO_BIG beyond FAULTS_MAX; Q_CLOSED; Q_NOMEM. */
[[nodiscard]] int faults_inject(void *faults, const char *text, bool responds_first, struct error *e);
/* Writes the members "enabled" and "faults" of a JSON object. */
void faults_put(void *faults, struct json *j);

#endif
