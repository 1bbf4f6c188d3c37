/* blob_api: serves /v1/blobs. Blobs are named files that the cluster stores in its database
 * (storage/stores/blob.sql), of up to BLOB_BYTES_MAX each.
 *
 *     PUT: pieces -> blob.put, which makes the name point to them -> answer
 *     GET: blob.get -> answer (pieces)
 *
 * A body is split into pieces while it arrives. Only a few pieces are being written to the log at a time, so
 * memory use does not depend on the size. Each piece is a separate write, and is invisible until the blob's
 * name points to it. After a temporary error a piece is sent again, until the request's timeout passes
 * without progress. Stored pieces never change; those of a replaced or deleted blob are kept for an hour. */
#ifndef QUORATE_HTTP_DATA_BLOB_API_H
#define QUORATE_HTTP_DATA_BLOB_API_H

#include "http/api/api.h"
#include "stores/blob_calls.h"

enum {
    BLOB_UPLOAD_WINDOW = 2, /* most pieces of one upload that are being written at the same time */
    BLOB_UPLOAD_AGAIN_MS = 100,
    BLOB_UPLOADS_MAX = 64, /* most concurrent uploads on a node; each needs up to 1 MiB of memory */
};

/* Returns the sink that writes R's body, a blob, to the database. Returns NULL on error: Q_INVALID,
 * Q_TOO_BIG, or Q_BUSY if there are too many uploads or no memory. */
struct http_sink *blob_api_sink(struct api *api, struct http_request *r, struct error *e);

#endif
