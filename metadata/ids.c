#include "metadata/ids.h"

bool ids_has(struct ids ids, int32_t id)
{
    each_value (member, ids)
        if (member == id)
            return true;
    return false;
}

bool ids_equal(struct ids a, struct ids b)
{
    return a.n == b.n && (a.n == 0 || memcmp(a.v, b.v, (size_t)a.n * sizeof(a.v[0])) == 0);
}

bool ids_is_subset(struct ids small, struct ids large)
{
    each_value (id, small)
        if (!ids_has(large, id))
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

    each_value (id, from)
        if (!ids_has(gone, id))
            to[n++] = id;
    return (struct ids){to, n};
}
