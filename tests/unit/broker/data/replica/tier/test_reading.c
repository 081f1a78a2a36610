/* Reads of tiered records, on a whole node. Each batch of the topic t has one record, and all its old batches are only in the bucket. */
#include "broker/data/replica/records.h"
#include "broker/data/replica/tier/cache.h"
#include "broker/node/bucket_health.h"
#include "metadata/kinds/tiers.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/InitProducerId.h"
#include "proto/schema/ListOffsets.h"
#include "proto/schema/UpdateFeatures.h"
#include "tests/sim/bucket/s3_server.h"
#include "tests/unit/broker/services/share/share_world.h"
#include "tests/unit/broker/support/transaction_requests.h"

enum {
    ROUND_TRIP_MS = 30,
    LARGE = 250000,
    PER_BLOCK = BLOCK_BYTES / LARGE,
    EARLIEST_LOCAL = -4,
    VERSION = 12
};

struct world {
    struct share_world share;
    struct node_world *node;
    struct s3_server *server;
    int gets;
};

static void count_get(void *arg, int node, enum s3_action action, const char *key, struct slice content)
{
    ((struct world *)arg)->gets += action == S3_GET;
}

static void start_node(struct world *w)
{
    node_world_start(w->node);
    for (int i = 0; i < NODE_WIRES; i++) /* a connection without any request would be closed */
        (void)node_request(w->node, i, 0, node_in(w->node, i, API_ApiVersions));
    node_run(w->node, 500);
}

static void restart_with(struct world *w, const char *setting)
{
    node_world_stop(w->node);
    weir_node_set(w->node->whole, setting);
    start_node(w);
}

static void begin(struct world *w, int partitions, const char *setting)
{
    static const char *const SETTINGS[] = {S3_SERVER_SETTINGS,
                                           "backup.interval.ms=0",
                                           "num.serving.threads=1",
                                           "log.segment.bytes=8000000",
                                           "remote.log.manager.task.interval.ms=100",
                                           "log.retention.check.interval.ms=100",
                                           "log.segment.delete.delay.ms=0"};

    *w = (struct world){.share = share_world_new(partitions, setting, 0)};
    w->node = w->share.node;
    w->server = s3_server_new(w->node->sim);
    s3_server_faults(w->server)->latency =
        (struct sim_range){ROUND_TRIP_MS / 2 * NS_PER_MS, ROUND_TRIP_MS / 2 * NS_PER_MS};
    s3_server_watch(w->server, count_get, w);
    node_world_stop(w->node);
    for (size_t i = 0; i < sizeof(SETTINGS) / sizeof(*SETTINGS); i++)
        weir_node_set(w->node->whole, SETTINGS[i]);
    start_node(w);
    const void *in = WIRE_BUILD(&w->node->requests[0], UpdateFeatures, .feature = "weir.version", .level = 2);
    CHECK_EQ(((const struct UpdateFeaturesResponse *)node_request(w->node, 0, 2, in))->error_code, 0);
    share_set_for_topic(&w->share, "message.timestamp.type", "LogAppendTime");
}

static void end(struct world *w)
{
    node_world_drop(w->node);
    s3_server_drop(w->server);
}

/* Returns the timestamp of the last one. */
static int64_t produce(struct world *w, int partition, int n, size_t bytes)
{
    struct node_batch batch = {.producer_id = -1,
                               .n = 1,
                               .first = (int)node_offset(w->node, "t", partition, -1),
                               .fill = bytes,
                               .key = "k"};
    int64_t ms = -1;

    for (; n > 0; n--, batch.first++) {
        node_run(w->node, 2);
        ms = node_produce(w->node, "t", partition, &batch)->log_append_time_ms;
        CHECK(ms > 0);
    }
    return ms;
}

static void move_to_bucket(struct world *w)
{
    share_set_for_topic(&w->share, "remote.storage.enable", "true");
    share_set_for_topic(&w->share, "local.retention.ms", "1");
    for (int p = 0, waited = 0; p < w->share.partitions; p++)
        while (node_offset(w->node, "t", p, EARLIEST_LOCAL) < node_offset(w->node, "t", p, -1)) {
            CHECK(waited++ < 1000);
            node_run(w->node, 100);
        }
    share_set_for_topic(&w->share, "local.retention.ms", "-2");
    w->gets = 0;
}

static void begin_with_blocks(struct world *w, int blocks, const char *setting)
{
    begin(w, 2, setting);
    produce(w, 0, blocks * PER_BLOCK, LARGE);
    move_to_bucket(w);
}

