#include "stores/rule_metrics.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "storage/command/metric_label.h"
#include "storage/stores/procedures.h"
#include "stores/call_sql.h"

/* COLUMN is that of rule.list. A series whose value is NULL is left out. */
static const struct {
    const char *column;
    enum metric_kind kind;
    const char *name, *help;
} table[] = {
    {"state", METRIC_GAUGE, "quorate_rule_state",
     "1, with the state of a rule: ok, unconfirmed, failed or overdue."},
    {"ran_at", METRIC_GAUGE_MILLI, "quorate_rule_last_run_timestamp_seconds",
     "Unix time at which the last run of a rule ended."},
    {"duration_ms", METRIC_GAUGE_MILLI, "quorate_rule_last_run_duration_seconds",
     "Duration of the last run of a rule."},
    {"deleted", METRIC_GAUGE, "quorate_rule_last_run_deleted_rows",
     "Rows that the last run of a rule deleted."},
    {"hidden", METRIC_GAUGE, "quorate_rule_last_run_hidden_rows", "Rows that the last run of a rule hid."},
    {"runs", METRIC_COUNTER, "quorate_rule_runs_total", "Runs of a rule, under all leaders."},
    {"total_deleted", METRIC_COUNTER, "quorate_rule_deleted_rows_total",
     "Rows that a rule deleted, under all leaders."},
    {"total_hidden", METRIC_COUNTER, "quorate_rule_hidden_rows_total",
     "Rows that a rule hid, under all leaders."},
};

enum { STATE = 0, SERIES = sizeof table / sizeof table[0] }; /* an index into the table; its length */

struct rule_series {
    struct buf labels, state_labels;
    char name[PROCEDURES_NAME_MAX + 1], state[sizeof "unconfirmed"];
    struct metric metric[SERIES]; /* without a name: left out */
};

static void take_value(struct rule_series *r, const struct cursor *column, const struct value *v)
{
    if (cursor_is(column, "name") && v->type == VALUE_TEXT) {
        snprintf(r->name, sizeof r->name, "%.*s", (int)cursor_left(&v->bytes), (const char *)v->bytes.p);
        metric_label_put(&r->labels, "rule", v->bytes);
        metric_label_put(&r->state_labels, "rule", v->bytes);
    }
    for (size_t i = 0; i < SERIES; i++) {
        if (!cursor_is(column, table[i].column) || v->type != (i == STATE ? VALUE_TEXT : VALUE_INTEGER)) {
            continue;
        }
        r->metric[i] = (struct metric){table[i].kind, table[i].name, .help = table[i].help};
        metric_set(&r->metric[i], i == STATE ? 1 : v->integer);
        if (i == STATE) {
            snprintf(r->state, sizeof r->state, "%.*s", (int)cursor_left(&v->bytes),
                     (const char *)v->bytes.p);
            metric_label_put(&r->state_labels, "state", v->bytes);
        }
    }
}

static void close_series(struct rule_series *r)
{
    buf_close(&r->labels);
    buf_close(&r->state_labels);
}

/* Returns false if out of memory. */
static bool add_row(struct rule_metrics *m, const struct result_sql *item, struct cursor *row)
{
    struct cursor column = item->column, name;

    if (!array_grow(&m->rule, m->count, &m->cap, sizeof *m->rule)) {
        return false;
    }
    struct rule_series *r = &m->rule[m->count];
    *r = (struct rule_series){.labels = {.max = SIZE_MAX}, .state_labels = {.max = SIZE_MAX}};
    for (uint32_t i = 0; i < item->columns; i++) {
        struct value v = call_sql_next_value(&column, row, &name);

        take_value(r, &name, &v);
    }
    buf_put_u8(&r->labels, 0);
    buf_put_u8(&r->state_labels, 0);
    if (r->labels.failed != Q_OK || r->state_labels.failed != Q_OK) {
        close_series(r);
        return false;
    }
    m->count++;
    return true;
}

void rule_metrics_set(struct rule_metrics *m, const struct result_sql *item, struct cursor rows)
{
    bool can_add = m->metrics != NULL;

    rule_metrics_clear(m);
    while (can_add && m->count < RULE_METRICS_RULES_MAX && result_next_row(&rows)) {
        can_add = add_row(m, item, &rows);
    }
    for (size_t i = 0; i < SERIES; i++) { /* series of one name must be adjacent */
        for (size_t k = 0; k < m->count; k++) {
            struct rule_series *r = &m->rule[k];

            if (r->metric[i].name != NULL) {
                r->metric[i].labels = (const char *)(i == STATE ? r->state_labels.data : r->labels.data);
                metrics_register(m->metrics, &r->metric[i], 1);
            }
        }
    }
}

void rule_metrics_put_status(const struct rule_metrics *m, struct json *j)
{
    js_put_array(j, "rules");
    for (size_t k = 0; k < m->count; k++) {
        if (strcmp(m->rule[k].state, "ok") != 0) {
            js_begin_object(j);
            js_put_string(j, "name", m->rule[k].name);
            js_put_string(j, "state", m->rule[k].state);
            js_end_object(j);
        }
    }
    js_end_array(j);
}

void rule_metrics_clear(struct rule_metrics *m)
{
    for (size_t k = 0; k < m->count; k++) {
        for (size_t i = 0; i < SERIES; i++) {
            if (m->rule[k].metric[i].name != NULL) {
                list_remove(&m->rule[k].metric[i].link);
            }
        }
    }
    rule_metrics_close(m);
}

void rule_metrics_close(struct rule_metrics *m)
{
    for (size_t k = 0; k < m->count; k++) {
        close_series(&m->rule[k]);
    }
    free(m->rule);
    *m = (struct rule_metrics){.metrics = m->metrics};
}
