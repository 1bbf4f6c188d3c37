#include "storage/row_ids/row_ids.h"

#include <stdlib.h>
#include <string.h>

#include "base/object.h"
#include "storage/row_ids/given_ids.h"

enum { WRITE_STATEMENTS_MAX = 1000, PARAMETER_BYTES = 32 }; /* of a single write that gets ids */

/* How many accesses a holder's union of overtakers stores exactly. Each other client can add a commit to it.
 * Beyond the limit, ranges are widened. They then include rows that no commit has used, which causes needless
 * conflicts. */
enum { OVERTAKERS_EXACT_MAX = 1024 };

struct id_range {
    int64_t first, last;
    struct row_ids_holder *holder;
};

struct id_counter {
    struct list link;
    int64_t last;           /* the highest id that was given out or noted */
    uint64_t noted_at;      /* the clock at the last note */
    struct id_range *range; /* the reserved ranges, in ascending order */
    size_t ranges, cap;
    uint64_t drawn, undrawn; /* rows of pending single writes: with ids from here, and with SQLite's */
    uint64_t table;          /* rw_set_table() */
};

struct row_ids_write {
    struct list link;
    struct buf bytes;
    size_t count;
    struct {
        struct id_counter *counter;
        uint64_t *rows_of_kind; /* its DRAWN or UNDRAWN */
        uint32_t rows;
    } insert[];
};

/* ---- counters ---- */

uint32_t row_ids_hash(const char *table, size_t n)
{
    uint32_t hash = 0;

    for (size_t i = 0; i < n; i++) {
        hash = hash * 31 + (uint8_t)(table[i] | 0x20);
    }
    return hash;
}

static struct id_counter *counter_at(struct list *link)
{
    return CONTAINER_OF(link, struct id_counter, link);
}

/* Finds or creates the counter of TABLE. NULL if out of memory. */
static struct id_counter *counter_of(struct row_ids *ids, uint64_t table)
{
    LIST_EACH (&ids->counters, link) {
        if (counter_at(link)->table == table) {
            return counter_at(link);
        }
    }
    struct id_counter *c = calloc(1, sizeof *c);
    if (c != NULL) {
        c->table = table;
        list_push(&ids->counters, &c->link);
    }
    return c;
}

static void free_counter(struct id_counter *c)
{
    list_remove(&c->link);
    free(c->range);
    free(c);
}

void row_ids_init(struct row_ids *ids)
{
    pthread_mutex_init(&ids->lock, NULL);
    list_init(&ids->counters);
    list_init(&ids->writes);
    list_init(&ids->holders);
    list_init(&ids->noted);
}

void row_ids_close(struct row_ids *ids)
{
    LIST_EACH_SAFE (&ids->writes, link) {
        row_ids_end_write(ids, CONTAINER_OF(link, struct row_ids_write, link));
    }
    LIST_EACH_SAFE (&ids->counters, link) {
        free_counter(counter_at(link));
    }
    pthread_mutex_destroy(&ids->lock);
}

void row_ids_watch(struct row_ids *ids, bool watches)
{
    if (row_ids_watches(ids) == watches) {
        return;
    }
    atomic_fetch_add(&ids->period, 1);
    if (watches) {
        return;
    }
    pthread_mutex_lock(&ids->lock);
    LIST_EACH_SAFE (&ids->counters, link) {
        struct id_counter *c = counter_at(link);

        if (c->ranges == 0 && c->drawn == 0 && c->undrawn == 0) {
            free_counter(c);
        }
    }
    pthread_mutex_unlock(&ids->lock);
}

static int compare_with_range(const void *id, const void *range)
{
    const struct id_range *r = range;

    return (*(const int64_t *)id > r->last) - (*(const int64_t *)id < r->first);
}

/* Makes later reservations in TABLE begin above ID. Returns the counter, or NULL. */
static struct id_counter *count_id(struct row_ids *ids, uint64_t table, int64_t id)
{
    struct id_counter *c = id < GIVEN_IDS_MAX ? counter_of(ids, table) : NULL;

    if (c != NULL) {
        c->last = id > c->last ? id : c->last;
        c->noted_at = atomic_fetch_add(&ids->clock, 1) + 1;
    }
    return c;
}

