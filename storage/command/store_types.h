/* store_types: the configuration of a store, and the types that describe its state, its entries and the
 * limits of writes. The writer and the readers share them. */
#ifndef QUORATE_STORAGE_COMMAND_STORE_TYPES_H
#define QUORATE_STORAGE_COMMAND_STORE_TYPES_H

#include <stdatomic.h>

#include "storage/command/batch.h"
#include "storage/command/command.h"
#include "storage/command/foreign_keys_default.h"
#include "storage/command/history_id.h"
#include "storage/command/touched.h"
#include "storage/command/zone_id.h"
#include "storage/sqlite/dispatch.h"

enum { KEYED_HASH_BYTES = 32 };

/* Hashes N bytes with a key that is not in the database. Returns false if there is no memory. Any thread. */
typedef bool (*keyed_hash)(void *ctx, const void *p, size_t n, uint8_t ret_hash[KEYED_HASH_BYTES]);

/* 22 s of a 2.x GHz core for a recursion, measured; an UPDATE of ten million rows takes a fifth of it. */
constexpr uint64_t STORE_INSTRUCTIONS_DEFAULT = 1000000000;
constexpr uint64_t STORE_INSTRUCTIONS_MIN = 100000;

/* Bytes of the result of a write that calls a procedure: the messages that a call took and the values that it
 * generated must reach its client, also through another node. */
enum { STORE_CALL_RESULT_MAX = 23 * 1024 * 1024 };

/* Bytes. */
enum {
    /* Once the results of an entry exceed this, it gets no further command. Once those of the pending entries
     * do, the next entry waits until they are applied. */
    STORE_BUFFERED_RESULTS_MAX = 4 * 1024 * 1024,
    STORE_CHECKPOINT_DEFAULT =
        48 * 1024 * 1024, /* a checkpoint copies a page once, however often it was written */
    STORE_CONCURRENT_DEFAULT = 4 * 1024 * 1024,
};

/* The settings that affect results (result_max, foreign_keys, instructions_max) must be the same on every
 * member; for that, an instructions_max of 0 equals STORE_INSTRUCTIONS_DEFAULT. Strings are copied. */
struct store_config {
    const char *path;    /* of the database file */
    const char *vfs;     /* name of a registered SQLite VFS to build on; NULL for SQLite's default */
    unsigned readers;    /* reader connections, 1 to STORE_READERS_MAX */
    uint64_t result_max; /* bytes of one result, from STORE_RESULT_MIN; a larger one becomes a Q_TOO_BIG error
                            result */
    bool foreign_keys;   /* enforce them (rqlite's -fk), unless the database names a default */
    bool keys_by_client; /* if the database has had no batch yet, its first ones ask for KEYS_BY_CLIENT */
    const char
        *extensions; /* files for sqlite3_load_extension(), with commas between them; kept. May be NULL */
    const char *time_zone; /* the rules of this node's own zone (zone_rules.h); kept. NULL: UTC */
    enum zone_scope zone_scope;
    /* The option of instruction_limit.h, from STORE_INSTRUCTIONS_MIN, or 0. It also limits the commands of
     * entries that carry no limit. */
    uint64_t instructions_max;
    /* For these three, 0 selects the default. */
    uint64_t cache_bytes; /* as in struct connection_place */
    uint64_t
        checkpoint_bytes; /* growth of the WAL between two checkpoints; the size of their steps follows */
    uint64_t concurrent_bytes; /* memory of a concurrent transaction; the limits of all together follow */
    bool doubted;   /* the database was found bad before: read all of it, and open it only if it is sound */
    bool has_peers; /* other nodes can replace the database, so a page in doubt counts as damaged */
    bool adopt_sqlite;  /* record this SQLite where another is recorded, instead of Q_MISMATCH: an upgrade */
    bool adopts_pinned; /* with ADOPT_SQLITE: change to the pinned SQLite at once, if there is one */
    uint64_t (*elapsed_ns)(void *ctx); /* a monotonic clock, any thread, for timings and for the timeouts of
                                          readers; NULL: all timings are 0 and nothing times out */
    void *ctx;
    keyed_hash hash; /* of pseudonym(); any thread; NULL: it fails */
    void *hash_ctx;
    void (*say)(void *ctx, const char *line); /* logs `event key=value ...` while the store is opened, and
                                                 later from any thread; may be NULL */
    void *say_ctx;
    /* Called when the writer begins to apply the entry INDEX, and with 0 when it is in none; may be NULL. */
    void (*entering)(void *ctx, uint64_t index);
    void *entering_ctx;
};

static inline void store_note_entry(const struct store_config *config, uint64_t index)
{
    if (config->entering != NULL) {
        config->entering(config->entering_ctx, index);
    }
}

