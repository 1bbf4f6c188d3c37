#include "clients/file/sizes.h"

#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "clients/file/process.h"

enum { ENTRIES_MAX = 256 };

struct entry {
    struct sizes_report report;
    uint64_t order; /* higher for a later report; 0 if the entry is free */
    uint64_t binding_until_ms;
    pid_t thread;
    bool is_used;
    char name[CALLS_NAME_MAX + 1];
};

/* Guarded by process_lock(). A new report overwrites the oldest. */
static struct entry entries[ENTRIES_MAX];
static _Atomic uint64_t last_order;

static bool is_about(const struct entry *entry, const char *name)
{
    return entry->order != 0 && strcmp(entry->name, name) == 0;
}

void sizes_add(const char *name, const struct sizes_report *report, bool is_pooled)
{
    struct entry *oldest = entries;
    pid_t thread = gettid();

    process_lock();
    for (struct entry *at = entries; at < entries + ENTRIES_MAX; at++) {
        if (is_about(at, name) && (is_pooled || at->thread == thread)) {
            at->order = 0;
        }
        oldest = at->order < oldest->order ? at : oldest;
    }
    *oldest = (struct entry){.report = *report,
                             .order = ++last_order,
                             .binding_until_ms = process_now_ms() + SIZES_BINDING_MS,
                             .thread = thread};
    snprintf(oldest->name, sizeof oldest->name, "%s", name);
    process_unlock();
}

bool sizes_take(const char *name, struct sizes_report *ret_report)
{
    struct entry *found = NULL;
    pid_t thread = gettid();

    process_lock();
    for (struct entry *at = entries; at < entries + ENTRIES_MAX; at++) {
        if (!is_about(at, name)) {
            continue;
        }
        if (at->thread == thread && !at->is_used) {
            found = at;
            break;
        }
        found = found == NULL || at->order > found->order ? at : found;
    }
    if (found != NULL) {
        *ret_report = found->report;
        ret_report->is_binding = process_now_ms() < found->binding_until_ms;
        found->is_used = true;
        found->order = ret_report->is_binding ? found->order : 0;
    }
    process_unlock();
    return found != NULL;
}

void sizes_note_commit(const char *name)
{
    if (last_order == 0) {
        return;
    }
    pid_t thread = gettid();

    process_lock();
    for (struct entry *at = entries; at < entries + ENTRIES_MAX; at++) {
        if (at->thread == thread && is_about(at, name)) {
            at->binding_until_ms = 0;
        }
    }
    process_unlock();
}
