/* SQLite before 3.51.3 loses commits when a writer starts the WAL anew between the two moments in which a
 * checkpoint reads the WAL's header and how much of it is copied. This VFS applies an entry exactly there. */
#include <pthread.h>
#include <sqlite3.h>
#include <string.h>

#include "storage/execute/gate.h"
#include "storage/sqlite/vfs_layer.h"
#include "tests/unit/storage/kit.h"

#define GAP_VFS "gap"

enum {
    CHECKPOINT_LOCK = 1, /* of the locks of the WAL index (https://www.sqlite.org/walformat.html) */
    FRAMES_AT = 16,      /* in the WAL index: valid frames */
    COPIED_AT = 96,      /* frames that are in the database file */
    INDEX_PAGE_BYTES = 32768,
    VALUE_BYTES = 3000,
};

/* The gate of this program, which tells whether the writer is stopped. */
static struct gate *alone;

int gate_init(struct gate *g)
{
    return pthread_rwlock_init(&g->lock, NULL);
}

void gate_close(struct gate *g)
{
    pthread_rwlock_destroy(&g->lock);
}

void gate_lock_shared(struct gate *g)
{
    assert_int_equal(pthread_rwlock_rdlock(&g->lock), 0);
}

void gate_lock_exclusive(struct gate *g)
{
    assert_int_equal(pthread_rwlock_wrlock(&g->lock), 0);
    alone = g;
}

bool gate_lock_exclusive_within(struct gate *g, unsigned patience_ms)
{
    gate_lock_exclusive(g);
    return true;
}

bool gate_lock_exclusive_unless_long(struct gate *g)
{
    gate_lock_exclusive(g);
    return true;
}

bool gate_is_held_for_long(struct gate *g)
{
    return false;
}

void gate_lock_for_long(struct gate *g)
{
    gate_lock_shared(g);
}

void gate_unlock_after_long(struct gate *g)
{
    gate_unlock(g);
}

void gate_unlock(struct gate *g)
{
    alone = alone == g ? NULL : alone;
    assert_int_equal(pthread_rwlock_unlock(&g->lock), 0);
}

static sqlite3_vfs vfs, *under;
static sqlite3_io_methods methods;
static int (*original_lock)(sqlite3_file *, int, int, int);

static struct {
    struct kit *k;
    unsigned filled;  /* gaps so far */
    unsigned entries; /* to apply in a gap, ... */
    unsigned skip;    /* ... after so many in which nothing happens */
    unsigned steps;   /* of checkpoints beside the writer, ... */
    unsigned unsafe;  /* ... begun when all of the WAL was copied */
    bool checkpointing;
} gap;

static void put_values(struct kit *k, unsigned values)
{
    static char value[VALUE_BYTES];
    char key[20];

    for (unsigned i = 0; i < values; i++) {
        memset(value, 'a' + (int)(k->time_ms / 1000 % 26), sizeof value - 1);
        snprintf(key, sizeof key, "%u", i);
        kit_add(k, put_command("ns", key, value, KV_ALWAYS, 0));
    }
    kit_apply(k);
}

static int gap_unfetch(sqlite3_file *f, sqlite3_int64 offset, void *p)
{
    if (gap.checkpointing && alone == NULL && p == NULL && (gap.skip == 0 || gap.skip-- == 0)) {
        gap.checkpointing = false;
        for (unsigned i = 0; i < gap.entries; i++) {
            put_values(gap.k, 1 + i);
        }
        gap.checkpointing = true;
        gap.filled++;
    }
    return SQLITE_OK;
}

static uint32_t word(const volatile void *p, size_t at)
{
    return *(const volatile uint32_t *)((const volatile char *)p + at);
}

static int gap_lock(sqlite3_file *f, int offset, int n, int flags)
{
    volatile void *index = NULL;

    if (offset == CHECKPOINT_LOCK && flags == (SQLITE_SHM_LOCK | SQLITE_SHM_EXCLUSIVE) && gap.checkpointing &&
        alone == NULL && f->pMethods->xShmMap(f, 0, INDEX_PAGE_BYTES, 0, &index) == SQLITE_OK) {
        uint32_t copied = word(index, COPIED_AT);
        gap.steps++;
        gap.unsafe += copied > 0 && copied >= word(index, FRAMES_AT);
    }
    return original_lock(f, offset, n, flags);
}

