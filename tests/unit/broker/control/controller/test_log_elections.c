/* Three whole nodes, and a partition on two of them that loses its ISR. tests/unit/metadata/test_election.c tests the rules. */
#include "broker/data/replica/partitions.h"
#include "broker/data/replica/repair/repair.h"
#include "metadata/features.h"
#include "proto/schema/NodeStatus.h"
#include "tests/unit/broker/support/replicated_topic.h"

enum { SETTLE_MS = 20000 }; /* more than a session and leader.election.timeout.ms together */

static const struct image_partition *partition(const struct three_nodes *w)
{
    return image_partition(image_topic_by_name(control_image(weir_node_control(w->v[2])), SLICE("t")), 0);
}

/* The third node, which has no replica, is the active controller. */
static void start(struct three_nodes *w)
{
    uint64_t seed = 1;

    for (three_nodes_init(w, seed); three_nodes_leader(w) != 2; three_nodes_init(w, ++seed)) {
        CHECK(seed < 50);
        three_nodes_drop(w);
    }
    three_nodes_produce(w, 0, three_nodes_topic(w, 1, 2, "min.insync.replicas", "2"), 0, 3);
    three_nodes_run(w, 2000);
}

static const struct {
    enum { PAUSED, STOPPED, KILLED } how;
    int restarts; /* clean ones, while the partition has no leader */
    bool leads;
} RETURNS[] = {{PAUSED, 0, true},  {STOPPED, 0, true}, {STOPPED, 1, true},
               {KILLED, 0, false}, {KILLED, 1, false}, {KILLED, 2, false}};

/* One of two witnesses leads without the other only if its log can't have changed. Otherwise the partition waits for the second. */
TEST_EACH(log_elections, one_witness_leads_only_if_it_is_sure_of_its_log, RETURNS)
{
    struct three_nodes w;

    start(&w);
    if (row->how == PAUSED) {
        sim_pause(w.sim, 2, true);
    } else if (row->how == STOPPED) {
        three_nodes_stop(&w, 1);
    } else {
        weir_node_crash(w.v[1], SIM_PROCESS);
    }
    three_nodes_run(&w, SETTLE_MS);
    weir_node_crash(w.v[0], SIM_PROCESS);
    if (row->how == PAUSED)
        sim_pause(w.sim, 2, false);
    else
        weir_node_start(w.v[1]);
    for (int i = 0; i < row->restarts; i++) {
        CHECK(sim_run(w.sim, weir_node_ready, w.v[1], SETTLE_MS * NS_PER_MS));
        three_nodes_stop(&w, 1);
        weir_node_start(w.v[1]);
    }
    three_nodes_run(&w, SETTLE_MS);
    CHECK_EQ(partition(&w)->leader, row->leads ? 2 : -1);
    weir_node_start(w.v[0]);
    three_nodes_run(&w, SETTLE_MS);
    CHECK(partition(&w)->n_isr == 2 && partition(&w)->n_last_elr == 0);
    three_nodes_drop(&w);
}

/* After an outage of all nodes, a broker's first image still has it in the ISR. That was its last process, and says nothing of its log. */
TEST(log_elections, an_old_image_does_not_vouch_for_a_log)
{
    struct three_nodes w;

    start(&w);
    for (int i = 0; i < 3; i++)
        weir_node_crash(w.v[i], SIM_PROCESS);
    /* The registration commits only when the log is loaded. */
    sim_disk_slow(w.sim, 3, "/meta/__cluster_metadata-0", 50 * NS_PER_MS, SIM_FOREVER);
    for (int i = 1; i < 3; i++)
        weir_node_start(w.v[i]);
    three_nodes_run(&w, 2 * SETTLE_MS);
    CHECK_EQ(partition(&w)->leader, -1);
    weir_node_start(w.v[0]);
    three_nodes_run(&w, SETTLE_MS);
    CHECK_EQ(partition(&w)->n_isr, 2);
    three_nodes_drop(&w);
}

/* The leader of an idle partition goes on without a dead follower too, so that a later write needs no controller. */
TEST(log_elections, an_idle_leader_releases_a_dead_witness)
{
    struct three_nodes w;

    start(&w);
    three_nodes_set(&w, "min.insync.replicas", "1");
    weir_node_crash(w.v[1], SIM_PROCESS);
    three_nodes_run(&w, 4000);
    CHECK(partition(&w)->n_isr == 1 && partition(&w)->n_last_elr == 0);
    weir_node_start(w.v[1]);
    three_nodes_run(&w, SETTLE_MS);
    three_nodes_drop(&w);
}

