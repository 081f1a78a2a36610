/* Tests on whose word a replica removes records, and what it keeps of them. */
#include "log/set_aside.h"
#include "proto/schema/DeleteRecords.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/NodeStatus.h"
#include "tests/unit/broker/support/replicated_topic.h"

#define SEGMENT "/data/0/t-0/00000000000000000000.log"

struct cluster {
    struct three_nodes nodes;
    struct uuid topic;
    uint8_t tail[1024]; /* the batch that only node 0 has */
    size_t tail_len;
    int64_t common_len;
};

struct found {
    int n;
    char path[300];
    struct set_aside_file file;
};

static void note_if_set_aside(void *arg, const char *path, bool is_dir, int64_t size)
{
    struct found *found = arg;
    struct set_aside_file file;

    if (!set_aside_parse(strrchr(path, '/') + 1, &file) || file.state == SET_ASIDE_PARTIAL)
        return;
    found->n++;
    found->file = file;
    snprintf(found->path, sizeof(found->path), "%s", path);
}

static struct found find_set_aside(struct three_nodes *w, int i)
{
    struct found found = {0};

    sim_files(w->sim, i + 1, "/data/0", note_if_set_aside, &found);
    return found;
}

static void start(struct three_nodes *w, int i)
{
    weir_node_start(w->v[i]);
    three_nodes_run(w, 15000);
    CHECK(sim_call(w->sim, w->client, LOOP_NET, three_nodes_client_dial, w));
    three_nodes_run(w, 500);
}

/* Node 0 commits a batch alone, and is killed. Node 1 then wins an unclean election without it. */
static void lose_a_batch(struct cluster *c, const char *setting)
{
    const char *const sets[] = {"log.flush.offset.checkpoint.interval.ms=300", "log.retention.ms=-1",
                                setting};
    struct three_nodes *w = &c->nodes;

    three_nodes_init_with(w, 1, sets, setting ? 3 : 2);
    c->topic = three_nodes_topic(w, 1, 2, "unclean.leader.election.enable", "true");
    three_nodes_set(w, "min.insync.replicas", "1");
    three_nodes_produce(w, 0, c->topic, 0, 1);
    three_nodes_run(w, 1000);
    c->common_len = three_nodes_replica_size(w, 1, 0);
    weir_node_crash(w->v[1], SIM_PROCESS);
    three_nodes_produce(w, 0, c->topic, 0, 3);
    three_nodes_run(w, 10000);
    CHECK_OK(sim_file_read(w->sim, 1, SEGMENT, c->common_len, c->tail, sizeof(c->tail), &c->tail_len));
    weir_node_crash(w->v[0], SIM_PROCESS);
    start(w, 1);
}

static bool has_truncated(void *arg)
{
    const struct cluster *c = arg;

    return three_nodes_replica_size(&c->nodes, 0, 0) == c->common_len;
}

static const struct NodeStatusResponse *node_status(struct three_nodes *w)
{
    struct NodeStatusRequest *in = wire_in(&w->requests[0], API_NodeStatus);

    in->node_id = 1;
    in->brief = true;
    return three_nodes_request(w, 0, in);
}

static bool has_alarm(struct three_nodes *w)
{
    return node_status(w)->committed_set_aside.n > 0;
}

/* Committed records are on disk in their own file before they leave the log. The alarm outlasts a restart, and ends with the file. */
TEST(truncation, committed_records_are_set_aside_and_reported)
{
    struct cluster c;
    struct found found;
    uint8_t kept[sizeof(c.tail)];
    size_t len;

    lose_a_batch(&c, NULL);
    weir_node_start(c.nodes.v[0]);
    CHECK(sim_run(c.nodes.sim, has_truncated, &c, 20 * NS_PER_S));
    weir_node_crash(c.nodes.v[0], SIM_POWER);
    found = find_set_aside(&c.nodes, 0);
    CHECK(found.n == 1 && found.file.state == SET_ASIDE_COMMITTED && found.file.first_offset == 1);
    CHECK_OK(sim_file_read(c.nodes.sim, 1, found.path, 0, kept, sizeof(kept), &len));
    CHECK(len == c.tail_len && memcmp(kept, c.tail, len) == 0);
    start(&c.nodes, 0);
    CHECK(has_alarm(&c.nodes));
    while ((found = find_set_aside(&c.nodes, 0)).n > 0)
        CHECK_OK(sim_file_remove(c.nodes.sim, 1, found.path));
    three_nodes_run(&c.nodes, 6000);
    CHECK(!has_alarm(&c.nodes));
    three_nodes_drop(&c.nodes);
}

