#include <errno.h>
#include <sqlite3.h>
#include <sys/stat.h>

#include "storage/engine/checkpointer.h"
#include "storage/sql/build.h"
#include "tests/unit/storage/behind.h"
#include "tests/unit/storage/faulty_vfs.h"
#include "tests/unit/storage/kit.h"

KIT_TEST(a_row_that_changed_behind_its_back_is_found_by_verify, kit_open_file)
{
    struct error e;
    RUN(k, "CREATE TABLE t (id INTEGER PRIMARY KEY, a)", "INSERT INTO t (a) VALUES (1), (2)");
    must(store_verify(k->s, &e), &e);

    behind_run(NULL, k->path, "UPDATE t SET a = 3 WHERE id = 2");

    must_fail(store_verify(k->s, &e), &e, Q_CORRUPT, "t");
    k->damaged = true;
}

/* What SQL made of its file. */
static void fail_to_start_after(struct kit *k, const char *sql, enum error_code code, const char *text)
{
    kit_stop(k);
    behind_run(NULL, k->path, sql);
    kit_fail_to_start(k, code, text);
}

KIT_TEST(a_database_of_a_newer_format_is_refused, kit_open_file)
{
    fail_to_start_after(k, "UPDATE quorate_state SET value = 99 WHERE key = 'format'", Q_MISMATCH,
                        "its format is 99");
}

KIT_TEST(a_state_that_lacks_a_fact_is_corrupt, kit_open_file)
{
    fail_to_start_after(k, "DELETE FROM quorate_state WHERE key = 'term'", Q_CORRUPT, "");
}

KIT_TEST(a_database_that_is_not_a_stores_is_refused, kit_open_file)
{
    fail_to_start_after(k, "DROP TABLE quorate_state", Q_MISMATCH, "");
}

static void adopt_sqlite(struct kit *k)
{
    k->config.adopt_sqlite = true;
    kit_start(k);
    k->config.adopt_sqlite = false;
    kit_reopen(k);
}

KIT_TEST(a_database_of_another_sqlite_is_refused_until_it_is_adopted, kit_open_file)
{
    kit_put(k, "a", "b", "c");

    fail_to_start_after(k,
                        "UPDATE quorate_state SET value = '3.39 ' || substr(value, 6) WHERE key = 'sqlite'",
                        Q_MISMATCH, "3.39");
    adopt_sqlite(k);
}

#define REDEFINE(from, to)                                                                                   \
    "PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = replace(sql, '" from "', '" to "');"        \
    "PRAGMA writable_schema = RESET;"

/* Another definition stands for an SQLite that has computed other entries. */
KIT_TEST(an_adoption_rebuilds_the_indexes, kit_open_file)
{
    RUN(k, "CREATE TABLE t (x)", "CREATE INDEX computed ON t (x + 1)", "INSERT INTO t VALUES (10)");
    kit_stop(k);
    behind_run(NULL, k->path, REDEFINE("x + 1", "x + 2") "REINDEX computed;" REDEFINE("x + 2", "x + 1"));
    behind_run(NULL, k->path, "UPDATE quorate_state SET value = '3.39' WHERE key = 'sqlite'");

    adopt_sqlite(k);

    expect_read(k, "SELECT x FROM t INDEXED BY computed WHERE x + 1 = 11", "rows x | 10");
}

KIT_TEST(a_database_of_another_architecture_is_refused_until_it_is_adopted, kit_open_file)
{
    kit_put(k, "a", "b", "c");

    fail_to_start_after(k,
                        "UPDATE quorate_state SET value = replace(value, 'ARCHITECTURE=', "
                        "'ARCHITECTURE=not_') WHERE key = 'sqlite'",
                        Q_MISMATCH, "architecture");
    adopt_sqlite(k);
}

static void put_by_version(struct kit *k, uint8_t command_version)
{
    k->command_version = command_version;
    kit_put(k, "a", "key", "value");
}

