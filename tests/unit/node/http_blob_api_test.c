/* /v1/blobs when the replica fails or is slow. The rest is in tests/sessions/route_blob.session. */
#include "http/data/blob_api.h"
#include "tests/unit/node/copy_world.h"

enum { PIECE = BLOB_PIECE_BYTES, LARGE = 2 * PIECE + 1000, TOO_MUCH = 30000000 };

/* Bytes that differ from piece to piece; static. */
static const uint8_t *large(void)
{
    static uint8_t bytes[LARGE];

    for (size_t i = 0; i < LARGE; i++) {
        bytes[i] = (uint8_t)(i * 7 + i / 1000);
    }
    return bytes;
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

    assert_int_equal(ask(s->w, "PUT", "/v1/blobs/a", "", "old").status, 200);
    world_say(w, fd, "PUT /v1/blobs/a HTTP/1.1\r\nHost: h\r\nContent-Length: 525288\r\n\r\n");
    world_send(w, fd, large(), LARGE - 1);
    wait_for_uploads(s, 1);
    world_leave(fd);
    wait_for_uploads(s, 0);
    copy_world_expect_get(s, "/v1/blobs/a", 200, "old");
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
    assert_int_equal(copy_world_send(s, "PUT", "/v1/blobs/a", large(), LARGE), 200);
    copy_world_get(s, "/v1/blobs/a");
    assert_memory_equal(s->body, large(), LARGE);
}

/* It has the name, perhaps by another node, before it has the pieces. */
COPY_TEST(a_piece_that_is_not_here_yet_is_waited_for)
{
    ask(s->w, "PUT", "/v1/blobs/a", "", "x");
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

COPY_TEST(a_full_disk_refuses_the_upload)
{
    error_set(&s->w->replica.fail, Q_NO_SPACE, "the disk is full");
    expect_part(ask(s->w, "PUT", "/v1/blobs/a", "", "x"), 507, "the disk is full");
}
