#include "proto/schema/AlterPartition.h"
#include "proto/schema/AlterPartitionReassignments.h"
#include "proto/schema/AssignReplicasToDirs.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/ElectLeaders.h"
#include "proto/schema/ListPartitionReassignments.h"
#include "tests/unit/metadata/cluster_world.h"

/* Reassignments (KIP-455), log directories, and the placement of new partitions. cluster_text() returns "replicas/ISR leader epoch
 * …". */

static const int32_t ONE_TWO_THREE[] = {1, 2, 3};

static void start_six_brokers(struct cluster *c)
{
    cluster_start(c);
    for (int i = 1; i <= 6; i++)
        cluster_join(c, i, i <= 3 ? "a" : "b");
    cluster_place(c, "t", 3, ONE_TWO_THREE);
}

/* Requests a reassignment and returns the partition's result. n < 0 cancels the reassignment. */
static const struct AlterPartitionReassignmentsResponse_ReassignablePartitionResponse *reassign(
    struct cluster *c, const char *topic, int32_t index, int n, const int32_t *to, bool any_factor)
{
    struct AlterPartitionReassignmentsRequest *req = BUILD_REQUEST(
        &c->w.arena, AlterPartitionReassignments, .topic = topic, .partition = index, .brokers = {to, n});
    struct AlterPartitionReassignmentsResponse *resp = arena_alloc(&c->w.arena, sizeof(*resp));

    proto_defaults(&AlterPartitionReassignmentsResponse_type, resp);
    req->allow_replication_factor_change = any_factor;
    req->topics.v[0].partitions.v[0].replicas.n = n; /* an empty list isn't null */
    cluster_call(c, decide_alter_reassignments, req, resp, 1);
    CHECK_EQ(resp->error_code, 0);
    return &resp->responses.v[0].partitions.v[0];
}

static enum err report_isr(struct cluster *c, const char *topic, int n, const int32_t *isr)
{
    const struct record_partition *p = cluster_part(c, topic, 0);
    struct AlterPartitionRequest req;
    struct AlterPartitionResponse resp;

    proto_defaults(&AlterPartitionRequest_type, &req);
    proto_defaults(&AlterPartitionResponse_type, &resp);
    req.broker_id = p->leader;
    req.broker_epoch = image_broker(ctl_image(c->w.c), p->leader)->reg.epoch;
    PROTO_ARRAY_NEW(&c->w.arena, AlterPartitionRequest_TopicData, req.topics, 1);
    req.topics.v[0].topic_id = p->topic;
    PROTO_ARRAY_NEW(&c->w.arena, AlterPartitionRequest_PartitionData, req.topics.v[0].partitions, 1);
    req.topics.v[0].partitions.v[0].leader_epoch = p->leader_epoch;
    req.topics.v[0].partitions.v[0].partition_epoch = p->partition_epoch;
    req.topics.v[0].partitions.v[0].new_isr.v = (int32_t *)isr;
    req.topics.v[0].partitions.v[0].new_isr.n = n;
    cluster_call(c, decide_alter_partition, &req, &resp, 2);
    return resp.topics.v[0].partitions.v[0].error_code
               ? err_of_wire(resp.topics.v[0].partitions.v[0].error_code)
               : E_OK;
}

static int32_t count_reassignments(struct cluster *c)
{
    struct ListPartitionReassignmentsRequest req;
    struct ListPartitionReassignmentsResponse resp;

    proto_defaults(&ListPartitionReassignmentsRequest_type, &req);
    proto_defaults(&ListPartitionReassignmentsResponse_type, &resp);
    req.topics.n = -1;
    cluster_call(c, decide_list_reassignments, &req, &resp, 0);
    CHECK_EQ(resp.error_code, 0);
    return resp.topics.n ? resp.topics.v[0].partitions.n : 0;
}

/* A reassignment first adds the new replicas, and removes the old ones when the new ones are in sync. A removed leader gets
 * NEW_LEADER_ELECTED. */
