#include "broker/peer/end_offsets.h"
#include "base/call.h"
#include "broker/node/node.h"
#include "proto/schema/ListOffsets.h"

enum { LATEST = -1 }; /* the timestamp with which ListOffsets asks for the end offset */

/* ---- partitions ---- */

void end_offsets_init(struct end_offsets *e, struct net_loop *net, void (*done)(struct end_offsets *e))
{
    *e = (struct end_offsets){.net = net, .done = done};
    arena_init(&e->arena, net->node->heap, SIZE_MAX);
    map_init(&e->topics, net->node->heap, (uint64_t)loop_now(net->loop));
}

void end_offsets_drop(struct end_offsets *e)
{
    map_drop(&e->topics);
    arena_drop(&e->arena);
}

struct topic_ends *end_offsets_topic(struct end_offsets *e, const struct image_topic *topic)
{
    struct topic_ends *t = topic ? map_get(&e->topics, topic->name) : NULL;

    if (t || !topic)
        return t;
    t = arena_alloc(&e->arena, sizeof(*t));
    t->topic = topic;
    t->partitions = topic->partitions.count;
    t->wanted = arena_array(&e->arena, *t->wanted, t->partitions);
    t->end = arena_array(&e->arena, *t->end, t->partitions);
    for (uint32_t i = 0; i < t->partitions; i++)
        t->end[i] = -1;
    t->name = arena_copy(&e->arena, topic->name);
    (void)map_put(&e->topics, t->name, t);
    return t;
}

bool topic_ends_has(const struct topic_ends *t, int32_t partition)
{
    return t && (uint32_t)partition < t->partitions;
}

void end_offsets_want(struct topic_ends *t, int32_t partition)
{
    if (topic_ends_has(t, partition))
        t->wanted[partition] = true;
}

int64_t end_offset(const struct topic_ends *t, int32_t partition)
{
    return topic_ends_has(t, partition) ? t->end[partition] : -1;
}

/* ---- calls ---- */

static void store_end_offsets(struct end_offsets *e, const struct ListOffsetsResponse *out)
{
    each (topic, out->topics) {
        struct topic_ends *t = map_get(&e->topics, topic->name);

        each (p, topic->partitions)
            if (topic_ends_has(t, p->partition_index) && !p->error_code && p->offset >= 0)
                t->end[p->partition_index] = p->offset;
    }
}

static void finish(struct msg *msg)
{
    struct end_offsets *e = container_of(msg, struct end_offsets, finish);

    e->done(e);
}

/* The request for one leader. The partitions are added twice: first only to count them, while the arrays are
 * NULL, and then to fill the arrays. */
struct ends_request {
    struct node_call call;
    struct end_offsets *all;
    struct ListOffsetsRequest_ListOffsetsTopic *topics;
    struct ListOffsetsRequest_ListOffsetsPartition *partitions;
    int32_t n_topics, n_partitions;
    const struct topic_ends *topic; /* the topic of the last entry in `topics` */
    int32_t in_topic;               /* the number of partitions in that entry */
};

/* A topic with very many partitions gets several entries, so that the client can send the request in
 * portions. */
static void add_partition_to_request(struct ends_request *r, const struct topic_ends *t, int32_t partition)
{
    if (r->topic != t || r->in_topic == CLIENT_PORTION) {
        r->topic = t;
        r->in_topic = 0;
        r->n_topics++;
    }
    r->in_topic++;
    r->n_partitions++;
    if (!r->topics)
        return;
    r->topics[r->n_topics - 1].name = t->name;
    r->topics[r->n_topics - 1].partitions.v = &r->partitions[r->n_partitions - r->in_topic];
    r->topics[r->n_topics - 1].partitions.n = r->in_topic;
    r->partitions[r->n_partitions - 1].partition_index = partition;
    r->partitions[r->n_partitions - 1].timestamp = LATEST;
}

/* Adds each wanted partition to the request for its leader. `leaders` maps a broker's id to its struct
 * ends_request. */
static void ends_distribute(struct end_offsets *e, const struct map *leaders)
{
    map_each (struct topic_ends, t, &e->topics) {
        struct image_partitions all = image_partitions_from(t->topic, 0);
        const struct image_partition *p;

        while ((p = image_partitions_next(&all))) {
            if (!topic_ends_has(t, partition_index(p)) || !t->wanted[partition_index(p)])
                continue;
            struct ends_request *r = map_get(leaders, slice_of(&p->leader, sizeof(p->leader)));

            if (r)
                add_partition_to_request(r, t, partition_index(p));
        }
    }
}

static void on_end_offsets_response(struct node_call *call)
{
    struct end_offsets *e = container_of(call, struct ends_request, call)->all;

    if (!call->err)
        store_end_offsets(e, call->out);
    if (--e->calls == 0)
        loop_post(e->net->loop, &e->finish, finish);
}

static void send_list_offsets(struct end_offsets *e, struct ends_request *r, struct channel *channel,
                              int32_t leader)
{
    struct ListOffsetsRequest *in = proto_new(&ListOffsetsRequest_type, &e->arena, 1);

    in->replica_id = -1;
    in->topics.v = r->topics;
    in->topics.n = r->n_topics;
    r->all = e;
    r->call = (struct node_call){.to = to_node(leader),
                                 .api_key = API_ListOffsets,
                                 .as_broker = true,
                                 .in = in,
                                 .timeout_ms = e->timeout_ms,
                                 .is_patient = e->is_patient,
                                 .arena = &e->arena,
                                 .done = on_end_offsets_response};
    e->calls++;
    channel_send(channel, &r->call);
}

void end_offsets_request(struct end_offsets *e, const struct image *image, struct channel *channel)
{
    struct arena *a = &e->arena;
    struct image_brokers brokers = image_brokers_all(image);
    const struct image_broker *b;
    struct map leaders;

    map_init(&leaders, e->net->node->heap, e->topics.seed);
    while ((b = image_brokers_next(&brokers)))
        (void)map_put(&leaders, slice_of(&b->reg.id, sizeof(b->reg.id)),
                      arena_alloc(a, sizeof(struct ends_request)));
    ends_distribute(e, &leaders); /* counts */
    map_each (struct ends_request, r, &leaders)
        *r = (struct ends_request){
            .topics = proto_new(&ListOffsetsRequest_ListOffsetsTopic_type, a, r->n_topics),
            .partitions = proto_new(&ListOffsetsRequest_ListOffsetsPartition_type, a, r->n_partitions)};
    ends_distribute(e, &leaders); /* fills in */
    brokers = image_brokers_all(image);
    while ((b = image_brokers_next(&brokers))) {
        struct ends_request *r = map_get(&leaders, slice_of(&b->reg.id, sizeof(b->reg.id)));

        if (r->n_topics > 0 && channel)
            send_list_offsets(e, r, channel, b->reg.id);
    }
    map_drop(&leaders);
    if (e->calls == 0)
        loop_post(e->net->loop, &e->finish, finish);
}