static int64_t now_ms(const struct world *w)
{
    return sim_now(w->node->sim) / NS_PER_MS;
}

static int64_t cache_bytes(const struct world *w)
{
    return w->node->whole->node->bucket_health->cache_bytes;
}

static const char *problem(const struct world *w)
{
    const struct bucket_problem *p = &w->node->whole->node->bucket_health->problems[BUCKET_READS];

    return p->since_ms ? p->text : "";
}

static const struct FetchResponse_PartitionData *fetch_once(struct world *w, int offset)
{
    return node_fetched(node_request(w->node, 0, VERSION, node_fetch_in(w->node, 0, "t", 0, offset, 0, 0)));
}

/* Checks the records, and returns their number. */
static int fetch_from(struct world *w, int offset)
{
    return node_records(w->node, fetch_once(w, offset), offset, offset);
}

static void read_records(struct world *w, int from, int to)
{
    for (const int64_t began = now_ms(w); from < to; from += fetch_from(w, from))
        CHECK(now_ms(w) - began < 30000);
}

static struct FetchRequest *fetch_all_in(struct world *w)
{
    return WIRE_BUILD(&w->node->requests[0], Fetch, .topic = "t", .partitions = w->share.partitions,
                      .max_wait_ms = 5000, .min_bytes = 1, .partition_max_bytes = BLOCK_BYTES);
}

static const struct FetchResponse_PartitionData *fetch_all(struct world *w)
{
    return ((const struct FetchResponse *)node_request(w->node, 0, VERSION, fetch_all_in(w)))
        ->responses.v->partitions.v;
}

/* A fetch gets the batch of any offset first, after three round trips at most. It waits for those although its max.wait is 0. */
TEST(tier_reading, any_offset_is_found)
{
    struct world w;

    begin(&w, 1, NULL);
    produce(&w, 0, 100, 1000);
    move_to_bucket(&w);
    for (int offset = 99; offset >= 0; offset--) {
        const int64_t began = now_ms(&w);
        const struct FetchResponse_PartitionData *got = fetch_once(&w, offset);
        struct batch_view first;

        CHECK(now_ms(&w) - began < 4 * ROUND_TRIP_MS);
        CHECK_EQ(batch_view(got->records, &first), E_OK);
        CHECK_EQ(first.base_offset, offset);
        CHECK_EQ(got->log_start_offset, 0);
        sim_cache_drop(w.node->sim, 1, "/data/0");
    }
    CHECK_EQ(w.gets, 3);
    end(&w);
}

/* A reader in sequence needs far fewer round trips than blocks, but one that jumps causes no download beyond its own blocks. */
TEST(tier_reading, only_a_sequence_is_read_ahead)
{
    enum { BLOCKS = 40 };
    struct world w;
    int64_t began;

    begin_with_blocks(&w, BLOCKS, NULL);
    for (int block = 0; block < BLOCKS; block += 8)
        CHECK(fetch_from(&w, block * PER_BLOCK) > 0);
    node_run(w.node, 1000);
    CHECK(cache_bytes(&w) <= BLOCKS / 8 * BLOCK_BYTES);
    node_run(w.node, 310000);
    CHECK_EQ(cache_bytes(&w), 0);
    began = now_ms(&w);
    read_records(&w, 0, BLOCKS * PER_BLOCK);
    CHECK(now_ms(&w) - began < BLOCKS / 3 * ROUND_TRIP_MS);
    end(&w);
}

/* A long sequence leaves only its last blocks in the cache. */
TEST(tier_reading, a_sequence_does_not_fill_the_cache)
{
    enum { BLOCKS = 30 };
    struct world w;

    begin_with_blocks(&w, BLOCKS, NULL);
    read_records(&w, 0, BLOCKS * PER_BLOCK);
    CHECK(cache_bytes(&w) <= 17 * BLOCK_BYTES);
    w.gets = 0;
    read_records(&w, BLOCKS / 2 * PER_BLOCK, BLOCKS * PER_BLOCK);
    CHECK_EQ(w.gets, 0);
    end(&w);
}

/* If much was read ahead for a reader who has left, others soon get that room. */
TEST(tier_reading, unused_blocks_make_way)
{
    struct world w;

    begin_with_blocks(&w, 7, "bucket.cache.bytes=7000000");
    read_records(&w, 0, 2 * PER_BLOCK);
    node_run(w.node, 20000);
    CHECK(cache_bytes(&w) > 3 * BLOCK_BYTES);
    node_run(w.node, 20000);
    CHECK(cache_bytes(&w) < 3 * BLOCK_BYTES);
    end(&w);
}

