#include "tests/unit/cluster/cluster.h"

#include <inttypes.h>

#include "cluster/integrity/content_check.h"
#include "cluster/replica/peer_call.h"
#include "cluster/replica/replica_status.h"
#include "env/crypt/crypt_dir.h"
#include "storage/command/result.h"
#include "storage/sql/build.h"

enum { SAID_MAX = 4 * 1024 * 1024 };

struct group cluster;
struct clients client;
void (*cluster_before_step)(void);

/* What nodes logged: the number of the node, the line, and 0 for each. */
static char said[SAID_MAX];
static size_t said_len;

static void on_said(void *ctx, struct group_node *node, const char *line)
{
    size_t n = strlen(line);

    if (n + 2 > sizeof said - said_len) {
        said_len = 0; /* after thousands of starts */
    }
    said[said_len] = (char)group_number(node);
    memcpy(said + said_len + 1, line, n + 1);
    said_len += n + 2;
}

unsigned cluster_said(const struct group_node *node, const char *event, const char **ret_line)
{
    unsigned count = 0;

    for (const char *at = said; at < said + said_len; at += strlen(at + 1) + 2) {
        if ((node == NULL || *at == (char)group_number(node)) && strncmp(at + 1, event, strlen(event)) == 0) {
            count++;
            if (ret_line != NULL) {
                *ret_line = at + 1;
            }
        }
    }
    return count;
}

void cluster_forget_said(void)
{
    said_len = 0;
}

static void show_rows(struct asker *a, struct cursor *c, const struct result_sql *item)
{
    size_t n = (size_t)snprintf(a->shown, sizeof a->shown, "rows");
    while (result_next_row(c)) {
        for (uint32_t i = 0; i < item->columns; i++) {
            struct value v = value_get(c);
            n += (size_t)snprintf(a->shown + n, sizeof a->shown - n, "%c", i ? ',' : ' ');
            if (v.type == VALUE_INTEGER) {
                n += (size_t)snprintf(a->shown + n, sizeof a->shown - n, "%" PRId64, v.integer);
            } else {
                n += (size_t)snprintf(a->shown + n, sizeof a->shown - n, "%.*s", (int)cursor_left(&v.bytes),
                                      (const char *)v.bytes.p);
            }
        }
    }
}

static void show_sql(struct asker *a, struct cursor *c)
{
    struct result_sql item;
    while (result_next_item(c, &item)) {
        if (item.item == RESULT_ROWS) {
            show_rows(a, c, &item);
        } else if (item.item == RESULT_WRITE) {
            snprintf(a->shown, sizeof a->shown, "write %" PRId64 "/%" PRIu64, item.last_insert_id,
                     item.rows_affected);
        } else if (item.item == RESULT_STATEMENT_ERROR) {
            snprintf(a->shown, sizeof a->shown, "error %.*s", (int)cursor_left(&item.text),
                     (const char *)item.text.p);
        }
    }
}

static void show(struct asker *a, const uint8_t *result, size_t n)
{
    struct cursor c = cursor_of(result, n);
    enum result_kind kind;
    struct error failed, e;
    uint8_t found;
    uint64_t version;

    assert_int_equal(result_decode(&c, &kind, &failed, &e), 0);
    switch (kind) {
    case RESULT_ERROR: snprintf(a->shown, sizeof a->shown, "error %.200s", failed.text); return;
    case RESULT_SQL: show_sql(a, &c); return;
    case RESULT_KV_PUT:
    case RESULT_KV_DELETE:
        found = cursor_u8(&c);
        snprintf(a->shown, sizeof a->shown, "%s %" PRIu64, found ? "put" : "refused", cursor_u64(&c));
        return;
    case RESULT_KV_GET: {
        found = cursor_u8(&c);
        version = cursor_u64(&c);
        struct cursor value = cursor_blob(&c);
        snprintf(a->shown, sizeof a->shown, found ? "v%" PRIu64 " %.*s" : "none", version,
                 (int)cursor_left(&value), (const char *)value.p);
        return;
    }
    case RESULT_KV_LIST: snprintf(a->shown, sizeof a->shown, "list"); return;
    case RESULT_LOAD: snprintf(a->shown, sizeof a->shown, "load"); return;
    case RESULT_REPLAY: snprintf(a->shown, sizeof a->shown, "replay"); return;
    case RESULT_RECOUNT: snprintf(a->shown, sizeof a->shown, "recount"); return;
    case RESULT_MEMBER: snprintf(a->shown, sizeof a->shown, "member"); return;
    }
}

static void on_done(struct replica_request *request, const struct replica_answer *answer)
{
    struct asker *a = CONTAINER_OF(request, struct asker, request);

    assert_true(a->asking);
    assert_false(a->submitting);
    a->asking = false;
    a->done++;
    a->code = answer->error.code;
    a->index = answer->index;
    a->served_by = answer->served_by;
    a->logged = answer->logged;
    if (a->code != Q_OK) {
        snprintf(a->text, sizeof a->text, "%s", answer->error.text);
    } else if (answer->result == NULL) {
        a->bare = true;
    } else {
        show(a, answer->result, answer->len);
    }
    if (a->then != NULL) {
        ask_again(a->then, a->then_node);
    }
}

