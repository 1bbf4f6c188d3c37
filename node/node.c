#include "node/node.h"

#include <errno.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "backup/make/backups.h"
#include "backup/restore/restore_schedule.h"
#include "base/log_line.h"
#include "base/memory_budget.h"
#include "base/object.h"
#include "base/race_detector.h"
#include "base/saturating.h"
#include "base/whole_file.h"
#include "cluster/directory/recovery.h"
#include "cluster/directory/restoring.h"
#include "env/env_listener.h"
#include "env/env_thread.h"
#include "env/env_uv.h"
#include "env/machine_memory.h"
#include "env/tls.h"
#include "http/access/accounts.h"
#include "http/api/admission.h"
#include "http/server/server.h"
#include "http/service.h"
#include "http/status/health_api.h"
#include "http/status/status_api.h"
#include "node/credentials/encryption.h"
#include "node/credentials/node_credentials.h"
#include "node/faults.h"
#include "node/feature_list.h"
#include "node/host/call_limits.h"
#include "node/host/caller_files.h"
#include "node/host/caller_reads.h"
#include "node/joining.h"
#include "node/options/bootstrap_options.h"
#include "node/options/paths.h"
#include "node/options/settings.h"
#include "node/options/small.h"
#include "node/options/temporary.h"
#include "node/quorate.h"
#include "node/report/events.h"
#include "node/report/last_start.h"
#include "node/report/leader_latency.h"
#include "node/report/log_lines.h"
#include "node/report/metric_history.h"
#include "node/report/node_metrics.h"
#include "node/report/version.h"
#include "node/watch/directory_watch.h"
#include "node/watch/exclusion_watch.h"
#include "node/watch/lost_files.h"
#include "node/watch/process_watch.h"
#include "node/watch/stamp.h"
#include "storage/sql/build.h"
#include "storage/sqlite/memory_watch.h"
#include "storage/sqlite/vfs_layer.h"
#include "stores/jobs.h"

enum {
    NODE_MAGIC = 0x51c0de08,
    HTTP_GRACE_MS = 1000,
    HTTP_HEAD_MAX = 64 * 1024,
    HTTP_PIPELINE_MAX = 64,
    HTTP_HEAD_MS = 10000,
    HTTP_BODY_MS = 60000,
    HTTP_WRITE_MS = 30000,
    JOIN_LOG_MS = 5000,
    TICK_MS = PROCESS_WATCH_TICK_MS,
    CONDITION_TICKS = 20, /* between two looks for conditions, if no client asks */
};

/* A node that has failed shuts down in these steps, while its host program keeps running:
 *
 *     on_fatal()                --> all writing and sending stops; the program is notified
 *     shut_down_after_failure() --> all requests are answered; the HTTP server closes
 *     on_quiet()                --> no I/O is pending: replica and files are closed, as after a crash
 *
 * Then the loop ends. node_stop() frees the rest. */
struct quorate {
    OBJECT_MAGIC;
    struct options options;
    struct settings settings;
    struct temporary *temporary; /* the node's temporary directory; NULL if its directory is permanent */
    /* The answer to this node's join request, if it joined the cluster during this start. */
    struct join_answer joined;
    uv_loop_t loop;
    pthread_t thread;
    pid_t process; /* the process that started the node */
    /* The options that the program passed in; valid only while the node starts. */
    const struct options *given;
    struct node_hooks hooks;
    struct log_lines *lines;
    struct metric_history metric_history;
    struct lost_files lost_files;
    struct directory_watch directory_watch;
    struct exclusion_watch exclusion_watch;
    struct leader_latency leader_latency;
    struct events *events; /* the history of recent important log lines, for operators (events.h) */
    struct env_timer *tick, *failure_timer;
    bool has_failed, http_closing;
    /* For this many timer ticks in a row, this node's disk has hung while another node was the leader. */
    unsigned ticks, left_behind_ticks;
    struct process_watch watch;
    struct env_uv *env;
    /* The encryption state. It provides the I/O interface and the SQLite VFS for the node's files. */
    struct encryption *encryption;
    struct replica *replica;
    struct http_server *http;
    struct api *api;
    /* The node owns the accounts until service_new() takes them. They are NULL without the option auth. */
    struct accounts *accounts;
    struct backups *backups; /* the state of scheduled backups; NULL if there are none */
    struct node_credentials credentials;
    struct faults faults;
    struct metrics metrics;
    struct node_metrics *own_metrics;
    struct bootstrap_options bootstrap_options;
    bool is_directory_copy;
    bool is_directory_trusted; /* true if the node renews its stamp; false while a copy is checked */
    struct last_start last_start;
    struct loop_queue loop_queue;
    struct loop_queue_item stop;
    /* The node's reference count: one for each node_hold(), and one for the program until node_stop(). */
    atomic_uint holders;
    struct caller_reads caller_reads;
    struct caller_files caller_files;
    int http_port;

    pthread_mutex_t lock; /* guards the fields below */
    pthread_cond_t changed;
    bool started, ended, stopping, stopped;
    int start_rv;
    /* START_ERROR says why the node failed to start; WHY is the fatal error that ended the node. */
    struct error start_error, why;
};

static struct quorate *node_of(void *ctx)
{
    return CAST(struct quorate, ctx, NODE_MAGIC);
}

static bool is_own_process(const struct quorate *node)
{
    return getpid() == node->process;
}

static void on_log(void *ctx, const char *line)
{
    const struct quorate *node = node_of(ctx);

    log_lines_put(node->lines, node->settings.replica.id, line, clock_ms());
}

void node_log(void *node, const char *line)
{
    on_log(node, line);
}

