/* Requests with extreme numbers and sizes. The follower of cluster_world.h must accept whatever the controller writes for them. */
#include "proto/schema/AlterUserScramCredentials.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/BrokerRegistration.h"
#include "proto/schema/ControllerRegistration.h"
#include "proto/schema/CreatePartitions.h"
#include "proto/schema/UpdateFeatures.h"
#include "tests/unit/metadata/cluster_world.h"
#include <math.h>

static void *message(struct cluster *c, const struct proto_type *t)
{
    return proto_new(t, &c->w.arena, 1);
}

static struct slice filler(struct cluster *c, size_t len)
{
    return slice_of(memset(arena_alloc(&c->w.arena, len), 'x', len), len);
}

/* The limit on new partitions in one request holds even if their sum doesn't fit into 32 bits. */
TEST(hostile_requests, partitions_of_a_request_dont_overflow)
{
    struct CreatePartitionsRequest *in;
    struct CreatePartitionsResponse *out;
    struct cluster c;

    cluster_start(&c);
    cluster_join(&c, 1, NULL);
    CHECK(cluster_create(&c, "a", 1, 1) == 0 && cluster_create(&c, "b", 1, 1) == 0);
    in = message(&c, &CreatePartitionsRequest_type);
    out = message(&c, &CreatePartitionsResponse_type);
    in->validate_only = true;
    PROTO_ARRAY_NEW(&c.w.arena, CreatePartitionsRequest_CreatePartitionsTopic, in->topics, 2);
    for (int i = 0; i < 2; i++) {
        in->topics.v[i].name = SLICE(i ? "b" : "a");
        in->topics.v[i].count = i ? INT32_MAX : 10;
        in->topics.v[i].assignments.n = -1;
    }
    cluster_call(&c, decide_create_partitions, in, out, 3);
    CHECK_EQ(out->results.v[0].error_code, 0);
    CHECK_EQ(out->results.v[1].error_code, err_wire(E_POLICY_VIOLATION));
    cluster_stop(&c);
}

static const struct {
    int n;
} UNKNOWN_FEATURES[] = {{1}, {2 * CTL_BATCH_MAX}};

/* A request to disable unknown features succeeds and writes nothing, even if it has an empty feature name or more features than fit into
 * a batch. */
TEST_EACH(hostile_requests, unknown_features_write_nothing, UNKNOWN_FEATURES)
{
    struct UpdateFeaturesRequest *in;
    struct UpdateFeaturesResponse *out;
    struct cluster c;
    int64_t before;

    cluster_start(&c);
    before = ctl_image(c.w.c)->offset;
    in = message(&c, &UpdateFeaturesRequest_type);
    out = message(&c, &UpdateFeaturesResponse_type);
    PROTO_ARRAY_NEW(&c.w.arena, UpdateFeaturesRequest_FeatureUpdateKey, in->feature_updates, row->n);
    for (int i = 0; i < row->n; i++)
        in->feature_updates.v[i].feature = SLICE(i ? arena_printf(&c.w.arena, "f%d", i) : "");
    cluster_call(&c, decide_update_features, in, out, 2);
    CHECK_EQ(out->error_code, 0);
    CHECK_EQ(ctl_image(c.w.c)->offset, before);
    cluster_stop(&c);
}

static int16_t huge_salt(struct cluster *c)
{
    struct AlterUserScramCredentialsRequest *in = message(c, &AlterUserScramCredentialsRequest_type);
    struct AlterUserScramCredentialsResponse *out = message(c, &AlterUserScramCredentialsResponse_type);

    PROTO_ARRAY_NEW(&c->w.arena, AlterUserScramCredentialsRequest_ScramCredentialUpsertion, in->upsertions,
                    1);
    in->upsertions.v[0] = (struct AlterUserScramCredentialsRequest_ScramCredentialUpsertion){
        .name = SLICE("u"),
        .mechanism = SCRAM_SHA_256,
        .iterations = 4096,
        .salt = filler(c, 2 * CTL_BATCH_BYTES),
        .salted_password = filler(c, 32)};
    cluster_call(c, decide_alter_scram, in, out, 0);
    return out->results.v[0].error_code;
}

