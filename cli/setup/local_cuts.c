#include "cli/setup/local_cuts.h"

#include <signal.h>
#include <string.h>

#include "cli/setup/local_programs.h"
#include "cli/setup/process.h"
#include "clients/c/answer.h"

enum { INJECT_MS = 10000, STATUS_MS = 1000 };

/* ---- asking a node ---- */

static int ask(const struct local_cluster *c, const struct local_node *node,
               const struct client_request *request, json_t **ret_root, struct error *e)
{
    struct endpoints one = {.count = 1};
    struct client *client;

    local_node_url(c, node, one.url[0]);
    TRY(client_new(&one, request->timeout_ms, &client, e));
    int rv = answer_fetch(client, request, ret_root, e);
    client_free(client);
    return rv;
}

int local_cuts_inject(const struct local_cluster *c, const struct local_node *node, const struct fault *fault,
                      struct error *e)
{
    pid_t pid = local_programs_pid(c, node, LOCAL_NODE);
    bool is_paused = process_is_stopped(pid);
    char text[FAULT_TEXT_MAX];

    if (pid == 0) {
        return error_set(e, Q_NOT_FOUND, "node %u is not running", node->id);
    }
    fault_format(fault, text);
    TRY(is_paused ? local_programs_signal(c, node, SIGCONT, e) : 0);
    const struct client_request request = {.method = "POST",
                                           .target = "/faults",
                                           .json = json_pack("{s:o}", "fault", json_string_nocheck(text)),
                                           .policy = CLIENT_PROBE,
                                           .own_time = true,
                                           .timeout_ms = INJECT_MS};
    int rv = ask(c, node, &request, NULL, e) == 0 ? 0 : error_wrap(e, "node %u", node->id);
    TRY(is_paused ? local_programs_signal(c, node, SIGSTOP, e) : 0);
    return rv;
}

json_t *local_cuts_status(const struct local_cluster *c, const struct local_node *node)
{
    const struct client_request request = {
        .method = "GET", .target = "/status", .policy = CLIENT_PROBE, .timeout_ms = STATUS_MS};
    pid_t pid = node->removed ? 0 : local_programs_pid(c, node, LOCAL_NODE);
    struct error ignored;
    json_t *root;

    if (pid == 0 || process_is_stopped(pid) || ask(c, node, &request, &root, &ignored) != 0) {
        return NULL;
    }
    json_t *own = json_incref(json_object_get(root, "quorate"));
    json_decref(root);
    return own;
}

int local_cuts_learn_member(struct local_cluster *c, const struct local_node *node, struct error *e)
{
    json_t *own = local_cuts_status(c, node);
    uint64_t member = answer_flag(own, "ready") ? answer_number(own, "id") : node->member;

    json_decref(own);
    if (member == node->member) {
        return 0;
    }
    c->nodes[node - c->nodes].member = member;
    return local_cluster_save(c, e);
}

int local_cuts_need_member(struct local_cluster *c, const struct local_node *node, struct error *e)
{
    TRY(node->member == 0 ? local_cuts_learn_member(c, node, e) : 0);
    return node->member != 0 ? 0
                             : error_set(e, Q_CONFLICT, "node %u has not rejoined since its wipe", node->id);
}

/* ---- the list ---- */

/* True if CUT names NODE, or that is NULL. */
static bool names(const json_t *cut, const struct local_node *node)
{
    return node == NULL || answer_number(cut, "node") == node->id || answer_number(cut, "peer") == node->id;
}

int local_cuts_add(struct local_cluster *c, const struct local_node *node, const struct local_node *peer,
                   enum fault_kind kind, struct error *e)
{
    json_t *cut = json_pack("{s:i,s:i,s:s}", "node", node->id, "peer", peer != NULL ? peer->id : 0, "fault",
                            fault_row(kind)->name);

    for (size_t i = json_array_size(c->cuts); i-- > 0;) {
        if (json_equal(json_array_get(c->cuts, i), cut)) {
            json_array_remove(c->cuts, i);
        }
    }
    json_array_append_new(c->cuts, cut);
    return local_cluster_save(c, e);
}

int local_cuts_remove(struct local_cluster *c, const struct local_node *node, const struct local_node *peer,
                      struct error *e)
{
    size_t before = json_array_size(c->cuts);

    for (size_t i = before; i-- > 0;) {
        if (names(json_array_get(c->cuts, i), node) && names(json_array_get(c->cuts, i), peer)) {
            json_array_remove(c->cuts, i);
        }
    }
    return json_array_size(c->cuts) < before ? local_cluster_save(c, e) : 0;
}

/* Finds what CUT means at the end NODE. Returns false if it means nothing there, or the other end has no Raft
 * id. */
static bool find_end(const struct local_cluster *c, const json_t *cut, const struct local_node *node,
                     struct fault *ret_fault)
{
    uint64_t owner = answer_number(cut, "node"), peer = answer_number(cut, "peer");
    const char *name = answer_text(cut, "fault");
    bool is_own = owner == node->id;
    const struct local_node *other;

    *ret_fault = (struct fault){.kind = FAULT_CUT};
    if (strcmp(name, fault_row(FAULT_CUT)->name) != 0) {
        ret_fault->kind =
            (strcmp(name, fault_row(FAULT_CUT_TO)->name) == 0) == is_own ? FAULT_CUT_TO : FAULT_CUT_FROM;
    }
    if (is_own && peer == 0) {
        return true;
    }
    if ((!is_own && peer != 0 && peer != node->id) ||
        local_cluster_node(c, (int64_t)(is_own ? peer : owner), &other, NULL) != 0) {
        return false;
    }
    ret_fault->peer = other->member;
    return other->member != 0;
}

int local_cuts_tell(const struct local_cluster *c, const struct local_node *node, struct error *e)
{
    for (size_t i = 0; i < json_array_size(c->cuts); i++) {
        struct fault fault;

        TRY(find_end(c, json_array_get(c->cuts, i), node, &fault) ? local_cuts_inject(c, node, &fault, e)
                                                                  : 0);
    }
    return 0;
}

bool local_cuts_name(const struct local_cluster *c, const struct local_node *node)
{
    for (size_t i = 0; i < json_array_size(c->cuts); i++) {
        if (names(json_array_get(c->cuts, i), node)) {
            return true;
        }
    }
    return false;
}

static bool are_linked(const struct local_cluster *c, const struct local_node *a, const struct local_node *b)
{
    for (size_t i = 0; a != b && i < json_array_size(c->cuts); i++) {
        struct fault fault;

        if (find_end(c, json_array_get(c->cuts, i), a, &fault) &&
            (fault.peer == 0 || fault.peer == b->member)) {
            return false;
        }
    }
    return true;
}

static bool lacks_vote(const json_t *status, const struct local_node *node)
{
    const json_t *members = json_object_get(status, "members");

    for (size_t i = 0; i < json_array_size(members); i++) {
        if (answer_number(json_array_get(members, i), "id") == node->member) {
            return !answer_flag(json_array_get(members, i), "voter");
        }
    }
    return false;
}

bool local_cuts_leave_majority(const struct local_cluster *c, const struct local_node *node,
                               const json_t *status)
{
    unsigned all = 0, linked = 0;

    for (const struct local_node *n = c->nodes; n < c->nodes + c->count; n++) {
        bool votes = !n->removed && !lacks_vote(status, n);

        all += votes;
        linked += votes && are_linked(c, node, n);
    }
    return 2 * linked > all;
}
