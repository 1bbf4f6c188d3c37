/* transfer: a file that goes to a node, or comes from one, by HTTP, of any size, with its progress shown. It
 * does not know what is in it.
 *
 * A node that cannot be reached, has done nothing, dies or is silent (silence.h) is left for the next
 * endpoint, also in the middle. Only a request without REPEATS that has left whole is never sent again. */
#ifndef QUORATE_CLI_NET_TRANSFER_H
#define QUORATE_CLI_NET_TRANSFER_H

#include <stdint.h>
#include <stdio.h>

#include "base/buf.h"
#include "cli/net/endpoints.h"

enum { TRANSFER_HEADERS_MAX = 4 };

struct transfer_config {
    const struct endpoints *endpoints;
    const char *target;  /* path and query */
    const char *file;    /* what errors call the file */
    uint64_t connect_ms; /* to each of them; also how long a node may be silent if no other can take over */
    /* Of transfer_send(): */
    const char *method;                        /* NULL: POST */
    const char *headers[TRANSFER_HEADERS_MAX]; /* "Name: value"; NULL ends them early */
    bool repeats;                              /* sending it twice does no harm */
};

/* GET: the body goes to TO; RET_BYTES. The next node goes on where one broke off, if its body begins with the
 * same bytes. Errors: Q_NO_LEADER nobody is there; Q_IO: what the node refused;
 * Q_CORRUPT the body ended early; Q_NO_SPACE, Q_IO: TO. */
int transfer_get(const struct transfer_config *config, FILE *to, uint64_t *ret_bytes, struct error *e);
/* The same to the file PATH, which is there whole or as it was; a pipe or a device gets the bytes alone. */
int transfer_get_file(const struct transfer_config *config, const char *path, uint64_t *ret_bytes,
                      struct error *e);
/* Sends FROM, which has BYTES (UINT64_MAX: until its end, which may be a pipe's); RET_ANSWER gets the body of
 * the answer, which is 200. Q_UNKNOWN: the connection broke when all was sent. Others as above. */
int transfer_send(const struct transfer_config *config, FILE *from, uint64_t bytes, struct buf *ret_answer,
                  struct error *e);

#endif
