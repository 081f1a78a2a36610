#include "proto/schema/AllocateProducerIds.h"
#include "proto/schema/AlterConfigs.h"
#include "proto/schema/AlterUserScramCredentials.h"
#include "proto/schema/BrokerHeartbeat.h"
#include "proto/schema/BrokerRegistration.h"
#include "proto/schema/CreatePartitions.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/IncrementalAlterConfigs.h"
#include "tests/unit/metadata/meta_world.h"

static void check_text(struct slice got, const char *want)
{
    char text[400];

    (void)snprintf(text, sizeof(text), "%.*s", STR(got));
    CHECK_STR(text, want);
}

struct refusal {
    const char *name;
    int partitions, factor;
    enum err err;
    const char *text;
};
static const struct refusal REFUSALS[] = {
    {"", 1, 1, E_INVALID_TOPIC_EXCEPTION, "Topic name is invalid: the empty string is not allowed"},
    {"..", 1, 1, E_INVALID_TOPIC_EXCEPTION, "Topic name is invalid: '..' is not allowed"},
    {"a b", 1, 1, E_INVALID_TOPIC_EXCEPTION,
     "Topic name is invalid: 'a b' contains one or more characters other than ASCII alphanumerics, '.', '_' "
     "and '-'"},
    {"there.is", 1, 1, E_TOPIC_ALREADY_EXISTS, "Topic 'there.is' already exists."},
    {"there_is", 1, 1, E_INVALID_TOPIC_EXCEPTION, "Topic 'there_is' collides with existing topic: there.is"},
    {"t", 0, 1, E_INVALID_PARTITIONS, "Number of partitions was set to an invalid non-positive value."},
    {"t", 1, 0, E_INVALID_REPLICATION_FACTOR,
     "Replication factor must be larger than 0, or -1 to use the default value."},
    {"t", 1, 2, E_INVALID_REPLICATION_FACTOR,
     "Unable to replicate the partition 2 time(s): The target replication factor of 2 cannot be reached "
     "because only 1 "
     "broker(s) are registered or some brokers have all their log directories cordoned."},
    {"t", 10001, 1, E_POLICY_VIOLATION, "Excessively large number of partitions per request."},
    {"__cluster_metadata", 1, 1, E_INVALID_REQUEST,
     "Creation of internal topic __cluster_metadata is prohibited."},
};

/* CreateTopics refuses an invalid topic with Kafka's error code and message, and writes nothing. */
TEST_EACH(controller, create_refused_as_kafka_does, REFUSALS)
{
    const struct CreateTopicsResponse_CreatableTopicResult *result;
    struct CreateTopicsRequest *req;
    struct ctl_world w;
    int64_t before;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    CHECK_EQ(ctl_world_topic(&w, "there.is", -1, -1)->error_code, 0);
    before = ctl_image(w.c)->offset;
    req = BUILD_REQUEST(&w.arena, CreateTopics, .topic = row->name);
    req->topics.v[0].num_partitions = row->partitions;
    req->topics.v[0].replication_factor = (int16_t)row->factor;
    result = created(&w, req);
    CHECK_EQ(result->error_code, err_wire(row->err));
    check_text(result->error_message, row->text);
    CHECK_EQ(result->num_partitions, -1);
    CHECK_EQ(ctl_image(w.c)->offset, before);
    ctl_world_stop(&w);
}

