/* retention: the SQL for retention rules that stores/job.sql cannot hold. It tries a rule when the rule is
 * added, so that a mistake makes rule.add fail, and not the first run of the rule. */
#ifndef QUORATE_STORAGE_STORES_RETENTION_H
#define QUORATE_STORAGE_STORES_RETENTION_H

#include "base/buf.h"

#define RETENTION_PREFIX "rule:" /* of the procedures and the job of a rule */
#define RETENTION_RAN    "CALL rule.ran("

/* A rule's procedure has this parameter if the rule was added or changed with ABILITY_WHOLE_PURGE. Older
 * rules ran without foreign keys under KEYS_BY_CLIENT. */
#define RETENTION_CASCADES "cascades"
/* What to do about a rule that violates a foreign key. */
#define RETENTION_KEYS_ADVICE                                                                                \
    ": rows would lose their parent: delete the child rows first, by hand or by a rule, or declare their "   \
    "foreign key with ON DELETE or ON UPDATE CASCADE; PRAGMA cluster_foreign_keys = off ignores all keys"

/* True if NAME is a procedure that rule.add has created. */
bool retention_has_procedure(const char *name, size_t n);

/* Returns statements that apply the rule to the first rows of its table; the caller rolls them back. They
 * fail for a missing column, for a constraint, and from COMMAND_VERSION_2 on for times of another unit.
 * PARAMETERS are the arguments of a successful call of rule.add, in their order. To be freed with
 * sqlite3_free(); NULL: no memory. */
char *retention_trial(struct cursor parameters, uint8_t command_version);

#endif
