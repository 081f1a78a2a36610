#include "broker/api/records/fetch_tls.h"
#include "broker/data/replica/read_checks.h"
#include "proto/batch_stream.h"

/* Checks the batches of one partition of a response while they are sent. */
struct sent_records {
    struct part_observer observer;
    const struct net_loop *net;
    struct partition_id id;
    struct batch_stream stream;
};

/* The message that tells a partition's loop of a batch with a wrong CRC. */
struct bad_batch {
    struct msg msg;
    struct serving_loop *owner;
    struct partition_id id;
    int64_t offset;
};

/* Runs on the partition's loop. The log may have changed since the read, so the partition checks the batch
 * again. */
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

    if (sent->stream.is_bad)
        return;
    batch_stream_add(&sent->stream, bytes);
    if (!sent->stream.is_bad)
        return;
    const struct image_topic *topic = image_topic_by_id(sent->net->image, sent->id.topic_id);

    if (!topic)
        return;
    struct bad_batch *bad = heap_alloc(sent->net->node->heap, sizeof(*bad));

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
