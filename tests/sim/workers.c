#include "tests/sim/workers.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/requests/request.h"
#include "storage/command/statement_error.h"

enum {
    WORKERS = 3,
    CALLS_MAX = 10000, /* of all workers; the number of a call is the value that it writes */
    KEYS = 3,          /* of messages */
    ATTEMPTS = 3,
    LEASE_MS = 4000, /* of messages and of the task */
    KEPT_RECORDS = 30,
    COLUMNS_MAX = 5,
    REQUEST_MS = 3000,
    THINK_US = 600000,
    COMMAND_MAX = 65536,
    LOOK_US = 50000, /* between two looks whether a node has gone down */
    TICK_MS = 2000,
    ROW_MS = 5000,        /* how long the retention rule keeps a row */
    ANSWER_US = 30000000, /* of a last question */
    /* Within this, the leader must have called the procedure again. A job does not take the write lock from
     * an abandoned transaction, which may keep it for the 30 s of transaction-timeout. */
    JOBS_US = 30000000 + 15000000,
    QUIET_US = 25000000, /* more than two intervals of the stores' own procedures */
    QUIET_TRIES = 8,
    /* A node computes the others' clocks by its monotonic one, which may run at twice its rate. */
    AHEAD_MAX_MS = 120000,
    NEAR_MS = 10 * 60 * 1000,
    KEY_MS = 4000, /* until the key expires, at most */
};

enum action {
    SET_UP,
    PUT,
    TAKE,
    ACK,
    RETRY,
    APPEND,
    READ,
    COMMIT,
    CLAIM,
    SAVE,
    LOAD,
    RECORD,
    UPLOAD,
    STORE,
    FETCH,
    KEEP,
    LOOK,
    PUT_KEPT, /* from here on they need rules 2 */
    ACK_KEPT,
    ACK_EACH,
    RESULT,
    LIST,
    STEPS
};

/* Each has up to two integers as its parameters. */
static const struct {
    const char *name, *sql;
    uint32_t parameters;
    bool again; /* until there is an answer: repeating it is harmless */
} table[STEPS] = {
    [PUT] = {"put", "CALL queue.put('work', ?1, 'k' || ?2, 0, ?1, '3650d', 3)", 2, true},
    [TAKE] = {"take", "CALL queue.take('work', 1, '4s')", 0, false},
    [ACK] = {"ack", "CALL queue.ack(?1, ?2)", 2, true},
    [RETRY] = {"retry", "CALL queue.retry(?1, ?2, '500ms')", 2, false},
    [APPEND] = {"append", "CALL log.append('journal', ?1)", 1, false},
    [READ] = {"read", "CALL log.read('journal', ?1, 10)", 1, false},
    [COMMIT] = {"commit", "CALL log.commit('journal', 'readers', ?1)", 1, true},
    [CLAIM] = {"claim", "CALL task.claim('task', 'agent' || ?1, '4s')", 1, false},
    [SAVE] = {"save", "CALL task.save('task', ?1, ?2, '4s', 3)", 2, true},
    [LOAD] = {"load", "CALL task.load('task')", 0, false},
    [UPLOAD] = {"upload", "CALL blob.add(?1, 0, 'content ' || ?1)", 1, true},
    [STORE] = {"store", "CALL blob.put('file', ?1, length('content ' || ?1), content_id('content ' || ?1))",
               1, false},
    [FETCH] = {"fetch", "CALL blob.get('file')", 0, false},
    [KEEP] = {"keep", "CALL kv.put('short', 'key', ?1, NULL, ?2)", 2, false},
    [LOOK] = {"look", "", 0, false}, /* a command of its own */
    [RECORD] = {"record", "CALL usage.record(?1, 'agent', '{\"cost\":0.1}')", 1, true},
    [PUT_KEPT] = {"put_kept", "CALL queue.put('work', ?1, 'k' || ?2, 0, ?1, '3650d', 3, ?1 % 10, '36500d')",
                  2, true},
    [ACK_KEPT] = {"ack_kept", "CALL queue.ack(?1, ?2, -?1)", 2, true},
    [ACK_EACH] = {"ack_each",
                  "CALL queue.ack_each(json_array(json_object('id', ?1, 'lease', ?2, 'result', -?1)))", 2,
                  true},
    [RESULT] = {"result", "CALL queue.result(?1)", 1, false},
    [LIST] = {"list", "CALL queue.list('work', 'failed', NULL, 5)", 0, false},
};

/* The table early has the rows of events that were deleted before their time. */
static const char *const set_up[] = {
    "CREATE TABLE IF NOT EXISTS ticks(n INTEGER)",
    "INSERT INTO ticks SELECT 0 WHERE NOT EXISTS (SELECT 1 FROM ticks)",
    "CREATE TABLE IF NOT EXISTS events(id INTEGER PRIMARY KEY, at INTEGER)",
    "CREATE TABLE IF NOT EXISTS early(id INTEGER, at INTEGER)",
    "CREATE TRIGGER IF NOT EXISTS too_early AFTER DELETE ON events WHEN OLD.at >= now_ms() - 5000 BEGIN"
    " INSERT INTO early VALUES (OLD.id, OLD.at); END",
    "CALL log.configure('journal', NULL, 30)",
    "CALL job.list()",
    "INSERT OR IGNORE INTO stored_procedures(name, body) VALUES"
    " ('tick', 'INSERT INTO events(at) VALUES (now_ms()); UPDATE ticks SET n = n + 1')",
    "CALL job.set('tick', '2s')",
    "CALL rule.add('old', 'events', 'at', 'ms', '5s')",
    "CALL job.set('rule:old', '2s')",
};

