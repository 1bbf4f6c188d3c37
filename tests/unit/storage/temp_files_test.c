/* SQLite's temporary files on a machine whose only place to write is the node's directory. */
#include <dirent.h>
#include <fcntl.h>
#include <sqlite3.h>
#include <sys/stat.h>
#include <unistd.h>

#include "storage/engine/scanner.h"
#include "storage/transfer/adopt.h"
#include "storage/transfer/load_source.h"
#include "tests/unit/storage/faulty_vfs.h"
#include "tests/unit/storage/kit.h"

#define FILL                                                                                                 \
    "INSERT INTO t WITH RECURSIVE c (x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c WHERE x < 12000)"         \
    " SELECT x, hex(zeroblob(500)) || (x * 7919 % 12007) FROM c"

static void open_store(struct kit *k)
{
    faulty_vfs_refuse_nameless(true);
    kit_open_faulty(k);
    expect_write(k, "CREATE TABLE t (id INTEGER PRIMARY KEY, v TEXT)", "write 0/0");
    kit_execute(k, FILL);
    faulty_vfs_temporary_files();
}

/* Files of the store's directory whose name has "-temp-". */
static unsigned names_left(const struct kit *k)
{
    DIR *dir = opendir(k->dir);
    unsigned n = 0;

    assert_non_null(dir);
    for (struct dirent *d = readdir(dir); d != NULL; d = readdir(dir)) {
        n += strstr(d->d_name, "-temp-") != NULL;
    }
    closedir(dir);
    return n;
}

KIT_TEST(a_statement_spills_what_it_may_take_back_beside_the_database, open_store)
{
    expect_write(k, "UPDATE t SET v = v || 'x'", "write 0/12000");
    assert_true(faulty_vfs_temporary_files() > 0);
    assert_int_equal(names_left(k), 0);
}

KIT_TEST(an_index_is_sorted_beside_the_database, open_store)
{
    assert_null(strstr(kit_execute(k, "CREATE INDEX i ON t (hex(zeroblob(1300)) || v)"), "error"));
    assert_true(faulty_vfs_temporary_files() > 0);
    assert_int_equal(names_left(k), 0);
}

KIT_TEST(a_reader_sorts_beside_the_database, open_store)
{
    expect_read(k, "SELECT count(*) AS n FROM (SELECT v FROM t ORDER BY v LIMIT -1 OFFSET 1)",
                "rows n | 11999");
    assert_true(faulty_vfs_temporary_files() > 0);
    assert_int_equal(names_left(k), 0);
}

KIT_TEST(dumps_and_adopted_files_need_no_other_directory, open_store)
{
    const char *plain = kit_beside(k, "plain"), *adopted = kit_beside(k, "adopted");
    struct load_source *source;
    atomic_bool stopped = false;
    uint64_t index;
    struct error e;

    must(scanner_vacuum(store_scanner(k->s), plain, UINT64_MAX, &index, &e), &e);
    must(store_adopt(plain, adopted, FAULTY_VFS, true, 0, NULL, &e), &e);
    must(load_source_open(plain, FAULTY_VFS, &stopped, &source, &e), &e);
    load_source_close(source);
    assert_int_equal(names_left(k), 0);
}

KIT_TEST(what_a_power_loss_left_is_removed_at_the_start, open_store)
{
    char path[100];

    for (unsigned i = 0; i < 3; i++) {
        snprintf(path, sizeof path, "%s-temp-%u", k->path, i * 9);
        int fd = open(path, O_CREAT | O_WRONLY, 0600);
        assert_true(fd >= 0);
        close(fd);
    }
    kit_reopen(k);
    assert_int_equal(names_left(k), 0);
}
