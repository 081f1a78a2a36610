/* Sends the point's batches to the leaders. The restore asks each leader where its log ends, downloads the
 * batches that follow, and sends them. A partition whose log loses records meanwhile waits for the next
 * download. The work is done when one set of questions finds all partitions complete.
 *
 * An "exchange" sends a few requests to each leader at once, and waits for all responses. */
#include "bucket/restore/internal.h"
#include "log/producers/producers.h"
#include "proto/schema/RestoreRecords.h"

enum {
    REQUEST_BYTES = 2 << 20,
    REQUEST_PARTITIONS = 500,
    LEADER_REQUESTS = 4,      /* for each leader in one exchange */
    FILLER_OFFSETS = 1 << 30, /* the most offsets that one empty batch covers */
    FILLERS_MAX = 1 << 16,    /* a gap that needs more empty batches comes from a damaged or hostile point */
};

static const char *partition_name(struct restore *r, const struct restored_partition *p)
{
    return arena_printf(&r->scratch, "%.*s-%d", STR(p->topic->wanted.name), p->saved.index);
}

/* ---- an exchange of requests ---- */

struct leader_request {
    int32_t leader;
    size_t bytes;
    VECTOR(struct RestoreRecordsRequest_Partition) entries;
    VECTOR(struct restored_partition *) partitions; /* one for each of `entries` */
    struct RestoreRecordsRequest in;
};

struct exchange {
    VECTOR(struct leader_request) requests;
    /* The most serious error of this exchange, and its partition. `refused` is NULL if there was no error. */
    struct refusal refusal;
    const struct restored_partition *refused;
};

static struct slice unsent_batches(const struct restored_partition *p)
{
    return p->queue.len ? slice_of(p->queue.p + p->sent, p->queue.len - p->sent) : SLICE("");
}

/* Returns a request to the leader that has room for another partition. Returns NULL if the leader has enough
 * for this exchange. */
static struct leader_request *find_request(struct restore *r, struct exchange *exchange, int32_t leader)
{
    int n_full = 0;

    each (request, exchange->requests) {
        if (request->leader != leader)
            continue;
        if (request->bytes < REQUEST_BYTES && request->entries.n < REQUEST_PARTITIONS)
            return request;
        n_full++;
    }
    if (n_full == LEADER_REQUESTS)
        return NULL;
    struct leader_request *request = vector_add(&r->scratch, &exchange->requests);
    request->leader = leader;
    return request;
}

/* Adds the partition to the request, with as many of its unsent batches as fit. Without batches, the entry
 * only asks where the log ends. */
