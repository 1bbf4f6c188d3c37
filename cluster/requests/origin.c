#include "cluster/requests/origin.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster/requests/requests.h"

int origin_check_key(const char *key, struct error *e)
{
    if (key[0] == '\0' || strlen(key) > IDEMPOTENCY_KEY_MAX) {
        return error_set(e, Q_INVALID, "Idempotency-Key has 1 to %d bytes, this one has %zu",
                         IDEMPOTENCY_KEY_MAX, strlen(key));
    }
    return 0;
}

static int add_key(const struct origin *origin, struct buf *command, struct error *e)
{
    struct buf *hashed = origin->same != NULL ? origin->same : command;
    struct command keyed;
    char *scope = NULL;

    TRY(origin_check_key(origin->key, e));
    if (asprintf(&scope, "%s %s", origin->method, origin->path) < 0) {
        return error_set(e, Q_NOMEM, "out of memory for an idempotency key");
    }
    command_add_key(hashed, scope, origin->key, strlen(origin->key), origin->only_rows);
    free(scope);
    TRY(buf_check(hashed, "the command", e));
    if (hashed != command) {
        TRY(command_decode_head(hashed->data, hashed->len, &keyed, e));
        command_put_key(command, &keyed.key);
    }
    return 0;
}

int origin_apply(const struct origin *origin, struct buf *command, struct replica_request *request,
                 enum command_op *ret_op, struct error *e)
{
    const struct command *given = &request->decoded; /* adding to COMMAND invalidates its cursors */

    TRY(buf_check(command, "the command", e));
    TRY(command_decode_head(command->data, command->len, &request->decoded, e));
    bool is_small = command->len <= REQUESTS_WHOLE_MAX; /* requests.c checks a large one on a thread */
    if (is_small) {
        TRY(command_check_statements(given, e));
    }
    bool has_rights = origin->rights != NULL && given->statements > 0 &&
                      (given->flags & (COMMAND_KEYED | COMMAND_SENT)) == 0;
    if (has_rights) {
        command_set_rights(command, origin->rights);
    }
    bool dry = origin->dry && command_make_dry(command), writes = command_takes_key(command);
    bool has_key = origin->key != NULL && writes && !dry && (given->flags & COMMAND_KEYED) == 0;
    bool has_sender = cursor_left(&origin->sender) > 0 && writes && (given->flags & COMMAND_SENT) == 0;

    if (has_key) {
        TRY(add_key(origin, command, e));
    }
    if (has_sender) {
        command_add_sender(command, origin->sender.p, cursor_left(&origin->sender));
    }
    TRY(buf_check(command, "the command", e));
    request->command = command->data;
    request->len = command->len;
    request->is_decoded = is_small && !has_rights && !dry && !has_key && !has_sender;
    *ret_op = given->op;
    return 0;
}
