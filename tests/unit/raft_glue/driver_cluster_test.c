/* Drivers among themselves, with every fault: election safety, log matching, leader completeness, state
 * machine safety, nothing applied that is not durable, and progress once all is healed. A seed that fails is
 * played alone with `SEED=n SEEDS=1`. */
#include <assert.h>

#include "base/rng.h"
#include "raft_glue/core/configuration.h"
#include "tests/unit/raft_glue/server.h"

#define LLU(x) ((unsigned long long)(x))

enum { SEEDS = 120, STORM_MS = 8000 };
enum { WORLD_NODES = 5, WORLD_POSTS = 1 << 14, WORLD_ENTRIES = 1 << 14, WORLD_TERMS = 1 << 12 };

struct world_node {
    struct server server;
    bool up;
    uint64_t wake_at, write_at, staged_at, installed_at; /* ms; 0: nothing is due */
    unsigned fetches;                                    /* seen so far */
    struct raft_snapshot_metadata snapshot;              /* that is being fetched, until STAGED_AT */
    uint64_t snapshot_known_in;
    uint64_t applied;
};

/* What is known to be committed at an index: the first server to apply it says so. */
struct world_entry {
    uint64_t term, digest;
    uint64_t known_in; /* a term in which it was committed already; 0: nothing applied here yet */
};

struct world_counters {
    unsigned events, elections, crashes, partitions, changes, compactions, installs, leaps, transfers;
    uint64_t applied, hits[DRIVER_GUARDS];
};

struct world {
    uint64_t seed, now_ms;
    struct rng rng;
    struct world_node node[WORLD_NODES]; /* ids from 1 on */
    struct {
        struct letter *letter;
        uint64_t due_ms;
    } post[WORLD_POSTS];
    unsigned posts;
    bool calm; /* no faults any more */
    unsigned drop_percent, duplicate_percent, trailing_max;
    uint64_t disk_ms, fetch_ms; /* at most, usually */
    unsigned cut;               /* servers with their bit set hear only each other */
    struct world_entry entry[WORLD_ENTRIES];
    uint64_t last_applied; /* by anybody */
    uint64_t leader_of[WORLD_TERMS];
    struct world_counters *counters;
};

/* What must hold, whatever happens: one leader a term, logs that match, leaders that have all that is
 * committed, the same entries applied everywhere, and nothing applied that is not durable. */

/* Prints the seed, the time and what broke, and aborts. */
[[noreturn]] static __attribute__((format(printf, 2, 3))) void breach(const struct world *w,
                                                                      const char *format, ...)
{
    va_list args;
    fprintf(stderr, "seed %llu, %llu ms: ", LLU(w->seed), LLU(w->now_ms));
    va_start(args, format);
    vfprintf(stderr, format, args);
    va_end(args);
    fprintf(stderr, "\n");
    abort();
}

static uint64_t digest_of(const struct memlog_entry *entry)
{
    uint64_t h = 1469598103934665603u ^ (uint64_t)entry->type;
    for (uint32_t i = 0; i < entry->len; i++) {
        h = (h ^ entry->data[i]) * 1099511628211u;
    }
    return h;
}

static void check_committed(struct world *w, struct world_node *n, uint64_t index,
                            const struct memlog_entry *entry)
{
    struct world_entry *known = &w->entry[index];

    assert(index < WORLD_ENTRIES);
    if (known->known_in == 0) {
        *known = (struct world_entry){
            .term = entry->term, .digest = digest_of(entry), .known_in = driver_term(n->server.driver)};
        w->last_applied = index > w->last_applied ? index : w->last_applied;
    } else if (known->term != entry->term || known->digest != digest_of(entry)) {
        breach(w, "state machine safety: server %llu applies %llu of term %llu, others of term %llu",
               LLU(n->server.config.id), LLU(index), LLU(entry->term), LLU(known->term));
    }
}

static void check_applicable(struct world *w, struct world_node *n)
{
    struct server *s = &n->server;

    while (n->applied < s->applicable) {
        const struct memlog_entry *entry = memlog_at(&s->log, ++n->applied);
        const struct memlog_entry *disk = memlog_at(&s->disk, n->applied);
        if (entry == NULL || disk == NULL || disk->term != entry->term) {
            breach(w, "server %llu may apply %llu, which is not durable", LLU(s->config.id), LLU(n->applied));
        }
        check_committed(w, n, n->applied, entry);
        w->counters->applied++;
    }
}

