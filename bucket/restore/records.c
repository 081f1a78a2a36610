/* Sends the point's batches to the leaders. A pass asks each leader where its log ends, and sends what
 * follows. A partition that loses records meanwhile waits for the next pass. The work is done when one round
 * of questions finds all partitions complete. */
#include "bucket/restore/internal.h"
#include "log/producers/producers.h"
#include "proto/schema/RestoreRecords.h"

enum { REQUEST_BYTES = 2 << 20, REQUEST_PARTITIONS = 500, LEADER_REQUESTS = 4 };
enum { FILLER_OFFSETS = 1 << 30, FILLERS_MAX = 1 << 16 };

static const char *partition_name(struct restore *r, const struct restored_partition *p)
{
    return arena_printf(&r->scratch, "%.*s-%d", STR(p->topic->wanted.name), p->saved.index);
}

/* ---- a round of requests ---- */

struct leader_request {
    int32_t leader;
    size_t bytes;
    VECTOR(struct RestoreRecordsRequest_Partition) entries;
    VECTOR(struct restored_partition *) partitions;
    struct RestoreRecordsRequest in;
};

struct round {
    VECTOR(struct leader_request) requests;
    struct refusal refusal;
    const struct restored_partition *refused;
};

static struct slice unsent_batches(const struct restored_partition *p)
{
    return p->queue.len ? slice_of(p->queue.p + p->sent, p->queue.len - p->sent) : SLICE("");
}

/* NULL: the leader has enough for this round. */
static struct leader_request *find_request(struct restore *r, struct round *round, int32_t leader)
{
    struct leader_request *q;
    int full = 0;

    each (request, round->requests) {
        q = request;
        if (q->leader == leader && q->bytes < REQUEST_BYTES && q->entries.n < REQUEST_PARTITIONS)
            return q;
        full += q->leader == leader;
    }
    if (full == LEADER_REQUESTS)
        return NULL;
    q = vector_add(&r->scratch, &round->requests);
    q->leader = leader;
    return q;
}

static void add_partition(struct restore *r, struct leader_request *q, struct restored_partition *p)
{
    struct slice rest = unsent_batches(p), batches = slice_of(rest.p, 0);
    struct batch_view v;

    for (int n = 0; n < RESTORE_BATCHES_MAX && q->bytes < REQUEST_BYTES && batch_next(&rest, &v) == E_OK;
         n++) {
        batches.len += v.len;
        q->bytes += v.len;
    }
    *vector_add(&r->scratch, &q->partitions) = p;
    *vector_add(&r->scratch, &q->entries) =
        (struct RestoreRecordsRequest_Partition){.topic_id = p->topic->wanted.topic_id,
                                                 .index = p->saved.index,
                                                 .start_offset = p->saved.start,
                                                 .end_offset = goal_end(p),
                                                 .records = batches};
}

static void drop_queue(struct restored_partition *p)
{
    bytes_drop(&p->queue);
    p->sent = 0;
    p->is_due = false;
}

static void note_log_end(struct restore *r, struct restored_partition *p,
                         const struct RestoreRecordsResponse_Partition *out)
{
    struct slice rest = unsent_batches(p);
    const size_t sent = p->sent;
    struct batch_view v;

    if (out->next_offset > p->next || out->is_complete > p->is_complete)
        r->stalled_since = 0;
    p->next = out->next_offset;
    p->is_complete = out->is_complete;
    while (batch_next(&rest, &v) == E_OK && v.last_offset < p->next)
        p->sent += v.len;
    p->is_behind |= p->queue.len > 0 && p->sent == sent;
    if (p->is_behind || p->sent == p->queue.len)
        drop_queue(p);
}

/* An error that lasts outweighs one that may pass. */
static void note_refusal(struct round *round, const struct restored_partition *p, enum err err)
{
    if (round->refused && !round->refusal.is_temporary)
        return;
    round->refused = p;
    round->refusal = restore_refusal_of(err);
    if (err == E_POLICY_VIOLATION)
        round->refusal.text = "somebody has removed its " SETTING_RESTORE_POINT;
}

