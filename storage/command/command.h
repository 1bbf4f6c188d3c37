/* command: a request to the database, as bytes: one SQL request or one KV operation of a client, or a
 * change of the list of members, which no client may send. It travels in log entries and between nodes.
 *
 * Format, version 1, little-endian:
 *     u8  version         1; a reader refuses any other with Q_MISMATCH
 *     u8  op              enum command_op; a reader refuses an unknown one with Q_MISMATCH
 *     u16 flags           enum command_flags; unknown bits are refused with Q_MISMATCH
 *   then for the SQL ops:
 *     u32 statements      1 to COMMAND_STATEMENTS_MAX, with COMMAND_CHECKED any number; for each:
 *       blob sql          (u32 length, bytes) UTF-8 without NUL. With COMMAND_CHECKED the length may have
 *                         COMMAND_SHARED_TEXT added; then u32 follows in place of the bytes: how far
 *                         before the length they begin, among the earlier statements
 *       u32 parameters    0 to COMMAND_PARAMETERS_MAX; for each:
 *         blob name       without its sigil; empty for a positional one
 *         value           u8 enum value_type, then: null nothing; integer u64; real u64 (IEEE 754 bits);
 *                         text and blob a blob
 *   for the KV ops:
 *     blob namespace      1 to KV_NAMESPACE_MAX bytes of [A-Za-z0-9_.-]
 *     blob key            1 to KV_KEY_MAX bytes; the prefix (0 to KV_KEY_MAX bytes) for COMMAND_KV_LIST
 *     put:    u8 enum kv_condition, u64 version (of KV_IF_VERSION, else 0), blob value
 *     delete: u8 enum kv_condition, u64 version
 *     get:    nothing
 *     list:   u8 1 if a cursor follows else 0, blob after (a key: list the keys after it), u32 limit (1 to
 *             KV_LIST_MAX), u8 1 to include values
 *   for COMMAND_MEMBER: storage/command/member_change.h
 *   for COMMAND_LOAD: one step of a load (load.h), or of a command that comes in parts (parts.h):
 *     u8  step            enum load_step; a reader refuses an unknown one with Q_MISMATCH
 *     u64 load            which one; not 0; drawn at random by the node that begins it
 *     BEGIN, ABORT: nothing
 *     PIECE:  u64 number  from 1
 *             blob        1 to LOAD_PIECE_MAX bytes of the stream
 *     FINISH, ADD: u64 pieces  as many as there are
 *     PART:   u64 number  from 1 to LOAD_PARTS_MAX
 *             blob        1 to LOAD_PART_BYTES bytes of the command
 *     RUN:    u64 parts   as many as there are
 *     DROP: nothing
 *   for COMMAND_RECOUNT (COMMAND_VERSION_1):
 *     u32 tables          0 to RECOUNT_TABLES_MAX; 0 means all tables; for each:
 *       u64               XXH3-64 of its name
 *   then with COMMAND_RECORDED (COMMAND_VERSION_2): how its statements ran in their open transaction:
 *     for each statement  u32 number, u64 time_ms, the settings
 *     text                the command's answer if it succeeds; opaque here
 *     u32                 its length
 *     16 bytes seed
 *     u64 base            with COMMAND_CHECKED the base (state.h) on which its statements last ran;
 *                         otherwise the index that the transaction has read
 *     u64 effect          only with COMMAND_CHECKED (COMMAND_VERSION_3): the sum of digest_effect() of its
 *                         statements
 *   or with COMMAND_STREAM (COMMAND_VERSION_2): the settings:
 *     u8  flags           enum stream_flags; unknown ones are ignored
 *     u64 last_rowid, u64 changes
 *     u64 total_changes   in 62 bits; the two highest are STREAM_MORE_FLAGS
 *   then with COMMAND_ACCOUNT (COMMAND_VERSION_7):
 *     u64 account         as in struct rights
 *   then with COMMAND_RIGHTS (COMMAND_VERSION_1): its sender's permissions (rights.h):
 *     text                the names of procedures, at most RIGHTS_CALLS_MAX bytes
 *     u16                 its length
 *     u32                 the permissions; unknown ones permit nothing
 *   then with COMMAND_KEYED: the idempotency key (idempotency.h):
 *     u8  only_rows       1: an answer without a row is not kept, else 0
 *     16 bytes name       XXH3-128 of what the key belongs to, a NUL, and the key
 *     16 bytes request    XXH3-128 of the command without the key
 *   then with COMMAND_SENT (COMMAND_VERSION_1): its sender, for the audit (audit.h):
 *     text                client, method and path with blanks between them, at most COMMAND_SENDER_MAX;
 *                         client: its address, after the name of its account and @ if it has one
 *     u16                 its length
 * Nothing may follow. */
