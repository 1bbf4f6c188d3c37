/* A database from before there were checksums opens as it was, on pages that have room for them. */
#include <sys/stat.h>
#include <unistd.h>

#include "storage/engine/checkpointer.h"
#include "storage/engine/writer.h"
#include "storage/row_ids/row_ids.h"
#include "storage/sqlite/page_sum.h"
#include "tests/lib/sim.h"
#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/plain.h"

static const char *const history[] = {
    "CREATE TABLE t (id INTEGER PRIMARY KEY, x)",
    "CREATE TABLE gaps (x)",
    "CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT, x)",
    "CREATE TABLE keyed (k TEXT PRIMARY KEY, x REAL) WITHOUT ROWID",
    "CREATE INDEX i ON gaps (lower(x), sin(rowid))",
    "CREATE VIRTUAL TABLE f USING fts5 (words)",
    "CREATE VIEW v AS SELECT x FROM gaps",
    "CREATE TRIGGER r AFTER INSERT ON t BEGIN INSERT INTO counted (x) VALUES (new.x); END",
    ("WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c LIMIT 300)"
     " INSERT INTO gaps SELECT hex(randomblob(60)) FROM c"),
    "INSERT INTO t SELECT rowid, x FROM gaps",
    "DELETE FROM gaps WHERE rowid % 3 <> 0",
    "DELETE FROM counted WHERE id > 250",
    "INSERT INTO keyed SELECT x, rowid / 7.0 FROM gaps",
    "INSERT INTO f SELECT 'word' || rowid || ' and ' || x FROM gaps",
    "INSERT INTO gaps VALUES (randomblob(30000))",
    "ANALYZE",
};

enum { HISTORY = sizeof history / sizeof history[0] };

static void apply_old(struct writer *writer, uint64_t index, const char *sql)
{
    struct batch head = {.term = 1, .index = index, .time_ms = 1, .commands = 1};
    struct buf command = EXECUTE(sql), entry, results;
    unsigned applied;
    struct error e;

    buf_init(&entry, SIZE_MAX);
    buf_init(&results, SIZE_MAX);
    batch_put_header(&entry, &head);
    buf_put_blob(&entry, command.data, command.len);
    struct store_entry given = {.index = index, .term = 1, .p = entry.data, .n = entry.len};
    must(writer_apply_some(writer, &given, 1, &results, &applied, &e), &e);
    buf_close(&command);
    buf_close(&entry);
    buf_close(&results);
}

/* N entries of the history. ret_position: what a store must have after it. */
static void make_old(const char *path, const char *vfs, unsigned n, struct store_position *ret_position)
{
    const struct connection_place place = {.name = path, .vfs = vfs}; /* as before: no bytes are reserved */
    const struct store_config config = {.result_max = STORE_RESULT_MIN,
                                        .instructions_max = STORE_INSTRUCTIONS_DEFAULT};
    static struct row_ids unwatched;
    struct store_shared shared = {.row_ids = &unwatched};
    struct writer *writer;
    struct error e;

    must(writer_new(&config, &place, &shared, STATE_REFUSES, &writer, &e), &e);
    for (unsigned i = 0; i < n; i++) {
        apply_old(writer, i + 1, history[i]);
    }
    *ret_position = writer->executor.news.position;
    writer_free(writer);
}

struct said {
    unsigned lines;
    char line[4][600];
};

static void hear(void *ctx, const char *line)
{
    struct said *s = ctx;

    assert_true(s->lines < 4);
    snprintf(s->line[s->lines++], sizeof s->line[0], "%s", line);
}

static int file_byte(const char *path, long at)
{
    FILE *f = fopen(path, "rb");

    assert_non_null(f);
    fseek(f, at, SEEK_SET);
    int byte = fgetc(f);
    fclose(f);
    return byte;
}

static void assert_nothing_is_left(struct kit *k)
{
    assert_int_not_equal(access(kit_beside(k, "db.sqlite-converted"), F_OK), 0);
}

static struct store_position was;

/* The store is closed; its file is an old one, which is to have this position. */
static void open_old(struct kit *k)
{
    kit_open_file(k);
    kit_stop(k);
    remove(k->path);
    make_old(k->path, NULL, HISTORY, &was);
}

