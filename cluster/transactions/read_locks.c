#include "cluster/transactions/read_locks.h"

#include <assert.h>
#include <xxhash.h>

#include "base/object.h"
#include "storage/command/steps.h"
#include "storage/row_ids/row_ids.h"
#include "storage/statement/sql_text.h"

enum { CREDIT_FULL = 255 };
/* The loop reads only the start of a request and of each text. A missed lock can only cause a conflict. */
enum { STEPS_EXAMINED = 64, TEXT_EXAMINED = 16 * 1024 };
/* The two lowest values of a table's rank credit. A higher value counts the commits that may still insert
 * without ranking before the table is no longer locked. */
enum { RANKS_UNKNOWN, RANKS_NONE };

void read_locks_init(struct read_locks *l)
{
    list_init(&l->waiting);
    list_init(&l->insert_queue);
}

/* ---- which reads are locked ---- */

struct cursor read_locks_start_of(struct cursor sql)
{
    return cursor_left(&sql) > TEXT_EXAMINED ? cursor_of(sql.p, TEXT_EXAMINED) : sql;
}

uint64_t read_locks_key_of(struct cursor statement)
{
    return XXH3_64bits(statement.p, cursor_left(&statement));
}

uint32_t read_locks_table_of(struct cursor sql)
{
    const struct cursor table = sql_text_table(sql_text_in(sql));

    return row_ids_hash((const char *)table.p, cursor_left(&table));
}

static bool counts_lower_rows(struct cursor sql)
{
    for (const uint8_t *at = sql.end - 1; at > sql.p; at--) {
        if (at[-1] == '<' && *at != '>') {
            return sql_text_has(sql_text_in(cursor_of(sql.p, (size_t)(at - sql.p))), "count");
        }
    }
    return false;
}

static bool has_returning(struct cursor sql)
{
    return sql_text_is(sql_text_in(sql), VERB_UPDATE | VERB_DELETE) && text_holds(sql, "returning");
}

/* Returns what is known about the text of STEP. A new text replaces the one in its slot. */
static const struct text_history *history_of(struct read_locks *l, const struct step *step)
{
    struct cursor sql = step->statement.sql;
    uint64_t text = XXH3_64bits(sql.p, cursor_left(&sql));
    struct text_history *history = &l->history[text % READ_LOCKS_SLOTS];

    if (history->text != text) {
        struct cursor start = read_locks_start_of(sql);
        uint32_t table = read_locks_table_of(start);

        *history = (struct text_history){
            .text = text,
            .table = table,
            .credit = step->kind == STEP_READ ? table != 0 : has_returning(sql),
            .inserts = sql_text_is(sql_text_in(start), VERB_INSERT),
            .sums = step->kind == STEP_READ &&
                    sql_text_has_call(sql_text_in(start), "avg count max min sum total", false),
            .ranks = step->kind == STEP_READ && counts_lower_rows(start)};
    }
    return history;
}

static bool has_written(const struct read_lock_owner *owner, uint32_t table)
{
    bool has = false;

    for (unsigned i = 0; i < owner->tables; i++) {
        has = has || owner->written[i] == table;
    }
    return has;
}

static uint8_t *rank_credit_of(struct read_locks *l, uint32_t table)
{
    return &l->rank_credit[table % READ_LOCKS_SLOTS];
}

static void note_step(struct read_locks *l, struct read_lock_owner *owner, const struct step *step,
                      const struct text_history *history)
{
    uint64_t table = row_ids_bit(history->table);

    owner->inserted |= history->inserts ? table : 0;
    if (history->ranks && (owner->inserted & table) != 0 && has_written(owner, history->table)) {
        owner->ranked |= table;
        *rank_credit_of(l, history->table) = CREDIT_FULL;
    }
    if (step->kind == STEP_WRITE && owner->tables < READ_LOCKS_EACH && !has_written(owner, history->table)) {
        owner->written[owner->tables++] = history->table;
    }
    if (step->kind == STEP_READ && owner->reads < READ_LOCKS_EACH &&
        (owner->reads == 0 || owner->read[owner->reads - 1] != history->text)) {
        owner->read[owner->reads++] = history->text;
    }
}

