#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/BrokerRegistration.h"
#include "proto/schema/ControllerRegistration.h"
#include "proto/schema/UnregisterBroker.h"
#include "proto/schema/UnregisterController.h"
#include "tests/unit/metadata/cluster_world.h"

/* Registration, heartbeats, shutdown and fencing of brokers, and registration of controllers. */

static const int32_t ONE_TWO[] = {1, 2};

static void start_with_topics(struct cluster *c)
{
    cluster_start(c);
    for (int i = 1; i <= 3; i++)
        cluster_join(c, i, NULL);
    cluster_place(c, "t", 2, ONE_TWO);
    cluster_place(c, "own", 1, ONE_TWO);
}

/* ---- registration ---- */

static const uint8_t OWN_DIR = 101, OTHER_DIR = 50, BROKER_2_DIR = 102;

struct registration_row {
    int32_t id;
    const char *cluster;
    uint8_t dir;
    int n_dirs; /* all the same */
    bool connected, session, zk;
    int16_t metadata_min, metadata_max; /* 0, 0: the request omits the feature */
    int16_t weir_min;
    enum err err;
};
static const struct registration_row REGISTRATIONS[] = {
    {1, "cluster", OWN_DIR, 1, false, true, false, 7, 33, 0, E_OK},
    {1, "cluster", OTHER_DIR, 1, false, false, false, 7, 33, 0, E_OK},
    {1, "cluster", OWN_DIR, 1, true, true, false, 7, 33, 0, E_DUPLICATE_BROKER_REGISTRATION},
    {1, "cluster", OTHER_DIR, 1, false, true, false, 7, 33, 0, E_DUPLICATE_BROKER_REGISTRATION},
    {1, "another", OWN_DIR, 1, false, false, false, 7, 33, 0, E_INCONSISTENT_CLUSTER_ID},
    {1, "cluster", OWN_DIR, 1, false, false, true, 7, 33, 0, E_BROKER_ID_NOT_REGISTERED},
    {1, "cluster", OWN_DIR, 0, false, false, false, 7, 33, 0, E_INVALID_REGISTRATION},
    {1, "cluster", OWN_DIR, 2, false, false, false, 7, 33, 0, E_INVALID_REGISTRATION},
    {1, "cluster", BROKER_2_DIR, 1, false, false, false, 7, 33, 0, E_INVALID_REGISTRATION},
    {1, "cluster", 0, 1, false, false, false, 7, 33, 0,
     E_INVALID_REGISTRATION}, /* an id that Kafka reserves */
    {1, "cluster", OWN_DIR, 1, false, false, false, 0, 0, 0, E_INVALID_REGISTRATION},
    {1, "cluster", OWN_DIR, 1, false, false, false, 7, 32, 0, E_UNSUPPORTED_VERSION},
    {1, "cluster", OWN_DIR, 1, false, false, false, 7, 33, 1, E_UNSUPPORTED_VERSION},
    {-1, "cluster", OTHER_DIR, 1, false, false, false, 7, 33, 0, E_INVALID_REGISTRATION},
};

/* A broker's registration replaces the previous one only if that process has ended. An invalid registration is refused with Kafka's
 * error code. */
TEST_EACH(brokers, registration_is_accepted_or_refused, REGISTRATIONS)
{
    struct BrokerRegistrationRequest req;
    struct BrokerRegistrationResponse resp;
    struct broker_registration in = {.request = &req, .connected = row->connected, .session = row->session};
    struct cluster c;
    int64_t epoch;
    int n = 0;

    start_with_topics(&c);
    epoch = image_broker(ctl_image(c.w.c), 1)->reg.epoch;
    proto_defaults(&BrokerRegistrationRequest_type, &req);
    proto_defaults(&BrokerRegistrationResponse_type, &resp);
    req.broker_id = row->id;
    req.cluster_id = SLICE(row->cluster);
    req.incarnation_id.b[9] = 9;
    req.is_migrating_zk_broker = row->zk;
    PROTO_ARRAY_NEW(&c.w.arena, BrokerRegistrationRequest_Feature, req.features, 2);
    if (row->metadata_max)
        req.features.v[n++] = (struct BrokerRegistrationRequest_Feature){
            SLICE(FEATURE_METADATA), row->metadata_min, row->metadata_max};
    req.features.v[n++] =
        (struct BrokerRegistrationRequest_Feature){SLICE(FEATURE_WEIR), row->weir_min, WEIR_VERSION};
    req.features.n = n;
    req.log_dirs.v = arena_array(&c.w.arena, struct uuid, 2);
    req.log_dirs.n = row->n_dirs;
    memset(req.log_dirs.v, row->dir, 2 * sizeof(struct uuid));
    cluster_call(&c, decide_broker_registration, &in, &resp, 4);
    CHECK_EQ(resp.error_code, err_wire(row->err));
    if (row->err) {
        CHECK_EQ(resp.broker_epoch, -1);
        CHECK_EQ(image_broker(ctl_image(c.w.c), 1)->reg.epoch, epoch);
    } else {
        CHECK(resp.broker_epoch > epoch && resp.broker_epoch == ctl_image(c.w.c)->offset);
        CHECK_STR(cluster_text(&c, "t", 0), "1 2/2 L2 E1");
    }
    cluster_stop(&c);
}

