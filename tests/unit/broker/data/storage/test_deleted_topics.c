/* Tests what a node does with the directories of topics that were deleted while it was down. */
#include "proto/schema/DeleteTopics.h"
#include "tests/unit/broker/support/replicated_topic.h"
#include <stdlib.h>

enum {
    DOWN = 2 /* the node that misses the deletion */,
    TRAILING = 5000 /* entries that a leader keeps before its snapshot */
};

static const char *const sets[] = {"metadata.log.max.record.bytes.between.snapshots=4096",
                                   "deleted.topic.retention.ms=0"};

static void start_node(struct three_nodes *w, int i)
{
    weir_node_start(w->v[i]);
    CHECK(sim_run(w->sim, weir_node_ready, w->v[i], 30000 * NS_PER_MS));
}

/* Creates t with a record on all three nodes, and kills the node DOWN. The active controller is another one. */
static void create_topic_and_kill(struct three_nodes *w)
{
    while (three_nodes_leader(w) == DOWN) {
        weir_node_crash(w->v[DOWN], SIM_PROCESS);
        three_nodes_run(w, 5000);
        start_node(w, DOWN);
        three_nodes_dial(w);
    }
    three_nodes_produce(w, 0, three_nodes_topic(w, 1, 3, "min.insync.replicas", "1"), 0, 1);
    three_nodes_run(w, 2000);
    CHECK(three_nodes_replica_size(w, DOWN, 0) > 0);
    weir_node_crash(w->v[DOWN], SIM_PROCESS);
    three_nodes_run(w, 2000);
}

static void delete_topic(struct three_nodes *w)
{
    const struct DeleteTopicsResponse *out =
        three_nodes_request(w, 0, WIRE_BUILD(&w->requests[0], DeleteTopics, .topic = "t"));

    CHECK_EQ(out->responses.v[0].error_code, 0);
}

static void count_segment(void *arg, const char *path, bool is_dir, int64_t size)
{
    *(int *)arg += strstr(path, "/t-0") && strstr(path, ".log") && size > 0;
}

/* Returns how many segments of t with records the node DOWN keeps, in directories of any kind. */
static int count_segments(struct three_nodes *w)
{
    int n = 0;

    sim_files(w->sim, DOWN + 1, "/data/0", count_segment, &n);
    return n;
}

static int segments_after_start(struct three_nodes *w)
{
    start_node(w, DOWN);
    three_nodes_run(w, 2000);
    return count_segments(w);
}

static const struct {
    const char *what;
    bool moved, created_again;
} histories[] = {
    {"deleted", false, false}, {"moved away, then deleted", true, false}, {"created again", false, true}};

/* A node deletes the directory of a topic that was deleted while it was down, unless the topic can still be undeleted. */
TEST_EACH(deleted_topics, directory_is_deleted_at_the_start, histories)
{
    struct three_nodes w;

    three_nodes_init_with(&w, 1, sets, 2);
    create_topic_and_kill(&w);
    if (row->moved) {
        CHECK_EQ(three_nodes_reassign(&w, 0, (struct ids){(const int32_t[]){1, 2}, 2}), 0);
        three_nodes_wait_reassigned(&w, 0);
    }
    delete_topic(&w);
    if (row->created_again)
        three_nodes_topic(&w, 1, 3, "min.insync.replicas", "1");
    CHECK_EQ(segments_after_start(&w), 0);
    three_nodes_drop(&w);
}

/* The directory of a topic that was deleted while the node was down is kept, until the topic expires. */
TEST(deleted_topics, directory_is_kept_until_the_topic_expires)
{
    struct three_nodes w;

    three_nodes_init_with(&w, 1, (const char *const[]){"deleted.topic.retention.ms=60000"}, 1);
    create_topic_and_kill(&w);
    delete_topic(&w);
    CHECK_EQ(segments_after_start(&w), 1);
    three_nodes_run(&w, 70000);
    CHECK_EQ(count_segments(&w), 0);
    three_nodes_drop(&w);
}

/* A broker removes a kept log by its own clock if no controller tells it to, as when the controller has lost the topic's entry. */
TEST(deleted_topics, directory_is_removed_without_the_controller)
{
    struct three_nodes w;

    three_nodes_init(&w, 1);
    create_topic_and_kill(&w);
    delete_topic(&w);
    CHECK_EQ(segments_after_start(&w), 1);
    for (int i = 0; i < DOWN; i++)
        weir_node_crash(w.v[i], SIM_PROCESS);
    sim_wall_jump(w.sim, DOWN + 1, 65 * 60000);
    three_nodes_run(&w, 5000);
    CHECK_EQ(count_segments(&w), 1);
    sim_wall_jump(w.sim, DOWN + 1, 10 * 60000);
    three_nodes_run(&w, 5000);
    CHECK_EQ(count_segments(&w), 0);
    for (int i = 0; i < DOWN; i++)
        start_node(&w, i);
    three_nodes_drop(&w);
}

