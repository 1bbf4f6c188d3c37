/* rule_metrics: exposes the result of rule.list (storage/stores/job.sql) as metrics with the label "rule".
 * Series are added and removed with the rules.
 *
 * Threads: loop only. */
#ifndef QUORATE_STORES_RULE_METRICS_H
#define QUORATE_STORES_RULE_METRICS_H

#include "base/json.h"
#include "base/metrics.h"
#include "storage/command/result.h"

enum { RULE_METRICS_RULES_MAX = 1000 }; /* further rules have no series */

/* The caller owns the memory, and initializes it with zeros. */
struct rule_metrics {
    struct metrics *metrics; /* kept; NULL: there are no series */

    /* Private. */
    struct rule_series *rule;
    size_t count, cap;
};

/* Replaces all series with those of the rows of ITEM, which are at ROWS. If memory runs out, some are
 * missing. */
void rule_metrics_set(struct rule_metrics *m, const struct result_sql *item, struct cursor rows);
/* Adds the array "rules", with the name and the state of each rule whose state is not ok. */
void rule_metrics_put_status(const struct rule_metrics *m, struct json *j);
/* Unregisters and frees all series. */
void rule_metrics_clear(struct rule_metrics *m);
/* Frees all series without touching the registry, which may already be freed. The registry must not be
 * rendered again. */
void rule_metrics_close(struct rule_metrics *m);

#endif