/* ---- leaving ---- */

static struct BrokerHeartbeatResponse send_heartbeat(struct cluster *c, int32_t id, bool fence, bool leave,
                                                     const struct broker_heartbeat *known)
{
    struct BrokerHeartbeatRequest req;
    struct BrokerHeartbeatResponse resp;
    struct broker_heartbeat in = *known;

    proto_defaults(&BrokerHeartbeatRequest_type, &req);
    proto_defaults(&BrokerHeartbeatResponse_type, &resp);
    req.broker_id = id;
    req.broker_epoch = image_broker(ctl_image(c->w.c), id)->reg.epoch;
    req.current_metadata_offset = ctl_image(c->w.c)->offset;
    req.want_fence = fence;
    req.want_shut_down = leave;
    in.request = &req;
    cluster_call(c, decide_broker_heartbeat, &in, &resp, 2);
    CHECK_EQ(resp.error_code, 0);
    return resp;
}

/* In a controlled shutdown, the broker's partitions get new leaders first. When all other brokers have seen that, the broker is fenced
 * and may stop. */
TEST(brokers, controlled_shutdown_waits_for_the_others)
{
    struct broker_heartbeat known = {.lowest_offset = 5};
    struct BrokerHeartbeatResponse r;
    struct cluster c;

    start_with_topics(&c);
    r = send_heartbeat(&c, 1, false, true, &known);
    CHECK(!r.is_fenced && !r.should_shut_down);
    CHECK(image_broker(ctl_image(c.w.c), 1)->reg.in_controlled_shutdown);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2/2 L2 E1");
    CHECK_STR(cluster_text(&c, "own", 0), "1/1 L-1 E1");
    known =
        (struct broker_heartbeat){.leaving = true, .leaves_at = ctl_image(c.w.c)->offset, .lowest_offset = 5};
    r = send_heartbeat(&c, 1, false, true, &known);
    CHECK(!r.is_fenced && !r.should_shut_down);
    known.lowest_offset = known.leaves_at;
    r = send_heartbeat(&c, 1, false, true, &known);
    CHECK(r.is_fenced && r.should_shut_down && image_broker(ctl_image(c.w.c), 1)->reg.fenced);
    cluster_join(&c, 1, NULL);
    CHECK_STR(cluster_text(&c, "own", 0), "1/1 L1 E2");
    cluster_stop(&c);
}

/* A topic that needs all brokers can be created in each phase of one broker's shutdown. That broker is in no new ISR. */
TEST(brokers, a_broker_that_shuts_down_gets_new_followers)
{
    static const char *const topics[] = {"while-it-shuts-down", "after-it-has-stopped"};
    struct broker_heartbeat known = {.lowest_offset = 5};
    struct cluster c;

    start_with_topics(&c);
    for (int is_stopped = 0; is_stopped < 2; is_stopped++) {
        const int brokers = (int)ctl_image(c.w.c)->brokers.count;

        CHECK_EQ(send_heartbeat(&c, 1, false, true, &known).is_fenced, is_stopped);
        CHECK_EQ(cluster_create(&c, topics[is_stopped], brokers, brokers), 0);
        for (int i = 0; i < brokers; i++)
            CHECK(!ids_has(cluster_part(&c, topics[is_stopped], i)->isr, 1));
        known.leaving = true;
        known.lowest_offset = known.leaves_at = ctl_image(c.w.c)->offset;
    }
    cluster_stop(&c);
}

