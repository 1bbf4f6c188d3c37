#include "backup/restore/log_search.h"

#include <ctype.h>
#include <string.h>

#include "backup/format/archive_reader.h"

static bool begins_with(const uint8_t *p, const uint8_t *end, const char *wanted)
{
    while (*wanted != '\0') {
        if (p < end && isspace(*p) && isspace((unsigned char)*wanted)) {
            while (p < end && isspace(*p)) {
                p++;
            }
            wanted += strspn(wanted, " \t\n\v\f\r");
        } else if (p == end || tolower(*p++) != tolower((unsigned char)*wanted++)) {
            return false;
        }
    }
    return true;
}

/* Returns the first occurrence of the string WANTED in TEXT, or NULL. */
static const uint8_t *find_text(struct cursor text, const char *wanted)
{
    for (const uint8_t *p = text.p; p < text.end; p++) {
        if (begins_with(p, text.end, wanted)) {
            return p;
        }
    }
    return NULL;
}

static void on_write(void *ctx, const struct logged_write *write)
{
    struct log_search *s = ctx;
    const uint8_t *match = NULL;

    if (s->entry.time_ms >= s->since_ms && s->entry.time_ms <= s->until_ms &&
        (s->find == NULL || (match = find_text(write->text, s->find)) != NULL)) {
        s->stops = !s->found(s, &s->entry, write, match);
    }
}

/* Finds the log indexes that may lie between SINCE_MS and UNTIL_MS, from the names of the archive files. A
 * name has only the file's latest time, so the first file dated after UNTIL_MS is included, too. */
static void bound_entries(const struct log_search *s, const struct archive_list *log, uint64_t *ret_first,
                          uint64_t *ret_last)
{
    uint64_t early_last = 0; /* the last log index in the archive files dated up to UNTIL_MS */

    *ret_first = UINT64_MAX;
    for (const struct archive_name *o = log->object; o < log->object + log->objects; o++) {
        if (o->time_ms >= s->since_ms && o->first < *ret_first) {
            *ret_first = o->first;
        }
        if (o->time_ms <= s->until_ms && o->last > early_last) {
            early_last = o->last;
        }
    }
    *ret_last = early_last;
    for (const struct archive_name *o = log->object; o < log->object + log->objects; o++) {
        if (o->last > early_last) {
            *ret_last = o->last;
            break;
        }
    }
}

/* Reads the next entry into S->entry, whose index is 0 after the last. */
static int next_entry(struct log_search *s, struct archive_reader *reader, struct error *e)
{
    int rv;

    while ((rv = archive_reader_next(reader, &s->entry, e)) == Q_NOT_FOUND || rv == Q_CORRUPT ||
           rv == Q_MISMATCH) {
        s->skipped(s, e);
        if (!archive_reader_skip(reader)) {
            s->entry.index = 0;
            return 0;
        }
    }
    return rv;
}

int log_search_run(struct log_search *search, const struct restore_source *source, struct error *e)
{
    struct reporter_step step = {.unit = "entries", .done = "read"};
    const struct archive_entry *entry = &search->entry;
    struct archive_reader *reader = NULL;
    uint64_t first, last;

    bound_entries(search, &source->log, &first, &last);
    if (first > last) {
        return 0;
    }
    const struct archive_reader_config config = {.env = source->env, .dir = source->dir, .after = first - 1};
    struct log_text *text = log_text_new(on_write, search);
    int rv = text != NULL ? archive_reader_open(&config, &reader, e)
                          : error_set(e, Q_NOMEM, "out of memory to read the archived log");
    while (rv == 0 && entry->index < last && !search->stops && (rv = next_entry(search, reader, e)) == 0 &&
           entry->index != 0) {
        if (entry->type == ARCHIVE_COMMANDS) {
            rv = log_text_add(text, entry->data, entry->len, e);
        }
        step.units = entry->index - first + 1;
        step.bytes += entry->len;
        step.bytes_total = (uint64_t)((double)step.bytes / (double)step.units * (double)(last - first + 1));
        reporter_step(search->reporter, step);
    }
    reporter_end(search->reporter);
    archive_reader_close(reader);
    log_text_free(text);
    return rv;
}