/* What has an hour to live, which is longer than any run. */
static const char *const set_up_lasting[] = {
    "CALL kv.put('lasting', 'key', 1, NULL, '1h')",
    "CALL task.claim('lasting', 'owner', '1h')",
    "CALL queue.put('lasting', 1, NULL, 0, 1, '1h')",
    "CALL queue.take('lasting', 1, '1h')",
    "CALL log.configure('lasting', '1h')",
    "CALL log.append('lasting', 1)",
    "CREATE TABLE IF NOT EXISTS lasting(id INTEGER PRIMARY KEY, at INTEGER)",
    "INSERT OR IGNORE INTO lasting VALUES (1, now_ms())",
    "CALL rule.add('lasting', 'lasting', 'at', 'ms', '1h')",
    "CALL job.set('rule:lasting', '2s')",
};

struct message {
    bool begun, put;      /* it was sent; the put was answered */
    bool kept;            /* it has a priority, and its outcome is kept: the negative of its id */
    bool acked;           /* somebody sent an ack */
    bool is_cancelled;    /* its newest consumer did, or gave it back */
    bool left;            /* it is there in the end */
    uint64_t finished_us; /* an ack was answered; 0: none */
    uint64_t taken_us;    /* the newest take that was answered */
    int64_t id, lease, until_ms, attempts;
    int64_t key;
};

/* The highest of each that an answer has told. */
struct known {
    int64_t position, committed;
    int64_t token, owner, until_ms;
    int64_t version, data;
    uint64_t stored_us; /* when the newest put of the blob began that was answered; 0: none */
    int64_t key_version, key_call, key_until_ms; /* of the key that expires */
};

struct row {
    int64_t column[COLUMNS_MAX]; /* 0 for what is no integer */
};

struct worker {
    struct workers *all;
    unsigned number;
    struct rng rng;
    struct group_node *node; /* that was asked; NULL: nothing is under way */
    uint64_t boots, next_us;
    struct replica_request request;
    struct buf command;
    bool again;

    enum action step;
    int64_t call, argument[2];
    int64_t asked_ms; /* by the wall clock of the node */
    uint64_t began_us;
    struct known before; /* when the call began */

    int64_t agent; /* its name; another one after a claim without an answer, which may come true late */
    int64_t message, lease; /* that it has taken; 0: none */
    int64_t token, from;    /* of the task; the next record that it reads */
    int64_t awaited;        /* its message whose outcome it asks for; 0: none */
    int64_t content;        /* that it has uploaded, and not made the blob yet; 0: none */
};

struct workers {
    struct group *group;
    bool clocks_jump; /* a lease may have ended at a time that is to come once more */
    bool one_clock;   /* one clock may be far ahead, and the others are right */
    int64_t jumped_max_ms;
    bool ready, stopped;
    int64_t calls, appends, records; /* begun */
    int64_t recorded;                /* answered */
    int64_t last_keep;               /* the newest put of the key that expires, answered or not */
    struct known known;
    struct worker worker[WORKERS];
    struct message message[CALLS_MAX + 1]; /* by call */
    int64_t record[CALLS_MAX + 1];         /* the journal's, by position */
    uint64_t stored_us[CALLS_MAX + 1];     /* when the put of this content was answered; 0: not known */

    struct replica_request request; /* of workers_judge() */
    struct buf command;
    struct invariants *invariants;
    bool waits;
    bool again; /* a node has not noticed yet that its disk has room */
    uint64_t until_us;
    int64_t ticks, early, late; /* calls of the procedure; rows that the rule deleted too early, or not */
    void (*on_row)(struct workers *, const struct row *);
};

static uint64_t now_us(const struct workers *w)
{
    return sim_now_us(w->group->sim);
}

static void act(void *ctx);

/* ---- commands ---- */

static void put_statement(struct buf *b, const char *sql, uint32_t parameters, const int64_t *argument)
{
    command_put_statement(b, sql, strlen(sql), parameters);
    for (uint32_t i = 0; i < parameters; i++) {
        const struct value value = {.type = VALUE_INTEGER, .integer = argument[i]};

        command_put_parameter(b, "", 0, &value);
    }
}

static void put_set_up(struct buf *b, bool lasting)
{
    size_t n = sizeof set_up / sizeof set_up[0];
    size_t all = n + (lasting ? sizeof set_up_lasting / sizeof set_up_lasting[0] : 0);

    command_put_sql(b, COMMAND_SQL_EXECUTE, COMMAND_TRANSACTION, (uint32_t)all);
    for (size_t i = 0; i < all; i++) {
        put_statement(b, i < n ? set_up[i] : set_up_lasting[i - n], 0, NULL);
    }
}

/* ---- what an answer must be ---- */

__attribute__((format(printf, 2, 3))) static void wrong(const struct worker *k, const char *format, ...)
{
    char text[256];
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    group_fail(k->all->group, "worker %u: %s(%" PRId64 ", %" PRId64 ") %s", k->number, table[k->step].name,
               k->argument[0], k->argument[1], text);
}

static int64_t wall_ms(const struct worker *k)
{
    return (int64_t)env_wall_ms(sim_node_env(k->node->machine));
}

