/* Produce. The sections of this file are the steps of a request, in their order:
 *
 * On the request's loop:
 *  1. produce() finds each partition in the image, and has the batches checked (produce_batches.h). Costly
 *     checks run in the pool.
 *  2. on_batches_checked() sends each serving loop its shard of the request (replica/scatter.h).
 * On the loops of its partitions:
 *  3. part_append() appends each batch to its partition's log, which wakes the followers' fetches
 *     (replica/watchers.c). Each follower appends what it receives and fetches again (replica/fetcher.c).
 *  4. With log.durable or flush.messages, the shard waits for a flush, which it shares with other appends
 *     (storage/flush.h).
 *  5. With acks=all, each batch waits until the high watermark has passed it (replica/waits.c). The next
 *     fetch of a follower is its acknowledgement: partition_on_follower_fetch() in replica/isr.c may raise
 *     the high watermark. With acks=1, a batch waits only if this broker may have been replaced as the leader
 *     (node/lease.h).
 * On the request's loop again:
 *  6. When all shards are back, respond_to_produce() sends the response. If a disk is behind, the connection
 *     then pauses as for a quota.
 *
 * Transactions add a detour before step 3. The first batch that a transaction writes to a partition isn't
 * appended until the transaction's coordinator has confirmed that the partition belongs to the transaction
 * (replica/transaction_gate.h). The producer's later batches wait behind it. */
#include "proto/schema/Produce.h"
#include "base/check.h"
#include "base/trace.h"
#include "broker/api/handlers.h"
#include "broker/api/partition_call.h"
#include "broker/api/records/new_leaders.h"
#include "broker/api/records/produce_batches.h"
#include "broker/api/topic_rules.h"
#include "broker/data/replica/floods.h"
#include "broker/data/replica/partitions.h"
#include "broker/data/replica/restoring.h"
#include "broker/request/load.h"
#include "broker/request/net.h"
#include "broker/request/net_counts.h"
#include "broker/services/registry/state/registry_coordinator.h"
#include "broker/services/transaction/transaction_check.h"
#include "metadata/quota.h"

enum { ACKS_ALL = -1 };
/* A request that waits for followers frees its bytes early, if it has at least RELEASED_FRAME_MIN bytes. Only
 * from RELEASED_AT_ONCE_MIN bytes on is that worth waking the request's loop. */
enum { RELEASED_FRAME_MIN = 4096, RELEASED_AT_ONCE_MIN = 256 << 10 };

/* One partition of the request, with its batch. */
struct produce_part {
    struct scatter_item item;
    struct ProduceResponse_PartitionProduceResponse *out;
    struct produce_batch batch;
    struct produce_transaction *transaction; /* NULL unless the batch must be verified */
    int64_t last_offset;
    /* The epoch in which the batch was appended, or a later epoch if this broker has led ever since. */
    int32_t leader_epoch;
    bool is_appended;
    bool must_flush;
    int32_t broker_without_room; /* valid if `lacks_room` is set */
    bool lacks_room; /* the batch was refused because its topic floods a disk (replica/floods.h) */
    struct hw_wait hw;
    struct shard *shard;
    struct produce_part *next; /* in produce.not_led */
};

/* What a transactional batch needs while it waits for its coordinator's confirmation. */
struct produce_transaction {
    struct transaction_gate_wait verify;
    struct produce_part *part;
    struct slice topic;
};

/* The state of one shard. */
struct produce_shard {
    struct shard *shard;
    /* The number of events that must still happen before step 3 ends: the visit of the shard's last
     * partition, the coordinator's response, and one for each batch that waits at the transaction gate. */
    int pending;
    bool must_flush;
    size_t appended;  /* bytes */
    int32_t pause_ms; /* partition_pause_ms() */
    struct msg flushed;
    struct shard_verification *verification; /* NULL if no batch is to be verified */
};

/* A shard's part of the verification request to the transaction coordinator. */
struct shard_verification {
    struct transaction_check check;
    struct shard *shard;
};

struct produce {
    struct scatter *scatter;
    struct produce_batches batches;
    int16_t acks;
    int32_t timeout_ms;
    int64_t now_ms;
    int32_t node_id;
    struct account *user;
    enum err refused; /* an error for the whole request */
    bool failed;
    struct produce_part *not_led; /* partitions that another broker leads */
    _Atomic int verifying;        /* shards that may still add partitions to verify */
    _Atomic(struct transaction_check *) checks;
    _Atomic int appending; /* shards that still need the frame; 0 at the start: no early release */
    struct frame_release release;
};

