#include "metadata/program.h"
#include "proto/schema/AlterUserScramCredentials.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/BrokerRegistration.h"
#include "proto/schema/ControllerRegistration.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "proto/schema/UnregisterBroker.h"
#include "proto/schema/UpdateFeatures.h"
#include "tests/unit/metadata/cluster_world.h"

/* UpdateFeatures, and the rules for min.insync.replicas while ELR is enabled. */

enum { UPGRADE = 1, SAFE = 2, UNSAFE = 3 };

struct update {
    const char *name;
    int level;
    int8_t type;
};

static const struct UpdateFeaturesResponse *update(struct cluster *c, const struct update *v, int n, bool dry)
{
    struct UpdateFeaturesRequest req;
    struct UpdateFeaturesResponse *resp = arena_alloc(&c->w.arena, sizeof(*resp));

    proto_defaults(&UpdateFeaturesRequest_type, &req);
    proto_defaults(&UpdateFeaturesResponse_type, resp);
    req.validate_only = dry;
    PROTO_ARRAY_NEW(&c->w.arena, UpdateFeaturesRequest_FeatureUpdateKey, req.feature_updates, n);
    for (int i = 0; i < n; i++) {
        req.feature_updates.v[i].feature = SLICE(v[i].name);
        req.feature_updates.v[i].max_version_level = (int16_t)v[i].level;
        req.feature_updates.v[i].upgrade_type = v[i].type;
    }
    cluster_call(c, decide_update_features, &req, resp, 2);
    return resp;
}

static void check_error_message(struct cluster *c, const struct UpdateFeaturesResponse *r, const char *want)
{
    const char *text = arena_str(&c->w.arena, r->error_message);
    const char *head = "The update failed for all features since the following feature had an error: ";

    CHECK_EQ(r->error_code, err_wire(E_INVALID_UPDATE_VERSION));
    CHECK(strncmp(text, head, strlen(head)) == 0);
    CHECK_STR(text + strlen(head), want);
}

struct update_row {
    struct update u;
    const char *message; /* NULL: the update succeeds */
};
static const struct update_row ROWS[] = {
    {{FEATURE_METADATA, 33, UPGRADE}, NULL},
    {{FEATURE_METADATA, 34, UPGRADE},
     "Invalid update version 34 for feature metadata.version. Local controller 1 only supports versions "
     "7-33"},
    {{FEATURE_METADATA, 6, SAFE},
     "Invalid update version 6 for feature metadata.version. Local controller 1 only supports versions 7-33"},
    {{FEATURE_SHARE, 2, UPGRADE}, NULL},
    {{FEATURE_SHARE, 3, UPGRADE},
     "Invalid update version 3 for feature share.version. Local controller 1 only supports versions 0-2"},
    {{FEATURE_STREAMS, 1, UPGRADE}, NULL},
    {{"no.version", 1, UPGRADE},
     "Invalid update version 1 for feature no.version. Local controller 1 does not support this feature."},
    {{FEATURE_METADATA, -1, UPGRADE},
     "Invalid update version -1 for feature metadata.version. A feature version cannot be less than 0."},
    {{FEATURE_METADATA, 29, UPGRADE},
     "Invalid update version 29 for feature metadata.version. Can't downgrade the version of this feature "
     "without setting the upgrade type to either safe or unsafe downgrade."},
    {{FEATURE_ELR, 1, SAFE},
     "Invalid update version 1 for feature eligible.leader.replicas.version. Can't downgrade to a newer "
     "version."},
    {{FEATURE_METADATA, 33, 0},
     "Invalid update version 33 for feature metadata.version. The controller does not support the given "
     "upgrade type."},
    {{FEATURE_METADATA, 11, SAFE},
     "Unsupported metadata.version downgrade from 33 to 11. Refusing to perform the requested downgrade "
     "because it might delete metadata information."},
    {{FEATURE_METADATA, 11, UNSAFE},
     "Unsupported metadata.version downgrade from 33 to 11. Unsafe metadata downgrade is not supported in "
     "this version."},
    {{FEATURE_ELR, 1, UPGRADE}, NULL},
    {{FEATURE_GROUP, 1, UPGRADE}, NULL},
    {{FEATURE_WEIR, 1, UPGRADE}, NULL},
    {{FEATURE_KRAFT, 2, UPGRADE},
     "Invalid update version 2 for feature kraft.version. Local controller 1 only supports versions 0-1"},
    {{FEATURE_KRAFT, 1, SAFE},
     "Invalid update version 1 for feature kraft.version. Can't downgrade to a newer version."},
};

