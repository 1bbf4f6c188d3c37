#include "clients/file/calls.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/hex.h"
#include "base/object.h"
#include "clients/file/process.h"
#include "clients/retry/retry.h"
#include "env/unix_socket.h"

/* An HTTP request to one node times out after ATTEMPT_MS plus 2 s for each MB sent. That timeout doubles when
 * the request has timed out on all nodes. */
enum { ATTEMPT_MS = 1500, PAUSE_MAX_MS = 50, SEEK_MS = 5000, BYTES_MAX = 8 << 20 };
/* A node may delay its refusal of a wrong login, so the request after such a refusal gets this much more
 * time. */
enum { WRONG_LOGIN_MS = 4000 };

static const struct libcurl *_Atomic curl;
static atomic_int last_node = -1; /* the node that answered last; a new connection tries it first */
static atomic_bool was_denied;    /* true if the last answer refused this process's login */

int calls_check_name(const char *name, struct error *e)
{
    size_t n = strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_-");

    /* The name of a file in the cluster must have no dot, because the permission call:file.a.* for the file
     * "a" would also cover a file named "a.b". */
    if (n == 0 || n > CALLS_NAME_MAX || name[n] != '\0') {
        return error_set(e, Q_INVALID, "invalid file name \"%s\": use 1 to %d of a-z, 0-9, _ and -", name,
                         CALLS_NAME_MAX);
    }
    return 0;
}

void calls_init(struct calls *c, const char *name)
{
    *c = (struct calls){.request = {.max = BYTES_MAX},
                        .answer = {.max = BYTES_MAX},
                        .headers = {.max = LIBCURL_HEADERS_MAX},
                        .row = ""};
    snprintf(c->name, sizeof c->name, "%s", name);
}

/* Returns the inode of the socket FD, or 0 if FD is not a socket. */
static uint64_t inode_of(int fd)
{
    struct stat st;

    return fstat(fd, &st) == 0 && S_ISSOCK(st.st_mode) ? st.st_ino : 0;
}

/* True if C's curl handle is usable. A child of fork() abandons its parent's handle, because closing it would
 * end the parent's TLS sessions. The handle is also abandoned if the program has closed the handle's
 * descriptors, whose numbers may now belong to the program's own files. */
static bool has_handle(struct calls *c)
{
    if (c->resting_inode != 0 && c->resting_inode != inode_of(c->resting_fd)) {
        c->generation = 0;
    }
    c->resting_inode = 0;
    return c->generation == process_generation();
}

void calls_rest(struct calls *c)
{
    if (!has_handle(c)) {
        return;
    }
    c->resting_fd = CURL_SOCKET_BAD;
    curl->easy_getinfo(c->easy, CURLINFO_ACTIVESOCKET, &c->resting_fd);
    c->resting_inode = inode_of(c->resting_fd);
    if (c->resting_inode == 0) {
        curl->easy_cleanup(c->easy);
        c->generation = 0;
    }
}

void calls_close(struct calls *c)
{
    if (has_handle(c)) {
        curl->easy_cleanup(c->easy);
    }
    buf_close(&c->request);
    buf_close(&c->answer);
    buf_close(&c->headers);
}

static int on_socket(UNUSED void *ctx, curl_socket_t fd, UNUSED curlsocktype purpose)
{
    fcntl(fd, F_SETFD, FD_CLOEXEC);
    return CURL_SOCKOPT_OK;
}

static int make_handle(struct calls *c, const struct process_settings *s, struct error *e)
{
    if (s->wrong.code != Q_OK) {
        return error_copy(e, &s->wrong);
    }
    if (curl == NULL) {
        process_lock();
        curl = libcurl_load(e);
        process_unlock();
    }
    if (curl == NULL || (c->easy = curl->easy_init()) == NULL) {
        return error_set(e, Q_IO,
                         "cannot use libcurl 7.66 or later (install the package libcurl4 or libcurl)");
    }
    c->generation = process_generation();
    c->node = last_node < 0 || c->perform != nullptr ? c->node : (unsigned)last_node;
    libcurl_set_up(curl, c->easy, s->ca_file != NULL ? s->ca_file : "", false, &c->answer);
    libcurl_keep_headers(curl, c->easy, &c->headers);
    libcurl_allow_only_http(curl, c->easy);
    curl->easy_setopt(c->easy, CURLOPT_SOCKOPTFUNCTION, on_socket);
    curl->easy_setopt(c->easy, CURLOPT_HTTPAUTH, s->token != NULL ? CURLAUTH_BEARER : CURLAUTH_BASIC);
    curl->easy_setopt(c->easy, CURLOPT_XOAUTH2_BEARER, s->token);
    curl->easy_setopt(c->easy, CURLOPT_USERNAME, s->user);
    curl->easy_setopt(c->easy, CURLOPT_PASSWORD, s->password);
    curl->easy_setopt(c->easy, CURLOPT_SSLCERT, s->cert_file);
    curl->easy_setopt(c->easy, CURLOPT_SSLKEY, s->key_file);
    return 0;
}

