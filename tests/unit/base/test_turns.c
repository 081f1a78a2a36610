/* The queue in which users take turns. */
#include "base/fairness/turns.h"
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

static bool is_odd(uint64_t user, void *arg)
{
    return user % 2 == 1;
}

/* A user that may not go on is skipped, and keeps its place. */
TEST(turns, a_skipped_user_keeps_its_place)
{
    struct heap *heap = heap_new(false);
    struct list items[3];
    struct turns t;

    turns_init(&t, heap);
    for (uint64_t user = 0; user < 3; user++)
        turns_add(&t, user, &items[user]);
    CHECK(turns_take_if(&t, is_odd, NULL) == &items[1]);
    CHECK(turns_take_if(&t, is_odd, NULL) == NULL);
    CHECK(turns_take(&t) == &items[0]);
    CHECK(turns_take(&t) == &items[2]);
    turns_drop(&t);
    heap_drop(heap);
}