/* A feature update either sets the level, or is refused with Kafka's message and changes nothing. */
TEST_EACH(features, update_is_applied_or_refused, ROWS)
{
    const struct UpdateFeaturesResponse *r;
    struct cluster c;
    int before;

    cluster_start(&c);
    cluster_join(&c, 1, NULL);
    before = image_feature(ctl_image(c.w.c), row->u.name);
    r = update(&c, &row->u, 1, false);
    if (row->message) {
        check_error_message(&c, r, row->message);
        CHECK_EQ(image_feature(ctl_image(c.w.c), row->u.name), before);
    } else {
        CHECK_EQ(r->error_code, 0);
        CHECK_EQ(image_feature(ctl_image(c.w.c), row->u.name), row->u.level);
    }
    cluster_stop(&c);
}

/* The feature updates of one request apply together or not at all. One update may depend on another in the same request. */
TEST(features, all_or_none)
{
    const struct update bad[] = {{FEATURE_ELR, 1, UPGRADE}, {FEATURE_METADATA, 99, UPGRADE}};
    const struct update alone[] = {{FEATURE_ELR, 1, UPGRADE}};
    const struct update both[] = {{FEATURE_ELR, 1, UPGRADE}, {FEATURE_METADATA, 23, UPGRADE}};
    struct cluster c;

    cluster_start_at(&c, 22);
    cluster_join(&c, 1, NULL);
    CHECK(update(&c, bad, 2, false)->error_code);
    CHECK_EQ(image_feature(ctl_image(c.w.c), FEATURE_ELR), 0);
    check_error_message(
        &c, update(&c, alone, 1, false),
        "Invalid update version 1 for feature eligible.leader.replicas.version. "
        "eligible.leader.replicas.version could not be set to 1 because it depends on metadata.version "
        "level 23");
    CHECK_EQ(update(&c, both, 2, true)->error_code, 0);
    CHECK_EQ(image_feature(ctl_image(c.w.c), FEATURE_ELR), 0); /* a dry run */
    CHECK_EQ(update(&c, both, 2, false)->error_code, 0);
    CHECK(image_feature(ctl_image(c.w.c), FEATURE_ELR) == 1 &&
          image_feature(ctl_image(c.w.c), FEATURE_METADATA) == 23);
    cluster_stop(&c);
}

/* If a request names a feature many times, the last level counts and one record is written. So the records always fit into one
 * batch. */
TEST(features, repeated_feature_is_written_once)
{
    enum { N = 2 * CTL_BATCH_MAX };
    struct update repeated[N];
    struct cluster c;
    int64_t offset;

    cluster_start(&c);
    cluster_join(&c, 1, NULL);
    offset = ctl_image(c.w.c)->offset;
    for (int i = 0; i < N; i++)
        repeated[i] = i % 2 ? (struct update){FEATURE_ELR, 1, UPGRADE}
                            : (struct update){FEATURE_METADATA, i < N - 2 ? 99 : 33, UPGRADE};
    CHECK_EQ(update(&c, repeated, N, false)->error_code, 0);
    CHECK_EQ(image_feature(ctl_image(c.w.c), FEATURE_ELR), 1);
    CHECK_EQ(image_feature(ctl_image(c.w.c), FEATURE_METADATA), 33);
    CHECK_EQ(ctl_image(c.w.c)->offset, offset + 3); /* two features and min.insync.replicas */
    cluster_stop(&c);
}

/* A safe downgrade of ELR is refused, and the error lists the partitions that would lose their ELR. An unsafe downgrade clears the
 * ELR. */
