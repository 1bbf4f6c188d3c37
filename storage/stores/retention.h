/* retention: the SQL of rules for how long rows stay that stores/job.sql cannot hold: the trial of a rule
 * that is added, so that a mistake refuses the rule and not its first call. */
#ifndef QUORATE_STORAGE_STORES_RETENTION_H
#define QUORATE_STORAGE_STORES_RETENTION_H

#include "base/buf.h"

#define RETENTION_PREFIX "rule:" /* of the procedures and the job of a rule */
#define RETENTION_RAN    "CALL rule.ran("

/* Whether NAME is that of a procedure that rule.add has made. */
bool retention_has_procedure(const char *name, size_t n);

/* Statements that apply the rule to the first rows of its table, and that the caller takes back. They fail
 * for a column that is not there, for a constraint, and from COMMAND_VERSION_2 on for times of another unit.
 * PARAMETERS: those of a call of rule.add that has succeeded, in their order. To be freed with
 * sqlite3_free(); NULL: no memory. */
char *retention_trial(struct cursor parameters, uint8_t command_version);

#endif
