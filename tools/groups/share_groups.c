#include "tools/groups/share_groups.h"
#include "proto/schema/AlterShareGroupOffsets.h"
#include "proto/schema/DescribeShareGroupOffsets.h"
#include "proto/schema/ShareGroupDescribe.h"

const char *share_error_text(struct tool *t, int16_t code, struct slice message)
{
    switch (err_of_wire(code)) {
    case E_UNSUPPORTED_VERSION:
        return arena_printf(
            &t->arena,
            "share groups aren't enabled in this cluster; once all nodes run a version that has them, "
            "`weir features upgrade --feature share.version=2%s` enables them",
            tool_connection_flags(t, &t->arena));
    case E_TOPIC_AUTHORIZATION_FAILED:
        if (message.len > 0)
            return tool_error_text(t, code, message);
        return "this user lacks an ACL for the topic: Describe to look at it, and otherwise Read; "
               "`weir acls --add` grants it (TOPIC_AUTHORIZATION_FAILED)";
    case E_NON_EMPTY_GROUP:
        return "it has members; stop its consumers first";
    default:
        return group_error_text(t, code, message);
    }
}

const void *share_response(struct tool *t, const struct client_call *call)
{
    if (call->err == E_UNSUPPORTED_VERSION && !t->ended)
        tool_fail(t, "%s", share_error_text(t, err_wire(call->err), SLICE_NULL));
    return t->ended ? NULL : coordinator_response(t, call);
}

/* Returns true if `code` is no error. Otherwise schedules a retry or reports the error, and returns false. */
static bool group_error_check(struct tool *t, struct slice id, int16_t code, struct slice message)
{
    if (code && !coordinator_retry_if_unavailable(t, code))
        tool_fail(t, "group %.*s: %s", STR(id), share_error_text(t, code, message));
    return !code;
}

/* ---- Members and start offsets ---- */

static struct group_member read_member(struct tool *t, const struct ShareGroupDescribeResponse_Member *from)
{
    struct group_member m = {.id = from->member_id,
                             .client = from->client_id,
                             .host = from->client_host,
                             .epoch = from->member_epoch};

    each (topic, from->assignment.topic_partitions) {
        each_value (partition, topic->partitions)
            *vector_add(session_arena(t), &m.assigned) =
                (struct position){.topic = topic->topic_name, .partition = partition};
    }
    positions_sort(&m.assigned);
    return m;
}

static void read_descriptions(struct tool *t, const struct groups *g, const struct client_call *call)
{
    const struct ShareGroupDescribeResponse *out = share_response(t, call);

    for (int i = 0; out && !t->ended && i < out->groups.n; i++) {
        const struct ShareGroupDescribeResponse_DescribedGroup *from = &out->groups.v[i];
        struct group *group = group_in_response(t, g, call, from->group_id);

        if (!group || err_of_wire(from->error_code) == E_GROUP_ID_NOT_FOUND ||
            !group_error_check(t, group->id, from->error_code, from->error_message))
            continue;
        group->exists = true;
        group->state = from->group_state;
        group->epoch = from->group_epoch;
        group->target_epoch = from->assignment_epoch;
        group->members = arena_array(session_arena(t), *group->members, from->members.n + 1);
        for (group->n_members = 0; group->n_members < from->members.n; group->n_members++)
            group->members[group->n_members] = read_member(t, &from->members.v[group->n_members]);
    }
}

static void read_topic_offsets(
    struct tool *t, struct group *group,
    const struct DescribeShareGroupOffsetsResponse_DescribeShareGroupOffsetsResponseTopic *from)
{
    for (int i = 0; i < from->partitions.n && !t->ended; i++) {
        const struct DescribeShareGroupOffsetsResponse_DescribeShareGroupOffsetsResponsePartition *p =
            &from->partitions.v[i];

        if (!p->error_code) {
            *vector_add(session_arena(t), &group->committed) =
                (struct position){.topic = from->topic_name,
                                  .partition = p->partition_index,
                                  .offset = p->start_offset,
                                  .epoch = p->leader_epoch,
                                  .lag = p->lag};
        } else if (!coordinator_retry_if_unavailable(t, p->error_code)) {
            const char *message =
                arena_printf(&t->arena, "the offset of %.*s-%d can't be read: %s", STR(from->topic_name),
                             p->partition_index, share_error_text(t, p->error_code, p->error_message));

            /* A reset must not take an offset that it couldn't read for one that doesn't exist. */
            if (flag_given(&t->flags, "reset-offsets"))
                tool_fail(t, "%s", message);
            else
                tool_warn(t, "%s", message);
        }
    }
}

