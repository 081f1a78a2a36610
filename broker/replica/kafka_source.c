#include "broker/replica/kafka_source.h"
#include "proto/batch.h"

struct FetchRequest *kafka_source_request(struct arena *a, const struct ReadReplicaRequest *read)
{
    struct FetchRequest *in = proto_new(&FetchRequest_type, a, 1);
    struct FetchRequest_FetchPartition *part;

    PROTO_ARRAY_NEW(a, FetchRequest_FetchTopic, in->topics, 1);
    PROTO_ARRAY_NEW(a, FetchRequest_FetchPartition, in->topics.v[0].partitions, 1);
    in->topics.v[0].topic_id = read->topic_id;
    part = in->topics.v[0].partitions.v;
    part->partition = read->partition;
    part->current_leader_epoch = read->leader_epoch;
    part->fetch_offset = read->offset;
    part->partition_max_bytes = read->max_bytes;
    return in;
}

/* Kafka sends what its disk has, so the batches are checked here. */
struct ReadReplicaResponse *kafka_source_response(struct arena *a, const struct FetchResponse *fetched)
{
    const struct FetchResponse_PartitionData *part;
    struct ReadReplicaResponse *out;
    struct batch_view v;
    struct slice rest;

    if (fetched->error_code || fetched->responses.n != 1 || fetched->responses.v[0].partitions.n != 1)
        return NULL;
    part = fetched->responses.v[0].partitions.v;
    if (part->error_code || batch_view(part->records, &v) || v.last_offset >= part->high_watermark)
        return NULL;
    out = proto_new(&ReadReplicaResponse_type, a, 1);
    out->compacted_below = 0; /* unknown */
    out->end_offset = v.last_offset + 1;
    out->records = slice_of(part->records.p, 0);
    for (rest = batches_trim_partial(part->records); !batch_next(&rest, &v) && batch_crc_ok(&v);) {
        out->records.len += v.len;
        out->end_offset = v.last_offset + 1;
    }
    out->is_lacking = out->records.len == 0;
    return out;
}
