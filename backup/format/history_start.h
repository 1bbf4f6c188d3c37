/* history_start: the file DIR/begun, which records when and how a history began beside the backups of
 * another. Prunes remove the first backups, so these cannot tell it.
 *
 * Format: one line with the Unix time in ms, a blank, and "restored" or "other". A file with other content
 * counts as missing.
 *
 * Threads: any thread; calls block. */
#ifndef QUORATE_BACKUP_FORMAT_HISTORY_START_H
#define QUORATE_BACKUP_FORMAT_HISTORY_START_H

#include "base/env.h"

struct history_start {
    uint64_t time_ms;
    bool is_restored; /* true if a restore or a recovery began the history */
};

/* Errors: Q_NOT_FOUND there is no record; Q_IO, Q_NOMEM. */
[[nodiscard]] int history_start_read(struct env *env, const char *dir, struct history_start *ret_start,
                                     struct error *e);
/* Creates DIR if it is missing. Errors: Q_NO_SPACE, Q_IO. */
[[nodiscard]] int history_start_write(struct env *env, const char *dir, const struct history_start *start,
                                      struct error *e);
/* Returns what the oldest backup in DIR shows of the start. Errors: Q_NOT_FOUND there is none; Q_IO,
 * Q_NOMEM. */
[[nodiscard]] int history_start_of_backups(struct env *env, const char *dir, struct history_start *ret_start,
                                           struct error *e);

#endif