#define say(node, ...) log_line(on_log, (node), __VA_ARGS__)

/* After a failed write the content of the disk is unknown. So the node retries nothing, and from now on it
 * writes, sends and acknowledges nothing. It can restart from its durable state. */
static void on_fatal(void *ctx, const struct error *why)
{
    struct quorate *node = node_of(ctx);
    struct error reason = *why;

    env_disk_cut(env_uv_disk(node->env));
    process_watch_explain(&node->watch, &reason);
    say(node, "fatal error=\"%s\"", reason.text);
    pthread_mutex_lock(&node->lock);
    node->ended = true;
    node->why = reason;
    pthread_cond_broadcast(&node->changed);
    pthread_mutex_unlock(&node->lock);
    log_lines_end(node->lines, &reason);
    if (!node->hooks.exits) {
        /* Shut down from a timer, and not inside the call of the module that has failed. */
        env_timer_start(env_uv_env(node->env), node->failure_timer, 0);
    }
}

void node_explain(const struct quorate *node, struct error *e)
{
    struct error was = *e;

    if (node->ended && was.code == Q_UNKNOWN) {
        error_set(e, Q_UNKNOWN,
                  "the outcome is unknown, the write may still be applied: this node has stopped: %s",
                  node->why.text);
    } else if (node->ended && was.code == Q_CLOSED) {
        error_set(e, Q_CLOSED, "this node has stopped: %s", node->why.text);
        error_because(e, node->why.reason == QUORATE_REMOVED ? QUORATE_REMOVED : QUORATE_NODE_FAILED, 0);
    } else if (was.code == Q_NO_LEADER && node->replica != NULL) {
        exclusion_watch_explain(node->replica, e);
    }
}

static void on_crowded(void *api, unsigned connections)
{
    say(node_of(api_owner(api)),
        "clients_crowded http_connections=%u action=\"idle connections are closed for new ones\" "
        "why=\"the limit is reached: see http-connections, and the limit of file descriptors\"",
        connections);
}

static void on_refused(void *api, const char *address, const char *why)
{
    say(node_of(api_owner(api)), "client_refused client=%s why=\"%s\"", address, why);
}

static void on_certificates(void *ctx, bool is_node, struct tls_context *context)
{
    const struct quorate *node = node_of(ctx);

    if (is_node) {
        env_uv_certify(node->env, context);
        if (node->replica != NULL) {
            replica_retry_certificates(node->replica);
        }
    } else if (node->http != NULL) {
        http_server_set_tls(node->http, context);
    }
}

static void on_accounts(void *ctx, struct accounts *accounts)
{
    struct quorate *node = node_of(ctx);

    if (node->api != NULL) {
        service_set_accounts(node->api, accounts);
    } else { /* there is no HTTP service yet, because the node is still starting */
        accounts_release(node->accounts);
        node->accounts = accounts;
    }
}

static void on_secrets(void *ctx)
{
    const struct quorate *node = node_of(ctx);

    replica_set_secrets(node->replica, &node->settings.secrets);
}

static int open_credentials(struct quorate *node, struct error *e)
{
    const struct node_credentials_config config = {
        .env = env_uv_env(node->env),
        .options = &node->options,
        .settings = &node->settings,
        .metrics = &node->metrics,
        .certificate_changed = on_certificates,
        .accounts_changed = on_accounts,
        .secrets_changed = on_secrets,
        .log = on_log,
        .ctx = node,
    };

    TRY(node_credentials_open(&node->credentials, &config, e));
    if (node->credentials.peers != NULL) {
        env_uv_certify(node->env, node->credentials.peers->context);
    }
    /* Otherwise the directory has the id, and open_replica() checks it. */
    bool needs_id = node->settings.replica.id != 0 || node->settings.joins > 0;
    return needs_id ? node_credentials_check_id(&node->credentials, e) : 0;
}

static int open_http(struct quorate *node, struct error *e)
{
    const struct options *o = &node->options;
    struct http_server_config config = {
        .loop = &node->loop,
        .address = options_text(o, OPTION_http),
        .socket_mode = (mode_t)strtoul(options_text(o, OPTION_http_socket_mode), NULL, 8),
        .ctx = node->api,
        .gate = service_gate,
        .prepare = service_prepare,
        .sink = service_sink,
        .connections_max = process_watch_clients_max(&node->watch, o),
        .crowded = on_crowded,
        .tls = node->credentials.http != NULL ? node->credentials.http->context : NULL,
        .env = env_uv_env(node->env),
        .refused = on_refused,
        .pipeline_max = HTTP_PIPELINE_MAX,
        .target_max = HTTP_TARGET_MAX,
        .head_max = HTTP_HEAD_MAX,
        .body_max = (size_t)settings_body_max(o),
        .output_max = (size_t)SETTINGS_RESULT_MAX * 2,
        .memory_max = (size_t)options_number(o, OPTION_http_memory),
        .handshake_ms = HTTP_HEAD_MS,
        .head_ms = HTTP_HEAD_MS,
        .body_ms = HTTP_BODY_MS,
        .idle_ms = (uint64_t)options_number(o, OPTION_idle),
        .write_ms = HTTP_WRITE_MS,
    };
    char url[PEERS_ADDRESS_MAX + 1];

    if (options_text(o, OPTION_auth)[0] != '\0') {
        config.admit = admission_admit;
        config.deny = admission_deny;
    }
    config.routes = api_routes(&config.route_count);
    TRY(http_server_open(&config, &node->http, e));
    node->http_port = http_server_port(node->http);
    settings_http_url(o, node->http_port, url);
    replica_set_api_address(node->replica, url);
    api_find_address(node->api);
    http_server_metrics(node->http, &node->metrics);
    return 0;
}

