#include "auto_topic.h"
#include "base/check.h"
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/control/controller/control.h"
#include "broker/peer/leader_apis.h"
#include "broker/request/caller.h"
#include "broker/services/registry/state/registry_coordinator.h"
#include "metadata/topic_name.h"
#include "proto/keys.h"
#include "proto/wire.h"

enum { CREATE_TOPICS_VERSION = 7, SETTINGS_MAX = 5, WAIT_MS = 1000 };

struct auto_topics {
    struct request *r;
    int max;
    struct CreateTopicsRequest create;
    struct CreateTopicsResponse response;
    struct control_call call;
    void (*done)(struct request *r);
    bool internal; /* a coordinator's topic */
};

/* An internal topic of a coordinator, with Kafka's settings for it. */
struct coordinator_topic {
    const char *name;
    enum config_id partitions; /* CONFIG_COUNT if the topic always has one partition */
    enum config_id replicas;
    struct {
        const char *name;
        const char *value; /* if NULL, the broker setting `from` has the value */
        enum config_id from;
    } settings[SETTINGS_MAX];
};

static const struct coordinator_topic coordinator_topics[] = {
    {.name = "__consumer_offsets",
     .partitions = C_offsets_topic_num_partitions,
     .replicas = C_offsets_topic_replication_factor,
     .settings = {{"cleanup.policy", "compact", 0},
                  {"compression.type", "producer", 0},
                  {"segment.bytes", NULL, C_offsets_topic_segment_bytes}}},
    {.name = "__transaction_state",
     .partitions = C_transaction_state_log_num_partitions,
     .replicas = C_transaction_state_log_replication_factor,
     .settings = {{"unclean.leader.election.enable", "false", 0},
                  {"compression.type", "uncompressed", 0},
                  {"cleanup.policy", "compact", 0},
                  {"min.insync.replicas", NULL, C_transaction_state_log_min_isr},
                  {"segment.bytes", NULL, C_transaction_state_log_segment_bytes}}},
    {.name = "__share_group_state",
     .partitions = C_share_coordinator_state_topic_num_partitions,
     .replicas = C_share_coordinator_state_topic_replication_factor,
     .settings = {{"cleanup.policy", "delete", 0},
                  {"compression.type", "producer", 0},
                  {"segment.bytes", NULL, C_share_coordinator_state_topic_segment_bytes},
                  {"min.insync.replicas", NULL, C_share_coordinator_state_topic_min_isr},
                  {"retention.ms", "-1", 0}}},
    {.name = REGISTRY_TOPIC,
     .partitions = CONFIG_COUNT,
     .replicas = C_offsets_topic_replication_factor,
     .settings = {{"cleanup.policy", "compact", 0},
                  {"unclean.leader.election.enable", "false", 0},
                  {"flush.messages", "1", 0},
                  {"segment.bytes", NULL, C_offsets_topic_segment_bytes}}},
};
enum { COORDINATOR_TOPICS = sizeof(coordinator_topics) / sizeof(coordinator_topics[0]) };

static const struct coordinator_topic *find_coordinator_topic(const struct request *r, struct slice name)
{
    if (slice_eq(name, SLICE(REGISTRY_TOPIC)) && !registry_is_enabled(r->net->node->config))
        return NULL;
    for (int i = 0; i < COORDINATOR_TOPICS; i++)
        if (slice_eq(name, SLICE(coordinator_topics[i].name)))
            return &coordinator_topics[i];
    return NULL;
}

struct auto_topics *auto_topics_new(struct request *r, int max)
{
    struct auto_topics *a = arena_alloc(&r->arena, sizeof(*a));

    a->r = r;
    a->max = max;
    proto_defaults(&CreateTopicsRequest_type, &a->create);
    proto_defaults(&CreateTopicsResponse_type, &a->response);
    PROTO_ARRAY_NEW(&r->arena, CreateTopicsRequest_CreatableTopic, a->create.topics, max);
    a->create.topics.n = 0;
    return a;
}

static void fill_coordinator_topic_settings(struct auto_topics *a, const struct coordinator_topic *from,
                                            struct CreateTopicsRequest_CreatableTopic *t)
{
    const struct config *config = a->r->net->config;
    int32_t n = 0;

