#include "cluster/streams/read_locks.h"

#include <xxhash.h>

#include "base/object.h"
#include "storage/command/steps.h"
#include "storage/command/token.h"

enum { CREDIT_FULL = 255, STEPS_LOOKED_AT = 64 };

void read_locks_init(struct read_locks *l)
{
    list_init(&l->waiting);
}

/* ---- which reads are locked ---- */

/* A hash of the first name behind FROM, INTO or UPDATE, in any case of letters; 0: there is none. */
static uint32_t find_table(struct cursor sql)
{
    const char *at = (const char *)sql.p, *end = (const char *)sql.end;
    struct token before = {.kind = TOKEN_OTHER}, t;
    uint32_t hash = 0;

    while (token_next(&at, end, &t) &&
           (t.kind == TOKEN_OTHER || !token_is_one_of(&before, "from into update"))) {
        before = t;
    }
    t = token_is_one_of(&before, "from into update") ? token_unquoted(t) : (struct token){.n = 0};
    for (size_t i = 0; i < t.n; i++) {
        hash = hash * 31 + (uint8_t)(t.p[i] | 0x20);
    }
    return hash;
}

static bool returns_what_it_found(struct cursor sql)
{
    const char *at = (const char *)sql.p;

    return token_first_is(at, (const char *)sql.end, "update delete") &&
           token_holds(at, cursor_left(&sql), "returning");
}

static const struct text_habit *habit_of(struct read_locks *l, const struct step *step)
{
    struct cursor sql = step->statement.sql;
    uint64_t text = XXH3_64bits(sql.p, cursor_left(&sql));
    struct text_habit *habit = &l->habit[text % READ_LOCKS_SLOTS];

    if (habit->text != text) {
        uint32_t table = find_table(sql);

        *habit = (struct text_habit){text, table,
                                     step->kind == STEP_READ ? table != 0 : returns_what_it_found(sql)};
    }
    return habit;
}

static bool has_written(const struct lock_owner *owner, uint32_t table)
{
    bool has = false;

    for (unsigned i = 0; i < owner->tables; i++) {
        has = has || owner->written[i] == table;
    }
    return has;
}

static void note_step(struct lock_owner *owner, const struct step *step, const struct text_habit *habit)
{
    if (step->kind == STEP_WRITE && owner->tables < READ_LOCKS_EACH && !has_written(owner, habit->table)) {
        owner->written[owner->tables++] = habit->table;
    }
    if (step->kind == STEP_READ && owner->reads < READ_LOCKS_EACH &&
        (owner->reads == 0 || owner->read[owner->reads - 1] != habit->text)) {
        owner->read[owner->reads++] = habit->text;
    }
}

static void learn(struct read_locks *l, const struct lock_owner *owner)
{
    for (unsigned i = 0; i < owner->reads; i++) {
        struct text_habit *habit = &l->habit[owner->read[i] % READ_LOCKS_SLOTS];

        if (habit->text == owner->read[i] && has_written(owner, habit->table)) {
            habit->credit = CREDIT_FULL;
        } else if (habit->text == owner->read[i] && habit->credit > 0) {
            habit->credit--;
        }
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
    *place_of(l, lock->key) = lock->next;
    lock->owner = NULL;
}

static void stop_waiting(struct lock_owner *owner)
{
    if (owner->waits_for != NULL) {
        owner->waits_for = NULL;
        list_remove(&owner->link);
    }
}

static bool waits_for(const struct lock_owner *holder, const struct lock_owner *owner)
{
    while (holder != NULL && holder != owner) {
        holder = holder->waits_for;
    }
    return holder == owner;
}

/* OVERDUE: the holder that loses this lock, if it has it. False: OWNER waits. */
static bool take_lock(struct read_locks *l, struct lock_owner *owner, uint64_t key,
                      const struct lock_owner *overdue)
{
    struct read_lock *held = *place_of(l, key);

    if (held != NULL && held->owner != overdue) {
        if (waits_for(held->owner, owner) || owner->waited_ms >= READ_LOCKS_ALL_MS) {
            return true;
        }
        owner->waits_for = held->owner;
        list_push(&l->waiting, &owner->link);
        return false;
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

bool read_locks_take(struct read_locks *l, struct lock_owner *owner, struct cursor steps, uint64_t now_ms,
                     uint64_t *needs)
{
    const struct lock_owner *overdue = owner->waits_for;
    uint64_t waited_ms = owner->since_ms != 0 ? now_ms + 1 - owner->since_ms : 0;
    struct step step;

    if (overdue != NULL && waited_ms < READ_LOCKS_HOLDER_MS &&
        owner->waited_ms + waited_ms < READ_LOCKS_ALL_MS) {
        return false;
    }
    overdue = waited_ms >= READ_LOCKS_HOLDER_MS ? overdue : NULL;
    stop_waiting(owner);
    owner->waited_ms += waited_ms;
    owner->since_ms = 0;
    for (unsigned i = 0; i < STEPS_LOOKED_AT && steps_next(&steps, &step); i++) {
        if (step.kind != STEP_READ && step.kind != STEP_WRITE) {
            continue;
        }
        const struct text_habit *habit = habit_of(l, &step);
        note_step(owner, &step, habit);
        if (habit->credit == 0) {
            continue;
        }
        uint64_t key = XXH3_64bits(step.bytes.p, cursor_left(&step.bytes));
        if (!take_lock(l, owner, key, overdue)) {
            owner->since_ms = now_ms + 1;
            return false;
        }
        *needs =
            l->written_at[key % READ_LOCKS_SLOTS] > *needs ? l->written_at[key % READ_LOCKS_SLOTS] : *needs;
    }
    return true;
}

bool read_locks_release(struct read_locks *l, struct lock_owner *owner, bool committed, uint64_t index)
{
    bool was_awaited = false;

    if (committed) {
        learn(l, owner);
    }
    for (struct read_lock *lock = owner->lock; lock < owner->lock + owner->locks; lock++) {
        uint64_t *written_at = &l->written_at[lock->key % READ_LOCKS_SLOTS];

        *written_at = index > *written_at ? index : *written_at;
        if (lock->owner != NULL) {
            unlock(l, lock);
        }
    }
    stop_waiting(owner);
    LIST_EACH_SAFE (&l->waiting, link) {
        struct lock_owner *waiter = CONTAINER_OF(link, struct lock_owner, link);

        if (waiter->waits_for == owner) {
            stop_waiting(waiter);
            was_awaited = true;
        }
    }
    owner->locks = owner->reads = 0;
    return was_awaited;
}
