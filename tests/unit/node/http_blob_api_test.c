/* /v1/blobs. The replica is a fake one; the store is real. */
#include "http/data/blob_api.h"
#include "tests/unit/node/copy_world.h"

enum { PIECE = BLOB_PIECE_BYTES, LARGE = 2 * PIECE + 1000, TOO_MUCH = 30000000 };

/* Sends a request with N bytes of body, in two parts; returns the status. HEADERS: lines that end in \r\n. */
static int request(struct copy_world *s, const char *method, const char *target, const char *headers,
                   const void *p, size_t n)
{
    struct http_world *w = &s->w->http;
    char head[1000];
    int fd = world_dial(w);

    snprintf(head, sizeof head,
             "%s %s HTTP/1.1\r\nHost: h\r\nConnection: close\r\n%sContent-Length: %zu\r\n\r\n", method,
             target, headers, n);
    world_say(w, fd, head);
    world_send(w, fd, p, n / 3);
    world_send(w, fd, (const char *)p + n / 3, n - n / 3);
    return copy_world_hear(s, fd);
}

static void put(struct copy_world *s, const char *target, const char *text)
{
    assert_int_equal(request(s, "PUT", target, "", text, strlen(text)), 200);
}

static bool has_header(const struct copy_world *s, const char *line)
{
    return memmem(s->heard.data, s->heard.len - s->body_len, line, strlen(line)) != NULL;
}

static void expect_text(struct copy_world *s, const char *text)
{
    s->body_len = s->body_len < 1000 ? s->body_len : 1000;
    if (memmem(s->body, s->body_len, text, strlen(text)) == NULL) {
        fail_msg("%d %.*s has no %s", s->status, (int)s->body_len, (const char *)s->body, text);
    }
}

/* Bytes that differ from piece to piece; static. */
static const uint8_t *large(void)
{
    static uint8_t bytes[LARGE];

    for (size_t i = 0; i < LARGE; i++) {
        bytes[i] = (uint8_t)(i * 7 + i / 1000);
    }
    return bytes;
}

COPY_TEST(a_blob_comes_back_as_it_was_put)
{
    copy_world_expect_get(s, "/v1/blobs/a", 404, "{\"error\":\"no such blob\",\"reason\":\"not_found\"}");
    copy_world_expect_get(s, "/v1/blobs", 200, "{\"blobs\":[],\"more\":false}");
    assert_int_equal(request(s, "PUT", "/v1/blobs/dir/a%20b", "Content-Type: image/png\r\n", large(), LARGE),
                     200);
    expect_text(s, "{\"size\":525288,\"sha256\":\"");
    assert_int_equal(copy_world_get(s, "/v1/blobs/dir/a%20b"), 200);
    assert_int_equal(s->body_len, LARGE);
    assert_memory_equal(s->body, large(), LARGE);
    assert_true(has_header(s, "Content-Type: image/png\r\n"));
    assert_true(has_header(s, "Content-Length: 525288\r\n"));
    request(s, "PUT", "/v1/blobs/empty", "", "", 0);
    copy_world_expect_get(s, "/v1/blobs/empty", 200, "");
    copy_world_get(s, "/v1/blobs?prefix=dir/");
    expect_text(s, "{\"blobs\":[{\"name\":\"dir/a b\",\"size\":525288,");
    copy_world_get(s, "/v1/blobs?limit=1");
    expect_text(s, "\"more\":true,\"next\":\"dir/a b\"}");
    copy_world_get(s, "/v1/blobs?after=dir/a+b");
    expect_text(s, "{\"blobs\":[{\"name\":\"empty\",\"size\":0,");
    request(s, "DELETE", "/v1/blobs/empty", "", "", 0);
    expect_text(s, "{\"deleted\":true,");
    request(s, "DELETE", "/v1/blobs/empty", "", "", 0);
    expect_text(s, "{\"deleted\":false,");
}

/* Else a page that somebody has stored could use the node in the name of who opens it. */
COPY_TEST(a_blob_is_no_page_of_the_node)
{
    request(s, "PUT", "/v1/blobs/p", "Content-Type: text/html\r\n", "<script>", 8);
    copy_world_expect_get(s, "/v1/blobs/p", 200, "<script>");
    assert_true(has_header(s, "Content-Security-Policy: sandbox\r\n"));
    assert_true(has_header(s, "X-Content-Type-Options: nosniff\r\n"));
    copy_world_get(s, "/db/query?q=SELECT+1");
    assert_int_equal(request(s, "POST", "/db/execute", "",
                             "[\"UPDATE blob_names SET type = 'a' || char(13, 10) || 'X-Other: 1'\"]", 69),
                     200);
    copy_world_get(s, "/v1/blobs/p");
    assert_true(has_header(s, "Content-Type: application/octet-stream\r\n"));
    assert_int_equal(request(s, "PUT", "/v1/blobs/a%0d%0ab", "", "x", 1), 400);
}

