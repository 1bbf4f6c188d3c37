/* cluster: one simulated cluster of whole replicas at a time, and its clients. For the tests of cluster/. */
#ifndef QUORATE_TESTS_UNIT_CLUSTER_CLUSTER_H
#define QUORATE_TESTS_UNIT_CLUSTER_CLUSTER_H

#include "cluster/requests/request.h"
#include "tests/sim/group.h"
#include "tests/unit/test.h"

enum { SECOND = 1000000 };

/* A client that sends one request at a time, and keeps its answer. */
struct asker {
    struct replica_request request; /* level, timeout_ms and so on are set before the question */
    struct buf command;
    bool asking, submitting;
    unsigned done;
    enum error_code code;
    char text[ERROR_TEXT_MAX]; /* of the error */
    uint64_t index, served_by;
    bool logged;
    bool bare;       /* it had no result bytes: format() had them */
    char shown[256]; /* the result, readable: "put 1", "v1 hello", "none", "write 3/1", "rows a=1,2", "error
                        ..." */
    struct asker *then; /* asks this one's question again when done */
    struct group_node *then_node;
};

/* The cluster of the test that runs, and its clients. */
extern struct group cluster;
extern struct clients {
    struct asker a, b, c, d;
} client;

/* A new cluster without nodes: group_init() starts them. Clients are ready to ask: linearizable, 5 s. */
void cluster_new(uint64_t seed);
/* Before group_init(): the first, third, fifth and seventh machine encrypt their files. */
void cluster_encrypt(void);
/* For CLUSTER_TEST(): three nodes have been started; in the second form after cluster_encrypt(). */
int cluster_set_up(void **state);
int cluster_set_up_encrypted(void **state);
int cluster_tear_down(void **state); /* also in the middle of a test, before cluster_new() */
#define CLUSTER_TEST(name, set_up) TEST_CASE_WITH(name, set_up, cluster_tear_down)

/* What a replica outside the cluster is opened with: MACHINE, which is on, the directory "/node", no members.
 */
struct replica_config cluster_config(struct sim_node *machine);

/* Ready to ask, as the clients above are. */
void asker_init(struct asker *a);
void asker_close(struct asker *a);

/* Each returns A at once; the answer comes while the simulation runs. */
struct asker *ask_put(struct asker *a, struct group_node *node, const char *key, const char *value);
struct asker *ask_get(struct asker *a, struct group_node *node, const char *key);
struct asker *ask_sql(struct asker *a, struct group_node *node, enum command_op op, const char *sql);
struct asker *ask_bytes(struct asker *a, struct group_node *node, const void *p, size_t n);
/* Asks what it asked last once more. */
struct asker *ask_again(struct asker *a, struct group_node *node);

/* Waits for A's answer, which must be Q_OK. */
void expect_done(struct asker *a);
void expect_shown(struct asker *a, const char *shown);
/* Waits for A's answer, which must be this error; TEXT may be NULL. */
void expect_failed(struct asker *a, enum error_code code, const char *text);

/* Called before each step of CLUSTER_UNTIL(); NULL: nothing. */
extern void (*cluster_before_step)(void);
/* Whether there was one in time. */
bool cluster_step(uint64_t deadline_us);
/* Runs until EXPRESSION, at most 60 s of virtual time. */
#define CLUSTER_UNTIL(expression)                                                                            \
    do {                                                                                                     \
        uint64_t deadline_ = sim_now_us(cluster.sim) + 60 * (uint64_t)SECOND;                                \
        while (!(expression) && cluster_step(deadline_)) {                                                   \
        }                                                                                                    \
        assert_true(expression);                                                                             \
    } while (0)

void cluster_run_ms(uint64_t ms);
/* Runs until somebody leads whom all that live follow and have caught up with. */
struct group_node *cluster_settled(void);
struct group_node *cluster_leader(void);         /* NULL: nobody leads */
struct group_node *cluster_follower(unsigned n); /* 0 or 1: one that does not lead */
/* An orderly end; what its WAL held is in the database file, and the WAL is gone. */
void cluster_stop(struct group_node *node);
/* What NODE is told when it asks for member TO to lead; 0: any. */
struct error cluster_transfer(struct group_node *node, uint64_t to);
/* Switches all nodes off, or on. */
void cluster_kill(void);
void cluster_boot(void);
/* Cuts the node off from all others, or no more. */
void cluster_cut(struct group_node *node, bool cut);
struct replica_status status_of(const struct group_node *node);
/* How many lines NODE (NULL: any) has logged that begin with EVENT; the newest is returned in RET_LINE if
 * that is not NULL. */
unsigned cluster_said(const struct group_node *node, const char *event, const char **ret_line);
/* Forgets what was logged until now. */
void cluster_forget_said(void);
/* Reads the whole content of NODE. */
struct replica_check cluster_check(struct group_node *node);

#endif