static void read_start_offsets(struct tool *t, const struct groups *g, const struct client_call *call)
{
    const struct DescribeShareGroupOffsetsResponse *out = share_response(t, call);

    for (int i = 0; out && !t->ended && i < out->groups.n; i++) {
        const struct DescribeShareGroupOffsetsResponse_DescribeShareGroupOffsetsResponseGroup *from =
            &out->groups.v[i];
        struct group *group = group_in_response(t, g, call, from->group_id);

        if (!group || !group->exists ||
            !group_error_check(t, group->id, from->error_code, from->error_message))
            continue;
        each (topic, from->topics)
            read_topic_offsets(t, group, topic);
        positions_sort(&group->committed);
    }
}

bool share_groups_read_details(struct tool *t, struct groups *g)
{
    const bool wants_offsets = !flag_given(&t->flags, "members") && !flag_given(&t->flags, "state");
    VECTOR(struct client_call *) described = {0}, listed = {0};

    each (c, g->coordinators) {
        struct ShareGroupDescribeRequest *members = session_request(t, API_ShareGroupDescribe);
        struct DescribeShareGroupOffsetsRequest *offsets = session_request(t, API_DescribeShareGroupOffsets);

        members->group_ids.v = c->ids.v;
        members->group_ids.n = c->ids.n;
        *vector_add(session_arena(t), &described) =
            session_queue_call(t, client_node(c->node), API_ShareGroupDescribe, members);
        if (!wants_offsets)
            continue;
        PROTO_ARRAY_NEW(session_arena(t),
                        DescribeShareGroupOffsetsRequest_DescribeShareGroupOffsetsRequestGroup,
                        offsets->groups, c->ids.n);
        for (int k = 0; k < c->ids.n; k++) {
            offsets->groups.v[k].group_id = c->ids.v[k];
            offsets->groups.v[k].topics.n = -1;
        }
        *vector_add(session_arena(t), &listed) =
            session_queue_call(t, client_node(c->node), API_DescribeShareGroupOffsets, offsets);
    }
    session_wait(t);
    each_value (call, described)
        read_descriptions(t, g, call);
    each_value (call, listed)
        read_start_offsets(t, g, call);
    return !t->ended;
}

/* ---- Changing start offsets ---- */

bool share_group_alter_offsets(struct tool *t, const struct group *group, const struct positions *offsets)
{
    struct AlterShareGroupOffsetsRequest *in = session_request(t, API_AlterShareGroupOffsets);
    struct AlterShareGroupOffsetsRequest_AlterShareGroupOffsetsRequestTopic *topic = NULL;
    struct AlterShareGroupOffsetsRequest_AlterShareGroupOffsetsRequestPartition *partitions =
        proto_new(&AlterShareGroupOffsetsRequest_AlterShareGroupOffsetsRequestPartition_type,
                  session_arena(t), offsets->n);

    in->group_id = group->id;
    in->topics.v = proto_new(&AlterShareGroupOffsetsRequest_AlterShareGroupOffsetsRequestTopic_type,
                             session_arena(t), offsets->n);
    for (int i = 0; i < offsets->n; i++) {
        if (!topic || !slice_eq(topic->topic_name, offsets->v[i].topic)) {
            topic = &in->topics.v[in->topics.n++];
            topic->topic_name = offsets->v[i].topic;
            topic->partitions.v = &partitions[i];
        }
        topic->partitions.n++;
        partitions[i].partition_index = offsets->v[i].partition;
        partitions[i].start_offset = offsets->v[i].offset;
    }
    const struct client_call *call =
        session_try(t, client_node(group->coordinator->node_id), API_AlterShareGroupOffsets, in);
    const struct AlterShareGroupOffsetsResponse *out = share_response(t, call);
    if (!out || !group_error_check(t, group->id, out->error_code, out->error_message))
        return false;
    each (response, out->responses)
        each (p, response->partitions) {
            const struct slice name = response->topic_name;

            if (coordinator_retry_if_unavailable(t, p->error_code))
                return false;
            if (p->error_code)
                tool_fail(t, "the offset of %.*s-%d wasn't changed: %s", STR(name), p->partition_index,
                          share_error_text(t, p->error_code, p->error_message));
        }
    return !t->ended;
}
