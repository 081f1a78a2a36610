#include "metadata/ids.h"

bool ids_has(struct ids ids, int32_t id)
{
    for (int i = 0; i < ids.n; i++)
        if (ids.v[i] == id)
            return true;
    return false;
}

bool ids_equal(struct ids a, struct ids b)
{
    return a.n == b.n && (a.n == 0 || memcmp(a.v, b.v, (size_t)a.n * sizeof(a.v[0])) == 0);
}

bool ids_is_subset(struct ids small, struct ids large)
{
    for (int i = 0; i < small.n; i++)
        if (!ids_has(large, small.v[i]))
            return false;
    return true;
}

struct ids ids_copy(struct arena *a, struct ids v)
{
    int32_t *to = arena_array(a, int32_t, v.n + 1);

    if (v.n)
        memcpy(to, v.v, (size_t)v.n * sizeof(*to));
    return (struct ids){to, v.n};
}

struct ids ids_except(struct arena *a, struct ids from, struct ids gone)
{
    int32_t *to = arena_array(a, int32_t, from.n + 1);
    int n = 0;

    for (int i = 0; i < from.n; i++)
        if (!ids_has(gone, from.v[i]))
            to[n++] = from.v[i];
    return (struct ids){to, n};
}
