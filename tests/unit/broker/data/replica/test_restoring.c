/* A partition whose topic is closed for a restore (broker/data/replica/restoring.h), on a whole node. */
#include "base/trace.h"
#include "proto/restore_codes.h"
#include "proto/schema/RestoreMetadata.h"
#include "proto/schema/RestoreRecords.h"
#include "tests/unit/broker/support/node_world.h"

enum { RECORDS = 10, CLEANER_MS = 5000 };

struct world {
    struct node_world *node;
    struct uuid topic;
};

static void change_topic(struct world *w, int8_t action)
{
    struct RestoreMetadataRequest_Topic topic = {
        .name = SLICE("t"), .topic_id = w->topic, .num_partitions = 1, .replication_factor = 1};
    struct RestoreMetadataRequest *in = node_in(w->node, 0, API_RestoreMetadata);

    in->point = SLICE("p");
    in->action = action;
    in->topics.v = &topic;
    in->topics.n = 1;

    const struct RestoreMetadataResponse *out = node_request(w->node, 0, -1, in);

    CHECK_EQ(out->error_code, 0);
    w->topic = out->topics.v[0].topic_id;
    node_run(w->node, 100);
}

/* Sends the batch at this offset. All batches have the same key. Returns true if the partition then counts as restored. */
static bool restore(struct world *w, int64_t start, int64_t offset)
{
    struct RestoreRecordsRequest *in = node_in(w->node, 0, API_RestoreRecords);
    struct bytes batches = {.heap = io_heap(w->node->client)};
    struct batch_spec spec;

    batch_spec_init(&spec);
    spec.v = &(struct batch_record){.key = SLICE("k"), .value = SLICE("v")};
    spec.n = 1;
    spec.base_offset = offset;
    batch_build(NULL, &spec, &batches);
    in->partitions.v = &(struct RestoreRecordsRequest_Partition){
        .topic_id = w->topic, .start_offset = start, .end_offset = RECORDS, .records = bytes_slice(&batches)};
    in->partitions.n = 1;

    const struct RestoreRecordsResponse *out = node_request(w->node, 0, 0, in);

    bytes_drop(&batches);
    CHECK_EQ(out->partitions.v[0].error_code, 0);
    node_run(w->node, 100);
    return out->partitions.v[0].is_complete;
}

/* Starts a broker with the compacted topic "t". Its indexes are so small that each batch begins a new segment. */
static struct world begin(void)
{
    static const char *const sets[] = {"log.cleaner.backoff.ms=500", "log.cleanup.policy=compact",
                                       "log.index.size.max.bytes=4"};
    struct world w = {.node = node_world_new(1, 1, sets, 3)};

    change_topic(&w, RESTORE_CREATE);
    for (int offset = 0; offset < RECORDS; offset++)
        (void)restore(&w, 0, offset);
    return w;
}

static uint64_t count_compactions(const struct world *w)
{
    return trace_count(io_trace(w->node->whole->io), TR_log_compacted);
}

/* Compaction begins only when the topic opens. Earlier it could purge a tombstone or a marker that the restore still needs. */
TEST(restoring, a_closed_topic_is_not_compacted)
{
    struct world w = begin();

    node_run(w.node, CLEANER_MS);
    CHECK_EQ(count_compactions(&w), 0);
    change_topic(&w, RESTORE_OPEN);
    node_run(w.node, CLEANER_MS);
    CHECK(count_compactions(&w) > 0);
    node_world_drop(w.node);
}

/* A log that has records before the restore's first offset doesn't count as restored. Those records were deleted, and must not come back. */
TEST(restoring, a_log_that_starts_too_early_is_not_complete)
{
    struct world w = begin();

    CHECK(restore(&w, 0, RECORDS - 1));
    CHECK(!restore(&w, RECORDS / 2, RECORDS - 1));
    node_world_drop(w.node);
}