void asker_init(struct asker *a)
{
    memset(a, 0, sizeof *a);
    buf_init(&a->command, 1024 * 1024);
    a->request = (struct replica_request){.level = READ_LINEARIZABLE, .timeout_ms = 5000};
}

void asker_close(struct asker *a)
{
    buf_close(&a->command);
}

struct asker *ask_again(struct asker *a, struct group_node *node)
{
    assert_false(a->asking);
    a->asking = a->submitting = true;
    a->done = 0;
    a->bare = a->logged = false;
    a->shown[0] = a->text[0] = 0;
    a->request.command = a->command.data;
    a->request.len = a->command.len;
    a->request.done = on_done;
    replica_submit(node->replica, &a->request);
    a->submitting = false;
    return a;
}

struct asker *ask_bytes(struct asker *a, struct group_node *node, const void *p, size_t n)
{
    buf_clear(&a->command);
    buf_put_bytes(&a->command, p, n);
    return ask_again(a, node);
}

struct asker *ask_put(struct asker *a, struct group_node *node, const char *key, const char *value)
{
    buf_clear(&a->command);
    command_put_kv_put(&a->command, cursor_of("ns", 2), cursor_of(key, strlen(key)),
                       cursor_of(value, strlen(value)), KV_ALWAYS, 0);
    return ask_again(a, node);
}

struct asker *ask_get(struct asker *a, struct group_node *node, const char *key)
{
    buf_clear(&a->command);
    command_put_kv_get(&a->command, cursor_of("ns", 2), cursor_of(key, strlen(key)));
    return ask_again(a, node);
}

struct asker *ask_sql(struct asker *a, struct group_node *node, enum command_op op, const char *sql)
{
    buf_clear(&a->command);
    command_put_sql(&a->command, op, 0, 1);
    command_put_statement(&a->command, sql, strlen(sql), 0);
    return ask_again(a, node);
}

void expect_done(struct asker *a)
{
    CLUSTER_UNTIL(a->done == 1);
    if (a->code != Q_OK) {
        fail_msg("%s: %s", error_name((int)a->code), a->text);
    }
}

void expect_shown(struct asker *a, const char *shown)
{
    expect_done(a);
    assert_string_equal(a->shown, shown);
}

void expect_failed(struct asker *a, enum error_code code, const char *text)
{
    CLUSTER_UNTIL(a->done == 1);
    if (a->code != code) {
        fail_msg("%s (%s) instead of %s", error_name((int)a->code), a->code == Q_OK ? a->shown : a->text,
                 error_name((int)code));
    }
    assert_says(a->text, text != NULL ? text : "");
}

void cluster_new(uint64_t seed)
{
    cluster =
        (struct group){.sim = sim_new(seed), .watch = {.said = on_said}, .story = getenv("STORY") != NULL};
    cluster_before_step = NULL;
    said_len = 0;
    asker_init(&client.a);
    asker_init(&client.b);
    asker_init(&client.c);
    asker_init(&client.d);
}

static struct encrypted_dir {
    struct master_key *key; /* NULL: the directory is closed, or plain */
    struct crypt_dir dir;
} encrypted_dirs[GROUP_MAX];

static int open_encrypted(struct group_node *node, struct replica_config *config, struct error *e)
{
    static const char key[] = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";
    struct encrypted_dir *d = &encrypted_dirs[group_number(node)];

    if (group_number(node) % 2 != 0) {
        return 0;
    }
    if (master_key_parse(key, strlen(key), "the tests' key", &d->key, e)) {
        return (int)e->code;
    }
    const struct crypt_dir_config dir = {.env = config->env,
                                         .vfs = config->vfs,
                                         .dir = config->dir,
                                         .masters = {{d->key}},
                                         .use = CRYPT_DIR_ENCRYPT};
    if (crypt_dir_open(&dir, &d->dir, e)) {
        return (int)e->code;
    }
    config->env = d->dir.env;
    config->vfs = d->dir.vfs;
    return 0;
}

static void close_encrypted(struct group_node *node)
{
    struct encrypted_dir *d = &encrypted_dirs[group_number(node)];

    crypt_dir_close(&d->dir);
    master_key_free(d->key);
    *d = (struct encrypted_dir){.key = NULL};
}

void cluster_encrypt(void)
{
    static struct group_layer layer = {open_encrypted, close_encrypted};

    cluster.layer = &layer;
}

static void ignore_line(void *ctx, const char *line)
{
}

static void ignore_fatal(void *ctx, const struct error *why)
{
}

struct replica_config cluster_config(struct sim_node *machine)
{
    return (struct replica_config){
        .env = sim_node_env(machine),
        .dir = "/node",
        .cluster_name = GROUP_NAME,
        .secrets = &group_secrets,
        .vfs = sim_node_vfs(machine),
        .readers = 1,
        .election_ms = GROUP_ELECTION_MS,
        .heartbeat_ms = GROUP_HEARTBEAT_MS,
        .batches_inflight = 2,
        .queue_bytes = 64 * 1024,
        .queue_commands = 100,
        .result_max = 64 * 1024,
        .segment_bytes = 64 * 1024,
        .cache_bytes = 64 * 1024,
        .compact_bytes = 1024 * 1024,
        .log = ignore_line,
        .fatal = ignore_fatal,
    };
}

