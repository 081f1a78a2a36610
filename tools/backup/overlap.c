/* Reads the leader's log with the requests of an ordinary consumer, and compares a batch with the
 * bucket's. */
#include "tools/backup/overlap.h"
#include "metadata/kinds/tiers.h"
#include "proto/batch.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/ListOffsets.h"
#include "tools/client/session.h"

enum { LATEST = -1, EARLIEST_LOCAL = -4 }; /* for ListOffsets */

#define USED_AGAIN "producers have written other records at these offsets since"

/* The check of one partition. */
struct overlap {
    struct backup_source *source;
    const struct forgotten_tier *tier;
    struct slice topic;
    const char *failure; /* why the check is impossible; once that is set, no further request is sent */
};

/* Returns the leader's response, or NULL if x->failure is set. */
static const void *ask_leader(struct overlap *overlap, int16_t api_key, const void *in)
{
    if (overlap->failure)
        return NULL;
    const struct client_call *call =
        session_try(overlap->source->t, client_leader(overlap->topic, overlap->tier->partition), api_key, in);

    if (!call->err)
        return call->out;
    overlap->failure = tool_call_error_text(overlap->source->t, call);
    return NULL;
}

static void note_code(struct overlap *overlap, int16_t code)
{
    if (code && !overlap->failure)
        overlap->failure = tool_error_text(overlap->source->t, code, SLICE_NULL);
}

/* Returns the log's offset that ListOffsets gives for the special timestamp `which`. */
static int64_t list_offset(struct overlap *overlap, int64_t which)
{
    struct ListOffsetsRequest_ListOffsetsPartition partition = {
        .partition_index = overlap->tier->partition, .current_leader_epoch = -1, .timestamp = which};
    struct ListOffsetsRequest_ListOffsetsTopic topic = {.name = overlap->topic,
                                                        .partitions = {&partition, 1}};
    const struct ListOffsetsResponse *out = ask_leader(
        overlap, API_ListOffsets, &(struct ListOffsetsRequest){.replica_id = -1, .topics = {&topic, 1}});
    const bool has_one = out && out->topics.n == 1 && out->topics.v->partitions.n == 1;

    note_code(overlap, has_one ? out->topics.v->partitions.v->error_code : err_wire(E_CORRUPT_MESSAGE));
    return has_one ? max(out->topics.v->partitions.v->offset, 0) : 0;
}

/* Returns the bytes of the first batch that reaches `offset`, or a null slice. */
static struct slice find_batch(struct slice batches, int64_t offset)
{
    struct batch_view batch;

    while (!batch_next(&batches, &batch))
        if (batch.last_offset >= offset)
            return slice_of(batch.p, batch.len);
    return SLICE_NULL;
}

static struct slice fetch_batch(struct overlap *overlap, int64_t offset)
{
    struct FetchRequest *in = session_request(overlap->source->t, API_Fetch);
    struct arena *a = session_arena(overlap->source->t);

    PROTO_ARRAY_NEW(a, FetchRequest_FetchTopic, in->topics, 1);
    PROTO_ARRAY_NEW(a, FetchRequest_FetchPartition, in->topics.v->partitions, 1);
    in->topics.v->topic = overlap->topic;
    in->topics.v->topic_id = overlap->tier->topic;
    in->topics.v->partitions.v->partition = overlap->tier->partition;
    in->topics.v->partitions.v->fetch_offset = offset;
    in->topics.v->partitions.v->partition_max_bytes = 1; /* a leader always sends one whole batch */
    in->min_bytes = 1;
    in->max_wait_ms = 5000;
    const struct FetchResponse *out = ask_leader(overlap, API_Fetch, in);
    const bool has_one = out && out->responses.n == 1 && out->responses.v->partitions.n == 1;

    note_code(overlap, has_one ? out->responses.v->partitions.v->error_code : err_wire(E_CORRUPT_MESSAGE));
    return has_one ? find_batch(out->responses.v->partitions.v->records, offset) : SLICE_NULL;
}

static bool take_first_run(void *arg, const struct run *run)
{
    *(struct run *)arg = *run;
    return false;
}

/* Returns true if the forgotten records have exactly this batch at `offset`. */
static bool bucket_has_batch(struct overlap *overlap, int64_t offset, struct slice batch)
{
    struct bucket_call *c = &overlap->source->call;
    struct bytes buffer = {.heap = c->heap};
    struct tier_catalog catalog;
    struct slice batches = SLICE_NULL;
    struct run run = {0};
    enum err err = tier_catalog_read(c, &overlap->tier->catalog, session_arena(overlap->source->t), &catalog);

    if (!err)
        err = tier_catalog_walk(c, &catalog, offset, take_first_run, &run);
    if (!err)
        err = runs_read(c, &run, 1, &buffer, &batches);
    if (err)
        overlap->failure = c->why;

    const bool has = !err && batch.len > 0 && slice_eq(batch, find_batch(batches, offset));
    bytes_drop(&buffer);
    return has;
}

const char *overlap_find(struct backup_source *s, const struct image *image, const struct forgotten_tier *f)
{
    const struct image_tier *known = image_tier(image, f->topic, f->partition);
    struct overlap overlap = {.source = s, .tier = f, .topic = image_topic_by_id(image, f->topic)->name};

    if (known && known->last_epoch > f->last_epoch) /* a later leader has tiered other records since */
        return USED_AGAIN;
    session_reset_arena(s->t);

    const int64_t log_start = list_offset(&overlap, EARLIEST_LOCAL);
    const int64_t log_end = list_offset(&overlap, LATEST);
    const int64_t last = min(log_end, f->end) - 1; /* the last offset that both may have */
    bool differs = false;

    if (!overlap.failure && last >= log_start) {
        if (last < f->start)
            return "the log ends before them, and all its records would be deleted";
        differs = !bucket_has_batch(&overlap, last, fetch_batch(&overlap, last));
    }
    if (overlap.failure)
        return arena_printf(&s->t->arena, "they can't be compared with the leader's log (%s)",
                            overlap.failure);
    return differs ? USED_AGAIN : NULL;
}