/* What an unclean election has dropped raises the alarm, even if the replica's stored high watermark doesn't show that it was committed. */
TEST(truncation, an_unclean_election_alarms_without_a_high_watermark)
{
    struct cluster c;

    lose_a_batch(&c, NULL);
    CHECK_OK(sim_file_remove(c.nodes.sim, 1, "/data/0/replication-offset-checkpoint"));
    start(&c.nodes, 0);
    CHECK(has_truncated(&c));
    CHECK(has_alarm(&c.nodes));
    three_nodes_drop(&c.nodes);
}

static const struct {
    const char *setting;
    bool truncates;
    int files, files_later;
} limits[] = {{"log.set.aside.retention.ms=20000", true, 1, 0},
              {"log.set.aside.retention.ms=0", true, 0, 0},
              {"log.set.aside.max.bytes=1000", true, 1, 1},
              {"log.set.aside.max.bytes=100", false, 0, 0}};

/* The settings limit time and space. Records that don't fit stay in the log, and records that go without a copy cause a warning. */
TEST_EACH(truncation, what_is_set_aside_is_limited, limits)
{
    struct cluster c;

    lose_a_batch(&c, row->setting);
    start(&c.nodes, 0);
    CHECK_EQ(has_truncated(&c), row->truncates);
    CHECK_EQ(find_set_aside(&c.nodes, 0).n, row->files);
    CHECK_EQ(has_alarm(&c.nodes), row->files > 0);
    CHECK_EQ(three_nodes_log_count(&c.nodes, 0, TR_committed_records_dropped),
             row->truncates && row->files == 0);
    three_nodes_run(&c.nodes, 20000);
    CHECK_EQ(find_set_aside(&c.nodes, 0).n, row->files_later);
    three_nodes_drop(&c.nodes);
}

/* On a full disk the records stay in the log until they can be set aside. */
TEST(truncation, waits_for_space)
{
    struct cluster c;

    lose_a_batch(&c, NULL);
    sim_disk_limit(c.nodes.sim, 1, sim_disk_used(c.nodes.sim, 1) + (3 << 19));
    start(&c.nodes, 0);
    CHECK(!has_truncated(&c) && three_nodes_log_count(&c.nodes, 0, TR_log_set_aside_waits) > 0);
    sim_disk_limit(c.nodes.sim, 1, -1);
    CHECK(sim_run(c.nodes.sim, has_truncated, &c, 20 * NS_PER_S));
    CHECK_EQ(find_set_aside(&c.nodes, 0).n, 1);
    three_nodes_drop(&c.nodes);
}

/* The files stay when the replica moves to another broker, and go when the topic is deleted. */
TEST(truncation, what_is_set_aside_goes_with_its_topic)
{
    struct cluster c;

    lose_a_batch(&c, NULL);
    start(&c.nodes, 0);
    CHECK_EQ(three_nodes_reassign(&c.nodes, 0, (struct ids){(const int32_t[]){2, 3}, 2}), 0);
    three_nodes_run(&c.nodes, 10000);
    CHECK(three_nodes_replica_size(&c.nodes, 0, 0) < 0 && find_set_aside(&c.nodes, 0).n == 1);
    (void)three_nodes_request(&c.nodes, 0, WIRE_BUILD(&c.nodes.requests[0], DeleteTopics, .topic = "t"));
    three_nodes_run(&c.nodes, 1000);
    CHECK_EQ(find_set_aside(&c.nodes, 0).n, 0);
    three_nodes_drop(&c.nodes);
}

