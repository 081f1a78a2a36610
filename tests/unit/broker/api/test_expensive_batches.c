/* Tests batches that are expensive to decompress or compress, on a whole node. The unpacker does that work in the background. */
#include "base/compression/unpacker.h"
#include "broker/node/node.h"
#include "proto/schema/Produce.h"
#include "tests/unit/broker/support/node_world.h"

enum { MIB = 1 << 20, RESPONSE_MS = 5000 };

static const enum codec codecs[] = {CODEC_NONE, CODEC_GZIP, CODEC_SNAPPY, CODEC_LZ4, CODEC_ZSTD};

struct zero_batch {
    enum codec codec;
    size_t len;       /* of the first record's value; the second record is small and 10 ms newer */
    int32_t sequence; /* -1: no producer */
    int64_t timestamp;
    int copies; /* in the request; 0: one */
};

/* A Produce request for partition 0 of the topic "t". */
static void *produce_in(struct node_world *w, int wire, struct zero_batch z)
{
    struct ProduceRequest *in = node_in(w, wire, API_Produce);
    struct arena *a = &w->requests[wire].arena;
    struct codec_cache *cache = codec_cache_new(a->heap);
    struct batch_record v[] = {
        {.timestamp = z.timestamp, .key = SLICE("k"), .value = slice_of(heap_alloc(a->heap, z.len), z.len)},
        {.timestamp = z.timestamp + 10, .key = SLICE("k"), .value = SLICE("small")}};
    struct batch_spec spec;
    struct bytes batch;

    batch_spec_init(&spec);
    spec.producer_id = z.sequence < 0 ? -1 : 7;
    spec.producer_epoch = z.sequence < 0 ? -1 : 0;
    spec.base_sequence = z.sequence;
    spec.codec = z.codec;
    spec.v = v;
    spec.n = 2;
    bytes_init(&batch, a->heap);
    batch_build(cache, &spec, &batch);
    in->acks = 1;
    in->timeout_ms = 1000;
    PROTO_ARRAY_NEW(a, ProduceRequest_TopicProduceData, in->topic_data, 1);
    in->topic_data.v[0].name = SLICE("t");
    PROTO_ARRAY_NEW(a, ProduceRequest_PartitionProduceData, in->topic_data.v[0].partition_data,
                    z.copies > 0 ? z.copies : 1);
    for (int i = 0; i < in->topic_data.v[0].partition_data.n; i++)
        in->topic_data.v[0].partition_data.v[i].records = arena_copy(a, bytes_slice(&batch));
    bytes_drop(&batch);
    heap_free(a->heap, v[0].value.p);
    codec_cache_drop(cache);
    return in;
}

static const struct ProduceResponse_PartitionProduceResponse *partitions_of(const struct ProduceResponse *out)
{
    return out->responses.v[0].partition_responses.v;
}

static const struct ProduceResponse_PartitionProduceResponse *produce(struct node_world *w,
                                                                      struct zero_batch z)
{
    return partitions_of(node_request(w, 0, 9, produce_in(w, 0, z)));
}

static struct node_world *world_with(const char *name, const char *value)
{
    static const char *const sets[] = {"message.max.bytes=8000000", "log.cleaner.backoff.ms=100",
                                       "log.retention.ms=-1"};
    struct node_world *w = node_world_new(1, 1, sets, 3);

    CHECK_EQ(node_topic(w, "t", 1, &(struct node_setting){name, value}, name ? 1 : 0), 0);
    return w;
}

/* No job begins while the unpacker is blocked. */
static void unpacker_block(struct node_world *w, bool on)
{
    unpacker_count_results(w->whole->node->unpacker, on ? INT32_MAX : -INT32_MAX);
}

/* While a large batch waits to be decompressed, another client's small batch is appended without delay. */
TEST_EACH(long_batches, delay_no_other_client, codecs)
{
    struct node_world *w = world_with(NULL, NULL);

    unpacker_block(w, true);
    node_send(w, 1, 9, produce_in(w, 1, (struct zero_batch){.codec = *row, .len = 3 * MIB, .sequence = -1}));
    node_run(w, 1000);
    CHECK_EQ(produce(w, (struct zero_batch){.codec = *row, .len = 1000, .sequence = -1})->base_offset, 0);
    CHECK(!node_has_response(w, 1));
    unpacker_block(w, false);
    CHECK_EQ(partitions_of(node_wait(w, 1, RESPONSE_MS))->base_offset, 2);
    node_world_drop(w);
}

struct pipeline {
    struct node_world *w;
    const void *in[3];
    int n_responses;
};

static void count_response(struct wire_request *a)
{
    ((struct pipeline *)a->arg)->n_responses++;
}

