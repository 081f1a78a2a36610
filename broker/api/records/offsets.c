/* The handlers of ListOffsets, OffsetForLeaderEpoch and DeleteRecords. A request sends one message to each
 * serving loop that owns some of its partitions. */
#include "broker/api/handlers.h"
#include "broker/api/partition_call.h"
#include "broker/data/replica/partitions.h"
#include "broker/data/replica/records.h"
#include "broker/data/replica/restoring.h"
#include "broker/data/replica/tier/local_tier.h"
#include "metadata/kinds/tiers.h"

#include "broker/data/replica/repair/repair.h"
#include "proto/schema/DeleteRecords.h"
#include "proto/schema/ListOffsets.h"
#include "proto/schema/OffsetForLeaderEpoch.h"

/* Finds a partition, and checks the client's leader epoch. The epoch is checked before the leadership, so
 * that even a follower tells the client whose metadata is out of date. */
static enum err find_in_epoch(struct shard *shard, const struct scatter_item *it, int32_t epoch,
                              bool needs_leader, struct partition **p)
{
    const enum err found = partition_find(shard->owner->partitions, &it->id, p);

    if (!*p || found == E_KAFKA_STORAGE_ERROR)
        return found;
    const enum err err = partition_epoch_check(*p, epoch);

    return !err && needs_leader ? found : err;
}

/* ---- ListOffsets ---- */

/* The replica ids that belong to no broker. With REPLICA_ID_DEBUGGING, a tool may also ask a follower about
 * the follower's own log. */
enum { REPLICA_ID_CONSUMER = -1, REPLICA_ID_DEBUGGING = -2 };

/* Special values of a timestamp. */
enum special {
    LATEST = -1,
    EARLIEST = -2,
    MAX_TIMESTAMP = LARGEST_TIMESTAMP,
    EARLIEST_LOCAL = -4,
    LATEST_TIERED = -5,
    EARLIEST_PENDING_UPLOAD = -6
};

struct list_part {
    struct scatter_item item;
    struct list link; /* in list_shard.local or .tiered */
    int64_t timestamp;
    int32_t current_leader_epoch;
    struct ListOffsetsResponse_ListOffsetsPartitionResponse *out;
};

/* After STEP_NS of work, the loop serves other clients. A timestamp search that isn't finished SEARCH_MS
 * after the request arrived gets REQUEST_TIMED_OUT. A shard runs at most TIERED_SEARCHES searches of the
 * bucket at a time. */
enum { STEP_NS = 2 * NS_PER_MS, SEARCH_MS = 10000, TIERED_SEARCHES = 8 };

/* Finds the offsets of the partitions in `queue`, one after the other. */
struct list_worker {
    struct shard *shard;
    struct list *queue;
    struct list_part *part; /* the partition in progress, or NULL */
    struct record_reader search;
    struct msg step;
};

/* The state of one shard. Searches that may need the bucket are slow, and have workers of their own. So they
 * delay neither the local searches nor each other. */
struct list_shard {
    struct list local, tiered;
    struct list_worker worker; /* for `local` */
    int n_tiered_workers;
    /* A replica gets the log's end, because Kafka's followers truncate there after OFFSET_OUT_OF_RANGE. */
    bool is_for_replica;
};

static bool is_timestamp_supported(int64_t timestamp, int16_t version)
{
    switch (timestamp) {
    case MAX_TIMESTAMP:
        return version >= 7;
    case EARLIEST_LOCAL:
        return version >= 8;
    case LATEST_TIERED:
        return version >= 9;
    case EARLIEST_PENDING_UPLOAD:
        return version >= 11;
    default:
        return timestamp >= EARLIEST;
    }
}

/* Returns the offset at which the partition, its local log, or its records in the bucket begin or end.
 * Returns -1 if `which` asks about the bucket, and the bucket has no records. */
static int64_t find_boundary(const struct partition *p, enum special which)
{
    const int64_t start = partition_start(p);
    const int64_t local_start = partition_local_start(p);
    const struct image_tier *tier = partition_tier(p);

    if (which == EARLIEST)
        return start;
    if (which == EARLIEST_LOCAL)
        return max(local_start, start);
    if (!tier || tier->start == tier->end)
        return -1;
    return which == LATEST_TIERED ? tier->end - 1 : tier->end;
}

/* Finds the offset that the worker's current partition is asked for, and puts it into the response. Returns
 * E_PENDING if a search isn't done yet. */
