#include "storage/engine/open_transaction.h"

#include <stdlib.h>

#include "base/object.h"
#include "storage/engine/private_connection.h"
#include "storage/sqlite/foreign_keys.h"
#include "storage/sqlite/write_quota.h"

enum {
    SPARES_MAX = 4, /* connections that are kept for the next transactions */
    SAVEPOINTS_MAX = 10000,
    CHEAP_NS = 20 * 1000000, /* statements that took no longer are run again for any checkpoint */
    RESULT_LEAST = 4096,     /* bytes: room for an error */
    NOT_STOPPED = -1,
};

/* A point in the recorded statements. */
struct mark {
    uint32_t count;
    size_t bytes;
    struct open_transaction_work work;
};

struct savepoint {
    uint64_t name; /* its hash */
    struct mark mark;
};

struct open_transaction {
    struct open_transactions *all;
    struct open_transaction_config config;
    atomic_int stopped; /* enum stream_failure, or NOT_STOPPED */

    /* Under the lock of ALL, or while RUNNING. */
    struct list link;
    struct private_connection *connection; /* NULL: it has no snapshot */
    bool running;

    struct buf statements, records; /* as in a command */
    uint32_t count;                 /* of them */
    bool may_hold;                  /* a snapshot, as of the end of its last run */
    uint32_t numbers;               /* statements that have run */
    struct open_transaction_work work;
    struct store_use use; /* by all its statements, also those that failed or were taken back */
    bool writes_use_stores;
    bool use_is_old;    /* its snapshot is a later one, in which that has changed */
    uint64_t use_index; /* of the last snapshot that has all that they have seen */
    struct savepoint *savepoint;
    size_t savepoints, savepoint_cap;

    /* Of one open_transaction_run(). */
    struct stream_run *run;
    struct reading reading;
    uint64_t time_ms, began_ns;
    int64_t memory_before; /* SQLite's, in this process, before the statement */
    struct buf result;
};

/* ---- connections ---- */

void open_transactions_init(struct open_transactions *all)
{
    pthread_mutex_init(&all->lock, NULL);
    list_init(&all->connected);
    list_init(&all->spare);
}

void open_transactions_close(struct open_transactions *all)
{
    pthread_mutex_destroy(&all->lock);
}

/* With the lock. SOUND: its connection has had no error. */
static void give_up_snapshot(struct open_transaction *t, bool sound)
{
    struct open_transactions *all = t->all;
    struct error ignored;

    if (t->connection == NULL) {
        return;
    }
    if (sound && all->spares < SPARES_MAX && private_connection_end(t->connection, &ignored) == 0) {
        list_push(&all->spare, &t->connection->link);
        all->spares++;
    } else {
        private_connection_free(t->connection);
    }
    t->connection = NULL;
    list_remove(&t->link);
}

static void disconnect(struct open_transaction *t, bool sound)
{
    pthread_mutex_lock(&t->all->lock);
    give_up_snapshot(t, sound);
    pthread_mutex_unlock(&t->all->lock);
}

bool open_transactions_make_way(struct open_transactions *all, bool insists)
{
    bool clear = true;

    pthread_mutex_lock(&all->lock);
    LIST_EACH_SAFE (&all->connected, link) {
        struct open_transaction *t = CONTAINER_OF(link, struct open_transaction, link);

        if (t->running) {
            continue; /* it counts as a read */
        }
        if (insists || (t->config.writes && !t->use.stores && t->work.elapsed_ns <= CHEAP_NS)) {
            give_up_snapshot(t, true);
        } else {
            clear = false;
        }
    }
    pthread_mutex_unlock(&all->lock);
    return clear;
}

/* With the lock. NULL: there is none. */
static struct private_connection *take_spare(struct open_transactions *all)
{
    struct list *link = list_pop(&all->spare);

    all->spares -= link != NULL;
    return link != NULL ? CONTAINER_OF(link, struct private_connection, link) : NULL;
}