/* M is taken, and its consumer has not said that it is done with it. */
static bool is_held(const struct worker *k, const struct message *m, int64_t now_ms)
{
    return !k->all->clocks_jump && m->taken_us != 0 && m->taken_us < k->began_us && !m->is_cancelled &&
           now_ms < m->until_ms;
}

static bool was_finished(const struct worker *k, const struct message *m)
{
    return m->finished_us != 0 && m->finished_us < k->began_us;
}

static void took(struct worker *k, const struct row *row, int64_t now_ms)
{
    struct workers *w = k->all;
    int64_t body = row->column[2], lease = row->column[3], attempts = row->column[4];
    struct message *m = body > 0 && body <= CALLS_MAX ? &w->message[body] : NULL;

    if (m == NULL || !m->begun) {
        wrong(k, "delivers %" PRId64 ", which nobody put", body);
        return;
    }
    bool older = m->taken_us != 0 && m->taken_us < k->began_us;
    if (was_finished(k, m)) {
        wrong(k, "delivers %" PRId64 " again after its acknowledgement", body);
    } else if (attempts < 1 || attempts > ATTEMPTS || (older && attempts <= m->attempts)) {
        wrong(k, "delivers %" PRId64 " with attempt %" PRId64, body, attempts);
    } else if (older && lease <= m->lease) {
        wrong(k, "has a lease of %" PRId64 " that is not newer than that of another consumer", body);
    }
    for (int64_t i = 1; i <= w->calls; i++) {
        if (w->message[i].key == m->key && is_held(k, &w->message[i], now_ms)) {
            wrong(k, "delivers %" PRId64 " while another consumer has %" PRId64 " of the same key", body, i);
        }
    }
    if (lease > m->lease) {
        m->taken_us = now_us(w);
        m->lease = lease;
        m->until_ms = now_ms + LEASE_MS;
        m->attempts = attempts;
        m->is_cancelled = false;
    }
    m->id = row->column[0];
    k->message = body;
    k->lease = lease;
}

/* An ack or a retry has done something. */
static void gave_up(struct worker *k)
{
    const struct message *m = &k->all->message[k->message];

    if (m->taken_us != 0 && m->taken_us < k->began_us && m->lease > k->argument[1]) {
        wrong(k, "is done with the lease %" PRId64 ", though another consumer has a newer one",
              k->argument[1]);
    }
}

/* RESULT is 0 for a dead letter, and while the message waits. */
static void got_result(const struct worker *k, int64_t result)
{
    const struct message *m = &k->all->message[k->awaited];

    if (result != 0 ? result != -m->id || !m->acked : was_finished(k, m)) {
        wrong(k, "finds the result %" PRId64, result);
    }
}

static void listed(const struct worker *k, const struct row *row)
{
    int64_t body = row->column[2];
    const struct message *m = body > 0 && body <= CALLS_MAX ? &k->all->message[body] : NULL;

    if (m == NULL || !m->begun || was_finished(k, m) || row->column[3] != (m->kept ? body % 10 : 0) ||
        row->column[4] != ATTEMPTS) {
        wrong(k, "lists %" PRId64 " with priority %" PRId64 " and %" PRId64 " attempts as a dead letter",
              body, row->column[3], row->column[4]);
    }
}

static void note_record(const struct worker *k, int64_t position, int64_t value)
{
    int64_t *record = position > 0 && position <= k->all->appends ? &k->all->record[position] : NULL;

    if (record == NULL || (*record != 0 && *record != value)) {
        wrong(k, "has %" PRId64 " at position %" PRId64 ", where %" PRId64 " was", value, position,
              record != NULL ? *record : 0);
        return;
    }
    *record = value;
}

static void appended(struct worker *k, int64_t position)
{
    struct known *known = &k->all->known;

    if (position <= k->before.position) {
        wrong(k, "gets position %" PRId64 " after %" PRId64, position, k->before.position);
    }
    note_record(k, position, k->argument[0]);
    known->position = position > known->position ? position : known->position;
}

static void read_record(struct worker *k, const struct row *row)
{
    if (row->column[0] != k->from) {
        wrong(k, "skips to position %" PRId64, row->column[0]);
    }
    note_record(k, k->from, row->column[3]);
    k->from++;
}

static void claimed(struct worker *k, const struct row *row, int64_t now_ms)
{
    struct known *known = &k->all->known;
    const struct known *before = &k->before;

    if (before->owner != 0 && before->owner != k->agent && !k->all->clocks_jump &&
        now_ms < before->until_ms) {
        wrong(k, "gets the task that agent %" PRId64 " has for %" PRId64 " ms more", before->owner,
              before->until_ms - now_ms);
    } else if (row->column[0] <= before->token || row->column[2] < before->version) {
        wrong(k, "gets token %" PRId64 " and version %" PRId64 " after %" PRId64 " and %" PRId64,
              row->column[0], row->column[2], before->token, before->version);
    }
    k->token = row->column[0];
    if (k->token > known->token) {
        known->token = k->token;
        known->owner = k->agent;
        known->until_ms = row->column[1];
    }
}

static void saved(struct worker *k, const struct row *row)
{
    struct known *known = &k->all->known;

    if (k->before.token > k->argument[0]) {
        wrong(k, "saves with an old token");
    } else if (row->column[0] <= k->before.version && k->before.data != k->argument[1]) {
        wrong(k, "makes version %" PRId64 " after %" PRId64, row->column[0], k->before.version);
    }
    if (row->column[0] > known->version) {
        known->version = row->column[0];
        known->data = k->argument[1];
    }
    if (known->token == k->argument[0] && row->column[1] > known->until_ms) {
        known->until_ms = row->column[1];
    }
}

