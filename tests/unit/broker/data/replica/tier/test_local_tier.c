/* The logs of a tiered partition, on whole nodes. Node 0 leads at first. Each batch is the first of another
 * producer. */
#include "broker/data/replica/partitions.h"
#include "broker/data/replica/tier/local_tier.h"
#include "broker/node/bucket_health.h"
#include "bucket/format/object.h"
#include "log/past.h"
#include "metadata/kinds/tiers.h"
#include "proto/schema/AlterReplicaLogDirs.h"
#include "proto/schema/AlterTier.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/Produce.h"
#include "proto/schema/Scrub.h"
#include "proto/schema/UpdateFeatures.h"
#include "proto/scrub_codes.h"
#include "tests/sim/bucket/s3_server.h"
#include "tests/unit/broker/support/replicated_topic.h"
#include <stdio.h>

enum { BATCHES = 13, TIERED = 12 /* in four segments */, SETTLE_MS = 3000, RETRIES_MS = 30000 };

struct world {
    struct three_nodes nodes;
    struct s3_server *server;
    struct uuid topic;
    int64_t producers, timestamp;
    int32_t sequence; /* for send_batch() */
    enum err err;     /* from send_batch() */
};

static struct partition *replica(const struct world *w, int i)
{
    struct partition *p = partition_find_loaded(
        partition_loop(w->nodes.v[i]->node, SLICE("t"), 0)->partitions, &(struct partition_id){w->topic, 0});

    CHECK(p);
    return p;
}

/* Returns the batch's offset, or -1. */
static int64_t send_batch(struct world *w, int i, int64_t producer)
{
    static uint8_t value[220];
    struct ProduceRequest *in = three_nodes_produce_in(&w->nodes, i, w->topic, 0, 1, 1);
    const struct batch_record record = {.value = slice_of(value, sizeof(value)), .timestamp = w->timestamp};
    struct bytes batch = {.heap = io_heap(w->nodes.client)};
    const struct ProduceResponse *out;
    struct batch_spec spec;

    batch_spec_init(&spec);
    spec.producer_id = producer;
    spec.producer_epoch = 0;
    spec.base_sequence = w->sequence;
    spec.v = &record;
    spec.n = 1;
    batch_build(NULL, &spec, &batch);
    in->topic_data.v->partition_data.v->records = bytes_slice(&batch);
    out = three_nodes_request(&w->nodes, i, in);
    bytes_drop(&batch);
    w->err = err_of_wire(out->responses.v->partition_responses.v->error_code);
    return out->responses.v->partition_responses.v->base_offset;
}

static void produce(struct world *w, int i, int n)
{
    while (n-- > 0)
        CHECK(send_batch(w, i, w->producers++) >= 0);
    three_nodes_run(&w->nodes, SETTLE_MS);
}

static void set(struct world *w, const char *name, const char *value)
{
    three_nodes_set(&w->nodes, name, value);
    three_nodes_run(&w->nodes, SETTLE_MS);
}

static void begin_with(struct world *w, int replicas, const char *backup, const char *setting)
{
    const char *const settings[] = {S3_SERVER_SETTINGS,
                                    backup,
                                    "remote.log.manager.task.interval.ms=200",
                                    "log.retention.check.interval.ms=200",
                                    "log.message.timestamp.type=LogAppendTime",
                                    "log.flush.offset.checkpoint.interval.ms=300",
                                    "min.insync.replicas=1",
                                    setting};

    *w = (struct world){0};
    three_nodes_init_with(&w->nodes, 1, settings, sizeof(settings) / sizeof(*settings) - !setting);
    w->server = s3_server_new(w->nodes.sim);
    const void *in = WIRE_BUILD(&w->nodes.requests[0], UpdateFeatures, .feature = FEATURE_WEIR,
                                .level = WEIR_VERSION_TIERS);
    CHECK_EQ(((const struct UpdateFeaturesResponse *)three_nodes_request(&w->nodes, 0, in))->error_code, 0);
    w->topic = three_nodes_topic(&w->nodes, 1, replicas, "internal.segment.bytes", "1000");
    set(w, SETTING_TIERED, "true");
    produce(w, 0, BATCHES);
    CHECK_EQ(partition_tier(replica(w, 0))->end, TIERED);
}

static void begin(struct world *w, int replicas)
{
    begin_with(w, replicas, "backup.interval.ms=0", NULL);
}

static void end(struct world *w)
{
    three_nodes_drop(&w->nodes);
    s3_server_drop(w->server);
}

