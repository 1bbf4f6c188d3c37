/* libquorate: a replicated SQLite database and key-value store inside your own process. C99 or C++.
 *
 *     struct quorate_error e;
 *     struct quorate *node;
 *     struct quorate_options *o = quorate_options_new();
 *     quorate_options_set(o, "dir", "/var/lib/app/node1", &e);
 *     quorate_options_set(o, "id", "1", &e);
 *     quorate_options_set(o, "members", "1=10.0.0.1:7001,2=10.0.0.2:7001,3=10.0.0.3:7001", &e);
 *     quorate_options_set(o, "secret-file", "/etc/app/secret", &e);
 *     quorate_start(o, &node, &e);
 *     quorate_options_free(o);
 *     quorate_wait_ready(node, 30000, &e);
 *     quorate_execute(node, "INSERT INTO t VALUES (?)", &value, 1, NULL, &e);
 *     quorate_stop(node);
 *
 * Every member takes reads and writes; a follower sends them to the leader. A write that returns 0 is on the
 * disks of a majority.
 *
 * Threads: every function may be called from any thread, also at the same time, but for the functions on one
 * transaction and one set of options, and those that stop or free something, which are the last call on it.
 * Calls block until they are done or their time is over: 10 s, or as the option request-timeout or struct
 * quorate_call_options says. Those of a struct quorate_queue do not block. A call needs 64 KiB of the
 * caller's stack, and neither depends on its locale and floating-point mode nor changes them.
 * pthread_cancel() takes effect after it.
 *
 * The process: a node has threads of its own, which block all signals. It changes no signal handler, and
 * never ends the process. A child of fork() has no node: its calls fail with QUORATE_CLOSED. Change the user
 * before quorate_start(), because a node creates files while it runs.
 *
 * Memory: texts are UTF-8 and terminated. Arguments are only read, and not needed after the call returns,
 * unless a function says otherwise. What comes back through a ret_ pointer is yours, and has a function that
 * frees it. Pointers must not be NULL, unless a function allows it.
 *
 * Errors: functions with an ERROR return 0 or an enum quorate_code; those of connections and statements, at
 * the end, have codes of their own. The former fill *ERROR, which may be NULL, only if they fail. What they
 * return by pointer is then NULL or 0, unless a function says otherwise. A failed write has changed nothing,
 * with these exceptions:
 *
 *   - QUORATE_UNKNOWN: it may be done, now or later. Repeat it with the same idempotency key, or only if it
 *     may be done twice.
 *   - QUORATE_NOMEM, if the text says "was done": only its result is lost.
 *   - The reason QUORATE_ALREADY_DONE: an earlier call with this idempotency key did it.
 *
 * quorate_may_retry() says which calls are worth repeating, and quorate_reason() tells causes apart.
 */
#ifndef QUORATE_H
#define QUORATE_H

#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Of this header. Minor versions add functions, codes and options, and change none. */
#define QUORATE_VERSION_MAJOR 0
#define QUORATE_VERSION_MINOR 4
#define QUORATE_VERSION_PATCH 0
/* Of the library that runs: "0.4.0". */
const char *quorate_version(void);

enum quorate_code {
    QUORATE_OK = 0,
    QUORATE_INVALID = 1,     /* an argument, option or request is wrong */
    QUORATE_TOO_BIG = 2,     /* a limit is exceeded; the text names it */
    QUORATE_NOMEM = 3,       /* out of memory */
    QUORATE_IO = 4,          /* a file or network operation failed */
    QUORATE_NO_SPACE = 5,    /* the disk is full */
    QUORATE_CORRUPT = 6,     /* stored bytes are damaged */
    QUORATE_MISMATCH = 7,    /* it belongs to another cluster, node or version */
    QUORATE_DENIED = 8,      /* not allowed */
    QUORATE_NOT_FOUND = 9,   /* no such key, member, file or directory */
    QUORATE_CONFLICT = 10,   /* a condition does not hold, or a directory or port is in use */
    QUORATE_NO_LEADER = 11,  /* no leader can be reached; nothing was done */
    QUORATE_NOT_LEADER = 12, /* this node does not lead; nothing was done */
    QUORATE_BUSY = 13,       /* a queue is full, or the database is locked; nothing was done */
    QUORATE_TIMEOUT = 14,    /* time ran out; nothing was done, unless the function says otherwise */
    QUORATE_UNKNOWN = 15,    /* the outcome is unknown */
    QUORATE_CLOSED = 16,     /* the node is stopping, has ended by itself, or is another process's */
    QUORATE_SQL = 17         /* the statement failed, or exceeded a limit while it ran */
};

/* Reasons that say more than a code. Later releases may add some. */
enum quorate_reason {
    QUORATE_CONDITION_FAILED = 32,  /* a condition of the request does not hold; number: the key's version */
    QUORATE_GONE = 33,              /* the position is no longer there; number: where to go on */
    QUORATE_KEY_REUSED = 34,        /* another request had this idempotency key; number: its index */
    QUORATE_ALREADY_DONE = 35,      /* done before, and the answer is not kept; number: its index */
    QUORATE_STALE_READ = 36,        /* the node's data is older than the read allows */
    QUORATE_OLD_MEMBER = 37,        /* a member runs an older release, or is away during an upgrade */
    QUORATE_ROLLED_BACK = 38,       /* the open transaction has ended: run it again */
    QUORATE_SYNTAX = 39,            /* the statement is not valid SQL */
    QUORATE_NO_SUCH_TABLE = 40,     /* the statement names a table that is not there */
    QUORATE_NO_SUCH_COLUMN = 41,    /* the same for a column */
    QUORATE_NO_SUCH_OBJECT = 42,    /* the same for a function, an index, a view or a collation */
    QUORATE_EXISTS = 43,            /* a table, column, index, view or trigger has this name */
    QUORATE_MISSING_PARAMETER = 44, /* the statement has more parameters than values */
    QUORATE_UNIQUE = 45,            /* a UNIQUE or PRIMARY KEY constraint failed */
    QUORATE_NOT_NULL = 46,          /* a NOT NULL constraint failed */
    QUORATE_CHECK = 47,             /* a CHECK constraint failed */
    QUORATE_FOREIGN_KEY = 48,       /* a FOREIGN KEY constraint failed */
    QUORATE_WRONG_TYPE = 49,        /* a value does not fit a column of a STRICT table, or a rowid */
    QUORATE_CONSTRAINT = 50         /* another constraint failed */
};

struct quorate_error {
    enum quorate_code code;
    char text[512]; /* a sentence for a person; terminated. The bytes behind its end are private */
};

/* Reasons that only the library has, each with its code. */
enum quorate_library_reason {
    QUORATE_CANCELLED = 64,   /* TIMEOUT: the cancel flag of the call was set */
    QUORATE_QUEUE_FULL = 65,  /* BUSY: a struct quorate_queue is full; number: its capacity */
    QUORATE_IN_CALLBACK = 66, /* INVALID: a callback of a queue made a call that waits */
    QUORATE_LIMIT_EXCEEDED =
        67,                   /* SQL: it needs more time, memory or disk than it may; the text says which */
    QUORATE_NODE_FAILED = 68, /* CLOSED: the node has ended by itself */
    QUORATE_FORKED = 69       /* CLOSED: the node belongs to the parent of this process */
};

/* Why a call failed, for programs, like SQLite's extended codes: an enum quorate_reason or
 * quorate_library_reason, or else an enum quorate_code. The reason of QUORATE_UNKNOWN is always that code.
 * ERROR is one that a call has filled, or a copy of the whole struct. */
int quorate_reason(const struct quorate_error *error);
/* The number of that reason; 0: none. */
uint64_t quorate_reason_number(const struct quorate_error *error);
/* The name of a code or a reason: "not_found" for QUORATE_NOT_FOUND. Static, never
 * NULL. */
const char *quorate_errstr(int code);
/* Whether a call that failed with CODE has done nothing, and may succeed later as it is: NO_LEADER,
 * NOT_LEADER, BUSY, TIMEOUT and NO_SPACE. Not QUORATE_UNKNOWN: only you know what may be done twice. */
