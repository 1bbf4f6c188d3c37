/* backup create: a directory gets what it lacks of the cluster's database as it is now. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/pace.h"
#include "cli/backup/pruning.h"
#include "cli/common/clock.h"
#include "cli/common/command.h"
#include "cli/common/local_files.h"
#include "cli/common/progress.h"
#include "cli/net/answer.h"
#include "cli/net/client.h"
#include "cli/net/cluster_view.h"
#include "cli/net/wire.h"
#include "snapshots/backup.h"

enum {
    LAG_MAX = 10000, /* entries by which a follower is not far behind */
    ASK_AGAIN_MS = 200,
    TAKE_TURN_MS = 20000, /* the node answers after so long that it is not done */
    CONNECTIONS = 4,
    DEPTH = 2,
    FETCHES = CONNECTIONS * DEPTH,
    CHUNK_TRIES = 4, /* of a chunk that comes damaged */
    TURN_MS = 100,
    RETRY_MS = 100,
    SILENCE_MS = 10000,
    GIVE_UP_MS = 30000, /* of a node that gives chunks, before another one is asked */
    TRIES = 4,
    TRY_AGAIN_MS = 1000,
};

static const struct args_option options[] = {
    COMMAND_QUIET,
    {"to", ARGS_TEXT, "DIR", .help = "directory for the backups; created if it does not exist"},
    {"from", ARGS_TEXT, "WHOM", "any", 0, 0,
     "node to copy from: any (a follower, else the leader), follower, leader or a URL"},
    {"rate", ARGS_SIZE, "BYTES", "0", 0, INT64_C(1) << 40,
     "copy at most so many bytes a second; 0: no limit"},
    {"keep", ARGS_NUMBER, "N", NULL, 1, 1000000, "keep the newest N backups, remove the others"},
    {"timeout", ARGS_TIME, "TIME", "10m", 1, 86400000, "give up if the snapshot takes longer than this"},
};

/* A chunk that is under way, or waits to be asked for again. */
struct fetch {
    bool used, waiting;
    bool delta, whole; /* a delta was asked for; only the whole chunk will do */
    uint32_t chunk;
    unsigned tries;
};

struct copy {
    const struct args *args;
    struct client *client;
    struct backup *backup;
    struct endpoints only; /* --from is a URL; none: it is a word */
    /* The node that was chosen: */
    char url[ENDPOINT_MAX];
    uint64_t id, index; /* index: what was committed then, and a backup holds */
    bool leads;
    struct manifest manifest;
    /* Its chunks: */
    struct wire *wire;
    struct fetch fetch[FETCHES];
    uint32_t next; /* the first chunk that was not looked at yet */
    uint64_t answered_ms, try_at_ms;
    struct pace pace;
    struct progress progress;
    struct error failed; /* code Q_OK while it goes on */
    /* What was made: */
    struct backup_totals totals;
    struct backup_prune prune;
    uint64_t fetched; /* bytes of chunks and deltas, in all attempts */
    uint64_t elapsed_us;
};

/* ---- which node ---- */

static int check_from(struct copy *c, struct error *e)
{
    const char *from = args_text(c->args, "from");

    if (strcmp(from, "any") == 0 || strcmp(from, "follower") == 0 || strcmp(from, "leader") == 0) {
        return 0;
    }
    return strchr(from, ':') != NULL
               ? endpoints_add(&c->only, from, e)
               : error_set(e, Q_INVALID,
                           "unknown --from \"%s\" (known: any, follower, leader, or the URL of a node)",
                           from);
}

static bool serves(const struct node_view *n)
{
    return answer_flag(n->own, "ready") && !answer_flag(n->own, "fenced");
}

static uint64_t applied(const struct node_view *n)
{
    return answer_number(n->own, "applied");
}

/* FROM "follower": one that is ready and not far behind, of several the one that is furthest; "leader": only
 * that; "any": a follower, else the leader. NULL: none serves. */