static void pipeline_send(struct loop *loop, void *arg)
{
    struct pipeline *p = arg;

    (void)loop;
    for (int i = 0; i < 3; i++) {
        p->w->requests[i].done = count_response;
        p->w->requests[i].arg = p;
        CHECK(wire_send(&p->w->wires[0], &p->w->requests[i], 9, p->in[i]));
    }
}

static bool pipeline_finished(void *arg)
{
    return ((struct pipeline *)arg)->n_responses == 3;
}

/* A small batch isn't appended before an earlier, large batch of the same connection that still waits to be decompressed. */
TEST(long_batches, are_appended_in_request_order)
{
    struct pipeline p = {.w = world_with(NULL, NULL)};

    for (int i = 0; i < 3; i++)
        p.in[i] = produce_in(
            p.w, i, (struct zero_batch){.codec = CODEC_ZSTD, .len = i == 1 ? MIB : 10, .sequence = 2 * i});
    unpacker_block(p.w, true);
    CHECK(sim_call(p.w->sim, p.w->client, LOOP_NET, pipeline_send, &p));
    node_run(p.w, 100);
    unpacker_block(p.w, false);
    CHECK(sim_run(p.w->sim, pipeline_finished, &p, (int64_t)RESPONSE_MS * 1000000));
    for (int i = 0; i < 3; i++)
        CHECK_EQ(partitions_of(p.w->requests[i].out)->base_offset, 2 * i);
    node_world_drop(p.w);
}

/* A small compressed batch that expands to more than 32 MiB is refused with an error that producers don't retry. */
TEST(long_batches, are_refused_above_32_mib_uncompressed)
{
    struct node_world *w = world_with(NULL, NULL);

    CHECK_EQ(
        produce(w, (struct zero_batch){.codec = CODEC_ZSTD, .len = 33 * MIB, .sequence = -1})->error_code,
        err_wire(E_MESSAGE_TOO_LARGE));
    node_world_drop(w);
}

static const struct request_limit {
    const char *compression;
    size_t len;
    int accepted;
} request_limits[] = {{"producer", 12 * MIB, 3}, {"uncompressed", 6 * MIB, 3}};

/* Once the batches of one Produce request have taken too many bytes to decompress or recompress, its remaining batches get a retriable
 * error. */
TEST_EACH(long_batches, are_limited_per_produce_request, request_limits)
{
    struct node_world *w = world_with("compression.type", row->compression);
    const struct ProduceResponse_PartitionProduceResponse *v =
        produce(w, (struct zero_batch){.codec = CODEC_ZSTD, .len = row->len, .sequence = 0, .copies = 10});

    for (int i = 0; i < 10; i++)
        CHECK_EQ(v[i].error_code, i < row->accepted ? 0 : err_wire(E_REQUEST_TIMED_OUT));
    node_world_drop(w);
}

/* ListOffsets finds a record inside a large batch, both by timestamp and by MAX_TIMESTAMP. */
TEST_EACH(long_batches, are_searched_by_time, codecs)
{
    struct node_world *w = world_with(NULL, NULL);

    CHECK_EQ(produce(w, (struct zero_batch){.codec = *row, .len = 3 * MIB, .sequence = -1, .timestamp = 500})
                 ->error_code,
             0);
    CHECK_EQ(produce(w, (struct zero_batch){.codec = *row, .len = 10, .sequence = -1, .timestamp = 100})
                 ->error_code,
             0);
    CHECK_EQ(node_offset(w, "t", 0, 501), 1);
    CHECK_EQ(node_offset(w, "t", 0, -3), 1);
    CHECK_EQ(node_offset(w, "t", 0, 511), -1);
    node_world_drop(w);
}

static int32_t records_in_first_batch(struct node_world *w)
{
    struct batch_view v;

    CHECK_OK(
        batch_head(node_fetched(node_request(w, 0, 11, node_fetch_in(w, 0, "t", 0, 0, 0, 1)))->records, &v));
    return v.count;
}

/* Compaction decompresses a large batch itself, so it doesn't wait for the unpacker. */
TEST_EACH(long_batches, are_compacted_without_the_unpacker, codecs)
{
    struct node_world *w = world_with("cleanup.policy", "compact");
    struct zero_batch large = {.codec = *row, .len = MIB, .sequence = -1, .timestamp = 1};
    struct zero_batch recent = {.len = 1, .sequence = -1, .timestamp = io_wall_ms(w->client)};

    CHECK_EQ(produce(w, large)->error_code, 0);
    node_run(w, 1000);
    CHECK_EQ(records_in_first_batch(w), 2);
    unpacker_block(w, true);
    CHECK_EQ(produce(w, recent)->error_code, 0);
    node_run(w, 1000);
    CHECK_EQ(records_in_first_batch(w), 1);
    unpacker_block(w, false);
    node_world_drop(w);
}