void open_transactions_disconnect(struct open_transactions *all)
{
    open_transactions_make_way(all, true);
    pthread_mutex_lock(&all->lock);
    while (all->spares > 0) {
        private_connection_free(take_spare(all));
    }
    all->has_database = false;
    pthread_mutex_unlock(&all->lock);
}

/* The writer is stopped. */
static int pin(struct open_transaction *t, struct error *e)
{
    struct open_transactions *all = t->all;

    if (!all->has_database) {
        return error_set(e, Q_CORRUPT, "this node has no database");
    }
    pthread_mutex_lock(&all->lock);
    t->connection = take_spare(all);
    int rc = t->connection == NULL ? private_connection_new(all->config, all->place, &t->connection, e) : 0;
    if (rc == 0) {
        list_push(&all->connected, &t->link);
    }
    pthread_mutex_unlock(&all->lock);
    uint8_t rules = t->config.rules > all->position->rules ? t->config.rules : all->position->rules;
    return rc == 0 ? private_connection_pin(t->connection, all->position->index, rules, e) : rc;
}

/* A checkpoint takes the gate first and then waits for reads, so no read may wait for the gate. */
static int take_snapshot(struct open_transaction *t, struct error *e)
{
    reading_leave(&t->reading);
    gate_alone(t->all->writing);
    reading_enter(&t->reading);
    int rc = pin(t, e);
    gate_leave(t->all->writing);
    return rc;
}

static void set_running(struct open_transaction *t, bool running)
{
    pthread_mutex_lock(&t->all->lock);
    t->running = running;
    pthread_mutex_unlock(&t->all->lock);
}

static void enter(struct open_transaction *t)
{
    reading_init(&t->reading, t->all->reads, READING_QUERY);
    reading_enter(&t->reading);
    set_running(t, true);
}

static void open_transaction_leave(struct open_transaction *t, bool keeps_snapshot)
{
    t->may_hold = keeps_snapshot;
    if (!t->may_hold) {
        disconnect(t, true);
    }
    set_running(t, false);
    reading_leave(&t->reading);
}

/* ---- life ---- */

int open_transaction_new(struct open_transactions *all, const struct open_transaction_config *config,
                         struct open_transaction **ret_transaction, struct error *e)
{
    struct open_transaction *t = calloc(1, sizeof *t);

    if (t == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for a transaction");
    }
    t->all = all;
    t->config = *config;
    t->stopped = NOT_STOPPED;
    list_init(&t->link);
    store_use_init(&t->use);
    buf_init(&t->statements, SIZE_MAX);
    buf_init(&t->records, SIZE_MAX);
    *ret_transaction = t;
    return 0;
}

void open_transaction_free(struct open_transaction *t)
{
    if (t == NULL) {
        return;
    }
    if (t->may_hold) {
        disconnect(t, true);
    }
    buf_close(&t->statements);
    buf_close(&t->records);
    free(t->savepoint);
    free(t);
}

void open_transaction_stop(struct open_transaction *t, enum stream_failure failure)
{
    int none = NOT_STOPPED;

    atomic_compare_exchange_strong(&t->stopped, &none, (int)failure);
}

static bool is_stopped(void *transaction)
{
    struct open_transaction *t = transaction;

    return atomic_load(&t->stopped) != NOT_STOPPED;
}

const struct open_transaction_work *open_transaction_work(const struct open_transaction *t)
{
    return &t->work;
}

void open_transaction_put_commit(const struct open_transaction *t, uint8_t rules, struct cursor answer,
                                 struct buf *command)
{
    struct command_recorded recorded = {
        .records = cursor_of(t->records.data, t->records.len),
        .answer = answer,
        .snapshot = t->work.index,
        .checked = rules_have(rules, ABILITY_CHECKED_COMMIT),
        .effect = t->work.effect,
    };

