/* progress: shows the progress of a long operation: a bar on a terminal, and plain lines elsewhere. */
#ifndef QUORATE_CLI_TERMINAL_PROGRESS_H
#define QUORATE_CLI_TERMINAL_PROGRESS_H

#include <stdint.h>
#include <stdio.h>

#include "base/reporter.h"

enum { PROGRESS_LINE_MAX = 200, PROGRESS_BAR_WIDTH = 30, PROGRESS_STAGE_MAX = 48 };

struct progress_facts {
    uint64_t rows;        /* the number of rows done so far; in an import, those the cluster acknowledged */
    uint64_t bytes;       /* the number of bytes done so far; in an import, those the cluster acknowledged */
    uint64_t bytes_total; /* the total number of bytes to process, or 0 if it is unknown */
    /* For a resumed operation, the number of input bytes that an earlier run already processed. */
    uint64_t bytes_before;
    uint64_t elapsed_us;
    uint64_t retried;
    /* The noun after the count in the progress line, such as "chunks"; NULL means "rows". */
    const char *unit;
    /* The verb in the progress line, such as "copied" in "5 pages copied"; NULL means "acknowledged". */
    const char *done;
    /* The name of the current stage, such as "sending", or "". A stage is shown in place of the row count,
     * and its total size is only an estimate. */
    char stage[PROGRESS_STAGE_MAX];
};

struct progress {
    FILE *to;
    bool bar;
    uint64_t every_us, begun_us, last_us;
    bool shown;
    struct progress_facts facts;
};

/* Formats F as "42 %, 27003 rows acknowledged, 12345 rows/s, 21.3 MB, ETA 4 s", or with BAR as
 * "[######........] 42 %  27003 rows  12345 rows/s  21.3 MB  ETA 4 s". With a stage:
 * "sending: 42 %, 21.3 MB, 5.1 MB/s, ETA 4 s". */
void progress_format(const struct progress_facts *f, bool bar, char line[PROGRESS_LINE_MAX]);

/* From now on neither progress nor notes are shown, in the whole process. */
void progress_be_quiet(void);
/* Sets the time between lines of progress, in the whole process. */
void progress_set_interval(uint64_t every_ms);
/* True if standard error is a terminal and progress is not suppressed. BESIDE is the stream for the command's
 * output, or NULL. If it is a terminal too, returns false, because the two would mix. */
bool progress_is_shown(FILE *beside);
/* Prints an informational line on standard error, after the program's name. */
void progress_note(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Initializes the progress display P. If BAR is true, it draws a bar ten times a second; otherwise it prints
 * a line every EVERY_MS. */
void progress_init(struct progress *p, FILE *to, bool bar, uint64_t every_ms, uint64_t now_us);
/* Prints P->FACTS if the interval since the last output has passed. */
void progress_show(struct progress *p, uint64_t now_us);
/* Starts showing progress on standard error. UNIT and DONE are as in struct progress_facts. */
void progress_begin(struct progress *p, const char *unit, const char *done);
void progress_step(struct progress *p, uint64_t units, uint64_t bytes, uint64_t bytes_total);
/* Shows progress that is measured only in bytes, on standard error. Zero P before the first call. The
 * estimate of the remaining time restarts when STAGE, such as "sending", changes, or when BYTES decreases. */
void progress_follow(struct progress *p, const char *stage, uint64_t bytes, uint64_t bytes_total);
/* Erases the bar, so that other output starts on an empty line. */
void progress_end(struct progress *p);

/* Returns the reporter that shows a library's notes and progress on standard error. */
struct reporter *progress_reporter(void);
/* Erases its bar, so that the command can print while the work continues. */
void progress_erase(void);
/* Returns a second one, for single requests, which may run during that work. */
struct reporter *progress_request_reporter(void);

#endif
