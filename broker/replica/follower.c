#include "broker/peer/channel.h"
#include "broker/replica/partitions_internal.h"
#include "log/damage/suspect.h"
#include "log/old_format.h"
#include "proto_gen.h"

void follower_begin_epoch(struct partition *p)
{
    p->follower =
        (struct partition_follower){.leader_hw = -1, .leader_start = -1, .asked_start = -1, .lags = true};
}

/* That is the log's end, unless an empty log was restarted at a batch that begins before the leader's start. */
int64_t follower_fetch_offset(const struct partition *p)
{
    return log_end(p->log) > p->follower.leader_start ? log_end(p->log) : p->follower.leader_start;
}

/* A log with a damaged end may not know its last epoch, and an older one would look like a divergence. Once the log agrees with the
 * leader's, it can't diverge within this leader epoch. */
int32_t follower_last_fetched_epoch(const struct partition *p)
{
    if (p->follower.agrees && partition_has_damaged_end(p))
        return -1;
    return epochs_latest(log_epochs(p->log));
}

bool follower_lags(const struct partition *p)
{
    return p->follower.lags;
}

bool follower_agrees_with_leader(const struct partition *p)
{
    return p->follower.agrees;
}

/* ---- responses ---- */

static bool is_empty(const struct log *log)
{
    return log_start(log) == log_end(log);
}

/* After an unclean election, the logs may diverge before our start. The log then restarts there. An empty log also restarts, because
 * a truncation would keep its last epoch. */
static struct follower_work plan_truncation(struct partitions *ps, struct partition *p, int64_t to)
{
    const bool restarts = to < log_start(p->log) || is_empty(p->log);

    TRACE(ps->io, follower_truncates, log_name(p->log), (long long)to, (long long)log_end(p->log),
          p->rep.leader);
    p->follower.leader_hw = p->follower.leader_start = -1;
    return (struct follower_work){.kind = restarts ? WORK_RESTART : WORK_TRUNCATE, .offset = to};
}

static void note_agreement(struct partitions *ps, struct partition *p)
{
    if (p->follower.agrees)
        return;
    p->follower.agrees = true;
    repair_retry(ps, p);
}

/* Returns the offset up to which this log stays. Usually that is where the diverging epoch ends in either log. But a damaged log may have
 * lost the epochs that began within its damage, and then the logs only seem to diverge there:
 *
 * - Within our damaged end. A member of the ISR or the ELR doesn't diverge below the leader's high watermark. These offsets must stay
 *   damaged: without them, the replica would count as whole and could be elected.
 * - Within the leader's damage. Our batches below our own high watermark are committed, and may be the last copy. */
static int64_t find_common_end(const struct partitions *ps, const struct partition *p,
                               const struct FetchResponse_PartitionData *in)
{
    const struct FetchResponse_EpochEndOffset *leader = &in->diverging_epoch;
    const int64_t damaged_from = partition_damaged_from(p, log_end(p->log));
    int64_t own_end = log_epoch_end(p->log, leader->epoch).end;

    if (damaged_from >= 0 && damaged_from <= leader->end_offset && leader->end_offset < in->high_watermark &&
        leader->epoch == epochs_latest(log_epochs(p->log)) && replica_has_all_committed(ps, p, p->rep.self))
        return in->high_watermark;
    if (leader->damaged_from >= 0 && leader->damaged_from <= own_end && own_end < p->rep.hw)
        own_end = p->rep.hw;
    return own_end < leader->end_offset ? own_end : leader->end_offset;
}

/* If nothing has to be truncated, the log counts as agreeing, so that repairs can run. The error makes it fetch again after a back-off. */
static enum err plan_for_divergence(struct partitions *ps, struct partition *p,
                                    const struct FetchResponse_PartitionData *in, struct follower_work *work)
{
    const int64_t end = find_common_end(ps, p, in);

    if (end < 0) /* the leader names a later epoch than our fetch did */
        return E_UNKNOWN_LEADER_EPOCH;
    if (end < log_end(p->log) || is_empty(p->log)) {
        *work = plan_truncation(ps, p, end);
        return E_OK;
    }
    note_agreement(ps, p);
    return E_REPLICA_NOT_AVAILABLE;
}

/* A damaged leader epoch may be above the current one. The leader refuses a fetch that names it, so that batch is fetched again. Damage
 * changes one batch. If several have such an epoch, the metadata has gone back, and they must stay. */
static bool plan_truncation_of_future_epoch(struct partitions *ps, struct partition *p,
                                            struct follower_work *work)
{
    int64_t first = log_epoch_end(p->log, p->rep.leader_epoch).end;
    struct log_range range;
    bool is_last_batch;

    if (epochs_latest(log_epochs(p->log)) <= p->rep.leader_epoch)
        return false;
    is_last_batch = !log_read(p->log, first, &(struct log_limits){.up_to = INT64_MAX}, &range) &&
                    range.first_end == log_end(p->log);
    log_range_drop(&range);
    if (!is_last_batch)
        return false;
    *work = plan_truncation(ps, p, first);
    return true;
}

