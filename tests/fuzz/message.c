/* message: raft_glue/core/message.h and raft_glue/core/configuration.h: each message of the core. What
 * decodes keeps the promises of message.h, and is encoded again to the same bytes. */
#include <string.h>

#include "raft_glue/core/configuration.h"
#include "raft_glue/core/message.h"
#include "tests/fuzz/target.h"

enum { BYTES_MAX = 64 * 1024 };

static void check_configuration(const struct raft_configuration *c)
{
    FUZZ_CHECK(c->n >= 1 && c->n <= CONFIGURATION_SERVERS_MAX,
               "a configuration has servers, and not too many");
    for (unsigned i = 0; i < c->n; i++) {
        FUZZ_CHECK(c->servers[i].id != 0, "a server has an id");
        FUZZ_CHECK(strlen(c->servers[i].address) <= CONFIGURATION_ADDRESS_MAX, "and no endless name");
        for (unsigned j = 0; j < i; j++) {
            FUZZ_CHECK(c->servers[i].id != c->servers[j].id, "of its own");
        }
    }
}

static void check_entries(const struct raft_append_entries *ae)
{
    uint64_t term = ae->prev_log_term;

    FUZZ_CHECK((ae->prev_log_index == 0) == (ae->prev_log_term == 0), "index and term are 0 together");
    FUZZ_CHECK(ae->n_entries <= MESSAGE_ENTRIES_MAX, "there are not too many entries");
    for (unsigned i = 0; i < ae->n_entries; i++) {
        const struct raft_entry *entry = &ae->entries[i];
        FUZZ_CHECK(entry->term >= term && entry->term <= ae->term && entry->term != 0,
                   "the terms of entries do not fall, nor pass the message's");
        term = entry->term;
        if (entry->type == RAFT_CHANGE) {
            struct raft_configuration c;
            FUZZ_CHECK(configuration_decode(entry->buf.base, entry->buf.len, &c, NULL) == 0,
                       "a configuration is well formed");
            raft_configuration_close(&c);
        }
    }
}

static void decode(const uint8_t *p, size_t n)
{
    struct raft_message m;
    struct error e;
    struct buf b;

    if (message_decode(p, n, 7, "n7", &m, &e) != 0) {
        FUZZ_CHECK(e.code == Q_MISMATCH || e.code == Q_CORRUPT || e.code == Q_TOO_BIG,
                   "a refusal has one of the codes that are promised");
        return;
    }
    if (m.type == RAFT_APPEND_ENTRIES) {
        check_entries(&m.append_entries);
    } else if (m.type == RAFT_INSTALL_SNAPSHOT) {
        check_configuration(&m.install_snapshot.conf);
    }
    buf_init(&b, BYTES_MAX);
    (void)message_encode(&m, NULL, &b, NULL);
    FUZZ_CHECK(b.len == n && memcmp(b.data, p, n) == 0, "a message is encoded in one way only");
    buf_close(&b);
    message_close(&m, false);
}

/* As it stands in the log and in meta. */
static void decode_configuration(const uint8_t *p, size_t n)
{
    struct raft_configuration c, copy;
    struct raft_buffer b;
    struct error e;

    if (configuration_decode(p, n, &c, &e) != 0) {
        FUZZ_CHECK(e.code == Q_CORRUPT || e.code == Q_TOO_BIG, "a refusal has one of the promised codes");
        return;
    }
    check_configuration(&c);
    FUZZ_CHECK(raft_configuration_encode(&c, &b) == 0, "it can be encoded");
    FUZZ_CHECK(configuration_decode(b.base, b.len, &copy, &e) == 0 && copy.n == c.n, "and read again");
    for (unsigned i = 0; i < c.n; i++) {
        FUZZ_CHECK(copy.servers[i].id == c.servers[i].id && copy.servers[i].role == c.servers[i].role &&
                       strcmp(copy.servers[i].address, c.servers[i].address) == 0,
                   "as it was");
    }
    raft_configuration_close(&copy);
    raft_configuration_close(&c);
    raft_free(b.base);
}

static void run(const uint8_t *p, size_t n)
{
    decode(p, n);
    decode_configuration(p, n);
}

static void seeds(struct seeds *s, struct buf *b)
{
    struct raft_configuration c, long_name;
    struct raft_buffer encoded;
    char command[] = "command", name[2 * CONFIGURATION_ADDRESS_MAX] = "";

    raft_configuration_init(&c);
    raft_configuration_init(&long_name);
    memset(name, 'n', sizeof name - 1);
    FUZZ_CHECK(raft_configuration_add(&c, 1, "n1", RAFT_VOTER) == 0 &&
                   raft_configuration_add(&c, 2, "n2", RAFT_SPARE) == 0 &&
                   raft_configuration_add(&long_name, 3, name, RAFT_VOTER) == 0 &&
                   raft_configuration_encode(&c, &encoded) == 0,
               "there is memory");
    seeds_add(s, "configuration", encoded.base, encoded.len);

    struct raft_entry entries[] = {{.term = 6, .type = RAFT_COMMAND, .buf = {.base = command, .len = 7}},
                                   {.term = 7, .type = RAFT_BARRIER},
                                   {.term = 7, .type = RAFT_CHANGE, .buf = encoded}};
    const struct {
        const char *name;
        struct raft_message message;
    } messages[] = {
        {"append_entries",
         {.type = RAFT_APPEND_ENTRIES,
          .append_entries = {.version = 1,
                             .term = 7,
                             .prev_log_index = 41,
                             .prev_log_term = 6,
                             .leader_commit = 40,
                             .entries = entries,
                             .n_entries = 3}}},
        {"append_entries_result",
         {.type = RAFT_APPEND_ENTRIES_RESULT, .append_entries_result = {.term = 7, .last_log_index = 44}}},
        {"request_vote",
         {.type = RAFT_REQUEST_VOTE, .request_vote = {.term = 8, .candidate_id = 2, .pre_vote = true}}},
        {"request_vote_result",
         {.type = RAFT_REQUEST_VOTE_RESULT, .request_vote_result = {.term = 8, .vote_granted = true}}},
        {"install_snapshot",
         {.type = RAFT_INSTALL_SNAPSHOT,
          .install_snapshot = {.term = 9, .last_index = 1000, .last_term = 8, .conf_index = 77, .conf = c}}},
        {"long_name",
         {.type = RAFT_INSTALL_SNAPSHOT,
          .install_snapshot =
              {.term = 9, .last_index = 1000, .last_term = 8, .conf_index = 77, .conf = long_name}}},
        {"timeout_now", {.type = RAFT_TIMEOUT_NOW, .timeout_now = {.term = 9}}},
    };
    for (size_t i = 0; i < sizeof messages / sizeof messages[0]; i++) {
        (void)message_encode(&messages[i].message, NULL, b, NULL);
        seeds_take(s, messages[i].name, b);
    }
    raft_configuration_close(&c);
    raft_configuration_close(&long_name);
    raft_free(encoded.base);
}

const struct fuzz_target fuzz_target = {.run = run, .seeds = seeds};
