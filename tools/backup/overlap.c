/* Asks the leader as a consumer would. */
#include "tools/backup/overlap.h"
#include "metadata/kinds/tiers.h"
#include "proto/batch.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/ListOffsets.h"
#include "tools/client/session.h"

enum { LATEST = -1, EARLIEST_LOCAL = -4 }; /* for ListOffsets */

#define USED_AGAIN "producers have written other records at these offsets since"

struct overlap {
    struct backup_source *source;
    const struct forgotten_tier *tier;
    struct slice topic;
    const char *failure;
};

static const void *ask_leader(struct overlap *x, int16_t api_key, const void *in)
{
    if (x->failure)
        return NULL;
    const struct client_call *call =
        session_try(x->source->t, client_leader(x->topic, x->tier->partition), api_key, in);

    if (call->err)
        x->failure = tool_call_error_text(x->source->t, call);
    return call->err ? NULL : call->out;
}

static void note_code(struct overlap *x, int16_t code)
{
    if (code && !x->failure)
        x->failure = tool_error_text(x->source->t, code, SLICE_NULL);
}

static int64_t list_offset(struct overlap *x, int64_t which)
{
    struct ListOffsetsRequest_ListOffsetsPartition partition = {
        .partition_index = x->tier->partition, .current_leader_epoch = -1, .timestamp = which};
    struct ListOffsetsRequest_ListOffsetsTopic topic = {.name = x->topic, .partitions = {&partition, 1}};
    const struct ListOffsetsResponse *out =
        ask_leader(x, API_ListOffsets, &(struct ListOffsetsRequest){.replica_id = -1, .topics = {&topic, 1}});
    const bool has_one = out && out->topics.n == 1 && out->topics.v->partitions.n == 1;

    note_code(x, has_one ? out->topics.v->partitions.v->error_code : err_wire(E_CORRUPT_MESSAGE));
    return has_one ? max(out->topics.v->partitions.v->offset, 0) : 0;
}

static struct slice find_batch(struct slice batches, int64_t offset)
{
    struct batch_view batch;

    while (!batch_next(&batches, &batch))
        if (batch.last_offset >= offset)
            return slice_of(batch.p, batch.len);
    return SLICE_NULL;
}

static struct slice fetch_batch(struct overlap *x, int64_t offset)
{
    struct FetchRequest *in = session_request(x->source->t, API_Fetch);
    struct arena *a = session_arena(x->source->t);

    PROTO_ARRAY_NEW(a, FetchRequest_FetchTopic, in->topics, 1);
    PROTO_ARRAY_NEW(a, FetchRequest_FetchPartition, in->topics.v->partitions, 1);
    in->topics.v->topic = x->topic;
    in->topics.v->topic_id = x->tier->topic;
    in->topics.v->partitions.v->partition = x->tier->partition;
    in->topics.v->partitions.v->fetch_offset = offset;
    in->min_bytes = in->topics.v->partitions.v->partition_max_bytes = 1;
    in->max_wait_ms = 5000;
    const struct FetchResponse *out = ask_leader(x, API_Fetch, in);
    const bool has_one = out && out->responses.n == 1 && out->responses.v->partitions.n == 1;

    note_code(x, has_one ? out->responses.v->partitions.v->error_code : err_wire(E_CORRUPT_MESSAGE));
    return has_one ? find_batch(out->responses.v->partitions.v->records, offset) : SLICE_NULL;
}

static bool take_first_run(void *arg, const struct run *run)
{
    *(struct run *)arg = *run;
    return false;
}

static bool bucket_has_batch(struct overlap *x, int64_t offset, struct slice batch)
{
    struct bucket_call *c = &x->source->call;
    struct bytes buffer = {.heap = c->heap};
    struct tier_catalog catalog;
    struct slice batches;
    struct run run = {0};
    bool has = false;

    if (tier_catalog_read(c, &x->tier->catalog, session_arena(x->source->t), &catalog) ||
        tier_catalog_walk(c, &catalog, offset, take_first_run, &run) ||
        runs_read(c, &run, 1, &buffer, &batches))
        x->failure = c->why;
    else
        has = batch.len > 0 && slice_eq(batch, find_batch(batches, offset));
    bytes_drop(&buffer);
    return has;
}

const char *overlap_find(struct backup_source *s, const struct image *image, const struct forgotten_tier *f)
{
    const struct image_tier *known = image_tier(image, f->topic, f->partition);
    struct overlap x = {.source = s, .tier = f, .topic = image_topic_by_id(image, f->topic)->name};

    if (known && known->last_epoch > f->last_epoch)
        return USED_AGAIN;
    session_reset_arena(s->t);
    const int64_t start = list_offset(&x, EARLIEST_LOCAL), end = list_offset(&x, LATEST),
                  last = min(end, f->end) - 1;

    if (last >= start && last < f->start && !x.failure)
        return "the log ends before them, and all its records would be deleted";
    const bool differs = last >= start && !x.failure && !bucket_has_batch(&x, last, fetch_batch(&x, last));
    if (x.failure)
        return arena_printf(&s->t->arena, "they can't be compared with the leader's log (%s)", x.failure);
    return differs ? USED_AGAIN : NULL;
}