    memcpy(recorded.seed, t->config.seed, sizeof recorded.seed);
    command_put_sql(command, COMMAND_SQL_REQUEST, COMMAND_TRANSACTION, t->count);
    buf_put_bytes(command, t->statements.data, t->statements.len);
    command_add_recorded(command, &recorded);
}

/* ---- statements ---- */

/* Pages count for the whole transaction; what else SQLite takes is known only for the process, and so counts
 * only while one statement runs. */
static bool ends(void *ctx)
{
    struct open_transaction *t = ctx;

    if (private_connection_memory(t->connection) > t->config.memory_max ||
        sqlite3_memory_used() - t->memory_before > (int64_t)t->config.memory_max) {
        open_transaction_stop(t, STREAM_TOO_MUCH_MEMORY);
    }
    return is_stopped(t);
}

static uint64_t instructions_left(const struct open_transaction *t)
{
    uint64_t max =
        t->all->config->instructions_max != 0 ? t->all->config->instructions_max : STORE_INSTRUCTIONS_DEFAULT;

    return max > t->work.instructions ? max - t->work.instructions : 0;
}

/* Runs STATEMENT once; RET_RESULT is borrowed from T. INSTRUCTIONS: of a write. Errors: the connection cannot
 * go on. */
static int run_once(struct open_transaction *t, enum command_op op, struct cursor statement,
                    const struct command_record *record, uint64_t instructions,
                    struct stream_result *ret_result, struct error *e)
{
    static const char too_large[] =
        "the rows are too many for one answer in an open transaction: read fewer at a time";
    struct command command = {
        .op = op, .flags = COMMAND_STREAM, .statements = 1, .statement = statement, .stream = record->stream};
    struct cursor body;

    if (t->run->rights != NULL) {
        command.flags |= COMMAND_RIGHTS;
        command.rights = *t->run->rights;
    }
    buf_clear(&t->result);
    budget_limit(&t->connection->budget, instructions);
    t->memory_before = sqlite3_memory_used();
    private_connection_watch(t->connection, ends, t);
    int rc = private_connection_run(t->connection, &command, record, t->config.seed, &t->result, e);
    private_connection_watch(t->connection, NULL, NULL);
    if (rc != 0) {
        return rc;
    }
    rc = result_open(t->result.data, t->result.len, RESULT_SQL, &body, e);
    if (rc == Q_TOO_BIG) {
        *ret_result = (struct stream_result){.outcome = {.end = OUTCOME_FAILED,
                                                         .code = SQLITE_TOOBIG,
                                                         .text = cursor_of(too_large, sizeof too_large - 1)}};
        return 0;
    }
    return rc != 0 || stream_result_next(&body, ret_result) ? rc
                                                            : error_set(e, Q_SQL, "the statement is empty");
}

/* Runs the recorded statements on a new snapshot, with the savepoints between them. */
static int run_recorded(struct open_transaction *t, struct error *e)
{
    struct cursor statements = cursor_of(t->statements.data, t->statements.len);
    struct cursor records = cursor_of(t->records.data, t->records.len);
    size_t savepoints = 0;
    uint64_t sum = 0;

    for (uint32_t i = 0; !is_stopped(t); i++) {
        for (; savepoints < t->savepoints && t->savepoint[savepoints].mark.count == i; savepoints++) {
            if (transaction_save(&t->connection->transaction, e)) {
                return (int)e->code;
            }
        }
        if (i == t->count) {
            break;
        }
        struct command_record record = command_get_record(&records);
        struct stream_result result;
        uint64_t effect = 0;
        if (run_once(t, COMMAND_SQL_REQUEST, statements, &record, UINT64_MAX, &result, e)) {
            return (int)e->code;
        }
        if (result.outcome.end != OUTCOME_DONE) {
            open_transaction_stop(t, STREAM_CHANGED);
        } else if (private_connection_effect(t->connection, record.stream.flags, &result.status, &effect,
                                             e)) {
            return (int)e->code;
        }
        sum += effect;
        command_statement(&statements);
    }
    if (sum != t->work.effect) {
        open_transaction_stop(t, STREAM_CHANGED);
    }
    return 0;
}

