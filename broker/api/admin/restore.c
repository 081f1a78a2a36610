/* The requests of `weir restore`. Both need ALTER on the cluster, with which a user could give itself any
 * other right. The audit log has RestoreMetadata, without which RestoreRecords changes nothing. */
#include "base/trace.h"
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/api/partition_call.h"
#include "broker/data/replica/restoring.h"
#include "bucket/format/object.h"
#include "config/topic_config.h"
#include "proto/schema/RestoreMetadata.h"
#include "proto/schema/RestoreRecords.h"

enum { REPLICATION_MS = 2000 }; /* how long a response waits for the followers; the tool then asks again */

static void set_metadata_error(struct request *r, enum err err)
{
    struct RestoreMetadataResponse *out = r->out;

    out->error_code = err_wire(err);
}

void restore_metadata(struct request *r)
{
    cluster_authorize_and_decide(r, OP_ALTER, decide_restore, set_metadata_error);
}

struct restore_part {
    struct scatter_item item;
    struct offset_range goal;
    struct slice batches;
    struct shard *shard;
    struct hw_wait replicated;
    struct RestoreRecordsResponse_Partition *out;
};

static void on_part_replicated(struct hw_wait *w, enum err err)
{
    struct restore_part *part = container_of(w, struct restore_part, replicated);

    part->item.err = err;
    shard_release(part->shard);
}

/* Lists the partition's open transactions. Damage may hide a transaction, or its marker. */
static enum err describe_part(struct shard *shard, const struct partition *p,
                              struct RestoreRecordsResponse_Partition *out)
{
    const struct producers *all = partition_producers(p);

    if (partition_damage(p)->n > 0)
        return E_KAFKA_STORAGE_ERROR;
    PROTO_ARRAY_NEW(&shard->arena, RestoreRecordsResponse_OpenTransaction, out->open_transactions,
                    (int32_t)all->open_n);
    out->open_transactions.n = 0;
    for (uint32_t i = 0; i < all->n; i++)
        if (all->rows[i].txn_first >= 0)
            out->open_transactions.v[out->open_transactions.n++] =
                (struct RestoreRecordsResponse_OpenTransaction){all->rows[i].id, all->rows[i].txn_first};
    out->is_described = true;
    out->lacks_kept_log = partition_lacks_kept_log(p);
    return E_OK;
}

static void accept_short_log(const struct serving_loop *owner, const struct partition *p,
                             struct restore_part *part)
{
    const struct image_topic *topic = image_topic_by_id(owner->image, part->item.id.topic_id);

    if (!topic || (partition_end(p) >= part->goal.end && !partition_lacks_kept_log(p)))
        return;
    TRACE(owner->node->io, undeleted_with_loss, STR(topic->name), part->item.id.index);
    part->goal.end = min(part->goal.end, partition_end(p));
}

/* Appends the restored batches to one partition, and waits until its followers have them. */
static void restore_part(struct shard *shard, struct scatter_item *it)
{
    struct restore_part *part = container_of(it, struct restore_part, item);
    struct partitions *ps = shard->owner->partitions;
    const struct RestoreRecordsRequest *in = shard->scatter->request->in;
    struct partition *p;

    it->err = partition_find(ps, &it->id, &p);
    if (!it->err && in->accepts_loss)
        accept_short_log(shard->owner, p, part);
    if (!it->err && in->only_describes)
        it->err = describe_part(shard, p, part->out);
    else if (!it->err)
        it->err = partition_restore(ps, p, part->goal, part->batches);
    if (it->err)
        return;
    part->out->next_offset = partition_end(p);
    part->out->is_complete = partition_is_restored(p, part->goal);
    if (partition_hw(p) == partition_end(p))
        return;
    shard_hold(shard);
    part->shard = shard;
    part->replicated = (struct hw_wait){.last_offset = partition_end(p) - 1,
                                        .deadline = loop_now(shard->owner->loop) + REPLICATION_MS * NS_PER_MS,
                                        .done = on_part_replicated};
    partition_wait_for_hw(ps, p, &part->replicated);
}

