/* Which commands may use the backups of a database. No database is set up on this machine. */
#include "cli/remote/whose.h"

#include <stdlib.h>

#include "tests/unit/test.h"

static int check(const char *cluster, const char *confirmed, const char *named)
{
    struct manifest m = {};
    struct whose w;
    struct error e;

    setenv("QUORATE_DIRECTORY", "/nonexistent", 1);
    snprintf(m.cluster_name, sizeof m.cluster_name, "%s", cluster);
    whose_of(&m, &w);
    return whose_check(&w, (struct whose_wanted){confirmed, named, true}, "backups", BACKUP_WRITE, &e);
}

TEST_CASE(backups_of_another_database_need_a_confirmation)
{
    assert_int_equal(check("shop.0a1b2c3d", NULL, NULL), 0);
    assert_int_equal(check("shop.0a1b2c3d", NULL, "shop"), 0);
    assert_int_equal(check("shop.0a1b2c3d", NULL, "blog"), Q_MISMATCH);
    assert_int_equal(check("shop.0a1b2c3d", NULL, "default"), Q_MISMATCH);
    assert_int_equal(check("shop.0a1b2c3d", "shop", "blog"), 0);
    assert_int_equal(check("shop.0a1b2c3d", "blog", "shop"), Q_MISMATCH);
}

TEST_CASE(a_cluster_with_a_chosen_name_is_the_default_database)
{
    assert_int_equal(check("production", NULL, "default"), 0);
    assert_int_equal(check("production", "production", NULL), 0);
    assert_int_equal(check("production", "shop", NULL), Q_MISMATCH);
}
