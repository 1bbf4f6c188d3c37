#include "storage/rw_sets/rw_set.h"

#include <stdlib.h>

#include "base/buf.h"
#include "storage/statement/token.h"

#define KIND(name) (1U << ACCESS_##name)

/* For each kind of access, the kinds of later accesses that depend on it. An insert needs its keys to be
 * free, but two inserts that have both succeeded have different keys, and so are independent. */
static const unsigned depending[ACCESS_KINDS] = {
    [ACCESS_READS] = KIND(INSERTS) | KIND(CHANGES),
    [ACCESS_INSERTS] = KIND(READS) | KIND(CHANGES) | KIND(FINDS) | KIND(FREES),
    [ACCESS_CHANGES] = KIND(READS) | KIND(INSERTS) | KIND(CHANGES),
    [ACCESS_OVERTAKES] = KIND(TAKES_ID),
    [ACCESS_FINDS] = KIND(FREES),
    [ACCESS_FREES] = KIND(INSERTS) | KIND(FINDS) | KIND(FREES),
};

uint64_t rw_set_table(const char *name, size_t n)
{
    return token_hash_name(&(struct token){TOKEN_WORD, name, n});
}

void rw_set_close(struct rw_set *set)
{
    free(set->access);
    *set = (struct rw_set){.count = 0};
}

/* Returns 0 if A and B have an id in common, 1 if they are adjacent, and so on. */
static uint64_t distance(const struct access *a, const struct access *b)
{
    if (a->last < b->first) {
        return (uint64_t)b->first - (uint64_t)a->last;
    }
    return b->last < a->first ? (uint64_t)a->first - (uint64_t)b->last : 0;
}

static bool add_access(struct rw_set *set, struct access added, size_t exact_max)
{
    struct access *nearest = NULL;

    for (size_t i = 0; i < set->count; i++) {
        struct access *a = &set->access[i];

        if (a->table == added.table && a->kind == added.kind &&
            (nearest == NULL || distance(a, &added) < distance(nearest, &added))) {
            nearest = a;
        }
    }
    if (nearest != NULL && (distance(nearest, &added) <= 1 || set->count >= exact_max)) {
        nearest->first = added.first < nearest->first ? added.first : nearest->first;
        nearest->last = added.last > nearest->last ? added.last : nearest->last;
        return true;
    }
    if (!array_grow(&set->access, set->count, &set->cap, sizeof added)) {
        set->is_unknown = true;
        return false;
    }
    set->access[set->count++] = added;
    return true;
}

bool rw_set_add(struct rw_set *set, uint64_t table, enum access_kind kind, int64_t first, int64_t last)
{
    return add_access(set, (struct access){table, kind, first, last}, RW_SET_EXACT_MAX);
}

bool rw_set_add_table(struct rw_set *set, uint64_t table, enum access_kind kind)
{
    return rw_set_add(set, table, kind, INT64_MIN, INT64_MAX);
}

bool rw_set_add_all(struct rw_set *set, const struct rw_set *more, size_t exact_max)
{
    bool added = true;

    set->is_unknown = set->is_unknown || more->is_unknown;
    for (size_t i = 0; added && i < more->count; i++) {
        added = add_access(set, more->access[i], exact_max);
    }
    return added;
}

void rw_set_undo(struct rw_set *set)
{
    for (size_t i = 0; i < set->count; i++) {
        if (set->access[i].kind == ACCESS_INSERTS) {
            rw_set_add_table(set, set->access[i].table, ACCESS_FREES);
        }
    }
}

/* True if B has an access of one of the KINDS to a row of A. */
static bool meets(const struct access *a, const struct rw_set *b, unsigned kinds)
{
    for (size_t i = 0; i < b->count; i++) {
        const struct access *other = &b->access[i];

        if (other->table == a->table && (kinds & 1U << other->kind) != 0 && distance(a, other) == 0) {
            return true;
        }
    }
    return false;
}

static bool is_empty(const struct rw_set *set)
{
    return !set->is_unknown && set->count == 0;
}

bool rw_set_depends(const struct rw_set *earlier, const struct rw_set *later, uint64_t found_older)
{
    if (earlier->is_unknown || later->is_unknown) {
        return !is_empty(earlier) && !is_empty(later);
    }
    for (size_t i = 0; i < earlier->count; i++) {
        const struct access *a = &earlier->access[i];
        bool was_not_found = a->kind == ACCESS_INSERTS && (found_older >> a->table % RW_SET_SLOTS & 1) != 0;

        if (meets(a, later, depending[a->kind] & ~(was_not_found ? KIND(FINDS) : 0))) {
            return true;
        }
    }
    return false;
}

bool rw_set_meets(const struct rw_set *a, enum access_kind kind, const struct rw_set *b,
                  enum access_kind other_kind)
{
    for (size_t i = 0; i < a->count; i++) {
        if (a->access[i].kind == kind && meets(&a->access[i], b, 1U << other_kind)) {
            return true;
        }
    }
    return false;
}

bool rw_set_overtakes(const struct rw_set *a, const struct rw_set *b)
{
    for (size_t i = 0; i < a->count; i++) {
        const struct access *own = &a->access[i];

        if (own->kind == ACCESS_INSERTS && own->last > 1 &&
            meets(&(struct access){own->table, own->kind, 1, own->last - 1}, b, KIND(INSERTS))) {
            return true;
        }
    }
    return false;
}

bool rw_set_only_inserts(const struct rw_set *set)
{
    bool only = !set->is_unknown;

    for (size_t i = 0; i < set->count; i++) {
        only = only && (1U << set->access[i].kind & (KIND(READS) | KIND(CHANGES) | KIND(FREES))) == 0;
    }
    return only;
}

bool rw_set_scans_own_table(const struct rw_set *set)
{
    for (size_t i = 0; i < set->count; i++) {
        const struct access *a = &set->access[i];

        if (a->kind == ACCESS_READS && a->first == INT64_MIN && meets(a, set, depending[ACCESS_READS])) {
            return true;
        }
    }
    return false;
}