static int16_t huge_controller(struct cluster *c)
{
    struct ControllerRegistrationRequest *in = message(c, &ControllerRegistrationRequest_type);
    struct ControllerRegistrationResponse *out = message(c, &ControllerRegistrationResponse_type);

    PROTO_ARRAY_NEW(&c->w.arena, ControllerRegistrationRequest_Feature, in->features, 100);
    for (int i = 0; i < in->features.n; i++)
        in->features.v[i].name = filler(c, INT16_MAX);
    cluster_call(c, decide_controller_registration, in, out, 0);
    return out->error_code;
}

static int16_t huge_broker(struct cluster *c)
{
    struct BrokerRegistrationRequest *in = message(c, &BrokerRegistrationRequest_type);
    struct BrokerRegistrationResponse *out = message(c, &BrokerRegistrationResponse_type);

    in->broker_id = 2;
    in->cluster_id = SLICE(c->w.rules.cluster_id);
    in->log_dirs.v = (struct uuid *)(void *)filler(c, sizeof(struct uuid)).p;
    in->log_dirs.n = 1;
    PROTO_ARRAY_NEW(&c->w.arena, BrokerRegistrationRequest_Feature, in->features, FEATURE_COUNT);
    for (int i = 0; i < FEATURE_COUNT; i++)
        in->features.v[i] = (struct BrokerRegistrationRequest_Feature){SLICE(FEATURES[i].name),
                                                                       FEATURES[i].min, FEATURES[i].max};
    PROTO_ARRAY_NEW(&c->w.arena, BrokerRegistrationRequest_Listener, in->listeners, 100);
    for (int i = 0; i < in->listeners.n; i++)
        in->listeners.v[i].host = filler(c, INT16_MAX);
    cluster_call(c, decide_broker_registration, &(struct broker_registration){.request = in}, out, 4);
    return out->error_code;
}

static int16_t huge_heartbeat(struct cluster *c)
{
    struct BrokerHeartbeatRequest *in = message(c, &BrokerHeartbeatRequest_type);
    struct BrokerHeartbeatResponse *out = message(c, &BrokerHeartbeatResponse_type);

    in->broker_id = 1;
    in->broker_epoch = image_broker(ctl_image(c->w.c), 1)->reg.epoch;
    in->cordoned_log_dirs.v = (struct uuid *)(void *)filler(c, 2 * CTL_BATCH_BYTES).p;
    in->cordoned_log_dirs.n = 2 * CTL_BATCH_BYTES / sizeof(struct uuid);
    cluster_call(c, decide_broker_heartbeat, &(struct broker_heartbeat){.request = in}, out, 2);
    return out->error_code;
}

static const struct {
    int16_t (*send_request)(struct cluster *c);
    enum err err;
} HUGE_RECORDS[] = {{huge_salt, E_UNACCEPTABLE_CREDENTIAL},
                    {huge_controller, E_INVALID_REGISTRATION},
                    {huge_broker, E_INVALID_REGISTRATION},
                    {huge_heartbeat, E_INVALID_REQUEST}};

/* A request is refused if it would make one record larger than a batch, which the other voters might never receive. */
TEST_EACH(hostile_requests, no_record_is_larger_than_a_batch, HUGE_RECORDS)
{
    struct cluster c;

    cluster_start(&c);
    cluster_join(&c, 1, NULL);
    CHECK_EQ(row->send_request(&c), err_wire(row->err));
    CHECK(c.w.largest < CTL_BATCH_BYTES);
    cluster_stop(&c);
}

/* A client with an infinite quota never waits. */
TEST(hostile_requests, an_infinite_quota_delays_nobody)
{
    struct quota_bucket bucket = {0};

    quota_bucket_fill(&bucket, INFINITY, 11, 1000);
    CHECK_EQ(quota_bucket_delay_ms(&bucket, INFINITY), 0);
}
