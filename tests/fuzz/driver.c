/* driver: raft_glue/core/driver.h, and members that send it any messages that decode, whether Raft allows
 * them or not, between its own timeouts, writes and compactions. It may fail with an error, which stops a
 * node; no assertion fails, and neither it nor libraft touches memory that is not theirs. */
#include "tests/fuzz/target.h"
#include "tests/unit/raft_glue/server.h"

enum { INDEX_MAX = 12, ACTS_MAX = 60 };

/* Each act has six bytes: this, and five numbers. */
enum act { APPEND, RESULT, VOTE, VOTED, INSTALL, CAMPAIGN, TIMEOUT, WRITE, SUBMIT, COMPACT, STAGE, ACTS };

/* Small, so that they meet those of the log; or the largest. */
static uint64_t index_of(uint8_t n)
{
    return n == UINT8_MAX ? UINT64_MAX : n % INDEX_MAX;
}

/* The server's own, or one next to it. */
static uint64_t term_of(const struct server *s, uint8_t n)
{
    return driver_term(s->driver) + (n % 4 == 1) - (n % 4 == 2);
}

/* As the network brings it. */
static int hear(struct server *s, struct raft_message sent)
{
    struct raft_message m;
    struct buf bytes;
    struct error e;
    int rv = 0;

    buf_init(&bytes, MESSAGE_BYTES_MAX);
    (void)message_encode(&sent, NULL, &bytes, &e);
    if (sent.type == RAFT_INSTALL_SNAPSHOT) {
        message_close(&sent, false);
    }
    if (message_decode(bytes.data, bytes.len, sent.server_id, "member", &m, &e) == 0) {
        rv = driver_receive(s->driver, s->now_ms, &m, &e);
        rv = rv == 0 ? server_work(s, rv) : rv;
        message_close(&m, true);
    }
    buf_close(&bytes);
    return rv;
}

static int hear_append(struct server *s, uint64_t from, uint64_t term, const uint8_t *n)
{
    uint64_t prev = index_of(n[1]), prev_term = n[2] < 128 ? log_term(&s->log, prev) : n[2] % 4;
    struct script script;

    script_append(&script, from, term, prev, prev_term, index_of(n[3]));
    for (unsigned i = 0; i < n[4] % 4u; i++) {
        if (i + 1 == n[4] / 4u % 4) {
            script_configuration(&script, term, 1 + n[4] / 16u % 4, n[4] / 64u);
        } else {
            script_command(&script, term, "command");
        }
    }
    return hear(s, script.message);
}

static int act(struct server *s, enum act what, const uint8_t *n)
{
    uint64_t from = 2 + n[0] / 4u % 3, term = term_of(s, n[0]), index = index_of(n[1]), configured;
    struct raft_message campaign = {.type = RAFT_TIMEOUT_NOW, .server_id = from};
    bool installs = s->install.index != 0;

    switch (what) {
    case APPEND: return hear_append(s, from, term, n);
    case RESULT: return hear(s, append_result(from, term, index_of(n[2]), index));
    case VOTE: return hear(s, vote_request(from, term, index, n[2] % 4, n[3] & 1, n[3] & 2));
    case VOTED: return hear(s, vote_result(from, term, n[1] & 1, n[1] & 2));
    case INSTALL: return hear(s, install_request(from, term, index, term - n[2] % 2));
    case CAMPAIGN:
        campaign.timeout_now = (struct raft_timeout_now){
            .term = term, .last_log_index = index, .last_log_term = log_term(&s->log, index)};
        return hear(s, campaign);
    case TIMEOUT: server_timeout(s); break;
    case WRITE: installs ? server_install(s) : server_write_all(s); break;
    case SUBMIT: server_work(s, driver_submit(s->driver, s->now_ms, LOG_COMMANDS, "a", 1, &s->error)); break;
    case COMPACT:
        driver_committed_configuration(s->driver, &configured);
        index = driver_applicable(s->driver);
        if (!installs && index > 1 && index > s->snapshot.index && index >= configured &&
            index < s->log.written) {
            server_compact(s, index, n[1] % 3);
        }
        break;
    case STAGE: return s->fetch.index != 0 ? server_stage(s, s->fetch.index, s->fetch.term) : 0;
    case ACTS: break;
    }
    return 0;
}

static void run(const uint8_t *p, size_t n)
{
    struct cursor input = cursor_of(p, n);
    struct server s;
    int rv = 0;

    server_init(&s, 1);
    server_begin(&s, 3);
    if (cursor_u8(&input) % 2 == 1) {
        server_lead(&s);
    }
    for (unsigned i = 0; rv == 0 && i < ACTS_MAX && cursor_left(&input) >= 6; i++) {
        enum act what = (enum act)(cursor_u8(&input) % ACTS);
        rv = act(&s, what, cursor_bytes(&input, 5));
    }
    server_close(&s);
}

#define DO(what) what, 0, 0, 0, 0, 0

static void seeds(struct seeds *s, struct buf *b)
{
    put_choices(b, 0, APPEND, 1, 1, 0, 0, 3, DO(WRITE), APPEND, 0, 4, 0, 4, 2 + 4 + 48, DO(WRITE),
                DO(COMPACT), APPEND, 5, 4, 0, 5, 2, VOTE, 1, 9, 3, 2, 0, CAMPAIGN, 0, 6, 0, 0, 0, VOTED, 0, 1,
                0, 0, 0);
    seeds_take(s, "follows", b);
    put_choices(b, 0, INSTALL, 1, 8, 0, 0, 0, DO(STAGE), APPEND, 0, 8, 130, 8, 1, DO(WRITE), APPEND, 0, 8, 0,
                9, 2, DO(WRITE), DO(TIMEOUT));
    seeds_take(s, "installs", b);
    put_choices(b, 1, DO(SUBMIT), DO(SUBMIT), DO(WRITE), RESULT, 0, 4, 0, 0, 0, DO(COMPACT), RESULT, 4, 1, 2,
                0, 0, DO(TIMEOUT), DO(SUBMIT), RESULT, 4, 4, 0, 0, 0, DO(TIMEOUT), APPEND, 1, 4, 0, 5, 1);
    seeds_take(s, "leads", b);
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds};
