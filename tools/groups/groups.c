#include "tools/groups/groups.h"
#include <stdlib.h>

bool coordinator_retry(struct tool *t, int16_t code)
{
    enum err err = err_of_wire(code);

    return (err == E_COORDINATOR_LOAD_IN_PROGRESS || err == E_COORDINATOR_NOT_AVAILABLE ||
            err == E_NOT_COORDINATOR) &&
           tool_retry(t);
}

/* If the coordinator has just stopped, the steps run again, because another broker will soon be the coordinator. */
static const void *coordinator_answer(struct tool *t, const struct client_call *call)
{
    if ((call->err == E_REFUSED || call->err == E_RESET || call->err == E_EOF) && tool_retry(t))
        return NULL;
    return tool_answer(t, call);
}

/* ---- Which groups there are ---- */

void groups_find(struct tool *t)
{
    struct groups *g = t->state;
    struct MetadataRequest *in;

    g->n = g->n_lists = g->n_listed = g->n_coordinators = 0;
    if (g->names && g->names->n)
        return;
    in = tool_request(t, API_Metadata);
    in->topics.n = 0;
    in->allow_auto_topic_creation = false;
    g->metadata = tool_ask(t, client_any(), API_Metadata, in);
}

void groups_list_ask(struct tool *t)
{
    struct groups *g = t->state;
    const struct MetadataResponse *m;

    if ((g->names && g->names->n) || !(m = tool_answer(t, g->metadata)))
        return;
    g->lists = arena_alloc(&t->arena, ((size_t)m->brokers.n + 1) * sizeof(struct client_call *));
    for (int i = 0; i < m->brokers.n; i++) {
        struct ListGroupsRequest *in = tool_request(t, API_ListGroups);

        in->states_filter.v = g->states;
        in->states_filter.n = g->n_states;
        in->types_filter.v = g->types;
        in->types_filter.n = g->n_types;
        g->lists[g->n_lists++] = tool_ask(t, client_node(m->brokers.v[i].node_id), API_ListGroups, in);
    }
}

static int listed_order(const void *a, const void *b)
{
    return slice_cmp(((const listed_group *)a)->group_id, ((const listed_group *)b)->group_id);
}

bool groups_listed(struct tool *t)
{
    struct groups *g = t->state;
    size_t room = 0;

    for (int i = 0; i < g->n_lists; i++) {
        const struct ListGroupsResponse *out = coordinator_answer(t, g->lists[i]);

        if (!out || coordinator_retry(t, out->error_code))
            return false;
        if (out->error_code) {
            tool_fail(t, "the groups can't be listed: %s", tool_error(t, out->error_code, SLICE_NULL));
            return false;
        }
        room += (size_t)out->groups.n;
    }
    g->listed = arena_alloc(&t->arena, (room + 1) * sizeof(*g->listed));
    for (int i = 0; i < g->n_lists; i++) {
        const struct ListGroupsResponse *out = g->lists[i]->out;

        for (int k = 0; k < out->groups.n; k++)
            g->listed[g->n_listed++] = out->groups.v[k];
    }
    qsort(g->listed, (size_t)g->n_listed, sizeof(*g->listed), listed_order);
    return true;
}

/* ---- Their coordinators ---- */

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

void groups_locate(struct tool *t)
{
    struct groups *g = t->state;
    struct FindCoordinatorRequest *in;
    int n = 0;

    if (!groups_listed(t))
        return;
    g->v = arena_alloc(&t->arena, ((size_t)g->n_listed + (size_t)g->names->n + 1) * sizeof(*g->v));
    for (int i = 0; i < g->names->n; i++)
        g->v[g->n++].id = SLICE(g->names->list[i]);
    for (int i = 0; i < g->n_listed; i++)
        if (is_consumers_group(&g->listed[i]))
            g->v[g->n++].id = g->listed[i].group_id;
    qsort(g->v, (size_t)g->n, sizeof(*g->v), group_order);
    for (int i = 0; i < g->n; i++)
        if (n == 0 || !slice_eq(g->v[n - 1].id, g->v[i].id))
            g->v[n++] = g->v[i];
    g->n = n;
    in = tool_request(t, API_FindCoordinator);
    in->coordinator_keys.v = arena_alloc(&t->arena, ((size_t)n + 1) * sizeof(struct slice));
    for (int i = 0; i < n; i++)
        in->coordinator_keys.v[in->coordinator_keys.n++] = g->v[i].id;
    g->located = n ? tool_ask(t, client_any(), API_FindCoordinator, in) : NULL;
}

static struct coordinator *coordinator_of(struct tool *t, int32_t node)
{
    struct groups *g = t->state;
    struct coordinator *c = g->coordinators;

    while (c < g->coordinators + g->n_coordinators && c->node != node)
        c++;
    if (c == g->coordinators + g->n_coordinators) {
        g->n_coordinators++;
        *c = (struct coordinator){.node = node,
                                  .ids = arena_alloc(&t->arena, (size_t)g->n * sizeof(struct slice))};
    }
    return c;
}