static void start(struct world *w, int i)
{
    weir_node_start(w->nodes.v[i]);
    three_nodes_run(&w->nodes, 5 * SETTLE_MS);
    CHECK(sim_call(w->nodes.sim, w->nodes.client, LOOP_NET, three_nodes_client_dial, &w->nodes));
    three_nodes_run(&w->nodes, 500);
}

static void set_bucket(struct world *w, enum s3_outage outage)
{
    s3_server_outage(w->server, S3_ALL_NODES, outage);
    three_nodes_run(&w->nodes, 3 * SETTLE_MS);
}

static void move_to_node_1(struct world *w)
{
    CHECK_EQ(three_nodes_reassign(&w->nodes, 0, (struct ids){(int32_t[]){2}, 1}), 0);
    three_nodes_wait_reassigned(&w->nodes, 0);
}

/* Node i leads, starts there, and still knows the first batch. */
static void check_past(struct world *w, int i, int64_t local_start)
{
    CHECK_EQ(send_batch(w, i, 0), 0);
    CHECK_EQ(partition_local_start(replica(w, i)), local_start);
    CHECK_EQ(partition_start(replica(w, i)), 0);
    CHECK_EQ(epochs_at(partition_leader_epochs(replica(w, i)), 0), 0);
    CHECK_EQ(partition_damage(replica(w, i))->n, 0);
}

/* A follower that can't read the catalog keeps its records, although its leader has offloaded them. */
TEST(local_tier, replica_offloads_only_what_its_own_bucket_has)
{
    struct world w;

    begin(&w, 2);
    s3_server_outage(w.server, 2, S3_REFUSES);
    set(&w, "local.retention.bytes", "1");
    CHECK_EQ(partition_local_start(replica(&w, 0)), TIERED);
    CHECK_EQ(partition_local_start(replica(&w, 1)), 0);
    s3_server_outage(w.server, 2, S3_UP);
    three_nodes_run(&w.nodes, 3 * SETTLE_MS);
    CHECK_EQ(partition_local_start(replica(&w, 1)), TIERED);
    end(&w);
}

/* An idle log is offloaded entirely, and knows its producers and epochs after a crash without the bucket. */
TEST(local_tier, restart_needs_no_bucket)
{
    struct world w;

    begin(&w, 1);
    set(&w, "local.retention.ms", "1");
    set_bucket(&w, S3_SILENT);
    weir_node_crash(w.nodes.v[0], SIM_PROCESS);
    start(&w, 0);
    check_past(&w, 0, BATCHES);
    CHECK_EQ(send_batch(&w, 0, BATCHES), BATCHES);
    end(&w);
}

/* A new replica begins at the tiered end, even if the leader has more. */
TEST(local_tier, new_replica_copies_only_the_tail)
{
    struct world w;

    begin(&w, 1);
    move_to_node_1(&w);
    check_past(&w, 1, TIERED);
    CHECK_EQ(partitions_replicated_bytes(partition_loop(w.nodes.v[1]->node, SLICE("t"), 0)->partitions),
             partition_size(replica(&w, 1)));
    end(&w);
}

/* Without the bucket a new replica copies the leader's disk. It takes no batch that may be a duplicate until
 * it has its past. */
TEST(local_tier, new_replica_does_without_the_bucket)
{
    struct world w;

    begin(&w, 1);
    set(&w, "local.retention.bytes", "1000");
    set_bucket(&w, S3_REFUSES);
    move_to_node_1(&w);
    CHECK_EQ(partition_local_start(replica(&w, 1)), TIERED - 3);
    CHECK_EQ(send_batch(&w, 1, 0), -1);
    set_bucket(&w, S3_UP);
    check_past(&w, 1, TIERED);
    end(&w);
}

static const char *const LOST_FILES[] = {"t-0/00000000000000000003.log", "t-0/weir-manifest", "t-0"};

/* A single replica that has lost files is made whole by the bucket, but gives nothing up before it has read
 * the bucket. */
TEST_EACH(local_tier, bucket_repairs_a_single_replica, LOST_FILES)
{
    struct world w;

    begin(&w, 1);
    three_nodes_stop(&w.nodes, 0);
    three_nodes_remove_files(&w.nodes, 0, *row);
    set_bucket(&w, S3_REFUSES);
    start(&w, 0);
    three_nodes_run(&w.nodes, RETRIES_MS);
    CHECK_EQ(partition_local_start(replica(&w, 0)), 0);
    set_bucket(&w, S3_UP);
    CHECK_EQ(partition_local_start(replica(&w, 0)), TIERED);
    CHECK_EQ(send_batch(&w, 0, 4), 4);
    end(&w);
}