/* Sends the request for TARGET, followed by MORE, to the current node. */
static CURLcode transfer(struct calls *c, const char *target, const char *more, uint64_t timeout_ms)
{
    const char *node = process_settings()->node[c->node], *socket = unix_socket_path(node);
    char url[1024];

    c->row = "";
    buf_clear(&c->answer);
    snprintf(url, sizeof url, "%s%s%s", socket != NULL ? "http://localhost" : node, target, more);
    curl->easy_setopt(c->easy, CURLOPT_UNIX_SOCKET_PATH, socket);
    curl->easy_setopt(c->easy, CURLOPT_URL, url);
    curl->easy_setopt(c->easy, CURLOPT_TIMEOUT_MS, (long)timeout_ms);
    CURLcode code = c->perform != nullptr ? c->perform(c, curl) : curl->easy_perform(c->easy);
    buf_put_u8(&c->answer, 0);
    return c->answer.failed == Q_OK ? code : CURLE_OUT_OF_MEMORY;
}

/* Returns URL without its scheme and login. */
static const char *address_of(const char *url)
{
    const char *scheme = strstr(url, "://"), *host = scheme != NULL ? scheme + 3 : url;

    return strchr(host, '@') != NULL ? strrchr(host, '@') + 1 : host;
}

/* Converts a node's HTTP error response to an error code. Q_UNKNOWN means that a retry may succeed. */
static int refusal(const struct calls *c, long status, int reason, struct error *e)
{
    const char *text = (const char *)c->answer.data, *error = strstr(text, "\"error\":\"");
    /* A program cannot retry a statement on another node itself, so a fault of one node is not final either.
     */
    bool may_pass = retry_judge(status, reason != 0, false) != Q_OK || status == 408 || status == 500 ||
                    status == 501 ||
                    error_is_retryable_if_idempotent(&(struct error){.code = (enum error_code)reason});

    if (status == 401 || reason == Q_DENIED) {
        return error_set(e, Q_DENIED, "the login is missing or wrong, or lacks call:file.%s.*", c->name);
    }
    if (reason == Q_NOT_FOUND) {
        return error_set(e, Q_NOT_FOUND, "the cluster has no file %s (quorate file list)", c->name);
    }
    if (reason == REASON_NOT_NULL) {
        return error_set(
            e, Q_IO,
            "the transaction has lost its lease, by a pause of 10 s, a lost connection or a restore");
    }
    text = error != NULL ? error + strlen("\"error\":\"") : text;
    enum error_code code = reason == Q_NO_SPACE ? Q_NO_SPACE : Q_IO;
    return error_set(e, may_pass ? Q_UNKNOWN : code, "%.*s (status %ld)", (int)strcspn(text, "\"\n"), text,
                     status);
}

static bool is_wrong_setting(CURLcode code)
{
    return code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE ||
           code == CURLE_SSL_CERTPROBLEM || code == CURLE_URL_MALFORMAT || code == CURLE_UNSUPPORTED_PROTOCOL;
}

/* Sends the request to the current node. To find the leader, one request every SEEK_MS asks to be redirected
 * instead of forwarded. The leader then becomes the current node, if it is one of the endpoints. Errors:
 * Q_INVALID if a certificate or the URL is wrong; Q_NO_LEADER if the request was not sent for another reason;
 * those of refusal(). */