static void verify_or_append_part(struct shard *shard, struct scatter_item *it);
static void on_parts_processed(struct shard *shard);
static void part_verify(struct shard *shard, struct produce_part *part);
static void on_batches_checked(struct produce_batches *batches);
static void verifications_prepare(struct request *r, struct scatter *sc);
static void verification_add(struct produce *s, struct transaction_check *c);
static void count_down_appends(struct shard *shard);
static void await_flush(struct shard *shard);
static void await_replicas(struct shard *shard, struct produce_part *part, struct partition *p);
static void respond_to_produce(struct scatter *sc);

/* Clients of transaction.version 2 leave it to the broker to add partitions to their transactions. */
static bool broker_adds_partitions(const struct request *r)
{
    return r->version >= 12;
}

/* Returns false for the errors that Kafka doesn't count as failed produce requests. */
static bool is_failure(enum err err)
{
    switch (err_of_wire(err_wire(err))) {
    case E_UNKNOWN_TOPIC_OR_PARTITION:
    case E_UNKNOWN_TOPIC_ID:
    case E_NOT_LEADER_OR_FOLLOWER:
    case E_MESSAGE_TOO_LARGE:
    case E_RECORD_LIST_TOO_LARGE:
    case E_CORRUPT_MESSAGE:
    case E_KAFKA_STORAGE_ERROR:
    case E_CONCURRENT_TRANSACTIONS:
        return false;
    default:
        return true;
    }
}

/* Counts a refused batch in its topic's metrics. partition_append() counts the other batches. */
static void count_refusal(const struct request *r, const struct produce_part *p, enum err err)
{
    const struct topic_counts refusal = {.produces = 1,
                                         .failed_produces = is_failure(err),
                                         .rejected_bytes =
                                             err == E_MESSAGE_TOO_LARGE ? p->batch.bytes.len : 0};

    net_counts_add_to_topic(net_counts(r->net->net), r->net->image, &p->item.id.topic_id, &refusal);
}

static void part_fail(struct produce *s, struct produce_part *p, enum err err)
{
    /* The part has a topic id only if the topic exists, and the client may write to it. */
    if (!p->is_appended && !uuid_is_zero(p->item.id.topic_id))
        count_refusal(s->batches.request, p, err);
    p->out->error_code = err_wire(err);
    if (!p->out->error_message.p)
        p->out->error_message = refusal_message(err, NULL);
    p->out->base_offset = -1;
    p->out->log_append_time_ms = -1;
    s->failed = true;
    load_add_error(s->batches.request, &p->item.id, err);
    if (err == E_NOT_LEADER_OR_FOLLOWER) {
        p->next = s->not_led;
        s->not_led = p;
    }
}

/* ---- 1. on the request's loop: find the partitions ---- */

/* Checks that all transactional batches have the same producer, and that the client may use the transactional
 * id. */
static enum err transactions_check(const struct request *r, const struct ProduceRequest *in)
{
    struct batch_view first, v;
    bool any = false;

    each (topic, in->topic_data)
        each (partition, topic->partition_data) {
            if (batch_head(partition->records, &v) != E_OK || !(v.attributes & BATCH_TRANSACTIONAL))
                continue;
            if (!any)
                first = v;
            any = true;
            if (v.producer_id != first.producer_id || v.producer_epoch != first.producer_epoch)
                return E_INVALID_PRODUCER_ID_MAPPING;
        }
    if (any && !in->transactional_id.p)
        return request_explain(r, E_TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
                               "a batch is transactional, but the request has no transactional id");
    if (any && !authorize(r, OP_WRITE, RES_TRANSACTIONAL_ID, in->transactional_id))
        return E_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    return E_OK;
}

/* Prepares the coordinator's confirmation of a transactional batch. Returns NULL if the batch needs none. */
static struct produce_transaction *transaction_new(struct request *r, struct produce_part *p,
                                                   const struct batch_view *b, struct slice topic)
{
    const struct ProduceRequest *in = r->in;

    if (!broker_adds_partitions(r) &&
        !config_bool(r->net->config, C_transaction_partition_verification_enable))
        return NULL;
    struct produce_transaction *t = arena_alloc(&r->arena, sizeof(*t));

    t->part = p;
    t->topic = arena_copy(&r->arena, topic);
    t->verify = (struct transaction_gate_wait){.transactional_id = in->transactional_id,
                                               .producer_id = b->producer_id,
                                               .producer_epoch = b->producer_epoch,
                                               .sequence = b->base_sequence,
                                               .add = broker_adds_partitions(r)};
    return t;
}