static void check_leader(struct world *w, struct world_node *n)
{
    struct server *s = &n->server;
    uint64_t term = driver_term(s->driver);

    if (driver_state(s->driver) != RAFT_LEADER || w->leader_of[term] == s->config.id) {
        return;
    }
    assert(term < WORLD_TERMS);
    if (w->leader_of[term] != 0) {
        breach(w, "election safety: term %llu has leaders %llu and %llu", LLU(term), LLU(w->leader_of[term]),
               LLU(s->config.id));
    }
    w->leader_of[term] = s->config.id;
    w->counters->elections++;
    for (uint64_t i = s->log.first; i <= w->last_applied; i++) {
        if (w->entry[i].known_in != 0 && w->entry[i].known_in < term &&
            log_term(&s->log, i) != w->entry[i].term) {
            breach(w, "leader completeness: %llu leads term %llu without entry %llu", LLU(s->config.id),
                   LLU(term), LLU(i));
        }
    }
}

/* Where two logs have the same term, all before is the same. */
static void check_log_matching(struct world *w, const struct log *a, const struct log *b)
{
    uint64_t first = a->first > b->first ? a->first : b->first;
    uint64_t last = log_last(a) < log_last(b) ? log_last(a) : log_last(b);
    bool same = false;

    for (uint64_t i = last; i >= first; i--) {
        const struct memlog_entry *x = memlog_at(a, i), *y = memlog_at(b, i);
        if (x->term == y->term && digest_of(x) != digest_of(y)) {
            breach(w, "log matching: two entries %llu of term %llu", LLU(i), LLU(x->term));
        }
        if (same && x->term != y->term) {
            breach(w, "log matching: different entries %llu below the same one", LLU(i));
        }
        same = same || x->term == y->term;
    }
}

/* All pairs of logs. */
static void check_logs(struct world *w)
{
    for (unsigned i = 0; i < WORLD_NODES; i++) {
        for (unsigned k = 0; k < i; k++) {
            if (w->node[i].up && w->node[k].up) {
                check_log_matching(w, &w->node[i].server.log, &w->node[k].server.log);
            }
        }
    }
}

/* After each event of a server; lets it apply what it may. */
static void check_node(struct world *w, struct world_node *n)
{
    check_leader(w, n);
    check_applicable(w, n);
}

/* Chance */

static uint64_t between(struct world *w, uint64_t low, uint64_t high)
{
    return rng_between(&w->rng, low, high);
}

static bool chance(struct world *w, unsigned percent)
{
    return between(w, 1, 100) <= percent;
}

/* Network */

static void post(struct world *w, struct letter *letter)
{
    uint64_t delay = w->calm ? between(w, 1, 3) : chance(w, 3) ? between(w, 10, 1500) : between(w, 1, 15);

    if (w->posts == WORLD_POSTS) {
        free(letter);
        return;
    }
    w->post[w->posts].letter = letter;
    w->post[w->posts++].due_ms = w->now_ms + delay;
}

static void post_all(struct world *w, struct world_node *n)
{
    struct letter *letter;

    while ((letter = server_take_sent(&n->server)) != NULL) {
        if (!w->calm && chance(w, w->duplicate_percent)) {
            struct letter *copy = malloc(sizeof *copy + letter->len);
            memcpy(copy, letter, sizeof *copy + letter->len);
            post(w, copy);
        }
        if (!w->calm && chance(w, w->drop_percent)) {
            free(letter);
        } else {
            post(w, letter);
        }
    }
}

/* The committed configuration as of INDEX, an applied one; index 0: it is not known. */
static struct raft_snapshot_metadata snapshot_at(struct world *w, struct server *s, uint64_t index)
{
    struct raft_snapshot_metadata snapshot = {.index = index, .term = w->entry[index].term};
    struct log_entry entry;

    for (uint64_t i = index; i >= s->log.first && i > s->snapshot.configuration_index; i--) {
        if (memlog_at(&s->log, i)->type == LOG_CONFIGURATION) {
            snapshot.configuration_index = log_get(&s->log, i, &entry, NULL) == 0 ? i : 0;
            int rv = configuration_decode(entry.data, entry.len, &snapshot.configuration, NULL);
            assert(rv == 0);
            return snapshot;
        }
    }
    snapshot.configuration_index = s->snapshot.configuration_index;
    int rv = configuration_copy(&s->snapshot.configuration, &snapshot.configuration, NULL);
    assert(rv == 0);
    return snapshot;
}

