#include "cluster/transactions/validation_queue.h"

#include <assert.h>

#include "base/transitions.h"
#include "raft_glue/applier.h"
#include "storage/engine/store.h"

enum { ROUND_MAX = 64 };

static const struct transitions transitions[COMMIT_STATES] = {
    TRANSITIONS_FROM("commits", COMMIT_OUT, COMMIT_WAITING),
    TRANSITIONS_FROM("commits", COMMIT_WAITING, COMMIT_CHECKING, COMMIT_OUT),
    TRANSITIONS_FROM("commits", COMMIT_CHECKING, COMMIT_PENDING, COMMIT_WAITING, COMMIT_OUT),
    TRANSITIONS_FROM("commits", COMMIT_PENDING, COMMIT_WAITING, COMMIT_OUT),
};

static void poll_commits(struct commits *cs);

static void set_state(struct commits *cs, struct commit *c, enum commit_state state)
{
    transitions_check(&transitions[c->state], state, &cs->broken);
    c->state = state;
}

static struct commit *commit_at(struct list *link)
{
    return CONTAINER_OF(link, struct commit, link);
}

/* Refused COMMITs come first. Returns NULL if no COMMIT is waiting. */
static struct commit *take_next(struct commits *cs)
{
    struct list *link = list_empty(&cs->refused) ? list_pop(&cs->waiting) : list_pop(&cs->refused);

    if (link == NULL) {
        return NULL;
    }
    set_state(cs, commit_at(link), COMMIT_CHECKING);
    return commit_at(link);
}

static bool has_waiting(const struct commits *cs)
{
    return !list_empty(&cs->waiting) || !list_empty(&cs->refused);
}

static void queue_commit(struct commits *cs, struct commit *c, struct list *queue)
{
    assert(c->state != COMMIT_WAITING);
    set_state(cs, c, COMMIT_WAITING);
    list_push(queue, &c->link);
}

static void complete_check(struct commits *cs, struct commit *c, enum open_transaction_check check)
{
    set_state(cs, c, check == CHECK_PASSED ? COMMIT_PENDING : COMMIT_OUT);
    cs->pending += check == CHECK_PASSED;
    cs->keeps_turn = cs->keeps_turn || (check == CHECK_PASSED && c->was_refused);
    c->checked(c, check);
}

/* ---- a round ---- */

static void check_on_thread(struct env_work *work)
{
    struct commits *cs = CONTAINER_OF(work, struct commits, work);
    bool has_failed = !head_enter(cs->head, cs->resets_head) && cs->resets_head;

    LIST_EACH (&cs->checking, link) {
        struct commit *c = commit_at(link);

        c->check = has_failed ? CHECK_FAILED : head_check(cs->head, c->open, c->rights);
    }
    head_leave(cs->head);
}

/* Single writes may follow the pending COMMITs into the log. An exclusive transaction waits until those
 * COMMITs have ended. */
static void release_turn(struct commits *cs)
{
    assert(cs->has_turn);
    cs->has_turn = cs->head_is_open = false;
    turn_let_writes_pass(cs->context->turn, cs->pending);
    if (cs->pending > 0) {
        turn_share(cs->context->turn, &cs->writes);
    }
    turn_leave(cs->context->turn, &cs->turn);
}

static void round_done(struct env_work *work)
{
    struct commits *cs = CONTAINER_OF(work, struct commits, work);
    struct list *link;

    assert(cs->is_checking);
    while ((link = list_pop(&cs->checking)) != NULL) {
        struct commit *c = commit_at(link);

        if (c->check == CHECK_LATER) {
            cs->head_is_open = false;
            queue_commit(cs, c, &cs->refused);
        } else {
            complete_check(cs, c, c->check);
        }
    }
    cs->is_checking = false;
    if (turn_waiting(cs->context->turn) > 0 && !cs->keeps_turn) {
        release_turn(cs);
    }
    poll_commits(cs);
}

/* A single COMMIT needs no check if nothing was applied since its snapshot. */
static void start_round(struct commits *cs)
{
    struct commit *c = take_next(cs);

    assert(cs->has_turn);
    assert(!cs->is_checking);
    if (cs->pending == 0 && !has_waiting(cs) &&
        open_transaction_is_current(c->open, applier_position(cs->context->applier)->index)) {
        cs->head_is_open = false;
        complete_check(cs, c, CHECK_PASSED);
        return;
    }
    if (cs->head == NULL && (cs->head = head_new(store_transactions(cs->context->store))) == NULL) {
        complete_check(cs, c, CHECK_FAILED);
        return;
    }
    for (unsigned count = 1; c != NULL; c = count++ < ROUND_MAX ? take_next(cs) : NULL) {
        list_push(&cs->checking, &c->link);
    }
    cs->resets_head = cs->pending == 0;
    cs->is_checking = cs->head_is_open = true;
    cs->work = (struct env_work){
        .run = check_on_thread, .done = round_done, .thread = ENV_TRANSACTION, .is_urgent = true};
    env_run(cs->context->env, &cs->work);
}

