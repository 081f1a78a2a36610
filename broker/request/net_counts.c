#include "broker/request/net_counts.h"
#include "base/check.h"

void net_counts_init(struct net_counts *c, struct heap *heap, uint64_t seed)
{
    *c = (struct net_counts){.heap = heap};
    map_init(&c->topics, heap, seed);
}

void net_counts_drop(struct net_counts *c)
{
    map_each (struct topic_row, t, &c->topics)
        heap_free(c->heap, t);
    map_drop(&c->topics);
    vector_drop(c->heap, &c->apis);
    vector_drop(c->heap, &c->errors);
}

/* Returns the byte that has the number of an API's row in c->apis, counted from 1. Kafka's API keys come
 * first, then weir's own, which begin at 0x7000, then the kinds of Fetch. */
static uint8_t *api_slot(struct net_counts *c, int16_t key, enum fetch_origin origin)
{
    int at = key < 0x7000 ? key : 128 + key - 0x7000;

    ASSERT(at >= 0 && at < API_KEYS_MAX);
    return &c->api_at[origin == NO_FETCH ? at : API_KEYS_MAX + (int)origin - 1];
}

struct api_counts *net_counts_api(struct net_counts *c, int16_t key, enum fetch_origin origin)
{
    uint8_t *at = api_slot(c, key, origin);

    if (*at == 0) {
        /* A row has 1 KB, and each loop has its own rows. Doubling the vector would waste 30 KB on each. */
        c->apis.capacity = c->apis.n + 1;
        c->apis.v = heap_resize(c->heap, c->apis.v, (size_t)c->apis.capacity * sizeof(*c->apis.v));
        *vector_add(c->heap, &c->apis) = (struct api_counts){.key = key, .origin = origin};
        *at = (uint8_t)c->apis.n;
    }
    return &c->apis.v[*at - 1];
}

void api_counts_add(struct api_counts *a, int16_t version, const struct stopwatch *stopped,
                    int32_t throttle_ms)
{
    int64_t total = 0;

#pragma GCC unroll 8
    for (int i = 0; i < REQUEST_PHASES; i++) {
        histogram_add(&a->phases[i], stopped->ns[i]);
        total += stopped->ns[i];
    }
    histogram_add(&a->total, total);
    a->requests++;
    if (version >= 0 && version < API_VERSIONS_MAX) /* ApiVersions gets a response in any version */
        a->by_version[version]++;
    a->throttle_ms += (uint64_t)throttle_ms;
}

void api_counts_merge(struct api_counts *to, const struct api_counts *from)
{
    for (int i = 0; i < REQUEST_PHASES; i++)
        histogram_merge(&to->phases[i], &from->phases[i]);
    histogram_merge(&to->total, &from->total);
    to->requests += from->requests;
    for (int i = 0; i < API_VERSIONS_MAX; i++)
        to->by_version[i] += from->by_version[i];
    to->throttle_ms += from->throttle_ms;
}

/* If the table is full, further errors count in its last row. */
static struct error_counts *find_or_add_error_counts(struct net_counts *c, int16_t key, int16_t code)
{
    each (error, c->errors)
        if (error->key == key && error->code == code)
            return error;
    if (c->errors.n < ERROR_ROWS_MAX)
        *vector_add(c->heap, &c->errors) = (struct error_counts){.key = key, .code = code};
    return &c->errors.v[c->errors.n - 1];
}

void net_counts_add_error(struct net_counts *c, int16_t key, int16_t code)
{
    find_or_add_error_counts(c, key, code)->n++;
}

/* Checks two existing rows whenever a row is added, and frees those of deleted topics. So such rows don't
 * pile up, and no call takes long. */
static void forget_deleted_topics(struct net_counts *c, const struct image *image)
{
    for (int i = 0; i < 2; i++) {
        struct topic_row *t = map_next(&c->topics, &c->looked_at);

        if (!t)
            c->looked_at = 0;
        else if (!image_topic_by_id(image, t->topic_id))
            heap_free(c->heap, map_remove(&c->topics, slice_of(&t->topic_id, sizeof(t->topic_id))));
    }
}

void topic_counts_merge(struct topic_counts *to, const struct topic_counts *from)
{
    to->produces += from->produces;
    to->failed_produces += from->failed_produces;
    to->received_bytes += from->received_bytes;
    to->received_records += from->received_records;
    to->rejected_bytes += from->rejected_bytes;
    to->fetches += from->fetches;
    to->failed_fetches += from->failed_fetches;
    to->read_bytes += from->read_bytes;
    to->replicated_bytes += from->replicated_bytes;
    to->cross_zone_bytes += from->cross_zone_bytes;
}

struct topic_row *net_counts_topic(struct net_counts *c, const struct image *image,
                                   const struct uuid *topic_id)
{
    struct topic_row *t = map_get(&c->topics, slice_of(topic_id, sizeof(*topic_id)));

    if (!t) {
        forget_deleted_topics(c, image);
        t = heap_alloc(c->heap, sizeof(*t));
        t->topic_id = *topic_id;
        (void)map_put(&c->topics, slice_of(&t->topic_id, sizeof(t->topic_id)), t);
    }
    return t;
}

struct topic_row *net_counts_add_to_topic(struct net_counts *c, const struct image *image,
                                          const struct uuid *topic_id, const struct topic_counts *more)
{
    struct topic_row *t = net_counts_topic(c, image, topic_id);

    topic_counts_merge(&t->counts, more);
    topic_counts_merge(&c->all_topics, more);
    return t;
}