static void loaded(const struct worker *k, const struct row *row)
{
    if (row->column[0] < k->before.version ||
        (row->column[0] == k->before.version && row->column[3] != k->before.data)) {
        wrong(k, "finds version %" PRId64 " with %" PRId64 ", after %" PRId64 " with %" PRId64,
              row->column[0], row->column[3], k->before.version, k->before.data);
    }
}

/* Whoever put the blob after CONTENT had been stored has replaced it. */
static void fetched(const struct worker *k, int64_t content)
{
    uint64_t stored_us = content > 0 && content <= k->all->calls ? k->all->stored_us[content] : 0;

    if (stored_us != 0 && stored_us < k->before.stored_us) {
        wrong(k, "finds %" PRId64 ", which was replaced", content);
    }
}

/* The key was put at NOW_MS of the log. */
static void kept(const struct worker *k, const struct row *row, int64_t now_ms)
{
    struct known *known = &k->all->known;

    if (row->column[0] <= k->before.key_version) {
        wrong(k, "makes version %" PRId64 " of the key after %" PRId64, row->column[0],
              k->before.key_version);
    }
    if (row->column[0] > known->key_version) {
        known->key_version = row->column[0];
        known->key_call = k->argument[0];
        known->key_until_ms = now_ms + k->argument[1];
    }
}

/* Any node, at any level, finds it by its own clock, which is that of all while no clock jumps. */
static void looked(const struct worker *k, struct cursor c)
{
    bool found = cursor_u8(&c) != 0;
    int64_t version = (int64_t)cursor_u64(&c);
    const struct known *before = &k->before;

    cursor_blob(&c);
    int64_t until_ms = found ? (int64_t)result_until_ms(&c) : 0;
    if (k->all->clocks_jump) {
        return;
    }
    if (found && until_ms <= k->asked_ms) {
        wrong(k, "finds a key that expired %" PRId64 " ms before", k->asked_ms - until_ms);
    } else if (k->request.level == READ_LINEARIZABLE &&
               (found ? version < before->key_version
                      : before->key_call == k->all->last_keep && wall_ms(k) < before->key_until_ms)) {
        wrong(k, "does not find version %" PRId64 " of the key, which expires in %" PRId64 " ms",
              before->key_version, before->key_until_ms - wall_ms(k));
    }
}

static void take_row(struct worker *k, const struct row *row, int64_t now_ms)
{
    struct known *known = &k->all->known;

    switch (k->step) {
    case TAKE: took(k, row, now_ms); break;
    case PUT_KEPT:
        k->all->message[k->argument[0]].id = row->column[0];
        k->awaited = k->awaited == 0 ? k->argument[0] : k->awaited;
        break;
    case ACK_EACH:
        if (row->column[1] != 0) {
            k->all->message[k->message].finished_us = now_us(k->all);
        }
        break;
    case RESULT:
        got_result(k, row->column[2]);
        k->awaited = 0;
        break;
    case LIST: listed(k, row); break;
    case ACK:
    case ACK_KEPT:
    case RETRY: gave_up(k); break;
    case APPEND: appended(k, row->column[0]); break;
    case READ: read_record(k, row); break;
    case COMMIT:
        if (row->column[0] < k->before.committed) {
            wrong(k, "goes back from %" PRId64, k->before.committed);
        }
        known->committed = row->column[0] > known->committed ? row->column[0] : known->committed;
        break;
    case CLAIM: claimed(k, row, now_ms); break;
    case SAVE: saved(k, row); break;
    case LOAD: loaded(k, row); break;
    case FETCH: fetched(k, row->column[0]); break;
    case KEEP: kept(k, row, now_ms); break;
    case SET_UP:
    case PUT:
    case UPLOAD:
    case STORE:
    case RECORD:
    case LOOK:
    case STEPS: break;
    }
}

/* The call is done, with ROWS rows. */
static void conclude(struct worker *k, unsigned rows)
{
    struct workers *w = k->all;

    if (k->step == PUT || k->step == PUT_KEPT) {
        w->message[k->argument[0]].put = true;
    } else if (k->step == ACK || k->step == ACK_KEPT) {
        w->message[k->message].finished_us = now_us(w);
    } else if (k->step == RESULT && rows == 0) {
        got_result(k, 0);
    } else if (k->step == RECORD) {
        w->recorded++;
    } else if (k->step == UPLOAD) {
        k->content = k->argument[0];
    } else if (k->step == STORE) {
        w->stored_us[k->argument[0]] = now_us(w);
        w->known.stored_us = k->began_us > w->known.stored_us ? k->began_us : w->known.stored_us;
    } else if ((k->step == LOAD && rows == 0 && k->before.version > 0) ||
               (k->step == READ && rows == 0 && k->from <= k->before.position) ||
               (k->step == FETCH && rows == 0 && k->before.stored_us != 0)) {
        wrong(k, "finds nothing");
    }
}

/* A reader whose records were trimmed is told where to go on. Any write can pass its time while a disk is
 * stuck. */