static enum err find_partition_offset(struct list_worker *w, struct partition *p, int16_t version,
                                      bool committed)
{
    const struct list_shard *l = w->shard->state;
    struct list_part *part = w->part;
    int64_t end = committed ? partition_last_stable(p) : partition_hw(p);
    struct log_at at = {.offset = -1, .timestamp = -1, .leader_epoch = -1};
    const enum err retry = version >= 5 ? E_OFFSET_NOT_AVAILABLE : E_LEADER_NOT_AVAILABLE;
    enum err err = E_OK;
    /* A new leader doesn't know the high watermark yet. Where the result depends on it, the client must
     * retry, because it might otherwise get a lower offset than from the old leader (KIP-207). */
    enum err hw_error = E_OK;

    if (part->timestamp != LATEST && partition_start_is_unconfirmed(p))
        return retry;
    if (l->is_for_replica)
        end = partition_end(p);
    else if (!replication_hw_known(partition_replication(p)))
        hw_error = retry;

    switch (part->timestamp) {
    case LATEST:
        err = hw_error;
        at.offset = end;
        at.leader_epoch = partition_replication(p)->leader_epoch;
        break;
    case EARLIEST:
    case EARLIEST_LOCAL:
    case LATEST_TIERED:
    case EARLIEST_PENDING_UPLOAD:
        at.offset = find_boundary(p, part->timestamp);
        at.leader_epoch = at.offset == partition_end(p) ? partition_replication(p)->leader_epoch
                                                        : epochs_at(partition_leader_epochs(p), at.offset);
        break;
    case MAX_TIMESTAMP:
        err = hw_error;
        if (!err)
            err = records_search(&w->search, p, MAX_TIMESTAMP, end, &at);
        break;
    default:
        err = records_search(&w->search, p, part->timestamp, end, &at);
        if (!err && at.offset < 0)
            err = hw_error;
    }
    if (err)
        return err;
    part->out->offset = at.offset;
    part->out->timestamp = at.timestamp;
    if (version >= 4)
        part->out->leader_epoch = at.leader_epoch;
    return E_OK;
}

static bool may_search_bucket(const struct list_part *part, const struct partition *p)
{
    const bool is_search = part->timestamp >= 0 || part->timestamp == MAX_TIMESTAMP;

    return is_search && partition_start(p) < partition_local_start(p);
}

static void find_offsets(struct msg *msg);

static void on_search_resumed(struct record_reader *search)
{
    find_offsets(&container_of(search, struct list_worker, search)->step);
}

static void list_worker_init(struct list_worker *w, struct shard *shard, struct list *queue, uint64_t user,
                             int64_t timeout_ms)
{
    *w = (struct list_worker){
        .shard = shard,
        .queue = queue,
        .search = {.owner = shard->owner,
                   .user = user,
                   .deadline = shard->scatter->request->received_at + timeout_ms * NS_PER_MS,
                   .resume = on_search_resumed}};
}

/* Leaves a partition to the workers that search the bucket, and starts another such worker if the limit
 * allows it. */
static void queue_tiered_search(struct shard *shard, struct list_part *part)
{
    const struct ListOffsetsRequest *in = shard->scatter->request->in;
    const int64_t ms = in->timeout_ms > 0
                           ? in->timeout_ms
                           : config_int(shard->owner->config, C_remote_list_offsets_request_timeout_ms);
    struct list_shard *l = shard->state;

    list_add(&l->tiered, &part->link);
    if (l->n_tiered_workers == TIERED_SEARCHES)
        return;
    l->n_tiered_workers++;
    struct list_worker *w = arena_alloc(&shard->arena, sizeof(*w));

    list_worker_init(w, shard, &l->tiered, l->worker.search.user, min(ms, INT32_MAX));
    shard_hold(shard);
    loop_post(shard->owner->loop, &w->step, find_offsets);
}

/* Begins or continues the worker's current partition. Returns E_PENDING while a search waits. */
static enum err work_on_part(struct list_worker *w)
{
    const struct request *r = w->shard->scatter->request;
    const struct ListOffsetsRequest *in = r->in;
    struct list_shard *l = w->shard->state;
    struct partition *p;
    const enum err err = find_in_epoch(w->shard, &w->part->item, w->part->current_leader_epoch,
                                       in->replica_id != REPLICA_ID_DEBUGGING, &p);