COPY_TEST(conditions_are_those_of_http)
{
    static const char tag[] =
        "\"2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881\""; /* of x */
    char line[200];

    assert_int_equal(request(s, "PUT", "/v1/blobs/a", "If-Match: *\r\n", "x", 1), 412);
    assert_int_equal(request(s, "PUT", "/v1/blobs/a", "If-None-Match: *\r\n", "x", 1), 200);
    snprintf(line, sizeof line, "ETag: %s\r\n", tag);
    assert_true(has_header(s, line));
    assert_int_equal(request(s, "PUT", "/v1/blobs/a", "If-None-Match: *\r\n", "y", 1), 412);
    assert_int_equal(request(s, "PUT", "/v1/blobs/a", "If-Match: \"7\"\r\n", "y", 1), 400);
    snprintf(line, sizeof line, "If-None-Match: %s\r\n", tag);
    assert_int_equal(request(s, "GET", "/v1/blobs/a", line, "", 0), 304);
    snprintf(line, sizeof line, "If-Match: %s\r\n", tag);
    assert_int_equal(request(s, "PUT", "/v1/blobs/a", line, "y", 1), 200);
    assert_int_equal(request(s, "DELETE", "/v1/blobs/a", line, "", 0), 412);
    copy_world_expect_get(s, "/v1/blobs/a", 200, "y");
}

COPY_TEST(a_repeated_upload_with_a_key_gets_the_first_answer)
{
    static const char headers[] = "If-None-Match: *\r\nIdempotency-Key: k\r\n";
    char first[200];

    request(s, "PUT", "/v1/blobs/a", headers, "x", 1);
    snprintf(first, sizeof first, "%.*s", (int)s->body_len, (const char *)s->body);
    request(s, "PUT", "/v1/blobs/a", headers, "x", 1);
    copy_world_expect(s, 200, first);
    assert_int_equal(request(s, "PUT", "/v1/blobs/a", headers, "y", 1), 422);
}

static void wait_for_uploads(struct copy_world *s, unsigned n)
{
    while (s->w->api->upload_count != n) {
        world_turn(&s->w->http);
    }
}

COPY_TEST(an_upload_that_breaks_leaves_the_old_blob)
{
    struct http_world *w = &s->w->http;
    int fd = world_dial(w);

    put(s, "/v1/blobs/a", "old");
    world_say(w, fd, "PUT /v1/blobs/a HTTP/1.1\r\nHost: h\r\nContent-Length: 525288\r\n\r\n");
    world_send(w, fd, large(), LARGE - 1);
    wait_for_uploads(s, 1);
    world_leave(fd);
    wait_for_uploads(s, 0);
    copy_world_expect_get(s, "/v1/blobs/a", 200, "old");
}

COPY_TEST(what_is_too_large_is_refused_before_it_comes)
{
    int fd = world_dial(&s->w->http);

    world_say(&s->w->http, fd, "PUT /v1/blobs/a HTTP/1.1\r\nHost: h\r\nContent-Length: 1073741825\r\n\r\n");
    copy_world_hear(s, fd);
    assert_int_equal(s->status, 413);
    expect_text(s, "1073741824");
}

static unsigned failing; /* which request */

static void fail_once(struct replica *r, const struct command *command)
{
    r->fail.code = r->submitted == failing ? Q_NO_LEADER : Q_OK;
}

/* Request N from now on fails. */
static void let_fail(struct copy_world *s, unsigned n)
{
    failing = s->w->replica.submitted + n;
    s->w->replica.asked = fail_once;
}

COPY_TEST(a_piece_is_sent_again_after_an_election)
{
    let_fail(s, 0);
    assert_int_equal(request(s, "PUT", "/v1/blobs/a", "", large(), LARGE), 200);
    copy_world_get(s, "/v1/blobs/a");
    assert_memory_equal(s->body, large(), LARGE);
}

/* It has the name, perhaps by another node, before it has the pieces. */
COPY_TEST(a_piece_that_is_not_here_yet_is_waited_for)
{
    request(s, "PUT", "/v1/blobs/a", "", "x", 1);
    let_fail(s, 1);
    copy_world_expect_get(s, "/v1/blobs/a", 200, "x");
    assert_int_equal(s->w->replica.seen.level, READ_LINEARIZABLE);
}