/* One serving loop may use the whole cache, until another one needs its part. */
TEST(tier_reading, only_loops_with_readers_divide_the_cache)
{
    enum { BLOCKS = 7 };
    struct world w;

    begin(&w, 2, "bucket.cache.bytes=8000000");
    produce(&w, 0, BLOCKS * PER_BLOCK, LARGE);
    produce(&w, 1, 1, 100);
    move_to_bucket(&w);
    restart_with(&w, "num.serving.threads=4");
    read_records(&w, 0, BLOCKS * PER_BLOCK);
    CHECK(cache_bytes(&w) > BLOCKS * PER_BLOCK * LARGE);
    CHECK_EQ(node_offset(w.node, "t", 1, 0), 0);
    node_run(w.node, 1100);
    CHECK(cache_bytes(&w) <= 4000000);
    end(&w);
}

/* A long catalog has pages, which cost the first record one more round trip. Reading ahead passes them, and many small runs. */
TEST(tier_reading, a_page_costs_one_round_trip)
{
    enum { RUNS = 270 };
    struct world w;
    int64_t began;

    begin(&w, 1, NULL);
    for (int i = 0; i < RUNS; i++) {
        produce(&w, 0, 1, 100);
        move_to_bucket(&w);
    }
    began = now_ms(&w);
    CHECK_EQ(fetch_from(&w, 0), 1);
    CHECK_EQ(w.gets, 4);
    CHECK(now_ms(&w) - began < 5 * ROUND_TRIP_MS);
    read_records(&w, 1, RUNS);
    CHECK(now_ms(&w) - began < RUNS / 3 * ROUND_TRIP_MS);
    end(&w);
}

/* An upload makes a new catalog, which only the new records need. */
TEST(tier_reading, a_new_catalog_keeps_the_cache)
{
    struct world w;

    begin_with_blocks(&w, 1, NULL);
    read_records(&w, 0, PER_BLOCK);
    produce(&w, 0, 1, 100);
    move_to_bucket(&w);
    read_records(&w, 0, PER_BLOCK);
    CHECK_EQ(w.gets, 0);
    CHECK_EQ(fetch_from(&w, PER_BLOCK), 1);
    end(&w);
}

/* A fetch returns its local records at once. The download goes on without it, so its next fetch has the old records too. */
TEST(tier_reading, hot_and_cold_partitions_both_go_on)
{
    const struct FetchResponse_PartitionData *got;
    struct world w;
    int64_t began;

    begin_with_blocks(&w, 1, "bucket.cache.bytes=0");
    produce(&w, 1, 1, 100);
    began = now_ms(&w);
    got = fetch_all(&w);
    CHECK(now_ms(&w) - began < ROUND_TRIP_MS);
    CHECK_EQ(node_records(w.node, &got[0], 0, 0), 0);
    CHECK_EQ(node_records(w.node, &got[1], 0, 0), 1);
    node_run(w.node, 10000);
    CHECK_EQ(node_records(w.node, fetch_all(&w), 0, 0), PER_BLOCK);
    end(&w);
}

/* A session's later request gets the records that its first one has missed, without naming the partition again. */
TEST(tier_reading, a_session_remembers_a_cold_partition)
{
    const struct FetchResponse *out;
    struct FetchRequest *in;
    struct world w;
    int32_t session;

    begin_with_blocks(&w, 1, "remote.fetch.max.wait.ms=1");
    in = node_fetch_in(w.node, 0, "t", 0, 0, 0, 0);
    in->session_epoch = 0;
    out = node_request(w.node, 0, VERSION, in);
    CHECK_EQ(node_records(w.node, node_fetched(out), 0, 0), 0);
    session = out->session_id;
    in = node_fetch_in(w.node, 0, "t", 0, 0, INT32_MAX, INT32_MAX);
    in->session_id = session;
    in->session_epoch = 1;
    in->topics.n = 0;
    CHECK_EQ(node_records(w.node, node_fetched(node_request(w.node, 0, VERSION, in)), 0, 0), PER_BLOCK);
    end(&w);
}

static void send_search_of_all(struct world *w, int32_t timeout_ms)
{
    node_send(w->node, 2, -1,
              WIRE_BUILD(&w->node->requests[2], ListOffsets, .topic = "t", .partitions = w->share.partitions,
                         .timestamp = 0, .timeout_ms = timeout_ms));
}