int quorate_may_retry(int code);
/* SQLite's extended result code (sqlite.org/rescode.html), as far as the text of a QUORATE_SQL error tells
 * it: 2067 a value that must be unique (or a primary key) is there, 1299 NOT NULL, 787 a foreign key, 275 a
 * CHECK, 3091 a type in a STRICT table, 19 another constraint, 20 a rowid, 18 a value that is too large, 517
 * a conflict of a concurrent transaction, 1 any other. 0: it is no error of SQL. */
int quorate_sqlite_code(const struct quorate_error *error);
/* free(), for languages that have another one: what quorate_kv_get() returned. */
void quorate_free(void *memory);

/* The options of a node, each a name and a text. The environment is not read. Sizes are written "65536",
 * "64K", "32M" or "1G"; times "300ms", "10s", "5m", "12h" or "7d"; booleans "true" or "false". Relative paths
 * are those of the moment of quorate_start(). quorate_options_list() has them all; these matter first:
 *
 *   dir          always: the directory of this node alone; it is created
 *   secret       always, or secret-file, a file with it: 16 to 1024 bytes, the same on each member
 *   id, members  the first start of a new cluster: "2" and "1=db1:7001,2=db2:7001,3=db3:7001", the same list
 *                on each. Later starts ignore members
 *   join, listen in their place, the first start of a node that joins a cluster: "db1:7001,db2:7001", and its
 *                own "db4:7001"
 *   http         "127.0.0.1:4001" by default. Set it to "" if only this program is to reach the database
 *   small        "true" on small hosts: 1 MB of disk in place of 112 MB, and less memory. An open transaction
 *                then writes less than 256 KB. Members may differ
 *   temporary    "true", for tests, in place of dir, secret, id and members: a single node in a directory in
 *                TMPDIR, which quorate_stop() deletes. It has that limit, too; set transaction-bytes to "8M"
 *                for the usual one
 *
 * The sole member of a cluster needs no fixed port: set members to "1=127.0.0.1:1", and listen to
 * "127.0.0.1:0". */
struct quorate_options;
struct quorate_options *quorate_options_new(void);          /* NULL: out of memory */
void quorate_options_free(struct quorate_options *options); /* NULL is fine */
/* The last value counts. "config" reads a file at once, as quorate_options_file(). QUORATE_INVALID: unknown
 * name or bad value, and the option stays as it was; the text names the limit. */
int quorate_options_set(struct quorate_options *options, const char *name, const char *value,
                        struct quorate_error *error);
/* Reads an INI file of name = value lines; quorate_options_set() wins over them. A file with the option
 * secret must have the mode 0600. After an error, the lines before it count. */
int quorate_options_file(struct quorate_options *options, const char *path, struct quorate_error *error);
/* All options of the library that runs, a row for each, with the columns name, kind ("text", "number",
 * "size", "time" or "boolean"), default, min, max and help. The limits are bytes of a text or a size, and
 * milliseconds of a time. Free the result with quorate_result_free(). */
struct quorate_result;
int quorate_options_list(struct quorate_result **ret_result, struct quorate_error *error);

/* Where the node's log lines go, in place of stderr: `event key=value ...`, without time and end of line. LOG
 * is called on a thread of the node, one line at a time; if it blocks, the node goes on, and lines that find
 * no room are counted. It must not stop the node. Set before quorate_start(). */
void quorate_options_on_log(struct quorate_options *options, void (*log)(void *ctx, const char *line),
                            void *ctx);
/* A node ends by itself when its disk fails, or the file system or a limit of the process refuses what it has
 * to write: then it changes nothing on the disk any more, its calls fail with QUORATE_CLOSED and the reason,
 * and ENDED is called once, on a thread of the node. The process goes on; quorate_stop() is still due, and
 * may be called in ENDED. Set before quorate_start(). See quorate_wait_end(), too. */
void quorate_options_on_end(struct quorate_options *options,
                            void (*ended)(void *ctx, const struct quorate_error *reason), void *ctx);

struct quorate;

/* Opens the directory, listens, joins the cluster; returns when the node runs (there need not be a leader
 * yet). OPTIONS stay the caller's and may be freed. With the option join, a new directory is made only when a
 * member of the cluster has let this node in: that is asked for until it is answered, or for join-timeout
 * (QUORATE_TIMEOUT), and a refusal is the leader's own sentence. After an error nothing runs, and the call
 * may be repeated. QUORATE_INVALID: options are missing or do not go together. QUORATE_CONFLICT: another node
 * has the directory or the port for members. QUORATE_MISMATCH: the directory is of another cluster or
 * version, or the program exports its own copy of SQLite (hide the symbols sqlite3*). */
int quorate_start(const struct quorate_options *options, struct quorate **ret_node,
                  struct quorate_error *error);
/* Transfers leadership, makes everything durable, ends the threads and frees NODE. Calls that other threads
 * are in end first, with their result, QUORATE_CLOSED or QUORATE_UNKNOWN, and so do the calls of queues.
 * Results, transactions and queues stay valid, and are still to be freed. A thread that hangs in the backup
 * directory is not waited for: it and what it uses go when the directory answers. With an object store that
 * thread may still be in libcurl, whose libraries exit() frees: _exit() is safe. NULL is fine.
 *
 * A program may exit() without this call: for the data that is like a kill. If the program itself uses
 * OpenSSL before quorate_start(), it must first call OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL), or
 * stop the node before it exits: else OpenSSL frees itself while the node's threads use it. */
void quorate_stop(struct quorate *node);
/* Waits until this node is ready (a leader is known and its first entry is applied here). QUORATE_TIMEOUT. */
int quorate_wait_ready(struct quorate *node, uint64_t timeout_ms, struct quorate_error *error);
/* Waits until the node ends by itself, and returns 0 with the reason in *RET_REASON. QUORATE_TIMEOUT: it
 * still runs; QUORATE_CLOSED: another thread stops it. */
int quorate_wait_end(struct quorate *node, uint64_t timeout_ms, struct quorate_error *ret_reason);
/* For all calls that this thread makes from now on, on any node, quorate_start() too: they return within
 * TIMEOUT_MS (0: the option request-timeout), and soon after *CANCEL is not 0 any more (NULL: never), which a
 * signal handler or another thread may set. Functions with a time of their own, such as quorate_wait_end(),
 * use that in place of TIMEOUT_MS. A call that is left so fails with QUORATE_TIMEOUT, or with
 * QUORATE_UNKNOWN if it may still change something. SQL that runs goes on in the node, up to its time limit.
 * *CANCEL must live until this thread sets other limits.
 *
 * This function and the next keep their values in the thread. In Go, asyncio and wherever else a task may
 * change or share its thread between two calls, use struct quorate_call_options instead. */
void quorate_limit_calls(uint64_t timeout_ms, const volatile int *cancel);
/* Gives the next call that this thread makes to quorate_execute(), quorate_call(), quorate_kv_put(),
 * quorate_kv_create(), quorate_kv_touch() or quorate_kv_delete() an idempotency key: the same call with the
 * same KEY again, on any node, after QUORATE_UNKNOWN or a restart, does nothing and returns the first result.
 * KEY, 1 to 255 bytes, is copied; NULL: no key. A call that fails uses it up, too: give it again before each
 * repetition. Such a call fails with QUORATE_CONFLICT if another one had this key, or if its result was too
 * long to be kept, which the text says; with QUORATE_BUSY, until all members run this release. */
int quorate_idempotency_key(const char *key, struct quorate_error *error);
/* The port that the HTTP server listens on; 0 if it is switched off. */
int quorate_http_port(struct quorate *node);

/* What a node knows of itself and of the cluster. Later versions may add members at the end of both structs:
 * read them through the pointers. */
struct quorate_member {
    uint64_t id;
    const char *address; /* for the other members */
    const char *http;    /* for clients; "" if it has none or is not known */
    int votes, leads;
    int reachable; /* from this node */
    int disk_full;
};

