#include "tests/unit/cluster/intruder.h"

static bool member(const void *transport, uint64_t id)
{
    return true;
}

static void describe(void *ctx, uint64_t id, struct meta_peer *ret_own, struct meta_peer *ret_seen)
{
    *ret_own = (struct meta_peer){.boots = id};
    *ret_seen = (struct meta_peer){.boots = 0};
}

static int check(void *ctx, uint64_t id, const struct meta_peer *seen, struct error *e)
{
    return 0;
}

static void met(void *ctx, uint64_t id, const struct meta_peer *life)
{
}

static uint64_t removed(void *ctx, uint64_t id)
{
    return 0;
}

static void introduced(void *ctx, uint64_t id, const char *address)
{
}

static void removal_reported(void *ctx, uint64_t by, uint64_t index)
{
}

static int admit(void *ctx, uint64_t id, uint64_t incarnation, struct error *e)
{
    return 0;
}

void intruder_init(struct intruder *i, struct env *env, uint64_t id)
{
    *i = (struct intruder){
        .env = env, .closes_refused = true, .secrets = {1, {{"correct horse battery staple", 28}}}};
    i->self = (struct peers_self){.id = id,
                                  .incarnation = 900,
                                  .cluster_id = {0xc1},
                                  .api_address = "",
                                  .address = "n2:9000",
                                  .command_version = COMMAND_VERSION_MAX,
                                  .secrets = &i->secrets,
                                  .member = member,
                                  .removed = removed,
                                  .removal_reported = removal_reported,
                                  .introduced = introduced,
                                  .admit = admit,
                                  .describe = describe,
                                  .check = check,
                                  .met = met};
    frame_decoder_init(&i->decoder, PEERS_FRAME_MAX);
}

void intruder_free(struct intruder *i)
{
    frame_decoder_close(&i->decoder);
}

static void say(struct intruder *i, struct buf *out)
{
    size_t n;
    uint8_t *bytes = buf_detach(out, &n);
    if (bytes != NULL) {
        env_send(i->env, i->conn, bytes, n);
    }
}

static void begin(struct intruder *i, enum handshake_role role)
{
    uint8_t nonce[HANDSHAKE_NONCE_BYTES];
    env_random(i->env, nonce, sizeof nonce);
    handshake_init(&i->handshake, &i->self, role, 1, nonce);
}

static void on_opened(void *owner)
{
    struct intruder *i = owner;
    i->opened++;
    if (i->shakes) {
        struct buf out;
        buf_init(&out, 2000);
        handshake_start(&i->handshake, &out);
        say(i, &out);
    }
}

static void on_frame(struct intruder *i, const struct frame *f)
{
    if (i->shakes && i->handshake.state == HANDSHAKE_RUNNING) {
        struct buf out;
        struct error e;
        buf_init(&out, 2000);
        i->refused = handshake_receive(&i->handshake, f, &out, &e) != 0;
        say(i, &out);
    } else {
        assert_in_range(i->n_frames, 0, INTRUDER_FRAMES_MAX - 1);
        i->frames[i->n_frames].type = f->type;
        i->frames[i->n_frames].flags = f->flags;
        i->frames[i->n_frames++].len = f->len;
        i->refused = i->refused || ((f->flags & FRAME_CONTROL) != 0 && f->type == HANDSHAKE_REFUSED);
    }
    if (i->refused && i->closes_refused) {
        intruder_close(i);
    }
}

static void on_received(void *owner, const uint8_t *bytes, size_t n)
{
    struct intruder *i = owner;
    struct cursor in = cursor_of(bytes, n);
    while (cursor_left(&in) > 0) {
        struct frame f;
        struct error e;
        bool whole;
        assert_int_equal(frame_decode(&i->decoder, &in, &f, &whole, &e), 0);
        if (whole) {
            on_frame(i, &f);
        }
    }
}

static void on_drained(void *owner)
{
}

static void on_closed(void *owner, const struct error *why)
{
    struct intruder *i = owner;
    i->closed++;
    i->closed_us = sim_now_us(sim);
    i->conn = NULL;
}

static const struct env_conn_callbacks callbacks = {on_opened, on_received, on_drained, on_closed};

void intruder_dial(struct intruder *i, const char *address)
{
    begin(i, HANDSHAKE_DIALLER);
    i->conn = env_connect(i->env, address, &callbacks, i);
}

void intruder_accept(struct intruder *i, struct env_conn *conn)
{
    begin(i, HANDSHAKE_ACCEPTOR);
    i->conn = conn;
    i->opened++;
    env_conn_accept(i->env, conn, &callbacks, i);
}

void intruder_send(struct intruder *i, const void *bytes, size_t n)
{
    if (i->conn != NULL) {
        env_send(i->env, i->conn, memcpy(malloc(n), bytes, n), n);
    }
}

void intruder_send_frame(struct intruder *i, uint8_t type, uint8_t flags, const void *body, size_t n)
{
    uint8_t *bytes = malloc(FRAME_HEADER_BYTES + n);
    frame_write(bytes, type, flags, body, n);
    intruder_send(i, bytes, FRAME_HEADER_BYTES + n);
    free(bytes);
}

void intruder_close(struct intruder *i)
{
    if (i->conn != NULL) {
        env_conn_close(i->env, i->conn);
    }
}

bool intruder_is_in(const struct intruder *i)
{
    return i->conn != NULL && i->handshake.state == HANDSHAKE_DONE;
}
