#include "storage/command/touched.h"

#include <stdatomic.h>
#include <stddef.h>

enum { SCHEMA_SLOT = 0 };

/* Ignores case: for a table whose columns are not read, SQLite reports the name as the client wrote it. */
static uint16_t slot_of(const char *name)
{
    uint32_t hash = 0;

    for (; *name != '\0'; name++) {
        hash = hash * 31 + ((uint8_t)*name | 0x20);
    }
    return (uint16_t)(1 + hash % (TOUCHED_SLOTS - 1));
}

void touched_init_tables(struct touched_tables *t)
{
    *t = (struct touched_tables){.count = 1, .slot = {SCHEMA_SLOT}};
}

static void add_slot(struct touched_tables *t, uint16_t slot)
{
    for (unsigned i = 0; i < t->count; i++) {
        if (t->slot[i] == slot) {
            return;
        }
    }
    if (t->count == TOUCHED_TABLES_MAX) {
        t->any = true;
    } else {
        t->slot[t->count++] = slot;
    }
}

void touched_add_table(struct touched_tables *t, const char *name)
{
    add_slot(t, slot_of(name));
}

void touched_add_tables(struct touched_tables *t, const struct touched_tables *more)
{
    t->any = t->any || more->any;
    for (unsigned i = 0; i < more->count; i++) {
        add_slot(t, more->slot[i]);
    }
}

void touched_set(struct touched *t, const char *name, uint64_t index)
{
    atomic_store(&t->index[name != NULL ? slot_of(name) : SCHEMA_SLOT], index);
}

void touched_slots_add(struct touched_slots *slots, const char *name)
{
    uint16_t slot = slot_of(name);

    slots->bits[slot / 64] |= UINT64_C(1) << slot % 64;
}

void touched_set_each(struct touched *t, const struct touched_slots *slots, uint64_t index)
{
    for (unsigned i = 0; i < TOUCHED_SLOTS / 64; i++) {
        for (uint64_t bits = slots->bits[i]; bits != 0; bits &= bits - 1) {
            atomic_store(&t->index[64 * i + (unsigned)__builtin_ctzll(bits)], index);
        }
    }
}

void touched_set_all(struct touched *t, uint64_t index)
{
    for (unsigned i = 0; i < TOUCHED_SLOTS; i++) {
        atomic_store(&t->index[i], index);
    }
}

bool touched_since(const struct touched *t, const struct touched_tables *tables, uint64_t index)
{
    bool touched = tables->any;

    for (unsigned i = 0; i < tables->count && !touched; i++) {
        touched = atomic_load(&t->index[tables->slot[i]]) > index;
    }
    return touched;
}