/* Whoever has applied enough takes a snapshot of an index that it likes. */
static bool take_snapshot(struct world *w, uint64_t at_least, struct world_node *for_node)
{
    struct world_node *source = &w->node[between(w, 0, WORLD_NODES - 1)];
    uint64_t snapshot = source->server.snapshot.index, low = at_least > snapshot ? at_least : snapshot;

    if (!source->up || source == for_node || source->server.install.index != 0 || low > source->applied) {
        return false;
    }
    raft_configuration_close(&for_node->snapshot.configuration);
    for_node->snapshot = snapshot_at(w, &source->server, between(w, low, source->applied));
    for_node->snapshot_known_in = driver_term(source->server.driver);
    return true;
}

static void stage_snapshot(struct world *w, struct world_node *n)
{
    struct error e;
    uint64_t wanted = driver_snapshot_wanted(n->server.driver);
    int rv = server_work(&n->server, driver_snapshot_staged(n->server.driver, w->now_ms, &n->snapshot,
                                                            n->snapshot_known_in, &e));

    if (rv != 0 && rv != Q_BUSY && !(rv == Q_INVALID && n->snapshot.index < wanted)) {
        breach(w, "staged: %s", e.text);
    }
    w->counters->leaps += rv == 0 && wanted != 0 && n->snapshot.index > wanted;
}

/* Looks at what a server did in the last event, and plans what follows from it. */
static void after_event(struct world *w, struct world_node *n)
{
    struct server *s = &n->server;

    post_all(w, n);
    if (s->log.written <= log_last(&s->log) && n->write_at == 0) {
        n->write_at =
            w->now_ms + (!w->calm && chance(w, 2) ? between(w, 1, 1500) : between(w, 0, w->disk_ms));
    }
    if (s->fetches != n->fetches) {
        n->fetches = s->fetches;
        if (n->staged_at == 0 && take_snapshot(w, s->fetch.index, n)) {
            n->staged_at = w->now_ms + between(w, 1, w->calm ? 100 : w->fetch_ms);
        }
    }
    if (s->install.index > 0 && n->installed_at == 0) {
        if (w->entry[s->install.index].term != s->install.term) {
            breach(w, "server %llu installs %llu, which is not committed", LLU(s->config.id),
                   LLU(s->install.index));
        }
        n->installed_at = w->now_ms + between(w, 1, 50);
    }
    check_node(w, n);
}

static void deliver(struct world *w, unsigned i)
{
    struct letter *letter = w->post[i].letter;
    struct world_node *to = &w->node[letter->to - 1];
    unsigned from_side = w->cut >> (letter->from - 1) & 1, to_side = w->cut >> (letter->to - 1) & 1;

    w->post[i] = w->post[--w->posts];
    if (to->up && from_side == to_side) {
        to->server.now_ms = w->now_ms;
        server_hear_letter(&to->server, letter);
        after_event(w, to);
    }
    free(letter);
}

/* Servers */

static void start(struct world *w, struct world_node *n)
{
    n->up = true;
    n->wake_at = 0;
    n->server.now_ms = w->now_ms;
    n->server.config.seed = (unsigned)between(w, 1, 1 << 30);
    server_start(&n->server);
    n->applied = server_database(&n->server);
    after_event(w, n);
}

static void count_hits(struct world *w, const struct world_node *n)
{
    const uint64_t *hits = driver_guard_hits(n->server.driver);
    for (unsigned i = 0; i < DRIVER_GUARDS; i++) {
        w->counters->hits[i] += hits[i];
    }
}

/* Part of what was being written may be on the disk. */
static void crash(struct world *w, struct world_node *n, uint64_t restart_ms)
{
    struct server *s = &n->server;

    if (!n->up) {
        return;
    }
    if (s->log.written <= log_last(&s->log) && s->install.index == 0 && chance(w, 50)) {
        memlog_write(&s->disk, &s->log, s->log.written, between(w, s->log.written, log_last(&s->log)));
    }
    s->database = between(w, s->disk.first - 1, n->applied);
    count_hits(w, n);
    server_stop(s);
    n->up = false;
    n->write_at = n->staged_at = n->installed_at = 0;
    n->wake_at = w->now_ms + restart_ms;
    w->counters->crashes++;
}

