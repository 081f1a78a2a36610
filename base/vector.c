#include "vector.h"
#include "check.h"
#include <limits.h>

/* The capacity begins at one element and doubles, because each of many partitions has vectors that stay short. */
void *vector_open_gap(struct heap *heap, void *v, size_t size, int *n, int *capacity, int at)
{
    ASSERT(at >= 0 && at <= *n);
    if (*n == *capacity) {
        ASSERT(*capacity <= INT_MAX / 2);
        *capacity = *capacity ? 2 * *capacity : 1;
        v = heap_resize(heap, v, (size_t)*capacity * size);
    }
    char *gap = (char *)v + (size_t)at * size;

    memmove(gap + size, gap, (size_t)(*n - at) * size);
    memset(gap, 0, size);
    ++*n;
    return v;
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