/* CreateTopics creates the topic, its partitions with their leaders, and its settings. The response reports all of them. */
TEST(controller, create_makes_topic_partitions_and_settings)
{
    const struct CreateTopicsResponse_CreatableTopicResult *result;
    const struct image_topic *t;
    struct ctl_world w;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    result = created(&w, BUILD_REQUEST(&w.arena, CreateTopics, .topic = "t", .partitions = 3, .replicas = -1,
                                       .settings = "cleanup.policy=compact"));
    CHECK_EQ(result->error_code, 0);
    CHECK(result->error_message.p == NULL);
    CHECK(result->num_partitions == 3 && result->replication_factor == 1 && result->configs.n == 1);
    check_text(result->configs.v[0].value, "compact");
    CHECK_EQ(result->configs.v[0].config_source, 1);
    t = image_topic_by_name(ctl_image(w.c), SLICE("t"));
    CHECK(t && t->partitions.count == 3 && uuid_eq(t->id, result->topic_id));
    for (int i = 0; i < 3; i++) {
        const struct image_partition *p = image_partition(t, i);

        CHECK(p->leader == 1 && p->leader_epoch == 0 && p->n_isr == 1);
        CHECK_EQ(partition_dirs(p).v[0].b[0], 2);
    }
    check_text(image_config(ctl_image(w.c), CONFIG_TOPIC, SLICE("t"), "cleanup.policy"), "compact");
    ctl_world_stop(&w);
}

/* With validate_only, CreateTopics responds as if it had created the topic, but writes nothing. */
TEST(controller, validate_only_writes_nothing)
{
    struct ctl_world w;
    int64_t before;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    before = ctl_image(w.c)->offset;
    const void *req =
        BUILD_REQUEST(&w.arena, CreateTopics, .topic = "t", .partitions = 3, .validate_only = true);
    CHECK_EQ(created(&w, req)->num_partitions, 3);
    CHECK_EQ(ctl_image(w.c)->offset, before);
    ctl_world_stop(&w);
}

/* The controller responds only after the metadata that the response depends on has committed. So a repeated CreateTopics gets
 * TOPIC_ALREADY_EXISTS only once the first request has committed. */
TEST(controller, refusal_waits_for_the_commit_it_depends_on)
{
    struct CreateTopicsResponse first, second;
    struct ctl_call a, b;
    struct ctl_world w;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    const void *req = BUILD_REQUEST(&w.arena, CreateTopics, .topic = "t");
    proto_defaults(&CreateTopicsResponse_type, &first);
    proto_defaults(&CreateTopicsResponse_type, &second);
    ctl_world_submit(&w, &a, decide_create_topics, req, &first, 7);
    ctl_world_turns(&w);
    ctl_world_submit(&w, &b, decide_create_topics, req, &second, 7);
    ctl_world_turns(&w);
    CHECK(!a.done && !b.done && w.n_proposed == 1);
    CHECK(image_topic_by_name(ctl_tip(w.c), SLICE("t")) && !image_topic_by_name(ctl_image(w.c), SLICE("t")));
    ctl_world_commit(&w);
    CHECK(a.done && b.done);
    CHECK_EQ(first.topics.v[0].error_code, 0);
    CHECK_EQ(second.topics.v[0].error_code, err_wire(E_TOPIC_ALREADY_EXISTS));
    ctl_world_stop(&w);
}

static void record_order(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    *(int *)out = (*(int *)in)++;
}

static void check_done(struct ctl_request *r, enum err err)
{
    CHECK_OK(err);
}

/* The controller handles requests from cluster nodes before client requests, even earlier ones. After a costly request it yields to the
 * event loop. */
TEST(controller, node_requests_go_before_client_requests)
{
    static const int wanted[] = {2, 0, 3, 1};
    struct ctl_request requests[4];
    struct ctl_world w;
    int places[4], n = 0;

    ctl_world_start(&w);
    for (int i = 0; i < 4; i++) {
        requests[i] = (struct ctl_request){.decide = record_order,
                                           .in = &n,
                                           .out = &places[i],
                                           .of_client = i % 2 == 0,
                                           .cost = i == 0 ? CTL_STEP_MAX : 0,
                                           .arena = &w.arena,
                                           .done = check_done};
        ctl_submit(w.c, &requests[i]);
    }
    CHECK(ctl_decide_waiting(w.c, 1000));
    CHECK_EQ(n, 3);
    ctl_world_turns(&w);
    for (int i = 0; i < 4; i++)
        CHECK_EQ(places[i], wanted[i]);
    ctl_world_stop(&w);
}