/* The log is emptied and restarts at the leader's start offset. That is needed if the leader's log starts after our end. It is also
 * needed if our log was restarted and has no epochs yet, and the leader's log ends before ours after an unclean election. */
static enum err plan_restart(struct partitions *ps, struct partition *p, int64_t start,
                             struct follower_work *work)
{
    if (start < 0) { /* Kafka sends no offsets with an error */
        work->kind = WORK_ASK_START;
        return E_OK;
    }
    if (start <= log_end(p->log) && epochs_latest(log_epochs(p->log)) >= 0)
        return E_OFFSET_OUT_OF_RANGE;
    TRACE(ps->io, follower_restarts, log_name(p->log), (long long)start, (long long)log_end(p->log),
          p->rep.leader);
    p->follower.leader_hw = p->follower.leader_start = -1;
    *work = (struct follower_work){.kind = WORK_RESTART, .offset = start};
    return E_OK;
}

static struct follower_work plan_work_before_append(struct partitions *ps, const struct partition *p,
                                                    struct slice records)
{
    const int64_t end = log_end(p->log), damaged = partition_damaged_from(p, end);
    struct batch_view first;
    int64_t base;

    if (!partition_is_ready(ps, &p->id, FOR_APPENDING))
        return (struct follower_work){.kind = WORK_PREPARE, .precedes_append = true};
    if (log_starts_inside_batch(p->log, records, &base))
        return (struct follower_work){.kind = WORK_RESTART, .offset = base, .precedes_append = true};
    /* Our last batch is damaged, so its end was a guess, and the leader's batch overlaps it. That batch isn't checked yet and may begin
     * before our log's start, so only damaged offsets are truncated. */
    if (damaged >= 0 && !batch_head(records, &first) && first.base_offset < end)
        return (struct follower_work){.kind = WORK_TRUNCATE,
                                      .offset = first.base_offset > damaged ? first.base_offset : damaged};
    return (struct follower_work){.kind = WORK_NONE};
}

static enum err append_records(struct partitions *ps, struct partition *p, struct slice records,
                               struct follower_work *work)
{
    const struct follower_position at = {
        .end = follower_fetch_offset(p),
        .last_epoch = epochs_latest(log_epochs(p->log)),
        .leader_epoch = p->rep.leader_epoch,
        .gaps_below = log_settings(p->log)->cleanup_compact ? INT64_MAX : p->follower.leader_hw};
    struct log_append a = {.bytes = batches_from_leader(records, &at),
                           .origin = LOG_FROM_LEADER,
                           .now_ms = io_wall_ms(ps->io),
                           .base_offset = -1};
    enum err err = a.bytes.len > 0 ? log_append(p->log, &a) : E_CORRUPT_MESSAGE;

    partition_advance_hw(ps, p); /* even after an error: earlier batches stay appended */
    if (a.base_offset >= 0) {
        ps->follower.replicated_bytes += a.bytes.len;
        store_appended(ps->store, p->open);
    }
    if (err == E_CORRUPT_MESSAGE)
        repair_alert_leader(ps, p);
    if (!err && a.flush_due)
        work->kind = WORK_FLUSH;
    return err;
}

/* Takes over the leader's high watermark and log start, as far as this log reaches. With log.durable it reaches further after a flush,
 * and a fetch session doesn't repeat them. */
static enum err follow_leader_offsets(struct partitions *ps, struct partition *p)
{
    const struct partition_follower *f = &p->follower;

    if (replication_follow_leader_hw(&p->rep, f->leader_hw))
        partition_hw_rose(ps, p); /* consumers may read from a follower */
    if (f->leader_start > log_start(p->log) && f->leader_start <= p->rep.hw)
        return log_start_set(p->log, f->leader_start, p->rep.hw);
    return E_OK;
}

enum err follower_apply(struct partitions *ps, struct partition *p,
                        const struct FetchResponse_PartitionData *in, struct follower_work *work)
{
    const int64_t offset = follower_fetch_offset(p);
    const int64_t start = in->log_start_offset >= 0 ? in->log_start_offset : p->follower.asked_start;
    enum err err = in->error_code ? err_of_wire(in->error_code) : E_OK;

    *work = (struct follower_work){.kind = WORK_NONE};
    p->follower.asked_start = -1;
    if (in->diverging_epoch.epoch < 0 && (!err || err == E_CORRUPT_MESSAGE))
        note_agreement(ps, p); /* the leader looks for a divergence before it reads */
    if (err == E_OFFSET_OUT_OF_RANGE && plan_truncation_of_future_epoch(ps, p, work))
        return E_OK;
    if (err == E_OFFSET_OUT_OF_RANGE)
        return plan_restart(ps, p, start, work);
    if (err)
        return err;
    if (in->diverging_epoch.epoch >= 0)
        return plan_for_divergence(ps, p, in, work);
    p->follower.leader_hw = in->high_watermark;
    p->follower.leader_start = in->log_start_offset < offset ? in->log_start_offset : offset;
    if (is_old_format(in->records))
        return E_UNSUPPORTED_FOR_MESSAGE_FORMAT;
    if (in->records.len > 0) {
        *work = plan_work_before_append(ps, p, in->records);
        if (work->kind != WORK_NONE)
            return E_OK;
        err = append_records(ps, p, in->records, work);
        if (err)
            return err;
    }
    p->follower.lags = in->high_watermark > log_end(p->log);
    return follow_leader_offsets(ps, p);
}