/* ---- the turn ---- */

/* Returns false if nothing more can be done now. IS_NEW is true if the turn was just granted: a round then
 * starts even if others are waiting. */
static bool take_step(struct commits *cs, bool is_new)
{
    struct turn *turn = cs->context->turn;

    if (cs->is_checking) {
        return false;
    }
    if (cs->pending == 0) {
        cs->keeps_turn = false;
        turn_leave(turn, &cs->writes);
    }
    if (!cs->has_turn && !has_waiting(cs)) {
        turn_leave(turn, &cs->turn);
        return false;
    }
    if (!cs->has_turn) {
        cs->has_turn = !turn_is_requested(&cs->turn) && turn_take(turn, &cs->turn);
        return cs->has_turn;
    }
    bool others_wait = !is_new && turn_waiting(turn) > 0;
    if ((others_wait && !cs->keeps_turn) || (cs->pending == 0 && !has_waiting(cs))) {
        release_turn(cs);
        return true;
    }
    if (others_wait || !has_waiting(cs) || (cs->pending > 0 && !cs->head_is_open)) {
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
        complete_check(cs, c, CHECK_LATER);
    }
    run_steps(cs, true);
}

/* ---- COMMITs ---- */

void commits_check(struct commits *cs, struct commit *c)
{
    queue_commit(cs, c, &cs->waiting);
    poll_commits(cs);
}

bool commits_withdraw(struct commits *cs, struct commit *c)
{
    if (c->state != COMMIT_WAITING) {
        return false;
    }
    set_state(cs, c, COMMIT_OUT);
    list_remove(&c->link);
    poll_commits(cs);
    return true;
}

void commits_ended(struct commits *cs, struct commit *c, bool done, bool again)
{
    assert(cs->pending > 0);
    cs->pending--;
    cs->head_is_open = cs->head_is_open && done;
    if (again) {
        c->was_refused = true;
        queue_commit(cs, c, &cs->refused);
    } else {
        set_state(cs, c, COMMIT_OUT);
    }
    poll_commits(cs);
}

void commits_init(struct commits *cs)
{
    list_init(&cs->refused);
    list_init(&cs->waiting);
    list_init(&cs->checking);
    cs->turn = (struct turn_ticket){.called = on_turn, .is_exclusive = true, .of_commits = true};
}

void commits_close(struct commits *cs)
{
    head_free(cs->head);
}

/* ---- invariants ---- */

/* Returns the length of LIST, and clears *ARE_IN_STATE if one of its commits is not in STATE. */
static unsigned count_commits(const struct list *list, enum commit_state state, bool *are_in_state)
{
    unsigned count = 0;

    LIST_EACH (list, link) {
        *are_in_state = *are_in_state && commit_at(link)->state == state;
        count++;
    }
    return count;
}

static const char *check_turn(const struct commits *cs)
{
    if (cs->has_turn != turn_is_granted(&cs->turn)) {
        return "commits: has_turn says whether the ticket is granted";
    }
    if (turn_is_granted(&cs->writes) != (cs->pending > 0 && !cs->has_turn)) {
        return "commits: pending COMMITs have the turn, alone or as a single write";
    }
    if (cs->has_turn) {
        return cs->is_checking || cs->pending > 0
                   ? NULL
                   : "commits: the turn is kept only for a round, or for pending COMMITs";
    }
    if (cs->is_checking || cs->head_is_open || cs->keeps_turn) {
        return "commits: a round, an open head and keeps_turn need the turn";
    }
    return turn_is_requested(&cs->turn) != has_waiting(cs)
               ? "commits: the ticket waits exactly while a COMMIT waits"
               : NULL;
}

const char *commits_check_state(const struct commits *cs, const unsigned count[COMMIT_STATES])
{
    bool are_in_state = true;
    unsigned waiting = count_commits(&cs->waiting, COMMIT_WAITING, &are_in_state);
    unsigned refused = count_commits(&cs->refused, COMMIT_WAITING, &are_in_state);
    unsigned checking = count_commits(&cs->checking, COMMIT_CHECKING, &are_in_state);

    if (cs->broken != NULL) {
        return cs->broken;
    }
    if (!are_in_state || waiting + refused != count[COMMIT_WAITING] || checking != count[COMMIT_CHECKING]) {
        return "commits: a COMMIT is in the list of its state";
    }
    if (cs->pending != count[COMMIT_PENDING]) {
        return "commits: the count is that of the pending COMMITs";
    }
    if (cs->is_checking != (checking > 0) || checking > ROUND_MAX) {
        return "commits: a round has between 1 and ROUND_MAX COMMITs";
    }
    if (cs->keeps_turn && cs->pending == 0 && !cs->is_checking) {
        return "commits: keeps_turn ends with the pending COMMITs";
    }
    return cs->is_polling ? "commits: is_polling is true only inside a call" : check_turn(cs);
}
