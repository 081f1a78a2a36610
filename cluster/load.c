#include "cluster/load.h"
#include "base/containers/vector.h"
#include <stdlib.h>

#define RATE_MAX 1e15 /* Rates come from brokers, and their sums must stay finite. */

void load_sum_init(struct load_sum *s, struct arena *a, uint64_t seed)
{
    s->arena = a;
    map_init(&s->rows, a->heap, seed);
    bytes_init(&s->key, a->heap);
}

void load_sum_drop(struct load_sum *s)
{
    map_drop(&s->rows);
    bytes_drop(&s->key);
}

/* Appends a name with its length, so that different rows can't get the same key. Null differs from empty. */
static void add_key_part(struct bytes *key, struct slice name)
{
    const int32_t len = name.p ? (int32_t)name.len : -1;

    bytes_add(key, &len, sizeof(len));
    if (name.len > 0)
        bytes_add(key, name.p, name.len);
}

/* Returns the row that sums up all rows about the same user, client or partition as `like`. */
static load_row *find_or_add(struct load_sum *s, const load_row *like)
{
    struct arena *a = s->arena;

    s->key.len = 0;
    bytes_add(&s->key, &like->view, sizeof(like->view));
    bytes_add(&s->key, &like->partition, sizeof(like->partition));
    add_key_part(&s->key, like->user);
    add_key_part(&s->key, like->client_id);
    add_key_part(&s->key, like->address);
    add_key_part(&s->key, like->topic);

    load_row *row = map_get(&s->rows, bytes_slice(&s->key));
    if (row)
        return row;
    row = arena_alloc(a, sizeof(*row));
    *row = (load_row){.view = like->view,
                      .user = arena_copy(a, like->user),
                      .client_id = arena_copy(a, like->client_id),
                      .address = arena_copy(a, like->address),
                      .topic = arena_copy(a, like->topic),
                      .partition = like->partition};
    (void)map_put(&s->rows, arena_copy(a, bytes_slice(&s->key)), row);
    return row;
}

/* Limits a number from a broker to 0..limit. NaN becomes 0. */
static double within(double value, double limit)
{
    return value > 0 ? min(value, limit) : 0;
}

void load_sum_add(struct load_sum *s, const load_row *row)
{
    load_row *sum = find_or_add(s, row);

    sum->requests = within(sum->requests + within(row->requests, RATE_MAX), RATE_MAX);
    sum->bytes_in = within(sum->bytes_in + within(row->bytes_in, RATE_MAX), RATE_MAX);
    sum->bytes_out = within(sum->bytes_out + within(row->bytes_out, RATE_MAX), RATE_MAX);
    sum->errors = within(sum->errors + within(row->errors, RATE_MAX), RATE_MAX);
    if (row->throttled > sum->throttled)
        sum->throttled = within(row->throttled, 1);
    sum->is_over_quota |= row->is_over_quota;
    if (row->last_error)
        sum->last_error = row->last_error;
    if (!sum->software.p)
        sum->software = arena_copy(s->arena, row->software);
}

void load_sum_add_with_parent(struct load_sum *s, const load_row *row)
{
    load_row parent = *row;

    parent.view = row->view == LOAD_CLIENTS ? LOAD_USERS : LOAD_TOPICS;
    parent.client_id = parent.address = parent.software = SLICE_NULL;
    parent.partition = -1;
    load_sum_add(s, row);
    load_sum_add(s, &parent);
}

/* A row with its sort keys: the chosen column, then the row's overall load, then the order of arrival. */
struct ranked {
    double value, weight;
    int arrival;
    const load_row *row;
};

static int busiest_first(const void *a, const void *b)
{
    const struct ranked *x = a, *y = b;

    if (x->value != y->value)
        return x->value < y->value ? 1 : -1;
    if (x->weight != y->weight)
        return x->weight < y->weight ? 1 : -1;
    return x->arrival - y->arrival;
}

static struct ranked rank(const load_row *r, enum load_order order, int arrival)
{
    const double weight = r->bytes_in + r->bytes_out + r->requests * LOAD_REQUEST_BYTES;
    const double values[LOAD_ORDERS] = {
        [LOAD_BY_BYTES] = weight,           [LOAD_BY_BYTES_IN] = r->bytes_in,
        [LOAD_BY_BYTES_OUT] = r->bytes_out, [LOAD_BY_REQUESTS] = r->requests,
        [LOAD_BY_ERRORS] = r->errors,       [LOAD_BY_THROTTLE] = r->throttled};

    return (struct ranked){values[order], weight, arrival, r};
}

struct load_rows load_sum_busiest(const struct load_sum *s, enum load_view view, enum load_order order,
                                  int limit)
{
    VECTOR(struct ranked) all = {0};
    struct load_rows best;

    map_each (const load_row, row, &s->rows)
        if (row->view == (int8_t)view) {
            const struct ranked r = rank(row, order, all.n);

            *vector_add(s->arena->heap, &all) = r;
        }
    if (all.n > 0)
        qsort(all.v, (size_t)all.n, sizeof(*all.v), busiest_first);
    best.n = min(all.n, limit);
    best.v = arena_array(s->arena, *best.v, best.n);
    for (int i = 0; i < best.n; i++)
        best.v[i] = *all.v[i].row;
    vector_drop(s->arena->heap, &all);
    return best;
}