/* Whether something that T has used, and that the base does not cover, may have changed since its last
 * snapshot. The header changes only with the turn. */
static bool has_use_changed(const struct open_transaction *t)
{
    const struct store_use *use = &t->use;

    return t->connection->index != t->use_index &&
           ((use->header && !t->config.writes) ||
            ((use->stores || use->schema) && touched_since(t->all->touched, &use->tables, t->use_index)));
}

/* Afterwards T is stopped, or has a snapshot with all that it has done. */
static int need_snapshot(struct open_transaction *t, struct error *e)
{
    if (t->connection != NULL) {
        return 0;
    }
    if (take_snapshot(t, e) || private_connection_begin(t->connection, e)) {
        return (int)e->code;
    }
    if (t->numbers == 0) {
        t->work.index = t->connection->index;
    } else if (t->connection->base > t->work.index) {
        open_transaction_stop(t, STREAM_CHANGED);
    }
    t->use_is_old = t->use_is_old || has_use_changed(t);
    t->use_index = t->use_is_old ? t->use_index : t->connection->index;
    t->result.max = t->all->config->result_max;
    return run_recorded(t, e);
}

static int record(struct open_transaction *t, const struct step *step, struct command_record how,
                  bool uses_stores, const struct stream_result *result, struct error *e)
{
    const struct outcome *outcome = &result->outcome;
    uint64_t effect = 0;
    size_t bytes = t->statements.len + t->records.len + cursor_left(&step->bytes) + COMMAND_RECORD_BYTES;

    if (bytes > t->config.bytes_max || t->count == COMMAND_STATEMENTS_ENTRY_MAX) {
        open_transaction_stop(t, STREAM_TOO_LARGE);
        return 0;
    }
    how.stream.flags |= uses_stores ? STREAM_USES_STORES : 0;
    if (private_connection_effect(t->connection, how.stream.flags, &result->status, &effect, e)) {
        return (int)e->code;
    }
    buf_put_bytes(&t->statements, step->bytes.p, cursor_left(&step->bytes));
    command_put_record(&t->records, &how);
    t->count++;
    t->writes_use_stores = t->writes_use_stores || uses_stores;
    t->work.effect += effect;
    t->work.instructions += budget_spent(&t->connection->budget);
    t->work.elapsed_ns += outcome->elapsed_ns;
    t->work.rows_affected += outcome->rows_affected;
    t->work.memory = private_connection_memory(t->connection);
    return buf_check(&t->statements, "the transaction", e) ? (int)e->code
                                                           : buf_check(&t->records, "the transaction", e);
}

/* Whether it has failed only because it was run as a read. */
static bool needs_to_write(const struct outcome *outcome)
{
    return outcome->end == OUTCOME_FAILED &&
           (outcome->code == SQLITE_READONLY || outcome->code == SQLITE_AUTH);
}

