/* A node depends on nothing that a thread inherits from the program, or that the calling thread has set. */
#include <dirent.h>
#include <fenv.h>
#include <ftw.h>
#include <locale.h>
#include <pthread.h>
#include <sched.h>
#include <sys/resource.h>
#include <sys/stat.h>
#ifdef __SSE__
#include <xmmintrin.h>
#endif

#include "base/buf.h"
#include "storage/stores/procedures.h"
#include "tests/unit/node/embedded.h"

enum { SMALL_STACK = 256 * 1024, FLUSH_TO_ZERO = 0x8040 };

/* ---- floating point ---- */

static void use_other_arithmetic(void)
{
    assert_int_equal(fesetround(FE_UPWARD), 0);
#ifdef __SSE__
    _mm_setcsr(_mm_getcsr() | FLUSH_TO_ZERO); /* as a library that was linked with -ffast-math does */
#endif
}

/* Its bits, which no mode changes. */
static void expect_real(const struct embedded *n, size_t column, double expected)
{
    struct quorate_value v = quorate_result_value(n->result, 0, column);

    assert_int_equal(v.type, QUORATE_REAL);
    assert_memory_equal(&v.real, &expected, sizeof expected);
}

LIBRARY_TEST(writes_and_reads_compute_in_the_default_floating_point_mode)
{
    use_other_arithmetic();
    embedded_start(n);

    embedded_execute(n, "CREATE TABLE f AS SELECT 1.0 / 3 AS third, 1e-300 / 1024 / 1024 / 1024 AS tiny");
    embedded_query(n, QUORATE_NONE,
                   "SELECT third, tiny, 1.0 / 3, 1e-300 / 1024 / 1024 / 1024 = tiny AND tiny > 0 FROM f");

    assert_int_equal(fegetround(), FE_UPWARD);
    fesetenv(FE_DFL_ENV);
    expect_real(n, 0, 1.0 / 3);
    assert_true(quorate_result_value(n->result, 0, 1).real > 0);
    expect_real(n, 2, 1.0 / 3);
    assert_int_equal(quorate_result_value(n->result, 0, 3).integer, 1);
}

STARTED_TEST(numbers_in_the_parameters_of_a_call_are_rounded_to_the_nearest)
{
    embedded_execute(n, PROCEDURES_TABLE_SQL "; INSERT INTO " PROCEDURES_TABLE
                                             " (name, body) VALUES ('echo', 'SELECT :x')");
    embedded_forget(n);
    use_other_arithmetic();

    expect_ok(n, quorate_call(n->node, "echo", "{\"x\": 0.3}", &n->result, &n->e));

    assert_int_equal(fegetround(), FE_UPWARD);
    fesetenv(FE_DFL_ENV);
    expect_real(n, 0, 0.3);
}

/* ---- letters ---- */

LIBRARY_TEST(capital_letters_are_understood_in_a_turkish_locale)
{
    char command[256];

    snprintf(command, sizeof command, "localedef -i tr_TR -f ISO-8859-9 %s/tr_TR 2>/dev/null",
             n->scratch.dir);
    setenv("LOCPATH", n->scratch.dir, 1);
    if (system(command) != 0 || setlocale(LC_CTYPE, "tr_TR") == NULL) {
        skip(); /* it needs the package locales */
    }

    embedded_start(n);
    embedded_execute(n, "BEGIN; WITH c AS (SELECT 7) SELECT * FROM c; COMMIT");

    setlocale(LC_CTYPE, "C");
    assert_int_equal(quorate_result_rows(n->result), 1);
}

/* ---- stacks ---- */

/* BEFORE, TIMES times PART, and BEHIND: free() it. */
static char *repeated(const char *before, const char *part, unsigned times, const char *behind)
{
    struct buf b = {.max = SIZE_MAX};
    size_t len;

    buf_printf(&b, "%s", before);
    for (unsigned i = 0; i < times; i++) {
        buf_printf(&b, "%s", part);
    }
    buf_printf(&b, "%s%c", behind, 0);
    return (char *)buf_detach(&b, &len);
}

/* Runs MAIN on a thread of the program; it returns NULL, or what went wrong. */
static void run_on_thread(const pthread_attr_t *attributes, void *(*main)(void *n), struct embedded *n)
{
    pthread_t thread;
    void *failure;

    assert_int_equal(pthread_create(&thread, attributes, main, n), 0);
    pthread_join(thread, &failure);
    if (failure != NULL) {
        fail_msg("%s", (const char *)failure);
    }
}

