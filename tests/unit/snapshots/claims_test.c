/* Backups and prunes that share a directory without a lock, as in an object store. */
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <ucontext.h>

#include "backup/format/archive.h"
#include "base/env_layer.h"
#include "storage/sqlite/page_sum.h"
#include "tests/unit/snapshots/row_backups.h"

enum { CHUNKS = 2, CONTENTS = 5, PROCESSES = 4, ROUNDS = 1000, STACK_BYTES = 256 * 1024, PATH_BYTES = 200 };

/* ---- a process, and the directory as an object store shows it ---- */

struct process {
    struct env_layer layer;
    unsigned id;
    unsigned chunks_opened;
    const char *refused; /* paths with this text cannot be opened or unlinked */
    void (*run)(struct process *);
    void (*before_manifest)(void); /* is called just before a manifest appears */
    bool runs;                     /* beside others: each request lets another one go on */
    ucontext_t context;
    bool is_killed; /* it changes nothing any more */
    unsigned row, keep;
    uint64_t index;
    int rv;
    struct error e;
};

static struct rig *rig;
static struct process processes[PROCESSES], *const first = &processes[0], *const second = &processes[1];
static ucontext_t scheduler;

static struct process *request(struct env *env)
{
    struct process *p = (struct process *)env;

    if (p->runs) {
        swapcontext(&p->context, &scheduler);
    }
    return p;
}

/* No other process sees a file before it is renamed. */
static const char *own_path(const struct process *p, const char *path, char ret_path[PATH_BYTES])
{
    if (strstr(path, ".new") == NULL) {
        return path;
    }
    snprintf(ret_path, PATH_BYTES, "b/%u-%s", p->id, strrchr(path, '/') + 1);
    return ret_path;
}

static int check_served(const struct process *p, const char *path, struct error *e)
{
    return p->is_killed || (p->refused != NULL && strstr(path, p->refused) != NULL)
               ? error_set(e, Q_IO, "the store is away")
               : 0;
}

static int on_open(struct env *env, const char *path, unsigned flags, struct env_file **ret_file,
                   struct error *e)
{
    struct process *p = (flags & ENV_CREATE) != 0 ? (struct process *)env : request(env);
    char own[PATH_BYTES];

    p->chunks_opened += (flags & ENV_CREATE) == 0 && strstr(path, "chunks/") != NULL;
    return check_served(p, path, e) != 0 ? Q_IO
                                         : env_open(rig->env, own_path(p, path, own), flags, ret_file, e);
}

static int on_rename(struct env *env, const char *from, const char *to, struct error *e)
{
    struct process *p = request(env);
    char own[PATH_BYTES];

    TRY(check_served(p, to, e));
    if (p->before_manifest != NULL && strstr(to, "manifests/") != NULL) {
        p->before_manifest();
    }
    return env_rename(rig->env, own_path(p, from, own), to, e);
}

static int on_unlink(struct env *env, const char *path, struct error *e)
{
    struct process *p = request(env);
    char own[PATH_BYTES];

    return check_served(p, path, e) != 0 ? Q_IO : env_unlink(rig->env, own_path(p, path, own), e);
}

static int on_list(struct env *env, const char *path, void (*each)(void *ctx, const char *name), void *ctx,
                   struct error *e)
{
    request(env);
    return env_list_dir(rig->env, path, each, ctx, e);
}

static void set_up(struct rig *r)
{
    rig = r;
    rig_init(r, 3);
    for (unsigned i = 0; i < PROCESSES; i++) {
        struct process *p = &processes[i];

        *p = (struct process){.id = i};
        env_layer_init(&p->layer, r->env);
        p->layer.ops.open = on_open;
        p->layer.ops.rename = on_rename;
        p->layer.ops.unlink = on_unlink;
        p->layer.ops.list_dir = on_list;
        p->layer.ops.lockless = true;
    }
}

#define RIG_TEST(name) TEST_CASE_OPENED(name, struct rig, r, set_up(r), rig_done(r))

/* ---- backups of a blank chunk and a page, of which a byte varies ---- */

struct stored_chunk {
    struct chunk_name name;
    size_t n;
    uint8_t encoded[CHUNK_BYTES / 100];
};