static int run_statement(struct open_transaction *t, const struct step *step, struct error *e)
{
    const struct command_record how = {
        .number = t->numbers++,
        .time_ms = t->time_ms + (store_now_ns(t->all->config) - t->began_ns) / 1000000,
        .stream = stream_run_settings(t->run, step),
    };
    bool may_write =
        t->config.writes && stream_run_may_write(t->run) && (step->options & STEP_DESCRIBES) == 0;
    bool writes = may_write && step->kind == STEP_WRITE;
    struct stream_result result = {.outcome.end = OUTCOME_SKIPPED};
    size_t room = stream_run_room(t->run);
    struct store_use use;

    if (private_connection_find_use(t->connection, step->statement.sql, may_write && step->kind != STEP_READ,
                                    &use, e)) {
        return (int)e->code;
    }
    if (t->use_is_old && (use.stores || use.schema || use.header)) {
        open_transaction_stop(t, STREAM_CHANGED);
        return 0;
    }
    store_use_add(&t->use, &use);
    t->result.max = room > RESULT_LEAST ? room : RESULT_LEAST;
    if (!writes && run_once(t, COMMAND_SQL_QUERY, step->bytes, &how, 0, &result, e)) {
        return (int)e->code;
    }
    writes = writes || (may_write && step->kind == STEP_OTHER && needs_to_write(&result.outcome));
    if (writes && run_once(t, COMMAND_SQL_REQUEST, step->bytes, &how, instructions_left(t), &result, e)) {
        return (int)e->code;
    }
    if (writes && budget_exceeded(&t->connection->budget)) {
        open_transaction_stop(t, STREAM_TOO_MANY_INSTRUCTIONS);
    }
    bool lost = transaction_lost(&t->connection->transaction);
    if (writes && !lost && result.outcome.end == OUTCOME_DONE &&
        record(t, step, how, use.stores, &result, e)) {
        return (int)e->code;
    }
    if (is_stopped(t)) {
        return 0;
    }
    if (lost && (result.outcome.code & OUTCOME_PRIMARY) == SQLITE_CONSTRAINT) {
        stream_run_end_transaction(t->run); /* OR ROLLBACK, RAISE(ROLLBACK): the client's own SQL says so */
    } else if (lost) {
        stream_fail(&t->run->stream, STREAM_LOST);
    }
    stream_run_take(t->run, &result);
    return 0;
}

/* ---- savepoints and the end ---- */

static int add_savepoint(struct open_transaction *t, const struct step *step, struct error *e)
{
    if (t->savepoints == SAVEPOINTS_MAX) {
        stream_run_fail(t->run, SQLITE_TOOBIG,
                        "a transaction has at most %d savepoints at once: RELEASE some", SAVEPOINTS_MAX);
        return 0;
    }
    if (!array_grow(&t->savepoint, t->savepoints, &t->savepoint_cap, sizeof *t->savepoint)) {
        return error_set(e, Q_NOMEM, "out of memory for a savepoint");
    }
    if (t->connection != NULL && transaction_save(&t->connection->transaction, e)) {
        return (int)e->code;
    }
    t->savepoint[t->savepoints++] = (struct savepoint){step_savepoint_of(step->statement.sql).hash,
                                                       {t->count, t->statements.len, t->work}};
    stream_run_succeed(t->run);
    return 0;
}

/* How many savepoints there are up to the last one that STEP names; 0: it names none. */
static size_t find_savepoint(const struct open_transaction *t, const struct step *step)
{
    uint64_t name = step_savepoint_of(step->statement.sql).hash;
    size_t depth = t->savepoints;

    while (depth > 0 && t->savepoint[depth - 1].name != name) {
        depth--;
    }
    return depth;
}

static int open_transaction_release(struct open_transaction *t, size_t left, struct error *e)
{
    for (; t->savepoints > left; t->savepoints--) {
        if (t->connection != NULL && transaction_release(&t->connection->transaction, e)) {
            return (int)e->code;
        }
    }
    return 0;
}

/* The savepoint itself stays. */
static int roll_back_to(struct open_transaction *t, size_t depth, struct error *e)
{
    const struct mark *mark = &t->savepoint[depth - 1].mark;
    uint64_t index = t->work.index;

    t->count = mark->count;
    t->statements.len = mark->bytes;
    t->records.len = (size_t)mark->count * COMMAND_RECORD_BYTES;
    t->work = mark->work;
    t->work.index = index;
    return open_transaction_release(t, depth, e) ||
                   (t->connection != NULL && (transaction_undo(&t->connection->transaction, e) ||
                                              transaction_save(&t->connection->transaction, e)))
               ? (int)e->code
               : 0;
}

