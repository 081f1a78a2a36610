/* ReadReplica: another broker repairs or verifies its replica (replica/repair/repair.h). The response describes Offset … EndOffset:
 *
 *     IsLacking        this replica doesn't have these offsets: they are damaged, deleted or beyond its end
 *     Records          otherwise, all batches that it has there. Their CRCs and headers were checked just now, and a wrong one is noted
 *                      as damage. Only a compacted log that IsDamaged can't vouch for the headers
 *     Generation       changes when a segment is rewritten. HoldCompaction asks that this doesn't happen for a while
 *     HeadersCrc       in place of Records, if HeadersEnd is after Offset: a CRC of the headers of those batches that begin before HeadersEnd
 *     the other tags   see struct replica_facts
 *
 * weir 0.1.0 doesn't send AcceptsUncommitted. It gets only the batches below this replica's high watermark or below its own, and needs
 * CompactedBelow. OFFSET_NOT_AVAILABLE: the offset isn't committed, or this follower hasn't compared its log with the leader's yet. */
#include "broker/api/handlers.h"
#include "broker/data/replica/partitions.h"
#include "broker/data/replica/repair/repair.h"
#include "broker/data/replica/scatter.h"
#include "broker/data/storage/store.h"
#include "log/damage/compare.h"
#include "proto_gen.h"

/* Larger reads of tiny batches block the serving loop for too long. */
enum { READ_BYTES_MAX = 1 << 20 };

struct replica_read {
    struct scatter_item item;
    const struct ReadReplicaRequest *in;
    struct ReadReplicaResponse *out;
    struct shard *shard;
    struct msg step;
    struct warm_job job;
    struct log_range range;
    uint32_t truncations; /* of the log, when the range was found */
    bool has_prepared, may_send;
    int64_t end; /* of the range's good batches; if there is none, of the bad one */
};

static void read_next_step(struct msg *step);

static bool wants_headers_crc(const struct ReadReplicaRequest *in)
{
    return in->accepts_uncommitted && in->headers_end > in->offset;
}

static void end_read(struct replica_read *read, enum err err)
{
    if (err || wants_headers_crc(read->in))
        log_range_drop(&read->range);
    read->item.err = err;
    shard_return(read->shard);
}

/* ---- in the pool ---- */

/* Shortens the range to its first batches that are certainly good. */
static enum err check_batches(struct warm_job *job)
{
    struct replica_read *read = container_of(job, struct replica_read, job);
    struct heap *heap = read->shard->owner->node->heap;
    struct slice all = slice_of(heap_resize(heap, NULL, job->range.len), 0), rest;
    struct batch_view v;
    enum err err = file_read(job->range.file, job->range.at, all.p, job->range.len, &all.len);

    read->range.len = 0;
    read->end = job->range.first_end;
    for (rest = batches_trim_partial(all); !err && !batch_next(&rest, &v) && batch_crc_ok(&v);) {
        read->range.len += v.len;
        read->end = v.last_offset + 1;
    }
    if (wants_headers_crc(read->in))
        read->out->headers_crc = batches_headers_crc(slice_of(all.p, read->range.len), read->in->headers_end);
    heap_free(heap, all.p);
    return err;
}

/* ---- on the partition's loop ---- */

static bool may_have_been_truncated(const struct replica_read *read, const struct partition *p)
{
    return !p || log_is_lent(partition_log(p)) || log_truncations(partition_log(p)) != read->truncations;
}

static void on_batches_checked(struct msg *call)
{
    struct replica_read *read = container_of(call, struct replica_read, job.pool.call);
    struct partition *p = partition_find_loaded(read->shard->owner->partitions, &read->item.id);
    enum err err = read->job.err;

    if (!err && read->range.len == 0 && may_have_been_truncated(read, p)) {
        err = E_OFFSET_NOT_AVAILABLE;
    } else if (!err && read->range.len == 0) {
        log_note_bad_batch(partition_log(p), &read->range);
        log_range_drop(&read->range);
        read->out->is_lacking = read->out->is_damaged = true;
    }
    read->out->end_offset = read->end;
    end_read(read, err || read->may_send ? err : E_OFFSET_NOT_AVAILABLE);
}

