#include "log/damage/ranges.h"

/* Counts the ranges that lie wholly before `offset`. */
static int count_before(const struct ranges *set, int64_t offset)
{
    int low = 0;
    int high = set->n;

    while (low < high) {
        int mid = low + (high - low) / 2;

        if (set->v[mid].end <= offset)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

struct offset_range ranges_next(const struct ranges *set, int64_t offset)
{
    int i = count_before(set, offset);

    return i < set->n ? set->v[i] : (struct offset_range){INT64_MAX, INT64_MAX};
}

void ranges_add(struct ranges *set, struct heap *heap, struct offset_range r)
{
    const int i = count_before(set, r.first - 1); /* a range that ends at r.first touches `r` */

    if (range_is_empty(r))
        return;
    /* Merge all ranges that overlap or touch `r` into it. */
    while (i < set->n && set->v[i].first <= r.end) {
        r.first = min(set->v[i].first, r.first);
        r.end = max(set->v[i].end, r.end);
        vector_remove(set, i, 1);
    }
    *vector_insert(heap, set, i) = r;
}

void ranges_add_all(struct ranges *set, struct heap *heap, const struct ranges *more)
{
    each_value (range, *more)
        ranges_add(set, heap, range);
}

void ranges_remove(struct ranges *set, struct heap *heap, struct offset_range r)
{
    const int i = count_before(set, r.first);
    int n = 0; /* how many ranges from the index i on overlap `r` */

    if (range_is_empty(r))
        return;
    while (i + n < set->n && set->v[i + n].first < r.end)
        n++;
    if (n == 0)
        return;

    /* Remove those ranges, and put back what the first and the last one have outside `r`. */
    const struct offset_range before = {set->v[i].first, r.first};
    const struct offset_range after = {r.end, set->v[i + n - 1].end};
    vector_remove(set, i, n);
    ranges_add(set, heap, before);
    ranges_add(set, heap, after);
}

struct offset_range range_intersection(struct offset_range a, struct offset_range b)
{
    const struct offset_range r = {max(a.first, b.first), min(a.end, b.end)};

    return range_is_empty(r) ? (struct offset_range){0} : r;
}

struct offset_range range_span(struct offset_range a, struct offset_range b)
{
    if (range_is_empty(b))
        return a;
    if (range_is_empty(a))
        return b;
    return (struct offset_range){min(a.first, b.first), max(a.end, b.end)};
}
