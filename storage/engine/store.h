/* store: the deterministic state machine: a log entry in, results out, kept in one SQLite database.
 *
 * One writer applies entries in index order, each as one transaction in which every command has a savepoint
 * of its own; the applied index and the content digest are in the same transaction. Readers are separate
 * read-only connections. The store's own tables are named quorate_*: clients may read them but not write
 * them.
 *
 * The struct error argument is never NULL. Any function may fail because of this node's disk, memory or
 * database; the comments name only further errors.
 *
 * Threads: store_apply(), store_run_speculatively() and store_verify() on the apply thread, one at a time;
 * functions that read on any thread that may wait for a free reader, many at a time; store_checkpoint(),
 * store_sync_wal(), store_trim_wal(), store_hold() and store_swap() on the worker thread, one at a time;
 * store_release() and functions without a struct error on any thread. */
#ifndef QUORATE_STORAGE_ENGINE_STORE_H
#define QUORATE_STORAGE_ENGINE_STORE_H

#include "base/metrics.h"
#include "storage/command/batch.h"
#include "storage/command/command.h"
#include "storage/command/result.h"
#include "storage/command/store_types.h"
#include "storage/execute/slow.h"
#include "storage/execute/timed_wait.h"
#include "storage/sql/build.h"

struct store;

enum { STORE_READERS_MAX = 19, STORE_CALLER_READERS = 4, STORE_RESULT_MIN = 64 * 1024 };

/* Opens or creates the database, recovers SQLite's journal, and restores the applied index and the digest. A
 * file whose pages have no room for checksums is converted (convert.h); that takes a while and is logged
 * first. Blocking. Errors: Q_MISMATCH the database has a newer format, is not a store's, or records an
 * incompatible SQLite; Q_INVALID the configuration is invalid. */
[[nodiscard]] int store_open(const struct store_config *config, struct store **ret_store, struct error *e);
/* Opens the database at PATH with the configuration of S, so that entries can be applied to it. */
[[nodiscard]] int store_open_beside(const struct store *s, const char *path, struct store **ret_store,
                                    struct error *e);
/* As store_open(), for a database that is missing or cannot be trusted. Touches no file; the position is 0.
 * Until store_swap() installs a database, each read, apply, check and copy gives Q_CORRUPT ("has no database
 * yet"), and no command counts as read-only. */
[[nodiscard]] int store_open_absent(const struct store_config *config, struct store **ret_store,
                                    struct error *e);
/* No other call may be running. Checkpoints the WAL, so that the next start finds one file. Accepts NULL. */
void store_close(struct store *s);

void store_position(struct store *s, struct store_position *ret_position);
/* The highest index that a reader may have seen. It can be ahead of the position for a moment. No read that
 * begins later sees a lower one. */
uint64_t store_shown_index(const struct store *s);

/* Applies entry INDEX of TERM; INDEX must be the applied index + 1. P and N are its payload: a batch
 * (batch.h), or NULL and 0 for an entry that carries no commands (barrier, configuration). For each command,
 * its result is appended to RESULTS as one blob (buf_put_blob), in order. A client's mistake is a result, the
 * same on every replica. An error return means that this node's disk, memory or database failed: the caller
 * stops the process, and the entry is applied again after the restart. RESULTS must have room for all results
 * of a batch; a lack of room is an error return, too.
 *   Q_NO_SPACE  nothing has changed; the entry may be applied again without a restart
 *   Q_CORRUPT   the batch does not decode, or contradicts INDEX or TERM; RESULTS is unchanged
 *   Q_MISMATCH  the batch or one of its commands has a newer version; RESULTS is unchanged */
[[nodiscard]] int store_apply(struct store *s, uint64_t index, uint64_t term, const void *p, size_t n,
                              struct buf *results, struct error *e);

/* Applies the first of COUNT entries, and as many of the following ones as can share its transaction, which
 * saves most of their cost. *RET_APPLIED is the number applied. The outcome is the same as with one call for
 * each entry. Errors: as store_apply(), for the first entry. */
[[nodiscard]] int store_apply_some(struct store *s, struct store_entry *entries, unsigned count,
                                   struct buf *results, unsigned *ret_applied, struct error *e);
