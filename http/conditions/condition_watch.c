#include "http/conditions/condition_watch.h"

#include <stdio.h>
#include <string.h>

#include "http/conditions/node_conditions.h"
#include "stores/json_tree.h"

void condition_watch_init(struct condition_watch *w, struct metrics *metrics)
{
    for (enum condition c = 0; c < CONDITIONS_OF_NODE; c++) {
        snprintf(w->labels[c], sizeof w->labels[c], "name=\"%s\",severity=\"%s\"", condition_table[c].name,
                 condition_table[c].severity);
        w->since_ms[c] = 0;
        w->gauge[c] = (struct metric){METRIC_GAUGE, "quorate_condition", w->labels[c],
                                      .help = "1 while this node has the named condition."};
    }
    metrics_register(metrics, w->gauge, CONDITIONS_OF_NODE);
}

static void follow(struct condition_watch *w, enum condition c, const json_t *list, uint64_t now_ms)
{
    uint64_t since_ms = w->since_ms[c] != 0 ? w->since_ms[c] : now_ms;
    bool holds = false;
    json_t *found;
    size_t i;

    json_array_foreach(list, i, found)
    {
        if (strcmp(json_tree_text(found, "name"), condition_table[c].name) == 0) {
            holds = true;
            condition_set_since(found, since_ms);
        }
    }
    w->since_ms[c] = holds ? since_ms : 0;
    metric_set(&w->gauge[c], holds);
}

json_t *condition_watch_look(struct condition_watch *w, const struct buf *status)
{
    json_t *own = status->failed == Q_OK ? json_tree_parse(status->data, status->len, 0, NULL) : NULL;
    json_t *list = own != NULL ? json_array() : NULL;

    if (list != NULL) {
        node_conditions_find(own, list);
        for (enum condition c = 0; c < CONDITIONS_OF_NODE; c++) {
            follow(w, c, list, json_tree_number(own, "time_ms"));
        }
    }
    json_decref(own);
    return list;
}