/* A new node asks to join its cluster, and the cluster's answer becomes part of the replica's configuration.
 * A node that has joined before only checks that its directory belongs to that cluster. */
static int join_cluster(struct quorate *node, struct error *e)
{
    const struct joining_config config = {
        .loop = &node->loop,
        .env = encryption_env(node->encryption),
        .settings = &node->settings,
        .timeout_ms = (uint64_t)options_number(&node->options, OPTION_join_timeout),
        .say_ms = JOIN_LOG_MS,
        .cancel_fd = node->hooks.cancel_fd,
        .log = on_log,
        .ctx = node,
    };
    struct replica_config *replica = &node->settings.replica;
    /* A socket in the data directory cannot be checked, because only the join creates that directory. */
    const char *http =
        paths_has_socket_in_dir(&node->options) ? "" : options_text(&node->options, OPTION_http);
    const char *const ports[] = {http, replica->listen};

    if (node->settings.joins == 0) {
        TRY(joining_check(&config, e));
        on_log(node, "joined_already");
        return 0;
    }
    /* Check the ports before joining: a node that cannot listen would become an unreachable member. */
    TRY(env_listener_check(ports, 2, e));
    TRY(joining_run(&config, &node->joined, &replica->incarnation, e));
    replica->id = node->joined.id;
    replica->joined = &node->joined;
    return 0;
}

/* True if the metrics are safe to read. They are not while the node shuts down, because the registry still
 * lists metrics of modules that are already freed. */
static bool can_read_metrics(const struct quorate *node)
{
    return node->api != NULL && !node->http_closing && !node->loop_queue.closed && !node->has_failed;
}

json_t *node_conditions(struct quorate *node)
{
    return can_read_metrics(node) ? status_api_conditions(node->api) : NULL;
}

uint64_t node_status_version(struct quorate *node)
{
    return can_read_metrics(node) ? status_api_version(node->api) : 0;
}

static void node_report(void *ctx, uint64_t after, struct buf *to)
{
    const struct quorate *node = node_of(ctx);

    if (after == LEADER_LATENCY_ASK) {
        metric_history_put_latencies(&node->metric_history, to);
    } else if (health_api_is_question(after)) {
        health_api_report(node->http, after, to);
    } else if (can_read_metrics(node)) {
        status_api_report(node->api, after, to);
    }
}

static void node_disk_wait(void *ctx, struct disk_wait *ret_wait)
{
    *ret_wait = env_uv_disk_wait(node_of(ctx)->env);
}

static bool find_moved_file(void *ctx, bool only_written, char *ret_path, size_t size)
{
    return held_files_find_moved(&env_uv_disk(node_of(ctx)->env)->held, only_written, ret_path, size);
}

static bool renew_wal_index(void *ctx)
{
    return env_disk_renew_wal_index(env_uv_disk(node_of(ctx)->env));
}

static bool would_bootstrap(void *ctx)
{
    struct quorate *node = node_of(ctx);

    return bootstrap_options_would_bootstrap(&node->bootstrap_options, &node->options);
}

/* The directory is this node's last state. A temporary one is never started again. */
static void trust_directory(void *ctx)
{
    struct quorate *node = node_of(ctx);

    node->is_directory_trusted = node->temporary == NULL;
    if (node->is_directory_trusted) {
        stamp_renew(node->settings.replica.dir);
    }
}

static void on_rejoined(void *ctx)
{
    struct quorate *node = node_of(ctx);

    node->settings.replica.id = replica_id(node->replica);
    api_find_address(node->api);
}

/* Sets up the encryption of the data directory. Checks first for a running restore, which holds the
 * directory's lock, because restoring_check() gives a better message than the failed lock. */
static int open_encryption(struct quorate *node, struct error *e)
{
    const struct encryption_config config = {
        .disk = env_uv_disk(node->env),
        .options = &node->options,
        .dir = node->settings.replica.dir,
        .log = on_log,
        .ctx = node,
    };
    TRY(restoring_check(env_uv_env(node->env), config.dir, e));
    node->is_directory_copy = stamp_shows_copy(config.dir);
    TRY(node->is_directory_copy ? stamp_check_copy(config.dir, e) : 0);
    int rv = encryption_open(&config, &node->encryption, e); /* may rewrite `meta` */
    if (node->is_directory_copy) {
        stamp_keep_suspect(config.dir);
    }
    return rv;
}

static int open_replica(struct quorate *node, struct error *e)
{
    const struct settings *settings = &node->settings;
    char api[PEERS_ADDRESS_MAX + 1];
    struct replica_config config;

    TRY(recovery_check(env_uv_env(node->env), settings->replica.dir, e));
    if (settings->joins + settings->replica.elsewhere_count > 0) {
        TRY(join_cluster(node, e));
    }
    settings_http_url(&node->options, 0, api);
    config = settings->replica;
    config.has_accounts = options_text(&node->options, OPTION_auth)[0] != '\0';
    config.env = encryption_env(node->encryption);
    config.vfs = encryption_vfs(node->encryption);
    config.api_address = api;
    config.log = on_log;
    config.fatal = on_fatal;
    config.report = node_report;
    config.disk_wait = node_disk_wait;
    config.find_moved_file = find_moved_file;
    config.renew_wal_index = renew_wal_index;
    config.after_crash = events_show_crash(config.env, config.dir);
    config.would_bootstrap = would_bootstrap;
    config.is_copy = node->is_directory_copy;
    config.copy_checked = trust_directory;
    config.rejoined = on_rejoined;
    config.ctx = node;
    node->faults = (struct faults){
        .env = node->env, .log = on_log, .ctx = node, .shares_process = node->hooks.shares_process};
    faults_open(&node->faults, &node->options, &config);
    int rv = replica_open(&config, &node->replica, e);
    node->faults.replica = node->replica;
    if (config.is_copy) {
        stamp_keep_suspect(config.dir);
    } else if (rv == 0) {
        trust_directory(node);
    }
    TRY(rv);
    node->settings.replica.id = replica_id(node->replica);
    TRY(feature_list_attach(node->replica, settings->backup_role, e));
    TRY(node_credentials_check_id(&node->credentials, e));
    struct replica_status status;
    replica_status(node->replica, &status);
    joining_warn_if_replace_ignored(settings, &status, on_log, node);
    return settings->joins > 0 ? incarnation_forget(config.env, config.dir, e) : 0;
}