#ifndef QUORATE_STORAGE_COMMAND_COMMAND_H
#define QUORATE_STORAGE_COMMAND_COMMAND_H

#include "storage/command/member_change.h"
#include "storage/command/rights.h"

enum command_op : uint8_t {
    COMMAND_SQL_EXECUTE = 1, /* statements that write; one that reads runs, but its rows are dropped, except
                                for RETURNING (rqlite's /db/execute) */
    COMMAND_SQL_QUERY = 2,   /* statements that read; a statement that writes is refused */
    COMMAND_SQL_REQUEST = 3, /* any mix; each statement answers according to its kind */
    COMMAND_KV_PUT = 10,
    COMMAND_KV_GET = 11,
    COMMAND_KV_DELETE = 12,
    COMMAND_KV_LIST = 13,
    COMMAND_MEMBER = 20,
    COMMAND_LOAD = 21,
    COMMAND_RECOUNT = 22, /* recomputes the digest from the rows; no client may send it */
};

enum command_flags {
    COMMAND_TRANSACTION = 1, /* SQL: all statements or none; results stop at the first that fails */

    /* From COMMAND_VERSION_1 on. */
    COMMAND_QUALIFY = 2, /* SQL, except COMMAND_SQL_EXECUTE: columns are named "table.column" */
    COMMAND_KEYED = 4,   /* a client's write that has an idempotency key */
    COMMAND_SENT = 8,    /* a client's write that names its sender */
    COMMAND_DRY = 16,    /* SQL: the leader tries it and answers; it never goes into the log */
    COMMAND_RIGHTS = 32, /* SQL: it carries its sender's permissions; without it, all are granted */

    /* For SQL, from COMMAND_VERSION_2 on. A RESULT_STATUS follows the result of each statement. */
    COMMAND_STREAM = 64,    /* it runs with the settings of a stream (storage/command/stream.h) */
    COMMAND_RECORDED = 128, /* with COMMAND_TRANSACTION: it is the COMMIT of an open transaction (sql.h) */
    COMMAND_CHECKED = 256,  /* with COMMAND_RECORDED, from COMMAND_VERSION_3 on: it states its effect */
    COMMAND_ACCOUNT = 512,  /* COMMAND_SQL_REQUEST, from COMMAND_VERSION_7 on: it identifies its account */
};

/* PRAGMAs that a stream has set. Without one of the first two, the cluster's default applies. */
enum stream_flags {
    STREAM_FOREIGN_KEYS_ON = 1,
    STREAM_FOREIGN_KEYS_OFF = 2,
    /* They are on. In older entries, DROP TABLE is more careful than with ON alone (run_older_drop.h). */
    STREAM_FOREIGN_KEYS_UNASKED = STREAM_FOREIGN_KEYS_ON | STREAM_FOREIGN_KEYS_OFF,
    STREAM_DEFER_FOREIGN_KEYS = 4,
    STREAM_LEGACY_ALTER_TABLE = 8,
    STREAM_RECURSIVE_TRIGGERS = 16,
    STREAM_QUERY_ONLY = 32,
    STREAM_DESCRIBES = 64,    /* not a PRAGMA: this statement is only compiled */
    STREAM_USES_STORES = 128, /* not a PRAGMA, only in a record: the statement may use the stores */
    STREAM_CASE_SENSITIVE_LIKE = 256,
    STREAM_EXPECTS_FOREIGN_KEYS = 512, /* not a PRAGMA: the client enforces them by default, as libSQL does */
    STREAM_MORE_FLAGS = STREAM_CASE_SENSITIVE_LIKE | STREAM_EXPECTS_FOREIGN_KEYS,
};

enum {
    COMMAND_FORMAT = 1,
    COMMAND_STATEMENTS_MAX = 800000,       /* their results fit into a frame between nodes */
    COMMAND_STATEMENTS_ENTRY_MAX = 100000, /* of a command that does not come in parts (parts.h) */
    COMMAND_PARAMETERS_MAX = 32766,        /* SQLite's own */
    KV_NAMESPACE_MAX = 128,
    KV_KEY_MAX = 4096,
    KV_LIST_MAX = 10000,
    RECOUNT_TABLES_MAX = 64,
    COMMAND_HASH_BYTES = 16,
    COMMAND_SENDER_MAX = 400,
    IDEMPOTENCY_KEY_MAX = 255, /* bytes of a client's key */
};

/* The name of a parameter whose blob holds values for many runs of its statement (storage/execute/sql.h). */
#define COMMAND_ROWS_PARAMETER "[]"
/* The same for streams, with ABILITY_BULK: the statement's status counts the changes of all runs. */
#define COMMAND_MANY_PARAMETER "[many]"
constexpr uint32_t COMMAND_SHARED_TEXT = 0x80000000;
/* The Content-Type of a request for SQL whose body is the command itself. */
#define COMMAND_MEDIA_TYPE "application/x-quorate-command"