static void *run_deep_statements(void *arg)
{
    struct embedded *n = arg;
    char *sum = repeated("SELECT 1", " + coalesce(NULL, 1)", 950, ""), *arrays = repeated("", "[", 5000, "");
    int rv = quorate_execute(n->node, sum, NULL, 0, NULL, &n->e);

    rv = rv == 0 ? quorate_query(n->node, QUORATE_NONE, sum, NULL, 0, NULL, &n->e) : rv;
    bool good = rv == 0 && quorate_call(n->node, "queue.put", arrays, NULL, &n->e) == QUORATE_INVALID;
    free(sum);
    free(arrays);
    return good ? NULL : n->e.text;
}

LIBRARY_TEST(a_deep_statement_runs_in_a_program_with_small_stacks)
{
    pthread_attr_t usual, small;

    pthread_getattr_default_np(&usual);
    pthread_attr_init(&small);
    pthread_attr_setstacksize(&small, SMALL_STACK);
    pthread_setattr_default_np(&small); /* as ulimit -s does */
    embedded_start(n);
    pthread_setattr_default_np(&usual);

    for (size_t bytes = SMALL_STACK / 2; bytes <= SMALL_STACK * 3 / 2; bytes += SMALL_STACK / 2) {
        pthread_attr_setstacksize(&small, bytes);
        run_on_thread(&small, run_deep_statements, n);
    }
    pthread_attr_destroy(&small);
    pthread_attr_destroy(&usual);
}

/* ---- scheduling ---- */

static void *start_in_the_background(void *arg)
{
    struct embedded *n = arg;
    cpu_set_t one;

    CPU_ZERO(&one);
    CPU_SET((size_t)sched_getcpu(), &one);
    sched_setaffinity(0, sizeof one, &one);
    sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){.sched_priority = 0});
    return quorate_start(n->options, &n->node, &n->e) == 0 ? NULL : n->e.text;
}

LIBRARY_TEST(threads_are_scheduled_as_the_process_is)
{
    cpu_set_t all, its;
    struct dirent *entry;

    run_on_thread(NULL, start_in_the_background, n);
    expect_ok(n, quorate_wait_ready(n->node, 60000, &n->e));

    assert_int_equal(sched_getaffinity(0, sizeof all, &all), 0);
    DIR *threads = opendir("/proc/self/task");
    while ((entry = readdir(threads)) != NULL) {
        pid_t thread = (pid_t)strtol(entry->d_name, NULL, 10);
        char path[300], name[32] = "";

        snprintf(path, sizeof path, "/proc/self/task/%s/comm", entry->d_name);
        FILE *f = fopen(path, "r");
        if (f != NULL && fgets(name, sizeof name, f) != NULL && strncmp(name, "quorate-", 8) == 0) {
            assert_int_equal(sched_getscheduler(thread), sched_getscheduler(0));
            assert_int_equal(sched_getaffinity(thread, sizeof its, &its), 0);
            assert_true(CPU_EQUAL(&its, &all));
        }
        if (f != NULL) {
            fclose(f);
        }
    }
    closedir(threads);
}

/* ---- files ---- */

static int check_mode(const char *path, const struct stat *st, int kind, struct FTW *place)
{
    if (kind != FTW_NS && (st->st_mode & 0777) != (S_ISDIR(st->st_mode) ? 0700 : 0600)) {
        print_error("%s has the mode %o\n", path, st->st_mode & 0777);
        return 1;
    }
    return 0;
}

LIBRARY_TEST(files_have_the_same_mode_with_any_umask)
{
    static const mode_t masks[] = {0, 0777};

    for (size_t i = 0; i < sizeof masks / sizeof masks[0]; i++) {
        mode_t before = umask(masks[i]);

        snprintf(n->scratch.path, sizeof n->scratch.path, "%s/%zu", n->scratch.dir, i);
        embedded_set(n, "dir", n->scratch.path);
        embedded_start(n);
        embedded_execute(n, "CREATE TABLE t (x)");
        umask(before);

        assert_int_equal(nftw(n->scratch.path, check_mode, 8, FTW_PHYS), 0);
        embedded_stop(n);
    }
}