static void take_response(struct restore *r, struct round *round, const struct leader_request *q,
                          const struct client_call *call)
{
    const struct RestoreRecordsResponse *out = call->out;

    if (call->err || out->error_code || out->partitions.n != q->partitions.n) {
        note_refusal(round, q->partitions.v[0],
                     call->err         ? call->err
                     : out->error_code ? err_of_wire(out->error_code)
                                       : E_MALFORMED);
        return;
    }
    for (int i = 0; i < q->partitions.n; i++)
        if (out->partitions.v[i].error_code)
            note_refusal(round, q->partitions.v[i], err_of_wire(out->partitions.v[i].error_code));
        else
            note_log_end(r, q->partitions.v[i], &out->partitions.v[i]);
}

static void run_round(struct restore *r, struct round *round)
{
    each_value (p, r->partitions) {
        struct leader_request *q;

        if (!is_being_filled(p->topic)) { /* it has failed, another tool has finished it, or it was deleted */
            p->is_complete = true;
            drop_queue(p);
        } else if (p->is_due && p->leader < 0) {
            note_refusal(round, p, E_LEADER_NOT_AVAILABLE);
        } else if (p->is_due && (q = find_request(r, round, p->leader))) {
            add_partition(r, q, p);
        }
    }
    if (round->requests.n == 0)
        return;
    struct client_call *calls = arena_array(&r->scratch, struct client_call, round->requests.n);
    for (int i = 0; i < round->requests.n; i++) {
        struct leader_request *q = &round->requests.v[i];

        q->in = (struct RestoreRecordsRequest){.partitions = {q->entries.v, q->entries.n}};
        restore_init_call(r, &calls[i], client_node(q->leader), API_RestoreRecords, &q->in);
    }
    r->o.host.send(r->o.host.arg, calls, round->requests.n);
    for (int i = 0; i < round->requests.n; i++)
        take_response(r, round, &round->requests.v[i], &calls[i]);
}

static bool await_retry(struct restore *r, const struct restored_partition *p, struct refusal why)
{
    return restore_await_topic(r, p->topic,
                               arena_printf(&r->scratch, "%s can't be restored", partition_name(r, p)), why);
}

/* Sends requests until no partition is due. */
static bool send_due_partitions(struct restore *r)
{
    struct round round;

    do {
        round = (struct round){0};
        arena_reset(&r->scratch);
        run_round(r, &round);
    } while (round.refused ? await_retry(r, round.refused, round.refusal) : round.requests.n > 0);
    return !r->err;
}

/* ---- a pass ---- */

/* An empty batch is what compaction itself leaves of a producer's last one, so logs and clients know it. */
static bool fill_gap(struct restore *r, struct restored_partition *p, int64_t end)
{
    struct batch_spec spec;

    if ((end - p->queued_end) / FILLER_OFFSETS > FILLERS_MAX)
        return restore_fail_topic(r, p->topic, E_CORRUPT_MESSAGE, "%s has an impossible gap in its offsets.",
                                  partition_name(r, p));
    batch_spec_init(&spec);
    spec.sparse = true;
    spec.max_timestamp = -1;
    for (; p->queued_end < end; p->queued_end += spec.last_offset_delta + 1) {
        spec.base_offset = p->queued_end;
        spec.last_offset_delta = (int32_t)min(end - p->queued_end, FILLER_OFFSETS) - 1;
        batch_build(NULL, &spec, &p->queue);
        p->is_due = true;
    }
    return true;
}

/* DeleteRecords may have left the start within a batch. The deleted records stay out of the log, so no crash
 * can show them again. */
