/* store: the deterministic state machine: a log entry in, results out, kept in one SQLite database.
 *
 * One writer applies entries in index order, each as one transaction in which every command has a savepoint
 * of its own; the applied index and the content digest are in the same transaction. Readers are separate
 * read-only connections. The tables it keeps for itself are named quorate_*: clients may read them but not
 * write them.
 *
 * No struct error is NULL. Errors are those of this node, its disk, memory or database, and what is named.
 *
 * Threads: store_apply(), store_try() and store_verify() on the apply thread, one at a time; what reads on
 * any thread where waiting for a free reader does no harm, many at a time; store_checkpoint(),
 * store_sync_wal(), store_trim_wal(), store_hold() and store_swap() on the worker thread, one at a time;
 * store_release() and what takes no struct error anywhere. */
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

/* Opens or creates; restores applied index and digest; recovers SQLite's own journal; converts a file whose
 * pages have no room for checksums (convert.h), which takes a while and is said first. Blocking. Errors:
 * Q_MISMATCH a newer format, a database that is not a store's, or another SQLite than the one that is
 * recorded and matters; Q_INVALID the configuration. */
int store_open(const struct store_config *config, struct store **ret_store, struct error *e);
/* The database at PATH with the configuration of S, to apply entries to it. */
int store_open_beside(const struct store *s, const char *path, struct store **ret_store, struct error *e);
/* As store_open(), for a database that is missing or cannot be trusted. Touches no file; the position is 0.
 * Until store_swap() installs a database, each read, apply, check and copy gives Q_CORRUPT ("has no database
 * yet"), and no command counts as read-only. */
int store_open_absent(const struct store_config *config, struct store **ret_store, struct error *e);
/* Nothing may be running. Copies the WAL back, so that the next start finds one file. NULL is fine. */
void store_close(struct store *s);

void store_position(struct store *s, struct store_position *ret_position);

/* Applies entry INDEX of TERM; INDEX must be the applied index + 1. P and N are its payload: a batch
 * (batch.h), or NULL and 0 for an entry that carries no commands (barrier, configuration). For each command,
 * its result is appended to RESULTS as one blob (buf_put_blob), in order. A client's mistake is a result, the
 * same on every replica. An error return means that this node's disk, memory or database failed: the caller
 * stops the process, and the entry is applied again after the restart. RESULTS must have room for all results
 * of a batch; a lack of room is an error return, too.
 *   Q_NO_SPACE  nothing has changed; the entry may be applied again without a restart
 *   Q_CORRUPT   the batch does not decode, or contradicts INDEX or TERM; RESULTS is unchanged
 *   Q_MISMATCH  the batch or one of its commands has a newer version; RESULTS is unchanged */
int store_apply(struct store *s, uint64_t index, uint64_t term, const void *p, size_t n, struct buf *results,
                struct error *e);

/* Applies the first of COUNT entries, and with it as many of the next as can share its transaction, which
 * saves most of its cost. *ret_applied: how many; the outcome is the same as with one call for each. Errors:
 * as store_apply(), about the first. */
int store_apply_some(struct store *s, struct store_entry *entries, unsigned count, struct buf *results,
                     unsigned *ret_applied, struct error *e);

/* Runs a command as if it were the next entry and rolls it back, to decide whether it may go into the log.
 * Only for SQL commands and LOAD_RUN; the cost of the others is bounded. A lack of memory or of disk space is
 * a refusal, too. Errors: Q_CORRUPT, Q_IO. */
int store_try(struct store *s, const struct trial_limits *limits, const void *command, size_t n,
              struct trial *ret_trial, struct error *e);
/* Changes with each change of the schema; earlier verdicts of TRIAL_BOUNDED are then void. */
uint64_t store_schema_version(const struct store *s);
/* The default that the next entry will have; never KEYS_AS_OPTION. Any thread. */
enum foreign_keys_default store_foreign_keys(const struct store *s);
/* Whether the database was new when it was opened, and the configuration has KEYS_BY_CLIENT. */
bool store_begins_keys_by_client(const struct store *s);

/* For open_transaction_new(). */
struct private_pool *store_transactions(struct store *s);
struct row_ids *store_row_ids(struct store *s);

