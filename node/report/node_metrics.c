#include "node/report/node_metrics.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cluster/replica/replica.h"
#include "cluster/replica/replica_status.h"
#include "env/descriptors.h"
#include "env/text_file.h"
#include "node/report/version.h"
#include "storage/sql/build.h"

enum { PATH_BYTES = 4096 + 64, LABELS_BYTES = 96 };

enum gauge {
    BUILD,
    READY,
    HAS_LEADER,
    DATABASE_BYTES,
    WAL_BYTES,
    LOG_BYTES,
    INSTRUCTIONS,
    CPU_SECONDS,
    RESIDENT_BYTES,
    VIRTUAL_BYTES,
    OPEN_FDS,
    MAX_FDS,
    START_TIME,
    GAUGES
};

static const struct metric gauge_table[GAUGES] = {
    [BUILD] = {METRIC_GAUGE, "quorate_build_info", NULL,
               "Always 1; the labels have the versions of this node.", 1},
    [READY] = {METRIC_GAUGE, "quorate_ready", NULL, "1 while this node serves requests, as /readyz reports."},
    [HAS_LEADER] = {METRIC_GAUGE, "quorate_has_leader", NULL, "1 while this node knows a leader."},
    [DATABASE_BYTES] = {METRIC_GAUGE, "quorate_database_bytes", NULL, "Size of the database file."},
    [WAL_BYTES] = {METRIC_GAUGE, "quorate_wal_bytes", NULL, "Size of the database's write-ahead log."},
    [LOG_BYTES] = {METRIC_GAUGE, "quorate_log_bytes", NULL,
                   "Size of the log files, including preallocated ones."},
    [INSTRUCTIONS] = {METRIC_GAUGE, "quorate_sql_instructions_limit", NULL,
                      "SQLite instructions that one write may run while this node leads."},
    [CPU_SECONDS] = {METRIC_COUNTER_MILLI, "process_cpu_seconds_total", NULL,
                     "Total user and system CPU time spent in seconds."},
    [RESIDENT_BYTES] = {METRIC_GAUGE, "process_resident_memory_bytes", NULL,
                        "Resident memory size in bytes."},
    [VIRTUAL_BYTES] = {METRIC_GAUGE, "process_virtual_memory_bytes", NULL, "Virtual memory size in bytes."},
    [OPEN_FDS] = {METRIC_GAUGE, "process_open_fds", NULL, "Number of open file descriptors."},
    [MAX_FDS] = {METRIC_GAUGE, "process_max_fds", NULL, "Maximum number of open file descriptors."},
    [START_TIME] = {METRIC_GAUGE_MILLI, "process_start_time_seconds", NULL,
                    "Start time of the process since unix epoch in seconds."},
};

struct node_metrics {
    const char *dir;
    struct replica *replica;
    char build[LABELS_BYTES];
    struct metric gauges[GAUGES];
    struct metrics_source source;
};

/* Returns the size of DIR/NAME, or 0 if the file is missing. */
static int64_t size_in(const char *dir, const char *name)
{
    char path[PATH_BYTES];
    struct stat st;

    return (size_t)snprintf(path, sizeof path, "%s/%s", dir, name) < sizeof path && stat(path, &st) == 0
               ? (int64_t)st.st_size
               : 0;
}

static int64_t size_of_files(const char *dir)
{
    DIR *d = opendir(dir);
    int64_t bytes = 0;

    for (struct dirent *entry; d != NULL && (entry = readdir(d)) != NULL;) {
        bytes += entry->d_name[0] != '.' ? size_in(dir, entry->d_name) : 0;
    }
    if (d != NULL) {
        closedir(d);
    }
    return bytes;
}