const struct start_figures *node_start_figures(struct quorate *node)
{
    return last_start_figures(&node->last_start);
}

/* ---- reads on the threads of the host program ---- */

struct caller_reads *node_caller_reads(struct quorate *node)
{
    return &node->caller_reads;
}

/* ---- shutdown, on the loop: first HTTP and the library's calls, then the replica, then the env ---- */

static void free_replica(struct quorate *node)
{
    /* Nothing can reach the replica any more: no client, no call of the library, no thread of the program. */
    assert(node->http == NULL && node->loop_queue.closed && node->caller_reads.replica == NULL);
    service_free(node->api);
    free(node->own_metrics);
    replica_free(node->replica);
    node->api = NULL;
    node->own_metrics = NULL;
    node->replica = NULL;
}

static void on_replica_stopped(void *ctx)
{
    struct quorate *node = node_of(ctx);

    events_save(node->events);
    metric_history_save(&node->metric_history, encryption_env(node->encryption), node->settings.replica.dir);
    free_replica(node);
    if (node->is_directory_trusted) {
        stamp_renew_stopped(node->settings.replica.dir);
    }
    env_uv_close(node->env, NULL, node);
}

static void close_interfaces(struct quorate *node)
{
    directory_watch_stop(&node->directory_watch);
    last_start_end(&node->last_start);
    if (node->api != NULL) {
        service_stop(node->api); /* also ends the library's calls that wait for work */
    }
    caller_reads_end(&node->caller_reads);
    caller_files_end(&node->caller_files);
    encryption_stop(node->encryption);
    backups_free(node->backups);
    node->backups = NULL;
    node_credentials_stop(&node->credentials);
    if (!node->loop_queue.closed) {
        loop_queue_close(&node->loop_queue, NULL);
    }
}

static void on_quiet(void *ctx)
{
    struct quorate *node = node_of(ctx);

    if (node->replica != NULL) {
        /* Fail the requests that have arrived since the node's fatal error. */
        replica_abandon(node->replica);
    }
    free_replica(node);
}

/* Stops the replica, which first answers the queued calls. The loop's queue is closed before that, so no call
 * arrives later. */
static void stop_replica(struct quorate *node)
{
    close_interfaces(node);
    if (!node->has_failed) {
        replica_stop(node->replica, on_replica_stopped);
        return;
    }
    env_uv_on_quiet(node->env, on_quiet);
    env_uv_close(node->env, NULL, node);
}

static void on_http_closed(void *ctx)
{
    struct quorate *node = node_of(api_owner(ctx));
    node->http = NULL;
    stop_replica(node);
}

static void stop_http(struct quorate *node)
{
    if (node->http == NULL) {
        stop_replica(node);
    } else if (!node->http_closing) {
        node->http_closing = true;
        service_stop(node->api);
        http_server_close(node->http, HTTP_GRACE_MS, on_http_closed);
    }
}

static void on_stepped_down(void *ctx)
{
    stop_http(node_of(ctx));
}

static void on_stop(struct loop_queue_item *visit)
{
    struct quorate *node = CONTAINER_OF(visit, struct quorate, stop);
    faults_prepare_stop(&node->faults);
    if (!node->has_failed && node->replica != NULL && node->started) {
        replica_step_down(node->replica, on_stepped_down);
    } else if (!node->has_failed) {
        stop_http(node);
    }
}

/* Shuts the node down after a fatal error. This may also happen during a regular stop. */
static void shut_down_after_failure(void *ctx)
{
    struct quorate *node = node_of(ctx);

    assert(node->ended);
    if (node->has_failed) {
        return;
    }
    node->has_failed = true;
    if (node->replica != NULL) {
        replica_abandon(node->replica);
    }
    stop_http(node);
}

/* Disconnects HTTP clients whose requests are stuck on a hanging disk, so that they can retry. Does so only
 * when another node has been the leader for a timer tick: by then, the requests that are not stuck have been
 * forwarded and answered. */
static void drop_stuck_clients(struct quorate *node)
{
    struct replica_role role = {.left_behind = false};

    if (node->http != NULL && can_read_metrics(node)) {
        replica_role(node->replica, &role);
    }
    node->left_behind_ticks = role.left_behind ? node->left_behind_ticks + 1 : 0;
    if (node->left_behind_ticks == 2) {
        http_server_drop_waiting(node->http, TICK_MS);
    }
}

