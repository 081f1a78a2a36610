#include "proto/schema/AlterPartition.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/ElectLeaders.h"
#include "tests/unit/metadata/cluster_world.h"

/* How fencing, unfencing, AlterPartition and ElectLeaders change the ISR and the leader, with and without ELR. cluster_text() returns
 * "replicas/ISR leader epoch …". One replica is on Kafka, so no logs are compared; test_witnesses.c has that. */

static const int32_t ONE_TWO_THREE[] = {1, 2, 3};

static void start_with_topic(struct cluster *c)
{
    cluster_start(c);
    c->kafka_broker = 3;
    for (int i = 1; i <= 4; i++)
        cluster_join(c, i, NULL);
    cluster_place(c, "t", 3, ONE_TWO_THREE);
    CHECK_STR(cluster_text(c, "t", 0), "1 2 3/1 2 3 L1 E0");
}

static void unfence(struct cluster *c, int32_t id)
{
    struct BrokerHeartbeatRequest beat;

    proto_defaults(&BrokerHeartbeatRequest_type, &beat);
    CHECK(!cluster_beat(c, id, &beat).is_fenced);
}

/* A fenced broker leaves the ISR, and the next in-sync replica leads. The last in-sync replica stays in the ISR when it is fenced, but
 * doesn't lead. */
TEST(change, fenced_brokers_leave_the_isr_except_the_last)
{
    static const char *const want[] = {"1 2 3/2 3 L2 E1", "1 2 3/3 L3 E2", "1 2 3/3 L-1 E3"};
    struct cluster c;

    start_with_topic(&c);
    for (int32_t i = 0; i < 3; i++) {
        CHECK(cluster_fence(&c, i + 1));
        CHECK_STR(cluster_text(&c, "t", 0), want[i]);
    }
    unfence(&c, 1);
    CHECK_STR(cluster_text(&c, "t", 0), want[2]); /* broker 1 is out of sync, so it isn't elected */
    unfence(&c, 3);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/3 L3 E4");
    cluster_stop(&c);
}

/* If the topic allows unclean elections and no in-sync replica is left, any live replica is elected, and the partition is marked as
 * recovering. */
TEST(change, unclean_election_where_the_topic_allows)
{
    struct cluster c;

    start_with_topic(&c);
    cluster_set(&c, CONFIG_TOPIC, "t", "unclean.leader.election.enable", "true");
    CHECK(cluster_fence(&c, 2) && cluster_fence(&c, 3));
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/1 L1 E0");
    unfence(&c, 2);
    CHECK(cluster_fence(&c, 1));
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/2 L2 E1 recovering");
    cluster_stop(&c);
}

/* With Eligible Leader Replicas (ELR), a replica that leaves the ISR stays electable if the ISR is then below min.insync.replicas. It
 * stops being electable if its broker may have lost records. */
TEST(change, elr_tracks_replicas_that_may_lead)
{
    struct cluster c;

    start_with_topic(&c);
    CHECK_EQ(cluster_feature(&c, FEATURE_ELR, 1, 1), 0);
    cluster_set(&c, CONFIG_TOPIC, "t", SETTING_MIN_ISR, "2");
    CHECK(cluster_fence(&c, 3));
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/1 2 L1 E0");
    CHECK(cluster_fence(&c, 2));
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/1 L1 E0 elr 2");
    CHECK(cluster_fence(&c, 1));
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/ L-1 E1 elr 1 2 last 1");
    CHECK_OK(cluster_register(&c, 2, NULL, false)); /* after a power cut */
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/ L-1 E1 elr 1 last 1");
    unfence(&c, 2);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/ L-1 E1 elr 1 last 1");
    CHECK_OK(cluster_register(&c, 1, NULL, true));
    unfence(&c, 1);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/1 L1 E2");
    cluster_stop(&c);
}