bool groups_located(struct tool *t)
{
    struct groups *g = t->state;
    const struct FindCoordinatorResponse *out = g->located ? tool_answer(t, g->located) : NULL;

    if (g->located && !out)
        return false;
    g->coordinators = arena_alloc(&t->arena, ((size_t)g->n + 1) * sizeof(*g->coordinators));
    for (int i = 0; out && i < out->coordinators.n; i++) {
        const struct FindCoordinatorResponse_Coordinator *from = &out->coordinators.v[i];
        struct group *group = group_named(g, from->key);

        if (coordinator_retry(t, from->error_code))
            return false;
        if (from->error_code)
            tool_fail(t, "group %.*s: %s", (int)from->key.len, from->key.p,
                      tool_error(t, from->error_code, from->error_message));
        if (from->error_code || !group || group->coordinator)
            continue;
        struct coordinator *c = coordinator_of(t, from->node_id);
        group->coordinator = from;
        c->ids[c->n++] = group->id;
    }
    for (int i = 0; i < g->n && !t->ended; i++)
        (void)tool_answer_fits(t, g->located, g->v[i].coordinator != NULL);
    return !t->ended;
}

/* ---- What coordinators know ---- */

void groups_ask(struct tool *t)
{
    struct groups *g = t->state;

    if (!groups_located(t))
        return;
    for (int i = 0; i < g->n_coordinators; i++) {
        struct coordinator *c = &g->coordinators[i];
        struct ConsumerGroupDescribeRequest *members = tool_request(t, API_ConsumerGroupDescribe);
        struct DescribeGroupsRequest *classic = tool_request(t, API_DescribeGroups);
        struct OffsetFetchRequest *offsets = tool_request(t, API_OffsetFetch);

        members->group_ids.v = classic->groups.v = c->ids;
        members->group_ids.n = classic->groups.n = c->n;
        PROTO_ARRAY_NEW(&t->arena, OffsetFetchRequest_OffsetFetchRequestGroup, offsets->groups, c->n);
        for (int k = 0; k < c->n; k++) {
            offsets->groups.v[k].group_id = c->ids[k];
            offsets->groups.v[k].topics.n = -1;
        }
        c->members = tool_ask(t, client_node(c->node), API_ConsumerGroupDescribe, members);
        c->classic = tool_ask(t, client_node(c->node), API_DescribeGroups, classic);
        c->offsets = tool_ask(t, client_node(c->node), API_OffsetFetch, offsets);
        c->offsets->version_min = 8;
        c->offsets->version_max = 9; /* the last that names topics */
    }
}

static struct positions assignment_read(struct tool *t,
                                        const struct ConsumerGroupDescribeResponse_Assignment *a)
{
    struct positions out = {0};
    size_t room = 0;

    for (int i = 0; i < a->topic_partitions.n; i++)
        room += (size_t)a->topic_partitions.v[i].partitions.n;
    out.v = arena_alloc(&t->arena, (room + 1) * sizeof(*out.v));
    for (int i = 0; i < a->topic_partitions.n; i++)
        for (int k = 0; k < a->topic_partitions.v[i].partitions.n; k++)
            out.v[out.n++] = (struct position){.topic = a->topic_partitions.v[i].topic_name,
                                               .partition = a->topic_partitions.v[i].partitions.v[k]};
    positions_sort(&out);
    return out;
}

