#include "cluster/integrity/content_check.h"

#include <inttypes.h>
#include <string.h>

#include "cluster/context/command_version.h"
#include "cluster/requests/requests.h"
#include "storage/command/abilities.h"

enum {
    AGAIN_MS = 30 * 1000, /* the first time, then twice as long each time: */
    AGAIN_MAX_MS = 60 * 60 * 1000,
    /* The wait for an entry that counts tables. Its request may get lost, and the check holds up a vacuum. */
    WAIT_MS = 30 * 1000,
    WAIT_SCANS = 20, /* and so many times as long as the scan of all tables took */
};

#define OLDER_MEMBER "a member is of an older release, or was not met yet: it may not know how to count anew"

/* ---- the end ---- */

static void content_check_end(struct content_check *c, enum replica_verdict verdict, const char *why)
{
    static const char *const words[] = {
        [REPLICA_CONTENT_RIGHT] = "digest_corrected",
        [REPLICA_CONTENT_WRONG] = "content_wrong",
        [REPLICA_CONTENT_OPEN] = "digest_unproven",
    };
    struct replica_check *check = c->check;

    c->step = CORRECTION_NOT;
    c->check = NULL;
    c->delay_ms = verdict != REPLICA_CONTENT_OPEN ? 0
                  : c->delay_ms == 0              ? AGAIN_MS
                  : c->delay_ms < AGAIN_MAX_MS    ? 2 * c->delay_ms
                                                  : AGAIN_MAX_MS;
    c->again_ms = c->delay_ms != 0 ? env_now_ms(c->context->env) + c->delay_ms : 0;
    if (verdict != c->logged || verdict != REPLICA_CONTENT_OPEN) {
        context_log(c->context, "%s differing=\"%s\" reason=\"%s\"", words[verdict], c->differing, why);
    }
    c->logged = verdict;
    if (check != NULL) {
        c->busy = false;
        check->verdict = verdict;
        check->done(check, NULL);
    }
}

/* ---- the entries ---- */

static void answered(struct replica_request *request, const struct replica_answer *answer)
{
    struct content_check *c = CONTAINER_OF(request, struct content_check, request);

    c->index = answer->index;
    if (answer->error.code != Q_OK) {
        content_check_end(c, REPLICA_CONTENT_OPEN, answer->error.text);
    } else {
        c->step = c->step == CORRECTION_RAISING ? CORRECTION_RAISED : CORRECTION_COUNTED;
    }
}

static void content_check_submit(struct content_check *c, enum correction_step step)
{
    c->step = step;
    buf_close(&c->command);
    buf_init(&c->command, 4096);
    if (step == CORRECTION_RAISING) {
        command_put_sql(&c->command, COMMAND_SQL_EXECUTE, 0, 1);
        command_put_statement(&c->command, "", 0, 0);
    } else {
        command_put_recount(&c->command, &c->recount);
    }
    c->request = (struct replica_request){.command = c->command.data,
                                          .len = c->command.len,
                                          .timeout_ms = WAIT_MS + c->delay_ms + WAIT_SCANS * c->scan_ms,
                                          .done = answered};
    requests_submit(c->context->requests, &c->request);
}

static void begin_content_check(struct content_check *c)
{
    if (command_version_has(applier_position(c->context->applier)->command_version, ABILITY_RECOUNT)) {
        content_check_submit(c, CORRECTION_COUNTING);
    } else if (command_version_has(command_version_next(c->context), ABILITY_RECOUNT)) {
        content_check_submit(c, CORRECTION_RAISING);
    } else {
        content_check_end(c, REPLICA_CONTENT_OPEN, OLDER_MEMBER);
    }
}

static void content_check_go_on(struct content_check *c)
{
    bool applied = applier_position(c->context->applier)->index >= c->index;

    if (c->wrong != NULL) {
        content_check_end(c, REPLICA_CONTENT_WRONG, c->wrong);
    } else if (c->step == CORRECTION_RAISED && applied) {
        if (command_version_has(applier_position(c->context->applier)->command_version, ABILITY_RECOUNT)) {
            content_check_submit(c, CORRECTION_COUNTING);
        } else {
            content_check_end(c, REPLICA_CONTENT_OPEN, OLDER_MEMBER);
        }
    } else if (c->step == CORRECTION_COUNTED && applied) {
        uint8_t digest[DIGEST_BYTES];
        bool known = applier_digest(c->context->applier, c->index, digest);
        c->agreed = false;
        if (!known || divergence_compare(c->context->divergence, c->index)) {
            c->step = CORRECTION_COMPARING;
        }
    } else if (c->step == CORRECTION_COMPARING && !divergence_compares(c->context->divergence)) {
        content_check_end(c, c->agreed ? REPLICA_CONTENT_RIGHT : REPLICA_CONTENT_OPEN,
                          c->agreed ? "the content is that of the others"
                                    : "no majority has the same content");
    }
}

void content_check_abandon(struct content_check *c)
{
    if (c->step != CORRECTION_NOT) {
        content_check_end(c, REPLICA_CONTENT_OPEN, "this node is stopping");
    }
}

