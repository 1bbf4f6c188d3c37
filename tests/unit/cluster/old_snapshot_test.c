/* A node lags while all nodes are upgraded from the first release, and installs a snapshot that still has the
 * digest of that release. */
#include "cluster/context/command_version.h"
#include "cluster/replica/replica_status.h"
#include "raft_glue/batcher.h"
#include "tests/unit/cluster/snapshot_scene.h"

static enum { FIRST_RELEASE, UPGRADED, RAISING } stage;

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker demands these names */
typeof(batch_put_header) __real_batch_put_header, __wrap_batch_put_header;
typeof(command_version_is_too_old) __real_command_version_is_too_old, __wrap_command_version_is_too_old;
typeof(batcher_write_header) __real_batcher_write_header, __wrap_batcher_write_header;

void __wrap_batch_put_header(struct buf *out, const struct batch *batch)
{
    struct batch written = *batch;

    if (stage == FIRST_RELEASE) {
        written.command_version = COMMAND_VERSION_0;
        written.pinned_sqlite = 0;
    }
    __real_batch_put_header(out, &written);
}

bool __wrap_command_version_is_too_old(const struct context *c)
{
    return stage != FIRST_RELEASE && __real_command_version_is_too_old(c);
}

void __wrap_batcher_write_header(struct batcher *b)
{
    if (stage == RAISING) {
        __real_batcher_write_header(b);
    }
}
/* NOLINTEND(bugprone-reserved-identifier) */

/* Returns a node that has verified and installed such a snapshot. No entry has raised the version yet. */
static struct group_node *install_old_snapshot(void)
{
    struct error e;

    if (build_load(&e) != 0) {
        skip();
    }
    stage = FIRST_RELEASE;
    scene.verify = true;
    snapshot_start(3);
    expect_done(ask_sql(&client.a, cluster_leader(), COMMAND_SQL_EXECUTE,
                        "CREATE TABLE miscounted (id INTEGER, price REAL, day TEXT, PRIMARY KEY (day, id)) "
                        "WITHOUT ROWID; INSERT INTO miscounted VALUES (1790000000000000001, 9.99, 1); "
                        "UPDATE miscounted SET price = 8.5"));
    cluster_settled();
    struct group_node *lagging = snapshot_send_away();

    stage = UPGRADED;
    group_boot(lagging);
    CLUSTER_UNTIL(status_of(lagging).installs == 1);
    assert_int_equal(status_of(lagging).command_version, COMMAND_VERSION_0);
    return lagging;
}

CLUSTER_TEST(a_miscounted_snapshot_blames_no_sender_and_is_scanned_once_the_version_has_risen,
             snapshot_set_up)
{
    struct group_node *lagging = install_old_snapshot();
    const char *line;

    if (cluster_said(lagging, "install_unverified", &line) == 0) {
        skip(); /* the system's SQLite is too new to cause the miscount */
    }
    assert_int_equal(snapshot_number(line, "not_asked_ms"), 0);
    cluster_run_ms(2000);
    assert_int_equal(cluster_said(lagging, "checked", NULL), 0);

    stage = RAISING;

    CLUSTER_UNTIL(cluster_said(lagging, "checked", &line) == 1);
    assert_int_equal(snapshot_number(line, "ok"), 1);
    snapshot_settled();
}