static void write_some(struct world *w, struct world_node *n)
{
    struct server *s = &n->server;
    uint64_t last = log_last(&s->log);

    n->write_at = 0;
    if (s->log.written <= last) {
        server_write(s, between(w, s->log.written, last));
    }
}

static void node_event(struct world *w, struct world_node *n)
{
    struct server *s = &n->server;

    s->now_ms = w->now_ms;
    if (!n->up) {
        start(w, n);
        return;
    }
    if (n->write_at != 0 && n->write_at <= w->now_ms) {
        write_some(w, n);
    } else if (n->staged_at != 0 && n->staged_at <= w->now_ms) {
        n->staged_at = 0;
        stage_snapshot(w, n);
    } else if (n->installed_at != 0 && n->installed_at <= w->now_ms) {
        n->installed_at = n->write_at = 0;
        server_install(s);
        n->applied = s->applicable;
        w->counters->installs++;
    } else {
        server_timeout(s);
    }
    after_event(w, n);
}

static uint64_t earlier(uint64_t a, uint64_t b)
{
    return b != 0 && b < a ? b : a;
}

static uint64_t node_due(const struct world_node *n)
{
    if (!n->up) {
        return n->wake_at != 0 ? n->wake_at : UINT64_MAX;
    }
    uint64_t due = driver_deadline(n->server.driver);
    due = earlier(due, n->write_at);
    due = earlier(due, n->staged_at);
    return earlier(due, n->installed_at);
}

/* Runs what is due next, unless that is after UNTIL_MS. */
static bool step(struct world *w, uint64_t until_ms)
{
    uint64_t due = until_ms + 1;
    struct world_node *node = NULL;
    unsigned letter = WORLD_POSTS;

    for (unsigned i = 0; i < WORLD_NODES; i++) {
        uint64_t at = node_due(&w->node[i]);
        if (at < due) {
            due = at;
            node = &w->node[i];
        }
    }
    for (unsigned i = 0; i < w->posts; i++) {
        if (w->post[i].due_ms < due) {
            due = w->post[i].due_ms;
            letter = i;
        }
    }
    if (due > until_ms) {
        return false;
    }
    w->now_ms = due > w->now_ms ? due : w->now_ms;
    if (letter != WORLD_POSTS) {
        deliver(w, letter);
    } else {
        node_event(w, node);
    }
    if (w->counters->events++ % 64 == 0) {
        check_logs(w);
    }
    return true;
}

static void run_until(struct world *w, uint64_t until_ms)
{
    while (step(w, until_ms)) {
    }
    w->now_ms = until_ms;
}

/* Clients, operators and misfortune */

static struct world_node *leader(struct world *w)
{
    struct world_node *best = NULL;
    for (unsigned i = 0; i < WORLD_NODES; i++) {
        struct world_node *n = &w->node[i];
        if (n->up && driver_state(n->server.driver) == RAFT_LEADER &&
            (best == NULL || driver_term(n->server.driver) > driver_term(best->server.driver))) {
            best = n;
        }
    }
    return best;
}

static void submit(struct world *w, struct world_node *n, unsigned commands)
{
    char text[64];
    struct error e;

    for (unsigned i = 0; i < commands; i++) {
        snprintf(text, sizeof text, "%llx", LLU(rng_next(&w->rng)));
        int rv = server_work(&n->server, driver_submit(n->server.driver, w->now_ms, LOG_COMMANDS, text,
                                                       (uint32_t)strlen(text), &e));
        if (rv != 0 && rv != Q_NOT_LEADER) {
            breach(w, "submit: %s", e.text);
        }
    }
    after_event(w, n);
}

static void compact(struct world *w, struct world_node *n)
{
    struct server *s = &n->server;
    uint64_t configuration_index;
    uint64_t commit = driver_commit(s->driver), last = n->applied < commit ? n->applied : commit;

    driver_committed_configuration(s->driver, &configuration_index);
    uint64_t low = s->snapshot.index + 1 > configuration_index ? s->snapshot.index + 1 : configuration_index;
    low = low > 2 ? low : 2;
    if (s->install.index == 0 && low <= last) {
        server_compact(s, between(w, low, last), between(w, 0, w->trailing_max));
        w->counters->compactions++;
        after_event(w, n);
    }
}

/* The current members with one change by chance; false: no sensible one came up. */
static bool propose(struct world *w, const struct raft_configuration *now,
                    struct raft_configuration *ret_next)
{
    uint64_t id = between(w, 1, WORLD_NODES);
    const struct raft_server *server = configuration_find(now, id);
    unsigned voters = configuration_voters(now);
    int role;

