#include "cli/setup/local_nodes.h"

#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/shorten.h"
#include "cli/common/clock.h"
#include "cli/common/files.h"
#include "cli/setup/process.h"
#include "clients/c/answer.h"
#include "clients/c/node_words.h"
#include "env/text_file.h"

enum {
    STOP_MS = 10000,
    KILL_MS = 5000,
    READY_PROBE_MS = 1000,
    ASK_MS = 10000,
    NOTE_AFTER_MS = 2000,
    POLL_MS = 5,
    WHY_MAX = ERROR_TEXT_MAX,
    TARGET_MAX = 96,
    LOG_TAIL = 2000, /* more than the longest line of a log */
    ARGUMENTS_MAX = 128,
    ARGUMENT_BYTES_MAX = 4 * 1024 * 1024,
};

/* ---- processes ---- */

/* Returns the path of the program that NODE was last started with. */
static const char *read_program(const struct local_cluster *c, const struct local_node *node,
                                char text[PATH_MAX])
{
    return text_file_line(node->program_file, text, PATH_MAX) ? text : c->quorated;
}

static int write_program(const struct local_cluster *c, const struct local_node *node, struct error *e)
{
    if (strcmp(c->program, c->quorated) == 0) {
        (void)files_delete(node->program_file, NULL);
        return 0;
    }
    return files_put_line(node->program_file, FILES_OWN, c->program, e);
}

/* Finds NODE's process by its pid file. RET_FD gets a pidfd that the caller closes. Errors: Q_NOT_FOUND if
 * the node does not run. */
static int open_node(const struct local_cluster *c, const struct local_node *node, pid_t *ret_pid,
                     int *ret_fd, struct error *e)
{
    char text[PATH_MAX];

    *ret_pid = text_file_line(node->pid_file, text, sizeof text) ? (pid_t)strtol(text, NULL, 10) : 0;
    int rv = process_open(*ret_pid, read_program(c, node, text),
                          local_flags_are_temporary(c->flags) ? c->secret : node->dir, ret_fd, e);
    return rv == Q_NOT_FOUND ? error_set(e, Q_NOT_FOUND, "node %u is not running", node->id) : rv;
}

pid_t local_nodes_pid(const struct local_cluster *c, const struct local_node *node)
{
    pid_t pid;
    int fd;

    if (open_node(c, node, &pid, &fd, NULL) != 0) {
        return 0;
    }
    close(fd);
    return pid;
}

static bool is_down(const struct local_cluster *c, const struct local_node *node)
{
    return !node->removed && local_nodes_pid(c, node) == 0;
}

unsigned local_nodes_down(const struct local_cluster *c)
{
    unsigned count = 0;

    for (const struct local_node *n = c->nodes; n < c->nodes + c->count; n++) {
        count += is_down(c, n);
    }
    return count;
}

/* True if a node that is not an initial member belongs to the cluster. */
static bool has_grown(const struct local_cluster *c)
{
    for (const struct local_node *n = c->nodes; n < c->nodes + c->count; n++) {
        if (n->joined && !n->removed) {
            return true;
        }
    }
    return false;
}

/* Appends --members with all initial members, removed ones included. */
static void put_members(const struct local_cluster *c, struct buf *line)
{
    buf_printf(line, "--members%c", 0);
    for (const struct local_node *n = c->nodes; n < c->nodes + c->count && !n->joined; n++) {
        buf_printf(line, "%s%u=127.0.0.1:%u", n > c->nodes ? "," : "", n->id, n->peer_port);
    }
    buf_put_u8(line, 0);
}

/* Appends --join with the other members. An initial member then bootstraps no cluster after a lost disk. */
static void put_join(const struct local_cluster *c, const struct local_node *node, struct buf *line)
{
    unsigned count = 0;

    buf_printf(line, "--join%c", 0);
    for (const struct local_node *n = c->nodes; n < c->nodes + c->count; n++) {
        if (!n->removed && n != node) {
            buf_printf(line, "%s127.0.0.1:%u", count++ > 0 ? "," : "", n->peer_port);
        }
    }
    buf_put_u8(line, 0);
}

