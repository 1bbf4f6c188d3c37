#include "http/server/statuses.h"

#include <stddef.h>

static const struct http_status statuses[] = {
    {200, "OK",
     "success, but under `/db/` check for `error`. It appears in the result of a failed statement, or beside "
     "`results` if the whole request failed or its [outcome is "
     "unknown](../use/http.md#timeouts-and-unknown-outcomes)"},
    {201, "Created", NULL},
    {202, "Accepted",
     "a membership change (`{\"index\":N,\"done\":false}`) or a vacuum without `wait` was accepted, and is "
     "in progress"},
    {204, "No Content", "there was nothing to do"},
    {206, "Partial Content", "the part of a blob that `Range` names"},
    {301, "Moved Permanently", "another node is the leader: `Location` has its URL"},
    {302, "Found", "`Location` has the right path"},
    {304, "Not Modified", "the result still has the `ETag` given in `If-None-Match`"},
    {400, "Bad Request", "the request is invalid"},
    {401, "Unauthorized", "the login failed, or the account lacks a permission"},
    {403, "Forbidden",
     "`http-allow-origin` does not allow this web page, or the page's account lacks a permission"},
    {404, "Not Found", "there is no such path, key, member, table, procedure or audit"},
    {405, "Method Not Allowed", "the path does not support this method; `Allow` lists its methods"},
    {408, "Request Timeout",
     "the request did not arrive in time, a queued write took too long, or there are too many connections"},
    {409, "Conflict", "the request conflicts with the current state, or is unsafe at present"},
    {410, "Gone", "the requested data, such as old changes, was deleted"},
    {412, "Precondition Failed", "`If-Match` or `If-None-Match` does not hold"},
    {413, "Payload Too Large", "the body is larger than `request-max`"},
    {414, "URI Too Long", "the URL is too long"},
    {415, "Unsupported Media Type", "a patch is not `application/merge-patch+json`"},
    {416, "Range Not Satisfiable", "`Range` begins after the end of the blob"},
    {417, "Expectation Failed", "`Expect` is not `100-continue`"},
    {422, "Unprocessable Content",
     "a procedure refuses its parameters, or a different request has used this idempotency key"},
    {431, "Request Header Fields Too Large", "the headers are too long"},
    {500, "Internal Server Error", "the node failed"},
    {501, "Not Implemented", "the method is unknown"},
    {503, "Service Unavailable",
     "there is no leader, the node is busy, or the request timed out. It had no effect, unless the response "
     "has `\"outcome\":\"unknown\"`"},
    {505, "HTTP Version Not Supported", "the request is not HTTP/1.0 or HTTP/1.1"},
    {507, "Insufficient Storage", "the disk is full; the request had no effect"},
};

const struct http_status *statuses_all(unsigned *ret_count)
{
    *ret_count = sizeof statuses / sizeof statuses[0];
    return statuses;
}

const char *statuses_text(int status)
{
    for (unsigned i = 0; i < sizeof statuses / sizeof statuses[0]; i++) {
        if (statuses[i].status == status) {
            return statuses[i].text;
        }
    }
    return "Status";
}