/* A user's request waits for only one of the many that another user has sent before. */
TEST(controller, users_take_turns)
{
    enum { FLOOD = 20 };
    const struct quota_client eve = {.user = SLICE("eve")}, bob = {.user = SLICE("bob")};
    struct ctl_request requests[FLOOD + 1];
    struct ctl_world w;
    int places[FLOOD + 1], n = 0;

    ctl_world_start(&w);
    for (int i = 0; i <= FLOOD; i++) {
        requests[i] = (struct ctl_request){.decide = record_order,
                                           .in = &n,
                                           .out = &places[i],
                                           .of_client = true,
                                           .client = i < FLOOD ? &eve : &bob,
                                           .arena = &w.arena,
                                           .done = check_done};
        ctl_submit(w.c, &requests[i]);
    }
    ctl_world_turns(&w);
    CHECK_EQ(places[FLOOD], 1);
    ctl_world_stop(&w);
}

static void validate_at_length(const struct image *tip, const void *in, void *out, struct ctl_out *o)
{
    int *steps_left = out;

    o->cost = --*steps_left > 0 ? CTL_STEP_MAX : 0;
    (void)ctl_pause(o);
}

/* A change is proposed at once, even if a long decision that writes nothing follows it. */
TEST(controller, a_long_validation_holds_back_no_records)
{
    struct CreateTopicsResponse out = {0};
    struct ctl_world w;
    int steps_left = 10;
    struct ctl_request change = {
        .decide = decide_create_topics, .out = &out, .arena = &w.arena, .done = check_done};
    struct ctl_request validation = {
        .decide = validate_at_length, .out = &steps_left, .arena = &w.arena, .done = check_done};

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    change.in = BUILD_REQUEST(&w.arena, CreateTopics, .topic = "t");
    ctl_submit(w.c, &change);
    ctl_submit(w.c, &validation);
    CHECK(ctl_decide_waiting(w.c, 0) && steps_left == 9);
    CHECK(image_topic_by_name(ctl_tip(w.c), SLICE("t")));
    ctl_world_turns(&w);
    (void)ctl_world_topic(&w, "t", 1, 1); /* commits both */
    ctl_world_stop(&w);
}

/* When the controller loses its leadership, it discards uncommitted changes, and every waiting request fails with NOT_CONTROLLER. */
TEST(controller, lost_leadership_undoes_and_fails_all)
{
    struct CreateTopicsResponse resp[6];
    struct ctl_call calls[6];
    struct ctl_world w;
    uint64_t before;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    before = image_hash(ctl_image(w.c), w.heap);
    const void *req = BUILD_REQUEST(&w.arena, CreateTopics, .topic = "t");
    for (int i = 0; i < 6; i++) {
        proto_defaults(&CreateTopicsResponse_type, &resp[i]);
        ctl_world_submit(&w, &calls[i], decide_create_topics, req, &resp[i], 7);
        if (i != 5)
            ctl_world_turns(&w);
    }
    ctl_on_leadership_lost(w.c);
    for (int i = 0; i < 6; i++)
        CHECK(calls[i].done && calls[i].err == E_NOT_CONTROLLER);
    CHECK(image_hash(ctl_image(w.c), w.heap) == before && image_hash(ctl_tip(w.c), w.heap) == before);
    ctl_world_submit(&w, &calls[0], decide_create_topics, req, &resp[0], 7);
    CHECK(calls[0].done && calls[0].err == E_NOT_CONTROLLER);
    ctl_world_stop(&w);
}

/* With six brokers in two racks and three replicas, every partition has replicas in both racks. Leaders and replicas are spread
 * evenly. */
