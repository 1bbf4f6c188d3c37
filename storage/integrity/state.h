/* state: the store's own tables, and the few facts about the database that live inside it, so that they are
 * always as old as its content.
 *
 * Format, versions 1 to 3. The schema is made before entry 1 and is the same on every node:
 *     quorate_state (key, value): one row a fact
 *         format     1 + the rules in force (batch.h), written by the first entry that has them; a reader
 *                    refuses a larger one than it knows
 *         index      of the last entry that is applied; 0 before the first
 *         term       of that entry
 *         time_ms    Unix time that the last batch ran at
 *         digest     what digest_save() gave after that entry; NULL: scan. From COMMAND_VERSION_3 on, the
 *                    checksum of all rows follows (state_sum.h)
 *         sqlite     which SQLite wrote it (build.h)
 *         base       from COMMAND_VERSION_2 on: names the last change of a table or the schema of clients. It
 * is the index of that entry, or with ABILITY_CHAIN the link of a COMMIT (command.h). Only a COMMIT that
 * follows this change is done. No row: 0 history    from COMMAND_VERSION_3 on: its identity, as text
 * (history_id.h). NULL, by any rules: a restore or a recovery has begun a history that has no id yet
 *         foreign_keys  from COMMAND_VERSION_3 on: their default, as text (foreign_keys_default.h). No row:
 * the option counts quorate_kv (ns, key, version, value): the KV store quorate_kv_floor (ns, version): the
 * highest version that a deleted key of the namespace had and, since it was first used: quorate_kv_expiry
 * (ns, key, until): when keys expire, Unix time in ms (stores/kv.sql) */
#ifndef QUORATE_STORAGE_INTEGRITY_STATE_H
#define QUORATE_STORAGE_INTEGRITY_STATE_H

#include <sqlite3.h>

#include "storage/command/store_types.h"
#include "storage/integrity/digest.h"

enum { STATE_FORMAT = 1 + COMMAND_VERSION_MAX };

/* Makes the tables, in one transaction, if DB is empty; checks format and SQLite otherwise. ADOPT: records
 * this SQLite whatever was recorded. RET_STATE has no digest: ret_digest gets the saved one, if any
 * (appended). Errors: Q_MISMATCH
 * a newer format, tables that are not a store's, another SQLite; Q_CORRUPT; SQLite's. */
int state_open(sqlite3 *db, bool adopt, struct store_position *ret_state, struct buf *ret_digest,
               struct error *e);

/* The same facts of a database that is a store's, and nothing is written. RET_SQLITE gets which SQLite wrote
 * it. NULL: not wanted. Errors: as state_open(). */
int state_read(sqlite3 *db, struct store_position *ret_state, struct buf *ret_digest, struct buf *ret_sqlite,
               struct error *e);
/* Counts 1 in the database of a store. */
#define STATE_EXISTS_SQL "SELECT count(*) FROM sqlite_schema WHERE name = 'quorate_state'"

/* Makes the tables beside whatever else DB holds, as of INDEX and TERM; or takes those that are there, which
 * keep an index and term that are not lower. Digest and SQLite are unknown then, and there are no members.
 * Errors: Q_MISMATCH a newer format; Q_CORRUPT; SQLite's. */
int state_adopt(sqlite3 *db, uint64_t index, uint64_t term, struct error *e);

/* Q_MISMATCH, with its name, if DB has something named quorate_* though it is not a store's. */
int state_check_names(sqlite3 *db, struct error *e);

/* Compares the rows of DB with the digest that is saved in it. Otherwise as digest_check(). */
int state_check_content(sqlite3 *db, uint8_t ret_found[DIGEST_BYTES], struct buf *names,
                        struct digest_difference *ret_difference, struct error *e);

#define STATE_INDEX_SQL "SELECT value FROM quorate_state WHERE key = 'index'"
/* Steps INDEX, a statement of STATE_INDEX_SQL, to its row. Until it is reset, other statements see the
 * database as of that index. Errors: Q_CORRUPT; SQLite's. */
int state_index(sqlite3_stmt *index, uint64_t *ret_index, struct error *e);

#define STATE_BASE_SQL "SELECT ifnull((SELECT value FROM quorate_state WHERE key = 'base'), 0)"

#define STATE_END_HISTORY_SQL "REPLACE INTO quorate_state VALUES ('history', NULL)"
/* Records HISTORY, which has an id, in the open transaction. */
int state_save_history(sqlite3 *db, const struct history_id *history, struct error *e);

/* Records KEYS, which is not KEYS_AS_OPTION, in the open transaction. */
int state_save_keys(sqlite3 *db, enum foreign_keys_default keys, struct error *e);
#define STATE_FORGET_KEYS_SQL "DELETE FROM quorate_state WHERE key = 'foreign_keys'"

/* Records that RULES are in force from this entry on, in the open transaction. */
int state_save_command_version(sqlite3 *db, uint8_t command_version, struct error *e);

#endif
