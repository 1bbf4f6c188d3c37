/* left_out: the option --leave-out of recover and restore, and what they say about it. */
#ifndef QUORATE_CLI_BACKUP_LEFT_OUT_H
#define QUORATE_CLI_BACKUP_LEFT_OUT_H

#include <jansson.h>

#include "cli/terminal/args.h"
#include "cluster/directory/replay.h"

#define LEFT_OUT_OPTION                                                                                      \
    {"leave-out", ARGS_TEXTS, "INDEX",                                                                       \
     .help = "skip this log entry, which makes the nodes hang or crash; repeatable"}

/* Errors: Q_INVALID. RET_LEFT must be closed with replay_left_out_close(), also then. */
[[nodiscard]] int left_out_take(const struct args *a, struct replay_left_out *ret_left, struct error *e);
/* Prints the writes of the entries, and what became of later ones. Prints nothing if none was left out. */
void left_out_print(const struct replay_left_out *left);
/* Adds the same to OBJECT. */
void left_out_put_json(const struct replay_left_out *left, json_t *object);

#endif
