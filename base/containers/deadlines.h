/* A priority queue that finds the earliest of many deadlines. An object that can have a deadline embeds a
 * struct deadline, which is all zero while no deadline is set. Setting or removing a deadline takes O(log n).
 *
 * Loop: only one event loop at a time may use a queue. */
#pragma once
#include "base/containers/vector.h"

struct deadline {
    int64_t ms;
    int at; /* 1 + the deadline's index in the queue, or 0 if no deadline is set */
};

struct deadlines {
    struct heap *heap;
    VECTOR(struct deadline *); /* a binary heap: no element is earlier than its parent, v[(i - 1) / 2] */
};

void deadlines_init(struct deadlines *ds, struct heap *heap);
void deadlines_drop(struct deadlines *ds);
/* Sets the deadline `d` to the time `ms`. If `ms` is INT64_MAX, the deadline is removed from the queue. */
void deadline_set(struct deadlines *ds, struct deadline *d, int64_t ms);
/* Like deadline_set(), but changes nothing if `d` is already set to an earlier time. */
void deadline_set_earlier(struct deadlines *ds, struct deadline *d, int64_t ms);
/* Returns the earliest deadline, or NULL if the queue is empty. */
struct deadline *deadlines_first(const struct deadlines *ds);
/* Returns the time of the earliest deadline, or INT64_MAX if the queue is empty. */
int64_t deadlines_due(const struct deadlines *ds);
