/* Short lists of node ids, such as a partition's replicas or its ISR. A list doesn't own its memory. */
#pragma once
#include "base/mem.h"

struct ids {
    const int32_t *v;
    int32_t n;
};

bool ids_has(struct ids ids, int32_t id);
bool ids_equal(struct ids a, struct ids b); /* true only if the order is the same too */
bool ids_is_subset(struct ids small, struct ids large);
struct ids ids_copy(struct arena *a, struct ids v);
/* Returns a copy of `from`, in the same order, without the ids that are in `gone`. */
struct ids ids_except(struct arena *a, struct ids from, struct ids gone);