/* A damaged log keeps its good records if the bucket has lost its copy of them. */
TEST(local_tier, repair_checks_the_packs)
{
    struct world w;

    begin(&w, 1);
    three_nodes_stop(&w.nodes, 0);
    three_nodes_remove_files(&w.nodes, 0, LOST_FILES[0]);
    for (int i = 0; i < s3_server_count(w.server); i++)
        if (strstr(s3_server_at(w.server, i)->key, "pack"))
            s3_server_at(w.server, i)->content.p[200] ^= 1;
    start(&w, 0);
    three_nodes_run(&w.nodes, RETRIES_MS);
    CHECK_EQ(partition_local_start(replica(&w, 0)), 0);
    CHECK(three_nodes_log_count(&w.nodes, 0, TR_tier_not_read) > 0);
    end(&w);
}

/* An uncleanly elected replica whose longer log has forked below the tiered end sets its branch aside, and
 * continues the bucket. */
TEST(local_tier, forked_leader_continues_the_bucket)
{
    struct world w;
    int64_t tiered_end;

    begin(&w, 3);
    set(&w, "unclean.leader.election.enable", "true");
    weir_node_crash(w.nodes.v[1], SIM_PROCESS);
    weir_node_crash(w.nodes.v[2], SIM_PROCESS);
    produce(&w, 0, BATCHES);
    weir_node_crash(w.nodes.v[0], SIM_PROCESS);
    start(&w, 1);
    start(&w, 2);
    produce(&w, partition_replication(replica(&w, 1))->leader - 1, 6);
    tiered_end = partition_tier(replica(&w, 1))->end;
    CHECK(tiered_end > BATCHES);
    weir_node_crash(w.nodes.v[1], SIM_PROCESS);
    weir_node_crash(w.nodes.v[2], SIM_PROCESS);
    three_nodes_remove_files(&w.nodes, 2, "t-0");
    three_nodes_remove_files(&w.nodes, 2, "checkpoint");
    set_bucket(&w, S3_REFUSES);
    start(&w, 0);
    start(&w, 2);
    CHECK_EQ(send_batch(&w, 0, BATCHES), -1);
    set_bucket(&w, S3_UP);
    check_past(&w, 0, tiered_end);
    CHECK_EQ(partition_hw(replica(&w, 0)), tiered_end);
    CHECK_EQ(send_batch(&w, 0, BATCHES), tiered_end);
    CHECK(three_nodes_log_count(&w.nodes, 0, TR_log_set_aside_committed) > 0);
    start(&w, 1);
    CHECK_EQ(replication_isr_size(partition_replication(replica(&w, 0))), N);
    end(&w);
}

/* When tiering is turned off, the partition starts at the leader's local start on all replicas. */
TEST(local_tier, replicas_converge_when_it_is_turned_off)
{
    struct world w;

    begin(&w, 3);
    s3_server_outage(w.server, 2, S3_REFUSES);
    set(&w, "local.retention.bytes", "1");
    set(&w, "remote.log.delete.on.disable", "true");
    set(&w, SETTING_TIERED, "false");
    for (int i = 0; i < N; i++) {
        CHECK_EQ(partition_start(replica(&w, i)), TIERED);
        CHECK_EQ(log_past_state(partition_log(replica(&w, i))), PAST_NONE);
    }
    end(&w);
}

/* A move to another directory needs no bucket, and keeps the past. */
TEST(local_tier, past_moves_with_its_log)
{
    struct AlterReplicaLogDirsRequest_AlterReplicaLogDirTopic topic = {.name = SLICE("t"),
                                                                       .partitions = {(int32_t[]){0}, 1}};
    struct AlterReplicaLogDirsRequest_AlterReplicaLogDir dir = {.path = SLICE("/other"),
                                                                .topics = {&topic, 1}};
    struct AlterReplicaLogDirsRequest *in;
    struct world w;

    begin(&w, 1);
    set(&w, "local.retention.bytes", "1000");
    set_bucket(&w, S3_REFUSES);
    three_nodes_stop(&w.nodes, 0);
    weir_node_dir(w.nodes.v[0], "/other", 0x40);
    weir_node_set(w.nodes.v[0], "log.dirs=/data/0,/other");
    start(&w, 0);
    in = wire_in(&w.nodes.requests[0], API_AlterReplicaLogDirs);
    in->dirs.v = &dir;
    in->dirs.n = 1;
    (void)three_nodes_request(&w.nodes, 0, in);
    three_nodes_run(&w.nodes, SETTLE_MS);
    CHECK_STR(log_directory(partition_log(replica(&w, 0)))->path, "/other");
    check_past(&w, 0, TIERED - 3);
    end(&w);
}