TEST(moves, a_partition_moves_in_two_steps)
{
    static const int32_t to[] = {4, 5, 3}, most[] = {1, 2, 3, 4}, all[] = {1, 2, 3, 4, 5};
    struct cluster c;

    start_six_brokers(&c);
    CHECK_EQ(reassign(&c, "t", 0, 3, to, true)->error_code, 0);
    CHECK_STR(cluster_text(&c, "t", 0), "4 5 3 1 2/1 2 3 L1 E0 adding 4 5 removing 1 2");
    CHECK_EQ(count_reassignments(&c), 1);
    CHECK_OK(report_isr(&c, "t", 4, most));
    CHECK_STR(cluster_text(&c, "t", 0), "4 5 3 1 2/1 2 3 4 L1 E0 adding 4 5 removing 1 2");
    CHECK_EQ(report_isr(&c, "t", 5, all), E_NEW_LEADER_ELECTED);
    CHECK_STR(cluster_text(&c, "t", 0), "4 5 3/3 4 5 L4 E1");
    CHECK_EQ(count_reassignments(&c), 0);
    cluster_stop(&c);
}

/* min.insync.replicas is limited by a partition's own replicas, not by those of the topic's first partition. */
TEST(moves, min_isr_does_not_depend_on_another_partition)
{
    struct cluster c;

    cluster_start(&c);
    for (int i = 1; i <= 2; i++)
        cluster_join(&c, i, NULL);
    CHECK_EQ(cluster_feature(&c, FEATURE_ELR, 1, 1), 0);
    cluster_set(&c, CONFIG_BROKER, "", SETTING_MIN_ISR, "2");
    CHECK_EQ(cluster_create(&c, "t", 2, 2), 0);
    CHECK_EQ(reassign(&c, "t", 0, 1, (const int32_t[]){1}, true)->error_code, 0);
    CHECK(cluster_fence(&c, 2));
    CHECK(ids_has(cluster_part(&c, "t", 1)->elr, 2));
    cluster_stop(&c);
}

/* A reassignment that only reorders or removes replicas completes at once. Removing replicas starts a new leader epoch. */
TEST(moves, reordering_or_removing_replicas_completes_at_once)
{
    static const int32_t reversed[] = {3, 2, 1}, fewer[] = {2, 3};
    struct cluster c;

    start_six_brokers(&c);
    CHECK_EQ(reassign(&c, "t", 0, 3, reversed, false)->error_code, 0);
    CHECK_STR(cluster_text(&c, "t", 0), "3 2 1/1 2 3 L1 E0");
    CHECK_EQ(reassign(&c, "t", 0, 2, fewer, true)->error_code, 0);
    CHECK_STR(cluster_text(&c, "t", 0), "2 3/2 3 L2 E1");
    cluster_stop(&c);
}

/* A reassignment completes even if a replica that it keeps is out of sync. */
TEST(moves, an_unhealthy_replica_that_stays_blocks_no_move)
{
    static const int32_t to[] = {1, 2, 4}, synced[] = {1, 3, 4};
    struct cluster c;

    start_six_brokers(&c);
    CHECK(cluster_fence(&c, 2));
    CHECK_EQ(reassign(&c, "t", 0, 3, to, true)->error_code, 0);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 4 3/1 3 L1 E0 adding 4 removing 3");
    CHECK_OK(report_isr(&c, "t", 3, synced));
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 4/1 4 L1 E1");
    cluster_stop(&c);
}

/* A reassignment to fewer replicas waits until all remaining ones are in sync. Otherwise it could shrink the ISR. */
TEST(moves, lower_replication_factor_waits_for_all_remaining_replicas)
{
    static const int32_t five[] = {1, 2, 3, 4, 5}, to[] = {3, 4, 5, 6}, some[] = {1, 2, 6},
                         all[] = {1, 2, 3, 4, 5, 6};
    struct cluster c;

    start_six_brokers(&c);
    cluster_place(&c, "u", 5, five);
    for (int i = 3; i <= 5; i++)
        CHECK(cluster_fence(&c, i));
    CHECK_EQ(reassign(&c, "u", 0, 4, to, true)->error_code, 0);
    CHECK_OK(report_isr(&c, "u", 3, some));
    CHECK_STR(cluster_text(&c, "u", 0), "3 4 5 6 1 2/1 2 6 L1 E0 adding 6 removing 1 2");
    for (int i = 3; i <= 5; i++)
        cluster_join(&c, i, "a");
    CHECK_EQ(report_isr(&c, "u", 6, all), E_NEW_LEADER_ELECTED);
    CHECK_STR(cluster_text(&c, "u", 0), "3 4 5 6/3 4 5 6 L3 E1");
    cluster_stop(&c);
}

