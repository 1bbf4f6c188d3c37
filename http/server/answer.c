#include "http/server/answer.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/utf8.h"
#include "http/server/statuses.h"

enum {
    ANSWER_FIRST_LINES = 192,
    ANSWER_HEADERS = 500, /* initial bytes for headers, enough for most answers */
    TOGETHER_MAX = 64,    /* most answers that are combined into one write to the socket */
    EVENTS_RETRY_MS = 1000,
    COMMENT_MAX = 400, /* most bytes of an error text in an event stream; fits HTTP_REQUEST_ANSWER_MIN */
};

/* Finds the header NAME in the answer. Returns the length of its line, or 0 if it is absent; RET_AT gets the
 * offset. */
static size_t find_line(const struct http_request *r, const char *name, size_t *ret_at)
{
    const char *p = (const char *)r->answer_headers.data;
    size_t n = strlen(name);
    for (size_t at = 0; at < r->answer_headers.len;) {
        const char *line = p + at;
        size_t len = (size_t)((const char *)memchr(line, '\n', r->answer_headers.len - at) - line) + 1;
        if (len > n && line[n] == ':' && strncasecmp(line, name, n) == 0) {
            *ret_at = at;
            return len;
        }
        at += len;
    }
    return 0;
}

/* Removes any earlier header NAME from the answer, and begins a new line with "NAME: ". */
static struct buf *begin_line(struct http_request *r, const char *name)
{
    struct buf *b = &CAST(struct http_request, r, HTTP_REQUEST_MAGIC)->answer_headers;
    size_t at, len = find_line(r, name, &at);

    assert(utf8_is_plain(name, strlen(name), true));
    if (b->cap == 0) {
        buf_reserve(b, ANSWER_HEADERS);
    }
    if (len > 0) {
        memmove(b->data + at, b->data + at + len, b->len - at - len);
        b->len -= len;
    }
    buf_put_text(b, name);
    buf_put_bytes(b, ": ", 2);
    return b;
}

/* Appends N bytes to B, and replaces control characters, which could end the line, with blanks. */
static void put_line(struct buf *b, const char *p, size_t n)
{
    size_t at = b->len;

    buf_put_bytes(b, p, n);
    for (; at < b->len; at++) {
        b->data[at] = b->data[at] < ' ' || b->data[at] == 0x7f ? ' ' : b->data[at];
    }
}

void http_set_header(struct http_request *r, const char *name, const char *value)
{
    struct buf *b = begin_line(r, name);

    put_line(b, value, strlen(value));
    buf_put_bytes(b, "\r\n", 2);
}

void http_set_number(struct http_request *r, const char *name, uint64_t value)
{
    struct buf *b = begin_line(r, name);

    buf_put_decimal(b, value);
    buf_put_bytes(b, "\r\n", 2);
}

bool http_header_is_set(const struct http_request *r, const char *name)
{
    size_t at;
    return find_line(r, name, &at) > 0;
}

void http_set_repeatable(struct http_request *r, bool is_repeatable)
{
    r->repeatable = is_repeatable;
}

void answer_date(char date[ANSWER_DATE_MAX])
{
    static const char days[7][4] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
    static const char months[12][4] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                       "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    struct timespec now;
    struct tm tm;

    clock_gettime(CLOCK_REALTIME, &now);
    gmtime_r(&now.tv_sec, &tm);
    snprintf(date, ANSWER_DATE_MAX, "%s, %02d %s %d %02d:%02d:%02d GMT", days[tm.tm_wday % 7], tm.tm_mday,
             months[tm.tm_mon % 12], tm.tm_year + 1900, tm.tm_hour, tm.tm_min, tm.tm_sec);
}

bool answer_build(struct http_request *r, const char *date)
{
    struct buf *head = &r->answer_head;
    bool bodiless = r->status == 204 || r->status == 304;

    buf_reserve(head, r->answer_headers.len + ANSWER_FIRST_LINES);
    buf_put_text(head, "HTTP/1.1 ");
    buf_put_decimal(head, (uint64_t)r->status);
    buf_put_u8(head, ' ');
    buf_put_text(head, statuses_text(r->status));
    buf_put_text(head, "\r\nDate: ");
    buf_put_text(head, date);
    buf_put_text(head, "\r\n");
    if (r->streams && r->stream_length == UINT64_MAX) {
        buf_put_text(head, r->http_1_0 ? "" : "Transfer-Encoding: chunked\r\n");
    } else if (!bodiless) {
        buf_put_text(head, "Content-Length: ");
        buf_put_decimal(head, r->streams ? r->stream_length : (uint64_t)r->answer_body.len);
        buf_put_text(head, "\r\n");
    }
    if (r->close) {
        buf_put_text(head, "Connection: close\r\n");
    } else if (r->http_1_0) {
        buf_put_text(head, "Connection: keep-alive\r\n");
    }
    buf_put_bytes(head, r->answer_headers.data, r->answer_headers.len);
    buf_put_bytes(head, "\r\n", 2);
    if (bodiless || r->method == HTTP_METHOD_HEAD) {
        buf_close(&r->answer_body);
    }
    return r->answer_headers.failed == Q_OK && head->failed == Q_OK;
}

