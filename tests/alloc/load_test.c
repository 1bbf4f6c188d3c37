/* Memory runs out at the allocations of the last entry of a load, in turn. ALLOC_STEP is as in alloc_test.c.
 */
#include "storage/transfer/load_source.h"
#include "tests/alloc/failing.h"
#include "tests/lib/apply_entry.h"
#include "tests/unit/storage/kit.h"
#include "tests/unit/storage/plain.h"

enum { STEP = 97 };

/* Appends the stream of a small database to STREAM. */
static void put_stream(struct kit *k, struct buf *stream)
{
    const char *path = kit_beside(k, "source");
    atomic_bool is_cancelled = false;
    struct load_source *source;
    struct error e;

    plain_run_file(path, "CREATE TABLE t (a); INSERT INTO t VALUES ('new')");
    must(load_source_open(path, NULL, &is_cancelled, &source, &e), &e);
    for (bool end = false; !end;) {
        must(load_source_read(source, LOAD_PIECE_MAX, stream, &end, &e), &e);
    }
    load_source_close(source);
}

/* Loads STREAM, and allocation NTH of the last entry fails. False if that entry has fewer allocations. */
static bool load_short_of_memory(struct kit *k, const struct buf *stream, uint64_t nth)
{
    struct buf entry = {.max = SIZE_MAX}, results = {.max = SIZE_MAX};
    struct error e;

    expect_answer(k, step_command(LOAD_BEGIN, nth, 0, NULL, 0), "load changed");
    expect_answer(k, step_command(LOAD_PIECE, nth, 1, stream->data, stream->len), "load changed");
    uint64_t index = kit_position(k).index + 1;
    kit_add(k, step_command(LOAD_FINISH, nth, 1, NULL, 0));
    kit_build(k, index, &entry);

    failing_arm(nth, 1);
    int rv = apply_entry(k->s, index, k->term, entry.data, entry.len, &results, &e);
    failing_disarm();

    buf_close(&entry);
    buf_close(&results);
    if (rv != 0) { /* a node stops, and applies the entry after its restart */
        kit_reopen(k);
        kit_apply(k);
    } else {
        kit_begin(k);
    }
    expect_read(k, "SELECT a FROM t", "rows a | 'new'");
    return failing_fired();
}

static void finish(void **state)
{
    static struct kit kit;
    const char *option = getenv("ALLOC_STEP");
    uint64_t step = option != NULL ? strtoull(option, NULL, 10) : STEP, nth = 1;
    struct buf stream = {.max = SIZE_MAX};

    kit_open_file(&kit);
    put_stream(&kit, &stream);
    RUN(&kit, "CREATE TABLE t (a)", "CALL changes.enable('t')");
    do {
        RUN(&kit, "DELETE FROM t");
        nth += step;
    } while (load_short_of_memory(&kit, &stream, nth - step));

    assert_true(nth - step > 1);
    buf_close(&stream);
    kit_end(&kit);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        {"a load that runs out of memory at its end is applied after a restart", finish, NULL, NULL, NULL},
    };
    failing_install();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
