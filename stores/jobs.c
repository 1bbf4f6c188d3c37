#include "stores/jobs.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/log_line.h"
#include "cluster/requests/request.h"
#include "storage/command/result.h"
#include "storage/command/statement_error.h"
#include "storage/sql/own_tables.h"
#include "storage/stores/procedures.h"
#include "storage/stores/retention.h"
#include "storage/stores/stores.h"
#include "stores/job_batch.h"
#include "stores/job_times.h"
#include "stores/rule_metrics.h"

enum {
    JOBS_COUNTERS = 3,
    LOOK_MS = 1000,       /* between two looks into the table, if something was written */
    IDLE_LOOK_MS = 30000, /* and if nothing was written: time alone makes a rule overdue */
    TIMEOUT_MS = 30000,
    WAITED_US = 500000, /* how long a call may have waited for the log and still count as busy */
    COMMAND_MAX = 16 * 1024 * 1024,
};

static const uint64_t NEVER_MS = UINT64_C(1) << 53;

enum counter { C_RUNS, C_ROWS, C_FAILED };

static const struct metric counter_table[JOBS_COUNTERS] = {
    [C_RUNS] = {METRIC_COUNTER, "quorate_job_calls_total", NULL,
                "Calls of procedures at intervals or times, by this node as leader."},
    [C_ROWS] = {METRIC_COUNTER, "quorate_job_rows_total", NULL, "Rows that these calls changed or deleted."},
    [C_FAILED] = {METRIC_COUNTER, "quorate_job_failures_total", NULL, "Those calls that failed."},
};

struct job {
    char name[PROCEDURES_NAME_MAX + 1];
    bool of_store;
    bool has_times;            /* it runs at times of the day, and not at its interval */
    uint64_t every_ms, due_ms; /* by env_now_ms() */
    int64_t ran_ms;            /* as the table has it; -1: nothing */
    bool unfinished;           /* the last call left some work */
    bool walks;                /* NAME.ready goes on at POSITION */
    bool knows_more;           /* it says itself whether there is more */
    int64_t position;
    uint64_t table;                     /* of a rule: a hash of the SQL of its table, as it was last seen */
    char version[JOBS_VERSION_MAX + 1]; /* of a rule: content_id() of its procedure, the same */
    uint64_t counted_ms;                /* of a rule: up to when the duration of its run is in the table */
    bool has_error;                     /* in the table */
    bool listed;                        /* in the table, as it is being read */
};

struct jobs {
    struct replica_part part;
    struct replica *replica;
    const struct replica_config *config;

    struct job job[JOBS_MAX];
    unsigned count;
    bool leads;
    uint64_t rests_until_ms, look_ms, looked_at; /* LOOKED_AT: what was applied at the last look */
    struct rule_metrics rule_metrics;            /* only while this node leads */

    bool busy;
    struct job *running;
    bool checks_time; /* the first statement of COMMAND does */
    uint64_t since_us;
    struct job_batch_call called; /* of RUNNING, while its SQL is read */
    struct replica_request request;
    struct buf command;
    struct metric counters[JOBS_COUNTERS];
};

typedef void (*answered)(struct replica_request *, const struct replica_answer *);

static struct replica_role role_of(const struct jobs *j)
{
    struct replica_role role;

    replica_role(j->replica, &role);
    return role;
}

static uint64_t now_ms(const struct jobs *j)
{
    return env_now_ms(j->config->env);
}

/* ---- questions ---- */

static void begin_command(struct jobs *j, enum command_op op, uint32_t statements)
{
    j->checks_time = false;
    buf_clear(&j->command);
    command_put_sql(&j->command, op, COMMAND_TRANSACTION, statements);
}

static struct value text_value(const char *text)
{
    return text == NULL ? (struct value){.type = VALUE_NULL}
                        : (struct value){.type = VALUE_TEXT, .bytes = cursor_of(text, strlen(text))};
}

static struct value number_value(uint64_t number)
{
    return (struct value){.type = VALUE_INTEGER, .integer = (int64_t)number};
}

static void put_statement(struct jobs *j, const char *sql, const struct value *values, uint32_t count)
{
    command_put_statement(&j->command, sql, strlen(sql), count);
    for (uint32_t i = 0; i < count; i++) {
        command_put_parameter(&j->command, "", 0, &values[i]);
    }
}