static void learn(struct read_locks *l, const struct read_lock_owner *owner)
{
    for (unsigned i = 0; i < owner->reads; i++) {
        struct text_history *history = &l->history[owner->read[i] % READ_LOCKS_SLOTS];

        if (history->text == owner->read[i] && has_written(owner, history->table)) {
            history->credit = CREDIT_FULL;
        } else if (history->text == owner->read[i] && history->credit > 0) {
            history->credit--;
        }
    }
    for (unsigned i = 0; i < owner->tables; i++) {
        uint8_t *credit = rank_credit_of(l, owner->written[i]);

        if ((owner->inserted & ~owner->ranked & row_ids_bit(owner->written[i])) != 0) {
            *credit = *credit > RANKS_NONE ? *credit - 1 : RANKS_NONE;
        }
    }
}

/* A transaction that has failed counts, too: its conflict may be the one that the queue prevents. */
static void learn_order(struct read_locks *l, const struct read_lock_owner *owner, bool committed)
{
    uint64_t later = 0;

    for (unsigned i = owner->tables; i-- > 0;) {
        unsigned slot = owner->written[i] % READ_LOCKS_SLOTS;
        uint64_t table = row_ids_bit(owner->written[i]);

        if ((owner->inserted & table) == 0) {
            continue;
        }
        if (owner->needs_order) {
            l->followers[slot] |= later;
            l->order_credit[slot] = CREDIT_FULL;
        } else if (committed && l->order_credit[slot] > 0 && --l->order_credit[slot] == 0) {
            l->followers[slot] = 0;
        }
        later |= table;
    }
}

/* ---- locks ---- */

/* Where the lock of KEY is linked, or would be. */
static struct read_lock **place_of(struct read_locks *l, uint64_t key)
{
    struct read_lock **place = &l->held[key % READ_LOCKS_SLOTS];

    while (*place != NULL && (*place)->key != key) {
        place = &(*place)->next;
    }
    return place;
}

static void unlock(struct read_locks *l, struct read_lock *lock)
{
    assert(lock->owner != NULL);
    *place_of(l, lock->key) = lock->next;
    lock->owner = NULL;
}

static void stop_waiting(struct read_lock_owner *owner)
{
    if (owner->waits_for != NULL) {
        owner->waits_for = NULL;
        owner->waits_in_queue = false;
        list_remove(&owner->link);
    }
}

bool read_locks_waits_for(const struct read_lock_owner *waiter, const struct read_lock_owner *owner)
{
    while (waiter != NULL && waiter != owner) {
        waiter = waiter->waits_for;
    }
    return waiter == owner;
}

static bool has_long_limits(const struct read_lock_owner *owner)
{
    return owner->waits_longer || (owner->waits_at != NULL && *owner->waits_at > RANKS_NONE);
}

static uint64_t total_wait_ms(const struct read_lock_owner *owner)
{
    return has_long_limits(owner) ? READ_LOCKS_LONG_ALL_MS : READ_LOCKS_ALL_MS;
}

static bool ignores_holder(const struct read_lock_owner *owner, const struct read_lock_owner *holder)
{
    return holder->is_delayed && owner->tables == 0;
}

/* Returns false if OWNER continues without waiting for HOLDER. */
static bool begin_wait(struct read_locks *l, struct read_lock_owner *owner, struct read_lock_owner *holder)
{
    assert(owner->waits_for == NULL);
    if (read_locks_waits_for(holder, owner) || ignores_holder(owner, holder) ||
        owner->waited_ms >= total_wait_ms(owner)) {
        return false;
    }
    owner->waits_for = holder;
    list_push(&l->waiting, &owner->link);
    return true;
}

