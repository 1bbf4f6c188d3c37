/* rule_metrics: the answer of rule.list (storage/stores/job.sql) as metrics with the label rule. The series
 * come and go with the rules.
 *
 * Threads: loop only. */
#ifndef QUORATE_STORES_RULE_METRICS_H
#define QUORATE_STORES_RULE_METRICS_H

#include "base/metrics.h"
#include "storage/command/result.h"

enum { RULE_METRICS_RULES_MAX = 1000 }; /* further rules have no series */

/* Memory of the caller; begins as zeros. */
struct rule_metrics {
    struct metrics *metrics; /* kept; NULL: there are no series */

    /* Private. */
    struct rule_series *rule;
    size_t count, cap;
};

/* Replaces all series by those of the rows of ITEM, which are at ROWS. Without memory, some are missing. */
void rule_metrics_set(struct rule_metrics *m, const struct result_sql *item, struct cursor rows);
/* Takes all series away. */
void rule_metrics_clear(struct rule_metrics *m);
/* Does not touch the registry, which may be gone, and must not be rendered again. */
void rule_metrics_close(struct rule_metrics *m);

#endif
