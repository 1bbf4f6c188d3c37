/* A node leaves the program that it is in as it was: its signals, streams, directory, children and threads.
 */
#include <arpa/inet.h>
#include <dirent.h>
#include <fcntl.h>
#include <jansson.h>
#include <locale.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/wait.h>

#include "tests/lib/nowhere.h"
#include "tests/unit/node/embedded.h"

enum { BIG = 200 * 1000, MANY = 40 /* several segments of the log */ };

static void write_much(struct embedded *n)
{
    static char bytes[BIG];

    for (unsigned i = 0; i < MANY; i++) {
        char key[16];
        int length = snprintf(key, sizeof key, "%u", i);
        if (quorate_kv_put(n->node, "much", key, (size_t)length, bytes, BIG, QUORATE_ANY_VERSION, NULL,
                           &n->e) != 0) {
            fail_msg("%u: %s", i, n->e.text);
        }
    }
}

/* Signals. */

static void own_handler(int signal_number)
{
}

static bool blocks(const char *thread, int signal_number)
{
    char path[64], line[256];
    unsigned long long mask = 0;
    FILE *f;

    snprintf(path, sizeof path, "/proc/self/task/%s/status", thread);
    f = fopen(path, "r");
    assert_non_null(f);
    while (fgets(line, sizeof line, f) != NULL && mask == 0) {
        mask = strncmp(line, "SigBlk:", 7) == 0 ? strtoull(line + 7, NULL, 16) : 0;
    }
    fclose(f);
    return (mask >> (signal_number - 1) & 1) != 0;
}

LIBRARY_TEST(signals_are_the_program_s)
{
    struct sigaction now;
    struct dirent *thread;
    char own[16];
    unsigned others = 0;
    DIR *threads;

    signal(SIGPIPE, SIG_DFL);
    signal(SIGXFSZ, own_handler);
    embedded_start(n);
    sigaction(SIGPIPE, NULL, &now);
    assert_true(now.sa_handler == SIG_DFL);
    sigaction(SIGXFSZ, NULL, &now);
    assert_true(now.sa_handler == own_handler);

    snprintf(own, sizeof own, "%d", (int)getpid());
    threads = opendir("/proc/self/task");
    while ((thread = readdir(threads)) != NULL) {
        if (thread->d_name[0] != '.' && strcmp(thread->d_name, own) != 0) {
            others++;
            assert_true(blocks(thread->d_name, SIGTERM));
            assert_true(blocks(thread->d_name, SIGCHLD));
        }
    }
    closedir(threads);
    assert_in_range(others, 5, 50);
    signal(SIGXFSZ, SIG_DFL);
}

/* Descriptors and paths. */

LIBRARY_TEST(a_relative_directory_is_found_after_the_program_has_left_it)
{
    char before[4096];

    assert_non_null(getcwd(before, sizeof before));
    assert_int_equal(chdir(n->scratch.dir), 0);
    embedded_set(n, "dir", "data");
    embedded_start(n);
    assert_int_equal(chdir("/"), 0);
    write_much(n);
    embedded_stop(n);
    assert_int_equal(chdir(n->scratch.dir), 0);
    assert_int_equal(access("data/db.sqlite", F_OK), 0);
    assert_int_equal(chdir(before), 0);
}

static void drop_line(void *ctx, const char *line)
{
}

LIBRARY_TEST(closed_standard_streams_get_no_file_of_the_node)
{
    char target[3][256] = {"", "", ""}, link[32];
    struct quorate_queue *queue = NULL;
    int kept[3];

    for (int i = 0; i < 3; i++) {
        kept[i] = fcntl(i, F_DUPFD_CLOEXEC, 10);
        close(i);
    }
    embedded_set(n, "http", "127.0.0.1:0");
    quorate_options_on_log(n->options, drop_line, NULL); /* stderr is closed below */
    embedded_start(n);
    for (int i = 0; i < 3; i++) {
        close(i); /* once more: now for what is opened later */
    }
    int rv = quorate_queue_new(n->node, 0, 0, &queue, &n->e); /* its descriptor certainly stays open */
    write_much(n);
    for (int i = 0; i < 3; i++) {
        ssize_t length;
        snprintf(link, sizeof link, "/proc/self/fd/%d", i);
        length = readlink(link, target[i], sizeof target[i] - 1);
        target[i][length > 0 ? length : 0] = '\0';
    }
    quorate_queue_free(queue);
    embedded_stop(n);
    for (int i = 0; i < 3; i++) {
        dup2(kept[i], i);
        close(kept[i]);
    }
    assert_int_equal(rv, 0);
    for (int i = 0; i < 3; i++) {
        assert_true(target[i][0] == '\0' || strcmp(target[i], "/dev/null") == 0);
    }
}

