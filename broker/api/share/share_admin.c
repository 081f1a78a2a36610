/* The handlers that describe share groups and change their offsets: ShareGroupDescribe,
 * AlterShareGroupOffsets and DeleteShareGroupOffsets. */
#include "broker/api/cluster.h"
#include "broker/api/groups/group_members.h"
#include "broker/api/handlers.h"
#include "broker/api/partition_call.h"
#include "broker/request/audit.h"
#include "broker/request/long_response.h"
#include "broker/services/coordinator/calls.h"
#include "proto/schema/AlterShareGroupOffsets.h"
#include "proto/schema/DeleteShareGroupOffsets.h"
#include "proto/schema/ShareGroupDescribe.h"

static enum err check_group(const struct request *r, enum acl_operation op, struct slice group)
{
    if (!is_share_protocol_enabled(r))
        return E_UNSUPPORTED_VERSION;
    if (!authorize(r, op, RES_GROUP, group))
        return E_GROUP_AUTHORIZATION_FAILED;
    return group.len == 0 ? E_INVALID_GROUP_ID : E_OK;
}

/* ---- ShareGroupDescribe ---- */

typedef struct ShareGroupDescribeResponse_DescribedGroup described_group;

static bool may_describe_topics(struct long_response *to, const struct request *r, const described_group *g)
{
    each (member, g->members) {
        const struct ShareGroupDescribeResponse_Assignment *has = &member->assignment;

        long_count_work(to, 1 + has->topic_partitions.n);
        each (topic_partition, has->topic_partitions)
            if (!authorize(r, OP_DESCRIBE, RES_TOPIC, topic_partition->topic_name))
                return false;
    }
    return true;
}

/* Adds one group to the response. A client that may not describe all of the group's topics gets only an
 * error. */
static bool add_next_group(struct long_response *to, struct request *r, void *state)
{
    const struct ShareGroupDescribeRequest *in = r->in;
    described_group *groups = r->state;
    int32_t *at = state;

    if (*at == in->group_ids.n)
        return false;
    described_group *g = &groups[*at];

    if (!may_describe_topics(to, r, g)) {
        proto_defaults(&ShareGroupDescribeResponse_DescribedGroup_type, g);
        g->error_code = err_wire(E_TOPIC_AUTHORIZATION_FAILED);
        g->error_message = SLICE("The client isn't authorized to describe all topics of the group.");
    }
    g->group_id = in->group_ids.v[(*at)++];
    if (in->include_authorized_operations && !g->error_code)
        g->authorized_operations = authorized_operations(r, RES_GROUP, g->group_id);
    long_add(to, &ShareGroupDescribeResponse_DescribedGroup_type, g);
    return true;
}

static void begin_description(struct request *r, struct long_plan *plan)
{
    struct ShareGroupDescribeResponse *out = r->out;

    *plan = (struct long_plan){
        .array = &out->groups, .step = add_next_group, .state = arena_alloc(&r->arena, sizeof(int32_t))};
}

static void on_groups_described(struct request *r)
{
    request_respond_long(r, begin_description);
}

static void add_describe_call(struct request *r, int32_t i, void *calls)
{
    const struct ShareGroupDescribeRequest *in = r->in;
    struct slice *id = &in->group_ids.v[i];
    described_group *group = (described_group *)r->state + i;
    enum err err = check_group(r, OP_DESCRIBE, *id);

    if (err)
        coordinator_calls_refuse(calls, id, group, err);
    else
        coordinator_calls_add(calls, *id, id, group);
}

void share_group_describe(struct request *r)
{
    const struct ShareGroupDescribeRequest *in = r->in;
    struct coordinator_calls *calls = coordinator_calls_new(r, &group_coordinator, on_groups_described);

    r->state = proto_new(&ShareGroupDescribeResponse_DescribedGroup_type, &r->arena, in->group_ids.n);
    coordinator_calls_send_each(calls, in->group_ids.n, add_describe_call);
}

/* ---- AlterShareGroupOffsets, DeleteShareGroupOffsets ---- */

/* Prepares a topic's part of the response, with an error for each partition that can't be changed. */
static void check_altered_topic(
    struct request *r, const struct AlterShareGroupOffsetsRequest_AlterShareGroupOffsetsRequestTopic *from,
    struct AlterShareGroupOffsetsResponse_AlterShareGroupOffsetsResponseTopic *to)
{
    struct named_topic t = topic_resolve(r, from->topic_name, OP_READ);

    to->topic_name = from->topic_name;
    if (t.allowed && t.topic)
        to->topic_id = t.topic->id;
    PROTO_ARRAY_NEW(&r->arena, AlterShareGroupOffsetsResponse_AlterShareGroupOffsetsResponsePartition,
                    to->partitions, from->partitions.n);
    for (int32_t i = 0; i < from->partitions.n; i++) {
        int32_t index = from->partitions.v[i].partition_index;
        enum err err = E_OK;

        if (!t.allowed)
            err = E_TOPIC_AUTHORIZATION_FAILED;
        else if (!t.topic || !image_partition(t.topic, index))
            err = E_UNKNOWN_TOPIC_OR_PARTITION;
        else if (from->partitions.v[i].start_offset < -1)
            err = request_explain(r, E_INVALID_REQUEST, "the start offset must be -1 or more");
        to->partitions.v[i].partition_index = index;
        to->partitions.v[i].error_code = err_wire(err);
    }
}

void alter_share_group_offsets(struct request *r)
{
    const struct AlterShareGroupOffsetsRequest *in = r->in;
    struct AlterShareGroupOffsetsResponse *out = r->out;
    enum err err = check_group(r, OP_READ, in->group_id);

    if (!err) {
        audit_request(r);
        PROTO_ARRAY_NEW(&r->arena, AlterShareGroupOffsetsResponse_AlterShareGroupOffsetsResponseTopic,
                        out->responses, in->topics.n);
    }
    for (int32_t i = 0; i < out->responses.n; i++)
        check_altered_topic(r, &in->topics.v[i], &out->responses.v[i]);
    call_group_coordinator(r, in->group_id, err);
}

void delete_share_group_offsets(struct request *r)
{
    const struct DeleteShareGroupOffsetsRequest *in = r->in;
    struct DeleteShareGroupOffsetsResponse *out = r->out;
    enum err err = check_group(r, OP_DELETE, in->group_id);

    if (!err)
        PROTO_ARRAY_NEW(&r->arena, DeleteShareGroupOffsetsResponse_DeleteShareGroupOffsetsResponseTopic,
                        out->responses, in->topics.n);
    for (int32_t i = 0; i < out->responses.n; i++) {
        out->responses.v[i].topic_name = in->topics.v[i].topic_name;
        if (!authorize(r, OP_READ, RES_TOPIC, in->topics.v[i].topic_name))
            out->responses.v[i].error_code = err_wire(E_TOPIC_AUTHORIZATION_FAILED);
    }
    call_group_coordinator(r, in->group_id, err);
}
