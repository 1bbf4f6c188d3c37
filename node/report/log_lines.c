#include "node/report/log_lines.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/list.h"
#include "base/race_detector.h"
#include "base/shorten.h"
#include "base/time_text.h"
#include "env/env_thread.h"
#include "node/host/call_limits.h"
#include "node/host/public_error.h"
#include "node/report/events.h"
#include "node/report/log_events.h"

enum {
    LOG_MAGIC = 0x106f0001,
    LOOK_MS = 50,
    LATE_MS = 100,
    STAMP_MAX = 80,
    KINDS_MAX = 64,    /* Repeats are suppressed for at most this many distinct log lines at a time. */
    LINE_BYTES = 1280, /* most bytes of a line, including the fields that this module adds */
    /* The check for repeated lines ignores numbers with at least this many digits, such as ports and log
     * indexes. */
    DIGITS_MIN = 5,
};

struct line {
    struct list link;
    uint64_t node;
    uint64_t wall_ms;
    char text[];
};

struct kind {
    uint64_t hash; /* hash by which repeats of a log line are recognized; 0 marks an unused slot */
    uint64_t told_ms;
    unsigned held; /* number of repeats that were suppressed since the line was last written */
    char line[LINE_BYTES];
};

struct log_lines {
    OBJECT_MAGIC;
    struct log_lines_config config;
    pthread_t thread;

    pthread_mutex_t lock; /* This lock guards the fields below. */
    pthread_cond_t changed;
    struct kind kind[KINDS_MAX];
    struct list lines;
    size_t bytes; /* total size of the queued lines */
    uint64_t dropped;
    bool closing, ending, done;
    struct quorate_error why;
    /* The next two fields are atomic because they are read without the lock. Writers hold the lock. */
    atomic_ullong deadline_ms; /* the time at which to give up on blocked log output; 0: never */
    atomic_bool left;          /* true if log_lines_close() has given up waiting for the log thread to end */
};

/* ---- functions that run on the log thread ---- */

static bool is_late(struct log_lines *l)
{
    uint64_t deadline_ms = atomic_load(&l->deadline_ms);
    return deadline_ms != 0 && clock_ms() >= deadline_ms;
}

/* Waits until a line can be written to stderr without blocking; a writable pipe has room for PIPE_BUF bytes.
 * Returns false if stderr does not become writable. */
static bool has_room(struct log_lines *l)
{
    struct pollfd stream = {.fd = STDERR_FILENO, .events = POLLOUT};
    bool late;
    int rc;

    do {
        late = is_late(l);
        rc = poll(&stream, 1, late ? 0 : LOOK_MS);
    } while ((rc == 0 || (rc < 0 && errno == EINTR)) && !late);
    return rc > 0 && (stream.revents & POLLOUT) != 0;
}

static void write_stderr(struct log_lines *l, const struct line *line)
{
    size_t n = strlen(line->text) + STAMP_MAX, at;
    char *text = malloc(n), node[24] = "-";

    if (text == NULL || !has_room(l)) {
        free(text);
        return;
    }
    if (line->node != 0) {
        snprintf(node, sizeof node, "%" PRIu64, line->node);
    }
    at = (size_t)snprintf(text, n, "%s node=%s %s\n", time_text(line->wall_ms).text, node, line->text);
    if (write(STDERR_FILENO, text, at) < 0) {
        /* A failed write to stderr is ignored, because there is no other place to report it. */
    }
    free(text);
}

static void log_lines_tell(struct log_lines *l, const struct line *line)
{
    if (atomic_load(&l->left)) {
        return;
    }
    if (l->config.line != NULL) {
        l->config.line(l->config.line_ctx, line->text);
    } else {
        write_stderr(l, line);
    }
}

/* Copies TEXT, and replaces line breaks, such as those of an SQL error, with spaces. */
static struct line *line_new(uint64_t node, uint64_t wall_ms, const char *text)
{
    size_t n = strlen(text) + 1;
    struct line *line = malloc(sizeof *line + n);

    if (line != NULL) {
        line->node = node;
        line->wall_ms = wall_ms;
        for (size_t i = 0; i < n; i++) {
            line->text[i] = text[i] == '\n' || text[i] == '\r' ? ' ' : text[i];
        }
    }
    return line;
}

