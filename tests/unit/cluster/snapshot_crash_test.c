/* Power goes while a snapshot becomes the database: after any crash the old or the new one is complete. */
#include "tests/unit/cluster/snapshot_scene.h"

#include "cluster/replica/replica_status.h"

CLUSTER_TEST(power_may_go_at_any_step_of_it, snapshot_set_up)
{
    unsigned crashes = 0;
    bool through = false;

    scene.rows = 2000;
    snapshot_start(3);
    struct group_node *away = snapshot_send_away();
    for (unsigned step = 1; !through; step += step < 40 ? 1 : step / 20) {
        uint64_t deadline = sim_now_us(cluster.sim) + 60 * (uint64_t)SECOND;
        uint64_t first = status_of(cluster_leader()).log_first;
        group_boot(away);
        sim_node_crash_in(away->machine, step);
        while (!through && sim_node_env(away->machine) != NULL) {
            assert_true(sim_now_us(cluster.sim) < deadline && sim_step(cluster.sim));
            through = sim_node_env(away->machine) != NULL && status_of(away).applied >= first;
        }
        if (!through) {
            crashes++;
            group_crash(away);
            snapshot_write_past(status_of(cluster_leader()).applied);
        }
    }
    assert_in_range(crashes, 21, 500);
    sim_node_crash_in(away->machine, 0);
    snapshot_settled();
}
