#include "storage/transactions/private_pool.h"

#include <assert.h>
#include <time.h>

#include "base/object.h"
#include "storage/row_ids/row_ids.h"

enum { SPARES_LEAST = 4 }; /* pins that stay open without being used; connections that keep a large cache */

void private_pool_init(struct private_pool *pool)
{
    pthread_mutex_init(&pool->lock, NULL);
    list_init(&pool->connected);
    list_init(&pool->spare);
    list_init(&pool->spare_pins);
}

void private_pool_close(struct private_pool *pool)
{
    assert(pool->spares == 0);
    pthread_mutex_destroy(&pool->lock);
}

/* Rolls CONNECTION back, which needs no lock. Returns NULL if it had to be freed. */
static struct private_connection *reset_connection(const struct private_pool *pool,
                                                   struct private_connection *connection, bool sound)
{
    struct error ignored;

    if (!sound || private_connection_has_spilled(connection) ||
        private_connection_end(connection, &ignored) != 0) {
        private_connection_free(connection);
        return NULL;
    }
    if (atomic_load(&pool->leases) >= SPARES_LEAST &&
        private_connection_memory(connection) > PRIVATE_IDLE_BYTES) {
        private_connection_shrink(connection);
    }
    return connection;
}

/* ---- the caller holds the lock ---- */

static void leave_pin(struct private_pool *pool, struct pin *pin)
{
    assert(pin->users > 0);
    if (--pin->users == 0) {
        pool->newest = pool->newest != pin ? pool->newest : NULL;
        pin_end(pin);
        list_push(&pool->spare_pins, &pin->link);
    }
}

static void add_spare(struct private_pool *pool, struct private_connection *connection)
{
    if (connection != NULL) {
        connection->pin = NULL;
        list_push(&pool->spare, &connection->link);
        pool->spares++;
    }
}

static struct private_connection *take_spare(struct private_pool *pool, struct list *link)
{
    assert(pool->spares > 0);
    list_remove(link);
    pool->spares--;
    pool->unused = pool->spares < pool->unused ? pool->spares : pool->unused;
    return CONTAINER_OF(link, struct private_connection, link);
}

static void free_spares(struct private_pool *pool, unsigned count)
{
    for (; count > 0; count--) {
        private_connection_free(take_spare(pool, pool->spare.next));
    }
    pool->unused = pool->spares;
}

/* Frees the spare pins, except for the first KEPT. */
static void free_spare_pins(struct private_pool *pool, unsigned kept)
{
    LIST_EACH_SAFE (&pool->spare_pins, link) {
        if (kept > 0) {
            kept--;
        } else {
            list_remove(link);
            pin_free(CONTAINER_OF(link, struct pin, link));
        }
    }
}

/* Detaches and returns the lease's connection, or NULL if it has none. */
static struct private_connection *detach_connection(struct private_lease *lease)
{
    struct private_connection *connection = lease->connection;

    if (connection != NULL) {
        lease->connection = NULL;
        list_remove(&lease->link);
        assert(atomic_load(&lease->pool->leases) > 0);
        atomic_fetch_sub(&lease->pool->leases, 1);
    }
    return connection;
}

static void attach_connection(struct private_lease *lease, struct private_connection *connection)
{
    assert(lease->connection == NULL);
    lease->connection = connection;
    list_push(&lease->pool->connected, &lease->link);
    atomic_fetch_add(&lease->pool->leases, 1);
}

static void reclaim_connection(struct private_lease *lease)
{
    assert(!lease->running);
    struct private_connection *connection = detach_connection(lease);
    struct pin *pin = connection->pin;

    add_spare(lease->pool, reset_connection(lease->pool, connection, true));
    leave_pin(lease->pool, pin);
}

/* ---- checkpoints ---- */

/* Takes the snapshots from the idle leases whose policy is at most MOST. */
static bool reclaim_up_to(struct private_pool *pool, enum lease_policy most)
{
    bool is_clear = true;

    pthread_mutex_lock(&pool->lock);
    LIST_EACH_SAFE (&pool->connected, link) {
        struct private_lease *lease = CONTAINER_OF(link, struct private_lease, link);
        enum lease_policy policy = (enum lease_policy)atomic_load(&lease->policy);

        if (lease->running) {
            continue; /* it counts as a read */
        }
        if (policy <= most) {
            reclaim_connection(lease);
        } else {
            is_clear = false;
            atomic_store(&pool->was_in_the_way,
                         policy == LEASE_KEEPS_BRIEFLY || atomic_load(&pool->was_in_the_way));
        }
    }
    pthread_mutex_unlock(&pool->lock);
    return is_clear;
}

bool private_pool_yield(struct private_pool *pool, bool force)
{
    return reclaim_up_to(pool, force ? LEASE_KEEPS_BRIEFLY : LEASE_YIELDS);
}

/* ---- memory ---- */

