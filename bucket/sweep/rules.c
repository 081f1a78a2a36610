/* Expiry and candidates. Two objects with the same key are both kept if one is needed. */
#include "bucket/sweep/rules.h"
#include "base/check.h"
#include <stdlib.h>

int count_expired_points(const struct point_ids *points, const struct sweep_settings *settings,
                         int64_t idle_ms)
{
    const int64_t step_max = max(settings->retention_ms / 8, 2 * min(settings->interval_ms, INT64_MAX / 2));
    int64_t left = settings->retention_ms - (settings->interval_ms > 0 ? 0 : idle_ms);
    int n = points->n;

    while (n > 0 && left > 0)
        if (--n > 0)
            left -= min(step_max, max(0, points->v[n].stamp.ms - points->v[n - 1].stamp.ms));
    return n;
}

enum { SWEEPS_MASK = 7, COUNTED = 8, FLAG_BITS = OBJECT_KEY_FREE_BITS };

static int compare_keys(const void *a, const void *b)
{
    const uint64_t x = *(const uint64_t *)a >> FLAG_BITS, y = *(const uint64_t *)b >> FLAG_BITS;

    return (x > y) - (x < y);
}

static uint64_t *find_candidate(const struct candidates *c, uint64_t key)
{
    return c->n_sorted ? bsearch(&key, c->v, (size_t)c->n_sorted, sizeof(key), compare_keys) : NULL;
}

void candidates_spare(struct candidates *c, uint64_t key)
{
    uint64_t *found = find_candidate(c, key);

    ASSERT(c->n == c->n_sorted && !(found && *found & COUNTED)); /* the counting hasn't begun */
    if (found)
        *found = key;
}

bool candidates_count(struct candidates *c, struct heap *heap, uint64_t key, bool is_unneeded)
{
    uint64_t *found = find_candidate(c, key);

    if (!found && is_unneeded && c->n < CANDIDATES_MAX)
        *vector_add(heap, c) = key | COUNTED | 1;
    if (!found || *found == key || *found & COUNTED)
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
    for (int i = 0; i < c->n; i++)
        if (c->v[i] & COUNTED && (n == 0 || compare_keys(&c->v[n - 1], &c->v[i])))
            c->v[n++] = c->v[i] ^ COUNTED;
    c->n = c->n_sorted = n;
}

bool candidates_are_valid(const struct candidates *c)
{
    for (int i = 0; i < c->n; i++)
        if (c->v[i] & COUNTED || (i > 0 && compare_keys(&c->v[i - 1], &c->v[i]) >= 0))
            return false;
    return true;
}

bool candidates_have_doomed(const struct candidates *c, uint64_t key)
{
    const uint64_t *found = find_candidate(c, key);

    return found && *found == (key | SWEEPS_UNTIL_REMOVAL);
}