static int attempt(struct calls *c, const char *target, uint64_t timeout_ms, struct error *e)
{
    const struct process_settings *s = process_settings();
    bool seeks = process_now_ms() >= c->seek_ms && unix_socket_path(s->node[c->node]) == NULL;
    char url[1024];
    long status = 0, sent = 0;

    CURLcode code = transfer(c, target, seeks ? "&redirect" : "", timeout_ms);
    if (code != CURLE_OK) {
        curl->easy_getinfo(c->easy, CURLINFO_REQUEST_SIZE, &sent);
        enum error_code cause = sent == 0 && code != CURLE_OPERATION_TIMEDOUT ? Q_NO_LEADER : Q_UNKNOWN;
        error_set(e, is_wrong_setting(code) ? Q_INVALID : cause, "%s: %s", address_of(s->node[c->node]),
                  curl->easy_strerror(code));
        /* The workers of a server often run as another user than the one that has started it. */
        if (s->ca_file != NULL && is_wrong_setting(code) && eaccess(s->ca_file, R_OK) != 0) {
            error_errno(e, errno, "user %u cannot read the CA certificate %s", (unsigned)geteuid(),
                        s->ca_file);
            e->code = Q_INVALID;
        }
        return (int)e->code;
    }
    last_node = (int)c->node;
    curl->easy_getinfo(c->easy, CURLINFO_RESPONSE_CODE, &status);
    c->seek_ms = seeks ? process_now_ms() + SEEK_MS : c->seek_ms;
    if (seeks && status == 301) {
        for (unsigned i = 0; i < s->nodes; i++) {
            snprintf(url, sizeof url, "//%s/", address_of(s->node[i]));
            c->node = strstr(libcurl_header(&c->headers, "Location"), url) != NULL ? i : c->node;
        }
        return attempt(c, target, timeout_ms, e);
    }
    const char *reason = libcurl_header(&c->headers, "X-Quorate-Reason");
    const char *body = (const char *)c->answer.data;
    if (status != 200 || reason[0] != '\0' || strstr(body, "\"results\":") == NULL) {
        return refusal(c, status, error_from_name(reason), e);
    }
    while ((body = strstr(body, "\"rows\":[")) != NULL) {
        c->row = ++body;
    }
    return 0;
}

/* Tries the nodes in turn until one answers or the timeout expires. Only wrong settings end the attempts
 * early, because a program may start before its nodes or its network. */
static int repeat(struct calls *c, const char *target, bool writes, long bytes, uint64_t timeout_ms,
                  struct error *e)
{
    uint64_t limit_ms = ATTEMPT_MS + (uint64_t)bytes / 500 + (was_denied ? WRONG_LOGIN_MS : 0);
    struct retry retry = {.writes = writes,
                          .is_repeatable = true,
                          .endpoints = process_settings()->nodes,
                          .deadline_ms = process_now_ms() + timeout_ms,
                          .pause_max_ms = PAUSE_MAX_MS};
    struct error why;

    for (unsigned slow = 0;; process_pause(retry.pause_ms)) {
        uint64_t began_ms = process_now_ms(),
                 left_ms = retry.deadline_ms > began_ms ? retry.deadline_ms - began_ms : 1;
        int rv = attempt(c, target, left_ms < limit_ms ? left_ms : limit_ms, &why);

        if (rv != Q_UNKNOWN && rv != Q_NO_LEADER && rv != Q_INVALID) {
            was_denied = rv == Q_DENIED;
            TRY(retry_check_response(&retry, 0, rv, e));
            return rv == 0 ? 0 : error_copy(e, &why);
        }
        /* Once a node has responded, the settings are right, and libcurl may have sent the request on a kept
         * connection before it failed to open a new one. */
        const struct retry_attempt failed = {.contact = rv == Q_INVALID && last_node < 0 ? RETRY_WRONG_SETTING
                                                                                         : RETRY_NO_RESPONSE,
                                             .may_have_run = rv == Q_UNKNOWN || last_node >= 0,
                                             .why = &why};
        retry.current = c->node;
        if (!retry_after(&retry, failed, process_now_ms(), e)) {
            e->code = retry.may_have_run ? Q_UNKNOWN : Q_NO_LEADER;
            return retry.may_have_run ? error_wrap(e, "no answer within %" PRIu64 " ms", timeout_ms)
                                      : error_wrap(e, "cannot connect to any node of QUORATE_ENDPOINT");
        }
        limit_ms *= process_now_ms() - began_ms >= limit_ms && ++slow % retry.endpoints == 0 ? 2 : 1;
        c->node = retry.current;
    }
}

/* Sends the request to /db/query or /db/execute. If access is denied, falls back to the slower /db/request,
 * the only route for an account that may only call stored procedures. */