/* The pieces that the replica has, and one that has come, are all that an upload takes. */
COPY_TEST(an_upload_takes_no_more_memory_than_some_pieces)
{
    struct http_world *w = &s->w->http;
    static const uint8_t zeros[64 * 1024];
    int fd = world_dial(w), size = 64 * 1024;
    size_t sent = 0;

    setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &size, sizeof size);
    s->w->replica.holds = true;
    world_say(w, fd, "PUT /v1/blobs/a HTTP/1.1\r\nHost: h\r\nContent-Length: 100000000\r\n\r\n");
    for (unsigned idle = 0; idle < 100 && sent < TOO_MUCH; idle++) {
        ssize_t n = send(fd, zeros, sizeof zeros, MSG_DONTWAIT | MSG_NOSIGNAL);
        sent += n > 0 ? (size_t)n : 0;
        idle = n > 0 ? 0 : idle;
        world_turn(w);
    }
    assert_true(sent < TOO_MUCH);
    assert_int_equal(s->w->replica.held_count, BLOB_UPLOAD_WINDOW);
    world_leave(fd);
    fake_replica_release(&s->w->replica);
    wait_for_uploads(s, 0);
}

COPY_TEST(the_audit_has_the_blob_and_not_its_pieces)
{
    static const char on[] = "[\"CALL audit.configure\"]";

    request(s, "POST", "/db/execute", "", on, strlen(on));
    request(s, "PUT", "/v1/blobs/a", "", large(), LARGE);
    copy_world_get(s, "/db/query?q=SELECT+request+FROM+quorate_audit+WHERE+statement+LIKE+'%25blob%25'");
    expect_text(s, "\"values\":[[\"PUT /v1/blobs/a\"]]");
}

COPY_TEST(a_full_disk_refuses_the_upload)
{
    error_set(&s->w->replica.fail, Q_NO_SPACE, "the disk is full");
    assert_int_equal(request(s, "PUT", "/v1/blobs/a", "", "x", 1), 507);
    expect_text(s, "the disk is full");
}

/* Ends of the pieces are where a mistake of one byte would be. */
COPY_TEST(a_range_gives_that_part)
{
    static const struct {
        const char *range;
        int status;
        size_t from, n;
    } cases[] = {
        {"bytes=0-0", 206, 0, 1},
        {"bytes=262143-262144", 206, PIECE - 1, 2},
        {"bytes=262144-524287", 206, PIECE, PIECE},
        {"bytes=100-", 206, 100, LARGE - 100},
        {"bytes=525287-9999999", 206, LARGE - 1, 1},
        {"bytes=-1001", 206, LARGE - 1001, 1001},
        {"bytes=-9999999", 206, 0, LARGE},
        {"bytes=0-1,5-6", 200, 0, LARGE},
        {"bytes=5-4", 200, 0, LARGE},
        {"lines=1-2", 200, 0, LARGE},
        {"bytes=1-2\r\nIf-Range: \"other\"", 200, 0, LARGE},
    };

    request(s, "PUT", "/v1/blobs/a", "", large(), LARGE);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char line[100];

        snprintf(line, sizeof line, "Range: %s\r\n", cases[i].range);
        request(s, "GET", "/v1/blobs/a", line, "", 0);
        if (s->status != cases[i].status || s->body_len != cases[i].n ||
            memcmp(s->body, large() + cases[i].from, cases[i].n) != 0) {
            fail_msg("%s: %d, %zu bytes", cases[i].range, s->status, s->body_len);
        }
    }
    request(s, "GET", "/v1/blobs/a", "Range: bytes=262143-262144\r\n", "", 0);
    assert_true(has_header(s, "Content-Range: bytes 262143-262144/525288\r\n"));
    assert_int_equal(request(s, "GET", "/v1/blobs/a", "Range: bytes=525288-\r\n", "", 0), 416);
    assert_true(has_header(s, "Content-Range: bytes */525288\r\n"));
    assert_int_equal(request(s, "GET", "/v1/blobs/a", "Range: bytes=-0\r\n", "", 0), 416);
    assert_int_equal(request(s, "HEAD", "/v1/blobs/a", "Range: bytes=0-0\r\n", "", 0), 200);
    assert_true(has_header(s, "Content-Length: 525288\r\n"));
}

COPY_TEST(a_damaged_piece_cuts_the_client_off)
{
    static const char damage[] =
        "[\"UPDATE blob_pieces SET data = zeroblob(length(data)) WHERE length(data) < 2000\"]";

    request(s, "PUT", "/v1/blobs/a", "", large(), LARGE);
    request(s, "POST", "/db/execute", "", damage, strlen(damage));
    assert_int_equal(copy_world_get(s, "/v1/blobs/a"), 200);
    assert_int_equal(s->body_len, 2 * PIECE);
}
