/* The two entry points: as a preloaded library, and as an extension of SQLite. The library links no SQLite,
 * so that it works with the program's own copy. */
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* With SQLITE_CORE, sqlite3ext.h declares its table of functions, but does not redefine SQLite's names as
 * macros. */
#define SQLITE_CORE
#include <sqlite3ext.h>

#include "base/object.h"
#include "clients/file/intercept.h"
#include "clients/file/process.h"
#include "clients/file/report.h"
#include "clients/file/vfs.h"

enum { OLDEST_SQLITE = 3031000, FIRST_WITH_FILE_OBJECT = 3032000 };

/* Keeps the library that contains ADDRESS loaded. Node.js unloads a package when its last worker ends. If its
 * SQLite were loaded again at the same address, vfs_install() would wrongly consider it patched. */
static void pin_library(const void *address)
{
    Dl_info info;

    if (dladdr(address, &info) != 0 &&
        dlopen(info.dli_fname, RTLD_LAZY | RTLD_NOLOAD | RTLD_NODELETE) == NULL) {
        /* dlopen() fails if ADDRESS is in the main program. Clear the error, so that the program's own
         * dlerror() does not return it. */
        dlerror();
    }
}

int sqlite3_extension_init(sqlite3 *db, char **ret_error, const sqlite3_api_routines *api);

int sqlite3_extension_init(UNUSED sqlite3 *db, char **ret_error, const sqlite3_api_routines *api)
{
    bool has_file_object = api->libversion_number() >= FIRST_WITH_FILE_OBJECT;

    if (api->libversion_number() < OLDEST_SQLITE ||
        !vfs_install(&(struct vfs_host){
            api->vfs_find, api->db_config, api->exec, api->mprintf, api->uri_parameter, api->filename_journal,
            api->filename_wal, has_file_object ? api->database_file_object : NULL, api->get_autocommit,
            api->next_stmt, api->stmt_busy, api->sql, .report = report_error})) {
        *ret_error = api->mprintf("quorate: needs SQLite 3.31 or later, and at most 8 copies of it");
        return SQLITE_ERROR;
    }
    pin_library(api);
    return SQLITE_OK_LOAD_PERMANENTLY;
}

#define FIND(library, name) ((typeof(name) *)dlsym(library, #name))

/* Puts the option that loads a script of `quorate run`, from the variable OURS, first in the variable
 * THEIRS, before the interpreter reads it. A parent may have replaced THEIRS, as npm scripts often do. Does
 * nothing unless the program exports the interpreter's SYMBOL: in other programs setenv() might not be
 * libc's, since bash defines its own. */
static void put_option_first(const char *ours, const char *theirs, const char *symbol)
{
    const char *option = getenv(ours), *options = getenv(theirs);
    char *both;

    if (option == NULL || (options != NULL && strncmp(options, option, strlen(option)) == 0)) {
        return;
    }
    if (dlsym(RTLD_DEFAULT, symbol) == NULL) {
        /* Clear the dynamic loader's error, so that the program's own dlerror() does not return it. */
        dlerror();
    } else if (asprintf(&both, "%s %s", option, options != NULL ? options : "") >= 0) {
        setenv(theirs, both, 1);
        free(both);
    }
}

/* Returns false if SQLite is missing, is too old, or lacks a needed function. Finding all functions does not
 * prove the version, because some may come from a second, newer SQLite in the same program. */
static bool is_usable(void *sqlite, const struct vfs_host *h)
{
    int (*version)(void) = FIND(sqlite, sqlite3_libversion_number);

    return version != NULL && version() >= OLDEST_SQLITE && FIND(sqlite, sqlite3_config) != NULL &&
           FIND(sqlite, sqlite3_shutdown) != NULL && h->vfs_find != NULL && h->db_config != NULL &&
           h->exec != NULL && h->mprintf != NULL && h->uri_parameter != NULL && h->filename_journal != NULL &&
           h->filename_wal != NULL && h->get_autocommit != NULL && h->next_stmt != NULL &&
           h->stmt_busy != NULL && h->sql != NULL;
}

/* Installs the VFS when the library is preloaded. Loads SQLite if necessary; a program that loads it later
 * gets the same copy. Finding the VFS initializes SQLite, which would make the program's sqlite3_config()
 * fail, so SQLite is shut down again. */
__attribute__((constructor)) static void enter_preloaded(void)
{
    const char *preloaded = getenv("LD_PRELOAD");
    void *sqlite = RTLD_DEFAULT;
    sqlite3_mem_methods unused;

    if (preloaded == NULL || strstr(preloaded, QUORATE_FILE_LIBRARY) == NULL) {
        return;
    }
    process_settings();
    intercept_start();
    put_option_first("QUORATE_FILE_NODE_OPTION", "NODE_OPTIONS", "node_module_register");
    put_option_first("QUORATE_FILE_RUBY_OPTION", "RUBYOPT", "ruby_options");
    /* Load libsqlite3 only if the program exports no SQLite, because the internal calls of a second copy
     * would bind to the first. */
    if (FIND(sqlite, sqlite3_initialize) == NULL && FIND(sqlite, sqlite3_vfs_find) == NULL) {
        sqlite = dlopen("libsqlite3.so.0", RTLD_LAZY | RTLD_LOCAL);
    }
    struct vfs_host host = {FIND(sqlite, sqlite3_vfs_find),
                            FIND(sqlite, sqlite3_db_config),
                            FIND(sqlite, sqlite3_exec),
                            FIND(sqlite, sqlite3_mprintf),
                            FIND(sqlite, sqlite3_uri_parameter),
                            FIND(sqlite, sqlite3_filename_journal),
                            FIND(sqlite, sqlite3_filename_wal),
                            FIND(sqlite, sqlite3_database_file_object),
                            FIND(sqlite, sqlite3_get_autocommit),
                            FIND(sqlite, sqlite3_next_stmt),
                            FIND(sqlite, sqlite3_stmt_busy),
                            FIND(sqlite, sqlite3_sql),
                            .report = report_error};
    if (!is_usable(sqlite, &host)) {
        /* Without the VFS, opening a link file (link.h) fails with "file is not a database". */
        /* Clear the dynamic loader's error, so that the program's own dlerror() does not return it. */
        dlerror();
        return;
    }
    bool is_unused = FIND(sqlite, sqlite3_config)(SQLITE_CONFIG_GETMALLOC, &unused) == SQLITE_OK;
    vfs_install(&host);
    if (is_unused) {
        FIND(sqlite, sqlite3_shutdown)();
    }
}
