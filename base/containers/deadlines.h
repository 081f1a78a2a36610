/* A priority queue of deadlines. An object that can be due embeds a struct deadline, which is all zero while no deadline is set. A
 * change takes O(log n).
 * Loop: one at a time. */
#pragma once
#include "base/containers/vector.h"

struct deadline {
    int64_t ms;
    int at; /* 1 + its index in the queue; 0: no deadline is set */
};

struct deadlines {
    struct heap *heap;
    VECTOR(struct deadline *); /* a binary heap: no element is earlier than its parent, v[(i - 1) / 2] */
};

void deadlines_init(struct deadlines *ds, struct heap *heap);
void deadlines_drop(struct deadlines *ds);
/* INT64_MAX removes the deadline. */
void deadline_set(struct deadlines *ds, struct deadline *d, int64_t ms);
/* The same, but an earlier deadline is kept. */
void deadline_set_earlier(struct deadlines *ds, struct deadline *d, int64_t ms);
struct deadline *deadlines_first(const struct deadlines *ds); /* NULL: there is none */
int64_t deadlines_due(const struct deadlines *ds); /* the time of the first deadline; INT64_MAX: none */
