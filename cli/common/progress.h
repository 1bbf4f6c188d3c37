/* progress: how far a load is, as a line for people: a bar on a terminal, a sentence elsewhere. */
#ifndef QUORATE_CLI_COMMON_PROGRESS_H
#define QUORATE_CLI_COMMON_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

enum { PROGRESS_LINE_MAX = 200, PROGRESS_BAR_WIDTH = 30 };

struct progress_facts {
    uint64_t rows;         /* acknowledged */
    uint64_t bytes;        /* of input, acknowledged */
    uint64_t bytes_total;  /* 0: unknown */
    uint64_t bytes_before; /* of input that an earlier run has finished */
    uint64_t elapsed_us;
    uint64_t retried;
    const char *unit; /* what is counted instead, such as "chunks"; NULL: rows */
    const char *done; /* what has happened to them, such as "copied"; NULL: acknowledged */
};

struct progress {
    FILE *to;
    bool bar;
    uint64_t every_us, begun_us, last_us;
    bool shown;
    struct progress_facts facts;
};

/* With BAR "[######........] 42 %  27003 rows  12345 rows/s  21.3 MB  ETA 4 s", else
 * "42 %, 27003 rows acknowledged, 12345 rows/s, 21.3 MB, ETA 4 s". */
void progress_format(const struct progress_facts *f, bool bar, char line[PROGRESS_LINE_MAX]);

/* From now on neither progress nor notes are shown, in the whole process. */
void progress_be_quiet(void);
/* Whether standard error is a terminal that is to show it. BESIDE, which may be NULL, gets the output
 * meanwhile: on a terminal the two would mix. */
bool progress_is_shown(FILE *beside);
/* One line on standard error that is no failure, behind the program's name. */
void progress_note(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* A bar is drawn ten times a second; a line is printed every EVERY_MS. */
void progress_init(struct progress *p, FILE *to, bool bar, uint64_t every_ms, uint64_t now_us);
/* Shows its facts if it is time. */
void progress_show(struct progress *p, uint64_t now_us);
/* For a command that reads or writes bytes: UNIT and DONE are those of the facts. On standard error, from
 * now on. */
void progress_begin(struct progress *p, const char *unit, const char *done);
void progress_step(struct progress *p, uint64_t units, uint64_t bytes, uint64_t bytes_total);
/* Takes the bar away, so that other output has the line for itself. */
void progress_end(struct progress *p);

#endif