KIT_TEST(an_old_database_is_converted_row_for_row_and_says_so, open_old)
{
    static struct said said;
    char expected[200];
    struct stat st;
    assert_int_equal(file_byte(k->path, 20), 0);
    assert_int_equal(stat(k->path, &st), 0);
    k->config.say = hear;
    k->config.say_ctx = &said;

    kit_start(k);

    struct store_position is = kit_position(k);
    expect_same_position(&is, &was);
    kit_check(k);
    snprintf(expected, sizeof expected, "converting database=%s bytes=%ld", k->path, (long)st.st_size);
    assert_string_equal(said.line[0], expected);
    snprintf(expected, sizeof expected, "converted database=%s", k->path);
    assert_string_equal(said.line[1], expected);
    assert_int_equal(said.lines, 2);
    assert_nothing_is_left(k);
    expect_read(k, "SELECT group_concat(rowid) AS r FROM gaps", "...3,6,9,12...");
    expect_read(k, "PRAGMA integrity_check", "rows integrity_check | 'ok'");

    kit_checkpoint(k);
    assert_int_equal(file_byte(k->path, 20), PAGE_SUM_BYTES);
    assert_int_equal(pages_without_checksum(k->path), 0);
    kit_execute(k, "INSERT INTO gaps VALUES ('after')");
    kit_reopen(k);
    assert_int_equal(said.lines, 2);
    assert_int_equal(store_bad_pages(k->s), 0);
}

KIT_TEST(an_old_database_without_an_entry_is_converted, open_old)
{
    remove(k->path);
    make_old(k->path, NULL, 0, &was);

    kit_start(k);

    struct store_position is = kit_position(k);
    assert_int_equal(is.index, 0);
    assert_memory_equal(is.digest, was.digest, DIGEST_BYTES);
    kit_execute(k, "CREATE TABLE t (x)");
}

KIT_TEST(an_old_database_whose_rows_are_not_those_of_its_digest_is_corrupt, open_old)
{
    plain_run_file(k->path, "UPDATE t SET x = 'wrong' WHERE id = 7");

    for (int i = 0; i < 2; i++) {
        kit_fail_to_start(k, Q_CORRUPT, "converted, its rows differ from its digest: t");
        assert_nothing_is_left(k);
    }
}

KIT_TEST(a_database_of_somebody_else_is_not_touched, kit_open_file)
{
    kit_stop(k);
    remove(k->path);
    plain_run_file(k->path, "CREATE TABLE theirs (x)");

    kit_fail_to_start(k, Q_MISMATCH, "it has tables, but not those of a store");
    assert_int_equal(file_byte(k->path, 20), 0);
}

/* One bit of the header says that there is no room for checksums. */
KIT_TEST(a_database_with_checksums_is_not_taken_for_an_old_one, kit_open_file)
{
    char text[200];
    kit_execute(k, "CREATE TABLE t (x)");
    kit_stop(k);
    FILE *f = fopen(k->path, "r+b");
    fseek(f, 20, SEEK_SET);
    fputc(0, f);
    fclose(f);

    snprintf(text, sizeof text, "page 1 of %s fails its checksum", k->path);
    kit_fail_to_start(k, Q_CORRUPT, text);
}

/* The power goes in the STEPS-th operation on the disk; then the node starts again. False: it came through.
 */
static bool cut_at(unsigned steps)
{
    struct sim *sim = sim_new(steps);
    struct sim_node *node = sim_node_new(sim, "n");
    struct store_config config = {
        .path = "/db", .vfs = sim_node_vfs(node), .readers = 1, .result_max = STORE_RESULT_MIN};
    struct store_position is;
    struct store *s = NULL;
    struct error e;
    uint64_t index;

    sim_node_boot(node);
    make_old("/db", config.vfs, HISTORY, &was);
    sim_node_crash_in(node, steps);
    bool cut = store_open(&config, &s, &e) != 0 || checkpointer_run(store_checkpointer(s), &index, &e) != 0;
    sim_node_kill(node);
    store_close(s);
    sim_node_boot(node);
    if (store_open(&config, &s, &e) != 0 || store_verify(s, &e) != 0 ||
        checkpointer_run(store_checkpointer(s), &index, &e) != 0) {
        fail_msg("cut in operation %u: %s", steps, e.text);
    }
    store_position(s, &is);
    expect_same_position(&is, &was);
    assert_int_equal(store_bad_pages(s), 0);
    sim_node_kill(node);
    store_close(s);
    sim_free(sim);
    return cut;
}

TEST_CASE(a_power_cut_at_any_point_of_a_conversion_leaves_the_old_or_the_new)
{
    unsigned steps = 1, cuts = 0;

    while (cut_at(steps)) {
        steps += 1 + steps / 12;
        cuts++;
    }

    assert_true(cuts > 30);
}
