/* restore_command: `quorate restore`. Other commands use it to copy a part of an earlier state of the
 * database into the running cluster. Calls block. */
#ifndef QUORATE_CLI_BACKUP_RESTORE_COMMAND_H
#define QUORATE_CLI_BACKUP_RESTORE_COMMAND_H

#include "cli/backup/left_out.h"
#include "cli/backup/place.h"

/* Each command that calls restore_into_cluster() must have both lists, and PLACE_OPTIONS, in its option
 * table. */
// clang-format off
#define RESTORE_MOMENT_OPTIONS                                                                               \
    {"from", ARGS_TEXT, "DIR|FILE", .help = "a directory of backups, or an SQLite file"},                    \
    {"at", ARGS_TEXT, "TIME",                                                                                \
     .help = "the state at this time: \"2026-03-05 14:03:09 UTC\", \"yesterday 18:00 +01\", \"2h ago\""},    \
    {"before", ARGS_NUMBER, "INDEX", NULL, 2, INT64_MAX,                                                     \
     "the state before this entry, as quorate backup log shows it"},                                         \
    {"index", ARGS_TEXT, "BACKUP",                                                                           \
     .help = "exactly this backup, as quorate backup list names it, such as 1938-3, or its index"}
#define RESTORE_LOG_OPTIONS                                                                                  \
    {"ignore-digests", .help = "continue if the log or the file gives other data than the cluster had"},    \
    LEFT_OUT_OPTION, PLACE_HISTORY_OPTION, WHOSE_OPTION
// clang-format on

/* What is restored. Each function gets CTX. */
struct restore_part {
    /* Checks that the cluster would accept the part. It runs before the slow restore of the database. CLIENT
     * is valid until restore_into_cluster() returns. */
    int (*check)(void *ctx, struct client *client, struct error *e);
    /* Copies the part from PATH, an SQLite file with the earlier state. Q_NOT_FOUND means that PATH lacks the
     * part. */
    int (*copy)(void *ctx, const char *path, struct error *e);
    /* Adds the outcome to OBJECT, or prints it if OBJECT is NULL. */
    void (*report)(void *ctx, json_t *object);
    void *ctx;
};

/* Restores the moment that the options A name into a temporary file, copies PART from there, and reports the
 * outcome and the moment. Returns as a command's handler does (command.h). */
[[nodiscard]] int restore_into_cluster(const struct args *a, struct env *env, const struct restore_part *part,
                                       struct error *e);

#endif