/* Describes the tier as it is now. `catalog` keeps its bytes. */
static struct AlterTierRequest_Change save_tier(const struct world *w, uint8_t catalog[TIER_CATALOG_MAX])
{
    const struct image_tier *t = partition_tier(replica(w, 0));

    memcpy(catalog, t->catalog.p, t->catalog.len);
    return (struct AlterTierRequest_Change){.topic_id = w->topic,
                                            .catalog = slice_of(catalog, t->catalog.len),
                                            .end = t->end,
                                            .bytes = t->bytes,
                                            .last_epoch = t->last_epoch};
}

static void replace_tier(struct world *w, struct slice old_catalog, struct AlterTierRequest_Change change)
{
    struct AlterTierRequest *in = wire_in(&w->nodes.requests[0], API_AlterTier);

    change.old_catalog = old_catalog;
    in->changes.v = &change;
    in->changes.n = 1;
    CHECK_EQ(((const struct AlterTierResponse *)three_nodes_request(&w->nodes, 0, in))->results.v[0], 0);
    three_nodes_run(&w->nodes, SETTLE_MS);
}

/* If the tier is put back before the local start, nothing is deleted, and the partition can still move and
 * take records. */
TEST(local_tier, older_metadata_deletes_nothing)
{
    uint8_t catalogs[2][TIER_CATALOG_MAX];
    struct AlterTierRequest_Change older, newer;
    struct world w;

    begin(&w, 1);
    older = save_tier(&w, catalogs[0]);
    set(&w, "local.retention.bytes", "1");
    produce(&w, 0, TIERED);
    newer = save_tier(&w, catalogs[1]);
    replace_tier(&w, newer.catalog, older);
    move_to_node_1(&w);
    produce(&w, 1, TIERED);
    CHECK_EQ(partition_start(replica(&w, 1)), 0);
    CHECK_EQ(partition_local_start(replica(&w, 1)), newer.end);
    replace_tier(&w, older.catalog, newer);
    three_nodes_run(&w.nodes, RETRIES_MS);
    check_past(&w, 1, 3 * TIERED);
    end(&w);
}

static const struct {
    const char *local_bytes;
    int64_t local_start;
} ABSENCES[] = {{"1000000", 0}, {"1000", 2 * TIERED}};

/* A follower that has missed an upload keeps its records if its leader still has the next ones. */
TEST_EACH(local_tier, restarted_follower_keeps_its_records, ABSENCES)
{
    struct world w;

    begin(&w, 3);
    three_nodes_stop(&w.nodes, 1);
    set(&w, "local.retention.bytes", row->local_bytes);
    produce(&w, 0, TIERED);
    start(&w, 1);
    CHECK_EQ(partition_hw(replica(&w, 1)), BATCHES + TIERED);
    CHECK_EQ(partition_local_start(replica(&w, 1)), row->local_start);
    CHECK_EQ(three_nodes_log_count(&w.nodes, 1, TR_tier_restarts_log), row->local_start > 0);
    end(&w);
}

/* A leader without its past and without the bucket takes a producer whose first batch is newer than all
 * tiered ones. */
TEST(local_tier, new_producers_need_no_past)
{
    struct world w;

    begin(&w, 1);
    set(&w, "local.retention.bytes", "1000");
    set(&w, "message.timestamp.type", "CreateTime");
    set_bucket(&w, S3_REFUSES);
    move_to_node_1(&w);
    w.timestamp = partition_tier(replica(&w, 1))->max_timestamp;
    CHECK_EQ(send_batch(&w, 1, BATCHES), -1);
    w.timestamp++;
    CHECK_EQ(send_batch(&w, 1, BATCHES), BATCHES);
    end(&w);
}

/* A new leader has only the last of a producer's batches. A retry of an earlier one waits for the bucket, and
 * then gets its offset. */