static const struct stored_chunk *chunk_at(uint32_t position, uint64_t content)
{
    static struct stored_chunk all[CHUNKS][CONTENTS];
    static uint8_t plain[CHUNK_BYTES];
    struct stored_chunk *chunk = &all[position][content % CONTENTS];
    size_t n = position + 1 < CHUNKS ? CHUNK_BYTES : PAGE_BYTES;
    struct buf encoded = {.max = CHUNK_ENCODED_MAX};

    if (chunk->n == 0) {
        plain[0] = (uint8_t)(content % CONTENTS);
        page_sum_set(plain, position * CHUNK_PAGES + 1);
        chunk_name_of(plain, n, &chunk->name);
        must(chunk_encode(plain, n, &encoded, &rig->error), &rig->error);
        assert_true(encoded.len <= sizeof chunk->encoded);
        chunk->n = encoded.len;
        memcpy(chunk->encoded, encoded.data, encoded.len);
        buf_close(&encoded);
    }
    return chunk;
}

static struct backup *open_as(struct process *p, enum backup_use use)
{
    struct backup *b;

    must(backup_open(&p->layer.env, "backups", use, &b, &p->e), &p->e);
    return b;
}

/* Begins backup INDEX of the chunks with the content FROM, and puts those that are missing. */
static int begin(struct process *p, struct backup *b, uint64_t index, uint64_t from)
{
    struct chunk_name names[CHUNKS];
    struct manifest m = {.index = index,
                         .term = 1,
                         .page_bytes = PAGE_BYTES,
                         .snapshot_bytes = (CHUNKS - 1) * CHUNK_BYTES + PAGE_BYTES,
                         .chunks = CHUNKS,
                         .chunk = names};

    for (unsigned i = 0; i < CHUNKS; i++) {
        names[i] = chunk_at(i, from)->name;
    }
    int rv = backup_begin(b, &m, &p->e);
    for (uint32_t i = 0; rv == 0 && backup_find_missing(b, i, &i); i++) {
        rv = chunk_store_put(b->chunks, &names[i], chunk_at(i, from)->encoded, chunk_at(i, from)->n, &p->e);
    }
    return rv == 0 ? chunk_store_sync(b->chunks, &p->e) : rv;
}

static int create(struct process *p, uint64_t index, uint64_t from)
{
    struct backup *b = open_as(p, BACKUP_CREATE);
    int rv = begin(p, b, index, from);

    rv = rv == 0 ? backup_commit(b, &p->e) : rv;
    backup_close(b);
    return rv;
}

static int prune(struct process *p, bool purge)
{
    struct backup *b = open_as(p, BACKUP_CREATE);
    int rv = backup_prune(b, &(struct backup_prune){.keep = 1, .purge = purge}, &p->e);

    backup_close(b);
    return rv;
}

static int expect_chunks(UNUSED void *ctx, const struct manifest *m, UNUSED struct error *e)
{
    for (uint32_t i = 0; i < m->chunks; i++) {
        if (!rig_exists(rig, rig_chunk_path("backups", &m->chunk[i]))) {
            fail_msg("backup %d lacks chunk %u", (int)m->index, i);
        }
    }
    return 0;
}

static void expect_whole_backups(void)
{
    must(catalog_each(rig->env, "backups", expect_chunks, NULL, &rig->error), &rig->error);
}

/* ---- one after the other ---- */

RIG_TEST(a_prune_keeps_the_log_after_an_older_backup_that_ended_meanwhile)
{
    struct archive_object o = {.first = 0};
    struct archive_list log;
    struct backup *later = open_as(second, BACKUP_CREATE);

    must(create(first, 10, 0), &first->e);
    archive_object_begin(&o, 10, 1);
    must(archive_object_add(&o, &(struct archive_entry){.index = 11, .term = 1}, &r->error), &r->error);
    must(archive_prepare(r->env, "backups", 1, &r->error), &r->error);
    must(archive_write(r->env, "backups", &o, 1, NULL, &r->error), &r->error);
    archive_object_close(&o);
    must(begin(second, later, 20, 1), &second->e);
    must(backup_commit(later, &second->e), &second->e);

    must(backup_prune(later, &(struct backup_prune){.keep = 2}, &second->e), &second->e);

    backup_close(later);
    must(archive_list_read(r->env, "backups", &log, &r->error), &r->error);
    assert_int_equal(log.objects, 1);
    archive_list_close(&log);
}

RIG_TEST(a_backup_and_a_prune_read_each_new_chunk_once_and_leave_no_claim)
{
    must(create(first, 10, 0), &first->e);
    must(create(first, 20, 1), &first->e);
    must(prune(first, false), &first->e);

    assert_int_equal(first->chunks_opened, CHUNKS);
    assert_int_equal(backups_count(r, "chunks"), CHUNKS);
    assert_int_equal(backups_count(r, "claims"), 0);
    expect_whole_backups();
}