/* Returns the time of CONFIG's clock, or 0 if it has none. */
static inline uint64_t store_now_ns(const struct store_config *config)
{
    return config->elapsed_ns != NULL ? config->elapsed_ns(config->ctx) : 0;
}

/* State that the parts of a store share with each other and with its owner, from any thread. */
struct store_shared {
    /* Set by the owner. */
    atomic_bool ends; /* stops running and future read statements, as their timeout would */
    atomic_bool
        saves_room; /* deletes write as little as they can: their content stays until it is overwritten */
    _Atomic int64_t
        clock_ahead_ms;       /* how far this machine's clock is ahead, so that reads hide no key early */
    _Atomic uint64_t wal_max; /* bytes at which the WAL counts as full; initially no limit */

    /* Set by the store, as of the last commit. */
    atomic_bool has_lone_off;          /* true if any account has a lone OFF (run_children.h) */
    atomic_bool audits;                /* true if writes get a row in the audit table (audit.h) */
    _Atomic uint64_t wal_bytes;        /* that a start would have to read; a checkpoint lowers it */
    _Atomic uint64_t database_bytes;   /* with the pages that are only in the WAL; it differs between nodes */
    _Atomic uint64_t members_version;  /* grows with each database and each change of quorate_members */
    _Atomic uint64_t schema_version;   /* changes with each database, its schema and its procedures */
    _Atomic uint64_t changes;          /* changes after each commit, before it is reported */
    _Atomic uint64_t instructions_max; /* the limit for new writes (instruction_limit.h) */
    _Atomic uint64_t zone;             /* the hash of store_time_zone() */
    _Atomic enum foreign_keys_default keys; /* the default for the next entry; never KEYS_AS_OPTION */
    _Atomic enum which_sqlite sqlite;       /* of the writer; all others use the linked one */
    struct touched touched;                 /* the tables that each entry changes */
    struct touched rewritten; /* clients' tables that it writes without a change of the digest */
    /* The highest index that a reader may have seen. It can be ahead of the position for a moment. No read
     * that begins later sees a lower one. */
    _Atomic uint64_t shown;
    /* What large entries have added to the WAL since the start. A long entry is large if it alone makes a
     * checkpoint due. */
    _Atomic uint64_t large_bytes;

    atomic_bool interrupts; /* store_interrupt_entry() */
    const char *absence; /* why there is no database, or NULL; changes only while nothing reads or writes */
    struct row_ids *row_ids; /* storage/row_ids/row_ids.h */
    struct slow_list *slow;  /* storage/execute/slow.h */
};

/* Errors: Q_CORRUPT the store has no database. */
static inline int store_check_present(const struct store_config *config, const struct store_shared *shared,
                                      struct error *e)
{
    return shared->absence == NULL ? 0 : error_set(e, Q_CORRUPT, "%s %s", config->path, shared->absence);
}

/* The limits of a read. For both times, 0 means none. */
struct read_limits {
    uint64_t timeout_ms; /* a statement that runs longer is stopped (error item "query timeout") */
    /* If the whole command takes longer, the read fails with Q_BUSY and has no result. The caller then runs
     * it again without this limit. */
    unsigned brief_ms;
    /* True if a step that cannot be interrupted may exceed BRIEF_MS. That saves compiling each statement
     * twice. */
    bool may_overrun;
    /* True on a thread of the program that embeds the store. Such reads have separate connections, so no
     * other read waits for them. They fail with Q_BUSY if none becomes free soon. */
    bool on_caller_thread;
};

/* Index of the last applied entry, its term, and the digest after it; 0 before the first. A read may return
 * an index that is not here yet; a checkpoint does not. */
struct store_position {
    uint64_t index, term, time_ms;
    uint8_t command_version; /* current at that index (batch.h) */
    uint8_t digest[DIGEST_BYTES];
    struct history_id history;
    enum foreign_keys_default keys;
    uint64_t instructions; /* the setting of instruction_limit.h */
    bool has_lone_off;     /* of any account (run_children.h) */
    uint16_t lease_ms;     /* of the last batch (batch.h) */
    struct zone_id zone;
};
/* An entry to be applied: its payload and its outcome. */
struct store_entry {
    uint64_t index, term;
    const void *p; /* a batch (batch.h); NULL, with an N of 0, for a barrier or a configuration */
    size_t n;
    bool is_long;      /* as in struct batch */
    bool is_unawaited; /* true if no client waits: each result may then be its result_put_summary() */
    size_t results, results_len; /* in the buffer that all share */
    struct store_position after;
    uint64_t elapsed_ns; /* of running it */
};
/* What a scan of the whole content found. */
enum { STORE_CHECK_NAMES_MAX = 256 };
struct store_check {
    uint64_t index; /* of the snapshot that was read */
    bool ok;
    uint8_t digest[DIGEST_BYTES];            /* of the content that was scanned */
    char differing[STORE_CHECK_NAMES_MAX];   /* unless OK: the tables, separated by ", "; truncated */
    struct recount_command recount;          /* unless OK: the command that recounts them */
    char wrong_index[STORE_CHECK_NAMES_MAX]; /* an SQL index that differs from its table, or "" */
};
/* The last recount, in which an entry replaced the kept sums by those of a scan: COMMAND_RECOUNT, or the
 * first entry of a newer command version. */
