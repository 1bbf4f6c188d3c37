#include "cli/chaos/chaos_kind.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

enum { NAME_BYTES_MAX = 48 };

/* Returns the position of NAME, or the count if it is absent. */
static unsigned position_of(const struct chaos_kinds *kinds, const char *name)
{
    unsigned i = 0;

    while (i < kinds->count && strcmp(kinds->kind[i]->name, name) != 0) {
        i++;
    }
    return i;
}

static void add_kind(struct chaos_kinds *kinds, const struct chaos_kind *kind)
{
    unsigned i = position_of(kinds, kind->name);

    assert(i < CHAOS_KINDS_MAX);
    kinds->kind[i] = kind;
    kinds->count += i == kinds->count;
}

void chaos_kinds_add(struct chaos_kinds *kinds, const struct chaos_kind *table)
{
    for (; table->name != NULL; table++) {
        add_kind(kinds, table);
    }
}

int chaos_kinds_find(const struct chaos_kinds *kinds, const char *name, unsigned nodes,
                     const struct chaos_kind **ret_kind, struct error *e)
{
    unsigned at = position_of(kinds, name);

    if (at == kinds->count) {
        error_set(e, Q_INVALID, "unknown fault \"%.*s\"; the faults are", NAME_BYTES_MAX, name);
        for (unsigned i = 0; i < kinds->count; i++) {
            error_append(e, "%s %s", i > 0 ? "," : "", kinds->kind[i]->name);
        }
        return Q_INVALID;
    }
    if (nodes < kinds->kind[at]->nodes_min) {
        return error_set(e, Q_INVALID, "the fault %s needs at least %u nodes: raise --nodes", name,
                         kinds->kind[at]->nodes_min);
    }
    *ret_kind = kinds->kind[at];
    return 0;
}

int chaos_kinds_select(const struct chaos_kinds *kinds, const char *only, unsigned nodes,
                       struct chaos_kinds *ret_kinds, struct error *e)
{
    struct chaos_kinds selected = {};

    for (unsigned i = 0; only == NULL && i < kinds->count; i++) {
        if (nodes >= kinds->kind[i]->nodes_min) {
            add_kind(&selected, kinds->kind[i]);
        }
    }
    for (const char *at = only; at != NULL;) {
        const char *end = strchrnul(at, ',');
        const struct chaos_kind *kind = NULL;
        char name[NAME_BYTES_MAX];

        snprintf(name, sizeof name, "%.*s", (int)(end - at), at);
        TRY(chaos_kinds_find(kinds, name, nodes, &kind, e));
        add_kind(&selected, kind);
        at = *end != 0 ? end + 1 : NULL;
    }
    *ret_kinds = selected;
    return 0;
}