/* A deferred foreign key fails the COMMIT, and the transaction stays open. */
static int commit(struct open_transaction *t, enum open_transaction_end *ret_end, struct error *e)
{
    if (t->count == 0) {
        stream_run_end_transaction(t->run);
        stream_run_succeed(t->run);
        *ret_end = OPEN_IS_DONE;
        return 0;
    }
    int rc = need_snapshot(t, e);
    if (rc != 0 || is_stopped(t)) {
        return rc;
    }
    if (!rules_have(t->connection->rules, ABILITY_CHECKED_COMMIT) && t->writes_use_stores &&
        touched_since(t->all->touched, &t->use.tables, t->use_index)) {
        open_transaction_stop(t, STREAM_CHANGED); /* its entry would not notice */
    } else if (private_connection_has_violations(t->connection)) {
        stream_run_fail(t->run, SQLITE_CONSTRAINT_FOREIGNKEY, FOREIGN_KEYS_FAILED);
    } else {
        *ret_end = OPEN_COMMITS;
    }
    return 0;
}

static int end_savepoint(struct open_transaction *t, const struct step *step,
                         enum open_transaction_end *ret_end, struct error *e)
{
    size_t depth = find_savepoint(t, step);

    if (depth == 0) {
        stream_run_lack_savepoint(t->run, step);
        return 0;
    }
    if (step->kind == STEP_RELEASE && depth == 1 && t->config.by_savepoint) {
        return commit(t, ret_end, e);
    }
    int rc =
        step->kind == STEP_RELEASE ? open_transaction_release(t, depth - 1, e) : roll_back_to(t, depth, e);
    if (rc == 0) {
        stream_run_succeed(t->run);
    }
    return rc;
}

/* It ends the step unless the transaction is stopped, or commits. Errors: this node's. */
static int run_step(struct open_transaction *t, const struct step *step, enum open_transaction_end *ret_end,
                    struct error *e)
{
    switch (step->kind) {
    case STEP_COMMIT: return commit(t, ret_end, e);
    case STEP_ROLLBACK:
        stream_run_end_transaction(t->run);
        stream_run_succeed(t->run);
        return 0;
    case STEP_SAVEPOINT: return add_savepoint(t, step, e);
    case STEP_RELEASE:
    case STEP_ROLLBACK_TO: return end_savepoint(t, step, ret_end, e);
    default: return need_snapshot(t, e) != 0 ? (int)e->code : is_stopped(t) ? 0 : run_statement(t, step, e);
    }
}

static enum open_transaction_end run_steps(struct open_transaction *t, uint64_t disk_bytes)
{
    enum open_transaction_end end = OPEN_GOES_ON;
    struct stream_run *run = t->run;
    struct step step;
    struct error e;

    while (end == OPEN_GOES_ON && run->stream.phase == STREAM_OPEN && !is_stopped(t) &&
           stream_run_next(run, &step)) {
        uint64_t written;

        write_quota_begin(disk_bytes, is_stopped, t);
        int rc = run_step(t, &step, &end, &e);
        if (write_quota_end(&written)) {
            open_transaction_stop(t, STREAM_NO_ROOM);
        }
        if (rc != 0) {
            disconnect(t, false);
        }
        if (rc != 0 && !is_stopped(t)) {
            stream_fail(&run->stream, STREAM_LOST);
            stream_run_refuse(run, &e);
        }
    }
    if (is_stopped(t) && run->stream.phase == STREAM_OPEN) {
        stream_fail(&run->stream, (enum stream_failure)atomic_load(&t->stopped));
        return OPEN_ENDED;
    }
    return end == OPEN_GOES_ON && run->stream.phase != STREAM_OPEN ? OPEN_ENDED : end;
}

enum open_transaction_end open_transaction_run(struct open_transaction *t, struct stream_run *run,
                                               uint64_t time_ms, uint64_t disk_bytes)
{
    t->run = run;
    t->time_ms = time_ms;
    t->began_ns = store_now_ns(t->all->config);
    enter(t);
    enum open_transaction_end end = run_steps(t, disk_bytes);
    open_transaction_leave(t, end == OPEN_GOES_ON);
    buf_close(&t->result);
    return end;
}
