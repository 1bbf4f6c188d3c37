#include "cli/sql/broken_rules.h"

#include <string.h>

#include "cli/terminal/progress.h"
#include "clients/c/answer.h"
#include "clients/c/memory.h"
#include "storage/command/statement_error.h"

enum { TIMEOUT_MS = 5000 };

/* Runs STATEMENTS on the node at URL, and releases them. Returns the answer, or NULL after an error. */
static json_t *query(struct client *client, const char *url, json_t *statements)
{
    const struct client_request request = {.method = "POST",
                                           .target = "/db/query",
                                           .json = memory_or_end(statements),
                                           .policy = CLIENT_PROBE,
                                           .reads = true,
                                           .endpoint = url,
                                           .timeout_ms = TIMEOUT_MS};
    struct error ignored;
    json_t *root = NULL;

    (void)answer_fetch(client, &request, &root, &ignored);
    return root;
}

void broken_rules_warn(struct client *client, const char *url)
{
    json_t *list = query(client, url, json_pack("[s]", "SELECT name FROM stored_rules ORDER BY name"));
    json_t *rules = json_object_get(json_array_get(json_object_get(list, "results"), 0), "values");
    json_t *checks = json_array(), *rule;
    size_t i;

    json_array_foreach(rules, i, rule)
    {
        const char *name = json_string_value(json_array_get(rule, 0));

        /* Call the retention rule's procedure to test whether it still compiles. The procedure starts its
         * search at the given rowid, here the largest possible, so no row is read. EXPLAIN would miss the
         * error if the node has cached the statement. */
        json_array_append_new(
            checks, json_sprintf("CALL \"rule:%s.ready\"(9223372036854775807)", name != NULL ? name : ""));
    }
    json_t *checked = json_array_size(checks) > 0 ? query(client, url, json_incref(checks)) : NULL;
    json_array_foreach(rules, i, rule)
    {
        const char *why = answer_text(json_array_get(json_object_get(checked, "results"), i), "error");
        struct error e;

        statement_error_of(&e, why);
        if (statement_error_is_missing(&e)) {
            progress_note(
                "the rule %s cannot run any more (%s): add it again, or delete it (quorate rule list)",
                json_string_value(json_array_get(rule, 0)), why);
        }
    }
    json_decref(checked);
    json_decref(checks);
    json_decref(list);
}