/* Queues a partition's batch for validation. The image may change before the batch is checked, so the batch
 * gets a copy of the topic's rules. */
static void batch_add(struct request *r, struct produce *s, struct produce_part *p,
                      const struct image_topic *topic, struct slice records)
{
    const struct topic_rules *rules = topic_rules_get(r->net->rules, r->net, topic);
    const struct log_config *log = &rules->log;
    struct batch_view head;

    p->batch = (struct produce_batch){.rules = {.produce_version = r->version,
                                                .compacted = log->cleanup_compact,
                                                .internal = topic_is_internal(topic->name),
                                                .append_time = log->append_time,
                                                .recompress = log->recompress,
                                                .codec = log->codec,
                                                .max_message_bytes = log->max_message_bytes,
                                                .max_record_bytes = log->max_decompressed_message_bytes,
                                                .before_max_ms = log->timestamp_before_max_ms,
                                                .after_max_ms = log->timestamp_after_max_ms,
                                                .now_ms = s->now_ms},
                                      .level = log->codec_level,
                                      .bytes = records,
                                      .out = p->out};
    if (batch_head(records, &head) == E_OK && head.attributes & BATCH_TRANSACTIONAL && head.producer_id >= 0)
        p->transaction = transaction_new(r, p, &head, topic->name);
    if (rules->checks_schema[RECORD_KEY] || rules->checks_schema[RECORD_VALUE])
        produce_batch_require_schemas(&s->batches, &p->batch, topic, rules->checks_schema);
    produce_batches_add(&s->batches, &p->batch);
}

/* Checks that the client may write to the partition and that this broker leads it, and queues the batch. */
static enum err part_prepare(struct request *r, struct produce *s, struct named_topic named,
                             struct produce_part *p, struct slice records)
{
    const struct image_topic *topic = named.topic;
    const struct image_partition *ip = topic ? image_partition(topic, p->item.id.index) : NULL;

    if (!topic && r->version >= 13)
        return E_UNKNOWN_TOPIC_ID;
    if (!named.allowed)
        return E_TOPIC_AUTHORIZATION_FAILED;
    if (!ip)
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    if (topic_is_internal(topic->name) && !slice_eq(r->client_id, SLICE("__admin_client")))
        return E_INVALID_TOPIC_EXCEPTION;
    if (s->acks < ACKS_ALL || s->acks > 1)
        return E_INVALID_REQUIRED_ACKS;
    scatter_set_destination(r, &p->item, topic);
    const enum err err = partition_check_leader(ip, s->node_id);

    if (!err)
        batch_add(r, s, p, topic, records);
    return err;
}

static void topic_prepare(struct request *r, struct scatter *sc,
                          const struct ProduceRequest_TopicProduceData *in,
                          struct ProduceResponse_TopicProduceResponse *out)
{
    struct produce *s = sc->state;
    const struct image_topic *topic = r->version >= 13 ? image_topic_by_id(r->net->image, in->topic_id)
                                                       : image_topic_by_name(r->net->image, in->name);
    struct produce_part *parts = arena_array(&r->arena, struct produce_part, in->partition_data.n);
    struct named_topic named = {.topic = topic};

    const bool is_unknown_id = !topic && r->version >= 13; /* then there is no name to authorize */

    if (!s->refused && !is_unknown_id)
        named.allowed = authorize(r, OP_WRITE, RES_TOPIC, topic ? topic->name : in->name);
    out->name = arena_copy(&r->arena, in->name); /* the frame may be gone before the response */
    out->topic_id = in->topic_id;
    PROTO_ARRAY_NEW(&r->arena, ProduceResponse_PartitionProduceResponse, out->partition_responses,
                    in->partition_data.n);
    for (int32_t i = 0; i < in->partition_data.n; i++) {
        struct produce_part *p = &parts[i];

        p->out = &out->partition_responses.v[i];
        p->out->index = p->item.id.index = in->partition_data.v[i].index;
        enum err err = s->refused;

        if (!err)
            err = part_prepare(r, s, named, p, in->partition_data.v[i].records);
        if (err)
            part_fail(s, p, err);
    }
}