    if (err)
        return err;
    if (in->replica_id == REPLICA_ID_CONSUMER && partition_check_open(p))
        return partition_check_open(p);
    if (w == &l->worker && may_search_bucket(w->part, p)) {
        queue_tiered_search(w->shard, w->part);
        return E_OK;
    }
    if (atomic_load(&l->worker.search.is_canceled)) /* a closed connection cancels only the local worker */
        atomic_store(&w->search.is_canceled, true);
    return find_partition_offset(w, p, r->version, in->isolation_level == 1);
}

/* Runs a worker until its queue is empty, a search has to wait, or the step's time is over. */
static void find_offsets(struct msg *msg)
{
    struct list_worker *w = container_of(msg, struct list_worker, step);
    struct list_shard *l = w->shard->state;
    struct loop *loop = w->shard->owner->loop;
    const int64_t until = loop_spent(loop) + STEP_NS;

    while (w->part || (w->part = list_first(w->queue, struct list_part, link))) {
        list_remove(&w->part->link);
        if (loop_spent(loop) >= until) {
            loop_post(loop, &w->step, find_offsets);
            return;
        }
        w->part->item.err = work_on_part(w);
        if (w->part->item.err == E_PENDING)
            return;
        w->part = NULL;
        records_end_search(&w->search);
    }
    if (w != &l->worker)
        l->n_tiered_workers--;
    shard_release(w->shard);
}

static void start_finding_offsets(struct shard *shard)
{
    struct list_shard *l = shard->state;

    list_init(&l->local);
    list_init(&l->tiered);
    for (struct scatter_item *it = shard->first; it; it = it->next)
        list_add(&l->local, &container_of(it, struct list_part, item)->link);
    find_offsets(&l->worker.step);
}

static void on_list_connection_closed(struct request *r)
{
    struct scatter *s = r->state;

    scatter_each_shard (shard, s)
        atomic_store(&((struct list_shard *)shard->state)->worker.search.is_canceled, true);
}

static void respond_list_offsets(struct scatter *s)
{
    scatter_each (it, s)
        container_of(it, struct list_part, item)->out->error_code = err_wire(it->err);
    request_respond(s->request);
}

/* As in Kafka, a partition that is named twice gets one response, with an error. Returns the number of parts,
 * and leaves `seen` empty. */
static int32_t list_parts_fill(struct map *seen, const struct ListOffsetsRequest_ListOffsetsTopic *in,
                               struct list_part *parts)
{
    int32_t n = 0;

    each (requested, in->partitions) {
        struct slice key = slice_of(&requested->partition_index, sizeof(requested->partition_index));
        struct list_part *duplicate = map_get(seen, key);

        if (duplicate) {
            duplicate->item.err = E_INVALID_REQUEST;
            continue;
        }
        parts[n] = (struct list_part){.item.id.index = requested->partition_index,
                                      .timestamp = requested->timestamp,
                                      .current_leader_epoch = requested->current_leader_epoch};
        (void)map_put(seen, key, &parts[n++]);
    }
    map_drop(seen);
    return n;
}

static void add_list_offsets_topic(struct request *r, struct scatter *s, struct map *seen,
                                   const struct ListOffsetsRequest_ListOffsetsTopic *in,
                                   struct ListOffsetsResponse_ListOffsetsTopicResponse *out)
{
    const int8_t isolation = ((const struct ListOffsetsRequest *)r->in)->isolation_level;
    const bool is_isolation_valid = isolation == 0 || isolation == 1;
    struct list_part *parts = arena_array(&r->arena, struct list_part, in->partitions.n);
    struct named_topic topic = topic_resolve(r, in->name, OP_DESCRIBE);
    int32_t n = list_parts_fill(seen, in, parts);

    out->name = in->name;
    PROTO_ARRAY_NEW(&r->arena, ListOffsetsResponse_ListOffsetsPartitionResponse, out->partitions, n);
    for (int32_t i = 0; i < n; i++) {
        struct list_part *p = &parts[i];
        enum err err = partition_resolve_replica(r, topic, &p->item);

        p->out = &out->partitions.v[i];
        p->out->partition_index = p->item.id.index;
        if (p->item.err)
            err = p->item.err;
        else if (!err && !is_timestamp_supported(p->timestamp, r->version))
            err = E_UNSUPPORTED_VERSION;
        else if (!err && !is_isolation_valid)
            err = E_UNKNOWN_SERVER_ERROR; /* the error that Kafka returns */
        p->out->error_code = err_wire(err);
        if (!err)
            scatter_add(s, &p->item);
    }
}

