#include "raft_glue/batcher.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/object.h"

enum { BATCHER_MAGIC = 0x51c0de02 };

enum counter {
    C_BATCHES,
    C_COMMANDS,
    C_REFUSED,
    C_NO_SPACE,
    C_UNKNOWN,
    G_QUEUED,
    H_LATENCY,
    BATCHER_COUNTERS
};

static const struct metric counter_table[BATCHER_COUNTERS] = {
    [C_BATCHES] = {METRIC_COUNTER, "quorate_batches_total", NULL,
                   "Log entries that this node wrote as leader."},
    [C_COMMANDS] = {METRIC_COUNTER, "quorate_batched_commands_total", NULL, "Commands put into log entries."},
    [C_REFUSED] = {METRIC_COUNTER, "quorate_batcher_refused_total", NULL,
                   "Commands refused because the queue was full."},
    [C_NO_SPACE] = {METRIC_COUNTER, "quorate_writes_refused_full_total", NULL,
                    "Commands refused because a disk was full."},
    [C_UNKNOWN] = {METRIC_COUNTER, "quorate_commands_unknown_total", NULL,
                   "Commands whose outcome stayed unknown."},
    [G_QUEUED] = {METRIC_GAUGE, "quorate_batcher_queued_commands", NULL,
                  "Commands waiting for the next log entry."},
    [H_LATENCY] = {METRIC_HISTOGRAM, "quorate_command_seconds", NULL,
                   "Time from the arrival of a write at the leader to its result."},
};

/* A batch that was submitted: its commands as they stand in the entry, NULL for those that were forgotten. */
struct batcher_flight {
    struct list link;
    uint64_t index, term, sent_us;
    uint32_t count;
    struct batcher_command *commands[];
};

struct batcher {
    OBJECT_MAGIC;
    struct batcher_config config;
    struct batcher_conditions conditions;
    const struct store_position *position;
    bool halted;
    struct list queue;   /* struct batcher_command */
    struct list flights; /* struct batcher_flight, by index; stray ones may be among the others */
    uint64_t queued_bytes, queued_commands;
    uint64_t last_time_ms;
    uint64_t lost_term_ms; /* since when flights have been stray; 0: there are none */
    uint64_t answered; /* commands of the last entry, whose clients may write again; 0: none is waited for */
    uint64_t gather_until_us;
    uint32_t company;          /* the least that a command has asked for since the queue was empty */
    uint64_t sent_us, took_us; /* of the last entry that was submitted; the mean until one is answered */
    uint8_t command_version;   /* of the next entry, at the last look */
    struct env_timer *grace, *soon;
    struct buf payload;
    struct histogram latency;
    struct metric counters[BATCHER_COUNTERS];
};

static void answer_command(struct batcher *b, struct batcher_command *command,
                           const struct batcher_answer *with)
{
    if (with->error.code == Q_OK) {
        histogram_add(&b->latency, env_now_us(b->config.env) - command->since_us);
    }
    metric_add(&b->counters[C_UNKNOWN], with->error.code == Q_UNKNOWN);
    metric_add(&b->counters[C_NO_SPACE], with->error.code == Q_NO_SPACE);
    command->flight = NULL;
    command->done(command, with);
}

static void leave_queue(struct batcher *b, struct batcher_command *command)
{
    list_remove(&command->link);
    b->queued_commands--;
    b->queued_bytes -= command->len;
}

/* COMMAND NULL: any command at all. */
static bool refuses(const struct batcher *b, const struct batcher_command *command, struct error *e)
{
    if (command != NULL && command->version_0 &&
        command_version_has(b->command_version, ABILITY_PERMISSIONS)) {
        error_set(e, Q_BUSY, BATCHER_OTHER_VERSION);
        return true;
    }
    return b->conditions.short_of_room && b->config.refuses(b->config.ctx, NULL, e) != 0 &&
           b->config.refuses(b->config.ctx, command, e) != 0;
}

/* Fails all commands that wait now with ALL, or, if that is NULL, those that are refused now. Callbacks may
 * push new commands. */
static void sift_queue(struct batcher *b, const struct error *all)
{
    struct batcher_answer with = {.result = NULL};
    struct list mine, *link;

    list_take(&mine, &b->queue);
    while ((link = list_pop(&mine)) != NULL) {
        struct batcher_command *command = CONTAINER_OF(link, struct batcher_command, link);

        if (all != NULL) {
            with.error = *all;
        } else if (!refuses(b, command, &with.error)) {
            list_push(&b->queue, link);
            continue;
        }
        leave_queue(b, command);
        answer_command(b, command, &with);
    }
}