RIG_TEST(the_chunks_of_an_unfinished_backup_stay_for_a_day)
{
    struct backup *unfinished = open_as(second, BACKUP_CREATE);

    must(begin(second, unfinished, 10, CHUNKS), &second->e);
    must(create(first, 20, 0), &first->e);

    must(prune(first, false), &first->e);
    assert_int_equal(backups_count(r, "chunks"), 2 * CHUNKS);
    sim_node_wall_jump(r->node, CLAIMS_KEEP_MS + 1000);
    must(prune(first, false), &first->e);
    assert_int_equal(backups_count(r, "chunks"), CHUNKS);
    assert_int_equal(backup_commit(unfinished, &second->e), Q_BUSY);
    backup_close(unfinished);
}

RIG_TEST(a_purge_removes_the_chunks_of_an_older_unfinished_backup_at_once)
{
    struct backup *unfinished = open_as(second, BACKUP_CREATE);

    must(begin(second, unfinished, 10, CHUNKS), &second->e);
    must(create(first, 20, 0), &first->e);

    must(prune(first, true), &first->e);

    assert_int_equal(backups_count(r, "chunks"), CHUNKS);
    assert_int_equal(backup_commit(unfinished, &second->e), Q_BUSY);
    assert_int_equal(backups_count(r, "manifests"), 1);
    backup_close(unfinished);
}

static void purge_by_first(void)
{
    must(prune(first, true), &first->e);
}

RIG_TEST(a_backup_that_is_purged_just_before_its_manifest_appears_is_removed)
{
    struct backup *unfinished = open_as(second, BACKUP_CREATE);

    must(begin(second, unfinished, 10, CHUNKS), &second->e);
    must(create(first, 20, 0), &first->e);
    second->before_manifest = purge_by_first;

    assert_int_equal(backup_commit(unfinished, &second->e), Q_BUSY);

    assert_int_equal(backups_count(r, "manifests"), 1);
    backup_close(unfinished);
}

RIG_TEST(a_prune_that_broke_off_holds_up_only_backups_of_its_chunks_and_only_for_an_hour)
{
    must(create(first, 10, 0), &first->e);
    must(create(first, 20, CHUNKS), &first->e);
    second->refused = rig_chunk_path("backups", &chunk_at(0, 0)->name);
    assert_int_equal(prune(second, false), Q_IO);

    assert_int_equal(create(first, 30, CHUNKS + 1), 0);
    must_fail(create(first, 40, 0), &first->e, Q_BUSY, ".remove");
    sim_node_wall_jump(r->node, CLAIMS_REMOVE_MS + 1000);
    assert_int_equal(create(first, 40, 0), 0);
    must(prune(first, false), &first->e);
    assert_int_equal(backups_count(r, "claims"), 0);
}

RIG_TEST(a_chunk_that_is_lost_before_the_commit_makes_no_backup)
{
    struct backup *b = open_as(first, BACKUP_CREATE);

    must(begin(first, b, 10, 0), &first->e);
    rig_unlink(r, rig_chunk_path("backups", &b->manifest.chunk[1]));

    assert_int_equal(backup_commit(b, &first->e), Q_BUSY);
    assert_int_equal(backups_count(r, "manifests"), 0);
    backup_close(b);
}

RIG_TEST(a_damaged_claim_stops_a_prune)
{
    struct backup *unfinished = open_as(second, BACKUP_CREATE);
    char path[PATH_BYTES];

    must(begin(second, unfinished, 10, 0), &second->e);
    snprintf(path, sizeof path, "backups/claims/%s", unfinished->claims.own);
    rig_put(r, path, "QRTCLAI1 cut", 12);

    must_fail(prune(first, false), &first->e, Q_CORRUPT, path);
    assert_int_equal(backups_count(r, "chunks"), CHUNKS);
    backup_close(unfinished);
}

RIG_TEST(a_store_that_is_away_damages_neither_manifest_nor_chunk)
{
    struct backup_verify verify = {.remove_damaged = true};
    struct backup *b;

    must(create(first, 10, 0), &first->e);

    second->refused = "manifests/";
    assert_int_equal(backup_open(&second->layer.env, "backups", BACKUP_READ, &b, &second->e), Q_IO);
    second->refused = "chunks/";
    b = open_as(second, BACKUP_WRITE);
    assert_int_equal(backup_verify(b, &verify, &second->e), Q_IO);
    assert_int_equal(verify.chunks_damaged, 0);
    backup_close(b);
}