void list_offsets(struct request *r)
{
    const struct ListOffsetsRequest *in = r->in;
    struct ListOffsetsResponse *out = r->out;
    struct scatter *s = scatter_new(r, NULL, start_finding_offsets, respond_list_offsets);
    uint64_t user = request_user_hash(r);
    struct map seen;

    s->shard_state_bytes = sizeof(struct list_shard);
    r->state = s;
    r->on_close = on_list_connection_closed;
    request_map_init(r, &seen);
    PROTO_ARRAY_NEW(&r->arena, ListOffsetsResponse_ListOffsetsTopicResponse, out->topics, in->topics.n);
    for (int32_t i = 0; i < in->topics.n; i++)
        add_list_offsets_topic(r, s, &seen, &in->topics.v[i], &out->topics.v[i]);
    scatter_each_shard (shard, s) {
        struct list_shard *l = shard->state;

        l->is_for_replica = in->replica_id != REPLICA_ID_CONSUMER;
        list_worker_init(&l->worker, shard, &l->local, user, SEARCH_MS);
    }
    scatter_send(s);
}

/* ---- OffsetForLeaderEpoch ---- */

struct epoch_part {
    struct scatter_item item;
    int32_t current_leader_epoch;
    int32_t leader_epoch;
    struct OffsetForLeaderEpochResponse_EpochEndOffset *out;
};

/* Finds where a leader epoch ends in the leader's log. A follower or a consumer learns from that whether it
 * has records that the leader lacks. */
static void find_epoch_end_offset(struct shard *shard, struct scatter_item *it)
{
    struct epoch_part *part = container_of(it, struct epoch_part, item);
    const struct OffsetForLeaderEpochRequest *in = shard->scatter->request->in;
    const bool is_from_consumer = in->replica_id < 0;
    struct partition *p;

    it->err = find_in_epoch(shard, it, part->current_leader_epoch, true, &p);
    if (!it->err && is_from_consumer && local_tier_awaits_epoch(p, part->leader_epoch))
        it->err = E_KAFKA_STORAGE_ERROR; /* clients retry */
    if (!it->err && is_from_consumer)
        it->err = partition_check_open(p);
    if (it->err)
        return;
    const struct epoch_end end = partition_epoch_end(p, part->leader_epoch);

    part->out->leader_epoch = end.epoch;
    part->out->end_offset = end.end;
}

static void respond_epoch_end_offsets(struct scatter *s)
{
    scatter_each (it, s)
        container_of(it, struct epoch_part, item)->out->error_code = err_wire(it->err);
    request_respond(s->request);
}

static void add_epoch_topic(struct request *r, struct scatter *s,
                            const struct OffsetForLeaderEpochRequest_OffsetForLeaderTopic *in,
                            struct OffsetForLeaderEpochResponse_OffsetForLeaderTopicResult *out)
{
    struct epoch_part *parts = arena_array(&r->arena, struct epoch_part, in->partitions.n);
    struct named_topic topic = topic_resolve(r, in->topic, OP_CLUSTER_ACTION);

    out->topic = in->topic;
    PROTO_ARRAY_NEW(&r->arena, OffsetForLeaderEpochResponse_EpochEndOffset, out->partitions,
                    in->partitions.n);
    for (int32_t i = 0; i < in->partitions.n; i++) {
        struct epoch_part *p = &parts[i];

        p->out = &out->partitions.v[i];
        p->current_leader_epoch = in->partitions.v[i].current_leader_epoch;
        p->leader_epoch = in->partitions.v[i].leader_epoch;
        p->item.id.index = p->out->partition = in->partitions.v[i].partition;
        const enum err err = partition_resolve_replica(r, topic, &p->item);

        p->out->error_code = err_wire(err);
        if (!err)
            scatter_add(s, &p->item);
    }
}

void offset_for_leader_epoch(struct request *r)
{
    const struct OffsetForLeaderEpochRequest *in = r->in;
    struct OffsetForLeaderEpochResponse *out = r->out;
    struct scatter *s = scatter_new(r, find_epoch_end_offset, shard_return, respond_epoch_end_offsets);

    PROTO_ARRAY_NEW(&r->arena, OffsetForLeaderEpochResponse_OffsetForLeaderTopicResult, out->topics,
                    in->topics.n);
    for (int32_t i = 0; i < in->topics.n; i++)
        add_epoch_topic(r, s, &in->topics.v[i], &out->topics.v[i]);
    scatter_send(s);
}