/* Cancelling a reassignment restores the original replicas, and one of them leads. */
TEST(moves, cancelling_restores_the_old_replicas)
{
    static const int32_t to[] = {4, 5, 6}, some[] = {1, 2, 3, 4};
    struct cluster c;

    start_six_brokers(&c);
    CHECK_EQ(reassign(&c, "t", 0, -1, NULL, true)->error_code, err_wire(E_NO_REASSIGNMENT_IN_PROGRESS));
    CHECK_EQ(reassign(&c, "t", 0, 3, to, true)->error_code, 0);
    CHECK_OK(report_isr(&c, "t", 4, some));
    CHECK_EQ(reassign(&c, "t", 0, -1, NULL, true)->error_code, 0);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/1 2 3 L1 E1");
    cluster_stop(&c);
}

/* A second reassignment of a partition replaces the first: replicas that only the first one added are removed at once. It completes when
 * its own replicas are in sync. */
TEST(moves, one_reassignment_replaces_another)
{
    static const int32_t first[] = {4, 5, 3}, some[] = {1, 2, 3, 5}, second[] = {4, 6, 3},
                         all[] = {1, 2, 3, 4, 6};
    struct cluster c;

    start_six_brokers(&c);
    CHECK_EQ(reassign(&c, "t", 0, 3, first, true)->error_code, 0);
    CHECK_OK(report_isr(&c, "t", 4, some));
    CHECK_EQ(reassign(&c, "t", 0, 3, second, true)->error_code, 0);
    CHECK_STR(cluster_text(&c, "t", 0), "4 6 3 1 2/1 2 3 L1 E1 adding 4 6 removing 1 2");
    CHECK_EQ(report_isr(&c, "t", 5, all), E_NEW_LEADER_ELECTED);
    CHECK_STR(cluster_text(&c, "t", 0), "4 6 3/3 4 6 L4 E2");
    CHECK_EQ(reassign(&c, "t", 0, 3, first, true)->error_code, 0);
    CHECK_EQ(reassign(&c, "t", 0, 3, second, true)->error_code, 0); /* back to the current replicas */
    CHECK_STR(cluster_text(&c, "t", 0), "4 6 3/3 4 6 L4 E3");
    cluster_stop(&c);
}

static void start_with_one_replica_in_sync(struct cluster *c)
{
    start_six_brokers(c);
    cluster_set(c, CONFIG_TOPIC, "t", SETTING_MIN_ISR, "2");
    CHECK_OK(report_isr(c, "t", 1, ONE_TWO_THREE));
}

/* A reassignment doesn't complete while its new replica would be the only one with the acknowledged records. */
TEST(moves, completing_keeps_min_insync_copies)
{
    static const int32_t to[] = {4, 2, 3}, synced[] = {1, 4, 2};
    struct cluster c;

    start_with_one_replica_in_sync(&c);
    CHECK_EQ(reassign(&c, "t", 0, 3, to, true)->error_code, 0);
    CHECK_OK(report_isr(&c, "t", 2, synced));
    CHECK_STR(cluster_text(&c, "t", 0), "4 2 3 1/1 4 L1 E0 adding 4 removing 1");
    CHECK_EQ(report_isr(&c, "t", 3, synced), E_NEW_LEADER_ELECTED);
    CHECK_EQ(count_reassignments(&c), 0);
    cluster_stop(&c);
}

/* A new replica that has the second copy of the acknowledged records stays, even if its reassignment is cancelled or replaced. */
TEST(moves, going_back_keeps_min_insync_copies)
{
    static const int32_t to[] = {1, 4, 5}, synced[] = {1, 4, 2, 3};
    struct cluster c;

    start_with_one_replica_in_sync(&c);
    CHECK_EQ(reassign(&c, "t", 0, 3, to, true)->error_code, 0);
    CHECK_OK(report_isr(&c, "t", 2, synced));
    CHECK_EQ(reassign(&c, "t", 0, -1, NULL, true)->error_code, err_wire(E_INVALID_REPLICA_ASSIGNMENT));
    CHECK_EQ(reassign(&c, "t", 0, 3, ONE_TWO_THREE, true)->error_code, 0);
    CHECK(ids_has(cluster_part(&c, "t", 0)->isr, 4));
    CHECK_OK(report_isr(&c, "t", 4, synced));
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/1 2 3 L1 E1");
    cluster_stop(&c);
}

