/* The controller's part of `weir restore`. */
#include "meta_world.h"
#include "metadata/topic_name.h"
#include "proto/restore_codes.h"
#include "proto/schema/AlterConfigs.h"
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/RestoreMetadata.h"
#include <math.h>

/* Counts the topics that are created until the memory is full. */
static int fill(struct ctl_world *w, bool restores)
{
    for (int n = 0;; n++) {
        const char *name = arena_printf(&w->arena, "t%d-%d", restores, n);
        struct RestoreMetadataRequest_Topic topic = {
            .name = SLICE(name), .num_partitions = 1, .replication_factor = 1};
        const struct RestoreMetadataRequest in = {
            .point = SLICE("p"), .action = RESTORE_CREATE, .topics = {&topic, 1}};
        struct RestoreMetadataResponse out = {0};

        CHECK(n < 10000);
        if (restores)
            ctl_world_call(w, decide_restore, &in, &out, 0);
        if (restores ? out.topics.v[0].refusal.p != NULL : ctl_world_topic(w, name, 1, 1)->error_code)
            return n;
    }
}

/* The old cluster may have been fuller than one user can make it. But the limit holds. */
TEST(restore, topics_may_use_the_reserved_memory)
{
    struct ctl_world w;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    w.rules.memory_max = 1 << 20;
    CHECK(fill(&w, false) > 0);
    CHECK(fill(&w, true) > 0);
    ctl_world_stop(&w);
}

static struct RestoreMetadataResponse send_record(struct ctl_world *w, enum restore_stage stage,
                                                  struct meta_record record)
{
    struct bytes encoded = {.heap = w->arena.heap};
    struct RestoreMetadataResponse out = {0};

    record_encode(&record, &encoded);
    struct RestoreMetadataRequest_Record entry = {bytes_slice(&encoded)};
    const struct RestoreMetadataRequest in = {
        .point = SLICE("p"), .stage = (int8_t)stage, .records = {&entry, 1}};
    ctl_world_call(w, decide_restore, &in, &out, 1);
    bytes_drop(&encoded);
    return out;
}

/* Kafka stores quotas for the names of hosts, which AlterClientQuotas refuses. */
static struct meta_record quota_of_host(const char *host, double value)
{
    return (struct meta_record){.type = RECORD_QUOTA,
                                .quota = {.of[QUOTA_IP] = {QUOTA_NAMED, SLICE(host)},
                                          .name = SLICE("connection_creation_rate"),
                                          .value = value}};
}

static double stored_quota(const struct ctl_world *w, const char *host)
{
    const struct record_quota wanted = quota_of_host(host, 0).quota;
    const struct image_quota *q = image_quota(ctl_image(w->c), wanted.of, wanted.name);

    return q ? q->quota.value : 0;
}

/* But it replaces nothing that the cluster has, and a late request adds nothing. */
TEST(restore, a_stored_record_is_loaded)
{
    struct ctl_world w;

    ctl_world_start(&w);
    CHECK(!send_record(&w, RESTORE_OPENING, quota_of_host("a.example", 5)).error_code);
    CHECK(!send_record(&w, RESTORE_OPENING, quota_of_host("a.example", 6)).error_code);
    CHECK(!send_record(&w, RESTORE_SECURING, quota_of_host("b.example", 7)).error_code);
    CHECK(stored_quota(&w, "a.example") == 5 && stored_quota(&w, "b.example") == 0);
    ctl_world_stop(&w);
}

/* Kafka stores these values too. A refusal would keep the restore from ever ending. */
TEST(restore, a_quota_is_loaded_with_any_value)
{
    struct ctl_world w;

    ctl_world_start(&w);
    CHECK(!send_record(&w, RESTORE_OPENING, quota_of_host("a.example", 0)).error_code);
    CHECK(!send_record(&w, RESTORE_OPENING, quota_of_host("b.example", INFINITY)).error_code);
    CHECK(stored_quota(&w, "b.example") == INFINITY);
    ctl_world_stop(&w);
}