static void on_range_warmed(struct msg *call)
{
    struct replica_read *read = container_of(call, struct replica_read, job.pool.call);

    if (read->job.err)
        end_read(read, read->job.err);
    else
        read_next_step(&read->step);
}

/* Returns the offset up to which the log lacks everything from `offset` on; `offset` itself if it doesn't lack that. */
static int64_t lacking_until(const struct log *log, int64_t offset)
{
    struct offset_range damage = ranges_next(log_damage(log), offset);

    if (offset >= log_end(log))
        return INT64_MAX;
    if (offset < log_start(log))
        return log_start(log);
    return damage.first <= offset ? damage.end : offset;
}

/* Offsets that aren't committed are read too, but only to check them: a follower has received a wrong CRC there. */
static enum err find_batches(struct replica_read *read, struct partition *p)
{
    const struct ReadReplicaRequest *in = read->in;
    struct log *log = partition_log(p);
    int64_t committed = in->high_watermark > partition_hw(p) ? in->high_watermark : partition_hw(p);
    struct log_limits limits = {.max_bytes =
                                    (size_t)(in->max_bytes < READ_BYTES_MAX ? in->max_bytes : READ_BYTES_MAX),
                                .min_one = true};
    int64_t damaged;
    enum err err;

    read->truncations = log_truncations(log);
    limits.checks_header = !(in->accepts_uncommitted && read->out->is_damaged && read->out->may_be_compacted);
    read->may_send = in->accepts_uncommitted || (in->offset < committed && partition_agrees_with_leader(p));
    limits.up_to =
        !in->accepts_uncommitted && read->may_send && committed < log_end(log) ? committed : log_end(log);
    if (wants_headers_crc(in)) {
        limits.max_bytes = READ_BYTES_MAX;
        limits.up_to = in->headers_end < limits.up_to ? in->headers_end : limits.up_to;
        read->out->headers_crc = 0;
    }
    err =
        lacking_until(log, in->offset) > in->offset ? E_OK : log_read(log, in->offset, &limits, &read->range);
    read->out->end_offset = lacking_until(log, in->offset);
    read->out->is_lacking = read->out->end_offset > in->offset;
    damaged = ranges_next(log_damage(log), in->offset).first;
    read->out->is_damaged = log_damage(log)->n > 0;
    if (err == E_CORRUPT_MESSAGE && damaged < limits.up_to &&
        (read->out->is_lacking || !limits.checks_header))
        err = E_OK;
    if (err || read->range.file || read->out->is_lacking)
        return err;
    read->out->end_offset =
        damaged < limits.up_to ? damaged : limits.up_to; /* compaction has left nothing before */
    return read->may_send ? E_OK : E_OFFSET_NOT_AVAILABLE;
}

static bool answer_from_manifest(struct replica_read *read, const struct log *log)
{
    const struct ReadReplicaRequest *in = read->in;
    uint32_t crc;

    if (!wants_headers_crc(in) || log_is_lent(log) ||
        !log_knows_headers_crc(log, (struct offset_range){in->offset, in->headers_end}, &crc))
        return false;
    read->out->headers_crc = crc;
    read->out->end_offset = in->headers_end;
    return true;
}