static void group_read(struct tool *t, struct group *group,
                       const struct ConsumerGroupDescribeResponse_DescribedGroup *from)
{
    group->exists = true;
    group->state = from->group_state;
    group->assignor = from->assignor_name;
    group->epoch = from->group_epoch;
    group->target_epoch = from->assignment_epoch;
    group->n_members = 0;
    group->members = arena_alloc(&t->arena, ((size_t)from->members.n + 1) * sizeof(*group->members));
    for (int i = 0; i < from->members.n; i++) {
        const struct ConsumerGroupDescribeResponse_Member *m = &from->members.v[i];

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

/* Reads the assignment of a member: two bytes of version, then partitions. It is empty during a rebalance. */
static struct positions classic_assignment(struct tool *t, struct slice bytes)
{
    struct ConsumerProtocolAssignment in;
    struct positions out = {0};
    size_t used, room = 0;

    if (bytes.len < 2 || proto_decode_prefix(&ConsumerProtocolAssignment_type, 0,
                                             slice_of(bytes.p + 2, bytes.len - 2), &t->arena, &in, &used))
        return out;
    for (int i = 0; i < in.assigned_partitions.n; i++)
        room += (size_t)in.assigned_partitions.v[i].partitions.n;
    out.v = arena_alloc(&t->arena, (room + 1) * sizeof(*out.v));
    for (int i = 0; i < in.assigned_partitions.n; i++)
        for (int k = 0; k < in.assigned_partitions.v[i].partitions.n; k++)
            out.v[out.n++] = (struct position){.topic = in.assigned_partitions.v[i].topic,
                                               .partition = in.assigned_partitions.v[i].partitions.v[k]};
    positions_sort(&out);
    return out;
}

static void classic_read(struct tool *t, struct group *group,
                         const struct DescribeGroupsResponse_DescribedGroup *from)
{
    if (from->protocol_type.len && !slice_eq(from->protocol_type, SLICE("consumer"))) {
        tool_fail(t, "%.*s is no consumer group: its protocol is %.*s", (int)group->id.len, group->id.p,
                  (int)from->protocol_type.len, from->protocol_type.p);
        return;
    }
    group->exists = !slice_eq(from->group_state, SLICE("Dead"));
    group->state = from->group_state;
    group->assignor = from->protocol_data;
    group->epoch = group->target_epoch = -1;
    group->n_members = 0;
    group->members = arena_alloc(&t->arena, ((size_t)from->members.n + 1) * sizeof(*group->members));
    for (int i = 0; i < from->members.n; i++) {
        const struct DescribeGroupsResponse_DescribedGroupMember *m = &from->members.v[i];

        group->members[group->n_members++] =
            (struct group_member){.id = m->member_id,
                                  .instance = m->group_instance_id,
                                  .client = m->client_id,
                                  .host = m->client_host,
                                  .epoch = -1,
                                  .upgraded = -1,
                                  .assigned = classic_assignment(t, m->member_assignment)};
    }
}

static void committed_read(struct tool *t, struct group *group,
                           const struct OffsetFetchResponse_OffsetFetchResponseGroup *from)
{
    struct positions *out = &group->committed;
    size_t room = 0;

    for (int i = 0; i < from->topics.n; i++)
        room += (size_t)from->topics.v[i].partitions.n;
    out->v = arena_alloc(&t->arena, (room + 1) * sizeof(*out->v));
    for (int i = 0; i < from->topics.n; i++)
        for (int k = 0; k < from->topics.v[i].partitions.n; k++) {
            const struct OffsetFetchResponse_OffsetFetchResponsePartitions *p =
                &from->topics.v[i].partitions.v[k];

            if (!p->error_code && p->committed_offset >= 0)
                out->v[out->n++] = (struct position){.topic = from->topics.v[i].name,
                                                     .partition = p->partition_index,
                                                     .offset = p->committed_offset,
                                                     .epoch = p->committed_leader_epoch};
        }
    positions_sort(out);
}

/* The group that a response names. NULL after tool_fail(): it wasn't asked for. */
static struct group *group_answered(struct tool *t, const struct client_call *call, struct slice id)
{
    struct group *group = group_named(t->state, id);

    return tool_answer_fits(t, call, group != NULL) ? group : NULL;
}

/* Reads the answers of one coordinator. If it doesn't know a group, group.exists stays false. */
static void coordinator_read(struct tool *t, const struct coordinator *c)
{
    const struct ConsumerGroupDescribeResponse *members =
        c->members->err == E_UNSUPPORTED_VERSION ? NULL : coordinator_answer(t, c->members);
    const struct DescribeGroupsResponse *classic = coordinator_answer(t, c->classic);
    const struct OffsetFetchResponse *offsets = coordinator_answer(t, c->offsets);

    for (int i = 0; members && !t->ended && i < members->groups.n; i++) {
        const struct ConsumerGroupDescribeResponse_DescribedGroup *from = &members->groups.v[i];
        struct group *group = from->error_code ? NULL : group_answered(t, c->members, from->group_id);

        if (group)
            group_read(t, group, from);
    }
    for (int i = 0; classic && !t->ended && i < classic->groups.n; i++) {
        const struct DescribeGroupsResponse_DescribedGroup *from = &classic->groups.v[i];
        struct group *group = group_answered(t, c->classic, from->group_id);

        if (!group || group->exists || coordinator_retry(t, from->error_code))
            continue;
        if (!from->error_code)
            classic_read(t, group, from);
        else if (err_of_wire(from->error_code) != E_GROUP_ID_NOT_FOUND)
            tool_fail(t, "group %.*s: %s", (int)group->id.len, group->id.p,
                      tool_error(t, from->error_code, from->error_message));
    }
    for (int i = 0; offsets && !t->ended && i < offsets->groups.n; i++) {
        const struct OffsetFetchResponse_OffsetFetchResponseGroup *from = &offsets->groups.v[i];
        struct group *group = group_answered(t, c->offsets, from->group_id);

        if (!group || coordinator_retry(t, from->error_code))
            return;
        if (!from->error_code)
            committed_read(t, group, from);
        else if (err_of_wire(from->error_code) != E_GROUP_ID_NOT_FOUND)
            tool_fail(t, "the offsets of group %.*s: %s", (int)from->group_id.len, from->group_id.p,
                      tool_error(t, from->error_code, SLICE_NULL));
    }
}

void groups_read(struct tool *t)
{
    const struct groups *g = t->state;

    for (int i = 0; i < g->n_coordinators && !t->ended; i++)
        coordinator_read(t, &g->coordinators[i]);
}
