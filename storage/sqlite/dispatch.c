#include "storage/sqlite/dispatch.h"

#include <dlfcn.h>
#include <link.h>
#include <pthread.h>
#include <stddef.h>
#include <string.h>

#define DISPATCH_DIRECT /* here, the names of SQLite's functions mean the linked ones */
#include <sqlite3.h>

#define LIBRARY  "libsqlite3.so.0"
#define OPTIONAL "sqlite3_column_table_name" /* its caller does without it */

#define ADDRESS(name) .name = (name),
static const struct dispatch_table linked = {DISPATCH_FUNCTIONS(ADDRESS)};
#undef ADDRESS

/* load() writes these once. */
static struct dispatch_table loaded;
static void *library;
static struct error load_error;

thread_local const struct dispatch_table *dispatch_table = &linked;

/* A program that exports its own SQLite comes first, as it does for a library that is linked with the
 * system's. The built-in functions are not exported. */
static void *find_loaded(const char *name)
{
    void *found = dlsym(RTLD_DEFAULT, name);

    return found != NULL || library == NULL ? found : dlsym(library, name);
}

/* Returns the program or library that contains FUNCTION, or NULL if unknown. A program that takes the address
 * of a library's function has an undefined symbol of its own for it. */
static const void *object_of(const void *function)
{
    ElfW(Sym) *symbol = NULL;
    Dl_info info;

    return dladdr1(function, &info, (void **)&symbol, RTLD_DL_SYMENT) != 0 &&
                   (symbol == NULL || symbol->st_shndx != SHN_UNDEF)
               ? info.dli_fbase
               : NULL;
}

static void load(void)
{
#define PLACE(name) {#name, offsetof(struct dispatch_table, name)},
    static const struct {
        const char *name;
        size_t offset;
    } places[] = {DISPATCH_FUNCTIONS(PLACE)};
#undef PLACE
    const void *first = NULL;

    library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE);
    if (library == NULL) {
        error_set(&load_error, Q_NOT_FOUND, "%s", dlerror());
    }
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        void *function = find_loaded(places[i].name);

        if (function == NULL && strcmp(places[i].name, OPTIONAL) != 0) {
            if (library != NULL) {
                error_set(&load_error, Q_NOT_FOUND, LIBRARY " has no %s()", places[i].name);
            }
            return;
        }
        const void *object = function != NULL ? object_of(function) : NULL;
        if (first != NULL && object != NULL && object != first) { /* each would get the other's objects */
            error_set(
                &load_error, Q_NOT_FOUND,
                "this program has two copies of SQLite: hide its symbols sqlite3* (docs/use/embedding.md)");
            return;
        }
        first = first != NULL ? first : object;
        memcpy((char *)&loaded + places[i].offset, (const void *)&function, sizeof function);
    }
    load_error.code = Q_OK;
}

int dispatch_load(struct error *e)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, load);
    return load_error.code == Q_OK ? 0 : error_copy(e, &load_error);
}

enum which_sqlite dispatch_current(void)
{
    return dispatch_table == &linked ? LINKED_SQLITE : LOADED_SQLITE;
}

enum which_sqlite dispatch_select(enum which_sqlite which)
{
    enum which_sqlite before = dispatch_current();

    dispatch_table = which == LINKED_SQLITE ? &linked : &loaded;
    return before;
}

/* The process may have further copies of SQLite. */
void *dispatch_find(const char *name)
{
    void *found = dispatch_current() == LOADED_SQLITE ? find_loaded(name) : NULL;
    Dl_info theirs, ours;
    bool is_ours = found != NULL && dladdr(found, &theirs) != 0 &&
                   dladdr(dispatch_table->sqlite3_sourceid(), &ours) != 0 &&
                   theirs.dli_fbase == ours.dli_fbase;

    return is_ours ? found : NULL;
}
