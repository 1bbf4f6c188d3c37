/* SQLite has one hook for the time zone, for the whole process: an alternative to localtime() for its own
 * tests. Ours uses the zone that the thread has selected. Without one, it returns UTC on a thread that has
 * run a statement of an attached connection (they say so through the statement trace), and asks the C library
 * on all others. */
#include "storage/functions/time_zone.h"

#include <pthread.h>
#include <time.h>

#include "base/object.h"
#include "storage/functions/calendar.h"
#include "storage/functions/functions.h"
#include "storage/sqlite/dispatch.h"
#include "storage/sqlite/sql_error.h"

/* What the alternative to localtime() answers on this thread. SQLite passes it neither connection nor
 * context, so the thread is all there is to tell them apart by. */
enum zone { ZONE_OF_MACHINE, ZONE_UTC, ZONE_PROBE };

static thread_local enum zone zone;
static thread_local struct local_time *selected;

enum { PROBE_SECONDS = 1234 };

struct local_time *time_zone_select(struct local_time *local)
{
    struct local_time *before = selected;

    selected = local;
    return before;
}

void time_zone_restore(struct local_time *const *before)
{
    selected = *before;
}

static void split_time(int64_t seconds, struct tm *ret_tm)
{
    int64_t days = calendar_divide(seconds, CALENDAR_DAY_S);
    int clock = (int)(seconds - days * CALENDAR_DAY_S);
    struct calendar_date date = calendar_date(days);

    *ret_tm = (struct tm){.tm_year = date.year - 1900,
                          .tm_mon = date.month - 1,
                          .tm_mday = date.day,
                          .tm_hour = clock / CALENDAR_HOUR_S,
                          .tm_min = clock / 60 % 60,
                          .tm_sec = clock % 60};
}

bool time_zone_offset(int64_t utc, int *ret_offset)
{
    if (selected != NULL && selected->rules == NULL && selected->is_missing) {
        selected->was_missed = true;
        return false;
    }
    *ret_offset = selected != NULL && selected->rules != NULL ? zone_rules_offset(selected->rules, utc) : 0;
    return true;
}

static int selected_time(int64_t utc, struct tm *ret_tm)
{
    int offset = 0;

    if (!time_zone_offset(utc, &offset)) {
        return 1;
    }
    split_time(utc + offset, ret_tm);
    return 0;
}

static int local_time(const void *seconds, void *ret_tm)
{
    time_t t = *(const time_t *)seconds;
    const struct tm *done = NULL;

    if (selected != NULL && zone != ZONE_PROBE) {
        return selected_time(t, ret_tm);
    }
    switch (zone) {
    case ZONE_OF_MACHINE: done = localtime_r(&t, ret_tm); break;
    case ZONE_PROBE: t += PROBE_SECONDS; [[fallthrough]];
    case ZONE_UTC: done = gmtime_r(&t, ret_tm); break;
    }
    return done == NULL;
}

static void install(void)
{
    sqlite3_test_control(SQLITE_TESTCTRL_LOCALTIME_FAULT, 2, local_time);
}

static int on_statement(UNUSED unsigned event, UNUSED void *context, UNUSED void *statement,
                        UNUSED void *text)
{
    if (zone == ZONE_OF_MACHINE) {
        zone = ZONE_UTC;
    }
    return 0;
}

/* Whether SQLite asks us: the test control may be compiled out. */
static int probe(sqlite3 *db, struct error *e)
{
    enum zone before = zone;
    sqlite3_stmt *statement = NULL;
    int rc = sqlite3_prepare_v2(db, "SELECT CAST(strftime('%s', 0, 'unixepoch', 'localtime') AS INTEGER)", -1,
                                &statement, NULL);
    bool asked = false;

    zone = ZONE_PROBE;
    if (rc == SQLITE_OK) {
        rc = sqlite3_step(statement);
    }
    if (rc == SQLITE_ROW) {
        asked = sqlite3_column_int(statement, 0) == PROBE_SECONDS;
    }
    zone = before;
    sqlite3_finalize(statement);
    if (rc != SQLITE_ROW) {
        return sql_error(db, rc, "asking for the time zone", e);
    }
    return asked ? Q_OK
                 : error_set(e, Q_MISMATCH, "SQLite %s cannot be told the time zone", sqlite3_libversion());
}

int time_zone_attach(sqlite3 *db, struct error *e)
{
    static pthread_once_t once[SQLITES] = {PTHREAD_ONCE_INIT, PTHREAD_ONCE_INIT};

    pthread_once(&once[dispatch_current()], install);
    int rc = sqlite3_trace_v2(db, SQLITE_TRACE_STMT, on_statement, NULL);
    return rc == SQLITE_OK ? probe(db, e) : sql_error(db, rc, "setting the trace", e);
}