/* While the bucket is silent, other partitions of the same request are served, and the node stops without waiting for it. */
TEST(tier_reading, a_silent_bucket_delays_nothing_else)
{
    const struct ListOffsetsResponse *found;
    struct world w;
    int64_t began;

    begin_with_blocks(&w, 1, "remote.fetch.max.wait.ms=60000");
    produce(&w, 1, 1, 100);
    s3_server_outage(w.server, S3_ALL_NODES, S3_SILENT);
    CHECK_STR(share_fetch_next(&w.share, 1), "0-0x1");
    send_search_of_all(&w, 500);
    found = node_wait(w.node, 2, 2000);
    CHECK_EQ(found->topics.v->partitions.v[0].error_code, err_wire(E_REQUEST_TIMED_OUT));
    CHECK_EQ(found->topics.v->partitions.v[1].offset, 0);
    send_search_of_all(&w, 0);
    node_send(w.node, 3, VERSION, node_fetch_in(w.node, 3, "t", 0, 0, 0, 0));
    node_run(w.node, 100);
    began = now_ms(&w);
    node_world_stop(w.node);
    CHECK(w.node->whole->stopped_at / NS_PER_MS - began < 500);
    end(&w);
}

static void check_fetches_stay_empty(struct world *w)
{
    const int64_t began = now_ms(w);

    w->gets = 0;
    for (int i = 0; i < 10; i++)
        CHECK_EQ(fetch_from(w, 0), 0);
    CHECK(now_ms(w) - began >= 4900);
    CHECK(w->gets <= 14);
    send_search_of_all(w, 0);
    CHECK_EQ(
        ((const struct ListOffsetsResponse *)node_wait(w->node, 2, 1000))->topics.v->partitions.v->error_code,
        err_wire(E_KAFKA_STORAGE_ERROR));
}

static void flip_packs(struct world *w)
{
    for (int i = 0; i < s3_server_count(w->server); i++)
        if (s3_server_at(w->server, i)->content.len > LARGE)
            s3_server_at(w->server, i)->content.p[LARGE] ^= 1;
}

/* Readers wait for a damaged object, at a slow pace, and the operator is told until it is whole again. */
TEST(tier_reading, damage_in_the_bucket_is_reported_and_not_skipped)
{
    struct world w;

    begin_with_blocks(&w, 2, NULL);
    flip_packs(&w);
    check_fetches_stay_empty(&w);
    CHECK(strstr(problem(&w), "offsets 0 to 3 of t-0"));
    CHECK_EQ(fetch_from(&w, PER_BLOCK), PER_BLOCK);
    flip_packs(&w);
    read_records(&w, 0, PER_BLOCK);
    CHECK_STR(problem(&w), "");
    end(&w);
}

/* A reader of later records, which are whole, doesn't end the report of the damaged ones. */
TEST(tier_reading, other_records_do_not_end_the_report)
{
    struct world w;

    begin_with_blocks(&w, 2, NULL);
    flip_packs(&w);
    check_fetches_stay_empty(&w);
    CHECK_EQ(fetch_from(&w, PER_BLOCK), PER_BLOCK);
    CHECK(strstr(problem(&w), "offsets 0 to 3 of t-0"));
    end(&w);
}

/* So they do if the broker has the wrong bucket, or none. */
TEST(tier_reading, a_broker_without_the_objects_lets_readers_wait)
{
    struct world w;

    begin_with_blocks(&w, 1, NULL);
    restart_with(&w, "bucket.url=s3://" S3_SERVER_BUCKET "/other");
    check_fetches_stay_empty(&w);
    CHECK(*problem(&w));
    restart_with(&w, "bucket.url=");
    check_fetches_stay_empty(&w);
    end(&w);
}

static struct partition *first_partition(const struct world *w)
{
    return partition_find_loaded(w->node->whole->node->serving->v[0]->partitions,
                                 &(struct partition_id){w->share.topic, 0});
}

/* So they do if older metadata lacks the uploads of records that the log has deleted. */
TEST(tier_reading, a_hole_below_the_local_start_is_not_skipped)
{
    struct world w;

    begin_with_blocks(&w, 1, NULL);
    share_set_for_topic(&w.share, "remote.log.copy.disable", "true");
    ((struct image_tier *)partition_tier(first_partition(&w)))->end = 0;
    check_fetches_stay_empty(&w);
    CHECK(strstr(problem(&w), "neither"));
    ((struct image_tier *)partition_tier(first_partition(&w)))->end = PER_BLOCK;
    end(&w);
}