int http_answer_status(const struct http_request *r)
{
    return r->status;
}

void http_respond_text(struct http_request *r, int status, const char *text)
{
    struct buf body;
    buf_init(&body, strlen(text) + 1);
    buf_put_bytes(&body, text, strlen(text));
    buf_put_u8(&body, '\n');
    if (body.failed != Q_OK) {
        buf_close(&body);
    }
    http_set_header(r, "X-Content-Type-Options", "nosniff");
    http_respond(r, status, "text/plain; charset=utf-8", &body);
}

void answer_retry_events(struct http_request *r, int status, struct buf *reason)
{
    struct buf body;

    buf_init(&body, HTTP_REQUEST_ANSWER_MIN);
    buf_printf(&body, "retry: %d\n: %d ", EVENTS_RETRY_MS, status);
    if (reason != NULL) {
        put_line(&body, (const char *)reason->data, reason->len < COMMENT_MAX ? reason->len : COMMENT_MAX);
        buf_close(reason);
    }
    buf_put_u8(&body, '\n');
    if (body.failed != Q_OK) {
        /* Out of memory: send an empty event stream, which still makes a browser reconnect. */
        buf_close(&body);
    }
    http_set_header(r, "Cache-Control", "no-store");
    http_respond(r, 200, HTTP_EVENTS, &body);
}

bool http_respond_stream(struct http_request *r, int status, const char *type, struct http_stream *s)
{
    bool sent = r->connection != NULL && r->method != HTTP_METHOD_HEAD;

    r->streams = true;
    r->stream_length = s->length;
    r->stream = sent ? s : NULL;
    r->close = r->close || (r->http_1_0 && s->length == UINT64_MAX);
    s->request = r;
    s->last = false;
    http_respond(r, status, type, NULL);
    return sent;
}

void answer_frame(struct buf *body, bool last)
{
    char length[24];
    int n = snprintf(length, sizeof length, "%zx\r\n", body->len);
    bool empty = body->len == 0;

    body->max = SIZE_MAX;
    if (!empty && buf_reserve(body, (size_t)n) != NULL) {
        memmove(body->data + n, body->data, body->len);
        memcpy(body->data, length, (size_t)n);
        body->len += (size_t)n;
    }
    buf_put_bytes(body, "\r\n", empty ? 0 : 2);
    buf_put_bytes(body, "0\r\n\r\n", last ? 5 : 0);
}

/* ---- writing to the socket ---- */

/* Detaches R's stream, which is complete or aborted, and calls its callback ENDED. */
static void end_stream(struct http_request *r)
{
    struct http_stream *s = r->stream;

    r->stream = NULL;
    if (s != NULL) {
        s->ended(s);
    }
}

static bool has_more(const struct http_request *r)
{
    return r->stream != NULL && !r->stream->last;
}

/* Called when all of R's answer so far is written. Frees R, unless its stream has more pieces. */
static void taken_all(struct line *l, struct http_request *r)
{
    if (has_more(r)) {
        buf_close(&r->answer_head);
        buf_close(&r->answer_body);
        http_request_turn_piece(r, 0);
        r->state = HTTP_STREAMING;
        r->asked = false;
    } else {
        end_stream(r);
        list_remove(&r->link);
        http_request_free(r);
        l->whole--;
    }
}

static void on_written(uv_write_t *write, int status)
{
    struct http_request *r = CAST(struct http_request, write->data, HTTP_REQUEST_MAGIC);
    struct line *l = r->line;

    if (l == NULL) {
        http_request_free(r);
        return;
    }
    taken_all(l, r);
    l->sent(l, status < 0);
}

static unsigned add_parts(const struct http_request *r, uv_buf_t *parts)
{
    parts[0] = uv_buf_init((char *)r->answer_head.data, (unsigned)r->answer_head.len);
    parts[1] = uv_buf_init((char *)r->answer_body.data, (unsigned)r->answer_body.len);
    return 2;
}

/* How many answers one write covered, and how many of their bytes the socket accepted. */
struct written {
    unsigned answers;
    size_t bytes;
};