/* The caller holds the lock. */
static bool shrink_idle_leases(struct private_pool *pool, bool all)
{
    bool has_freed = false;

    LIST_EACH (&pool->connected, link) {
        struct private_lease *lease = CONTAINER_OF(link, struct private_lease, link);

        if (!lease->running && (all || !lease->has_run)) {
            uint64_t before = private_connection_memory(lease->connection);

            private_connection_shrink(lease->connection);
            has_freed = has_freed || private_connection_memory(lease->connection) < before;
        }
        lease->has_run = false;
    }
    return has_freed;
}

/* Closing a connection with a large schema takes long, so the lock is not held meanwhile. */
bool private_pool_reclaim(struct private_pool *pool, bool all)
{
    struct list closing, *link;

    list_init(&closing);
    pthread_mutex_lock(&pool->lock);
    for (unsigned count = all ? pool->spares : pool->unused; count > 0; count--) {
        list_push(&closing, &take_spare(pool, pool->spare.next)->link);
    }
    pool->unused = pool->spares;
    free_spare_pins(pool, SPARES_LEAST);
    bool has_freed = shrink_idle_leases(pool, all) || !list_empty(&closing);
    pthread_mutex_unlock(&pool->lock);
    while ((link = list_pop(&closing)) != NULL) {
        private_connection_free(CONTAINER_OF(link, struct private_connection, link));
    }
    return has_freed;
}

unsigned private_pool_connections(struct private_pool *pool)
{
    pthread_mutex_lock(&pool->lock);
    unsigned count = pool->spares + atomic_load(&pool->leases);
    pthread_mutex_unlock(&pool->lock);
    return count;
}

void private_pool_disconnect(struct private_pool *pool)
{
    reclaim_up_to(pool, LEASE_INSISTS);
    pthread_mutex_lock(&pool->lock);
    free_spares(pool, pool->spares);
    free_spare_pins(pool, 0);
    pool->has_database = false;
    pthread_mutex_unlock(&pool->lock);
}

/* ---- leases ---- */

void private_lease_init(struct private_lease *lease, struct private_pool *pool)
{
    lease->pool = pool;
    list_init(&lease->link);
}

static void set_running(struct private_lease *lease, bool running)
{
    pthread_mutex_lock(&lease->pool->lock);
    assert(lease->running != running);
    lease->running = running;
    lease->has_run = true;
    lease->may_hold = lease->connection != NULL;
    pthread_mutex_unlock(&lease->pool->lock);
}

void private_lease_enter(struct private_lease *lease)
{
    reading_init(&lease->reading, lease->pool->reads, READING_QUERY);
    reading_enter(&lease->reading);
    set_running(lease, true);
}

void private_lease_leave(struct private_lease *lease)
{
    set_running(lease, false);
    reading_leave(&lease->reading);
}

/* The caller holds the gate exclusively, so the writer is not running. */
static int take_pin(struct private_pool *pool, struct pin **ret_pin, struct error *e)
{
    if (!pool->has_database) {
        return error_set(e, Q_CORRUPT, "this node has no database");
    }
    pthread_mutex_lock(&pool->lock);
    struct list *spare = list_pop(&pool->spare_pins);
    pthread_mutex_unlock(&pool->lock);
    struct pin *pin = spare != NULL ? CONTAINER_OF(spare, struct pin, link) : NULL;
    if (pin == NULL) {
        TRY(pin_new(pool->place, &pin, e));
    }
    int rv = pin_take(pin, e);
    if (rv != 0) {
        pin_free(pin);
        return rv;
    }
    pin->index = pool->position->index;
    pin->command_version = pool->position->command_version;
    pin->keys = atomic_load(&pool->shared->keys);
    pin->zone = atomic_load(&pool->shared->zone);
    pin->instructions_max = atomic_load(&pool->shared->instructions_max);
    pin->changes = atomic_load(&pool->shared->changes);
    pin->ids_clock = row_ids_clock(pool->shared->row_ids);
    pin->users = 1;
    pthread_mutex_lock(&pool->lock);
    *ret_pin = pool->newest = pin;
    pthread_mutex_unlock(&pool->lock);
    return 0;
}

/* Returns the newest pin if nothing was committed since it was taken, or else NULL. A commit that is neither
 * counted in CHANGES nor visible in SHOWN has not reached a client yet, so the pin may miss it. */
static struct pin *share_pin(struct private_pool *pool)
{
    pthread_mutex_lock(&pool->lock);
    struct pin *pin = pool->newest;
    if (pin != NULL && pin->changes == atomic_load(&pool->shared->changes) &&
        pin->index >= atomic_load(&pool->shared->shown)) {
        pin->users++;
    } else {
        pin = NULL;
    }
    pthread_mutex_unlock(&pool->lock);
    return pin;
}

/* The caller holds the gate exclusively. Another thread may have taken a pin while it waited. */
static int share_or_take_pin(struct private_pool *pool, struct pin **ret_pin, struct error *e)
{
    return (*ret_pin = share_pin(pool)) != NULL ? 0 : take_pin(pool, ret_pin, e);
}

