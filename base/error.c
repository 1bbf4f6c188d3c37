#include "base/error.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/shorten.h"

static const char *const names[REASONS_PUBLIC] = {
    [Q_OK] = "ok",
    [Q_INVALID] = "invalid",
    [Q_TOO_BIG] = "too_big",
    [Q_NOMEM] = "nomem",
    [Q_IO] = "io",
    [Q_NO_SPACE] = "no_space",
    [Q_CORRUPT] = "corrupt",
    [Q_MISMATCH] = "mismatch",
    [Q_DENIED] = "denied",
    [Q_NOT_FOUND] = "not_found",
    [Q_CONFLICT] = "conflict",
    [Q_NO_LEADER] = "no_leader",
    [Q_NOT_LEADER] = "not_leader",
    [Q_BUSY] = "busy",
    [Q_TIMEOUT] = "timeout",
    [Q_UNKNOWN] = "unknown",
    [Q_CLOSED] = "closed",
    [Q_SQL] = "sql",
    [REASON_CONDITION_FAILED] = "condition_failed",
    [REASON_GONE] = "gone",
    [REASON_KEY_REUSED] = "key_reused",
    [REASON_ALREADY_DONE] = "already_done",
    [REASON_STALE_READ] = "stale_read",
    [REASON_OLD_MEMBER] = "old_member",
    [REASON_ROLLED_BACK] = "rolled_back",
    [REASON_SYNTAX] = "syntax",
    [REASON_NO_SUCH_TABLE] = "no_such_table",
    [REASON_NO_SUCH_COLUMN] = "no_such_column",
    [REASON_NO_SUCH_OBJECT] = "no_such_object",
    [REASON_EXISTS] = "exists",
    [REASON_MISSING_PARAMETER] = "missing_parameter",
    [REASON_UNIQUE] = "unique",
    [REASON_NOT_NULL] = "not_null",
    [REASON_CHECK] = "check",
    [REASON_FOREIGN_KEY] = "foreign_key",
    [REASON_WRONG_TYPE] = "wrong_type",
    [REASON_CONSTRAINT] = "constraint",
    [REASON_DEPOSED] = "deposed",
};

static bool is_public(int reason)
{
    return reason >= 0 && reason < REASONS_PUBLIC && names[reason] != NULL;
}

const char *error_name(int reason)
{
    return is_public(reason) ? names[reason] : "unheard_of";
}

int error_from_name(const char *name)
{
    for (int reason = 0; reason < REASONS_PUBLIC; reason++) {
        if (is_public(reason) && strcmp(names[reason], name) == 0) {
            return reason;
        }
    }
    return 0;
}

int error_of_status(int status)
{
    switch (status) {
    case 401:
    case 403: return Q_DENIED;
    case 404: return Q_NOT_FOUND;
    case 408: return Q_TIMEOUT;
    case 409: return Q_CONFLICT;
    case 410: return REASON_GONE;
    case 412: return REASON_CONDITION_FAILED;
    case 413:
    case 414:
    case 431: return Q_TOO_BIG;
    case 429:
    case 503: return Q_BUSY;
    case 501:
    case 505: return Q_INVALID;
    case 507: return Q_NO_SPACE;
    default: return status < 500 ? Q_INVALID : Q_IO;
    }
}

/* Maps an internal reason to the more general public one, if there is one. */
static int generalize(int reason)
{
    return reason == REASON_WRONG_ROWID ? REASON_WRONG_TYPE : reason;
}

int error_reason(const struct error *e)
{
    int reason = generalize(e->reason);

    if (reason == 0 || !is_public(reason) || e->code == Q_UNKNOWN || e->code == Q_OK) {
        return (int)e->code;
    }
    return reason;
}

uint64_t error_number(const struct error *e)
{
    return error_reason(e) == e->reason ? e->number : 0;
}

int error_set(struct error *e, enum error_code code, const char *format, ...)
{
    if (e != NULL) {
        va_list args;
        va_start(args, format);
        e->code = code;
        shorten_vprintf(e->text, sizeof e->text, format, args);
        va_end(args);
        error_because(e, 0, 0);
    }
    return (int)code;
}

void error_because(struct error *e, int reason, uint64_t number)
{
    if (e != NULL) {
        e->reason = reason;
        e->number = number;
    }
}

int error_copy(struct error *e, const struct error *from)
{
    if (e != NULL) {
        *e = *from;
    }
    return (int)from->code;
}

int error_wrap(struct error *e, const char *format, ...)
{
    char text[ERROR_TEXT_MAX];
    va_list args;

    if (e == NULL) {
        return Q_INVALID;
    }
    va_start(args, format);
    shorten_vprintf(text, sizeof text, format, args);
    va_end(args);
    shorten_append(text, sizeof text, ": %s", e->text);
    memcpy(e->text, text, sizeof text);
    return (int)e->code;
}

int error_append(struct error *e, const char *format, ...)
{
    va_list args;

    if (e == NULL) {
        return Q_INVALID;
    }
    va_start(args, format);
    shorten_vappend(e->text, sizeof e->text, format, args);
    va_end(args);
    return (int)e->code;
}

int error_errno(struct error *e, int errno_value, const char *format, ...)
{
    enum error_code code = Q_IO;
    char text[ERROR_TEXT_MAX];
    va_list args;

    switch (errno_value) {
    case ENOSPC:
    case EDQUOT: code = Q_NO_SPACE; break;
    case ENOMEM: code = Q_NOMEM; break;
    case ENOENT: code = Q_NOT_FOUND; break;
    }
    va_start(args, format);
    shorten_vprintf(text, sizeof text, format, args);
    va_end(args);
    error_set(e, code, "%s: %s", text, strerror(errno_value));
    error_because(e, REASON_ERRNO, (uint64_t)errno_value);
    return (int)code;
}