static void fail_queue(struct batcher *b, enum error_code code, const char *text)
{
    struct error why;

    if (!list_empty(&b->queue)) {
        error_set(&why, code, "%s", text);
        sift_queue(b, &why);
    }
}

static struct batcher_flight *first_flight(struct batcher *b)
{
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a flight leaves the list before it is freed */
    return list_empty(&b->flights) ? NULL : CONTAINER_OF(b->flights.next, struct batcher_flight, link);
}

/* Answers the commands of a flight that is taken off its list: each with its own result, or all with FAILED.
 */
static void complete_batch(struct batcher *b, struct batcher_flight *f, struct cursor results,
                           const struct error *failed)
{
    struct batcher_answer with = {.index = f->index};
    uint32_t single = 0;

    list_remove(&f->link);
    if (failed != NULL) {
        with.error = *failed;
    }
    for (uint32_t i = 0; i < f->count; i++) {
        struct cursor result = failed ? (struct cursor){.p = NULL} : cursor_blob(&results);
        with.result = result.p;
        with.len = cursor_left(&result);
        single += f->commands[i] == NULL || f->commands[i]->company == 0;
        if (f->commands[i] != NULL) {
            answer_command(b, f->commands[i], &with);
        }
    }
    assert(failed != NULL || (!results.bad && cursor_left(&results) == 0));
    uint64_t now = env_now_us(b->config.env);
    b->answered = failed == NULL ? single : 0;
    b->gather_until_us = now + BATCHER_GATHER_US;
    b->took_us = (3 * b->took_us + now - f->sent_us) / 4;
    free(f);
}

/* Until when the commands wait for others; 0: they do not. Most of those that were answered last have not
 * written again yet, or each lacks its company. */
static uint64_t gathers_until(struct batcher *b)
{
    if (4 * b->queued_commands >= 3 * b->answered || env_now_us(b->config.env) >= b->gather_until_us) {
        b->answered = 0;
    }
    if (b->queued_commands == 0) {
        return 0;
    }
    if (b->answered > 0) {
        return b->gather_until_us;
    }
    uint64_t until = b->sent_us + (2 * b->took_us < BATCHER_COMPANY_US ? 2 * b->took_us : BATCHER_COMPANY_US);
    return b->queued_commands < b->company && env_now_us(b->config.env) < until ? until : 0;
}

/* Whether it is for others to commit it: this node does not lead, or only since after it. */
static bool is_from_lost_term(const struct batcher *b, const struct batcher_flight *f)
{
    return consensus_role(b->config.consensus) != CONSENSUS_LEADER ||
           f->term != consensus_term(b->config.consensus);
}

static void land_unknown(struct batcher *b, struct batcher_flight *f, const char *reason)
{
    struct error why;

    error_set(&why, Q_UNKNOWN, "%s: the outcome is unknown, the write may still be applied", reason);
    complete_batch(b, f, (struct cursor){.p = NULL}, &why);
}

static void give_up_flights(struct batcher *b, bool all, const char *reason)
{
    LIST_EACH_SAFE (&b->flights, item) {
        struct batcher_flight *f = CONTAINER_OF(item, struct batcher_flight, link);
        if (all || is_from_lost_term(b, f)) {
            land_unknown(b, f, reason);
        }
    }
}

static void on_grace(void *owner)
{
    struct batcher *b = CAST(struct batcher, owner, BATCHER_MAGIC);
    if (b->lost_term_ms != 0) {
        b->lost_term_ms = 0;
        give_up_flights(b, false, "leadership lost while committing log");
    }
}

/* Gives stray flights their grace time. */
static void watch_strays(struct batcher *b)
{
    bool any = false;
    LIST_EACH (&b->flights, item) {
        any = any || is_from_lost_term(b, CONTAINER_OF(item, struct batcher_flight, link));
    }
    if (!any) {
        b->lost_term_ms = 0;
    } else if (b->lost_term_ms == 0) {
        b->lost_term_ms = env_now_ms(b->config.env);
        env_timer_start(b->config.env, b->grace, (b->lost_term_ms + b->config.grace_ms) * 1000);
    }
}

static void on_soon(void *owner)
{
    batcher_poll(CAST(struct batcher, owner, BATCHER_MAGIC));
}