/* Numbers. */

/* A locale with a decimal comma, made here. */
static bool use_comma(struct embedded *n)
{
    const char *source = scratch_text(&n->scratch, "source",
                                      "LC_NUMERIC\ndecimal_point \"<U002C>\"\nthousands_sep \"\"\n"
                                      "grouping -1\nEND LC_NUMERIC\n");
    char target[128];
    pid_t child;

    snprintf(target, sizeof target, "%s/xx_XX", n->scratch.dir);
    child = fork();
    if (child == 0) {
        int null = open("/dev/null", O_RDWR);
        dup2(null, STDOUT_FILENO);
        dup2(null, STDERR_FILENO);
        execlp("localedef", "localedef", "-c", "-i", source, "-f", "ANSI_X3.4-1968", target, (char *)NULL);
        _exit(1);
    }
    waitpid(child, NULL, 0);
    setenv("LOCPATH", n->scratch.dir, 1);
    return setlocale(LC_ALL, "xx_XX") != NULL;
}

/* What the node answers to a GET. */
static void get(struct embedded *n, const char *path, char *answer, size_t size)
{
    struct sockaddr_in a = {.sin_family = AF_INET,
                            .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
                            .sin_port = htons((uint16_t)quorate_http_port(n->node))};
    const struct timeval patience = {.tv_sec = 20};
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    char request[400];
    size_t at = 0;
    ssize_t got;

    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience), 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&a, sizeof a), 0);
    snprintf(request, sizeof request, "GET %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n",
             path);
    assert_int_equal(send(fd, request, strlen(request), MSG_NOSIGNAL), strlen(request));
    while (at < size - 1 && (got = recv(fd, answer + at, size - 1 - at, 0)) > 0) {
        at += (size_t)got;
    }
    answer[at] = '\0';
    close(fd);
}

LIBRARY_TEST(a_program_with_a_decimal_comma_gets_points)
{
    static char answer[1 << 20];

    if (!use_comma(n)) {
        skip(); /* there is no localedef */
    }
    assert_string_equal(localeconv()->decimal_point, ",");
    embedded_set(n, "dir", "data");
    assert_int_equal(chdir(n->scratch.dir), 0);
    embedded_set(n, "request-timeout", "1h");
    embedded_set(n, "http", "127.0.0.1:0");
    embedded_start(n);
    get(n, "/metrics", answer, sizeof answer);
    assert_says(answer, "le=\"0.0001\"");
    get(n, "/nodes?timeout=0.9s", answer, sizeof answer);
    assert_says(answer, "\"time\":0.");
    assert_says(answer, "\"reachable\":true");
    get(n, "/db/query?q=SELECT%201.5", answer, sizeof answer);
    assert_says(answer, "[[1.5]]");
    get(n,
        "/db/"
        "query?timeout=0.2s&q=WITH%20RECURSIVE%20c(x)%20AS%20(SELECT%201%20UNION%20ALL%20SELECT%20x%20FROM%"
        "20c)%20SELECT%20count(*)%20FROM%20c",
        answer, sizeof answer);
    assert_says(answer, "query timeout"); /* and not after the hour that a node has */
    embedded_stop(n);
    assert_int_equal(chdir("/"), 0);
    setlocale(LC_ALL, "C");
}

/* All threads share the result of localeconv(), and Jansson aborts if another thread changes it. */
LIBRARY_TEST(reals_in_json_leave_the_decimal_point_of_the_program_alone)
{
    char answer[4096];

    if (!use_comma(n)) {
        skip(); /* there is no localedef */
    }
    embedded_set(n, "http", "127.0.0.1:0");
    embedded_start(n);
    const struct lconv *shared = localeconv();
    (void)quorate_call(n->node, "none", "{\"price\":19.99}", NULL, &n->e);
    get(n, "/status?key=store", answer, sizeof answer);
    char point = *shared->decimal_point;
    embedded_stop(n);
    setlocale(LC_ALL, "C");
    assert_int_equal(point, ',');
}

static void *allocate_with_header(size_t size)
{
    max_align_t *header = malloc(sizeof *header + size);

    return header != NULL ? header + 1 : NULL;
}

