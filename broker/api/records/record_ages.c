/* RecordAges: a group's coordinator asks how old some records of this leader are, and how near retention is
 * to deleting them.
 *
 * The coordinator asks again every few seconds. So the handler reads only the headers of batches, downloads
 * nothing from the bucket, and gives up after LOOKUP_MS. What it has read stays in the page cache, and the
 * next request gets further. */
#include "broker/api/handlers.h"
#include "broker/api/partition_call.h"
#include "broker/data/replica/records.h"
#include "proto/schema/RecordAges.h"

/* After STEP_NS of work, the loop serves other clients. A query skips at most MARKERS_MAX transaction
 * markers. */
enum { STEP_NS = 2 * NS_PER_MS, LOOKUP_MS = 400, MARKERS_MAX = 16 };

struct age_query {
    struct scatter_item item;
    int64_t offset;
    int markers; /* how many transaction markers the query has skipped */
    struct RecordAgesResponse_Result *out;
};

struct age_shard {
    struct shard *shard;
    struct scatter_item *current;
    struct record_reader reader;
    struct msg step;
};

static bool copy_header(void *to, const struct batch_view *head, int64_t at)
{
    *(struct batch_view *)to = *head;
    return false;
}

/* Reads the header of the batch at `offset`. head->len stays 0 if no committed batch follows the offset. */
static enum err read_header(struct age_shard *s, const struct partition *p, int64_t offset,
                            struct batch_view *head)
{
    const struct log_limits limits = {.up_to = partition_hw(p), .max_bytes = 1, .min_one = true};
    const enum err err = records_find(&s->reader, p, offset, &limits);

    if (err || !s->reader.range.file)
        return err;
    return records_walk(&s->reader, p, copy_header, head);
}

/* Finds the age of the first record at or after the query's offset. Transaction markers are skipped: a
 * consumer may commit the offset of a marker, and then stays there although it has read all records. After
 * E_PENDING, the next call goes on from the same batch. */
static enum err find_age(struct age_shard *s, struct age_query *q)
{
    const int64_t now_ms = io_wall_ms(s->shard->owner->node->io);
    struct partition *p;
    enum err err = partition_find(s->shard->owner->partitions, &q->item.id, &p);

    if (err)
        return err;
    if (q->markers == 0 && q->offset >= 0 && q->offset < partition_start(p))
        q->out->deleted = partition_start(p) - q->offset;
    for (; q->markers < MARKERS_MAX; q->markers++) {
        const int64_t local_start = partition_local_start(p);
        struct batch_view head = {0};

        err = read_header(s, p, max(q->offset, local_start), &head);
        if (err || head.len == 0)
            return err;
        if (!(head.attributes & BATCH_CONTROL)) {
            const bool is_in_past = head.max_timestamp >= 0 && head.max_timestamp < now_ms;

            q->out->age_ms = is_in_past ? now_ms - head.max_timestamp : 0;
            q->out->retention_used = (int16_t)partition_retention_used(p, q->offset, q->out->age_ms, now_ms);
            q->out->is_unstable = head.base_offset == partition_last_stable(p);
            return E_OK;
        }
        q->offset = head.last_offset + 1;
    }
    return E_OFFSET_NOT_AVAILABLE;
}

/* Answers the shard's queries one after the other. Runs again after a pause, or when a read from the disk has
 * ended. */
static void find_ages(struct msg *msg)
{
    struct age_shard *s = container_of(msg, struct age_shard, step);
    struct loop *loop = s->shard->owner->loop;
    const int64_t until = loop_spent(loop) + STEP_NS;

    for (; s->current; s->current = s->current->next) {
        struct scatter_item *it = s->current;

        if (loop_spent(loop) >= until) {
            loop_post(loop, &s->step, find_ages);
            return;
        }
        it->err = loop_now(loop) > s->reader.deadline ? E_REQUEST_TIMED_OUT : s->reader.err;
        s->reader.err = E_OK;
        if (it->err)
            continue;
        it->err = find_age(s, container_of(it, struct age_query, item));
        if (it->err == E_PENDING)
            return;
    }
    shard_return(s->shard);
}

static void on_reader_ready(struct record_reader *reader)
{
    find_ages(&container_of(reader, struct age_shard, reader)->step);
}

static void begin_shard(struct shard *shard)
{
    struct age_shard *s = shard->state;

    s->shard = shard;
    s->current = shard->first;
    s->reader.owner = shard->owner;
    s->reader.resume = on_reader_ready;
    s->reader.has_others_waiting = true;
    s->reader.deadline = shard->scatter->request->received_at + LOOKUP_MS * NS_PER_MS;
    find_ages(&s->step);
}

static void respond_with_ages(struct scatter *s)
{
    scatter_each (it, s)
        container_of(it, struct age_query, item)->out->error_code = err_wire(it->err);
    request_respond(s->request);
}

void record_ages(struct request *r)
{
    const struct RecordAgesRequest *in = r->in;
    struct RecordAgesResponse *out = r->out;

    if (!authorize(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME)) {
        out->error_code = err_wire(E_CLUSTER_AUTHORIZATION_FAILED);
        request_respond(r);
        return;
    }
    struct scatter *s = scatter_new(r, NULL, begin_shard, respond_with_ages);
    struct age_query *queries = arena_array(&r->arena, struct age_query, in->queries.n);

    request_exempt_from_quota(r);
    s->shard_state_bytes = sizeof(struct age_shard);
    PROTO_ARRAY_NEW(&r->arena, RecordAgesResponse_Result, out->results, in->queries.n);
    for (int32_t i = 0; i < in->queries.n; i++) {
        const struct RecordAgesRequest_Query *asked = &in->queries.v[i];
        const struct named_topic topic = {image_topic_by_id(r->net->image, asked->topic_id), .allowed = true};

        queries[i] = (struct age_query){
            .item.id.index = asked->partition, .offset = asked->offset, .out = &out->results.v[i]};
        out->results.v[i].error_code = err_wire(partition_resolve(r, topic, &queries[i].item));
        if (!out->results.v[i].error_code)
            scatter_add(s, &queries[i].item);
    }
    scatter_send(s);
}