TEST(controller, placement_spreads_over_racks)
{
    const struct image_topic *t;
    int leads[7] = {0}, holds[7] = {0};
    struct ctl_world w;

    ctl_world_start(&w);
    for (int i = 1; i <= 6; i++)
        ctl_world_broker(&w, i, i <= 3 ? "a" : "b");
    CHECK_EQ(ctl_world_topic(&w, "t", 600, 3)->error_code, 0);
    t = image_topic_by_name(ctl_image(w.c), SLICE("t"));
    for (int i = 0; i < 600; i++) {
        struct ids r = partition_replicas(image_partition(t, i));
        int in_a = 0;

        for (int j = 0; j < r.n; j++) {
            in_a += r.v[j] <= 3;
            holds[r.v[j]]++;
            CHECK(!ids_has((struct ids){r.v, j}, r.v[j]));
        }
        CHECK(r.n == 3 && in_a > 0 && in_a < 3);
        leads[r.v[0]]++;
    }
    for (int i = 1; i <= 6; i++) {
        CHECK_EQ(leads[i], 100);
        CHECK_EQ(holds[i], 300);
    }
    ctl_world_stop(&w);
}

/* DeleteTopics removes a topic and its partitions, by name or by id. An unknown topic gets an error. */
TEST(controller, topics_are_deleted_by_name_and_by_id)
{
    struct DeleteTopicsRequest del;
    struct DeleteTopicsResponse resp;
    struct ctl_world w;
    struct uuid id;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    CHECK_EQ(ctl_world_topic(&w, "one", 3, 1)->error_code, 0);
    id = ctl_world_topic(&w, "two", 3, 1)->topic_id;
    proto_defaults(&DeleteTopicsRequest_type, &del);
    proto_defaults(&DeleteTopicsResponse_type, &resp);
    PROTO_ARRAY_NEW(&w.arena, DeleteTopicsRequest_DeleteTopicState, del.topics, 4);
    del.topics.v[0].name = SLICE("one");
    del.topics.v[1].topic_id = id;
    del.topics.v[2].name = SLICE("three");
    ctl_world_call(&w, decide_delete_topics, &del, &resp, 6);
    CHECK_EQ(resp.responses.n, 4);
    CHECK(ctl_image(w.c)->topics.count == 0 && ctl_image(w.c)->names.count == 0 &&
          ctl_image(w.c)->n_partitions == 0);
    for (int i = 0; i < 4; i++) {
        struct slice name = resp.responses.v[i].name;
        int16_t code = resp.responses.v[i].error_code;

        if (!name.p)
            CHECK_EQ(code, err_wire(E_INVALID_REQUEST));
        else if (slice_eq(name, SLICE("three")))
            CHECK_EQ(code, err_wire(E_UNKNOWN_TOPIC_OR_PARTITION));
        else
            CHECK_EQ(code, 0);
    }
    ctl_world_stop(&w);
}

/* As in Kafka, a request that has a topic's id twice gets one error for it, and the topic stays. */
TEST(controller, a_topic_whose_id_comes_twice_is_not_deleted)
{
    struct DeleteTopicsResponse resp = {0};
    struct ctl_world w;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    const struct uuid id = ctl_world_topic(&w, "t", 1, 1)->topic_id;
    struct DeleteTopicsRequest_DeleteTopicState twice[] = {{.topic_id = id}, {.topic_id = id}};
    ctl_world_call(&w, decide_delete_topics, &(struct DeleteTopicsRequest){.topics = {twice, 2}}, &resp, 6);
    CHECK_EQ(resp.responses.n, 1);
    CHECK_EQ(resp.responses.v[0].error_code, err_wire(E_INVALID_REQUEST));
    CHECK_EQ(ctl_image(w.c)->topics.count, 1);
    ctl_world_stop(&w);
}

/* CreatePartitions adds partitions to a topic. It refuses a count that isn't larger than the current one. */
TEST(controller, partitions_only_grow)
{
    static const int counts[] = {3, 2, 7};
    static const enum err want[] = {E_INVALID_PARTITIONS, E_INVALID_PARTITIONS, E_OK};
    struct ctl_world w;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    CHECK_EQ(ctl_world_topic(&w, "t", 3, 1)->error_code, 0);
    for (int i = 0; i < 3; i++) {
        const void *grow = BUILD_REQUEST(&w.arena, CreatePartitions, .topic = "t", .partitions = counts[i]);
        struct CreatePartitionsResponse resp;

        proto_defaults(&CreatePartitionsResponse_type, &resp);
        ctl_world_call(&w, decide_create_partitions, grow, &resp, 3);
        CHECK_EQ(resp.results.v[0].error_code, err_wire(want[i]));
    }
    CHECK_EQ(image_topic_by_name(ctl_image(w.c), SLICE("t"))->partitions.count, 7);
    ctl_world_stop(&w);
}