void row_ids_note(struct row_ids *ids, const struct access *write, const struct row_ids_holder *by)
{
    if (!row_ids_watches(ids) || write->kind == ACCESS_CHANGES) {
        return;
    }
    pthread_mutex_lock(&ids->lock);
    if (write->kind == ACCESS_FREES) {
        ids->freed_at[write->table % RW_SET_SLOTS] = atomic_fetch_add(&ids->clock, 1) + 1;
    } else {
        const struct id_counter *c = count_id(ids, write->table, write->last);
        const struct id_range *r = c != NULL && c->ranges > 0 ? bsearch(&write->last, c->range, c->ranges,
                                                                        sizeof *r, compare_with_range)
                                                              : NULL;
        if (r != NULL && r->holder != by) {
            atomic_store(&r->holder->is_taken, true);
        }
    }
    pthread_mutex_unlock(&ids->lock);
}

/* ---- the order of ids ---- */

/* Adds a commit with RW_SET to the overtakers of HOLDER, if it overtakes HOLDER, or depends on an
 * overtaker. */
static void add_if_overtaker(struct row_ids_holder *holder, const struct rw_set *rw_set)
{
    bool overtakes = rw_set_overtakes(rw_set, &holder->reserved);

    if (!overtakes && !rw_set_depends(&holder->overtakers, rw_set, 0)) {
        return;
    }
    /* A holder whose COMMIT is pending is rarely validated again, so a coarse union is enough. */
    size_t exact_max = holder->seed == NULL ? OVERTAKERS_EXACT_MAX : RW_SET_EXACT_MAX;
    bool added = rw_set_add_all(&holder->overtakers, rw_set, exact_max);
    for (size_t i = 0; added && overtakes && i < rw_set->count; i++) {
        struct access access = rw_set->access[i];

        if (rw_set_overtakes(&(struct rw_set){.access = &access, .count = 1}, &holder->reserved)) {
            added = rw_set_add(&holder->overtakers, access.table, ACCESS_OVERTAKES, 1, access.last - 1);
        }
    }
    atomic_store(&holder->is_overtaken, true);
    if (!added) {
        atomic_store(&holder->is_taken, true);
    }
}

static void note_rw_set(struct row_ids *ids, const struct rw_set *rw_set, const struct row_ids_holder *by)
{
    LIST_EACH (&ids->holders, link) {
        struct row_ids_holder *holder = CONTAINER_OF(link, struct row_ids_holder, link);

        if (holder != by) {
            add_if_overtaker(holder, rw_set);
        }
    }
}

void row_ids_note_command(struct row_ids *ids, const struct rw_set *rw_set)
{
    pthread_mutex_lock(&ids->lock);
    note_rw_set(ids, rw_set, NULL);
    pthread_mutex_unlock(&ids->lock);
}

void row_ids_note_commit(struct row_ids *ids, struct row_ids_holder *holder, const uint8_t *seed)
{
    const struct rw_set *rw_set = &holder->rw_set;

    pthread_mutex_lock(&ids->lock);
    for (size_t i = 0; i < rw_set->count; i++) {
        if (rw_set->access[i].kind == ACCESS_INSERTS) {
            count_id(ids, rw_set->access[i].table, rw_set->access[i].last);
        }
    }
    note_rw_set(ids, rw_set, holder);
    if (holder->seed == NULL) {
        list_push(&ids->noted, &holder->noted);
    }
    holder->seed = seed;
    pthread_mutex_unlock(&ids->lock);
}

bool row_ids_know_commit(struct row_ids *ids, const uint8_t seed[COMMAND_SEED_BYTES])
{
    bool knows = false;

    pthread_mutex_lock(&ids->lock);
    LIST_EACH (&ids->noted, link) {
        knows = knows ||
                memcmp(CONTAINER_OF(link, struct row_ids_holder, noted)->seed, seed, COMMAND_SEED_BYTES) == 0;
    }
    pthread_mutex_unlock(&ids->lock);
    return knows;
}

/* Returns the tables in which each key that HOLDER has found belongs to a row of its first snapshot. A key
 * still belongs to the same row, unless a key of that table was freed since. */
static uint64_t tables_found_older(const struct row_ids *ids, const struct row_ids_holder *holder)
{
    uint64_t tables = 0;

    for (unsigned slot = 0; !holder->may_find_newer && slot < RW_SET_SLOTS; slot++) {
        tables |= (uint64_t)(ids->freed_at[slot] <= holder->first_seen) << slot;
    }
    return tables;
}

