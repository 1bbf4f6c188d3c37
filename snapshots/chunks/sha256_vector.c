#include "snapshots/chunks/sha256_vector.h"

#include <assert.h>
#include <endian.h>
#include <string.h>

#ifdef __x86_64__
#include <cpuid.h>
#endif

enum { BLOCK_BYTES = 64, BLOCK_WORDS = 16, STATE_WORDS = 8, ROUNDS = 64 };

/* One word of each message. */
typedef uint32_t words __attribute__((vector_size(4 * SHA256_VECTOR_MAX)));

/* The fractions of the square roots and of the cube roots of the first primes. */
static const uint32_t initial[STATE_WORDS] = {0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a,
                                              0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19};
static const uint32_t constants[ROUNDS] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2};

#define ROTATE(x, n) ((x) >> (n) | (x) << (32 - (n)))
/* Such a function is compiled with the instructions that its caller may use. */
#define INLINED static inline __attribute__((always_inline))

/* Adds the block W to STATE, and overwrites W. */
INLINED void compress(words state[STATE_WORDS], words w[BLOCK_WORDS])
{
    words a = state[0], b = state[1], c = state[2], d = state[3];
    words e = state[4], f = state[5], g = state[6], h = state[7];

    for (unsigned round = 0; round < ROUNDS; round += BLOCK_WORDS) {
#pragma GCC unroll 16
        for (unsigned i = 0; i < BLOCK_WORDS; i++) {
            if (round > 0) {
                words x = w[(i + 1) % BLOCK_WORDS], y = w[(i + 14) % BLOCK_WORDS];

                w[i] += (ROTATE(x, 7) ^ ROTATE(x, 18) ^ x >> 3) + w[(i + 9) % BLOCK_WORDS] +
                        (ROTATE(y, 17) ^ ROTATE(y, 19) ^ y >> 10);
            }
            words t1 = h + constants[round + i] + w[i] + (ROTATE(e, 6) ^ ROTATE(e, 11) ^ ROTATE(e, 25)) +
                       (g ^ (e & (f ^ g)));
            words t2 = (ROTATE(a, 2) ^ ROTATE(a, 13) ^ ROTATE(a, 22)) + ((a & b) | (c & (a | b)));
            h = g;
            g = f;
            f = e;
            e = d + t1;
            d = c;
            c = b;
            b = a;
            a = t1 + t2;
        }
    }
    const words sum[STATE_WORDS] = {a, b, c, d, e, f, g, h};
    for (unsigned i = 0; i < STATE_WORDS; i++) {
        state[i] += sum[i];
    }
}

INLINED void hash(const uint8_t *p, size_t n, unsigned count, words ret_state[STATE_WORDS])
{
    words w[BLOCK_WORDS] = {{0}}, padding[BLOCK_WORDS] = {{0}};

    for (unsigned i = 0; i < STATE_WORDS; i++) {
        ret_state[i] = (words){0} + initial[i];
    }
    for (size_t at = 0; at < n; at += BLOCK_BYTES) {
        for (size_t message = 0; message < count; message++) {
#pragma GCC unroll 16
            for (size_t i = 0; i < BLOCK_WORDS; i++) {
                uint32_t word;

                memcpy(&word, p + message * n + at + 4 * i, sizeof word);
                word = be32toh(word);
                memcpy((uint8_t *)&w[i] + 4 * message, &word, sizeof word);
            }
        }
        compress(ret_state, w);
    }
    padding[0] += UINT32_C(1) << 31;
    padding[14] += (uint32_t)(n >> 29);
    padding[15] += (uint32_t)(n << 3);
    compress(ret_state, padding);
}

#ifdef __x86_64__
__attribute__((target("avx512vl"))) static void hash_avx512(const uint8_t *p, size_t n, unsigned count,
                                                            words ret_state[STATE_WORDS])
{
    hash(p, n, count, ret_state);
}

__attribute__((target("avx2"))) static void hash_avx2(const uint8_t *p, size_t n, unsigned count,
                                                      words ret_state[STATE_WORDS])
{
    hash(p, n, count, ret_state);
}
#endif

static void hash_fastest(const uint8_t *p, size_t n, unsigned count, words ret_state[STATE_WORDS])
{
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx2")) {
        (__builtin_cpu_supports("avx512vl") ? hash_avx512 : hash_avx2)(p, n, count, ret_state);
        return;
    }
#endif
    hash(p, n, count, ret_state);
}

bool sha256_vector_is_faster(void)
{
#if defined(__x86_64__) && defined(__OPTIMIZE__)
    unsigned eax, ebx, ecx, edx;

    return __builtin_cpu_supports("avx2") && __get_cpuid_count(7, 0, &eax, &ebx, &ecx, &edx) &&
           (ebx & bit_SHA) == 0;
#else
    return false;
#endif
}

void sha256_vector(const uint8_t *p, size_t n, unsigned count, uint8_t ret_hashes[][32])
{
    words state[STATE_WORDS];

    assert(count > 0 && count <= SHA256_VECTOR_MAX && n % BLOCK_BYTES == 0);
    hash_fastest(p, n, count, state);
    for (unsigned message = 0; message < count; message++) {
        for (size_t i = 0; i < STATE_WORDS; i++) {
            uint32_t word = htobe32(state[i][message]);

            memcpy(ret_hashes[message] + 4 * i, &word, sizeof word);
        }
    }
}
