/* Uploads on whole nodes. Node 0 leads the topic t, whose batches have two records. */
#include "base/compression/codec.h"
#include "broker/node/bucket_health.h"
#include "metadata/kinds/tiers.h"
#include "proto/batch.h"
#include "proto/bigend.h"
#include "proto/schema/DeleteRecords.h"
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/UpdateFeatures.h"
#include "tests/sim/bucket/s3_server.h"
#include "tests/unit/broker/support/replicated_topic.h"

#define FIRST_SEGMENT "/data/0/t-0/00000000000000000000.log"
enum { PER_SEGMENT = 6 /* records */, SETTLE_MS = 2000, RETRIES_MS = 30000 };

struct world {
    struct three_nodes nodes;
    struct s3_server *server;
    struct uuid topic;
    int requests;
};

static void count_request(void *arg, int node, enum s3_action action, const char *key, struct slice content)
{
    ((struct world *)arg)->requests++;
}

static void begin(struct world *w, int partitions, int replicas, const char *setting)
{
    const char *const settings[] = {S3_SERVER_SETTINGS,
                                    "backup.interval.ms=0",
                                    "remote.log.manager.task.interval.ms=200",
                                    "num.serving.threads=3",
                                    "log.message.timestamp.type=LogAppendTime",
                                    setting};

    *w = (struct world){0};
    three_nodes_init_with(&w->nodes, 1, settings, (int)(sizeof(settings) / sizeof(*settings)) - !setting);
    w->server = s3_server_new(w->nodes.sim);
    s3_server_watch(w->server, count_request, w);
    const void *in = WIRE_BUILD(&w->nodes.requests[0], UpdateFeatures, .feature = FEATURE_WEIR,
                                .level = WEIR_VERSION_TIERS);
    CHECK_EQ(((const struct UpdateFeaturesResponse *)three_nodes_request(&w->nodes, 0, in))->error_code, 0);
    w->topic = three_nodes_topic(&w->nodes, partitions, replicas, "internal.segment.bytes", "1000");
}

static void end(struct world *w)
{
    three_nodes_drop(&w->nodes);
    s3_server_drop(w->server);
}

static void set(struct world *w, const char *name, const char *value)
{
    three_nodes_set(&w->nodes, name, value);
    three_nodes_run(&w->nodes, SETTLE_MS);
}

static void produce(struct world *w, int partition, int segments)
{
    for (int i = 0; i < segments * PER_SEGMENT / 2; i++)
        three_nodes_produce(&w->nodes, 0, w->topic, partition, 2);
    three_nodes_run(&w->nodes, SETTLE_MS);
}

static void begin_with_four_runs(struct world *w)
{
    begin(w, 1, 3, NULL);
    set(w, SETTING_TIERED, "true");
    produce(w, 0, 5);
}

static const struct image_tier *tier(const struct world *w, int partition)
{
    const struct image_tier *t = image_tier(control_image(w->nodes.v[0]->node->control), w->topic, partition);

    CHECK(t);
    return t;
}

static const struct bucket_health *health(const struct world *w)
{
    return w->nodes.v[0]->node->bucket_health;
}

static enum err delete_within(struct world *w, int64_t offset, int32_t timeout_ms)
{
    const void *in = WIRE_BUILD(&w->nodes.requests[0], DeleteRecords, .topic = "t", .before = offset,
                                .timeout_ms = timeout_ms);
    const struct DeleteRecordsResponse *out = three_nodes_request(&w->nodes, 0, in);

    return err_of_wire(out->topics.v->partitions.v->error_code);
}

static enum err delete_before(struct world *w, int64_t offset)
{
    return delete_within(w, offset, 1500);
}

/* Closed segments are uploaded, and after that a partition costs no request and no metadata. */
TEST(uploader, an_idle_partition_costs_nothing)
{
    struct world w;

    begin_with_four_runs(&w);
    CHECK_EQ(tier(&w, 0)->end, 4 * PER_SEGMENT);
    CHECK_EQ(tier(&w, 0)->bytes, 4 * three_nodes_replica_size(&w.nodes, 0, 0));
    const int64_t offset = three_nodes_offset(&w.nodes, 0);
    w.requests = 0;
    three_nodes_run(&w.nodes, SETTLE_MS);
    CHECK_EQ(w.requests, 0);
    CHECK_EQ(three_nodes_offset(&w.nodes, 0), offset);
    end(&w);
}

/* The closed segments that wait for the bucket count as lag. */
TEST(uploader, waiting_segments_count_as_lag)
{
    struct world w;

    begin(&w, 1, 1, NULL);
    produce(&w, 0, 3);
    s3_server_outage(w.server, S3_ALL_NODES, S3_REFUSES);
    set(&w, SETTING_TIERED, "true");
    CHECK_EQ(health(&w)->upload_lag_bytes, 2 * three_nodes_replica_size(&w.nodes, 0, 0));
    end(&w);
}