int cluster_set_up(void **state)
{
    cluster_new(11);
    group_init(&cluster, cluster.sim, 3);
    return 0;
}

int cluster_set_up_encrypted(void **state)
{
    cluster_new(11);
    cluster_encrypt();
    group_init(&cluster, cluster.sim, 3);
    return 0;
}

int cluster_tear_down(void **state)
{
    group_close(&cluster);
    sim_free(cluster.sim);
    cluster.sim = NULL;
    asker_close(&client.a);
    asker_close(&client.b);
    asker_close(&client.c);
    asker_close(&client.d);
    assert_string_equal(cluster.invariant != NULL ? cluster.invariant : "", "");
    return 0;
}

bool cluster_step(uint64_t deadline_us)
{
    if (cluster_before_step != NULL) {
        cluster_before_step();
    }
    return sim_now_us(cluster.sim) < deadline_us && sim_step(cluster.sim);
}

void cluster_run_ms(uint64_t ms)
{
    sim_run_until(cluster.sim, sim_now_us(cluster.sim) + ms * 1000);
}

static bool settled(void)
{
    const struct group_node *leader = cluster_leader();
    struct replica_role role, other;

    if (leader == NULL) {
        return false;
    }
    replica_role(leader->replica, &role);
    for (unsigned i = 0; i < cluster.count; i++) {
        struct group_node *node = &cluster.nodes[i];
        if (group_alive(node)) {
            replica_role(node->replica, &other);
            if (other.term != role.term || other.leader != leader->id || other.applied != role.last ||
                !status_of(node).ready) {
                return false;
            }
        }
    }
    return true;
}

struct group_node *cluster_settled(void)
{
    CLUSTER_UNTIL(settled());
    return cluster_leader();
}

struct group_node *cluster_leader(void)
{
    return group_leader(&cluster);
}

struct group_node *cluster_follower(unsigned n)
{
    const struct group_node *leader = cluster_leader();

    for (unsigned i = 0; i < cluster.count; i++) {
        if (&cluster.nodes[i] != leader && cluster.nodes[i].id != 0 && n-- == 0) {
            return &cluster.nodes[i];
        }
    }
    fail_msg("no such follower");
    return NULL;
}

static void on_stopped(void *ctx)
{
    ((struct group_node *)ctx)->broken = true; /* it answers nothing any more */
}

void cluster_stop(struct group_node *node)
{
    replica_stop(node->replica, on_stopped);
    CLUSTER_UNTIL(node->broken);
    replica_free(node->replica); /* its end makes one file of the database */
    node->replica = NULL;
    cluster_run_ms(100); /* its log is freed when what it has under way has ended */
    group_kill(node);
}

struct transfer {
    struct peer_call call;
    bool done;
    struct error failed;
};

static void on_transferred(struct peer_call *call, const struct error *failed)
{
    struct transfer *t = CONTAINER_OF(call, struct transfer, call);

    t->done = true;
    t->failed = failed != NULL ? *failed : (struct error){.code = Q_OK};
}

struct error cluster_transfer(struct group_node *node, uint64_t to)
{
    struct transfer t = {.call = {.timeout_ms = 5000, .done = on_transferred}};

    replica_transfer(node->replica, to, &t.call);
    CLUSTER_UNTIL(t.done);
    return t.failed;
}

void cluster_kill(void)
{
    for (unsigned i = 0; i < cluster.count; i++) {
        group_kill(&cluster.nodes[i]);
    }
}

void cluster_boot(void)
{
    for (unsigned i = 0; i < cluster.count; i++) {
        group_boot(&cluster.nodes[i]);
    }
}

void cluster_cut(struct group_node *node, bool cut)
{
    for (unsigned i = 0; i < cluster.count; i++) {
        if (&cluster.nodes[i] != node) {
            sim_net_cut(sim_network(cluster.sim), node->machine, cluster.nodes[i].machine, cut);
            sim_net_cut(sim_network(cluster.sim), cluster.nodes[i].machine, node->machine, cut);
        }
    }
}

struct replica_status status_of(const struct group_node *node)
{
    struct replica_status status;
    replica_status(node->replica, &status);
    return status;
}

struct checking {
    struct replica_check check;
    bool done;
};

static void on_checked(struct replica_check *check, const struct error *failed)
{
    CONTAINER_OF(check, struct checking, check)->done = true;
}

struct replica_check cluster_check(struct group_node *node)
{
    struct checking first = {.check.done = on_checked}, second = first;
    struct error e;

    assert_int_equal(replica_check(node->replica, &first.check, &e), 0);
    assert_int_equal(replica_check(node->replica, &second.check, &e), Q_BUSY);
    CLUSTER_UNTIL(first.done);
    return first.check;
}
