/* Station 1 beside a station 2 that states no command version in its hello, as the releases up to 0.6.0. */
#include "tests/unit/cluster/station.h"

static struct station *const s = stations;

enum { ANNOUNCES_NOTHING = 0, STAYS_SILENT = 255 };

static uint8_t announced; /* by station 2 */

static void announce(struct station *old, enum station_callback where, uint64_t id)
{
    if (where != STATION_UP || announced == STAYS_SILENT) {
        return;
    }
    if (announced != ANNOUNCES_NOTHING) {
        assert_true(peers_send(old->peers, id, PEERS_URGENT, STATION_VERSION_FRAME, &announced, 1));
    }
    assert_true(station_send(old, id, PEERS_URGENT, 7, 8));
}

static void start_beside(uint8_t command_version)
{
    stations_new(1);
    announced = command_version;
    s[2].config.self.command_version = 0;
    s[2].inside = announce;
    station_start(&s[1]);
    station_start(&s[2]);
}

static void expect_kept_out(void)
{
    RUN_UNTIL(strstr(s[2].refused, "stop all nodes") != NULL);
    run_for(10 * SECOND);

    assert_int_equal(s[1].up[2] + s[1].down[2] + s[1].reconnected[2], 0);
    assert_int_equal(s[1].n_heard + s[2].n_heard, 0);
    assert_int_equal(peers_last_received_ms(s[1].peers, 2), 0);
    assert_says(s[1].refused, "node 2 runs a release before 0.6.0");
    assert_says(peers_protection(s[1].peers, 2).refusal, "stop all nodes");
    assert_says(peers_old_member(s[1].peers), "install the release of node 1");
}

STATION_TEST(a_member_of_the_previous_release_is_connected_once_it_has_announced_its_version)
{
    start_beside(COMMAND_VERSION_MIN);

    RUN_UNTIL(s[1].n_heard == 2 && s[1].up[2] == 1);

    assert_int_equal(s[1].heard[0].type, STATION_VERSION_FRAME);
    assert_int_equal(s[1].reconnected[2], 1);
    assert_int_equal(s[1].refusals + s[2].refusals, 0);
    assert_true(peers_is_previous_release(s[1].peers, 2));
    assert_null(peers_old_member(s[1].peers));
}

STATION_TEST(a_member_that_has_not_announced_its_version_yet_gets_no_frame)
{
    start_beside(STAYS_SILENT);

    run_for(10 * SECOND);

    assert_int_equal(s[1].up[2] + s[1].reconnected[2], 0);
    assert_false(station_send(&s[1], 2, PEERS_URGENT, 1, 8));
    assert_says(peers_protection(s[1].peers, 2).refusal, "announce");
}

STATION_TEST(a_member_that_announces_an_older_version_is_refused_and_both_sides_say_what_to_do)
{
    start_beside(COMMAND_VERSION_MIN - 1);

    expect_kept_out();
}

STATION_TEST(a_member_that_announces_no_version_is_refused)
{
    start_beside(ANNOUNCES_NOTHING);

    expect_kept_out();
}

STATION_TEST(an_old_member_does_not_flood_the_log_of_either_side)
{
    start_beside(COMMAND_VERSION_MIN - 1);

    run_for(120 * (uint64_t)SECOND);

    assert_in_range(s[1].refusals, 1, 20);
    assert_in_range(s[2].refusals, 1, 20);
    assert_in_range(s[2].up[1], 1, 2);
}

STATION_TEST(a_member_that_states_an_older_version_is_refused_in_the_handshake)
{
    stations_new(1);
    s[2].config.self.command_version = COMMAND_VERSION_MIN - 1;
    station_start(&s[1]);
    station_start(&s[2]);

    expect_kept_out();
    assert_int_equal(s[1].admitted[2], 0);
}

STATION_TEST(a_refused_member_is_connected_after_its_upgrade_and_refused_after_a_downgrade)
{
    start_beside(COMMAND_VERSION_MIN - 1);
    expect_kept_out();

    station_crash(&s[2]);
    s[2].mark++;
    announced = COMMAND_VERSION_MIN;
    station_start(&s[2]);
    RUN_UNTIL(s[1].up[2] == 1 && s[1].n_heard == 2);
    assert_null(peers_old_member(s[1].peers));

    station_crash(&s[2]);
    s[2].mark++;
    announced = COMMAND_VERSION_MIN - 1;
    station_start(&s[2]);
    RUN_UNTIL(peers_old_member(s[1].peers) != NULL);
    assert_int_equal(s[1].up[2], 1);
    assert_int_equal(s[1].n_heard, 2);
}