TEST(features, a_downgrade_says_what_it_would_lose)
{
    static const int32_t two[] = {1, 2};
    const struct update elr = {FEATURE_ELR, 0, SAFE}, anyway = {FEATURE_ELR, 0, UNSAFE};
    struct cluster c;

    cluster_start(&c);
    cluster_join(&c, 1, NULL);
    cluster_join(&c, 2, NULL);
    cluster_place(&c, "t", 2, two);
    CHECK_EQ(cluster_feature(&c, FEATURE_ELR, 1, UPGRADE), 0);
    cluster_set(&c, CONFIG_TOPIC, "t", SETTING_MIN_ISR, "2");
    CHECK(cluster_fence(&c, 2));
    CHECK_STR(cluster_text(&c, "t", 0), "1 2/1 L1 E0 elr 2");
    check_error_message(
        &c, update(&c, &elr, 1, false),
        "Invalid update version 0 for feature eligible.leader.replicas.version. Refusing to perform the "
        "requested downgrade because it would delete: the eligible leaders of PARTITION t-0");
    CHECK_EQ(update(&c, &anyway, 1, false)->error_code, 0);
    CHECK_STR(cluster_text(&c, "t", 0), "1 2/1 L1 E0");
    cluster_stop(&c);
}

/* Disabling Eligible Leader Replicas (ELR) clears the ELR of every partition, even if that takes several batches. Only partitions with
 * an empty ISR keep theirs. */
TEST(features, disabling_elr_spares_leaderless_partitions)
{
    static const int32_t two[] = {2, 3};
    struct cluster c;

    cluster_start(&c);
    for (int id = 1; id <= 3; id++)
        cluster_join(&c, id, NULL);
    CHECK_EQ(cluster_feature(&c, FEATURE_ELR, 1, UPGRADE), 0);
    cluster_set(&c, CONFIG_BROKER, "", SETTING_MIN_ISR, "2");
    CHECK_EQ(cluster_create(&c, "large", CTL_BATCH_MAX + 1, 3), 0);
    cluster_place(&c, "leaderless", 2, two);
    CHECK(cluster_fence(&c, 2) && cluster_fence(&c, 3));
    CHECK_EQ(cluster_part(&c, "large", CTL_BATCH_MAX)->elr.n, 1);
    CHECK_EQ(cluster_feature(&c, FEATURE_ELR, 0, UNSAFE), 0);
    CHECK_EQ(image_feature(ctl_image(c.w.c), FEATURE_ELR), 0);
    CHECK(cluster_part(&c, "large", 0)->elr.n == 0 && cluster_part(&c, "large", CTL_BATCH_MAX)->elr.n == 0);
    CHECK_EQ(cluster_part(&c, "leaderless", 0)->elr.n, 2);
    cluster_stop(&c);
}

/* A feature update is refused unless every registered broker, even a fenced one, supports the level. */
TEST(features, every_broker_must_support_the_level)
{
    struct BrokerRegistrationRequest req;
    struct BrokerRegistrationResponse resp;
    const struct update up = {FEATURE_ELR, 1, UPGRADE};
    struct cluster c;

    cluster_start(&c);
    proto_defaults(&BrokerRegistrationRequest_type, &req);
    proto_defaults(&BrokerRegistrationResponse_type, &resp);
    req.broker_id = 4;
    req.cluster_id = SLICE("cluster");
    PROTO_ARRAY_NEW(&c.w.arena, BrokerRegistrationRequest_Feature, req.features, 2);
    req.features.v[0] = (struct BrokerRegistrationRequest_Feature){SLICE(FEATURE_METADATA), 7, 33};
    req.features.v[1] = (struct BrokerRegistrationRequest_Feature){SLICE(FEATURE_WEIR), 0, WEIR_VERSION};
    req.log_dirs.v = (struct uuid[]){{{4, 4}}};
    req.log_dirs.n = 1;
    cluster_call(&c, decide_broker_registration, &(struct broker_registration){.request = &req}, &resp, 4);
    CHECK_EQ(resp.error_code, 0);
    check_error_message(
        &c, update(&c, &up, 1, false),
        "Invalid update version 1 for feature eligible.leader.replicas.version. Broker 4 does not "
        "support this feature.");
    cluster_stop(&c);
}