uint64_t partitions_replicated_bytes(const struct partitions *ps)
{
    return ps->follower.replicated_bytes;
}

/* ---- asking for the leader's log start offset ---- */

struct start_query {
    struct node_call call;
    struct heap *heap;
    struct arena arena;
    struct follower_work *work;
    struct msg *done;
};

static void on_start_listed(struct node_call *call)
{
    struct start_query *q = container_of(call, struct start_query, call);
    const struct ListOffsetsResponse *out = call->out;

    q->work->err = call->err ? call->err : E_OFFSET_OUT_OF_RANGE;
    if (out && out->topics.n == 1 && out->topics.v[0].partitions.n == 1) {
        const struct ListOffsetsResponse_ListOffsetsPartitionResponse *found = out->topics.v[0].partitions.v;

        q->work->offset = found->offset;
        if (found->error_code)
            q->work->err = err_of_wire(found->error_code);
        else if (found->offset >= 0)
            q->work->err = E_OK;
    }
    loop_return(q->done);
    arena_drop(&q->arena);
    heap_free(q->heap, q);
}

static void ask_for_start(struct partitions *ps, const struct partition *p, struct follower_work *work,
                          struct channel *to_leader, struct msg *done)
{
    enum { EARLIEST = -2, VERSION_WITH_EPOCH = 4 };
    const struct image_topic *topic = image_topic_by_id(ps->owner->image, p->id.topic_id);
    struct start_query *q = heap_alloc(ps->heap, sizeof(*q));
    struct ListOffsetsRequest_ListOffsetsPartition *asked;
    struct ListOffsetsRequest *in;

    *q = (struct start_query){.heap = ps->heap, .work = work, .done = done};
    arena_init(&q->arena, ps->heap, SIZE_MAX);
    in = proto_new(&ListOffsetsRequest_type, &q->arena, 1);
    in->replica_id = p->rep.self;
    PROTO_ARRAY_NEW(&q->arena, ListOffsetsRequest_ListOffsetsTopic, in->topics, 1);
    PROTO_ARRAY_NEW(&q->arena, ListOffsetsRequest_ListOffsetsPartition, in->topics.v[0].partitions, 1);
    in->topics.v[0].name = arena_copy(&q->arena, topic->name);
    asked = in->topics.v[0].partitions.v;
    asked->partition_index = p->id.index;
    asked->current_leader_epoch = p->rep.leader_epoch;
    asked->timestamp = EARLIEST;
    q->call = (struct node_call){.to = to_node(p->rep.leader),
                                 .api_key = API_ListOffsets,
                                 .version_min = VERSION_WITH_EPOCH,
                                 .in = in,
                                 .arena = &q->arena,
                                 .done = on_start_listed};
    channel_send(to_leader, &q->call);
}

/* ---- work ---- */

void follower_work_start(struct partitions *ps, struct partition *p, struct follower_work *work,
                         struct channel *to_leader, struct msg *call)
{
    if (work->kind == WORK_ASK_START)
        ask_for_start(ps, p, work, to_leader, call);
    else if (work->kind == WORK_PREPARE)
        partition_prepare(ps, &p->id, FOR_APPENDING, call);
    else if (work->kind == WORK_FLUSH)
        partition_flush(ps, p, call);
    else
        partition_truncate(ps, p, work->offset, work->kind == WORK_RESTART ? RESTART_AT : TRUNCATE_AT, call);
}

static bool has_worked(struct partitions *ps, const struct partition *p, const struct follower_work *work)
{
    switch (work->kind) {
    case WORK_PREPARE:
        return partition_is_ready(ps, &p->id, FOR_APPENDING);
    case WORK_FLUSH:
        return !log_flush_due(p->log);
    case WORK_TRUNCATE:
        return log_end(p->log) <= work->offset;
    default:
        return log_end(p->log) == work->offset;
    }
}

enum err follower_work_end(struct partitions *ps, struct partition *p, const struct follower_work *work)
{
    if (work->kind == WORK_ASK_START) {
        p->follower.asked_start = work->err ? -1 : work->offset;
        return work->err;
    }
    if (!has_worked(ps, p, work))
        return log_directory(p->log)->full ? E_FULL : E_KAFKA_STORAGE_ERROR;
    return follow_leader_offsets(ps, p);
}
