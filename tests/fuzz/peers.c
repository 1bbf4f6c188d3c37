/* peers: cluster/transport/peers.h as strangers and members reach it: any bytes, in any pieces, before the
 * handshake; any frames behind one. What a member sent whole arrives as it was; nobody else is heard; and
 * whatever came before, a member still gets in. */
#include <string.h>

#include "cluster/transport/join_message.h"
#include "cluster/transport/peers.h"
#include "cluster/transport/session.h"
#include "tests/fuzz/target.h"
#include "tests/unit/cluster/intruder.h"

enum { CONNECTIONS_MAX = 3, PIECES_MAX = 40, SECOND_US = 1000000, HEARD_MAX = 64 * 1024 };

static const uint8_t cluster_id[CLUSTER_ID_BYTES] = {0xc1};

struct sim *sim; /* of the intruder, too */

struct scene {
    struct sim_node *node, *other;
    struct peers *peers;
    struct buf sent, heard; /* type, length and body of each frame of a member */
    bool guest_is_in;       /* somebody is about to ask to join, and knows the secret */
};

/* The other end of a connection. */
struct guest {
    struct intruder end;
    size_t said;
    uint64_t said_us; /* when it last said something */
};

/* ---- the node ---- */

static void describe(void *ctx, uint64_t id, struct meta_peer *ret_own, struct meta_peer *ret_seen)
{
    *ret_own = (struct meta_peer){.boots = id};
    *ret_seen = (struct meta_peer){.boots = 0};
}

static int check_life(void *ctx, uint64_t id, const struct meta_peer *seen, struct error *e)
{
    return 0;
}

static void met(void *ctx, uint64_t id, const struct meta_peer *life)
{
}

static uint64_t on_removed(void *ctx, uint64_t id)
{
    return 0;
}

static void introduced(void *ctx, uint64_t id, const char *address)
{
}

static void removal_reported(void *ctx, uint64_t by, uint64_t index)
{
}

static void on_moved(void *ctx, uint64_t id, const char *address)
{
    FUZZ_CHECK(id == 2 && address[0] != 0, "only the member that proved itself moves");
}

static void on_asked(void *ctx, uint64_t guest, const struct join_ask *ask)
{
    struct scene *s = ctx;
    struct join_answer busy = {.error = {.code = Q_BUSY, .text = "later"}};

    FUZZ_CHECK(s->guest_is_in, "only who proved the secret asks");
    FUZZ_CHECK(ask->address[0] != 0 && hello_address_ok(ask->address, strlen(ask->address)),
               "and says where it is");
    s->guest_is_in = false; /* once */
    if (ask->id % 2 == 0) {
        peers_answer_guest(s->peers, guest, &busy);
    }
}

static int on_admit(void *ctx, uint64_t id, uint64_t incarnation, struct error *e)
{
    return id == 2 ? 0 : error_set(e, Q_CONFLICT, "another directory has this id");
}

static void on_received(void *ctx, uint64_t from, uint8_t type, const uint8_t *body, size_t n)
{
    struct scene *s = ctx;
    FUZZ_CHECK(from == 2, "only the member that proved itself is heard");
    buf_put_u8(&s->heard, type);
    buf_put_blob(&s->heard, body, n);
}

static void on_up_or_down(void *ctx, uint64_t id)
{
}

static void on_refused(void *ctx, const char *address, uint64_t id, const struct error *why)
{
    FUZZ_CHECK(address[0] != 0 && why->code != Q_OK && why->text[0] != 0, "a refusal says whom and why");
    for (const char *p = why->text; *p != 0; p++) {
        FUZZ_CHECK(*p >= ' ' && *p <= '~', "in words fit for a log");
    }
}