RIG_TEST(a_copied_directory_with_differences_survives_a_prune)
{
    struct snapshot snapshot = snapshot_make(2 * CHUNK_PAGES, 1);

    backups_make(r, &snapshot, 10);
    snapshot_change(&snapshot, 1, 2);
    backups_make_with_differences(r, &snapshot, 20);

    must(prune(first, false), &first->e);

    assert_int_equal(backups_count(r, "chunks"), 2);
    assert_true(backups_restore(r, 20, &snapshot));
    snapshot_close(&snapshot);
}

/* ---- side by side ---- */

static void run_create(struct process *p)
{
    p->rv = create(p, p->index, sim_random(rig->sim, 0, CONTENTS));
}

static void run_prune(struct process *p)
{
    p->rv = prune(p, sim_random(rig->sim, 0, 3) == 0);
}

static void enter(int id)
{
    processes[id].run(&processes[id]);
    processes[id].runs = false;
}

static void start(struct process *p, void (*run)(struct process *), uint64_t index)
{
    static char stacks[PROCESSES][STACK_BYTES];

    getcontext(&p->context);
    p->context.uc_stack = (stack_t){.ss_sp = stacks[p->id], .ss_size = STACK_BYTES};
    p->context.uc_link = &scheduler;
    makecontext(&p->context, (void (*)(void))enter, 1, (int)p->id);
    p->run = run;
    p->index = index;
    p->runs = true;
}

/* A random process makes some requests, until all have ended. */
static void interleave(void)
{
    while (processes[0].runs || processes[1].runs || processes[2].runs || processes[3].runs) {
        struct process *p = &processes[sim_random(rig->sim, 0, PROCESSES - 1)];

        for (uint64_t n = sim_random(rig->sim, 1, 12); n > 0 && p->runs; n--) {
            swapcontext(&scheduler, &p->context);
        }
    }
}

/* The contents are few, so that a backup often needs a chunk that a prune has found unnamed. */
RIG_TEST(two_prunes_beside_two_backups_damage_none_in_a_thousand_rounds)
{
    unsigned made = 0, refused = 0;

    for (uint64_t round = 1; round <= ROUNDS; round++) {
        for (unsigned i = 0; i < PROCESSES; i++) {
            start(&processes[i], i < 2 ? run_create : run_prune, round * PROCESSES + i);
        }
        interleave();

        expect_whole_backups();
        for (const struct process *p = processes; p < processes + PROCESSES; p++) {
            must(p->run == run_create && p->rv == Q_BUSY ? 0 : p->rv, &p->e);
            made += p->run == run_create && p->rv == 0;
            refused += p->rv == Q_BUSY;
        }
    }
    must(prune(first, false), &first->e);

    assert_true(made > ROUNDS && refused > 0);
    assert_int_equal(backups_count(r, "chunks"), CHUNKS);
    assert_int_equal(backups_count(r, "claims"), 0);
}

/* ---- with differences ---- */

static void make_rows(unsigned count)
{
    for (unsigned row = 0; row < count; row++) {
        must(row_backup_make(&first->layer.env, 10 + row, row, &first->e), &first->e);
    }
}

RIG_TEST(a_prune_that_removes_no_base_reads_only_the_two_files_of_a_changed_chunk)
{
    make_rows(8);
    must(row_backups_prune(&first->layer.env, 7, false, &first->e), &first->e);

    must(row_backups_prune(&second->layer.env, 6, false, &second->e), &second->e);

    assert_int_equal(second->chunks_opened, 2);
    assert_int_equal(rows_stored(r), 0xfc);
}

RIG_TEST(a_prune_leaves_the_differences_of_a_running_backup)
{
    make_rows(2);
    struct backup *running = open_as(second, BACKUP_CREATE);
    must(row_backup_begin(running, 20, 2, &second->e), &second->e);

    must(row_backups_prune(&first->layer.env, 2, false, &first->e), &first->e);

    must(backup_commit(running, &second->e), &second->e);
    backup_close(running);
}

RIG_TEST(a_purge_removes_the_base_of_a_newer_running_backup_which_begins_again)
{
    make_rows(2);
    struct backup *running = open_as(second, BACKUP_CREATE);
    must(row_backup_begin(running, 20, 2, &second->e), &second->e);

    purge_by_first();

    assert_int_equal(rows_stored(r), 0x6);
    assert_int_equal(backup_commit(running, &second->e), Q_BUSY);
    must(row_backup_begin(running, 20, 2, &second->e), &second->e);
    must(backup_commit(running, &second->e), &second->e);
    assert_int_equal(rows_restored(r), 0x6);
    backup_close(running);
}

static void expect_busy_purge(void)
{
    must_fail(prune(first, true), &first->e, Q_BUSY, "is left");
}