void restore_queue_from_start(struct restore *r, struct restored_partition *p, const struct batch_view *batch)
{
    const int32_t deleted = (int32_t)(p->saved.start - batch->base_offset);
    struct batch_builder builder;
    struct batch_spec spec;
    struct record_iter it;
    struct record record;
    enum err err;

    batch_spec_init_from(&spec, batch);
    spec.codec = batch_codec(batch);
    spec.base_offset += deleted;
    spec.last_offset_delta -= deleted;
    spec.base_sequence = producer_sequence_add(spec.base_sequence, deleted);
    batch_builder_open(&builder, &spec, &p->queue);
    record_iter_open(&it, r->heap, r->codecs, batch, RECORD_BYTES_MAX);
    for (size_t bytes = 0; !(err = record_next(&it, &record)) && (bytes += record.size) <= RECORD_BYTES_MAX;)
        if (record.offset_delta >= deleted) {
            record.offset_delta -= deleted;
            batch_builder_copy(&builder, &record);
        }
    record_iter_close(&it);
    if (err == E_EOF && builder.count > 0) {
        batch_builder_close(&builder, r->codecs);
        return;
    }
    batch_builder_cancel(&builder);
    if (err == E_EOF)
        fill_gap(r, p, batch->last_offset + 1);
    else
        restore_fail_topic(r, p->topic, E_CORRUPT_MESSAGE, "%s begins with a batch that can't be read.",
                           partition_name(r, p));
}

static void queue_batch(struct download *d, struct restored_partition *p, struct batch_view *batch)
{
    /* Invariant 5. */
    ASSERT(batch->last_offset < p->saved.end || batch->p == p->last_batch.p);
    ASSERT(batch->producer_id < 0 || batch->producer_id & RESTORED_PRODUCER);
    if (p->is_behind || batch->last_offset < p->queued_end || !fill_gap(d->restore, p, batch->base_offset))
        return;
    if (batch->base_offset < p->saved.start)
        restore_queue_from_start(d->restore, p, batch);
    else
        bytes_add(&p->queue, batch->p, batch->len);
    p->queued_end = batch->last_offset + 1;
    p->is_due = true;
}

static bool flush_queues(struct download *d)
{
    return send_due_partitions(d->restore);
}

static bool send_missing_records(struct restore *r)
{
    struct download d = {.restore = r, .take = queue_batch, .flush = flush_queues};
    struct batch_view last;

    each_value (p, r->partitions) {
        p->queued_end = max(p->next, p->saved.start);
        p->is_behind = p->is_complete || (p->topic->is_tiered && p->next < p->tiered_end);
        if (!p->is_behind)
            download_add(&d, p, &p->runs, p->queued_end);
    }
    if (!download_run(&d))
        return false;
    each_value (p, r->partitions)
        if (!p->is_behind && fill_gap(r, p, p->saved.end) && batch_view(p->last_batch, &last) == E_OK)
            queue_batch(&d, p, &last);
    return !r->err && send_due_partitions(r);
}

/* Asks all leaders. Returns NULL if all partitions are complete, or after an error. */
static const struct restored_partition *find_incomplete(struct restore *r)
{
    each_value (partition, r->partitions)
        partition->is_due = true;
    if (!send_due_partitions(r))
        return NULL;
    each_value (partition, r->partitions)
        if (!partition->is_complete)
            return partition;
    return NULL;
}

bool restore_are_complete(struct restore *r)
{
    return !find_incomplete(r) && !r->err;
}

bool restore_fill_partitions(struct restore *r)
{
    const struct refusal slow = {E_REQUEST_TIMED_OUT, .is_temporary = true,
                                 .text = "its replicas don't catch up; see `weir status`"};
    const struct restored_partition *p;

    if (!find_incomplete(r) || !restore_install_tiers(r))
        return !r->err;
    r->stalled_since = 0;
    while ((p = find_incomplete(r)) && send_missing_records(r) && await_retry(r, p, slow))
        ;
    return !r->err;
}
