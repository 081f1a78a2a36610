#include "tools/client/record_log.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/Produce.h"

enum {
    PRODUCE_TIMEOUT_MS = 30000,
    FETCH_BYTES = 4 << 20,
    LAST_VERSION_WITH_NAMES = 12, /* later versions of Produce and Fetch name topics by id */
};

struct client_call *record_log_produce(struct tool *t, struct slice topic, int32_t partition,
                                       struct slice batch, int acks)
{
    struct ProduceRequest *in = session_request(t, API_Produce);
    struct arena *a = session_arena(t);

    in->acks = (int16_t)acks;
    in->timeout_ms = PRODUCE_TIMEOUT_MS;
    PROTO_ARRAY_NEW(a, ProduceRequest_TopicProduceData, in->topic_data, 1);
    in->topic_data.v[0].name = topic;
    PROTO_ARRAY_NEW(a, ProduceRequest_PartitionProduceData, in->topic_data.v[0].partition_data, 1);
    in->topic_data.v[0].partition_data.v[0].index = partition;
    in->topic_data.v[0].partition_data.v[0].records = batch;
    struct client_call *call = session_queue_call(t, client_leader(topic, partition), API_Produce, in);
    call->version_max = LAST_VERSION_WITH_NAMES;
    return call;
}

enum err record_log_produce_result(const struct client_call *call, int64_t *offset)
{
    const struct ProduceResponse *out = call->out;

    if (call->err)
        return call->err;
    if (out->responses.n != 1 || out->responses.v[0].partition_responses.n != 1)
        return E_UNKNOWN_SERVER_ERROR;
    *offset = out->responses.v[0].partition_responses.v[0].base_offset;
    return err_of_wire(out->responses.v[0].partition_responses.v[0].error_code);
}

struct client_call *record_log_fetch(struct tool *t, struct slice topic, int32_t partition, int64_t offset,
                                     int wait_ms)
{
    struct FetchRequest *in = session_request(t, API_Fetch);
    struct arena *a = session_arena(t);

    in->max_wait_ms = wait_ms;
    in->min_bytes = 1;
    in->max_bytes = FETCH_BYTES;
    PROTO_ARRAY_NEW(a, FetchRequest_FetchTopic, in->topics, 1);
    in->topics.v[0].topic = topic;
    PROTO_ARRAY_NEW(a, FetchRequest_FetchPartition, in->topics.v[0].partitions, 1);
    in->topics.v[0].partitions.v[0].partition = partition;
    in->topics.v[0].partitions.v[0].fetch_offset = offset;
    in->topics.v[0].partitions.v[0].partition_max_bytes = FETCH_BYTES;
    struct client_call *call = session_queue_call(t, client_leader(topic, partition), API_Fetch, in);
    call->version_max = LAST_VERSION_WITH_NAMES;
    return call;
}

enum err record_log_fetch_result(const struct client_call *call, struct slice *batches, int64_t *end)
{
    const struct FetchResponse *out = call->out;

    *batches = SLICE_NULL;
    if (call->err)
        return call->err;
    if (out->error_code)
        return err_of_wire(out->error_code);
    if (out->responses.n != 1 || out->responses.v[0].partitions.n != 1)
        return E_UNKNOWN_SERVER_ERROR;
    *batches = out->responses.v[0].partitions.v[0].records;
    *end = out->responses.v[0].partitions.v[0].high_watermark;
    return err_of_wire(out->responses.v[0].partitions.v[0].error_code);
}