KIT_TEST(rules_that_an_entry_had_stay_in_force, kit_open_file)
{
    put_by_version(k, COMMAND_VERSION_0);
    assert_int_equal(kit_position(k).command_version, COMMAND_VERSION_0);
    expect_read(k, "SELECT value FROM quorate_state WHERE key = 'format'", "rows value | 1");
    put_by_version(k, COMMAND_VERSION_1);
    put_by_version(k, COMMAND_VERSION_0);
    kit_reopen(k);

    assert_int_equal(kit_position(k).command_version, COMMAND_VERSION_1);
    expect_read(k, "SELECT value FROM quorate_state WHERE key = 'format'", "rows value | 2");
    put_by_version(k, COMMAND_VERSION_1);
    put_by_version(k, COMMAND_VERSION_2);
    put_by_version(k, COMMAND_VERSION_1);
    expect_read(k, "SELECT value FROM quorate_state WHERE key = 'format'", "rows value | 3");
}

/* As the first release leaves it, and as it can go on with it. */
KIT_TEST(the_architecture_is_recorded_with_the_first_entry_of_newer_rules, kit_open_file)
{
    struct store_snapshot snapshot;
    struct error e;

    k->command_version = COMMAND_VERSION_0;
    kit_put(k, "a", "b", "c");
    kit_reopen(k);
    must(checkpointer_hold(store_checkpointer(k->s), false, &snapshot, &e), &e);
    assert_null(strstr(snapshot.sqlite, build_architecture));
    checkpointer_release(store_checkpointer(k->s));
    k->command_version = COMMAND_VERSION_1;
    kit_put(k, "a", "b", "d");
    must(checkpointer_hold(store_checkpointer(k->s), false, &snapshot, &e), &e);
    assert_says(snapshot.sqlite, build_architecture);
    checkpointer_release(store_checkpointer(k->s));
}

KIT_TEST(a_file_that_is_no_database_is_corrupt, kit_open_file)
{
    kit_stop(k);
    FILE *f = fopen(k->path, "r+b");
    fwrite("garbage garbage garbage", 1, 23, f);
    fclose(f);

    kit_fail_to_start(k, Q_CORRUPT, k->path);
}

KIT_TEST(a_directory_that_is_not_there_is_an_error_of_the_disk, kit_open_file)
{
    kit_stop(k);
    k->config.path = "/nowhere/at/all/db.sqlite";
    kit_fail_to_start(k, Q_IO, "");
}

KIT_TEST(a_configuration_out_of_bounds_is_refused, kit_open_file)
{
    kit_stop(k);
    k->config.readers = 0;
    kit_fail_to_start(k, Q_INVALID, "");
    k->config.readers = STORE_READERS_MAX + 1;
    kit_fail_to_start(k, Q_INVALID, "");
    k->config.readers = 1;
    k->config.result_max = STORE_RESULT_MIN - 1;
    kit_fail_to_start(k, Q_INVALID, "");
}

KIT_TEST(a_disk_without_room_for_shared_memory_is_full, kit_open_faulty)
{
    char place[200];
    kit_stop(k);

    faulty_vfs_fail_shared_memory(SQLITE_IOERR_SHMSIZE, ENOSPC);
    snprintf(place, sizeof place, "shared memory of %s: No space left on device", k->path);
    kit_fail_to_start(k, Q_NO_SPACE, place);
    faulty_vfs_fail_shared_memory(SQLITE_IOERR_SHMSIZE, EIO);
    kit_fail_to_start(k, Q_IO, "");
    faulty_vfs_fail_shared_memory(SQLITE_OK, 0);

    kit_start(k);
}

static unsigned mode_of(const struct kit *k, const char *beside)
{
    char name[sizeof k->path + 8];
    struct stat st;

    snprintf(name, sizeof name, "%s%s", k->path, beside);
    assert_int_equal(stat(name, &st), 0);
    return st.st_mode & 0777;
}

static void open_among_readers(struct kit *k)
{
    umask(022);
    kit_open_file(k);
}

KIT_TEST(a_database_and_the_files_beside_it_are_readable_by_their_user_alone, open_among_readers)
{
    kit_execute(k, "CREATE TABLE t (a)");
    assert_int_equal(mode_of(k, ""), 0600);
    assert_int_equal(mode_of(k, "-wal"), 0600);
    assert_int_equal(mode_of(k, "-shm"), 0600);
    kit_stop(k);

    assert_int_equal(chmod(k->path, 0644), 0); /* as an older version has left it */
    kit_start(k);

    assert_int_equal(mode_of(k, ""), 0600);
    assert_int_equal(umask(022), 022); /* the program's own files are its own business */
}
