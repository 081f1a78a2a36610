/* The requests of group members: JoinGroup, SyncGroup, Heartbeat and LeaveGroup, and the heartbeats of the
 * newer protocols. The handlers check authorization; the group coordinator decides the response. JoinGroup
 * and SyncGroup get their responses when the other members have sent theirs. Until then, later responses on
 * the same connection wait too, as in Kafka. */
#include "broker/api/groups/group_members.h"
#include "broker/api/cluster.h"
#include "broker/api/handlers.h"
#include "broker/services/coordinator/calls.h"
#include "metadata/features.h"
#include "proto/schema/ConsumerGroupHeartbeat.h"
#include "proto/schema/Heartbeat.h"
#include "proto/schema/JoinGroup.h"
#include "proto/schema/LeaveGroup.h"
#include "proto/schema/ShareGroupHeartbeat.h"
#include "proto/schema/SyncGroup.h"

void call_group_coordinator(struct request *r, struct slice group, enum err err)
{
    struct coordinator_calls *calls = coordinator_calls_new(r, &group_coordinator, request_respond);
    int16_t api = r->handler->key;

    if (err) {
        coordinator_calls_refuse(calls, r->in, r->out, err);
        request_respond(r);
        return;
    }
    const bool may_add_member =
        api == API_JoinGroup || api == API_ConsumerGroupHeartbeat || api == API_ShareGroupHeartbeat;

    if (may_add_member) {
        calls->common.client_host = SLICE(arena_printf(&r->arena, "/%s", peer_ip_text(r)));
        io_random(r->net->node->io, &calls->common.random, sizeof(calls->common.random));
    }
    /* These two may wait a long time for the other members, and shouldn't hold their bytes meanwhile. */
    calls->release_frame = api == API_JoinGroup || api == API_SyncGroup;
    coordinator_calls_add(calls, group, r->in, r->out);
    coordinator_calls_send(calls);
}

/* ---- The classic protocol ---- */

static void handle_classic_request(struct request *r, struct slice group)
{
    if (!authorize(r, OP_READ, RES_GROUP, group))
        call_group_coordinator(r, group, E_GROUP_AUTHORIZATION_FAILED);
    else
        call_group_coordinator(r, group, group.len == 0 ? E_INVALID_GROUP_ID : E_OK);
}

void join_group(struct request *r)
{
    handle_classic_request(r, ((const struct JoinGroupRequest *)r->in)->group_id);
}

void sync_group(struct request *r)
{
    handle_classic_request(r, ((const struct SyncGroupRequest *)r->in)->group_id);
}

void heartbeat(struct request *r)
{
    handle_classic_request(r, ((const struct HeartbeatRequest *)r->in)->group_id);
}

void leave_group(struct request *r)
{
    handle_classic_request(r, ((const struct LeaveGroupRequest *)r->in)->group_id);
}

/* ---- The new protocol ---- */

/* Returns true if both the settings and the feature level enable a rebalance protocol. Otherwise notes
 * `why_not` as the message for UNSUPPORTED_VERSION. */
static bool is_protocol_enabled(const struct request *r, const char *protocol, const char *feature,
                                const char *why_not)
{
    struct config_list protocols = config_list(r->net->config, C_group_coordinator_rebalance_protocols);

    each_value (name, protocols)
        if (strcmp(name, protocol) == 0 && image_feature(r->net->image, feature) > 0)
            return true;
    (void)request_explain(r, E_UNSUPPORTED_VERSION, why_not);
    return false;
}

bool is_consumer_protocol_enabled(const struct request *r)
{
    return is_protocol_enabled(r, "consumer", FEATURE_GROUP,
                               "the consumer protocol needs the feature group.version, and `consumer` in "
                               "group.coordinator.rebalance.protocols");
}

bool is_streams_protocol_enabled(const struct request *r)
{
    return is_protocol_enabled(r, "streams", FEATURE_STREAMS,
                               "streams groups need the feature streams.version, and `streams` in "
                               "group.coordinator.rebalance.protocols");
}

/* A client that subscribes to topics by name must be authorized to describe all of them. */
static enum err authorize_member(const struct request *r, struct slice group, const struct slice *topics,
                                 int32_t n)
{
    if (!authorize(r, OP_READ, RES_GROUP, group))
        return E_GROUP_AUTHORIZATION_FAILED;
    for (int32_t i = 0; i < n; i++)
        if (!authorize(r, OP_DESCRIBE, RES_TOPIC, topics[i]))
            return E_TOPIC_AUTHORIZATION_FAILED;
    return E_OK;
}

void consumer_group_heartbeat(struct request *r)
{
    const struct ConsumerGroupHeartbeatRequest *in = r->in;
    enum err err = E_UNSUPPORTED_VERSION;

    if (is_consumer_protocol_enabled(r))
        err = authorize_member(r, in->group_id, in->subscribed_topic_names.v, in->subscribed_topic_names.n);
    call_group_coordinator(r, in->group_id, err);
}

/* ---- Share groups ---- */

bool is_share_protocol_enabled(const struct request *r)
{
    if (image_feature(r->net->image, FEATURE_SHARE) > 0)
        return true;
    (void)request_explain(r, E_UNSUPPORTED_VERSION,
                          "share groups need the feature share.version; `weir features upgrade` enables it");
    return false;
}

void share_group_heartbeat(struct request *r)
{
    const struct ShareGroupHeartbeatRequest *in = r->in;
    enum err err = E_UNSUPPORTED_VERSION;

    if (is_share_protocol_enabled(r))
        err = authorize_member(r, in->group_id, in->subscribed_topic_names.v, in->subscribed_topic_names.n);
    call_group_coordinator(r, in->group_id, err);
}