/* The report of unreadable records ends when the operator gives them up. */
TEST(tier_reading, deleted_records_are_no_problem)
{
    struct world w;

    begin_with_blocks(&w, 2, NULL);
    flip_packs(&w);
    check_fetches_stay_empty(&w);
    CHECK(*problem(&w));
    (void)node_delete_records(w.node, "t", 0, PER_BLOCK);
    node_run(w.node, 1500);
    CHECK_STR(problem(&w), "");
    end(&w);
}

/* Readers of many partitions all get their records from a cache of one block, and from one with few descriptors. */
TEST(tier_reading, many_readers_share_a_tiny_cache)
{
    enum { PARTITIONS = 30 };
    static const char *const SIZES[] = {"bucket.cache.bytes=0", "bucket.cache.bytes=1000000000"};
    struct world w;

    begin(&w, PARTITIONS, NULL);
    for (int p = 0; p < PARTITIONS; p++)
        produce(&w, p, 1, 1000);
    move_to_bucket(&w);
    sim_files_max(w.node->sim, 256);
    for (int i = 0; i < 2; i++) {
        uint32_t served = 0;

        restart_with(&w, SIZES[i]);
        for (const int64_t began = now_ms(&w); served != (1U << PARTITIONS) - 1; node_run(w.node, 10)) {
            const struct FetchResponse_PartitionData *got = fetch_all(&w);

            for (int p = 0; p < PARTITIONS; p++)
                served |= (uint32_t)node_records(w.node, &got[p], 0, 0) << p;
            CHECK(cache_bytes(&w) < (i == 0 ? 2000 : 10000));
            CHECK(now_ms(&w) - began < 10000);
        }
    }
    send_search_of_all(&w, 0);
    (void)node_wait(w.node, 2, PARTITIONS * ROUND_TRIP_MS / 2); /* several at a time */
    end(&w);
}

struct on_loop {
    struct msg msg;
    struct world *world;
    int64_t at;
};

static void run_on_loop(struct world *w, msg_fn run, int64_t at)
{
    struct on_loop call = {.world = w, .at = at};

    loop_post(w->node->whole->node->serving->v[0]->loop, &call.msg, run);
    node_run(w->node, 1);
}

static void ask_as_other_user(struct msg *msg)
{
    const struct on_loop *call = container_of(msg, struct on_loop, msg);
    const struct span_content *block;

    for (int64_t offset = 0; offset < call->at; offset++)
        (void)tier_cache_find_block(first_partition(call->world), &(struct read_terms){.user = 7}, offset,
                                    &block);
}

/* A user who asks for more blocks than the cache holds, and reads none, doesn't make another one wait. */
TEST(tier_reading, users_take_turns)
{
    struct world w;
    int64_t began;

    begin_with_blocks(&w, 7, "bucket.cache.bytes=3000000");
    CHECK(fetch_from(&w, 0) > 0);
    run_on_loop(&w, ask_as_other_user, 6 * PER_BLOCK);
    began = now_ms(&w);
    CHECK(fetch_from(&w, 6 * PER_BLOCK) > 0);
    CHECK(now_ms(&w) - began < 2 * ROUND_TRIP_MS);
    for (int offset = 0; offset < 7 * PER_BLOCK; offset += fetch_from(&w, offset))
        CHECK(cache_bytes(&w) <= 3000000 && now_ms(&w) - began < 10000);
    end(&w);
}

static void damage_first_block(struct msg *msg)
{
    const struct on_loop *call = container_of(msg, struct on_loop, msg);
    const struct span_content *block;

    CHECK_EQ(tier_cache_find_block(first_partition(call->world), &(struct read_terms){0}, 0, &block), E_OK);
    CHECK_EQ(file_write(block->file, call->at, &SLICE("?"), 1), E_OK);
}

/* What the disk has changed in the cache is never sent, not even an offset, which no batch's CRC covers. It is downloaded again. */
TEST(tier_reading, a_damaged_cache_heals)
{
    struct world w;

    begin_with_blocks(&w, 1, NULL);
    for (int at = 7; at < PER_BLOCK * LARGE; at += 2 * LARGE) {
        CHECK_EQ(fetch_from(&w, 0), PER_BLOCK);
        run_on_loop(&w, damage_first_block, at);
        CHECK_EQ(fetch_once(&w, 0)->error_code, err_wire(E_KAFKA_STORAGE_ERROR));
    }
    CHECK_EQ(fetch_from(&w, 0), PER_BLOCK);
    end(&w);
}

