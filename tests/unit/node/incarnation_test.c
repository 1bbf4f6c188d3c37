/* Who a new machine is stays who it is, whatever happens to the machine before it is let in. */
#include "node/joining.h"

#include "tests/lib/sim.h"
#include "tests/unit/test.h"

enum { SEEDS = 200 };

struct rig {
    struct sim *sim;
    struct sim_node *node;
    struct env *env;
    struct error e;
};

static void close_rig(struct rig *r)
{
    if (r->sim != NULL && sim_node_env(r->node) != NULL) {
        sim_node_kill(r->node);
    }
    sim_free(r->sim);
}

/* A machine with an empty directory, instead of the one that R was. */
static void open_data(struct rig *r, uint64_t seed)
{
    close_rig(r);
    *r = (struct rig){.sim = sim_new(seed)};
    r->node = sim_node_new(r->sim, "n");
    r->env = sim_node_boot(r->node);
    assert_int_equal(env_make_dir(r->env, "data", &r->e), 0);
    assert_int_equal(env_sync_dir(r->env, "/", &r->e), 0);
}

#define RIG_TEST(name) TEST_CASE_OPENED(name, struct rig, r, open_data(r, 1), close_rig(r))

static uint64_t take(struct rig *r)
{
    uint64_t incarnation = 0;

    if (incarnation_take(r->env, "data/n", &incarnation, &r->e) != 0) {
        fail_msg("%s", r->e.text);
    }
    assert_int_not_equal(incarnation, 0);
    return incarnation;
}

RIG_TEST(a_machine_that_loses_power_is_the_same_afterwards)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        open_data(r, seed);
        uint64_t first = take(r);

        sim_node_crash(r->node);
        r->env = sim_node_boot(r->node);

        assert_int_equal(take(r), first);
    }
}

RIG_TEST(machines_are_different)
{
    uint64_t first = take(r);

    open_data(r, 2);
    assert_int_not_equal(take(r), first);
}

RIG_TEST(what_is_forgotten_is_made_anew)
{
    uint64_t first = take(r);

    assert_int_equal(incarnation_forget(r->env, "data/n", &r->e), 0);
    assert_int_equal(incarnation_forget(r->env, "data/n", &r->e), 0); /* already */

    assert_int_not_equal(take(r), first);
}

static void put(struct rig *r, const char *path, const char *text)
{
    struct env_file *f;

    assert_int_equal(env_make_dir(r->env, "data/n", &r->e), 0);
    assert_int_equal(env_open(r->env, path, ENV_CREATE | ENV_WRITE, &f, &r->e), 0);
    assert_int_equal(env_write(r->env, f, 0, text, strlen(text), &r->e), 0);
    env_close(r->env, f);
}

RIG_TEST(a_file_of_version_1_is_read)
{
    put(r, "data/n/joining", "quorate-joining-1 0123456789abcdef\n");

    assert_int_equal(take(r), 0x0123456789abcdef);
}

RIG_TEST(a_damaged_file_is_not_guessed_at)
{
    char block[4096 + 1] = "";
    memset(block, 'x', sizeof block - 1);
    const char *const bad[] = {"",
                               block,
                               "quorate-joining-1 0123456789abcdef",
                               "quorate-joining-1 0123456789abcde\n",
                               "quorate-joining-1 0123456789abcdeg\n",
                               "quorate-joining-1 0123456789abcdef\n\n",
                               "quorate-joining-2 0123456789abcdef\n",
                               "quorate-joining-2 0123456789abcdef 00000000\n",
                               "quorate-joining-1 0000000000000000\n"};

    for (unsigned i = 0; i < sizeof bad / sizeof bad[0]; i++) {
        uint64_t incarnation = 7;
        open_data(r, 1);
        put(r, "data/n/joining", bad[i]);

        assert_int_equal(incarnation_take(r->env, "data/n", &incarnation, &r->e), Q_CORRUPT);

        assert_int_equal(incarnation, 7);
        assert_says(r->e.text, "data/n/joining");
    }
}

RIG_TEST(what_a_write_left_half_done_is_in_nobodys_way)
{
    put(r, "data/n/joining.new", "quorate-joi");

    uint64_t first = take(r);

    assert_int_equal(take(r), first);
}

RIG_TEST(a_full_disk_is_told)
{
    uint64_t incarnation;
    sim_node_disk_faults(r->node, &(struct sim_disk_faults){.capacity = 1});

    assert_int_equal(incarnation_take(r->env, "data/n", &incarnation, &r->e), Q_NO_SPACE);
}