static void tell_dropped(struct log_lines *l, uint64_t node, uint64_t dropped)
{
    char text[64];
    struct line *line;

    snprintf(text, sizeof text, "log_lines_dropped count=%" PRIu64, dropped);
    line = line_new(node, clock_wall_ms(), text);
    if (line != NULL) {
        log_lines_tell(l, line);
    }
    free(line);
}

/* Writes and frees the log lines in the list LINES. The caller must not hold l->lock. */
static void tell_all(struct log_lines *l, struct list *lines, uint64_t dropped)
{
    uint64_t node = 0;
    struct list *item;

    while ((item = list_pop(lines)) != NULL) {
        struct line *line = CONTAINER_OF(item, struct line, link);
        node = line->node;
        log_lines_tell(l, line);
        free(line);
    }
    if (dropped > 0) {
        tell_dropped(l, node, dropped);
    }
}

static void destroy(struct log_lines *l)
{
    pthread_cond_destroy(&l->changed);
    pthread_mutex_destroy(&l->lock);
    l->magic = 0;
    free(l);
}

static void *log_lines_run(void *arg)
{
    struct log_lines *l = CAST(struct log_lines, arg, LOG_MAGIC);
    bool left;

    pthread_mutex_lock(&l->lock);
    for (;;) {
        struct list mine;
        uint64_t dropped;
        bool ends;

        while (list_empty(&l->lines) && l->dropped == 0 && !l->ending && !l->closing) {
            pthread_cond_wait(&l->changed, &l->lock);
        }
        dropped = l->dropped;
        ends = l->ending;
        if (list_empty(&l->lines) && dropped == 0 && !ends) {
            break; /* End the log thread: the log is closing, and all lines are written. */
        }
        list_take(&mine, &l->lines);
        l->bytes = 0;
        l->dropped = 0;
        l->ending = false;
        pthread_mutex_unlock(&l->lock);
        race_detector_resume();
        tell_all(l, &mine, dropped);
        if (ends && l->config.ended != NULL && !atomic_load(&l->left)) {
            /* Reading the fatal error l->why needs no lock: it is set only once, before the flag
             * l->ending. */
            l->config.ended(l->config.ended_ctx, &l->why);
        }
        race_detector_pause();
        pthread_mutex_lock(&l->lock);
    }
    l->done = true;
    left = l->left;
    pthread_cond_broadcast(&l->changed);
    pthread_mutex_unlock(&l->lock);
    if (left) {
        destroy(l);
    }
    return NULL;
}

/* ---- functions that any thread may call ---- */

static const struct log_event *find_event(const char *line)
{
    static const struct log_event other = {"", "info", LOG_ALWAYS, NULL, NULL};
    const struct log_event *event = log_event_find(line);

    return event != NULL ? event : &other;
}

/* Returns a nonzero FNV-1a hash of the log line LINE. Lines that the rate limit treats as repeats of each
 * other have the same hash. */
static uint64_t hash_of(const char *line, enum log_repeats repeats)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);
    size_t n = repeats == LOG_BY_EVENT ? strcspn(line, " ") : strlen(line);

    for (size_t i = 0; i < n;) {
        size_t digits = strspn(line + i, "0123456789");
        size_t take = digits > 0 ? digits : 1;

        for (size_t j = 0; j < take && digits < DIGITS_MIN; j++) {
            hash = (hash ^ (unsigned char)line[i + j]) * UINT64_C(0x100000001b3);
        }
        i += take;
    }
    return hash != 0 ? hash : 1;
}

/* Queues LINE for the log thread, and offers it to the list of recent events (events.h). The caller holds the
 * lock. */
static void write_line(struct log_lines *l, uint64_t node, const char *line, unsigned repeated)
{
    char text[LINE_BYTES + 64];
    uint64_t wall_ms = clock_wall_ms();
    struct line *queued;
    size_t bytes;

    shorten_printf(text, LINE_BYTES + 1, "%s", line);
    int n = (int)strlen(text);
    if (repeated > 1) {
        n += snprintf(text + n, sizeof text - (size_t)n, " repeated=%u", repeated);
    }
    n += snprintf(text + n, sizeof text - (size_t)n, " level=%s", find_event(line)->level);
    events_add(l->config.events, node, wall_ms, text);
    queued = line_new(node, wall_ms, text);
    bytes = (size_t)n + sizeof *queued;
    if (queued == NULL || l->bytes + bytes > LOG_QUEUE_BYTES) {
        l->dropped++;
        free(queued);
    } else {
        l->bytes += bytes;
        list_push(&l->lines, &queued->link);
    }
    pthread_cond_broadcast(&l->changed);
}