static int spawn(const struct local_cluster *c, const struct local_node *node, pid_t *ret_pid,
                 struct error *e)
{
    char *argv[ARGUMENTS_MAX];
    struct buf line; /* the command-line arguments of the node to start, each followed by a NUL */
    unsigned n = 0;

    buf_init(&line, ARGUMENT_BYTES_MAX);
    buf_printf(&line, "%s%c", c->program, 0);
    if (!local_flags_are_temporary(c->flags)) {
        buf_printf(&line, "--id%c%u%c--dir%c%s%c", 0, node->id, 0, 0, node->dir, 0);
        if (!node->joined) {
            put_members(c, &line);
        }
        if (node->joined || has_grown(c)) {
            put_join(c, node, &line);
        }
    }
    buf_printf(&line, "--http%c127.0.0.1:%u%c--secret-file%c%s%c", 0, node->http_port, 0, 0, c->secret, 0);
    if (node->joined) {
        buf_printf(&line, "--listen%c127.0.0.1:%u%c", 0, node->peer_port, 0);
    }
    if (node->replaces != 0) {
        buf_printf(&line, "--replace%c%u%c", 0, node->replaces, 0);
    }
    if (c->tls) {
        buf_printf(&line, "--http-cert=%s/http.pem%c--http-key=%s/http.key%c--auth=%s/accounts.json%c",
                   c->dir, 0, c->dir, 0, c->dir, 0);
    }
    for (size_t i = 0; i < json_array_size(c->flags); i++) {
        buf_printf(&line, "%s%c", json_string_value(json_array_get(c->flags, i)), 0);
    }
    int rv = buf_check(&line, "the command line of a node", e);
    for (char *at = (char *)line.data; rv == 0 && at < (char *)line.data + line.len; at += strlen(at) + 1) {
        argv[n++] = at;
    }
    argv[n] = NULL;
    if (rv == 0) {
        rv = process_spawn(argv, node->log, ret_pid, e);
    }
    buf_close(&line);
    return rv;
}

/* Does not wait until NODE is ready. */
static int launch(const struct local_cluster *c, struct local_node *node, struct error *e)
{
    pid_t pid = local_nodes_pid(c, node);
    char number[16];

    if (pid != 0) {
        return error_set(e, Q_CONFLICT, "node %u is already running (process %d)", node->id, (int)pid);
    }
    TRY(local_node_check_ports(node, e));
    node->started = write_program(c, node, e) == 0 && spawn(c, node, &pid, e) == 0;
    snprintf(number, sizeof number, "%d", (int)pid);
    return node->started && files_put_line(node->pid_file, FILES_OWN, number, e) == 0
               ? 0
               : error_wrap(e, "node %u", node->id);
}

/* Sends a signal to NODE, whose pidfd is FD. After SIGKILL, waits until it has exited. */
static int send_signal(const struct local_node *node, int fd, int signal_number, struct error *e)
{
    TRY(process_signal(fd, signal_number, e));
    if (signal_number == SIGKILL && !process_wait_end(fd, KILL_MS)) {
        return error_set(e, Q_TIMEOUT, "node %u did not stop in time", node->id);
    }
    return 0;
}

int local_nodes_signal(const struct local_cluster *c, const struct local_node *node, int signal_number,
                       pid_t *ret_pid, struct error *e)
{
    int fd;

    TRY(open_node(c, node, ret_pid, &fd, e));
    int rv = send_signal(node, fd, signal_number, e);
    close(fd);
    return rv;
}