static void read_memory(struct node_metrics *m)
{
    char line[256], *resident;
    int64_t page = sysconf(_SC_PAGESIZE);

    /* /proc/self/statm begins with the virtual size and the resident size, both in pages. */
    if (text_file_line("/proc/self/statm", line, sizeof line)) {
        metric_set(&m->gauges[VIRTUAL_BYTES], strtoll(line, &resident, 10) * page);
        metric_set(&m->gauges[RESIDENT_BYTES], strtoll(resident, NULL, 10) * page);
    }
}

static int64_t ms_of(const struct timeval *t)
{
    return (int64_t)t->tv_sec * 1000 + t->tv_usec / 1000;
}

static void read_process(struct node_metrics *m)
{
    struct rusage usage;
    uint64_t open, limit;

    read_memory(m);
    if (getrusage(RUSAGE_SELF, &usage) == 0) {
        metric_set(&m->gauges[CPU_SECONDS], ms_of(&usage.ru_utime) + ms_of(&usage.ru_stime));
    }
    descriptors_count(&open, &limit);
    metric_set(&m->gauges[OPEN_FDS], (int64_t)open);
    metric_set(&m->gauges[MAX_FDS], (int64_t)limit);
}

static void refresh(void *ctx)
{
    struct node_metrics *m = ctx;
    struct replica_status status;
    char log[PATH_BYTES];

    replica_status(m->replica, &status);
    metric_set(&m->gauges[READY], status.ready);
    metric_set(&m->gauges[HAS_LEADER], status.leader != 0);
    metric_set(&m->gauges[INSTRUCTIONS], (int64_t)status.instructions_max);
    snprintf(log, sizeof log, "%.*s/log", PATH_BYTES - 8, m->dir);
    metric_set(&m->gauges[LOG_BYTES], size_of_files(log));
    metric_set(&m->gauges[DATABASE_BYTES], size_in(m->dir, "db.sqlite"));
    metric_set(&m->gauges[WAL_BYTES], size_in(m->dir, "db.sqlite-wal"));
    read_process(m);
}

/* Returns the start of the process in Unix milliseconds, or 0 if unknown. The kernel gives ticks since
 * boot. */
static int64_t started_ms(void)
{
    struct timespec now, up;
    char line[1024];
    const char *p;
    int64_t ticks = 0;

    if (!text_file_line("/proc/self/stat", line, sizeof line)) {
        return 0;
    }
    /* Count the fields from the end of field 2, the program's name, which may contain spaces and ')'. */
    p = strrchr(line, ')');
    for (unsigned field = 2; p != NULL && field < 22; field++) {
        p = strchr(p + 1, ' ');
    }
    if (p == NULL || (ticks = strtoll(p, NULL, 10)) <= 0 || clock_gettime(CLOCK_REALTIME, &now) != 0 ||
        clock_gettime(CLOCK_BOOTTIME, &up) != 0) {
        return 0;
    }
    return (int64_t)(now.tv_sec - up.tv_sec) * 1000 + (now.tv_nsec - up.tv_nsec) / 1000000 +
           ticks * 1000 / sysconf(_SC_CLK_TCK);
}

int node_metrics_new(const char *dir, struct replica *replica, struct metrics *metrics,
                     struct node_metrics **ret_metrics, struct error *e)
{
    struct node_metrics *m = calloc(1, sizeof *m);

    if (m == NULL) {
        return error_set(e, Q_NOMEM, "out of memory for metrics");
    }
    m->dir = dir;
    m->replica = replica;
    memcpy(m->gauges, gauge_table, sizeof gauge_table);
    snprintf(m->build, sizeof m->build, "version=\"%s\",sqlite=\"%s\"", QUORATE_VERSION,
             build_sqlite(LINKED_SQLITE));
    m->gauges[BUILD].labels = m->build;
    metric_set(&m->gauges[START_TIME], started_ms());
    m->source = (struct metrics_source){.refresh = refresh, .ctx = m};
    metrics_register(metrics, m->gauges, GAUGES);
    metrics_add_source(metrics, &m->source);
    *ret_metrics = m;
    return 0;
}
