/* file_status: the files of `quorate run` on this node, for /v1/files and the metrics.
 *
 * A file's name is data, as a table's name is. So the permission `status` is not enough: the account must
 * also have `query` or `call:file.list`.
 *
 * A reader thread lists the files for each request. Monitoring must work while all readers are busy or the
 * disk hangs, so a request waits at most FILE_STATUS_WAIT_MS for the list.
 *
 * Threads: loop only. */
#ifndef QUORATE_HTTP_STATUS_FILE_STATUS_H
#define QUORATE_HTTP_STATUS_FILE_STATUS_H

#include <jansson.h>

#include "http/api/api.h"

enum { FILE_STATUS_WAIT_MS = 500, FILE_STATUS_FILES_MAX = 1000 };

struct file_status {
    /* The first FILE_STATUS_FILES_MAX rows of stores/file_list.h, as objects; NULL after an error. */
    json_t *files;
    bool more;           /* true if there are further files */
    struct error failed; /* Q_DENIED, Q_TIMEOUT, Q_SQL, Q_NOMEM, or an error of the replica */
};

/* Must answer R. STATUS is borrowed during the call. */
typedef void file_status_callback(struct api *api, struct http_request *r, const struct file_status *status);

/* Lists the files for R's account, and calls RESPOND once, possibly inside this call. If the node has stopped
 * or has no memory, it refuses R instead. */
void file_status_read(struct api *api, struct http_request *r, file_status_callback *respond);
/* Appends the series quorate_file_... in the format of Prometheus. */
void file_status_render(const struct file_status *status, struct buf *out);

#endif
