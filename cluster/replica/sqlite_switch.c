#include "cluster/replica/sqlite_switch.h"

#include <inttypes.h>
#include <string.h>

#include "cluster/context/command_version.h"
#include "cluster/directory/members.h"
#include "raft_glue/applier.h"
#include "storage/sql/build.h"

enum {
    TRANSFER_ELECTIONS = 4,  /* election timeouts between two transfers of leadership */
    REPAIR_BYTES_MAX = 8192, /* of the command; the option has at most 4000 */
    REPAIR_MS = 3600000,
};

void sqlite_switch_init(struct sqlite_switch *s, struct context *c)
{
    static const struct metric gauges[SQLITE_GAUGES] = {
        [SQLITE_GAUGE_DIFFERS] =
            {.kind = METRIC_GAUGE,
             .name = "quorate_sqlite_differs",
             .help = "1 while the node refuses a member for its SQLite or its architecture."},
        [SQLITE_GAUGE_PINNED] =
            {.kind = METRIC_GAUGE,
             .name = "quorate_sqlite_pinned",
             .help = "1 if the node runs the built-in SQLite, and 0 if another, such as the system's."},
        [SQLITE_GAUGE_KEPT] = {.kind = METRIC_GAUGE,
                               .name = "quorate_sqlite_kept",
                               .help = "1 while the cluster cannot switch to the built-in SQLite."},
    };

    memcpy(s->gauges, gauges, sizeof gauges);
    s->context = c;
    buf_init(&s->repair_bytes, REPAIR_BYTES_MAX);
}

void sqlite_switch_close(struct sqlite_switch *s)
{
    buf_close(&s->repair_bytes);
}

/* Each attempt takes long, so entries do not repeat one that has failed. */
uint8_t sqlite_switch_named(const struct sqlite_switch *s)
{
    return !store_keeps_sqlite(s->context->store) || command_version_can_rise(s->context) ? build_pinned()
                                                                                          : 0;
}

bool sqlite_switch_has_old_log(struct sqlite_switch *s)
{
    const struct context *c = s->context;
    uint64_t applied = applier_position(c->applier)->index;
    struct log_entry entry;
    struct error unreadable;
    struct batch batch;

    if (c->raft->meta->snapshot_index > 0 || store_sqlite(c->store) != LINKED_SQLITE) {
        return false;
    }
    for (uint64_t index = 1; s->first_batch == FIRST_BATCH_UNSEEN && index <= applied; index++) {
        if (log_get(c->files->log, index, &entry, &unreadable) != 0) {
            return false;
        }
        if (entry.type == LOG_COMMANDS && batch_decode(entry.data, entry.len, &batch, &unreadable) == 0) {
            s->first_batch = batch.pinned_sqlite == build_pinned() ? FIRST_BATCH_PINNED : FIRST_BATCH_OTHER;
        }
    }
    return s->first_batch == FIRST_BATCH_OTHER;
}

/* ---- the operator's repair ---- */

static int check_repair(const struct batcher_answer *answer, struct error *e)
{
    struct result_sql item;
    struct cursor items;

    if (answer->error.code != Q_OK) {
        return error_copy(e, &answer->error);
    }
    TRY(result_open(answer->result, answer->len, RESULT_SQL, &items, e));
    while (result_next_item(&items, &item)) {
        if (item.item == RESULT_STATEMENT_ERROR) {
            return error_set(e, Q_SQL, "%.*s", (int)cursor_left(&item.text), (const char *)item.text.p);
        }
    }
    return 0;
}

static void on_repaired(struct batcher_command *command, const struct batcher_answer *answer)
{
    struct sqlite_switch *s = CONTAINER_OF(command, struct sqlite_switch, repair);
    struct error e;

    buf_clear(&s->repair_bytes);
    if (check_repair(answer, &e) != 0) {
        context_log(s->context, "sqlite_kept version=%s error=\"option sqlite-repair: %s\"",
                    build_sqlite(store_sqlite(s->context->store)), e.text);
    } else {
        store_retry_sqlite(s->context->store);
    }
}

static void write_repair(struct sqlite_switch *s, const char *sql)
{
    struct error ignored; /* the next tick tries again */

    command_put_sql(&s->repair_bytes, COMMAND_SQL_EXECUTE, COMMAND_TRANSACTION, 1);
    command_put_statement(&s->repair_bytes, sql, strlen(sql), 0);
    s->repair = (struct batcher_command){.bytes = s->repair_bytes.data,
                                         .len = s->repair_bytes.len,
                                         .done = on_repaired,
                                         .time_ms = REPAIR_MS,
                                         .ignores_options = true};
    if (s->repair_bytes.failed == Q_OK && batcher_push(s->context->batcher, &s->repair, &ignored) == 0) {
        s->repaired_term = s->context->raft->term;
    } else {
        buf_clear(&s->repair_bytes);
    }
}

/* ---- the leader ---- */

/* Returns a connected voter of release 0.6.0, or 0. */
static uint64_t find_serving_voter(const struct context *c)
{
    for (unsigned i = 0; i < members_count(c->members); i++) {
        uint64_t id = members_at(c->members, i)->id;

        if (peers_is_previous_release(c->peers, id) && consensus_is_voter(c->consensus, id)) {
            return id;
        }
    }
    return 0;
}

static void switch_as_leader(struct sqlite_switch *s)
{
    struct context *c = s->context;
    const char *repair = c->config->sqlite_repair;
    uint64_t voter = find_serving_voter(c), now = env_now_ms(c->env);
    struct error ignored; /* the next transfer tries again */

    if (voter != 0 && now >= s->transfer_ms) {
        s->transfer_ms = now + TRANSFER_ELECTIONS * (uint64_t)c->config->election_ms;
        (void)consensus_transfer(c->consensus, voter, &ignored);
    }
    if (voter != 0 || batcher_writes_header(c->batcher) || s->repair_bytes.len > 0) {
        return;
    }
    if (sqlite_switch_named(s) != 0) {
        batcher_write_header(c->batcher);
    } else if (repair != NULL && repair[0] != '\0' && s->repaired_term != c->raft->term) {
        write_repair(s, repair);
    }
}

void sqlite_switch_tick(struct sqlite_switch *s)
{
    const struct context *c = s->context;
    const struct store_position *at = applier_position(c->applier);
    bool has_switched = store_sqlite(c->store) == LINKED_SQLITE;

    metric_set(&s->gauges[SQLITE_GAUGE_DIFFERS], peers_refused_member(c->peers) != NULL);
    metric_set(&s->gauges[SQLITE_GAUGE_PINNED], has_switched);
    metric_set(&s->gauges[SQLITE_GAUGE_KEPT], store_keeps_sqlite(c->store));
    /* Below the minimum, version_raise.h writes the entry. */
    if (!has_switched && !command_version_is_below_minimum(c) && c->raft->leads &&
        at->term == c->raft->term && !context_is_stopping(c)) {
        switch_as_leader(s);
    }
}
