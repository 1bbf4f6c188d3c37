/* sizes: remembers which state of a file stat() has described to each thread. An archiver reads only as many
 * bytes as stat() has reported, so its open() must return a state of that size.
 *
 * A report is *binding* for SIZES_BINDING_MS, or until its thread commits to the file. After that, the
 * program has more likely only checked that its database exists, and expects the newest state. Any thread. */
#ifndef QUORATE_CLIENTS_FILE_SIZES_H
#define QUORATE_CLIENTS_FILE_SIZES_H

#include <time.h>

#include "clients/file/pages.h"

enum { SIZES_BINDING_MS = 2000 };

struct sizes_report {
    struct pages_state state;
    struct timespec changed;
    bool is_binding; /* set by sizes_take() */
};

/* Replaces this thread's report on the file NAME. IS_POOLED says that the program's threads take turns at one
 * task, so the report replaces those of all threads. */
void sizes_add(const char *name, const struct sizes_report *report, bool is_pooled);
/* Finds the report for an open() of NAME: this thread's if no open() has used it, and otherwise the latest.
 * One that is not binding is returned only once. Returns false if there is none. */
bool sizes_take(const char *name, struct sizes_report *ret_report);
/* Records that this thread has committed to NAME. */
void sizes_note_commit(const char *name);

#endif
