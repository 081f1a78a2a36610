/* Writes and fetches of more partitions than there are descriptors for. */
#include "broker/node/node.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/Produce.h"
#include "tests/unit/broker/services/share/share_world.h"
#include "tests/unit/broker/support/replicated_topic.h"

enum { FILES_MAX = 256, WIDE = 300 };

static const char *const one_loop[] = {"num.serving.threads=1"};

/* Repeats the request's batch for all partitions. */
static const void *widen(const struct ProduceRequest *in, struct arena *a)
{
    struct ProduceRequest_TopicProduceData *topic = in->topic_data.v;
    const struct slice records = topic->partition_data.v[0].records;

    PROTO_ARRAY_NEW(a, ProduceRequest_PartitionProduceData, topic->partition_data, WIDE);
    for (int p = 0; p < WIDE; p++)
        topic->partition_data.v[p] =
            (struct ProduceRequest_PartitionProduceData){.index = p, .records = records};
    return in;
}

static void check_all_written(const struct ProduceResponse *out)
{
    for (int p = 0; p < WIDE; p++)
        CHECK_EQ(out->responses.v[0].partition_responses.v[p].error_code, 0);
}

static void send_wide_write(struct node_world *w)
{
    const void *in;

    node_produce_make(w, 1, "t", 0, -1, &(struct node_batch){.producer_id = -1, .n = 1}, &in);
    node_send(w, 1, 12, widen(in, &w->requests[1].arena));
}

/* A wide write to a durable topic waits for syncs instead of opening more files, and a small one overtakes it. */
TEST(descriptors, a_wide_durable_write_keeps_few_files_open)
{
    struct node_world *w = node_world_new(1, 1, one_loop, 1);

    node_world_stop(w);
    sim_files_max(w->sim, FILES_MAX);
    node_world_start(w);
    CHECK_EQ(node_topic(w, "t", WIDE, &(struct node_setting){"log.durable", "true"}, 1), 0);
    send_wide_write(w);
    check_all_written(node_wait(w, 1, 30000));
    sim_disk_hang(w->sim, 1, "/data/0/t-", false);
    send_wide_write(w);
    node_run(w, 200);
    CHECK(sim_files_open(w->sim, 1) < FILES_MAX / 3);
    sim_disk_hang(w->sim, 1, NULL, false);
    CHECK_EQ(node_produce(w, "t", WIDE - 1, &(struct node_batch){.producer_id = -1, .n = 1})->base_offset, 1);
    check_all_written(node_wait(w, 1, 30000));
    node_world_drop(w);
}

static int count_fetched_by_follower(struct three_nodes *w, struct uuid topic)
{
    const int64_t epoch = image_broker(w->v[0]->node->serving->v[0]->image, 2)->reg.epoch;
    const void *in = WIRE_BUILD(&w->requests[0], Fetch, .topic_id = topic, .partitions = WIDE,
                                .partition_max_bytes = 1000, .follower = 2, .follower_epoch = epoch);
    const struct FetchResponse *out = three_nodes_request(w, 0, in);
    int n = 0;

    for (int p = 0; p < WIDE; p++)
        n += out->responses.v[0].partitions.v[p].records.len > 0;
    return n;
}

/* A follower gets a limited number of partitions at a time, pauses while its syncs hang, and then copies everything. */
TEST(descriptors, a_follower_copies_a_wide_write_in_portions)
{
    struct three_nodes w;
    struct uuid t;

    three_nodes_init_with(&w, 1, one_loop, 1);
    sim_files_max(w.sim, FILES_MAX);
    t = three_nodes_topic(&w, WIDE, 2, "log.durable", "true");
    for (int round = 0; round < 2; round++) {
        sim_disk_hang(w.sim, 2, round > 0 ? "/data/0/t-" : NULL, false);
        check_all_written(three_nodes_request(
            &w, 0, widen(three_nodes_produce_in(&w, 0, t, 0, 1, 1), &w.requests[0].arena)));
        three_nodes_run(&w, 500);
        CHECK(round == 0 ||
              three_nodes_replica_size(&w, 1, WIDE - 1) < three_nodes_replica_size(&w, 0, WIDE - 1));
        sim_disk_hang(w.sim, 2, NULL, false);
        three_nodes_run(&w, 10000);
        for (int p = 0; p < WIDE; p++)
            CHECK_EQ(three_nodes_replica_size(&w, 1, p), three_nodes_replica_size(&w, 0, p));
    }
    CHECK_EQ(count_fetched_by_follower(&w, t), 64);
    three_nodes_drop(&w);
}

/* Near its limit a user's ShareFetch gets one partition, and at the limit none. No record is locked without being delivered. */
TEST(descriptors, a_share_fetch_takes_fewer_partitions)
{
    struct share_world w = share_world_new(3, NULL, 0);
    struct accounts *all = w.node->whole->node->accounts;
    struct account *member = account_open(all, SLICE(ANONYMOUS_USER));
    const int64_t part = io_files_max(w.node->whole->io) / 8 / 32;

    account_unref(account_open(all, SLICE("bob"))); /* a login */
    for (int p = 0; p < 3; p++)
        share_produce(&w, p, 1);
    account_charge(member, ACCOUNT_FILES, 27 * part);
    CHECK_STR(share_fetch_next(&w, 1), "");
    account_charge(member, ACCOUNT_FILES, -3 * part);
    for (int p = 0; p < 3; p++)
        CHECK_STR(share_fetch_next(&w, 1), "0-0x1");
    account_charge(member, ACCOUNT_FILES, -24 * part);
    CHECK_EQ(accounts_used(all, ACCOUNT_FILES), 0);
    account_unref(member);
    node_world_drop(w.node);
}
