#include "stores/key_recorder.h"

#include <xxhash.h>

#include "base/object.h"
#include "stores/call_sql.h"
#include "stores/key_chain.h"

enum { RECORD_TIMEOUT_MS = 10000, RECORD_RETRY_MS = 1000 };

/* A program may also write the results of pseudonym() into the subject column of a rule. */
static const char uses_sql[] =
    "SELECT 1 FROM stored_rules WHERE subject IS NOT NULL OR instr(changes, '\"hash\"') LIMIT 1";

static void submit_record(struct key_recorder *k,
                          void (*done)(struct replica_request *, const struct replica_answer *))
{
    if (k->has_accounts) {
        command_set_rights(&k->command, &(struct rights){.bits = RIGHT_ALL});
    }
    if (command_takes_key(&k->command)) {
        command_add_sender(&k->command, "", 0); /* no sender: it is not in the audit */
    }
    k->is_busy = k->command.failed == Q_OK;
    if (k->is_busy) {
        k->request = (struct replica_request){.command = k->command.data,
                                              .len = k->command.len,
                                              .level = READ_NONE,
                                              .timeout_ms = RECORD_TIMEOUT_MS,
                                              .only_here = true,
                                              .done = done};
        replica_submit(k->replica, &k->request);
    }
}

static void on_recorded(struct replica_request *request, const struct replica_answer *answer)
{
    struct key_recorder *k = CONTAINER_OF(request, struct key_recorder, request);
    struct cursor body;
    struct error ignored;

    k->is_busy = false;
    if (answer->error.code == Q_OK &&
        result_open(answer->result, answer->len, RESULT_SQL, &body, &ignored) == 0 &&
        !result_has_statement_error(body)) {
        k->recorded = k->wanted;
        k->retry_ms = 0;
    }
}

/* A statement fails if its table does not exist yet. */
static void on_chain_read(struct replica_request *request, const struct replica_answer *answer)
{
    static const char make_tables[] = "CALL rule.fill('')";
    struct key_recorder *k = CONTAINER_OF(request, struct key_recorder, request);
    struct buf sql = {.max = SIZE_MAX};
    struct result_sql item;
    struct key_chain chain;
    struct cursor body, rows = {};
    struct error ignored;

    k->is_busy = false;
    if (answer->error.code != Q_OK ||
        result_open(answer->result, answer->len, RESULT_SQL, &body, &ignored) != 0) {
        return;
    }
    bool uses_first = result_next_item(&body, &item) && result_skip_rows(&body, &item) > 0;
    if (result_next_item(&body, &item) && item.item == RESULT_ROWS) {
        rows = body;
    }
    key_chain_init(&chain, k->replica);
    key_chain_read(&chain, rows);
    key_chain_put_missing(&chain, rows, uses_first, &sql);
    if (sql.failed == Q_OK && sql.len == 0) {
        k->recorded = k->wanted;
        k->retry_ms = 0;
    } else if (sql.failed == Q_OK) {
        buf_clear(&k->command);
        command_put_sql(&k->command, COMMAND_SQL_EXECUTE, COMMAND_TRANSACTION, 2);
        command_put_statement(&k->command, make_tables, sizeof make_tables - 1, 0);
        command_put_statement(&k->command, (const char *)sql.data, sql.len, 0);
        submit_record(k, on_recorded);
    }
    buf_close(&sql);
}

bool key_recorder_tick(struct key_recorder *k, uint64_t rules, uint64_t now_ms)
{
    struct pseudonym_key key;
    unsigned secrets = 0;

    if (k->is_busy || now_ms < k->retry_ms) { /* sweeps go on after a failure, as on a full disk */
        return k->is_busy;
    }
    if (rules == 0 && !pseudonym_key_of(k->replica, 1, &key)) {
        return false;
    }
    for (k->wanted = rules; pseudonym_key_of(k->replica, secrets, &key); secrets++) {
        k->wanted = XXH3_64bits_withSeed(key.bytes, sizeof key.bytes, k->wanted);
    }
    if (secrets == 0 || k->wanted == k->recorded) {
        return false;
    }
    k->retry_ms = now_ms + RECORD_RETRY_MS;
    k->command.max = SIZE_MAX;
    buf_clear(&k->command);
    command_put_sql(&k->command, COMMAND_SQL_QUERY, 0, 2);
    call_sql_put_statement(&k->command, uses_sql, NULL, 0);
    call_sql_put_statement(&k->command, KEY_CHAIN_SQL, NULL, 0);
    submit_record(k, on_chain_read);
    return true;
}

void key_recorder_close(struct key_recorder *k)
{
    buf_close(&k->command);
}