static void describe_replica(struct replica_read *read, struct partition *p)
{
    const struct serving_loop *owner = read->shard->owner;
    const struct image_broker *self = image_broker(owner->image, owner->node->id);
    const struct replica_facts facts = partition_facts(owner->partitions, p);

    read->out->log_start_offset = facts.start;
    read->out->log_end_offset = facts.end;
    read->out->agrees_with_leader = facts.agrees;
    read->out->doubted_first = facts.doubted.first;
    read->out->doubted_end = facts.doubted.end;
    read->out->is_verified = facts.is_verified;
    read->out->is_damaged = facts.is_damaged;
    read->out->may_be_compacted = facts.may_be_compacted;
    read->out->missed_purges_below = facts.missed_purges_below;
    read->out->compacted_below = partition_compacted_below(owner->partitions, p);
    read->out->generation =
        (int64_t)((uint64_t)(self ? self->reg.epoch : 0) << 24) ^ log_rewrites(partition_log(p));
    if (read->in->hold_compaction)
        partition_hold_compaction(owner->partitions, p);
}

static void read_next_step(struct msg *step)
{
    struct replica_read *read = container_of(step, struct replica_read, step);
    const struct serving_loop *owner = read->shard->owner;
    struct partition *p = NULL;
    enum err err = partition_is_ready(owner->partitions, &read->item.id, FOR_READING)
                       ? partition_find_replica(owner->partitions, &read->item.id, &p)
                       : E_PENDING;

    if (err == E_PENDING && read->has_prepared) /* its load has failed, or other work came first */
        err = E_REPLICA_NOT_AVAILABLE;
    if (err == E_NOT_LEADER_OR_FOLLOWER && p) /* the partition has no leader */
        err = E_OK;
    if (!err)
        err = partition_epoch_check(p, read->in->leader_epoch);
    if (!err) {
        describe_replica(read, p);
        err = answer_from_manifest(read, partition_log(p)) ? E_OK : find_batches(read, p);
    }
    if (err == E_PENDING) {
        read->has_prepared = true;
        partition_prepare(owner->partitions, &read->item.id, FOR_READING,
                          call_begin(owner->loop, step, read_next_step));
    } else if (read->range.file) {
        read->job.read = err == E_COLD ? NULL : check_batches;
        store_warm(owner->loop, partition_dir(owner->partitions, p), &read->range, &read->job,
                   err == E_COLD ? on_range_warmed : on_batches_checked);
        if (err == E_COLD)
            log_range_drop(&read->range);
    } else {
        end_read(read, err);
    }
}

static void begin_read(struct shard *shard)
{
    struct replica_read *read = shard->scatter->state;

    read->shard = shard;
    read_next_step(&read->step);
}

/* ---- on the request's loop ---- */

static void respond(struct scatter *s)
{
    struct replica_read *read = s->state;
    const struct log_range *range = &read->range;

    read->out->error_code = err_wire(read->item.err);
    if (range->file)
        read->out->records = request_attach_range(
            s->request, &(struct part){.file = range->file, .at = range->at, .len = range->len});
    request_respond(s->request);
}

void read_replica(struct request *r)
{
    const struct ReadReplicaRequest *in = r->in;
    struct ReadReplicaResponse *out = r->out;
    const struct image_topic *topic = image_topic_by_id(r->net->image, in->topic_id);
    struct replica_read *read;
    struct scatter *s;
    enum err err = E_OK;

    if (!authorize(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME))
        err = E_CLUSTER_AUTHORIZATION_FAILED;
    else if (in->offset < 0 || in->offset == INT64_MAX || in->max_bytes < 0 || in->leader_epoch < 0)
        err = E_INVALID_REQUEST;
    else if (!topic || in->partition < 0 || !image_partition(topic, in->partition))
        err = topic ? E_UNKNOWN_TOPIC_OR_PARTITION : E_UNKNOWN_TOPIC_ID;
    if (err) {
        out->error_code = err_wire(err);
        request_respond(r);
        return;
    }
    request_exempt_from_quota(r);
    read = arena_alloc(&r->arena, sizeof(*read));
    *read = (struct replica_read){.item.id.index = in->partition, .in = in, .out = out};
    s = scatter_new(r, NULL, begin_read, respond);
    s->state = read;
    s->must_finish = true;
    scatter_set_destination(r, &read->item, topic);
    scatter_add(s, &read->item);
    scatter_send(s);
}