TEST(local_tier, a_retry_waits_for_the_past)
{
    enum { SENT = 3 };
    struct world w;

    begin(&w, 1);
    for (w.sequence = 0; w.sequence < SENT; w.sequence++)
        CHECK_EQ(send_batch(&w, 0, BATCHES), BATCHES + w.sequence);
    set(&w, "local.retention.bytes", "1");
    set_bucket(&w, S3_REFUSES);
    move_to_node_1(&w);
    CHECK_EQ(partition_local_start(replica(&w, 1)), BATCHES + SENT - 1);
    w.sequence = 0;
    CHECK_EQ(send_batch(&w, 1, BATCHES), -1);
    CHECK_EQ(w.err, E_KAFKA_STORAGE_ERROR);
    set_bucket(&w, S3_UP);
    three_nodes_run(&w.nodes, RETRIES_MS);
    for (w.sequence = 0; w.sequence < SENT; w.sequence++)
        CHECK_EQ(send_batch(&w, 1, BATCHES), BATCHES + w.sequence);
    end(&w);
}

static bool node_1_restarts_its_log(void *arg)
{
    return three_nodes_log_count(arg, 1, TR_tier_restarts_log) > 0;
}

/* A follower rejoins if tiering is turned off while it starts anew at the tiered end. */
TEST(local_tier, follower_rejoins_if_it_is_turned_off_during_a_restart)
{
    struct world w;

    begin(&w, 3);
    set(&w, "local.retention.bytes", "1");
    set(&w, "remote.log.delete.on.disable", "true");
    three_nodes_stop(&w.nodes, 1);
    produce(&w, 0, TIERED);
    weir_node_start(w.nodes.v[1]);
    CHECK(sim_run(w.nodes.sim, node_1_restarts_its_log, &w.nodes, RETRIES_MS * NS_PER_MS));
    sim_disk_hang(w.nodes.sim, 2, "/data/0", true);
    set(&w, SETTING_TIERED, "false");
    CHECK(!partition_tier(replica(&w, 1)));
    sim_disk_hang(w.nodes.sim, 2, NULL, true);
    produce(&w, 0, 1);
    CHECK_EQ(partition_hw(replica(&w, 1)), w.producers);
    CHECK_EQ(replication_isr_size(partition_replication(replica(&w, 0))), N);
    end(&w);
}

/* Returns a hash of the batches that a consumer gets from node i. */
static uint64_t fetch_hash(struct world *w, int i, int64_t offset)
{
    const void *in = WIRE_BUILD(&w->nodes.requests[i], Fetch, .topic_id = w->topic, .offset = offset,
                                .max_wait_ms = SETTLE_MS, .min_bytes = 1, .partition_max_bytes = 1);
    const struct FetchResponse *out = three_nodes_request(&w->nodes, i, in);

    CHECK(out->responses.v->partitions.v->records.len > 0);
    return sim_hash(out->responses.v->partitions.v->records);
}

/* Byte 200 of a batch is in its record, and byte 10 in its length. A wrong length hides the next batches too,
 * so those above the tiered end need another replica. That one has offloaded the damaged batch. */
static const struct {
    int byte, replicas;
} FLIPS[] = {{200, 1}, {200, 2}, {10, 2}};

/* Damage in a segment that straddles the tiered end heals, and no batch above that end is lost. */
TEST_EACH(local_tier, bucket_repairs_a_segment_that_straddles_the_end, FLIPS)
{
    enum { IN_SEGMENT = 5 };
    const char *segment = "/data/0/t-0/00000000000000000012.log";
    uint64_t hashes[IN_SEGMENT];
    struct world w;

    begin(&w, 3);
    const int64_t batch_bytes = sim_file_size(w.nodes.sim, 2, segment);
    three_nodes_stop(&w.nodes, 1);
    produce(&w, 0, IN_SEGMENT - 1);
    set(&w, "internal.segment.bytes", "100000");
    start(&w, 1);
    CHECK_EQ(three_nodes_reassign(&w.nodes, 0, (struct ids){(int32_t[]){2, 3}, row->replicas}), 0);
    three_nodes_wait_reassigned(&w.nodes, 0);
    set(&w, "local.retention.bytes", "1");
    CHECK_EQ(partition_tier(replica(&w, 1))->end, TIERED + 3);
    CHECK_EQ(sim_file_size(w.nodes.sim, 2, segment), IN_SEGMENT * batch_bytes);
    for (int i = 0; i < IN_SEGMENT; i++)
        hashes[i] = fetch_hash(&w, 1, TIERED + i);

    CHECK_OK(sim_file_flip(w.nodes.sim, 2, segment, batch_bytes + row->byte, 1));
    struct ScrubRequest *in = wire_in(&w.nodes.requests[1], API_Scrub);
    in->action = SCRUB_START;
    (void)three_nodes_request(&w.nodes, 1, in);
    three_nodes_run(&w.nodes, RETRIES_MS);
    CHECK_EQ(partition_damage(replica(&w, 1))->n, 0);
    CHECK(three_nodes_log_count(&w.nodes, 1, TR_tier_repairs_log) > 0);
    for (int i = 0; i < IN_SEGMENT; i++)
        CHECK(fetch_hash(&w, 1, TIERED + i) == hashes[i]);
    CHECK_EQ(send_batch(&w, 1, w.producers), TIERED + IN_SEGMENT);
    end(&w);
}