enum value_type : uint8_t { VALUE_NULL, VALUE_INTEGER, VALUE_REAL, VALUE_TEXT, VALUE_BLOB };

struct value {
    enum value_type type;
    int64_t integer;
    double real;
    struct cursor bytes; /* text and blob; borrowed from what was decoded */
};

enum kv_condition : uint8_t {
    KV_ALWAYS,
    KV_IF_ABSENT,  /* If-None-Match: * */
    KV_IF_VERSION, /* If-Match: the version given */
    KV_IF_PRESENT, /* If-Match: * */
};

struct kv_command {
    struct cursor ns, key; /* key: the prefix for a list */
    enum kv_condition condition;
    uint64_t version;
    struct cursor value;
    bool has_after, with_values;
    struct cursor after;
    uint32_t limit;
};

enum { LOAD_PIECE_MAX = 64 * 1024, LOAD_PART_BYTES = 1024 * 1024, LOAD_PARTS_MAX = (1 << 20) - 1 };

enum load_step : uint8_t {
    LOAD_BEGIN = 1,
    LOAD_PIECE = 2,
    LOAD_FINISH = 3,
    LOAD_ABORT = 4,
    LOAD_ADD = 5, /* from COMMAND_VERSION_2 on */
    /* From COMMAND_VERSION_1 on. */
    LOAD_PART = 16,
    LOAD_RUN = 17,
    LOAD_DROP = 18,
};

struct load_command {
    enum load_step step;
    uint64_t load, number; /* NUMBER: of PIECE and PART; of FINISH, ADD and RUN, how many */
    struct cursor bytes;   /* borrowed */
};

struct recount_command {
    unsigned count; /* 0: all tables */
    uint64_t table[RECOUNT_TABLES_MAX];
};

struct command_key {
    uint8_t name[COMMAND_HASH_BYTES], request[COMMAND_HASH_BYTES];
    bool only_rows;
};

/* The values of the SQL functions last_insert_rowid(), changes() and total_changes(). */
struct command_counters {
    int64_t last_rowid, changes, total_changes;
};

/* The settings of a stream. */
struct command_stream {
    uint16_t flags; /* enum stream_flags */
    struct command_counters counters;
};

/* How one statement ran in an open transaction. NUMBER and the seed give its random values. */
struct command_record {
    uint32_t number;
    uint64_t time_ms;
    struct command_stream stream;
};

enum { COMMAND_STREAM_BYTES = 25, COMMAND_RECORD_BYTES = 12 + COMMAND_STREAM_BYTES, COMMAND_SEED_BYTES = 16 };

struct command_recorded {
    struct cursor records; /* one for each statement; walk with command_get_record() */
    struct cursor answer;
    uint8_t seed[COMMAND_SEED_BYTES];
    uint64_t base;
    bool checked; /* COMMAND_CHECKED */
    uint64_t effect;
};

/* A decoded command. All cursors are borrowed from the bytes that were decoded. */
struct command {
    enum command_op op;
    unsigned flags;
    uint32_t statements;      /* SQL: how many; walk them with command_statement() */
    struct cursor statement;  /* SQL: the first of them */
    struct kv_command kv;     /* KV ops */
    struct load_command load; /* COMMAND_LOAD */
    struct recount_command recount;
    struct command_stream stream;     /* COMMAND_STREAM */
    struct command_recorded recorded; /* COMMAND_RECORDED */
    struct rights rights;             /* COMMAND_RIGHTS */
    struct command_key key;           /* COMMAND_KEYED */
    struct cursor sender;             /* COMMAND_SENT; else empty */
    unsigned changes;                 /* COMMAND_MEMBER: how many */
    struct member_change change[MEMBER_CHANGES_MAX];
    /* Not encoded. May be set for a read: receives the rows of a large result (result_spill.h). */
    struct result_spill *spill;
};

/* One SQL statement of a command: its text (not terminated) and its parameters. */
struct command_sql {
    struct cursor sql;
    uint32_t parameters;
    struct cursor parameter; /* the first of them; walk with command_parameter() */
};

static inline bool command_is_sql(enum command_op op)
{
    return op >= COMMAND_SQL_EXECUTE && op <= COMMAND_SQL_REQUEST;
}

/* True if OP may run on a reader, without the log. False for COMMAND_SQL_REQUEST, because only SQLite knows
 * whether its statements write (see readers_is_read_only()). */
bool command_reads(enum command_op op);

/* Checks the whole format except the text of SQL (command_check_text()). It walks all statements and
 * parameters, so that later walks cannot fail. Errors: Q_MISMATCH unknown version, op or flag; Q_CORRUPT the
 * bytes end early, continue after the end, or exceed a bound; Q_INVALID a namespace, key, limit, id or
 * address out of its bounds (the text names it and the limit). */
