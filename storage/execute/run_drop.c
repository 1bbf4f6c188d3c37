#include "storage/execute/run_drop.h"

#include "storage/execute/run_older_drop.h"
#include "storage/sqlite/foreign_keys.h"
#include "storage/statement/sql_text.h"

/* Other kinds of DROP do not depend on foreign keys. */
int run_drop_begin(struct run *run, struct cursor sql, enum run_drop *ret_drop, struct error *e)
{
    sqlite3 *db = run->s->db;
    bool keeps_rows = false, lacks_setting = false;

    *ret_drop = DROP_AS_SQLITE;
    if (run->t == NULL || !sql_text_is(sql_text_in(sql), VERB_DROP)) {
        return 0;
    }
    if (!sql_can(run->s, ABILITY_HARMLESS_DROP)) {
        TRY(run_older_drop_choose(run, &keeps_rows, &lacks_setting, e));
    } else {
        keeps_rows = foreign_keys_are_on(db) && !foreign_keys_are_unresolved(db);
    }
    if (keeps_rows) {
        *ret_drop = DROP_KEEPS_ROWS;
        sqlite3_db_config(db, SQLITE_DBCONFIG_ENABLE_FKEY, 0, NULL);
    } else if (lacks_setting) {
        *ret_drop = DROP_UNASKED;
    }
    return 0;
}

int run_drop_end(struct run *run, enum run_drop drop, int rv, struct error *e)
{
    if (drop == DROP_KEEPS_ROWS) {
        sqlite3_db_config(run->s->db, SQLITE_DBCONFIG_ENABLE_FKEY, 1, NULL);
    }
    return drop == DROP_UNASKED && rv == RUN_FAILED ? run_older_drop_advise(run, e) : rv;
}
