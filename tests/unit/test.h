/* test: what every cmocka test includes, in the order that cmocka wants, and TEST_CASE(), which defines a
 * test. */
#ifndef QUORATE_TESTS_UNIT_TEST_H
#define QUORATE_TESTS_UNIT_TEST_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

/* cmocka 2 deprecates this name, and cmocka 1 lacks assert_uint_in_range(), whose own casts draw warnings. */
#ifdef assert_uint_in_range
#undef assert_in_range
#define assert_in_range(value, minimum, maximum)                                                             \
    _assert_uint_in_range((uintmax_t)(value), (uintmax_t)(minimum), (uintmax_t)(maximum), __FILE__, __LINE__)
#endif

/* TEST_CASE(name) { ... } defines a test. TEST_CASE_WITH() runs set_up(&state) before it and
 * tear_down(&state) after it. unit/main.c runs all tests of the executable in the order of their lines; an
 * executable with a main() of its own lists its tests there. */
#define TEST_CASE(name) TEST_CASE_WITH(name, NULL, NULL)
#define TEST_CASE_WITH(name, set_up, tear_down)                                                              \
    static void name(void **state);                                                                          \
    static __attribute__((constructor)) void add_##name(void)                                                \
    {                                                                                                        \
        test_add(__LINE__, (struct CMUnitTest){#name, name, set_up, tear_down, NULL});                       \
    }                                                                                                        \
    static void name([[maybe_unused]] void **state)

/* TEST_CASE_ON(name, struct scene *s, set_up, tear_down) { ... }: the same with a parameter, which is what
 * set_up() left in *state. A file with many of them gives them a name: #define SCENE_TEST(name)
 * TEST_CASE_ON(name, ...). */
#define TEST_CASE_ON(name, parameter, set_up, tear_down)                                                     \
    static void name(parameter);                                                                             \
    static void name##_on_state(void **state)                                                                \
    {                                                                                                        \
        name(*state);                                                                                        \
    }                                                                                                        \
    static __attribute__((constructor)) void add_##name(void)                                                \
    {                                                                                                        \
        test_add(__LINE__, (struct CMUnitTest){#name, name##_on_state, set_up, tear_down, NULL});            \
    }                                                                                                        \
    static void name(parameter)

/* TEST_CASE_OPENED(name, struct scene, s, open(s), close(s)) { ... }: a test of S, which is zeroed memory at
 * first; OPEN runs before the test and CLOSE after it. */
#define TEST_CASE_OPENED(name, type, object, open, close)                                                    \
    static int name##_open(void **state)                                                                     \
    {                                                                                                        \
        type *object = *state = calloc(1, sizeof(type));                                                     \
        open;                                                                                                \
        return 0;                                                                                            \
    }                                                                                                        \
    static int name##_close(void **state)                                                                    \
    {                                                                                                        \
        type *object = *state;                                                                               \
        close;                                                                                               \
        free(object);                                                                                        \
        return 0;                                                                                            \
    }                                                                                                        \
    TEST_CASE_ON(name, type *object, name##_open, name##_close)

/* Fails and shows both if TEXT does not contain WORDS. TEXT may be part of a temporary struct. */
#define assert_says(text, words) assert_says_at(text, words, __FILE__, __LINE__)

static inline void assert_says_at(const char *text, const char *words, const char *file, int line)
{
    if (strstr(text, words) == NULL) {
        print_error("ERROR: \"%s\" does not say \"%s\"\n", text, words);
        _fail(file, line);
    }
}

/* The seeds of a test that plays GAMES games, from 1 on, unless the environment says SEED, the first, or
 * SEEDS, their number. */
struct test_seeds {
    uint64_t first, end;
};
struct test_seeds test_seeds(uint64_t games);

void test_add(unsigned line, struct CMUnitTest test);

#endif