static void refused(struct worker *k, const char *text)
{
    struct error e;

    statement_error_of(&e, text);
    bool conflict = e.reason == Q_CONFLICT || e.reason == REASON_CONDITION_FAILED;
    if (k->step == READ && e.reason == REASON_GONE && e.number != 0) {
        k->from = (int64_t)e.number;
        if (k->from > k->all->appends - KEPT_RECORDS + 1) {
            wrong(k, "finds that records were trimmed too early: %s", text);
        }
    } else if (!conflict && strstr(text, "this write takes more than") == NULL &&
               !(k->step == STORE && k->all->clocks_jump && e.reason == REASON_GONE)) {
        wrong(k, "fails: %s", text);
    }
    k->token = k->step == SAVE ? 0 : k->token;
}

static struct row next_row(struct cursor *c, uint32_t columns)
{
    struct row row = {.column = {0}};

    for (uint32_t i = 0; i < columns; i++) {
        struct value value = value_get(c);

        if (i < COLUMNS_MAX && value.type == VALUE_INTEGER) {
            row.column[i] = value.integer;
        }
    }
    return row;
}

/* The first statement tells the time of the log. */
static void take_answer(struct worker *k, const struct replica_answer *answer)
{
    struct cursor c = cursor_of(answer->result, answer->len);
    enum result_kind kind;
    struct result_sql item;
    struct error failed, e;
    char text[256] = "";
    int64_t now_ms = 0;
    unsigned rows = 0;

    if (result_decode(&c, &kind, &failed, &e) == 0 && kind == RESULT_KV_GET) {
        looked(k, c);
        return;
    }
    if (kind != RESULT_SQL) {
        wrong(k, "has no result: %s", kind == RESULT_ERROR ? failed.text : e.text);
        return;
    }
    for (unsigned i = 0; result_next_item(&c, &item); i++) {
        if (item.item == RESULT_STATEMENT_ERROR) {
            snprintf(text, sizeof text, "%.*s", (int)cursor_left(&item.text), (const char *)item.text.p);
        }
        while (item.item == RESULT_ROWS && result_next_row(&c)) {
            struct row row = next_row(&c, item.columns);

            if (i == 0) {
                now_ms = row.column[0];
            } else {
                rows++;
                take_row(k, &row, now_ms);
            }
        }
    }
    int64_t ahead_ms = now_ms - (int64_t)sim_wall_ms(k->all->group->sim);
    if (k->all->one_clock && answer->logged && ahead_ms > AHEAD_MAX_MS) {
        wrong(k, "runs at a time that is %" PRId64 " s ahead of the majority's", ahead_ms / 1000);
    }
    if (text[0] != '\0') {
        refused(k, text);
    } else {
        conclude(k, rows);
    }
}

static void has_no_answer(struct worker *k)
{
    k->node = NULL;
    k->again = table[k->step].again;
    k->agent += k->step == CLAIM ? WORKERS : 0;
}

static void ended(struct replica_request *request, const struct replica_answer *answer)
{
    struct worker *k = CONTAINER_OF(request, struct worker, request);

    if (answer->error.code != Q_OK) {
        has_no_answer(k);
        return;
    }
    k->again = false;
    if (k->step == SET_UP) {
        k->all->ready = true;
    } else {
        take_answer(k, answer);
    }
    k->node = NULL;
}

/* ---- calls ---- */

/* Every other call uses a variant of its procedure, if there is one. */
static enum action variant_of(const struct worker *k, enum action step, int64_t call)
{
    bool odd = call % 2 != 0;

    if (step == ACK && k->all->message[k->message].kept) {
        return odd ? ACK_KEPT : ACK_EACH;
    }
    if (!odd) {
        return step;
    }
    return step == PUT ? PUT_KEPT : step == FETCH ? LIST : step == LOOK && k->awaited != 0 ? RESULT : step;
}

/* What a program does next, that has, or has not, a message and the task. */
static void choose(struct worker *k)
{
    static const enum action steps[] = {PUT,   PUT,  TAKE,   TAKE,   TAKE,  APPEND, APPEND, READ, COMMIT,
                                        CLAIM, LOAD, RECORD, UPLOAD, FETCH, KEEP,   LOOK,   LOOK};
    struct workers *w = k->all;
    enum action step = steps[rng_between(&k->rng, 0, sizeof steps / sizeof steps[0] - 1)];
    int64_t call = ++w->calls;

    if (k->message != 0 && rng_between(&k->rng, 0, 2) > 0) {
        step = rng_between(&k->rng, 0, 3) > 0 ? ACK : RETRY;
    } else if (step == CLAIM && k->token != 0 && rng_between(&k->rng, 0, 4) > 0) {
        step = SAVE;
    } else if (k->content != 0) {
        step = STORE;
    }
    step = variant_of(k, step, call);
    k->step = step;
    k->argument[0] = call;
    k->argument[1] = 0;
    if (step == PUT || step == PUT_KEPT) {
        k->argument[1] = call % KEYS;
        w->message[call] = (struct message){.begun = true, .kept = step == PUT_KEPT, .key = call % KEYS};
    } else if (step == RESULT) {
        k->argument[0] = w->message[k->awaited].id;
    } else if (step == ACK || step == ACK_KEPT || step == ACK_EACH || step == RETRY) {
        struct message *m = &w->message[k->message];

        k->argument[0] = m->id;
        k->argument[1] = k->lease;
        m->is_cancelled = true;
        m->acked = m->acked || step != RETRY;
    } else if (step == TAKE) {
        k->message = 0; /* what it had, it forgets, as if it had died */
    } else if (step == READ || step == COMMIT) {
        k->argument[0] = step == READ ? k->from : k->from - 1;
    } else if (step == CLAIM) {
        k->argument[0] = k->agent;
    } else if (step == STORE) {
        k->argument[0] = k->content;
        k->content = 0;
    } else if (step == SAVE) {
        k->argument[0] = k->token;
        k->argument[1] = call;
    } else if (step == KEEP) {
        k->argument[1] = (int64_t)rng_between(&k->rng, 1, KEY_MS);
        w->last_keep = call;
    }
    w->appends += step == APPEND;
    w->records += step == RECORD;
    k->before = w->known;
    k->began_us = now_us(w);
}

