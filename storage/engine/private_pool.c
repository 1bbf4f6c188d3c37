#include "storage/engine/private_pool.h"

#include "base/object.h"
#include "storage/execute/row_ids.h"

enum { SPARES_LEAST = 4 }; /* connections that stay open without being used */

void private_pool_init(struct private_pool *pool)
{
    pthread_mutex_init(&pool->lock, NULL);
    list_init(&pool->connected);
    list_init(&pool->spare);
}

void private_pool_close(struct private_pool *pool)
{
    pthread_mutex_destroy(&pool->lock);
}

/* ---- with the lock ---- */

/* Rolls CONNECTION back, which needs no lock. NULL: it is freed. */
static struct private_connection *clean(const struct private_pool *pool,
                                        struct private_connection *connection, bool sound)
{
    struct error ignored;

    if (!sound || private_connection_end(connection, &ignored) != 0) {
        private_connection_free(connection);
        return NULL;
    }
    if (atomic_load(&pool->leases) >= SPARES_LEAST &&
        private_connection_memory(connection) > PRIVATE_IDLE_BYTES) {
        private_connection_shrink(connection);
    }
    return connection;
}

static void add_spare(struct private_pool *pool, struct private_connection *connection)
{
    if (connection != NULL) {
        list_push(&pool->spare, &connection->link);
        pool->spares++;
    }
}

static struct private_connection *take_spare(struct private_pool *pool, struct list *link)
{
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

/* NULL: it has none. */
static struct private_connection *take_from(struct private_lease *lease)
{
    struct private_connection *connection = lease->connection;

    if (connection != NULL) {
        lease->connection = NULL;
        list_remove(&lease->link);
        atomic_fetch_sub(&lease->pool->leases, 1);
    }
    return connection;
}

/* ---- checkpoints ---- */

bool private_pool_make_way(struct private_pool *pool, bool insists)
{
    bool clear = true;

    pthread_mutex_lock(&pool->lock);
    LIST_EACH_SAFE (&pool->connected, link) {
        struct private_lease *lease = CONTAINER_OF(link, struct private_lease, link);
        enum lease_habit habit = (enum lease_habit)atomic_load(&lease->habit);

        if (lease->running) {
            continue; /* it counts as a read */
        }
        if (insists || habit == LEASE_YIELDS) {
            add_spare(pool, clean(pool, take_from(lease), true));
        } else {
            clear = false;
            atomic_store(&pool->was_in_the_way,
                         habit == LEASE_KEEPS_BRIEFLY || atomic_load(&pool->was_in_the_way));
        }
    }
    pthread_mutex_unlock(&pool->lock);
    return clear;
}

void private_pool_trim(struct private_pool *pool)
{
    pthread_mutex_lock(&pool->lock);
    free_spares(pool, pool->unused > SPARES_LEAST ? pool->unused - SPARES_LEAST : 0);
    pthread_mutex_unlock(&pool->lock);
}

void private_pool_disconnect(struct private_pool *pool)
{
    private_pool_make_way(pool, true);
    pthread_mutex_lock(&pool->lock);
    free_spares(pool, pool->spares);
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
    lease->running = running;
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

/* The writer is stopped. */
static int pin(struct private_pool *pool, uint8_t rules, struct private_connection **ret_connection,
               struct error *e)
{
    if (!pool->has_database) {
        return error_set(e, Q_CORRUPT, "this node has no database");
    }
    pthread_mutex_lock(&pool->lock);
    *ret_connection = pool->spares > 0 ? take_spare(pool, pool->spare.prev) : NULL;
    pthread_mutex_unlock(&pool->lock);
    if (*ret_connection == NULL && private_connection_new(pool->config, pool->place, ret_connection, e)) {
        return (int)e->code;
    }
    (*ret_connection)->ids_clock = row_ids_clock(pool->shared->row_ids);
    return private_connection_pin(*ret_connection, pool->position->index,
                                  rules > pool->position->rules ? rules : pool->position->rules, e);
}

/* A checkpoint takes the gate first and then waits for reads, so no read may wait for the gate. */
int private_lease_borrow(struct private_lease *lease, uint8_t rules,
                         struct private_connection **ret_connection, struct error *e)
{
    struct private_connection *connection = NULL;

    private_lease_leave(lease);
    gate_alone(lease->pool->writing);
    private_lease_enter(lease);
    int rc = pin(lease->pool, rules, &connection, e);
    gate_leave(lease->pool->writing);
    if (rc != 0 || private_connection_begin(connection, e)) {
        private_connection_free(connection);
        return (int)e->code;
    }
    *ret_connection = connection;
    return 0;
}

void private_pool_give_back(struct private_pool *pool, struct private_connection *connection, bool sound)
{
    connection = clean(pool, connection, sound);
    pthread_mutex_lock(&pool->lock);
    add_spare(pool, connection);
    pthread_mutex_unlock(&pool->lock);
}

void private_lease_give_up(struct private_lease *lease, bool sound)
{
    if (lease->connection == NULL) {
        return;
    }
    pthread_mutex_lock(&lease->pool->lock);
    struct private_connection *connection = take_from(lease);
    pthread_mutex_unlock(&lease->pool->lock);
    private_pool_give_back(lease->pool, connection, sound);
}

void private_lease_keep(struct private_lease *lease, struct private_connection *connection)
{
    private_lease_give_up(lease, true);
    pthread_mutex_lock(&lease->pool->lock);
    lease->connection = connection;
    list_push(&lease->pool->connected, &lease->link);
    atomic_fetch_add(&lease->pool->leases, 1);
    pthread_mutex_unlock(&lease->pool->lock);
}

/* It is no read, so only the lock keeps the database open. */
void private_lease_close(struct private_lease *lease)
{
    pthread_mutex_lock(&lease->pool->lock);
    if (lease->connection != NULL) {
        add_spare(lease->pool, clean(lease->pool, take_from(lease), true));
    }
    pthread_mutex_unlock(&lease->pool->lock);
}