/* Periodic housekeeping, and checks of the system resources that the node needs. */
static void on_tick(void *ctx)
{
    struct quorate *node = node_of(ctx);
    struct env *env = env_uv_env(node->env);

    log_lines_tick(node->lines, node->settings.replica.id, clock_ms(), false);
    events_tick(node->events);
    if (can_read_metrics(node)) {
        lost_files_tick(&node->lost_files);
        metric_history_tick(&node->metric_history, &node->metrics, env_wall_ms(env));
        leader_latency_tick(&node->leader_latency, &node->metric_history, node->replica, env_wall_ms(env));
    }
    if (can_read_metrics(node) && !node->hooks.outlasts_exclusion) {
        exclusion_watch_tick(&node->exclusion_watch, node->replica);
    }
    node_credentials_tick(&node->credentials);
    process_watch_tick(&node->watch, &env_uv_disk(node->env)->descriptors, node->settings.replica.dir,
                       env_now_ms(env));
    encryption_tick(node->encryption);
    drop_stuck_clients(node);
    if (node->ticks++ % CONDITION_TICKS == 0) {
        json_decref(node_conditions(node));
    }
    env_timer_start(env, node->tick, env_now_us(env) + TICK_MS * UINT64_C(1000));
}

static void put_status(void *ctx, struct json *j)
{
    struct quorate *node = node_of(ctx);
    struct replica_role role;
    uint64_t open, limit;

    replica_role(node->replica, &role);
    js_put_string(j, "version", QUORATE_VERSION);
    js_put_string(j, "sqlite", build_sqlite(replica_sqlite(node->replica)));
    js_put_bool(j, "files_missing", role.files_missing);
    if (role.files_missing) {
        js_put_string(j, "missing_file", role.missing_file);
    }
    js_put_bool(j, "temporary", node->temporary != NULL);
    js_put_bool(j, "test_faults", node->faults.is_enabled);
    start_figures_put_status(node_start_figures(node), j);
    if (node->backups != NULL) {
        backups_put_status(node->backups, j);
        restore_schedule_put_status(node->replica, j);
    }
    node_credentials_put_status(&node->credentials, j);
    encryption_put_status(node->encryption, j);
    reload_put_status(node->credentials.reload, j);
    jobs_put_status(node->replica, j);
    descriptors_count(&open, &limit);
    js_put_object(j, "descriptors");
    js_put_unsigned(j, "open", open);
    js_put_unsigned(j, "limit", limit <= INT64_MAX ? limit : 0);
    js_end_object(j);
}

static void put_metric_history(void *ctx, struct json *j)
{
    const struct quorate *node = node_of(ctx);

    metric_history_put(&node->metric_history, j, env_wall_ms(env_uv_env(node->env)));
}

static int rotate_key(void *ctx, struct error *e)
{
    return encryption_rotate(node_of(ctx)->encryption, NULL, e);
}

static bool drop_copies(void *ctx)
{
    return restore_schedule_cancel(node_of(ctx)->replica);
}

static void put_events(void *ctx, struct json *j, uint64_t after)
{
    events_put(node_of(ctx)->events, j, after);
}

static int open_backups(struct quorate *node, struct error *e)
{
    const struct options *o = &node->options;
    struct backups_config config = {
        .env = encryption_env(node->encryption),
        .files_env = env_uv_env(node->env),
        .replica = node->replica,
        .dir = options_text(o, OPTION_backup_dir),
        .credentials_file = options_text(o, OPTION_backup_credentials),
        .key_file = options_text(o, OPTION_backup_key_file),
        .mount_table = MOUNT_WATCH_TABLE,
        .log_every_ms = (uint64_t)options_number(o, OPTION_backup_log_every),
        .every_ms = (uint64_t)options_number(o, OPTION_backup_every),
        .keep = (unsigned)options_number(o, OPTION_backup_keep),
        .log = on_log,
        .ctx = node,
    };

    if (config.every_ms > 0) {
        TRY(backups_new(&config, &node->backups, e));
        backups_metrics(node->backups, &node->metrics);
    }
    restore_schedule_start(node->replica, node->backups,
                           (uint64_t)options_number(o, OPTION_backup_test_every), &node->metrics);
    return 0;
}

static void log_started(struct quorate *node)
{
    say(node, "started version=%s writes=\"%s\" sqlite=%s", QUORATE_VERSION,
        env_uv_disk(node->env)->writes_by, build_sqlite(replica_sqlite(node->replica)));
    if (node->temporary != NULL) {
        say(node, "temporary dir=\"%s\"", node->settings.replica.dir);
    }
    if (node->options.notice[0] != 0) {
        say(node, "option_repeated why=\"%s\"", node->options.notice);
    }
    for (enum option i = 0; i < OPTION_COUNT; i++) {
        if (node->options.cut[i] != 0) {
            say(node, "list_cut option=%s line=%u", options_name(i), node->options.cut[i]);
        }
    }
    if (node->settings.unprotected != NULL) {
        say(node, "http_unprotected http=%s missing=\"%s\"", options_text(&node->options, OPTION_http),
            node->settings.unprotected);
    }
}

static int check_limits(struct quorate *node, struct error *e)
{
    return process_watch_check_limits(&node->watch, &node->options, e);
}

static int open_events(struct quorate *node, UNUSED struct error *e)
{
    uint64_t ended_ms;

    metric_history_load(&node->metric_history, encryption_env(node->encryption), node->settings.replica.dir);
    events_open(node->events, encryption_env(node->encryption), node->settings.replica.dir, &ended_ms);
    node->last_start.figures.after_crash = ended_ms != 0;
    if (ended_ms != 0) {
        say(node,
            "ended_unexpectedly last_event_ms=%" PRIu64
            " why=\"the last run was killed or failed, or the machine lost power\"",
            ended_ms);
    }
    replica_read_mark(node->replica, ended_ms != 0);
    return 0;
}

