#include "node/report/events.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/crc32c.h"
#include "base/json.h"
#include "base/shorten.h"
#include "base/whole_file.h"
#include "node/report/log_events.h"

enum { FILE_MAX = EVENTS_MAX * (EVENTS_LINE_MAX + 64), DIGITS_MAX = 15, KEY_MAX = 32, SAME_MAX = 32 };

static const char digits[] = "0123456789";

struct event {
    /* The event's id is its Unix time in microseconds, raised if needed to exceed the previous event's id. */
    uint64_t id;
    uint64_t node;
    unsigned times; /* TIMES counts how often the event has occurred. */
    char line[EVENTS_LINE_MAX];
};

struct events {
    /* This lock guards the events in memory: the array, its count, the last id and the flag CHANGED. */
    pthread_mutex_t lock;
    struct event *event; /* the node's recent events, in an array with room for EVENTS_MAX */
    unsigned count;
    uint64_t last_id;
    bool changed;    /* true if events were added since the history was last saved to DIR/events */
    struct env *env; /* the I/O interface for the file DIR/events; NULL until that file is opened */
    char dir[WHOLE_FILE_PATH_MAX];
    struct env_work work;
    struct buf saving; /* the serialized events that a worker thread is writing to DIR/events */
    bool busy;
    uint64_t saved_ms;
};

int events_new(struct events **ret_events, struct error *e)
{
    struct events *v = calloc(1, sizeof *v);

    if (v != NULL) {
        v->event = calloc(EVENTS_MAX, sizeof *v->event);
    }
    if (v == NULL || v->event == NULL) {
        free(v);
        return error_set(e, Q_NOMEM, "out of memory for the history of events");
    }
    pthread_mutex_init(&v->lock, NULL);
    buf_init(&v->saving, FILE_MAX);
    *ret_events = v;
    return 0;
}

void events_free(struct events *v)
{
    if (v != NULL) {
        pthread_mutex_destroy(&v->lock);
        buf_close(&v->saving);
        free(v->event);
        free(v);
    }
}

static void events_drop(struct events *v, unsigned at)
{
    v->count--;
    memmove(&v->event[at], &v->event[at + 1], (v->count - at) * sizeof *v->event);
}

static void add(struct events *v, uint64_t id, uint64_t node, unsigned times, const char *line)
{
    struct event *to;

    if (v->count == EVENTS_MAX) {
        events_drop(v, 0);
    }
    to = &v->event[v->count++];
    to->id = v->last_id = id > v->last_id ? id : v->last_id + 1;
    to->node = node;
    to->times = times;
    shorten_printf(to->line, sizeof to->line, "%s", line);
}

/* True if the lines A and B differ only in their numbers. */
static bool is_same(const char *a, const char *b)
{
    size_t n, m;

    do {
        n = strcspn(a, digits);
        m = strcspn(b, digits);
        if (n != m || memcmp(a, b, n) != 0) {
            return false;
        }
        a += n + strspn(a + n, digits);
        b += m + strspn(b + m, digits);
    } while (*a != '\0' && *b != '\0');
    return *a == *b;
}

/* Removes a recent event that differs from LINE only in numbers. Returns its number of occurrences, or 0. */
static unsigned take_same(struct events *v, const char *line)
{
    for (unsigned at = v->count; at-- > 0 && v->count - at <= SAME_MAX;) {
        if (is_same(v->event[at].line, line)) {
            unsigned times = v->event[at].times;
            events_drop(v, at);
            return times;
        }
    }
    return 0;
}

void events_add(struct events *v, uint64_t node, uint64_t wall_ms, const char *line)
{
    const struct log_event *kind = log_event_find(line);
    unsigned before = 0;

    if (kind == NULL || (kind->repeats != LOG_HISTORY && strcmp(kind->level, "info") == 0)) {
        return;
    }
    pthread_mutex_lock(&v->lock);
    if (log_event_is_held(kind)) {
        before = take_same(v, line);
    }
    add(v, wall_ms * 1000, node, before + 1, line);
    v->changed = true;
    pthread_mutex_unlock(&v->lock);
}

/* ---- loading and saving the file DIR/events ---- */

static void put_file(struct events *v, struct buf *out)
{
    char text[EVENTS_LINE_MAX + 64];

    for (unsigned i = 0; i < v->count; i++) {
        const struct event *event = &v->event[i];
        int n = snprintf(text, sizeof text, "%" PRIu64 " %" PRIu64 " %u %s", event->id, event->node,
                         event->times, event->line);

        for (char *p = text; *p != '\0'; p++) {
            *p = *p == '\n' ? ' ' : *p;
        }
        buf_printf(out, "%08" PRIx32 " %s\n", crc32c(0, text, (size_t)n), text);
    }
}