bool row_ids_are_lost(struct row_ids *ids, struct row_ids_holder *holder)
{
    const struct rw_set *own = &holder->rw_set;
    bool are_lost = holder->are_lost || atomic_load(&holder->is_taken);

    if (!are_lost && row_ids_are_overtaken(holder)) {
        pthread_mutex_lock(&ids->lock);
        are_lost =
            (own->is_unknown || rw_set_meets(&holder->overtakers, ACCESS_OVERTAKES, own, ACCESS_INSERTS)) &&
            rw_set_depends(&holder->overtakers, own, tables_found_older(ids, holder));
        pthread_mutex_unlock(&ids->lock);
    }
    holder->are_lost = are_lost;
    return are_lost;
}

bool row_ids_would_overtake(struct row_ids *ids, const struct row_ids_holder *holder,
                            const struct row_ids_holder *other, bool is_waiting)
{
    pthread_mutex_lock(&ids->lock);
    bool overtakes = rw_set_overtakes(&holder->rw_set, &other->reserved) &&
                     (other->rank < holder->rank ||
                      (!is_waiting && !rw_set_overtakes(&other->reserved, &holder->reserved)));
    pthread_mutex_unlock(&ids->lock);
    return overtakes;
}

/* ---- transactions ---- */

/* Returns the last range of C if it belongs to HOLDER and no higher id was given out; otherwise NULL. */
static struct id_range *top_range(const struct id_counter *c, const struct row_ids_holder *holder)
{
    struct id_range *top = c->ranges > 0 ? &c->range[c->ranges - 1] : NULL;

    return top != NULL && top->holder == holder && top->last == c->last ? top : NULL;
}

static void extend_top(struct id_counter *c, struct id_range *top, int64_t last)
{
    c->last = top->last = last > top->last ? last : top->last;
}

/* IS_SETTLED is true if no COMMIT is pending. */
static int64_t reserve_in(struct id_counter *c, struct row_ids_holder *holder, int64_t highest,
                          uint32_t count, bool is_settled)
{
    struct id_range *top = top_range(c, holder);

    /* the holder may reuse the ids of rows that it has rolled back */
    if (top != NULL && highest <= top->last) {
        int64_t first = highest < top->first ? top->first : highest + 1;

        extend_top(c, top, first + count - 1);
        return first;
    }
    if (c->ranges == 0 && c->drawn == 0 && c->noted_at <= holder->seen && is_settled) {
        c->last = 0;
    }
    int64_t first = (highest > c->last ? highest : c->last) + (c->ranges == 0 ? (int64_t)c->undrawn : 0) + 1;
    if (first > GIVEN_IDS_MAX || !array_grow(&c->range, c->ranges, &c->cap, sizeof *c->range)) {
        return 0;
    }
    c->last = first + count - 1;
    c->range[c->ranges++] = (struct id_range){first, c->last, holder};
    return first;
}

int64_t row_ids_reserve(struct row_ids *ids, struct row_ids_holder *holder, const char *table,
                        int64_t highest, uint32_t count)
{
    pthread_mutex_lock(&ids->lock);
    struct id_counter *c = counter_of(ids, rw_set_table(table, strlen(table)));
    int64_t first = c != NULL ? reserve_in(c, holder, highest, count, list_empty(&ids->noted)) : 0;
    if (first != 0 && holder->rank == 0) {
        holder->rank = ++ids->ranks;
        list_push(&ids->holders, &holder->link);
        atomic_fetch_add(&ids->holding, 1);
    }
    if (first != 0 && !rw_set_add(&holder->reserved, c->table, ACCESS_INSERTS, first, first)) {
        atomic_store(&holder->is_taken, true);
    }
    pthread_mutex_unlock(&ids->lock);
    holder->reservations += first != 0;
    holder->last = first != 0 ? c : NULL;
    return first <= GIVEN_IDS_MAX ? first : 0;
}

void row_ids_extend(struct row_ids *ids, struct row_ids_holder *holder, int64_t last)
{
    pthread_mutex_lock(&ids->lock);
    struct id_range *top = holder->last != NULL ? top_range(holder->last, holder) : NULL;
    if (top != NULL) {
        extend_top(holder->last, top, last);
    }
    pthread_mutex_unlock(&ids->lock);
}