    t->num_partitions = from->partitions == CONFIG_COUNT ? 1 : (int32_t)config_int(config, from->partitions);
    t->replication_factor = (int16_t)config_int(config, from->replicas);
    PROTO_ARRAY_NEW(&a->r->arena, CreateTopicsRequest_CreatableTopicConfig, t->configs, SETTINGS_MAX);
    for (; n < SETTINGS_MAX && from->settings[n].name; n++) {
        const char *value = from->settings[n].value;
        if (!value)
            value = arena_printf(&a->r->arena, "%lld", (long long)config_int(config, from->settings[n].from));
        t->configs.v[n].name = SLICE(from->settings[n].name);
        t->configs.v[n].value = SLICE(value);
    }
    t->configs.n = n;
}

static void add_topic(struct auto_topics *a, struct slice name)
{
    struct CreateTopicsRequest_CreatableTopic *t = &a->create.topics.v[a->create.topics.n++];
    const struct coordinator_topic *internal = find_coordinator_topic(a->r, name);

    t->name = name;
    t->num_partitions = (int32_t)config_int(a->r->net->config, C_num_partitions);
    t->replication_factor = (int16_t)config_int(a->r->net->config, C_default_replication_factor);
    if (internal)
        fill_coordinator_topic_settings(a, internal, t);
}

enum err auto_topics_add(struct auto_topics *a, struct slice name)
{
    ASSERT(a->create.topics.n < a->max);
    if (!request_may_change(a->r))
        return E_UNKNOWN_TOPIC_OR_PARTITION; /* the client asks again */
    if (!authorize_topic_or_cluster(a->r, OP_CREATE, name))
        return E_TOPIC_AUTHORIZATION_FAILED;
    if (!topic_name_ok(name))
        return E_INVALID_TOPIC_EXCEPTION;
    add_topic(a, name);
    return E_OK;
}

enum err auto_topics_add_configured(struct auto_topics *a,
                                    const struct CreateTopicsRequest_CreatableTopic *topic)
{
    enum err err = auto_topics_add(a, topic->name);

    if (!err)
        a->create.topics.v[a->create.topics.n - 1] = *topic;
    return err;
}

void auto_topics_add_internal(struct auto_topics *a, struct slice name)
{
    ASSERT(a->create.topics.n < a->max);
    add_topic(a, name);
    a->internal = true;
}

/* Clients only learn that there is no coordinator yet, so the operator needs the reason. */
static void log_if_internal(const struct request *r, struct slice name, enum err err, struct slice why)
{
    if (!err || err == E_TOPIC_ALREADY_EXISTS || !find_coordinator_topic(r, name))
        return;
    if (why.len == 0)
        why = SLICE(err_text(err));
    TRACE_CLIENT(r->net->net, r->peer, internal_topic_not_created, STR(name), STR(why));
}

/* The client doesn't get the controller's errors. If its topic is still missing, its next request tries the
 * creation again. */
static void on_decided(struct control_call *c)
{
    struct auto_topics *a = c->arg;

    if (c->err) {
        each (topic, a->create.topics)
            log_if_internal(a->r, topic->name, c->err, SLICE_NULL);
    } else {
        each (topic, a->response.topics)
            log_if_internal(a->r, topic->name, err_of_wire(topic->error_code), topic->error_message);
    }
    a->done(a->r);
}

void auto_topics_create(struct auto_topics *a, void (*done)(struct request *r))
{
    int16_t min_version = 0;
    int16_t max_version = CREATE_TOPICS_VERSION;

    a->done = done;
    a->create.timeout_ms = WAIT_MS;
    if (a->create.topics.n == 0) {
        done(a->r);
        return;
    }
    a->call = control_call_for_request(a->r, decide_create_topics, &a->create, on_decided, a);
    a->call.api_key = API_CreateTopics;
    a->call.out = &a->response;
    a->call.version = CREATE_TOPICS_VERSION;
    if (leader_apis_intersect(&a->r->net->controller, API_CreateTopics, &min_version, &max_version))
        a->call.version = max_version;
    a->call.timeout_ms = WAIT_MS; /* the client gets its response in any case */
    if (a->internal)
        a->call.request = NULL; /* sent as this broker, so the client needs no CREATE permission */
    control_start_call(&a->call);
}

const char *auto_topics_first_refusal(const struct auto_topics *a, struct slice *topic)
{
    if (a->call.err)
        return NULL;
    each (t, a->response.topics) {
        enum err err = err_of_wire(t->error_code);

        *topic = t->name;
        if (err && err != E_TOPIC_ALREADY_EXISTS)
            return t->error_message.len > 0 ? arena_str(&a->r->arena, t->error_message) : err_text(err);
    }
    return NULL;
}