static void scene_init(struct scene *s)
{
    static const struct peers_member members[] = {
        {.id = 1, .address = "one:1"}, {.id = 2, .address = "two:1"}, {.id = 3, .address = "three:1"}};
    static const struct peers_secrets secrets = {1, {{"correct horse battery staple", 28}}};
    struct peers_config config = {.self = {.id = 1,
                                           .incarnation = 101,
                                           .api_address = "http://one:4001",
                                           .secrets = &secrets,
                                           .admit = on_admit,
                                           .describe = describe,
                                           .check = check_life,
                                           .met = met,
                                           .removed = on_removed,
                                           .removal_reported = removal_reported,
                                           .introduced = introduced,
                                           .ctx = s},
                                  .listen = "one:1",
                                  .members = members,
                                  .count = 3,
                                  .received = on_received,
                                  .moved = on_moved,
                                  .asked_to_join = on_asked,
                                  .up = on_up_or_down,
                                  .down = on_up_or_down,
                                  .reconnected = on_up_or_down,
                                  .refused = on_refused};
    struct error e;

    *s = (struct scene){.peers = NULL};
    sim = sim_new(1);
    s->node = sim_node_new(sim, "one");
    s->other = sim_node_new(sim, "two");
    memcpy(config.self.cluster_id, cluster_id, sizeof config.self.cluster_id);
    config.env = sim_node_boot(s->node);
    FUZZ_CHECK(peers_open(&config, &s->peers, &e) == 0, e.text);
    sim_node_boot(s->other);
    buf_init(&s->sent, HEARD_MAX);
    buf_init(&s->heard, HEARD_MAX);
}

static void scene_close(struct scene *s)
{
    sim_node_kill(s->node);
    sim_node_kill(s->other);
    peers_free(s->peers);
    sim_free(sim);
    buf_close(&s->sent);
    buf_close(&s->heard);
}

static void wait(struct scene *s, uint64_t us)
{
    sim_run_until(sim, sim_now_us(sim) + us);
}

/* ---- the guest ---- */

static void say(struct guest *g, const void *p, size_t n)
{
    if (n > 0) {
        intruder_send(&g->end, p, n);
        g->said += n;
        g->said_us = env_now_us(g->end.env);
    }
}

/* Connects; a member (or whoever calls itself ID; 0: a guest) also shakes hands. */
static void guest_init(struct guest *g, struct scene *s, bool shakes, uint64_t id)
{
    *g = (struct guest){.said = 0};
    intruder_init(&g->end, sim_node_env(s->other), id);
    g->end.shakes = shakes;
    g->end.closes_refused = false;
    g->end.self.incarnation = 102;
    g->end.self.address = "two:1";
    if (id == 0) {
        g->end.self.guest = true;
        memset(g->end.self.cluster_id, 0, sizeof g->end.self.cluster_id);
    }
    intruder_dial(&g->end, "one:1");
    wait(s, SECOND_US / 50);
    g->said_us = env_now_us(g->end.env);
    FUZZ_CHECK(g->end.opened > 0, "a connection can be made");
}

/* So long that it may have been taken for dead: it sends no pings. */
static bool silent(const struct guest *g)
{
    return env_now_us(g->end.env) - g->said_us >= (SESSION_ACCEPTOR_IDLE_MS - 1000) * UINT64_C(1000);
}

static void guest_close(struct guest *g, struct scene *s)
{
    intruder_close(&g->end);
    wait(s, SECOND_US / 50);
    FUZZ_CHECK(g->end.conn == NULL, "a connection ends");
    intruder_free(&g->end);
}

/* A frame, whole or in two pieces, that must arrive if the guest is in and said nothing wrong before. */
static void say_frame(struct guest *g, struct scene *s, struct cursor *input)
{
    uint8_t type = cursor_u8(input);
    struct cursor body = input_bytes(input, 400);
    size_t n = FRAME_HEADER_BYTES + cursor_left(&body), first;
    uint8_t *bytes = malloc(n);

    FUZZ_CHECK(bytes != NULL, "there is memory");
    frame_write(bytes, type, 0, body.p, cursor_left(&body));
    if (intruder_is_in(&g->end)) {
        buf_put_u8(&s->sent, type);
        buf_put_blob(&s->sent, body.p, cursor_left(&body));
    }
    first = input_range(input, 0, (uint32_t)n);
    say(g, bytes, first);
    say(g, bytes + first, n - first);
    free(bytes);
}

/* What a guest may say, and a little that it may not. */
static void say_join(struct guest *g, struct cursor *input)
{
    static const struct join_ask ask = {.id = 4, .address = "four:1", .cluster_name = "c"};
    uint8_t frame[FRAME_HEADER_BYTES + JOIN_ASK_BYTES_MAX];
    struct buf body;

    buf_init(&body, JOIN_ASK_BYTES_MAX);
    join_ask_put(&body, &ask);
    for (unsigned edits = input_range(input, 0, 2); edits > 0; edits--) {
        size_t at = input_range(input, 0, (uint32_t)body.len - 1);
        body.data[at] = cursor_u8(input);
    }
    frame_write(frame, SESSION_JOIN, FRAME_CONTROL, body.data, body.len);
    say(g, frame, FRAME_HEADER_BYTES + body.len);
    buf_close(&body);
}

