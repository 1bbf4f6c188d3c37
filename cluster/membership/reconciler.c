#include "cluster/membership/reconciler.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/shorten.h"
#include "cluster/context/handover.h"

enum { RETRY_MS = 500 /* after a step that failed */, RECORD_MS = 5000 };

static const char *const step_names[] = {"rest", "record",   "remove",  "hand_over",
                                         "add",  "catch_up", "promote", "demote"};

static enum member_role role_in(const struct consensus_member *members, unsigned count, uint64_t id)
{
    for (unsigned i = 0; i < count; i++) {
        if (members[i].id == id) {
            return members[i].role == CONSENSUS_VOTER ? ROLE_VOTER : ROLE_STANDBY;
        }
    }
    return ROLE_OUT;
}

enum member_role reconciler_role(const struct consensus *c, uint64_t id)
{
    struct consensus_member members[PEERS_MAX];

    return role_in(members, consensus_members(c, members, PEERS_MAX), id);
}

static void log_role(const struct reconciler *r, uint64_t id, enum member_role role)
{
    static const char *const names[] = {"out", "standby", "voter"};
    enum member_role was = role_in(r->logged, r->logged_count, id);

    if (was != role) {
        context_log(r->context, "%s id=%" PRIu64 " role=%s was=%s",
                    was == ROLE_STANDBY && role == ROLE_VOTER ? "member_promoted" : "member_role", id,
                    names[role], names[was]);
    }
}

static void log_configuration(struct reconciler *r)
{
    struct consensus_member now[PEERS_MAX];
    unsigned count = consensus_members(r->context->consensus, now, PEERS_MAX);

    for (unsigned i = 0; i < count && r->logged_count > 0; i++) {
        log_role(r, now[i].id, role_in(now, count, now[i].id));
    }
    for (unsigned i = 0; i < r->logged_count && count > 0; i++) {
        if (role_in(now, count, r->logged[i].id) == ROLE_OUT) {
            log_role(r, r->logged[i].id, ROLE_OUT);
        }
    }
    memcpy(r->logged, now, sizeof now);
    r->logged_count = count;
}

static void on_recorded(struct proposal *p, const struct error *failed)
{
    struct reconciler *r = CONTAINER_OF(p, struct reconciler, record);

    assert(r->recording);
    r->recording = false;
    if (failed != NULL && !r->context->dead) {
        context_log(r->context, "steward_failed step=record id=%" PRIu64 " error=\"%s\"", p->change.id,
                    failed->text);
    }
}

/* Writes into the table that member ID is removed. */
static void record_removed(struct reconciler *r, uint64_t id)
{
    const struct member *m = members_find(r->context->members, id);

    assert(!r->recording);
    if (m == NULL) {
        return;
    }
    snprintf(r->record_address, sizeof r->record_address, "%s", m->address);
    r->recording = true;
    r->record = (struct proposal){
        .change = {.kind = MEMBER_STATE,
                   .id = id,
                   .state = MEMBER_REMOVED,
                   .address = cursor_of(r->record_address, strlen(r->record_address))},
        .count = 1,
        .deadline_ms = env_now_ms(r->context->env) + RECORD_MS,
        .done = on_recorded,
    };
    changes_propose(r->changes, &r->record);
}

static int take_step(struct reconciler *r, const struct policy_step *step, struct error *e)
{
    switch (step->kind) {
    case POLICY_NO_STEP: break;
    case POLICY_RECORD: record_removed(r, step->id); break;
    case POLICY_REMOVE: return consensus_change(r->context->consensus, CONSENSUS_REMOVE, step->id, e);
    case POLICY_TRANSFER: return consensus_transfer(r->context->consensus, step->id, e);
    case POLICY_ADD: return consensus_change(r->context->consensus, CONSENSUS_ADD, step->id, e);
    case POLICY_CATCH_UP: return consensus_catch_up(r->context->consensus, step->id, e);
    case POLICY_PROMOTE: return consensus_change(r->context->consensus, CONSENSUS_PROMOTE, step->id, e);
    case POLICY_DEMOTE: return consensus_change(r->context->consensus, CONSENSUS_DEMOTE, step->id, e);
    }
    return 0;
}

void reconciler_tick(struct reconciler *r)
{
    uint64_t now = env_now_ms(r->context->env);
    const struct policy_view *view;
    struct policy_step step;
    struct error e;

    log_configuration(r);
    if (!r->context->raft->leads) {
        r->waits[0] = '\0';
        return;
    }
    if (r->context->stopping || now < r->retry_at_ms || !r->context->raft->settled ||
        r->changes->view(r->context, NULL, &view, &e) != 0) {
        return;
    }
    policy_next_step(view, &step);
    shorten_printf(r->waits, sizeof r->waits, "%s", step.waits);
    if (step.kind == POLICY_RECORD && r->recording) {
        return; /* other steps do not wait for the record, which may need the voter that they bring */
    }
    if (step.kind == POLICY_TRANSFER && !handover_may_begin(r->context)) {
        return;
    }
    int rv = take_step(r, &step, &e);
    if (rv != 0) {
        r->retry_at_ms = now + RETRY_MS;
        context_log(r->context, "steward_failed step=%s id=%" PRIu64 " error=\"%s\"", step_names[step.kind],
                    step.id, e.text);
    } else if (step.kind != POLICY_NO_STEP) {
        context_log(r->context, "steward step=%s id=%" PRIu64, step_names[step.kind], step.id);
    }
    if (rv == 0 && step.because != NULL) {
        context_log(r->context, "vote_moved from=%" PRIu64 " because=%s", step.id, step.because);
    }
}
