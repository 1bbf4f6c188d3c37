#include "cli/import/records/seen.h"

#include <xxhash.h>

#include "clients/c/memory.h"

enum { SEEN_FIRST = 1024 };

void seen_close(struct seen *s)
{
    free(s->slots);
    *s = (struct seen){0};
}

/* Returns a hash of the bytes, but never 0. */
static uint64_t hash_of(const void *p, size_t n)
{
    uint64_t h = XXH3_64bits(p, n);

    return h != 0 ? h : 1;
}

/* Returns the index of the slot that holds HASH, or of the free slot where it belongs. */
static size_t slot_of(const uint64_t *slots, size_t cap, uint64_t hash)
{
    size_t i = (size_t)hash & (cap - 1);
    while (slots[i] != 0 && slots[i] != hash) {
        i = (i + 1) & (cap - 1);
    }
    return i;
}

static void seen_grow(struct seen *s)
{
    size_t cap = s->cap != 0 ? s->cap * 2 : SEEN_FIRST;
    uint64_t *slots = memory_or_end(calloc(cap, sizeof *slots));

    for (size_t i = 0; i < s->cap; i++) {
        if (s->slots[i] != 0) {
            slots[slot_of(slots, cap, s->slots[i])] = s->slots[i];
        }
    }
    free(s->slots);
    s->slots = slots;
    s->cap = cap;
}

bool seen_add(struct seen *s, const void *key, size_t n)
{
    if (s->count * 2 >= s->cap) {
        seen_grow(s);
    }
    uint64_t hash = hash_of(key, n), *slot = &s->slots[slot_of(s->slots, s->cap, hash)];
    bool is_new = *slot == 0;

    *slot = hash;
    s->count += is_new;
    return is_new;
}

bool seen_has(const struct seen *s, const void *key, size_t n)
{
    return s->cap > 0 && s->slots[slot_of(s->slots, s->cap, hash_of(key, n))] != 0;
}
