#include "produce_request.h"
#include "tests/sim/scenario.h"

struct slice wire_batch(struct arena *a, const struct batch_sender *from, const struct batch_record *v, int n)
{
    struct batch_spec spec;
    struct bytes bytes;

    batch_spec_init(&spec);
    spec.v = v;
    spec.n = n;
    if (from) {
        spec.attributes = from->transactional ? BATCH_TRANSACTIONAL : 0;
        spec.producer_id = from->id;
        spec.producer_epoch = from->epoch;
        spec.base_sequence = from->sequence;
    }
    bytes_init(&bytes, a->heap);
    batch_build(NULL, &spec, &bytes);
    const struct slice batch = arena_copy(a, bytes_slice(&bytes));

    bytes_drop(&bytes);
    return batch;
}

struct ProduceRequest *wire_produce_in(struct wire_request *a, int16_t acks, int32_t timeout_ms)
{
    struct ProduceRequest *in = wire_in(a, API_Produce);

    in->acks = acks;
    in->timeout_ms = timeout_ms;
    return in;
}

/* Returns an array with these n elements and room for one more. Its capacity is a power of two. */
static void *make_room(struct arena *a, void *v, int32_t n, size_t size)
{
    if (n == 0)
        return arena_alloc(a, size);
    return n & (n - 1) ? v : memcpy(arena_alloc(a, 2 * (size_t)n * size), v, (size_t)n * size);
}

void wire_produce_add(struct wire_request *a, struct ProduceRequest *in, struct slice topic,
                      int32_t partition, struct slice batch)
{
    struct ProduceRequest_TopicProduceData *t;

    if (in->topic_data.n == 0 || !slice_eq(in->topic_data.v[in->topic_data.n - 1].name, topic)) {
        in->topic_data.v = make_room(&a->arena, in->topic_data.v, in->topic_data.n, sizeof(*t));
        in->topic_data.v[in->topic_data.n++].name = topic;
    }
    t = &in->topic_data.v[in->topic_data.n - 1];
    t->partition_data.v =
        make_room(&a->arena, t->partition_data.v, t->partition_data.n, sizeof(*t->partition_data.v));
    t->partition_data.v[t->partition_data.n++] =
        (struct ProduceRequest_PartitionProduceData){.index = partition, .records = batch};
}

const struct ProduceResponse_PartitionProduceResponse *wire_produce_result(const struct ProduceResponse *out)
{
    static struct ProduceResponse_PartitionProduceResponse lost = {.base_offset = -1};

    if (!out) {
        lost.error_code = err_wire(E_NETWORK_EXCEPTION);
        return &lost;
    }
    SIM_CHECK(out->responses.n == 1 && out->responses.v[0].partition_responses.n == 1,
              "the response has the wrong number of entries");
    return out->responses.v[0].partition_responses.v;
}