void row_ids_release(struct row_ids *ids, struct row_ids_holder *holder)
{
    if (holder->rank == 0 && holder->seed == NULL) {
        return;
    }
    pthread_mutex_lock(&ids->lock);
    if (holder->seed != NULL) {
        list_remove(&holder->noted);
    }
    if (holder->rank != 0) {
        list_remove(&holder->link);
        atomic_fetch_sub(&ids->holding, 1);
    }
    LIST_EACH (&ids->counters, link) {
        struct id_counter *c = counter_at(link);
        size_t kept = 0;

        for (size_t i = 0; i < c->ranges; i++) {
            if (c->range[i].holder != holder) {
                c->range[kept++] = c->range[i];
            }
        }
        c->ranges = kept;
    }
    pthread_mutex_unlock(&ids->lock);
    rw_set_close(&holder->reserved);
    rw_set_close(&holder->overtakers);
    holder->rank = 0;
    holder->seed = NULL;
    holder->last = NULL;
}

/* ---- single writes ---- */

/* Returns the first id for the rows of FORM; 0: SQLite chooses. */
static int64_t count_insert(struct row_ids *ids, struct row_ids_write *write, const struct insert_form *form,
                            bool may_draw)
{
    int64_t first = 0;

    pthread_mutex_lock(&ids->lock);
    struct id_counter *c =
        counter_of(ids, rw_set_table((const char *)form->table.p, cursor_left(&form->table)));
    if (c != NULL && may_draw && c->ranges > 0 && c->last < GIVEN_IDS_MAX) {
        first = c->last + 1;
        c->last += form->rows;
    }
    if (c != NULL) {
        write->insert[write->count].counter = c;
        write->insert[write->count].rows_of_kind = first != 0 ? &c->drawn : &c->undrawn;
        *write->insert[write->count].rows_of_kind += form->rows;
        write->insert[write->count++].rows = form->rows;
    }
    pthread_mutex_unlock(&ids->lock);
    return first;
}

struct row_ids_write *row_ids_begin_write(struct row_ids *ids, const struct command *command,
                                          struct cursor bytes, size_t max, struct cursor *ret_bytes)
{
    uint32_t statements = command->statements <= WRITE_STATEMENTS_MAX ? command->statements : 0;
    struct row_ids_write *write = calloc(1, sizeof *write + statements * sizeof write->insert[0]);
    bool fits = cursor_left(&bytes) + (size_t)statements * PARAMETER_BYTES <= max;
    struct cursor next = command->statement;
    const uint8_t *copied = bytes.p;
    struct insert_form form;

    *ret_bytes = bytes;
    if (write == NULL) {
        return NULL;
    }
    buf_init(&write->bytes, SIZE_MAX);
    for (uint32_t i = 0; i < statements; i++) {
        const struct cursor statement = next;
        struct command_sql text = command_statement(&next);
        int64_t first = insert_form_read(text.sql, &form)
                            ? count_insert(ids, write, &form,
                                           fits && text.parameters < COMMAND_PARAMETERS_MAX && form.is_plain)
                            : 0;

        if (first != 0) {
            buf_put_bytes(&write->bytes, copied, (size_t)(statement.p - copied));
            given_ids_put_statement(&write->bytes, statement, GIVEN_IDS_AT_LEAST, first);
            copied = next.p;
        }
    }
    if (write->count == 0) {
        free(write);
        return NULL;
    }
    if (copied != bytes.p) {
        buf_put_bytes(&write->bytes, copied, (size_t)(bytes.end - copied));
        *ret_bytes = write->bytes.failed == Q_OK ? cursor_of(write->bytes.data, write->bytes.len) : bytes;
    }
    pthread_mutex_lock(&ids->lock);
    list_push(&ids->writes, &write->link);
    pthread_mutex_unlock(&ids->lock);
    return write;
}

void row_ids_end_write(struct row_ids *ids, struct row_ids_write *write)
{
    if (write == NULL) {
        return;
    }
    pthread_mutex_lock(&ids->lock);
    for (size_t i = 0; i < write->count; i++) {
        *write->insert[i].rows_of_kind -= write->insert[i].rows;
    }
    list_remove(&write->link);
    pthread_mutex_unlock(&ids->lock);
    buf_close(&write->bytes);
    free(write);
}
