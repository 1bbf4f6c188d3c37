/* transfer: uploads a file of any size to a node, or downloads one, over HTTP, and reports the progress.
 *
 * If a node is unreachable, answers 503, dies or stops responding (silence.h), the transfer moves to the next
 * endpoint, even midway (clients/retry/retry.h). But an upload that was sent completely may have taken
 * effect, so it is retried only if the caller has set the field REPEATS. */
#ifndef QUORATE_CLIENTS_C_TRANSFER_H
#define QUORATE_CLIENTS_C_TRANSFER_H

#include <stdint.h>
#include <stdio.h>

#include "base/buf.h"
#include "base/reporter.h"
#include "clients/c/endpoints.h"

enum { TRANSFER_HEADERS_MAX = 4, TRANSFER_TAIL_BYTES = 256 };

struct transfer_config {
    const struct endpoints *endpoints;
    const char *target;        /* the path and query of the request's URL */
    const char *file;          /* the name of the file in error messages */
    struct reporter *reporter; /* optional */
    /* The connect timeout per endpoint. It also limits how long a node may be unresponsive if no other node
     * can take over. */
    uint64_t connect_ms;
    /* An optional buffer of TRANSFER_TAIL_BYTES. The last bytes of a download are stored at its end. */
    char *tail;
    /* The remaining fields apply only to uploads with transfer_send(). */
    const char *method;                        /* the HTTP method; NULL means POST */
    const char *headers[TRANSFER_HEADERS_MAX]; /* extra HTTP headers, each "Name: value"; NULL ends them */
    bool repeats; /* true if the upload may be retried even after it was sent completely */
};

/* Downloads the URL path config->target to TO. If a node breaks off, the next node starts anew if TRUNCATES
 * is true. Otherwise it continues, provided that its body begins with the same bytes. Errors: Q_NO_LEADER if
 * no node is reachable; Q_IO if a node refuses; Q_CORRUPT if the body ends early; Q_NO_SPACE or Q_IO if
 * writing fails. */
[[nodiscard]] int transfer_receive(const struct transfer_config *config, FILE *to, bool truncates,
                                   uint64_t *ret_bytes, struct error *e);
/* Uploads the first BYTES bytes of FROM, which may be a pipe; UINT64_MAX means all that is still unread.
 * After status 200, RET_ANSWER gets the body. Errors: as transfer_receive(); Q_UNKNOWN if the connection
 * broke after the last byte. */
[[nodiscard]] int transfer_send(const struct transfer_config *config, FILE *from, uint64_t bytes,
                                struct buf *ret_answer, struct error *e);

#endif