/* A cancellation returns to the original replicas, even if a new target has had to keep a replica of the former one. */
TEST(moves, cancelling_a_changed_reassignment_restores_the_original_replicas)
{
    static const int32_t first[] = {1, 4, 5}, second[] = {1, 2, 6}, synced[] = {1, 4, 2, 3};
    struct cluster c;

    start_with_one_replica_in_sync(&c);
    CHECK_EQ(reassign(&c, "t", 0, 3, first, true)->error_code, 0);
    CHECK_OK(report_isr(&c, "t", 2, synced));
    CHECK_EQ(reassign(&c, "t", 0, 3, second, true)->error_code, 0);
    CHECK_OK(report_isr(&c, "t", 4, synced));
    CHECK_EQ(reassign(&c, "t", 0, -1, NULL, true)->error_code, 0);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/1 2 3 L1 E1");
    cluster_stop(&c);
}

/* When the last reassignment of a topic has ended, the cluster removes the throttles of its replicas, even if the tool that set them
 * has been killed. */
TEST(moves, throttles_end_with_the_last_move)
{
    static const char leader[] = "leader.replication.throttled.replicas",
                      follower[] = "follower.replication.throttled.replicas";
    static const int32_t to[] = {4, 2, 3}, all[] = {1, 2, 3, 4};
    struct cluster c;

    start_six_brokers(&c);
    cluster_set(&c, CONFIG_TOPIC, "t", leader, "0:1,0:2,0:3");
    cluster_set(&c, CONFIG_TOPIC, "t", follower, "*");
    CHECK_EQ(reassign(&c, "t", 0, 3, to, true)->error_code, 0);
    CHECK(image_config(ctl_image(c.w.c), CONFIG_TOPIC, SLICE("t"), leader).p);
    CHECK_EQ(report_isr(&c, "t", 4, all), E_NEW_LEADER_ELECTED);
    CHECK(!image_config(ctl_image(c.w.c), CONFIG_TOPIC, SLICE("t"), leader).p);
    CHECK(image_config(ctl_image(c.w.c), CONFIG_TOPIC, SLICE("t"), follower)
              .p); /* "*" was set by an operator and stays */
    cluster_stop(&c);
}

/* A throttle that was set only for the followers ends with the last reassignment too, but not before. */
TEST(moves, a_throttle_of_followers_alone_ends_with_the_last_move)
{
    static const char follower[] = "follower.replication.throttled.replicas";
    static const int32_t to[] = {4, 2, 3}, all[] = {1, 2, 3, 4};
    struct cluster c;

    start_six_brokers(&c);
    cluster_set(&c, CONFIG_TOPIC, "t", follower, "0:4");
    CHECK_EQ(reassign(&c, "t", 0, 3, to, true)->error_code, 0);
    CHECK(image_config(ctl_image(c.w.c), CONFIG_TOPIC, SLICE("t"), follower).p);
    CHECK_EQ(report_isr(&c, "t", 4, all), E_NEW_LEADER_ELECTED);
    CHECK(!image_config(ctl_image(c.w.c), CONFIG_TOPIC, SLICE("t"), follower).p);
    cluster_stop(&c);
}

/* If no original replica is in sync, cancelling a reassignment could lose records. It is refused unless the topic allows unclean
 * elections. */
TEST(moves, cancelled_uncleanly_where_the_topic_allows)
{
    static const int32_t two[] = {1, 2}, to[] = {4, 5}, both[] = {1, 2, 4};
    struct cluster c;

    start_six_brokers(&c);
    cluster_place(&c, "u", 2, two);
    CHECK_EQ(reassign(&c, "u", 0, 2, to, true)->error_code, 0);
    CHECK_OK(report_isr(&c, "u", 3, both));
    CHECK(cluster_fence(&c, 1) && cluster_fence(&c, 2));
    CHECK_STR(cluster_text(&c, "u", 0), "4 5 1 2/4 L4 E1 adding 4 5 removing 1 2");
    CHECK_EQ(reassign(&c, "u", 0, -1, NULL, true)->error_code, err_wire(E_INVALID_REPLICA_ASSIGNMENT));
    cluster_set(&c, CONFIG_TOPIC, "u", "unclean.leader.election.enable", "true");
    CHECK_EQ(reassign(&c, "u", 0, -1, NULL, true)->error_code, 0);
    CHECK_STR(cluster_text(&c, "u", 0), "1 2/1 L-1 E2");
    cluster_stop(&c);
}