/* If ISR and ELR are both empty, the last known leader is elected again, uncleanly. */
TEST(change, the_last_known_leader)
{
    struct cluster c;

    start_with_topic(&c);
    CHECK_EQ(cluster_feature(&c, FEATURE_ELR, 1, 1), 0);
    CHECK(cluster_fence(&c, 2) && cluster_fence(&c, 3));
    CHECK_OK(cluster_register(&c, 1, NULL, false));
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/ L-1 E1 last 1");
    unfence(&c, 2);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/ L-1 E1 last 1");
    unfence(&c, 1);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/1 L1 E2 recovering");
    cluster_stop(&c);
}

/* Changing min.insync.replicas clears the ELR of the affected partitions. */
TEST(change, min_isr_clears_elr)
{
    struct cluster c;

    start_with_topic(&c);
    cluster_place(&c, "u", 3, ONE_TWO_THREE);
    CHECK_EQ(cluster_feature(&c, FEATURE_ELR, 1, 1), 0);
    cluster_set(&c, CONFIG_BROKER, "", SETTING_MIN_ISR, "3");
    CHECK(cluster_fence(&c, 3));
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/1 2 L1 E0 elr 3");
    cluster_set(&c, CONFIG_TOPIC, "t", SETTING_MIN_ISR, "2");
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/1 2 L1 E0");
    CHECK_STR(cluster_text(&c, "u", 0), "1 2 3/1 2 L1 E0 elr 3");
    cluster_set(&c, CONFIG_BROKER, "", SETTING_MIN_ISR, "1");
    CHECK_STR(cluster_text(&c, "u", 0), "1 2 3/1 2 L1 E0");
    CHECK_EQ(cluster_part(&c, "u", 0)->partition_epoch, 2);
    cluster_stop(&c);
}

/* As in Kafka, a partition with an empty ISR keeps its Eligible Leader Replicas when that feature is disabled, until one of them returns
 * and leads. A broker that returns after a power cut isn't elected, unless it has the only replica. */
TEST(change, leaderless_partitions_keep_their_elr_when_elr_is_disabled)
{
    static const int32_t alone[] = {1};
    struct cluster c;

    start_with_topic(&c);
    cluster_place(&c, "alone", 1, alone);
    CHECK_EQ(cluster_feature(&c, FEATURE_ELR, 1, 1), 0);
    cluster_set(&c, CONFIG_BROKER, "", SETTING_MIN_ISR, "2");
    CHECK(cluster_fence(&c, 3) && cluster_fence(&c, 2) && cluster_fence(&c, 1));
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/ L-1 E1 elr 1 2 last 1");
    CHECK_STR(cluster_text(&c, "alone", 0), "1/ L-1 E1 elr 1 last 1");
    CHECK_EQ(cluster_feature(&c, FEATURE_ELR, 0, 3), 0);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/ L-1 E1 elr 1 2 last 1");
    CHECK_OK(cluster_register(&c, 1, NULL, false)); /* after a power cut */
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/ L-1 E1 elr 2 last 1");
    unfence(&c, 1);
    CHECK_EQ(cluster_part(&c, "t", 0)->leader, -1);
    CHECK_STR(cluster_text(&c, "alone", 0), "1/1 L1 E2");
    CHECK_OK(cluster_register(&c, 2, NULL, true));
    unfence(&c, 2);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/2 L2 E2");
    CHECK(cluster_fence(&c, 2)); /* from here on, the rules without ELR apply */
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/2 L-1 E3");
    unfence(&c, 2);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/2 L2 E4");
    cluster_stop(&c);
}

/* ---- AlterPartition ---- */