/* As slow_list_copy(), with times of config.elapsed_ns. */
unsigned store_slow_statements(struct store *s, struct slow_statement ret_statements[SLOW_LIST_MAX]);

/* From the next entry on: whether deletes write as little as they can, and leave what they delete in the file
 * until something else is written there. */
void store_save_room(struct store *s, bool saves);

/* Runs a command that only reads, on a reader connection that sees at least what is applied now; appends its
 * result (not a blob: just the result). Waits for a free reader. A command that would write gets an error
 * item or result. TIMEOUT_MS stops each statement that runs longer (error item "query timeout"), 0 for none.
 * BRIEF_MS: if the whole command takes longer, Q_BUSY, and nothing is in RESULT: it is to be run again
 * without this limit, which is 0. ret_index: the applied index that the answer reflects. A read that is in
 * the way of a checkpoint, a hold or a swap begins again, with the same limits. Q_SQL: it was ended instead,
 * since it made the WAL reach its limit, or was in the way too often. */
int store_read(struct store *s, const struct command *command, uint64_t timeout_ms, unsigned brief_ms,
               struct buf *result, uint64_t *ret_index, struct error *e);
/* The same, but a step that cannot be interrupted may pass BRIEF_MS. That saves compiling each statement
 * twice. */
int store_try_read(struct store *s, const struct command *command, uint64_t timeout_ms, unsigned brief_ms,
                   struct buf *result, uint64_t *ret_index, struct error *e);

/* A read on the thread of a program that has the store inside, and on connections of its own: no other read
 * waits for it. Q_BUSY also if none is free soon. */
int store_read_on_caller_thread(struct store *s, const struct command *command, unsigned brief_ms,
                                struct buf *result, uint64_t *ret_index, struct error *e);

/* Whether every statement of an SQL command only reads, as SQLite's compiler sees it. One that does not
 * compile counts as writing: this node may lag behind the one that made its table, and the log gives the
 * right answer. */
bool store_is_read_only(struct store *s, const struct command *command);

/* Which tables a command that reads needs. It waits for a free reader. */
void store_read_tables(struct store *s, const struct command *command, struct touched_tables *ret_tables);
/* Whether an entry behind INDEX may have changed one of TABLES, among those that are applied. */
bool store_touched(const struct store *s, const struct touched_tables *tables, uint64_t index);

/* Makes the database durable up to some applied index at or above the one at the call, by copying the WAL
 * back in steps that do not block the writer for long; ret_index says which. Unless a long read runs
 * (reads.h), the database file alone, without its WAL, then holds that index, and the WAL starts anew. If the
 * WAL is full, long queries are stopped for that. Q_NO_SPACE: the file could not grow; it may be tried
 * again. Any other error: the caller stops the process, because a failed fsync must not be tried again. */
int store_checkpoint(struct store *s, uint64_t *ret_index, struct error *e);

/* Whether a concurrent transaction was in the way of a checkpoint since the last call. */
bool store_take_blocked_briefly(struct store *s);

/* Registers the durations of checkpoints, by config.elapsed_ns. S must outlive METRICS. */
void store_metrics(struct store *s, struct metrics *metrics);

/* Syncs the WAL as far as it is written. Nothing needs it to be durable; but a checkpoint then has less to
 * sync at once. Errors: as store_checkpoint(). */
int store_sync_wal(struct store *s, struct error *e);

/* Cuts what the WAL's file has beyond KEEP_BYTES and does not use, in steps between which entries are
 * applied: SQLite would cut it inside a commit, which then lasts up to a second. Does nothing while
 * store_wal_bytes() is 0. Errors: as store_checkpoint(). */
int store_trim_wal(struct store *s, uint64_t keep_bytes, struct error *e);

/* What the database file alone is, byte for byte, while it is held. */
struct store_snapshot {
    struct store_position position;
    const char *path;            /* borrowed, as long as the store lives */
    uint64_t bytes;              /* of the file */
    char sqlite[BUILD_TEXT_MAX]; /* which SQLite can open it (build.h) */
};
/* A checkpoint after which the file stands still: until store_release() it is, without its WAL, the database
 * at one position, durable, and may be read as a file. The writer goes on meanwhile, in the WAL, which grows;
 * store_checkpoint() copies nothing and says the held index. Not held already. INSISTS: long queries are
 * stopped. Q_BUSY: a long read is in the way, try again; others as store_checkpoint().
 */