/* Uploads go on while the second replica is down. */
TEST(uploader, it_needs_no_second_replica)
{
    struct world w;

    begin(&w, 1, 2, NULL);
    produce(&w, 0, 3);
    three_nodes_stop(&w.nodes, 1);
    set(&w, SETTING_TIERED, "true");
    three_nodes_run(&w.nodes, 3 * SETTLE_MS);
    CHECK_EQ(tier(&w, 0)->end, 2 * PER_SEGMENT);
    CHECK(!health(&w)->problems[BUCKET_UPLOADS].since_ms && !health(&w)->upload_lag_bytes);
    end(&w);
}

static const int REPLICAS[] = {1, 3};

/* A batch that the disk has replaced by a valid one never reaches the bucket. The upload goes on if it can be repaired. */
TEST_EACH(uploader, a_misdirected_batch_stays_out, REPLICAS)
{
    uint8_t bytes[1000];
    struct batch_view v;
    struct world w;
    size_t len;

    begin(&w, 1, *row, NULL);
    produce(&w, 0, 3);
    CHECK_OK(sim_file_read(w.nodes.sim, 1, FIRST_SEGMENT, 0, bytes, sizeof(bytes), &len));
    CHECK_OK(batch_view(slice_of(bytes, len), &v));
    memcpy(bytes + v.len - 10, "wrong", 5);
    put_be32(bytes + BATCH_MAGIC_AT + 1, crc32c(0, bytes + BATCH_CRC_FROM, v.len - BATCH_CRC_FROM));
    CHECK_OK(sim_file_put(w.nodes.sim, 1, FIRST_SEGMENT, bytes, len));
    set(&w, SETTING_TIERED, "true");
    three_nodes_run(&w.nodes, 3 * SETTLE_MS);
    CHECK_EQ(tier(&w, 0)->end, *row > 1 ? 2 * PER_SEGMENT : 0);
    for (int i = 0; i < s3_server_count(w.server); i++) {
        const struct slice content = s3_server_at(w.server, i)->content;

        CHECK(!memmem(content.p, content.len, "wrong", 5));
    }
    end(&w);
}

/* DeleteRecords is committed when it is acknowledged, also inside a batch beyond the tier, and without the bucket. Uploads go on from there. */
TEST(uploader, a_deletion_needs_no_bucket)
{
    struct world w;

    begin_with_four_runs(&w);
    s3_server_outage(w.server, S3_ALL_NODES, S3_SILENT);
    produce(&w, 0, 2);
    CHECK_OK(delete_before(&w, 7));
    CHECK_EQ(tier(&w, 0)->start, 7);
    CHECK_OK(delete_before(&w, 4 * PER_SEGMENT + 3));
    CHECK(tier(&w, 0)->start == 4 * PER_SEGMENT + 3 && tier(&w, 0)->catalog.len == 0);
    (void)s3_server_calm(w.server);
    three_nodes_run(&w.nodes, RETRIES_MS);
    CHECK_EQ(tier(&w, 0)->start, 4 * PER_SEGMENT + 3);
    CHECK_EQ(tier(&w, 0)->end, 6 * PER_SEGMENT);
    end(&w);
}

/* A broker pauses after it has sent a new start to the controller. It drops a start that waits meanwhile if the topic is deleted, so the
 * start reaches no new topic of the same name. */
TEST(uploader, a_waiting_start_ends_with_its_topic)
{
    struct world w;

    begin_with_four_runs(&w);
    CHECK_OK(delete_before(&w, 1));
    CHECK_EQ(delete_within(&w, 7, 0), E_REQUEST_TIMED_OUT);
    const struct DeleteTopicsResponse *out =
        three_nodes_request(&w.nodes, 0, WIRE_BUILD(&w.nodes.requests[0], DeleteTopics, .topic = "t"));
    CHECK_EQ(out->responses.v->error_code, 0);
    w.topic = three_nodes_topic(&w.nodes, 1, 3, "internal.segment.bytes", "1000");
    set(&w, SETTING_TIERED, "true");
    produce(&w, 0, 5);
    CHECK_EQ(tier(&w, 0)->start, 0);
    CHECK_OK(delete_before(&w, 3));
    CHECK_EQ(tier(&w, 0)->start, 3);
    end(&w);
}

/* A broker can shut down while no controller commits its new start, and leaks no memory. */
TEST(uploader, a_waiting_start_delays_no_shutdown)
{
    struct world w;

    begin(&w, 1, 1, NULL);
    set(&w, SETTING_TIERED, "true");
    produce(&w, 0, 2);
    three_nodes_stop(&w.nodes, 1);
    three_nodes_stop(&w.nodes, 2);
    CHECK_EQ(delete_before(&w, 7), E_REQUEST_TIMED_OUT);
    three_nodes_stop(&w.nodes, 0);
    end(&w);
}