/* The cache gives its space back when the disk fills up, and after a crash. */
TEST(tier_reading, the_cache_yields_its_space)
{
    struct world w;
    int64_t used;

    begin_with_blocks(&w, 7, NULL);
    node_run(w.node, 2000);
    used = sim_disk_used(w.node->sim, 1);
    read_records(&w, 0, 7 * PER_BLOCK);
    sim_disk_limit(w.node->sim, 1, used + 10 * BLOCK_BYTES);
    node_run(w.node, 2000);
    CHECK(cache_bytes(&w) <= 2 * BLOCK_BYTES);
    read_records(&w, 0, 7 * PER_BLOCK);
    CHECK_EQ(sim_file_put(w.node->sim, 1, "/data/0/weir-cache.1", "x", 1), E_OK);
    share_world_restart(&w.share);
    CHECK(sim_disk_used(w.node->sim, 1) < used + LARGE);
    CHECK_EQ(sim_file_size(w.node->sim, 1, "/data/0/weir-cache.1"), -1);
    end(&w);
}

/* Downloads keep to remote.log.manager.fetch.max.bytes.per.second. */
TEST(tier_reading, the_quota_holds)
{
    struct world w;
    int64_t began;

    begin_with_blocks(&w, 10, "remote.log.manager.fetch.max.bytes.per.second=1000000");
    began = now_ms(&w);
    read_records(&w, 0, 10 * PER_BLOCK);
    CHECK(now_ms(&w) - began > 6000 && now_ms(&w) - began < 12000);
    end(&w);
}

/* A search finds each record by its time, in any run or in the log. One for a recent time sends no request. */
TEST(tier_reading, searches_cover_the_bucket_and_the_log)
{
    enum { TIERED = 12 };
    int64_t times[TIERED + 1];
    struct world w;

    begin(&w, 1, "bucket.cache.bytes=0");
    for (int i = 0; i <= TIERED; i++) {
        times[i] = produce(&w, 0, 1, LARGE);
        if (i % 6 == 5)
            move_to_bucket(&w);
    }
    CHECK_EQ(node_offset(w.node, "t", 0, times[TIERED]), TIERED);
    CHECK_EQ(w.gets, 0);
    for (int i = 0; i < TIERED; i++)
        CHECK_EQ(node_offset(w.node, "t", 0, times[i] - i % 2), i);
    CHECK_EQ(node_offset(w.node, "t", 0, LARGEST_TIMESTAMP), TIERED);
    move_to_bucket(&w);
    sim_wall_jump(w.node->sim, 1, -60000);
    produce(&w, 0, 1, 100);
    CHECK_EQ(node_offset(w.node, "t", 0, LARGEST_TIMESTAMP), TIERED);
    end(&w);
}

/* Once all tiered records are deleted, ListOffsets names no latest tiered offset. */
TEST(tier_reading, an_emptied_tier_has_no_latest_offset)
{
    enum { LATEST_TIERED = -5 };
    struct world w;

    begin_with_blocks(&w, 1, NULL);
    CHECK_EQ(node_offset(w.node, "t", 0, LATEST_TIERED), PER_BLOCK - 1);
    (void)node_delete_records(w.node, "t", 0, PER_BLOCK);
    node_run(w.node, 1500);
    CHECK_EQ(node_offset(w.node, "t", 0, LATEST_TIERED), -1);
    end(&w);
}

/* Appends a record of a transaction, two blocks of other records, and the marker. */
static void produce_around_aborted(struct world *w)
{
    struct wire_request *request = &w->node->requests[0];
    const struct InitProducerIdResponse *init;
    struct txn_producer producer;

    (void)node_request(w->node, 0, COORDINATOR_VERSION, txn_coordinator_request(request));
    node_run(w->node, 1000);
    init = node_request(w->node, 0, INIT_VERSION, txn_init_request(request, 5000));
    producer = (struct txn_producer){init->producer_id, init->producer_epoch};
    CHECK_EQ(txn_add_error(node_request(w->node, 0, ADD_VERSION, txn_add_request(request, producer, "t"))),
             0);
    CHECK_EQ(node_produce(w->node, "t", 0,
                          &(struct node_batch){producer.id, producer.epoch, .n = 1, .transactional_id = "x"})
                 ->error_code,
             0);
    produce(w, 0, 2 * PER_BLOCK, LARGE);
    node_run(w->node, 20000);
}