void produce(struct request *r)
{
    const struct ProduceRequest *in = r->in;
    struct ProduceResponse *out = r->out;
    struct scatter *sc = scatter_new(r, verify_or_append_part, on_parts_processed, respond_to_produce);
    struct produce *s = arena_alloc(&r->arena, sizeof(*s));

    sc->must_finish = true; /* respond_to_produce() frees the recompressed batches */
    sc->use = FOR_APPENDING;
    sc->may_hold_appends = true;
    s->scatter = sc;
    s->batches.request = r;
    s->batches.done = on_batches_checked;
    s->acks = in->acks;
    s->timeout_ms = in->timeout_ms;
    s->now_ms = io_wall_ms(r->net->node->io);
    s->node_id = r->net->node->id;
    s->user = request_account(r);
    sc->state = s;
    sc->shard_state_bytes = sizeof(struct produce_shard);
    net_counts(r->net->net)->produces_in_progress++;
    request_use_quota(r, QUOTA_PRODUCE, (int64_t)r->frame.len);
    s->refused = transactions_check(r, in);
    PROTO_ARRAY_NEW(&r->arena, ProduceResponse_TopicProduceResponse, out->responses, in->topic_data.n);
    out->responses.n = 0;
    each (topic, in->topic_data)
        if (topic->partition_data.n > 0) /* Kafka's response leaves out topics without partitions */
            topic_prepare(r, sc, topic, &out->responses.v[out->responses.n++]);
    produce_batches_check(&s->batches);
}

/* ---- 2. send the shards ---- */

static void on_batches_checked(struct produce_batches *batches)
{
    struct produce *s = container_of(batches, struct produce, batches);
    struct request *r = batches->request;
    const struct ProduceRequest *in = r->in;

    for (struct produce_batch *b = batches->first; b; b = b->next) {
        struct produce_part *p = container_of(b, struct produce_part, batch);

        if (b->err)
            part_fail(s, p, b->err);
        else
            scatter_add(s->scatter, &p->item);
    }
    scatter_each_shard (shard, s->scatter)
        ((struct produce_shard *)shard->state)->pending = 1;
    if (in->transactional_id.p)
        verifications_prepare(r, s->scatter);
    if (in->acks == ACKS_ALL && r->frame.len >= RELEASED_FRAME_MIN)
        s->appending = s->scatter->n_shards;
    scatter_send(s->scatter);
}

/* ---- 3. on each serving loop: append ---- */

/* Remembers the longest pause that the disk of any of the shard's partitions asks of the producer. */
static void note_back_pressure(struct produce_shard *state, const struct partition *p, size_t bytes)
{
    state->appended += bytes;
    state->pause_ms = max(state->pause_ms, partition_pause_ms(p, state->appended));
}

/* A topic that floods a disk gets the error of a full disk, which all clients retry. */
static enum err check_room(struct produce_part *part, const struct partition *p, struct slice batch)
{
    part->broker_without_room = partition_broker_without_room(p, batch);
    part->lacks_room = part->broker_without_room >= 0;
    return part->lacks_room ? E_FULL : E_OK;
}

/* Appends a batch to its partition's log, and fills in the partition's response. */
static void part_append(struct shard *shard, struct produce_part *part)
{
    struct partitions *ps = shard->owner->partitions;
    const struct produce *s = shard->scatter->state;
    struct produce_shard *state = shard->state;
    struct log_append a = {.bytes = part->batch.recompressed.p ? part->batch.recompressed : part->batch.bytes,
                           .origin = LOG_FROM_CLIENT,
                           .now_ms = s->now_ms};
    struct partition *p;
    enum err err = partition_find(ps, &part->item.id, &p);
    const bool leads = !err;

    if (!err)
        err = partition_check_open(p);
    const bool is_open = !err;

    if (!err && s->acks == ACKS_ALL && !replication_enough(partition_replication(p)))
        err = E_NOT_ENOUGH_REPLICAS;
    if (!err)
        err = registry_admit_produce(shard->owner, &part->item.id);
    if (!err)
        err = check_room(part, p, a.bytes);
    if (!err)
        err = partition_append(ps, p, &a);
    part->item.err = err;
    if (is_open)
        part->item.err = partition_note_produce(p, err);
    if (err && leads)
        partition_note_refusal(p, a.bytes);
    if (err)
        return;
    part->is_appended = true;
    note_back_pressure(state, p, a.bytes.len);
    partition_note_writer(p, s->user, a.bytes.len);
    part->must_flush = a.flush_due;
    state->must_flush |= part->must_flush;
    part->last_offset = a.last_offset;
    part->leader_epoch = a.leader_epoch;
    part->out->base_offset = a.base_offset;
    part->out->log_append_time_ms = part->batch.rules.append_time ? a.max_timestamp : -1;
    part->out->log_start_offset = partition_start(p);
    if (part->must_flush)
        partition_announce_wait(p, &part->hw);
    else
        await_replicas(shard, part, p);
}

