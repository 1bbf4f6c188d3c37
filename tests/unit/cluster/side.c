#include "tests/unit/cluster/side.h"

#include "base/rng.h"

static bool is_member(const void *peers, uint64_t id)
{
    const struct side *s = peers;
    for (size_t i = 0; i < 4; i++) {
        if (s->members[i] == id && id != s->self.id && id != s->gone) {
            return true;
        }
    }
    return false;
}

static uint64_t removed(void *ctx, uint64_t id)
{
    const struct side *s = ctx;
    return id == s->gone ? s->gone_at : 0;
}

static void introduced(void *ctx, uint64_t id, const char *address)
{
    struct side *s = ctx;
    s->introduced = id;
    snprintf(s->introduced_at, sizeof s->introduced_at, "%s", address);
}

static void removal_reported(void *ctx, uint64_t by, uint64_t index)
{
    struct side *s = ctx;
    s->told_by = by;
    s->told_at = index;
}

static int admit(void *ctx, uint64_t id, uint64_t incarnation, struct error *e)
{
    struct side *s = ctx;
    if (s->full) {
        return error_set(e, Q_CONFLICT, "incarnation 77 has the id");
    }
    s->admitted_id = id;
    s->admitted_incarnation = incarnation;
    return 0;
}

static void describe(void *ctx, uint64_t id, struct meta_peer *ret_own, struct meta_peer *ret_seen)
{
    struct side *s = ctx;
    *ret_own = s->own;
    *ret_seen = s->seen;
}

static int check(void *ctx, uint64_t id, const struct meta_peer *seen, struct error *e)
{
    struct side *s = ctx;
    s->heard = *seen;
    return s->stale ? error_set(e, Q_CONFLICT, "the other side, %d, has seen more of us", (int)id) : 0;
}

static void met(void *ctx, uint64_t id, const struct meta_peer *life)
{
    struct side *s = ctx;
    s->met = *life;
}

struct side side_of(uint64_t id)
{
    struct side s = {
        .self = {.id = id,
                 .incarnation = 100 + id,
                 .api_address = id == 1 ? "http://one:4001" : "http://two:4001",
                 .address = id == 1 ? "one:7001" : "two:7001",
                 .member = is_member,
                 .removed = removed,
                 .removal_reported = removal_reported,
                 .introduced = introduced,
                 .admit = admit,
                 .describe = describe,
                 .check = check,
                 .met = met},
        .secrets = {1, {{"correct horse battery staple", 28}}},
        .members = {1, 2, 3},
    };
    memset(s.self.cluster_id, 0xc1, sizeof s.self.cluster_id);
    return s;
}

void side_take_wrong_secret(struct side *s)
{
    memcpy(s->secrets.secret[0].bytes, "wrong", 5);
}

void side_begin(struct side *s, enum handshake_role role, uint64_t wanted)
{
    static struct rng rng = {{1, 2, 3, 4}};
    uint8_t nonce[HANDSHAKE_NONCE_BYTES];

    rng_fill(&rng, nonce, sizeof nonce);
    if (s->has_tried_tls) {
        put_le64(nonce + sizeof nonce - 8, HANDSHAKE_TRIED_TLS);
    }
    s->self.ctx = s;
    s->self.peers = s;
    s->self.secrets = &s->secrets;
    handshake_init(&s->h, &s->self, role, wanted, nonce);
    handshake_protect(&s->h, &s->protection);
}

struct message message_of(uint8_t type, const void *body, size_t n)
{
    struct message m = {.len = FRAME_HEADER_BYTES + n};

    assert_in_range(m.len, 0, sizeof m.bytes);
    frame_write(m.bytes, type, FRAME_CONTROL, body, n);
    return m;
}

static struct message take(struct buf *b)
{
    struct message m = {.len = b->len};

    assert_int_equal(b->failed, Q_OK);
    assert_in_range(m.len, 0, sizeof m.bytes);
    if (m.len > 0) {
        memcpy(m.bytes, b->data, m.len);
    }
    buf_close(b);
    return m;
}

int side_deliver(struct side *s, const struct message *in, struct message *ret_out)
{
    struct cursor bytes = cursor_of(in->bytes, in->len);
    struct frame_decoder d;
    struct frame f;
    struct error e;
    struct buf out;
    bool whole;

    frame_decoder_init(&d, HANDSHAKE_READ_MAX);
    assert_int_equal(frame_decode(&d, &bytes, &f, &whole, &e), 0);
    assert_true(whole);
    assert_int_equal(cursor_left(&bytes), 0);
    buf_init(&out, HANDSHAKE_READ_MAX);
    int rc = handshake_receive(&s->h, &f, &out, &s->why);
    *ret_out = take(&out);
    return rc;
}

struct message side_message(struct side *dialler, struct side *acceptor, uint64_t wanted, unsigned which)
{
    struct message in;
    struct buf hello;

    side_begin(dialler, HANDSHAKE_DIALLER, wanted);
    side_begin(acceptor, HANDSHAKE_ACCEPTOR, 0);
    buf_init(&hello, HANDSHAKE_READ_MAX);
    handshake_start(&dialler->h, &hello);
    struct message m = take(&hello);
    for (unsigned i = 0; i < which; i++) {
        in = m;
        assert_int_equal(side_deliver(i % 2 == 0 ? acceptor : dialler, &in, &m), 0);
    }
    return m;
}

void side_converse(struct side *dialler, struct side *acceptor, uint64_t wanted)
{
    struct message in, m = side_message(dialler, acceptor, wanted, 0);

    for (struct side *to = acceptor; m.len > 0 && to->h.state == HANDSHAKE_RUNNING;
         to = to == acceptor ? dialler : acceptor) {
        in = m;
        side_deliver(to, &in, &m);
    }
}
