#include "storage/sql/advice.h"

#include <sqlite3.h>

#include "storage/command/abilities.h"
#include "storage/statement/definition.h"

#define NEEDS(minor) 3000000 + (minor) * 1000, "this needs SQLite 3." #minor " or later on the nodes"

static const struct {
    const char *message; /* a pattern of LIKE */
    int version;
    const char *advice;
} newer[] = {
    {"%function: json_error_position%", NEEDS(42)},
    {"%function: timediff%", NEEDS(43)},
    {"unrecognized option: \"contentless_delete\"", NEEDS(43)},
    {"near \"ORDER\": syntax error", 3044000,
     "ORDER BY inside a function needs SQLite 3.44 or later on the nodes"},
    {"%function: jsonb%", NEEDS(45)},
    {"wrong number of arguments to function json_valid()", NEEDS(45)},
    {"unrecognized option: \"tokendata\"", NEEDS(45)},
    {"%function: json_pretty%", NEEDS(46)},
    {"unrecognized token: \"%\\_%\"", NEEDS(46)},
    {"unrecognized option: \"contentless_unindexed\"", NEEDS(47)},
    {"unrecognized option: \"locale\"", NEEDS(47)},
    {"no such function: if", NEEDS(48)},
    {"wrong number of arguments to function iif()", NEEDS(48)},
    {"no such table: jsonb\\_each", NEEDS(51)},
    {"no such table: jsonb\\_tree", NEEDS(51)},
};

/* The errors of TEMP objects, of libSQL's vectors, and of extensions such as sqlite-vec. */
static const char *const of_own_sqlite[] = {
    "TEMP objects are not allowed%",
    "no such function: vector%",
    "no such function: libsql\\_vector%",
    "no such table: vector\\_top\\_k",
    "virtual tables of module % are not allowed",
    "function % is not allowed in what is replicated: it is not SQLite's own%",
};

const char *advice_for(unsigned command_version, const char *message, const char *sql, const char *end)
{
    if (sqlite3_strlike("%: syntax error", message, 0) == 0 &&
        definition_alters_column(sql_text_frozen(sql, end))) {
        return "to change a column, copy the rows to a new table and rename it; with drizzle-kit, set "
               "dialect: \"sqlite\", and run generate and migrate";
    }
    for (unsigned i = 0; i < sizeof newer / sizeof newer[0]; i++) {
        if (sqlite3_libversion_number() < newer[i].version &&
            sqlite3_strlike(newer[i].message, message, '\\') == 0) {
            return newer[i].advice;
        }
    }
    for (unsigned i = 0; i < sizeof of_own_sqlite / sizeof of_own_sqlite[0]; i++) {
        if (command_version_has(command_version, ABILITY_EXTENSION_ADVICE) &&
            sqlite3_strlike(of_own_sqlite[i], message, '\\') == 0) {
            return "under quorate run, a program keeps the TEMP tables, vectors and extensions of its own "
                   "SQLite";
        }
    }
    return NULL;
}