static void take_line(struct events *v, char *line)
{
    char *at = line;
    uint32_t sum = (uint32_t)strtoul(at, &at, 16);
    uint64_t id, node;
    unsigned times;

    if (at != line + 8 || *at++ != ' ' || crc32c(0, at, strlen(at)) != sum) {
        return;
    }
    id = strtoull(at, &at, 10);
    node = strtoull(at, &at, 10);
    times = (unsigned)strtoul(at, &at, 10);
    add(v, id, node, times, at + (*at == ' '));
}

static void read_file(struct events *v)
{
    char path[WHOLE_FILE_PATH_MAX], *rest = NULL;
    struct buf text;

    buf_init(&text, FILE_MAX + 1);
    bool whole =
        whole_file_path(v->dir, "events", path, NULL) == 0 && whole_file_read(v->env, path, &text, NULL) == 0;
    buf_put_u8(&text, 0);
    for (char *line = whole && text.failed == Q_OK ? strtok_r((char *)text.data, "\n", &rest) : NULL;
         line != NULL; line = strtok_r(NULL, "\n", &rest)) {
        take_line(v, line);
    }
    buf_close(&text);
}

static bool is_event(const struct event *event, const char *name)
{
    size_t n = strlen(name);
    return strncmp(event->line, name, n) == 0 && (event->line[n] == ' ' || event->line[n] == '\0');
}

/* Returns the time of the last event if the last run did not stop cleanly, otherwise 0. Each run logs
 * `started`, and `stopping` if it is stopped. A full history with neither event also counts as an unclean
 * stop, because newer events have pushed out the `started`. */
static uint64_t ended_without_stop(const struct events *v)
{
    unsigned at = v->count;

    while (at > 0 && !is_event(&v->event[at - 1], "stopping")) {
        if (is_event(&v->event[--at], "started")) {
            return v->event[v->count - 1].id / 1000;
        }
    }
    return at == 0 && v->count == EVENTS_MAX ? v->event[v->count - 1].id / 1000 : 0;
}

void events_open(struct events *v, struct env *env, const char *dir, uint64_t *ret_ended_ms)
{
    struct event *file = calloc(EVENTS_MAX, sizeof *file), *here;
    unsigned count;

    *ret_ended_ms = 0;
    pthread_mutex_lock(&v->lock);
    v->env = env;
    snprintf(v->dir, sizeof v->dir, "%s", dir);
    if (file != NULL) {
        here = v->event;
        count = v->count;
        v->event = file;
        v->count = 0;
        v->last_id = 0;
        read_file(v);
        *ret_ended_ms = ended_without_stop(v);
        for (unsigned i = 0; i < count; i++) {
            add(v, here[i].id, here[i].node, here[i].times, here[i].line);
        }
        free(here);
    }
    pthread_mutex_unlock(&v->lock);
}

bool events_show_crash(struct env *env, const char *dir)
{
    struct events *v = NULL;
    uint64_t ended_ms = 0;
    struct error ignored;

    if (events_new(&v, &ignored) == 0 && v != NULL) {
        events_open(v, env, dir, &ended_ms);
        events_free(v);
    }
    return ended_ms != 0;
}

/* Writes the file DIR/events. Ignores errors, because other modules log a full or failing disk. */
static void write_file(struct events *v)
{
    (void)whole_file_write(v->env, v->dir, "events", v->saving.data, v->saving.len, NULL);
}

static void on_thread(struct env_work *work)
{
    write_file(CONTAINER_OF(work, struct events, work));
}

static void on_saved(struct env_work *work)
{
    CONTAINER_OF(work, struct events, work)->busy = false;
}

/* Serializes the event history into the buffer v->saving, for writing to disk. Returns false if no event was
 * added since the last save, or if out of memory. */
static bool take_changes(struct events *v)
{
    bool changed;

    pthread_mutex_lock(&v->lock);
    changed = v->changed;
    v->changed = false;
    if (changed) {
        buf_clear(&v->saving);
        put_file(v, &v->saving);
    }
    pthread_mutex_unlock(&v->lock);
    return changed && v->saving.failed == Q_OK;
}

void events_tick(struct events *v)
{
    uint64_t now = v->env != NULL ? env_now_ms(v->env) : 0;

    if (v->env == NULL || v->busy || (v->saved_ms != 0 && now < v->saved_ms + EVENTS_SAVE_MS) ||
        !take_changes(v)) {
        return;
    }
    v->busy = true;
    v->saved_ms = now;
    v->work = (struct env_work){.run = on_thread, .done = on_saved, .thread = ENV_WORKER};
    env_run(v->env, &v->work);
}

void events_rewrite(struct events *v)
{
    pthread_mutex_lock(&v->lock);
    v->changed = true;
    pthread_mutex_unlock(&v->lock);
    events_save(v);
}

void events_save(struct events *v)
{
    if (v->env != NULL && !v->busy && take_changes(v)) {
        write_file(v);
    }
}

