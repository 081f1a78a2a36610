/* Tests a broker with several log directories. The metadata records each replica's directory, and which directories have failed. */
#include "base/trace.h"
#include "broker/node/node.h"
#include "proto/schema/DescribeLogDirs.h"
#include "proto/schema/Fetch.h"
#include "proto/schema/UnregisterBroker.h"
#include "tests/unit/broker/support/node_world.h"
#include <stdio.h>

enum { PARTITIONS = 8 };

/* Returns the directory that the metadata has for the partition, or -1. Directory i has the id 0x11 + i (weir_node.c). */
static int dir_of(struct node_world *w, const char *topic, int p)
{
    const struct image *image = w->whole->node->net[FIRST_SERVING_LOOP]->image;
    struct uuid dir = partition_dir_of(image_partition(image_topic_by_name(image, SLICE(topic)), p), 1);

    return dir.b[0] == dir.b[15] && dir.b[0] >= 0x11 ? dir.b[0] - 0x11 : -1;
}

static bool is_stored_in(struct node_world *w, const char *topic, int p, int dir)
{
    char path[96];

    snprintf(path, sizeof(path), "/data/%d/%s-%d/00000000000000000000.log", dir, topic, p);
    return sim_file_size(w->sim, 1, path) > 0;
}

static int16_t append(struct node_world *w, const char *topic, int p)
{
    const struct node_batch b = {.producer_id = -1, .n = 1};
    return node_produce(w, topic, p, &b)->error_code;
}

/* The broker chooses a new partition's log directory and reports it to the controller before the first record arrives. After a restart,
 * records go to that directory. */
TEST(dirs, are_reported_when_a_partition_is_created)
{
    struct node_world *w = node_world_new(1, 3, NULL, 0);
    int dirs[PARTITIONS], used = 0;

    CHECK_EQ(node_topic(w, "t", PARTITIONS, NULL, 0), 0);
    node_run(w, 100);
    for (int p = 0; p < PARTITIONS; p++) {
        dirs[p] = dir_of(w, "t", p);
        CHECK(dirs[p] >= 0 && dirs[p] < 3);
        used |= 1 << dirs[p];
    }
    CHECK_EQ(used, 7);
    node_world_stop(w);
    node_world_start(w);
    for (int p = 0; p < PARTITIONS; p++) {
        if (p == PARTITIONS / 2) {
            node_world_crash(w, SIM_POWER);
            node_world_start(w);
        }
        CHECK_EQ(append(w, "t", p), 0);
        CHECK(is_stored_in(w, "t", p, dirs[p]));
        CHECK_EQ(dir_of(w, "t", p), dirs[p]);
    }
    node_world_drop(w);
}

/* A clean stop waits until the metadata has the directory of each new partition, even if the metadata's disk is slow. */
TEST(dirs, are_reported_before_a_clean_stop)
{
    struct node_world *w = node_world_new(1, 3, NULL, 0);

    sim_disk_slow(w->sim, 1, "/data/0/__cluster_metadata-0", 300 * NS_PER_MS, SIM_FOREVER);
    CHECK_EQ(node_topic(w, "t", PARTITIONS, NULL, 0), 0);
    CHECK_EQ(append(w, "t", 0), 0);
    CHECK_EQ(dir_of(w, "t", 0), -1);
    node_world_stop(w);
    node_world_start(w);
    for (int p = 0; p < PARTITIONS; p++)
        CHECK(dir_of(w, "t", p) >= 0);
    node_world_drop(w);
}

/* Returns how many partitions DescribeLogDirs lists, and their total size. Checks that each is in the directory that the metadata
 * names. */
static int count_described(struct node_world *w, int64_t *bytes)
{
    struct DescribeLogDirsRequest *in = node_in(w, 0, API_DescribeLogDirs);
    const struct DescribeLogDirsResponse *out;
    int n = 0;

    in->topics.n = -1;
    out = node_request(w, 0, -1, in);
    *bytes = 0;
    for (int d = 0; d < out->results.n; d++)
        for (int t = 0; t < out->results.v[d].topics.n; t++) {
            const struct DescribeLogDirsResponse_DescribeLogDirsTopic *topic = &out->results.v[d].topics.v[t];

            n += topic->partitions.n;
            for (int p = 0; p < topic->partitions.n; p++) {
                CHECK_EQ(dir_of(w, "t", topic->partitions.v[p].partition_index), d);
                *bytes += topic->partitions.v[p].partition_size;
            }
        }
    return n;
}

/* DescribeLogDirs lists every partition of this broker, even if it was never written to. */
TEST(dirs, empty_partitions_are_described)
{
    for (int n_dirs = 1; n_dirs <= 3; n_dirs += 2) {
        struct node_world *w = node_world_new(4, n_dirs, NULL, 0);
        int64_t bytes;

        CHECK_EQ(node_topic(w, "t", PARTITIONS, NULL, 0), 0);
        node_run(w, 100);
        for (int run = 0; run < 2; run++) {
            CHECK(count_described(w, &bytes) == PARTITIONS && bytes == 0);
            node_world_stop(w);
            node_world_start(w);
        }
        CHECK_EQ(append(w, "t", 0), 0);
        CHECK(count_described(w, &bytes) == PARTITIONS && bytes > 0);
        node_world_drop(w);
    }
}