static struct partition *replica(const struct three_nodes *w, int i)
{
    const struct control *control = weir_node_control(w->v[i]);
    const struct image_topic *t = image_topic_by_name(control_image(control), SLICE("t"));

    if (!t)
        return NULL;
    return partition_find_loaded(partition_loop(control->node, t->name, 0)->partitions,
                                 &(struct partition_id){t->id, 0});
}

static bool has_leader_loaded(void *w)
{
    enum { LOGS = 2 }; /* with the metadata log */

    return three_nodes_log_count(w, 0, TR_log_recovered) >= LOGS && replica(w, 0);
}

/* A restarted leader may have any log. Although its first image still names it, it doesn't take that log for the leader's. */
TEST(log_elections, an_old_image_does_not_make_a_log_the_leaders)
{
    struct three_nodes w;

    start(&w);
    for (int i = 0; i < 3; i++)
        weir_node_crash(w.v[i], SIM_PROCESS);
    sim_disk_slow(w.sim, 3, "/meta/__cluster_metadata-0", 50 * NS_PER_MS, SIM_FOREVER);
    weir_node_start(w.v[0]);
    weir_node_start(w.v[2]);
    CHECK(sim_run(w.sim, has_leader_loaded, &w, SETTLE_MS * NS_PER_MS));
    CHECK_EQ(
        image_partition(image_topic_by_name(control_image(weir_node_control(w.v[0])), SLICE("t")), 0)->leader,
        1);
    CHECK(!partition_agrees_with_leader(replica(&w, 0)));
    weir_node_start(w.v[1]);
    three_nodes_run(&w, SETTLE_MS);
    three_nodes_drop(&w);
}

static bool has_committed(void *arg)
{
    for (int i = 0; i < 2; i++)
        if (replica(arg, i) && partition_hw(replica(arg, i)) == 3)
            return true;
    return false;
}

static const int SLOW_NODES[] = {1, 2};

/* A record of an epoch before the last commits only when leader and follower have both stored the current epoch. */
TEST_EACH(log_elections, an_old_record_commits_only_with_a_stored_epoch, SLOW_NODES)
{
    struct three_nodes w;

    three_nodes_init_with(&w, 1, (const char *[]){"log.flush.offset.checkpoint.interval.ms=600000"}, 1);
    three_nodes_produce(&w, 0, three_nodes_topic(&w, 1, 2, "min.insync.replicas", "2"), 0, 3);
    sim_disk_slow(w.sim, *row, "/meta/weir-epoch-journal", 100 * NS_PER_MS, SIM_FOREVER);
    for (int i = 0; i < 2; i++) {
        weir_node_crash(w.v[i], SIM_PROCESS);
        weir_node_start(w.v[i]);
    }
    for (int i = 0; i < 2; i++)
        CHECK(sim_run(w.sim, weir_node_ready, w.v[i], SETTLE_MS * NS_PER_MS));
    CHECK(sim_run(w.sim, has_committed, &w, SETTLE_MS * NS_PER_MS));
    for (int i = 0; i < 2; i++)
        CHECK_EQ(partition_followed_epoch(replica(&w, i)).epoch, partition(&w)->leader_epoch);
    three_nodes_drop(&w);
}

/* The elected replica is alone in the ISR, and can't store its epoch. Another one takes over, and `weir status` says why. */
TEST(log_elections, a_leader_with_an_unwritable_journal_hands_over)
{
    struct three_nodes w;
    struct NodeStatusRequest *in;
    const struct NodeStatusResponse *status;

    three_nodes_init(&w, 1);
    three_nodes_produce(&w, 0, three_nodes_topic(&w, 1, 3, "min.insync.replicas", "2"), 0, 3);
    for (int i = 0; i < 3; i++)
        weir_node_crash(w.v[i], SIM_PROCESS);
    sim_disk_break(w.sim, 1, "/meta/weir-epoch-journal");
    for (int i = 0; i < 3; i++)
        weir_node_start(w.v[i]);
    three_nodes_run(&w, SETTLE_MS);
    CHECK_EQ(three_nodes_log_count(&w, 0, TR_epoch_journal_blocked), 1);
    CHECK(partition(&w)->leader > 1 && has_committed(&w));
    three_nodes_dial(&w);
    in = wire_in(&w.requests[0], API_NodeStatus);
    in->node_id = 1;
    in->brief = true;
    status = three_nodes_request(&w, 0, in);
    CHECK_EQ(status->hanging_log_dirs.n, 1);
    CHECK(slice_eq(status->hanging_log_dirs.v[0], SLICE("/meta/weir-epoch-journal.*")));
    three_nodes_drop(&w);
}

