/* run_older_drop: DROP TABLE with foreign keys on, in entries without ABILITY_HARMLESS_DROP.
 *
 * SQLite first deletes all rows of the table, which cascades or fails. That happens if the client has asked
 * for foreign keys. If it has them only by default, a setting decides (storage/older/table_rebuilds.h):
 *     on     the statement runs as with the keys off
 *     off    the statement cascades, but is refused if the table seems to have a copy
 *
 * The functions return as those of run.h. */
#ifndef QUORATE_STORAGE_EXECUTE_RUN_OLDER_DROP_H
#define QUORATE_STORAGE_EXECUTE_RUN_OLDER_DROP_H

#include "storage/execute/run.h"

/* Reads the setting, as the running command sees it. */
[[nodiscard]] int run_older_drop_read_setting(struct run *run, bool *ret_on, struct error *e);
/* Called before a DROP. *RET_KEEPS_ROWS is true if it must run with the keys off, and *RET_LACKS_SETTING if
 * only the setting prevents that. */
[[nodiscard]] int run_older_drop_choose(struct run *run, bool *ret_keeps_rows, bool *ret_lacks_setting,
                                        struct error *e);
/* Called after a DROP that lacks the setting has failed. Names the setting in the message, if it would help.
 */
[[nodiscard]] int run_older_drop_advise(struct run *run, struct error *e);
/* Refuses to drop TABLE if other tables would lose rows, and it seems to have a copy or the setting is on. */
[[nodiscard]] int run_older_drop_check_copy(struct run *run, struct cursor table, struct error *e);

#endif
