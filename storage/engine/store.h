/* store: the deterministic state machine: a log entry in, results out, kept in one SQLite database.
 *
 * One writer applies entries in index order, each as one transaction in which every command has a savepoint
 * of its own; the applied index and the content digest are in the same transaction. Readers are separate
 * read-only connections. The store's own tables are named quorate_*: clients may read them but not write
 * them.
 *
 * This module opens the database, replaces it, and writes to it. The other roles are objects that a store
 * owns; they live as long as the store, also while it has no database.
 *
 * The struct error argument is never NULL. Any function of a store or of its roles may fail because of this
 * node's disk, memory or database; the comments name only further errors.
 *
 * Threads: functions that write, and store_verify(), on the apply thread, one at a time; store_swap() and
 * store_reopen() on the worker thread; functions without a struct error on any thread. */
#ifndef QUORATE_STORAGE_ENGINE_STORE_H
#define QUORATE_STORAGE_ENGINE_STORE_H

#include "storage/command/result.h"
#include "storage/command/store_types.h"
#include "storage/execute/timed_wait.h"
#include "storage/sql/build.h"

struct store;

enum { STORE_READERS_MAX = 19, STORE_RESULT_MIN = 64 * 1024 };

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

struct store_shared *store_shared(struct store *s);       /* settings and sizes (store_types.h) */
struct readers *store_readers(struct store *s);           /* queries (readers.h) */
struct scanner *store_scanner(struct store *s);           /* checks, dumps and vacuums (scanner.h) */
struct checkpointer *store_checkpointer(struct store *s); /* durability, holds (checkpointer.h) */
struct private_pool *store_transactions(struct store *s); /* open transactions, trial runs (private_pool.h) */

void store_position(struct store *s, struct store_position *ret_position);
void store_last_recount(struct store *s, struct store_recount *ret_recount);

/* Applies the first of COUNT entries, whose index must be the applied index + 1, and as many of the following
 * ones as can share its transaction, which saves most of their cost. *RET_APPLIED is the number applied. The
 * outcome is the same as with one call for each entry.
 *
 * For each command, its result is appended to RESULTS as one blob (buf_put_blob), in order. A client's
 * mistake is a result, the same on every replica. An error concerns the first entry, and means that this
 * node's disk, memory or database failed, or that RESULTS is too small: the caller stops the process, and the
 * entry is applied again after the restart.
 *   Q_NO_SPACE  nothing has changed; the entry may be applied again without a restart
 *   Q_CORRUPT   the batch does not decode, or contradicts its index or term; RESULTS is unchanged
 *   Q_MISMATCH  the batch or one of its commands has a newer version; RESULTS is unchanged */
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

/* No other call may be running. */
[[nodiscard]] int store_edit(struct store *s, enum store_edit edit, struct error *e);
/* Frees the schemas of the readers and of an idle speculative state, which are parsed again when they are
 * needed, and returns free memory to the system. Apply thread. */
void store_defragment(struct store *s);

/* True if the database was new when it was opened, and the configuration has KEYS_BY_CLIENT. */
bool store_begins_keys_by_client(const struct store *s);
/* Returns the time zone that reads use at POSITION. Any thread. */
struct zone_id store_time_zone(const struct store *s, const struct store_position *position);

/* Returns the SQLite that runs the next entry, unless that entry changes it (sqlite_choice.h). */
enum which_sqlite store_sqlite(const struct store *s);
/* True if the content has forbidden the last switch to the built-in SQLite, until store_retry_sqlite(). */
bool store_keeps_sqlite(const struct store *s);
void store_retry_sqlite(struct store *s);

/* Replaces the database, in the same struct store. It stops the running queries and blocks new reads, closes
 * every connection without a checkpoint (the WAL would be copied over the new file), calls SWAP, which may
 * change the files in any way, and then opens the files as store_open() would. No entry may be applied
 * meanwhile. A hold ends.
 *
 * After success, position and answers are those of the new database, whose index may be lower. After an error
 * of SWAP or of opening there is no database: every call returns Q_CORRUPT, and the caller stops the process
 * or swaps again. Q_BUSY: nothing was done, because a read or a write lasted longer than WAIT_MS. With
 * TIMED_WAIT_NO_LIMIT, scans are stopped with Q_TIMEOUT instead. */
[[nodiscard]] int store_swap(struct store *s, unsigned wait_ms, int (*swap)(void *ctx, struct error *e),
                             void *ctx, struct error *e);

/* Closes and opens the database as store_swap() does, after its WAL index was deleted. Another program could
 * write to the WAL meanwhile. Its commits are dropped, and so are the store's own from the first damaged one
 * on: the index may be lower afterwards. If store_bad_pages() is above BAD_PAGES, the whole database is
 * checked, and *RET_CHECKED is true. Errors: as store_swap(). */
[[nodiscard]] int store_reopen(struct store *s, uint64_t bad_pages, bool *ret_checked, struct error *e);

/* True if the WAL has reached the shared WAL_MAX. */
bool store_wal_is_full(const struct store *s);
/* As page_vfs_watch(). Call it while no checkpoint runs. */
void store_watch_pages(struct store *s, void (*watch)(void *ctx, uint64_t offset), void *ctx);
/* How often a page of the file or the WAL failed its checksum since the store was opened. */
uint64_t store_bad_pages(const struct store *s);
/* True if SQLite has reported the database as malformed since the last scanner_check(), which verifies such a
 * report. */
bool store_is_malformed(const struct store *s);
/* Recomputes the digest from a full scan; Q_CORRUPT if it differs from the one that is kept, naming the
 * table. */
[[nodiscard]] int store_verify(struct store *s, struct error *e);

#endif