/* ---- the bucket loses objects ---- */

enum { KEY_MAX = 300, PER_RUN = 3 };

/* Gives the key of the pack that begins at this offset. */
static const char *find_pack(const struct world *w, int64_t offset, char key[KEY_MAX])
{
    struct batch_view v;

    key[0] = 0;
    for (int i = 0; i < s3_server_count(w->server); i++) {
        const struct s3_object *o = s3_server_at(w->server, i);

        if (strstr(o->key, "/packs/") && !batch_view(slice_of(o->content.p + 8, o->content.len - 8), &v) &&
            v.base_offset == offset)
            (void)snprintf(key, KEY_MAX, "%s", o->key);
    }
    CHECK(key[0]);
    return key;
}

static void remove_objects(struct world *w, const char *part)
{
    for (int i = 0; i < s3_server_count(w->server);)
        if (strstr(s3_server_at(w->server, i)->key, part)) {
            s3_server_remove(w->server, s3_server_at(w->server, i)->key);
            i = 0;
        } else {
            i++;
        }
}

static void remove_catalog(struct world *w)
{
    char name[BUCKET_NAME_MAX];
    struct object_ref ref;

    CHECK(object_ref_decode(partition_tier(replica(w, 0))->catalog, &ref));
    remove_objects(w, object_name(&ref.id, name));
}

static const char *read_problem(const struct world *w, int i)
{
    return w->nodes.v[i]->node->bucket_health->problems[BUCKET_READS].text;
}

/* Node 1 has only the bucket for the offsets from `first` to `end`, and serves them all. */
static void check_bucket_serves(struct world *w, int64_t first, int64_t end)
{
    move_to_node_1(w);
    three_nodes_run(&w->nodes, SETTLE_MS);
    CHECK(partition_local_start(replica(w, 1)) >= end);
    for (int64_t offset = first; offset < end; offset++)
        (void)fetch_hash(w, 1, offset);
    CHECK_STR(read_problem(w, 1), "");
}

static const enum loss { MISSING, CUT_SHORT, ARCHIVED } LOSSES[] = {MISSING, CUT_SHORT, ARCHIVED};

/* Before local retention deletes a segment, a lost pack is back under its name, with the same bytes and
 * without a new catalog. */
TEST_EACH(local_tier, retention_puts_a_lost_pack_back, LOSSES)
{
    char key[KEY_MAX];
    struct world w;

    begin(&w, 1);
    const struct slice content = s3_server_find(w.server, find_pack(&w, PER_RUN, key))->content;
    const uint64_t hash = sim_hash(content), catalog = sim_hash(partition_tier(replica(&w, 0))->catalog);
    if (*row == MISSING)
        s3_server_remove(w.server, key);
    else if (*row == CUT_SHORT)
        s3_server_put(w.server, key, SLICE("weir"));
    else
        s3_server_archive(w.server, key, true);
    set(&w, "local.retention.bytes", "1");
    CHECK_EQ(partition_local_start(replica(&w, 0)), TIERED);
    CHECK(s3_server_find(w.server, key) && !s3_server_find(w.server, key)->is_archived);
    CHECK(sim_hash(s3_server_find(w.server, key)->content) == hash);
    CHECK(sim_hash(partition_tier(replica(&w, 0))->catalog) == catalog);
    end(&w);
}

/* The leader has offloaded its records, and node 1 hasn't, because it can't reach the bucket. */
static void begin_with_last_copy_on_follower(struct world *w)
{
    begin(w, 2);
    s3_server_outage(w->server, 2, S3_REFUSES);
    set(w, "local.retention.bytes", "1");
    CHECK_EQ(partition_local_start(replica(w, 0)), TIERED);
    remove_objects(w, "/packs/");
}

/* A follower that has the last copy uploads it before it deletes it. */
TEST(local_tier, follower_puts_lost_packs_back)
{
    struct world w;

    begin_with_last_copy_on_follower(&w);
    s3_server_outage(w.server, 2, S3_UP);
    three_nodes_run(&w.nodes, 3 * SETTLE_MS);
    check_bucket_serves(&w, 0, TIERED);
    end(&w);
}