/* ---- formatting events as JSON ---- */

/* Adds an event's Markdown description to the JSON J as plain text: drops the backquotes, and writes a link
 * as its text and its page, such as "(docs/run/security.md)". */
static void put_plain(struct json *j, const char *key, const char *markdown)
{
    char text[EVENTS_LINE_MAX];
    size_t n = 0;

    for (const char *p = markdown != NULL ? markdown : ""; *p != '\0' && n < sizeof text - 1; p++) {
        if (strncmp(p, "](", 2) == 0) {
            /* Markdown links in the descriptions of events are relative to docs/reference/. */
            bool up = strncmp(p + 2, "../", 3) == 0;
            const char *page = p + (up ? 5 : 2);

            p += strcspn(p, ")");
            n += (size_t)snprintf(text + n, sizeof text - n, " (docs/%s%.*s)", up ? "" : "reference/",
                                  (int)(p - page), page);
            n = n < sizeof text ? n : sizeof text - 1;
        } else if (*p != '`' && *p != '[') {
            text[n++] = *p;
        }
    }
    text[n] = '\0';
    js_put_string(j, key, text);
}

struct pair {
    char key[KEY_MAX];
    const char *value;
    size_t n;
};

static bool begins_pair(const char *p)
{
    size_t n = strspn(p, "abcdefghijklmnopqrstuvwxyz_");
    return n > 0 && p[n] == '=';
}

/* Returns the length of the quoted value at P. A value may contain quotes, so it ends only at a quote before
 * the end of the line or before another key=value pair. */
static size_t quoted_length(const char *p)
{
    size_t n = 0;

    while (p[n] != '\0' &&
           (p[n] != '"' || (p[n + 1] != '\0' && (p[n + 1] != ' ' || !begins_pair(p + n + 2))))) {
        n++;
    }
    return n;
}

static bool next_pair(const char **at, struct pair *ret_pair)
{
    const char *p = *at;

    while (*p != '\0' && !begins_pair(p)) {
        p += strcspn(p, " ");
        p += strspn(p, " ");
    }
    if (*p == '\0') {
        return false;
    }
    snprintf(ret_pair->key, sizeof ret_pair->key, "%.*s", (int)strcspn(p, "="), p);
    p += strcspn(p, "=") + 1;
    if (*p == '"') {
        ret_pair->value = ++p;
        ret_pair->n = quoted_length(p);
        p += ret_pair->n + (p[ret_pair->n] == '"');
    } else {
        ret_pair->value = p;
        ret_pair->n = strcspn(p, " ");
        p += ret_pair->n;
    }
    *at = p;
    return true;
}

static bool is_cause(const char *key)
{
    return strcmp(key, "why") == 0 || strcmp(key, "error") == 0 || strcmp(key, "reason") == 0;
}

static void put_value(struct json *j, const struct pair *pair)
{
    js_key(j, pair->key);
    if (pair->n > 0 && pair->n <= DIGITS_MAX && strspn(pair->value, digits) >= pair->n) {
        js_unsigned(j, strtoull(pair->value, NULL, 10));
    } else {
        js_text(j, pair->value, pair->n);
    }
}

static void put_event(struct json *j, const struct event *event, const struct log_event *kind)
{
    const char *at = event->line + strcspn(event->line, " ");
    struct pair pair, cause = {.value = ""}, cure = {.value = NULL};

    js_begin_object(j);
    js_put_unsigned(j, "id", event->id);
    js_put_unsigned(j, "time_ms", event->id / 1000);
    js_put_string(j, "event", kind->name);
    js_put_string(j, "level", kind->level);
    js_put_unsigned(j, "times", event->times);
    put_plain(j, "meaning", kind->help);
    js_put_object(j, "evidence");
    while (next_pair(&at, &pair)) {
        if (is_cause(pair.key)) {
            cause = pair;
        } else if (strcmp(pair.key, "cure") == 0) {
            cure = pair;
        } else if (strcmp(pair.key, "level") != 0) {
            put_value(j, &pair);
        }
    }
    js_end_object(j);
    js_put_text(j, "cause", cause.value, cause.n);
    if (cure.value != NULL) {
        js_put_text(j, "advice", cure.value, cure.n);
    } else {
        put_plain(j, "advice", kind->cure);
    }
    js_end_object(j);
}

void events_put(struct events *v, struct json *j, uint64_t after)
{
    pthread_mutex_lock(&v->lock);
    js_put_array(j, "events");
    for (unsigned i = 0; i < v->count; i++) {
        const struct event *event = &v->event[i];
        const struct log_event *kind = log_event_find(event->line);

        /* Skip unknown events, which another release may have saved. */
        if (event->id > after && kind != NULL) {
            put_event(j, event, kind);
        }
    }
    js_end_array(j);
    pthread_mutex_unlock(&v->lock);
}
