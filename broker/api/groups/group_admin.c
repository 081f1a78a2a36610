/* The handlers that describe, list and delete groups: DescribeGroups, ConsumerGroupDescribe, ListGroups,
 * DeleteGroups. */
#include "base/containers/map.h"
#include "broker/api/cluster.h"
#include "broker/api/groups/group_members.h"
#include "broker/api/handlers.h"
#include "broker/api/partition_call.h"
#include "broker/services/coordinator/calls.h"
#include "broker/services/group/group.h"
#include "proto/schema/ConsumerGroupDescribe.h"
#include "proto/schema/DeleteGroups.h"
#include "proto/schema/DescribeGroups.h"
#include "proto/schema/ListGroups.h"

/* ---- DescribeGroups ---- */

/* Each group may have another coordinator, so each gets a request and a response of its own. */
struct described {
    struct DescribeGroupsRequest in;
    struct DescribeGroupsResponse out;
};

static void respond_describe_groups(struct request *r)
{
    const struct DescribeGroupsRequest *in = r->in;
    struct DescribeGroupsResponse *out = r->out;
    const struct described *d = r->state;

    PROTO_ARRAY_NEW(&r->arena, DescribeGroupsResponse_DescribedGroup, out->groups, in->groups.n);
    for (int32_t i = 0; i < in->groups.n; i++) {
        struct DescribeGroupsResponse_DescribedGroup *g = &out->groups.v[i];
        *g = d[i].out.groups.v[0];
        if (in->include_authorized_operations && !g->error_code)
            g->authorized_operations = authorized_operations(r, RES_GROUP, g->group_id);
    }
    request_respond(r);
}

static void add_describe_call(struct request *r, int32_t i, void *calls)
{
    const struct DescribeGroupsRequest *in = r->in;
    struct slice *id = &in->groups.v[i];
    struct described *d = (struct described *)r->state + i;

    d->in.groups.v = id;
    d->in.groups.n = 1;
    proto_defaults(&DescribeGroupsResponse_type, &d->out);
    if (authorize(r, OP_DESCRIBE, RES_GROUP, *id))
        coordinator_calls_add(calls, *id, &d->in, &d->out);
    else
        coordinator_calls_refuse(calls, &d->in, &d->out, E_GROUP_AUTHORIZATION_FAILED);
}

void describe_groups(struct request *r)
{
    const struct DescribeGroupsRequest *in = r->in;
    struct coordinator_calls *calls = coordinator_calls_new(r, &group_coordinator, respond_describe_groups);

    r->state = arena_array(&r->arena, struct described, in->groups.n);
    coordinator_calls_send_each(calls, in->groups.n, add_describe_call);
}

/* ---- ConsumerGroupDescribe ---- */

struct consumers_described {
    struct ConsumerGroupDescribeRequest in;
    struct ConsumerGroupDescribeResponse out;
};

/* True if the client may describe all topics of the group's members. Otherwise the response lists no
 * members. */
static bool may_describe_topics(const struct request *r,
                                const struct ConsumerGroupDescribeResponse_DescribedGroup *g)
{
    each (m, g->members) {
        each (topic_partition, m->assignment.topic_partitions)
            if (!authorize(r, OP_DESCRIBE, RES_TOPIC, topic_partition->topic_name))
                return false;
        each (topic_partition, m->target_assignment.topic_partitions)
            if (!authorize(r, OP_DESCRIBE, RES_TOPIC, topic_partition->topic_name))
                return false;
    }
    return true;
}

static void respond_consumer_group_describe(struct request *r)
{
    const struct ConsumerGroupDescribeRequest *in = r->in;
    struct ConsumerGroupDescribeResponse *out = r->out;
    const struct consumers_described *d = r->state;

    PROTO_ARRAY_NEW(&r->arena, ConsumerGroupDescribeResponse_DescribedGroup, out->groups, in->group_ids.n);
    for (int32_t i = 0; i < in->group_ids.n; i++) {
        struct ConsumerGroupDescribeResponse_DescribedGroup *g = &out->groups.v[i];
        *g = d[i].out.groups.v[0];
        if (!may_describe_topics(r, g)) {
            g->error_code = err_wire(E_TOPIC_AUTHORIZATION_FAILED);
            g->error_message =
                SLICE("The group has described topic(s) that the client is not authorized to describe.");
            g->members.n = 0;
        }
        if (in->include_authorized_operations && !g->error_code)
            g->authorized_operations = authorized_operations(r, RES_GROUP, g->group_id);
    }
    request_respond(r);
}

