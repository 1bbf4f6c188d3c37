/* procedure_file: parses the text of a procedure as a client sends it. Comments before the first statement
 * can replace the parameters of the request:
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
    PROCEDURE_EVERY, /* this one and the next two are the schedule */
    PROCEDURE_AT,
    PROCEDURE_CRON,
    PROCEDURE_SETTINGS,
};

/* Their names: in the file, in the query of a URL and in JSON. */
extern const char *const procedure_file_keys[PROCEDURE_SETTINGS];

struct procedure_file {
    struct buf body;
    struct cursor setting[PROCEDURE_SETTINGS]; /* borrowed from BODY or the caller; P NULL: not said */
    bool has_parameters, has_schedule;         /* BODY says them, and the request does not */
};

/* Reads the N bytes at TEXT. GIVEN: the settings of the request, which count before those of the text; they
 * are kept, and each may be NULL. F is to be closed also after an error. Errors: Q_INVALID it is no text in
 * UTF-8, says a setting twice, has two schedules, or can never run; Q_NOMEM. */
int procedure_file_read(struct procedure_file *f, const void *text, size_t n,
                        const char *const given[PROCEDURE_SETTINGS], struct error *e);
void procedure_file_close(struct procedure_file *f);

/* Whether the request or the file says a schedule, or that there is none. */
bool procedure_file_schedules(const struct procedure_file *f);
/* Whether a statement is a CALL. */
bool procedure_file_calls(const struct procedure_file *f);
/* The first parameter without a default: of the list, or if that is empty or not said, of the body. Borrowed;
 * P NULL: there is none. */
struct cursor procedure_file_required(const struct procedure_file *f);

#endif