/* For a node that stops: makes the entry that is being applied fail with Q_CLOSED and change nothing, like
 * all later ones. Repeat the call until it returns false, which means that no statement runs. Any thread. */
bool store_interrupt_entry(struct store *s);

/* For the leader: runs ENTRY within LIMITS, on the state that the entries before it leave. Those must be
 * applied or pending. No reader sees its effects, and the database has none of them. If the same entry is
 * applied later, the store may use its pages and results instead of running it again. Pending entries from
 * its index on are dropped. A lack of memory or of disk space is a refusal. Errors: Q_CORRUPT, Q_IO. */
[[nodiscard]] int store_run_speculatively(struct store *s, const struct store_entry *entry,
                                          const struct speculative_limits *limits,
                                          struct speculative_outcome *ret_outcome, struct error *e);
/* Frees the pending entries from INDEX on, which will not reach the log. */
void store_drop_pending(struct store *s, uint64_t index);

/* Changes with each change of the schema or of a procedure. */
uint64_t store_schema_version(const struct store *s);
/* Returns the foreign key default for the next entry; never KEYS_AS_OPTION. Any thread. */
enum foreign_keys_default store_foreign_keys(const struct store *s);
/* True if any account has a lone OFF (run_children.h) after the last applied entry. Any thread. */
bool store_has_lone_off(const struct store *s);
/* Returns the limit of instructions that is in force for new writes (instruction_limit.h). Any thread. */
uint64_t store_instructions_max(const struct store *s);
/* Returns the size of the database as of the last commit, with the pages that are only in the WAL. It differs
 * between nodes. Any thread. */
uint64_t store_database_bytes(const struct store *s);
/* True if the database was new when it was opened, and the configuration has KEYS_BY_CLIENT. */
bool store_begins_keys_by_client(const struct store *s);
/* Tells reads how far this machine's clock is ahead, so that they hide no key early. Any thread. */
void store_correct_clock(struct store *s, int64_t ahead_ms);
/* Returns the time zone that reads use at POSITION. Any thread. */
struct zone_id store_time_zone(const struct store *s, const struct store_position *position);

/* Returns the SQLite that runs the next entry, unless that entry changes it (sqlite_choice.h). */
enum which_sqlite store_sqlite(const struct store *s);
/* Returns the most bytes on the disk that the change to the pinned SQLite can need. */
uint64_t store_takeover_bytes(const struct store *s);
/* True if the change to the pinned SQLite has failed, and the schema is the same since. */
bool store_keeps_sqlite(const struct store *s);

/* For open_transaction_new() and private_trial_run(). */
struct private_pool *store_transactions(struct store *s);
/* Estimates the further memory that COUNT open transactions need for their connections. Any thread. */
uint64_t store_memory_for_transactions(struct store *s, unsigned count);
/* Frees the connections and caches that were not used since the last call, and measures the schema if it has
 * changed. It uses a reader. KEEPS_SPARES exempts the connections of transactions. Any thread. */
void store_reclaim(struct store *s, bool keeps_spares);
/* Frees the schemas of the readers and of an idle speculative state, which are parsed again when they are
 * needed, and returns free memory to the system. Apply thread. */
void store_defragment(struct store *s);
/* Returns the memory of one connection's copy of the schema, as of the last store_reclaim(). Any thread. */
uint64_t store_schema_bytes(const struct store *s);
struct row_ids *store_row_ids(struct store *s);

/* As slow_list_copy(), with times of config.elapsed_ns. */
unsigned store_slow_statements(struct store *s, struct slow_statement ret_statements[SLOW_LIST_MAX]);

/* If SAVES is true, deletes write as little as they can from the next entry on: deleted content stays in the
 * file until it is overwritten. */
void store_save_room(struct store *s, bool saves);

/* Runs a read-only command on a reader connection that sees at least what is applied now, and appends its
 * result (not wrapped in a blob). Waits for a free reader. A command that would write gets an error item or
 * an error result. *RET_INDEX is the applied index that the answer reflects.
 *
 * A statement that runs longer than TIMEOUT_MS is stopped (error item "query timeout"). If the whole command
 * takes longer than BRIEF_MS, the call returns Q_BUSY and adds nothing to RESULT; the caller then runs it
 * again without that limit. For both, 0 means no limit.
 *
 * A read that blocks a checkpoint, a hold or a swap is restarted with the same limits. It fails with Q_SQL
 * instead if it made the WAL reach its limit, or was restarted too often. */