static const struct node_view *backup_create_choose(const struct cluster_view *view, const char *from)
{
    const struct node_view *leader = cluster_view_leader(view), *best = NULL;
    uint64_t commit = leader != NULL ? answer_number(leader->own, "commit") : 0;

    for (unsigned i = 0; i < view->count && from[0] != 'l'; i++) {
        const struct node_view *n = &view->nodes[i];
        if (serves(n) && n->id != view->leader && strcmp(answer_text(n->own, "state"), "follower") == 0 &&
            commit <= applied(n) + LAG_MAX && (best == NULL || applied(n) > applied(best))) {
            best = n;
        }
    }
    return best == NULL && from[0] != 'f' && leader != NULL && serves(leader) ? leader : best;
}

/* Errors: Q_NO_LEADER nobody answers; Q_NOT_FOUND there is no such node, and why. */
static int choose_node(struct copy *c, struct error *e)
{
    const char *from = args_text(c->args, "from");
    const struct node_view *n = NULL;
    struct cluster_view view = {0};
    int rv;

    if (c->only.count == 0) {
        rv = cluster_view_fetch(c->client, CLUSTER_VIEW_PROBE_MS, &view, e);
        n = rv == 0 ? backup_create_choose(&view, from) : NULL;
    } else {
        rv = cluster_view_ask(c->client, c->only.url[0], CLUSTER_VIEW_PROBE_MS, &view, e);
    }
    c->index = 0;
    for (unsigned i = 0; i < view.count; i++) {
        uint64_t commit = answer_number(view.nodes[i].own, "commit");
        c->index = commit > c->index ? commit : c->index;
        n = c->only.count > 0 && view.nodes[i].answered ? &view.nodes[i] : n;
    }
    if (rv == 0 && n == NULL) {
        rv = error_set(e, Q_NOT_FOUND, "no %s is ready to give a backup (quorate status shows why)",
                       from[0] == 'a' ? "node" : from);
    }
    if (rv == 0) {
        c->id = n->id;
        c->leads = n->id == view.leader;
        snprintf(c->url, sizeof c->url, "%s", n->url);
    }
    cluster_view_close(&view);
    return rv;
}

/* ---- the snapshot ---- */

/* One request to the node alone. */
static int backup_create_ask(const struct copy *c, const char *method, const char *target,
                             uint64_t timeout_ms, struct client_response *ret_response, struct error *e)
{
    const struct client_request request = {.method = method,
                                           .target = target,
                                           .policy = CLIENT_PROBE,
                                           .endpoint = c->url,
                                           .timeout_ms = timeout_ms};
    return client_call(c->client, &request, ret_response, e);
}

/* RET_AGAIN: the snapshot is being taken, or cannot be now. */
static int ask_to_take(struct copy *c, uint64_t timeout_ms, bool *ret_again, uint64_t *ret_index,
                       uint64_t *ret_term, struct error *e)
{
    struct client_response response;
    char target[80];

    *ret_again = false;
    snprintf(target, sizeof target, "/v1/snapshots?index=%" PRIu64 "&timeout=%" PRIu64 "ms", c->index,
             timeout_ms);
    int rv = backup_create_ask(c, "POST", target, timeout_ms + SILENCE_MS, &response, e);
    if (rv != 0) {
        return rv;
    }
    *ret_again = response.status == 202 || response.status == 503;
    rv = response.status == 202 ? error_set(e, Q_TIMEOUT, "node %" PRIu64 " still takes the snapshot", c->id)
                                : client_refusal(&response, e);
    if (rv == 0) {
        json_t *root = answer_read(&response);
        *ret_index = answer_number(root, "index");
        *ret_term = answer_number(root, "term");
        json_decref(root);
        rv = *ret_index != 0 && *ret_term != 0 ? 0 : error_set(e, Q_CORRUPT, "the answer names no snapshot");
    }
    client_response_close(&response);
    return rv;
}

/* It is there: a node that does not give it at once has died since, and another one can be asked. */
static int read_manifest(struct copy *c, uint64_t index, uint64_t term, struct error *e)
{
    struct client_response response;
    char target[120];

    snprintf(target, sizeof target, "/v1/snapshots/%" PRIu64 "-%" PRIu64 "/manifest", index, term);
    int rv = backup_create_ask(c, "GET", target, SILENCE_MS, &response, e);
    if (rv != 0) {
        return rv;
    }
    rv = client_refusal(&response, e);
    rv = rv == 0 ? manifest_decode(response.body.data, response.body.len, &c->manifest, e) : rv;
    client_response_close(&response);
    return rv == 0 && (c->manifest.index != index || c->manifest.term != term)
               ? error_set(e, Q_CORRUPT, "the node sent the manifest of another snapshot")
               : rv;
}

