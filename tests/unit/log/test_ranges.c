#include "log/damage/ranges.h"
#include "tests/check.h"

/* After any additions and removals, the set has the offsets of a bit mask, in ranges that don't touch. */
TEST(ranges, equals_a_bit_mask)
{
    struct heap *heap = heap_new(false);
    struct ranges set = {0};
    struct test_random random;
    uint64_t mask = 0;

    test_random_init(&random, 1);
    for (int step = 0; step < 5000; step++) {
        int64_t first = (int64_t)test_random_below(&random, 50), n = (int64_t)test_random_below(&random, 10);
        uint64_t bits = ((UINT64_C(1) << n) - 1) << first;
        bool adds = test_random_below(&random, 2);

        (adds ? ranges_add : ranges_remove)(&set, heap, (struct offset_range){first, first + n});
        mask = adds ? mask | bits : mask & ~bits;
        for (int offset = 0; offset < 64; offset++)
            CHECK_EQ(ranges_contain(&set, offset), mask >> offset & 1);
        CHECK_EQ(set.n, __builtin_popcountll(mask & ~(mask << 1)));
    }
    vector_drop(heap, &set);
    heap_drop(heap);
}