static void on_directory_changed(void *ctx)
{
    database_guard_check_index(&env_uv_disk(node_of(ctx)->env)->guard);
}

static int watch_lost_files(struct quorate *node, UNUSED struct error *e)
{
    node->lost_files = (struct lost_files){.disk = env_uv_disk(node->env),
                                           .dir = node->settings.replica.dir,
                                           .replica = node->replica,
                                           .encryption = node->encryption,
                                           .events = node->events,
                                           .log = on_log,
                                           .ctx = node};
    lost_files_tick(&node->lost_files);
    node->directory_watch = (struct directory_watch){.changed = on_directory_changed, .ctx = node};
    directory_watch_start(&node->directory_watch, &node->loop, node->settings.replica.dir);
    return 0;
}

static int open_env(struct quorate *node, struct error *e)
{
    const struct env_uv_config config = {
        .loop = &node->loop,
        .readers = (unsigned)options_number(&node->options, OPTION_readers),
        .no_io_uring = options_number(&node->options, OPTION_io_uring) == 0,
        .tls = ENV_UV_TLS,
        .descriptors_kept = PROCESS_WATCH_DESCRIPTORS_KEPT,
        .faulty_dir =
            options_number(&node->options, OPTION_test_faults) != 0 ? node->settings.replica.dir : NULL,
    };
    TRY(env_uv_new(&config, &node->env, e));
    disk_calls_watch(&env_uv_disk(node->env)->calls, node->settings.replica.dir);
    node->tick = env_timer_new(env_uv_env(node->env), on_tick, node);
    node->failure_timer = env_timer_new(env_uv_env(node->env), shut_down_after_failure, node);
    return node->tick != NULL && node->failure_timer != NULL
               ? 0
               : error_set(e, Q_NOMEM, "out of memory for a timer");
}

static int open_api(struct quorate *node, struct error *e)
{
    struct api_config api = {
        .replica = node->replica,
        .env = encryption_env(node->encryption),
        .vfs = encryption_vfs(node->encryption),
        .metrics = &node->metrics,
        .request_timeout_ms = node_request_timeout_ms(node),
        .is_patient = node_is_patient(node),
        .command_max = (uint64_t)options_number(&node->options, OPTION_request_max),
        .body_max = (uint64_t)settings_body_max(&node->options),
        .piece_bytes = (uint64_t)options_number(&node->options, OPTION_split_bytes) / 2,
        .allow_origin = options_text(&node->options, OPTION_http_allow_origin),
        .encrypts = encryption_forbids_dumps(&node->options),
        .accounts = node->accounts,
        .loop = &node->loop,
        .log = on_log,
        .put_status = put_status,
        .put_events = put_events,
        .put_metric_history = put_metric_history,
        .rotate_key = rotate_key,
        .drop_copies = drop_copies,
        .inject_fault = faults_inject,
        .put_faults = faults_put,
        .faults = &node->faults,
        .ctx = node,
    };

    node->accounts = NULL; /* service_new() takes ownership of the accounts, even if it fails. */
    return service_new(&api, &node->api, e);
}

static int start_replica(struct quorate *node, struct error *e)
{
    assert(node->http != NULL);
    last_start_begin(&node->last_start, &node->loop, node->replica, &node->metrics);
    TRY(replica_start(node->replica, e));
    replica_metrics(node->replica, &node->metrics);
    node->credentials.has_reloads |=
        encryption_start(node->encryption, node->replica, node->credentials.reload, &node->metrics);
    return node_metrics_new(node->settings.replica.dir, node->replica, &node->metrics, &node->own_metrics, e);
}

/* The ports open before the replica starts, so a node that cannot listen never disturbs the cluster. */
static int open_parts(struct quorate *node, struct error *e)
{
    static int (*const steps[])(struct quorate *, struct error *) = {
        check_limits,     open_env, open_credentials, open_encryption, open_replica, open_events,
        watch_lost_files, open_api, open_http,        start_replica,   open_backups,
    };
    int rv = 0;

    for (size_t i = 0; rv == 0 && i < sizeof steps / sizeof steps[0]; i++) {
        rv = steps[i](node, e);
    }
    accounts_release(node->accounts);
    node->accounts = NULL;
    if (rv != 0) {
        return rv;
    }
    node_credentials_start(&node->credentials);
    if (node->ended) {
        return error_copy(e, &node->why);
    }
    caller_files_begin(&node->caller_files, encryption_env(node->encryption), node->settings.replica.dir);
    if (options_number(&node->options, OPTION_caller_reads) != 0) {
        caller_reads_begin(&node->caller_reads, &node->loop, node->replica);
    }
    log_started(node);
    env_timer_start(env_uv_env(node->env), node->tick, 0);
    return 0;
}

/* After a failed start, closes the node's components that are already open, as a normal stop does. */
static void undo_start(struct quorate *node)
{
    if (node->ended) {
        shut_down_after_failure(node);
    } else if (node->replica != NULL) {
        on_stop(&node->stop);
    } else {
        close_interfaces(node);
        if (node->env != NULL) {
            env_uv_close(node->env, NULL, node);
        }
    }
    uv_run(&node->loop, UV_RUN_DEFAULT);
}

static void publish_start(struct quorate *node, int rv, const struct error *e)
{
    pthread_mutex_lock(&node->lock);
    assert(!node->started);
    node->started = true;
    node->start_rv = rv;
    if (rv != 0) {
        node->start_error = *e;
    }
    pthread_cond_broadcast(&node->changed);
    pthread_mutex_unlock(&node->lock);
}