static bool is_rule(const struct job *job)
{
    return job->table != 0;
}

static bool has_figures(const struct jobs *j, const struct job *job)
{
    return is_rule(job) &&
           command_version_has(replica_next_command_version(j->replica), ABILITY_CORRECTED_STORES);
}

/* Begins the command with a call of JOB. The first call of a run fails unless the time of the job is due. */
static void begin_call(struct jobs *j, const struct job *job, uint32_t statements)
{
    static const char check[] =
        "SELECT assert(EXISTS(SELECT 1 FROM stored_jobs j JOIN stored_job_times t ON " JOB_TIMES_JOIN
        " WHERE j.name = ? AND " JOB_TIMES_DUE " <= now_ms()), 'conflict', 'the job is not due')";
    const struct value name = text_value(job->name);
    bool checks = job->has_times && !job->unfinished;

    begin_command(j, COMMAND_SQL_EXECUTE, statements + checks);
    j->checks_time = checks;
    if (checks) {
        put_statement(j, check, &name, 1);
    }
}

/* What the table is to say of the call. ERROR NULL: it succeeded. */
static void put_record(struct jobs *j, const struct job *job, const char *error, bool unfinished)
{
    const struct value values[] = {text_value(job->name), text_value(error), number_value(unfinished)};

    put_statement(j, "CALL job.ran(?, ?, ?)", values, sizeof values / sizeof values[0]);
}

/* Answers with the number of rows that the command has changed. A SELECT among writes would give no row. */
static void put_total(struct jobs *j, const struct job *job)
{
    const struct value name = text_value(job->name);

    put_statement(j, "UPDATE stored_jobs SET error = error WHERE name = ? RETURNING total_changes()", &name,
                  1);
}

/* put_record() for a rule, with its figures: behind a call of it, or alone at the end of its run. */
static void put_figures(struct jobs *j, struct job *job, const char *error, bool behind_call)
{
    uint64_t now = now_ms(j);
    const struct value values[] = {text_value(job->name + strlen(RETENTION_PREFIX)), text_value(job->version),
                                   number_value(now - job->counted_ms), text_value(error)};

    job->counted_ms = now;
    put_statement(j,
                  behind_call ? RETENTION_RAN "?, ?, changes(), ?, ?, 1)" : RETENTION_RAN "?, ?, 0, ?, ?, 0)",
                  values, sizeof values / sizeof values[0]);
}

static void jobs_submit(struct jobs *j, answered done)
{
    const struct rights all = {.bits = RIGHT_ALL};

    if (j->config->has_accounts) {
        command_set_rights(&j->command, &all);
    }
    if (command_takes_key(&j->command)) {
        command_add_sender(&j->command, "", 0); /* no sender: it is not in the audit */
    }
    j->busy = true;
    j->since_us = env_now_us(j->config->env);
    j->request = (struct replica_request){.command = j->command.data,
                                          .len = j->command.len,
                                          .level = READ_NONE,
                                          .timeout_ms = TIMEOUT_MS,
                                          .only_here = true,
                                          .done = done};
    replica_submit(j->replica, &j->request);
}

/* ---- answers ---- */

struct outcome {
    char failed[ERROR_TEXT_MAX]; /* "": it did not */
    int reason;                  /* of a statement that failed */
    bool first_failed;           /* that was the first one */
    bool is_nodes;               /* another node leads, this one stops, or is busy: no fault of the job */
    bool not_due;                /* the check of the time has failed, and nothing was done */
    uint64_t ran_us;             /* that the statements took */
    uint64_t total;              /* what put_total() has found */
    /* Of the first statement: */
    uint64_t changed;
    bool is_full;          /* it is a write of JOB_BATCH rows or more */
    bool more, tells_more; /* it has a column of this name */
    struct value value;    /* the first of its first row; VALUE_NULL: none */
    int64_t position;
    struct cursor rows, row; /* all, and the first one; borrowed from the answer, as is the next */
    struct result_sql item;
};

static bool is_named(const struct cursor *name, const char *text)
{
    return cursor_left(name) == strlen(text) && memcmp(name->p, text, strlen(text)) == 0;
}

