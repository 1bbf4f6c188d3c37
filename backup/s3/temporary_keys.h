/* temporary_keys: gets the keys of a role or of credential_process, and caches them for the whole process,
 * because each step of a backup opens the object store again.
 *
 * The source is asked again when half of the keys' remaining time has passed, at the latest after 15 minutes.
 * While it fails, the previous keys are used until they expire. No error shows a key or the command.
 *
 * Threads: any thread; blocks while it asks the source. */
#ifndef QUORATE_BACKUP_S3_TEMPORARY_KEYS_H
#define QUORATE_BACKUP_S3_TEMPORARY_KEYS_H

#include <time.h>

#include "backup/s3/credentials.h"

/* Sets the keys of C if it has a role or a process. REGION is that of the bucket. Errors: Q_IO. */
int temporary_keys_fill(struct credentials *c, const char *region, time_t now, struct error *e);

#endif