static void verify_or_append_part(struct shard *shard, struct scatter_item *it)
{
    struct produce_part *part = container_of(it, struct produce_part, item);

    if (part->transaction)
        part_verify(shard, part);
    else
        part_append(shard, part);
}

/* Each batch of the shard is now appended, refused, or waiting at the transaction gate. Hands the partitions
 * that the coordinator must confirm to the request's common verification. */
static void on_parts_processed(struct shard *shard)
{
    struct produce_shard *state = shard->state;

    if (state->verification) {
        state->pending += state->verification->check.partitions_n > 0;
        if (state->pending > 1)
            shard_enter_phase(shard, TIME_REMOTE);
        verification_add(shard->scatter->state, &state->verification->check);
    }
    count_down_appends(shard);
}

/* Decrements produce_shard.pending. At zero, all batches of the shard are appended or refused. */
static void count_down_appends(struct shard *shard)
{
    struct produce_shard *state = shard->state;
    struct produce *s = shard->scatter->state;
    struct request *r = shard->scatter->request;

    if (--state->pending > 0)
        return;
    shard_enter_phase(shard, TIME_LOCAL);
    for (struct scatter_item *it = shard->first; it; it = it->next)
        produce_batch_drop(r, &container_of(it, struct produce_part, item)->batch);
    if (atomic_fetch_sub(&s->appending, 1) == 1) /* the wait for the followers needs no records */
        request_release_frame(r, &s->release, r->frame.len >= RELEASED_AT_ONCE_MIN);
    if (state->must_flush)
        await_flush(shard);
    else
        shard_await_remote(shard);
}

/* ---- 4. wait for the flush ---- */

static bool is_committed(const struct partition *p, const struct produce_part *part)
{
    return replication_has_committed(partition_replication(p), part->leader_epoch, part->last_offset);
}

/* Checks that the log still has the batch after the wait for the flush. If the leader epoch has changed
 * meanwhile, another leader may have overwritten the records, unless they had committed. */
static enum err check_not_overwritten(const struct partition *p, const struct produce_part *part)
{
    const struct replication *r = p ? partition_replication(p) : NULL;

    if (!r)
        return E_UNKNOWN_TOPIC_OR_PARTITION;
    const bool still_leads = r->role == ROLE_LEADER && r->leader_epoch == part->leader_epoch;

    return still_leads || is_committed(p, part) ? E_OK : E_NOT_LEADER_OR_FOLLOWER;
}

/* The flush may have failed, so this checks that the batches are on disk. */
static void on_shard_flushed(struct msg *call)
{
    struct shard *shard = container_of(call, struct produce_shard, flushed)->shard;

    for (struct scatter_item *it = shard->first; it; it = it->next) {
        struct produce_part *part = container_of(it, struct produce_part, item);

        if (!part->must_flush)
            continue;
        struct partition *p = partition_find_loaded(shard->owner->partitions, &it->id);

        /* A leader keeps its records if only its epoch rises, as at the end of a reassignment. */
        if (hw_wait_withdraw(&part->hw))
            part->leader_epoch = partition_replication(p)->leader_epoch;
        it->err = check_not_overwritten(p, part);
        if (!it->err && partition_synced(p) <= part->last_offset)
            it->err = E_KAFKA_STORAGE_ERROR;
        if (!it->err)
            await_replicas(shard, part, p);
    }
    shard_await_remote(shard);
}

static void await_flush(struct shard *shard)
{
    struct serving_loop *owner = shard->owner;
    struct produce_shard *state = shard->state;
    struct call_group *g = call_group_new(owner->node->heap, owner->loop,
                                          call_begin(owner->loop, &state->flushed, on_shard_flushed));

    state->shard = shard;
    for (struct scatter_item *it = shard->first; it; it = it->next) {
        if (!container_of(it, struct produce_part, item)->must_flush)
            continue;
        struct partition *p = partition_find_loaded(owner->partitions, &it->id);

        if (p)
            partition_flush(owner->partitions, p, call_group_add(g, NULL));
    }
    call_group_close(g);
}