int store_hold(struct store *s, bool insists, struct store_snapshot *ret_snapshot, struct error *e);
/* Lets checkpoints go on. Not held is fine. */
void store_release(struct store *s);

/* Puts another database in the place of this one, in the same struct store: stops the queries that are
 * running and lets no new read begin, closes every connection without copying the WAL back (it would be
 * copied over the new file), calls SWAP, which may do with the files what it likes, and opens what it finds
 * as store_open() would. No entry may be applied meanwhile. A hold ends. After success position and answers
 * are those of the new database, which may be of a lower index. After an error, SWAP's or that of opening,
 * there is no database: every call is Q_CORRUPT, and the caller stops the process or swaps again. Q_BUSY:
 * nothing was done, as a read, or a trial, lasts longer than PATIENCE_MS. With TIMED_WAIT_NO_LIMIT,
 * store_check(), store_dump() and store_vacuum() end with Q_TIMEOUT instead. */
int store_swap(struct store *s, unsigned patience_ms, int (*swap)(void *ctx, struct error *e), void *ctx,
               struct error *e);

/* Bytes of the WAL that a start would have to read, as of the last commit or checkpoint. */
uint64_t store_wal_bytes(const struct store *s);
/* From BYTES on the WAL is full; at first it never is. */
void store_limit_wal(struct store *s, uint64_t bytes);
bool store_wal_is_full(const struct store *s);

/* The rows of quorate_members (storage/execute/member_table.h), by id; none if there is no table. Errors:
 * Q_TOO_BIG there are more than MAX. */
int store_members(struct store *s, struct member *ret_members, unsigned max, unsigned *ret_count,
                  struct error *e);
/* Grows with each entry that changed a row, and when the database is replaced; 0: there is none yet. */
uint64_t store_members_version(const struct store *s);
/* Forgets the members of the cluster and ends its history, at the index that is applied: a new cluster begins
 * with this content. Nothing else may run. */
int store_leave_cluster(struct store *s, struct error *e);
/* In the same way: the database names no default of foreign keys any more, so the option counts. */
int store_forget_keys(struct store *s, struct error *e);

/* How often a page of the file or the WAL failed its checksum since the store was opened. */
uint64_t store_bad_pages(const struct store *s);
/* SQLite has called the database malformed since the last store_check(), which finds out whether it is. */
bool store_is_malformed(const struct store *s);

/* As long as the next two last, a reader is taken and the WAL grows. */

/* Recomputes the digest from a full scan at one snapshot, and compares it with the one that is kept there:
 * finds a row that changed without a statement. Verifies all other pages, too. Q_CORRUPT: the database is
 * damaged. */
int store_check(struct store *s, struct store_check *ret_check, struct error *e);
/* The content as SQL, at one snapshot, whose index is RET_INDEX. Errors: those of dump_sql(). */
struct dump_out;
int store_dump(struct store *s, const char *tables, const struct dump_out *out, uint64_t *ret_index,
               struct error *e);

/* The content as an SQLite file of ROOM bytes at most (vacuum.h), which store_open_beside() opens. As long as
 * it lasts the WAL grows. Errors: those of vacuum_into(). */
int store_vacuum(struct store *s, const char *path, uint64_t room, uint64_t *ret_index, struct error *e);

/* The process is about to end: store_check(), store_dump() and store_vacuum() end soon with Q_TIMEOUT, also
 * those that begin later. */
void store_give_up(struct store *s);
/* Statements that read are stopped, as at their timeout, those under way and those to come. */
void store_end_reads(struct store *s);

void store_last_recount(struct store *s, struct store_recount *ret_recount);
/* The same without an entry, for all tables: the digest becomes that of the content. Nothing else may run. */
int store_count_anew(struct store *s, struct store_recount *ret_recount, struct error *e);

/* Recomputes the digest from a full scan; Q_CORRUPT if it differs from the one that is kept, naming the
 * table. */
int store_verify(struct store *s, struct error *e);
/* Whether writes have a row in the audit (audit.h). */
bool store_audits(const struct store *s);

#endif