    if (server == NULL) {
        role = chance(w, 70) ? RAFT_STANDBY : RAFT_VOTER;
    } else if (server->role == RAFT_VOTER) {
        role = chance(w, 50) ? RAFT_STANDBY : -1;
    } else {
        role = chance(w, 70) ? RAFT_VOTER : -1;
    }
    if (server != NULL && server->role == RAFT_VOTER && voters <= (chance(w, 10) ? 1u : 2u)) {
        return false;
    }
    raft_configuration_init(ret_next);
    for (unsigned i = 0; i < now->n; i++) {
        const struct raft_server *s = &now->servers[i];
        if (s->id != id || role >= 0) {
            raft_configuration_add(ret_next, s->id, s->address, s->id == id ? role : s->role);
        }
    }
    if (server == NULL) {
        raft_configuration_add(ret_next, id, w->node[id - 1].server.name, role);
    }
    return true;
}

static void change_members(struct world *w, struct world_node *n)
{
    struct raft_configuration next;
    struct error e;

    if (!propose(w, driver_configuration(n->server.driver), &next)) {
        return;
    }
    w->counters->changes +=
        server_work(&n->server, driver_change(n->server.driver, w->now_ms, &next, &e)) == 0;
    raft_configuration_close(&next);
    after_event(w, n);
}

static void operate(struct world *w)
{
    struct world_node *n = leader(w);
    struct error e;

    if (n == NULL) {
        return;
    }
    switch (between(w, 0, 9)) {
    case 0:
        w->counters->transfers +=
            server_work(&n->server, driver_transfer(n->server.driver, w->now_ms, 0, &e)) == 0;
        break;
    case 1:
        server_work(&n->server, driver_catch_up(n->server.driver, w->now_ms, between(w, 1, WORLD_NODES), &e));
        break;
    default: change_members(w, n); return;
    }
    after_event(w, n);
}

static void misfortune(struct world *w)
{
    struct world_node *n = &w->node[between(w, 0, WORLD_NODES - 1)];

    switch (between(w, 0, 7)) {
    case 0:
    case 1: crash(w, n, between(w, 1, 3000)); break;
    case 2:
        if (leader(w) != NULL) {
            crash(w, leader(w), between(w, 1, 3000));
        }
        break;
    case 3:
        w->cut = (unsigned)between(w, 1, (1u << WORLD_NODES) - 2);
        w->counters->partitions++;
        break;
    case 4:
        if (leader(w) != NULL) {
            w->cut = 1u << (leader(w)->server.config.id - 1);
            w->counters->partitions++;
        }
        break;
    case 5:
        for (unsigned i = 0; chance(w, 20) && i < WORLD_NODES; i++) {
            crash(w, &w->node[i], between(w, 1, 1000));
        }
        break;
    default: w->cut = 0; break;
    }
}

/* Faults, clients and membership changes until UNTIL_MS. */
static void world_storm(struct world *w, uint64_t until_ms)
{
    uint64_t client = w->now_ms + 100, operation = w->now_ms + 1500, bad_luck = w->now_ms + 2000;

    while (w->now_ms < until_ms) {
        run_until(w, w->now_ms + between(w, 1, 20));
        if (w->now_ms >= client) {
            struct world_node *n = chance(w, 90) ? leader(w) : &w->node[between(w, 0, WORLD_NODES - 1)];
            if (n != NULL && n->up) {
                submit(w, n, chance(w, 80) ? 1 : (unsigned)between(w, 2, 12));
            }
            client = w->now_ms + between(w, 1, 60);
        }
        if (w->now_ms >= operation) {
            operate(w);
            operation = w->now_ms + between(w, 1, 900);
        }
        if (w->now_ms >= bad_luck) {
            misfortune(w);
            bad_luck = w->now_ms + between(w, 1, 1500);
        }
        struct world_node *n = &w->node[between(w, 0, WORLD_NODES - 1)];
        if (n->up && chance(w, 3)) {
            compact(w, n);
        }
    }
}

static bool all_members_applied(struct world *w, const struct raft_configuration *c, uint64_t index)
{
    for (unsigned i = 0; i < c->n; i++) {
        if (w->node[c->servers[i].id - 1].applied < index) {
            return false;
        }
    }
    return true;
}