RIG_TEST(a_purge_fails_while_a_newer_backup_commits_with_an_old_base)
{
    make_rows(2);
    second->before_manifest = expect_busy_purge;

    must(row_backup_make(&second->layer.env, 20, 2, &second->e), &second->e);

    assert_int_equal(rows_restored(r), 0x6);
    purge_by_first();
    assert_int_equal(rows_stored(r), 0x4);
}

static void run_row_backup(struct process *p)
{
    p->rv = row_backup_make(&p->layer.env, p->index, p->row, &p->e);
}

static void run_row_prune(struct process *p)
{
    p->rv = row_backups_prune(&p->layer.env, p->keep, p->keep == 1, &p->e);
}

static void let_run(struct process *p, unsigned requests)
{
    for (; requests > 0 && p->runs; requests--) {
        swapcontext(&scheduler, &p->context);
    }
}

static void expect_next_prune_to_clean(unsigned keep)
{
    first->is_killed = false;
    sim_node_wall_jump(rig->node, CLAIMS_KEEP_MS + 1000);
    must(row_backups_prune(&first->layer.env, keep, false, &first->e), &first->e);
    assert_int_equal(rows_stored(rig), rows_restored(rig));
}

/* A backup makes BEFORE requests. A prune makes DURING requests, and is killed. The backup goes on. */
static void kill_prune_beside_backup(unsigned keep, unsigned before, unsigned during, bool *ret_backup_ran,
                                     bool *ret_prune_ran)
{
    struct rig r;

    set_up(&r);
    make_rows(3);
    second->row = 3;
    first->keep = keep;
    start(second, run_row_backup, 20);
    start(first, run_row_prune, 0);
    let_run(second, before);
    let_run(first, during);
    *ret_backup_ran = second->runs;
    *ret_prune_ran = first->is_killed = first->runs;
    let_run(first, UINT_MAX);
    let_run(second, UINT_MAX);

    assert_true(second->rv == 0 || second->rv == Q_BUSY);
    assert_true((rows_restored(&r) & (second->rv == 0 ? 0x8 : 0x4)) != 0);
    assert_true(keep > 1 || first->rv != 0 || (rows_stored(&r) & 0x3) == 0);
    expect_next_prune_to_clean(keep);
    rig_done(&r);
}

TEST_CASE(a_prune_or_purge_is_killed_at_each_request_beside_a_backup)
{
    for (unsigned keep = 1; keep <= 2; keep++) {
        bool any_ran = true;

        for (unsigned during = 1; any_ran; during++) {
            bool backup_ran = true, prune_ran;

            any_ran = false;
            for (unsigned before = during % 5; backup_ran; before += 5) {
                kill_prune_beside_backup(keep, before, during, &backup_ran, &prune_ran);
                any_ran |= prune_ran;
            }
        }
    }
}

RIG_TEST(prunes_and_backups_with_differences_side_by_side_lose_no_backup)
{
    unsigned made = 0;

    make_rows(1);
    for (uint64_t round = 1; round <= ROUNDS / 2; round++) {
        for (unsigned i = 0; i < PROCESSES; i++) {
            processes[i].row = (unsigned)sim_random(r->sim, 0, CONTENTS);
            processes[i].keep = (unsigned)sim_random(r->sim, 1, 4);
            start(&processes[i], i < 2 ? run_row_backup : run_row_prune, 10 + round * PROCESSES + i);
        }
        interleave();

        assert_true(rows_restored(r) != 0);
        for (const struct process *p = processes; p < processes + PROCESSES; p++) {
            must(p->rv == Q_BUSY ? 0 : p->rv, &p->e);
            made += p->run == run_row_backup && p->rv == 0;
        }
    }
    assert_true(made > ROUNDS / 2);
    expect_next_prune_to_clean(2);
}

RIG_TEST(a_prune_does_not_count_on_a_file_that_another_prune_is_removing)
{
    const struct chunk_name base = row_chunk(0), chunk = row_chunk(1);
    uint8_t claim[8 + sizeof chunk] = "QRTCLAI1";
    char path[PATH_BYTES];

    make_rows(2);
    memcpy(claim + 8, &chunk, sizeof chunk);
    snprintf(path, sizeof path, "backups/claims/%" PRIu64 "-0-%016x.remove", env_wall_ms(r->env), 1);
    rig_put(r, path, claim, sizeof claim);

    must(prune(first, false), &first->e);
    rig_unlink(r, rig_chunk_path("backups", &chunk));

    assert_true(rig_exists(r, rig_chunk_path("backups", &base)));
    assert_int_equal(rows_restored(r), 0x2);
}
