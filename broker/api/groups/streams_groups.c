/* The handlers of streams groups (KIP-1071): StreamsGroupHeartbeat, StreamsGroupDescribe and
 * StreamsGroupTopologyDescriptionUpdate. They check authorization, and create the internal topics that the
 * coordinator finds missing. */
#include "broker/api/auto_topic.h"
#include "broker/api/cluster.h"
#include "broker/api/groups/group_members.h"
#include "broker/api/handlers.h"
#include "broker/request/long_response.h"
#include "broker/services/coordinator/calls.h"
#include "broker/services/group/streams/streams_heartbeat.h"
#include "proto/schema/CreateTopics.h"
#include "proto/schema/StreamsGroupDescribe.h"
#include "proto/schema/StreamsGroupHeartbeat.h"
#include "proto/schema/StreamsGroupTopologyDescriptionUpdate.h"

enum {
    DESCRIPTION_NOT_STORED = 1, /* a TopologyDescriptionStatus */
    TOPOLOGY_WORK = 500,        /* for long_count_work() */
};

static enum err check_group(const struct request *r, enum acl_operation operation, struct slice group)
{
    if (!is_streams_protocol_enabled(r))
        return E_UNSUPPORTED_VERSION;
    return authorize(r, operation, RES_GROUP, group) ? E_OK : E_GROUP_AUTHORIZATION_FAILED;
}

static bool may_describe(const struct request *r, const struct slice *topics, int32_t n)
{
    for (int32_t i = 0; i < n; i++)
        if (!authorize(r, OP_DESCRIBE, RES_TOPIC, topics[i]))
            return false;
    return true;
}

/* True if the client may describe all topics of a topology, which may be NULL. This is a macro because each
 * API has its own type for a topology. */
#define MAY_DESCRIBE_TOPOLOGY(r, topology)                                                                   \
    ({                                                                                                       \
        bool may_ = true;                                                                                    \
        for (int32_t i_ = 0; may_ && (topology) && i_ < (topology)->subtopologies.n; i_++) {                 \
            auto sub_ = &(topology)->subtopologies.v[i_];                                                    \
            may_ = may_describe(r, sub_->source_topics.v, sub_->source_topics.n) &&                          \
                   may_describe(r, sub_->repartition_sink_topics.v, sub_->repartition_sink_topics.n);        \
            for (int32_t j_ = 0; may_ && j_ < sub_->repartition_source_topics.n; j_++)                       \
                may_ = may_describe(r, &sub_->repartition_source_topics.v[j_].name, 1);                      \
            for (int32_t j_ = 0; may_ && j_ < sub_->state_changelog_topics.n; j_++)                          \
                may_ = may_describe(r, &sub_->state_changelog_topics.v[j_].name, 1);                         \
        }                                                                                                    \
        may_;                                                                                                \
    })

/* ---- StreamsGroupHeartbeat ---- */

struct heartbeat_state {
    struct streams_heartbeat_result result;
    struct auto_topics *creation;
};

/* Adds the reason to the status about the missing topics, which the application logs. */
static void explain_missing_topic(struct request *r, struct slice topic, const char *why)
{
    struct slice *detail = ((struct heartbeat_state *)r->state)->result.missing_detail;
    const char *text =
        arena_printf(&r->arena, "%.*s; %.*s can't be created: %.500s", STR(*detail), STR(topic), why);

    *detail = SLICE(text);
}

static void on_topics_created(struct request *r)
{
    const struct heartbeat_state *state = r->state;
    struct slice topic;
    const char *why = auto_topics_first_refusal(state->creation, &topic);

    if (why)
        explain_missing_topic(r, topic, why);
    request_respond(r);
}

/* Creates the internal topics that the coordinator has found missing, and responds. As in Kafka, the client
 * must be allowed to create all of them, or none is created. */
static void on_heartbeat_decided(struct request *r)
{
    struct heartbeat_state *state = r->state;
    struct StreamsGroupHeartbeatResponse *out = r->out;
    const struct CreateTopicsRequest *missing = &state->result.missing;

    *out = state->result.response;
    if (out->error_code || missing->topics.n == 0) {
        request_respond(r);
        return;
    }
    state->creation = auto_topics_new(r, missing->topics.n);
    each (topic, missing->topics)
        if (auto_topics_add_configured(state->creation, topic)) {
            explain_missing_topic(r, topic->name, "the client isn't authorized to create it.");
            request_respond(r);
            return;
        }
    auto_topics_create(state->creation, on_topics_created);
}