/* Returns the slot for lines with HASH. If there is none, takes a slot that is free or has been idle for a
 * minute. Returns NULL if all slots are in use. */
static struct kind *find_kind(struct log_lines *l, uint64_t hash, uint64_t now_ms)
{
    struct kind *unused = NULL;

    for (unsigned i = 0; i < KINDS_MAX; i++) {
        struct kind *k = &l->kind[i];

        if (k->hash == hash) {
            return k;
        }
        if (k->hash == 0 || (k->held == 0 && now_ms >= k->told_ms + LOG_LINES_EVERY_MS)) {
            unused = k;
        }
    }
    if (unused != NULL) {
        *unused = (struct kind){.hash = hash};
    }
    return unused;
}

int log_lines_new(const struct log_lines_config *config, struct log_lines **ret_lines, struct error *e)
{
    struct log_lines *l = calloc(1, sizeof *l);
    int rc;

    if (l == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for the log");
    }
    l->magic = LOG_MAGIC;
    l->config = *config;
    list_init(&l->lines);
    pthread_mutex_init(&l->lock, NULL);
    thread_cond_init(&l->changed);
    rc = thread_start(&l->thread, "quorate-log", log_lines_run, l);
    if (rc != 0) {
        destroy(l);
        return error_errno(e, rc, "cannot start the thread of the log");
    }
    *ret_lines = l;
    return 0;
}

void log_lines_put(struct log_lines *l, uint64_t node, const char *line, uint64_t now_ms)
{
    const struct log_event *event = find_event(line);
    struct kind *k = NULL;

    pthread_mutex_lock(&l->lock);
    if (log_event_is_held(event)) {
        k = find_kind(l, hash_of(line, event->repeats), now_ms);
    }
    if (k == NULL || k->told_ms == 0 || (k->held == 0 && now_ms >= k->told_ms + LOG_LINES_EVERY_MS)) {
        write_line(l, node, line, 1);
        if (k != NULL) {
            k->told_ms = now_ms;
        }
    } else {
        shorten_printf(k->line, sizeof k->line, "%s", line);
        k->held++;
    }
    pthread_mutex_unlock(&l->lock);
}

void log_lines_tick(struct log_lines *l, uint64_t node, uint64_t now_ms, bool all)
{
    pthread_mutex_lock(&l->lock);
    for (struct kind *k = l->kind; k < l->kind + KINDS_MAX; k++) {
        if (k->held > 0 && (all || now_ms >= k->told_ms + LOG_LINES_EVERY_MS)) {
            write_line(l, node, k->line, k->held);
            k->held = 0;
            k->told_ms = now_ms;
        }
    }
    pthread_mutex_unlock(&l->lock);
}

/* Gives the log thread at most LOG_PATIENCE_MS more to write its queued lines. The caller holds the lock. */
static void hurry(struct log_lines *l)
{
    if (l->deadline_ms == 0) {
        l->deadline_ms = clock_ms() + LOG_PATIENCE_MS;
    }
}

void log_lines_end(struct log_lines *l, const struct error *why)
{
    pthread_mutex_lock(&l->lock);
    public_error_put(&l->why, why);
    l->ending = true;
    hurry(l);
    pthread_cond_broadcast(&l->changed);
    pthread_mutex_unlock(&l->lock);
}

void log_lines_close(struct log_lines *l)
{
    struct timespec until;
    bool done;

    if (l == NULL) {
        return;
    }
    pthread_mutex_lock(&l->lock);
    l->closing = true;
    hurry(l);
    pthread_cond_broadcast(&l->changed);
    until = (struct timespec){.tv_sec = (time_t)((l->deadline_ms + LATE_MS) / 1000),
                              .tv_nsec = (long)((l->deadline_ms + LATE_MS) % 1000 * 1000000)};
    while (!l->done && !pthread_equal(pthread_self(), l->thread) &&
           pthread_cond_timedwait(&l->changed, &l->lock, &until) != ETIMEDOUT) {
    }
    done = l->done;
    l->left = !done;
    if (!done) {
        /* Once the lock is released, the detached log thread may free the log L at any time. */
        pthread_detach(l->thread);
    }
    pthread_mutex_unlock(&l->lock);
    if (done) {
        pthread_join(l->thread, NULL);
        destroy(l);
    }
}