struct alter_row {
    int32_t broker;   /* the sender of the request */
    int leader_epoch; /* relative to the partition's epoch */
    int partition_epoch;
    int n;
    int32_t isr[4];
    int recovery;
    int broker_epoch; /* of the last ISR member, relative to its real epoch; -99 sends -1 */
    enum err err;
};
static const struct alter_row ALTERS[] = {
    {1, 0, 0, 2, {1, 2}, 0, 0, E_OK},
    {1, 0, 0, 3, {3, 1, 2}, 0, 0, E_OK},
    {1, 0, 0, 2, {1, 2}, 0, -99, E_OK},
    {1, 1, 0, 2, {1, 2}, 0, 0, E_NOT_CONTROLLER},
    {1, 0, 1, 2, {1, 2}, 0, 0, E_NOT_CONTROLLER},
    {1, -1, 0, 2, {1, 2}, 0, 0, E_FENCED_LEADER_EPOCH},
    {1, 0, -1, 2, {1, 2}, 0, 0, E_INVALID_UPDATE_VERSION},
    {2, 0, 0, 2, {1, 2}, 0, 0, E_INVALID_REQUEST},
    {1, 0, 0, 2, {2, 3}, 0, 0, E_INVALID_REQUEST}, /* the leader is missing */
    {1, 0, 0, 2, {1, 1}, 0, 0, E_INVALID_REQUEST}, /* a duplicate */
    {1, 0, 0, 2, {1, 5}, 0, 0, E_INVALID_REQUEST}, /* 5 is not a replica */
    {1, 0, 0, 0, {0}, 0, 0, E_INVALID_REQUEST},
    {1, 0, 0, 1, {1}, 1, 0, E_INVALID_REQUEST}, /* the partition isn't recovering */
    {1, 0, 0, 1, {1}, 9, 0, E_INVALID_REQUEST},
    {1, 0, 0, 2, {1, 4}, 0, 0, E_INELIGIBLE_REPLICA}, /* fenced */
    {1, 0, 0, 2, {1, 2}, 0, 7, E_INELIGIBLE_REPLICA}, /* another incarnation */
};

static int16_t send_alter_partition(struct cluster *c, const struct alter_row *row, const char *topic)
{
    const struct record_partition *p = cluster_part(c, topic, 0);
    struct AlterPartitionRequest req;
    struct AlterPartitionResponse *resp = arena_alloc(&c->w.arena, sizeof(*resp));
    struct AlterPartitionRequest_PartitionData *a;

    proto_defaults(&AlterPartitionRequest_type, &req);
    proto_defaults(&AlterPartitionResponse_type, resp);
    req.broker_id = row->broker;
    req.broker_epoch = image_broker(ctl_image(c->w.c), row->broker)->reg.epoch;
    PROTO_ARRAY_NEW(&c->w.arena, AlterPartitionRequest_TopicData, req.topics, 1);
    req.topics.v[0].topic_id = p->topic;
    PROTO_ARRAY_NEW(&c->w.arena, AlterPartitionRequest_PartitionData, req.topics.v[0].partitions, 1);
    a = &req.topics.v[0].partitions.v[0];
    a->leader_epoch = p->leader_epoch + row->leader_epoch;
    a->partition_epoch = p->partition_epoch + row->partition_epoch;
    a->leader_recovery_state = (int8_t)row->recovery;
    PROTO_ARRAY_NEW(&c->w.arena, AlterPartitionRequest_BrokerState, a->new_isr_with_epochs, row->n);
    for (int i = 0; i < row->n; i++) {
        const struct image_broker *b = image_broker(ctl_image(c->w.c), row->isr[i]);
        bool last = i == row->n - 1;

        a->new_isr_with_epochs.v[i].broker_id = row->isr[i];
        a->new_isr_with_epochs.v[i].broker_epoch =
            !b || (last && row->broker_epoch == -99) ? -1 : b->reg.epoch + (last ? row->broker_epoch : 0);
    }
    cluster_call(c, decide_alter_partition, &req, resp, 3);
    CHECK_EQ(resp->error_code, 0);
    if (resp->topics.v[0].partitions.v[0].error_code == 0) {
        const struct record_partition *now = cluster_part(c, topic, 0);

        CHECK_EQ(resp->topics.v[0].partitions.v[0].partition_epoch, now->partition_epoch);
        CHECK_EQ(resp->topics.v[0].partitions.v[0].leader_id, now->leader);
        CHECK_EQ(resp->topics.v[0].partitions.v[0].isr.n, now->isr.n);
    }
    return resp->topics.v[0].partitions.v[0].error_code;
}