/* The next column of ITEM, and its value in ROW. */
static struct value next_value(struct cursor *column, struct cursor *row, struct cursor *ret_name)
{
    *ret_name = cursor_blob(column);
    cursor_blob(column); /* the declared type */
    return value_get(row);
}

/* The first row. */
static void read_row(struct cursor row, const struct result_sql *item, struct outcome *o)
{
    struct cursor column = item->column, name;

    o->row = row;
    o->item = *item;
    for (uint32_t i = 0; i < item->columns; i++) {
        struct value v = next_value(&column, &row, &name);

        o->value = i == 0 ? v : o->value;
        if (is_named(&name, "more")) {
            o->tells_more = true;
            o->more = v.type == VALUE_INTEGER && v.integer != 0;
        } else if (is_named(&name, "position")) {
            o->position = v.integer;
        } else if (is_named(&name, "changed") && v.type == VALUE_INTEGER) {
            o->changed = (uint64_t)v.integer;
        }
    }
}

static void read_item(struct cursor *body, const struct result_sql *item, bool first, struct outcome *o)
{
    if (item->item == RESULT_STATEMENT_ERROR) {
        struct error e;

        statement_error(&e, item->text);
        o->reason = e.reason;
        o->first_failed = first;
        snprintf(o->failed, sizeof o->failed, "%.*s", (int)cursor_left(&item->text),
                 (const char *)item->text.p);
    } else if (item->item == RESULT_WRITE && first) {
        o->changed = item->rows_affected;
        o->is_full = o->changed >= JOB_BATCH;
    }
    o->rows = first ? *body : o->rows;
    for (bool row = true; item->item == RESULT_ROWS && result_next_row(body); row = false) {
        if (first && row) {
            read_row(*body, item, o);
        }
        for (uint32_t i = 0; i < item->columns; i++) {
            struct value v = value_get(body);

            o->total = !first && v.type == VALUE_INTEGER ? (uint64_t)v.integer : o->total;
        }
    }
}

/* Ends the question. */
static struct outcome take_answer(struct jobs *j, const struct replica_answer *answer)
{
    struct outcome o = {.value = {.type = VALUE_NULL}};
    struct cursor body = cursor_of(answer->result, answer->len);
    struct error failed = answer->error, e;
    enum result_kind kind = RESULT_ERROR;
    struct result_sql item;

    j->busy = false;
    o.is_nodes = error_lacks_leader(failed.code) || failed.code == Q_CLOSED || failed.code == Q_BUSY ||
                 (failed.code == Q_UNKNOWN && j->checks_time); /* the table will tell */
    if (failed.code == Q_OK && result_decode(&body, &kind, &failed, &e) != 0) {
        failed = e;
    }
    if (failed.code != Q_OK || kind != RESULT_SQL) {
        snprintf(o.failed, sizeof o.failed, "%s", failed.text);
        return o;
    }
    if (j->checks_time && result_next_item(&body, &item)) {
        read_item(&body, &item, false, &o);
        o.not_due = o.reason == Q_CONFLICT;
    }
    for (bool first = true; result_next_item(&body, &item); first = false) {
        o.ran_us += item.elapsed_ns / 1000;
        read_item(&body, &item, first, &o);
    }
    return o;
}

/* ---- calls ---- */

static void log_failure(const struct jobs *j, const struct job *job, const char *error)
{
    log_line(j->config->log, j->config->ctx, "job_failed procedure=%s error=\"%s\"", job->name, error);
}

/* A call that waited for a majority, or in a process that was stopped, has held up no other write. */
static void rest(struct jobs *j, const struct outcome *outcome)
{
    uint64_t took_us = env_now_us(j->config->env) - j->since_us, most_us = outcome->ran_us + WAITED_US;

    took_us = took_us < most_us ? took_us : most_us;
    j->rests_until_ms = now_ms(j) + (took_us + 999) / 1000 * JOBS_REST;
}

/* Whether the step of a rule failed for this REASON: Q_NOT_FOUND of NAME.ready, as the rule was deleted, or
 * Q_CONFLICT of rule.ran, as it is no longer the one for which the rows were found. The run begins again
 * after a look into the table. */