static void add_consumer_describe_call(struct request *r, int32_t i, void *calls)
{
    const struct ConsumerGroupDescribeRequest *in = r->in;
    struct slice *id = &in->group_ids.v[i];
    struct consumers_described *d = (struct consumers_described *)r->state + i;

    d->in.group_ids.v = id;
    d->in.group_ids.n = 1;
    proto_defaults(&ConsumerGroupDescribeResponse_type, &d->out);
    if (!is_consumer_protocol_enabled(r))
        coordinator_calls_refuse(calls, &d->in, &d->out, E_UNSUPPORTED_VERSION);
    else if (id->len == 0)
        coordinator_calls_refuse(calls, &d->in, &d->out, E_INVALID_GROUP_ID);
    else if (authorize(r, OP_DESCRIBE, RES_GROUP, *id))
        coordinator_calls_add(calls, *id, &d->in, &d->out);
    else
        coordinator_calls_refuse(calls, &d->in, &d->out, E_GROUP_AUTHORIZATION_FAILED);
}

void consumer_group_describe(struct request *r)
{
    const struct ConsumerGroupDescribeRequest *in = r->in;
    struct coordinator_calls *calls =
        coordinator_calls_new(r, &group_coordinator, respond_consumer_group_describe);

    r->state = arena_array(&r->arena, struct consumers_described, in->group_ids.n);
    coordinator_calls_send_each(calls, in->group_ids.n, add_consumer_describe_call);
}

/* ---- DeleteGroups ---- */

struct deleted {
    struct DeleteGroupsRequest in;
    struct DeleteGroupsResponse out;
};

static void respond_delete_groups(struct request *r)
{
    struct DeleteGroupsResponse *out = r->out;
    const struct deleted *d = r->state;

    for (int32_t i = 0; i < out->results.n; i++)
        out->results.v[i] = d[i].out.results.v[0];
    request_respond(r);
}

/* A group that is named twice is deleted once, and has one result. */
void delete_groups(struct request *r)
{
    const struct DeleteGroupsRequest *in = r->in;
    struct DeleteGroupsResponse *out = r->out;
    struct deleted *d = arena_array(&r->arena, struct deleted, in->groups_names.n);
    struct coordinator_calls *calls = coordinator_calls_new(r, &group_coordinator, respond_delete_groups);
    struct map seen;

    r->state = d;
    request_map_init(r, &seen);
    PROTO_ARRAY_NEW(&r->arena, DeleteGroupsResponse_DeletableGroupResult, out->results, in->groups_names.n);
    out->results.n = 0;
    each (group, in->groups_names) {
        struct deleted *one = &d[out->results.n];
        if (map_put(&seen, *group, group))
            continue;
        out->results.n++;
        one->in.groups_names.v = group;
        one->in.groups_names.n = 1;
        proto_defaults(&DeleteGroupsResponse_type, &one->out);
        if (authorize(r, OP_DELETE, RES_GROUP, *group))
            coordinator_calls_add(calls, *group, &one->in, &one->out);
        else
            coordinator_calls_refuse(calls, &one->in, &one->out, E_GROUP_AUTHORIZATION_FAILED);
    }
    map_drop(&seen);
    coordinator_calls_send(calls);
}

/* ---- ListGroups ---- */

/* Merges the lists of this broker's partitions of __consumer_offsets. A partition that has meanwhile moved to
 * another broker is left out without an error. */
static void respond_list_groups(struct request *r)
{
    struct ListGroupsResponse *out = r->out;
    const struct coordinator_calls *calls = r->state;
    int32_t n = 0;

    coordinator_calls_each (call, calls)
        n += ((const struct ListGroupsResponse *)call->request.out)->groups.n;
    PROTO_ARRAY_NEW(&r->arena, ListGroupsResponse_ListedGroup, out->groups, n);
    n = 0;
    coordinator_calls_each (call, calls) {
        const struct ListGroupsResponse *part = call->request.out;
        if (part->error_code && part->error_code != err_wire(E_NOT_COORDINATOR))
            out->error_code = part->error_code;
        if (part->error_code)
            continue;
        each_value (group, part->groups)
            out->groups.v[n++] = group;
    }
    out->groups.n = out->error_code ? 0 : n;
    request_respond(r);
}

static bool may_see_group(const struct step_request *r, struct slice id)
{
    return coordinator_call_may(container_of(r, struct coordinator_call, request), OP_DESCRIBE, RES_GROUP,
                                id);
}

/* Lists the groups that this broker coordinates. If some of them are still being loaded, the response is only
 * that error. */
void list_groups(struct request *r)
{
    struct coordinator_calls *calls = coordinator_calls_new(r, &group_coordinator, respond_list_groups);

    r->state = calls;
    if (!may(r, OP_DESCRIBE, RES_CLUSTER, CLUSTER_NAME))
        calls->common.listing.may_see = may_see_group;
    coordinator_calls_add_all(calls, groups_list_prepare(r->in, &r->arena));
    coordinator_calls_send(calls);
}
