#include "broker/monitor/group_lag.h"
#include "base/check.h"
#include "proto/bigend.h"
#include <proto_gen.h>

enum { LATEST = -1, END_KEY = sizeof(struct uuid) + 4 };

/* A partition with committed offsets, and where it ends. */
struct wanted_end {
    uint8_t key[END_KEY];
    const struct image_topic *topic;
    int32_t partition;
    int32_t leader;
    int64_t end; /* -1: not known */
};

struct client *monitor_client(struct net_loop *net, enum dial_to to, const struct image *image,
                              int64_t timeout_ms)
{
    struct client_options o = dial_options(net, to, "monitor", timeout_ms);
    struct image_brokers brokers = image_brokers_all(image);
    const struct image_broker *b;
    struct image_controllers controllers = image_controllers_all(image);
    const struct image_controller *k;
    struct client *c;
    enum err err = client_new(&o, &c);

    ASSERT(!err); /* only a list of bootstrap servers can be wrong */
    while (to == DIAL_CONTROLLERS && (k = image_controllers_next(&controllers)))
        if (k->reg.n_endpoints > 0 && !image_broker(image, k->reg.id))
            client_place(c, k->reg.id, k->reg.endpoints[0].host, k->reg.endpoints[0].port);
    while (to == DIAL_BROKERS && (b = image_brokers_next(&brokers))) {
        const struct endpoint *e = dial_broker(net->node, b);
        if (e)
            client_place(c, b->reg.id, e->host, e->port);
    }
    return c;
}

static void closed(void *arg)
{
    struct group_lag *l = arg;

    l->done(l);
}

static void lag_end(struct group_lag *l)
{
    map_drop(&l->wanted);
    client_close(l->client, closed, l);
}

/* ---- the third step: lags ---- */

static struct wanted_end *end_find(const struct group_lag *l, const struct uuid *topic, int32_t partition)
{
    uint8_t key[END_KEY];

    memcpy(key, topic, sizeof(*topic));
    put_be32(key + sizeof(*topic), (uint32_t)partition);
    return map_get(&l->wanted, slice_of(key, sizeof(key)));
}

static const struct image_topic *topic_of(const struct group_lag *l,
                                          const struct OffsetFetchResponse_OffsetFetchResponseTopics *t)
{
    return t->name.len ? image_topic_by_name(l->image, t->name) : image_topic_by_id(l->image, t->topic_id);
}

static void ends_learn(struct group_lag *l, const struct ListOffsetsResponse *out)
{
    for (int32_t i = 0; i < out->topics.n; i++) {
        const struct image_topic *t = image_topic_by_name(l->image, out->topics.v[i].name);
        for (int32_t j = 0; t && j < out->topics.v[i].partitions.n; j++) {
            const struct ListOffsetsResponse_ListOffsetsPartitionResponse *p =
                &out->topics.v[i].partitions.v[j];
            struct wanted_end *w = end_find(l, &t->id, p->partition_index);
            if (w && !p->error_code)
                w->end = p->offset;
        }
    }
}

static void topic_sum(struct group_lag *l, struct slice group, struct slice state,
                      const struct OffsetFetchResponse_OffsetFetchResponseTopics *in)
{
    const struct image_topic *t = topic_of(l, in);
    struct group_numbers g = {.group = group, .state = state};

    for (int32_t i = 0; t && i < in->partitions.n; i++) {
        const struct OffsetFetchResponse_OffsetFetchResponsePartitions *p = &in->partitions.v[i];
        const struct wanted_end *w = end_find(l, &t->id, p->partition_index);
        if (!w || w->end < 0 || p->committed_offset < 0)
            continue;
        g.partitions++;
        g.lag += w->end > p->committed_offset ? w->end - p->committed_offset : 0;
    }
    if (g.partitions == 0)
        return;
    g.topic = arena_copy(l->arena, t->name);
    l->groups[l->n++] = g;
}

static void lags_sum(void *arg)
{
    struct group_lag *l = arg;
    const struct ListGroupsResponse *list = l->list->out;
    const struct OffsetFetchResponse *offsets = l->offsets->out;
    int32_t n = 0;

    for (int i = 0; i < l->n_ends; i++)
        if (!l->ends[i]->err)
            ends_learn(l, l->ends[i]->out);
    for (int32_t i = 0; i < offsets->groups.n; i++)
        n += offsets->groups.v[i].topics.n;
    l->groups = arena_alloc(l->arena, (size_t)n * sizeof(*l->groups));
    for (int32_t i = 0; i < offsets->groups.n; i++) {
        const struct OffsetFetchResponse_OffsetFetchResponseGroup *g = &offsets->groups.v[i];
        struct slice name = arena_copy(l->arena, g->group_id), state = SLICE("");
        if (i < list->groups.n && slice_eq(list->groups.v[i].group_id, g->group_id))
            state = arena_copy(l->arena, list->groups.v[i].group_state);
        for (int32_t j = 0; j < g->topics.n; j++)
            topic_sum(l, name, state, &g->topics.v[j]);
    }
    lag_end(l);
}

/* ---- the second step: where the partitions end ---- */