static bool restarts(struct jobs *j, struct job *job, const struct outcome *outcome, int reason)
{
    if (!is_rule(job) || outcome->reason != reason) {
        return false;
    }
    job->unfinished = job->walks = false;
    job->due_ms = now_ms(j) + LOOK_MS;
    return true;
}

/* Whether the job has not had its turn. One with times learns from the next look whether it is still due. */
static bool has_missed(struct jobs *j, const struct outcome *outcome)
{
    bool missed = outcome->is_nodes || outcome->not_due;

    j->looked_at = missed && j->running->has_times ? 0 : j->looked_at;
    return missed;
}

static void on_recorded(struct replica_request *request, const struct replica_answer *answer)
{
    struct jobs *j = CONTAINER_OF(request, struct jobs, request);
    struct outcome outcome = take_answer(j, answer);

    rest(j, &outcome);
    if (!has_missed(j, &outcome) && outcome.failed[0] != '\0' &&
        !restarts(j, j->running, &outcome, Q_CONFLICT)) {
        log_failure(j, j->running, outcome.failed);
    }
}

static void record(struct jobs *j, struct job *job, const char *error)
{
    job->has_error = error != NULL;
    begin_command(j, COMMAND_SQL_EXECUTE, 1);
    if (has_figures(j, job)) {
        put_figures(j, job, error, false);
    } else {
        put_record(j, job, error, false);
    }
    jobs_submit(j, on_recorded);
}

/* It was refused, and has changed nothing. */
static void jobs_fail(struct jobs *j, struct job *job, const char *why)
{
    metric_add(&j->counters[C_FAILED], 1);
    log_failure(j, job, why);
    if (!job->of_store || !job->has_error) {
        record(j, job, why);
    }
}

static void go_on_or_end(struct jobs *j, struct job *job, bool more)
{
    if (job->walks || (more && !job->knows_more)) {
        job->due_ms = now_ms(j);
        job->unfinished = true;
    } else if ((job->unfinished && !job->of_store) || job->has_error || has_figures(j, job)) {
        job->unfinished = false;
        record(j, job, NULL);
    }
}

static void on_sql_read(struct replica_request *request, const struct replica_answer *answer)
{
    struct jobs *j = CONTAINER_OF(request, struct jobs, request);
    struct outcome outcome = take_answer(j, answer);

    if (!has_missed(j, &outcome)) {
        go_on_or_end(j, j->running, outcome.row.p != NULL && job_batch_is(&j->called, outcome.rows));
    }
}

static void read_sql(struct jobs *j, const struct job *job, const struct outcome *called)
{
    const struct value name = text_value(job->name);

    j->called =
        (struct job_batch_call){.name = job->name, .changed = called->changed, .total = called->total};
    begin_command(j, COMMAND_SQL_QUERY, 1);
    put_statement(j, JOB_BATCH_SQL, &name, 1);
    jobs_submit(j, on_sql_read);
}

static void on_called(struct replica_request *request, const struct replica_answer *answer)
{
    struct jobs *j = CONTAINER_OF(request, struct jobs, request);
    struct outcome outcome = take_answer(j, answer);
    struct job *job = j->running;

    rest(j, &outcome);
    if (has_missed(j, &outcome) || (!outcome.first_failed && restarts(j, job, &outcome, Q_CONFLICT))) {
        return;
    }
    metric_add(&j->counters[C_RUNS], 1);
    metric_add(&j->counters[C_ROWS], (int64_t)outcome.changed);
    if (outcome.failed[0] != '\0') {
        job->unfinished = job->walks = false;
        jobs_fail(j, job, outcome.failed);
    } else if (outcome.is_full && !job->of_store && !job->knows_more) {
        read_sql(j, job, &outcome);
    } else {
        go_on_or_end(j, job, outcome.more || outcome.is_full);
    }
}

/* The parameters of a call: what NAME.ready has found besides the time. Returns how many. */
static uint32_t put_found(struct jobs *j, const struct outcome *found, bool counts)
{
    struct cursor column = found->item.column, row = found->row, name;
    uint32_t count = 0;

    for (uint32_t i = 0; i < found->item.columns; i++) {
        struct value v = next_value(&column, &row, &name);

        if (i > 0 && !is_named(&name, "more") && !is_named(&name, "position")) {
            count++;
            if (!counts) {
                command_put_parameter(&j->command, name.p, cursor_left(&name), &v);
            }
        }
    }
    return count;
}

