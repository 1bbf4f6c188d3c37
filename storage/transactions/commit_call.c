#include "storage/transactions/commit_call.h"

#include <string.h>

#include "storage/stores/call_statement.h"
#include "storage/stores/procedures.h"
#include "storage/stores/stores.h"

#define ALTERNATIVES                                                                                         \
    "call the procedure before BEGIN or after COMMIT, or send it with the other statements in one batch "    \
    "without PRAGMA or SAVEPOINT"

/* True if clients call P for its result. For example, a message that is taken from a queue but never returned
 * would be unavailable to all clients until its lease expires. */
static bool is_called_for_result(const struct stores_procedure *p)
{
    static const char *const names[] = {"kv.get_and_touch", "log.take", "queue.take", "task.claim"};
    bool found = p->reads || stores_is_ready_procedure(p->name.p, p->name.n);

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        found = found || (strlen(names[i]) == p->name.n && memcmp(names[i], p->name.p, p->name.n) == 0);
    }
    return found;
}

int commit_call_check(struct cursor sql, uint8_t command_version, struct error *e)
{
    struct sql_text script = sql_text_frozen(sql.p, sql.end), statement;
    struct stores_procedure procedure;
    struct call_statement call;

    if (!sql_text_next(&script, &statement) || !call_statement_read(statement, &call)) {
        return error_set(e, Q_SQL, "invalid: write CALL NAME or CALL NAME(ARGUMENT, ...)");
    }
    if (call.explains || !stores_find_by_version(call.name, call.name_len, command_version, &procedure)) {
        return error_set(e, Q_SQL,
                         "CALL does not work in an open transaction, except for the procedures of the "
                         "stores: " ALTERNATIVES);
    }
    if (is_called_for_result(&procedure)) {
        return error_set(
            e, Q_SQL, "CALL does not work in an open transaction for %.*s, which returns rows: " ALTERNATIVES,
            (int)procedure.name.n, procedure.name.p);
    }
    return 0;
}