/* The next start finds the deletion in the log again, and leaves the new topic with the same name alone. */
TEST(deleted_topics, new_topic_with_the_same_name_is_kept)
{
    struct three_nodes w;

    three_nodes_init(&w, 2);
    three_nodes_topic(&w, 1, 3, "min.insync.replicas", "1");
    delete_topic(&w);
    create_topic_and_kill(&w);
    CHECK_EQ(segments_after_start(&w), 1);
    CHECK_EQ(three_nodes_log_count(&w, DOWN, TR_partitions_deleted_meanwhile), 0);
    three_nodes_drop(&w);
}

static const struct {
    const char *what, *text;
} damaged_ids[] = {{"empty", ""}, {"another id", "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAZA\n"}};

/* Only the id in partition.metadata shows that a directory is the deleted topic's. Its name doesn't. */
TEST_EACH(deleted_topics, directory_with_a_damaged_id_is_kept, damaged_ids)
{
    struct three_nodes w;

    three_nodes_init(&w, 3);
    create_topic_and_kill(&w);
    delete_topic(&w);
    CHECK_OK(sim_file_put(w.sim, DOWN + 1, "/data/0/t-0/partition.metadata", row->text, strlen(row->text)));
    CHECK_EQ(segments_after_start(&w), 1);
    three_nodes_drop(&w);
}

static void delete_topic_and_pass_the_log(struct three_nodes *w)
{
    delete_topic(w);
    three_nodes_topic(w, 1, 2, "min.insync.replicas", "1");
    for (int i = 0; i < TRAILING + 200; i++)
        three_nodes_set(w, "retention.bytes", i % 2 ? "1000000" : "2000000");
}

/* The directory is also deleted if the leader has dropped that part of its log, and sends a snapshot. */
TEST_LONG(deleted_topics, directory_is_deleted_after_a_snapshot)
{
    struct three_nodes w;

    three_nodes_init_with(&w, 4, sets, 2);
    create_topic_and_kill(&w);
    delete_topic_and_pass_the_log(&w);
    CHECK_EQ(segments_after_start(&w), 0);
    CHECK_EQ(three_nodes_log_count(&w, DOWN, TR_quorum_installed), 1);
    three_nodes_drop(&w);
}

/* ---- a restored backup ---- */

struct disk_copy {
    struct sim *sim;
    int from, to;
};

static void copy_file(void *arg, const char *path, bool is_dir, int64_t size)
{
    const struct disk_copy *c = arg;
    void *bytes;
    size_t got;

    if (is_dir)
        return;
    bytes = malloc((size_t)size + 1);
    CHECK_OK(sim_file_read(c->sim, c->from, path, 0, bytes, (size_t)size, &got));
    CHECK_OK(sim_file_put(c->sim, c->to, path, bytes, got));
    free(bytes);
}

static void copy_disk(struct sim *sim, int from, int to)
{
    struct disk_copy c = {sim, from, to};

    sim_disk_new(sim, to);
    sim_files(sim, from, "/meta", copy_file, &c);
    sim_files(sim, from, "/data", copy_file, &c);
}

static void start_the_others(struct three_nodes *w)
{
    weir_node_start(w->v[1]);
    start_node(w, 0);
    three_nodes_run(w, 2000);
    CHECK(sim_call(w->sim, w->client, LOOP_NET, three_nodes_client_dial, w));
    three_nodes_run(w, 1000);
}

enum { BACKUPS = 6 /* the first of two machines that only keep copies of disks */ };

static void start_and_back_up(struct three_nodes *w)
{
    three_nodes_init_with(w, 4, sets, 2);
    three_nodes_run(w, 2000);
    for (int i = 0; i < DOWN; i++) {
        sim_node(w->sim, BACKUPS + i);
        sim_crash(w->sim, BACKUPS + i, SIM_PROCESS);
        copy_disk(w->sim, i + 1, BACKUPS + i);
    }
}

/* The other two nodes go on until their snapshot has passed the log of the node DOWN. */
static void pass_the_log_and_restart(struct three_nodes *w)
{
    for (int i = 0; i < 60; i++) {
        three_nodes_create_begin(w, 0);
        three_nodes_wait_created(w, 0, 30000);
    }
    for (int i = 0; i < DOWN; i++) /* then they keep no entries before their snapshots */
        weir_node_crash(w->v[i], SIM_PROCESS);
    start_the_others(w);
}