/* Has the node take a snapshot of all that it has applied, and reads its manifest. */
static int take_snapshot(struct copy *c, struct error *e)
{
    uint64_t left = (uint64_t)args_number(c->args, "timeout"), end_ms = clock_ms() + left, now, index, term;
    bool again;
    int rv;

    while ((rv = ask_to_take(c, left < TAKE_TURN_MS ? left : TAKE_TURN_MS, &again, &index, &term, e)) != 0 &&
           again && (now = clock_ms()) + ASK_AGAIN_MS < end_ms) {
        left = end_ms - now;
        clock_pause(ASK_AGAIN_MS);
    }
    return rv == 0 ? read_manifest(c, index, term, e) : rv;
}

/* ---- the chunks ---- */

/* It is tried again, unless it was in vain for too long. */
static void try_again(struct copy *c, struct fetch *one, const struct error *why)
{
    uint64_t now = clock_ms();

    one->waiting = true;
    c->progress.facts.retried++;
    c->try_at_ms = now + RETRY_MS;
    if (now - c->answered_ms > GIVE_UP_MS) {
        error_set(&c->failed, why->code, "nothing came for %.1f s (last: %s)",
                  (double)(now - c->answered_ms) / 1e3, why->text);
    }
}

static void backup_create_take(struct copy *c, struct fetch *one, const struct reply *reply)
{
    char hex[CHUNK_HEX];
    struct error e;
    int rv = backup_put(c->backup, one->chunk, one->delta, reply->body, reply->len, &e);

    c->answered_ms = clock_ms();
    c->fetched += reply->len;
    pace_spend(&c->pace, reply->len);
    if (rv == 0) {
        c->progress.facts.rows++;
        c->progress.facts.bytes += manifest_chunk_bytes(&c->manifest, one->chunk);
        one->used = false;
        return;
    }
    chunk_name_text(&c->manifest.chunk[one->chunk], hex);
    error_wrap(&e, "chunk %" PRIu32 " (%s) from node %" PRIu64, one->chunk, hex, c->id);
    if ((rv == Q_CORRUPT || rv == Q_CONFLICT) && ++one->tries < CHUNK_TRIES) {
        one->whole = true;
        try_again(c, one, &e);
    } else {
        c->failed = e;
    }
}

static void on_done(void *ctx, unsigned connection, void *tag, const struct reply *reply,
                    const struct error *why)
{
    struct copy *c = ctx;
    struct fetch *one = tag;
    struct error e;

    (void)connection;
    if (reply == NULL) {
        try_again(c, one, why);
    } else if (reply->status == 200) {
        backup_create_take(c, one, reply);
    } else {
        int n = reply->len < 300 ? (int)reply->len : 300;
        bool again = reply->status == 503 || reply->status == 429;
        error_set(&e, reply->status == 404 ? Q_NOT_FOUND : Q_IO,
                  "node %" PRIu64 " does not give chunk %" PRIu32 ": status %d: %.*s", c->id, one->chunk,
                  reply->status, n, n > 0 ? reply->body : "");
        if (again) {
            try_again(c, one, &e);
        } else {
            c->failed = e;
        }
    }
}

/* A chunk to ask for: one that failed, or the next one that is missing. NULL: none now. */
static struct fetch *next_fetch(struct copy *c)
{
    struct fetch *unused = NULL;
    uint32_t chunk;

    for (unsigned i = 0; i < FETCHES; i++) {
        if (c->fetch[i].used && c->fetch[i].waiting) {
            return &c->fetch[i];
        }
        unused = !c->fetch[i].used ? &c->fetch[i] : unused;
    }
    if (unused == NULL || !backup_missing(c->backup, c->next, &chunk)) {
        return NULL;
    }
    c->next = chunk + 1;
    *unused = (struct fetch){.used = true, .waiting = true, .chunk = chunk};
    return unused;
}

