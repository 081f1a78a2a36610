/* A second source of records needs no change in any reader. Here it is the log of another topic, on a whole node. */
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/replica/sources/source.h"
#include "tests/unit/broker/support/node_world.h"

enum { LOCAL_START = 4, ARCHIVED = 6, END = 10, EARLIEST = -2, LARGEST = -3, EARLIEST_LOCAL = -4 };

static struct {
    struct partition *partition; /* it has the first records of topic t */
    struct range_origin origin;
    enum err load_err;
    bool is_loaded;
} archive;

static enum err load_range(struct range_origin *origin, const struct log_range *range)
{
    archive.is_loaded = !archive.load_err;
    return archive.load_err;
}

static int64_t archive_start(const struct partition *p)
{
    const int64_t start = local_source.start(archive.partition);

    return start < ARCHIVED ? start : INT64_MAX;
}

static enum err find_in_archive(const struct partition *p, int64_t offset, const struct log_limits *limits,
                                struct log_range *out)
{
    const enum err err = local_source.find(archive.partition, offset, limits, out);

    out->origin = &archive.origin;
    return archive.is_loaded ? err : E_COLD;
}

static enum err search_archive(const struct partition *p, struct log_search *s)
{
    return local_source.search(archive.partition, s);
}

static enum err delete_from_archive(struct partition *p, int64_t offset)
{
    return local_source.delete_before(archive.partition, offset < ARCHIVED ? offset : ARCHIVED);
}

static int16_t delete_before(struct node_world *w, int64_t offset)
{
    struct DeleteRecordsRequest_DeleteRecordsPartition partition = {.offset = offset};
    struct DeleteRecordsRequest_DeleteRecordsTopic topic = {.name = SLICE("t"),
                                                            .partitions = {.v = &partition, .n = 1}};
    struct DeleteRecordsRequest *in = node_in(w, 0, API_DeleteRecords);

    in->topics.v = &topic;
    in->topics.n = 1;
    return ((const struct DeleteRecordsResponse *)node_request(w, 0, -1, in))
        ->topics.v->partitions.v->error_code;
}

static void fill_topic(struct node_world *w, const char *topic, int n)
{
    CHECK_EQ(node_topic(w, topic, 1, &(struct node_setting){"message.timestamp.type", "LogAppendTime"}, 1),
             0);
    for (int i = 0; i < n; i++) {
        node_run(w, 10);
        CHECK_EQ(node_produce(w, topic, 0, &(struct node_batch){.producer_id = -1, .n = 1, .first = i})
                     ->error_code,
                 0);
    }
}

/* The topic that is filled last has the larger timestamps. */
static struct node_world *begin(bool fills_archive_last)
{
    static const struct record_source source = {.start = archive_start,
                                                .find = find_in_archive,
                                                .search = search_archive,
                                                .delete_before = delete_from_archive};
    static const struct record_source *const sources[] = {&source, &local_source};
    struct node_world *w = node_world_new(1, 1, (const char *[]){"num.serving.threads=1"}, 1);
    const struct serving_loop *owner = w->whole->node->serving->v[0];

    if (!fills_archive_last)
        fill_topic(w, "archive", ARCHIVED);
    fill_topic(w, "t", END);
    if (fills_archive_last)
        fill_topic(w, "archive", ARCHIVED);
    CHECK_EQ(delete_before(w, LOCAL_START), 0);
    memset(&archive, 0, sizeof(archive));
    archive.partition = partition_find_loaded(
        owner->partitions,
        &(struct partition_id){image_topic_by_name(owner->image, SLICE("archive"))->id, 0});
    archive.origin =
        (struct range_origin){.queue = open_log_origin(archive.partition->open)->queue, .load = load_range};
    owner->partitions->sources = (struct loop_sources){sources, 2};
    return w;
}

static const struct FetchResponse_PartitionData *fetch_from(struct node_world *w, int64_t offset)
{
    return node_fetched(node_request(w, 0, 12, node_fetch_in(w, 0, "t", 0, offset, 100, 1)));
}

/* A consumer gets the records below the local start from the source, and all others from the local log. */
TEST(sources, a_fetch_reads_below_the_local_start)
{
    struct node_world *w = begin(false);

    CHECK_EQ(node_records(w, fetch_from(w, LOCAL_START), LOCAL_START, LOCAL_START), END - LOCAL_START);
    CHECK(!archive.is_loaded);
    CHECK_EQ(node_records(w, fetch_from(w, 0), 0, 0), ARCHIVED);
    node_world_drop(w);
}

/* An error of the source reaches its reader, and leaves the local log online. */
TEST(sources, an_error_is_not_blamed_on_the_local_disk)
{
    struct node_world *w = begin(false);

    archive.load_err = E_IO;
    CHECK_EQ(fetch_from(w, 0)->error_code, err_wire(E_KAFKA_STORAGE_ERROR));
    CHECK_EQ(fetch_from(w, LOCAL_START)->error_code, 0);
    node_world_drop(w);
}

/* The start, the first timestamp and the largest one are those of all sources together. */
TEST(sources, list_offsets_asks_all_sources)
{
    for (int fills_archive_last = 0; fills_archive_last < 2; fills_archive_last++) {
        struct node_world *w = begin(fills_archive_last);

        CHECK_EQ(node_offset(w, "t", 0, EARLIEST), 0);
        CHECK_EQ(node_offset(w, "t", 0, EARLIEST_LOCAL), LOCAL_START);
        CHECK_EQ(node_offset(w, "t", 0, 1), 0);
        CHECK_EQ(node_offset(w, "t", 0, LARGEST), (fills_archive_last ? ARCHIVED : END) - 1);
        node_world_drop(w);
    }
}

/* DeleteRecords reaches each source, but only if its offset is valid. */
TEST(sources, deleted_records_leave_all_sources)
{
    struct node_world *w = begin(false);

    CHECK_EQ(delete_before(w, END + 1), err_wire(E_OFFSET_OUT_OF_RANGE));
    for (int offset = 0; offset < END; offset++) {
        CHECK_EQ(delete_before(w, offset), 0);
        CHECK_EQ(node_offset(w, "t", 0, EARLIEST), offset);
        CHECK_EQ(node_offset(w, "t", 0, 1), offset);
        CHECK_EQ(fetch_from(w, offset - 1)->error_code, err_wire(E_OFFSET_OUT_OF_RANGE));
    }
    node_world_drop(w);
}