static void publish_success(void *node)
{
    publish_start(node_of(node), 0, NULL);
}

static int node_prepare(struct quorate *node, struct error *e)
{
    struct log_lines_config log = node->hooks.log;

    TRY(options_copy(node->given, &node->options, e));
    TRY(paths_make_absolute(&node->options, e));
    TRY(temporary_new(&node->options, &node->temporary, e));
    TRY(small_set_options(&node->options, e));
    TRY(small_fit_memory(&node->options, machine_memory_bytes(), e));
    TRY(settings_make(&node->options, &node->settings, e));
    memory_budget_set(node->settings.replica.memory_bytes);
    TRY(events_new(&node->events, e));
    log.events = node->events;
    return log_lines_new(&log, &node->lines, e);
}

/* Runs the loop until the node has stopped. Returns an error only if the start fails. */
static int run_loop(struct quorate *node, struct error *e)
{
    TRY(loop_queue_open(&node->loop_queue, &node->loop, e));
    int rv = open_parts(node, e);
    if (rv == 0) {
        env_uv_run_loop(node->env, publish_success, node);
    } else {
        undo_start(node);
        loop_queue_destroy(&node->loop_queue);
    }
    return rv;
}

/* The main function of the loop thread. This thread opens and closes all of the node's files. */
static void *node_run(void *arg)
{
    struct quorate *node = node_of(arg);
    struct error e;
    int rv = node_prepare(node, &e);

    if (rv == 0 && uv_loop_init(&node->loop) != 0) {
        rv = error_set(&e, Q_NOMEM, "the event loop cannot be made");
    } else if (rv == 0) {
        rv = run_loop(node, &e);
        uv_loop_close(&node->loop);
    }
    if (rv != 0) {
        paths_advise(&node->options, &e);
        publish_start(node, rv, &e);
    }
    return NULL;
}

/* Waits until the start has succeeded or failed. If the caller times out or is cancelled, signals GIVE_UP_FD,
 * which aborts a join. */
static int wait_start(struct quorate *node, int give_up_fd, struct error *e)
{
    const struct call_limits *limits = call_limits();
    uint64_t until = limits->timeout_ms != 0 ? clock_ms() + limits->timeout_ms : UINT64_MAX;
    const uint64_t one = 1;
    bool gave_up = false;
    int rv;

    pthread_mutex_lock(&node->lock);
    while (!node->started) {
        struct timespec wake_at = call_next_wakeup(gave_up ? UINT64_MAX : until);
        pthread_cond_timedwait(&node->changed, &node->lock, &wake_at);
        if (!gave_up && !node->started && (clock_ms() >= until || call_is_cancelled())) {
            gave_up = write(give_up_fd, &one, sizeof one) == sizeof one;
        }
    }
    rv = node->start_rv;
    if (rv != 0) {
        *e = node->start_error;
    }
    pthread_mutex_unlock(&node->lock);
    if (rv == Q_CLOSED && gave_up) {
        rv = error_set(e, Q_TIMEOUT, "the start was given up: no member of the cluster has let this node in");
    }
    return rv;
}

static struct quorate *node_new(void)
{
    struct quorate *node = calloc(1, sizeof *node);

    if (node != NULL && (!caller_reads_init(&node->caller_reads, &node->caller_files) ||
                         !caller_files_init(&node->caller_files))) {
        free(node);
        node = NULL;
    }
    if (node != NULL) {
        node->magic = NODE_MAGIC;
        node->process = getpid();
        node->watch = (struct process_watch){.log = on_log, .ctx = node, .user = geteuid()};
        node->last_start.began_ms = clock_ms();
        node->stop.enter = on_stop;
        atomic_init(&node->holders, 1);
        metrics_init(&node->metrics);
        pthread_mutex_init(&node->lock, NULL);
        thread_cond_init(&node->changed);
    }
    return node;
}

/* Frees the resources of a stopped node, except the state that a late call of node_run_on_loop() needs. */
static void node_close(struct quorate *node)
{
    assert(node->replica == NULL && node->http == NULL);
    if (node->lines != NULL) {
        log_lines_tick(node->lines, node->settings.replica.id, clock_ms(), true);
    }
    node_credentials_close(&node->credentials);
    log_lines_close(node->lines);
    events_free(node->events);
    temporary_free(node->temporary);
    explicit_bzero(&node->settings, sizeof node->settings);
}

static void node_free(struct quorate *node)
{
    options_close(&node->options);
    pthread_cond_destroy(&node->changed);
    pthread_mutex_destroy(&node->lock);
    caller_reads_close(&node->caller_reads);
    caller_files_close(&node->caller_files);
    node->magic = 0;
    free(node);
}

/* Starts the loop thread, and waits for the result of the start. After a failure, the thread has ended. */
static int start_thread(struct quorate *node, int give_up_fd, struct error *e)
{
    int rc = thread_start(&node->thread, "quorate-loop", node_run, node);

    if (rc != 0) {
        return error_errno(e, rc, "cannot start the node's thread");
    }
    int rv = wait_start(node, give_up_fd, e);
    if (rv != 0) {
        pthread_join(node->thread, NULL);
    }
    return rv;
}

static int start(struct quorate *node, const struct options *options, const struct node_hooks *hooks,
                 struct error *e)
{
    int give_up_fd = -1;