/* As a delta, if the backup before has something in its place. */
static int send_one(struct copy *c, unsigned connection, struct fetch *one, struct error *e)
{
    char target[160], hex[CHUNK_HEX];
    uint8_t sums[DELTA_SUMS_BYTES];

    chunk_name_text(&c->manifest.chunk[one->chunk], hex);
    snprintf(target, sizeof target, "/v1/chunks/%s?snapshot=%" PRIu64 "-%" PRIu64, hex, c->manifest.index,
             c->manifest.term);
    one->waiting = false;
    one->delta = !one->whole && backup_base_sums(c->backup, one->chunk, sums);
    return one->delta ? wire_send(c->wire, connection, "POST", target, NULL, "application/octet-stream", sums,
                                  sizeof sums, one, e)
                      : wire_send(c->wire, connection, "GET", target, NULL, NULL, NULL, 0, one, e);
}

static int send_some(struct copy *c, struct error *e)
{
    struct fetch *one;
    int rv = 0;

    if (clock_ms() < c->try_at_ms) {
        return 0;
    }
    if (!pace_allows(&c->pace, clock_us())) {
        c->answered_ms = clock_ms(); /* nobody was asked */
        return 0;
    }
    for (unsigned i = 0; rv == 0 && i < CONNECTIONS; i++) {
        while (rv == 0 && wire_has_room(c->wire, i) && (one = next_fetch(c)) != NULL) {
            rv = send_one(c, i, one, e);
        }
    }
    return rv;
}

static bool is_done(const struct copy *c)
{
    uint32_t chunk;

    for (unsigned i = 0; i < FETCHES; i++) {
        if (c->fetch[i].used) {
            return false;
        }
    }
    return !backup_missing(c->backup, c->next, &chunk);
}

/* Fetches what the backup lacks of the manifest, several chunks at once. One that comes damaged is asked for
 * again. Errors: Q_CORRUPT it stays so; Q_NOT_FOUND the node does not keep the snapshot any more;
 * Q_NO_LEADER, Q_UNKNOWN the node does not answer; as backup_put(). */
static int fetch_chunks(struct copy *c, struct error *e)
{
    struct endpoints one = {0};
    const struct wire_config config = {.endpoints = &one,
                                       .connections = CONNECTIONS,
                                       .depth = DEPTH,
                                       .timeout_ms = SILENCE_MS,
                                       .done = on_done,
                                       .ctx = c};
    int rv = endpoints_add(&one, c->url, e);

    memset(c->fetch, 0, sizeof c->fetch);
    c->next = 0;
    c->try_at_ms = 0;
    c->answered_ms = clock_ms();
    c->failed.code = Q_OK;
    c->wire = NULL;
    rv = rv == 0 ? wire_new(&config, &c->wire, e) : rv;
    progress_begin(&c->progress, "chunks", "copied");
    for (uint32_t i = 0; backup_missing(c->backup, i, &i); i++) {
        c->progress.facts.bytes_total += manifest_chunk_bytes(&c->manifest, i);
    }
    pace_init(&c->pace, (uint64_t)args_number(c->args, "rate"), clock_us());
    while (rv == 0 && c->failed.code == Q_OK && !is_done(c)) {
        rv = send_some(c, e);
        rv = rv == 0 ? wire_poll(c->wire, TURN_MS, e) : rv;
        progress_show(&c->progress, clock_us());
    }
    progress_end(&c->progress);
    wire_free(c->wire);
    if (rv == 0 && c->failed.code != Q_OK) {
        *e = c->failed;
        rv = (int)e->code;
    }
    return rv;
}

/* ---- the command ---- */

static int try_once(struct copy *c, struct error *e)
{
    int rv = choose_node(c, e);

    manifest_close(&c->manifest);
    rv = rv == 0 ? take_snapshot(c, e) : rv;
    if (rv != 0) {
        return rv;
    }
    rv = backup_begin(c->backup, &c->manifest, e);
    if (rv != 0) {
        c->totals = (struct backup_totals){.chunks_all = c->manifest.chunks};
        return rv == Q_CONFLICT ? 0 : rv; /* nothing has changed since the last one */
    }
    do {
        rv = fetch_chunks(c, e);
        rv = rv == 0 ? backup_commit(c->backup, e) : rv;
    } while (rv == Q_NO_SPACE && backup_make_room(c->backup));
    c->totals = c->backup->totals;
    return rv;
}