/* A read that meets a lost pack has the leader upload the records again, from the replica that still has
 * them. */
TEST(local_tier, a_read_heals_from_a_follower)
{
    struct world w;

    begin_with_last_copy_on_follower(&w);
    (void)fetch_hash(&w, 0, PER_RUN);
    end(&w);
}

/* A follower that must start anew at the tier's end first uploads what only it has. */
TEST(local_tier, lagging_follower_puts_lost_packs_back)
{
    char key[KEY_MAX];
    struct world w;

    begin(&w, 3);
    three_nodes_stop(&w.nodes, 1);
    set(&w, "local.retention.bytes", "1");
    produce(&w, 0, TIERED);
    s3_server_remove(w.server, find_pack(&w, PER_RUN, key));
    start(&w, 1);
    CHECK_EQ(three_nodes_log_count(&w.nodes, 1, TR_tier_restarts_log), 1);
    CHECK(s3_server_find(w.server, key));
    CHECK_EQ(three_nodes_log_count(&w.nodes, 1, TR_log_set_aside_committed), 0);
    end(&w);
}

/* If that follower has only a part of a lost pack, it sets that part aside. */
TEST(local_tier, lagging_follower_sets_its_last_copy_aside)
{
    char key[KEY_MAX];
    struct world w;

    begin(&w, 3);
    three_nodes_stop(&w.nodes, 1);
    set(&w, "local.retention.bytes", "1");
    produce(&w, 0, TIERED);
    s3_server_remove(w.server, find_pack(&w, TIERED, key));
    start(&w, 1);
    CHECK_EQ(partition_hw(replica(&w, 1)), BATCHES + TIERED);
    CHECK(three_nodes_log_count(&w.nodes, 1, TR_log_set_aside_committed) > 0);
    end(&w);
}

/* A new replica begins at the tier's end, so the old one is deleted only when the bucket has its records. */
TEST(local_tier, move_heals_before_it_ends)
{
    struct world w;

    begin(&w, 1);
    remove_objects(&w, "/packs/");
    check_bucket_serves(&w, 0, TIERED);
    end(&w);
}

static const char *const LOST_FOLDERS[] = {"/catalogs/", "/pages/", "/"};

/* The leader uploads the records of a lost catalog or page again. The catalog still knows the producers
 * afterwards. */
TEST_EACH(local_tier, leader_replaces_lost_lists, LOST_FOLDERS)
{
    const int batches = strstr(*row, "pages") ? 260 * PER_RUN : 0;
    struct world w;

    begin(&w, 1);
    for (int i = 0; i < batches; i += 2 * PER_RUN) {
        for (int k = 0; k < 2 * PER_RUN; k++)
            CHECK(send_batch(&w, 0, w.producers++) >= 0);
        three_nodes_run(&w.nodes, 200);
    }
    three_nodes_run(&w.nodes, SETTLE_MS);
    remove_objects(&w, *row);
    set(&w, "local.retention.bytes", "1");
    three_nodes_run(&w.nodes, SETTLE_MS);
    CHECK_EQ(partition_local_start(replica(&w, 0)), TIERED + batches);
    CHECK(three_nodes_log_count(&w.nodes, 0, TR_tier_heals_bucket) > 0);
    check_bucket_serves(&w, 0, TIERED);
    check_past(&w, 1, TIERED + batches);
    end(&w);
}

/* The disk has only the newest records of a lost catalog. The catalog before it has the others. */
TEST(local_tier, lost_catalog_is_continued_from_the_previous_one)
{
    struct world w;

    begin(&w, 1);
    set(&w, "local.retention.bytes", "1");
    set(&w, "local.retention.bytes", "1000000");
    produce(&w, 0, PER_RUN);
    remove_catalog(&w);
    produce(&w, 0, PER_RUN);
    check_bucket_serves(&w, 0, TIERED + 2 * PER_RUN);
    end(&w);
}

static void delete_before(struct world *w, int64_t offset)
{
    const void *in = WIRE_BUILD(&w->nodes.requests[0], DeleteRecords, .topic = "t", .before = offset,
                                .timeout_ms = SETTLE_MS);

    (void)three_nodes_request(&w->nodes, 0, in);
    three_nodes_run(&w->nodes, 3 * SETTLE_MS);
}

/* A loss that can't heal keeps the records on the disk, and their replica in its place. The way out that the
 * broker names ends both. */
