#include "storage/command/unknown_outcome.h"

#include <stddef.h>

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