struct alter {
    const char *name;
    int8_t op;
    const char *value;
    enum err err;
    const char *want; /* cleanup.policy afterwards; NULL: not set */
};
static const struct alter ALTERS[] = {
    {"cleanup.policy", 0, "compact", E_OK, "compact"},
    {"cleanup.policy", 2, "compact", E_OK, "delete,compact"},
    {"cleanup.policy", 3, "delete", E_OK, ""},
    {"cleanup.policy", 1, NULL, E_OK, NULL},
    {"retention.ms", 2, "5", E_INVALID_CONFIG, NULL},
    {"bad.name", 0, "5", E_INVALID_CONFIG, NULL},
    {"cleanup.policy", 0, NULL, E_INVALID_REQUEST, NULL},
};

/* IncrementalAlterConfigs applies SET, DELETE, APPEND and SUBTRACT, and refuses invalid changes. */
TEST_EACH(controller, incremental_alter, ALTERS)
{
    struct IncrementalAlterConfigsRequest *alter;
    struct IncrementalAlterConfigsResponse resp;
    struct ctl_world w;
    struct slice got;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    CHECK_EQ(ctl_world_topic(&w, "t", 1, 1)->error_code, 0);
    proto_defaults(&IncrementalAlterConfigsResponse_type, &resp);
    alter = BUILD_REQUEST(&w.arena, IncrementalAlterConfigs, .type = CONFIG_TOPIC, .resource = "t",
                          .name = row->name, .value = row->value);
    alter->resources.v[0].configs.v[0].config_operation = row->op;
    ctl_world_call(&w, decide_incremental_alter_configs, alter, &resp, 1);
    CHECK_EQ(resp.responses.v[0].error_code, err_wire(row->err));
    got = image_config(ctl_image(w.c), CONFIG_TOPIC, SLICE("t"), "cleanup.policy");
    CHECK((got.p != NULL) == (row->want != NULL));
    if (row->want)
        check_text(got, row->want);
    ctl_world_stop(&w);
}

struct long_name {
    size_t len;
    enum err err;
};
static const struct long_name LONG_NAMES[] = {{INT16_MAX, E_OK}, {INT16_MAX + 1, E_INVALID_REQUEST}};

/* A resource name that is too long for a record is refused. Such a record would stop every node that replays it. */
TEST_EACH(controller, a_resource_with_a_long_name, LONG_NAMES)
{
    struct IncrementalAlterConfigsResponse resp;
    struct ctl_world w;
    char *name;

    ctl_world_start(&w);
    name = arena_alloc(&w.arena, row->len + 1);
    memset(name, 'g', row->len);
    proto_defaults(&IncrementalAlterConfigsResponse_type, &resp);
    /* The test's rules know no setting but cleanup.policy. */
    ctl_world_call(&w, decide_incremental_alter_configs,
                   BUILD_REQUEST(&w.arena, IncrementalAlterConfigs, .type = CONFIG_GROUP, .resource = name,
                                 .name = "cleanup.policy", .value = "compact"),
                   &resp, 1);
    CHECK_EQ(resp.responses.v[0].error_code, err_wire(row->err));
    CHECK((image_config(ctl_image(w.c), CONFIG_GROUP, slice_of(name, row->len), "cleanup.policy").p !=
           NULL) == (row->err == E_OK));
    ctl_world_stop(&w);
}