static void visit(struct scene *s, struct cursor *input)
{
    static const uint64_t ids[] = {2, 2, 0, 3};
    struct guest g;
    bool wrong = false;

    guest_init(&g, s, input_range(input, 0, 1) == 1, ids[input_range(input, 0, 3)]);
    s->guest_is_in = g.end.self.guest && intruder_is_in(&g.end);
    wrong = g.end.self.guest; /* whatever it says, it is not heard like a member */
    for (unsigned i = 0; i < PIECES_MAX && cursor_left(input) > 0; i++) {
        struct cursor raw;
        uint8_t control[FRAME_HEADER_BYTES];
        switch (input_range(input, 0, 7)) {
        case 0:
            wait(s, input_range(input, 0, 255) * UINT64_C(1000));
            wrong = wrong || silent(&g);
            break;
        case 1:
            raw = input_bytes(input, 400);
            wrong = wrong || cursor_left(&raw) > 0;
            say(&g, raw.p, cursor_left(&raw));
            break;
        case 2:
            frame_write(control, cursor_u8(input), FRAME_CONTROL, NULL, 0);
            wrong = true;
            say(&g, control, sizeof control);
            break;
        case 3: i = PIECES_MAX; break;
        case 4:
            wrong = true; /* for a member */
            say_join(&g, input);
            break;
        default:
            if (!wrong || g.end.self.guest) {
                say_frame(&g, s, input);
            }
        }
    }
    wait(s, SECOND_US / 10);
    if (!wrong) {
        FUZZ_CHECK(s->heard.len == s->sent.len &&
                       (s->sent.len == 0 || memcmp(s->heard.data, s->sent.data, s->sent.len) == 0),
                   "what a member sent is heard as it was");
    }
    FUZZ_CHECK(g.end.shakes || g.said <= HANDSHAKE_READ_MAX || g.end.conn == NULL,
               "a stranger that says much is not listened to");
    s->guest_is_in = false;
    FUZZ_CHECK(wrong || !g.end.shakes || g.end.self.id != 2 || intruder_is_in(&g.end), "a member stays in");
    guest_close(&g, s);
    buf_clear(&s->sent);
    buf_clear(&s->heard);
}

static void run(const uint8_t *p, size_t n)
{
    struct cursor input = cursor_of(p, n);
    struct guest member;
    struct scene s;

    scene_init(&s);
    for (unsigned i = input_range(&input, 1, CONNECTIONS_MAX); i > 0; i--) {
        visit(&s, &input);
    }
    guest_init(&member, &s, true, 2);
    FUZZ_CHECK(intruder_is_in(&member.end), "a member gets in, whatever came before");
    guest_close(&member, &s);
    scene_close(&s);
}

static void seeds(struct seeds *s, struct buf *b)
{
    put_choices(b, 1, 1, 0); /* two connections; a member's with two frames */
    for (unsigned i = 0; i < 2; i++) {
        put_choices(b, 5, 9);
        buf_put_u16(b, 0x0500);
        buf_put_bytes(b, "hello", 5);
        buf_put_u16(b, 0);
    }
    put_choices(b, 2, 6, 3, 0, 0, 1); /* ... and a stranger's with half a frame */
    buf_put_u16(b, 0x1000);
    uint8_t *to = buf_reserve(b, FRAME_HEADER_BYTES);
    frame_write(to, HANDSHAKE_HELLO, FRAME_CONTROL, "", 0);
    b->len += FRAME_HEADER_BYTES;
    put_choices(b, 0, 200);
    seeds_take(s, "visits", b);

    /* A stranger whose frame is too long by its header. */
    buf_put_zeros(b, 3);
    buf_put_u8(b, 1);
    buf_put_u16(b, 0x1000);
    to = buf_reserve(b, FRAME_HEADER_BYTES + HANDSHAKE_READ_MAX);
    memset(to, 0, FRAME_HEADER_BYTES + HANDSHAKE_READ_MAX);
    frame_write(to, HANDSHAKE_HELLO, FRAME_CONTROL, to + FRAME_HEADER_BYTES, HANDSHAKE_READ_MAX);
    b->len += FRAME_HEADER_BYTES;
    for (unsigned i = 0; i < 3; i++) {
        put_choices(b, 1, 340 >> 8, 340 & 255);
        buf_put_zeros(b, 340);
    }
    seeds_take(s, "long_hello", b);
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds, .cost = 8};