struct quorate_status {
    uint64_t id;     /* of this node */
    uint64_t leader; /* 0: not known */
    uint64_t term;
    uint64_t applied, committed; /* indexes of the log */
    const char *state;           /* "leader", "follower", "candidate", "recovering", "removed", "stopping" */
    const char *cluster;         /* its name */
    int ready;                   /* as quorate_wait_ready() */
    int fenced;                  /* its database is damaged: it answers nothing until that is repaired */
    int disk_full;               /* writes are refused while it leads */
    uint64_t disk_free, disk_needed; /* bytes */
    size_t count;
    const struct quorate_member *const *members; /* COUNT of them */
    int disputed; /* another member has other content, and no majority shows yet which is right: see `quorate
                     status` */
    uint64_t start_ready_ms;         /* from quorate_start() until it was ready; 0: it has not been yet */
    uint64_t start_replayed_entries; /* of its own log, which it applied at its start */
    int start_after_crash;           /* the run before ended without quorate_stop() */
    int disk_hangs;                  /* a call to its log or database does not return; it is not ready */
    int disk_slow; /* its disk is far slower than those of the other voters, so it leaves leadership to them
                    */
};

/* A copy, with all that it points to. It needs no leader. */
int quorate_get_status(struct quorate *node, struct quorate_status **ret_status, struct quorate_error *error);
void quorate_status_free(struct quorate_status *status); /* NULL is fine */

/* Changes of the members of the cluster. Each is decided by the log
 * and done by the leader, whichever node is asked. A repeated change succeeds. */
enum quorate_member_verb {
    QUORATE_MEMBER_ADD = 0,     /* ID at ADDRESS may join */
    QUORATE_MEMBER_REMOVE = 1,  /* ID goes for good; a leader transfers leadership before */
    QUORATE_MEMBER_PROMOTE = 2, /* ID, a standby, is to vote */
    QUORATE_MEMBER_DEMOTE = 3,  /* ID is not to vote */
    QUORATE_MEMBER_MOVE = 4,    /* ID, which does not answer where it was, is reached at ADDRESS */
    QUORATE_MEMBER_REPLACE =
        5 /* ID makes room for WITH, a standby; 0, if ID is dead: for the next that joins */
};

struct quorate_member_change {
    enum quorate_member_verb verb;
    uint64_t id, with;
    const char *address; /* "host:port"; NULL where none is needed */
};

/* Returns when it is decided, or, unless WAIT_MS is 0, when it is done. QUORATE_CONFLICT: it would do harm
 * now, and the text says what to do first; QUORATE_NOT_FOUND: no such member; QUORATE_TIMEOUT: it is decided
 * and goes on, but was not done after WAIT_MS. */
int quorate_member_change(struct quorate *node, const struct quorate_member_change *change, uint64_t wait_ms,
                          struct quorate_error *error);
/* Hands leadership to member TO, 0: to the one that is furthest; returns when that has begun, or if TO leads.
 * QUORATE_CONFLICT: that member does not answer. QUORATE_NOT_FOUND: there is no such member, or no other
 * voter. */
int quorate_transfer(struct quorate *node, uint64_t to, struct quorate_error *error);
/* Lets one node after the other rewrite its database file without unused pages, as `quorate vacuum` does, and
 * returns when all have, or with QUORATE_TIMEOUT after WAIT_MS: then it goes on, and a repeated call waits
 * for its end. The result has a row for each member: node, bytes_before, bytes_after, and error, "" if it
 * went well; RET_RESULT may be NULL. QUORATE_BUSY: another node runs one. */
int quorate_vacuum(struct quorate *node, uint64_t wait_ms, struct quorate_result **ret_result,
                   struct quorate_error *error);
/* Gives the files of this node a new data key, as `quorate key rotate` does for each node. Returns when all
 * have it, or with QUORATE_TIMEOUT after WAIT_MS: then it goes on, and a repeated call waits for its end.
 * QUORATE_CONFLICT: the node has no master key. */
int quorate_rotate_key(struct quorate *node, uint64_t wait_ms, struct quorate_error *error);

enum quorate_type {
    QUORATE_NULL = 0,
    QUORATE_INTEGER = 1,
    QUORATE_REAL = 2,
    QUORATE_TEXT = 3,
    QUORATE_BLOB = 4
};
/* The name of TYPE, as SQL's typeof() has it. Static, never NULL. */
const char *quorate_type_name(int type);

/* A parameter or a column value. TEXT and BLOB are LEN bytes at BYTES, text in UTF-8. Of a parameter they are
 * borrowed until the call returns, and need no terminating zero; LEN above 0 without an address is
 * QUORATE_INVALID. Of a result they are valid until quorate_result_free(), and a zero follows them. */
struct quorate_value {
    enum quorate_type type;
    int64_t integer;
    double real;
    const void *bytes;
    size_t len;
};

/* What a read sees. Take QUORATE_LINEARIZABLE for the behaviour of SQLite. With QUORATE_NONE, a follower may
 * not have your own last write yet; it is by far the fastest with the option caller-reads, which runs short
 * reads on the calling thread. The other levels fail with QUORATE_NO_LEADER while there is no leader. */
enum quorate_level {
    QUORATE_NONE = 0,         /* what this node has applied, however old; it needs no leader */
    QUORATE_WEAK = 1,         /* what the leader has; stale if that was just replaced and does not know it */
    QUORATE_LINEARIZABLE = 2, /* every write that was acknowledged before the call */
    QUORATE_STRONG = 3        /* the same, but slower: the read goes through the log */
};

/* A copy that belongs to the caller: it stays valid after quorate_stop(). */
struct quorate_result;

/* Runs one SQL string (of one or more statements) as one command of the replicated log, all or nothing, with
 * COUNT positional parameters: each statement takes as many as it has, where the one before it ended. The
 * result is that of the last statement: its rows if it has any columns (SELECT, RETURNING), else what it has
 * changed. EXPLAIN and PRAGMAs about one node (page_count) have rows in quorate_query() only. ret_result may
 * be NULL if it is not wanted; otherwise it is returned: quorate_result_free().
 *
 * SELECT assert(CONDITION, 'conflict', TEXT) undoes the whole call unless CONDITION holds, and it fails with
 * QUORATE_CONFLICT; likewise 'not_found' and 'invalid'. QUORATE_INVALID: too few or too many parameters.
 * QUORATE_TOO_BIG: a parameter of 64 MiB or more. QUORATE_SQL: a statement failed, and quorate_reason() says
 * why; QUORATE_LIMIT_EXCEEDED, among others, for a write that needs more than half of the call's time. */
int quorate_execute(struct quorate *node, const char *sql, const struct quorate_value *parameters,
                    size_t count, struct quorate_result **ret_result, struct quorate_error *error);
/* Runs one SQL string that only reads, with parameters and result as above. QUORATE_TIMEOUT: it took longer
 * than the call may. QUORATE_TOO_BIG: the result has more than 64 MiB. */
int quorate_query(struct quorate *node, enum quorate_level level, const char *sql,
                  const struct quorate_value *parameters, size_t count, struct quorate_result **ret_result,
                  struct quorate_error *error);

/* Runs a procedure of a store, such as "queue.take", or one of your own, as one transaction. PARAMETERS: a
 * JSON object such as {"queue":"mail"}, or an array of objects, for a call each; NULL: none. The result has
 * the rows of the last call. QUORATE_CONFLICT, QUORATE_NOT_FOUND, QUORATE_INVALID: the procedure refuses, and
 * nothing of it was done; QUORATE_SQL: a statement failed. */
int quorate_call(struct quorate *node, const char *procedure, const char *parameters,
                 struct quorate_result **ret_result, struct quorate_error *error);

void quorate_result_free(struct quorate_result *result); /* NULL is fine */
/* These functions take NULL for an empty result. Of a result with rows: its columns and rows. Of any other:
 * 0. */
size_t quorate_result_columns(const struct quorate_result *result);
size_t quorate_result_rows(const struct quorate_result *result);
/* Columns and rows count from 0. Beyond the last, the name is NULL, and the value has the type QUORATE_NULL.
 */
const char *quorate_result_name(const struct quorate_result *result, size_t column);
struct quorate_value quorate_result_value(const struct quorate_result *result, size_t row, size_t column);
/* Of the last statement that wrote, as sqlite3_last_insert_rowid() and sqlite3_changes(). */
int64_t quorate_result_last_insert_id(const struct quorate_result *result);
uint64_t quorate_result_rows_affected(const struct quorate_result *result);
/* The log index that the result reflects. */
uint64_t quorate_result_index(const struct quorate_result *result);
/* Of a submitted put, create, get or touch of a key: its version, and its value if that was read. Of any
 * other result: 0, and a value of the type QUORATE_NULL. */