/* AlterPartition applies a leader's valid ISR change. It refuses a stale or invalid one with the matching error code. */
TEST_EACH(change, alter_partition, ALTERS)
{
    static const int32_t replicas[] = {1, 2, 3, 4};
    struct cluster c;
    const char *before;

    start_with_topic(&c);
    cluster_place(&c, "four", 4, replicas);
    CHECK(cluster_fence(&c, 4));
    (void)send_alter_partition(&c, &(struct alter_row){.broker = 1, .n = 2, .isr = {1, 3}},
                               "four"); /* epochs aren't 0 */
    before = cluster_text(&c, "four", 0);
    CHECK_EQ(send_alter_partition(&c, row, "four"), err_wire(row->err));
    CHECK((row->err != E_OK) == (strcmp(before, cluster_text(&c, "four", 0)) == 0));
    cluster_stop(&c);
}

/* AlterPartition refuses a request with a stale broker epoch or an unknown topic id. */
TEST(change, alter_partition_refuses_stale_broker_and_unknown_topic)
{
    struct AlterPartitionRequest req;
    struct AlterPartitionResponse resp;
    struct cluster c;

    start_with_topic(&c);
    proto_defaults(&AlterPartitionRequest_type, &req);
    proto_defaults(&AlterPartitionResponse_type, &resp);
    PROTO_ARRAY_NEW(&c.w.arena, AlterPartitionRequest_TopicData, req.topics, 1);
    PROTO_ARRAY_NEW(&c.w.arena, AlterPartitionRequest_PartitionData, req.topics.v[0].partitions, 1);
    req.broker_id = 1;
    cluster_call(&c, decide_alter_partition, &req, &resp, 3);
    CHECK_EQ(resp.error_code, err_wire(E_STALE_BROKER_EPOCH));
    req.broker_epoch = image_broker(ctl_image(c.w.c), 1)->reg.epoch;
    proto_defaults(&AlterPartitionResponse_type, &resp);
    cluster_call(&c, decide_alter_partition, &req, &resp, 3);
    CHECK_EQ(resp.topics.v[0].partitions.v[0].error_code, err_wire(E_UNKNOWN_TOPIC_ID));
    cluster_stop(&c);
}

/* ---- ElectLeaders ---- */

static int16_t request_election(struct cluster *c, const char *topic, int32_t index, int type)
{
    struct ElectLeadersRequest *req =
        BUILD_REQUEST(&c->w.arena, ElectLeaders, .topic = topic, .partition = index);
    struct ElectLeadersResponse *resp = arena_alloc(&c->w.arena, sizeof(*resp));

    proto_defaults(&ElectLeadersResponse_type, resp);
    req->election_type = (int8_t)type;
    cluster_call(c, decide_elect_leaders, req, resp, 2);
    return resp->replica_election_results.v[0].partition_result.v[0].error_code;
}