static void free_with_header(void *p)
{
    free((max_align_t *)p - 1);
}

LIBRARY_TEST(a_program_may_set_the_allocator_of_jansson)
{
    char answer[4096];

    json_set_alloc_funcs(allocate_with_header, free_with_header);
    embedded_set(n, "http", "127.0.0.1:0");
    embedded_start(n);
    get(n, "/status?key=store", answer, sizeof answer);
    embedded_stop(n);
    json_set_alloc_funcs(malloc, free);
    assert_says(answer, "\"raft\"");
}

/* Children. */

static int call_in_child(struct embedded *n)
{
    int rv = quorate_query(n->node, QUORATE_NONE, "SELECT 1", NULL, 0, NULL, &n->e);

    if (rv == QUORATE_CLOSED && strstr(n->e.text, "forked") != NULL &&
        quorate_wait_end(n->node, 60000, &n->e) == QUORATE_CLOSED) {
        quorate_stop(n->node);
        return 17;
    }
    return 1;
}

STARTED_TEST(a_forked_child_is_told_that_the_node_is_not_its_own)
{
    int status;
    pid_t child;
    child = fork();
    if (child == 0) {
        _exit(call_in_child(n));
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFEXITED(status));
    assert_int_equal(WEXITSTATUS(status), 17);
    embedded_execute(n, "CREATE TABLE t (x)"); /* unharmed */
}

LIBRARY_TEST(a_forked_child_keeps_neither_directory_nor_port)
{
    char address[32];
    pid_t child;

    embedded_set(n, "http", "127.0.0.1:0");
    embedded_start(n);
    child = fork();
    if (child == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL); /* if the test fails */
        for (;;) {
            pause();
        }
    }
    snprintf(address, sizeof address, "127.0.0.1:%d", quorate_http_port(n->node));
    embedded_stop(n);
    embedded_set(n, "http", address);
    embedded_start(n);
    kill(child, SIGKILL);
    waitpid(child, NULL, 0);
}

static int count_listeners(void)
{
    int count = 0;

    for (int fd = 0; fd < 1024; fd++) {
        int listens = 0;
        socklen_t size = sizeof listens;

        count += getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, &listens, &size) == 0 && listens != 0;
    }
    return count;
}

