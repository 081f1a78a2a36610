#include "broker/monitor/lag_source.h"
#include "broker/node/node.h"

struct last_ends {
    struct uuid topic_id;
    uint32_t n;
    int64_t v[];
};

static struct slice key_of(const struct uuid *topic_id)
{
    return slice_of(topic_id, sizeof(*topic_id));
}

static void forget_topic(struct lag_source *s, struct last_ends *ends)
{
    (void)map_remove(&s->last_ends, key_of(&ends->topic_id));
    heap_free(s->last_ends.heap, ends);
}

void lag_source_init(struct lag_source *s, struct net_loop *net)
{
    const struct channel_options o = {
        .home = net->loop, .net = net, .to = DIAL_BROKERS, .timeout_ms = GROUP_LAG_MS};

    s->channel = channel_new(&o, "monitor");
    map_init(&s->last_ends, net->node->heap, 0); /* Topic ids are random, so the hash needs no seed. */
}

int64_t *lag_source_last_ends(struct lag_source *s, const struct image_topic *topic)
{
    struct last_ends *old = map_get(&s->last_ends, key_of(&topic->id));
    const uint32_t n = topic->partitions.count;

    if (old && old->n >= n)
        return old->v;
    struct last_ends *ends = heap_alloc(s->last_ends.heap, sizeof(*ends) + n * sizeof(*ends->v));

    ends->topic_id = topic->id;
    ends->n = n;
    if (old) { /* The topic has got more partitions. */
        memcpy(ends->v, old->v, old->n * sizeof(*old->v));
        forget_topic(s, old);
    }
    (void)map_put(&s->last_ends, key_of(&ends->topic_id), ends);
    return ends->v;
}

void lag_source_forget_deleted_topics(struct lag_source *s, const struct image *image)
{
    map_each (struct last_ends, ends, &s->last_ends)
        if (!image_topic_by_id(image, ends->topic_id))
            forget_topic(s, ends);
}

void lag_source_stop(struct lag_source *s, struct msg *call)
{
    map_each (struct last_ends, ends, &s->last_ends)
        forget_topic(s, ends);
    map_drop(&s->last_ends);
    channel_stop(s->channel, call);
}
