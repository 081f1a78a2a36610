/* Tests how the backup and compaction get along, on a whole node. For the uploads, the test plays the owner of the restore points, and
 * sends BackupCopy (broker/services/backup/copy.h). */
#include "broker/data/replica/log_status.h"
#include "broker/data/replica/partitions.h"
#include "broker/services/backup/copy.h"
#include "proto/schema/BackupCopy.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/InitProducerId.h"
#include "tests/sim/bucket/s3_server.h"
#include "tests/sim/clients/produce_request.h"
#include "tests/unit/broker/support/node_world.h"

#define FOLDER "/data/0/t-0"
enum { STEP_MS = 2000, STEPS_TO_PURGE = 7, SLOW_READ_MS = 20000 };
enum { OWNER_WIRE = 1, BEFORE_CUT = -1 };

struct world {
    struct node_world *node;
    struct s3_server *server;
};

/* Each step's records get a segment of their own, and lead to a compaction. */
static struct world begin(const char *backup)
{
    const char *const settings[] = {S3_SERVER_SETTINGS,
                                    backup,
                                    "log.roll.ms=1000",
                                    "log.message.timestamp.type=LogAppendTime",
                                    "log.cleaner.backoff.ms=500",
                                    "log.cleaner.delete.retention.ms=0",
                                    "log.cleaner.min.cleanable.ratio=0",
                                    "transaction.state.log.num.partitions=1",
                                    "transactional.id.expiration.ms=500"};
    struct node_world *node = node_world_new(1, 1, settings, sizeof(settings) / sizeof(*settings));

    /* The node closes a connection that never sends a request. */
    (void)node_request(node, OWNER_WIRE, 0, node_in(node, OWNER_WIRE, API_ApiVersions));
    return (struct world){node, s3_server_new(node->sim)};
}

static void end(struct world *w)
{
    node_world_drop(w->node);
    s3_server_drop(w->server);
}

static const struct partition *find_partition(const struct world *w, const char *topic)
{
    const struct serving_loop *owner = partition_loop(w->node->whole->node, SLICE(topic), 0);
    const struct partition_id id = partition_id_of(image_topic_by_name(owner->image, SLICE(topic)), 0);
    const struct partition *p = partition_find_loaded(owner->partitions, &id);

    CHECK(p);
    return p;
}

static void produce(struct world *w, const char *key, struct slice value)
{
    struct wire_request *request = &w->node->requests[0];
    struct ProduceRequest *in = wire_produce_in(request, 1, 1000);
    struct bytes batch = {.heap = io_heap(w->node->client)};
    struct batch_spec spec;

    batch_spec_init(&spec);
    spec.v = &(struct batch_record){.key = SLICE(key), .value = value};
    spec.n = 1;
    batch_build(NULL, &spec, &batch);
    wire_produce_add(request, in, SLICE("t"), 0, bytes_slice(&batch));
    const struct ProduceResponse *out = node_request(w->node, 0, 9, in);

    CHECK_EQ(out->responses.v->partition_responses.v->error_code, 0);
    bytes_drop(&batch);
    node_run(w->node, STEP_MS);
}

static bool has_pack(const struct world *w)
{
    for (int i = 0; i < s3_server_count(w->server); i++)
        if (strstr(s3_server_at(w->server, i)->key, "/packs/"))
            return true;
    return false;
}

/* Asks for a base of all that t-0 has now. The response comes late, because the read of the first segment is slow. */
static void begin_slow_upload(struct world *w, int32_t compactions_at_cut)
{
    const struct partition *p = find_partition(w, "t");
    const struct image *image = partition_loop(w->node->whole->node, SLICE("t"), 0)->image;
    struct BackupCopyRequest *in = node_in(w->node, OWNER_WIRE, API_BackupCopy);

    w->node->wires[OWNER_WIRE].timeout = 2 * SLOW_READ_MS * NS_PER_MS;
    in->max_ms = 2 * SLOW_READ_MS;
    PROTO_ARRAY_NEW(&w->node->requests[OWNER_WIRE].arena, BackupCopyRequest_Range, in->ranges, 1);
    *in->ranges.v = (struct BackupCopyRequest_Range){.topic_id = image_topic_by_name(image, SLICE("t"))->id,
                                                     .series = 1,
                                                     .end_offset = partition_hw(p),
                                                     .is_base = true,
                                                     .last_digest = -1,
                                                     .rewrites = -1,
                                                     .compactions = compactions_at_cut};
    sim_cache_drop(w->node->sim, 1, FOLDER);
    sim_disk_slow(w->node->sim, 1, FOLDER "/00000000000000000000.log", SLOW_READ_MS * NS_PER_MS, SIM_FOREVER);
    node_send(w->node, OWNER_WIRE, -1, in);
    node_run(w->node, 100);
    sim_disk_slow(w->node->sim, 1, NULL, 0, 0);
}

