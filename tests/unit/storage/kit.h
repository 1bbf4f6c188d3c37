/* kit: one store under test, with helpers that build an entry of commands, apply it, and show results as
 * text:
 *     SQL, items separated by "; "   write ID/ROWS
 *                                    rows a:text,b | 1,'x' | 2,NULL
 *                                    error TEXT
 *                                    empty
 *     a put, a delete                put done v3, delete refused v0
 *     a get                          get v1 'value', get none
 *     a list                         list k1 v1 'a', k2 v3 'b', more
 *     a change of members, a load    member changed, member as it was; load changed, load as it was
 *     a repeated request             done by INDEX: its first answer; done by INDEX, if that was too long; or
 *                                    key of INDEX, if that was another request
 *     a failure                      failed CODE: TEXT
 * What a test expects may have "..." where any text may stand. */
#ifndef QUORATE_TESTS_UNIT_STORAGE_KIT_H
#define QUORATE_TESTS_UNIT_STORAGE_KIT_H

#include "storage/engine/store.h"
#include "tests/unit/errors.h"

struct kit {
    struct store_config config;
    struct store *s; /* NULL while it is closed */
    char dir[64], path[80], wal[84];
    uint64_t term, time_ms; /* of the next entry */
    uint64_t tick_ms;       /* by which time goes on with each; at first a second */
    uint64_t clock_ns;      /* of kit_open_ticking() */
    uint8_t seed;
    uint8_t command_version;   /* of the next entry; at first the newest */
    uint8_t budget;            /* as well; at first none */
    uint64_t instructions_max; /* as well; at first none */
    bool is_long;              /* as well */
    struct buf commands;       /* blobs, of the next entry */
    uint32_t count;
    struct buf results; /* of the last entry */
    bool damaged;       /* by the test, so that the digest need not be right in the end */
    char shown[16384];
};

/* KIT_TEST(name, open) { ... } is a test of the store K that open(k) has opened: a function below, or one of
 * the test's own. In the end its digest has to be that of its rows. What K's configuration points to has to
 * be static: K is closed later. */
#define KIT_TEST(name, open) TEST_CASE_OPENED(name, struct kit, k, open(k), kit_end(k))

/* In a file of a directory of its own, the same on FAULTY_VFS, or where the test says. */
void kit_open_file(struct kit *k);
void kit_open_faulty(struct kit *k);
void kit_open_at(struct kit *k, const char *path, const char *vfs);
/* In a file; its clock for elapsed time goes on by a millisecond whenever it is looked at. One reader. */
void kit_open_ticking(struct kit *k);
void kit_close(struct kit *k);
/* Fails the test unless the digest is that of the rows. */
void kit_check(struct kit *k);
/* The same, and closes. */
void kit_end(struct kit *k);

/* The store is closed, and opened with the configuration that is there now. */
void kit_stop(struct kit *k);
void kit_start(struct kit *k);
void kit_reopen(struct kit *k);
/* It cannot be opened, for this reason. Returns all that is said. */
struct error kit_fail_to_start(struct kit *k, enum error_code code, const char *text);

/* A command. Functions that get one as a struct buf close it. The strings of SQL end with NULL. */
struct buf sql_command(enum command_op op, unsigned flags, ...) __attribute__((sentinel));
#define EXECUTE(...)  sql_command(COMMAND_SQL_EXECUTE, 0, __VA_ARGS__, NULL)
#define TOGETHER(...) sql_command(COMMAND_SQL_EXECUTE, COMMAND_TRANSACTION, __VA_ARGS__, NULL)
#define REQUEST(...)  sql_command(COMMAND_SQL_REQUEST, 0, __VA_ARGS__, NULL)
#define QUERY(...)    sql_command(COMMAND_SQL_QUERY, 0, __VA_ARGS__, NULL)
struct buf put_command(const char *ns, const char *key, const char *value, enum kv_condition condition,
                       uint64_t version);
struct buf delete_command(const char *ns, const char *key, enum kv_condition condition, uint64_t version);
struct buf get_command(const char *ns, const char *key);
/* AFTER may be NULL. */
struct buf list_command(const char *ns, const char *prefix, const char *after, uint32_t limit, bool values);
struct buf step_command(enum load_step step, uint64_t load, uint64_t number, const void *p, size_t n);
/* As the store's functions take it; it borrows the bytes. */
struct command kit_decode(const struct buf *command);

/* Add a command to the next entry. */
void kit_add(struct kit *k, struct buf command);
/* Applies the entry; kit_try() leaves the entry as it is when it fails, so that it can be tried again. */
void kit_apply(struct kit *k);
int kit_try(struct kit *k, struct error *e);
/* The same by hand: appends the entry's bytes, to be INDEX in the log; begins the next entry. */
void kit_build(struct kit *k, uint64_t index, struct buf *entry);
void kit_begin(struct kit *k);
/* Limits that no ordinary write reaches. */
struct speculative_limits kit_wide_limits(void);
/* Runs the entry speculatively, after PENDING pending ones, and begins the next. Appends its bytes to ENTRY,
 * unless that is NULL. */
struct speculative_outcome kit_run_speculatively(struct kit *k, unsigned pending,
                                                 const struct speculative_limits *limits, struct buf *entry);
/* The result of command I of the last entry. */
const char *kit_result(struct kit *k, unsigned i);

/* An entry of one command. */
const char *kit_answer(struct kit *k, struct buf command);
const char *kit_execute(struct kit *k, const char *sql);
const char *kit_put(struct kit *k, const char *ns, const char *key, const char *value);
/* Entries of one statement each, none of which may fail. */
void kit_run(struct kit *k, ...) __attribute__((sentinel));
#define RUN(k, ...) kit_run(k, __VA_ARGS__, NULL)
/* On a reader. */
const char *kit_query(struct kit *k, const char *sql);
const char *kit_read(struct kit *k, struct buf command, uint64_t timeout_ms, uint64_t *ret_index);
bool kit_only_reads(struct kit *k, struct buf command);
/* The same on any thread: whether there is an answer. */
bool kit_can_read(struct kit *k, struct buf command);

/* What the last of these gives is SHOWN. */
void expect_answer(struct kit *k, struct buf command, const char *shown);
void expect_write(struct kit *k, const char *sql, const char *shown);
void expect_read(struct kit *k, const char *sql, const char *shown);
/* Applies the entry. Its commands have these results, which end with NULL. */
void expect_results(struct kit *k, ...) __attribute__((sentinel));

struct store_position kit_position(struct kit *k);
/* Compares all but the padding. */
void expect_same_position(const struct store_position *a, const struct store_position *b);
/* Whether both have the same content, as their digests say. */
bool kit_equal(struct kit *a, struct kit *b);
/* A file beside the store's own, which goes with them. Static until the call after the next. */
const char *kit_beside(struct kit *k, const char *name);
/* Pages of a file that fail their checksum. */
uint64_t pages_without_checksum(const char *path);
/* Makes it durable; returns the index. */
uint64_t kit_checkpoint(struct kit *k);

struct cursor kit_cursor(const char *text);

#endif
