/* A controller fails between the batches of one decision. These tests check how the next controller recovers. */
#include "proto/schema/AssignReplicasToDirs.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/UnregisterBroker.h"
#include "tests/unit/metadata/cluster_world.h"

enum { PARTITIONS = 2500 };

static const struct midway {
    bool elr;
    int dirs;
    enum { FENCE, UNREGISTER, UNFENCE, LOSE_DIR } what;
} INTERRUPTIONS[] = {{.what = FENCE},   {.elr = true, .what = FENCE},   {.what = UNREGISTER},
                     {.what = UNFENCE}, {.elr = true, .what = UNFENCE}, {.dirs = 2, .what = LOSE_DIR}};

static int count_leaderless(struct cluster *c)
{
    struct image_topics topics = image_topics_from(ctl_image(c->w.c), SLICE_NULL);
    const struct image_topic *t = image_topics_next(&topics);
    int n = 0;

    for (int i = 0; i < PARTITIONS; i++)
        n += image_partition(t, i)->leader == NOBODY;
    return n;
}

static void init_heartbeat(struct cluster *c, struct BrokerHeartbeatRequest *req)
{
    const struct image_broker *b = image_broker(ctl_image(c->w.c), 1);

    proto_defaults(&BrokerHeartbeatRequest_type, req);
    req->broker_id = 1;
    req->broker_epoch = b->reg.epoch;
    req->current_metadata_offset = ctl_image(c->w.c)->offset;
}

/* Starts the row's decision, and lets the follower take over after the first batch. */
static void interrupt_decision(struct cluster *c, const struct midway *row)
{
    const struct image_broker *b = image_broker(ctl_image(c->w.c), 1);
    struct broker_fence f = {.id = 1, .epoch = b->reg.epoch};
    struct UnregisterBrokerRequest gone = {.broker_id = 1};
    struct UnregisterBrokerResponse left;
    struct BrokerHeartbeatRequest req;
    struct broker_heartbeat in = {.request = &req, .lowest_offset = INT64_MAX};
    struct BrokerHeartbeatResponse resp;
    struct uuid lost = b->reg.dirs.v[0];
    bool fenced;

    if (row->what == UNFENCE)
        CHECK(cluster_fence(c, 1));
    init_heartbeat(c, &req);
    proto_defaults(&BrokerHeartbeatResponse_type, &resp);
    proto_defaults(&UnregisterBrokerResponse_type, &left);
    if (row->what == LOSE_DIR) {
        req.offline_log_dirs.n = 1;
        req.offline_log_dirs.v = &lost;
    }
    if (row->what == FENCE)
        cluster_takeover(c, decide_fence_broker, &f, &fenced, 0, 1);
    else if (row->what == UNREGISTER)
        cluster_takeover(c, decide_unregister_broker, &gone, &left, 0, 1);
    else
        cluster_takeover(c, decide_broker_heartbeat, &in, &resp, 2, 1);
}

static int elect_stranded(struct cluster *c)
{
    struct balance_done done = {0};

    c->midway = false;
    cluster_call(c, decide_stranded_leaders, NULL, &done, 0);
    CHECK(!done.more);
    return done.elected;
}

static void check_all_have_leaders(struct cluster *c)
{
    CHECK_EQ(count_leaderless(c), 0);
    CHECK_STR(cluster_text(c, "t", 0), "1/1 L1 E2");
}

/* Assigns all partitions to the broker's first directory. */
static void assign_to_first_dir(struct cluster *c)
{
    struct AssignReplicasToDirsRequest req;
    struct AssignReplicasToDirsResponse resp;
    const struct image_broker *b = image_broker(ctl_image(c->w.c), 1);

    proto_defaults(&AssignReplicasToDirsRequest_type, &req);
    proto_defaults(&AssignReplicasToDirsResponse_type, &resp);
    req.broker_id = 1;
    req.broker_epoch = b->reg.epoch;
    PROTO_ARRAY_NEW(&c->w.arena, AssignReplicasToDirsRequest_DirectoryData, req.directories, 1);
    req.directories.v[0].id = b->reg.dirs.v[0];
    PROTO_ARRAY_NEW(&c->w.arena, AssignReplicasToDirsRequest_TopicData, req.directories.v[0].topics, 1);
    req.directories.v[0].topics.v[0].topic_id = image_topic_by_name(ctl_image(c->w.c), SLICE("t"))->id;
    PROTO_ARRAY_NEW(&c->w.arena, AssignReplicasToDirsRequest_PartitionData,
                    req.directories.v[0].topics.v[0].partitions, PARTITIONS);
    for (int i = 0; i < PARTITIONS; i++)
        req.directories.v[0].topics.v[0].partitions.v[i].partition_index = i;
    cluster_call(c, decide_assign_replicas, &req, &resp, 0);
}

static void start_cluster(struct cluster *c, const struct midway *row)
{
    cluster_start(c);
    if (row->elr)
        CHECK_EQ(cluster_feature(c, FEATURE_ELR, 1, 1), 0);
    if (row->dirs)
        c->dirs = row->dirs;
    cluster_join(c, 1, NULL);
    CHECK_EQ(cluster_create(c, "t", PARTITIONS, 1), 0);
    if (row->what == LOSE_DIR)
        assign_to_first_dir(c);
}

/* If the controller fails halfway through a change of a broker's state, such as fencing, some partitions are left without a leader. The
 * next controller elects the broker for them if it is still alive. */
TEST_EACH(interrupted_decisions, next_controller_elects_the_missing_leaders, INTERRUPTIONS)
{
    struct BrokerHeartbeatRequest req;
    struct cluster c;
    int left;

    start_cluster(&c, row);
    interrupt_decision(&c, row);
    left = count_leaderless(&c);
    CHECK(left > 900 && left < PARTITIONS - 900);
    proto_defaults(&BrokerHeartbeatRequest_type, &req);
    CHECK(!cluster_beat(&c, 1, &req).is_fenced);
    CHECK_EQ(count_leaderless(&c), left); /* a heartbeat alone elects no leader */
    CHECK_EQ(elect_stranded(&c), left);
    check_all_have_leaders(&c);
    CHECK_EQ(elect_stranded(&c), 0);
    CHECK(cluster_fence(&c, 1));
    CHECK_EQ(count_leaderless(&c), PARTITIONS);
    CHECK_EQ(elect_stranded(&c), 0); /* the only replica is fenced, so it can't lead */
    cluster_join(&c, 1, NULL);
    CHECK_EQ(count_leaderless(&c), 0);
    cluster_stop(&c);
}

/* If the next controller repeats an interrupted fencing, the broker leads nothing afterwards, even if it was elected again in
 * between. */
TEST(interrupted_decisions, next_controller_completes_the_fencing)
{
    for (int first = 0; first < 2; first++) {
        struct cluster c;

        start_cluster(&c, &INTERRUPTIONS[0]);
        interrupt_decision(&c, &INTERRUPTIONS[0]);
        if (first)
            CHECK(elect_stranded(&c) > 0);
        CHECK(cluster_fence(&c, 1));
        CHECK_EQ(elect_stranded(&c), 0);
        CHECK_EQ(count_leaderless(&c), PARTITIONS);
        cluster_stop(&c);
    }
}
