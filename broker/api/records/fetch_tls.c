#include "broker/api/records/fetch_tls.h"
#include "broker/data/replica/read_checks.h"
#include "proto/batch_stream.h"

struct sent_records {
    struct part_observer observer;
    const struct net_loop *net;
    struct partition_id id;
    struct batch_stream stream;
};

struct bad_batch {
    struct msg msg;
    struct serving_loop *owner;
    struct partition_id id;
    int64_t offset;
};

/* On the partition's loop. The log may have changed since the read, so it looks at the batch itself. */
static void check_bad_batch(struct msg *msg)
{
    struct bad_batch *bad = container_of(msg, struct bad_batch, msg);
    struct partition *p = partition_find_loaded(bad->owner->partitions, &bad->id);

    if (p)
        partition_check_batches(bad->owner->partitions, p, bad->offset);
    heap_free(bad->owner->node->heap, bad);
}

static void on_records_copied(struct part_observer *observer, struct slice bytes)
{
    struct sent_records *sent = container_of(observer, struct sent_records, observer);
    const struct image_topic *topic;
    struct bad_batch *bad;

    if (sent->stream.is_bad)
        return;
    batch_stream_add(&sent->stream, bytes);
    if (!sent->stream.is_bad || !(topic = image_topic_by_id(sent->net->image, sent->id.topic_id)))
        return;
    bad = heap_alloc(sent->net->node->heap, sizeof(*bad));
    *bad = (struct bad_batch){.owner = partition_loop(sent->net->node, topic->name, sent->id.index),
                              .id = sent->id,
                              .offset = sent->stream.next};
    loop_post(bad->owner->loop, &bad->msg, check_bad_batch);
}

struct part_observer *fetch_tls_observer(struct request *r, const struct fetch_part *part)
{
    struct sent_records *sent = arena_alloc(&r->arena, sizeof(*sent));

    *sent = (struct sent_records){
        .observer.copied = on_records_copied, .net = r->net, .id = part->id, .stream.next = part->offset};
    return &sent->observer;
}