int local_nodes_stop(const struct local_cluster *c, const struct local_node *node, struct error *e)
{
    pid_t pid;
    int fd, rv = open_node(c, node, &pid, &fd, e);

    if (rv != 0) {
        return rv == Q_NOT_FOUND ? 0 : rv;
    }
    rv = process_signal(fd, SIGTERM, e);
    (void)process_signal(fd, SIGCONT, NULL); /* A paused node must be resumed to handle SIGTERM. */
    if (rv == 0 && !process_wait_end(fd, STOP_MS)) {
        reporter_note(c->reporter, "node %u did not stop within %d s: killed", node->id, STOP_MS / 1000);
        rv = send_signal(node, fd, SIGKILL, e);
    }
    close(fd);
    return rv;
}

/* ---- waiting for nodes ---- */

/* The last line of the node's log. */
static void last_words(const struct local_node *node, char *to, size_t max)
{
    FILE *log = fopen(node->log, "re");
    char tail[LOG_TAIL + 1], *line;
    size_t n = 0;

    if (log != NULL) {
        if (fseek(log, -LOG_TAIL, SEEK_END) != 0) {
            rewind(log);
        }
        n = fread(tail, 1, LOG_TAIL, log);
        fclose(log);
    }
    while (n > 0 && (tail[n - 1] == '\n' || tail[n - 1] == '\r')) {
        n--;
    }
    tail[n] = 0;
    line = strrchr(tail, '\n');
    shorten_printf(to, max, "%s", line != NULL ? line + 1 : tail);
}

/* A node that has not joined yet serves no HTTP, but its log says why it waits. */
static void why_not_joined(const struct local_node *node, char why[WHY_MAX])
{
    char line[LOG_TAIL];
    const char *text;
    size_t n;

    last_words(node, line, sizeof line);
    text = strstr(line, " join_waiting ") != NULL ? strstr(line, "why=\"") : NULL;
    if (text != NULL) {
        text += strlen("why=\"");
        n = strlen(text);
        shorten_printf(why, WHY_MAX, "%.*s", (int)(n > 0 && text[n - 1] == '"' ? n - 1 : n), text);
    }
}

/* Writes the reason why NODE is not ready into WHY. It is usually the last line of REFUSED, the error from
 * /readyz, without the prefix [+] or [-]. */
static void why_not_ready(const struct local_node *node, const struct error *refused, char why[WHY_MAX])
{
    const char *line = strrchr(refused->text, '\n');

    /* Hide the node's advice to run `quorate member move`, because a local node never changes its address. */
    if (node_words_in(refused->text, WORDS_ADVISES_MOVE)) {
        snprintf(why, WHY_MAX, "no leader is elected yet");
    } else if (line != NULL && line[1] == '[' && strlen(line) > 4) {
        shorten_printf(why, WHY_MAX, "%s", line + 4);
    } else {
        why_not_joined(node, why);
    }
}

/* Asks NODE's /readyz once. If NODE is not ready, RET_WHY gets its reason, or "". Errors: Q_CLOSED the
 * process has exited, and the text has the last line of its log; Q_CONFLICT the node was removed from the
 * cluster; Q_DENIED the node has accounts, and this process has no login that may ask. */
static int ask_ready(const struct local_cluster *c, const struct local_node *node, bool *ret_ready,
                     char ret_why[WHY_MAX], struct error *e)
{
    struct endpoints one = {.count = 1};
    struct client_request request = {
        .method = "GET", .target = "/readyz", .policy = CLIENT_PROBE, .timeout_ms = READY_PROBE_MS};
    struct client_response response;
    struct client *client;
    struct error refused = {.code = Q_OK};
    char words[ERROR_TEXT_MAX];
    int rv = 0;

    if (local_nodes_pid(c, node) == 0) {
        last_words(node, words, sizeof words);
        return error_set(e, Q_CLOSED, "node %u has ended; the last line of its log: %s", node->id, words);
    }
    local_node_url(c, node, one.url[0]);
    TRY(client_new(&one, READY_PROBE_MS, &client, e));
    *ret_ready = false;
    ret_why[0] = 0;
    if (client_call(client, &request, &response, &refused) == 0) {
        *ret_ready = response.status == 200;
        /* Fail at once if the login is refused, because waiting would not help. */
        rv = response.status == 401 ? client_refusal(&response, e) : 0;
        client_response_close(&response);
    } else {
        why_not_ready(node, &refused, ret_why);
    }
    client_free(client);
    if (!node_words_in(refused.text, WORDS_REMOVED)) {
        return rv;
    }
    return error_set(e, Q_CONFLICT, "node %u was removed from the cluster, and %s can be deleted", node->id,
                     shorten_whole_or(node->dir, "its directory"));
}

