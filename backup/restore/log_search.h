/* log_search: finds writes in the archived log by their time and text, so that a restore can end before one.
 *
 * Threads: any thread; calls block. */
#ifndef QUORATE_BACKUP_RESTORE_LOG_SEARCH_H
#define QUORATE_BACKUP_RESTORE_LOG_SEARCH_H

#include "backup/restore/log_text.h"
#include "backup/restore/restore_point.h"

struct log_search {
    const char *find; /* matches in any case and with any spacing; NULL: all writes */
    uint64_t since_ms, until_ms;
    /* MATCH is where FIND begins in the text of WRITE, or NULL. Returns false to stop after this entry. */
    bool (*found)(struct log_search *search, const struct archive_entry *entry,
                  const struct logged_write *write, const uint8_t *match);
    /* Called for each part of the log that is missing (Q_NOT_FOUND) or damaged. The search continues. */
    void (*skipped)(struct log_search *search, const struct error *why);
    struct reporter *reporter;
    /* Private. */
    struct archive_entry entry;
    bool stops;
};

/* Errors: Q_IO, Q_NOMEM. */
[[nodiscard]] int log_search_run(struct log_search *search, const struct restore_source *source,
                                 struct error *e);

#endif
