/* An extension of SQLite with the function twice(). */
#include <sqlite3ext.h>
#include <stddef.h>

#include "base/object.h"

static const sqlite3_api_routines *sqlite3_api;

static void twice(sqlite3_context *context, UNUSED int n, sqlite3_value **arguments)
{
    sqlite3_result_double(context, 2 * sqlite3_value_double(arguments[0]));
}

__attribute__((visibility("default"))) int sqlite3_extension_init(sqlite3 *db, char **why,
                                                                  const sqlite3_api_routines *api);

int sqlite3_extension_init(sqlite3 *db, UNUSED char **why, const sqlite3_api_routines *api)
{
    sqlite3_api = api;
    return sqlite3_create_function(db, "twice", 1, SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS,
                                   NULL, twice, NULL, NULL);
}