LIBRARY_TEST(a_forked_child_has_no_listener_that_could_outlive_its_parent)
{
    int before = count_listeners(), status;

    embedded_set(n, "http", "127.0.0.1:0");
    embedded_start(n);
    pid_t child = fork();
    if (child == 0) {
        _exit(count_listeners() - before);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    assert_true(count_listeners() > before);
}

/* Threads. */

static sem_t writes;

static void *write_for_ever(void *arg)
{
    struct embedded *n = arg;

    for (;;) {
        sem_post(&writes);
        quorate_kv_put(n->node, "a", "k", 1, "v", 1, QUORATE_ANY_VERSION, NULL, NULL);
        pthread_testcancel();
    }
    return NULL;
}

STARTED_TEST(a_thread_may_be_cancelled_in_a_call)
{
    sem_init(&writes, 0, 0);
    for (unsigned i = 0; i < 20; i++) {
        pthread_t thread;
        pthread_create(&thread, NULL, write_for_ever, n);
        sem_wait(&writes);
        pthread_cancel(thread);
        pthread_join(thread, NULL);
    }
    embedded_execute(n, "CREATE TABLE t (x)");
}

/* Time. */

LIBRARY_TEST(a_thread_has_a_time_limit_for_its_calls)
{
    const char *slow =
        "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT count(*) FROM c";

    embedded_set(n, "request-timeout", "1h");
    embedded_start(n);
    quorate_limit_calls(100, NULL);
    assert_int_equal(quorate_query(n->node, QUORATE_NONE, slow, NULL, 0, NULL, &n->e), QUORATE_TIMEOUT);
    quorate_limit_calls(0, NULL);
    assert_int_equal(embedded_number(n, "SELECT 17"), 17);
}

static volatile int cancel;

static void on_alarm(int signal_number)
{
    cancel = 1;
}

static void expect_cancelled(struct embedded *n, int (*call)(struct embedded *n), int code)
{
    const struct itimerval soon = {.it_value.tv_usec = 50000};

    cancel = 0;
    signal(SIGALRM, on_alarm);
    assert_int_equal(setitimer(ITIMER_REAL, &soon, NULL), 0);
    quorate_limit_calls(0, &cancel);
    assert_int_equal(call(n), code);
    quorate_limit_calls(0, NULL);
}

static int wait_ready(struct embedded *n)
{
    return quorate_wait_ready(n->node, UINT64_MAX, &n->e);
}

static int read_for_ever(struct embedded *n)
{
    return quorate_query(n->node, QUORATE_NONE,
                         "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x FROM c) SELECT count(*) FROM c",
                         NULL, 0, NULL, &n->e);
}

LIBRARY_TEST(a_stop_does_not_wait_for_a_query_that_was_left)
{
    embedded_set(n, "request-timeout", "1h");
    embedded_start(n);
    expect_cancelled(n, read_for_ever, QUORATE_TIMEOUT);
    embedded_stop(n);
}

LIBRARY_TEST(keys_are_read_while_a_query_that_was_left_has_the_reader)
{
    void *bytes;
    size_t len;

    embedded_set(n, "request-timeout", "1h");
    embedded_set(n, "readers", "1");
    embedded_start(n);
    expect_ok(n, quorate_kv_put(n->node, "ns", "k", 1, "v", 1, 0, NULL, &n->e));
    expect_cancelled(n, read_for_ever, QUORATE_TIMEOUT); /* it goes on */
    quorate_limit_calls(20000, NULL);
    expect_ok(n, quorate_kv_get(n->node, QUORATE_LINEARIZABLE, "ns", "k", 1, &bytes, &len, NULL, &n->e));
    quorate_free(bytes);
}

static int start(struct embedded *n)
{
    return quorate_start(n->options, &n->node, &n->e);
}

LIBRARY_TEST(calls_can_be_ended_by_a_signal_handler)
{
    embedded_start_alone(n);
    expect_cancelled(n, wait_ready, QUORATE_TIMEOUT);
    assert_says(n->e.text, "cancelled");
}

LIBRARY_TEST(a_start_that_joins_can_be_ended_by_a_signal_handler)
{
    quorate_options_free(n->options);
    n->options = quorate_options_new();
    embedded_set(n, "dir", n->scratch.dir);
    embedded_set(n, "join", nowhere());
    embedded_set(n, "listen", "127.0.0.1:24901");
    embedded_set(n, "http", "");
    embedded_set(n, "secret", "correct horse battery staple");
    expect_cancelled(n, start, QUORATE_TIMEOUT);
    assert_null(n->node);
    quorate_limit_calls(50, NULL);
    assert_int_equal(start(n), QUORATE_TIMEOUT);
}

/* The log. */

struct heard {
    atomic_uint lines;
    pthread_mutex_t reader; /* locked: the log is not read */
};

static void on_line(void *ctx, const char *line)
{
    struct heard *h = ctx;

    assert_null(strchr(line, '\n'));
    atomic_fetch_add(&h->lines, 1);
    pthread_mutex_lock(&h->reader);
    pthread_mutex_unlock(&h->reader);
}

LIBRARY_TEST(log_lines_go_where_the_program_wants_them)
{
    struct heard h = {.reader = PTHREAD_MUTEX_INITIALIZER};

    quorate_options_on_log(n->options, on_line, &h);
    embedded_start(n);
    embedded_stop(n);
    assert_in_range(atomic_load(&h.lines), 3, 1000);
}

LIBRARY_TEST(a_log_that_nobody_reads_stops_nothing)
{
    static struct heard h = {.reader = PTHREAD_MUTEX_INITIALIZER}; /* the thread that is left needs it */

    pthread_mutex_lock(&h.reader);
    quorate_options_on_log(n->options, on_line, &h);
    embedded_start(n);
    write_much(n);
    embedded_stop(n);
    assert_int_equal(atomic_load(&h.lines), 1);
    pthread_mutex_unlock(&h.reader);
}

LIBRARY_TEST(a_full_pipe_at_stderr_stops_nothing)
{
    int before = fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 10), ends[2];
    char page[4096] = {0};

    assert_int_equal(pipe2(ends, O_CLOEXEC | O_NONBLOCK), 0);
    while (write(ends[1], page, sizeof page) > 0) {
    }
    fcntl(ends[1], F_SETFL, 0);
    dup2(ends[1], STDERR_FILENO);
    embedded_start(n);
    write_much(n);
    embedded_stop(n);
    dup2(before, STDERR_FILENO);
    close(before);
    close(ends[0]);
    close(ends[1]);
}
