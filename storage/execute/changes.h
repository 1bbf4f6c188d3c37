/* changes: the change feed: each row that a command changed in a followed table becomes a record of the log
 * "changes.TABLE" (stores/log.sql), in the same transaction.
 *
 * The followed tables are the rows of log_changes. The records are JSON:
 *     {"op":"put","key":{...},"row":{...}}    the row now has these values
 *     {"op":"delete","key":{...}}             there is no row with this key
 *     {"op":"reset"}                          read the whole table: following has begun, the table was
 *                                             recreated or altered, the database was replaced, or one
 *                                             command changed more than CHANGES_ROWS_MAX rows, or with
 *                                             ABILITY_LONG_WRITES rows whose keys have more than
 *                                             CHANGES_KEY_BYTES_MAX
 * KEY has the columns of the primary key; "rowid" if there is none. Blobs are base64.
 *
 * The digest's hook reports which rows change; they are read when the command ends. So a row that changed
 * several times has its last values in each of its records, and a reader that applies all records of a
 * command has the rows of the table. Tables WITHOUT ROWID cannot be followed. With ABILITY_FOLLOWED_TABLES,
 * names ignore case, and a command is refused if it gives a followed name to such a table, to a view or to
 * a virtual table.
 *
 * With ABILITY_HISTORY, no two histories (command/history_id.h) share positions. A feed begins after a
 * random number of millions (stores/changes.sql). When a history begins with feeds, or they come with a load,
 * each drops its records and jumps ahead by such a number. A reader's position is then not in the log, so the
 * reader gets a reset. Positions stay below 2^53.
 *
 * With ABILITY_KEY_CHANGES, a namespace of keys is followed like a table with the name "quorate_kv/HEX". HEX
 * is the namespace in upper case hexadecimal digits, because log_changes ignores the case of names. The
 * column key of a record has the key in the same form, and its body is a reset or one of these:
 *     {"op":"put","key":"a","version":1,"value":BASE64}
 *     {"op":"delete","key":"a"}
 * A key that is not UTF-8 is "key_base64". */
#ifndef QUORATE_STORAGE_EXECUTE_CHANGES_H
#define QUORATE_STORAGE_EXECUTE_CHANGES_H

#include "storage/integrity/digest.h"

enum {
    CHANGES_ROWS_MAX = 100000,
    CHANGES_KEY_BYTES_MAX = 32 * 1024 * 1024, /* the keys stay in memory until the command ends */
    CHANGES_RECORD_MAX = 1024 * 1024,         /* a larger one has "large":true in place of its row or value */
    CHANGES_DEPTH = 5,                        /* savepoints at once */
};

struct changes_table;

/* Belongs to the writer. The caller owns the memory; the fields are private. */
struct changes {
    sqlite3 *db;
    struct digest *digest;
    struct changes_table *table; /* the followed tables */
    unsigned tables;
    uint64_t version; /* of log_changes, when TABLE was read; 0: none is followed */
    bool old;         /* True if TABLE must be read again. */
    bool with_keys;   /* True if the command version has ABILITY_KEY_CHANGES. */
    bool checks;      /* ABILITY_FOLLOWED_TABLES */
    bool jumps;       /* ABILITY_HISTORY */
    bool limits_keys; /* ABILITY_LONG_WRITES */
    int64_t schema;   /* the schema version when the command began */
    uint64_t made;    /* MADE of the digest_table log_changes, at the same time */
    struct changes_note *note;
    size_t count, cap;
    struct buf keys;            /* of the notes */
    size_t mark[CHANGES_DEPTH]; /* how many notes there were at each savepoint */
    struct error failed;        /* an error of the hook, which cannot return it */
    sqlite3_stmt *append, *end, *save, *value;
};

/* DB and DIGEST are kept until close. */
void changes_init(struct changes *c, sqlite3 *db, struct digest *digest);
/* A zeroed struct may be closed. */
void changes_close(struct changes *c);

/* Later commands are executed under COMMAND_VERSION (batch.h). */
void changes_use_version(struct changes *c, uint8_t command_version);
/* *RET_HAS is true if writes in the namespace NS are recorded. Not during a command. Errors: failures of this
 * node. */
[[nodiscard]] int changes_has_namespace(struct changes *c, const struct cursor *ns, bool *ret_has,
                                        struct error *e);

/* Called before a command that may change rows. Errors: failures of this node. */
[[nodiscard]] int changes_begin(struct changes *c, struct error *e);
/* Called after savepoint DEPTH was set, and after a rollback to it. */
void changes_save(struct changes *c, unsigned depth);
void changes_undo(struct changes *c, unsigned depth);
/* Writes the records of a command that is kept. Errors: failures of this node. Any other error means that the
 * records cannot be written, because a client has changed the log's tables; the command must then be rolled
 * back. */
[[nodiscard]] int changes_end(struct changes *c, struct error *e);
/* Called in place of changes_end() for a command that is rolled back. */
void changes_forget(struct changes *c);

/* Called before and after the content is replaced. The same tables stay followed, and their logs continue
 * with a reset. Errors: as changes_end(). */
[[nodiscard]] int changes_keep(struct changes *c, struct error *e);
[[nodiscard]] int changes_carry_over(struct changes *c, struct error *e);
/* Called when the history gets its id, not during a command. BEGAN: as in struct history_id. If it is false,
 * positions stay, and only feeds that older command versions have left broken are repaired. Errors: as
 * changes_end(). */
[[nodiscard]] int changes_enter_history(struct changes *c, bool began, struct error *e);

#endif