int batcher_new(const struct batcher_config *config, struct batcher **ret_batcher, struct error *e)
{
    struct batcher *b = calloc(1, sizeof *b);
    if (b == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the batcher");
    }
    b->magic = BATCHER_MAGIC;
    b->config = *config;
    list_init(&b->queue);
    list_init(&b->flights);
    memcpy(b->counters, counter_table, sizeof counter_table);
    b->counters[H_LATENCY].histogram = &b->latency;
    buf_init(&b->payload, consensus_entry_max(config->consensus));
    b->grace = env_timer_new(config->env, on_grace, b);
    b->soon = env_timer_new(config->env, on_soon, b);
    if (b->grace == NULL || b->soon == NULL) {
        env_timer_free(config->env, b->grace);
        env_timer_free(config->env, b->soon);
        free(b);
        return error_set(e, Q_NOMEM, "out of memory for the batcher");
    }
    *ret_batcher = b;
    return 0;
}

void batcher_free(struct batcher *b)
{
    struct batcher_flight *f;
    if (b == NULL) {
        return;
    }
    while ((f = first_flight(b)) != NULL) {
        list_remove(&f->link);
        free(f);
    }
    env_timer_free(b->config.env, b->grace);
    env_timer_free(b->config.env, b->soon);
    buf_close(&b->payload);
    b->magic = 0;
    free(b);
}

void batcher_follow(struct batcher *b, const struct store_position *position)
{
    b->position = position;
}

void batcher_set_conditions(struct batcher *b, struct batcher_conditions conditions)
{
    b->conditions = conditions;
}

struct batcher_conditions batcher_conditions(const struct batcher *b)
{
    return b->conditions;
}

void batcher_halt(struct batcher *b)
{
    b->halted = true;
}

int batcher_may(struct batcher *b, const struct batcher_command *command, struct error *e)
{
    uint64_t max = b->payload.max - BATCH_HEADER_BYTES - 4;

    if (!consensus_leads(b->config.consensus)) {
        return error_set(e, Q_NOT_LEADER, "this node does not lead");
    }
    if (refuses(b, command, e)) {
        metric_add(&b->counters[C_NO_SPACE], e->code == Q_NO_SPACE);
        return (int)e->code;
    }
    if (command->len > max) {
        return error_set(e, Q_TOO_BIG, "a command of %zu bytes is over the limit of %" PRIu64 " bytes",
                         command->len, max);
    }
    return 0;
}

int batcher_push(struct batcher *b, struct batcher_command *command, struct error *e)
{
    TRY(batcher_may(b, command, e));
    if (b->queued_commands > 0 && (b->queued_commands + 1 > b->config.queue_commands ||
                                   b->queued_bytes + command->len > b->config.queue_bytes)) {
        metric_add(&b->counters[C_REFUSED], 1);
        return error_set(e, Q_BUSY,
                         "too much is waiting to be written (%" PRIu64 " commands, %" PRIu64
                         " bytes): try again later",
                         b->queued_commands, b->queued_bytes);
    }
    command->since_us = env_now_us(b->config.env);
    b->company = b->queued_commands == 0 || command->company < b->company ? command->company : b->company;
    list_push(&b->queue, &command->link);
    b->queued_commands++;
    b->queued_bytes += command->len;
    env_timer_start(b->config.env, b->soon, 0);
    return 0;
}

int batcher_give_up(struct batcher *b, struct batcher_command *command, struct error *e)
{
    struct batcher_flight *f = command->flight;
    bool committed =
        f != NULL && f->index <= consensus_commit(b->config.consensus) && !is_from_lost_term(b, f);
    double waited = (double)(env_now_us(b->config.env) - command->since_us) / 1e6;

    if (f == NULL) {
        leave_queue(b, command);
        return error_set(e, Q_TIMEOUT, "the write waited for %.1f s and had not begun: nothing was done",
                         waited);
    }
    f->commands[command->position] = NULL;
    command->flight = NULL;
    return committed
               ? error_set(e, Q_UNKNOWN,
                           "the write is still running after %.1f s: it will be completed or refused; a "
                           "longer timeout waits for its result",
                           waited)
               : error_set(e, Q_UNKNOWN,
                           "no majority confirmed the write within %.1f s: the outcome is unknown, it may "
                           "still be done",
                           waited);
}