/* ElectLeaders runs preferred and unclean elections, and returns an error if an election isn't needed or isn't possible. */
TEST(change, elections_on_request)
{
    enum { PREFERRED, UNCLEAN, UNKNOWN };
    struct cluster c;

    start_with_topic(&c);
    CHECK_EQ(request_election(&c, "t", 0, PREFERRED), err_wire(E_ELECTION_NOT_NEEDED));
    CHECK_EQ(request_election(&c, "t", 0, UNCLEAN), err_wire(E_ELECTION_NOT_NEEDED));
    CHECK_EQ(request_election(&c, "t", 1, PREFERRED), err_wire(E_UNKNOWN_TOPIC_OR_PARTITION));
    CHECK_EQ(request_election(&c, "none", 0, PREFERRED), err_wire(E_UNKNOWN_TOPIC_OR_PARTITION));
    CHECK_EQ(request_election(&c, "t", 0, UNKNOWN), err_wire(E_INVALID_REQUEST));
    CHECK(cluster_fence(&c, 1));
    CHECK_EQ(request_election(&c, "t", 0, PREFERRED), err_wire(E_PREFERRED_LEADER_NOT_AVAILABLE));
    unfence(&c, 1);
    CHECK_EQ(request_election(&c, "t", 0, PREFERRED),
             err_wire(E_PREFERRED_LEADER_NOT_AVAILABLE)); /* not in sync */
    CHECK_EQ(send_alter_partition(&c, &(struct alter_row){.broker = 2, .n = 3, .isr = {1, 2, 3}}, "t"), 0);
    CHECK_EQ(request_election(&c, "t", 0, PREFERRED), 0);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/1 2 3 L1 E2");
    CHECK(cluster_fence(&c, 1) && cluster_fence(&c, 2) && cluster_fence(&c, 3));
    CHECK_EQ(request_election(&c, "t", 0, UNCLEAN), err_wire(E_ELIGIBLE_LEADERS_NOT_AVAILABLE));
    unfence(&c, 1);
    CHECK_EQ(request_election(&c, "t", 0, UNCLEAN), 0);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/1 L1 E6 recovering");
    cluster_stop(&c);
}

static const bool ELR[] = {false, true};

/* A broker that restarts without a log directory doesn't lead the partitions in it. It can lead them again when the directory is
 * back. */
TEST_EACH(change, broker_does_not_lead_partitions_of_a_missing_directory, ELR)
{
    struct cluster c;

    start_with_topic(&c);
    if (*row)
        CHECK_EQ(cluster_feature(&c, FEATURE_ELR, 1, 1), 0);
    cluster_place(&c, "own", 1, ONE_TWO_THREE);
    c.dirs_gone = 1;
    for (int i = 0; i < 2; i++) {
        cluster_join(&c, 1, NULL);
        CHECK_EQ(cluster_part(&c, "own", 0)->leader, NOBODY);
        CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/2 3 L2 E1");
    }
    c.dirs_gone = 0;
    cluster_join(&c, 1, NULL);
    CHECK_STR(cluster_text(&c, "own", 0), "1/1 L1 E2");
    cluster_stop(&c);
}

/* If all replicas of a partition are in missing directories, a requested unclean election restarts it empty. That never happens
 * automatically, nor while a broker that may have the data is fenced. */
TEST(change, an_unclean_election_gives_a_missing_directory_up)
{
    struct balance b = {.max = 100};
    struct balance_done done;
    struct cluster c;

    start_with_topic(&c);
    cluster_place(&c, "two", 2, ONE_TWO_THREE);
    cluster_set(&c, CONFIG_TOPIC, "two", "unclean.leader.election.enable", "true");
    c.dirs_gone = 1;
    cluster_join(&c, 1, NULL);
    CHECK(cluster_fence(&c, 2));
    CHECK_STR(cluster_text(&c, "two", 0), "1 2/2 L-1 E2");
    CHECK_EQ(request_election(&c, "two", 0, 1), err_wire(E_ELIGIBLE_LEADERS_NOT_AVAILABLE));
    cluster_join(&c, 2, NULL);
    cluster_call(&c, decide_unclean_leaders, &b, &done, 0);
    CHECK_EQ(done.elected, 0);
    CHECK_STR(cluster_text(&c, "two", 0), "1 2/2 L-1 E2");
    CHECK_EQ(request_election(&c, "two", 0, 1), 0);
    CHECK_STR(cluster_text(&c, "two", 0), "1 2/1 L1 E3 recovering");
    CHECK(uuid_eq(cluster_part(&c, "two", 0)->dirs.v[0], image_broker(ctl_image(c.w.c), 1)->reg.dirs.v[0]));
    cluster_stop(&c);
}

