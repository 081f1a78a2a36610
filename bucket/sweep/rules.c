/* The expiry of restore points, and the counting of sweeps for unneeded objects. A candidate is known only by
 * the hash of its id. If two objects have the same hash and one of them is needed, both are kept. */
#include "bucket/sweep/rules.h"
#include "base/check.h"
#include <stdlib.h>

int count_expired_points(const struct point_ids *points, const struct sweep_settings *settings,
                         int64_t idle_ms)
{
    /* The inner min() only keeps the product from overflowing. */
    const int64_t gap_max_ms = max(settings->retention_ms / 8, 2 * min(settings->interval_ms, INT64_MAX / 2));
    int64_t left_ms = settings->retention_ms - (settings->interval_ms > 0 ? 0 : idle_ms);
    int n = points->n;

    /* Each turn keeps the newest of the remaining `n` points, and spends the time back to its predecessor. */
    while (n > 0 && left_ms > 0) {
        n--;
        if (n > 0) {
            const int64_t gap_ms = points->v[n].stamp.ms - points->v[n - 1].stamp.ms;

            left_ms -= min(gap_max_ms, max(0, gap_ms));
        }
    }
    return n;
}

/* A candidate is an object_key() with this state in its lowest FLAG_BITS bits. */
enum {
    SWEEPS_MASK =
        7,       /* how many sweeps in a row have found the object unneeded; 0 if this sweep has spared it */
    COUNTED = 8, /* the current sweep has counted the object */
    FLAG_BITS = OBJECT_KEY_FREE_BITS,
};

static int compare_keys(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a >> FLAG_BITS;
    const uint64_t y = *(const uint64_t *)b >> FLAG_BITS;

    return (x > y) - (x < y);
}

/* Returns the object's entry if an earlier sweep has made the object a candidate, and otherwise NULL. */
static uint64_t *find_candidate(const struct candidates *c, uint64_t key)
{
    if (c->n_sorted == 0)
        return NULL;
    return bsearch(&key, c->v, (size_t)c->n_sorted, sizeof(key), compare_keys);
}

void candidates_spare(struct candidates *c, uint64_t key)
{
    uint64_t *found = find_candidate(c, key);

    /* The counting of this sweep must not have begun. */
    ASSERT(c->n == c->n_sorted);
    if (found) {
        ASSERT(!(*found & COUNTED));
        *found = key;
    }
}

bool candidates_count(struct candidates *c, struct heap *heap, uint64_t key, bool is_unneeded)
{
    uint64_t *found = find_candidate(c, key);

    if (!found) {
        if (is_unneeded && c->n < CANDIDATES_MAX)
            *vector_add(heap, c) = key | COUNTED | 1;
        return false;
    }
    const bool is_spared = *found == key;
    const bool is_listed_twice = *found & COUNTED;
    if (is_spared || is_listed_twice)
        return false;
    const uint64_t sweeps = min((*found & SWEEPS_MASK) + 1, SWEEPS_UNTIL_REMOVAL);
    *found = key | COUNTED | sweeps;
    return sweeps == SWEEPS_UNTIL_REMOVAL;
}

void candidates_end_sweep(struct candidates *c)
{
    int n = 0;

    if (c->n > c->n_sorted)
        qsort(c->v, (size_t)c->n, sizeof(*c->v), compare_keys);
    /* A candidate that wasn't counted is needed again, or is gone. A new candidate that the listing has shown
     * twice has two entries. */
    each_value (candidate, *c) {
        const bool is_duplicate = n > 0 && compare_keys(&c->v[n - 1], &candidate) == 0;

        if ((candidate & COUNTED) && !is_duplicate)
            c->v[n++] = candidate ^ COUNTED;
    }
    c->n = n;
    c->n_sorted = n;
}

void candidates_clear(struct candidates *c)
{
    c->n = 0;
    c->n_sorted = 0;
}

bool candidates_are_valid(const struct candidates *c)
{
    for (int i = 0; i < c->n; i++) {
        const bool is_in_order = i == 0 || compare_keys(&c->v[i - 1], &c->v[i]) < 0;

        if ((c->v[i] & COUNTED) || !is_in_order)
            return false;
    }
    return true;
}

bool candidates_have_doomed(const struct candidates *c, uint64_t key)
{
    const uint64_t *found = find_candidate(c, key);

    return found && *found == (key | SWEEPS_UNTIL_REMOVAL);
}