/* ---- min.insync.replicas under ELR ---- */

static const struct IncrementalAlterConfigsResponse_AlterConfigsResourceResponse *set(struct cluster *c,
                                                                                      const char *broker,
                                                                                      const char *value)
{
    const void *req = BUILD_REQUEST(&c->w.arena, IncrementalAlterConfigs, .type = CONFIG_BROKER,
                                    .resource = broker, .name = SETTING_MIN_ISR, .value = value);
    struct IncrementalAlterConfigsResponse *resp = arena_alloc(&c->w.arena, sizeof(*resp));

    proto_defaults(&IncrementalAlterConfigsResponse_type, resp);
    cluster_call(c, decide_incremental_alter_configs, req, resp, 1);
    return &resp->responses.v[0];
}

static const char *brokers_min_isr(struct cluster *c, const char *broker)
{
    struct slice v = image_config(ctl_image(c->w.c), CONFIG_BROKER, SLICE(broker), SETTING_MIN_ISR);

    return v.p ? arena_str(&c->w.arena, v) : NULL;
}

/* Enabling ELR writes a cluster-wide min.insync.replicas and removes the values of single brokers. Afterwards the cluster-wide value
 * can't be removed, and no broker can get its own. */
TEST(features, elr_enforces_one_min_isr_for_all_brokers)
{
    struct UnregisterBrokerResponse gone = {0};
    struct cluster c;

    cluster_start(&c);
    cluster_join(&c, 1, NULL);
    cluster_join(&c, 2, NULL);
    CHECK_EQ(set(&c, "1", "3")->error_code, 0);
    CHECK_EQ(set(&c, "2", "3")->error_code, 0);
    cluster_call(&c, decide_unregister_broker, &(struct UnregisterBrokerRequest){.broker_id = 2}, &gone, 0);
    CHECK_EQ(cluster_feature(&c, FEATURE_ELR, 1, UPGRADE), 0);
    CHECK_STR(brokers_min_isr(&c, ""), "1");
    CHECK(brokers_min_isr(&c, "1") == NULL);
    CHECK_STR(arena_str(&c.w.arena, set(&c, "1", "2")->error_message),
              "Broker-level min.insync.replicas cannot be altered while ELR is enabled.");
    CHECK_STR(arena_str(&c.w.arena, set(&c, "", NULL)->error_message),
              "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.");
    CHECK_EQ(set(&c, "", NULL)->error_code, err_wire(E_INVALID_CONFIG));
    CHECK_EQ(set(&c, "", "2")->error_code, 0);
    CHECK_STR(brokers_min_isr(&c, ""), "2");
    cluster_stop(&c);
}

/* A cluster can go back from 4.4-IV0, which stores nothing new, but not from the levels after it. */
TEST(features, only_the_first_level_of_4_4_can_be_lowered)
{
    struct cluster c;

    cluster_start_at(&c, 30);
    for (int level = 31; level <= 33; level++) {
        CHECK_EQ(cluster_feature(&c, FEATURE_METADATA, level, UPGRADE), 0);
        CHECK_EQ(cluster_feature(&c, FEATURE_METADATA, level - 1, SAFE) == 0, level == 31);
    }
    cluster_stop(&c);
}

