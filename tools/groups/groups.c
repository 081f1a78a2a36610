#include "tools/groups/groups.h"
#include "base/text/text.h"
#include "proto/schema/ConsumerGroupDescribe.h"
#include "proto/schema/ConsumerProtocolAssignment.h"
#include "proto/schema/DescribeGroups.h"
#include "proto/schema/Metadata.h"
#include "proto/schema/OffsetFetch.h"
#include "tools/cli/commands.h"
#include "tools/groups/share_groups.h"
#include "tools/groups/streams_groups.h"
#include <stdlib.h>

const char *group_error_text(struct tool *t, int16_t code, struct slice message)
{
    if (message.len > 0 || err_of_wire(code) != E_GROUP_AUTHORIZATION_FAILED)
        return tool_error_text(t, code, message);
    return "this user lacks an ACL for the group: Describe to look at it, Read to consume or reset offsets, "
           "Delete to delete; `weir acls --add` grants it (GROUP_AUTHORIZATION_FAILED)";
}

bool coordinator_retry_if_unavailable(struct tool *t, int16_t code)
{
    enum err err = err_of_wire(code);

    return (err == E_COORDINATOR_LOAD_IN_PROGRESS || err == E_COORDINATOR_NOT_AVAILABLE ||
            err == E_NOT_COORDINATOR) &&
           session_schedule_retry(t);
}

const void *coordinator_response(struct tool *t, const struct client_call *call)
{
    if ((call->err == E_REFUSED || call->err == E_RESET || call->err == E_EOF) && session_schedule_retry(t))
        return NULL;
    return tool_response_or_fail(t, call);
}

/* ---- Listing groups ---- */

static int listed_order(const void *a, const void *b)
{
    return slice_cmp(((const listed_group *)a)->group_id, ((const listed_group *)b)->group_id);
}

bool groups_read_list(struct tool *t, const struct group_filter *filter, listed_groups *out)
{
    const struct MetadataResponse *m = session_list_brokers(t);
    struct ListGroupsRequest *in = session_request(t, API_ListGroups);
    VECTOR(struct client_call *) calls = {0};

    *out = (listed_groups){0};
    if (!m)
        return false;
    in->states_filter.v = filter->states;
    in->states_filter.n = filter->n_states;
    in->types_filter.v = filter->types;
    in->types_filter.n = filter->n_types;
    each (broker, m->brokers)
        *vector_add(session_arena(t), &calls) =
            session_queue_call(t, client_node(broker->node_id), API_ListGroups, in);
    session_wait(t);
    each_value (call, calls) {
        const struct ListGroupsResponse *list = coordinator_response(t, call);

        if (!list || coordinator_retry_if_unavailable(t, list->error_code))
            return false;
        if (list->error_code) {
            tool_fail(t, "the groups can't be listed: %s", tool_error_text(t, list->error_code, SLICE_NULL));
            return false;
        }
        each_value (group, list->groups)
            *vector_add(session_arena(t), out) = group;
    }
    if (out->n)
        qsort(out->v, (size_t)out->n, sizeof(*out->v), listed_order);
    return true;
}

/* ---- Finding coordinators ---- */

static int group_order(const void *a, const void *b)
{
    return slice_cmp(((const struct group *)a)->id, ((const struct group *)b)->id);
}

struct group *group_named(const struct groups *g, struct slice id)
{
    struct group key = {.id = id};

    return g->n ? bsearch(&key, g->v, (size_t)g->n, sizeof(key), group_order) : NULL;
}

bool is_consumers_group(const listed_group *l)
{
    return l->protocol_type.len == 0 || slice_eq(l->protocol_type, SLICE("consumer"));
}

bool is_share_command(const struct tool *t)
{
    return t->command->run == cmd_share_groups;
}

bool is_streams_command(const struct tool *t)
{
    return t->command->run == cmd_streams_groups;
}

bool is_consumer_command(const struct tool *t)
{
    return t->command->run == cmd_consumer_groups;
}

