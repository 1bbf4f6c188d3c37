#include "cluster/streams/commits.h"

#include <assert.h>

#include "raft_glue/applier.h"
#include "storage/engine/store.h"

enum { ROUND_MAX = 64 };

static void poll_commits(struct commits *cs);

static struct commit *commit_at(struct list *link)
{
    return CONTAINER_OF(link, struct commit, link);
}

/* Those that were refused come first. NULL: none waits. */
static struct commit *take_next(struct commits *cs)
{
    struct list *link = list_empty(&cs->refused) ? list_pop(&cs->waiting) : list_pop(&cs->refused);

    if (link == NULL) {
        return NULL;
    }
    commit_at(link)->waits = false;
    return commit_at(link);
}

static bool any_waits(const struct commits *cs)
{
    return !list_empty(&cs->waiting) || !list_empty(&cs->refused);
}

static void queue_commit(struct commit *c, struct list *queue)
{
    c->waits = true;
    list_push(queue, &c->link);
}

static void tell_check(struct commits *cs, struct commit *c, enum open_transaction_check check)
{
    cs->flying += check == CHECK_PASSED;
    cs->keeps_turn = cs->keeps_turn || (check == CHECK_PASSED && c->was_refused);
    c->checked(c, check);
}

/* ---- a round ---- */

static void check_on_thread(struct env_work *work)
{
    struct commits *cs = CONTAINER_OF(work, struct commits, work);
    bool has_failed = !head_enter(cs->head, cs->begins_anew) && cs->begins_anew;

    LIST_EACH (&cs->checking, link) {
        struct commit *c = commit_at(link);

        c->check = has_failed ? CHECK_FAILED : head_check(cs->head, c->open, c->rights);
    }
    head_leave(cs->head);
}

/* Single writes go behind the COMMITs that are on their way. An exclusive transaction waits until those have
 * landed. */
static void give_up_turn(struct commits *cs)
{
    cs->has_turn = cs->head_is_open = false;
    turn_let_writes_pass(cs->context->turn, cs->flying);
    if (cs->flying > 0) {
        turn_share(cs->context->turn, &cs->writes);
    }
    turn_leave(cs->context->turn, &cs->turn);
}

static void round_done(struct env_work *work)
{
    struct commits *cs = CONTAINER_OF(work, struct commits, work);
    struct list *link;

    while ((link = list_pop(&cs->checking)) != NULL) {
        struct commit *c = commit_at(link);

        if (c->check == CHECK_LATER) {
            cs->head_is_open = false;
            queue_commit(c, &cs->refused);
        } else {
            tell_check(cs, c, c->check);
        }
    }
    cs->is_checking = false;
    if (turn_waiting(cs->context->turn) > 0 && !cs->keeps_turn) {
        give_up_turn(cs);
    }
    poll_commits(cs);
}

/* A COMMIT that is alone needs no check if nothing was applied since its snapshot. */
static void start_round(struct commits *cs)
{
    struct commit *c = take_next(cs);

    if (cs->flying == 0 && !any_waits(cs) &&
        open_transaction_is_current(c->open, applier_position(cs->context->applier)->index)) {
        cs->head_is_open = false;
        tell_check(cs, c, CHECK_PASSED);
        return;
    }
    if (cs->head == NULL && (cs->head = head_new(store_transactions(cs->context->store))) == NULL) {
        tell_check(cs, c, CHECK_FAILED);
        return;
    }
    for (unsigned count = 1; c != NULL; c = count++ < ROUND_MAX ? take_next(cs) : NULL) {
        list_push(&cs->checking, &c->link);
    }
    cs->begins_anew = cs->flying == 0;
    cs->is_checking = cs->head_is_open = true;
    cs->work = (struct env_work){
        .run = check_on_thread, .done = round_done, .thread = ENV_TRANSACTION, .is_urgent = true};
    env_run(cs->context->env, &cs->work);
}

/* ---- the turn ---- */

/* False: nothing more can be done now. IS_NEW: the turn has just come, so others may wait. */
static bool take_step(struct commits *cs, bool is_new)
{
    struct turn *turn = cs->context->turn;

    if (cs->is_checking) {
        return false;
    }
    if (cs->flying == 0) {
        cs->keeps_turn = false;
        turn_leave(turn, &cs->writes);
    }
    if (!cs->has_turn && !any_waits(cs)) {
        turn_leave(turn, &cs->turn);
        return false;
    }
    if (!cs->has_turn) {
        cs->has_turn = !turn_is_asked_by(&cs->turn) && turn_take(turn, &cs->turn);
        return cs->has_turn;
    }
    bool others_wait = !is_new && turn_waiting(turn) > 0;
    if ((others_wait && !cs->keeps_turn) || (cs->flying == 0 && !any_waits(cs))) {
        give_up_turn(cs);
        return true;
    }
    if (others_wait || !any_waits(cs) || (cs->flying > 0 && !cs->head_is_open)) {
        return false;
    }
    start_round(cs);
    return true;
}

static void run_steps(struct commits *cs, bool is_new)
{
    if (cs->is_polling) {
        return;
    }
    cs->is_polling = true;
    for (; take_step(cs, is_new); is_new = false) {
    }
    cs->is_polling = false;
}

static void poll_commits(struct commits *cs)
{
    run_steps(cs, false);
}

static void on_turn(struct turn_ticket *ticket, bool has)
{
    struct commits *cs = CONTAINER_OF(ticket, struct commits, turn);
    struct commit *c;

    cs->has_turn = has;
    while (!has && (c = take_next(cs)) != NULL) {
        tell_check(cs, c, CHECK_LATER);
    }
    run_steps(cs, true);
}

/* ---- COMMITs ---- */

void commits_check(struct commits *cs, struct commit *c)
{
    queue_commit(c, &cs->waiting);
    poll_commits(cs);
}

bool commits_withdraw(struct commits *cs, struct commit *c)
{
    if (!c->waits) {
        return false;
    }
    c->waits = false;
    list_remove(&c->link);
    poll_commits(cs);
    return true;
}

void commits_landed(struct commits *cs, struct commit *c, bool done, bool again)
{
    assert(cs->flying > 0);
    cs->flying--;
    cs->head_is_open = cs->head_is_open && done;
    if (again) {
        c->was_refused = true;
        queue_commit(c, &cs->refused);
    }
    poll_commits(cs);
}

void commits_init(struct commits *cs)
{
    list_init(&cs->refused);
    list_init(&cs->waiting);
    list_init(&cs->checking);
    cs->turn = (struct turn_ticket){.called = on_turn, .alone = true, .of_commits = true};
}

void commits_close(struct commits *cs)
{
    head_free(cs->head);
}
