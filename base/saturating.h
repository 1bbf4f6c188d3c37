/* saturating: arithmetic whose result is UINT64_MAX if it would overflow, as for a deadline that never comes.
 * Any thread. */
#ifndef QUORATE_BASE_SATURATING_H
#define QUORATE_BASE_SATURATING_H

#include <stdckdint.h>
#include <stdint.h>

static inline uint64_t saturating_add(uint64_t a, uint64_t b)
{
    uint64_t sum;

    return ckd_add(&sum, a, b) ? UINT64_MAX : sum;
}

static inline uint64_t saturating_mul(uint64_t a, uint64_t b)
{
    uint64_t product;

    return ckd_mul(&product, a, b) ? UINT64_MAX : product;
}

#endif
