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
#include "base/buf.h"

/* Printable ASCII without blanks. */
struct temporary_keys {
    char id[CREDENTIALS_KEY_MAX], secret[CREDENTIALS_KEY_MAX], token[CREDENTIALS_TOKEN_MAX];
    time_t expires;
};

/* Parses TEXT, the answer of a role or a process. STS answers in XML, the others in JSON. The caller wipes
 * RET_KEYS, also after a failure. Errors: Q_IO. */
[[nodiscard]] int temporary_keys_parse(const struct buf *text, bool is_role, bool is_xml,
                                       struct temporary_keys *ret_keys, struct error *e);
/* Sets the keys of C if it has a role or a process. REGION is that of the bucket. Errors: Q_IO. */
[[nodiscard]] int temporary_keys_fill(struct credentials *c, const char *region, time_t now, struct error *e);

#endif
