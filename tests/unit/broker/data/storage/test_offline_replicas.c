/* Errors that concern the files of one partition, on a disk that works. */
#include "base/text/text.h"
#include "base/trace.h"
#include "metadata/topic_name.h"
#include "proto/schema/CreatePartitions.h"
#include "proto/schema/NodeStatus.h"
#include "tests/unit/broker/support/node_world.h"
#include "tests/unit/broker/support/replicated_topic.h"

enum { CHECKPOINT_MS = 61000 };

static enum err append(struct node_world *w, int partition)
{
    return err_of_wire(
        node_produce(w, "t", partition, &(struct node_batch){.producer_id = -1, .n = 1})->error_code);
}

/* The topic t has three partitions in one directory, each with one record. */
static struct node_world *begin(void)
{
    static const char *const sets[] = {"num.serving.threads=1"};
    struct node_world *w = node_world_new(1, 1, sets, 1);

    CHECK_EQ(node_topic(w, "t", 3, &(struct node_setting){"log.durable", "true"}, 1), 0);
    for (int p = 0; p < 3; p++)
        CHECK_OK(append(w, p));
    return w;
}

static const struct NodeStatusResponse *status(struct node_world *w)
{
    struct NodeStatusRequest *in = node_in(w, 0, API_NodeStatus);

    in->node_id = 1;
    in->brief = true;
    return node_request(w, 0, 0, in);
}

static void check_only_partition_1_is_offline(struct node_world *w)
{
    CHECK_EQ(append(w, 1), E_KAFKA_STORAGE_ERROR);
    CHECK_OK(append(w, 0));
    CHECK_OK(append(w, 2));
    CHECK_EQ(status(w)->offline_replicas.n, 1);
    CHECK(slice_is(status(w)->offline_replicas.v[0], "t-1"));
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_log_failed), 1);
}

/* The other logs go on, even those that were synced together with it, and also after a restart. Once the cause is gone, a restart brings
 * the replica back with its records. */
TEST(offline_replicas, an_error_in_one_log_spares_its_directory)
{
    struct node_world *w = begin();

    sim_disk_forbid(w->sim, 1, "/data/0/t-1/");
    node_run(w, CHECKPOINT_MS);
    CHECK(sim_file_size(w->sim, 1, "/data/0/t-2/leader-epoch-checkpoint") > 0);
    check_only_partition_1_is_offline(w);
    node_world_stop(w);
    node_world_start(w);
    check_only_partition_1_is_offline(w);
    node_world_crash(w, SIM_POWER);
    node_world_start(w);
    check_only_partition_1_is_offline(w);
    sim_disk_forbid(w->sim, 1, NULL);
    node_world_stop(w);
    node_world_start(w);
    CHECK_OK(append(w, 1));
    CHECK_EQ(node_offset(w, "t", 1, -1), 2);
    node_world_drop(w);
}

/* Deleting the topic removes the files and the alarm, whether the log was open or could not be loaded. */
TEST(offline_replicas, can_be_deleted)
{
    for (int restarts = 0; restarts < 2; restarts++) {
        struct node_world *w = begin();

        sim_disk_forbid(w->sim, 1, "/data/0/t-1/");
        node_run(w, CHECKPOINT_MS);
        if (restarts) {
            node_world_stop(w);
            node_world_start(w);
        }
        check_only_partition_1_is_offline(w);
        CHECK_EQ(node_delete_topic(w, "t"), 0);
        node_run(w, 1000);
        CHECK_EQ(sim_file_size(w->sim, 1, "/data/0/t-1/00000000000000000000.log"), -1);
        CHECK_EQ(status(w)->offline_replicas.n, 0);
        sim_disk_forbid(w->sim, 1, NULL);
        CHECK_EQ(node_topic(w, "t", 3, NULL, 0), 0);
        CHECK_OK(append(w, 1));
        node_world_drop(w);
    }
}