const struct group_kind *group_kind(const struct tool *t)
{
    /* clang-format off */
    static const struct group_kind
        consumer = {"consumer", "Consumer", "topic", "all-topics", ", ",
                    {"PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty", "Assigning", "Reconciling"}},
        share = {"share", "Share", "topic", "all-topics", "','", {"Stable", "Dead", "Empty"}},
        streams = {"streams", "Streams", "input-topic", "all-input-topics", "', '",
                   {"Stable", "Dead", "Empty", "Assigning", "Reconciling", "NotReady"}};
    /* clang-format on */

    if (is_share_command(t))
        return &share;
    return is_streams_command(t) ? &streams : &consumer;
}

bool is_group_of_command(const struct tool *t, const listed_group *l)
{
    return is_consumer_command(t) ? is_consumers_group(l)
                                  : slice_is_caseless(l->group_type, group_kind(t)->name);
}

/* Fills g->v with the ids of --group, or else of all groups of the command's kind, sorted and without
 * duplicates. */
static bool groups_choose(struct tool *t, struct groups *g)
{
    const struct flag_value *names = flag_list(&t->flags, "group");
    listed_groups listed = {0};
    int n = 0;

    if (names->n == 0 && !groups_read_list(t, &(struct group_filter){0}, &listed))
        return false;
    for (int i = 0; i < names->n; i++)
        vector_add(session_arena(t), g)->id = SLICE(names->list[i]);
    each (group, listed)
        if (is_group_of_command(t, group))
            vector_add(session_arena(t), g)->id = group->group_id;
    if (g->n)
        qsort(g->v, (size_t)g->n, sizeof(*g->v), group_order);
    for (int i = 0; i < g->n; i++)
        if (n == 0 || !slice_eq(g->v[n - 1].id, g->v[i].id))
            g->v[n++] = g->v[i];
    g->n = n;
    return true;
}

static struct coordinator *find_or_add_coordinator(struct tool *t, struct groups *g, int32_t node)
{
    each (coordinator, g->coordinators)
        if (coordinator->node == node)
            return coordinator;
    struct coordinator *c = vector_add(session_arena(t), &g->coordinators);
    c->node = node;
    return c;
}

bool groups_find_coordinators(struct tool *t, struct groups *g)
{
    struct FindCoordinatorRequest *in = session_request(t, API_FindCoordinator);

    *g = (struct groups){0};
    if (!groups_choose(t, g) || g->n == 0)
        return !t->ended;
    in->coordinator_keys.v = arena_array(session_arena(t), struct slice, g->n);
    for (int i = 0; i < g->n; i++)
        in->coordinator_keys.v[in->coordinator_keys.n++] = g->v[i].id;
    struct client_call *call = session_try(t, client_any(), API_FindCoordinator, in);
    const struct FindCoordinatorResponse *out = tool_response_or_fail(t, call);
    if (!out)
        return false;
    each (from, out->coordinators) {
        struct group *group = group_named(g, from->key);

        if (coordinator_retry_if_unavailable(t, from->error_code))
            return false;
        if (from->error_code)
            tool_fail(t, "group %.*s: %s", STR(from->key),
                      group_error_text(t, from->error_code, from->error_message));
        if (from->error_code || !group || group->coordinator)
            continue;
        struct coordinator *c = find_or_add_coordinator(t, g, from->node_id);
        group->coordinator = from;
        *vector_add(session_arena(t), &c->ids) = group->id;
    }
    for (int i = 0; i < g->n && !t->ended; i++)
        (void)tool_response_check(t, call, g->v[i].coordinator != NULL);
    return !t->ended;
}

/* ---- Members and committed offsets ---- */

/* The calls that describe the groups of one coordinator. */
struct describe_calls {
    struct client_call *members, *classic, *offsets;
};

/* Queues the requests for the members and the committed offsets of a coordinator's groups. It isn't known yet
 * which protocol a consumer group uses, so both ConsumerGroupDescribe and the classic DescribeGroups are
 * sent. */
static struct describe_calls queue_describe_calls(struct tool *t, const struct coordinator *c)
{
    struct ConsumerGroupDescribeRequest *members = session_request(t, API_ConsumerGroupDescribe);
    struct DescribeGroupsRequest *classic = session_request(t, API_DescribeGroups);
    struct OffsetFetchRequest *offsets = session_request(t, API_OffsetFetch);
    struct StreamsGroupDescribeRequest *streams = session_request(t, API_StreamsGroupDescribe);
    struct describe_calls calls = {0};

