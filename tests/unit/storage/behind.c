#include "tests/unit/storage/behind.h"

#include "storage/engine/store.h"
#include "storage/sqlite/page_vfs.h"
#include "tests/unit/errors.h"
#include "tests/unit/storage/plain.h"

int behind_run(const char *vfs, const char *path, const char *sql)
{
    struct page_vfs *pages;
    struct error e;
    sqlite3 *db;

    must(page_vfs_new(vfs, &pages, &e), &e);
    assert_int_equal(sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, page_vfs_name(pages)), SQLITE_OK);
    plain_run(db, sql);
    int changes = sqlite3_changes(db);
    assert_int_equal(sqlite3_close(db), SQLITE_OK);
    page_vfs_free(pages);
    return changes;
}

int behind_run_unseen(const char *vfs, const char *path, const char *sql)
{
    struct store_config config = {.path = path, .vfs = vfs, .readers = 1, .result_max = STORE_RESULT_MIN};
    int changes = behind_run(vfs, path, sql);
    struct store *store;
    struct error e;

    must(store_open(&config, &store, &e), &e);
    must(store_edit(store, EDIT_RECOUNT, &e), &e);
    store_close(store);
    return changes;
}