/* An upgrade of kraft.version writes a feature record, unless the quorum already has that level. A downgrade is refused. */
TEST(features, kraft_version_is_written_once_and_never_lowered)
{
    const struct update both[] = {{FEATURE_KRAFT, 1, UPGRADE}, {FEATURE_GROUP, 1, UPGRADE}};
    const struct update down[] = {{FEATURE_KRAFT, 0, SAFE}};
    struct UpdateFeaturesRequest_FeatureUpdateKey keys[] = {
        {.feature = SLICE(FEATURE_KRAFT), .max_version_level = 1}, {.feature = SLICE(FEATURE_KRAFT)}};
    struct UpdateFeaturesRequest req = {.feature_updates = {.v = keys, .n = 1}};
    struct UpdateFeaturesResponse refused = {.error_code = 1};
    const struct UpdateFeaturesResponse *r;
    struct cluster c;
    int64_t offset;

    cluster_start(&c);
    cluster_join(&c, 1, NULL);
    r = update(&c, both, 2, false);
    CHECK_EQ(r->error_code, 0);
    CHECK_EQ(image_feature(ctl_image(c.w.c), FEATURE_KRAFT), 1);
    CHECK(features_raised_kraft_version(&req, r) && !features_raised_kraft_version(&req, &refused));
    req.feature_updates.n = 2;
    CHECK(!features_raised_kraft_version(&req, r)); /* the last one counts */
    req.feature_updates.n = 1;
    req.validate_only = true;
    CHECK(!features_raised_kraft_version(&req, r));
    for (int i = 0; i < 2; i++) { /* before and after the quorum has reached the level */
        check_error_message(
            &c, update(&c, down, 1, false),
            "Invalid update version 0 for feature kraft.version. Can't downgrade the version of "
            "this feature.");
        c.w.rules.kraft_version = 1;
    }
    offset = ctl_image(c.w.c)->offset;
    CHECK_EQ(update(&c, both, 1, false)->error_code, 0);
    CHECK_EQ(ctl_image(c.w.c)->offset, offset);
    cluster_stop(&c);
}

/* ---- what depends on metadata.version ---- */

/* A cluster that begins with weir.version 0 has no record of that feature, which Kafka doesn't know. */
TEST(features, weir_version_0_writes_no_record)
{
    struct cluster c;

    cluster_start(&c);
    CHECK_EQ(ctl_image(c.w.c)->offset, 1); /* only metadata.version */
    cluster_stop(&c);
}

/* The newest versions that Kafka reads at a level of metadata.version; -1: the record doesn't exist yet. */
static const struct level_row {
    int16_t level;
    int16_t broker, partition, controller, scram;
} LEVELS[] = {{7, 1, 0, -1, -1}, {10, 2, 0, -1, -1}, {11, 2, 0, -1, 0}, {14, 2, 0, -1, 0}, {15, 2, 0, 0, 0},
              {16, 2, 0, 0, 0},  {17, 3, 1, 0, 0},   {29, 3, 2, 0, 0},  {30, 4, 2, 0, 0}};

/* Returns the highest version among the image's records of this type; -1: there are none. */
static int version_written(struct cluster *c, enum record_type type)
{
    struct image_records all = image_records(ctl_image(c->w.c));
    struct record_message m;
    struct meta_record r;
    struct bytes b;
    int newest = -1;

    for (bytes_init(&b, c->w.heap); image_records_next(&all, &r); b.len = 0) {
        record_encode(&r, &b);
        CHECK_OK(record_message_decode(bytes_slice(&b), &c->w.arena, &m));
        if (r.type == type && m.version > newest)
            newest = m.version;
    }
    bytes_drop(&b);
    return newest;
}

/* The controller writes no record, and no version of a record, that is newer than the cluster's metadata.version. */
TEST_EACH(features, records_fit_the_metadata_version, LEVELS)
{
    struct AlterUserScramCredentialsRequest_ScramCredentialUpsertion user = {.name = SLICE("u"),
                                                                             .mechanism = SCRAM_SHA_256,
                                                                             .iterations = 4096,
                                                                             .salt = SLICE("s"),
                                                                             .salted_password = SLICE("p")};
    struct uuid dir = {{1, 1}};
    struct BrokerHeartbeatRequest beat = {.cordoned_log_dirs = {&dir, 1}};
    struct cluster c;

    cluster_start_at(&c, row->level);
    cluster_join(&c, 1, NULL);
    CHECK_EQ(cluster_create(&c, "t", 1, 1), 0);
    (void)cluster_beat(&c, 1, &beat);
    cluster_call(&c, decide_controller_registration,
                 &(struct ControllerRegistrationRequest){.controller_id = 7},
                 &(struct ControllerRegistrationResponse){0}, 0);
    cluster_call(&c, decide_alter_scram, &(struct AlterUserScramCredentialsRequest){.upsertions = {&user, 1}},
                 &(struct AlterUserScramCredentialsResponse){0}, 0);
    CHECK(version_written(&c, RECORD_REGISTER_BROKER) <= row->broker);
    CHECK(version_written(&c, RECORD_PARTITION) <= row->partition);
    CHECK_EQ(version_written(&c, RECORD_REGISTER_CONTROLLER), row->controller);
    CHECK_EQ(version_written(&c, RECORD_SCRAM), row->scram);
    cluster_stop(&c);
}

