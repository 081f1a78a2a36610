#include "base/containers/vector.h"
#include "base/check.h"
#include <limits.h>

/* The capacity begins at one element and doubles, because each of many partitions has vectors that stay
 * short. */
static size_t double_capacity(int *capacity)
{
    ASSERT(*capacity <= INT_MAX / 2);
    *capacity = *capacity ? 2 * *capacity : 1;
    return (size_t)*capacity;
}

void *vector_grow_in_heap(struct heap *heap, void *v, size_t size, int *capacity)
{
    return heap_resize(heap, v, double_capacity(capacity) * size);
}

void *vector_grow_in_arena(struct arena *arena, void *v, size_t size, int *capacity)
{
    size_t used = (size_t)*capacity * size;
    void *grown = arena_alloc(arena, double_capacity(capacity) * size);

    return used ? memcpy(grown, v, used) : grown;
}

void vector_open_gap(void *v, size_t size, int *n, int at)
{
    ASSERT(at >= 0 && at <= *n);
    char *gap = (char *)v + (size_t)at * size;

    memmove(gap + size, gap, (size_t)(*n - at) * size);
    memset(gap, 0, size);
    ++*n;
}

void vector_close_gap(void *v, size_t size, int *n, int at, int count)
{
    ASSERT(at >= 0 && count >= 0 && count <= *n - at);
    if (count == 0)
        return;
    char *gap = (char *)v + (size_t)at * size;

    memmove(gap, gap + (size_t)count * size, (size_t)(*n - at - count) * size);
    *n -= count;
}
