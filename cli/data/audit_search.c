#include "cli/data/audit_search.h"

#include <inttypes.h>
#include <stdio.h>

#include "cli/net/answer.h"
#include "cli/sql/sql_result.h"

static int count_rows(struct client *client, const char *subject, json_int_t *ret_rows, struct error *e)
{
    static const char sql[] =
        "SELECT count(*) FROM quorate_audit WHERE instr(client, ?1) OR instr(request, ?1) "
        "OR instr(request, ?2) OR instr(statement, ?1) OR instr(result, ?1)";
    struct buf in_path = {.max = SIZE_MAX};
    struct client_response response;

    percent_add(&in_path, "", subject);
    const struct client_request request = {
        .method = "POST",
        .target = "/db/query?level=linearizable&text_strings",
        .json = json_pack("[[s,s,s%]]", sql, subject, (const char *)in_path.data, in_path.len),
        .policy = CLIENT_REPEATABLE,
        .reads = true};
    buf_close(&in_path);
    int rv = request.json != NULL ? client_ask(client, &request, &response, e)
                                  : error_set(e, Q_NOMEM, "out of memory for a request");
    if (rv != 0) {
        return rv;
    }
    json_t *root = answer_read(&response);
    rv = sql_result_check(&response.body, e);
    if (rv == 0 && json_unpack(root, "{s:[{s:[[I]]}]}", "results", "values", ret_rows) != 0) {
        rv = error_set(e, Q_CORRUPT, "the answer has no number of rows");
    }
    json_decref(root);
    client_response_close(&response);
    return rv;
}

json_t *audit_search(struct client *client, const char *subject)
{
    json_int_t rows = 0;
    struct error e;

    return count_rows(client, subject, &rows, &e) == 0 || e.reason == REASON_NO_SUCH_TABLE
               ? json_pack("{s:I}", "rows", rows)
               : json_pack("{s:n,s:s}", "rows", "error", e.text);
}

void audit_search_print(const json_t *found)
{
    uint64_t rows = answer_number(found, "rows");

    if (!json_is_integer(json_object_get(found, "rows"))) {
        printf(
            "audit: not searched (%s); if it was on, it may still have the subject: quorate audit --like\n",
            answer_text(found, "error"));
    } else if (rows > 0) {
        printf("audit: %" PRIu64
               " %s the subject, until the retention ends; list them with quorate audit --like, "
               "and shorten it with quorate audit --keep\n",
               rows, rows == 1 ? "row still has" : "rows still have");
    }
}
