/* Sends a long request as several short ones, and joins their responses: see client_send_portions(). */
#include "net/client/client.h"
#include "proto/field.h"
#include "proto/keys.h"
#include "proto/wire.h"

/* The APIs that handle each item of one array independently of the others. */
static const struct divisible {
    int16_t key;
    const char *items, *results; /* the arrays in the request and in the response */
    int32_t elements;            /* the most elements per portion; lower if an item's result is often large */
} divisibles[] = {
    {API_ConsumerGroupDescribe, "groupIds", "groups", 500},
    {API_DeleteGroups, "groupsNames", "results", 100},
    {API_DescribeConfigs, "resources", "results", 1000},
    {API_DescribeGroups, "groups", "groups", 500},
    {API_DescribeShareGroupOffsets, "groups", "groups", 20},
    {API_FindCoordinator, "coordinatorKeys", "coordinators", CLIENT_PORTION},
    {API_ListOffsets, "topics", "topics", CLIENT_PORTION},
    {API_Metadata, "topics", "topics", CLIENT_PORTION},
    {API_OffsetFetch, "groups", "groups", 100},
    {API_StreamsGroupDescribe, "groupIds", "groups", 500},
    {API_ShareGroupDescribe, "groupIds", "groups", 500},
};

/* The state of one call that is sent in portions. The caller's struct client_call is reused for each
 * portion. */
struct portions {
    struct client_call whole; /* a copy of the call as the caller made it */
    const struct proto_field *items, *results;
    int32_t elements;
    int32_t sent; /* how many items have been sent */
    struct proto_array joined;
    int32_t capacity; /* of `joined` */
};

static struct proto_array *array_field(const void *message, const struct proto_field *f)
{
    return (struct proto_array *)(void *)((char *)message + f->offset);
}

/* Returns how many elements an item counts as, against the node's limit for one request: 1 for the item, 1
 * for each element of its arrays, and 1 for each PROTO_ELEMENT_BYTES of its names. */
static int64_t item_weight(const struct proto_field *f, const void *item)
{
    int64_t n = 1;

    if (f->kind == PROTO_STRING)
        return n + (int64_t)(((const struct slice *)item)->len / PROTO_ELEMENT_BYTES);
    for (int i = 0; f->kind == PROTO_STRUCT && i < f->sub->n_fields; i++) {
        const struct proto_field *inner = &f->sub->fields[i];

        if (inner->flags & PROTO_ARRAY)
            n += max(array_field(item, inner)->n, 0);
        else if (inner->kind == PROTO_STRING)
            n += item_weight(inner, (const char *)item + inner->offset) - 1;
    }
    return n;
}

/* Takes the items for the next portion: as many as reach the limit on elements, and at least one. */
static struct proto_array portion_take(struct portions *p)
{
    const struct proto_array *all = array_field(p->whole.in, p->items);
    const size_t size = proto_item_size(p->items);
    struct proto_array part = {.v = (char *)all->v + (size_t)p->sent * size};

    for (int64_t elements = 0; p->sent < all->n && elements < p->elements; p->sent++, part.n++)
        elements += item_weight(p->items, (char *)part.v + (size_t)part.n * size);
    return part;
}

static void results_add(struct portions *p, const struct proto_array *more)
{
    const size_t size = proto_item_size(p->results);
    struct proto_array *to = &p->joined;

    if (more->n <= 0)
        return;
    if (to->n + more->n > p->capacity) {
        const void *old = to->v;

        p->capacity = 2 * (to->n + more->n);
        to->v = arena_alloc(p->whole.arena, (size_t)p->capacity * size);
        if (old)
            memcpy(to->v, old, (size_t)to->n * size);
    }
    memcpy((char *)to->v + (size_t)to->n * size, more->v, (size_t)more->n * size);
    to->n += more->n;
}

static void portion_done(struct client_call *call);

/* Sends a copy of the whole request that has only these items. */
static void portion_send(struct client *c, struct client_call *call, struct portions *p,
                         struct proto_array items)
{
    void *in = arena_alloc(call->arena, call->api->request->size);

    memcpy(in, p->whole.in, call->api->request->size);
    *array_field(in, p->items) = items;
    call->in = in;
    call->done = portion_done;
    call->arg = p;
    client_send(c, call);
}

/* Collects a portion's results, and sends the next portion. After the last portion or an error, the caller
 * gets its call back, with all results in the last response. */
static void portion_done(struct client_call *call)
{
    struct portions *p = call->arg;
    struct client *c = call->client;

    if (!call->err) {
        results_add(p, array_field(call->out, p->results));
        if (p->sent < array_field(p->whole.in, p->items)->n) {
            *call = p->whole;
            portion_send(c, call, p, portion_take(p));
            return;
        }
        *array_field(call->out, p->results) = p->joined;
    }
    call->in = p->whole.in;
    call->arg = p->whole.arg;
    call->done = p->whole.done;
    call->done(call);
}

static const struct divisible *find_divisible(int16_t key)
{
    for (size_t i = 0; i < sizeof(divisibles) / sizeof(divisibles[0]); i++)
        if (divisibles[i].key == key)
            return &divisibles[i];
    return NULL;
}

/* Sends the call's first portion. Returns false, and does nothing, if the request needn't or can't be
 * divided. */
static bool send_first_portion(struct client *c, struct client_call *call)
{
    const struct divisible *d = find_divisible(call->api->key);

    if (!d)
        return false;

    struct portions first = {.whole = *call,
                             .items = proto_field_find(call->api->request, d->items),
                             .results = proto_field_find(call->api->response, d->results),
                             .elements = d->elements};
    const int32_t n_items = array_field(call->in, first.items)->n;

    if (n_items <= 1)
        return false;

    const struct proto_array items = portion_take(&first);

    if (items.n == n_items)
        return false;

    struct portions *p = arena_alloc(call->arena, sizeof(*p));

    *p = first;
    portion_send(c, call, p, items);
    return true;
}

void client_send_portions(struct client *c, struct client_call *call)
{
    if (!send_first_portion(c, call))
        client_send(c, call);
}
