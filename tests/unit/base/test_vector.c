#include "base/containers/vector.h"
#include "tests/check.h"

/* Elements keep their order while others are added, inserted and removed, and a new element is zeroed. */
TEST(vector, keeps_the_order_of_its_elements)
{
    struct heap *heap = heap_new(false);
    VECTOR(int) numbers = {0};

    for (int i = 0; i < 100; i++)
        *vector_add(heap, &numbers) = i + 1;
    vector_remove(&numbers, 2, 96);
    CHECK_EQ(*vector_insert(heap, &numbers, 1), 0);
    CHECK_EQ(numbers.n, 5);
    CHECK(memcmp(numbers.v, (int[]){1, 0, 2, 99, 100}, 5 * sizeof(int)) == 0);
    vector_drop(heap, &numbers);
    CHECK(numbers.n == 0 && heap_used(heap) == 0);
    heap_drop(heap);
}

/* A vector in an arena keeps its elements when it grows. */
TEST(vector, grows_in_an_arena)
{
    struct heap *heap = heap_new(false);
    VECTOR(int) numbers = {0};
    struct arena arena;

    arena_init(&arena, heap, SIZE_MAX);
    for (int i = 0; i < 100; i++)
        *vector_add(&arena, &numbers) = i;
    for (int i = 0; i < 100; i++)
        CHECK_EQ(numbers.v[i], i);
    arena_drop(&arena);
    heap_drop(heap);
}