void streams_group_heartbeat(struct request *r)
{
    const struct StreamsGroupHeartbeatRequest *in = r->in;
    struct StreamsGroupHeartbeatResponse *out = r->out;
    enum err err = check_group(r, OP_READ, in->group_id);

    if (!err && !MAY_DESCRIBE_TOPOLOGY(r, in->topology))
        err = E_TOPIC_AUTHORIZATION_FAILED;
    if (err) {
        out->error_code = err_wire(err);
        request_respond(r);
        return;
    }
    struct heartbeat_state *state = arena_alloc(&r->arena, sizeof(*state));

    r->state = state;
    state->result.response = *out;
    struct coordinator_calls *calls = coordinator_calls_new(r, &group_coordinator, on_heartbeat_decided);

    calls->common.client_host = SLICE(arena_printf(&r->arena, "/%s", peer_ip_text(r)));
    coordinator_calls_add(calls, in->group_id, in, &state->result);
    coordinator_calls_send(calls);
}

/* ---- StreamsGroupDescribe ---- */

typedef struct StreamsGroupDescribeResponse_DescribedGroup described_group;

/* Each group is a step of its own, because it may have thousands of topics to authorize. */
static bool add_next_group(struct long_response *to, struct request *r, void *state)
{
    const struct StreamsGroupDescribeRequest *in = r->in;
    described_group *groups = r->state;
    int32_t *at = state;

    if (*at == in->group_ids.n)
        return false;
    described_group *g = &groups[*at];

    if (g->topology)
        long_count_work(to, TOPOLOGY_WORK);
    if (!MAY_DESCRIBE_TOPOLOGY(r, g->topology)) {
        proto_defaults(&StreamsGroupDescribeResponse_DescribedGroup_type, g);
        g->error_code = err_wire(E_TOPIC_AUTHORIZATION_FAILED);
        g->error_message =
            SLICE("The client isn't authorized to describe all topics of the group's topology.");
    }
    g->group_id = in->group_ids.v[(*at)++];
    if (in->include_authorized_operations && !g->error_code)
        g->authorized_operations = authorized_operations(r, RES_GROUP, g->group_id);
    if (in->include_topology_description && !g->error_code)
        g->topology_description_status = DESCRIPTION_NOT_STORED;
    long_add(to, &StreamsGroupDescribeResponse_DescribedGroup_type, g);
    return true;
}

static void begin_description(struct request *r, struct long_plan *plan)
{
    struct StreamsGroupDescribeResponse *out = r->out;

    *plan = (struct long_plan){
        .array = &out->groups, .step = add_next_group, .state = arena_alloc(&r->arena, sizeof(int32_t))};
}

static void on_groups_described(struct request *r)
{
    request_respond_long(r, begin_description);
}

static void add_describe_call(struct request *r, int32_t i, void *calls)
{
    const struct StreamsGroupDescribeRequest *in = r->in;
    struct slice *id = &in->group_ids.v[i];
    described_group *group = (described_group *)r->state + i;
    enum err err = check_group(r, OP_DESCRIBE, *id);

    if (!err && id->len == 0)
        err = E_INVALID_GROUP_ID;
    if (err)
        group->error_code = err_wire(err);
    else
        coordinator_calls_add(calls, *id, id, group);
}

void streams_group_describe(struct request *r)
{
    const struct StreamsGroupDescribeRequest *in = r->in;
    struct coordinator_calls *calls = coordinator_calls_new(r, &group_coordinator, on_groups_described);

    r->state = proto_new(&StreamsGroupDescribeResponse_DescribedGroup_type, &r->arena, in->group_ids.n);
    coordinator_calls_send_each(calls, in->group_ids.n, add_describe_call);
}

/* ---- StreamsGroupTopologyDescriptionUpdate ---- */

/* Kafka stores these descriptions only with a Java plug-in. Without one it never asks for them, and responds
 * like this. */
void streams_group_topology_description_update(struct request *r)
{
    const struct StreamsGroupTopologyDescriptionUpdateRequest *in = r->in;
    struct StreamsGroupTopologyDescriptionUpdateResponse *out = r->out;
    enum err err = check_group(r, OP_READ, in->group_id);

    out->error_code = err_wire(err ? err : E_UNSUPPORTED_VERSION);
    if (!err)
        out->error_message = SLICE("This broker stores no descriptions of topologies.");
    request_respond(r);
}
