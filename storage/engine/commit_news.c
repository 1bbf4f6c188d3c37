#include "storage/engine/commit_news.h"

#include "base/object.h"
#include "storage/sqlite/page_sum.h"
#include "storage/sqlite/wal_index.h"

/* The upper half of the schema's version tells databases apart. */
enum { DATABASE_SHIFT = 32 };

void commit_news_publish(const struct commit_news *news, struct store_shared *shared)
{
    uint64_t database = atomic_load(&shared->schema_version) >> DATABASE_SHIFT;

    atomic_store(&shared->audits, news->audits);
    atomic_store(&shared->schema_version, database << DATABASE_SHIFT | news->schema);
    if (news->changes_schema) {
        touched_set(&shared->touched, NULL, news->position.index);
    }
    touched_set_each(&shared->touched, &news->touched, news->position.index);
    touched_set_each(&shared->rewritten, &news->rewritten, news->position.index);
    if (news->changes_members) {
        atomic_fetch_add(&shared->members_version, 1);
    }
}

void commit_news_publish_first(const struct commit_news *news, struct store_shared *shared)
{
    atomic_fetch_add(&shared->schema_version, UINT64_C(1) << DATABASE_SHIFT);
    atomic_fetch_add(&shared->members_version, 1);
    commit_news_publish(news, shared);
    touched_set_all(&shared->touched, news->position.index);
}

static int on_commit(void *ctx, sqlite3 *db, UNUSED const char *schema, int frames)
{
    struct store_shared *shared = ctx;
    uint32_t pages = wal_index_last_commit(db).database_pages;

    atomic_store(&shared->wal_bytes, (uint64_t)frames * PAGE_BYTES);
    if (pages > 0) {
        atomic_store(&shared->database_bytes, (uint64_t)pages * PAGE_BYTES);
    }
    return SQLITE_OK;
}

void commit_news_watch_sizes(sqlite3 *db, struct store_shared *shared)
{
    sqlite3_wal_hook(db, on_commit, shared);
}