/* ---- 5. wait for the followers ---- */

static void on_part_replicated(struct hw_wait *w, enum err err)
{
    struct produce_part *part = container_of(w, struct produce_part, hw);

    part->item.err = err;
    shard_release(part->shard);
}

/* A batch begins to wait as soon as it is appended, or flushed if that is due. So its result doesn't depend
 * on what happens to the partition while the shard's other batches are appended. Each batch that waits holds
 * the shard, and the last release returns the shard to the request's loop. */
static void await_replicas(struct shard *shard, struct produce_part *part, struct partition *p)
{
    struct partitions *ps = shard->owner->partitions;
    const struct produce *s = shard->scatter->state;

    if (s->acks == 0 || is_committed(p, part))
        return;
    if (s->acks == 1 && partition_may_acknowledge_alone(p))
        return;
    shard_hold(shard);
    part->shard = shard;
    part->hw.last_offset = part->last_offset;
    part->hw.deadline = loop_now(shard->owner->loop) + s->timeout_ms * NS_PER_MS;
    part->hw.done = on_part_replicated;
    if (s->acks == 1)
        partition_wait_for_lease(ps, p, &part->hw);
    else
        partition_wait_for_hw(ps, p, &part->hw);
}

/* ---- 6. back on the request's loop: respond ---- */

/* Names the current leader of each partition that this broker doesn't lead, which spares the producer a
 * Metadata request (KIP-951). */
static void add_new_leaders(struct request *r, const struct produce *s)
{
    struct ProduceResponse *out = r->out;
    struct new_leaders leaders = {.request = r};

    for (struct produce_part *p = s->not_led; p; p = p->next) {
        struct new_leader now = new_leaders_look_up(&leaders, &p->item.id.topic_id, p->item.id.index);

        p->out->current_leader.leader_id = now.id;
        p->out->current_leader.leader_epoch = now.epoch;
    }
    if (leaders.n > 0)
        NEW_LEADERS_FILL(&leaders, ProduceResponse_NodeEndpoint, out->node_endpoints);
}

/* Translates the coordinator's errors for producers. After NOT_ENOUGH_REPLICAS a producer just sends the
 * batch again. */
static enum err verification_error(const struct request *r, struct produce_part *p)
{
    switch (p->item.err) {
    case E_INVALID_TXN_STATE:
        p->out->error_message = SLICE("This partition isn't in an open transaction of the producer");
        return E_INVALID_TXN_STATE;
    case E_CONCURRENT_TRANSACTIONS:
        if (broker_adds_partitions(r))
            return E_CONCURRENT_TRANSACTIONS;
        break;
    case E_NETWORK_EXCEPTION:
    case E_COORDINATOR_LOAD_IN_PROGRESS:
    case E_COORDINATOR_NOT_AVAILABLE:
    case E_NOT_COORDINATOR:
    case E_OPERATION_NOT_ATTEMPTED: /* the coordinator doesn't know another partition of the request */
        break;
    default:
        return p->item.err;
    }
    p->out->error_message = SLICE("The transaction's coordinator can't confirm this partition yet");
    return E_NOT_ENOUGH_REPLICAS;
}

static void explain_refusals(const struct request *r)
{
    (void)request_explain(r, E_INVALID_TOPIC_EXCEPTION, "only brokers write to this internal topic");
    (void)request_explain(
        r, E_NOT_ENOUGH_REPLICAS,
        "fewer replicas are in sync than min.insync.replicas, or the partition isn't ready for "
        "this batch yet; nothing was written, so send it again");
}

static void explain_lack_of_room(struct request *r, struct produce_part *p)
{
    p->out->error_message = SLICE(
        arena_printf(&r->arena,
                     "a disk of broker %d is almost full, and this topic has caused most of its recent "
                     "growth; the topic is "
                     "refused until that disk has room again, so lower the topic's retention, or add space",
                     p->broker_without_room));
}