uint64_t quorate_result_key_version(const struct quorate_result *result);
struct quorate_value quorate_result_key_value(const struct quorate_result *result);

/* An open transaction: several calls with your own logic between them, at any node. It sees its own writes
 * and no later ones of others. The cluster runs one exclusive transaction at a time, and other SQL writes
 * wait for it, also those of the same thread; reads, keys and the stores do not wait. The cluster ends a
 * transaction that passes the option transaction-turn while others wait, or transaction-timeout or
 * transaction-bytes.
 *
 *     quorate_begin(node, 0, &t, &e);
 *     quorate_transaction_execute(t, "SELECT money FROM accounts WHERE id = ?", &id, 1, &result, &e);
 *     quorate_transaction_execute(t, "UPDATE accounts SET money = ? WHERE id = ?", values, 2, NULL, &e);
 *     quorate_commit(t, &e);
 *     quorate_transaction_free(t);
 *
 * A transaction may change its thread between two calls. After quorate_stop() its calls fail with
 * QUORATE_CLOSED, and it is still to be freed. */
struct quorate_transaction;

enum quorate_begin_flags {
    QUORATE_READ_ONLY = 1, /* it reads one state of the database, and neither waits nor makes others wait */
    QUORATE_FOREIGN_KEYS_ON =
        2, /* as PRAGMA foreign_keys before BEGIN; else the option foreign-keys counts */
    QUORATE_FOREIGN_KEYS_OFF = 4,
    /* Without one of these two, the option transactions counts. A concurrent transaction runs beside others.
     * After a conflict its calls fail with QUORATE_SQL and the SQLite code 517 (SQLITE_BUSY_SNAPSHOT): run it
     * again. */
    QUORATE_CONCURRENT = 8,
    QUORATE_EXCLUSIVE = 16
};

enum quorate_transaction_state {
    QUORATE_TRANSACTION_OPEN = 0,
    QUORATE_TRANSACTION_COMMITTED = 1,
    QUORATE_TRANSACTION_ROLLED_BACK = 2, /* by quorate_rollback(), or by SQL such as INSERT OR ROLLBACK */
    QUORATE_TRANSACTION_FAILED =
        3, /* by a limit, a conflict, a new leader or a call without an answer: nothing is kept */
    QUORATE_TRANSACTION_UNKNOWN = 4 /* it may be committed: call quorate_commit() again */
};

/* FLAGS: 0, or of enum quorate_begin_flags. The transaction is returned: quorate_transaction_free().
 * QUORATE_BUSY: other transactions took all the time of the call, or not all members run this release. */
int quorate_begin(struct quorate *node, unsigned flags, struct quorate_transaction **ret_transaction,
                  struct quorate_error *error);
/* Runs SQL that reads or writes, with the parameters, result and errors of quorate_execute(). As in SQLite, a
 * statement that fails leaves the transaction open: those before it stay, and those behind it do not run.
 * SAVEPOINT, RELEASE and ROLLBACK TO work; COMMIT and ROLLBACK are QUORATE_INVALID, as is any SQL after the
 * end of the transaction. A transaction that has failed refuses each statement with QUORATE_SQL. The limits
 * are lower than those of quorate_execute(): 22 MiB for the SQL and its values, and 20 MiB for the result. */
int quorate_transaction_execute(struct quorate_transaction *transaction, const char *sql,
                                const struct quorate_value *parameters, size_t count,
                                struct quorate_result **ret_result, struct quorate_error *error);
/* 0: all of the transaction is kept. QUORATE_UNKNOWN: call it again until it returns something else; it
 * commits at most once. QUORATE_SQL: the transaction has failed, or a deferred foreign key is violated, which
 * leaves it open. After any other error it has failed, too, unless its state is still UNKNOWN, which happens
 * only with QUORATE_CLOSED. */
int quorate_commit(struct quorate_transaction *transaction, struct quorate_error *error);
/* 0: nothing of the transaction is kept, also if no leader answers; it waits for one for about a second. The
 * state FAILED stays. QUORATE_INVALID: it is committed; QUORATE_UNKNOWN: it may be. */
int quorate_rollback(struct quorate_transaction *transaction, struct quorate_error *error);
/* Rolls back a transaction that has not ended. NULL is fine. */
void quorate_transaction_free(struct quorate_transaction *transaction);
/* As the last call has found it. */
enum quorate_transaction_state quorate_transaction_get_state(const struct quorate_transaction *transaction);
/* SQLite's extended result code (sqlite.org/rescode.html) of the statement or COMMIT that made the last call
 * fail, such as 2067 for UNIQUE, or 4 (SQLITE_ABORT) in a transaction that has failed. 0: none did. */
int quorate_transaction_sqlite_code(const struct quorate_transaction *transaction);

/* Keys live in namespaces (1 to 128 of A-Z a-z 0-9 _ . -); a key is 1 to 4096 bytes. To let a key expire, to
 * patch its value, or to change several keys at once, use the procedures kv.put, kv.patch and so on: with
 * quorate_call(), or by "CALL kv.put(?, ?, ?, NULL, '30s')" with quorate_execute(). */
enum { QUORATE_ANY_VERSION = 0 };

/* Stores LEN bytes. IF_VERSION: QUORATE_ANY_VERSION, or the version that the key must have (QUORATE_CONFLICT
 * if not; then ret_version says which it has, 0 for none). ret_version may be NULL. */
int quorate_kv_put(struct quorate *node, const char *ns, const void *key, size_t key_len, const void *value,
                   size_t len, uint64_t if_version, uint64_t *ret_version, struct quorate_error *error);
/* As quorate_kv_put(), but only if the key does not exist. */
int quorate_kv_create(struct quorate *node, const char *ns, const void *key, size_t key_len,
                      const void *value, size_t len, uint64_t *ret_version, struct quorate_error *error);
/* The bytes are returned: free() or quorate_free(). A zero follows them. QUORATE_NOT_FOUND. */
int quorate_kv_get(struct quorate *node, enum quorate_level level, const char *ns, const void *key,
                   size_t key_len, void **ret_value, size_t *ret_len, uint64_t *ret_version,
                   struct quorate_error *error);
/* Lets the key expire TTL_MS from now. It keeps its version. Unless ret_value is NULL, it also reads the key
 * in the same step, as quorate_kv_get() does. QUORATE_NOT_FOUND: there is no such key, or a member runs
 * release 0.2. QUORATE_CONFLICT: it has another version than IF_VERSION. */
int quorate_kv_touch(struct quorate *node, const char *ns, const void *key, size_t key_len, uint64_t ttl_ms,
                     uint64_t if_version, void **ret_value, size_t *ret_len, uint64_t *ret_version,
                     struct quorate_error *error);
/* QUORATE_NOT_FOUND if there is no such key; QUORATE_CONFLICT as above. */
int quorate_kv_delete(struct quorate *node, const char *ns, const void *key, size_t key_len,
                      uint64_t if_version, struct quorate_error *error);

/* The keys that begin with PREFIX (0 bytes: all), in the order of their bytes, at most LIMIT (1 to 10000), as
 * a result with the columns key, version and value. To go on, ask again with the last key as AFTER, until
 * there are no rows. */
int quorate_kv_list(struct quorate *node, enum quorate_level level, const char *ns, const void *prefix,
                    size_t prefix_len, const void *after, size_t after_len, size_t limit,
                    struct quorate_result **ret_result, struct quorate_error *error);
/* The namespaces that have keys, as a result with the column namespace. */
int quorate_kv_namespaces(struct quorate *node, enum quorate_level level, struct quorate_result **ret_result,
                          struct quorate_error *error);

/* Options of one call. A member that is 0 or NULL has its default. Later versions add members at the end.
 *
 *     struct quorate_call_options options = {.size = sizeof options, .idempotency_key = "order 17"};
 */