static void send(struct worker *k, struct group_node *node)
{
    enum read_level level = READ_LINEARIZABLE;

    buf_clear(&k->command);
    if (k->step == SET_UP) {
        put_set_up(&k->command, k->all->one_clock);
    } else if (k->step == LOOK) {
        command_put_kv_get(&k->command, cursor_of("short", 5), cursor_of("key", 3));
        level = rng_between(&k->rng, 0, 1) > 0 ? READ_NONE : READ_LINEARIZABLE;
    } else {
        command_put_sql(&k->command, COMMAND_SQL_REQUEST, COMMAND_TRANSACTION, 2);
        put_statement(&k->command, "SELECT now_ms()", 0, NULL);
        put_statement(&k->command, table[k->step].sql, table[k->step].parameters, k->argument);
    }
    k->node = node;
    k->boots = node->boots;
    k->asked_ms = wall_ms(k);
    k->request = (struct replica_request){.command = k->command.data,
                                          .len = k->command.len,
                                          .level = level,
                                          .timeout_ms = REQUEST_MS,
                                          .done = ended};
    replica_submit(node->replica, &k->request);
}

static void act(void *ctx)
{
    struct worker *k = ctx;
    struct workers *w = k->all;
    struct group *g = w->group;
    struct group_node *node = &g->nodes[rng_between(&k->rng, 0, g->count - 1)];

    sim_call(g->sim, now_us(w) + LOOK_US, act, k);
    if (k->node != NULL && (k->node->replica == NULL || k->node->boots != k->boots)) {
        has_no_answer(k); /* it went down */
    }
    if (k->node != NULL || now_us(w) < k->next_us || w->stopped || node->replica == NULL || node->broken ||
        (!w->ready && k != w->worker) || w->calls == CALLS_MAX) {
        return;
    }
    k->next_us = now_us(w) + rng_between(&k->rng, 1, 2 * (uint64_t)THINK_US);
    if (w->ready && (k->step == SET_UP || !k->again)) {
        choose(k);
    }
    send(k, node);
}

struct workers *workers_new(struct group *group, const struct swarm *swarm)
{
    struct workers *w = calloc(1, sizeof *w);

    if (w == NULL) {
        abort();
    }
    w->group = group;
    w->one_clock = (swarm->faults & (UINT32_C(1) << FAULT_FAR_CLOCK)) != 0;
    w->clocks_jump = w->one_clock || (swarm->faults & (UINT32_C(1) << FAULT_JUMP)) != 0;
    buf_init(&w->command, 1024);
    for (unsigned i = 0; i < WORKERS; i++) {
        struct worker *k = &w->worker[i];

        k->all = w;
        k->number = i + 1;
        k->agent = i + 1;
        k->from = 1;
        buf_init(&k->command, COMMAND_MAX);
        rng_init(&k->rng, (swarm->seed ^ UINT64_C(0x574f524b)) + i);
        sim_call(group->sim, LOOK_US, act, k);
    }
    return w;
}

void workers_stop(struct workers *w)
{
    w->stopped = true;
}

bool workers_idle(const struct workers *w)
{
    for (unsigned i = 0; i < WORKERS; i++) {
        if (w->worker[i].node != NULL) {
            return false;
        }
    }
    return true;
}

/* ---- the end ---- */

static void take_rows(struct workers *w, const struct replica_answer *answer)
{
    struct cursor c = cursor_of(answer->result, answer->len);
    enum result_kind kind = RESULT_ERROR;
    struct result_sql item;
    struct error failed = answer->error, e;

    if (failed.code != Q_OK || result_decode(&c, &kind, &failed, &e) != 0 || kind != RESULT_SQL) {
        w->again = failed.code == Q_NO_SPACE && now_us(w) < w->until_us;
        if (!w->again) {
            group_fail(w->group, "a last question to the stores fails: %s", failed.text);
        }
        return;
    }
    while (result_next_item(&c, &item)) {
        if (item.item == RESULT_STATEMENT_ERROR) {
            group_fail(w->group, "a last question to the stores fails: %.*s", (int)cursor_left(&item.text),
                       (const char *)item.text.p);
        }
        while (item.item == RESULT_ROWS && result_next_row(&c)) {
            struct row row = next_row(&c, item.columns);
            w->on_row(w, &row);
        }
    }
}

static void answered(struct replica_request *request, const struct replica_answer *answer)
{
    struct workers *w = CONTAINER_OF(request, struct workers, request);

    w->waits = false;
    take_rows(w, answer);
}

static bool still_waits(void *ctx)
{
    struct workers *w = ctx;

    invariants_check(w->invariants);
    return w->waits && w->group->failure[0] == '\0';
}