/* The catalog loses the runs that were deleted, or exceed retention.bytes together with the active segment. */
TEST(uploader, the_catalog_is_trimmed)
{
    struct world w;

    begin_with_four_runs(&w);
    const int64_t run_bytes = tier(&w, 0)->oldest_bytes;
    CHECK_OK(delete_before(&w, PER_SEGMENT + 1));
    three_nodes_run(&w.nodes, SETTLE_MS);
    CHECK_EQ(tier(&w, 0)->bytes, 3 * run_bytes);
    set(&w, "retention.bytes", "1000");
    CHECK_EQ(tier(&w, 0)->start, 3 * PER_SEGMENT);
    CHECK_EQ(tier(&w, 0)->bytes, run_bytes);
    end(&w);
}

/* With remote.log.copy.disable nothing is uploaded, and records still expire. */
TEST(uploader, records_expire_without_uploads)
{
    struct world w;

    begin_with_four_runs(&w);
    set(&w, "remote.log.copy.disable", "true");
    produce(&w, 0, 2);
    CHECK_EQ(tier(&w, 0)->end, 4 * PER_SEGMENT);
    set(&w, "retention.ms", "1");
    CHECK_EQ(tier(&w, 0)->start, 7 * PER_SEGMENT);
    CHECK_EQ(three_nodes_replica_size(&w.nodes, 1, 0), -1);
    end(&w);
}

/* Tiering that is turned on again begins at the local start. */
TEST(uploader, it_is_turned_off_and_on)
{
    struct world w;

    begin(&w, 1, 3, "log.retention.check.interval.ms=200");
    set(&w, "local.retention.bytes", "1");
    set(&w, "remote.log.delete.on.disable", "true");
    set(&w, SETTING_TIERED, "true");
    produce(&w, 0, 3);
    three_nodes_run(&w.nodes, RETRIES_MS);
    three_nodes_set(&w.nodes, SETTING_TIERED, "false");
    set(&w, SETTING_TIERED, "true");
    produce(&w, 0, 2);
    CHECK_EQ(tier(&w, 0)->start, 2 * PER_SEGMENT);
    CHECK_EQ(tier(&w, 0)->end, 4 * PER_SEGMENT);
    end(&w);
}

/* A new leader has offloaded records under an earlier tier. It uploads them again from the replica that still has them. */
TEST(uploader, a_hole_is_filled_from_another_replica)
{
    struct world w;

    begin(&w, 1, 2, "log.retention.check.interval.ms=200");
    set(&w, "remote.log.delete.on.disable", "true");
    set(&w, SETTING_TIERED, "true");
    produce(&w, 0, 3);
    s3_server_outage(w.server, 1, S3_REFUSES);
    set(&w, "local.retention.bytes", "1");
    CHECK(three_nodes_replica_size(&w.nodes, 0, 0) > 0 && three_nodes_replica_size(&w.nodes, 1, 0) < 0);
    three_nodes_stop(&w.nodes, 1);
    set(&w, SETTING_TIERED, "false");
    set(&w, SETTING_TIERED, "true");
    weir_node_start(w.nodes.v[1]);
    three_nodes_run(&w.nodes, 2 * SETTLE_MS);
    weir_node_crash(w.nodes.v[0], SIM_PROCESS); /* during a handover, it could still fill the hole */
    three_nodes_run(&w.nodes, SETTLE_MS);
    CHECK(strstr(w.nodes.v[1]->node->bucket_health->problems[BUCKET_UPLOADS].text, "offsets 0 to 11"));
    weir_node_start(w.nodes.v[0]);
    three_nodes_run(&w.nodes, 2 * SETTLE_MS);
    CHECK_EQ(tier(&w, 0)->start, 0);
    CHECK_EQ(tier(&w, 0)->end, 2 * PER_SEGMENT);
    end(&w);
}

/* The partitions of all loops share the quota, and each gets a part. */
TEST(uploader, partitions_take_turns)
{
    enum { PARTITIONS = 6, RATE = 1000, SECONDS = 16 };
    struct world w;
    int64_t bytes = 0;

    begin(&w, PARTITIONS, 1, "remote.log.manager.copy.max.bytes.per.second=1000");
    for (int p = 0; p < PARTITIONS; p++)
        produce(&w, p, 12);
    three_nodes_set(&w.nodes, SETTING_TIERED, "true");
    three_nodes_run(&w.nodes, SECONDS * 1000);
    for (int p = 0; p < PARTITIONS; p++) {
        CHECK(tier(&w, p)->end >= 2 * PER_SEGMENT);
        bytes += tier(&w, p)->bytes;
    }
    CHECK(bytes > (SECONDS - 3) * RATE && bytes < (SECONDS + 3) * RATE);
    end(&w);
}