/* With read_committed, consumers and share groups learn of an abort from the block that has its first record. */
TEST(tier_reading, aborted_transactions_stay_aborted)
{
    enum { MARKER = 2 * PER_BLOCK + 1 };
    struct world w;

    begin(&w, 1, NULL);
    produce_around_aborted(&w);
    produce(&w, 0, 1, 100);
    move_to_bucket(&w);
    share_set(&w.share, "share.isolation.level", "read_committed");
    CHECK_STR(share_fetch_next(&w.share, 1), "1-4x1");
    for (int offset = 0; offset <= MARKER + 1; offset++) {
        const void *in = WIRE_BUILD(&w.node->requests[0], Fetch, .topic = "t", .offset = offset,
                                    .max_bytes = 1 << 20, .read_committed = true);

        CHECK_EQ(node_fetched(node_request(w.node, 0, VERSION, in))->aborted_transactions.n,
                 offset <= MARKER);
    }
    end(&w);
}

/* So they do if the first record is in the bucket, and the marker only in the log. */
TEST(tier_reading, an_abort_reaches_across_the_local_start)
{
    enum { MARKER = 2 * PER_BLOCK + 1 };
    struct world w;

    begin(&w, 1, NULL);
    share_set_for_topic(&w.share, "segment.bytes", "1048576");
    share_set_for_topic(&w.share, "remote.storage.enable", "true");
    share_set_for_topic(&w.share, "local.retention.bytes", "1");
    produce_around_aborted(&w);
    CHECK(partition_local_start(first_partition(&w)) > 0);
    CHECK(partition_tier(first_partition(&w))->end < MARKER);
    node_world_stop(w.node);
    start_node(&w);
    for (int offset = 0; offset <= MARKER; offset++) {
        const void *in = WIRE_BUILD(&w.node->requests[0], Fetch, .topic = "t", .offset = offset,
                                    .max_bytes = 1 << 20, .read_committed = true);
        const struct FetchResponse_PartitionData *got = node_fetched(node_request(w.node, 0, VERSION, in));

        CHECK_EQ(got->aborted_transactions.n, 1);
        CHECK_EQ(got->aborted_transactions.v->first_offset, 0);
    }
    end(&w);
}

/* A dead letter gets the copy of its record, even if that has to wait for the bucket. */
TEST(tier_reading, a_dead_letter_copies_a_tiered_record)
{
    struct world w;

    begin(&w, 1, NULL);
    share_set(&w.share, "errors.deadletterqueue.topic.name", "dlq.t");
    share_set(&w.share, "errors.deadletterqueue.copy.record.enable", "true");
    CHECK_EQ(node_topic(w.node, "dlq.t", 1,
                        &(struct node_setting){"errors.deadletterqueue.group.enable", "true"}, 1),
             0);
    produce(&w, 0, 3, 100);
    CHECK_STR(share_fetch_next(&w.share, 1), "0-2x1");
    move_to_bucket(&w);
    s3_server_outage(w.server, S3_ALL_NODES, S3_REFUSES);
    CHECK_EQ(share_ack(&w.share, 1, 0, 2, ACK_REJECT), 0);
    node_run(w.node, 10000);
    CHECK_EQ(node_offset(w.node, "dlq.t", 0, -1), 0);
    s3_server_calm(w.server);
    node_run(w.node, 10000);
    CHECK_EQ(node_records(w.node,
                          node_fetched(node_request(w.node, 0, VERSION,
                                                    node_fetch_in(w.node, 0, "dlq.t", 0, 0, 0, 0))),
                          0, 0),
             3);
    end(&w);
}

/* A topic that was once compacted has offsets without a batch. A fetch of those gets the next batch. */
TEST(tier_reading, gaps_of_compaction_are_passed)
{
    struct batch_view first;
    struct world w;

    begin(&w, 1, "bucket.cache.bytes=0");
    share_set_for_topic(&w.share, "segment.bytes", "1048576");
    produce(&w, 0, 3 * PER_BLOCK + 1, LARGE);
    share_set_for_topic(&w.share, "cleanup.policy", "compact");
    node_run(w.node, 20000);
    share_set_for_topic(&w.share, "cleanup.policy", "delete");
    move_to_bucket(&w);
    for (int offset = 0; offset < 3 * PER_BLOCK; offset++) {
        CHECK_EQ(batch_view(fetch_once(&w, offset)->records, &first), E_OK);
        CHECK_EQ(first.base_offset,
                 offset / PER_BLOCK * PER_BLOCK + PER_BLOCK - 1); /* the last of its segment */
    }
    end(&w);
}

struct rewrite {
    struct msg msg;
    struct pool_job job;
    struct pool_queue queue;
    struct node *node;
    struct slice catalog; /* in the image */
    const char *layout;
};