static bool ask_once(struct workers *w, const char *sql, void (*on_row)(struct workers *, const struct row *))
{
    struct group_node *leader = group_leader(w->group);

    if (leader == NULL) {
        /* Even without faults, the preferred leader can be taking over. */
        w->again = now_us(w) < w->until_us;
        if (!w->again) {
            group_fail(w->group, "no leader answers a last question to the stores");
        }
        return w->again;
    }
    buf_clear(&w->command);
    command_put_sql(&w->command, COMMAND_SQL_REQUEST, 0, 1);
    put_statement(&w->command, sql, 0, NULL);
    w->on_row = on_row;
    w->again = false;
    w->request = (struct replica_request){.command = w->command.data,
                                          .len = w->command.len,
                                          .level = READ_STRONG,
                                          .timeout_ms = ANSWER_US / 1000,
                                          .done = answered};
    w->waits = true;
    replica_submit(leader->replica, &w->request);
    if (!sim_run_while(w->group->sim, still_waits, w, now_us(w) + 2 * (uint64_t)ANSWER_US)) {
        group_fail(w->group, "a last question to the stores does not end");
    }
    return w->group->failure[0] == '\0';
}

static void run_for(struct workers *w, uint64_t us)
{
    w->waits = true;
    sim_run_while(w->group->sim, still_waits, w, now_us(w) + us);
}

/* Asks the leader, by way of the log, whose time counts then. False: something is wrong. */
static bool ask(struct workers *w, const char *sql, void (*on_row)(struct workers *, const struct row *))
{
    w->until_us = now_us(w) + 2 * (uint64_t)ANSWER_US;
    while (ask_once(w, sql, on_row) && w->again) {
        run_for(w, UINT64_C(1000000));
    }
    return w->group->failure[0] == '\0';
}

static void on_message(struct workers *w, const struct row *row)
{
    int64_t body = row->column[0], attempts = row->column[1];
    bool failed = row->column[2] != 0;
    struct message *m = body > 0 && body <= w->calls ? &w->message[body] : NULL;

    if (m == NULL || !m->begun || m->left || m->finished_us != 0) {
        group_fail(w->group, "the queue has %" PRId64 ", which %s", body,
                   m == NULL || !m->begun ? "nobody put"
                   : m->left              ? "it has twice"
                                          : "was acknowledged");
    } else if (attempts > ATTEMPTS || (failed && attempts < ATTEMPTS)) {
        group_fail(w->group, "%" PRId64 " has %" PRId64 " attempts%s", body, attempts,
                   failed ? " and is a dead letter" : "");
    } else {
        m->left = true;
    }
}

static void on_strays(struct workers *w, const struct row *row)
{
    if (row->column[0] != 0) {
        group_fail(w->group, "%" PRId64 " priorities do not agree with their messages", row->column[0]);
    }
}

static void on_log(struct workers *w, const struct row *row)
{
    int64_t first = row->column[0], last = row->column[1], count = row->column[2], group = row->column[3];

    if (last < w->known.position || last - first + 1 != count || group < w->known.committed) {
        group_fail(w->group,
                   "the log has %" PRId64 " records from %" PRId64 " to %" PRId64 " and a group at %" PRId64
                   ", after position %" PRId64 " and a group at %" PRId64,
                   count, first, last, group, w->known.position, w->known.committed);
    }
}

static void on_task(struct workers *w, const struct row *row)
{
    if (row->column[0] < w->known.version) {
        group_fail(w->group, "LOST: version %" PRId64 " of the task was saved, and %" PRId64 " is the last",
                   w->known.version, row->column[0]);
    }
}

static void on_usage(struct workers *w, const struct row *row)
{
    int64_t count = row->column[0], sum = row->column[1];

    if (count < w->recorded || count > w->records || sum != count * 100000) {
        group_fail(w->group,
                   "%" PRId64 " usage records have a sum of %" PRId64 " millionths; %" PRId64
                   " were recorded and %" PRId64 " sent",
                   count, sum, w->recorded, w->records);
    }
}

static void on_blob(struct workers *w, const struct row *row)
{
    if (row->column[0] == 0) {
        group_fail(w->group, "the blob of content %" PRId64 " is not whole", row->column[1]);
    }
}

static void on_ended(struct workers *w, const struct row *row)
{
}

/* The first put creates the tables of the queues, and the faults may have refused each one. */
static bool create_queue_tables(struct workers *w)
{
    for (int64_t i = 1; i <= w->calls; i++) {
        if (w->message[i].put) {
            return true;
        }
    }
    return ask(w, "CALL queue.put('last', 1)", on_ended);
}

static bool compare(struct workers *w)
{
    bool ok =
        ask(w,
            "SELECT body, attempts, failed_at IS NOT NULL FROM queue_messages JOIN queue_bodies USING (id)"
            " WHERE queue = 'work'",
            on_message);
    bool kept = false;

    for (int64_t i = 1; i <= w->calls && ok; i++) {
        const struct message *m = &w->message[i];

        kept = kept || (m->put && m->kept);
        if (m->put && !m->acked && !m->left) {
            group_fail(w->group, "LOST: message %" PRId64 " was put and not acknowledged, and is gone", i);
            ok = false;
        }
    }
    return ok &&
           (!kept ||
            ask(w,
                "SELECT count(*) FROM stored_queue_priorities p LEFT JOIN queue_messages m USING (id)"
                " WHERE m.id IS NULL OR p.due_at IS NOT"
                " iif(failed_at IS NULL AND NOT blocked AND attempts < attempts_max, m.due_at, NULL)",
                on_strays)) &&
           ask(w,
               "SELECT first, last, (SELECT count(*) FROM log_records r WHERE r.log = e.log),"
               " (SELECT position FROM log_groups g WHERE g.log = e.log) FROM log_ends e WHERE log = "
               "'journal'",
               on_log) &&
           (w->known.version == 0 ||
            ask(w, "SELECT version FROM task_owners WHERE task = 'task'", on_task)) &&
           (w->known.stored_us == 0 ||
            ask(w,
                "SELECT sha256 IS (SELECT content_id(data) FROM blob_parts p JOIN blob_pieces USING (hash)"
                " WHERE p.content = b.content), content FROM blob_names b",
                on_blob)) &&
           (w->recorded == 0 ||
            ask(w, "SELECT count(*), sum(millionths) FROM usage_records JOIN usage_values ON record = number",
                on_usage));
}

