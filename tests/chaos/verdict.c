#include "tests/chaos/verdict.h"

#include <string.h>

#include "clients/c/answer.h"
#include "clients/c/memory.h"
#include "env/clock.h"
#include "env/text_file.h"
#include "tests/chaos/ask.h"
#include "tests/chaos/bank.h"
#include "tests/chaos/clients.h"
#include "tests/chaos/node_faults.h"

enum { ANSWER_MS = 10000, PAUSE_MS = 5, LOG_BYTES_MAX = 1 << 30 };

struct judging {
    struct chaos_run *run;
    const struct history *history;
    struct asker *askers[NETWORK_NODES_MAX];
    uint64_t until_ms;
};

/* A node whose disk was full must accept writes again, too. */
static bool wait_for_write(struct judging *j, unsigned i)
{
    const struct ask put = {"PUT", "/v1/kv/" CLIENTS_NAMESPACE "/peace", NULL, "1", ANSWER_MS};

    for (const struct ask_response *r; (r = ask(j->askers[i], put))->status != 200; clock_pause(PAUSE_MS)) {
        if (clock_ms() > j->until_ms) {
            chaos_run_fail(j->run, "the healed node %u accepts no write: status %d, %s", i + 1, r->status,
                           r->body);
            return false;
        }
    }
    return true;
}

static bool wait_for_rest(struct judging *j)
{
    uint64_t first = 0;

    for (unsigned i = 0; i < j->run->cluster.count; clock_pause(PAUSE_MS)) {
        json_t *status = ask_status(j->askers[i], ANSWER_MS);
        uint64_t applied = answer_number(status, "applied");
        bool rests = answer_flag(status, "ready") && (i == 0 || applied == first) &&
                     applied == answer_number(json_object_get(status, "log"), "last");

        json_decref(status);
        if (!rests && clock_ms() > j->until_ms) {
            chaos_run_fail(j->run, "the healed node %u does not apply the whole log", i + 1);
            return false;
        }
        first = applied;
        i = rests ? i + 1 : 0;
    }
    return true;
}

/* Reads a key at node I, or runs the statements of BODY. After a failure the result is empty. */
static const struct ask_response *read_at(struct judging *j, unsigned i, const char *target, const char *body)
{
    const struct ask_response *r =
        ask(j->askers[i], (struct ask){body != NULL ? "POST" : "GET", target, NULL, body, ANSWER_MS});

    if (r->status != 200 && (r->status != 404 || body != NULL)) {
        chaos_run_fail(j->run, "node %u responds to %s with %d at the end", i + 1, target, r->status);
    }
    return r;
}

static void judge_history(struct judging *j, unsigned i)
{
    struct final_state final = {};
    char text[512];

    for (unsigned key = 0; key < HISTORY_KEYS; key++) {
        snprintf(text, sizeof text, "/v1/kv/" CLIENTS_NAMESPACE "/key%u?level=none", key);
        const struct ask_response *r = read_at(j, i, text, NULL);
        final.keys[key].version = r->version;
        final.keys[key].value = strtoull(r->body, NULL, 10);
    }
    for (unsigned list = 0; list < HISTORY_LISTS; list++) {
        uint32_t items;

        bank_read_list(text, sizeof text, list);
        const struct ask_response *r = read_at(j, i, "/db/query?level=none", text);
        final.lists[list].list = bank_list(r->body, r->len, &items);
        final.lists[list].items = items;
    }
    if (!history_check(j->history, &final, text, sizeof text)) {
        chaos_run_fail(j->run, "with what node %u holds at the end: %s", i + 1, text);
    }
    for (unsigned list = 0; list < HISTORY_LISTS; list++) {
        free(final.lists[list].list);
    }
}

static void judge_bank(struct judging *j, unsigned i)
{
    char *ledger =
        memory_or_end(strdup(read_at(j, i, "/db/query?level=none", "[\"" BANK_LEDGER_SQL "\"]")->body));
    const char *sums = read_at(j, i, "/db/query?level=none", "[\"" BANK_ACCOUNTS_SQL "\"]")->body;
    char text[512];

    if (!bank_check(j->history, ledger, sums, text, sizeof text)) {
        chaos_run_fail(j->run, "node %u at the end: %s", i + 1, text);
    }
    free(ledger);
}

static void judge_log(struct chaos_run *r, unsigned i)
{
    char secret[256] = "";
    const char *const never[] = {"Sanitizer", "runtime error:", secret};
    struct error e;
    struct buf log;

    (void)text_file_line(r->cluster.secret, secret, sizeof secret);
    buf_init(&log, LOG_BYTES_MAX);
    chaos_run_must(r, text_file_read(r->cluster.nodes[i].log, "", TEXT_FILE_ANY, &log, &e), &e);
    for (size_t k = 0; k < sizeof never / sizeof never[0] && log.len > 0; k++) {
        if (memmem(log.data, log.len, never[k], strlen(never[k])) != NULL) {
            chaos_run_fail(r, "the log of node %u contains \"%s\"", i + 1, never[k]);
        }
    }
    buf_close(&log);
}

void verdict(struct chaos_run *r, const struct history *history)
{
    struct judging j = {.run = r, .history = history, .until_ms = clock_ms() + r->config->ready_ms};
    bool is_well = true;

    for (unsigned i = 0; i < r->cluster.count; i++) {
        j.askers[i] = asker_new(&r->cluster, &r->cluster.nodes[i]);
        is_well = is_well && wait_for_write(&j, i);
    }
    is_well = is_well && wait_for_rest(&j);
    for (unsigned i = 0; i < r->cluster.count; i++) {
        if (is_well) {
            judge_history(&j, i);
            judge_bank(&j, i);
        }
        asker_free(j.askers[i]);
    }
    for (unsigned i = 0; i < r->cluster.count && is_well; i++) {
        node_faults_stop(r, i);
        judge_log(r, i);
    }
}