/* If enough racks have active brokers, all replicas of a new partition are in sync. */
TEST(brokers, a_rack_that_is_down_gets_replicas_only_if_needed)
{
    static const char *const racks[] = {"a", "b", "c"};
    struct broker_heartbeat known = {0};
    struct cluster c;

    cluster_start(&c);
    for (int i = 0; i < 3; i++)
        cluster_join(&c, i + 1, racks[i]);
    CHECK(send_heartbeat(&c, 1, false, true, &known).is_fenced);
    CHECK_EQ(cluster_create(&c, "two", 6, 2), 0);
    for (int i = 0; i < 6; i++)
        CHECK_EQ(cluster_part(&c, "two", i)->isr.n, 2);
    CHECK_EQ(cluster_create(&c, "three", 1, 3), 0);
    cluster_stop(&c);
}

/* A broker may shut down at once if it leads no partition or is fenced. A broker that requests fencing is fenced. */
TEST(brokers, broker_that_leads_nothing_may_stop_at_once)
{
    struct broker_heartbeat known = {.lowest_offset = 0};
    struct BrokerHeartbeatResponse r;
    struct cluster c;

    start_with_topics(&c);
    r = send_heartbeat(&c, 3, false, true, &known);
    CHECK(r.is_fenced && r.should_shut_down);
    r = send_heartbeat(&c, 3, false, true, &known);
    CHECK(r.is_fenced && r.should_shut_down);
    r = send_heartbeat(&c, 2, true, false, &known);
    CHECK(r.is_fenced && !r.should_shut_down);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2/1 L1 E0");
    r = send_heartbeat(&c, 2, true, false, &known);
    CHECK(r.is_fenced && !r.should_shut_down);
    r = send_heartbeat(&c, 2, false, false, &known);
    CHECK(!r.is_fenced && r.is_caught_up);
    cluster_stop(&c);
}

/* When a broker reports a failed log directory, the partitions in it go offline. The directory is removed from the broker's
 * registration, unless it is the last one. */
TEST(brokers, failed_directory_takes_its_partitions_offline)
{
    struct BrokerHeartbeatRequest req;
    const struct image_broker *b;
    struct cluster c;

    start_with_topics(&c);
    c.dirs = 2;
    cluster_join(&c, 1, NULL); /* "own" lies in the directory that it had before */
    proto_defaults(&BrokerHeartbeatRequest_type, &req);
    req.offline_log_dirs.v = (struct uuid[]){{{[0] = 7}}};
    req.offline_log_dirs.n = 1;
    (void)cluster_beat(&c, 1, &req);
    CHECK_STR(cluster_text(&c, "own", 0), "1/1 L1 E0"); /* the broker has no such directory */
    req.offline_log_dirs.v = (struct uuid[]){image_broker(ctl_image(c.w.c), 1)->reg.dirs.v[0]};
    (void)cluster_beat(&c, 1, &req);
    CHECK_STR(cluster_text(&c, "own", 0), "1/1 L-1 E1");
    b = image_broker(ctl_image(c.w.c), 1);
    CHECK_EQ(b->reg.dirs.n, 1);
    req.offline_log_dirs.v = (struct uuid[]){b->reg.dirs.v[0]};
    (void)cluster_beat(&c, 1, &req);
    CHECK_EQ(image_broker(ctl_image(c.w.c), 1)->reg.dirs.n, 1);
    cluster_stop(&c);
}

/* A request to fence a broker's previous incarnation doesn't fence the current one. */
TEST(brokers, fencing_an_old_epoch_has_no_effect)
{
    struct broker_fence f = {.id = 1};
    bool fenced = true;
    struct cluster c;

    start_with_topics(&c);
    f.epoch = image_broker(ctl_image(c.w.c), 1)->reg.epoch;
    cluster_join(&c, 1, NULL);
    cluster_call(&c, decide_fence_broker, &f, &fenced, 0);
    CHECK(!fenced && !image_broker(ctl_image(c.w.c), 1)->reg.fenced);
    cluster_stop(&c);
}