/* Heals everything; a command submitted then must be applied by every member. */
static void world_recover(struct world *w)
{
    uint64_t deadline = w->now_ms + 60000;

    w->calm = true;
    w->cut = 0;
    for (unsigned i = 0; i < WORLD_NODES; i++) {
        if (!w->node[i].up) {
            w->node[i].wake_at = w->now_ms + between(w, 1, 500);
        }
    }
    while (w->now_ms < deadline) {
        run_until(w, w->now_ms + 200);
        struct world_node *n = leader(w);
        if (n == NULL || !driver_own_term_committed(n->server.driver)) {
            continue;
        }
        submit(w, n, 1);
        uint64_t index = log_last(&n->server.log);
        run_until(w, w->now_ms + 300);
        if (n->applied >= index && driver_state(n->server.driver) == RAFT_LEADER &&
            all_members_applied(w, driver_configuration(n->server.driver), index)) {
            check_logs(w);
            return;
        }
    }
    breach(w, "no progress for a minute after everything was healed");
}

/* One to three voters out of five servers; the others are blank. What happens is added to COUNTERS. */
static struct world *world_new(uint64_t seed, struct world_counters *counters)
{
    struct world *w = calloc(1, sizeof *w);

    assert(w != NULL);
    w->seed = seed;
    w->counters = counters;
    w->now_ms = 1;
    rng_init(&w->rng, seed);
    w->drop_percent = chance(w, 50) ? 0 : (unsigned)between(w, 1, 25);
    w->duplicate_percent = chance(w, 50) ? 0 : (unsigned)between(w, 1, 25);
    w->trailing_max = (unsigned)between(w, 0, 20);
    w->disk_ms = chance(w, 70) ? 5 : between(w, 5, 120);
    w->fetch_ms = chance(w, 50) ? 200 : between(w, 200, 8000);
    unsigned voters = chance(w, 70) ? 3 : (unsigned)between(w, 1, 3);
    for (unsigned i = 0; i < WORLD_NODES; i++) {
        struct world_node *n = &w->node[i];
        server_init(&n->server, i + 1);
        n->server.config.inflight_max = (unsigned)between(w, 2, 200);
        n->server.config.message_bytes = (uint32_t)between(w, 1, 400);
        if (i < voters) {
            server_bootstrap(&n->server, voters);
        }
        start(w, n);
    }
    return w;
}

static void world_free(struct world *w)
{
    for (unsigned i = 0; i < WORLD_NODES; i++) {
        if (w->node[i].up) {
            count_hits(w, &w->node[i]);
        }
        server_close(&w->node[i].server);
        raft_configuration_close(&w->node[i].snapshot.configuration);
    }
    while (w->posts > 0) {
        free(w->post[--w->posts].letter);
    }
    free(w);
}

/* The tests */

static void print_counters(const struct world_counters *total)
{
    printf("events %u, elections %u, crashes %u, partitions %u, changes %u, compactions %u, installs %u (%u "
           "further than asked), "
           "transfers %u, applied %llu\n",
           total->events, total->elections, total->crashes, total->partitions, total->changes,
           total->compactions, total->installs, total->leaps, total->transfers,
           (unsigned long long)total->applied);
    for (unsigned i = 0; i < DRIVER_GUARDS; i++) {
        printf("guard %u %llu ", i, (unsigned long long)total->hits[i]);
    }
    printf("\n");
}

TEST_CASE(whatever_happens_no_promise_of_consensus_breaks)
{
    struct test_seeds seeds = test_seeds(SEEDS);
    uint64_t n = seeds.end - seeds.first;
    struct world_counters total = {0};

    for (uint64_t seed = seeds.first; seed < seeds.end; seed++) {
        struct world *w = world_new(seed, &total);
        world_storm(w, STORM_MS);
        world_recover(w);
        world_free(w);
    }

    print_counters(&total);
    assert_true(total.elections >= n && total.crashes >= n && total.applied >= 50 * n);
    assert_true(n < SEEDS || (total.changes > SEEDS && total.installs > SEEDS / 2 &&
                              total.leaps > SEEDS / 4 && total.transfers > 0));
}

TEST_CASE(the_same_seed_plays_the_same_game)
{
    struct world_counters counters[2] = {{0}};

    for (int i = 0; i < 2; i++) {
        struct world *w = world_new(1, &counters[i]);
        world_storm(w, STORM_MS);
        world_free(w);
    }

    assert_memory_equal(&counters[0], &counters[1], sizeof counters[0]);
}