[[nodiscard]] int command_decode(const void *p, size_t n, struct command *ret_command, struct error *e);
/* The two halves of command_decode(). Only the second takes long for a large command; until it has succeeded,
 * the statements must not be read. */
[[nodiscard]] int command_decode_head(const void *p, size_t n, struct command *ret_command, struct error *e);
[[nodiscard]] int command_check_statements(const struct command *command, struct error *e);
/* Errors: Q_INVALID: the text of a statement is not UTF-8 or holds a NUL. With ABILITY_ANY_TEXT only that
 * statement fails, like any other that SQLite refuses; without it the whole command fails. */
[[nodiscard]] int command_check_text(const struct cursor *sql, struct error *e);
[[nodiscard]] int command_check_texts(const struct command *command, struct error *e);
/* Moves C past one statement. Returns false if it does not follow the format. */
bool command_check_statement(struct cursor *c);
/* Return the next statement or parameter, and advance the cursor. Only for bytes that command_decode() has
 * accepted. */
struct command_sql command_statement(struct cursor *statement);
struct value command_parameter(struct cursor *parameter, struct cursor *ret_name);
/* True if the only parameter of STATEMENT is a blob with this NAME. RET_ROWS: that blob. */
bool command_has_rows(const struct command_sql *statement, const char *name, struct cursor *ret_rows);

/* Encoders append to B; failures are B's sticky ones (buf_check).
 * SQL: command_put_sql(), then for each statement command_put_statement() followed by its parameters. */
void command_put_sql(struct buf *b, enum command_op op, unsigned flags, uint32_t statements);
/* Sets the number of statements of the command that command_put_sql() began at byte AT. */
void command_set_statements(struct buf *b, size_t at, uint32_t statements);
void command_put_statement(struct buf *b, const void *sql, size_t n, uint32_t parameters);
void command_put_parameter(struct buf *b, const void *name, size_t name_len, const struct value *value);
void command_put_kv_put(struct buf *b, struct cursor ns, struct cursor key, struct cursor value,
                        enum kv_condition condition, uint64_t version);
void command_put_kv_delete(struct buf *b, struct cursor ns, struct cursor key, enum kv_condition condition,
                           uint64_t version);
void command_put_kv_get(struct buf *b, struct cursor ns, struct cursor key);
void command_put_kv_list(struct buf *b, struct cursor ns, struct cursor prefix, const struct cursor *after,
                         uint32_t limit, bool with_values);
/* Give the SQL command that fills B the settings of a stream, or make it the COMMIT of an open transaction.
 * Call them before adding rights, key and sender. */
void command_add_stream(struct buf *b, const struct command_stream *stream);
void command_add_recorded(struct buf *b, const struct command_recorded *recorded);
/* Identifies the account of a COMMAND_SQL_REQUEST. Call it after those, and before adding rights. */
void command_add_account(struct buf *b, uint64_t account);
/* Sets or replaces the sender's permissions in the command that fills B. Call before adding key and sender.
 * Does nothing for a command that is not SQL, because its op determines the permission that it needs. */
void command_set_rights(struct buf *b, const struct rights *rights);
/* Turns an SQL command into a dry run. Returns false if its op does not allow that. */
bool command_make_dry(struct buf *b);
/* True if the command that fills B is one that may have an idempotency key. */
bool command_takes_key(const struct buf *b);
/* Gives the command that fills B, a client's write without a key, the idempotency KEY of N bytes. Keys with
 * the same bytes in different SCOPEs are different keys. */
void command_add_key(struct buf *b, const char *scope, const char *key, size_t n, bool only_rows);
/* Adds the sender to the command that fills B, which has none yet. Call after command_add_key(). The text is
 * truncated to COMMAND_SENDER_MAX. */
void command_add_sender(struct buf *b, const void *text, size_t n);
void command_put_key(struct buf *b, const struct command_key *key);
void command_put_load(struct buf *b, const struct load_command *load);
void command_put_recount(struct buf *b, const struct recount_command *recount);
void command_put_member(struct buf *b, const struct member_change *changes, unsigned count);

/* Returns the base after a COMMIT with SEED that follows BASE. It is higher than any index. */
uint64_t command_next_base(const uint8_t seed[COMMAND_SEED_BYTES], uint64_t base);

/* Parts of the format above. The getters leave a bad cursor at an early end. */
void command_put_stream(struct buf *b, const struct command_stream *stream);
struct command_stream command_get_stream(struct cursor *c);
void command_put_record(struct buf *b, const struct command_record *record);
struct command_record command_get_record(struct cursor *c);

/* A value in the format above; the result codec shares it. */
void value_put(struct buf *b, const struct value *v);
struct value value_get(struct cursor *c); /* bad cursor on an unknown type or an early end */

#endif
