#include "storage/command/unknown_outcome.h"

#include <sqlite3.h>

#include "storage/command/outcome.h"

bool unknown_outcome_after(enum commit_attempt attempt, const char *prefix, struct error *e)
{
    if (e->code == Q_UNKNOWN) {
        return true;
    }
    if (attempt == COMMIT_ATTEMPT_FIRST) {
        return false;
    }
    if (attempt == COMMIT_ATTEMPT_UNCERTAIN || e->code != Q_CLOSED) {
        e->code = Q_UNKNOWN;
    }
    if (prefix != NULL) {
        error_wrap(e, "%s", prefix);
    }
    return true;
}

int unknown_outcome_check_retry(struct cursor outcomes, struct error *e)
{
    for (struct outcome o; outcome_next(&outcomes, &o);) {
        if (o.end == OUTCOME_FAILED && (o.code & OUTCOME_PRIMARY) == SQLITE_FULL) {
            return error_set(e, Q_UNKNOWN,
                             "the outcome is unknown: an earlier attempt had no response, and the retry has "
                             "failed: %.*s",
                             (int)cursor_left(&o.text), (const char *)o.text.p);
        }
    }
    return 0;
}