[[nodiscard]] int store_read(struct store *s, const struct command *command, uint64_t timeout_ms,
                             unsigned brief_ms, struct buf *result, uint64_t *ret_index, struct error *e);
/* As store_read(), but a step that cannot be interrupted may exceed BRIEF_MS. That saves compiling each
 * statement twice. */
[[nodiscard]] int store_try_read(struct store *s, const struct command *command, uint64_t timeout_ms,
                                 unsigned brief_ms, struct buf *result, uint64_t *ret_index, struct error *e);

/* As store_read(), on a thread of the program that embeds the store. It uses separate connections, so no
 * other read waits for it. Also returns Q_BUSY if none of them becomes free soon. */
[[nodiscard]] int store_read_on_caller_thread(struct store *s, const struct command *command,
                                              unsigned brief_ms, struct buf *result, uint64_t *ret_index,
                                              struct error *e);

/* True if every statement of an SQL command only reads, according to SQLite's compiler. A statement that does
 * not compile counts as a write: this node may not yet have applied the entry that created its table, and
 * running it through the log gives the right answer. */
bool store_is_read_only(struct store *s, const struct command *command);

/* Finds the tables that a read-only command needs. Waits for a free reader. */
void store_read_tables(struct store *s, const struct command *command, struct touched_tables *ret_tables);
/* True if an applied entry after INDEX may have changed one of TABLES. */
bool store_touched(const struct store *s, const struct touched_tables *tables, uint64_t index);

/* Makes the database durable up to some applied index at or above the one at the call, by copying the WAL
 * back in steps that do not block the writer for long; *RET_INDEX is that index. Unless a long read runs
 * (reads.h), the database file alone, without its WAL, then holds that index, and the WAL starts anew. If the
 * WAL is full, long queries are stopped. Q_NO_SPACE: the file could not grow; it may be tried again. Any
 * other error: the caller stops the process, because a failed fsync must not be tried again. */
[[nodiscard]] int store_checkpoint(struct store *s, uint64_t *ret_index, struct error *e);

/* True if a concurrent transaction has blocked a checkpoint since the last call. */
bool store_take_blocked_briefly(struct store *s);

/* Registers the durations of checkpoints, measured with config.elapsed_ns. S must outlive METRICS. */
void store_metrics(struct store *s, struct metrics *metrics);

/* Syncs the WAL as far as it is written. Durability does not depend on this call, but a checkpoint then has
 * less to sync at once. Errors: as store_checkpoint(). */
[[nodiscard]] int store_sync_wal(struct store *s, struct error *e);

/* Truncates the unused part of the WAL file beyond KEEP_BYTES, in steps between which entries are applied.
 * SQLite would truncate it inside a commit, which then lasts up to a second. Does nothing while
 * store_wal_bytes() is 0. Errors: as store_checkpoint(). */
[[nodiscard]] int store_trim_wal(struct store *s, uint64_t keep_bytes, struct error *e);

/* Describes the database file, without its WAL, while it is held. */
struct store_snapshot {
    struct store_position position;
    const char *path;            /* borrowed, as long as the store lives */
    uint64_t bytes;              /* of the file */
    char sqlite[BUILD_TEXT_MAX]; /* the SQLite builds that can open it (build.h) */
};
/* Runs a checkpoint and then holds the file: until store_release() the file does not change, is durable,
 * contains the database at one position without its WAL, and may be read as a file. The writer continues in
 * the WAL, which grows; store_checkpoint() copies nothing and returns the held index. The file must not be
 * held already. If FORCE is true, long queries are stopped. Errors: Q_BUSY a long read blocks the checkpoint,
 * try again; others as store_checkpoint(). */
[[nodiscard]] int store_hold(struct store *s, bool force, struct store_snapshot *ret_snapshot,
                             struct error *e);
/* Ends the hold, so that checkpoints copy again. Does nothing if the file is not held. */
void store_release(struct store *s);
/* As page_vfs_watch(). Call it while no checkpoint runs. */
void store_watch_pages(struct store *s, void (*watch)(void *ctx, uint64_t offset), void *ctx);

