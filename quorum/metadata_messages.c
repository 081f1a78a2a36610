#include "quorum/metadata_messages.h"
#include "proto/batch.h"
#include "proto/wire.h"

struct FetchRequest *metadata_fetch_request(struct arena *a, const struct metadata_reader *reader,
                                            int64_t offset, int32_t epoch, int32_t max_bytes)
{
    struct FetchRequest *in = proto_new(&FetchRequest_type, a, 1);
    const struct uuid id = METADATA_TOPIC_ID;

    in->cluster_id = reader->cluster_id;
    in->replica_state.replica_id = reader->node;
    in->max_bytes = max_bytes;
    PROTO_ARRAY_NEW(a, FetchRequest_FetchTopic, in->topics, 1);
    in->topics.v[0].topic_id = id;
    PROTO_ARRAY_NEW(a, FetchRequest_FetchPartition, in->topics.v[0].partitions, 1);
    struct FetchRequest_FetchPartition *p = &in->topics.v[0].partitions.v[0];

    p->fetch_offset = offset;
    p->last_fetched_epoch = offset == 0 ? 0 : epoch; /* Kafka refuses -1 */
    p->partition_max_bytes = max_bytes;
    p->replica_directory_id = reader->directory_id;
    return in;
}

enum err metadata_fetch_read(const struct FetchResponse *out, const struct FetchResponse_PartitionData **p)
{
    *p = NULL;
    if (out->error_code)
        return err_of_wire(out->error_code);
    if (out->responses.n != 1 || out->responses.v[0].partitions.n != 1)
        return E_MALFORMED;
    *p = &out->responses.v[0].partitions.v[0];
    return (*p)->error_code ? err_of_wire((*p)->error_code) : E_OK;
}

struct slice metadata_fetch_committed(const struct FetchResponse_PartitionData *p)
{
    struct slice rest = p->records;
    struct batch_view v;

    while (!batch_next(&rest, &v))
        if (v.last_offset >= p->high_watermark)
            return slice_of(p->records.p, (size_t)(v.p - p->records.p));
    return p->records;
}

struct FetchSnapshotRequest *snapshot_fetch_request(struct arena *a, const struct metadata_reader *reader,
                                                    struct snapshot_id id, int64_t at, int32_t max_bytes)
{
    struct FetchSnapshotRequest *in = proto_new(&FetchSnapshotRequest_type, a, 1);

    in->cluster_id = reader->cluster_id;
    in->replica_id = reader->node;
    in->max_bytes = max_bytes;
    PROTO_ARRAY_NEW(a, FetchSnapshotRequest_TopicSnapshot, in->topics, 1);
    in->topics.v[0].name = SLICE(METADATA_TOPIC);
    PROTO_ARRAY_NEW(a, FetchSnapshotRequest_PartitionSnapshot, in->topics.v[0].partitions, 1);
    struct FetchSnapshotRequest_PartitionSnapshot *p = &in->topics.v[0].partitions.v[0];

    p->current_leader_epoch = -1;
    p->snapshot_id.end_offset = id.offset;
    p->snapshot_id.epoch = id.epoch;
    p->position = at;
    p->replica_directory_id = reader->directory_id;
    return in;
}

enum err snapshot_piece_read(const struct FetchSnapshotResponse *out, struct snapshot_id id, int64_t at,
                             int64_t *size, struct slice *piece)
{
    if (out->error_code)
        return err_of_wire(out->error_code);
    if (out->topics.n != 1 || out->topics.v[0].partitions.n != 1)
        return E_MALFORMED;
    const struct FetchSnapshotResponse_PartitionSnapshot *p = &out->topics.v[0].partitions.v[0];

    if (p->error_code)
        return err_of_wire(p->error_code);
    if (p->snapshot_id.end_offset != id.offset || p->snapshot_id.epoch != id.epoch || p->position != at)
        return E_MALFORMED;
    *size = p->size;
    *piece = p->unaligned_records;
    return E_OK;
}