/* An operator who gives up a partition's only replica moves it and asks for an unclean election. That ends the reassignment. */
TEST(moves, an_unclean_election_completes_the_reassignment)
{
    static const int32_t from[] = {1}, to[] = {4};
    struct cluster c;

    start_six_brokers(&c);
    cluster_place(&c, "u", 1, from);
    CHECK(cluster_fence(&c, 1));
    CHECK_EQ(reassign(&c, "u", 0, 1, to, true)->error_code, 0);
    cluster_call(&c, decide_elect_leaders, BUILD_REQUEST(&c.w.arena, ElectLeaders, .is_unclean = true),
                 &(struct ElectLeadersResponse){0}, 2);
    CHECK_EQ(cluster_part(&c, "u", 0)->leader, 4);
    CHECK_EQ(count_reassignments(&c), 0);
    cluster_stop(&c);
}

/* Where witnesses are kept, that permission deletes no last copy, because nobody would set it aside. */
TEST(moves, cancelling_keeps_the_only_witness)
{
    static const int32_t to[] = {4, 5, 6}, synced[] = {1, 4};
    struct cluster c;

    start_six_brokers(&c);
    CHECK_EQ(cluster_feature(&c, FEATURE_ELR, 1, 1), 0);
    cluster_set(&c, CONFIG_TOPIC, "t", "unclean.leader.election.enable", "true");
    CHECK_EQ(reassign(&c, "t", 0, 3, to, true)->error_code, 0);
    CHECK_OK(report_isr(&c, "t", 2, synced));
    CHECK(cluster_fence(&c, 1));
    CHECK_OK(report_isr(&c, "t", 1, to));
    CHECK_EQ(reassign(&c, "t", 0, -1, NULL, true)->error_code, err_wire(E_INVALID_REPLICA_ASSIGNMENT));
    cluster_stop(&c);
}

struct refused_move {
    const char *topic;
    int32_t index;
    int n;
    int32_t to[3];
    bool any_factor;
    enum err err;
    const char *text;
};
static const struct refused_move REFUSED[] = {
    {"x", 0, 1, {1}, true, E_UNKNOWN_TOPIC_OR_PARTITION, "Unable to find a topic named x."},
    {"t", 9, 1, {1}, true, E_UNKNOWN_TOPIC_OR_PARTITION, "Unable to find partition t:9."},
    {"t",
     0,
     0,
     {0},
     true,
     E_INVALID_REPLICA_ASSIGNMENT,
     "The manual partition assignment includes an empty replica list."},
    {"t",
     0,
     2,
     {1, 1},
     true,
     E_INVALID_REPLICA_ASSIGNMENT,
     "The manual partition assignment includes the broker 1 more than once."},
    {"t",
     0,
     2,
     {1, 9},
     true,
     E_INVALID_REPLICA_ASSIGNMENT,
     "The manual partition assignment includes broker 9, but no such broker is registered."},
    {"t", 0, 2, {1, 2}, false, E_INVALID_REPLICATION_FACTOR, "The replication factor is changed from 3 to 2"},
};

/* An invalid reassignment is refused with Kafka's error code and message, and changes nothing. */
TEST_EACH(moves, refused_as_kafka_does, REFUSED)
{
    const struct AlterPartitionReassignmentsResponse_ReassignablePartitionResponse *p;
    struct cluster c;
    int64_t before;

    start_six_brokers(&c);
    before = ctl_image(c.w.c)->offset;
    p = reassign(&c, row->topic, row->index, row->n, row->to, row->any_factor);
    CHECK_EQ(p->error_code, err_wire(row->err));
    CHECK_STR(arena_str(&c.w.arena, p->error_message), row->text);
    CHECK_EQ(ctl_image(c.w.c)->offset, before);
    cluster_stop(&c);
}

/* ---- directories ---- */

