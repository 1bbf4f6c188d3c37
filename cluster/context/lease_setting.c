#include "cluster/context/lease_setting.h"

#include "raft_glue/applier.h"

uint64_t lease_setting_logged_ms(void *ctx)
{
    const struct context *c = ctx;

    for (uint64_t index = log_last(c->files->log); index >= log_first(c->files->log); index--) {
        struct log_entry entry;
        struct batch batch;
        struct error ignored;

        if (log_get(c->files->log, index, &entry, &ignored) != 0) {
            return BATCH_LEASE_MAX_MS;
        }
        if (entry.type == LOG_COMMANDS) {
            return batch_decode(entry.data, entry.len, &batch, &ignored) == 0 ? batch.lease_ms
                                                                              : BATCH_LEASE_MAX_MS;
        }
    }
    return applier_position(c->applier)->lease_ms;
}

/* An applied entry of this term shows that the log has no batch after the database's, except this leader's.
 */
void lease_setting_tick(const struct context *c)
{
    const struct store_position *at = applier_position(c->applier);
    uint16_t option = c->config->read_lease_ms;

    if (option == 0 || !c->raft->leads || at->term != c->raft->term) {
        return;
    }
    leader_reads_allow_lease(c->reads, option < at->lease_ms ? option : at->lease_ms);
    if (at->lease_ms < option && !batcher_conditions(c->batcher).may_refuse && !context_is_stopping(c)) {
        batcher_write_header(c->batcher);
    }
}
