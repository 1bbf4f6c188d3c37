#include "http/data/blob_api.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/shorten.h"
#include "base/utf8.h"
#include "http/api/deferred.h"
#include "http/api/exchange.h"
#include "http/api/params.h"
#include "http/api/refusal.h"
#include "http/api/routes.h"
#include "stores/call_sql.h"

enum { LIST_MAX = 1000, LIST_DEFAULT = 100, COMMAND_BYTES = 256 };

struct blob_exchange {
    struct exchange x;
    char name[BLOB_NAME_MAX + 1];
    bool found;
    /* The id, size and SHA-256 of the blob's data. A listing keeps its maximum number of rows in the size. */
    struct blob_content content;
    char type[BLOB_TYPE_MAX + 1];
    struct error refused; /* why the request failed: an unmet precondition, or missing pieces of the blob */
};

/* ---- parsing blob requests ---- */

static int read_name(struct http_request *r, char name[BLOB_NAME_MAX + 1], struct error *e)
{
    return api_read_name(r, BLOB_NAME_MAX, name) && utf8_is_plain(name, strlen(name), true)
               ? 0
               : error_set(e, Q_INVALID,
                           "the name of a blob has 1 to %d bytes of UTF-8, without control characters",
                           BLOB_NAME_MAX);
}

/* Converts R's If-Match or If-None-Match header to the parameter `match` of the procedures blob.put and
 * blob.delete: NULL (no condition), "" (the blob must not exist), "*" (it must exist) or a SHA-256. */
static int read_condition(const struct http_request *r, char match[ETAG_MAX], const char **ret_match,
                          struct error *e)
{
    const char *wanted = http_header(r, "If-Match");
    enum kv_condition condition;
    int rv = exchange_read_condition(r, &condition, e);

    *ret_match = condition != KV_ALWAYS ? match : NULL;
    snprintf(match, ETAG_MAX, "%s", condition == KV_IF_PRESENT ? "*" : "");
    if (rv != 0 || condition != KV_IF_VERSION) {
        return rv;
    }
    size_t n = strlen(wanted);
    if (n != BLOB_HASH_DIGITS + 2 || wanted[0] != '"' || wanted[n - 1] != '"') {
        return error_set(e, Q_INVALID, "If-Match must be * or the ETag of the blob, its SHA-256 in quotes");
    }
    snprintf(match, ETAG_MAX, "%.*s", BLOB_HASH_DIGITS, wanted + 1);
    return 0;
}

/* ---- building responses from SQL results ---- */

/* Like blob_calls_open(), but returns no rows instead of an error if no blob was ever stored. */
static int read_rows(const uint8_t *result, size_t n, struct cursor *ret_rows, struct error *e)
{
    int rv = blob_calls_open(result, n, ret_rows, e);

    if (rv == Q_NOT_FOUND) {
        *ret_rows = cursor_of("", 1); /* a single zero byte encodes an empty list of rows */
        return 0;
    }
    return rv;
}

static void set_tag(struct blob_exchange *b)
{
    snprintf(b->x.tag, sizeof b->x.tag, "\"%s\"", b->content.sha256);
}

/* Reads the result of a PUT or DELETE: one row with size and SHA-256, or no row. */
static int render_write(struct exchange *x, const uint8_t *result, size_t n, struct error *e)
{
    struct blob_exchange *b = (struct blob_exchange *)x;
    struct cursor rows;
    int rv = blob_calls_open(result, n, &rows, e);

    if (rv == Q_CONFLICT) {
        b->refused = *e;
        return 0;
    }
    if (rv == 0 && result_next_row(&rows)) {
        struct value size = value_get(&rows), sha256 = value_get(&rows);

        b->found = true;
        b->content.bytes = (uint64_t)size.integer;
        blob_calls_copy_text(b->content.sha256, sizeof b->content.sha256, &sha256);
    }
    return rv;
}

static void finish_write(struct exchange *x, const struct replica_answer *answer)
{
    struct blob_exchange *b = (struct blob_exchange *)x;
    bool deletes = http_method(x->http) == HTTP_METHOD_DELETE;

    if (b->refused.code != Q_OK) {
        refuse_json(x->http, b->refused.reason == REASON_CONDITION_FAILED ? 412 : 409, &b->refused);
        return;
    }
    struct json *j = exchange_begin_json(x);
    if (deletes) {
        js_put_bool(j, "deleted", b->found);
    } else {
        js_put_unsigned(j, "size", b->content.bytes);
        js_put_string(j, "sha256", b->content.sha256);
        set_tag(b);
        http_set_header(x->http, "ETag", x->tag);
    }
    js_put_unsigned(j, "index", answer->index);
    exchange_respond(x, 200);
}

