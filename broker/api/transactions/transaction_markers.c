/* WriteTxnMarkers: a transaction coordinator commits or aborts a transaction in the partitions that it has
 * written to. The leader of each partition appends a marker behind the transaction's records. The response
 * waits until all in-sync replicas have the marker, so that no new leader lacks it. */
#include "base/time.h"
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/api/partition_call.h"
#include "broker/data/replica/restoring.h"
#include "broker/request/audit.h"
#include "broker/services/coordinator/coordinator.h"
#include "proto/schema/WriteTxnMarkers.h"
#include <stdlib.h>

typedef struct WriteTxnMarkersRequest_WritableTxnMarker marker_in;
typedef struct WriteTxnMarkersResponse_WritableTxnMarkerResult marker_out;

struct marker_part {
    struct scatter_item item;
    const marker_in *in;
    const struct coordinator_kind *kind; /* the coordinator that must apply the marker, or NULL */
    struct shard *shard;
    struct hw_wait replicated;
    struct coordinator_wait committed;
    struct WriteTxnMarkersResponse_WritableTxnMarkerPartitionResult *out;
};

/* ---- on the serving loop ---- */

static void part_end(struct marker_part *part, enum err err)
{
    part->item.err = err;
    shard_release(part->shard);
}

static void on_marker_replicated(struct hw_wait *w, enum err err)
{
    part_end(container_of(w, struct marker_part, replicated), err);
}

static void on_coordinator_committed(struct coordinator_wait *w, enum err err)
{
    part_end(container_of(w, struct marker_part, committed), err);
}

static struct marker marker_from_request(const marker_in *in)
{
    return (struct marker){.producer_id = in->producer_id,
                           .producer_epoch = in->producer_epoch,
                           .coordinator_epoch = in->coordinator_epoch,
                           .commit = in->transaction_result};
}

/* A coordinator writes the marker for its own partition, because it must also apply the transaction's
 * records, such as a group's offsets. */
static void hand_to_coordinator(struct marker_part *part)
{
    struct marker marker = marker_from_request(part->in);
    struct coordinator *c;
    enum err err = coordinator_find(part->shard->owner, part->kind, part->item.id.index, &c);

    part->committed.done = on_coordinator_committed;
    if (err)
        on_coordinator_committed(&part->committed, err);
    else
        coordinator_end_transaction(c, &marker, part->in->transaction_version, &part->committed);
}

static enum err marker_append(struct partitions *ps, struct marker_part *part, struct partition **p)
{
    const struct node *node = part->shard->owner->node;
    struct log_append a = {.origin = LOG_FROM_COORDINATOR,
                           .now_ms = io_wall_ms(node->io),
                           .transaction_version = part->in->transaction_version};
    struct marker marker = marker_from_request(part->in);
    struct bytes batch;
    enum err err = partition_find_open(ps, &part->item.id, p);

    if (err)
        return err;
    if (!replication_enough(partition_replication(*p)))
        return E_NOT_ENOUGH_REPLICAS;
    bytes_init(&batch, node->heap);
    marker_build(&marker, a.now_ms, &batch);
    a.bytes = bytes_slice(&batch);
    err = partition_append(ps, *p, &a);
    bytes_drop(&batch);
    part->replicated.last_offset = a.last_offset;
    return err;
}

/* Appends one marker, and holds the shard until the marker has committed. */
static void write_partition_marker(struct shard *shard, struct scatter_item *it)
{
    struct partitions *ps = shard->owner->partitions;
    int64_t deadline =
        loop_now(shard->owner->loop) + config_int(shard->owner->config, C_request_timeout_ms) * NS_PER_MS;
    struct marker_part *part = container_of(it, struct marker_part, item);
    struct partition *p;

    part->shard = shard;
    shard_hold(shard);
    if (part->kind) {
        hand_to_coordinator(part);
        return;
    }
    const enum err err = marker_append(ps, part, &p);

    part->replicated.deadline = deadline;
    /* Don't wait for the ISR to grow again, because the markers of other users wait for the same response. */
    part->replicated.ends_below_min_isr = true;
    part->replicated.done = on_marker_replicated;
    if (err || part->replicated.last_offset < partition_hw(p))
        part_end(part, err);
    else
        partition_wait_for_hw(ps, p, &part->replicated);
}

/* ---- on the request's loop ---- */

/* Kafka's coordinator expects only certain errors. After any other one it would never end the transaction, so
 * those become NOT_LEADER_OR_FOLLOWER, after which it retries. */
static int16_t error_for_sender(enum err err)
{
    static const enum err expected[] = {E_OK,
                                        E_UNKNOWN_TOPIC_OR_PARTITION,
                                        E_NOT_ENOUGH_REPLICAS,
                                        E_NOT_ENOUGH_REPLICAS_AFTER_APPEND,
                                        E_REQUEST_TIMED_OUT,
                                        E_KAFKA_STORAGE_ERROR,
                                        E_INVALID_PRODUCER_EPOCH,
                                        E_TRANSACTION_COORDINATOR_FENCED,
                                        E_CLUSTER_AUTHORIZATION_FAILED};

    for (size_t i = 0; i < sizeof(expected) / sizeof(expected[0]); i++)
        if (err_wire(err) == err_wire(expected[i]))
            return err_wire(err);
    return err_wire(E_NOT_LEADER_OR_FOLLOWER);
}