int private_pool_pin(struct private_pool *pool, struct pin **ret_pin, struct error *e)
{
    gate_lock_exclusive(pool->writing);
    int rv = share_or_take_pin(pool, ret_pin, e);
    gate_unlock(pool->writing);
    return rv;
}

void private_pool_unpin(struct private_pool *pool, struct pin *pin)
{
    pthread_mutex_lock(&pool->lock);
    leave_pin(pool, pin);
    pthread_mutex_unlock(&pool->lock);
}

/* A checkpoint takes the gate and then waits for reads. So the lease stops counting as a read while it waits
 * for the gate. The pin of a long entry can be shared until that entry commits, and the gate is free a moment
 * later. */
int private_lease_pin(struct private_lease *lease, struct pin **ret_pin, struct error *e)
{
    static const struct timespec moment = {.tv_nsec = 1000000};
    struct private_pool *pool = lease->pool;

    while ((*ret_pin = share_pin(pool)) == NULL) {
        private_lease_leave(lease);
        if (gate_lock_exclusive_unless_long(pool->writing)) {
            private_lease_enter(lease);
            int rv = share_or_take_pin(pool, ret_pin, e);
            gate_unlock(pool->writing);
            return rv;
        }
        nanosleep(&moment, NULL);
        private_lease_enter(lease);
    }
    return 0;
}

/* Returns a spare connection, or NULL. */
static struct private_connection *reuse_connection(struct private_pool *pool)
{
    pthread_mutex_lock(&pool->lock);
    struct private_connection *connection = pool->spares > 0 ? take_spare(pool, pool->spare.prev) : NULL;
    pthread_mutex_unlock(&pool->lock);
    return connection;
}

int private_lease_borrow(struct private_lease *lease, uint8_t command_version,
                         struct private_connection **ret_connection, struct error *e)
{
    struct private_pool *pool = lease->pool;
    struct pin *pin = NULL;

    assert(lease->running);
    TRY(private_lease_pin(lease, &pin, e));
    struct private_connection *connection = reuse_connection(pool);
    if (connection != NULL || private_connection_new(pool->config, pool->place, &connection, e) == 0) {
        connection->pin = pin;
        if (private_connection_begin(connection, command_version, e) == 0) {
            *ret_connection = connection;
            return 0;
        }
    }
    private_connection_free(connection);
    private_pool_unpin(pool, pin);
    return (int)e->code;
}

void private_pool_give_back(struct private_pool *pool, struct private_connection *connection, bool sound)
{
    struct pin *pin = connection->pin;

    connection = reset_connection(pool, connection, sound);
    pthread_mutex_lock(&pool->lock);
    add_spare(pool, connection);
    leave_pin(pool, pin);
    pthread_mutex_unlock(&pool->lock);
}

void private_lease_give_up(struct private_lease *lease, bool sound)
{
    if (lease->connection == NULL) {
        return;
    }
    pthread_mutex_lock(&lease->pool->lock);
    struct private_connection *connection = detach_connection(lease);
    pthread_mutex_unlock(&lease->pool->lock);
    private_pool_give_back(lease->pool, connection, sound);
}

void private_lease_keep(struct private_lease *lease, struct private_connection *connection)
{
    assert(lease->running);
    private_lease_give_up(lease, true);
    pthread_mutex_lock(&lease->pool->lock);
    attach_connection(lease, connection);
    pthread_mutex_unlock(&lease->pool->lock);
}

static bool has_current_settings(const struct pin *pin, const struct store_shared *shared)
{
    return pin->keys == atomic_load(&shared->keys) &&
           pin->instructions_max == atomic_load(&shared->instructions_max);
}

bool private_lease_pass_on(struct private_lease *from, struct private_lease *to)
{
    struct private_pool *pool = from->pool;

    pthread_mutex_lock(&pool->lock);
    assert(!from->running && !to->running);
    bool can_pass_on = from->connection != NULL && has_current_settings(from->connection->pin, pool->shared);
    if (can_pass_on) {
        attach_connection(to, detach_connection(from));
        from->may_hold = false;
        to->may_hold = true;
    }
    pthread_mutex_unlock(&pool->lock);
    return can_pass_on;
}

struct private_connection *private_lease_borrow_from(struct private_lease *lease, struct private_lease *from)
{
    assert(lease->running);
    pthread_mutex_lock(&lease->pool->lock);
    struct private_connection *connection = detach_connection(from);
    from->may_hold = false;
    pthread_mutex_unlock(&lease->pool->lock);
    return connection;
}

/* This is not a read, so only the pool's lock keeps the database open. */
void private_lease_close(struct private_lease *lease)
{
    if (!lease->may_hold) {
        return;
    }
    lease->may_hold = false;
    pthread_mutex_lock(&lease->pool->lock);
    if (lease->connection != NULL) {
        reclaim_connection(lease);
    }
    pthread_mutex_unlock(&lease->pool->lock);
}