static int render_get(struct exchange *x, const uint8_t *result, size_t n, struct error *e)
{
    struct blob_exchange *b = (struct blob_exchange *)x;
    const char *none = http_header(x->http, "If-None-Match");
    struct cursor rows;
    int rv = read_rows(result, n, &rows, e);

    b->found = rv == 0 && blob_calls_next_content(&rows, &b->content, b->type);
    if (b->found) {
        set_tag(b);
    } else if (rv == 0 && x->wait_until_us != 0 && (none == NULL || strcmp(none, "*") != 0)) {
        /* A missing blob gets an ETag, so that the client can wait until it exists. */
        etag_of_version(0, x->tag);
    }
    return rv;
}

/* ---- sending a blob to the client, piece by piece ---- */

struct download {
    struct deferred x;
    struct http_stream stream;
    struct replica_request request;
    struct buf command, piece;
    /* The id of the blob's content, the offset of the next byte to send, and the number of bytes left. */
    uint64_t content, at, left;
    struct error failed;
    bool reads; /* true while the next piece of the blob is being read from the database */
    bool gone;  /* true once the streamed response of this download has ended */
};

static void blob_api_end(struct download *d)
{
    buf_close(&d->command);
    buf_close(&d->piece);
    deferred_free(&d->x);
}

/* Decodes one piece of the blob from the SQL RESULT, and appends its requested byte range to d->piece. */
static int read_piece(struct download *d, const uint8_t *result, size_t n, struct error *e)
{
    struct cursor data;
    TRY(blob_calls_read_piece(result, n, d->at, &data, e));
    buf_put_bytes(&d->piece, data.p, cursor_left(&data) < d->left ? cursor_left(&data) : (size_t)d->left);
    return buf_check(&d->piece, "a piece of a blob", e);
}

static struct download *download_of(const struct replica_request *request)
{
    return deferred_of(CONTAINER_OF(request, struct download, request));
}

static void on_reader(struct replica_request *request, const uint8_t *result, size_t n)
{
    struct download *d = download_of(request);

    read_piece(d, result, n, &d->failed);
}

static void blob_api_ask(struct download *d, enum read_level level);

static void on_read(struct replica_request *request, const struct replica_answer *answer)
{
    struct download *d = download_of(request);
    bool here = request->level == READ_NONE;

    d->reads = false;
    if (answer->error.code != Q_OK) {
        d->failed = answer->error;
    } else if (answer->result != NULL) {
        read_piece(d, answer->result, answer->len, &d->failed);
    }
    if (d->gone) {
        blob_api_end(d);
    } else if (d->failed.code != Q_OK && here && !d->x.api->closed) {
        /* Repeat the failed local read as a linearizable one, because this node may not yet have applied the
         * write of this piece of the blob. */
        blob_api_ask(d, READ_LINEARIZABLE);
    } else if (d->failed.code != Q_OK) {
        http_stream_fail(&d->stream);
        blob_api_end(d);
    } else {
        d->at += d->piece.len;
        d->left -= d->piece.len;
        if (!http_stream_put(&d->stream, &d->piece, d->left == 0)) {
            blob_api_end(d);
        }
    }
}

static void blob_api_ask(struct download *d, enum read_level level)
{
    d->failed = (struct error){.code = Q_OK};
    buf_clear(&d->piece);
    buf_clear(&d->command);
    blob_calls_put_read(&d->command, d->content, d->at);
    d->request = (struct replica_request){.command = d->command.data,
                                          .len = d->command.len,
                                          .level = level,
                                          .timeout_ms = d->x.api->config.request_timeout_ms,
                                          .format = on_reader,
                                          .done = on_read};
    d->reads = true;
    replica_submit(d->x.api->config.replica, &d->request);
}

static void on_wanted(struct http_stream *stream)
{
    blob_api_ask(deferred_of(CONTAINER_OF(stream, struct download, stream)), READ_NONE);
}