static void respond_with_offsets(struct scatter *s)
{
    scatter_each (it, s)
        container_of(it, struct restore_part, item)->out->error_code = err_wire(it->err);
    request_respond(s->request);
}

static void add_part(struct scatter *s, const struct RestoreRecordsRequest_Partition *in,
                     struct RestoreRecordsResponse_Partition *out)
{
    struct request *r = s->request;
    const struct named_topic topic = {.topic = image_topic_by_id(r->net->image, in->topic_id),
                                      .allowed = true};
    struct restore_part *part = arena_alloc(&r->arena, sizeof(*part));

    *part = (struct restore_part){.item.id.index = in->index,
                                  .goal = {in->start_offset, in->end_offset},
                                  .batches = in->records,
                                  .out = out};
    out->error_code = err_wire(partition_resolve(r, topic, &part->item));
    if (!out->error_code)
        scatter_add(s, &part->item);
}

/* ---- whether the command writes tiered records where this broker reads them ---- */

struct probe {
    struct pool_job job;
    struct pool_queue queue;
    struct request *request;
    struct object_ref ref;
    struct bucket_call call;
    atomic_bool is_canceled;
    enum err err;
};

static void look_for_probe(struct pool_job *job)
{
    struct probe *p = container_of(job, struct probe, job);

    p->err = object_check_exists(&p->call, &p->ref.id);
}

static void respond_to_probe(struct msg *call)
{
    struct probe *p = container_of(call, struct probe, job.call);
    struct RestoreRecordsResponse *out = p->request->out;

    out->probe_failure = p->err ? SLICE(p->call.why) : SLICE_NULL;
    request_respond(p->request);
}

static void cancel_probe(struct request *r)
{
    ((struct probe *)r->state)->is_canceled = true;
}

/* Looks in this broker's bucket for an object that the command has written. */
static void begin_probe(struct request *r, struct slice ref)
{
    struct node *node = r->net->node;
    struct probe *p = arena_alloc(&r->arena, sizeof(*p));

    r->state = p;
    p->request = r;
    p->call = (struct bucket_call){.bucket = node->bucket, .heap = node->heap, .canceled = &p->is_canceled};
    if (!node->bucket || !object_ref_decode(ref, &p->ref) || !p->ref.id.kind) {
        p->err = bucket_fail(&p->call, E_INVALID_REQUEST,
                             node->bucket ? "the request names no object" : "it has no bucket.url");
        respond_to_probe(&p->job.call);
        return;
    }
    r->on_close = r->on_shutdown = cancel_probe;
    pool_queue_init(&p->queue, node->pool, 1);
    pool_call(r->net->loop, &p->queue, &p->job, look_for_probe, respond_to_probe);
}

void restore_records(struct request *r)
{
    const struct RestoreRecordsRequest *in = r->in;
    struct RestoreRecordsResponse *out = r->out;

    /* may() keeps the many allowed requests out of the audit log, and authorize() logs a denial. */
    if (!may(r, OP_ALTER, RES_CLUSTER, CLUSTER_NAME) && !authorize(r, OP_ALTER, RES_CLUSTER, CLUSTER_NAME)) {
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
        request_respond(r);
        return;
    }
    if (in->probe.len > 0) {
        begin_probe(r, in->probe);
        return;
    }
    request_exempt_from_quota(r);
    if (in->partitions.n == 0)
        out->topic_defaults = topic_defaults_text(r->net->config, &r->arena);
    struct scatter *s = scatter_new(r, restore_part, shard_await_remote, respond_with_offsets);

    s->use = FOR_APPENDING;
    s->may_hold_appends = true;
    PROTO_ARRAY_NEW(&r->arena, RestoreRecordsResponse_Partition, out->partitions, in->partitions.n);
    for (int i = 0; i < in->partitions.n; i++)
        add_part(s, &in->partitions.v[i], &out->partitions.v[i]);
    scatter_send(s);
}
