/* The queue in which users take turns. */
#include "base/turns.h"
#include "tests/check.h"

/* Users alternate, each keeps its order, and a removed item takes no turn. */
TEST(turns, users_alternate)
{
    static const uint64_t users[] = {1, 1, 1, 1, 2, 3, 3};
    static const int expected[] = {0, 5, 1, 6, 2};
    struct heap *heap = heap_new(true);
    struct list items[7];
    struct turns t;

    turns_init(&t, heap);
    for (int i = 0; i < 7; i++)
        turns_add(&t, users[i], &items[i]);
    list_remove(&items[4]);
    for (int i = 0; i < 5; i++)
        CHECK(turns_take(&t) == &items[expected[i]]);
    CHECK(!turns_empty(&t));
    list_remove(&items[3]);
    CHECK(turns_empty(&t) && !turns_take(&t));
    turns_drop(&t);
    heap_drop(heap);
}
