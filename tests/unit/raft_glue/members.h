/* members: a group of real consensus members on simulated machines, with a network that delivers everything
 * in order but for what the test cuts. */
#ifndef QUORATE_TESTS_UNIT_RAFT_GLUE_MEMBERS_H
#define QUORATE_TESTS_UNIT_RAFT_GLUE_MEMBERS_H

#include "raft_glue/member/consensus.h"
#include "tests/lib/sim.h"
#include "tests/unit/test.h"

enum { MEMBERS_MAX = 5, MEMBERS_ELECTION_MS = 300, MEMBERS_HEARTBEAT_MS = 75 };

struct member {
    struct members *all;
    struct sim_node *node;
    struct env *env;
    struct consensus *c; /* NULL: switched off */
    struct consensus_config config;
    struct log_report report;
    uint64_t id, sent; /* messages given to the network */
    bool cut;          /* nothing comes or goes */
    bool deaf;         /* does not hear the core's messages, only those of reads */
    bool quiet;        /* changed() must not come now */
    unsigned changes, fatals;
    struct error fatal;
    struct error error; /* for the calls of a test */
    void (*on_changed)(struct member *);
};

struct members {
    struct sim *sim;
    unsigned count;
    struct consensus_server servers[MEMBERS_MAX];
    struct member member[MEMBERS_MAX + 1]; /* from 1 */
    struct list letters;
    struct error error; /* for the calls of a test */
};

/* The log of an open member. */
static inline struct log *log_of(const struct consensus *c)
{
    return consensus_parts(c)->files->log;
}

/* COUNT machines with the directory "data" and the ids 1 to COUNT; nothing is opened. */
void members_init(struct members *m, unsigned count);
void members_close(struct members *m);

/* MEMBERS_TEST(name) { ... } defines a test of M, three machines, and MEMBER_TEST(name) one of MEMBER, a
 * machine on its own. */
#define MEMBERS_TEST(name) TEST_CASE_OPENED(name, struct members, m, members_init(m, 3), members_close(m))
#define MEMBER_TEST(name)                                                                                    \
    static void name##_alone(struct member *member);                                                         \
    TEST_CASE_OPENED(name, struct members, m, members_init(m, 1), members_close(m))                          \
    {                                                                                                        \
        name##_alone(&m->member[1]);                                                                         \
    }                                                                                                        \
    static void name##_alone(struct member *member)

/* consensus_open() and consensus_start() with an empty database; fails the test if they do. */
void member_start(struct member *member);
void members_start(struct members *m);
/* As members_start(), and waits for a leader, which is returned. */
struct member *members_start_and_lead(struct members *m);
int member_open(struct member *member, struct error *e);
/* Starts one that is alone, and waits until it leads. */
void member_lead(struct member *member);
/* Power loss, then a fresh process without a consensus. */
void member_crash(struct member *member);
/* The same, and member_start(). */
void member_restart(struct member *member);
/* After a crash: as if somebody had emptied data/log. */
void member_lose_log(struct member *member);

void members_run_ms(struct members *m, uint64_t ms);
/* Runs until there is a leader with an entry of its own term committed, and returns it. */
struct member *members_leader(struct members *m);
/* The next one after it. */
struct member *member_beside(const struct member *member);
/* All that are not cut off may apply the entry INDEX. */
bool members_have_applicable(struct members *m, uint64_t index);
/* Runs until EXPRESSION, at most 30 s of virtual time. */
#define MEMBERS_UNTIL(m_, expression)                                                                        \
    do {                                                                                                     \
        uint64_t deadline_ = sim_now_us((m_)->sim) + 30 * UINT64_C(1000000);                                 \
        while (!(expression) && sim_now_us((m_)->sim) < deadline_ && sim_step((m_)->sim)) {                  \
        }                                                                                                    \
        assert_true(expression);                                                                             \
    } while (0)

/* The next bytes on their way from FROM to TO that begin with KIND; NULL if there are none. Borrowed. */
const uint8_t *members_letter(struct members *m, uint64_t from, uint64_t to, uint8_t kind, size_t *ret_len);

/* Submits N entries of LEN bytes; they must be taken. */
void member_submit(struct member *member, unsigned n, uint32_t len);
/* The same, and waits until it may apply them. */
void member_commit(struct member *member, unsigned n, uint32_t len);

/* A read that writes down its end. */
struct member_read {
    struct consensus_read read;
    unsigned done;
    enum error_code code;
    uint64_t index;
};
void member_read(struct member *member, struct member_read *read);

#endif