static void call(struct jobs *j, struct job *job, const struct outcome *found)
{
    char sql[PROCEDURES_NAME_MAX + 20];
    int n = snprintf(sql, sizeof sql, "CALL \"%s\"", job->name);

    begin_call(j, job, job->of_store ? 1 : has_figures(j, job) ? 2 : 3);
    command_put_statement(&j->command, sql, (size_t)n, put_found(j, found, true));
    put_found(j, found, false);
    if (has_figures(j, job)) {
        put_figures(j, job, NULL, true);
    } else if (!job->of_store) {
        put_total(j, job);
        put_record(j, job, NULL, job->unfinished || job->walks);
    }
    job->has_error = job->has_error && job->of_store;
    jobs_submit(j, on_called);
}

static void on_asked(struct replica_request *request, const struct replica_answer *answer)
{
    struct jobs *j = CONTAINER_OF(request, struct jobs, request);
    struct outcome found = take_answer(j, answer);
    struct job *job = j->running;
    bool asked = found.reason != Q_NOT_FOUND;

    job->knows_more = found.tells_more;
    job->walks = found.more;
    job->position = found.position;
    if (has_missed(j, &found) || restarts(j, job, &found, Q_NOT_FOUND)) {
        return;
    }
    if (asked && found.failed[0] != '\0') {
        jobs_fail(j, job, found.failed);
    } else if (asked ? found.value.type == VALUE_INTEGER &&
                           found.value.integer <= (int64_t)env_wall_ms(j->config->env)
                     : !job->of_store) { /* else the store was never used */
        call(j, job, &found);
    } else if (job->walks) {
        job->due_ms = now_ms(j);
        rest(j, &found);
    } else if (!job->of_store && (job->unfinished || job->has_error || is_rule(job) || job->has_times)) {
        metric_add(&j->counters[C_RUNS], is_rule(job) && !job->unfinished); /* it has found nothing */
        job->unfinished = false;
        record(j, job, NULL);
    }
}

static void jobs_ask(struct jobs *j, struct job *job)
{
    const struct value position = {.type = VALUE_INTEGER, .integer = job->position};
    char sql[PROCEDURES_NAME_MAX + 20];
    int n = snprintf(sql, sizeof sql, "CALL \"%s.ready\"", job->name);

    job->due_ms = now_ms(j) + job->every_ms;
    job->counted_ms = job->walks ? job->counted_ms : now_ms(j);
    j->running = job;
    begin_command(j, COMMAND_SQL_QUERY, 1);
    command_put_statement(&j->command, sql, (size_t)n, job->walks ? 1 : 0);
    if (job->walks) {
        command_put_parameter(&j->command, "position", strlen("position"), &position);
    }
    jobs_submit(j, on_asked);
}

/* ---- the table ---- */

static struct job *jobs_find(struct jobs *j, const struct value *name, bool of_store)
{
    size_t n = cursor_left(&name->bytes);

    for (unsigned i = 0; i < j->count; i++) {
        struct job *job = &j->job[i];

        if (job->of_store == of_store && strlen(job->name) == n && memcmp(job->name, name->bytes.p, n) == 0) {
            return job;
        }
    }
    if (of_store || j->count == JOBS_MAX || n > PROCEDURES_NAME_MAX) {
        return NULL;
    }
    struct job *job = &j->job[j->count++];
    *job = (struct job){.ran_ms = -1};
    memcpy(job->name, name->bytes.p, n);
    return job;
}

/* One row: name, interval in ms or -1 for times, the last call, whether it failed, and of a rule the SQL of
 * its table and its version. */