/* In an ordinary failover, a member of the ISR truncates without a copy. The old leader keeps one, and reports it without an alarm. */
TEST(truncation, an_ordinary_failover_alarms_nobody)
{
    struct three_nodes w;
    struct uuid topic;

    three_nodes_init(&w, 1);
    topic = three_nodes_topic(&w, 1, 3, "retention.ms", "-1");
    three_nodes_produce(&w, 0, topic, 0, 1);
    three_nodes_run(&w, 2000);
    sim_partition(w.sim, 1, 2, true);
    three_nodes_produce(&w, 0, topic, 0, 1);
    three_nodes_run(&w, 100);
    weir_node_crash(w.v[0], SIM_PROCESS);
    three_nodes_run(&w, 10000);
    CHECK(three_nodes_log_count(&w, 2, TR_follower_truncates) == 1 && find_set_aside(&w, 2).n == 0);
    sim_partition(w.sim, 1, 2, false);
    start(&w, 0);
    CHECK(find_set_aside(&w, 0).file.state == SET_ASIDE_UNCONFIRMED && !has_alarm(&w));
    CHECK(node_status(&w)->unconfirmed_set_aside);
    three_nodes_drop(&w);
}

static const char *const rolling[] = {"log.flush.offset.checkpoint.interval.ms=1000", "log.roll.ms=10000",
                                      "log.message.timestamp.type=LogAppendTime"};

enum loss { LAST_BATCHES = 1, EPOCHS = 2, MANIFEST = 4, FIRST_SEGMENT = 8, FOLDER = 16 };

static void find_manifest(void *found, const char *path, bool is_dir, int64_t size)
{
    if (strstr(path, "weir-manifest"))
        snprintf(found, 128, "%s", path);
}

static void add_size(void *sum, const char *path, bool is_dir, int64_t size)
{
    *(int64_t *)sum += !is_dir && strcmp(path + strlen(path) - 4, ".log") == 0 ? size : 0;
}

static int64_t log_bytes(struct three_nodes *w, int i)
{
    int64_t sum = 0;

    sim_files(w->sim, i + 1, "/data/0/t-0", add_size, &sum);
    return sum;
}

static void lose_files(struct sim *sim, int losses)
{
    char manifest[128] = "";

    sim_files(sim, 1, "/data/0/t-0", find_manifest, manifest);
    if (losses & LAST_BATCHES)
        CHECK_OK(sim_file_cut(sim, 1, "/data/0/t-0/00000000000000000001.log", 0));
    if (losses & EPOCHS)
        CHECK_OK(sim_file_remove(sim, 1, "/data/0/t-0/" EPOCHS_FILE));
    if (losses & MANIFEST)
        CHECK_OK(sim_file_remove(sim, 1, manifest));
    if (losses & FIRST_SEGMENT)
        CHECK_OK(sim_file_remove(sim, 1, SEGMENT));
    if (losses & FOLDER)
        CHECK_OK(sim_file_remove(sim, 1, "/data/0/t-0"));
}

static const struct {
    int replicas, losses;
} lost_files[] = {{2, LAST_BATCHES},
                  {3, LAST_BATCHES},
                  {2, LAST_BATCHES | EPOCHS},
                  {2, LAST_BATCHES | EPOCHS | MANIFEST},
                  {2, FIRST_SEGMENT},
                  {2, FIRST_SEGMENT | EPOCHS | MANIFEST},
                  {2, FOLDER}};

/* All nodes are killed, and the first to return has lost files. No other replica removes a record, and it gets all of them back. */
TEST_LONG_EACH(truncation, lost_files_cost_other_replicas_nothing, lost_files)
{
    struct three_nodes w;
    struct uuid topic;
    int64_t bytes;

    three_nodes_init_with(&w, 1, rolling, 3);
    topic = three_nodes_topic(&w, 1, row->replicas, "min.insync.replicas", "2");
    three_nodes_produce(&w, 0, topic, 0, 1);
    three_nodes_run(&w, 1000);
    weir_node_crash(w.v[0], SIM_PROCESS);
    start(&w, 0);
    three_nodes_produce(&w, 1, topic, 0, 1); /* in a new epoch and a new segment */
    three_nodes_run(&w, 3000);
    three_nodes_produce(&w, 1, topic, 0, 1); /* after the last checkpoint */
    three_nodes_run(&w, 50);
    bytes = log_bytes(&w, 1);
    for (int i = 0; i < N; i++)
        weir_node_crash(w.v[i], SIM_PROCESS);
    lose_files(w.sim, row->losses);
    weir_node_start(w.v[2]);
    start(&w, 0);
    start(&w, 1);
    for (int i = 0; i < row->replicas; i++) {
        CHECK_EQ(log_bytes(&w, i), bytes);
        CHECK(i == 0 || find_set_aside(&w, i).n == 0);
    }
    three_nodes_drop(&w);
}

