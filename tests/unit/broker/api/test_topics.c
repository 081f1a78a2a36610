/* Tests CreateTopics, DeleteTopics, CreatePartitions and automatic topic creation on a whole node. */
#include "base/text/text.h"
#include "proto/schema/CreatePartitions.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/DescribeConfigs.h"
#include "proto/schema/Metadata.h"
#include "tests/unit/broker/support/node_world.h"
#include "tests/unit/config/config_world.h"

static struct MetadataResponse_MetadataResponseTopic *topic_metadata(struct node_world *w, int i, int version,
                                                                     const char *name, bool create)
{
    struct MetadataResponse *out = node_request(
        w, i, version, WIRE_BUILD(&w->requests[i], Metadata, .topic = name, .may_create = create));

    CHECK_EQ(out->topics.n, 1);
    return &out->topics.v[0];
}

/* Once a topic was created, expanded or deleted, the client's next Metadata request shows the change. */
TEST(api_topics, metadata_follows_each_change_at_once)
{
    struct node_world *w = node_world_new(1, 1, NULL, 0);
    char name[8] = "t-a";

    for (int i = 0; i < 10; i++, name[2]++) {
        struct CreatePartitionsResponse *grown;
        struct DeleteTopicsResponse *removed;
        struct uuid id;

        CHECK_EQ(node_topic(w, name, 2, NULL, 0), 0);
        id = topic_metadata(w, 0, 13, name, false)->topic_id;
        CHECK(!uuid_is_zero(id));
        grown = node_request(w, 0, 3,
                             WIRE_BUILD(&w->requests[0], CreatePartitions, .topic = name, .partitions = 3));
        CHECK(grown->results.n == 1 && grown->results.v[0].error_code == 0);
        CHECK_EQ(topic_metadata(w, 0, 13, name, false)->partitions.n, 3);
        removed = node_request(w, 0, 6, WIRE_BUILD(&w->requests[0], DeleteTopics, .topic_id = id));
        CHECK(removed->responses.n == 1 && removed->responses.v[0].error_code == 0);
        CHECK(slice_eq(removed->responses.v[0].name, SLICE(name)));
        CHECK_EQ(topic_metadata(w, 0, 13, name, false)->error_code, 3);
    }
    node_world_drop(w);
}

/* If a Metadata request creates a topic automatically, its response already lists the topic with its leaders. */
TEST(api_topics, automatic_creation_reports_the_new_topic)
{
    static const char *const sets[] = {"num.partitions=4"};
    struct node_world *w = node_world_new(2, 1, sets, 1);
    struct MetadataResponse_MetadataResponseTopic *t = topic_metadata(w, 0, 12, "new", true);

    CHECK_EQ(t->error_code, 0);
    CHECK_EQ(t->partitions.n, 4);
    CHECK(t->partitions.v[3].leader_id >= 0 && !uuid_is_zero(t->topic_id));
    CHECK_EQ(topic_metadata(w, 0, 1, "by-an-old-client", true)->partitions.n, 4);
    CHECK_EQ(topic_metadata(w, 0, 12, "other", false)->error_code, 3);
    CHECK_EQ(topic_metadata(w, 0, 12, "other", false)->error_code, 3);
    node_world_drop(w);
}

/* An automatically created __consumer_offsets follows the offsets.topic.* settings and is compacted. */
TEST(api_topics, coordinator_topics_have_their_own_settings)
{
    static const char *const sets[] = {"offsets.topic.num.partitions=7",
                                       "offsets.topic.replication.factor=1"};
    struct node_world *w = node_world_new(3, 1, sets, 2);
    struct MetadataResponse_MetadataResponseTopic *t = topic_metadata(w, 0, 12, "__consumer_offsets", true);
    struct DescribeConfigsRequest *in;
    struct DescribeConfigsResponse *out;
    struct slice key = SLICE("cleanup.policy");

    CHECK_EQ(t->error_code, 0);
    CHECK(t->partitions.n == 7 && t->is_internal);
    in = node_in(w, 0, API_DescribeConfigs);
    PROTO_ARRAY_NEW(&w->requests[0].arena, DescribeConfigsRequest_DescribeConfigsResource, in->resources, 1);
    in->resources.v[0].resource_type = 2;
    in->resources.v[0].resource_name = SLICE("__consumer_offsets");
    in->resources.v[0].configuration_keys.v = &key;
    in->resources.v[0].configuration_keys.n = 1;
    out = node_request(w, 0, 4, in);
    CHECK_EQ(out->results.v[0].configs.n, 1);
    CHECK(slice_eq(out->results.v[0].configs.v[0].value, SLICE("compact")));
    node_world_drop(w);
}

/* While the metadata disk stalls, a Metadata request that creates a topic waits, but other requests don't. */
TEST(api_topics, a_stalled_creation_blocks_no_other_request)
{
    struct node_world *w = node_world_new(4, 1, NULL, 0);
    struct MetadataResponse *out;

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    sim_disk_stall(w->sim, 1, sim_now(w->sim) + INT64_C(2000000000));
    node_send(w, 0, 12, WIRE_BUILD(&w->requests[0], Metadata, .topic = "new", .may_create = true));
    CHECK_EQ(topic_metadata(w, 1, 12, "t", true)->error_code, 0);
    CHECK(!node_has_response(w, 0));
    out = node_wait(w, 0, 5000);
    CHECK_EQ(out->topics.v[0].error_code, 3);
    node_world_drop(w);
}