static const int FULL_DISKS[] = {1, 3};

/* The reserve of a full disk has room for the epoch, so consumers get the records after a crash. A leader with space takes over. */
TEST_EACH(log_elections, old_records_commit_on_full_disks, FULL_DISKS)
{
    struct three_nodes w;

    three_nodes_init_with(&w, 1, (const char *[]){"log.flush.offset.checkpoint.interval.ms=600000"}, 1);
    three_nodes_produce(&w, 0, three_nodes_topic(&w, 1, 2, "min.insync.replicas", "2"), 0, 3);
    CHECK(sim_run(w.sim, has_committed, &w, SETTLE_MS * NS_PER_MS));
    for (int i = 0; i < 3; i++) {
        weir_node_crash(w.v[i], SIM_PROCESS);
        if (i < *row)
            sim_disk_limit(w.sim, i + 1, sim_disk_used(w.sim, i + 1));
        weir_node_start(w.v[i]);
    }
    three_nodes_run(&w, SETTLE_MS);
    CHECK(has_committed(&w));
    CHECK(*row == 3 || partition(&w)->leader == 2);
    three_nodes_drop(&w);
}

static bool has_committed_fourth(void *arg)
{
    return partition_hw(replica(arg, 1)) == 4;
}

/* Makes the controller take node 1's new process for the old one, so that its registration changes no partition. */
static bool hide_restart_until_ready(void *arg)
{
    struct three_nodes *w = arg;
    const struct image *tip = ctl_tip(weir_node_control(w->v[three_nodes_leader(w)])->ctl);

    if (w->v[1]->node)
        ((struct image_broker *)image_broker(tip, 2))->reg.incarnation = w->v[1]->node->incarnation;
    return weir_node_ready(w->v[1]);
}

/* Under Kafka's controller a leader may restart and stay the leader. It then commits, even if it has loaded its log before it registered. */
TEST(log_elections, a_restarted_leader_commits_without_a_partition_change)
{
    struct three_nodes w;
    int32_t partition_epoch;

    start(&w);
    three_nodes_set(&w, "flush.messages", "1");
    three_nodes_stop(&w, 0);
    weir_node_start(w.v[0]);
    three_nodes_run(&w, SETTLE_MS);
    CHECK(partition(&w)->leader == 2 && three_nodes_leader(&w) != 1);
    partition_epoch = partition(&w)->partition_epoch;
    for (int id = 1; id <= 3; id += 2)
        sim_disk_slow(w.sim, id, "/meta/__cluster_metadata-0", 50 * NS_PER_MS, SIM_FOREVER);
    weir_node_crash(w.v[1], SIM_POWER);
    weir_node_start(w.v[1]);
    CHECK(sim_run(w.sim, hide_restart_until_ready, &w, SETTLE_MS * NS_PER_MS));
    three_nodes_create_begin(&w, 1); /* the client finds its old connection closed */
    CHECK(sim_run(w.sim, three_nodes_has_response, &w.responded[1], SETTLE_MS * NS_PER_MS));
    three_nodes_dial(&w);
    three_nodes_produce(&w, 1, partition_id(replica(&w, 1))->topic_id, 0, 1);
    /* The follower's last fetch has to time out first. */
    CHECK(sim_run(w.sim, has_committed_fourth, &w, 2 * SETTLE_MS * NS_PER_MS));
    CHECK_EQ(partition(&w)->partition_epoch, partition_epoch);
    three_nodes_drop(&w);
}

static const struct {
    uint8_t flipped; /* bits of the last batch's epoch */
    bool loses_manifest;
    int64_t confirmed_end;
} LAST_BATCHES[] = {{0, false, 4}, {0, true, 4}, {1, false, 3}, {2, false, 3}};