struct quorate_call_options {
    size_t size; /* sizeof(struct quorate_call_options) */
    const char
        *idempotency_key;       /* as of quorate_idempotency_key(); reads ignore it, transactions refuse it */
    uint64_t timeout_ms;        /* as of quorate_limit_calls() */
    const volatile int *cancel; /* as well; it must live until the call has ended */
};

/* The functions above, with OPTIONS (NULL: the defaults) in place of the limits and the key of the calling
 * thread, which stay as they are. OPTIONS and its key are only read, and not kept. QUORATE_INVALID: a wrong
 * size or key. */
int quorate_execute_with(struct quorate *node, const struct quorate_call_options *options, const char *sql,
                         const struct quorate_value *parameters, size_t count,
                         struct quorate_result **ret_result, struct quorate_error *error);
int quorate_query_with(struct quorate *node, const struct quorate_call_options *options,
                       enum quorate_level level, const char *sql, const struct quorate_value *parameters,
                       size_t count, struct quorate_result **ret_result, struct quorate_error *error);
int quorate_call_with(struct quorate *node, const struct quorate_call_options *options, const char *procedure,
                      const char *parameters, struct quorate_result **ret_result,
                      struct quorate_error *error);
int quorate_kv_put_with(struct quorate *node, const struct quorate_call_options *options, const char *ns,
                        const void *key, size_t key_len, const void *value, size_t len, uint64_t if_version,
                        uint64_t *ret_version, struct quorate_error *error);
int quorate_kv_create_with(struct quorate *node, const struct quorate_call_options *options, const char *ns,
                           const void *key, size_t key_len, const void *value, size_t len,
                           uint64_t *ret_version, struct quorate_error *error);
int quorate_kv_get_with(struct quorate *node, const struct quorate_call_options *options,
                        enum quorate_level level, const char *ns, const void *key, size_t key_len,
                        void **ret_value, size_t *ret_len, uint64_t *ret_version,
                        struct quorate_error *error);
int quorate_kv_touch_with(struct quorate *node, const struct quorate_call_options *options, const char *ns,
                          const void *key, size_t key_len, uint64_t ttl_ms, uint64_t if_version,
                          void **ret_value, size_t *ret_len, uint64_t *ret_version,
                          struct quorate_error *error);
int quorate_kv_delete_with(struct quorate *node, const struct quorate_call_options *options, const char *ns,
                           const void *key, size_t key_len, uint64_t if_version, struct quorate_error *error);
int quorate_kv_list_with(struct quorate *node, const struct quorate_call_options *options,
                         enum quorate_level level, const char *ns, const void *prefix, size_t prefix_len,
                         const void *after, size_t after_len, size_t limit,
                         struct quorate_result **ret_result, struct quorate_error *error);
int quorate_begin_with(struct quorate *node, const struct quorate_call_options *options, unsigned flags,
                       struct quorate_transaction **ret_transaction, struct quorate_error *error);
int quorate_transaction_execute_with(struct quorate_transaction *transaction,
                                     const struct quorate_call_options *options, const char *sql,
                                     const struct quorate_value *parameters, size_t count,
                                     struct quorate_result **ret_result, struct quorate_error *error);
int quorate_commit_with(struct quorate_transaction *transaction, const struct quorate_call_options *options,
                        struct quorate_error *error);

/* Calls that do not block. One thread submits many to a queue; each ends later with a callback.
 *
 *     static void done(void *ctx, struct quorate_result *result, const struct quorate_error *error) { ... }
 *
 *     quorate_queue_new(node, 0, 0, &queue, &e);
 *     for (int i = 0; i < 1000; i++)
 *         quorate_submit_execute(queue, NULL, "INSERT INTO t VALUES (?)", &values[i], 1, done, NULL, &e);
 *     while (quorate_queue_pending(queue) > 0)
 *         quorate_queue_run(queue, 1000, NULL);
 *     quorate_queue_free(queue);
 *
 * Once: if a submit returns 0, its callback comes exactly once, never inside the submit, also if the node
 * stops or fails. If it returns an error, nothing was done, and no callback comes.
 *
 * Order: calls that are pending together run as if different threads had made them, and end in any order. A
 * call that is submitted in or after the callback of another one comes after that. For an order among many
 * writes, put them into one SQL string, or use QUORATE_QUEUE_ORDERED. A write that ends with QUORATE_UNKNOWN
 * may be done after later ones in any case.
 *
 * Back pressure: a submit never waits. It fails with QUORATE_BUSY (QUORATE_QUEUE_FULL) while CAPACITY calls
 * are pending; a callback has the place of its own call for the next. Only callbacks make room, also after
 * the node has stopped. Beyond the options queue-bytes and queue-commands, the node ends writes with
 * QUORATE_BUSY in their callbacks.
 *
 * Callbacks run where you call quorate_queue_run() or quorate_queue_free(), or on the queue's own thread. A
 * slow one holds up the next callbacks, and never the node. A callback may submit to any queue, and use and
 * free results; it must return (no longjmp(), no exception). Calls that wait fail there with QUORATE_INVALID
 * (QUORATE_IN_CALLBACK), also quorate_queue_run() and quorate_queue_free(); quorate_stop() does nothing there
 * but log stop_refused. */
struct quorate_queue;

enum quorate_queue_flags {
    /* A thread of the queue runs the callbacks, one at a time, with all signals blocked. */
    QUORATE_QUEUE_THREAD = 1,
    /* A call, and its time, begins when the one before it has ended, with or without an error. That is as
     * slow as one thread with blocking calls. A call that is cancelled while it waits ends out of turn. */
    QUORATE_QUEUE_ORDERED = 2
};

/* After success ERROR is NULL, and RESULT is yours: quorate_result_free(). Else RESULT is NULL, and ERROR,
 * valid until the callback returns, is the one that the blocking function would give. */
typedef void quorate_callback(void *ctx, struct quorate_result *result, const struct quorate_error *error);

/* FLAGS: 0, or of enum quorate_queue_flags. CAPACITY: at most 65536; 0: 4096. A pending call needs 3 KiB and
 * a copy of its arguments. A node may have many queues, and many threads may submit to one. */
int quorate_queue_new(struct quorate *node, unsigned flags, size_t capacity, struct quorate_queue **ret_queue,
                      struct quorate_error *error);
/* Waits until all calls have ended and their callbacks have run, and frees QUEUE; before or after
 * quorate_stop(). Submits of these callbacks fail with QUORATE_CLOSED. NULL is fine. Returns 0, or in a
 * callback QUORATE_INVALID. */
int quorate_queue_free(struct quorate_queue *queue);
/* Runs the callbacks of all calls that have ended, on this thread. If there is none, it waits for one for
 * TIMEOUT_MS (0: not at all), and then fails with QUORATE_TIMEOUT. QUORATE_INVALID: the queue has a thread.
 */
int quorate_queue_run(struct quorate_queue *queue, uint64_t timeout_ms, struct quorate_error *error);
/* For poll(), epoll or an event loop: it is readable while callbacks wait for quorate_queue_run(). Do not
 * read or close it. -1: the queue has a thread. */
int quorate_queue_fd(const struct quorate_queue *queue);
/* How many submitted calls have a callback that has not returned yet. */
size_t quorate_queue_pending(const struct quorate_queue *queue);

/* The functions above, with DONE and CTX in place of their outputs. The arguments are copied. Only OPTIONS
 * count (NULL: the defaults), not the limits and the key of the thread; their cancel flag must live until the
 * callback. Soon after that flag is set, a call that still waits ends with QUORATE_TIMEOUT
 * (QUORATE_CANCELLED). A write that is in the log, and a read that runs, go on to their result or their time
 * limit.
 *
 * A submit fails with QUORATE_INVALID or QUORATE_TOO_BIG for an argument, with QUORATE_BUSY, QUORATE_NOMEM,
 * or with QUORATE_CLOSED if the node has stopped. After QUORATE_CONFLICT in a callback,
 * quorate_reason_number() is the version that the key has. */
int quorate_submit_execute(struct quorate_queue *queue, const struct quorate_call_options *options,
                           const char *sql, const struct quorate_value *parameters, size_t count,
                           quorate_callback *done, void *ctx, struct quorate_error *error);