struct wait {
    struct work_limit limit;
    struct work_transfer shown;
    struct endpoints all;
    uint64_t begun_ms;
    char noted[WHY_MAX]; /* the reason in the last note */
};

/* The caller ends the wait with reporter_end(). */
static void wait_begin(struct wait *w, const struct local_cluster *c, struct work_limit limit)
{
    *w = (struct wait){
        .limit = limit, .shown = {.reporter = c->reporter}, .begun_ms = clock_ms(), .noted = "-"};
    local_cluster_endpoints(c, NULL, &w->all);
    work_limit_start(&w->limit);
}

/* Pauses before the next poll of NODE, and reports a long wait for GOAL with its reason WHY. Returns false if
 * the time is over. */
static bool wait_more(struct wait *w, const struct local_node *node, const char *goal, const char *why)
{
    if (work_limit_is_over(&w->limit, work_cluster_catches_up, &w->all)) {
        return false;
    }
    if (clock_ms() - w->begun_ms > NOTE_AFTER_MS && strcmp(w->noted, why) != 0) {
        reporter_note(w->shown.reporter, "waiting for node %u to %s%s%s ...", node->id, goal,
                      why[0] != 0 ? ": " : "", why);
        shorten_printf(w->noted, sizeof w->noted, "%s", why);
    }
    work_show_transfer(&w->shown, &w->all);
    clock_pause(POLL_MS);
    return true;
}

/* Stops NODE, which is no longer a member, and records that. */
static int retire(struct local_cluster *c, const struct local_node *node, struct error *e)
{
    TRY(local_nodes_stop(c, node, e));
    return local_cluster_mark_removed(c, node->id, e);
}

/* Waits until the nodes that this process has started are ready. */
static int wait_ready(struct local_cluster *c, struct work_limit limit, struct error *e)
{
    char why[WHY_MAX];
    struct wait w;
    int rv = 0;

    wait_begin(&w, c, limit);
    for (const struct local_node *n = c->nodes; rv == 0 && n < c->nodes + c->count;) {
        bool ready = !n->started || n->removed;

        rv = ready ? 0 : ask_ready(c, n, &ready, why, e);
        if (rv == Q_CONFLICT) {
            (void)local_nodes_stop(c, n, NULL);
            (void)local_cluster_mark_removed(c, n->id, NULL);
        } else if (rv == 0 && !ready && !wait_more(&w, n, "be ready", why)) {
            rv = error_set(e, Q_TIMEOUT, "node %u is not ready after %.1f s%s%s (see %s)", n->id,
                           (double)limit.ms / 1000, why[0] != 0 ? ": " : "", why, n->log);
        }
        n += ready;
    }
    reporter_end(c->reporter);
    return rv;
}

int local_nodes_start(struct local_cluster *c, const struct local_node *node, struct work_limit limit,
                      struct error *e)
{
    TRY(launch(c, &c->nodes[node - c->nodes], e));
    return wait_ready(c, limit, e);
}

