/* Damage that no batch's CRC shows: a wrong leader epoch in the recovered tail (log/manifest.h), and a valid batch of another log that
 * the manifest covers. On whole nodes. */
#include "base/compression/codec.h"
#include "proto/bigend.h"
#include "proto/schema/Produce.h"
#include "proto/schema/Scrub.h"
#include "proto/scrub_codes.h"
#include "tests/unit/broker/support/replicated_topic.h"

#define FOLDER  "/data/0/t-0"
#define SEGMENT FOLDER "/00000000000000000000.log"
enum { SETTLE_MS = 20000, CHECKPOINT_MS = 62000, SEGMENT_BYTES = 4096 };

struct cluster {
    struct three_nodes nodes;
    struct uuid topic;
    int n_replicas;
};

static void cluster_init(struct cluster *c, int n_replicas, const char *policy)
{
    three_nodes_init(&c->nodes, 1);
    c->n_replicas = n_replicas;
    c->topic = three_nodes_topic(&c->nodes, 1, n_replicas, "message.timestamp.type", "LogAppendTime");
    three_nodes_set(&c->nodes, "cleanup.policy", policy);
}

static void produce(struct cluster *c, int n_batches)
{
    for (int i = 0; i < n_batches; i++)
        three_nodes_produce(&c->nodes, 0, c->topic, 0, 1);
    three_nodes_run(&c->nodes, 2000);
}

/* `nodes` has a digit for each. */
static void kill_nodes(struct cluster *c, const char *nodes)
{
    for (; *nodes; nodes++)
        weir_node_crash(c->nodes.v[*nodes - '0'], SIM_PROCESS);
}

static void stop_nodes(struct cluster *c, const char *nodes)
{
    for (const char *at = nodes; *at; at++)
        weir_node_stop(c->nodes.v[*at - '0']);
    for (; *nodes; nodes++)
        CHECK(sim_run(c->nodes.sim, weir_node_over, c->nodes.v[*nodes - '0'], 3 * SETTLE_MS * NS_PER_MS));
}

static void start_nodes(struct cluster *c, const char *nodes)
{
    for (; *nodes; nodes++)
        weir_node_start(c->nodes.v[*nodes - '0']);
    three_nodes_run(&c->nodes, SETTLE_MS);
}

static void update_crc(uint8_t *batch, size_t len)
{
    put_be32(batch + BATCH_MAGIC_AT + 1, crc32c(0, batch + BATCH_CRC_FROM, len - BATCH_CRC_FROM));
}

/* Gives node 0 misdirected batches at these offsets. All batches have one record, and the same size. */
static void put_misdirected_batches(struct cluster *c, size_t first, size_t end)
{
    uint8_t bytes[SEGMENT_BYTES];
    struct batch_view v;
    size_t len;

    CHECK_OK(sim_file_read(c->nodes.sim, 1, SEGMENT, 0, bytes, sizeof(bytes), &len));
    CHECK_OK(batch_view(slice_of(bytes, len), &v));
    for (size_t offset = first; offset < end; offset++) {
        uint8_t *batch = memmove(bytes + offset * v.len, bytes, v.len);

        put_be64(batch, offset);
        batch[v.len - 2]++;
        update_crc(batch, v.len);
    }
    CHECK_OK(sim_file_put(c->nodes.sim, 1, SEGMENT, bytes, max(len, end * v.len)));
}

struct digest {
    struct sim *sim;
    int node;
    const char *prefix;
    uint32_t sum;
};

static void add_file(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct digest *d = arg;
    uint8_t bytes[SEGMENT_BYTES];
    struct slice rest = {bytes, 0};
    struct batch_view v;

    if (!strstr(path, d->prefix) || strcmp(path + strlen(path) - strlen(".log"), ".log") != 0)
        return;
    CHECK_OK(sim_file_read(d->sim, d->node, path, 0, bytes, sizeof(bytes), &rest.len));
    while (!batch_next(&rest, &v))
        d->sum += v.count > 0 ? crc32c(0, v.p, v.len) : 0;
}

/* Of the records in some files of node i, wherever it has rolled. */
static uint32_t digest_files(struct cluster *c, int i, const char *prefix)
{
    struct digest d = {.sim = c->nodes.sim, .node = i + 1, .prefix = prefix};

    sim_files(d.sim, d.node, "/data/0", add_file, &d);
    return d.sum;
}

