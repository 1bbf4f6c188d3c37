/* commit_news: what a commit of the writer means for the rest of the store. The executor only collects it.
 * The store publishes it when the database has that commit, which for a pending entry is later. */
#ifndef QUORATE_STORAGE_ENGINE_COMMIT_NEWS_H
#define QUORATE_STORAGE_ENGINE_COMMIT_NEWS_H

#include <sqlite3.h>

#include "storage/command/store_types.h"

struct commit_news {
    struct store_position position;
    struct store_recount recount; /* the last one of this writer; its index is 0 if there was none */
    bool audits;                  /* true if the audit is on */
    uint32_t schema;              /* changes with the schema and the procedures */
    bool changes_schema, changes_members, writes_clients_tables;
    struct touched_slots touched, rewritten; /* as in struct store_shared */
};

/* Publishes all but the position and the recount. */
void commit_news_publish(const struct commit_news *news, struct store_shared *shared);
/* The same for the news of a writer that has just opened another database. */
void commit_news_publish_first(const struct commit_news *news, struct store_shared *shared);

/* From now on, each commit of DB publishes the sizes of the WAL and of the database. SHARED is kept. */
void commit_news_watch_sizes(sqlite3 *db, struct store_shared *shared);

#endif