int local_nodes_start_all(struct local_cluster *c, struct work_limit limit, struct error *e)
{
    struct local_node *end = c->nodes + c->count;
    int rv = 0;

    for (const struct local_node *n = c->nodes; n < end; n++) {
        TRY(is_down(c, n) ? local_node_check_ports(n, e) : 0);
    }
    for (struct local_node *n = c->nodes; rv == 0 && n < end; n++) {
        rv = is_down(c, n) ? launch(c, n, e) : 0;
    }
    if (rv == 0) {
        /* Q_CONFLICT means that a node was removed from the cluster. Keep waiting for the other nodes. */
        while ((rv = wait_ready(c, limit, e)) == Q_CONFLICT) {
            reporter_note(c->reporter, "%s", e->text);
        }
    }
    for (const struct local_node *n = c->nodes; rv != 0 && n < end; n++) {
        if (n->started) {
            (void)local_nodes_stop(c, n, NULL);
        }
    }
    return rv;
}

/* ---- adding and removing members ---- */

/* Finds the id for the next member. Asks the cluster, since members may have joined from elsewhere. */
static int next_id(const struct local_cluster *c, unsigned *ret_id, struct error *e)
{
    uint64_t highest = c->nodes[c->count - 1].id;
    struct endpoints all;
    struct client *client = NULL;
    json_t *roster, *member;
    size_t i;
    int rv;

    local_cluster_endpoints(c, NULL, &all);
    rv = client_new(&all, ASK_MS, &client, e);
    if (rv == 0) {
        rv = roster_fetch(client, true, ASK_MS, &roster, e);
    }
    client_free(client);
    if (rv != 0) {
        return error_wrap(e, "no node of the cluster gives its list of members");
    }
    json_array_foreach(json_object_get(roster, "members"), i, member)
    {
        /* The new id follows the highest id in use. Ignore ids of LOCAL_ID_MAX or more, which a user may have
         * given to other members. */
        uint64_t id = answer_number(member, "id");
        highest = id > highest && id < LOCAL_ID_MAX ? id : highest;
    }
    json_decref(roster);
    *ret_id = (unsigned)highest + 1;
    return 0;
}

/* True if NODE has joined the cluster: its directory has the file meta. */
static bool has_joined(const struct local_node *node)
{
    char meta[PATH_MAX + 8];

    snprintf(meta, sizeof meta, "%s/meta", node->dir);
    return access(meta, F_OK) == 0;
}

/* Handles a failed add of NODE. If NODE has joined, it keeps running; if not, stops it and undoes the add. */
static void clean_up(struct local_cluster *c, const struct local_node *node, struct error *e)
{
    struct error why = *e;

    if (!has_joined(node)) {
        (void)local_nodes_stop(c, node, NULL);
    }
    /* Check again, because the new node may have joined just before it was stopped. */
    if (!has_joined(node)) {
        (void)local_cluster_undo_add(c, NULL);
        if (why.code == Q_TIMEOUT) {
            error_set(e, why.code, "%s; it was stopped and is no member", why.text);
        }
    } else if (why.code == Q_TIMEOUT) {
        error_set(e, why.code, "%s; it has joined and goes on: quorate status shows how far it is", why.text);
    }
}

/* True if the member list ROSTER no longer includes OLD, and shows that the member NEXT has reached its
 * intended role, such as voter. */
static bool shows_replacement(const json_t *roster, unsigned old, unsigned next)
{
    return answer_find_member(roster, old) == NULL &&
           answer_flag(answer_find_member(roster, next), "settled");
}

/* Waits until NODE, which is ready as a standby, has replaced the old member. Asks NODE itself, since the
 * cluster survives a failure only once NODE knows that it is a voter. */
static int wait_replaced(const struct local_cluster *c, const struct local_node *node,
                         struct work_limit limit, struct error *e)
{
    char url[ENDPOINT_MAX], goal[32];
    struct client *client;
    struct wait w;
    bool done;

