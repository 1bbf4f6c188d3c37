/* publish: takes a snapshot in place in one call, for tests that have no replica. */
#ifndef QUORATE_TESTS_UNIT_SNAPSHOTS_PUBLISH_H
#define QUORATE_TESTS_UNIT_SNAPSHOTS_PUBLISH_H

#include "snapshots/naming.h"
#include "tests/unit/test.h"

/* Names and publishes the private snapshot NUMBER. Returns how many chunks were hashed. */
static inline uint32_t publish_added(struct in_place *set, uint64_t number, uint64_t bytes,
                                     const struct manifest *head)
{
    static struct chunk_batch batch;
    struct naming naming = {.set = set, .number = number, .chunks = (uint32_t)manifest_chunks_of(bytes)};
    struct error e;

    while (naming.named < naming.chunks) {
        assert_int_equal(naming_step(&naming, &batch, &e), 0);
    }
    assert_int_equal(in_place_publish(set, number, head, &e), 0);
    return naming.hashed;
}

static inline uint32_t publish_file(struct in_place *set, const char *path, uint64_t bytes,
                                    const struct manifest *head)
{
    uint64_t number = 0;
    struct error e;

    assert_int_equal(in_place_add(set, path, bytes, 0, &number, &e), 0);
    return publish_added(set, number, bytes, head);
}

#endif