static void own_done(UNUSED struct replica_check *check, UNUSED const struct error *failed)
{
    /* the log has it all */
}

void content_check_tick(struct content_check *c)
{
    uint64_t now = env_now_ms(c->context->env);
    struct error ignored;

    if (c->context->stopping && c->step != CORRECTION_NOT && c->step != CORRECTION_RAISING &&
        c->step != CORRECTION_COUNTING) {
        content_check_end(c, REPLICA_CONTENT_OPEN, "this node is stopping");
    } else if (c->step != CORRECTION_NOT) {
        content_check_go_on(c);
    } else if (c->context->stopping || c->busy) {
        return;
    } else if (c->again_ms != 0 && now >= c->again_ms) {
        begin_content_check(c);
    } else if (c->wanted && consensus_leader(c->context->consensus) != 0) {
        c->own.done = own_done;
        c->wanted = content_check_begin(c, &c->own, &ignored) != 0;
    }
}

/* ---- the scan ---- */

static void check_on_thread(struct env_work *work)
{
    struct replica_check *check = CONTAINER_OF(work, struct replica_check, work);

    store_check(check->owner->context->store, &check->found, &check->error);
}

static void check_done(struct env_work *work)
{
    struct replica_check *check = CONTAINER_OF(work, struct replica_check, work);
    struct content_check *c = check->owner;
    bool failed = check->error.code != Q_OK;

    c->scan_ms = env_now_ms(c->context->env) - c->scan_began_ms;
    context_log(c->context, "checked index=%" PRIu64 " ok=%d differing=\"%s\"%s%s", check->found.index,
                check->found.ok, check->found.differing, failed ? " error=" : "",
                failed ? check->error.text : "");
    if (failed && check->error.code == Q_CORRUPT) {
        c->page_bad(c->context, &check->error);
    }
    if (!failed && check->found.index >= c->scan_from) {
        c->scan = check->found.ok ? SCAN_RIGHT : SCAN_WRONG;
    }
    if (!failed && !check->found.ok && !c->context->dead) {
        c->check = check;
        c->recount = check->found.recount;
        memcpy(c->differing, check->found.differing, sizeof c->differing);
        if (c->wrong != NULL) {
            content_check_end(c, REPLICA_CONTENT_WRONG, c->wrong);
        } else if (c->context->stopping) {
            content_check_end(c, REPLICA_CONTENT_OPEN, "this node is stopping");
        } else {
            begin_content_check(c);
        }
        return;
    }
    c->again_ms = failed ? c->again_ms : 0;
    c->busy = false;
    check->verdict = failed || check->found.ok ? REPLICA_CONTENT_RIGHT : REPLICA_CONTENT_OPEN;
    check->done(check, failed ? &check->error : NULL);
}

int content_check_begin(struct content_check *c, struct replica_check *check, struct error *e)
{
    TRY(context_check(c->context, e));
    if (c->busy || c->step != CORRECTION_NOT) {
        return error_set(e, Q_BUSY, "the database is being checked already");
    }
    c->busy = true;
    c->scan_began_ms = env_now_ms(c->context->env);
    check->owner = c;
    check->error = (struct error){.code = Q_OK};
    check->found = (struct store_check){.ok = false};
    check->work = (struct env_work){.run = check_on_thread, .done = check_done, .thread = ENV_SCAN};
    env_run(c->context->env, &check->work);
    return 0;
}

void content_check_disputed(struct content_check *c, uint64_t index)
{
    c->miscounted = c->noted.asked && c->noted.wrong && c->noted.index == index;
    c->scan = c->miscounted ? SCAN_WRONG : SCAN_NOT;
    c->scan_from = index;
    c->wanted = !c->miscounted;
}

void content_check_settled(struct content_check *c)
{
    c->miscounted = false;
    c->scan = SCAN_NOT;
    c->scan_from = 0;
}

/* ---- recounts that entries of the log have made ---- */

void content_check_applied(struct content_check *c)
{
    struct store_recount last;

    store_last_recount(c->context->store, &last);
    if (last.index == c->noted.index) {
        return;
    }
    c->noted = last;
    c->miscounted |= last.asked && last.wrong && c->context->divergence->disputed;
    if (last.index != 0 && last.wrong) {
        divergence_corrected(c->context->divergence);
        context_log(c->context,
                    "digest_replaced index=%" PRIu64 " differing=\"%s\" reason=\"it did not match the rows\"",
                    last.index, last.tables);
    }
}

enum divergence_count content_check_counted(void *ctx, uint64_t index)
{
    const struct content_check *c = ((struct context *)ctx)->check;

    if (index != c->noted.index || !c->noted.asked) {
        return DIVERGENCE_NOT_COUNTED;
    }
    if (c->noted.wrong) {
        return DIVERGENCE_WRONG;
    }
    if (!c->context->divergence->disputed) {
        return DIVERGENCE_RIGHT;
    }
    return c->miscounted || c->scan == SCAN_WRONG ? DIVERGENCE_WRONG
           : c->scan == SCAN_NOT                  ? DIVERGENCE_COUNTING
                                                  : DIVERGENCE_RIGHT;
}
