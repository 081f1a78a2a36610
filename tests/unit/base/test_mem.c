#include "base/asan.h"
#include "base/containers/list.h"
#include "base/mem.h"
#include "tests/check.h"

/* A heap counts its allocated bytes, and the count returns to zero when everything is freed. */
TEST(mem, heap_counts_allocated_bytes)
{
    for (int tracked = 0; tracked < 2; tracked++) {
        struct heap *h = heap_new(tracked);
        char *a = heap_alloc(h, 1000), *b = heap_resize(h, NULL, 10);
        CHECK(heap_used(h) >= 1010 && heap_used(h) < 1200);
        CHECK(a[0] == 0 && a[999] == 0);
        b[9] = 'x';
        b = heap_resize(h, b, 5000);
        CHECK(b[9] == 'x' && heap_used(h) >= 6000);
        heap_free(h, a);
        heap_free(h, b);
        heap_free(h, NULL);
        CHECK_EQ(heap_used(h), 0);
        heap_drop(h);
    }
}

/* Destroying a heap that tracks its allocations frees the blocks that are still allocated, so nothing leaks. */
TEST(mem, dropping_a_tracked_heap_frees_its_blocks)
{
    struct heap *h = heap_new(true);

    for (size_t i = 0; i < 100; i++)
        heap_free(h, i % 3 ? NULL : heap_alloc(h, i)), (void)heap_alloc(h, i * 7);
    CHECK(((uintptr_t)heap_alloc(h, 1) & 15) == 0);
    heap_drop(h);
}

/* A copy of a null slice is null and a copy of an empty slice is empty, because Kafka distinguishes them. */
TEST(mem, copies_keep_null_apart_from_empty)
{
    struct heap *h = heap_new(true);
    struct arena a;

    arena_init(&a, h, SIZE_MAX);
    CHECK(heap_copy(h, SLICE_NULL).p == NULL && arena_copy(&a, SLICE_NULL).p == NULL);
    CHECK(heap_copy(h, SLICE("")).p != NULL && arena_copy(&a, SLICE("")).p != NULL);
    CHECK(slice_eq(heap_copy(h, SLICE("abc")), SLICE("abc")));
    CHECK_STR(heap_str(h, SLICE("abc")), "abc");
    CHECK_STR(arena_str(&a, SLICE_NULL), "");
    CHECK_STR(arena_printf(&a, "%d-%s", 7, "x"), "7-x");
    heap_drop(h);
}

/* Slices sort bytewise, and a prefix sorts before the longer slice. */
TEST(mem, slices_sort_bytewise)
{
    CHECK(slice_cmp(SLICE("a"), SLICE("b")) < 0 && slice_cmp(SLICE("b"), SLICE("a")) > 0);
    CHECK(slice_cmp(SLICE("a"), SLICE("aa")) < 0 && slice_cmp(SLICE("\xff"), SLICE("a")) > 0);
    CHECK(slice_cmp(SLICE_NULL, SLICE("")) == 0);
}

/* Arena allocations are aligned, don't overlap, and are zeroed even if the memory was used before a reset. */
TEST(mem, arena_allocations_are_aligned_and_zeroed)
{
    struct heap *h = heap_new(false);
    struct arena a;

    arena_init(&a, h, SIZE_MAX);
    for (int round = 0; round < 3; round++) {
        for (size_t i = 1; i < 3000; i += 37) {
            uint8_t *p = arena_alloc(&a, i);
            CHECK(((uintptr_t)p & 15) == 0 && p[0] == 0 && p[i - 1] == 0);
            memset(p, 0xee, i);
        }
        arena_reset(&a);
        CHECK_EQ(a.used, 0);
    }
    CHECK(heap_used(h) <= 70000); /* one chunk stays */
    arena_drop(&a);
    CHECK_EQ(heap_used(h), 0);
    heap_drop(h);
}

/* An arena allocator refuses allocations beyond its size limit. After a reset, the full limit is available again. */
TEST(mem, arena_never_exceeds_its_size_limit)
{
    struct heap *h = heap_new(false);
    struct arena a;

    arena_init(&a, h, 4096);
    for (int round = 0; round < 2; round++) {
        CHECK(arena_alloc(&a, SIZE_MAX) == NULL && arena_alloc(&a, SIZE_MAX - 8) == NULL);
        CHECK(arena_alloc(&a, 4097) == NULL && arena_alloc(&a, 4000) != NULL);
        CHECK(arena_alloc(&a, 97) == NULL && arena_alloc(&a, 96) != NULL && arena_alloc(&a, 1) == NULL);
        CHECK(arena_copy(&a, SLICE("x")).p == NULL && arena_str(&a, SLICE("x")) == NULL);
        arena_reset(&a);
    }
    arena_drop(&a);
    heap_drop(h);
}