    members->group_ids.v = classic->groups.v = streams->group_ids.v = c->ids.v;
    members->group_ids.n = classic->groups.n = streams->group_ids.n = c->ids.n;
    PROTO_ARRAY_NEW(session_arena(t), OffsetFetchRequest_OffsetFetchRequestGroup, offsets->groups, c->ids.n);
    for (int k = 0; k < c->ids.n; k++) {
        offsets->groups.v[k].group_id = c->ids.v[k];
        offsets->groups.v[k].topics.n = -1;
    }
    if (is_streams_command(t)) {
        calls.members = session_queue_call(t, client_node(c->node), API_StreamsGroupDescribe, streams);
    } else {
        calls.members = session_queue_call(t, client_node(c->node), API_ConsumerGroupDescribe, members);
        calls.classic = session_queue_call(t, client_node(c->node), API_DescribeGroups, classic);
    }
    calls.offsets = session_queue_call(t, client_node(c->node), API_OffsetFetch, offsets);
    calls.offsets->version_min = 8; /* the first version that takes several groups */
    calls.offsets->version_max = 9; /* later versions identify topics by id */
    return calls;
}

static struct positions assignment_read(struct tool *t,
                                        const struct ConsumerGroupDescribeResponse_Assignment *a)
{
    struct positions out = {0};

    each (topic_partition, a->topic_partitions)
        each_value (partition, topic_partition->partitions)
            *vector_add(session_arena(t), &out) =
                (struct position){.topic = topic_partition->topic_name, .partition = partition};
    positions_sort(&out);
    return out;
}

static void read_consumer_group(struct tool *t, struct group *group,
                                const struct ConsumerGroupDescribeResponse_DescribedGroup *from)
{
    group->exists = true;
    group->state = from->group_state;
    group->assignor = from->assignor_name;
    group->epoch = from->group_epoch;
    group->target_epoch = from->assignment_epoch;
    group->n_members = 0;
    group->members = arena_array(session_arena(t), *group->members, from->members.n + 1);
    each (m, from->members) {
        group->members[group->n_members++] =
            (struct group_member){.id = m->member_id,
                                  .instance = m->instance_id,
                                  .client = m->client_id,
                                  .host = m->client_host,
                                  .epoch = m->member_epoch,
                                  .upgraded = m->member_type,
                                  .assigned = assignment_read(t, &m->assignment),
                                  .target = assignment_read(t, &m->target_assignment)};
    }
}

/* Decodes the assignment of a classic group's member: two bytes of version, then the partitions. The result
 * is empty if there is no valid assignment, as during a rebalance. */
static struct positions decode_classic_assignment(struct tool *t, struct slice bytes)
{
    struct ConsumerProtocolAssignment in;
    struct positions out = {0};
    size_t used;

    if (bytes.len < 2 ||
        proto_decode_prefix(&ConsumerProtocolAssignment_type, 0, slice_of(bytes.p + 2, bytes.len - 2),
                            session_arena(t), &in, &used))
        return out;
    each (assigned_partition, in.assigned_partitions)
        each_value (partition, assigned_partition->partitions)
            *vector_add(session_arena(t), &out) =
                (struct position){.topic = assigned_partition->topic, .partition = partition};
    positions_sort(&out);
    return out;
}

static void read_classic_group(struct tool *t, struct group *group,
                               const struct DescribeGroupsResponse_DescribedGroup *from)
{
    if (from->protocol_type.len && !slice_eq(from->protocol_type, SLICE("consumer"))) {
        tool_fail(t, "%.*s isn't a consumer group: its protocol is %.*s", STR(group->id),
                  STR(from->protocol_type));
        return;
    }
    group->exists = !slice_eq(from->group_state, SLICE("Dead"));
    group->state = from->group_state;
    group->assignor = from->protocol_data;
    group->epoch = group->target_epoch = -1;
    group->n_members = 0;
    group->members = arena_array(session_arena(t), *group->members, from->members.n + 1);
    each (m, from->members) {
        group->members[group->n_members++] =
            (struct group_member){.id = m->member_id,
                                  .instance = m->group_instance_id,
                                  .client = m->client_id,
                                  .host = m->client_host,
                                  .epoch = -1,
                                  .upgraded = -1,
                                  .assigned = decode_classic_assignment(t, m->member_assignment)};
    }
}