static void respond_to_produce(struct scatter *sc)
{
    struct request *r = sc->request;
    struct produce *s = sc->state;
    int32_t pause_ms = 0;

    net_counts(r->net->net)->produces_in_progress--;
    for (struct produce_batch *b = s->batches.first; b; b = b->next)
        produce_batch_drop(r, b); /* frees a recompressed copy that was never appended */
    scatter_each (it, sc) {
        struct produce_part *p = container_of(it, struct produce_part, item);

        if (it->err && p->lacks_room)
            explain_lack_of_room(r, p);
        if (it->err)
            part_fail(s, p, p->transaction ? verification_error(r, p) : it->err);
        else
            load_add_written(r, &it->id, p->batch.bytes.len);
    }
    scatter_each_shard (shard, sc) {
        const struct produce_shard *state = shard->state;

        pause_ms = max(pause_ms, state->pause_ms);
    }
    request_throttle_for_disk(r, pause_ms);
    if (s->failed)
        explain_refusals(r);
    if (s->not_led && r->version >= 10)
        add_new_leaders(r, s);
    if (s->acks != 0)
        request_respond(r);
    else if (s->failed)
        request_abort(r);
    else
        request_end_without_response(r);
}

/* ---- the detour of transactions: transaction_gate_enter() ─► transaction_check_start() ─► coordinator ─► step 3 ---- */

static void on_verification_returned(struct transaction_check *c)
{
    count_down_appends(container_of(c, struct shard_verification, check)->shard);
}

/* On the request's loop: allocates the coordinator's requests, one for each shard. */
static void verifications_prepare(struct request *r, struct scatter *sc)
{
    const struct ProduceRequest *in = r->in;
    struct produce *s = sc->state;

    scatter_each_shard (shard, sc) {
        struct produce_shard *state = shard->state;
        const struct produce_transaction *t = NULL;
        int n = 0;

        for (struct scatter_item *it = shard->first; it; it = it->next)
            if (container_of(it, struct produce_part, item)->transaction) {
                t = container_of(it, struct produce_part, item)->transaction;
                n++;
            }
        if (!t)
            continue;
        s->verifying++;
        state->verification = arena_alloc(&r->arena, sizeof(*state->verification));
        state->verification->shard = shard;
        state->verification->check = (struct transaction_check){
            .user = request_user_hash(r),
            .transactional_id = in->transactional_id,
            .producer_id = t->verify.producer_id,
            .producer_epoch = t->verify.producer_epoch,
            .add = broker_adds_partitions(r),
            .old_client = r->version < 11,
            .partitions = arena_array(&r->arena, *state->verification->check.partitions, n),
            .owner = shard->owner,
            .done = on_verification_returned};
    }
}

/* The transaction gate has let a batch through, or has refused it with `err`. The append counts as local
 * time, even if the shard still waits for the coordinator. */
static void on_part_verified(struct transaction_gate_wait *w, enum err err)
{
    struct produce_part *part = container_of(w, struct produce_transaction, verify)->part;
    const enum request_phase phase = part->shard->stopwatch.phase;

    part->item.err = err;
    shard_enter_phase(part->shard, TIME_LOCAL);
    if (!err)
        part_append(part->shard, part);
    shard_enter_phase(part->shard, phase);
    count_down_appends(part->shard);
}

/* Takes a transactional batch to its partition's gate. If the gate needs the coordinator's confirmation, the
 * partition is added to the shard's verification. */
static void part_verify(struct shard *shard, struct produce_part *part)
{
    struct partitions *ps = shard->owner->partitions;
    struct produce_transaction *t = part->transaction;
    struct produce_shard *state = shard->state;
    struct transaction_check *c = &state->verification->check;
    struct partition *p;

    part->item.err = partition_find_open(ps, &part->item.id, &p);
    if (part->item.err)
        return;
    state->pending++;
    part->shard = shard;
    t->verify.done = on_part_verified;
    if (transaction_gate_enter(ps, p, &t->verify))
        c->partitions[c->partitions_n++] = (struct transaction_check_partition){
            .topic = t->topic, .id = part->item.id, .check_id = t->verify.check_id};
}

/* Adds a shard's partitions to verify. The last shard sends all of them to the coordinator in one request. */
static void verification_add(struct produce *s, struct transaction_check *c)
{
    if (c->partitions_n > 0) {
        c->next = atomic_load(&s->checks);
        while (!atomic_compare_exchange_weak(&s->checks, &c->next, c))
            ;
    }
    if (atomic_fetch_sub(&s->verifying, 1) != 1)
        return;
    struct transaction_check *all = atomic_load(&s->checks);

    if (all)
        transaction_check_start(all);
}