static void respond_with_results(struct scatter *s)
{
    scatter_each (it, s)
        container_of(it, struct marker_part, item)->out->error_code = error_for_sender(it->err);
    request_respond(s->request);
}

/* Returns the marker's topic, or NULL if this broker has another topic under that name. For example, this broker
 * may still have a topic that was deleted and created again. If the old topic took the marker, the transaction
 * would stay open in the new topic. */
static const struct image_topic *find_meant_topic(
    const struct image *image, const struct WriteTxnMarkersRequest_WritableTxnMarkerTopic *in)
{
    const struct image_topic *topic = image_topic_by_name(image, in->name);

    if (!topic || uuid_is_zero(in->topic_id))
        return topic;
    return uuid_eq(topic->id, in->topic_id) ? topic : NULL;
}

static void add_topic_partitions(struct scatter *s, enum err refused, const marker_in *marker,
                                 const struct WriteTxnMarkersRequest_WritableTxnMarkerTopic *in,
                                 struct WriteTxnMarkersResponse_WritableTxnMarkerTopicResult *out)
{
    struct request *r = s->request;
    const struct image_topic *topic = find_meant_topic(r->net->image, in);
    const struct coordinator_kind *kind = coordinator_kind_by_topic(in->name);

    out->name = in->name;
    PROTO_ARRAY_NEW(&r->arena, WriteTxnMarkersResponse_WritableTxnMarkerPartitionResult, out->partitions,
                    in->partition_indexes.n);
    for (int32_t i = 0; i < in->partition_indexes.n; i++) {
        int32_t index = in->partition_indexes.v[i];
        const struct image_partition *ip = topic ? image_partition(topic, index) : NULL;
        enum err err = refused;

        if (!err)
            err = ip ? partition_check_leader(ip, r->net->node->id) : E_UNKNOWN_TOPIC_OR_PARTITION;
        out->partitions.v[i].partition_index = index;
        out->partitions.v[i].error_code = error_for_sender(err);
        if (err)
            continue;
        struct marker_part *part = arena_alloc(&r->arena, sizeof(*part));

        part->item.id.index = index;
        part->in = marker;
        part->kind = kind && kind->transaction_ended ? kind : NULL;
        part->out = &out->partitions.v[i];
        scatter_set_destination(r, &part->item, topic);
        scatter_add(s, &part->item);
    }
}

static int producer_order(const void *left, const void *right)
{
    const marker_in *const *a = left, *const *b = right;

    return ((*a)->producer_id > (*b)->producer_id) - ((*a)->producer_id < (*b)->producer_id);
}

/* Returns the result for each marker, with room for its topics. The markers of one producer share a result,
 * because Kafka's coordinator reads only one for each producer. */
static marker_out **add_results(struct request *r)
{
    const struct WriteTxnMarkersRequest *in = r->in;
    struct WriteTxnMarkersResponse *out = r->out;
    marker_out **results = arena_array(&r->arena, results[0], in->markers.n);
    const marker_in **sorted = arena_array(&r->arena, sorted[0], in->markers.n);

    for (int32_t i = 0; i < in->markers.n; i++)
        sorted[i] = &in->markers.v[i];
    if (in->markers.n > 1)
        qsort(sorted, (size_t)in->markers.n, sizeof(sorted[0]), producer_order);
    PROTO_ARRAY_NEW(&r->arena, WriteTxnMarkersResponse_WritableTxnMarkerResult, out->markers, in->markers.n);
    out->markers.n = 0;
    for (int32_t i = 0; i < in->markers.n;) {
        marker_out *result = &out->markers.v[out->markers.n++];
        int32_t n_topics = 0;

        result->producer_id = sorted[i]->producer_id;
        for (; i < in->markers.n && sorted[i]->producer_id == result->producer_id; i++) {
            results[sorted[i] - in->markers.v] = result;
            n_topics += sorted[i]->topics.n;
        }
        result->topics.v =
            proto_new(&WriteTxnMarkersResponse_WritableTxnMarkerTopicResult_type, &r->arena, n_topics);
    }
    return results;
}

void write_txn_markers(struct request *r)
{
    const struct WriteTxnMarkersRequest *in = r->in;
    marker_out **results = add_results(r);
    struct scatter *s = scatter_new(r, write_partition_marker, shard_await_remote, respond_with_results);
    const bool allowed = may(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME)
                             ? audit_forced_markers(r)
                             : authorize(r, OP_ALTER, RES_CLUSTER, CLUSTER_NAME);

    s->use = FOR_APPENDING;
    if (allowed)
        request_exempt_from_quota(r);
    for (int32_t i = 0; i < in->markers.n; i++) {
        const marker_in *m = &in->markers.v[i];

        each (topic, m->topics)
            add_topic_partitions(s, allowed ? E_OK : E_CLUSTER_AUTHORIZATION_FAILED, m, topic,
                                 &results[i]->topics.v[results[i]->topics.n++]);
    }
    scatter_send(s);
}