static void on_ended(struct http_stream *stream)
{
    struct download *d = deferred_of(CONTAINER_OF(stream, struct download, stream));

    d->gone = true;
    if (!d->reads) {
        blob_api_end(d);
    }
}

/* Answers R with BYTES bytes (more than 0) of the blob data whose id is CONTENT, from offset FROM. Each piece
 * is read after the client has taken the previous one. If a piece cannot be read or has the wrong SHA-256,
 * the connection is closed before the end. */
static void send_content(struct api *api, struct http_request *r, int status, const char *type,
                         uint64_t content, uint64_t from, uint64_t bytes)
{
    struct download *d = deferred_new(sizeof *d, api, r, NULL);

    if (d == NULL) {
        return;
    }
    buf_init(&d->command, SIZE_MAX);
    /* Allocate the command buffer once for the whole download: the command that reads a piece of the blob
     * always has the same length. */
    if (buf_reserve(&d->command, COMMAND_BYTES) == NULL) {
        blob_api_end(d);
        refuse_json(r, 503, ERROR_OF(Q_NOMEM, "out of memory for a blob"));
        return;
    }
    d->content = content;
    d->at = from;
    d->left = bytes;
    buf_init(&d->piece, SIZE_MAX);
    d->stream = (struct http_stream){.length = bytes, .wanted = on_wanted, .ended = on_ended};
    if (!http_respond_stream(r, status, type, &d->stream)) {
        blob_api_end(d);
    }
}

/* ---- handling GET requests for a blob ---- */

/* Parses the digits at *AT, and advances *AT past them. Returns false if there are none, or too many. */
static bool read_digits(const char **at, uint64_t *ret_number)
{
    size_t n = strspn(*at, "0123456789");

    *ret_number = n > 0 && n < 19 ? strtoull(*at, NULL, 10) : 0;
    *at += n;
    return n > 0 && n < 19;
}

/* Parses the Range header TEXT (bytes=A-B, A- or -N) for a blob of SIZE bytes. Returns false for any other
 * form; then all is sent (RFC 9110, section 14.2). RET_BYTES is 0 if the range begins after the end. */
static bool read_range(const char *text, uint64_t size, uint64_t *ret_from, uint64_t *ret_bytes)
{
    static const char unit[] = "bytes=";
    uint64_t from, last = size;

    if (strncasecmp(text, unit, sizeof unit - 1) != 0) {
        return false;
    }
    text += sizeof unit - 1;
    if (*text == '-') {
        text++;
        if (!read_digits(&text, &last) || *text != '\0') {
            return false;
        }
        *ret_bytes = last < size ? last : size;
        *ret_from = size - *ret_bytes;
        return true;
    }
    bool has_from = read_digits(&text, &from) && *text++ == '-';
    bool has_last = has_from && *text != '\0';
    if (!has_from || (has_last && (!read_digits(&text, &last) || *text != '\0' || last < from))) {
        return false;
    }
    last = last < size ? last : size - 1;
    *ret_from = from;
    *ret_bytes = from < size ? last - from + 1 : 0;
    return true;
}

/* True if the request is a GET with Range, and its If-Range, if present, matches the blob's ETag. */
static bool wants_part(const struct blob_exchange *b)
{
    const char *same = http_header(b->x.http, "If-Range");

    return http_header(b->x.http, "Range") != NULL && http_method(b->x.http) == HTTP_METHOD_GET &&
           (same == NULL || strcmp(same, b->x.tag) == 0);
}

/* Sends the blob, with headers that keep a browser from running it as a web page. Any client may have stored
 * the blob, and its scripts would run with this node's web origin. */
