/* audit: while it is on, each write of a client and each change of the members has a row in quorate_audit:
 * its sender, its content and its result.
 *
 * The tables and the procedures that read and set them are those of stores/audit.sql. A command that has a
 * sender (COMMAND_SENT), and an empty one, is an act of the leader itself. It has a row only if it ends a run
 * of a rule that has changed rows (rule.ran in stores/job.sql). */
#ifndef QUORATE_STORAGE_EXECUTE_AUDIT_H
#define QUORATE_STORAGE_EXECUTE_AUDIT_H

#include "storage/execute/sql.h"

enum { AUDIT_STATEMENT_MAX = 1000, AUDIT_RESULT_MAX = 300 }; /* bytes; longer texts are cut */

/* The writer's. Memory of the caller, which sets W; the others are private. */
struct audit {
    struct sql *w;
    uint64_t version; /* of the settings that were read */
    int64_t keep_ms;  /* 0: it is off */
    sqlite3_stmt *write;
};

/* A zeroed struct may be closed. */
void audit_close(struct audit *a);
/* Reads the settings if they have changed. Errors: this node's. */
int audit_refresh(struct audit *a, struct error *e);
/* As the settings were when they were read last. */
bool audit_is_on(const struct audit *a);
/* COMMAND, N bytes, was answered with RESULT. Nothing is written for what only reads. Errors: this node's. */
int audit_write(struct audit *a, const void *command, size_t n, const struct cursor *result, struct error *e);

#endif