static void take_row(struct jobs *j, struct cursor *body)
{
    struct value name = value_get(body), every = value_get(body), ran = value_get(body),
                 failed = value_get(body), sql = value_get(body), version = value_get(body);
    struct job *job = jobs_find(j, &name, every.type == VALUE_NULL);

    if (job == NULL) {
        return;
    }
    job->listed = true;
    job->has_error = failed.integer != 0;
    job->has_times = every.type == VALUE_INTEGER && every.integer < 0;
    if (job->has_times) {
        job->every_ms = NEVER_MS;
        job->due_ms = now_ms(j) + (job->unfinished || job->walks ? 0 : NEVER_MS); /* until take_time() */
        return;
    }
    int64_t ran_ms = ran.type == VALUE_INTEGER ? ran.integer : -1;
    uint64_t table = sql.type == VALUE_TEXT ? XXH3_64bits(sql.bytes.p, cursor_left(&sql.bytes)) | 1 : 0;
    bool altered = is_rule(job) && table != job->table;
    job->table = table;
    if (version.type == VALUE_TEXT && !is_named(&version.bytes, job->version)) {
        altered = altered || job->version[0] != '\0';
        job->walks = false; /* rows before its position may be old now */
        snprintf(job->version, sizeof job->version, "%.*s", (int)cursor_left(&version.bytes),
                 (const char *)version.bytes.p);
    }
    if (job->of_store || ((uint64_t)every.integer == job->every_ms && ran_ms == job->ran_ms && !altered)) {
        return;
    }
    int64_t since_ms = (int64_t)env_wall_ms(j->config->env) - ran_ms;
    job->every_ms = (uint64_t)every.integer;
    job->ran_ms = ran_ms;
    /* A clock that went back does not make it wait for longer than its interval. */
    bool is_due = ran_ms < 0 || since_ms >= every.integer || job->unfinished || job->walks || altered;
    job->due_ms = now_ms(j) + (is_due         ? 0
                               : since_ms < 0 ? job->every_ms
                                              : job->every_ms - (uint64_t)since_ms);
}

/* One row: the name of a job with times, and when it is due. */
static void take_time(struct jobs *j, struct cursor *body)
{
    struct value name = value_get(body), due = value_get(body);
    struct job *job = jobs_find(j, &name, false);
    int64_t wall_ms = (int64_t)env_wall_ms(j->config->env);

    if (job != NULL && job->has_times && !job->unfinished && !job->walks) {
        job->due_ms = now_ms(j) + (due.integer > wall_ms ? (uint64_t)(due.integer - wall_ms) : 0);
    }
}

static void forget_others(struct jobs *j)
{
    for (unsigned i = j->count; i-- > 0;) {
        if (!j->job[i].of_store && !j->job[i].listed) {
            j->job[i] = j->job[--j->count];
        }
    }
}

static void on_listed(struct replica_request *request, const struct replica_answer *answer)
{
    struct jobs *j = CONTAINER_OF(request, struct jobs, request);
    struct cursor body = cursor_of(answer->result, answer->len);
    enum result_kind kind = RESULT_ERROR;
    struct result_sql item;
    struct error failed, e;

    j->busy = false;
    if (answer->error.code != Q_OK || result_decode(&body, &kind, &failed, &e) != 0 || kind != RESULT_SQL) {
        return;
    }
    for (unsigned i = 0; i < j->count; i++) {
        j->job[i].listed = false;
    }
    /* A failure: there is no such table. */
    if (result_next_item(&body, &item) && item.item == RESULT_ROWS) {
        while (result_next_row(&body)) {
            take_row(j, &body);
        }
    }
    if (j->leads && result_next_item(&body, &item) && item.item == RESULT_ROWS) {
        rule_metrics_set(&j->rule_metrics, &item, body);
        result_skip_rows(&body, &item);
    } else {
        rule_metrics_clear(&j->rule_metrics);
    }
    if (j->leads && result_next_item(&body, &item) && item.item == RESULT_ROWS) {
        while (result_next_row(&body)) {
            take_time(j, &body);
        }
    }
    forget_others(j);
}

