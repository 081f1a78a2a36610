#include "cluster/assignment.h"
#include <stdlib.h>

bool replicas_contain(const int32_t *v, int n, int32_t broker)
{
    for (int i = 0; i < n; i++)
        if (v[i] == broker)
            return true;
    return false;
}

int assignment_order(const void *a, const void *b)
{
    const struct assignment *x = a, *y = b;
    int by_topic = slice_cmp(x->topic, y->topic);

    return by_topic ? by_topic : (x->partition > y->partition) - (x->partition < y->partition);
}

void assignments_sort(struct assignments *s)
{
    if (s->n)
        qsort(s->v, (size_t)s->n, sizeof(*s->v), assignment_order);
}

const struct assignment *assignments_find(const struct assignments *s, struct slice topic, int32_t partition)
{
    const struct assignment key = {.topic = topic, .partition = partition};

    return s->n ? bsearch(&key, s->v, (size_t)s->n, sizeof(key), assignment_order) : NULL;
}
