#include "storage/sqlite/spare_file.h"

#include <assert.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "storage/sqlite/dispatch.h"

struct spare_file {
    const char *name;   /* from sqlite3_create_filename(); the VFS keeps the pointer */
    sqlite3_file *file; /* allocated directly after this struct */
    bool is_database;
    atomic_bool is_borrowed;
};

struct spare_file *spare_file_open(sqlite3_vfs *vfs, const char *name, int type)
{
    WITH_SQLITE(LINKED_SQLITE);
    struct spare_file *s = calloc(1, sizeof *s + (size_t)vfs->szOsFile);
    int flags = 0;

    if (s == NULL) {
        return NULL;
    }
    s->file = (sqlite3_file *)(s + 1);
    s->is_database = type == SQLITE_OPEN_MAIN_DB;
    s->name = sqlite3_create_filename(name, "", "", 0, NULL);
    if (s->name == NULL ||
        vfs->xOpen(vfs, s->name, s->file, type | SQLITE_OPEN_READWRITE, &flags) != SQLITE_OK ||
        (flags & SQLITE_OPEN_READWRITE) == 0) {
        spare_file_close(s);
        return NULL;
    }
    return s;
}

void spare_file_close(struct spare_file *s)
{
    if (s != NULL) {
        WITH_SQLITE(LINKED_SQLITE);
        assert(!atomic_load(&s->is_borrowed));
        if (s->file->pMethods != NULL) {
            s->file->pMethods->xClose(s->file);
        }
        sqlite3_free_filename(s->name);
        free(s);
    }
}

sqlite3_file *spare_file_borrow(struct spare_file *s, const char *name)
{
    return s != NULL && strcmp(s->name, name) == 0 && !atomic_exchange(&s->is_borrowed, true) ? s->file
                                                                                              : NULL;
}

void spare_file_give_back(struct spare_file *s)
{
    if (s->is_database) {
        s->file->pMethods->xUnlock(s->file, SQLITE_LOCK_NONE);
    }
    atomic_store(&s->is_borrowed, false);
}