/* A byte buffer keeps its contents when it grows. */
TEST(mem, bytes_grow)
{
    struct heap *h = heap_new(false);
    struct bytes b;

    bytes_init(&b, h);
    for (int i = 0; i < 1000; i++) {
        bytes_add(&b, "ab", 2);
        bytes_printf(&b, "%03d", i);
    }
    CHECK_EQ(b.len, 5000);
    CHECK(memcmp(b.p + 4995, "ab999", 5) == 0 && memcmp(b.p, "ab000", 5) == 0);
    bytes_drop(&b);
    heap_drop(h);
}

/* bytes_add_line() bounds a buffer of text lines by dropping the oldest whole lines. It keeps at least the requested number of bytes. */
TEST(mem, line_buffer_keeps_its_newest_lines)
{
    struct heap *h = heap_new(false);
    struct bytes b;
    char line[16];

    bytes_init(&b, h);
    for (int i = 1; i <= 1000; i++) {
        size_t len = (size_t)snprintf(line, sizeof(line), "line %d", i);

        bytes_add_line(&b, slice_of(line, len), 100);
        CHECK(b.len <= 112 && (b.len >= 100 || i < 20));
        CHECK(memcmp(b.p, "line ", 5) == 0 && b.p[b.len - 1] == '\n');
        CHECK(memcmp(b.p + b.len - len - 1, line, len) == 0);
    }
    bytes_drop(&b);
    heap_drop(h);
}

struct small_allowance {
    struct allowance allowance;
    size_t used;
};

static bool count_small(struct allowance *a, size_t bytes)
{
    struct small_allowance *s = container_of(a, struct small_allowance, allowance);

    s->used += bytes;
    return s->used <= 100000;
}

/* Several arenas can share a memory budget. Once they exceed it together, copying a long string yields an empty one, while short strings
 * are still copied. */
TEST(mem, long_strings_are_not_copied_over_the_memory_budget)
{
    static const uint8_t text[10000];
    struct small_allowance small = {.allowance.count = count_small};
    struct heap *h = heap_new(false);
    struct arena a[2];

    for (int i = 0; i < 2; i++) {
        arena_init(&a[i], h, SIZE_MAX);
        a[i].allowance = &small.allowance;
    }
    for (int i = 0; i < 1000; i++) {
        size_t expected = allowance_exceeded(&small.allowance) ? 0 : sizeof(text);

        CHECK_EQ(arena_copy(&a[i % 2], slice_of(text, sizeof(text))).len, expected);
    }
    CHECK(allowance_exceeded(&small.allowance));
    CHECK_EQ(strlen(arena_printf(&a[0], "%10000d", 1)), 0);
    CHECK(slice_eq(arena_copy(&a[0], SLICE("name")), SLICE("name")));
    CHECK_EQ(arena_size(&a[0]) + arena_size(&a[1]), small.used);
    CHECK(heap_used(h) < 200000);
    arena_drop(&a[0]);
    arena_drop(&a[1]);
    heap_drop(h);
}

#ifdef WITH_ASAN
/* AddressSanitizer detects an access just outside an arena allocation, and an access after a reset. */
TEST(mem, arena_poisons_unallocated_memory)
{
    struct heap *h = heap_new(false);
    struct arena a;

    arena_init(&a, h, SIZE_MAX);
    for (size_t len = 0; len <= 32; len++) {
        uint8_t *first = arena_alloc(&a, len), *second = arena_alloc(&a, len);

        CHECK(!__asan_region_is_poisoned(first, len) && !__asan_region_is_poisoned(second, len));
        CHECK(__asan_address_is_poisoned(first + len) && __asan_address_is_poisoned(second - 1));
        CHECK_EQ(a.used, 2 * ((len + 15) / 16 * 16));
        arena_reset(&a);
        CHECK(__asan_address_is_poisoned(first) && __asan_address_is_poisoned(second));
    }
    arena_drop(&a);
    heap_drop(h);
}
#endif
