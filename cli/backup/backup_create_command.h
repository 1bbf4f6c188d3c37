/* backup_create_command: `quorate backup create` and `quorate backup purge`, which `quorate forget` runs,
 * too. */
#ifndef QUORATE_CLI_BACKUP_BACKUP_CREATE_COMMAND_H
#define QUORATE_CLI_BACKUP_BACKUP_CREATE_COMMAND_H

#include "cli/backup/place.h"
#include "cli/remote/backup_copy.h"

/* Adds --timeout, PLACE_OPTIONS and PLACE_PLAIN_OPTION to COPY, and backs up to DIR. Prints the result,
 * unless --json is given. Errors: those of backup_copy_run(). */
[[nodiscard]] int backup_create(const struct args *a, struct env *env, const char *dir,
                                struct backup_copy *copy, struct backup_made *ret_made, struct error *e);
/* The caller releases the result. */
json_t *backup_made_json(const struct backup_made *made);

#endif