/* After a crash, a single batch of a new epoch has its rank, also in an unverified log. With a lower or higher epoch it has none. */
TEST_EACH(log_elections, the_journal_confirms_the_epoch_of_the_last_batch, LAST_BATCHES)
{
    enum { EPOCH_LOW_BYTE = 15 };
    struct three_nodes w;
    struct uuid topic;
    int64_t last_batch_at;

    three_nodes_init_with(&w, 1, (const char *[]){"log.flush.offset.checkpoint.interval.ms=600000"}, 1);
    topic = three_nodes_topic(&w, 1, 2, "min.insync.replicas", "2");
    three_nodes_produce(&w, 0, topic, 0, 3);
    three_nodes_run(&w, 2000); /* the follower copies them */
    three_nodes_stop(&w, 0);
    weir_node_start(w.v[0]);
    three_nodes_run(&w, SETTLE_MS);
    last_batch_at = three_nodes_replica_size(&w, 0, 0);
    three_nodes_produce(&w, 1, topic, 0, 1);
    CHECK(sim_run(w.sim, has_committed_fourth, &w, SETTLE_MS * NS_PER_MS));
    for (int i = 0; i < 2; i++)
        weir_node_crash(w.v[i], SIM_PROCESS);
    CHECK_OK(sim_file_flip(w.sim, 1, "/data/0/t-0/00000000000000000000.log", last_batch_at + EPOCH_LOW_BYTE,
                           row->flipped));
    if (row->loses_manifest)
        CHECK_OK(sim_file_remove(w.sim, 1, "/data/0/t-0/weir-manifest.1.deleted"));
    weir_node_start(w.v[0]);
    three_nodes_run(&w, SETTLE_MS);
    CHECK_EQ(partition_followed_epoch(replica(&w, 0)).epoch, 1);
    CHECK_EQ(partition_followed_epoch(replica(&w, 0)).end, row->confirmed_end);
    weir_node_start(w.v[1]);
    three_nodes_run(&w, SETTLE_MS);
    CHECK_EQ(partition_hw(replica(&w, 1)), 4);
    CHECK_EQ(log_truncations(partition_log(replica(&w, 1))), 0);
    three_nodes_drop(&w);
}

/* Node 0 dies with five records that only it has, from offset 3 on. Node 1 then commits another one there. Returns its position. */
static int64_t start_with_a_fork(struct three_nodes *w, int n_replicas, const char *min_isr)
{
    struct uuid topic;
    int64_t position;

    three_nodes_init_with(w, 1, (const char *[]){"log.flush.offset.checkpoint.interval.ms=600000"}, 1);
    topic = three_nodes_topic(w, 1, n_replicas, "min.insync.replicas", min_isr);
    three_nodes_produce(w, 0, topic, 0, 3);
    CHECK(sim_run(w->sim, has_committed, w, SETTLE_MS * NS_PER_MS));
    position = three_nodes_replica_size(w, 0, 0);
    for (int other = 2; other <= 3; other++)
        sim_partition(w->sim, 1, other, true);
    three_nodes_produce(w, 0, topic, 0, 5);
    weir_node_crash(w->v[0], SIM_PROCESS);
    three_nodes_run(w, SETTLE_MS);
    sim_heal(w->sim);
    three_nodes_produce(w, 1, topic, 0, 1);
    CHECK(sim_run(w->sim, has_committed_fourth, w, SETTLE_MS * NS_PER_MS));
    return position;
}

static void remove_journal(struct three_nodes *w, int i)
{
    (void)sim_file_remove(w->sim, i + 1, "/meta/weir-epoch-journal.0");
    (void)sim_file_remove(w->sim, i + 1, "/meta/weir-epoch-journal.1");
}

/* A power cut leaves a record only on the bad disk, which has lost its journal. That of the other witness still confirms it. */
TEST(log_elections, one_journal_confirms_the_log_of_another_replica)
{
    struct three_nodes w;
    const int64_t position = start_with_a_fork(&w, 3, "2");

    for (int i = 1; i < 3; i++)
        weir_node_crash(w.v[i], SIM_PROCESS);
    remove_journal(&w, 1);
    CHECK_OK(sim_file_cut(w.sim, 3, "/data/0/t-0/00000000000000000000.log", position));
    for (int i = 0; i < 3; i++)
        weir_node_start(w.v[i]);
    three_nodes_run(&w, SETTLE_MS);
    CHECK_EQ(partition_hw(replica(&w, 0)), 4);
    three_nodes_drop(&w);
}

/* The journals are lost with the metadata directories, as before a restore. A stale log doesn't win by that. */
TEST(log_elections, a_manifest_stands_in_for_a_lost_journal)
{
    struct three_nodes w;

    (void)start_with_a_fork(&w, 2, "1");
    three_nodes_stop(&w, 1);
    for (int i = 0; i < 2; i++) {
        remove_journal(&w, i);
        weir_node_start(w.v[i]);
    }
    three_nodes_run(&w, SETTLE_MS);
    CHECK_EQ(partition_hw(replica(&w, 0)), 4);
    three_nodes_drop(&w);
}