/* Replaces the database, in the same struct store. It stops the running queries and blocks new reads, closes
 * every connection without a checkpoint (the WAL would be copied over the new file), calls SWAP, which may
 * change the files in any way, and then opens the files as store_open() would. No entry may be applied
 * meanwhile. A hold ends.
 *
 * After success, position and answers are those of the new database, whose index may be lower. After an error
 * of SWAP or of opening there is no database: every call returns Q_CORRUPT, and the caller stops the process
 * or swaps again. Q_BUSY: nothing was done, because a read or a write lasted longer than WAIT_MS. With
 * TIMED_WAIT_NO_LIMIT, store_check(), store_dump() and store_vacuum() are stopped with Q_TIMEOUT instead. */
[[nodiscard]] int store_swap(struct store *s, unsigned wait_ms, int (*swap)(void *ctx, struct error *e),
                             void *ctx, struct error *e);

/* Closes and opens the database as store_swap() does, after its WAL index was deleted. Another program could
 * write to the WAL meanwhile. Its commits are dropped, and so are the store's own from the first damaged one
 * on: the index may be lower afterwards. If store_bad_pages() is above BAD_PAGES, the whole database is
 * checked, and *RET_CHECKED is true. Errors: as store_swap(). */
[[nodiscard]] int store_reopen(struct store *s, uint64_t bad_pages, bool *ret_checked, struct error *e);

/* Bytes of the WAL that a start would have to read, as of the last commit or checkpoint. */
uint64_t store_wal_bytes(const struct store *s);
/* Sets the size at which the WAL counts as full. Initially there is no limit. */
void store_limit_wal(struct store *s, uint64_t bytes);
bool store_wal_is_full(const struct store *s);

/* The rows of quorate_members (storage/execute/member_table.h), by id; none if there is no table. Errors:
 * Q_TOO_BIG there are more than MAX. */
[[nodiscard]] int store_members(struct store *s, struct member *ret_members, unsigned max,
                                unsigned *ret_count, struct error *e);
/* Increases when an entry changes a row of quorate_members, and when the database is replaced. It is 0 until
 * the store has a database. */
uint64_t store_members_version(const struct store *s);
/* No other call may be running. */
[[nodiscard]] int store_edit(struct store *s, enum store_edit edit, struct error *e);

/* How often a page of the file or the WAL failed its checksum since the store was opened. */
uint64_t store_bad_pages(const struct store *s);
/* True if SQLite has reported the database as malformed since the last store_check(), which verifies such a
 * report. */
bool store_is_malformed(const struct store *s);

/* store_check() and store_dump() each occupy a reader, and the WAL grows while they run. */

/* Recomputes the digest from a full scan at one snapshot, and compares it with the one that is kept there:
 * finds a row that changed without a statement. Verifies all other pages, too. Q_CORRUPT: the database is
 * damaged. */
[[nodiscard]] int store_check(struct store *s, struct store_check *ret_check, struct error *e);
/* Writes the content of one snapshot as SQL; *RET_INDEX is its index. Errors: those of dump_sql(). */
struct dump_out;
[[nodiscard]] int store_dump(struct store *s, const char *tables, const struct dump_out *out,
                             uint64_t *ret_index, struct error *e);

/* Writes the content as an SQLite file of at most ROOM bytes (vacuum.h), which store_open_beside() opens. The
 * WAL grows meanwhile. Errors: those of vacuum_into(). */
[[nodiscard]] int store_vacuum(struct store *s, const char *path, uint64_t room, uint64_t *ret_index,
                               struct error *e);

/* For shutdown: makes running and future calls of store_check(), store_dump() and store_vacuum() end soon
 * with Q_TIMEOUT. */
void store_cancel_scans(struct store *s);
/* Stops running and future read statements, as their timeout would. */
void store_end_reads(struct store *s);

void store_last_recount(struct store *s, struct store_recount *ret_recount);

/* Recomputes the digest from a full scan; Q_CORRUPT if it differs from the one that is kept, naming the
 * table. */
[[nodiscard]] int store_verify(struct store *s, struct error *e);
/* True if writes get a row in the audit table (audit.h). */
bool store_audits(const struct store *s);

#endif
