/* target: what each file of this folder gives to whoever runs it, libFuzzer (fuzz.c) or the plain replay
 * (replay.c): one function that takes any bytes, and valid inputs to start from.
 * It does not know who runs it. */
#ifndef QUORATE_TESTS_FUZZ_TARGET_H
#define QUORATE_TESTS_FUZZ_TARGET_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/buf.h"

struct seeds;

struct fuzz_target {
    /* Survives any bytes, and ends the process by FUZZ_CHECK if what must hold does not. P is a heap block of
     * exactly N bytes, so that the sanitizer sees a read before or behind it. Keeps no state from call to
     * call that could change what the next one does. */
    void (*run)(const uint8_t *p, size_t n);
    /* Hands out the seeds, by seeds_add() and seeds_take(). B is empty, for what it needs. */
    void (*seeds)(struct seeds *s, struct buf *b);
    /* How many times longer run() takes than a codec, about; the replay tries fewer inputs then. 0 is 1. */
    unsigned cost;
};

/* The one of this executable. */
extern const struct fuzz_target fuzz_target;

/* Bytes of the longest input; runners cut longer ones. */
enum { FUZZ_INPUT_MAX = 16 * 1024 };

/* One seed. NAME is a file's name. The bytes are borrowed. */
void seeds_add(struct seeds *s, const char *name, const void *p, size_t n);
/* A string literal, which may hold zeros. */
#define seeds_add_literal(s, name, literal) seeds_add(s, name, literal, sizeof(literal) - 1)
/* What is in B, which is empty then. */
void seeds_take(struct seeds *s, const char *name, struct buf *b);
/* One seed for each text; their names are numbers. */
void seeds_add_texts(struct seeds *s, const char *const *texts, size_t count);
/* Appends numbers, each as a byte: the choices that an input begins with. */
#define put_choices(b, ...)                                                                                  \
    buf_put_bytes(b, (const uint8_t[]){__VA_ARGS__}, sizeof((const uint8_t[]){__VA_ARGS__}))

/* Calls the target's seeds(). */
void seeds_make(struct seeds *s);
/* Calls its run() with a heap block that ends where the input does. */
void run_in_block(const uint8_t *p, size_t n);

/* What must hold for all inputs: SENTENCE says it. */
#define FUZZ_CHECK(condition, sentence)                                                                      \
    do {                                                                                                     \
        if (!(condition)) {                                                                                  \
            fprintf(stderr, "%s:%d: does not hold: %s (%s)\n", __FILE__, __LINE__, sentence, #condition);    \
            abort();                                                                                         \
        }                                                                                                    \
    } while (0)

/* ---- structure out of bytes ----
 * A target that builds something reads its choices from the input's beginning with the gets of base/buf.h
 * (zeros when the bytes are used up) and these. */

/* Uniform in [low, high], from four bytes. */
uint32_t input_range(struct cursor *input, uint32_t low, uint32_t high);
/* A length byte or two, and that many bytes or what is left, at most MAX. Borrowed. */
struct cursor input_bytes(struct cursor *input, size_t max);
/* The same as a string without zeros; returned (caller frees). */
char *input_string(struct cursor *input, size_t max);
/* The bytes up to the next zero or the end, as a string; returned (caller frees). Skips the zero. */
char *input_text(struct cursor *input);
/* A private file in memory with these bytes; the caller closes it. RET_PATH may be NULL. */
enum { MEMORY_PATH_MAX = 32 };
int memory_file(const void *p, size_t n, char ret_path[MEMORY_PATH_MAX]);
/* A heap block of exactly N bytes, so that the sanitizer sees a read behind them; returned (caller frees). */
uint8_t *copy_bytes(const void *p, size_t n);
bool cursor_equal(const struct cursor *a, const struct cursor *b);
bool buf_holds(const struct buf *b, const void *p, size_t n);

#endif