/* AlterConfigs sets the settings that it names, and removes all others of the resource. */
TEST(controller, legacy_alter_replaces_all)
{
    struct ctl_world w;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    CHECK_EQ(ctl_world_topic(&w, "t", 1, 1)->error_code, 0);
    for (int i = 0; i < 2; i++) {
        struct AlterConfigsRequest alter;
        struct AlterConfigsResponse resp;

        proto_defaults(&AlterConfigsRequest_type, &alter);
        proto_defaults(&AlterConfigsResponse_type, &resp);
        PROTO_ARRAY_NEW(&w.arena, AlterConfigsRequest_AlterConfigsResource, alter.resources, 1);
        alter.resources.v[0].resource_type = CONFIG_TOPIC;
        alter.resources.v[0].resource_name = SLICE("t");
        PROTO_ARRAY_NEW(&w.arena, AlterConfigsRequest_AlterableConfig, alter.resources.v[0].configs, 1);
        alter.resources.v[0].configs.v[0].name = SLICE(i ? "b" : "a");
        alter.resources.v[0].configs.v[0].value = SLICE("1");
        ctl_world_call(&w, decide_alter_configs, &alter, &resp, 2);
        CHECK_EQ(resp.responses.v[0].error_code, 0);
    }
    CHECK(image_config(ctl_image(w.c), CONFIG_TOPIC, SLICE("t"), "a").p == NULL);
    check_text(image_config(ctl_image(w.c), CONFIG_TOPIC, SLICE("t"), "b"), "1");
    ctl_world_stop(&w);
}

/* The controller allocates consecutive blocks of producer ids, and refuses a broker with a stale epoch. */
TEST(controller, producer_id_blocks)
{
    struct AllocateProducerIdsRequest req;
    struct AllocateProducerIdsResponse resp;
    struct ctl_world w;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    proto_defaults(&AllocateProducerIdsRequest_type, &req);
    req.broker_id = 1;
    req.broker_epoch = image_broker(ctl_image(w.c), 1)->reg.epoch;
    for (int i = 0; i < 3; i++) {
        proto_defaults(&AllocateProducerIdsResponse_type, &resp);
        ctl_world_call(&w, decide_allocate_producer_ids, &req, &resp, 0);
        CHECK(resp.error_code == 0 && resp.producer_id_start == 1000 * i && resp.producer_id_len == 1000);
    }
    req.broker_epoch++;
    ctl_world_call(&w, decide_allocate_producer_ids, &req, &resp, 0);
    CHECK_EQ(resp.error_code, err_wire(E_STALE_BROKER_EPOCH));
    ctl_world_stop(&w);
}

/* A restarted broker with the same directories replaces its old registration at once and still leads its partitions. kept: it reports
 * that it lost no records. */
