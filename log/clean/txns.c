#include "log/clean/txns.h"
#include <stdlib.h>

void clean_txns_init(struct clean_txns *t, struct heap *h)
{
    *t = (struct clean_txns){.aborted.heap = h};
}

void clean_txns_drop(struct clean_txns *t)
{
    vector_drop(t->aborted.heap, &t->aborted);
    vector_drop(t->aborted.heap, &t->open);
}

static int compare_producer_and_offset(const void *a, const void *b)
{
    const struct aborted *x = a;
    const struct aborted *y = b;

    if (x->producer_id != y->producer_id)
        return x->producer_id < y->producer_id ? -1 : 1;
    return (x->first > y->first) - (x->first < y->first);
}

void clean_txns_sort(struct clean_txns *t)
{
    if (t->aborted.n > 1)
        qsort(t->aborted.v, (size_t)t->aborted.n, sizeof(*t->aborted.v), compare_producer_and_offset);
}

const struct aborted *clean_txns_find_aborted(const struct clean_txns *t, int64_t producer_id, int64_t offset)
{
    const struct aborted batch = {.producer_id = producer_id, .first = offset};
    int low = 0;
    int high = t->aborted.n;

    while (low < high) { /* find the last transaction that begins at or before the batch */
        int mid = low + (high - low) / 2;

        if (compare_producer_and_offset(&t->aborted.v[mid], &batch) <= 0)
            low = mid + 1;
        else
            high = mid;
    }
    if (low == 0)
        return NULL;

    const struct aborted *found = &t->aborted.v[low - 1];
    return found->producer_id == producer_id && found->last > offset ? found : NULL;
}

bool clean_txns_is_aborted(const struct clean_txns *t, const struct batch_view *v)
{
    return v->attributes & BATCH_TRANSACTIONAL && !(v->attributes & BATCH_CONTROL) &&
           clean_txns_find_aborted(t, v->producer_id, v->base_offset);
}

/* Returns the producer's index in t->open, or t->open.n if the producer has no open transaction. */
static int find_open_transaction(const struct clean_txns *t, int64_t producer_id)
{
    int i = 0;

    while (i < t->open.n && t->open.v[i] != producer_id)
        i++;
    return i;
}

bool clean_txns_visit(struct clean_txns *t, const struct batch_view *v)
{
    if (!(v->attributes & (BATCH_TRANSACTIONAL | BATCH_CONTROL)) || v->producer_id < 0)
        return false;

    const int at = find_open_transaction(t, v->producer_id);
    const bool is_open = at < t->open.n;
    if (v->attributes & BATCH_CONTROL) {
        if (is_open) /* the marker ends the transaction */
            t->open.v[at] = t->open.v[--t->open.n];
        return !is_open;
    }
    if (!is_open)
        *vector_add(t->aborted.heap, &t->open) = v->producer_id;
    return clean_txns_is_aborted(t, v);
}
