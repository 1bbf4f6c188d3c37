/* blob_api: /v1/blobs: files beside the rows (storage/stores/blob.sql), of up to BLOB_BYTES_MAX each.
 *
 *     PUT: pieces -> blob.put, which makes the name point to them -> answer
 *     GET: blob.get -> answer (pieces)
 *
 * A body is cut into pieces while it arrives, of which a few are on their way into the log at once, so that
 * any size takes the same memory. Each piece is a write of its own; nobody sees them before the blob's name
 * points to them. What fails for a while is sent again until there was no progress for the time of the
 * request. A content never changes; one that was replaced or deleted stays for an hour. */
#ifndef QUORATE_HTTP_DATA_BLOB_API_H
#define QUORATE_HTTP_DATA_BLOB_API_H

#include "http/api/api.h"
#include "stores/blob_calls.h"

enum {
    BLOB_UPLOAD_WINDOW = 2, /* pieces on their way */
    BLOB_UPLOAD_AGAIN_MS = 100,
    BLOB_UPLOADS_MAX = 64, /* of a node, each with up to a MiB in memory */
};

/* The way of R's body, a blob, into the database; NULL: it is refused. */
struct http_sink *blob_api_sink(struct api *api, struct http_request *r, struct error *e);

#endif