static void read_committed_offsets(struct tool *t, struct group *group,
                                   const struct OffsetFetchResponse_OffsetFetchResponseGroup *from)
{
    struct positions *out = &group->committed;

    each (topic, from->topics)
        each (p, topic->partitions) {
            if (!p->error_code && p->committed_offset >= 0)
                *vector_add(session_arena(t), out) = (struct position){.topic = topic->name,
                                                                       .partition = p->partition_index,
                                                                       .offset = p->committed_offset,
                                                                       .epoch = p->committed_leader_epoch};
        }
    positions_sort(out);
}

struct group *group_in_response(struct tool *t, const struct groups *g, const struct client_call *call,
                                struct slice id)
{
    struct group *group = group_named(g, id);

    return tool_response_check(t, call, group != NULL) ? group : NULL;
}

/* Reads the responses of one coordinator. A group that ConsumerGroupDescribe hasn't described is taken from
 * the classic response, which also reports the errors. If the coordinator doesn't know a group, group->exists
 * stays false. */
static void read_describe_responses(struct tool *t, const struct groups *g, const struct describe_calls *c)
{
    const struct ConsumerGroupDescribeResponse *members =
        c->members->err == E_UNSUPPORTED_VERSION ? NULL : coordinator_response(t, c->members);
    const struct DescribeGroupsResponse *classic = coordinator_response(t, c->classic);

    for (int i = 0; members && !t->ended && i < members->groups.n; i++) {
        const struct ConsumerGroupDescribeResponse_DescribedGroup *from = &members->groups.v[i];
        struct group *group = from->error_code ? NULL : group_in_response(t, g, c->members, from->group_id);

        if (group)
            read_consumer_group(t, group, from);
    }
    for (int i = 0; classic && !t->ended && i < classic->groups.n; i++) {
        const struct DescribeGroupsResponse_DescribedGroup *from = &classic->groups.v[i];
        struct group *group = group_in_response(t, g, c->classic, from->group_id);

        if (!group || group->exists || coordinator_retry_if_unavailable(t, from->error_code))
            continue;
        if (!from->error_code)
            read_classic_group(t, group, from);
        else if (err_of_wire(from->error_code) != E_GROUP_ID_NOT_FOUND)
            tool_fail(t, "group %.*s: %s", STR(group->id),
                      tool_error_text(t, from->error_code, from->error_message));
    }
}

static void read_offsets_response(struct tool *t, const struct groups *g, const struct client_call *call)
{
    const struct OffsetFetchResponse *offsets = coordinator_response(t, call);

    for (int i = 0; offsets && !t->ended && i < offsets->groups.n; i++) {
        const struct OffsetFetchResponse_OffsetFetchResponseGroup *from = &offsets->groups.v[i];
        struct group *group = group_in_response(t, g, call, from->group_id);

        if (!group || coordinator_retry_if_unavailable(t, from->error_code))
            return;
        if (!from->error_code)
            read_committed_offsets(t, group, from);
        else if (err_of_wire(from->error_code) != E_GROUP_ID_NOT_FOUND)
            tool_fail(t, "the offsets of group %.*s: %s", STR(from->group_id),
                      tool_error_text(t, from->error_code, SLICE_NULL));
    }
}

bool groups_read_details(struct tool *t, struct groups *g)
{
    VECTOR(struct describe_calls) calls = {0};

    if (!groups_find_coordinators(t, g))
        return false;
    if (is_share_command(t))
        return share_groups_read_details(t, g);
    each (coordinator, g->coordinators)
        *vector_add(session_arena(t), &calls) = queue_describe_calls(t, coordinator);
    session_wait(t);
    for (int i = 0; i < calls.n && !t->ended; i++) {
        if (is_streams_command(t))
            streams_groups_read_response(t, g, calls.v[i].members);
        else
            read_describe_responses(t, g, &calls.v[i]);
        if (!t->ended)
            read_offsets_response(t, g, calls.v[i].offsets);
    }
    return !t->ended;
}