/* A backlog that takes longer than the grace period is committed in steps. */
TEST(uploader, a_long_upload_commits_in_steps)
{
    struct world w;

    begin(&w, 1, 3, "bucket.grace.ms=2000");
    produce(&w, 0, 31);
    s3_server_faults(w.server)->latency = (struct sim_range){50 * NS_PER_MS, 50 * NS_PER_MS};
    set(&w, SETTING_TIERED, "true");
    three_nodes_run(&w.nodes, 5 * SETTLE_MS);
    CHECK_EQ(tier(&w, 0)->end, 30 * PER_SEGMENT);
    end(&w);
}

/* A broker that comes back waits for the catalogs of all its partitions, and doesn't set their old records aside. */
TEST(uploader, many_followers_wait_for_a_working_bucket)
{
    enum { PARTITIONS = 90 };
    struct world w;

    begin(&w, PARTITIONS, 3, "log.retention.check.interval.ms=200");
    for (int p = 0; p < PARTITIONS; p++)
        three_nodes_produce(&w.nodes, 0, w.topic, p, 2);
    three_nodes_stop(&w.nodes, 1);
    set(&w, "local.retention.ms", "1");
    for (int p = 0; p < PARTITIONS; p++)
        three_nodes_produce(&w.nodes, 0, w.topic, p, 2);
    set(&w, SETTING_TIERED, "true");
    three_nodes_run(&w.nodes, 5 * SETTLE_MS);
    s3_server_faults(w.server)->latency = (struct sim_range){50 * NS_PER_MS, 50 * NS_PER_MS};
    weir_node_start(w.nodes.v[1]);
    three_nodes_run(&w.nodes, 5 * SETTLE_MS);
    CHECK_EQ(three_nodes_log_count(&w.nodes, 1, TR_tier_restarts_log), PARTITIONS);
    end(&w);
}

static const int DAMAGED_BYTES[] = {BATCH_HEAD + 20, BATCH_MAGIC_AT};

/* A single replica uploads again once its damaged records are deleted. After a damaged header it asks for the segment's deletion. */
TEST_EACH(uploader, deleted_damage_is_passed, DAMAGED_BYTES)
{
    uint8_t bytes[1000];
    struct world w;
    size_t len;

    begin(&w, 1, 1, NULL);
    produce(&w, 0, 3);
    CHECK_OK(sim_file_read(w.nodes.sim, 1, FIRST_SEGMENT, 0, bytes, sizeof(bytes), &len));
    bytes[*row] ^= 0x40;
    CHECK_OK(sim_file_put(w.nodes.sim, 1, FIRST_SEGMENT, bytes, len));
    set(&w, SETTING_TIERED, "true");
    CHECK_EQ(tier(&w, 0)->end, 0);
    CHECK_OK(delete_before(&w, 2));
    three_nodes_run(&w.nodes, SETTLE_MS);
    if (*row < BATCH_HEAD) {
        CHECK(strstr(health(&w)->problems[BUCKET_UPLOADS].text, "delete that too"));
        CHECK_OK(delete_before(&w, PER_SEGMENT));
        three_nodes_run(&w.nodes, SETTLE_MS);
    }
    CHECK_EQ(tier(&w, 0)->end, 2 * PER_SEGMENT);
    end(&w);
}

static int count_packs(const struct world *w)
{
    int n = 0;

    for (int i = 0; i < s3_server_count(w->server); i++)
        n += strstr(s3_server_at(w->server, i)->key, "/packs/") != NULL;
    return n;
}

/* Many tiny segments of one user cost a few packs for each look, and are all uploaded in the end. */
TEST(uploader, tiny_segments_have_a_budget)
{
    enum { PARTITIONS = 60, SEGMENTS = 4, BUDGET = 32 };
    struct world w;
    int tiered = 0;

    begin(&w, PARTITIONS, 1, "remote.log.manager.task.interval.ms=10000");
    for (int i = 0; i < PARTITIONS * SEGMENTS * PER_SEGMENT / 2; i++)
        three_nodes_produce(&w.nodes, 0, w.topic, i % PARTITIONS, 2);
    three_nodes_set(&w.nodes, SETTING_TIERED, "true");
    for (int looks = 0; tiered < PARTITIONS; looks++) {
        const int before = count_packs(&w);

        CHECK(looks < PARTITIONS * SEGMENTS / BUDGET + 3);
        three_nodes_run(&w.nodes, 10000);
        CHECK(count_packs(&w) - before <= 2 * BUDGET);
        tiered = 0;
        for (int p = 0; p < PARTITIONS && looks > 0; p++)
            tiered += tier(&w, p)->end == (SEGMENTS - 1) * PER_SEGMENT;
    }
    end(&w);
}
