/* Decisions that visit many partitions run in steps, and have the same result as without steps. */
#include "base/check.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "tests/unit/metadata/cluster_world.h"

enum { PARTITIONS = 3000, TURNS_MIN = 3 /* a step looks at 1,200 partitions at most */ };

/* Starts three brokers. The topic "many" has replicas only on brokers 1 and 2. */
static void start_three_brokers(struct cluster *c)
{
    cluster_start(c);
    for (int i = 1; i <= 2; i++)
        cluster_join(c, i, NULL);
    CHECK_EQ(cluster_create(c, "many", PARTITIONS, 2), 0);
    cluster_join(c, 3, NULL);
}

static void commit_all(struct cluster *c)
{
    while (c->w.n_proposed) {
        CHECK_OK(ctl_replay_batch(c->follower, bytes_slice(&c->w.proposed[0]->bytes),
                                  (char[REFUSAL_TEXT_MAX]){0}));
        ctl_world_commit(&c->w);
    }
}

/* Decides and commits a request, and returns how many turns of the control loop it took. No turn may write more than a batch. */
static int count_turns(struct cluster *c, ctl_decide_fn decide, const void *in, void *out, int16_t version)
{
    int64_t offset = ctl_tip(c->w.c)->offset;
    struct ctl_call call;
    int n = 0;

    ctl_world_submit(&c->w, &call, decide, in, out, version);
    for (; !call.done; n++) {
        bool more = ctl_decide_waiting(c->w.c, 0);
        int64_t made = ctl_tip(c->w.c)->offset - offset;

        CHECK(made <= CTL_BATCH_MAX && n < 1000);
        offset += made;
        if (!more)
            commit_all(c);
    }
    commit_all(c);
    CHECK(image_equal(ctl_image(c->w.c), ctl_image(c->follower), c->w.heap));
    return n;
}

static int fence(struct cluster *c, int32_t id)
{
    struct broker_fence f = {.id = id, .epoch = image_broker(ctl_image(c->w.c), id)->reg.epoch};
    bool fenced = false;
    int n = count_turns(c, decide_fence_broker, &f, &fenced, 0);

    CHECK(fenced && image_broker(ctl_image(c->w.c), id)->reg.fenced);
    return n;
}

static int send_heartbeat(struct cluster *c, int32_t id, bool leave, struct BrokerHeartbeatResponse *resp)
{
    struct BrokerHeartbeatRequest req;
    struct broker_heartbeat in = {.request = &req, .lowest_offset = INT64_MAX};

    proto_defaults(&BrokerHeartbeatRequest_type, &req);
    proto_defaults(&BrokerHeartbeatResponse_type, resp);
    req.broker_id = id;
    req.broker_epoch = image_broker(ctl_image(c->w.c), id)->reg.epoch;
    req.current_metadata_offset = ctl_image(c->w.c)->offset;
    req.want_shut_down = leave;
    return count_turns(c, decide_broker_heartbeat, &in, resp, 2);
}

/* Counts the partitions with this leader, and checks that broker `out` is in no ISR. */
static int led_by(struct cluster *c, int32_t leader, int32_t out)
{
    const struct image_topic *t = image_topic_by_name(ctl_image(c->w.c), SLICE("many"));
    int led = 0;

    for (int32_t i = 0; i < PARTITIONS; i++) {
        led += image_partition(t, i)->leader == leader;
        CHECK(!ids_has(partition_isr(image_partition(t, i)), out));
    }
    return led;
}

/* When the controller fences a broker, it changes thousands of partitions in several steps. */
TEST(partition_walks, fencing_is_incremental)
{
    struct cluster c;

    start_three_brokers(&c);
    CHECK(fence(&c, 1) >= PARTITIONS / CTL_STEP_MAX);
    CHECK_EQ(led_by(&c, 2, 1), PARTITIONS);
    cluster_stop(&c);
}

/* When the controller unfences a broker, it makes the broker the leader of leaderless partitions, and splits this work into several
 * steps. */
TEST(partition_walks, unfencing_is_incremental)
{
    struct BrokerHeartbeatResponse resp;
    struct cluster c;

    start_three_brokers(&c);
    (void)fence(&c, 1);
    (void)fence(&c, 2);
    CHECK_EQ(led_by(&c, -1, 1), PARTITIONS);
    CHECK(send_heartbeat(&c, 2, false, &resp) >= PARTITIONS / CTL_STEP_MAX);
    CHECK(!resp.is_fenced);
    CHECK_EQ(led_by(&c, 2, 1), PARTITIONS);
    cluster_stop(&c);
}

/* In a controlled shutdown, the controller finds and moves the broker's leaderships in several steps. Then the broker may stop. */
TEST(partition_walks, controlled_shutdown_is_incremental)
{
    struct BrokerHeartbeatResponse resp;
    struct cluster c;

    start_three_brokers(&c);
    (void)send_heartbeat(&c, 3, true, &resp);
    CHECK(resp.should_shut_down);
    CHECK(send_heartbeat(&c, 1, true, &resp) >= PARTITIONS / CTL_STEP_MAX);
    CHECK(!resp.should_shut_down && !resp.is_fenced);
    CHECK_EQ(led_by(&c, 2, 1), PARTITIONS);
    CHECK(send_heartbeat(&c, 1, true, &resp) >= TURNS_MIN);
    CHECK(resp.should_shut_down);
    cluster_stop(&c);
}

/* A restarted broker is registered only after it has been removed from every ISR. Its epoch is the offset of the registration
 * record. */
TEST(partition_walks, restarted_broker_leaves_every_isr_before_it_registers)
{
    struct cluster c;
    int64_t offset;

    start_three_brokers(&c);
    offset = ctl_image(c.w.c)->offset;
    CHECK_OK(cluster_register(&c, 1, NULL, true));
    CHECK_EQ(image_broker(ctl_image(c.w.c), 1)->reg.epoch, offset + PARTITIONS + 1);
    CHECK_EQ(led_by(&c, 2, 1), PARTITIONS);
    cluster_stop(&c);
}

/* If the controller loses its leadership in the middle of fencing, the request fails, the broker stays unfenced, and nothing leaks. */
TEST(partition_walks, leadership_lost_between_steps)
{
    struct ctl_call call;
    struct cluster c;
    struct broker_fence f = {.id = 1};
    bool fenced;

    start_three_brokers(&c);
    f.epoch = image_broker(ctl_image(c.w.c), 1)->reg.epoch;
    ctl_world_submit(&c.w, &call, decide_fence_broker, &f, &fenced, 0);
    CHECK(ctl_decide_waiting(c.w.c, 0) && ctl_decide_waiting(c.w.c, 0));
    ctl_on_leadership_lost(c.w.c);
    c.w.n_proposed = 0;
    CHECK(call.done && call.err == E_NOT_CONTROLLER);
    CHECK(!image_broker(ctl_image(c.w.c), 1)->reg.fenced);
    cluster_stop(&c);
}
