/* The unit test framework. Each test checks one promise, which the comment above it states.
 * TEST(group, name) { … } registers itself. Each test runs in a process of its own: a crash, a leak or a hang fails that test and no
 * other. A failed CHECK() prints what it saw and ends the test.
 * TEST_EACH(group, name, rows) runs the body once for each row of a static array; `row` points to the row.
 * TEST_LONG and TEST_LONG_EACH are for tests that compute for a second or more. `make test` leaves those out, and .ci/run runs them.
 * No test skips itself. The group `root` needs root, and runs only with a pattern that begins with "root/". */
#pragma once
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

struct test_row {
    const char *group;
    const char *name;
    void (*run)(int i);
    int n; /* how many rows */
    bool is_long;
};

#define TEST_PASTE_(a, b) a##b
#define TEST_REGISTER_(g, nm, fn, count, long_)                                                              \
    __attribute__((section("weir_tests"), used,                                                              \
                   aligned(sizeof(void *)))) static const struct test_row TEST_PASTE_(fn, _row) = {          \
        .group = #g, .name = #nm, .run = fn, .n = (count), .is_long = (long_)};

#define TEST_ONCE_(g, nm, fn, long_)                                                                         \
    static void fn(int row_number);                                                                          \
    TEST_REGISTER_(g, nm, fn, 1, long_)                                                                      \
    static void fn(int row_number __attribute__((unused)))

#define TEST_ROWS_(g, nm, fn, rows, long_)                                                                   \
    static void fn##_body(const typeof((rows)[0]) *row);                                                     \
    static void fn(int row_number)                                                                           \
    {                                                                                                        \
        fn##_body(&(rows)[row_number]);                                                                      \
    }                                                                                                        \
    TEST_REGISTER_(g, nm, fn, (int)(sizeof(rows) / sizeof((rows)[0])), long_)                                \
    static void fn##_body(const typeof((rows)[0]) *row)

#define TEST(g, nm)                 TEST_ONCE_(g, nm, test_##g##_##nm, false)
#define TEST_LONG(g, nm)            TEST_ONCE_(g, nm, test_##g##_##nm, true)
#define TEST_EACH(g, nm, rows)      TEST_ROWS_(g, nm, test_##g##_##nm, rows, false)
#define TEST_LONG_EACH(g, nm, rows) TEST_ROWS_(g, nm, test_##g##_##nm, rows, true)

#define CHECK(cond) ((cond) ? (void)0 : test_fail(__FILE__, __LINE__, "%s", #cond))
#define CHECK_EQ(a, b)                                                                                       \
    do {                                                                                                     \
        int64_t a_ = (int64_t)(a), b_ = (int64_t)(b);                                                        \
        if (a_ != b_)                                                                                        \
            test_fail(__FILE__, __LINE__, "%s is %lld, not %s (%lld)", #a, (long long)a_, #b,                \
                      (long long)b_);                                                                        \
    } while (0)
#define CHECK_STR(a, b)                                                                                      \
    do {                                                                                                     \
        const char *a_ = (a), *b_ = (b);                                                                     \
        if (!a_ || strcmp(a_, b_) != 0)                                                                      \
            test_fail(__FILE__, __LINE__, "%s is \"%s\", not \"%s\"", #a, a_ ? a_ : "(null)", b_);           \
    } while (0)
#define CHECK_OK(e)                                                                                          \
    do {                                                                                                     \
        enum err e_ = (e);                                                                                   \
        if (e_)                                                                                              \
            test_fail(__FILE__, __LINE__, "%s is %s", #e, err_name(e_));                                     \
    } while (0)

[[noreturn]] void test_fail(const char *file, int line, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* Fails if a step takes quadratic time: for n it may take 64 times as long as for n / 16, and slack_ms more. step() returns the
 * processor time that it took. A busy machine only adds time, so the least of up to five measurements counts. */
void test_check_linear(clock_t (*step)(int n), int n, int slack_ms);

/* A repeatable random number generator for tests. */
struct test_random {
    uint64_t state;
};
static inline void test_random_init(struct test_random *r, uint64_t seed)
{
    r->state = seed;
}

/* splitmix64 */
static inline uint64_t test_random_next(struct test_random *r)
{
    uint64_t z = (r->state += 0x9e3779b97f4a7c15u);

    z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9u;
    z = (z ^ (z >> 27)) * 0x94d049bb133111ebu;
    return z ^ (z >> 31);
}

/* 0 .. n-1 */
static inline uint64_t test_random_below(struct test_random *r, uint64_t n)
{
    return test_random_next(r) % n;
}

const char *test_dir(void); /* a directory on the real disk, empty at the start of each test; for unit_uv */