static void check_all_have_and_drop(struct cluster *c, uint32_t digest)
{
    for (int i = 0; i < c->n_replicas; i++)
        CHECK_EQ(digest_files(c, i, FOLDER), digest);
    three_nodes_drop(&c->nodes);
}

/* After a power cut, the only copy of a record stays although it follows a misdirected batch. */
TEST(unchecked_batches, a_last_copy_may_follow_a_misdirected_batch)
{
    uint8_t bytes[SEGMENT_BYTES];
    struct cluster c;
    uint32_t good;
    size_t len;

    cluster_init(&c, N, "delete");
    produce(&c, 3);
    three_nodes_run(&c.nodes, CHECKPOINT_MS);
    produce(&c, 1);
    good = digest_files(&c, 0, FOLDER);
    CHECK_OK(sim_file_read(c.nodes.sim, 1, SEGMENT, 0, bytes, sizeof(bytes), &len));
    for (int i = 0; i < N; i++) {
        weir_node_crash(c.nodes.v[i], SIM_POWER);
        CHECK_OK(sim_file_put(c.nodes.sim, i + 1, SEGMENT, bytes, i == 0 ? len : len / 4 * 3));
    }
    put_misdirected_batches(&c, 2, 3);
    start_nodes(&c, "012");
    check_all_have_and_drop(&c, good);
}

static void produce_two_keys(struct cluster *c)
{
    struct ProduceRequest *in = three_nodes_produce_in(&c->nodes, 0, c->topic, 0, 1, 2);
    const struct slice batch = in->topic_data.v[0].partition_data.v[0].records;

    *(uint8_t *)memrchr(batch.p, 'k', batch.len) = 'j';
    update_crc(batch.p, batch.len);
    (void)three_nodes_request(&c->nodes, 0, in);
    three_nodes_run(&c->nodes, 2000);
}

/* Only a replica that lags can repair the compacted log of its leader. It catches up through the damaged segment, and is then copied. */
TEST(unchecked_batches, a_damaged_leader_lets_its_only_source_catch_up)
{
    struct cluster c;

    cluster_init(&c, 2, "compact");
    three_nodes_set(&c.nodes, "min.insync.replicas", "1");
    produce_two_keys(&c);
    stop_nodes(&c, "1");
    produce(&c, 1);
    three_nodes_run(&c.nodes, CHECKPOINT_MS); /* the first roll needs a sync */
    three_nodes_set(&c.nodes, "segment.ms", "1000");
    produce(&c, 1);
    three_nodes_run(&c.nodes, CHECKPOINT_MS); /* compaction takes a record out of the first batch */
    CHECK_OK(sim_file_flip(c.nodes.sim, 1, SEGMENT, BATCH_HEAD + 1, 1));
    start_nodes(&c, "1");
    CHECK_EQ(three_nodes_log_count(&c.nodes, 0, TR_damage_repaired), 1);
    three_nodes_drop(&c.nodes);
}

static void set_cut_off(struct cluster *c, const char *nodes, bool is_cut)
{
    for (; *nodes; nodes++)
        for (int id = *nodes - '0' + 1, other = 1; other <= N; other++) {
            sim_partition(c->nodes.sim, id, other, is_cut && other != id);
            sim_partition(c->nodes.sim, other, id, is_cut && other != id);
        }
}

/* A reassignment doesn't wait for a broker that is cut off. That broker keeps its batches until it has compared them with the new replicas. */
TEST(unchecked_batches, a_replica_that_was_not_asked_is_kept_until_it_is_compared)
{
    struct cluster c;
    uint32_t good;

    cluster_init(&c, N, "delete");
    produce(&c, 3);
    good = digest_files(&c, 0, FOLDER);
    set_cut_off(&c, "1", true);
    three_nodes_run(&c.nodes, SETTLE_MS);
    CHECK_EQ(three_nodes_reassign(&c.nodes, 0, (struct ids){(int32_t[]){1, 3}, 2}), 0);
    three_nodes_run(&c.nodes, SETTLE_MS);
    CHECK_EQ(digest_files(&c, 1, FOLDER), good);
    set_cut_off(&c, "1", false);
    three_nodes_run(&c.nodes, 3 * CHECKPOINT_MS);
    CHECK_EQ(digest_files(&c, 1, "-stray/"), 0);
    CHECK_EQ(digest_files(&c, 2, FOLDER), good);
    three_nodes_drop(&c.nodes);
}