TEST(local_tier, unhealed_loss_keeps_the_last_copy)
{
    struct world w;

    begin(&w, 1);
    set(&w, "local.retention.bytes", "1000");
    remove_objects(&w, "/catalogs/");
    set(&w, "local.retention.bytes", "1");
    CHECK_EQ(three_nodes_reassign(&w.nodes, 0, (struct ids){(int32_t[]){2, 3}, 2}), 0);
    three_nodes_run(&w.nodes, RETRIES_MS);
    CHECK_EQ(partition_local_start(replica(&w, 0)), TIERED - PER_RUN);
    CHECK(strstr(read_problem(&w, 0), "delete the records before offset 9"));
    delete_before(&w, TIERED - PER_RUN);
    three_nodes_wait_reassigned(&w.nodes, 0);
    CHECK_STR(read_problem(&w, 0), "");
    check_bucket_serves(&w, TIERED - PER_RUN, TIERED);
    end(&w);
}

/* The bucket has lost a pack, and is too full for a new upload. Only the old replica has the pack's records, so a reassignment must not
 * remove that replica. That stays so when retention finds the earlier packs intact. */
TEST(local_tier, intact_packs_do_not_end_the_loss_of_another)
{
    char key[KEY_MAX];
    struct world w;

    begin(&w, 1);
    s3_server_remove(w.server, find_pack(&w, TIERED - PER_RUN, key));
    s3_server_limit(w.server, 0);
    CHECK_EQ(three_nodes_reassign(&w.nodes, 0, (struct ids){(int32_t[]){2}, 1}), 0);
    three_nodes_run(&w.nodes, SETTLE_MS);
    set(&w, "local.retention.bytes", "2500");
    three_nodes_run(&w.nodes, RETRIES_MS);
    CHECK_EQ(partition_local_start(replica(&w, 0)), PER_RUN);
    s3_server_limit(w.server, -1);
    three_nodes_run(&w.nodes, RETRIES_MS);
    three_nodes_dial(&w.nodes);
    check_bucket_serves(&w, 0, TIERED);
    end(&w);
}

static void count_request(void *count, int node, enum s3_action action, const char *key, struct slice content)
{
    ++*(int *)count;
}

struct recheck {
    struct msg msg;
    struct world *world;
};

static void recheck(struct msg *m)
{
    partition_recheck_tier(replica(container_of(m, struct recheck, msg)->world, 0));
}

static void post_recheck(struct loop *loop, void *arg)
{
    struct recheck *r = arg;

    loop_post(partition_loop(r->world->nodes.v[0]->node, SLICE("t"), 0)->loop, &r->msg, recheck);
}

static void recheck_on_its_loop(struct world *w)
{
    struct recheck r = {.world = w};

    CHECK(sim_call(w->nodes.sim, w->nodes.v[0]->node->io, LOOP_DISK, post_recheck, &r));
    three_nodes_run(&w->nodes, SETTLE_MS);
}

/* partition_recheck_tier() heals long before retention is due, and a second call costs no request. */
TEST(local_tier, recheck_heals_and_is_cheap_to_repeat)
{
    char key[KEY_MAX];
    struct world w;
    int requests = 0;

    begin(&w, 1);
    s3_server_remove(w.server, find_pack(&w, PER_RUN, key));
    recheck_on_its_loop(&w);
    CHECK(s3_server_find(w.server, key));
    s3_server_watch(w.server, count_request, &requests);
    recheck_on_its_loop(&w);
    CHECK_EQ(requests, 0);
    end(&w);
}

static const char *const BACKUPS[] = {"backup.interval.ms=0", "backup.interval.ms=1000"};

/* A loss that a sweep finds heals, with and without the backup, even if only a follower has the records and
 * no reason of its own to look. */
TEST_EACH(local_tier, sweep_heals_from_a_follower, BACKUPS)
{
    char key[KEY_MAX];
    struct world w;

    begin_with(&w, 2, *row, "bucket.grace.ms=4000");
    s3_server_outage(w.server, 2, S3_REFUSES);
    set(&w, "local.retention.bytes", "1");
    set(&w, "local.retention.bytes", "-2");
    s3_server_outage(w.server, 2, S3_UP);
    three_nodes_run(&w.nodes, SETTLE_MS);
    CHECK(partition_local_start(replica(&w, 0)) == TIERED && partition_local_start(replica(&w, 1)) == 0);
    s3_server_remove(w.server, find_pack(&w, PER_RUN, key));
    three_nodes_run(&w.nodes, 3 * SETTLE_MS);
    CHECK(s3_server_find(w.server, key));
    end(&w);
}
