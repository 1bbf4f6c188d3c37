#include "tests/unit/node/net_world.h"

#define TLS_TEST(name) NET_TEST_WITH(name, .tls = ENV_UV_TLS)

/* Carries bytes between a client and a server, through an env without TLS. */
struct relay {
    struct world old; /* its env alone */
    struct env_listener *listener;
    struct env_conn *in, *out; /* from the client, to the server */
    const char *to;
    char address[64];
    bool damages;
    unsigned ended;
};

static void pass(struct relay *r, struct env_conn *to, const uint8_t *bytes, size_t n, bool damage)
{
    uint8_t *copy = malloc(n);

    assert_non_null(copy);
    memcpy(copy, bytes, n);
    copy[n - 1] ^= damage ? 1 : 0;
    if (to != NULL) {
        env_send(r->old.env, to, copy, n);
    } else {
        free(copy);
    }
}

static void relay_opened(void *owner)
{
}

static void relay_from_client(void *owner, const uint8_t *bytes, size_t n)
{
    struct relay *r = owner;
    pass(r, r->out, bytes, n, r->damages);
}

static void relay_from_server(void *owner, const uint8_t *bytes, size_t n)
{
    struct relay *r = owner;
    pass(r, r->in, bytes, n, false);
}

static void relay_client_closed(void *owner, const struct error *why)
{
    struct relay *r = owner;

    r->in = NULL;
    r->ended++;
    if (r->out != NULL) {
        env_conn_close(r->old.env, r->out);
    }
}

static void relay_server_closed(void *owner, const struct error *why)
{
    struct relay *r = owner;

    r->out = NULL;
    r->ended++;
    if (r->in != NULL) {
        env_conn_close(r->old.env, r->in);
    }
}

static const struct env_conn_callbacks from_client = {relay_opened, relay_from_client, relay_opened,
                                                      relay_client_closed};
static const struct env_conn_callbacks from_server = {relay_opened, relay_from_server, relay_opened,
                                                      relay_server_closed};

static void relay_accepted(void *owner, struct env_conn *conn)
{
    struct relay *r = owner;

    r->in = conn;
    env_conn_accept(r->old.env, conn, &from_client, r);
    r->out = env_connect(r->old.env, r->to, &from_server, r);
}

/* The address where it listens. */
static const char *relay_open(struct relay *r, struct world *w, const struct server *to)
{
    struct env *env = open_second_env(&r->old, w, ENV_UV_PLAIN)->env;

    r->to = to->address;
    assert_int_equal(env_listen(env, "127.0.0.1:0", relay_accepted, r, &r->listener, &w->e), 0);
    snprintf(r->address, sizeof r->address, "127.0.0.1:%u", port_of(r->listener));
    return r->address;
}

static void relay_close(struct relay *r, struct world *w)
{
    run_until(w, &r->ended, 2);
    close_second_env(&r->old, w);
}

static struct env_protection protection_of(struct world *w, const struct end *end)
{
    struct env_protection p;

    env_conn_protection(w->env, end->conn, &p);
    return p;
}

TLS_TEST(bytes_are_encrypted_and_come_back_as_they_were_sent)
{
    s->ends[0].echo = true;
    end_connect(client, w, s->address);
    send_frames(client);

    expect_frames_back(client);

    struct env_protection here = protection_of(w, client), there = protection_of(w, &s->ends[0]);
    assert_true(here.encrypted && there.encrypted);
    assert_memory_equal(here.binding, there.binding, ENV_BINDING_BYTES);
}

TLS_TEST(each_connection_has_a_binding_of_its_own)
{
    struct end clients[2] = {{0}, {0}};

    for (unsigned i = 0; i < 2; i++) {
        end_connect(&clients[i], w, s->address);
        run_until(w, &clients[i].opened, 1);
    }

    struct env_protection one = protection_of(w, &clients[0]), other = protection_of(w, &clients[1]);
    assert_memory_not_equal(one.binding, other.binding, ENV_BINDING_BYTES);
    world_close(w);
}

