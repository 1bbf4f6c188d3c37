/* log_text: turns log entries into one text for each statement or other write. Reads are left out. An
 * entry does not say whether its statements succeeded. */
#ifndef QUORATE_BACKUP_RESTORE_LOG_TEXT_H
#define QUORATE_BACKUP_RESTORE_LOG_TEXT_H

#include "base/buf.h"

struct logged_write {
    /* The kind of write: "sql", "transaction" (a statement inside a transaction), "key", "load", "member" or
     * "unknown". */
    const char *kind;
    /* The description of the write, which may contain any bytes. For SQL, this is the statement followed by
     * its parameters in an SQL comment. */
    struct cursor text;
    struct cursor sender; /* the client that sent the write; empty unless the audit was on */
};

struct log_text;

/* Makes a log decoder that calls TELL for each write. TELL's argument is valid only during that call. Returns
 * NULL if out of memory. */
struct log_text *log_text_new(void (*tell)(void *ctx, const struct logged_write *write), void *ctx);
void log_text_free(struct log_text *t); /* accepts NULL */
/* Decodes P, the N bytes of commands in the next log entry. A command that spans several entries is reported
 * when the last of them is added. Errors: Q_NOMEM. */
[[nodiscard]] int log_text_add(struct log_text *t, const void *p, size_t n, struct error *e);

#endif