/* The other two nodes go back to the backup, and go on from there. */
static void restore_the_others(struct three_nodes *w)
{
    for (int i = 0; i < DOWN; i++) {
        weir_node_crash(w->v[i], SIM_PROCESS);
        copy_disk(w->sim, BACKUPS + i, i + 1);
    }
    start_the_others(w);
    pass_the_log_and_restart(w);
}

/* While a node is down, the controllers go back to a backup that is older than a topic. Their snapshot later passes the node's log, and
 * lacks the topic as if it had been deleted. The node keeps what may be the last copy of its records. */
TEST(deleted_topics, directory_is_kept_if_the_metadata_was_restored)
{
    struct three_nodes w;

    start_and_back_up(&w);
    create_topic_and_kill(&w);
    restore_the_others(&w);
    CHECK_EQ(segments_after_start(&w), 1);
    CHECK_EQ(three_nodes_log_count(&w, DOWN, TR_quorum_installed), 1);
    three_nodes_drop(&w);
}

/* A node that gets a snapshot from another leader than it has followed learns of the deletion from the deleted topic's entry, and keeps
 * its log for an undeletion. */
TEST(deleted_topics, snapshot_tells_of_a_topic_that_can_be_undeleted)
{
    struct three_nodes w;

    three_nodes_init_with(&w, 4, sets, 1);
    create_topic_and_kill(&w);
    delete_topic(&w);
    pass_the_log_and_restart(&w);
    CHECK_EQ(segments_after_start(&w), 1);
    CHECK_EQ(three_nodes_log_count(&w, DOWN, TR_quorum_installed), 1);
    CHECK_EQ(three_nodes_log_count(&w, DOWN, TR_partitions_deleted_meanwhile), 1);
    three_nodes_drop(&w);
}

/* ---- a node that keeps running ---- */

static void create_topic_and_cut_off(struct three_nodes *w)
{
    create_topic_and_kill(w);
    start_node(w, DOWN);
    three_nodes_run(w, 2000);
    for (int i = 0; i < DOWN; i++) {
        sim_partition(w->sim, i + 1, DOWN + 1, true);
        sim_partition(w->sim, DOWN + 1, i + 1, true);
    }
    three_nodes_run(w, 5000);
}

static int segments_after_snapshot(struct three_nodes *w)
{
    sim_heal(w->sim);
    three_nodes_run(w, 90000); /* more than file.delete.delay.ms */
    CHECK_EQ(three_nodes_log_count(w, DOWN, TR_quorum_installed), 1);
    return count_segments(w);
}

/* A running node is cut off while the metadata is restored from a backup. It keeps the records of a topic that the backup lacks. */
TEST(deleted_topics, running_node_keeps_what_a_restored_snapshot_lacks)
{
    struct three_nodes w;

    start_and_back_up(&w);
    create_topic_and_cut_off(&w);
    restore_the_others(&w);
    CHECK_EQ(segments_after_snapshot(&w), 1);
    three_nodes_drop(&w);
}

/* If the snapshot is from the leader that it has followed before, the topic was certainly deleted. */
TEST_LONG(deleted_topics, running_node_deletes_what_a_snapshot_of_its_leader_lacks)
{
    struct three_nodes w;

    three_nodes_init_with(&w, 4, sets, 2);
    create_topic_and_cut_off(&w);
    delete_topic_and_pass_the_log(&w);
    CHECK_EQ(segments_after_snapshot(&w), 0);
    three_nodes_drop(&w);
}

/* A follower that may be elected crashes, and loses the partition's directory. That isn't taken for a deletion: the follower knows that it
 * lacks records. */
TEST(deleted_topics, a_lost_directory_of_an_eligible_replica_is_damage)
{
    struct three_nodes w;

    three_nodes_init(&w, 1);

    const struct uuid topic = three_nodes_topic(&w, 1, N, "min.insync.replicas", "3");

    three_nodes_set(&w, "retention.ms", "-1");
    three_nodes_produce(&w, 0, topic, 0, 3);
    three_nodes_run(&w, 65000); /* a checkpoint */
    weir_node_crash(w.v[DOWN], SIM_PROCESS);
    CHECK_OK(sim_file_remove(w.sim, DOWN + 1, "/data/0/t-0"));
    three_nodes_run(&w, 2000);
    start_node(&w, DOWN);
    three_nodes_run(&w, 5000);
    CHECK(three_nodes_log_count(&w, DOWN, TR_log_offsets_missing) > 0);
    three_nodes_drop(&w);
}