int calls_send(struct calls *c, bool writes, uint64_t timeout_ms, struct error *e)
{
    static const char *const targets[] = {"/db/query?associative&level=linearizable",
                                          "/db/execute?associative&transaction",
                                          "/db/request?associative&level=linearizable&transaction"};
    static atomic_bool is_refused[2];
    const struct process_settings *s = process_settings();
    /* Only writes get an idempotency key. For a read, the header has no value, so libcurl omits it. */
    char key[64] = "Idempotency-Key:";
    struct curl_slist login = {s->login, NULL}, third = {key, s->login != NULL ? &login : NULL};
    struct curl_slist second = {"Expect:", &third}, headers = {"Content-Type: application/json", &second};

    buf_put_text(&c->request, "}]]");
    long bytes = (long)c->request.len;
    int rv = buf_check(&c->request, "the request", e);
    /* Clear the buffer for the next request now. That only resets its length, so the current request's bytes
     * stay valid for libcurl to send. */
    buf_clear(&c->request);
    TRY(rv);
    TRY(has_handle(c) ? 0 : make_handle(c, s, e));
    if (writes) {
        snprintf(key, sizeof key, "Idempotency-Key: %" PRIx64 "-%" PRIx64, process_random(),
                 process_random());
    }
    curl->easy_setopt(c->easy, CURLOPT_HTTPHEADER, &headers);
    curl->easy_setopt(c->easy, CURLOPT_POSTFIELDSIZE, bytes);
    curl->easy_setopt(c->easy, CURLOPT_POSTFIELDS, c->request.data);
    rv = is_refused[writes] ? Q_DENIED : repeat(c, targets[writes], writes, bytes, timeout_ms, e);
    if (rv == Q_DENIED) {
        rv = repeat(c, targets[2], writes, bytes, timeout_ms, e);
        is_refused[writes] = rv != Q_DENIED;
    }
    return rv;
}

long calls_post(struct calls *c, const char *target, const char *body, uint64_t timeout_ms)
{
    const struct process_settings *s = process_settings();
    struct curl_slist login = {s->login, nullptr};
    struct curl_slist headers = {"Content-Type: application/json", s->login != nullptr ? &login : nullptr};
    struct error ignored;
    long status = 0;

    if (!has_handle(c) && make_handle(c, s, &ignored) != 0) {
        return 0;
    }
    curl->easy_setopt(c->easy, CURLOPT_HTTPHEADER, &headers);
    curl->easy_setopt(c->easy, CURLOPT_POSTFIELDSIZE, (long)strlen(body));
    curl->easy_setopt(c->easy, CURLOPT_POSTFIELDS, body);
    if (transfer(c, target, "", timeout_ms) == CURLE_OK) {
        const char *rows = strstr((const char *)c->answer.data, "\"rows\":[");

        c->row = rows != nullptr ? rows + 1 : "";
        curl->easy_getinfo(c->easy, CURLINFO_RESPONSE_CODE, &status);
    }
    c->node = (c->node + (status / 100 != 2)) % s->nodes;
    return status;
}

void calls_move(struct calls *to, struct calls *from)
{
    if (from->request.failed != Q_OK) {
        to->request.failed = from->request.failed;
    } else {
        buf_printf(&to->request, "}],%.*s", (int)from->request.len - 1, (const char *)from->request.data + 1);
    }
    calls_drop(from);
}

void calls_drop(struct calls *c)
{
    buf_clear(&c->request);
}

void calls_add(struct calls *c, const char *procedure, const char *names, const int64_t *values)
{
    buf_printf(&c->request, "%s[\"CALL \\\"file.%s.%s\\\"\",{", c->request.len > 0 ? "}]," : "[", c->name,
               procedure);
    for (size_t i = 0; *names != '\0'; i++) {
        size_t n = strcspn(names, " ");

        buf_printf(&c->request, "%s\"%.*s\":%" PRId64, i > 0 ? "," : "", (int)n, names, values[i]);
        names += n + (names[n] == ' ');
    }
}

void calls_add_data(struct calls *c, const uint8_t *p, size_t n)
{
    buf_put_text(&c->request, ",\"data\":\"x'");
    hex_put(&c->request, p, n);
    buf_put_text(&c->request, "'\"");
}

void calls_choose_result(struct calls *c, size_t index)
{
    const char *at = (const char *)c->answer.data;

    for (size_t i = 0; i <= index && at != NULL; i++) {
        at = strstr(at + 1, "\"rows\":[");
    }
    c->row = at != NULL ? at + 1 : "";
}

/* Finds COLUMN in the JSON of the result row by a plain text search. That is safe: the values are numbers,
 * base64 and lists of numbers, so none looks like a key. */
const char *calls_value(const struct calls *c, const char *column)
{
    size_t n = strlen(column);

    for (const char *at = c->row; (at = strstr(at, column)) != NULL; at++) {
        if (at[-1] == '"' && at[n] == '"' && at[n + 1] == ':') {
            return at + n + 2;
        }
    }
    return "";
}

int64_t calls_number(const struct calls *c, const char *column)
{
    return strtoll(calls_value(c, column), NULL, 10);
}

bool calls_next_data(struct calls *c, struct buf *to)
{
    const char *text = calls_value(c, "data"), *end = text[0] == '"' ? strchr(text + 1, '"') : NULL;

    if (end == NULL) {
        return false;
    }
    c->row = end;
    return base64_put_decoded(to, text + 1, (size_t)(end - text) - 1) && to->failed == Q_OK;
}
