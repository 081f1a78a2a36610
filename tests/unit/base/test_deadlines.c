#include "base/containers/deadlines.h"
#include "tests/check.h"

enum { THINGS = 200, CHANGES = 20000 };

/* The priority queue of deadlines always reports the earliest one while deadlines are added, changed and removed at random. */
TEST(deadlines, earliest_deadline_is_always_reported)
{
    static struct deadline things[THINGS];
    struct heap *heap = heap_new(false);
    struct test_random random;
    struct deadlines ds;

    test_random_init(&random, 1);
    deadlines_init(&ds, heap);
    for (int i = 0; i < CHANGES; i++) {
        struct deadline *d = &things[test_random_below(&random, THINGS)];
        int64_t first = INT64_MAX, ms = (int64_t)test_random_below(&random, 1000);
        if (test_random_below(&random, 3) == 0)
            deadline_set(&ds, d, INT64_MAX);
        else if (test_random_below(&random, 2) == 0)
            deadline_set(&ds, d, ms);
        else
            deadline_set_earlier(&ds, d, ms);
        for (int j = 0; j < THINGS; j++)
            if (things[j].at && things[j].ms < first)
                first = things[j].ms;
        CHECK_EQ(deadlines_due(&ds), first);
        CHECK(first == INT64_MAX ? !deadlines_first(&ds) : deadlines_first(&ds)->ms == first);
    }
    deadlines_drop(&ds);
    heap_drop(heap);
}