static const struct image_partition *partition_of(const struct three_nodes *w, struct uuid topic, int index)
{
    return image_partition(image_topic_by_id(w->v[0]->node->net[FIRST_SERVING_LOOP]->image, topic), index);
}

/* A leader whose log fails leaves the ISR at once, and keeps its other partitions. */
TEST(offline_replicas, another_replica_leads)
{
    struct three_nodes w;
    struct uuid t;

    three_nodes_init(&w, 1);
    sim_disk_forbid(w.sim, 1, "/data/0/t-0/");
    t = three_nodes_topic(&w, 2, 3, "min.insync.replicas", "2");
    (void)three_nodes_request(&w, 0, three_nodes_produce_in(&w, 0, t, 0, -1, 1));
    three_nodes_run(&w, 2000);
    CHECK(!ids_has(partition_isr(partition_of(&w, t, 0)), 1));
    three_nodes_produce(&w, partition_of(&w, t, 0)->leader - 1, t, 0, 1);
    CHECK_EQ(partition_of(&w, t, 1)->leader, 1);
    three_nodes_produce(&w, 0, t, 1, 1);
    three_nodes_drop(&w);
}

/* A replica that is reassigned away and back works again, without a restart. */
TEST(offline_replicas, a_reassignment_replaces_it)
{
    static const int32_t brokers[] = {2, 3, 1};
    struct three_nodes w;
    struct uuid t;

    three_nodes_init(&w, 1);
    t = three_nodes_topic(&w, 1, 3, "min.insync.replicas", "2");
    three_nodes_produce(&w, 0, t, 0, 5);
    sim_disk_forbid(w.sim, 1, "/data/0/t-0/");
    three_nodes_run(&w, CHECKPOINT_MS + 2000);
    three_nodes_dial(&w);
    CHECK(!ids_has(partition_isr(partition_of(&w, t, 0)), 1));
    three_nodes_produce(&w, partition_of(&w, t, 0)->leader - 1, t, 0, 5);
    for (int n = 2; n <= 3; n++) {
        CHECK_EQ(three_nodes_reassign(&w, 0, (struct ids){brokers, n}), 0);
        three_nodes_wait_reassigned(&w, 0);
        three_nodes_run(&w, 1000);
        sim_disk_forbid(w.sim, 1, NULL);
    }
    CHECK_EQ(partition_isr(partition_of(&w, t, 0)).n, 3);
    CHECK_EQ(three_nodes_replica_size(&w, 0, 0), three_nodes_replica_size(&w, 1, 0));
    three_nodes_drop(&w);
}

/* A topic can't get partitions whose directories could not be named. */
TEST(offline_replicas, long_names_limit_the_partitions)
{
    struct node_world *w = begin();
    const struct CreatePartitionsResponse *out;
    char name[TOPIC_NAME_MAX + 1] = {0};

    memset(name, 'x', TOPIC_NAME_MAX);
    CHECK_EQ(topic_partitions_max(SLICE(name)), 100000);
    CHECK_EQ(topic_partitions_max(SLICE(name + 5)), INT32_MAX);
    CHECK_EQ(node_topic(w, name, 1, NULL, 0), 0);
    out = node_request(w, 0, -1,
                       WIRE_BUILD(&w->requests[0], CreatePartitions, .topic = name, .partitions = 100001));
    CHECK_EQ(out->results.v[0].error_code, err_wire(E_INVALID_PARTITIONS));
    node_world_drop(w);
}

/* The later checkpoints of the directory leave an offline replica out, so they log no further errors. */
TEST(offline_replicas, fail_no_later_checkpoint)
{
    struct node_world *w = begin();

    sim_disk_forbid(w->sim, 1, "/data/0/t-1/");
    node_run(w, CHECKPOINT_MS);
    check_only_partition_1_is_offline(w);

    const int64_t failures = trace_count(io_trace(w->whole->io), TR_sync_failed);
    node_run(w, CHECKPOINT_MS);
    CHECK_EQ(trace_count(io_trace(w->whole->io), TR_sync_failed), failures);
    node_world_drop(w);
}