struct store_recount {
    uint64_t index;                     /* of that entry; 0: none since the store was opened */
    bool asked;                         /* by COMMAND_RECOUNT */
    bool wrong;                         /* the kept digest was not that of the content */
    char tables[STORE_CHECK_NAMES_MAX]; /* the tables that were wrong; as in struct store_check */
    uint64_t miscounted_index; /* of the last recount, this or an earlier one, that was ASKED and WRONG */
};

/* A change of the database outside of the log. */
enum store_edit {
    EDIT_RECOUNT, /* recounts all tables: the digest becomes that of the content */
    /* Deletes the cluster's members and ends its history at the applied index, so that a new cluster can
     * start with this content. */
    EDIT_LEAVE_CLUSTER,
    EDIT_FORGET_KEYS,         /* deletes the foreign key default, so that the option applies */
    EDIT_FORGET_INSTRUCTIONS, /* the same for the limit of instructions */
};

/* The limits within which the leader runs a write that is not in the log yet. */
struct write_limits {
    uint64_t elapsed_ns;     /* how long it may run */
    uint64_t memory;         /* bytes that SQLite may need besides what it has */
    uint64_t bytes;          /* to the WAL and to temporary files */
    const atomic_bool *ends; /* stops it at any time; may be NULL */
    atomic_uint *running;    /* gets the position of each string of SQL when that begins; may be NULL */
};

struct write_cost {
    /* Q_OK unless the write is refused. Q_SQL: the statement is to blame; else this node, or a client that
     * has left. */
    struct error why;
    bool too_long; /* true if it has reached its time limit */
    uint64_t instructions, bytes, elapsed_ns;
};

/* The position of the work that an entry does besides its commands. */
constexpr uint32_t SPECULATIVE_NO_COMMAND = UINT32_MAX;

/* The limits of an entry's speculative run. Its header has the limit of instructions. */
struct speculative_limits {
    /* The memory is for each command, and the bytes are for all together. The time is for the work besides
     * the commands. */
    struct write_limits write;
    const uint64_t *command_ns; /* the time of each command; NULL: as in WRITE */
    uint64_t free_bytes;        /* bytes that the disk has for the entry's pages, in all copies */
    bool has_no_client;         /* true if its commands do nothing, and only its header matters */
    atomic_uint *position;      /* gets that of each command when it begins; may be NULL */
    struct buf *refusals; /* gets the field that must be appended to an entry that has passed (batch.h) */
};

enum speculative_end {
    SPECULATIVE_PENDING, /* it has run, and the next entry can run behind it */
    SPECULATIVE_PASSED,  /* it has run without keeping its pages: the next waits until it is applied */
    /* After the other ends it must not go into the log. */
    SPECULATIVE_REFUSED,   /* it has passed a limit */
    SPECULATIVE_NOT_ALONE, /* a command needs an entry of its own: it rolls back, or has a large result */
    SPECULATIVE_TOO_EARLY, /* the entries before it must be applied first */
    SPECULATIVE_CHANGES_SQLITE, /* its header changes the SQLite: an entry without a client must come first */
};

struct speculative_outcome {
    enum speculative_end end;
    uint32_t position; /* REFUSED, NOT_ALONE: of the command that is to blame, or SPECULATIVE_NO_COMMAND */
    struct write_cost cost; /* REFUSED: the time is that of the command */
};

/* The limits of a trial, which runs one long write beside the writer and rolls it back. */
struct trial_limits {
    struct write_limits write;
    uint64_t time_ms;      /* the time that the write sees, Unix ms */
    uint64_t instructions; /* the limit in force; 0: the limit of an entry that carries none */
    bool may_skip;         /* do not run a plain change of the schema (plain_change.h) */
    bool exact;            /* count also what would only be written at the commit */
    bool saves;            /* run it with BATCH_SAVES */
    struct buf *results;   /* gets the command's result; may be NULL */
};

enum trial_end {
    TRIAL_SKIPPED, /* with MAY_SKIP: it was not run */
    TRIAL_PASSED,  /* it ran, with any result, and was rolled back */
    TRIAL_REFUSED, /* it exceeded a limit */
};

struct trial {
    enum trial_end end;
    struct write_cost cost;
};

#endif