enum { MANY = 50 };

static bool are_all_in_sync_again(void *arg)
{
    const struct three_nodes *w = arg;
    const struct image_topic *t = image_topic_by_name(control_image(weir_node_control(w->v[2])), SLICE("t"));

    for (int i = 0; i < MANY; i++)
        if (!t || image_partition(t, i)->leader_epoch == 0 || partition_isr(image_partition(t, i)).n < 2)
            return false;
    return true;
}

/* After a crash, the partitions share the syncs that store their epochs, and write no manifests for that. */
TEST(log_elections, partitions_store_their_epochs_together)
{
    struct three_nodes w;

    three_nodes_init_with(&w, 1, (const char *[]){"log.flush.offset.checkpoint.interval.ms=600000"}, 1);
    three_nodes_produce(&w, 0, three_nodes_topic(&w, MANY, 2, "min.insync.replicas", "2"), 0, 3);
    for (int i = 0; i < 2; i++) {
        weir_node_crash(w.v[i], SIM_PROCESS);
        sim_disk_slow(w.sim, i + 1, "/meta/weir-epoch-journal", 1000 * NS_PER_MS, SIM_FOREVER);
        weir_node_start(w.v[i]);
    }
    CHECK(sim_run(w.sim, are_all_in_sync_again, &w, SETTLE_MS * NS_PER_MS));
    CHECK_EQ(sim_file_size(w.sim, 1, "/data/0/t-0/weir-manifest.1.deleted"), -1);
    three_nodes_drop(&w);
}

/* After Kafka has run in its place, a replica reports no stored epoch until it follows a leader, also after another restart. */
TEST(log_elections, kafka_makes_the_stored_epoch_unknown)
{
    struct three_nodes w;

    start(&w);
    three_nodes_set(&w, "retention.ms", "-1"); /* the log must still start at 0 */
    three_nodes_stop(&w, 0);
    three_nodes_run(&w, SETTLE_MS);
    three_nodes_start_as_kafka(&w, 0);
    weir_node_crash(w.v[1], SIM_PROCESS);
    for (int i = 0; i < 2; i++) {
        weir_node_crash(w.v[0], SIM_POWER);
        weir_node_start(w.v[0]);
        three_nodes_run(&w, SETTLE_MS);
        CHECK(partition_is_written_by_kafka(replica(&w, 0)));
        CHECK(partition_followed_epoch(replica(&w, 0)).epoch >= 1);
        CHECK_EQ(partition_followed_epoch(replica(&w, 0)).end, 0);
    }
    weir_node_start(w.v[1]);
    three_nodes_run(&w, SETTLE_MS);
    CHECK(!partition_is_written_by_kafka(replica(&w, 0)));
    CHECK_EQ(partition_followed_epoch(replica(&w, 0)).epoch, partition(&w)->leader_epoch);
    three_nodes_drop(&w);
}

static const char *const LOST_CHECKPOINTS[] = {"recovery-point-offset-checkpoint", "-checkpoint"};

/* A witness stops cleanly, and loses its folder. No recovery point shows that, as when it hadn't learned a high watermark yet. The witness
 * doesn't lead with an empty log while the intact one is down. */
TEST_EACH(log_elections, a_lost_folder_is_noticed_without_a_recovery_point, LOST_CHECKPOINTS)
{
    struct three_nodes w;

    start(&w);
    three_nodes_set(&w, "retention.ms", "-1");
    const int64_t size = three_nodes_replica_size(&w, 0, 0);
    three_nodes_stop(&w, 1);
    three_nodes_run(&w, SETTLE_MS);
    weir_node_crash(w.v[0], SIM_PROCESS);
    three_nodes_remove_files(&w, 1, "/data/0/t-0/");
    CHECK_OK(sim_file_remove(w.sim, 2, "/data/0/t-0"));
    three_nodes_remove_files(&w, 1, *row);
    weir_node_start(w.v[1]);
    three_nodes_run(&w, SETTLE_MS);
    weir_node_start(w.v[0]);
    three_nodes_run(&w, SETTLE_MS);
    for (int i = 0; i < 2; i++)
        CHECK_EQ(three_nodes_replica_size(&w, i, 0), size);
    three_nodes_drop(&w);
}