static void want(struct group_lag *l, const struct image_topic *t, int32_t partition)
{
    const struct image_partition *ip = t ? image_partition(t, partition) : NULL;
    struct wanted_end *w;

    if (!ip || ip->leader < 0 || end_find(l, &t->id, partition))
        return;
    w = arena_alloc(client_arena(l->client), sizeof(*w));
    *w = (struct wanted_end){.topic = t, .partition = partition, .leader = ip->leader, .end = -1};
    memcpy(w->key, &t->id, sizeof(t->id));
    put_be32(w->key + sizeof(t->id), (uint32_t)partition);
    (void)map_put(&l->wanted, slice_of(w->key, sizeof(w->key)), w);
}

/* All wanted partitions that this broker leads. NULL: none. */
static struct ListOffsetsRequest *ends_of(struct group_lag *l, int32_t leader)
{
    struct ListOffsetsRequest *in = client_in(l->client, API_ListOffsets);
    struct arena *a = client_arena(l->client);
    struct ListOffsetsRequest_ListOffsetsTopic *t = NULL;
    struct ListOffsetsRequest_ListOffsetsPartition *p;
    int32_t n = 0;

    map_each (struct wanted_end, w, &l->wanted)
        n += w->leader == leader;
    if (n == 0)
        return NULL;
    in->replica_id = -1;
    PROTO_ARRAY_NEW(a, ListOffsetsRequest_ListOffsetsTopic, in->topics, n);
    in->topics.n = 0;
    p = proto_new(&ListOffsetsRequest_ListOffsetsPartition_type, a, n);
    map_each (struct wanted_end, w, &l->wanted) {
        if (w->leader != leader)
            continue;
        if (!t || !slice_eq(t->name, w->topic->name)) {
            t = &in->topics.v[in->topics.n++];
            t->name = w->topic->name;
            t->partitions.v = p;
        }
        t->partitions.n++;
        p->partition_index = w->partition;
        p++->timestamp = LATEST;
    }
    return in;
}

static void ends_ask(void *arg)
{
    struct group_lag *l = arg;
    const struct OffsetFetchResponse *offsets = l->offsets->out;
    struct image_brokers brokers = image_brokers_all(l->image);
    const struct image_broker *b;
    int room = 0;

    if (l->offsets->err) {
        lag_end(l);
        return;
    }
    for (int32_t i = 0; i < offsets->groups.n; i++)
        for (int32_t j = 0; j < offsets->groups.v[i].topics.n; j++) {
            const struct OffsetFetchResponse_OffsetFetchResponseTopics *t = &offsets->groups.v[i].topics.v[j];
            for (int32_t k = 0; k < t->partitions.n; k++)
                want(l, topic_of(l, t), t->partitions.v[k].partition_index);
        }
    while (image_brokers_next(&brokers))
        room++;
    l->ends = arena_alloc(client_arena(l->client), (size_t)room * sizeof(struct client_call *));
    brokers = image_brokers_all(l->image);
    while ((b = image_brokers_next(&brokers))) {
        struct ListOffsetsRequest *in = ends_of(l, b->reg.id);
        if (in)
            l->ends[l->n_ends++] = client_ask(l->client, client_node(b->reg.id), API_ListOffsets, in);
    }
    client_then(l->client, lags_sum, l);
}

/* ---- the first step: groups and their offsets ---- */

/* The response is smaller than the groups that it describes. */
static struct client_call *coordinator_ask(struct group_lag *l, int16_t api_key, const void *in)
{
    struct client_call *call = client_ask(l->client, client_node(l->net->node->id), api_key, in);

    call->response_more = state_memory_max(l->net->node->io, STATE_GROUPS);
    return call;
}

static void offsets_ask(void *arg)
{
    struct group_lag *l = arg;
    struct ListGroupsResponse *list = l->list->out;
    struct OffsetFetchRequest *in;
    int32_t n = 0;

    for (int32_t i = 0; !l->list->err && i < list->groups.n && n < GROUP_LAG_GROUPS_MAX; i++)
        if (list->groups.v[i].group_id.len <= GROUP_LAG_ID_MAX)
            list->groups.v[n++] = list->groups.v[i];
    if (n == 0) {
        lag_end(l);
        return;
    }
    in = client_in(l->client, API_OffsetFetch);
    PROTO_ARRAY_NEW(client_arena(l->client), OffsetFetchRequest_OffsetFetchRequestGroup, in->groups, n);
    for (int32_t i = 0; i < in->groups.n; i++) {
        in->groups.v[i].group_id = list->groups.v[i].group_id;
        in->groups.v[i].topics.n = -1; /* all of them */
    }
    l->offsets = coordinator_ask(l, API_OffsetFetch, in);
    client_then(l->client, ends_ask, l);
}

void group_lag_start(struct group_lag *l)
{
    l->client = monitor_client(l->net, DIAL_BROKERS, l->image, GROUP_LAG_MS);
    map_init(&l->wanted, l->net->node->heap, (uint64_t)loop_now(l->net->loop));
    l->list = coordinator_ask(l, API_ListGroups, client_in(l->client, API_ListGroups));
    client_then(l->client, offsets_ask, l);
}