static int32_t leader_of(struct node_world *w, const char *topic, int p)
{
    const struct image *image = w->whole->node->net[FIRST_SERVING_LOOP]->image;
    return image_partition(image_topic_by_name(image, SLICE(topic)), p)->leader;
}

/* When a log directory fails, its partitions go offline and new partitions are placed in other directories. If the directory works after a
 * restart, its partitions are back with their records. */
TEST(dirs, a_failure_takes_their_partitions_offline)
{
    static const struct node_setting durable[] = {{"log.durable", "true"}};
    struct node_world *w = node_world_new(2, 2, NULL, 0);
    int lost = 0;

    CHECK_EQ(node_topic(w, "t", PARTITIONS, durable, 1), 0);
    for (int p = 0; p < PARTITIONS; p++)
        CHECK_EQ(append(w, "t", p), 0);
    node_run(w, 100);
    while (dir_of(w, "t", lost) != 1)
        lost++;
    sim_fail_at(w->sim, 1, 2, SIM_EIO); /* the sync */
    CHECK_EQ(append(w, "t", lost), err_wire(E_KAFKA_STORAGE_ERROR));
    node_run(w, 100);
    CHECK_EQ(image_broker(w->whole->node->net[FIRST_SERVING_LOOP]->image, 1)->reg.dirs.n, 1);
    for (int p = 0; p < PARTITIONS; p++) {
        bool there = dir_of(w, "t", p) == 0;
        CHECK_EQ(leader_of(w, "t", p), there ? 1 : -1);
        CHECK_EQ(append(w, "t", p), there ? 0 : err_wire(E_KAFKA_STORAGE_ERROR));
    }
    CHECK_EQ(node_topic(w, "new", PARTITIONS, NULL, 0), 0);
    for (int p = 0; p < PARTITIONS; p++) {
        CHECK_EQ(append(w, "new", p), 0);
        CHECK_EQ(dir_of(w, "new", p), 0);
    }
    node_world_crash(w, SIM_PROCESS);
    node_world_start(w);
    for (int p = 0; p < PARTITIONS; p++) {
        CHECK_EQ(leader_of(w, "t", p), 1);
        CHECK_EQ(append(w, "t", p), 0);
        CHECK(node_offset(w, "t", p, -1) >= 2);
    }
    node_world_drop(w);
}

static bool registered_again(void *arg)
{
    const struct node_world *w = arg;
    const struct image_broker *b = image_broker(w->whole->node->net[FIRST_SERVING_LOOP]->image, 1);

    return b && !b->reg.fenced;
}

/* A failed log directory and its partitions stay offline when the running broker is unregistered and registers with the controller
 * again. */
TEST(dirs, a_failed_directory_stays_offline_after_reregistration)
{
    static const struct node_setting durable[] = {{"log.durable", "true"}};
    struct node_world *w = node_world_new(2, 2, NULL, 0);
    struct UnregisterBrokerRequest *in;
    const struct UnregisterBrokerResponse *out;
    int lost = 0;

    CHECK_EQ(node_topic(w, "t", PARTITIONS, durable, 1), 0);
    for (int p = 0; p < PARTITIONS; p++)
        CHECK_EQ(append(w, "t", p), 0);
    node_run(w, 100);
    while (dir_of(w, "t", lost) != 1)
        lost++;
    sim_fail_at(w->sim, 1, 2, SIM_EIO); /* the sync */
    CHECK_EQ(append(w, "t", lost), err_wire(E_KAFKA_STORAGE_ERROR));
    node_run(w, 100);
    in = node_in(w, 0, API_UnregisterBroker);
    in->broker_id = 1;
    out = node_request(w, 0, -1, in);
    CHECK_EQ(out->error_code, 0);
    CHECK(sim_run(w->sim, registered_again, w, INT64_C(60) * 1000000000));
    node_run(w, 100);
    CHECK_EQ(image_broker(w->whole->node->net[FIRST_SERVING_LOOP]->image, 1)->reg.dirs.n, 1);
    CHECK_EQ(leader_of(w, "t", lost), -1);
    node_world_drop(w);
}

/* A broker stops if it can't report a failed directory to the controller within log.dir.failure.timeout.ms. Otherwise it would remain
 * the leader of partitions that it can't serve. */