int quorate_submit_query(struct quorate_queue *queue, const struct quorate_call_options *options,
                         enum quorate_level level, const char *sql, const struct quorate_value *parameters,
                         size_t count, quorate_callback *done, void *ctx, struct quorate_error *error);
int quorate_submit_call(struct quorate_queue *queue, const struct quorate_call_options *options,
                        const char *procedure, const char *parameters, quorate_callback *done, void *ctx,
                        struct quorate_error *error);
int quorate_submit_kv_put(struct quorate_queue *queue, const struct quorate_call_options *options,
                          const char *ns, const void *key, size_t key_len, const void *value, size_t len,
                          uint64_t if_version, quorate_callback *done, void *ctx,
                          struct quorate_error *error);
int quorate_submit_kv_create(struct quorate_queue *queue, const struct quorate_call_options *options,
                             const char *ns, const void *key, size_t key_len, const void *value, size_t len,
                             quorate_callback *done, void *ctx, struct quorate_error *error);
int quorate_submit_kv_get(struct quorate_queue *queue, const struct quorate_call_options *options,
                          enum quorate_level level, const char *ns, const void *key, size_t key_len,
                          quorate_callback *done, void *ctx, struct quorate_error *error);
int quorate_submit_kv_touch(struct quorate_queue *queue, const struct quorate_call_options *options,
                            const char *ns, const void *key, size_t key_len, uint64_t ttl_ms,
                            uint64_t if_version, int with_value, quorate_callback *done, void *ctx,
                            struct quorate_error *error);
int quorate_submit_kv_delete(struct quorate_queue *queue, const struct quorate_call_options *options,
                             const char *ns, const void *key, size_t key_len, uint64_t if_version,
                             quorate_callback *done, void *ctx, struct quorate_error *error);
int quorate_submit_kv_list(struct quorate_queue *queue, const struct quorate_call_options *options,
                           enum quorate_level level, const char *ns, const void *prefix, size_t prefix_len,
                           const void *after, size_t after_len, size_t limit, quorate_callback *done,
                           void *ctx, struct quorate_error *error);

/* ---- Connections and statements, as in sqlite3.h ----
 *
 * quorate_NAME() has the arguments and results of sqlite3_NAME(); quorate_sqlite3.h gives them SQLite's
 * names.
 *
 *     quorate_db_open(node, &db);
 *     quorate_prepare(db, "SELECT name FROM users WHERE age > ?", -1, &stmt, NULL);
 *     quorate_bind_int(stmt, 1, 30);
 *     while (quorate_step(stmt) == QUORATE_DB_ROW) {
 *         puts((const char *)quorate_column_text(stmt, 0));
 *     }
 *     quorate_finalize(stmt);
 *     quorate_db_close(db);
 *
 * Codes: the functions of this part return an enum quorate_db_code, which has SQLite's numbers, and not an
 * enum quorate_code. A NULL connection or statement is QUORATE_DB_MISUSE, or gives 0 or NULL.
 *
 * Threads: a connection may be shared, and runs one call at a time; its transaction and its last error are
 * shared then, too. A statement is for one thread at a time. The limits and the idempotency key of the
 * calling thread do not count here. In a callback of a queue, a call that needs the node is
 * QUORATE_DB_MISUSE.
 *
 * Transactions: BEGIN, COMMIT, ROLLBACK, SAVEPOINT and RELEASE are statements. Without them each statement is
 * a transaction. Every BEGIN waits for its turn among the writers, as BEGIN IMMEDIATE does, and the limits of
 * struct quorate_transaction hold. BEGIN READONLY does not wait, and reads one state. After a limit, a new
 * leader or a call without an answer the transaction has failed: nothing of it is kept, and each statement is
 * QUORATE_DB_ABORT until a ROLLBACK, or a COMMIT, which fails. Run it again from its BEGIN. The same holds
 * after a plain BEGIN or a SAVEPOINT that has failed to open a transaction, until it is repeated.
 *
 * Each statement of a transaction is a round trip to the leader, and counts with its SQL towards
 * transaction-bytes: 8 MiB are about 70,000 short INSERTs. For a large load, insert many rows with each
 * statement, and commit in parts.
 *
 * Outside of a transaction a statement waits for a new leader, and is done once. QUORATE_DB_IOERR with
 * quorate_db_error()->code == QUORATE_UNKNOWN: the time ended first, and the write or COMMIT may be done, now
 * or later. If the next statement that the connection runs has the same SQL and values, it tells the outcome,
 * and does nothing twice. A ROLLBACK after such a COMMIT ends the transaction, and fails in the same way.
 *
 * All members must run this release (else QUORATE_DB_BUSY). Writes refuse SQL whose result could differ
 * between nodes; there is no ATTACH, TEMP table or function of your own. */
enum quorate_db_code {
    QUORATE_DB_OK = 0,
    QUORATE_DB_ERROR = 1,       /* wrong SQL, or a missing table */
    QUORATE_DB_ABORT = 4,       /* the transaction has failed, or a callback has asked for it */
    QUORATE_DB_BUSY = 5,        /* no leader, no turn or no answer in time; nothing was done */
    QUORATE_DB_NOMEM = 7,       /* out of memory */
    QUORATE_DB_READONLY = 8,    /* a write after BEGIN READONLY or PRAGMA query_only */
    QUORATE_DB_INTERRUPT = 9,   /* it was cancelled, or ran for too long; nothing was done */
    QUORATE_DB_IOERR = 10,      /* the outcome is unknown, or a file of rows cannot be used */
    QUORATE_DB_CORRUPT = 11,    /* stored bytes are damaged */
    QUORATE_DB_FULL = 13,       /* the disk is full */
    QUORATE_DB_CANTOPEN = 14,   /* the node has not started, or has stopped */
    QUORATE_DB_TOOBIG = 18,     /* a limit is exceeded; the text names it */
    QUORATE_DB_CONSTRAINT = 19, /* quorate_extended_errcode() says which */
    QUORATE_DB_MISMATCH = 20,   /* a rowid is no integer */
    QUORATE_DB_MISUSE = 21,     /* the call is wrong; nothing was done */
    QUORATE_DB_AUTH = 23,       /* the cluster does not allow this SQL */
    QUORATE_DB_RANGE = 25,      /* the statement has no such parameter */
    QUORATE_DB_ROW = 100,       /* a row is there */
    QUORATE_DB_DONE = 101       /* the statement has ended */
};

struct quorate_db;
struct quorate_stmt;

/* A connection costs a little memory, and no file or thread. After quorate_stop() its calls fail with
 * QUORATE_DB_CANTOPEN; it is still to be closed, and its statements to be finalized. */
int quorate_db_open(struct quorate *node, struct quorate_db **ret_db);
/* In place of sqlite3_open(): starts a node with the options in the INI file CONFIG, waits for at most its
 * request-timeout until it is ready, and opens a connection, whose quorate_db_close() stops the node. A node
 * without a leader is no error. After QUORATE_DB_CANTOPEN, too, there is a connection: quorate_errmsg() names
 * the cause, and it is to be closed. */
int quorate_db_start(const char *config, struct quorate_db **ret_db);
/* Borrowed; for more connections, and all other functions of this header. */
struct quorate *quorate_db_node(struct quorate_db *db);
/* Rolls an open transaction back, and always succeeds, as sqlite3_close_v2(). Statements that are left are
 * still to be finalized; their steps are QUORATE_DB_MISUSE. NULL is fine. Only a connection of
 * quorate_db_start() cannot be closed in a callback of a queue: that is QUORATE_DB_MISUSE, and it stays open.
 */
int quorate_db_close(struct quorate_db *db);

/* What reads outside of transactions see. At first QUORATE_LINEARIZABLE. They run on the node's threads, also
 * with the option caller-reads. */
int quorate_db_level(struct quorate_db *db, enum quorate_level level);
/* As quorate_limit_calls(), for each statement of this connection. At first 0 and NULL. */
int quorate_db_limit(struct quorate_db *db, uint64_t timeout_ms, const volatile int *cancel);
/* Sets that time to MS, but not below the option request-timeout, as it limits all of a statement. */
int quorate_busy_timeout(struct quorate_db *db, int ms);

