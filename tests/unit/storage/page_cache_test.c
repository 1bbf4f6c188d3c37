/* The layer over SQLite's page cache leaves out only the truncations that would drop no page. */
#include "storage/sqlite/page_cache.h"

#include <sqlite3.h>

#include "base/rng.h"
#include "tests/unit/test.h"

enum { PAGES = 12, FINDS = 0, CREATES = 2 };

static sqlite3_pcache_methods2 original, layer;
static unsigned far_searches, highest_renumbered;
static const sqlite3_pcache *renumbered; /* temporary tables have caches, too */

static void note_renumbering(sqlite3_pcache *cache, sqlite3_pcache_page *page, unsigned from, unsigned to)
{
    highest_renumbered = to > highest_renumbered ? to : highest_renumbered;
    renumbered = cache;
    original.xRekey(cache, page, from, to);
}

static void note_truncation(sqlite3_pcache *cache, unsigned first)
{
    far_searches += cache == renumbered && first <= highest_renumbered;
    original.xTruncate(cache, first);
}

static void install_once(void)
{
    if (layer.xCreate != NULL) {
        return;
    }
    assert_int_equal(sqlite3_config(SQLITE_CONFIG_GETPCACHE2, &original), SQLITE_OK);
    sqlite3_pcache_methods2 watched = original;
    watched.xRekey = note_renumbering;
    watched.xTruncate = note_truncation;
    sqlite3_config(SQLITE_CONFIG_PCACHE2, &watched);
    page_cache_install();
    sqlite3_config(SQLITE_CONFIG_GETPCACHE2, &layer);
    assert_int_equal(sqlite3_initialize(), SQLITE_OK);
}

TEST_CASE(a_commit_that_has_split_pages_does_not_search_the_cache)
{
    static const char sql[] =
        "CREATE TABLE t (v UNIQUE); WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n"
        " LIMIT 5000) INSERT INTO t SELECT i * 7919 % 10007 FROM n";
    sqlite3 *db;

    install_once();
    far_searches = highest_renumbered = 0;
    assert_int_equal(sqlite3_open(":memory:", &db), SQLITE_OK);

    assert_int_equal(sqlite3_exec(db, sql, NULL, NULL, NULL), SQLITE_OK);

    assert_int_not_equal(highest_renumbered, 0);
    assert_int_equal(far_searches, 0);
    sqlite3_close(db);
}

/* EXPECTED has the page of each number, or NULL. */
static void change_at_random(sqlite3_pcache *cache, sqlite3_pcache_page **expected, struct rng *rng)
{
    unsigned number = (unsigned)rng_between(rng, 1, PAGES), to = (unsigned)rng_between(rng, 1, PAGES);
    uint64_t kind = rng_between(rng, 0, 9);

    if (kind == 0) {
        expected[number] = layer.xFetch(cache, number, CREATES);
    } else if (kind == 1) {
        layer.xTruncate(cache, number);
        for (; number <= PAGES; number++) {
            expected[number] = NULL;
        }
    } else if (kind == 2 && expected[number] != NULL) {
        layer.xUnpin(cache, expected[number], true);
        expected[number] = NULL;
    } else if (expected[number] != NULL && expected[to] == NULL) {
        layer.xRekey(cache, expected[number], number, to);
        expected[to] = expected[number];
        expected[number] = NULL;
    }
}

TEST_CASE(no_page_survives_a_truncation_however_it_was_renumbered)
{
    sqlite3_pcache_page *expected[PAGES + 1] = {NULL};
    struct rng rng;

    install_once();
    rng_init(&rng, 1);
    sqlite3_pcache *cache = layer.xCreate(512, 8, true);
    layer.xCachesize(cache, 2 * PAGES);

    for (unsigned i = 0; i < 100000; i++) {
        change_at_random(cache, expected, &rng);
        for (unsigned number = 1; number <= PAGES; number++) {
            assert_ptr_equal(layer.xFetch(cache, number, FINDS), expected[number]);
        }
    }
    layer.xDestroy(cache);
}
