#include "http/server/direct.h"

#include "http/server/request.h"

bool http_direct_collect(struct http_direct *d, const struct http_request *r)
{
    bool announces_too_much =
        r->stream != nullptr && r->stream_length != UINT64_MAX && r->stream_length > d->body.max;

    d->status = r->status;
    d->changed_nothing = r->repeatable || http_is_get(r);
    buf_put_bytes(&d->head, r->answer_head.data, r->answer_head.len);
    buf_put_bytes(&d->body, r->answer_body.data, r->answer_body.len);
    if (announces_too_much || d->body.failed == Q_TOO_BIG) {
        d->outcome = HTTP_DIRECT_TOO_BIG;
        return false;
    }
    if (d->head.failed != Q_OK || d->body.failed != Q_OK) {
        d->outcome = HTTP_DIRECT_NO_MEMORY;
        return false;
    }
    if (r->stream == nullptr || r->stream->last) {
        d->outcome = HTTP_DIRECT_COMPLETE;
    }
    return true;
}