/* Leader balancing moves partitions back to preferred leaders that lead too few of them. One run changes at most the given number of
 * leaders, and leaves out a broker that has just registered. */
TEST(change, balancing_moves_a_limited_number_of_leaders)
{
    struct balance b = {.max = 4, .percent = 10};
    struct balance_done done;
    struct cluster c;
    int steps = 0, led = 0;

    start_with_topic(&c);
    CHECK_EQ(cluster_create(&c, "many", 30, 2), 0);
    CHECK(cluster_fence(&c, 2));
    unfence(&c, 2);
    for (int i = 0; i < 30; i++) {
        const struct record_partition *p = cluster_part(&c, "many", i);
        struct alter_row row = {.broker = p->leader, .n = 2, .isr = {p->replicas.v[0], p->replicas.v[1]}};

        if (p->isr.n == 1 && ids_has(p->replicas, 2)) {
            struct AlterPartitionRequest req;
            struct AlterPartitionResponse resp;

            proto_defaults(&AlterPartitionRequest_type, &req);
            proto_defaults(&AlterPartitionResponse_type, &resp);
            req.broker_id = row.broker;
            req.broker_epoch = image_broker(ctl_image(c.w.c), row.broker)->reg.epoch;
            PROTO_ARRAY_NEW(&c.w.arena, AlterPartitionRequest_TopicData, req.topics, 1);
            req.topics.v[0].topic_id = p->topic;
            PROTO_ARRAY_NEW(&c.w.arena, AlterPartitionRequest_PartitionData, req.topics.v[0].partitions, 1);
            req.topics.v[0].partitions.v[0].partition_index = i;
            req.topics.v[0].partitions.v[0].leader_epoch = p->leader_epoch;
            req.topics.v[0].partitions.v[0].partition_epoch = p->partition_epoch;
            req.topics.v[0].partitions.v[0].new_isr.v = row.isr;
            req.topics.v[0].partitions.v[0].new_isr.n = 2;
            cluster_call(&c, decide_alter_partition, &req, &resp, 2);
            CHECK_EQ(resp.topics.v[0].partitions.v[0].error_code, 0);
        }
    }
    b.new_from_epoch = image_broker(ctl_image(c.w.c), 2)->reg.epoch;
    cluster_call(&c, decide_balance_leaders, &b, &done, 0);
    CHECK_EQ(done.elected, 0);
    b.new_from_epoch++;
    do {
        cluster_call(&c, decide_balance_leaders, &b, &done, 0);
        CHECK(done.elected <= 4);
        steps++;
    } while (done.more);
    CHECK(steps > 1);
    for (int i = 0; i < 30; i++)
        led += cluster_part(&c, "many", i)->leader == cluster_part(&c, "many", i)->replicas.v[0];
    CHECK(led >= 29); /* the remaining imbalance is below 10 percent */
    cluster_stop(&c);
}

/* After a topic starts to allow unclean elections, the controller's next check elects leaders for its leaderless partitions. */
TEST(change, leaderless_partitions_are_found)
{
    struct balance b = {.max = 100};
    struct balance_done done;
    struct cluster c;

    start_with_topic(&c);
    CHECK(cluster_fence(&c, 2) && cluster_fence(&c, 3) && cluster_fence(&c, 1));
    unfence(&c, 2);
    cluster_call(&c, decide_unclean_leaders, &b, &done, 0);
    CHECK_EQ(done.elected, 0);
    cluster_set(&c, CONFIG_TOPIC, "t", "unclean.leader.election.enable", "true");
    cluster_call(&c, decide_unclean_leaders, &b, &done, 0);
    CHECK(done.elected == 1 && !done.more);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2 3/2 L2 E2 recovering");
    cluster_stop(&c);
}