/* With delete.topic.enable=false, DeleteTopics returns TOPIC_DELETION_DISABLED, or INVALID_REQUEST before version 3. */
TEST(api_topics, disabled_deletion_is_refused)
{
    static const char *const sets[] = {"delete.topic.enable=false"};
    struct node_world *w = node_world_new(5, 1, sets, 1);

    CHECK_EQ(node_topic(w, "t", 1, NULL, 0), 0);
    for (int version = 1; version <= 6; version++) {
        const struct DeleteTopicsResponse *out = node_request(
            w, 0, version, WIRE_BUILD(&w->requests[0], DeleteTopics, .topic = "t", .version = version));

        CHECK_EQ(out->responses.n, 1);
        CHECK_EQ(out->responses.v[0].error_code, version < 3 ? 42 : 73);
    }
    CHECK_EQ(topic_metadata(w, 0, 13, "t", false)->error_code, 0);
    node_world_drop(w);
}

#define PROTECTION "deletion.protection.enable"

static const struct DeleteTopicsResponse_DeletableTopicResult *try_to_delete(struct node_world *w,
                                                                             const char *topic)
{
    const struct DeleteTopicsResponse *out =
        node_request(w, 0, -1, WIRE_BUILD(&w->requests[0], DeleteTopics, .topic = topic));

    CHECK_EQ(out->responses.n, 1);
    return out->responses.v;
}

/* No version of DeleteTopics deletes a protected topic, by name or by id, until the protection is lifted as the message says. */
TEST(api_topics, a_protected_topic_is_not_deleted)
{
    struct node_world *w = node_world_new(5, 1, NULL, 0);
    const struct DeleteTopicsResponse *out;

    CHECK_EQ(node_topic(w, "t", 1, &(struct node_setting){PROTECTION, "true"}, 1), 0);
    for (int version = 1; version <= 6; version++) {
        out = node_request(w, 0, version,
                           WIRE_BUILD(&w->requests[0], DeleteTopics, .topic = "t", .version = version));
        CHECK_EQ(out->responses.v[0].error_code, version < 3 ? 44 : 73);
    }
    const struct uuid id = topic_metadata(w, 0, 13, "t", false)->topic_id;
    out = node_request(w, 0, -1, WIRE_BUILD(&w->requests[0], DeleteTopics, .topic_id = id));
    CHECK_EQ(out->responses.v[0].error_code, 73);
    CHECK(slice_is(out->responses.v[0].error_message,
                   "Topic t is protected by its setting " PROTECTION ". To lift the protection, run "
                   "`weir configs --alter --topic t --add-config " PROTECTION "=false`."));
    CHECK_EQ(node_alter(w, 0, CONFIG_TOPIC, "t", PROTECTION, "false"), 0);
    CHECK_EQ(try_to_delete(w, "t")->error_code, 0);
    node_world_drop(w);
}

/* The cluster's default, from the file or set at run time, protects all topics except those that opt out, and those that weir's own
 * commands clean up. */
TEST(api_topics, the_default_protects_all_but_working_topics)
{
    static const char *const sets[] = {PROTECTION "=true"};

    for (int is_in_file = 0; is_in_file <= 1; is_in_file++) {
        struct node_world *w = node_world_new(5, 1, sets, is_in_file);
        const struct {
            const char *topic, *setting;
            int error;
        } cases[] = {{"t", NULL, 73},
                     {"app-store-changelog", "false", 0},
                     {"weir-check-a", NULL, 0},
                     {"weir-check-b", "true", 73},
                     {"_weir-sql-default-CTAS_1-0000000a", NULL, 0},
                     {"_weir-sql-default-catalog", NULL, 73}};

        if (!is_in_file)
            CHECK_EQ(node_alter(w, 0, CONFIG_BROKER, "", PROTECTION, "true"), 0);
        for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
            const struct node_setting own = {PROTECTION, cases[i].setting};

            CHECK_EQ(node_topic(w, cases[i].topic, 1, &own, cases[i].setting ? 1 : 0), 0);
            CHECK_EQ(try_to_delete(w, cases[i].topic)->error_code, cases[i].error);
        }
        node_world_drop(w);
    }
}

/* Every version of CreateTopics creates a topic. The response has the settings from version 5 on, and the topic id from version 7 on. */
TEST(api_topics, every_create_topics_version_works)
{
    struct node_world *w = node_world_new(6, 1, NULL, 0);
    char name[4] = "t0";

    for (int version = 2; version <= 7; version++) {
        struct CreateTopicsRequest *in = WIRE_BUILD(&w->requests[0], CreateTopics, .topic = "t", .topics = 2);
        struct CreateTopicsResponse *out;
        name[1] = (char)('0' + version);
        in->topics.v[0].name = SLICE(name);
        in->topics.v[1].name = SLICE("a b");
        out = node_request(w, 0, version, in);
        CHECK_EQ(out->topics.n, 2);
        CHECK_EQ(out->topics.v[0].error_code, 0);
        CHECK_EQ(out->topics.v[1].error_code, 17);
        CHECK(version < 5 || (out->topics.v[0].configs.n == count_listed_topic_settings() &&
                              out->topics.v[0].num_partitions == 1));
        CHECK(uuid_is_zero(out->topics.v[0].topic_id) == (version < 7));
    }
    node_world_drop(w);
}