static int16_t assign_dir(struct cluster *c, int32_t broker, struct uuid dir, const char *topic,
                          int32_t index)
{
    const struct image_topic *t = image_topic_by_name(ctl_image(c->w.c), SLICE(topic));
    struct AssignReplicasToDirsRequest req;
    struct AssignReplicasToDirsResponse resp;

    proto_defaults(&AssignReplicasToDirsRequest_type, &req);
    proto_defaults(&AssignReplicasToDirsResponse_type, &resp);
    req.broker_id = broker;
    req.broker_epoch = image_broker(ctl_image(c->w.c), broker)->reg.epoch;
    PROTO_ARRAY_NEW(&c->w.arena, AssignReplicasToDirsRequest_DirectoryData, req.directories, 1);
    req.directories.v[0].id = dir;
    PROTO_ARRAY_NEW(&c->w.arena, AssignReplicasToDirsRequest_TopicData, req.directories.v[0].topics, 1);
    req.directories.v[0].topics.v[0].topic_id = t ? t->id : (struct uuid){{1}};
    PROTO_ARRAY_NEW(&c->w.arena, AssignReplicasToDirsRequest_PartitionData,
                    req.directories.v[0].topics.v[0].partitions, 1);
    req.directories.v[0].topics.v[0].partitions.v[0].partition_index = index;
    cluster_call(c, decide_assign_replicas, &req, &resp, 0);
    CHECK_EQ(resp.error_code, 0);
    return resp.directories.v[0].topics.v[0].partitions.v[0].error_code;
}

/* A broker reports the directory of its replica. If that directory is offline, the replica leaves the ISR and another one leads. */
TEST(moves, replicas_are_assigned_to_directories)
{
    struct uuid gone = {{9, 9}}, there;
    struct cluster c;

    start_six_brokers(&c);
    there = image_broker(ctl_image(c.w.c), 1)->reg.dirs.v[0];
    CHECK_EQ(assign_dir(&c, 1, there, "none", 0), err_wire(E_UNKNOWN_TOPIC_ID));
    CHECK_EQ(assign_dir(&c, 1, there, "t", 7), err_wire(E_UNKNOWN_TOPIC_OR_PARTITION));
    CHECK_EQ(assign_dir(&c, 6, there, "t", 0), err_wire(E_NOT_LEADER_OR_FOLLOWER));
    CHECK_EQ(assign_dir(&c, 1, DIR_UNASSIGNED, "t", 0), 0);
    CHECK(uuid_eq(cluster_part(&c, "t", 0)->dirs.v[0], DIR_UNASSIGNED));
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/1 2 3 L1 E0");
    CHECK_EQ(assign_dir(&c, 1, gone, "t", 0), 0);
    CHECK(uuid_eq(cluster_part(&c, "t", 0)->dirs.v[0], gone));
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/2 3 L2 E1");
    cluster_stop(&c);
}

/* If a partition's only replica is assigned to an offline log directory, the partition has no leader. The replica leads again once its
 * broker reports it in an online directory. */
TEST(moves, the_only_replica_is_found_again)
{
    struct uuid gone = {{9, 9}};
    struct cluster c;

    start_six_brokers(&c);
    cluster_place(&c, "own", 1, ONE_TWO_THREE);
    CHECK_EQ(assign_dir(&c, 1, gone, "own", 0), 0);
    CHECK_STR(cluster_text(&c, "own", 0), "1/1 L-1 E1");
    CHECK_EQ(assign_dir(&c, 1, image_broker(ctl_image(c.w.c), 1)->reg.dirs.v[0], "own", 0), 0);
    CHECK_STR(cluster_text(&c, "own", 0), "1/1 L1 E2");
    cluster_stop(&c);
}

/* A replica whose directory has failed is copied anew into another one. It isn't eligible to lead until it is in sync again. */
TEST(moves, a_replica_that_is_copied_anew_is_not_eligible)
{
    struct uuid gone = {{9, 9}};
    struct cluster c;

    start_six_brokers(&c);
    CHECK_EQ(cluster_feature(&c, FEATURE_ELR, 1, 1), 0);
    cluster_place(&c, "two", 2, ONE_TWO_THREE);
    cluster_set(&c, CONFIG_TOPIC, "two", "min.insync.replicas", "2");
    CHECK_EQ(assign_dir(&c, 2, gone, "two", 0), 0);
    CHECK_STR(cluster_text(&c, "two", 0), "1 2/1 L1 E0 elr 2");
    CHECK_EQ(assign_dir(&c, 2, image_broker(ctl_image(c.w.c), 2)->reg.dirs.v[0], "two", 0), 0);
    CHECK_STR(cluster_text(&c, "two", 0), "1 2/1 L1 E0");
    CHECK(cluster_fence(&c, 1));
    CHECK_EQ(cluster_part(&c, "two", 0)->leader, NOBODY);
    cluster_stop(&c);
}