static void add_partition(struct restore *r, struct leader_request *request, struct restored_partition *p)
{
    struct slice rest = unsent_batches(p);
    struct slice batches = slice_of(rest.p, 0);

    for (int n = 0; n < RESTORE_BATCHES_MAX && request->bytes < REQUEST_BYTES; n++) {
        struct batch_view batch;

        if (batch_next(&rest, &batch) != E_OK)
            break;
        batches.len += batch.len;
        request->bytes += batch.len;
    }
    *vector_add(&r->scratch, &request->partitions) = p;
    *vector_add(&r->scratch, &request->entries) =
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

/* Takes a leader's word on where the partition's log ends, and skips the queued batches that the log has by
 * now. */
static void note_log_end(struct restore *r, struct restored_partition *p,
                         const struct RestoreRecordsResponse_Partition *out)
{
    const bool has_become_complete = out->is_complete && !p->is_complete;
    const size_t sent_before = p->sent;
    struct slice rest = unsent_batches(p);
    struct batch_view batch;

    if (out->next_offset > p->next || has_become_complete)
        r->stalled_since = 0;
    p->next = out->next_offset;
    p->is_complete = out->is_complete;
    while (batch_next(&rest, &batch) == E_OK && batch.last_offset < p->next)
        p->sent += batch.len;
    /* If the leader has taken none of the batches, its log ends before them, as it may after a failover. */
    if (p->queue.len > 0 && p->sent == sent_before)
        p->is_behind = true;
    if (p->is_behind || p->sent == p->queue.len)
        drop_queue(p);
}

/* Keeps an error of the exchange. A permanent error isn't replaced by a later error. */
static void note_refusal(struct exchange *exchange, const struct restored_partition *p, enum err err)
{
    if (exchange->refused && !exchange->refusal.is_temporary)
        return;
    exchange->refused = p;
    exchange->refusal = restore_refusal_of(err);
    if (err == E_POLICY_VIOLATION)
        exchange->refusal.text = "somebody has removed its " SETTING_RESTORE_POINT;
}

/* Returns the error that concerns a whole request, or E_OK. */
static enum err request_error(const struct leader_request *request, const struct client_call *call)
{
    const struct RestoreRecordsResponse *out = call->out;

    if (call->err)
        return call->err;
    if (out->error_code)
        return err_of_wire(out->error_code);
    return out->partitions.n == request->partitions.n ? E_OK : E_MALFORMED;
}

static void take_response(struct restore *r, struct exchange *exchange, const struct leader_request *request,
                          const struct client_call *call)
{
    const struct RestoreRecordsResponse *out = call->out;
    const enum err err = request_error(request, call);

    if (err) {
        note_refusal(exchange, request->partitions.v[0], err);
        return;
    }
    for (int i = 0; i < request->partitions.n; i++)
        if (out->partitions.v[i].error_code)
            note_refusal(exchange, request->partitions.v[i], err_of_wire(out->partitions.v[i].error_code));
        else
            note_log_end(r, request->partitions.v[i], &out->partitions.v[i]);
}

/* Sends a request for each partition that is due, as far as the leaders' requests have room, and takes the
 * responses. */
static void run_exchange(struct restore *r, struct exchange *exchange)
{
    each_value (p, r->partitions) {
        if (!is_being_filled(p->topic)) {
            /* The topic has failed, was deleted, or another command has finished it. So nothing is left to
             * do. */
            p->is_complete = true;
            drop_queue(p);
        } else if (p->is_due && p->leader < 0) {
            note_refusal(exchange, p, E_LEADER_NOT_AVAILABLE);
        } else if (p->is_due) {
            struct leader_request *request = find_request(r, exchange, p->leader);

            if (request)
                add_partition(r, request, p);
        }
    }
    if (exchange->requests.n == 0)
        return;
    struct client_call *calls = arena_array(&r->scratch, struct client_call, exchange->requests.n);
    for (int i = 0; i < exchange->requests.n; i++) {
        struct leader_request *request = &exchange->requests.v[i];

        request->in = (struct RestoreRecordsRequest){.partitions = {request->entries.v, request->entries.n}};
        restore_init_call(r, &calls[i], client_node(request->leader), API_RestoreRecords, &request->in);
    }
    r->o.host.send(r->o.host.arg, calls, exchange->requests.n);
    for (int i = 0; i < exchange->requests.n; i++)
        take_response(r, exchange, &exchange->requests.v[i], &calls[i]);
}

static bool await_retry(struct restore *r, const struct restored_partition *p, struct refusal why)
{
    return restore_await_topic(r, p->topic,
                               arena_printf(&r->scratch, "%s can't be restored", partition_name(r, p)), why);
}

/* Repeats exchanges until no partition is due. */
static bool send_due_partitions(struct restore *r)
{
    for (bool goes_on = true; goes_on;) {
        struct exchange exchange = {0};

        arena_reset(&r->scratch);
        run_exchange(r, &exchange);
        if (exchange.refused)
            goes_on = await_retry(r, exchange.refused, exchange.refusal);
        else
            goes_on = exchange.requests.n > 0;
    }
    return !r->err;
}

/* ---- a download ---- */

/* Queues empty batches for the offsets from p->queued_end to `end`, because a log's batches must follow each
 * other. Compaction also leaves empty batches, so logs and clients know them. */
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

/* Queues a copy of the batch without its records below the partition's start. DeleteRecords may have left the
 * start within a batch. The deleted records stay out of the log, so that no crash can show them again. */
void restore_queue_from_start(struct restore *r, struct restored_partition *p, const struct batch_view *batch)
{
    const int32_t deleted = (int32_t)(p->saved.start - batch->base_offset);
    struct batch_builder builder;
    struct batch_spec spec;
    struct record_iter it;
    struct record record;
    size_t bytes = 0;
    enum err err;

    batch_spec_init_from(&spec, batch);
    spec.codec = batch_codec(batch);
    spec.base_offset += deleted;
    spec.last_offset_delta -= deleted;
    spec.base_sequence = producer_sequence_add(spec.base_sequence, deleted);
    batch_builder_open(&builder, &spec, &p->queue);
    record_iter_open(&it, r->heap, r->codecs, batch, RECORD_BYTES_MAX);
    while ((err = record_next(&it, &record)) == E_OK) {
        bytes += record.size;
        if (bytes > RECORD_BYTES_MAX)
            break; /* without E_EOF, the batch counts as unreadable */
        if (record.offset_delta >= deleted) {
            record.offset_delta -= deleted;
            batch_builder_copy(&builder, &record);
        }
    }
    record_iter_close(&it);
    if (err == E_EOF && builder.count > 0) {
        batch_builder_close(&builder, r->codecs);
        return;
    }
    batch_builder_cancel(&builder);
    if (err == E_EOF) /* compaction has left no record from the start on */
        fill_gap(r, p, batch->last_offset + 1);
    else
        restore_fail_topic(r, p->topic, E_CORRUPT_MESSAGE, "%s begins with a batch that can't be read.",
                           partition_name(r, p));
}

/* Queues a downloaded batch for the partition's leader, unless the log or the queue has that batch
 * already. */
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

/* Downloads and sends the batches that the leaders' logs lack. */
static bool send_missing_records(struct restore *r)
{
    struct download d = {.restore = r, .take = queue_batch, .flush = flush_queues};
    struct batch_view last;

    each_value (p, r->partitions) {
        p->queued_end = max(p->next, p->saved.start);
        /* The log can get no batches before it begins at the end of the tiered records. */
        const bool awaits_tier = p->topic->is_tiered && p->next < p->tiered_end;
        p->is_behind = p->is_complete || awaits_tier;
        if (!p->is_behind)
            download_add(&d, p, &p->runs, p->queued_end);
    }
    if (!download_run(&d))
        return false;
    /* A partition may end with a gap, and _schemas gets one more record. */
    each_value (p, r->partitions)
        if (!p->is_behind && fill_gap(r, p, p->saved.end) && batch_view(p->last_batch, &last) == E_OK)
            queue_batch(&d, p, &last);
    return !r->err && send_due_partitions(r);
}

/* Asks all leaders where their logs end. Returns a partition that isn't complete. Returns NULL if all
 * partitions are complete, or after an error. */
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

    if (!find_incomplete(r) || !restore_install_tiers(r))
        return !r->err;
    r->stalled_since = 0;
    /* A partition is complete only when its followers have the records too, so the restore pauses before it
     * asks again. */
    for (const struct restored_partition *p; (p = find_incomplete(r));)
        if (!send_missing_records(r) || !await_retry(r, p, slow))
            break;
    return !r->err;
}
