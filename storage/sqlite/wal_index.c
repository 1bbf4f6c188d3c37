#include "storage/sqlite/wal_index.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/buf.h"
#include "storage/sqlite/sql_error.h"
#include "storage/sqlite/wal_chain.h"

/* Numbers are in the machine's byte order. */
enum {
    REGION_FRAMES = 4096,
    HEADER_BYTES = 136, /* at the beginning of the first region, in place of some frames */
    HEADER_FRAMES = HEADER_BYTES / 4,
    LAST_FRAME_AT = 16,
    DATABASE_PAGES_AT = 20,
    COPIED_FRAMES_AT = 96,
    SALTS_AT = 32, /* the salts change when the WAL restarts */
    SALTS_BYTES = 8,
};

/* One of the two is NULL. */
struct source {
    sqlite3_file *file;
    const struct wal_index *copy;
};

void wal_index_close(struct wal_index *index)
{
    while (index->regions > 0) {
        free(index->region[--index->regions]);
    }
    free((void *)index->region);
}

bool wal_index_grow(struct wal_index *index)
{
    if (!array_grow((void *)&index->region, index->regions, &index->cap, sizeof *index->region) ||
        (index->region[index->regions] = calloc(1, WAL_INDEX_REGION_BYTES)) == NULL) {
        return false;
    }
    index->regions++;
    return true;
}

/* Returns SQLite's code. */
static int copy_region(struct wal_index *index, struct source from, size_t i, size_t bytes)
{
    void volatile *region = from.copy != NULL ? from.copy->region[i] : NULL;
    int rc = from.file != NULL
                 ? from.file->pMethods->xShmMap(from.file, (int)i, WAL_INDEX_REGION_BYTES, 0, &region)
                 : SQLITE_OK;

    if (rc != SQLITE_OK) {
        return rc;
    }
    if (region == NULL) {
        return SQLITE_IOERR_SHMMAP;
    }
    assert(i <= index->regions);
    if (i == index->regions && !wal_index_grow(index)) {
        return SQLITE_NOMEM;
    }
    memcpy(index->region[i], (const void *)(uintptr_t)region, bytes);
    return SQLITE_OK;
}

static int copy_changed(struct wal_index *index, struct source from, struct error *e)
{
    uint8_t salts[SALTS_BYTES] = {0};
    uint32_t frames = 0;

    if (index->regions > 0) {
        memcpy(salts, index->region[0] + SALTS_AT, sizeof salts);
    }
    int rc = copy_region(index, from, 0, HEADER_BYTES);
    if (rc == SQLITE_OK) {
        index->full = memcmp(salts, index->region[0] + SALTS_AT, sizeof salts) == 0 ? index->full : 0;
        memcpy(&frames, index->region[0] + LAST_FRAME_AT, sizeof frames);
    }
    size_t last = ((size_t)frames + HEADER_FRAMES - 1) / REGION_FRAMES;
    for (size_t i = index->full; rc == SQLITE_OK && i <= last; i++) {
        rc = copy_region(index, from, i, WAL_INDEX_REGION_BYTES);
    }
    index->full = rc == SQLITE_OK ? last : 0;
    return rc == SQLITE_OK ? 0 : sql_error(NULL, rc, "copying the index of the WAL", e);
}

int wal_index_take(struct wal_index *index, sqlite3 *pin, struct error *e)
{
    sqlite3_file *file = NULL;

    sqlite3_file_control(pin, "main", SQLITE_FCNTL_FILE_POINTER, (void *)&file);
    return copy_changed(index, (struct source){.file = file}, e);
}

int wal_index_copy(struct wal_index *index, const struct wal_index *from, struct error *e)
{
    return copy_changed(index, (struct source){.copy = from}, e);
}

void wal_index_mark_copied(struct wal_index *index)
{
    memcpy(index->region[0] + COPIED_FRAMES_AT, index->region[0] + LAST_FRAME_AT, sizeof(uint32_t));
}

/* The header has two copies of 12 words in the machine's byte order; the last two are its checksum. */
void wal_index_put_unknown(void volatile *region)
{
    enum { WORDS = 12, SUM = 10, INITIALIZED_AT = 12 };
    uint32_t header[WORDS] = {WAL_UNKNOWN_VERSION};
    _Atomic uint32_t *to = (_Atomic uint32_t *)(uintptr_t)region;

    ((uint8_t *)header)[INITIALIZED_AT] = 1;
    for (unsigned i = 0; i < SUM; i += 2) {
        header[SUM] += header[i] + header[SUM + 1];
        header[SUM + 1] += header[i + 1] + header[SUM];
    }
    for (unsigned i = 0; i < 2 * WORDS; i++) {
        atomic_store(&to[i], header[i % WORDS]);
    }
}

struct wal_commit wal_index_last_commit(sqlite3 *db)
{
    sqlite3_file *file = NULL;
    void volatile *region = NULL;
    struct wal_commit commit = {0, 0};

    sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, (void *)&file);
    if (file->pMethods->xShmMap(file, 0, WAL_INDEX_REGION_BYTES, 0, &region) == SQLITE_OK && region != NULL) {
        const uint8_t *header = (const uint8_t *)(uintptr_t)region;

        memcpy(&commit.frames, header + LAST_FRAME_AT, sizeof commit.frames);
        memcpy(&commit.database_pages, header + DATABASE_PAGES_AT, sizeof commit.database_pages);
    }
    return commit;
}