static int gap_open(sqlite3_vfs *v, const char *name, sqlite3_file *f, int flags, int *ret_flags)
{
    int rc = under->xOpen(under, name, f, flags, ret_flags);

    if (rc == SQLITE_OK && (flags & SQLITE_OPEN_MAIN_DB)) {
        original_lock = f->pMethods->xShmLock;
        methods = *f->pMethods;
        methods.xShmLock = gap_lock;
        f->pMethods = &methods;
    }
    return rc;
}

/* Between the two moments SQLite calls nothing but this, and only of files that can be mapped into memory. */
static void open_files_to_gap(void)
{
    static const char name[] = "quorate-";

    for (sqlite3_vfs *v = sqlite3_vfs_find(NULL); v != NULL; v = v->pNext) {
        if (strncmp(v->zName, name, sizeof name - 1) == 0) {
            sqlite3_io_methods *of_layer = &((struct vfs_layer *)(void *)v)->with_shared_memory;
            of_layer->iVersion = 3;
            of_layer->xUnfetch = gap_unfetch;
        }
    }
}

static void open_gap(struct kit *k)
{
    under = sqlite3_vfs_find(NULL);
    vfs = *under;
    vfs.pNext = NULL;
    vfs.zName = GAP_VFS;
    vfs.xOpen = gap_open;
    sqlite3_vfs_register(&vfs, 0);
    kit_open_file(k);
    k->command_version = COMMAND_VERSION_3; /* the writer then has the system's SQLite, with the bug */
    RUN(k, "SELECT 1");
    k->config.vfs = GAP_VFS;
    kit_reopen(k);
    open_files_to_gap();
    gap.k = k;
}

static void checkpoint(struct kit *k)
{
    gap.checkpointing = true;
    kit_checkpoint(k);
    gap.checkpointing = false;
}

static void assert_nothing_is_lost(struct kit *k)
{
    char applied[30];

    snprintf(applied, sizeof applied, "rows value | %u", (unsigned)kit_position(k).index);
    for (unsigned i = 0; i < 2; i++) {
        expect_read(k, "SELECT value FROM quorate_state WHERE key = 'index'", applied);
        kit_check(k);
        kit_reopen(k);
    }
}

KIT_TEST(entries_that_are_applied_during_a_checkpoint_are_kept, open_gap)
{
    gap.entries = 1;
    for (unsigned i = 0; i < 6; i++) {
        put_values(k, 400);
        gap.skip = i % 3;
        checkpoint(k);
    }
    assert_true(gap.steps >= 6 && gap.filled > 0);
    assert_nothing_is_lost(k);
}

KIT_TEST(a_checkpoint_beside_the_writer_begins_only_when_it_has_pages_to_copy, open_gap)
{
    for (unsigned i = 0; i < 60; i++) {
        gap.entries = i % 7 * (i % 3);
        gap.skip = i % 4;
        put_values(k, i % 5 * 100 + 1);
        for (unsigned j = 0; j <= i % 3; j++) {
            checkpoint(k);
        }
    }
    assert_true(gap.steps >= 30 && gap.filled > 0);
    assert_int_equal(gap.unsafe, 0);
    assert_nothing_is_lost(k);
}

/* Then the WAL and what of it is copied outlive the node. */
KIT_TEST(a_program_that_has_the_file_open_during_a_restart_does_no_harm, open_gap)
{
    sqlite3 *shell;

    put_values(k, 400);
    assert_int_equal(sqlite3_open_v2(k->path, &shell, SQLITE_OPEN_READWRITE, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_exec(shell, "SELECT count(*) FROM sqlite_schema", NULL, NULL, NULL), SQLITE_OK);
    checkpoint(k);
    kit_reopen(k);
    open_files_to_gap();
    gap.entries = 1;
    checkpoint(k);
    put_values(k, 400);
    checkpoint(k);
    assert_int_equal(gap.unsafe, 0);
    assert_int_equal(sqlite3_close(shell), SQLITE_OK);
    assert_nothing_is_lost(k);
}