/* `behind` is how far the broker's previous epoch is behind its registration; -1: it names none. */
static void new_incarnation(int behind, bool has_read_metadata, bool kept)
{
    struct BrokerRegistrationRequest reg;
    struct broker_registration joins = {.request = &reg, .session = true};
    struct BrokerRegistrationResponse resp;
    struct BrokerHeartbeatRequest beat;
    struct broker_heartbeat beats = {.request = &beat, .lowest_offset = INT64_MAX};
    struct BrokerHeartbeatResponse beat_resp;
    struct ctl_world w;
    int64_t epoch, before;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    CHECK_EQ(ctl_world_topic(&w, "t", 2, 1)->error_code, 0);
    epoch = image_broker(ctl_image(w.c), 1)->reg.epoch;
    proto_defaults(&BrokerRegistrationRequest_type, &reg);
    proto_defaults(&BrokerRegistrationResponse_type, &resp);
    reg.broker_id = 1;
    reg.cluster_id = SLICE("cluster");
    reg.incarnation_id.b[5] = 77;
    PROTO_ARRAY_NEW(&w.arena, BrokerRegistrationRequest_Feature, reg.features, 2);
    reg.features.v[0] = (struct BrokerRegistrationRequest_Feature){.name = SLICE(FEATURE_METADATA),
                                                                   .min_supported_version = 7,
                                                                   .max_supported_version = METADATA_VERSION};
    reg.features.v[1] = (struct BrokerRegistrationRequest_Feature){
        .name = SLICE(FEATURE_WEIR), .min_supported_version = 0, .max_supported_version = WEIR_VERSION};
    reg.log_dirs.v = arena_alloc(&w.arena, sizeof(struct uuid));
    reg.log_dirs.n = 1;
    memset(reg.log_dirs.v, 9, sizeof(struct uuid));
    ctl_world_call(&w, decide_broker_registration, &joins, &resp, 4);
    CHECK_EQ(resp.error_code,
             err_wire(E_DUPLICATE_BROKER_REGISTRATION)); /* other disks, so it is another broker */
    memset(reg.log_dirs.v, 2, sizeof(struct uuid));
    reg.previous_broker_epoch = behind < 0 ? -1 : epoch - behind;
    reg.has_read_metadata = has_read_metadata;
    before = ctl_image(w.c)->offset;
    ctl_world_call(&w, decide_broker_registration, &joins, &resp, 4);
    CHECK(resp.error_code == 0 && resp.broker_epoch > epoch);
    CHECK_EQ(image_broker(ctl_image(w.c), 1)->reg.epoch, resp.broker_epoch);
    CHECK(image_broker(ctl_image(w.c), 1)->reg.fenced);
    proto_defaults(&BrokerHeartbeatRequest_type, &beat);
    proto_defaults(&BrokerHeartbeatResponse_type, &beat_resp);
    beat.broker_id = 1;
    beat.broker_epoch = beat.current_metadata_offset = resp.broker_epoch;
    ctl_world_call(&w, decide_broker_heartbeat, &beats, &beat_resp, 1);
    for (int i = 0; i < 2; i++) {
        const struct image_partition *p = image_partition(image_topic_by_name(ctl_image(w.c), SLICE("t")), i);

        CHECK(p->leader == 1 && p->leader_epoch == !kept && p->partition_epoch == !kept);
    }
    CHECK_EQ(ctl_image(w.c)->offset - before, kept ? 2 : 4);
    ctl_world_stop(&w);
}

/* A restarted broker that may have lost records leads its single-replica partitions in a new leader epoch. */
TEST(controller, broker_that_may_have_lost_records_gets_a_new_leader_epoch)
{
    new_incarnation(-1, true, false);
    new_incarnation(1, false, false);
}

/* A restarted broker that lost no records keeps its leader epochs, so no partition record is written. */
TEST(controller, broker_that_lost_nothing_keeps_its_leader_epochs)
{
    new_incarnation(0, false, true);
}

/* A broker that is killed while it registers loses no records, even if its next process doesn't know that registration. */
TEST(controller, broker_killed_during_registration_keeps_its_leader_epochs)
{
    new_incarnation(1, true, true);
}

/* As in Kafka, a request that changes two SCRAM credentials of one user is refused for that user. Its other users are still changed. */
TEST(controller, a_request_alters_a_user_once)
{
    const struct AlterUserScramCredentialsRequest_ScramCredentialUpsertion set = {
        .name = SLICE("ann"),
        .mechanism = SCRAM_SHA_256,
        .iterations = 4096,
        .salt = SLICE("salt"),
        .salted_password = SLICE("01234567890123456789012345678901")};
    struct AlterUserScramCredentialsRequest_ScramCredentialUpsertion v[] = {set, set, set};
    struct AlterUserScramCredentialsRequest req = {.upsertions = {v, 3}};
    struct AlterUserScramCredentialsResponse resp = {0};
    struct ctl_world w;

    v[1].mechanism = SCRAM_SHA_512;
    v[2].name = SLICE("bob");
    ctl_world_start(&w);
    ctl_world_call(&w, decide_alter_scram, &req, &resp, 0);
    CHECK_EQ(resp.results.n, 2);
    CHECK_EQ(resp.results.v[0].error_code, err_wire(E_DUPLICATE_RESOURCE));
    CHECK_EQ(resp.results.v[1].error_code, 0);
    CHECK(!image_scram(ctl_image(w.c), SLICE("ann"), SCRAM_SHA_256));
    CHECK(image_scram(ctl_image(w.c), SLICE("bob"), SCRAM_SHA_256));
    ctl_world_stop(&w);
}