/* A key has a value, and then `second_value`. The upload has begun to read the first value, and reaches the second only after several
 * compactions. Returns the upload's response. */
static const struct BackupCopyResponse *compact_during_upload(struct world *w, struct slice second_value,
                                                              int32_t compactions_at_cut)
{
    const struct node_setting settings[] = {{"cleanup.policy", "compact"},
                                            {"min.compaction.lag.ms", "86400000"}};

    CHECK_EQ(node_topic(w->node, "t", 1, settings, 2), 0);
    produce(w, "key", SLICE("first"));
    produce(w, "key", second_value);
    produce(w, "other", SLICE("v"));
    begin_slow_upload(w, compactions_at_cut);
    CHECK_EQ(node_alter(w->node, 0, CONFIG_TOPIC, "t", "min.compaction.lag.ms", "0"), 0);
    for (int i = 0; i < STEPS_TO_PURGE; i++)
        produce(w, "later", SLICE("v"));
    CHECK(partition_log_status(find_partition(w, "t")).rewrites > 0);
    CHECK(!node_has_response(w->node, OWNER_WIRE));
    return node_wait(w->node, OWNER_WIRE, SLOW_READ_MS);
}

/* An upload has read a key's value, and compaction purges the key's tombstone before the upload gets there. The backup gets nothing of that
 * upload, because a restore would bring the deleted key back. */
TEST(backup_compacted_logs, no_value_is_uploaded_without_its_tombstone)
{
    struct world w = begin("backup.interval.ms=0");
    const struct BackupCopyResponse *out = compact_during_upload(&w, SLICE_NULL, BEFORE_CUT);

    CHECK(partition_purged_below(find_partition(&w, "t")) > 0);
    CHECK_EQ(out->results.v->error_code, err_wire(E_LOG_CHANGED));
    CHECK(!has_pack(&w));
    end(&w);
}

static const struct {
    int32_t compactions_at_cut;
    enum err err;
} UPLOADS[] = {{BEFORE_CUT, E_OK}, {0, E_LOG_CHANGED}};

/* A compaction that purges nothing spoils an upload only after the cut. So the long upload of a busy log's base, before the cut, gets done. */
TEST_EACH(backup_compacted_logs, a_compaction_spoils_no_upload_before_the_cut, UPLOADS)
{
    struct world w = begin("backup.interval.ms=0");
    const struct BackupCopyResponse *out =
        compact_during_upload(&w, SLICE("second"), row->compactions_at_cut);

    CHECK_EQ(out->results.v->error_code, err_wire(row->err));
    CHECK_EQ(has_pack(&w), row->err == E_OK);
    end(&w);
}

/* No restore point has records of __transaction_state, so the tombstones of expired transactional ids don't wait for the backup. */
TEST(backup_compacted_logs, expired_transactional_ids_wait_for_no_backup)
{
    struct world w = begin("backup.interval.ms=2000");
    struct FindCoordinatorRequest *find = node_in(w.node, 0, API_FindCoordinator);

    find->key_type = 1;
    find->key = SLICE("a");
    (void)node_request(w.node, 0, 3, find); /* creates the topic */
    node_run(w.node, STEP_MS);
    for (int i = 0; i < STEPS_TO_PURGE; i++) {
        struct InitProducerIdRequest *in = node_in(w.node, 0, API_InitProducerId);

        in->transactional_id = slice_of(&"abcdefg"[i], 1);
        in->transaction_timeout_ms = STEP_MS;
        const struct InitProducerIdResponse *out = node_request(w.node, 0, -1, in);

        CHECK_EQ(out->error_code, 0);
        node_run(w.node, STEP_MS);
    }
    CHECK(partition_purged_below(find_partition(&w, "__transaction_state")) > 0);
    end(&w);
}