    wait_begin(&w, c, limit);
    TRY(client_new(&w.all, ASK_MS, &client, e));
    snprintf(goal, sizeof goal, "replace node %u", node->replaces);
    do {
        json_t *roster = NULL;
        struct error ignored;

        done = answer_probe(client, local_node_url(c, node, url), "GET", "/v1/cluster/members", ASK_MS,
                            &roster, &ignored) == 0 &&
               shows_replacement(roster, node->replaces, node->id);
        json_decref(roster);
    } while (!done && wait_more(&w, node, goal, ""));
    reporter_end(c->reporter);
    client_free(client);
    return done ? 0
                : error_set(e, Q_TIMEOUT,
                            "node %u has joined, but has not replaced node %u after %.1f s: quorate member "
                            "list says why",
                            node->id, node->replaces, (double)limit.ms / 1000);
}

/* Restarts the first initial member, if it runs, so that it gets --join
 * (cluster/membership/bootstrap_guard.h). */
static int restart_first_member(struct local_cluster *c, struct work_limit limit, struct error *e)
{
    const struct local_node *first = c->nodes;

    while (first->removed) {
        first++;
    }
    if (first->joined || is_down(c, first)) {
        return 0;
    }
    TRY(local_nodes_stop(c, first, e));
    return local_nodes_start(c, first, limit, e);
}

int local_nodes_add(struct local_cluster *c, const struct local_node *old, struct work_limit limit,
                    const struct local_node **ret_node, struct error *e)
{
    bool is_first_change = !has_grown(c);
    struct local_node *node;
    unsigned id = 0;

    if (local_flags_are_temporary(c->flags)) {
        return error_set(e, Q_INVALID, "cannot add a node in %s: a temporary node is a single node", c->dir);
    }
    TRY(next_id(c, &id, e));
    TRY(local_cluster_add(c, id, &node, e));
    node->replaces = old != NULL ? old->id : 0;
    if ((is_first_change && old == NULL && restart_first_member(c, limit, e) != 0) ||
        local_nodes_start(c, node, limit, e) != 0) {
        clean_up(c, node, e);
        return (int)e->code;
    }
    if (old != NULL) {
        TRY(wait_replaced(c, node, limit, e));
        TRY(retire(c, old, e));
        TRY(is_first_change ? restart_first_member(c, limit, e) : 0);
    }
    *ret_node = node;
    return 0;
}

/* Asks the other nodes to remove NODE from the cluster, and waits until it is removed. If there is no other
 * node, asks NODE itself, whose error says why it cannot leave. */
static int ask_to_remove(const struct local_cluster *c, const struct local_node *node,
                         struct work_limit limit, struct error *e)
{
    char target[TARGET_MAX];
    struct client_request request = {.method = "DELETE",
                                     .target = target,
                                     .policy = CLIENT_REPEATABLE,
                                     .own_time = true,
                                     .timeout_ms = 2 * limit.ms};
    struct client_response response;
    struct endpoints all;
    struct client *client = NULL;
    int rv;

    local_cluster_endpoints(c, node, &all);
    snprintf(target, sizeof target, "/v1/cluster/members/%u?wait&timeout=%" PRIu64 "ms", node->id, limit.ms);
    rv = client_new(&all, request.timeout_ms, &client, e);
    if (rv == 0) {
        rv = client_ask(client, &request, &response, e);
    }
    /* A voter is removed only when the node that replaces it has caught up, so keep asking while a node
     * catches up. */
    while (rv == 0 && response.status != 200 && limit.is_default && work_cluster_catches_up(&all)) {
        client_response_close(&response);
        rv = client_ask(client, &request, &response, e);
    }
    client_free(client);
    if (rv != 0) {
        return rv == Q_NOT_FOUND ? 0 : rv; /* Q_NOT_FOUND means that the node has already been removed. */
    }
    if (response.status != 200) {
        rv = error_set(e, Q_TIMEOUT, "node %u is to leave but has not after %.1f s", node->id,
                       (double)limit.ms / 1000);
    }
    client_response_close(&response);
    return rv;
}

int local_nodes_remove(struct local_cluster *c, const struct local_node *node, struct work_limit limit,
                       struct error *e)
{
    TRY(ask_to_remove(c, node, limit, e));
    return retire(c, node, e);
}