/* Ends the waits for HOLDER: all, or only those in the insert queue. Returns true if there was one. */
static bool end_waits_for(struct read_locks *l, const struct read_lock_owner *holder, bool only_in_queue)
{
    bool was_awaited = false;

    LIST_EACH_SAFE (&l->waiting, link) {
        struct read_lock_owner *waiter = CONTAINER_OF(link, struct read_lock_owner, link);

        if (waiter->waits_for == holder && (waiter->waits_in_queue || !only_in_queue)) {
            stop_waiting(waiter);
            was_awaited = true;
        }
    }
    return was_awaited;
}

/* OVERDUE is an idle holder that loses the lock if it has it. Returns false if OWNER must wait. */
static bool take_lock(struct read_locks *l, struct read_lock_owner *owner, uint64_t key,
                      const struct read_lock_owner *overdue)
{
    struct read_lock *held = *place_of(l, key);

    if (held != NULL && held->owner != overdue) {
        return !begin_wait(l, owner, held->owner);
    }
    if (held != NULL) {
        unlock(l, held);
    }
    if (owner->locks < READ_LOCKS_EACH) {
        owner->lock[owner->locks] = (struct read_lock){.owner = owner, .key = key};
        *place_of(l, key) = &owner->lock[owner->locks++];
    }
    return true;
}

/* ---- the insert queue ---- */

static void leave_queue(struct read_lock_owner *owner)
{
    if (owner->queued.next != NULL) {
        list_remove(&owner->queued);
        owner->queued.next = NULL;
    }
}

/* True if EARLIER would get the higher id in TABLE, and the lower one in one of OTHER_TABLES. */
static bool would_cross(const struct read_lock_owner *earlier, uint64_t table, uint64_t other_tables)
{
    return ((earlier->inserted | earlier->expected) & ~earlier->has_ids & table) != 0 &&
           (earlier->inserted & other_tables) != 0;
}

/* OWNER inserts into TABLE next. OVERDUE is an idle transaction that loses its place. Returns false if OWNER
 * must wait. */
static bool pass_queue(struct read_locks *l, struct read_lock_owner *owner, uint32_t table,
                       const struct read_lock_owner *overdue)
{
    unsigned slot = table % READ_LOCKS_SLOTS;

    if (l->order_credit[slot] == 0) {
        return true;
    }
    owner->expected |= l->followers[slot];
    if (owner->queued.next == NULL) {
        list_push(&l->insert_queue, &owner->queued);
    }
    owner->waits_longer = true;
    LIST_EACH_SAFE (&l->insert_queue, link) {
        struct read_lock_owner *earlier = CONTAINER_OF(link, struct read_lock_owner, queued);

        if (earlier == owner) {
            break;
        }
        if (earlier == overdue) {
            leave_queue(earlier);
        } else if (would_cross(earlier, row_ids_bit(table), owner->inserted | owner->expected) &&
                   begin_wait(l, owner, earlier)) {
            owner->waits_in_queue = true;
            return false;
        }
    }
    return true;
}

bool read_locks_ran(struct read_locks *l, struct read_lock_owner *owner, bool is_last)
{
    bool has_advanced = owner->queued.next != NULL && (is_last || owner->has_ids != owner->inserted);

    owner->has_ids = owner->inserted;
    if (is_last) {
        leave_queue(owner);
    }
    return has_advanced && end_waits_for(l, owner, true);
}

/* ---- taking and releasing ---- */