/* Another node may do, or the same one later: what was fetched is kept. */
static bool may_try_again(int rv)
{
    return rv == Q_NO_LEADER || rv == Q_UNKNOWN || rv == Q_NOT_FOUND || rv == Q_CORRUPT;
}

/* The directory first: nobody takes a snapshot for one that is in use. */
static int backup_create_create(struct copy *c, struct env *env, struct error *e)
{
    uint64_t started_us = clock_us();
    int rv = backup_open(env, args_text(c->args, "to"), BACKUP_CREATE, &c->backup, e);

    if (rv != 0) {
        return rv;
    }
    rv = try_once(c, e);
    for (unsigned i = 1; i < TRIES && may_try_again(rv); i++) {
        fprintf(stderr, "quorate: %s; once more\n", e->text);
        clock_pause(TRY_AGAIN_MS);
        rv = try_once(c, e);
    }
    if (rv == 0 && args_given(c->args, "keep")) {
        c->prune.keep = (unsigned)args_number(c->args, "keep");
        rv = pruning_run(c->backup, &c->prune, e);
    }
    backup_close(c->backup);
    c->elapsed_us = clock_us() - started_us;
    return rv;
}

static void backup_create_tell(const struct copy *c)
{
    const struct manifest *m = &c->manifest;
    uint32_t reused = c->totals.chunks_all - c->totals.chunks_new;

    if (args_flag(c->args, "json")) {
        printf("{\"index\":%" PRIu64 ",\"term\":%" PRIu64 ",\"node\":%" PRIu64 ",\"bytes\":%" PRIu64
               ",\"chunks\":%" PRIu32 ",\"chunks_new\":%" PRIu32 ",\"bytes_new\":%" PRIu64
               ",\"chunks_reused\":%" PRIu32 ",\"bytes_fetched\":%" PRIu64
               ",\"pruned\":%u,\"seconds\":%.3f}\n",
               m->index, m->term, c->id, m->snapshot_bytes, m->chunks, c->totals.chunks_new,
               c->totals.bytes_new, reused, c->fetched, c->prune.backups, (double)c->elapsed_us / 1e6);
        return;
    }
    printf("backup %" PRIu64 "-%" PRIu64 " from node %" PRIu64 "%s: %.1f MB in %" PRIu32 " chunks, %" PRIu32
           " of them new (%.1f MB fetched, %.1f MB stored), %" PRIu32 " reused, in %.1f s\n",
           m->index, m->term, c->id, c->leads ? " (the leader)" : "", (double)m->snapshot_bytes / 1e6,
           m->chunks, c->totals.chunks_new, (double)c->fetched / 1e6, (double)c->totals.bytes_new / 1e6,
           reused, (double)c->elapsed_us / 1e6);
    if (c->prune.backups > 0) {
        printf("removed %u older backups, %" PRIu64 " chunks, %.1f MB\n", c->prune.backups, c->prune.chunks,
               (double)c->prune.bytes / 1e6);
    }
}

static int backup_create_run(const struct args *a, struct client *client, struct error *e)
{
    struct copy c = {.args = a, .client = client};

    if (args_text(a, "to") == NULL) {
        error_set(e, Q_INVALID, "--to DIR is missing: the directory of the backups");
        return OUTCOME_USAGE;
    }
    if (check_from(&c, e) != 0) {
        return OUTCOME_USAGE;
    }
    struct env *env = local_files_open(e);
    if (env == NULL) {
        return (int)e->code;
    }
    int rv = backup_create_create(&c, env, e);
    if (rv == 0) {
        backup_create_tell(&c);
    }
    manifest_close(&c.manifest);
    local_files_close();
    return rv;
}

const struct command backup_create_commands[] = {
    {"backup create", "--to DIR", "back up the database into a directory",
     "The first backup copies everything, each later one what has changed. An interrupted backup\n"
     "is continued by the next one. A directory holds the backups of one cluster.\n",
     COMMAND_OPTIONS(options), .ask = backup_create_run},
    {.name = NULL},
};
