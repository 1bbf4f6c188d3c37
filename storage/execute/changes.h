/* changes: the change feed: each row that a command changed in a followed table becomes a record of the log
 * "changes.TABLE" (stores/log.sql), in the same transaction.
 *
 * The tables that are followed are rows of log_changes. The records are JSON:
 *     {"op":"put","key":{...},"row":{...}}    the row is now so
 *     {"op":"delete","key":{...}}             there is no row with this key
 *     {"op":"reset"}                          read the whole table: following has begun, the table was made
 *                                             anew or has other columns, the database was replaced, or one
 *                                             command changed more than CHANGES_ROWS_MAX rows
 * KEY has the columns of the primary key; "rowid" if there is none. Blobs are base64.
 *
 * The digest's hook says which rows change; they are read when the command is over. So a row that changed
 * several times has its last values in each of its records, and a reader that applies all records of a
 * command has the rows of the table. Tables WITHOUT ROWID cannot be followed. With ABILITY_FOLLOWED_TABLES,
 * names have any case, and a command is refused if it gives a followed name to such a table, to a view or to
 * a virtual table.
 *
 * With ABILITY_HISTORY, no two histories (command/history_id.h) share positions. A feed begins behind a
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
    CHANGES_RECORD_MAX = 1024 * 1024, /* a larger one has "large":true in place of its row or value */
    CHANGES_DEPTH = 5,                /* savepoints at once */
};

struct changes_table;

/* Those of the writer; memory of the caller, its fields are private. */
struct changes {
    sqlite3 *db;
    struct digest *digest;
    struct changes_table *table; /* that are followed */
    unsigned tables;
    uint64_t version; /* of log_changes, when TABLE was read; 0: none is followed */
    bool old;         /* TABLE is to be read again */
    bool with_keys;   /* True if the command version has ABILITY_KEY_CHANGES. */
    bool checks;      /* ABILITY_FOLLOWED_TABLES */
    bool jumps;       /* ABILITY_HISTORY */
    int64_t schema;   /* its version when the command began */
    uint64_t made;    /* digest_table_made() of log_changes, at the same time */
    struct changes_note *note;
    size_t count, cap;
    struct buf keys;            /* of the notes */
    size_t mark[CHANGES_DEPTH]; /* how many notes there were at each savepoint */
    struct error failed;        /* of the hook, which cannot return one */
    sqlite3_stmt *append, *end, *save, *value;
};

/* DB and DIGEST are kept until close. */
void changes_init(struct changes *c, sqlite3 *db, struct digest *digest);
/* A zeroed struct may be closed. */
void changes_close(struct changes *c);

/* Later commands are executed under COMMAND_VERSION (batch.h). */
void changes_use_version(struct changes *c, uint8_t command_version);
/* Whether writes in the namespace NS are recorded. Not during a command. Errors: this node's. */
int changes_has_namespace(struct changes *c, const struct cursor *ns, bool *ret_has, struct error *e);

/* A command begins that may change rows. Errors: this node's. */
int changes_begin(struct changes *c, struct error *e);
/* Savepoint DEPTH was set; all since then was taken back. */
void changes_save(struct changes *c, unsigned depth);
void changes_undo(struct changes *c, unsigned depth);
/* The command is over and is kept: writes the records. Errors: this node's; others: the command must be taken
 * back, as they cannot be written (a client has changed the log's tables). */
int changes_end(struct changes *c, struct error *e);
/* In place of changes_end(): the command is taken back. */
void changes_forget(struct changes *c);

/* Before the content is replaced, and after it: the same tables are followed, and their logs go on with a
 * reset. Errors: as changes_end(). */
int changes_keep(struct changes *c, struct error *e);
int changes_carry_over(struct changes *c, struct error *e);
/* The history gets its id; not during a command. BEGAN: as in struct history_id. If it did not, positions
 * stay, and only feeds that older command versions have left broken are repaired. Errors: as changes_end().
 */
int changes_enter_history(struct changes *c, bool began, struct error *e);

#endif
