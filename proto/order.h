/* Comparison functions for qsort() and bsearch(), which sort Kafka's basic types in ascending order. Each
 * function also works for structs whose first field has that type. */
#pragma once
#include "proto/uuid.h"

static inline int compare_int32s(const void *a, const void *b)
{
    const int32_t x = *(const int32_t *)a, y = *(const int32_t *)b;

    return (x > y) - (x < y);
}

static inline int compare_slices(const void *a, const void *b)
{
    return slice_cmp(*(const struct slice *)a, *(const struct slice *)b);
}

static inline int compare_uuids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct uuid));
}
