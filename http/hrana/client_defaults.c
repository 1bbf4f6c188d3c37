#include "http/hrana/client_defaults.h"

#include <string.h>

#include "storage/command/command.h"

enum { KEY_DIGITS = 32, ATTEMPT_DIGITS = 15 };

static bool is_hex(const char *text, size_t digits)
{
    return text != NULL && strspn(text, "0123456789abcdef") == digits && text[digits] == '\0';
}

/* The Python package and the shell of 0.4.0 to 0.6.0 send no `defaults`, but always these three values. */
static bool is_released_client(const struct http_request *r)
{
    const char *timeout = http_param(r, "timeout");

    return is_hex(http_header(r, "Idempotency-Key"), KEY_DIGITS) &&
           is_hex(http_header(r, "Quorate-Attempt"), ATTEMPT_DIGITS) && timeout != NULL &&
           strcmp(timeout + strspn(timeout, "0123456789"), "ms") == 0;
}

/* Up to 0.6.0, each such request had the keys off. With them on, its REPLACE would begin to cascade. */
static bool is_ambiguous(const struct http_request *r)
{
    return http_header(r, "Idempotency-Key") != NULL && http_param(r, "timeout") != NULL &&
           http_header(r, "User-Agent") == NULL;
}

int client_defaults_read(const struct http_request *r, uint16_t *ret_flags, struct error *e)
{
    const char *defaults = http_param(r, "defaults");

    if (defaults == NULL && is_released_client(r)) {
        defaults = "sqlite";
    } else if (defaults == NULL && is_ambiguous(r)) {
        return error_set(e, Q_INVALID,
                         "this client must say its default of foreign keys: add defaults=sqlite (off, as "
                         "before 0.7.0) or defaults=libsql (on) to the URL, or upgrade Quorate's client");
    } else if (defaults == NULL) {
        defaults = "libsql";
    }
    if (strcmp(defaults, "sqlite") != 0 && strcmp(defaults, "libsql") != 0) {
        return error_set(e, Q_INVALID, "defaults must be sqlite or libsql");
    }
    *ret_flags = strcmp(defaults, "libsql") == 0 ? STREAM_EXPECTS_FOREIGN_KEYS : 0;
    return 0;
}
