/* A set of offsets, stored as sorted ranges that neither overlap nor touch. These functions do no I/O. A
 * zeroed set is empty. */
#pragma once
#include "base/containers/vector.h"

struct offset_range {
    int64_t first;
    int64_t end; /* the offset after the range's last offset */
};

static inline bool range_is_empty(struct offset_range r)
{
    return r.first >= r.end;
}
/* Returns the offsets that are in both ranges, or a zeroed range if there are none. */
struct offset_range range_intersection(struct offset_range a, struct offset_range b);
/* Returns the smallest range that contains both ranges. */
struct offset_range range_span(struct offset_range a, struct offset_range b);

struct ranges {
    VECTOR(struct offset_range);
};

void ranges_add(struct ranges *set, struct heap *heap, struct offset_range r);
void ranges_remove(struct ranges *set, struct heap *heap, struct offset_range r);
void ranges_add_all(struct ranges *set, struct heap *heap, const struct ranges *more);
/* Returns the range that contains `offset`, or else the next one. If there is none, both its fields are
 * INT64_MAX. */
struct offset_range ranges_next(const struct ranges *set, int64_t offset);
static inline bool ranges_contain(const struct ranges *set, int64_t offset)
{
    return ranges_next(set, offset).first <= offset;
}
/* True if the set contains all offsets of `r`, or if `r` is empty. */
static inline bool ranges_cover(const struct ranges *set, struct offset_range r)
{
    return range_is_empty(r) || (ranges_contain(set, r.first) && ranges_next(set, r.first).end >= r.end);
}
static inline bool ranges_overlap(const struct ranges *set, struct offset_range r)
{
    return r.first < r.end && ranges_next(set, r.first).first < r.end;
}