/* Writes R's answer and the complete answers after it in one call, as far as the socket accepts them. */
static bool write_together(struct line *l, struct http_request *r, struct written *ret_written)
{
    uv_buf_t parts[2 * TOGETHER_MAX];
    unsigned count = add_parts(r, parts);

    if (l->direct != NULL) {
        *ret_written = (struct written){.answers = 1, .bytes = r->answer_head.len + r->answer_body.len};
        return http_direct_collect(l->direct, r);
    }
    for (struct list *item = r->link.next;
         r->stream == NULL && item != &l->requests && count < 2 * TOGETHER_MAX; item = item->next) {
        const struct http_request *next = CONTAINER_OF(item, struct http_request, link);
        if (next->state != HTTP_ANSWERED || next->stream != NULL) {
            break;
        }
        count += add_parts(next, parts + count);
    }
    int n =
        l->tls != NULL ? tls_stream_try_write(l->tls, parts, count) : uv_try_write(l->stream, parts, count);

    *ret_written = (struct written){.answers = count / 2, .bytes = n > 0 ? (size_t)n : 0};
    return n >= 0 || n == UV_EAGAIN;
}

/* Starts an asynchronous write of PARTS, the response bytes that the socket did not accept at once. */
static int write_rest(struct line *l, uv_write_t *write, const uv_buf_t *parts, unsigned count,
                      uv_write_cb written)
{
    return l->tls != NULL ? tls_stream_write(l->tls, write, parts, count, written)
                          : uv_write(write, l->stream, parts, count, written);
}

/* Handles R's answer after a socket write that combined several answers: finishes it if it was fully written,
 * and otherwise queues the rest. Deducts R's share from the answer and byte counts in WRITTEN. Returns false
 * if the connection is broken. */
static bool send_rest(struct line *l, struct http_request *r, struct written *written)
{
    uv_buf_t parts[2];
    size_t size = r->answer_head.len + r->answer_body.len;
    size_t taken = written->bytes < size ? written->bytes : size;

    written->answers--;
    written->bytes -= taken;
    l->waiting -= size;
    metric_add(l->sent_bytes, (int64_t)size);
    if (taken == size) {
        taken_all(l, r);
        return true;
    }
    add_parts(r, parts);
    tls_stream_skip(parts, taken);
    r->state = HTTP_SENDING;
    r->line = l;
    r->write.data = r;
    if (write_rest(l, &r->write, parts, 2, on_written) != 0) {
        r->state = HTTP_ANSWERED; /* the socket write did not start, so its callback will not run */
        return false;
    }
    return true;
}

static void on_continued(uv_write_t *write, int status)
{
    /* Ignore a failed write of 100 Continue: the socket's read callback notices a broken connection. */
    (void)status;
    free(write);
}

static bool send_continue(struct line *l, struct http_request *r)
{
    static char text[] = "HTTP/1.1 100 Continue\r\n\r\n";
    uv_buf_t part = uv_buf_init(text, sizeof text - 1);
    uv_write_t *write;

    if (!r->expects || r->continued || r->body.len > 0 || r->admission != HTTP_ADMITTED) {
        return true;
    }
    r->continued = true;
    if (l->tls != NULL && tls_stream_try_write(l->tls, &part, 1) == (int)part.len) {
        return true;
    }
    write = malloc(sizeof *write);
    if (write == NULL || write_rest(l, write, &part, 1, on_continued) != 0) {
        free(write);
        return false;
    }
    return true;
}

static bool answer_ask(struct http_request *r)
{
    if (!r->asked) {
        r->asked = true;
        r->stream->wanted(r->stream);
    }
    return true;
}

bool answer_flush(struct line *l)
{
    struct written written = {0};

    LIST_EACH_SAFE (&l->requests, item) {
        struct http_request *r = CONTAINER_OF(item, struct http_request, link);
        bool more;
        switch (r->state) {
        case HTTP_SENDING:
            if (has_more(r)) {
                return true;
            }
            break;
        case HTTP_STREAMING: return answer_ask(r);
        case HTTP_RECEIVING: return send_continue(l, r);
        case HTTP_UNDER_WAY: return true;
        case HTTP_ANSWERED:
            more = has_more(r);
            if ((written.answers == 0 && !write_together(l, r, &written)) || !send_rest(l, r, &written)) {
                return false;
            }
            if (more) {
                return r->state == HTTP_STREAMING ? answer_ask(r) : true;
            }
            break;
        }
    }
    return true;
}

size_t answer_queued(const struct line *l)
{
    return l->tls != NULL ? tls_stream_queued(l->tls) : uv_stream_get_write_queue_size(l->stream);
}

size_t answer_unsent(const struct line *l)
{
    return l->waiting + answer_queued(l);
}

void answer_cut(struct line *l)
{
    LIST_EACH_SAFE (&l->requests, item) {
        struct http_request *r = CONTAINER_OF(item, struct http_request, link);
        list_remove(item);
        end_stream(r);
        switch (r->state) {
        case HTTP_UNDER_WAY:
            r->connection = NULL; /* the request is freed when its handler answers */
            if (r->held) {
                http_request_free(r);
            } else {
                http_request_left(r);
            }
            break;
        case HTTP_SENDING: r->line = NULL; break; /* the write callback frees the request */
        case HTTP_STREAMING:
        case HTTP_RECEIVING:
        case HTTP_ANSWERED: http_request_free(r); break;
        }
    }
}
