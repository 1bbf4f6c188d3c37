#include "storage/sqlite/compile_flags.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "storage/sqlite/statement.h"

/* How a connection begins. */
struct known_connection {
    void *pointers[5];
    int32_t counts[2];
    uint64_t flags;
};

static const struct {
    uint64_t bit;
    const char *pragma; /* NULL: the PRAGMA does nothing in a transaction */
} flags[COMPILE_FLAGS] = {
    [COMPILE_FOREIGN_KEYS] = {0x4000, NULL},
    [COMPILE_LEGACY_ALTER_TABLE] = {0x4000000, "legacy_alter_table"},
    [COMPILE_RECURSIVE_TRIGGERS] = {0x2000, "recursive_triggers"},
};

static uint64_t read_word(sqlite3 *db)
{
    uint64_t word;

    memcpy(&word, (const char *)db + offsetof(struct known_connection, flags), sizeof word);
    return word;
}

static int ask_sqlite(sqlite3 *db, enum compile_flag flag, bool on, struct error *e)
{
    char sql[40];

    if (flags[flag].pragma == NULL) {
        sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, on, NULL);
        return 0;
    }
    snprintf(sql, sizeof sql, "PRAGMA %s = %d", flags[flag].pragma, on);
    return statement_once(db, sql, e);
}

int compile_flags_set(struct compile_flags *f, sqlite3 *db, enum compile_flag flag, bool on, struct error *e)
{
    uint64_t before = read_word(db), after = on ? before | flags[flag].bit : before & ~flags[flag].bit;

    if (f->is_located[flag]) {
        memcpy((char *)db + offsetof(struct known_connection, flags), &after, sizeof after);
        return 0;
    }
    TRY(ask_sqlite(db, flag, on, e));
    f->is_located[flag] = after != before && read_word(db) == after;
    return 0;
}

unsigned compile_flags_key(sqlite3 *db)
{
    uint64_t word = read_word(db);
    unsigned key = 0;

    for (unsigned i = 0; i < COMPILE_FLAGS; i++) {
        key |= (word & flags[i].bit) != 0 ? 1U << i : 0;
    }
    return key;
}

/* A change of any option does that. */
void compile_flags_expire(sqlite3 *db)
{
    sqlite3_db_config(db, SQLITE_DBCONFIG_TRIGGER_EQP, 1, NULL);
    sqlite3_db_config(db, SQLITE_DBCONFIG_TRIGGER_EQP, 0, NULL);
}