static void scrub(struct cluster *c, int8_t action)
{
    struct ScrubRequest *in = wire_in(&c->nodes.requests[0], API_Scrub);

    *in = (struct ScrubRequest){.action = action, .topic = SLICE("t")};
    (void)three_nodes_request(&c->nodes, 0, in);
    three_nodes_run(&c->nodes, 3000);
}

static const bool IS_FULL_AT_FIRST[] = {false, true};

/* The longest log ends with an epoch that no leader has had. It leads without that batch, which no follower would take. */
TEST_EACH(unchecked_batches, a_leader_sets_a_made_up_epoch_aside, IS_FULL_AT_FIRST)
{
    enum { EPOCH_BYTE = 13 };
    struct cluster c;
    int64_t size;
    uint32_t good;

    cluster_init(&c, N, "delete");
    three_nodes_set(&c.nodes, "min.insync.replicas", "2");
    produce(&c, 3);
    kill_nodes(&c, "012");
    put_misdirected_batches(&c, 3, 4);
    good = digest_files(&c, 0, FOLDER);
    size = sim_file_size(c.nodes.sim, 1, SEGMENT);
    put_misdirected_batches(&c, 4, 5);
    CHECK_OK(sim_file_flip(c.nodes.sim, 1, SEGMENT, size + EPOCH_BYTE, 1));
    if (*row)
        sim_disk_limit(c.nodes.sim, 1, sim_disk_used(c.nodes.sim, 1));
    start_nodes(&c, "012");
    CHECK_EQ(three_nodes_log_count(&c.nodes, 0, TR_log_set_aside_waits) > 0, *row);
    sim_disk_limit(c.nodes.sim, 1, -1);
    three_nodes_run(&c.nodes, 2 * SETTLE_MS);
    CHECK(digest_files(&c, 0, "weir-set-aside.committed.") != 0);
    check_all_have_and_drop(&c, good);
}

/* Misdirected batches replace committed ones on a running leader. A follower that lags gets the right ones, and so does the leader. */
TEST(unchecked_batches, a_lagging_follower_gets_the_committed_batches)
{
    struct cluster c;
    uint32_t good;

    cluster_init(&c, N, "delete");
    produce(&c, 1);
    stop_nodes(&c, "2");
    produce(&c, 3);
    good = digest_files(&c, 0, FOLDER);
    put_misdirected_batches(&c, 2, 3);
    start_nodes(&c, "2");
    check_all_have_and_drop(&c, good);
}

/* The longest log has misdirected batches in place of its last two, of which only one has another copy. The follower that lacks that batch
 * gets it from the intact replica's copy, and not from the leader's disk. */
TEST(unchecked_batches, the_shortest_replica_waits_for_the_intact_copy)
{
    struct cluster c;

    cluster_init(&c, N, "delete");
    produce(&c, 2);
    stop_nodes(&c, "2");
    produce(&c, 1);
    stop_nodes(&c, "1");
    produce(&c, 1);
    stop_nodes(&c, "0");
    put_misdirected_batches(&c, 2, 4);
    CHECK_OK(sim_file_flip(c.nodes.sim, 1, SEGMENT, BATCH_HEAD + 1, 1));
    start_nodes(&c, "012");
    check_all_have_and_drop(&c, digest_files(&c, 1, FOLDER));
}