TLS_TEST(what_is_sent_by_the_accepting_side_waits_for_the_handshake)
{
    end_connect(client, w, s->address);
    run_until(w, &s->accepted, 1);
    send_pattern(&s->ends[0], STEP);
    run_until(w, &client->got, 1);

    assert_true(protection_of(w, client).encrypted);
}

TLS_TEST(a_plain_connection_is_reported_as_such)
{
    struct world old; /* of a release that does not know TLS */
    s->ends[0].echo = true;

    end_connect(client, open_second_env(&old, w, ENV_UV_PLAIN), s->address);
    send_pattern(client, STEP);
    run_until(w, &client->got, 1);

    struct env_protection p = protection_of(w, &s->ends[0]);
    assert_true(p.possible && !p.encrypted);
    close_second_env(&old, w);
}

TLS_TEST(a_node_that_closes_on_tls_gets_no_plain_byte)
{
    struct world old; /* of a release that does not know TLS */
    struct server old_s = {0};
    server_listen(&old_s, open_second_env(&old, w, ENV_UV_PLAIN));
    old_s.ends[0].close_when_received = true;

    end_connect(client, w, old_s.address);
    send_pattern(client, STEP);
    run_until(w, &client->closed, 1);
    assert_int_equal(client->opened, 0);
    assert_int_equal(old_s.accepted, 1);
    close_second_env(&old, w);
}

NET_TEST_WITH(a_node_that_never_answers_the_handshake_is_given_up, .tls = ENV_UV_TLS,
              .connect_timeout_ms = 100)
{
    struct world old; /* of a release that does not know TLS */
    struct server old_s = {0};
    server_listen(&old_s, open_second_env(&old, w, ENV_UV_PLAIN));

    end_connect(client, w, old_s.address);
    run_until(w, &client->closed, 1);

    assert_int_equal(client->why, Q_TIMEOUT);
    assert_int_equal(client->opened, 0);
    close_second_env(&old, w);
}

TLS_TEST(garbage_after_the_first_byte_of_tls_ends_the_connection)
{
    static const uint8_t garbage[600] = {TLS_FIRST_BYTE, 'g', 'a', 'r', 'b', 'a', 'g', 'e'};
    int fd = raw_socket();
    raw_connect(fd, s);

    assert_int_equal(write(fd, garbage, sizeof garbage), sizeof garbage);
    run_until(w, &s->accepted, 1);
    run_until(w, &s->ends[0].closed, 1);

    assert_int_equal(s->ends[0].received, 0);
    assert_says(s->ends[0].text, "cannot encrypt the connection to 127.0.0.1");
    close(fd);
}

TLS_TEST(a_changed_byte_ends_the_connection_before_it_is_delivered)
{
    struct relay relay = {0};
    end_connect(client, w, relay_open(&relay, w, s));
    run_until(w, &client->opened, 1);
    send_pattern(client, STEP);
    run_until(w, &s->ends[0].got, 1);

    relay.damages = true;
    send_pattern(client, STEP);
    run_until(w, &s->ends[0].closed, 1);
    run_until(w, &client->closed, 1);

    assert_int_equal(s->ends[0].received, STEP);
    assert_int_equal(s->ends[0].why, Q_CORRUPT);
    assert_says(s->ends[0].text, "fails its checksum");
    relay_close(&relay, w);
}

/* Its step of the handshake may be on the thread. */
TLS_TEST(a_connection_can_be_closed_at_any_moment_of_the_handshake)
{
    struct end clients[7] = {{0}}, last = {0};

    for (unsigned i = 0; i < 7; i++) {
        end_connect(&clients[i], w, s->address);
        for (unsigned turns = 0; turns < i; turns++) {
            uv_run(&w->loop, UV_RUN_ONCE);
        }
        if (clients[i].conn != NULL) {
            env_conn_close(w->env, clients[i].conn);
        }
        run_until(w, &clients[i].closed, 1);
        assert_int_equal(clients[i].why, -1);
    }
    end_connect(&last, w, s->address); /* the world ends in the middle of this one */
    uv_run(&w->loop, UV_RUN_ONCE);
    world_close(w);
}