/* Ends the wait of OWNER, or returns false if it must continue to wait. *RET_OVERDUE is for take_lock(). */
static bool end_wait(struct read_lock_owner *owner, uint64_t now_ms,
                     const struct read_lock_owner **ret_overdue)
{
    const struct read_lock_owner *overdue = owner->waits_for;
    uint64_t waited_ms = owner->since_ms != 0 ? now_ms + 1 - owner->since_ms : 0;
    uint64_t holder_ms = has_long_limits(owner) ? READ_LOCKS_LONG_HOLDER_MS : READ_LOCKS_HOLDER_MS;
    bool is_holder_idle =
        overdue != NULL && waited_ms >= holder_ms && now_ms - overdue->active_ms >= holder_ms;

    owner->active_ms = now_ms;
    if (overdue != NULL && !is_holder_idle && !ignores_holder(owner, overdue) &&
        owner->waited_ms + waited_ms < total_wait_ms(owner)) {
        return false;
    }
    *ret_overdue = is_holder_idle ? overdue : NULL;
    stop_waiting(owner);
    owner->waited_ms += waited_ms;
    owner->since_ms = 0;
    return true;
}

static void raise_min_index(const struct read_locks *l, uint64_t key, uint64_t *min_index)
{
    *min_index = l->written_at[key % READ_LOCKS_SLOTS] > *min_index ? l->written_at[key % READ_LOCKS_SLOTS]
                                                                    : *min_index;
}

bool read_locks_take_keys(struct read_locks *l, struct read_lock_owner *owner, const uint64_t *keys,
                          unsigned count, bool may_wait, uint64_t now_ms, uint64_t *min_index)
{
    const struct read_lock_owner *overdue;

    owner->waits_longer = true;
    if (!may_wait) {
        stop_waiting(owner);
    }
    if (!end_wait(owner, now_ms, &overdue)) {
        return false;
    }
    for (unsigned i = 0; i < count; i++) {
        if ((may_wait || *place_of(l, keys[i]) == NULL) && !take_lock(l, owner, keys[i], overdue)) {
            owner->since_ms = now_ms + 1;
            return false;
        }
        raise_min_index(l, keys[i], min_index);
    }
    return true;
}

bool read_locks_take(struct read_locks *l, struct read_lock_owner *owner, struct cursor steps,
                     uint64_t now_ms, uint64_t *min_index)
{
    const struct read_lock_owner *overdue;
    struct step step;

    if (!end_wait(owner, now_ms, &overdue)) {
        return false;
    }
    for (unsigned i = 0; i < STEPS_EXAMINED && steps_next(&steps, &step); i++) {
        if (step.kind != STEP_READ && step.kind != STEP_WRITE) {
            continue;
        }
        const struct text_history *history = history_of(l, &step);
        note_step(l, owner, &step, history);
        if (history->inserts && !pass_queue(l, owner, history->table, overdue)) {
            owner->since_ms = now_ms + 1;
            return false;
        }
        bool locks_table = history->inserts && *rank_credit_of(l, history->table) != RANKS_NONE;
        if (history->credit == 0 && !locks_table) {
            continue;
        }
        uint64_t key = locks_table ? history->table : read_locks_key_of(step.bytes);
        owner->waits_at = locks_table ? rank_credit_of(l, history->table) : NULL;
        owner->waits_longer = history->sums && has_written(owner, history->table);
        if (!take_lock(l, owner, key, overdue)) {
            owner->since_ms = now_ms + 1;
            return false;
        }
        raise_min_index(l, key, min_index);
    }
    return true;
}

bool read_locks_release(struct read_locks *l, struct read_lock_owner *owner, bool committed, uint64_t index)
{
    if (committed) {
        learn(l, owner);
    }
    learn_order(l, owner, committed);
    for (struct read_lock *lock = owner->lock; lock < owner->lock + owner->locks; lock++) {
        uint64_t *written_at = &l->written_at[lock->key % READ_LOCKS_SLOTS];

        *written_at = index > *written_at ? index : *written_at;
        if (lock->owner != NULL) {
            unlock(l, lock);
        }
    }
    stop_waiting(owner);
    leave_queue(owner);
    owner->locks = owner->reads = 0;
    return end_waits_for(l, owner, false);
}