static void write_runs(struct pack_writer *pack, const struct tier_catalog *catalog, struct slice batches,
                       const char *layout)
{
    struct batch_view v = {.last_offset = -1};

    for (; *layout; layout++) {
        if (*layout == '[')
            pack_begin_run(pack, catalog->topic, 0, 0, v.last_offset + 1);
        else if (*layout == ']')
            pack_end_run(pack, v.last_offset + 1);
        else
            CHECK_OK(batch_next(&batches, &v));
        if (*layout == 'x')
            pack_add_batches(pack, slice_of(v.p, v.len));
    }
}

static void run_rewrite(struct pool_job *job)
{
    struct rewrite *r = container_of(job, struct rewrite, job);
    struct bucket_call call = {.bucket = r->node->bucket, .heap = r->node->heap};
    struct pack_writer *pack = pack_writer_new(call.heap);
    struct bytes buffer = {.heap = call.heap};
    char name[BUCKET_NAME_MAX];
    struct tier_catalog catalog;
    struct object_ref ref;
    struct slice batches;
    struct arena a;

    arena_init(&a, call.heap, SIZE_MAX);
    CHECK(object_ref_decode(r->catalog, &ref));
    CHECK_OK(tier_catalog_read(&call, &ref, &a, &catalog));
    CHECK_OK(runs_read(&call, catalog.tail.v, 1, &buffer, &batches));
    CHECK_OK(bucket_remove(&call, object_name(&catalog.tail.v->index.id, name)));
    write_runs(pack, &catalog, batches, r->layout);
    catalog.tail.n = 0;
    CHECK_OK(pack_upload(&call, pack, ref.id.stamp, &a, &catalog.tail));
    CHECK_OK(tier_catalog_write(&call, ref.id.stamp, &a, &catalog, &ref));
    object_ref_encode(&ref, r->catalog.p);
    pack_writer_drop(pack);
    bytes_drop(&buffer);
    arena_drop(&a);
}

static void end_rewrite(struct msg *call)
{
    container_of(call, struct rewrite, job.call)->layout = NULL;
}

static void begin_rewrite(struct msg *msg)
{
    struct rewrite *r = container_of(msg, struct rewrite, msg);

    pool_queue_init(&r->queue, r->node->pool, 1);
    pool_call(r->node->serving->v[0]->loop, &r->queue, &r->job, run_rewrite, end_rewrite);
}

/* Replaces the only run of t-0, and removes its pack. In `layout`, brackets enclose a run, x keeps a batch, and a dot leaves one out. */
static void rewrite_tier(struct world *w, const char *layout)
{
    struct rewrite r = {.node = w->node->whole->node,
                        .catalog = partition_tier(first_partition(w))->catalog,
                        .layout = layout};

    loop_post(r.node->serving->v[0]->loop, &r.msg, begin_rewrite);
    while (r.layout)
        node_run(w->node, 100);
}

/* A gap may end a block, be a whole run, or reach up to the log. Fetches, searches and share groups all pass it. */
TEST(tier_reading, gaps_at_the_end_of_a_run_are_passed)
{
    static const int NEXT[] = {1, 1, 6, 6, 6, 6, 6, 9, 9};
    enum { TIERED = sizeof(NEXT) / sizeof(*NEXT) };

    for (int is_tiny = 0; is_tiny < 2; is_tiny++) {
        int64_t times[TIERED];
        struct batch_view first;
        struct world w;

        begin(&w, 1, is_tiny ? "bucket.cache.bytes=0" : NULL);
        for (int i = 0; i < TIERED; i++)
            times[i] = produce(&w, 0, 1, 100);
        move_to_bucket(&w);
        produce(&w, 0, 1, 100);
        rewrite_tier(&w, "[.][x.][..][.x.][.]");
        for (int offset = 0; offset < TIERED; offset++) {
            CHECK_OK(batch_view(fetch_once(&w, offset)->records, &first));
            CHECK_EQ(first.base_offset, NEXT[offset]);
            CHECK_EQ(node_offset(w.node, "t", 0, times[offset]), NEXT[offset]);
        }
        for (int i = 0; !strstr(share_fetch_next(&w.share, 1), "9x1"); i++)
            CHECK(i < 2);
        end(&w);
    }
}

/* If an operator installs a catalog with other objects for the same offsets, no reader goes on waiting for the old ones. */
TEST(tier_reading, a_replaced_pack_is_found)
{
    struct world w;

    begin_with_blocks(&w, 2, NULL);
    read_records(&w, 0, PER_BLOCK);
    rewrite_tier(&w, "[xxxxxxxx]");
    read_records(&w, PER_BLOCK, 2 * PER_BLOCK);
    end(&w);
}