TEST(restore, no_other_record_gets_into_the_metadata)
{
    const struct meta_record refused[] = {
        {.type = RECORD_FEATURE, .feature = {SLICE(FEATURE_METADATA), 1}},
        {.type = RECORD_CONFIG,
         .config = {.resource_type = CONFIG_BROKER,
                    .resource_name = SLICE(""),
                    .name = SLICE("a"),
                    .value = SLICE("b")}},
        {.type = RECORD_ACL, .acl = {.resource_name = SLICE(""), .principal = SLICE(""), .host = SLICE("")}},
        {.type = RECORD_SCRAM,
         .scram = {.name = SLICE("u"),
                   .mechanism = SCRAM_SHA_256,
                   .iterations = 1,
                   .salt = SLICE(""),
                   .stored_key = SLICE("short"),
                   .server_key = SLICE("short")}},
        {.type = RECORD_QUOTA,
         .quota = {
             .of[QUOTA_USER].how = QUOTA_DEFAULT, .name = SLICE("producer_byte_rate"), .remove = true}}};
    struct ctl_world w;

    ctl_world_start(&w);
    for (size_t i = 0; i < sizeof(refused) / sizeof(*refused); i++)
        CHECK(send_record(&w, RESTORE_OPENING, refused[i]).error_code == err_wire(E_INVALID_REQUEST));
    ctl_world_stop(&w);
}

static void change_topic(struct ctl_world *w, const char *name, int8_t action)
{
    struct RestoreMetadataRequest_Topic topic = {
        .name = SLICE(name), .num_partitions = 1, .replication_factor = 1};
    const struct RestoreMetadataRequest in = {.point = SLICE("p"), .action = action, .topics = {&topic, 1}};
    struct RestoreMetadataResponse out = {0};

    if (action != RESTORE_CREATE)
        topic.topic_id = image_topic_by_name(ctl_image(w->c), topic.name)->id;
    ctl_world_call(w, decide_restore, &in, &out, 0);
    CHECK_EQ(out.error_code, 0);
}

static bool is_closed(struct ctl_world *w, const char *topic)
{
    return image_config(ctl_image(w->c), CONFIG_TOPIC, SLICE(topic), SETTING_RESTORE_POINT).p;
}

/* A client that replaces all settings of a topic doesn't open that topic in the middle of its restore. */
TEST(restore, alter_configs_opens_no_topic)
{
    struct AlterConfigsRequest_AlterableConfig setting = {SLICE(SETTING_MIN_ISR), SLICE("1")};
    struct AlterConfigsRequest_AlterConfigsResource topic = {CONFIG_TOPIC, SLICE("t"), {&setting, 1}};
    struct AlterConfigsResponse out = {0};
    struct ctl_world w;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    change_topic(&w, "t", RESTORE_CREATE);
    ctl_world_call(&w, decide_alter_configs, &(struct AlterConfigsRequest){.resources = {&topic, 1}}, &out,
                   2);
    CHECK_EQ(out.responses.v[0].error_code, 0);
    CHECK(is_closed(&w, "t"));
    ctl_world_stop(&w);
}

/* A restore closes the registry's empty topic in order to replace it. If a schema has come meanwhile, the topic opens again. */
TEST(restore, the_closed_topic_of_the_registry_opens_again)
{
    struct ctl_world w;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    CHECK_EQ(ctl_world_topic(&w, REGISTRY_TOPIC, 1, 1)->error_code, 0);
    change_topic(&w, REGISTRY_TOPIC, RESTORE_CLOSE);
    CHECK(is_closed(&w, REGISTRY_TOPIC));
    change_topic(&w, REGISTRY_TOPIC, RESTORE_OPEN);
    CHECK(!is_closed(&w, REGISTRY_TOPIC));
    ctl_world_stop(&w);
}

/* The protection from deletion keeps no restore from replacing the registry's empty topic, or from being given up. */
TEST(restore, a_closed_topic_is_not_protected_from_deletion)
{
    struct DeleteTopicsRequest_DeleteTopicState topic = {.name = SLICE(REGISTRY_TOPIC)};
    struct AlterConfigsRequest_AlterableConfig setting = {SLICE("deletion.protection.enable"), SLICE("true")};
    struct AlterConfigsRequest_AlterConfigsResource resource = {CONFIG_TOPIC, topic.name, {&setting, 1}};
    struct ctl_world w;

    ctl_world_start(&w);
    ctl_world_broker(&w, 1, NULL);
    CHECK_EQ(ctl_world_topic(&w, REGISTRY_TOPIC, 1, 1)->error_code, 0);
    ctl_world_call(&w, decide_alter_configs, &(struct AlterConfigsRequest){.resources = {&resource, 1}},
                   &(struct AlterConfigsResponse){0}, 2);
    for (int is_closed = 0; is_closed <= 1; is_closed++) {
        struct DeleteTopicsResponse out = {0};

        if (is_closed)
            change_topic(&w, REGISTRY_TOPIC, RESTORE_CLOSE);
        ctl_world_call(&w, decide_delete_topics, &(struct DeleteTopicsRequest){.topics = {&topic, 1}}, &out,
                       6);
        CHECK_EQ(out.responses.v[0].error_code, is_closed ? 0 : 73);
    }
    ctl_world_stop(&w);
}
