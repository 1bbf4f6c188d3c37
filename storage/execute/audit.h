/* audit: while the audit is on, records each write of a client and each membership change as a row of
 * quorate_audit, with its sender, content and result.
 *
 * stores/audit.sql defines the tables, and the procedures that read and configure them. A COMMAND_SENT with
 * an empty sender comes from the leader itself. It gets a row only if it ends a run of a retention rule that
 * has changed rows (rule.ran in stores/job.sql). */
#ifndef QUORATE_STORAGE_EXECUTE_AUDIT_H
#define QUORATE_STORAGE_EXECUTE_AUDIT_H

#include "storage/execute/sql.h"

enum { AUDIT_STATEMENT_MAX = 1000, AUDIT_RESULT_MAX = 300 }; /* bytes; longer texts are truncated */

/* Belongs to the writer. The caller owns the memory and sets W; the other fields are private. */
struct audit {
    struct sql *w;
    uint64_t version; /* of the settings that were read */
    int64_t keep_ms;  /* 0: the audit is off */
    sqlite3_stmt *write;
};

/* A zeroed struct may be closed. */
void audit_close(struct audit *a);
/* Reads the settings if they have changed. Errors: failures of this node. */
[[nodiscard]] int audit_refresh(struct audit *a, struct error *e);
/* True if the audit was on at the last audit_refresh(). */
bool audit_is_on(const struct audit *a);
/* Records COMMAND, of N bytes, and its RESULT. Writes nothing for a read. Errors: failures of this node. */
[[nodiscard]] int audit_write(struct audit *a, const void *command, size_t n, const struct cursor *result,
                              struct error *e);
/* Replaces the quoted part of the error in RESULT with a question mark. Errors quote values, which may
 * contain further quotes. */
void audit_hide_quoted(struct buf *result);

#endif
