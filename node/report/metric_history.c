#include "node/report/metric_history.h"

#include <string.h>

#include "base/crc32c.h"
#include "base/json.h"
#include "base/whole_file.h"

enum { MAGIC_BYTES = 8, POINT_BYTES = 32, FILE_MAX = MAGIC_BYTES + METRIC_HISTORY_POINTS * POINT_BYTES + 4 };

static const char magic[] = "QRTCURV1", file_name[] = "curves";

static size_t slot_of(uint64_t time_ms)
{
    return (size_t)(time_ms / METRIC_HISTORY_STEP_MS % METRIC_HISTORY_POINTS);
}

static struct metric_history_counts read_counts(const struct metrics *metrics)
{
    struct metric_history_counts counts = {.writes = 0};

    LIST_EACH (&metrics->all, item) {
        const struct metric *m = CONTAINER_OF(item, struct metric, link);

        if (strcmp(m->name, "quorate_apply_commands_total") == 0) {
            counts.writes = (uint64_t)metric_get(m);
        } else if (strcmp(m->name, "quorate_requests_total") == 0 && strstr(m->labels, "\"read") != NULL) {
            counts.reads += (uint64_t)metric_get(m);
        } else if (strcmp(m->name, "quorate_command_seconds") == 0) {
            for (unsigned i = 0; i < HISTOGRAM_BUCKETS; i++) {
                counts.latencies[i] = atomic_load_explicit(&m->histogram->buckets[i], memory_order_relaxed);
            }
        }
    }
    return counts;
}

static uint64_t write99_us(const struct metric_history_counts *from, const struct metric_history_counts *to)
{
    uint64_t all = 0, seen = 0;

    for (unsigned i = 0; i < HISTOGRAM_BUCKETS; i++) {
        all += to->latencies[i] - from->latencies[i];
    }
    for (unsigned i = 0; all > 0 && i < HISTOGRAM_BUCKETS; i++) {
        seen += to->latencies[i] - from->latencies[i];
        if (seen * 100 >= all * 99) {
            return histogram_limit_us(i);
        }
    }
    return 0;
}

void metric_history_tick(struct metric_history *c, const struct metrics *metrics, uint64_t wall_ms)
{
    uint64_t begin_ms = wall_ms - wall_ms % METRIC_HISTORY_STEP_MS;

    if (begin_ms == c->open_ms) {
        return;
    }
    struct metric_history_counts now = read_counts(metrics);
    /* Record the finished interval only if the new one follows it directly. Otherwise the node was paused, or
     * its clock has jumped. */
    if (begin_ms == c->open_ms + METRIC_HISTORY_STEP_MS) {
        c->point[slot_of(c->open_ms)] =
            (struct metric_history_point){.time_ms = c->open_ms,
                                          .writes = now.writes - c->at_open.writes,
                                          .reads = now.reads - c->at_open.reads,
                                          .write99_us = write99_us(&c->at_open, &now)};
    }
    c->open_ms = begin_ms;
    c->at_open = now;
}

static void put_point(struct json *j, const struct metric_history_point *p)
{
    js_begin_array(j);
    js_unsigned(j, p->time_ms);
    js_unsigned(j, p->writes);
    js_unsigned(j, p->reads);
    if (p->write99_us == 0) {
        js_null(j);
    } else {
        js_integer(j, p->write99_us == UINT64_MAX ? -1 : (int64_t)p->write99_us);
    }
    js_end_array(j);
}

static const struct metric_history_point *point_at(const struct metric_history *c, uint64_t time_ms)
{
    const struct metric_history_point *p = &c->point[slot_of(time_ms)];

    return time_ms != 0 && p->time_ms == time_ms ? p : NULL;
}

void metric_history_put(const struct metric_history *c, struct json *j, uint64_t wall_ms)
{
    uint64_t begin_ms = wall_ms - wall_ms % METRIC_HISTORY_STEP_MS;

    js_put_object(j, "curves");
    js_put_unsigned(j, "step_ms", METRIC_HISTORY_STEP_MS);
    js_put_array(j, "points");
    for (uint64_t back = METRIC_HISTORY_POINTS; back > 0; back--) {
        const struct metric_history_point *p = point_at(c, begin_ms - back * METRIC_HISTORY_STEP_MS);

        if (p != NULL) {
            put_point(j, p);
        }
    }
    js_end_array(j);
    js_end_object(j);
}

const struct metric_history_point *metric_history_last(const struct metric_history *c)
{
    return point_at(c, c->open_ms - METRIC_HISTORY_STEP_MS);
}

void metric_history_put_latencies(const struct metric_history *c, struct buf *out)
{
    for (uint64_t back = 1; back <= METRIC_HISTORY_LATENCIES; back++) {
        const struct metric_history_point *p = point_at(c, c->open_ms - back * METRIC_HISTORY_STEP_MS);

        buf_put_u64(out, p != NULL ? p->time_ms : 0);
        buf_put_u64(out, p != NULL ? p->write99_us : 0);
    }
}

void metric_history_take_latencies(struct metric_history *c, const uint8_t *p, size_t n)
{
    for (size_t at = 0; n == METRIC_HISTORY_LATENCIES_BYTES && at < n; at += 2 * sizeof(uint64_t)) {
        uint64_t time_ms = get_le64(p + at), write99_us = get_le64(p + at + sizeof time_ms);
        const struct metric_history_point *own = point_at(c, time_ms);

        if (own != NULL && own->write99_us < write99_us) {
            c->point[slot_of(time_ms)].write99_us = write99_us;
        }
    }
}

static bool is_whole(const struct buf *file)
{
    return file->len == FILE_MAX && memcmp(file->data, magic, MAGIC_BYTES) == 0 &&
           get_le32(file->data + FILE_MAX - 4) == crc32c(0, file->data, FILE_MAX - 4);
}

void metric_history_load(struct metric_history *c, struct env *env, const char *dir)
{
    char path[WHOLE_FILE_PATH_MAX];
    struct buf file;

    buf_init(&file, FILE_MAX);
    if (whole_file_path(dir, file_name, path, NULL) == 0 && whole_file_read(env, path, &file, NULL) == 0 &&
        is_whole(&file)) {
        struct cursor in = cursor_of(file.data + MAGIC_BYTES, file.len - MAGIC_BYTES);

        for (struct metric_history_point *p = c->point; p < c->point + METRIC_HISTORY_POINTS; p++) {
            p->time_ms = cursor_u64(&in);
            p->writes = cursor_u64(&in);
            p->reads = cursor_u64(&in);
            p->write99_us = cursor_u64(&in);
        }
    }
    buf_close(&file);
}

void metric_history_save(const struct metric_history *c, struct env *env, const char *dir)
{
    struct buf file;
    bool any = false;

    buf_init(&file, FILE_MAX);
    buf_put_text(&file, magic);
    for (const struct metric_history_point *p = c->point; p < c->point + METRIC_HISTORY_POINTS; p++) {
        any = any || p->time_ms != 0;
        buf_put_u64(&file, p->time_ms);
        buf_put_u64(&file, p->writes);
        buf_put_u64(&file, p->reads);
        buf_put_u64(&file, p->write99_us);
    }
    buf_put_u32(&file, crc32c(0, file.data, file.len));
    if (any && file.failed == Q_OK) {
        (void)whole_file_write(env, dir, file_name, file.data, file.len, NULL);
    }
    buf_close(&file);
}
