/* time_option: parses a point in time as an operator types it.
 *
 *     2026-03-05 14:03:10 UTC, and the other forms of base/time_text.h
 *     today, yesterday, each with or without [ 14:03[:10[.25]]][zone]
 *     now, 90s ago, 10 minutes ago, 2h ago, 1 day ago
 *     @1772719390[.25]                                                 Unix time
 *
 * A time without a zone is UTC, and a day without a time is its beginning. */
#ifndef QUORATE_CLI_BACKUP_TIME_OPTION_H
#define QUORATE_CLI_BACKUP_TIME_OPTION_H

#include "base/time_text.h"
#include "cli/common/clock.h"
#include "cli/terminal/args.h"

/* Parses TEXT, and sets *RET_MS to its Unix time, which is above 0. *RET_HAS_ZONE is true if TEXT means the
 * same in every time zone. Errors: Q_INVALID. */
[[nodiscard]] int time_option_read(const char *text, uint64_t now_ms, uint64_t *ret_ms, bool *ret_has_zone,
                                   struct error *e);
/* Parses the option NAME with time_option_read(); *RET_MS is 0 if it is not given. Errors: also Q_INVALID
 * if the time has no zone and this machine's zone is not UTC, because the operator may mean either. */
[[nodiscard]] int time_option(const struct args *a, const char *name, uint64_t now_ms, uint64_t *ret_ms,
                              struct error *e);

#endif