/* ---- DeleteRecords ---- */

struct delete_part {
    struct scatter_item item;
    struct hw_wait wait; /* until all replicas have deleted the records */
    struct shard *shard;
    int64_t offset; /* -1 stands for the high watermark */
    struct DeleteRecordsResponse_DeleteRecordsPartitionResult *out;
};

static enum err delete_leader_records(struct partitions *ps, struct delete_part *part)
{
    struct partition *p;
    enum err err = partition_find_open(ps, &part->item.id, &p);

    if (err)
        return err;
    if (!partition_settings(p)->cleanup_delete)
        return E_POLICY_VIOLATION;
    if (part->offset < -1)
        return E_OFFSET_OUT_OF_RANGE;
    if (part->offset == -1)
        part->offset = partition_hw(p);
    err = partition_delete_records(p, part->offset);
    part->out->low_watermark = max(part->offset, partition_start(p));
    return err;
}

static void on_replicas_deleted(struct hw_wait *w, enum err err)
{
    struct delete_part *part = container_of(w, struct delete_part, wait);

    part->item.err = err;
    shard_release(part->shard);
}

/* Deletes a partition's records on this leader. The response waits until the followers have deleted them
 * too. */
static void delete_and_await_replicas(struct shard *shard, struct scatter_item *it)
{
    struct partitions *ps = shard->owner->partitions;
    const struct DeleteRecordsRequest *in = shard->scatter->request->in;
    struct delete_part *part = container_of(it, struct delete_part, item);

    it->err = delete_leader_records(ps, part);
    if (it->err)
        return;
    struct partition *p = partition_find_loaded(ps, &it->id);

    if (!p ||
        replication_low_watermark(partition_replication(p), partition_start(p)) >= part->out->low_watermark)
        return;
    shard_hold(shard);
    part->shard = shard;
    part->wait = (struct hw_wait){.last_offset = part->out->low_watermark,
                                  .deadline = loop_now(shard->owner->loop) + in->timeout_ms * NS_PER_MS,
                                  .done = on_replicas_deleted};
    partition_wait_deleted(ps, p, &part->wait);
}

static void respond_delete_records(struct scatter *s)
{
    scatter_each (it, s) {
        struct delete_part *part = container_of(it, struct delete_part, item);
        part->out->error_code = err_wire(it->err);
        if (it->err)
            part->out->low_watermark = -1;
    }
    request_respond(s->request);
}

static void add_delete_records_topic(struct request *r, int32_t index, void *scatter)
{
    const struct DeleteRecordsRequest *request = r->in;
    struct DeleteRecordsResponse *response = r->out;
    const struct DeleteRecordsRequest_DeleteRecordsTopic *in = &request->topics.v[index];
    struct DeleteRecordsResponse_DeleteRecordsTopicResult *out = &response->topics.v[index];
    struct delete_part *parts = arena_array(&r->arena, struct delete_part, in->partitions.n);
    struct named_topic topic = topic_resolve(r, in->name, OP_DELETE);

    out->name = in->name;
    PROTO_ARRAY_NEW(&r->arena, DeleteRecordsResponse_DeleteRecordsPartitionResult, out->partitions,
                    in->partitions.n);
    for (int32_t i = 0; i < in->partitions.n; i++) {
        struct delete_part *p = &parts[i];

        p->out = &out->partitions.v[i];
        p->out->low_watermark = -1;
        p->offset = in->partitions.v[i].offset;
        p->item.id.index = p->out->partition_index = in->partitions.v[i].partition_index;
        enum err err = partition_resolve(r, topic, &p->item);

        if (!err && topic_is_internal(in->name))
            err = E_INVALID_TOPIC_EXCEPTION;
        p->out->error_code = err_wire(err);
        if (!err)
            scatter_add(scatter, &p->item);
    }
}

static void send_deletions(void *scatter)
{
    scatter_send(scatter);
}

void delete_records(struct request *r)
{
    const struct DeleteRecordsRequest *in = r->in;
    struct DeleteRecordsResponse *out = r->out;
    struct scatter *s = scatter_new(r, delete_and_await_replicas, shard_await_remote, respond_delete_records);

    s->removes_records = true;
    PROTO_ARRAY_NEW(&r->arena, DeleteRecordsResponse_DeleteRecordsTopicResult, out->topics, in->topics.n);
    request_for_each(r, in->topics.n, s, add_delete_records_topic, send_deletions);
}