TEST(dirs, an_unreported_failure_stops_the_node)
{
    static const struct node_setting durable[] = {{"log.durable", "true"}};
    static const char *const sets[] = {"log.dir.failure.timeout.ms=50"};
    static const struct sim_range slow = {INT64_C(100) * 1000000, INT64_C(100) * 1000000};
    struct node_world *w = node_world_new(3, 2, sets, 1);
    int lost = 0;

    CHECK_EQ(node_topic(w, "t", PARTITIONS, durable, 1), 0);
    for (int p = 0; p < PARTITIONS; p++)
        CHECK_EQ(append(w, "t", p), 0);
    node_run(w, 100);
    while (dir_of(w, "t", lost) != 1)
        lost++;
    sim_disk_speed(w->sim, 1, &slow);
    sim_fail_at(w->sim, 1, 2, SIM_EIO); /* the sync */
    CHECK_EQ(append(w, "t", lost), err_wire(E_KAFKA_STORAGE_ERROR));
    CHECK(sim_run(w->sim, weir_node_over, w->whole, INT64_C(60) * 1000000000));
    CHECK_EQ(w->whole->why, E_REQUEST_TIMED_OUT);
    node_world_drop(w);
}

struct renaming {
    struct io *io;
    const char *from, *to;
};

static void rename_run(struct loop *loop, void *arg)
{
    const struct renaming *r = arg;

    CHECK_OK(path_move(r->io, r->from, r->to));
}

/* Renames a directory while the node is down. */
static void dir_move(struct node_world *w, const char *from, const char *to)
{
    struct renaming r = {.io = sim_node(w->sim, 1), .from = from, .to = to};

    CHECK(sim_call(w->sim, r.io, LOOP_DISK, rename_run, &r));
    sim_crash(w->sim, 1, SIM_PROCESS);
}

static struct node_world *two_dirs(void)
{
    struct node_world *w = node_world_new(4, 2, NULL, 0);

    CHECK_EQ(node_topic(w, "t", PARTITIONS, NULL, 0), 0);
    for (int p = 0; p < PARTITIONS; p++)
        CHECK_EQ(append(w, "t", p), 0);
    node_run(w, 100);
    node_world_stop(w);
    return w;
}

/* If a log directory is replaced by an empty one, its partitions go offline, which is logged once. When the original directory is back,
 * they have their records again. */
TEST(dirs, a_missing_directory_takes_its_partitions_offline)
{
    struct node_world *w = two_dirs();

    dir_move(w, "/data/1", "/data/away");
    weir_node_dir(w->whole, "/data/1", 0x31);
    for (int run = 0; run < 2; run++) {
        node_world_start(w);
        CHECK_EQ(trace_count(io_trace(w->whole->io), TR_log_dir_missing), 1);
        for (int p = 0; p < PARTITIONS; p++) {
            bool there = dir_of(w, "t", p) == 0;
            CHECK_EQ(leader_of(w, "t", p), there ? 1 : -1);
            CHECK_EQ(append(w, "t", p), there ? 0 : err_wire(E_KAFKA_STORAGE_ERROR));
        }
        node_world_stop(w);
    }
    dir_move(w, "/data/1", "/data/none");
    dir_move(w, "/data/away", "/data/1");
    node_world_start(w);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_log_dir_missing), 0);
    for (int p = 0; p < PARTITIONS; p++) {
        CHECK_EQ(append(w, "t", p), 0);
        CHECK_EQ(node_offset(w, "t", p, -1), dir_of(w, "t", p) == 0 ? 4 : 2);
    }
    node_world_drop(w);
}

/* If a directory is formatted again and gets a new id, the broker still finds the partitions in it. */
TEST(dirs, partitions_are_found_after_a_new_directory_id)
{
    struct node_world *w = two_dirs();

    weir_node_dir(w->whole, "/data/1", 0x31);
    node_world_start(w);
    node_run(w, 100);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_log_dir_missing), 0);
    for (int p = 0; p < PARTITIONS; p++) {
        CHECK_EQ(append(w, "t", p), 0);
        CHECK_EQ(node_offset(w, "t", p, -1), 2);
    }
    node_world_drop(w);
}

/* If fstat fails for any one file at startup, the node doesn't start or the log directory goes offline. No record is truncated or
 * hidden. */
TEST(dirs, a_failing_fstat_loses_nothing)
{
    int offline = 0;
    bool reached = true;

    for (int nth = 1; reached; nth++) {
        struct node_world *w = node_world_new(1, 2, NULL, 0);

        CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
        CHECK_EQ(append(w, "t", 0), 0);
        node_world_crash(w, SIM_PROCESS);
        (void)sim_size_fail_at(w->sim, 1, nth);
        if (node_world_try(w)) {
            const struct FetchResponse_PartitionData *p =
                node_fetched(node_request(w, 0, 12, node_fetch_in(w, 0, "t", 0, 0, 0, 1)));

            CHECK(p->error_code || node_records(w, p, 0, 0) == 1);
            offline += trace_count(io_trace(w->whole->io), TR_log_dir_failed) > 0;
            reached = !sim_size_fail_at(w->sim, 1, 0);
            node_world_crash(w, SIM_PROCESS);
        }
        node_world_start(w);
        CHECK(sim_file_size(w->sim, 1, "/data/0/t-0/00000000000000000000.log") > 0 ||
              is_stored_in(w, "t", 0, 1));
        node_world_drop(w);
    }
    CHECK(offline > 0);
}