/* ---- clocks ---- */

static void on_lasting(struct workers *w, const struct row *row)
{
    static const char *const names[] = {"key", "lease of a task", "lease of a message", "record", "row"};

    for (unsigned i = 0; i < COLUMNS_MAX; i++) {
        if (row->column[i] == 0) {
            group_fail(w->group, "a %s that had an hour to live has ended", names[i]);
        }
    }
}

static void on_blocked(struct workers *w, const struct row *row)
{
    bool looks_like_older_delay = row->column[1] != 0;
    /* Such a message keeps a due time that was not near the wrong clock's last time (docs/DURABILITY.md). */
    int64_t kept_ms = looks_like_older_delay && w->jumped_max_ms > NEAR_MS ? w->jumped_max_ms - NEAR_MS : 0;

    if (row->column[0] > AHEAD_MAX_MS + kept_ms) {
        group_fail(w->group, "a message without a delay is blocked for %" PRId64 " s", row->column[0] / 1000);
    }
}

static bool clocks_did_no_harm(struct workers *w)
{
    return ask(w,
               "SELECT due_at - now_ms(), attempts = 0 AND NOT blocked AND id / 1024 <= now_ms()"
               " FROM queue_messages WHERE queue = 'work' AND failed_at IS NULL",
               on_blocked) &&
           (!w->one_clock ||
            (ask(w,
                 "SELECT (SELECT count(*) FROM quorate_kv WHERE ns = 'lasting'),"
                 " (SELECT until > now_ms() FROM task_owners WHERE task = 'lasting'),"
                 " (SELECT attempts = 1 AND due_at > now_ms() FROM queue_messages WHERE queue = 'lasting'),"
                 " (SELECT count(*) FROM log_records WHERE log = 'lasting'), (SELECT count(*) FROM lasting)",
                 on_lasting) &&
             ask(w, "CALL job.set('rule:lasting', 0)", on_ended)));
}

/* ---- jobs ---- */

static void on_ticks(struct workers *w, const struct row *row)
{
    w->ticks = row->column[0];
    w->early = row->column[1];
    w->late = row->column[2];
}

static bool ask_ticks(struct workers *w)
{
    return ask(
        w,
        "SELECT n, (SELECT count(*) FROM early), (SELECT count(*) FROM events WHERE at < now_ms() - 15000)"
        " FROM ticks",
        on_ticks);
}

/* A clock may run at twice its rate, and a new leader whose clock differs begins at once. */
static bool jobs_run(struct workers *w)
{
    uint64_t until_us = now_us(w) + JOBS_US;

    if (!ask_ticks(w)) {
        return false;
    }
    int64_t before = w->ticks,
            most = (int64_t)(now_us(w) / 1000 / TICK_MS + invariants_elections(w->invariants)) * 2 + 10;
    do {
        run_for(w, UINT64_C(500) * TICK_MS);
    } while (ask_ticks(w) && (w->ticks == before || w->late > 0) && now_us(w) < until_us);
    if (before > most || w->ticks == before) {
        group_fail(w->group,
                   "the leaders called a procedure %" PRId64 " times, at most %" PRId64
                   " are right, and then %" PRId64 " times",
                   before, most, w->ticks - before);
    } else if (w->early > 0 || w->late > 0) {
        group_fail(w->group, "a retention rule deleted %" PRId64 " rows too early and left %" PRId64,
                   w->early, w->late);
    }
    return w->group->failure[0] == '\0';
}

static uint64_t last_entry(const struct workers *w)
{
    struct group_node *leader = group_leader(w->group);
    struct replica_role role = {.last = 0};

    if (leader != NULL) {
        replica_role(leader->replica, &role);
    }
    return role.last;
}

static void jobs_rest(struct workers *w)
{
    if (!ask(w, "CALL job.set('tick', 0)", on_ended) || !ask(w, "CALL job.set('rule:old', 0)", on_ended)) {
        return;
    }
    for (unsigned i = 0; i < QUIET_TRIES; i++) {
        uint64_t last = last_entry(w);

        run_for(w, QUIET_US);
        if (last_entry(w) == last) {
            return;
        }
    }
    group_fail(w->group, "a cluster without clients goes on writing");
}

void workers_judge(struct workers *w, struct invariants *invariants, int64_t jumped_max_ms)
{
    w->invariants = invariants;
    w->jumped_max_ms = jumped_max_ms;
    if (w->ready && create_queue_tables(w) && compare(w) && clocks_did_no_harm(w) && jobs_run(w)) {
        jobs_rest(w);
    }
}

void workers_free(struct workers *w)
{
    if (w != NULL) {
        for (unsigned i = 0; i < WORKERS; i++) {
            buf_close(&w->worker[i].command);
        }
        buf_close(&w->command);
        free(w);
    }
}