/* The longest log has lost its first segment and its manifest, and can't be verified while the third replica is down. Its follower keeps
 * these records, until a user deletes them. */
TEST(truncation, an_unverified_leader_raises_a_start_only_for_a_user)
{
    struct three_nodes w;
    struct uuid topic;
    const struct DeleteRecordsResponse *out;

    three_nodes_init_with(&w, 1, rolling, 3);
    topic = three_nodes_topic(&w, 1, 3, "min.insync.replicas", "2");
    for (int i = 0; i < 2; i++) {
        three_nodes_produce(&w, 0, topic, 0, 1);
        three_nodes_run(&w, 11000);
    }
    for (int i = 1; i < N; i++)
        weir_node_crash(w.v[i], SIM_PROCESS);
    three_nodes_produce(&w, 0, topic, 0, 1);
    weir_node_crash(w.v[0], SIM_PROCESS);
    lose_files(w.sim, FIRST_SEGMENT | EPOCHS | MANIFEST);
    weir_node_start(w.v[1]);
    start(&w, 0);
    three_nodes_run(&w, 30000); /* retention has run */
    CHECK(sim_file_size(w.sim, 2, "/data/0/t-0/00000000000000000002.log") > 0 &&
          sim_file_size(w.sim, 2, SEGMENT) > 0);
    for (int i = 0; i < 2; i++) { /* the verified replica may have taken over */
        out = three_nodes_request(
            &w, i, WIRE_BUILD(&w.requests[i], DeleteRecords, .topic = "t", .before = 1, .timeout_ms = 2000));
        if (out->topics.v[0].partitions.v[0].error_code != err_wire(E_NOT_LEADER_OR_FOLLOWER))
            break;
    }
    CHECK_EQ(out->topics.v[0].partitions.v[0].error_code, 0);
    start(&w, 2);
    three_nodes_drop(&w);
}

/* The names of the files are a format: later versions must still find them. */
TEST(truncation, a_name_says_what_the_file_has)
{
    struct set_aside_file f;

    CHECK(set_aside_parse(
        "weir-set-aside.committed.1700000000000.AAAAAAAAAAAAAAAAAAAABw.a.b-3.00000000000000000042.log", &f));
    CHECK(f.state == SET_ASIDE_COMMITTED && f.time_ms == 1700000000000 && f.topic_id.b[15] == 7 &&
          f.first_offset == 42);
    CHECK(!set_aside_parse("weir-set-aside.tar.gz", &f));
}

/* The error of a fetch from node 0 by a consumer that names no leader epoch. */
static enum err fetch_error(struct three_nodes *w, struct uuid topic, int64_t offset)
{
    const void *in = WIRE_BUILD(&w->requests[0], Fetch, .topic_id = topic, .offset = offset,
                                .max_wait_ms = 100, .min_bytes = 1);
    const struct FetchResponse *out = three_nodes_request(w, 0, in);

    return err_of_wire(out->responses.v[0].partitions.v[0].error_code);
}

static void cut_off_node_0(struct three_nodes *w, bool on)
{
    for (int other = 2; other <= N; other++) {
        sim_partition(w->sim, 1, other, on);
        sim_partition(w->sim, other, 1, on);
    }
}

/* A leader says promptly that an offset is out of range. One that was replaced without knowing it doesn't: the offset may be committed. */
TEST(truncation, a_replaced_leader_calls_no_offset_out_of_range)
{
    struct three_nodes w;
    struct uuid topic;

    three_nodes_init(&w, 1);
    topic = three_nodes_topic(&w, 1, 3, "min.insync.replicas", "2");
    three_nodes_produce(&w, 0, topic, 0, 1);
    three_nodes_run(&w, 2000);
    CHECK_EQ(fetch_error(&w, topic, 3), E_OFFSET_OUT_OF_RANGE);
    cut_off_node_0(&w, true);
    three_nodes_run(&w, 6000);
    three_nodes_produce(&w, 1, topic, 0, 5);
    for (int i = 0; i < 3; i++)
        CHECK(fetch_error(&w, topic, 3) != E_OFFSET_OUT_OF_RANGE);
    cut_off_node_0(&w, false);
    three_nodes_run(&w, 5000);
    three_nodes_drop(&w);
}