/* Of the last call on DB or one of its statements that could fail; after a step QUORATE_DB_ROW or
 * QUORATE_DB_DONE. Steps to further rows, quorate_reset() and quorate_finalize() leave an error as it is.
 * Texts and errors are valid until the next such call. */
int quorate_errcode(struct quorate_db *db);
int quorate_extended_errcode(struct quorate_db *db); /* sqlite.org/rescode.html: 2067 for UNIQUE */
const char *quorate_errmsg(struct quorate_db *db);   /* never NULL */
const struct quorate_error *quorate_db_error(struct quorate_db *db); /* for quorate_reason(); never NULL */
const char *quorate_db_errstr(int code);                             /* static */

/* Of this connection alone. */
long long quorate_last_insert_rowid(struct quorate_db *db);
int quorate_changes(struct quorate_db *db);
int quorate_total_changes(struct quorate_db *db);
int quorate_get_autocommit(struct quorate_db *db); /* 0 in a transaction, also in one that has failed */

/* Runs the statements of SQL one after the other, up to the first that fails; those before it stay. ROW,
 * which may be NULL, gets each row as texts (NULL for NULL) that are valid until it returns. It may use DB,
 * and ends the call with QUORATE_DB_ABORT by returning not 0. After an error *RET_MESSAGE is returned:
 * quorate_free(); else it is NULL. RET_MESSAGE may be NULL. */
int quorate_exec(struct quorate_db *db, const char *sql,
                 int (*row)(void *ctx, int columns, char **values, char **names), void *ctx,
                 char **ret_message);
/* The same, with all texts in one array: the names of the columns, then the rows. */
int quorate_get_table(struct quorate_db *db, const char *sql, char ***ret_table, int *ret_rows,
                      int *ret_columns, char **ret_message);
void quorate_free_table(char **table); /* NULL is fine */
/* SQLite's printf(), with %q, %Q and %w. The text is returned: quorate_free(). NULL: out of memory, or FORMAT
 * has SQLite's %z. */
char *quorate_mprintf(const char *format, ...);

/* Compiles the first statement in the LEN bytes of SQL (negative: up to its zero), which are copied. Wrong
 * syntax and missing tables are errors here. *RET_TAIL is behind that statement; RET_TAIL may be NULL.
 * *RET_STMT is returned: quorate_finalize(). It is NULL after an error, and for blanks and comments. A
 * statement stays valid when tables change, and holds nothing in the node between its runs. */
int quorate_prepare(struct quorate_db *db, const char *sql, int len, struct quorate_stmt **ret_stmt,
                    const char **ret_tail);
/* The first step runs the whole statement; it and each further one return QUORATE_DB_ROW for the next row,
 * and QUORATE_DB_DONE behind the last. After QUORATE_DB_DONE or an error, the next step runs the statement
 * again.
 *
 * So all rows are of one state, and hold no lock: write and commit between two steps as you like. The rows do
 * not show that. A query without an end gives no row. Rows beyond 4 MiB wait in a file in the node's
 * directory, so a read of any size takes about 16 MiB of memory and some copies of its largest row; its time
 * begins again with each 4 MiB, up to 8 times the size of the database. That file leaves 256 MiB of the disk
 * free, beyond what writes need; else up to 64 MiB of rows wait in memory (QUORATE_DB_FULL). In a transaction
 * the rows of one statement may have 20 MiB, and those of a write 64 MiB (QUORATE_DB_TOOBIG). After
 * quorate_stop() the rows that are in memory can still be read. */
int quorate_step(struct quorate_stmt *stmt);
/* Both drop the remaining rows, and return the error of the last step, or 0. Bound values stay after a reset.
 * NULL is fine. */
int quorate_reset(struct quorate_stmt *stmt);
int quorate_finalize(struct quorate_stmt *stmt);
const char *quorate_sql(struct quorate_stmt *stmt);   /* valid until quorate_finalize() */
int quorate_stmt_readonly(struct quorate_stmt *stmt); /* 0 for a CALL */
struct quorate_db *quorate_db_handle(struct quorate_stmt *stmt);

/* Resets COUNT statements of one connection, and runs them on one state of the database. Their next steps
 * give the rows. Unlike BEGIN READONLY it has no limit of size, and survives a new leader. A CALL that only
 * reads may be among them, such as "CALL changes.position('users')". QUORATE_DB_MISUSE: in a transaction, or
 * one of them is no query. After an error none has rows. */
int quorate_read_together(struct quorate_stmt *const *stmts, int count);
/* Resets a query, and waits until it has other rows than at its last run; one that has not run has them at
 * once. QUORATE_DB_OK: the next steps give these rows. QUORATE_DB_DONE: nothing has changed within TIMEOUT_MS
 * (0: it looks once). QUORATE_DB_INTERRUPT: see quorate_db_limit(). QUORATE_DB_BUSY: there is no leader; call
 * it again. QUORATE_DB_MISUSE: in a transaction, or it is no query. The query runs again only when one of its
 * tables has changed, through any node, and may miss a state between two runs. Each run has the time of a
 * statement, beyond TIMEOUT_MS. Between the runs other threads can use the connection. */
int quorate_wait_change(struct quorate_stmt *stmt, uint64_t timeout_ms);

/* Parameters (?, ?7, :name, @name, $name) count from 1, and are NULL until they are bound. QUORATE_DB_MISUSE:
 * the statement was not reset after a step. QUORATE_DB_TOOBIG: 64 MiB or more.
 *
 * A text with a negative LEN ends at its zero; a NULL pointer binds NULL. RELEASE says how long the bytes
 * live. QUORATE_TRANSIENT: they are copied. QUORATE_STATIC: they must stay until the parameter is bound again
 * or cleared, or the statement is finalized. A function: the same, and it is called with them then, or at
 * once after an error. */
#define QUORATE_STATIC    ((void (*)(void *))0)
#define QUORATE_TRANSIENT ((void (*)(void *)) - 1)
int quorate_bind_null(struct quorate_stmt *stmt, int index);
int quorate_bind_int(struct quorate_stmt *stmt, int index, int value);
int quorate_bind_int64(struct quorate_stmt *stmt, int index, long long value);
int quorate_bind_double(struct quorate_stmt *stmt, int index, double value);
int quorate_bind_text(struct quorate_stmt *stmt, int index, const char *text, int len,
                      void (*release)(void *));
int quorate_bind_blob(struct quorate_stmt *stmt, int index, const void *bytes, int len,
                      void (*release)(void *));
int quorate_clear_bindings(struct quorate_stmt *stmt);
int quorate_bind_parameter_count(struct quorate_stmt *stmt);
/* Names have their first character: ":id". 0 and NULL: there is none. Parameters of a CALL have no names. */
int quorate_bind_parameter_index(struct quorate_stmt *stmt, const char *name);
const char *quorate_bind_parameter_name(struct quorate_stmt *stmt, int index);

/* Columns count from 0. They are known after quorate_prepare(); those of a CALL and some PRAGMAs after the
 * first step. Names are valid until a run finds other columns, or quorate_finalize(). NULL: there is no such
 * column, or it has no declared type. */
int quorate_column_count(struct quorate_stmt *stmt);
const char *quorate_column_name(struct quorate_stmt *stmt, int column);
const char *quorate_column_decltype(struct quorate_stmt *stmt, int column);
int quorate_data_count(struct quorate_stmt *stmt); /* the same count while there is a row, else 0 */

/* Values of the row of the last step, converted as SQLite does: "12 apples" is 12, and 1.5 is "1.5". Without
 * a row or such a column the value is NULL, which gives 0 and NULL. Bytes have a zero behind them, and are
 * valid until the next step, reset or finalize of this statement, whatever else is called. An empty blob is
 * NULL. */
