#include "base/containers/deadlines.h"

void deadlines_init(struct deadlines *ds, struct heap *heap)
{
    *ds = (struct deadlines){.heap = heap};
}

void deadlines_drop(struct deadlines *ds)
{
    vector_drop(ds->heap, ds);
}

static void put_in_slot(struct deadlines *ds, int at, struct deadline *d)
{
    ds->v[at] = d;
    d->at = at + 1;
}

/* Stores `d` in the binary heap, whose slot `at` is free. The free slot moves up past later parents, or down
 * past earlier children, until `d` fits there. */
static void sift_into_place(struct deadlines *ds, int at, struct deadline *d)
{
    for (; at > 0 && ds->v[(at - 1) / 2]->ms > d->ms; at = (at - 1) / 2)
        put_in_slot(ds, at, ds->v[(at - 1) / 2]);
    for (int child = 2 * at + 1; child < ds->n; child = 2 * at + 1) {
        if (child + 1 < ds->n && ds->v[child + 1]->ms < ds->v[child]->ms)
            child++;
        if (ds->v[child]->ms >= d->ms)
            break;
        put_in_slot(ds, at, ds->v[child]);
        at = child;
    }
    put_in_slot(ds, at, d);
}

static void remove_deadline(struct deadlines *ds, struct deadline *d)
{
    int at = d->at - 1;
    struct deadline *last = ds->v[--ds->n];

    d->at = 0;
    if (last != d)
        sift_into_place(ds, at, last);
}

void deadline_set(struct deadlines *ds, struct deadline *d, int64_t ms)
{
    if (ms == INT64_MAX) {
        if (d->at)
            remove_deadline(ds, d);
        return;
    }
    d->ms = ms;
    if (d->at) {
        sift_into_place(ds, d->at - 1, d);
        return;
    }
    *vector_add(ds->heap, ds) = d;
    sift_into_place(ds, ds->n - 1, d);
}

void deadline_set_earlier(struct deadlines *ds, struct deadline *d, int64_t ms)
{
    if (!d->at || ms < d->ms)
        deadline_set(ds, d, ms);
}

struct deadline *deadlines_first(const struct deadlines *ds)
{
    return ds->n > 0 ? ds->v[0] : NULL;
}

int64_t deadlines_due(const struct deadlines *ds)
{
    return ds->n > 0 ? ds->v[0]->ms : INT64_MAX;
}