/* cordoned.log.dirs is refused while the metadata can't say which directories are cordoned. */
TEST(features, cordoning_needs_its_metadata_version)
{
    struct IncrementalAlterConfigsResponse out = {0};
    struct cluster c;

    cluster_start_at(&c, METADATA_VERSION_CORDONED - 1);
    cluster_join(&c, 1, NULL);
    cluster_call(&c, decide_incremental_alter_configs,
                 BUILD_REQUEST(&c.w.arena, IncrementalAlterConfigs, .type = CONFIG_BROKER, .resource = "1",
                               .name = SETTING_CORDONED, .value = "*"),
                 &out, 1);
    CHECK_EQ(out.responses.v[0].error_code, err_wire(E_INVALID_CONFIG));
    CHECK_EQ(cluster_feature(&c, FEATURE_METADATA, METADATA_VERSION_CORDONED, UPGRADE), 0);
    cluster_set(&c, CONFIG_BROKER, "1", SETTING_CORDONED, "*");
    cluster_stop(&c);
}

/* A broker may have several log directories only if metadata.version supports them. */
TEST(features, several_log_directories_need_their_metadata_version)
{
    struct cluster c;

    cluster_start_at(&c, METADATA_VERSION_DIRECTORIES - 1);
    c.dirs = 2;
    CHECK_EQ(cluster_register(&c, 1, NULL, false), E_UNSUPPORTED_VERSION);
    CHECK_EQ(cluster_feature(&c, FEATURE_METADATA, METADATA_VERSION_DIRECTORIES, UPGRADE), 0);
    CHECK_OK(cluster_register(&c, 1, NULL, false));
    cluster_stop(&c);
}

/* A metadata version can be looked up by its name (3.3-IV3) or its release (3.7), and it determines the default feature levels. */
TEST(features, release_determines_the_feature_levels)
{
    CHECK_EQ(metadata_version_find("3.3-IV3"), 7);
    CHECK_EQ(metadata_version_find("3.7"), 19);
    CHECK_EQ(metadata_version_find("4.4"), 33);
    CHECK_EQ(metadata_version_find("4.5-IV0"), -1);
    CHECK_EQ(metadata_version_find("3"), -1);
    CHECK_STR(metadata_version_name(25), "4.0-IV3");
    CHECK(initial_features_of(23).transaction == 0 && initial_features_of(24).transaction == 2);
    CHECK(initial_features_of(30).share == 1 && initial_features_of(31).share == 2);
    CHECK(initial_features_of(METADATA_VERSION).weir == 0);
}

/* weir 0.1.0 and 0.2.0 are too old. 0.4.0 isn't, and nor are Kafka 4.3 and 4.0, whose features are nearly those of 0.1.0. */
TEST(features, releases_before_0_3_0_are_too_old)
{
    struct BrokerRegistrationRequest_Feature v[] = {{SLICE(FEATURE_METADATA), 7, 30},
                                                    {SLICE(FEATURE_TRANSACTION), 0, 2},
                                                    {SLICE(FEATURE_SHARE), 0, 1},
                                                    {SLICE(FEATURE_WEIR), 0, 1}};
    const struct BrokerRegistrationRequest without_share = {.features = {v, 2}}, kafka = {.features = {v, 3}},
                                           weir = {.features = {v, 4}};

    CHECK(registration_is_too_old(&without_share)); /* 0.1.0 */
    CHECK(!registration_is_too_old(&kafka));
    CHECK(registration_is_too_old(&weir)); /* 0.2.0 */
    v[3].max_supported_version = 2;
    CHECK(!registration_is_too_old(&weir));
    v[0].max_supported_version = 25;
    CHECK(!registration_is_too_old(&without_share)); /* Kafka 4.0 */
}