/* ---- placement ---- */

/* With six brokers in two racks, each of ten partitions has replicas in both racks. Leaders and followers are spread evenly. */
TEST(moves, ten_partitions_on_six_brokers_in_two_racks)
{
    int leads[7] = {0}, holds[7] = {0};
    struct cluster c;

    start_six_brokers(&c);
    CHECK_EQ(cluster_create(&c, "ten", 10, 3), 0);
    for (int i = 0; i < 10; i++) {
        const struct record_partition *p = cluster_part(&c, "ten", i);
        int in_a = 0;

        CHECK_EQ(p->replicas.n, 3);
        CHECK_EQ(p->isr.n, 3);
        CHECK_EQ(p->leader, p->replicas.v[0]);
        leads[p->leader]++;
        for (int j = 0; j < 3; j++) {
            in_a += p->replicas.v[j] <= 3;
            holds[p->replicas.v[j]]++;
        }
        CHECK(in_a == 1 || in_a == 2);
    }
    for (int i = 1; i <= 6; i++) {
        CHECK(leads[i] == 1 || leads[i] == 2); /* 10 leaders on 6 */
        CHECK_EQ(holds[i], 5);                 /* 30 replicas on 6 */
    }
    cluster_stop(&c);
}

/* A fenced broker may get replicas of a new partition, but it isn't in the ISR. If all brokers are fenced, no topic can be created. */
TEST(moves, fenced_brokers_and_new_partitions)
{
    struct cluster c;

    start_six_brokers(&c);
    CHECK_EQ(cluster_create(&c, "big", 1, 7), err_wire(E_INVALID_REPLICATION_FACTOR));
    CHECK(cluster_fence(&c, 6) && cluster_fence(&c, 5));
    CHECK_EQ(cluster_create(&c, "four", 20, 4), 0);
    for (int i = 0; i < 20; i++)
        CHECK_EQ(cluster_part(&c, "four", i)->isr.n, 4 - ids_has(cluster_part(&c, "four", i)->replicas, 5) -
                                                         ids_has(cluster_part(&c, "four", i)->replicas, 6));
    CHECK_EQ(cluster_create(&c, "six", 1, 6), 0);
    CHECK_EQ(cluster_part(&c, "six", 0)->isr.n, 4);
    for (int i = 1; i <= 4; i++)
        CHECK(cluster_fence(&c, i));
    CHECK_EQ(cluster_create(&c, "none", 1, 1), err_wire(E_INVALID_REPLICATION_FACTOR));
    cluster_stop(&c);
}

/* No new replica goes to a broker whose directories are all cordoned. */
TEST(moves, cordoned_brokers_get_nothing_new)
{
    struct BrokerHeartbeatRequest beat;
    struct cluster c;

    start_six_brokers(&c);
    proto_defaults(&BrokerHeartbeatRequest_type, &beat);
    beat.cordoned_log_dirs.v = (struct uuid *)image_broker(ctl_image(c.w.c), 2)->reg.dirs.v;
    beat.cordoned_log_dirs.n = 1;
    (void)cluster_beat(&c, 2, &beat);
    CHECK_EQ(image_broker(ctl_image(c.w.c), 2)->reg.cordoned.n, 1);
    CHECK_EQ(cluster_create(&c, "ten", 10, 3), 0);
    for (int i = 0; i < 10; i++)
        CHECK(!ids_has(cluster_part(&c, "ten", i)->replicas, 2));
    CHECK_EQ(cluster_create(&c, "six", 1, 6), err_wire(E_INVALID_REPLICATION_FACTOR));
    CHECK_EQ(reassign(&c, "ten", 0, 3, ONE_TWO_THREE, true)->error_code,
             err_wire(E_INVALID_REPLICA_ASSIGNMENT));
    CHECK_EQ(reassign(&c, "t", 0, 3, (int32_t[]){1, 2, 4}, true)->error_code,
             0); /* it has that replica already */
    cluster_stop(&c);
}
