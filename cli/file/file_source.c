#include "cli/file/file_source.h"

#include <inttypes.h>

#include "clients/file/vfs_host.h"
#include "env/sqlite_file.h"

int file_source_open(struct file_source *s, const char *name, const char *dump, struct error *e)
{
    static const char sql[] =
        "SELECT size, (SELECT data FROM stored_file_pages WHERE name = ?1 AND page = ?2 AND "
        "version <= f.version ORDER BY version DESC) FROM stored_files f WHERE name = ?1 AND format = 1";

    *s = (struct file_source){.size = 0};
    if (dump == NULL) {
        TRY(pages_new(name, 0, &s->pages, e));
        TRY(pages_begin(s->pages, 0, e));
        s->size = s->pages->size;
        return 0;
    }
    TRY(sqlite_file_check_whole(dump, e));
    if (sqlite3_open_v2(dump, &s->dump, SQLITE_OPEN_READONLY, NULL) != SQLITE_OK ||
        sqlite3_busy_timeout(s->dump, 10000) != SQLITE_OK ||
        sqlite3_exec(s->dump, "BEGIN; PRAGMA page_count", NULL, NULL, NULL) != SQLITE_OK) {
        return error_set(e, Q_INVALID, "%s: %s", dump, sqlite3_errmsg(s->dump));
    }
    if (sqlite3_prepare_v2(s->dump, sql, -1, &s->select, NULL) != SQLITE_OK ||
        sqlite3_bind_text(s->select, 1, name, -1, SQLITE_STATIC) != SQLITE_OK ||
        sqlite3_step(s->select) != SQLITE_ROW) {
        return error_set(e, Q_NOT_FOUND, "%s has no file %s", dump, name);
    }
    s->size = sqlite3_column_int64(s->select, 0);
    return 0;
}

void file_source_rewind(struct file_source *s, const struct pages_state *at)
{
    pages_rewind(s->pages, at);
    s->size = at->size;
}

int file_source_read_origin(const struct file_source *s, uint8_t ret_page[PAGES_BYTES], struct error *e)
{
    if (s->pages != nullptr) {
        return pages_read_special(s->pages, PAGES_ORIGIN, ret_page, e);
    }
    sqlite3_reset(s->select);
    sqlite3_bind_int64(s->select, 2, PAGES_ORIGIN);
    if (sqlite3_step(s->select) != SQLITE_ROW) {
        return error_set(e, Q_CORRUPT, "%s", sqlite3_errmsg(s->dump));
    }
    memset(ret_page, 0, PAGES_BYTES);
    if (sqlite3_column_bytes(s->select, 1) == PAGES_BYTES) {
        memcpy(ret_page, sqlite3_column_blob(s->select, 1), PAGES_BYTES);
    }
    return 0;
}

int file_source_read(const struct file_source *s, int64_t at, uint8_t ret_page[PAGES_BYTES], struct error *e)
{
    if (s->pages != NULL) {
        return pages_read(s->pages, ret_page, PAGES_BYTES, at, e);
    }
    sqlite3_reset(s->select);
    sqlite3_bind_int64(s->select, 2, at / PAGES_BYTES);
    if (sqlite3_step(s->select) != SQLITE_ROW || sqlite3_column_bytes(s->select, 1) != PAGES_BYTES) {
        return error_set(e, Q_CORRUPT, "the page %" PRId64 " is missing", at / PAGES_BYTES);
    }
    memcpy(ret_page, sqlite3_column_blob(s->select, 1), PAGES_BYTES);
    return 0;
}

void file_source_close(struct file_source *s)
{
    pages_free(s->pages);
    sqlite3_finalize(s->select);
    sqlite3_close(s->dump);
    *s = (struct file_source){.size = 0};
}