/* A disk has the files from before a truncation, and one right segment from after it. The record before that segment is replaced. */
TEST(unchecked_batches, a_later_epoch_hides_no_fork)
{
    uint8_t bytes[SEGMENT_BYTES];
    struct cluster c;
    size_t len;

    cluster_init(&c, 2, "delete");
    three_nodes_set(&c.nodes, "unclean.leader.election.enable", "true");
    three_nodes_set(&c.nodes, "min.insync.replicas", "1");
    produce(&c, 1);
    stop_nodes(&c, "1");
    produce(&c, 1);
    three_nodes_run(&c.nodes, CHECKPOINT_MS);
    kill_nodes(&c, "0");
    start_nodes(&c, "1");
    CHECK(sim_call(c.nodes.sim, c.nodes.client, LOOP_NET, three_nodes_client_dial, &c.nodes));
    three_nodes_run(&c.nodes, SETTLE_MS);
    for (int i = 0; i < 2; i++)
        three_nodes_produce(&c.nodes, 1, c.topic, 0, 1);
    CHECK_OK(sim_file_read(c.nodes.sim, 2, SEGMENT, 0, bytes, sizeof(bytes), &len));
    len /= 3;
    CHECK_OK(sim_file_put(c.nodes.sim, 1, FOLDER "/00000000000000000002.log", bytes + 2 * len, len));
    start_nodes(&c, "0");
    check_all_have_and_drop(&c, digest_files(&c, 1, FOLDER));
}

static const bool RESTARTS_AGAIN[] = {false, true};

/* One flipped bit gives an old leader's last batch the epoch of the new leader, which has another batch there. The old leader replaces
 * its batch, even if a manifest has covered the wrong epoch meanwhile. */
TEST_EACH(unchecked_batches, a_flipped_epoch_hides_no_fork, RESTARTS_AGAIN)
{
    enum { LAST_EPOCH_BYTE = 15 };
    struct cluster c;
    uint8_t epoch;
    int64_t at;
    size_t len;

    cluster_init(&c, N, "delete");
    produce(&c, 1);
    at = sim_file_size(c.nodes.sim, 1, SEGMENT) + LAST_EPOCH_BYTE;
    kill_nodes(&c, "0");
    put_misdirected_batches(&c, 1, 2); /* stands for a last append that no follower has fetched */
    three_nodes_run(&c.nodes, SETTLE_MS);
    three_nodes_produce(&c.nodes, 1, c.topic, 0, 1);
    CHECK_OK(sim_file_read(c.nodes.sim, 2, SEGMENT, at, &epoch, 1, &len));
    CHECK_OK(sim_file_flip(c.nodes.sim, 1, SEGMENT, at, epoch));
    if (*row) {
        sim_partition_port(c.nodes.sim, 2, 1, WEIR_NODE_PORT);
        start_nodes(&c, "0");
        stop_nodes(&c, "0");
        sim_partition_port(c.nodes.sim, 2, 1, 0);
    }
    start_nodes(&c, "0");
    check_all_have_and_drop(&c, digest_files(&c, 1, FOLDER));
}

/* Returns true if the leader has skipped the batch. If it finds the damage before its followers fetch, it gives way instead. */
static bool damage_unreplicated_batch(int pause_ms)
{
    uint8_t bytes[SEGMENT_BYTES];
    struct cluster c;
    bool has_skipped;
    size_t len;

    cluster_init(&c, N, "delete");
    three_nodes_set(&c.nodes, "min.insync.replicas", "2");
    produce(&c, 3);
    kill_nodes(&c, "012");
    put_misdirected_batches(&c, 3, 5);
    weir_node_start(c.nodes.v[0]);
    weir_node_start(c.nodes.v[1]);
    three_nodes_run(&c.nodes, pause_ms); /* the election waits for the third */
    CHECK_OK(sim_file_read(c.nodes.sim, 1, SEGMENT, 0, bytes, sizeof(bytes), &len));
    CHECK_OK(sim_file_flip(c.nodes.sim, 1, SEGMENT, (int64_t)len - 2, 1));
    CHECK(sim_call(c.nodes.sim, c.nodes.client, LOOP_NET, three_nodes_client_dial, &c.nodes));
    three_nodes_run(&c.nodes, 100);
    scrub(&c, SCRUB_START);
    start_nodes(&c, "2");
    has_skipped = three_nodes_log_count(&c.nodes, 0, TR_unreplicated_offsets_skipped) > 0;
    CHECK(digest_files(&c, 0, "weir-set-aside.") != 0);
    three_nodes_drop(&c.nodes);
    return has_skipped;
}

/* A damaged batch that only the leader has is set aside, also if the leader skips it by itself. */
TEST(unchecked_batches, skipped_batches_are_set_aside)
{
    for (int pause_ms = 2000; !damage_unreplicated_batch(pause_ms); pause_ms += 17)
        CHECK(pause_ms < 3000);
}