static void finish_get(struct exchange *x, UNUSED const struct replica_answer *answer)
{
    struct blob_exchange *b = (struct blob_exchange *)x;
    const char *type = b->type[0] != '\0' ? b->type : BLOB_TYPE_DEFAULT;
    uint64_t from = 0, size = b->content.bytes, bytes = size;
    char text[80];

    if (!b->found) {
        refuse_json(x->http, 404, ERROR_OF(Q_NOT_FOUND, "no such blob"));
        return;
    }
    bool part = wants_part(b) && read_range(http_header(x->http, "Range"), size, &from, &bytes);
    if (part && bytes == 0) {
        snprintf(text, sizeof text, "bytes */%" PRIu64, size);
        http_set_header(x->http, "Content-Range", text);
        struct error why;
        error_set(&why, Q_INVALID, "the blob has %" PRIu64 " bytes", size);
        refuse_json(x->http, 416, &why);
        return;
    }
    http_set_header(x->http, "Accept-Ranges", "bytes");
    http_set_header(x->http, "X-Content-Type-Options", "nosniff");
    http_set_header(x->http, "Content-Security-Policy", "sandbox");
    if (part) {
        snprintf(text, sizeof text, "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64, from, from + bytes - 1, size);
        http_set_header(x->http, "Content-Range", text);
    }
    if (bytes == 0) {
        http_respond(x->http, 200, type, NULL);
        return;
    }
    send_content(x->api, x->http, part ? 206 : 200, type, b->content.number, from, bytes);
}

/* ---- handling PUT requests for a blob ---- */

/* Builds the call of blob.put that makes the blob's name point to the uploaded data with the id CONTENT. A
 * retry with an idempotency key must match the first attempt, but uploads under a new id. So the command for
 * that comparison is built with CONTENT 0. */
static void put_command(const struct blob_exchange *b, uint64_t content, const char *match,
                        struct buf *command)
{
    struct blob_content numbered = b->content;

    numbered.number = content;
    blob_calls_put_name(command, b->name, &numbered, b->type, match);
}

/* Creates the blob from its stored pieces, and answers R. If FAILED is not NULL, the pieces were not all
 * stored, and R is refused with that error. */
static void put_blob(struct api *api, struct http_request *r, const struct blob_content *content,
                     const struct error *failed)
{
    const char *type = http_header(r, "Content-Type"), *match;
    struct blob_exchange *b = exchange_new(sizeof *b, api, r, EXCHANGE_JSON);
    char condition[ETAG_MAX];
    struct error e;

    if (b == NULL) {
        return;
    }
    b->content = *content;
    snprintf(b->type, sizeof b->type, "%s", type != NULL && *type != '\0' ? type : BLOB_TYPE_DEFAULT);
    int rv = failed != NULL ? error_copy(&e, failed) : read_name(r, b->name, &e);
    if (rv == 0) {
        rv = read_condition(r, condition, &match, &e);
    }
    if (rv == 0) {
        put_command(b, content->number, match, &b->x.command);
        put_command(b, 0, match, &b->x.same);
    }
    /* Do not redirect the client to the leader, because it has already uploaded the blob. */
    b->x.request.only_here = false;
    b->x.render = render_write;
    b->x.finish = finish_write;
    exchange_submit_if(&b->x, rv, &e);
}

struct slot {
    struct blob_upload *upload;
    struct replica_request request;
    struct buf command;
    bool busy;  /* true while this piece of the uploaded blob is being written to the database */
    bool again; /* true if the write of this piece of the blob has failed, and waits for a retry */
    uint64_t since_ms;
};

struct blob_upload {
    struct deferred x; /* the pending upload request; x.http is NULL until its whole body has arrived */
    struct http_sink sink;
    struct slot slot[BLOB_UPLOAD_WINDOW];
    struct buf pending; /* uploaded bytes that are not yet part of a write to the database */
    EVP_MD_CTX *hash;
    struct blob_content content;
    uint64_t pieces;
    uint64_t patience_ms; /* timeout for writing one piece of the blob, and for retrying that write */
    struct error failed;
    bool whole; /* true once the upload's whole request body has arrived */
    bool gone;  /* true if the upload has ended; its state is freed when its last pending write returns */
};

static void blob_api_go_on(struct blob_upload *u);

static uint64_t now_ms(const struct blob_upload *u)
{
    return env_now_ms(u->x.api->config.env);
}

static bool is_idle(const struct blob_upload *u)
{
    for (unsigned i = 0; i < BLOB_UPLOAD_WINDOW; i++) {
        if (u->slot[i].busy) {
            return false;
        }
    }
    return true;
}

/* Records WHY, unless the upload has already failed. */
static void blob_api_fail(struct blob_upload *u, const struct error *why)
{
    if (u->failed.code == Q_OK) {
        u->failed = *why;
    }
}

/* ---- writing an uploaded blob to the database, piece by piece ---- */

static void on_answer(struct replica_request *request, const struct replica_answer *answer)
{
    struct slot *s = CONTAINER_OF(request, struct slot, request);
    struct blob_upload *u = deferred_of(s->upload);
    struct cursor rows;
    struct error e = answer->error;

    if (e.code == Q_OK) {
        (void)blob_calls_open(answer->result, answer->len, &rows, &e);
    }
    bool in_time = now_ms(u) - s->since_ms < u->patience_ms;
    if (error_is_retryable_if_idempotent(&e) && in_time && !u->gone && !u->x.api->closed &&
        u->failed.code == Q_OK) {
        s->again = true;
        deferred_start_timer(&u->x, BLOB_UPLOAD_AGAIN_MS);
        return;
    }
    s->busy = false;
    if (e.code != Q_OK) {
        blob_api_fail(u, &e);
    }
    blob_api_go_on(u);
}

static void send_slot(struct slot *s)
{
    struct blob_upload *u = s->upload;

    s->again = false;
    s->request = (struct replica_request){
        .command = s->command.data, .len = s->command.len, .timeout_ms = u->patience_ms, .done = on_answer};
    replica_submit(u->x.api->config.replica, &s->request);
}

static void on_timer(void *x)
{
    struct blob_upload *u = deferred_of(x);

    for (unsigned i = 0; i < BLOB_UPLOAD_WINDOW; i++) {
        if (u->slot[i].again) {
            send_slot(&u->slot[i]);
        }
    }
    if (!u->whole && !u->gone) {
        /* Resume reading the upload, and restart its receive timeout: the delay was the cluster's, not the
         * client's. */
        http_sink_drained(&u->sink);
    }
}

static void put_piece(struct blob_upload *u, struct slot *s, size_t n)
{
    struct replica_role role;
    struct error e;

    buf_clear(&s->command);
    blob_calls_put_add(&s->command, u->content.number, u->pieces, cursor_of(u->pending.data, n));
    replica_role(u->x.api->config.replica, &role);
    if (role.audits) {
        command_add_sender(&s->command, "", 0); /* the audit log records the blob, not each piece */
    }
    if (buf_check(&s->command, "a piece of a blob", &e) != 0) {
        blob_api_fail(u, &e);
        return;
    }
    if (u->pending.len > n) {
        memmove(u->pending.data, u->pending.data + n, u->pending.len - n);
    }
    u->pending.len -= n;
    u->pieces++;
    s->busy = true;
    s->since_ms = now_ms(u);
    send_slot(s);
}

/* True if a piece is ready to be sent. An empty blob also has one piece. */
static bool has_piece(const struct blob_upload *u)
{
    return u->pending.len >= BLOB_PIECE_BYTES || (u->whole && (u->pending.len > 0 || u->pieces == 0));
}

static void send_pieces(struct blob_upload *u)
{
    for (unsigned i = 0; i < BLOB_UPLOAD_WINDOW && u->failed.code == Q_OK && has_piece(u); i++) {
        if (!u->slot[i].busy) {
            put_piece(u, &u->slot[i], u->pending.len < BLOB_PIECE_BYTES ? u->pending.len : BLOB_PIECE_BYTES);
        }
    }
}

static void free_now(struct blob_upload *u)
{
    u->x.api->upload_count--;
    for (unsigned i = 0; i < BLOB_UPLOAD_WINDOW; i++) {
        buf_close(&u->slot[i].command);
    }
    buf_close(&u->pending);
    EVP_MD_CTX_free(u->hash);
    deferred_free(&u->x);
}

/* Cancels the writes of upload U that have failed and wait for a retry. */
static void drop_waiting(struct blob_upload *u)
{
    for (unsigned i = 0; i < BLOB_UPLOAD_WINDOW; i++) {
        u->slot[i].busy = u->slot[i].busy && !u->slot[i].again;
        u->slot[i].again = false;
    }
}

static void upload_free(struct blob_upload *u)
{
    u->gone = true;
    drop_waiting(u);
    if (is_idle(u)) {
        free_now(u);
    }
}

/* Sends the next pieces, and creates the blob after the last one. May free U. */
static void blob_api_go_on(struct blob_upload *u)
{
    if (u->gone) {
        upload_free(u);
        return;
    }
    send_pieces(u);
    if (!u->whole) {
        http_sink_drained(&u->sink);
    } else if (is_idle(u) && (u->failed.code != Q_OK || !has_piece(u))) {
        put_blob(u->x.api, u->x.http, &u->content, u->failed.code != Q_OK ? &u->failed : NULL);
        upload_free(u);
    }
}

/* ---- receiving the request body of a blob upload ---- */

static struct blob_upload *upload_of(struct http_sink *sink)
{
    return deferred_of(CONTAINER_OF(sink, struct blob_upload, sink));
}

static const char too_large[] = "a blob has at most 1073741824 bytes (1 GiB)";

static int on_put(struct http_sink *sink, const void *p, size_t n, const char **ret_why)
{
    struct blob_upload *u = upload_of(sink);

    u->content.bytes += n;
    if (u->content.bytes > BLOB_BYTES_MAX) {
        *ret_why = too_large;
        return 413;
    }
    buf_put_bytes(&u->pending, p, n);
    if (u->pending.failed != Q_OK || EVP_DigestUpdate(u->hash, p, n) != 1) {
        *ret_why = "out of memory for a piece of the blob";
        return 503;
    }
    if (u->failed.code != Q_OK) {
        shorten_printf(u->x.api->why, sizeof u->x.api->why, "%s", u->failed.text);
        *ret_why = u->x.api->why;
        return refusal_status(u->failed.code);
    }
    send_pieces(u);
    return 0;
}

static bool is_full(struct http_sink *sink)
{
    const struct blob_upload *u = upload_of(sink);

    return u->pending.len >= BLOB_PIECE_BYTES && u->failed.code == Q_OK;
}

static void on_abandoned(struct http_sink *sink)
{
    upload_free(upload_of(sink));
}

static void on_close(void *x)
{
    struct blob_upload *u = x;

    env_timer_stop(u->x.api->config.env, u->x.timer);
    drop_waiting(u);
    blob_api_fail(u, ERROR_OF(Q_CLOSED, "this node is stopping"));
    blob_api_go_on(u);
}

static struct blob_upload *new_upload(struct api *api, const struct http_request *r)
{
    struct blob_upload *u = deferred_new(sizeof *u, api, NULL, on_timer);

    if (u == NULL) {
        return NULL;
    }
    api->upload_count++;
    u->hash = EVP_MD_CTX_new();
    if (u->hash == NULL || EVP_DigestInit_ex(u->hash, EVP_sha256(), NULL) != 1) {
        free_now(u);
        return NULL;
    }
    u->sink = (struct http_sink){.put = on_put, .full = is_full, .abandoned = on_abandoned};
    u->patience_ms = params_change_timeout_ms(r, api->config.request_timeout_ms);
    env_random(api->config.env, &u->content.number, sizeof u->content.number);
    u->content.number >>= 1; /* limit the random id to 63 bits, because SQLite's integers are signed */
    buf_init(&u->pending, SIZE_MAX);
    for (unsigned i = 0; i < BLOB_UPLOAD_WINDOW; i++) {
        u->slot[i].upload = u;
        buf_init(&u->slot[i].command, SIZE_MAX);
    }
    deferred_on_close(&u->x, on_close);
    return u;
}

/* Finishes the upload after R's whole body has arrived in SINK, which the caller has taken from R. If the
 * blob is not created, its stored pieces are deleted later. */
static void finish_upload(struct http_sink *sink, struct http_request *r)
{
    struct blob_upload *u = upload_of(sink);
    struct error e;

    u->x.http = r;
    u->whole = true;
    if (blob_calls_end_hash(u->hash, &u->content, &e) != 0) {
        blob_api_fail(u, &e);
    }
    blob_api_go_on(u);
}

/* Checks the head of a PUT, so that an invalid request is refused before its body arrives. */
static int check_upload(struct http_request *r, struct error *e)
{
    const char *type = http_header(r, "Content-Type"), *match;
    char name[BLOB_NAME_MAX + 1], condition[ETAG_MAX];

    TRY(params_check(r, e));
    TRY(read_name(r, name, e));
    TRY(read_condition(r, condition, &match, e));
    if (type != NULL && (strlen(type) > BLOB_TYPE_MAX || !utf8_valid(type, strlen(type)))) {
        return error_set(e, Q_INVALID, "Content-Type has at most %d bytes", BLOB_TYPE_MAX);
    }
    uint64_t announced = http_body_announced(r);
    return announced != UINT64_MAX && announced > BLOB_BYTES_MAX ? error_set(e, Q_TOO_BIG, "%s", too_large)
                                                                 : 0;
}

struct http_sink *blob_api_sink(struct api *api, struct http_request *r, struct error *e)
{
    if (check_upload(r, e) != 0) {
        return NULL;
    }
    struct blob_upload *u = api->upload_count < BLOB_UPLOADS_MAX ? new_upload(api, r) : NULL;
    if (u == NULL) {
        error_set(e, Q_BUSY, "too many blobs are being uploaded to this node: try again");
        return NULL;
    }
    return &u->sink;
}

/* ---- deleting a blob, and dispatching blob requests by method ---- */

static int begin_delete(struct blob_exchange *b, struct error *e)
{
    char condition[ETAG_MAX];
    const char *match;
    int rv = read_condition(b->x.http, condition, &match, e);

    const struct value values[] = {call_sql_text(b->name), call_sql_text(rv == 0 ? match : NULL)};
    call_sql_put(&b->x.command, COMMAND_SQL_EXECUTE, "CALL blob.delete", values, 2);
    b->x.render = render_write;
    b->x.finish = finish_write;
    return rv;
}

void blob_api_handle(void *ctx, struct http_request *r)
{
    struct blob_exchange *b;
    struct error e;

    if (http_method(r) == HTTP_METHOD_PUT) {
        finish_upload(http_take_sink(r), r);
        return;
    }
    b = exchange_new(sizeof *b, ctx, r, EXCHANGE_JSON);
    if (b == NULL) {
        return;
    }
    int rv = read_name(r, b->name, &e);
    if (rv == 0 && http_method(r) == HTTP_METHOD_DELETE) {
        rv = begin_delete(b, &e);
    } else if (rv == 0) {
        blob_calls_put_get(&b->x.command, b->name);
        b->x.render = render_get;
        b->x.finish = finish_get;
        rv = exchange_begin_read(&b->x, &e);
    }
    exchange_submit_if(&b->x, rv, &e);
}

/* ---- listing blobs ---- */

/* Renders the list of blobs as JSON. The query asks for one row more than the limit, to learn whether more
 * blobs follow. */
static int render_list(struct exchange *x, const uint8_t *result, size_t n, struct error *e)
{
    uint64_t most = ((struct blob_exchange *)x)->content.bytes;
    struct value last = call_sql_text("");
    struct json *j = exchange_begin_json(x);
    struct cursor rows;
    bool more = false;
    TRY(read_rows(result, n, &rows, e));
    js_put_array(j, "blobs");
    for (uint64_t i = 0; !more && result_next_row(&rows); i++) {
        struct value name = value_get(&rows), size = value_get(&rows), sha256 = value_get(&rows),
                     type = value_get(&rows), at = value_get(&rows);

        more = i == most;
        if (!more) {
            js_begin_object(j);
            js_put_text(j, "name", name.bytes.p, cursor_left(&name.bytes));
            js_put_unsigned(j, "size", (uint64_t)size.integer);
            js_put_text(j, "sha256", sha256.bytes.p, cursor_left(&sha256.bytes));
            js_put_text(j, "type", type.bytes.p, cursor_left(&type.bytes));
            js_put_unsigned(j, "at", (uint64_t)at.integer);
            js_end_object(j);
            last = name;
        }
    }
    js_end_array(j);
    js_put_bool(j, "more", more);
    if (more) {
        js_put_text(j, "next", last.bytes.p, cursor_left(&last.bytes));
    }
    js_end_object(j);
    return 0;
}

void blob_api_list(void *ctx, struct http_request *r)
{
    const char *prefix = http_param(r, "prefix"), *after = http_param(r, "after");
    struct blob_exchange *b = exchange_new(sizeof *b, ctx, r, EXCHANGE_JSON);
    struct error e;

    if (b == NULL) {
        return;
    }
    int rv = params_number(r, "limit", 1, LIST_MAX, LIST_DEFAULT, &b->content.bytes, &e);
    if (rv == 0) {
        const struct value values[] = {call_sql_text(prefix != NULL ? prefix : ""),
                                       call_sql_text(after != NULL ? after : ""),
                                       call_sql_number(b->content.bytes + 1)};

        call_sql_put(&b->x.command, COMMAND_SQL_QUERY, "CALL blob.list", values, 3);
        b->x.render = render_list;
        b->x.tags = true;
        rv = exchange_begin_read(&b->x, &e);
    }
    exchange_submit_if(&b->x, rv, &e);
}