/* An unregistered broker is removed from the cluster metadata and from the ISR. Unregistering it again fails. */
TEST(brokers, unregistered_broker_leaves_the_isr)
{
    struct UnregisterBrokerRequest req = {.broker_id = 1};
    struct UnregisterBrokerResponse resp = {0};
    struct cluster c;

    start_with_topics(&c);
    cluster_call(&c, decide_unregister_broker, &req, &resp, 0);
    CHECK(resp.error_code == 0 && !image_broker(ctl_image(c.w.c), 1));
    CHECK_STR(cluster_text(&c, "t", 0), "1 2/2 L2 E1");
    cluster_call(&c, decide_unregister_broker, &req, &resp, 0);
    CHECK_EQ(resp.error_code, err_wire(E_BROKER_ID_NOT_REGISTERED));
    CHECK_STR(arena_str(&c.w.arena, resp.error_message), "Broker ID 1 is not currently registered");
    cluster_stop(&c);
}

static enum err unregister_controller(struct cluster *c, int32_t id)
{
    struct UnregisterControllerResponse resp = {0};

    cluster_call(c, decide_unregister_controller, &(struct UnregisterControllerRequest){.controller_id = id},
                 &resp, 0);
    return resp.error_code ? err_of_wire(resp.error_code) : E_OK;
}

/* From metadata.version 4.4-IV2 on, any controller but the active one can be unregistered. Then it no longer limits the feature levels. */
TEST(brokers, unregistered_controller_no_longer_limits_features)
{
    enum { UPGRADE = 1 };
    struct ControllerRegistrationRequest_Feature only = {SLICE(FEATURE_METADATA), 7, METADATA_VERSION};
    struct ControllerRegistrationRequest req = {.controller_id = 7, .features = {&only, 1}};
    struct ControllerRegistrationResponse resp = {0};
    struct cluster c;

    cluster_start_at(&c, METADATA_VERSION_UNREGISTER - 1);
    cluster_call(&c, decide_controller_registration, &req, &resp, 0);
    CHECK_EQ(unregister_controller(&c, 7), E_UNSUPPORTED_VERSION);
    CHECK_EQ(cluster_feature(&c, FEATURE_METADATA, METADATA_VERSION_UNREGISTER, UPGRADE), 0);
    CHECK(cluster_feature(&c, FEATURE_SHARE, 1, UPGRADE) != 0);
    CHECK_EQ(unregister_controller(&c, 1), E_INVALID_REQUEST);
    CHECK_OK(unregister_controller(&c, 7));
    CHECK_EQ(unregister_controller(&c, 7), E_CONTROLLER_ID_NOT_REGISTERED);
    CHECK_EQ(cluster_feature(&c, FEATURE_SHARE, 1, UPGRADE), 0);
    cluster_stop(&c);
}

/* A controller can register with the cluster, and a later registration with the same id replaces the earlier one. A negative id is
 * refused. */
TEST(brokers, controllers_register)
{
    struct ControllerRegistrationRequest req;
    struct ControllerRegistrationResponse resp;
    struct cluster c;

    start_with_topics(&c);
    proto_defaults(&ControllerRegistrationRequest_type, &req);
    for (uint8_t i = 1; i <= 2; i++) {
        proto_defaults(&ControllerRegistrationResponse_type, &resp);
        req.controller_id = 7;
        req.incarnation_id.b[0] = i;
        PROTO_ARRAY_NEW(&c.w.arena, ControllerRegistrationRequest_Listener, req.listeners, 1);
        req.listeners.v[0].name = SLICE("CONTROLLER");
        req.listeners.v[0].host = SLICE("h");
        req.listeners.v[0].port = 9093;
        cluster_call(&c, decide_controller_registration, &req, &resp, 0);
        CHECK_EQ(resp.error_code, 0);
        CHECK_EQ(image_controller(ctl_image(c.w.c), 7)->reg.incarnation.b[0], i);
    }
    CHECK_EQ(image_controller(ctl_image(c.w.c), 7)->reg.endpoints[0].port, 9093);
    req.controller_id = -1;
    cluster_call(&c, decide_controller_registration, &req, &resp, 0);
    CHECK_EQ(resp.error_code, err_wire(E_INVALID_REQUEST));
    CHECK_EQ(ctl_image(c.w.c)->controllers.count, 1);
    cluster_stop(&c);
}