enum quorate_column_type { /* SQLite's numbers; NULL has another one in enum quorate_type */
                           QUORATE_COLUMN_INTEGER = 1,
                           QUORATE_COLUMN_FLOAT = 2,
                           QUORATE_COLUMN_TEXT = 3,
                           QUORATE_COLUMN_BLOB = 4,
                           QUORATE_COLUMN_NULL = 5
};
int quorate_column_type(struct quorate_stmt *stmt, int column);
int quorate_column_int(struct quorate_stmt *stmt, int column);
long long quorate_column_int64(struct quorate_stmt *stmt, int column);
double quorate_column_double(struct quorate_stmt *stmt, int column);
const unsigned char *quorate_column_text(struct quorate_stmt *stmt, int column);
const void *quorate_column_blob(struct quorate_stmt *stmt, int column);
int quorate_column_bytes(struct quorate_stmt *stmt, int column);

/* ---- Blobs, changes, dumps and backups ----
 *
 * These return an enum quorate_code again. OPTIONS (NULL: the defaults) are copied, and hold for each later
 * call on the same object; their idempotency key is ignored, and *CANCEL must live until the object is
 * closed. Calls wait for a new leader within their time. An object is for one thread at a time. After
 * quorate_stop() its calls fail with QUORATE_CLOSED, unless what it has in memory is enough for them, and it
 * is still to be closed. A NULL argument is QUORATE_INVALID, unless it is allowed. */

/* A file of up to 1 GiB beside the rows, as at /v1/blobs; no value of a column. Any size takes about 1 MiB of
 * memory. The procedures blob.list and blob.delete list and delete them: quorate_call(). */
struct quorate_blob;

/* Opens the blob NAME to read. Its content stays the same, and can be read for an hour after it was replaced
 * or deleted. QUORATE_NOT_FOUND. */
int quorate_blob_open(struct quorate *node, const struct quorate_call_options *options,
                      enum quorate_level level, const char *name, struct quorate_blob **ret_blob,
                      struct quorate_error *error);
/* Copies LEN bytes from OFFSET on; *RET_LEN is less only at the end of the blob. QUORATE_CORRUPT: a piece
 * fails its SHA-256. QUORATE_NOT_FOUND: that hour is over. */
int quorate_blob_read(struct quorate_blob *blob, uint64_t offset, void *bytes, size_t len, size_t *ret_len,
                      struct quorate_error *error);
/* Begins a new content for NAME, 1 to 1024 bytes of UTF-8. TYPE is its Content-Type, at most 200 bytes; NULL:
 * application/octet-stream. */
int quorate_blob_create(struct quorate *node, const struct quorate_call_options *options, const char *name,
                        const char *type, struct quorate_blob **ret_blob, struct quorate_error *error);
/* Appends LEN bytes; each 256 KiB are a write with its own time. After an error the blob can only be closed.
 */
int quorate_blob_write(struct quorate_blob *blob, const void *bytes, size_t len, struct quorate_error *error);
/* Gives the content its name, at once and as a whole; nobody sees it before. MATCH: NULL always; "" only if
 * there is no such blob; "*" only if there is one; else only if that has this SHA-256. QUORATE_CONFLICT:
 * MATCH does not hold, or nothing was written for an hour. After QUORATE_UNKNOWN, or a code that
 * quorate_may_retry() accepts, call it again with the same MATCH: it commits at most once. */
int quorate_blob_commit(struct quorate_blob *blob, const char *match, struct quorate_error *error);
uint64_t quorate_blob_bytes(const struct quorate_blob *blob); /* of a new one: so far */
/* Valid until the close. The SHA-256 has 64 hexadecimal digits; of a new blob it is "" until the commit. */
const char *quorate_blob_sha256(const struct quorate_blob *blob);
const char *quorate_blob_type(const struct quorate_blob *blob);
/* A content that was not committed is deleted after an hour. NULL is fine. */
void quorate_blob_close(struct quorate_blob *blob);

/* The changes of a table, of keys or of a log, in order and without a gap, as at /v1/follow. Positions are
 * the same at all nodes: keep the last one that you have dealt with, and go on behind it after a restart.
 * The queues of queue.put have no positions, and cannot be followed here: call queue.take at intervals. */
struct quorate_follower;

enum quorate_source {
    QUORATE_SOURCE_TABLE = 0, /* after quorate_call(node, "changes.enable", "{\"table\":\"users\"}", ...) */
    QUORATE_SOURCE_KEYS = 1,  /* a namespace, after changes.enable_keys with {"ns":"app"} */
    QUORATE_SOURCE_LOG = 2    /* of the procedure log.append; it need not exist yet */
};
#define QUORATE_FROM_FIRST  UINT64_C(0)
#define QUORATE_FROM_LATEST UINT64_MAX /* what happens after quorate_follow() */

/* Later versions may add members at the end. */
struct quorate_change {
    uint64_t position;
    /* Not 0: changes are missing here. Read all rows or keys again; later changes follow. This is also the
     * first change after changes.enable, and the one for a position that is not kept any more. */
    int reset;
    /* One line, terminated:
     * {"position":7,"at":UNIX_MS,"op":"put","key":{"id":1},"row":{"id":1,"name":"Ada"}}. op is put, delete,
     * append or reset. Keys have "key", "version" and "value" in base64; a log has "key" and "body".
     * "large":true stands in place of a row of more than 1 MiB, or a value of more than 768 KiB. */
    const char *json;
};

/* FROM is the position of the first change that is wanted. PREFIX, only with QUORATE_SOURCE_KEYS, begins the
 * keys that are wanted; NULL: all. QUORATE_NOT_FOUND: the changes of NAME are not recorded. */
int quorate_follow(struct quorate *node, const struct quorate_call_options *options,
                   enum quorate_source source, const char *name, const char *prefix, uint64_t from,
                   struct quorate_follower **ret_follower, struct quorate_error *error);
/* Waits for the next change, which is valid until the next call on FOLLOWER. 0 with *RET_CHANGE NULL: there
 * was none within TIMEOUT_MS (0: it looks once); each read has the time of OPTIONS beyond that.
 * QUORATE_TIMEOUT: it was cancelled. After any error the next call goes on at the same position. */
int quorate_follow_next(struct quorate_follower *follower, uint64_t timeout_ms,
                        const struct quorate_change **ret_change, struct quorate_error *error);
/* FROM for a later quorate_follow() that goes on here. */
uint64_t quorate_follow_position(const struct quorate_follower *follower);
void quorate_follow_close(struct quorate_follower *follower); /* NULL is fine */

/* The next two copy one state of the database, which has every write that was acknowledged before the call.
 * Writes go on meanwhile. *RET_INDEX is the log index of that state; RET_INDEX may be NULL. The time of
 * OPTIONS limits only the wait for a leader; CANCEL ends the call with QUORATE_TIMEOUT. After an error there
 * is no new copy. */
enum quorate_dump_format {
    QUORATE_DUMP_SQL = 0, /* text for sqlite3 or `quorate load`, without keys and the library's own tables */
    QUORATE_DUMP_SQLITE = 1 /* a file that any SQLite opens, with all tables and without unused pages */
};

/* Makes or replaces the file PATH, durably and as a whole, with the mode 0600. It is not encrypted.
 * QUORATE_INVALID: PATH is there and is no regular file, or it is among the files of the node. The node's
 * own disk needs room for another copy meanwhile (QUORATE_NO_SPACE). TABLES, only for QUORATE_DUMP_SQL: names
 * with commas between them (QUORATE_NOT_FOUND); NULL: all. */
int quorate_dump(struct quorate *node, const struct quorate_call_options *options,
                 enum quorate_dump_format format, const char *tables, const char *path, uint64_t *ret_index,
                 struct quorate_error *error);
/* Adds a backup for `quorate restore` to DIR, which is written like the option backup-dir, and is made if it
 * is missing, but not the directory above it (QUORATE_NOT_FOUND). Only chunks that DIR lacks are written, and
 * no backup is removed. The node's options backup-key-file and backup-credentials count. QUORATE_CONFLICT:
 * another backup is writing to DIR, or DIR is the directory of a node, or a folder that the node uses there,
 * such as log or spool. QUORATE_MISMATCH: DIR has backups of another cluster. After a restore, or a start
 * with empty disks, the backup goes to a folder in DIR (docs/run/backup.md). */
int quorate_backup(struct quorate *node, const struct quorate_call_options *options, const char *dir,
                   uint64_t *ret_index, struct quorate_error *error);

#ifdef __cplusplus
}
#endif
#endif