/* How many of the waiting commands go into the next batch. */
static uint32_t next_batch(const struct batcher *b)
{
    size_t max = b->payload.max < BATCH_BYTES_MAX ? b->payload.max : BATCH_BYTES_MAX;
    uint32_t count = 0;
    size_t bytes = BATCH_HEADER_BYTES;
    LIST_EACH (&b->queue, item) {
        const struct batcher_command *command = CONTAINER_OF(item, struct batcher_command, link);
        bytes += 4 + command->len;
        if (count > 0 && (bytes > max || count == BATCH_COMMANDS_MAX || command->alone)) {
            break;
        }
        count++;
        if (command->alone) {
            break;
        }
    }
    return count;
}

/* Of the next COUNT commands. */
static uint8_t budget_of(const struct batcher *b, uint32_t count)
{
    uint8_t most = 0;

    LIST_EACH (&b->queue, item) {
        uint8_t budget = CONTAINER_OF(item, struct batcher_command, link)->budget;

        if (count-- == 0) {
            break;
        }
        if (budget == 0) {
            return 0;
        }
        most = budget > most ? budget : most;
    }
    return most;
}

static void encode_batch(struct batcher *b, const struct store_position *position,
                         const struct batcher_flight *f)
{
    struct batch batch = {
        .term = f->term,
        .index = f->index,
        .time_ms = env_wall_ms(b->config.env),
        .durable_index = consensus_floor(b->config.consensus),
        .digest_index = position->index,
        .command_version = position->command_version,
        .budget = budget_of(b, f->count),
        .keys_by_client = b->conditions.keys_by_client,
        .commands = f->count,
    };

    if (!command_version_has(position->command_version, ABILITY_FALLING_TIME)) { /* time never falls */
        uint64_t last_ms = b->last_time_ms;

        last_ms = last_ms > position->time_ms ? last_ms : position->time_ms;
        batch.time_ms = batch.time_ms > last_ms ? batch.time_ms : last_ms;
    }
    b->last_time_ms = batch.time_ms;
    memcpy(batch.digest, position->digest, sizeof batch.digest);
    env_random(b->config.env, batch.seed, sizeof batch.seed);
    buf_clear(&b->payload);
    batch_put_header(&b->payload, &batch);
    LIST_EACH (&b->queue, item) {
        const struct batcher_command *command = CONTAINER_OF(item, struct batcher_command, link);
        if (batch.commands-- == 0) {
            break;
        }
        buf_put_blob(&b->payload, command->bytes, command->len);
    }
}

/* Behind all of its index and below: a leader may have to write anew what it wrote in an older term. */
static void add_flight(struct batcher *b, struct batcher_flight *f)
{
    struct list *before = b->flights.prev;
    while (before != &b->flights && CONTAINER_OF(before, struct batcher_flight, link)->index > f->index) {
        before = before->prev;
    }
    list_push(before->next, &f->link);
}

/* Submits one batch; false if nothing can go now. */
static bool submit_batch(struct batcher *b, const struct store_position *position)
{
    struct consensus *consensus = b->config.consensus;
    uint32_t count = next_batch(b);
    struct batcher_flight *f = malloc(sizeof *f + count * sizeof f->commands[0]);
    struct error e;

    if (f == NULL) {
        fail_queue(b, Q_NOMEM, "out of memory for a batch");
        return false;
    }
    b->sent_us = env_now_us(b->config.env);
    *f = (struct batcher_flight){.index = consensus_last(consensus) + 1,
                                 .term = consensus_term(consensus),
                                 .sent_us = b->sent_us,
                                 .count = count};
    encode_batch(b, position, f);
    if (buf_check(&b->payload, "a batch", &e) != 0) {
        free(f);
        fail_queue(b, e.code, e.text);
        return false;
    }
    for (uint32_t i = 0; i < count; i++) {
        f->commands[i] = CONTAINER_OF(list_pop(&b->queue), struct batcher_command, link);
        leave_queue(b, f->commands[i]);
        f->commands[i]->flight = f;
        f->commands[i]->position = i;
    }
    add_flight(b, f);
    metric_add(&b->counters[C_BATCHES], 1);
    metric_add(&b->counters[C_COMMANDS], count);
    if (consensus_submit(consensus, LOG_COMMANDS, b->payload.data, (uint32_t)b->payload.len, &e) != 0) {
        complete_batch(b, f, (struct cursor){.p = NULL}, &e);
        return false;
    }
    return true;
}

static unsigned own_flights(const struct batcher *b)
{
    unsigned n = 0;
    LIST_EACH (&b->flights, item) {
        n += !is_from_lost_term(b, CONTAINER_OF(item, struct batcher_flight, link)) ? 1 : 0;
    }
    return n;
}

