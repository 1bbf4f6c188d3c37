/* procedure_file: parses the text of a procedure as a client sends it. Comments before the first statement
 * can set the procedure's parameters and schedule, unless the HTTP request sets them:
 *
 *     -- parameters: sku, n=1
 *     -- every: 1h                or "-- at: 03:30", or "-- cron: 0 3 * * 1-5"
 *
 * A byte order mark is dropped and line ends of CRLF become LF, so that a file gives the same procedure from
 * every editor. Any thread. */
#ifndef QUORATE_HTTP_DATA_PROCEDURE_FILE_H
#define QUORATE_HTTP_DATA_PROCEDURE_FILE_H

#include "base/buf.h"

enum procedure_setting {
    PROCEDURE_PARAMETERS,
    PROCEDURE_EVERY, /* `every`, `at` and `cron` are the three kinds of schedule */
    PROCEDURE_AT,
    PROCEDURE_CRON,
    PROCEDURE_SETTINGS,
};

/* The names of a procedure's settings, such as "every". SQL comments, URL queries and JSON all use them. */
extern const char *const procedure_file_keys[PROCEDURE_SETTINGS];

struct procedure_file {
    struct buf body;
    /* The text of each setting of the procedure, such as its schedule, borrowed from BODY or the caller; a
     * NULL pointer if it is not set. */
    struct cursor setting[PROCEDURE_SETTINGS];
    /* True if a comment in the file, and not the request, sets the parameters or the schedule. */
    bool has_parameters, has_schedule;
    bool calls; /* true if any statement is a CALL */
};

/* Parses the N bytes at TEXT into F. GIVEN has the settings of the request, which override those of the text.
 * Each is NULL or a string that must outlive F. Close F even after an error. Errors: Q_INVALID if the text is
 * not UTF-8, repeats a setting, has two schedules, or can never run; Q_NOMEM. */
[[nodiscard]] int procedure_file_read(struct procedure_file *f, const void *text, size_t n,
                                      const char *const given[PROCEDURE_SETTINGS], struct error *e);
void procedure_file_close(struct procedure_file *f);

/* True if the request or the file sets the procedure's schedule, or cancels it with "every: 0". */
bool procedure_file_schedules(const struct procedure_file *f);
/* Returns the name (borrowed) of the procedure's first parameter without a default, or a cursor with a NULL
 * pointer if there is none. Searches the declared parameters, or the SQL if none are declared. */
struct cursor procedure_file_required(const struct procedure_file *f);

#endif