static void jobs_look(struct jobs *j)
{
    static const char sql[] =
        "SELECT j.name, iif(every = " JOB_TIMES_EVERY ", -1, ms(every)), ran_at, error IS NOT NULL,"
        " iif(r.name IS NULL, NULL, ifnull(t.sql, 'none')),"
        " (SELECT content_id(body) FROM stored_procedures p WHERE p.name = j.name AND r.name IS NOT NULL)"
        " FROM stored_jobs j LEFT JOIN stored_rules r ON j.name GLOB 'rule:*' AND r.name = substr(j.name, 6)"
        " LEFT JOIN sqlite_schema t ON t.name = r.source COLLATE NOCASE AND t.type = 'table'"
        " AND " OWN_TABLES_WITH_STORES;
    static const char times[] =
        "SELECT j.name, " JOB_TIMES_DUE " FROM stored_jobs j JOIN stored_job_times t ON " JOB_TIMES_JOIN;
    bool knows_times = command_version_has(replica_next_command_version(j->replica), ABILITY_DEPLOYMENTS);

    j->look_ms = now_ms(j) + LOOK_MS;
    j->looked_at = role_of(j).applied;
    begin_command(j, COMMAND_SQL_QUERY, 2 + knows_times);
    put_statement(j, sql, NULL, 0);
    put_statement(j, "CALL rule.list", NULL, 0);
    if (knows_times) {
        put_statement(j, times, NULL, 0); /* last, as its table may be missing */
    }
    jobs_submit(j, on_listed);
}

static bool should_look(const struct jobs *j)
{
    bool was_written = role_of(j).applied != j->looked_at;

    return now_ms(j) >= j->look_ms + (was_written ? 0 : IDLE_LOOK_MS);
}

/* ---- the leader's time ---- */

/* The one that waits for longest; NULL: none is due. */
static struct job *next_job(struct jobs *j)
{
    struct job *next = NULL;

    for (unsigned i = 0; i < j->count; i++) {
        struct job *job = &j->job[i];

        if (job->due_ms <= now_ms(j) && (next == NULL || job->due_ms < next->due_ms)) {
            next = job;
        }
    }
    return next;
}

/* Only the table counts: what this node knew from an earlier term is old. */
static void begin_to_lead(struct jobs *j)
{
    j->leads = true;
    j->look_ms = j->looked_at = 0;
    for (unsigned i = 0; i < j->count; i++) {
        j->job[i].due_ms = 0;
        j->job[i].unfinished = j->job[i].walks = j->job[i].listed = false;
    }
    forget_others(j);
}

static void on_tick(struct replica_part *part)
{
    struct jobs *j = CONTAINER_OF(part, struct jobs, part);

    if (!role_of(j).accepts_writes ||
        !command_version_has(replica_next_command_version(j->replica), ABILITY_PROCEDURES)) {
        j->leads = false;
        rule_metrics_clear(&j->rule_metrics);
        return;
    }
    if (j->busy || now_ms(j) < j->rests_until_ms) {
        return;
    }
    if (!j->leads) {
        begin_to_lead(j);
    }
    if (should_look(j)) {
        jobs_look(j);
        return;
    }
    struct job *job = next_job(j);
    if (job != NULL) {
        jobs_ask(j, job);
    }
}

static void add_those_of_stores(struct jobs *j)
{
    struct stores_procedure one;

    for (unsigned i = 0; stores_procedure(i, &one); i++) {
        if (one.every_ms > 0) {
            struct job *job = &j->job[j->count++];

            snprintf(job->name, sizeof job->name, "%.*s", (int)one.name.n, one.name.p);
            job->every_ms = one.every_ms;
            job->of_store = true;
        }
    }
}

static void register_metrics(struct replica_part *part, struct metrics *metrics)
{
    struct jobs *j = CONTAINER_OF(part, struct jobs, part);

    metrics_register(metrics, j->counters, JOBS_COUNTERS);
    j->rule_metrics.metrics = metrics;
}

static void on_free(struct replica_part *part)
{
    struct jobs *j = CONTAINER_OF(part, struct jobs, part);

    rule_metrics_close(&j->rule_metrics);
    buf_close(&j->command);
    free(j);
}

int jobs_attach(struct replica *r, struct error *e)
{
    static const struct replica_part_type type = {
        .tick = on_tick, .register_metrics = register_metrics, .free = on_free};
    struct jobs *j = calloc(1, sizeof *j);

    if (j == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the jobs");
    }
    j->part.type = &type;
    j->replica = r;
    j->config = replica_config(r);
    buf_init(&j->command, COMMAND_MAX);
    memcpy(j->counters, counter_table, sizeof counter_table);
    add_those_of_stores(j);
    replica_attach(r, &j->part);
    return 0;
}