uint64_t batcher_poll(struct batcher *b)
{
    struct consensus *consensus = b->config.consensus;
    struct store_position position = *b->position;
    struct error e;

    if (b->halted) {
        return 0;
    }
    position.command_version = b->conditions.command_version > position.command_version
                                   ? b->conditions.command_version
                                   : position.command_version;
    if (!consensus_leads(consensus)) {
        fail_queue(b, Q_NOT_LEADER, "this node does not lead any more");
    } else if (!list_empty(&b->queue) &&
               (position.command_version != b->command_version || refuses(b, NULL, &e))) {
        b->command_version = position.command_version;
        sift_queue(b, NULL);
    }
    b->command_version = position.command_version;
    while (!list_empty(&b->queue) && consensus_leads(consensus) && gathers_until(b) == 0 &&
           own_flights(b) < b->config.inflight_max &&
           consensus_last(consensus) < position.index + b->config.backlog_max && submit_batch(b, &position)) {
    }
    watch_strays(b);
    metric_set(&b->counters[G_QUEUED], (int64_t)b->queued_commands);
    uint64_t until = gathers_until(b);
    if (until != 0) {
        env_timer_start(b->config.env, b->soon, until);
    }
    return until;
}

void batcher_applied(struct batcher *b, uint64_t index, uint64_t term, struct cursor results)
{
    struct batcher_flight *f;
    struct error why;

    error_set(&why, Q_NOT_LEADER, "another leader's entry took the place of this one: nothing was done");
    while ((f = first_flight(b)) != NULL && f->index <= index) {
        if (f->index == index && f->term == term) {
            complete_batch(b, f, results, NULL);
        } else if (f->index == index) {
            complete_batch(b, f, results, &why);
        } else {
            /* Skipped by the installation of a snapshot. */
            struct error unknown;
            error_set(&unknown, Q_UNKNOWN,
                      "the outcome is unknown: the entry was taken over inside a snapshot");
            complete_batch(b, f, results, &unknown);
        }
    }
}

static struct batcher_flight *flight_at(const struct batcher *b, uint64_t index)
{
    LIST_EACH (&b->flights, item) {
        if (CONTAINER_OF(item, struct batcher_flight, link)->index == index) {
            return CONTAINER_OF(item, struct batcher_flight, link);
        }
    }
    return NULL;
}

bool batcher_waits_for(const struct batcher *b, uint64_t index)
{
    return flight_at(b, index) != NULL;
}

void batcher_doubt(struct batcher *b, uint64_t index, const char *reason)
{
    struct batcher_flight *f;

    while ((f = flight_at(b, index)) != NULL) {
        land_unknown(b, f, reason);
    }
}

void batcher_stop(struct batcher *b)
{
    fail_queue(b, Q_CLOSED, "this node is stopping");
    give_up_flights(b, true, "this node is stopping");
}

void batcher_abandon(struct batcher *b)
{
    fail_queue(b, Q_NOT_LEADER, "this node does not lead any more");
    give_up_flights(b, true, "the database of this node is damaged");
}

static const char *check_flights(const struct batcher *b)
{
    uint64_t index = 0;

    LIST_EACH (&b->flights, item) {
        const struct batcher_flight *f = CONTAINER_OF(item, struct batcher_flight, link);

        if (f->index < index) {
            return "batcher: batches are in the order of their indexes";
        }
        index = f->index;
        for (uint32_t i = 0; i < f->count; i++) {
            if (f->commands[i] != NULL && (f->commands[i]->flight != f || f->commands[i]->position != i)) {
                return "batcher: a command knows its batch and its place in it";
            }
        }
        if (!is_from_lost_term(b, f) && f->index > consensus_last(b->config.consensus)) {
            return "batcher: a batch of this leader is in its log";
        }
    }
    return own_flights(b) > b->config.inflight_max ? "batcher: at most inflight_max batches are on their way"
                                                   : NULL;
}

const char *batcher_check_state(const struct batcher *b)
{
    uint64_t commands = 0, bytes = 0;

    LIST_EACH (&b->queue, item) {
        const struct batcher_command *command = CONTAINER_OF(item, struct batcher_command, link);

        if (command->flight != NULL) {
            return "batcher: a queued command is in no batch";
        }
        commands++;
        bytes += command->len;
    }
    if (commands != b->queued_commands || bytes != b->queued_bytes) {
        return "batcher: the counts of commands and bytes are those of the queue";
    }
    return check_flights(b);
}

void batcher_metrics(struct batcher *b, struct metrics *metrics)
{
    metrics_register(metrics, b->counters, BATCHER_COUNTERS);
}
