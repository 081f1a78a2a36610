#include "log/damage/ranges.h"

/* Counts the ranges that lie wholly before `offset`. */
static int count_before(const struct ranges *set, int64_t offset)
{
    int low = 0, high = set->n;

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
    int i = count_before(set, r.first - 1);

    if (r.first >= r.end)
        return;
    while (i < set->n && set->v[i].first <= r.end) {
        r.first = min(set->v[i].first, r.first);
        r.end = max(set->v[i].end, r.end);
        vector_remove(set, i, 1);
    }
    *vector_insert(heap, set, i) = r;
}

void ranges_add_all(struct ranges *set, struct heap *heap, const struct ranges *more)
{
    for (int i = 0; i < more->n; i++)
        ranges_add(set, heap, more->v[i]);
}

void ranges_remove(struct ranges *set, struct heap *heap, struct offset_range r)
{
    int i = count_before(set, r.first), n = 0;
    struct offset_range before, after;

    while (r.first < r.end && i + n < set->n && set->v[i + n].first < r.end)
        n++;
    if (n == 0)
        return;
    before = (struct offset_range){set->v[i].first, r.first};
    after = (struct offset_range){r.end, set->v[i + n - 1].end};
    vector_remove(set, i, n);
    ranges_add(set, heap, before);
    ranges_add(set, heap, after);
}

struct offset_range range_intersection(struct offset_range a, struct offset_range b)
{
    const struct offset_range r = {a.first > b.first ? a.first : b.first, a.end < b.end ? a.end : b.end};

    return range_is_empty(r) ? (struct offset_range){0} : r;
}

struct offset_range range_span(struct offset_range a, struct offset_range b)
{
    if (range_is_empty(a) || range_is_empty(b))
        return range_is_empty(b) ? a : b;
    return (struct offset_range){a.first < b.first ? a.first : b.first, a.end > b.end ? a.end : b.end};
}