    descriptors_fill();
    tls_init();
    if (hooks->cancel_fd < 0) {
        give_up_fd = descriptor_above(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
        if (give_up_fd < 0) {
            return error_errno(e, errno, "cannot make an event for the start");
        }
    }
    node->given = options;
    node->hooks = *hooks;
    node->hooks.cancel_fd = hooks->cancel_fd >= 0 ? hooks->cancel_fd : give_up_fd;
    int rv = start_thread(node, give_up_fd, e);
    if (give_up_fd >= 0) {
        close(give_up_fd);
    }
    return rv;
}

int node_start(const struct options *options, const struct node_hooks *hooks, struct quorate **ret_node,
               struct error *e)
{
    struct quorate *node = node_new();
    int rv, before;

    if (node == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a node");
    }
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before);
    memory_watch_install();
    rv = start(node, options, hooks, e);
    if (rv != 0) {
        node_close(node);
        node_free(node);
    } else {
        *ret_node = node;
    }
    pthread_setcancelstate(before, NULL);
    return rv;
}

int node_explain_fork(struct error *e)
{
    error_set(e, Q_CLOSED,
              "this process was forked from the one that has the node: start one of its own here");
    error_because(e, QUORATE_FORKED, 0);
    return Q_CLOSED;
}

void node_stop(struct quorate *node)
{
    struct error ignored;
    int before;

    if (!is_own_process(node)) {
        return; /* A child of fork() must not stop the node, whose threads and files belong to the parent. */
    }
    pthread_mutex_lock(&node->lock);
    /* Ignore a second stop of the node. That can happen when the program stops the node, and then closes the
     * connection that quorate_db_start() returned. */
    if (node->stopping) {
        pthread_mutex_unlock(&node->lock);
        return;
    }
    if (call_limits()->in_callback) {
        /* Log under the lock, so that a stop by another thread cannot close the log first. */
        say(node, "stop_refused why=\"quorate_stop() is not allowed in a callback of a queue\"");
        pthread_mutex_unlock(&node->lock);
        return;
    }
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before);
    node->stopping = true;
    pthread_cond_broadcast(&node->changed);
    pthread_mutex_unlock(&node->lock);
    node_run_on_loop(node, &node->stop, &ignored);
    pthread_join(node->thread, NULL);
    node_close(node);
    pthread_mutex_lock(&node->lock);
    node->stopped = true;
    pthread_cond_broadcast(&node->changed);
    pthread_mutex_unlock(&node->lock);
    node_release(node);
    pthread_setcancelstate(before, NULL);
}

void node_wait_stopped(struct quorate *node)
{
    pthread_mutex_lock(&node->lock);
    while (!node->stopped) {
        pthread_cond_wait(&node->changed, &node->lock);
    }
    pthread_mutex_unlock(&node->lock);
}

void node_hold(struct quorate *node)
{
    unsigned before = atomic_fetch_add(&node->holders, 1);

    assert(before > 0);
}

void node_release(struct quorate *node)
{
    if (reference_drop(&node->holders)) {
        loop_queue_destroy(&node->loop_queue);
        node_free(node);
    }
}

int node_wait_end(struct quorate *node, uint64_t timeout_ms, struct error *ret_why, struct error *e)
{
    uint64_t until = saturating_add(clock_ms(), timeout_ms);
    int rv = Q_TIMEOUT, before;

    if (!is_own_process(node)) {
        return node_explain_fork(e);
    }
    pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before);
    pthread_mutex_lock(&node->lock);
    while (!node->ended && !node->stopping && clock_ms() < until && !call_is_cancelled()) {
        struct timespec wake_at = call_next_wakeup(until);
        pthread_cond_timedwait(&node->changed, &node->lock, &wake_at);
    }
    if (node->ended) {
        *ret_why = node->why;
        rv = 0;
    } else if (node->stopping) {
        rv = error_set(e, Q_CLOSED, "this node is stopping");
    } else {
        error_set(e, Q_TIMEOUT, "this node runs");
    }
    pthread_mutex_unlock(&node->lock);
    pthread_setcancelstate(before, NULL);
    return rv;
}

bool node_reload(struct quorate *node)
{
    return node_credentials_ask_reload(&node->credentials);
}

struct http_server *node_http_server(struct quorate *node)
{
    return node->http_closing ? NULL : node->http;
}

int node_http_port(const struct quorate *node)
{
    return node->http_port;
}

void node_http_url(const struct quorate *node, char ret_url[PEERS_ADDRESS_MAX + 1])
{
    settings_http_url(&node->options, node->http_port, ret_url);
}

uint64_t node_request_timeout_ms(const struct quorate *node)
{
    return (uint64_t)options_number(&node->options, OPTION_request_timeout);
}

bool node_is_patient(const struct quorate *node)
{
    return node->options.source[OPTION_request_timeout] == FROM_DEFAULT;
}

bool node_run_on_loop(struct quorate *node, struct loop_queue_item *visit, struct error *e)
{
    if (!is_own_process(node)) {
        node_explain_fork(e);
        return false;
    }
    if (loop_queue_push(&node->loop_queue, visit)) {
        return true;
    }
    error_set(e, Q_CLOSED, "this node is stopping");
    pthread_mutex_lock(&node->lock);
    node_explain(node, e);
    pthread_mutex_unlock(&node->lock);
    return false;
}

struct caller_files *node_caller_files(struct quorate *node)
{
    return &node->caller_files;
}

const struct options *node_options(const struct quorate *node)
{
    return &node->options;
}

struct waiting *node_waiting(struct quorate *node)
{
    return node->api->waiting;
}

const struct node_hooks *node_hooks(const struct quorate *node)
{
    return &node->hooks;
}

struct faults *node_faults(struct quorate *node)
{
    return &node->faults;
}

struct encryption *node_encryption(struct quorate *node)
{
    return node->encryption;
}

struct replica *node_replica(struct quorate *node)
{
    return node->replica;
}
