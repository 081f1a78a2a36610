#include "broker/services/group/streams/streams_internal.h"
#include "proto/records/StreamsGroupMemberMetadata.h"
#include "proto/schema/StreamsGroupDescribe.h"
#include "proto/schema/StreamsGroupHeartbeat.h"

/* Describes a streams group: to its members for interactive queries, and in StreamsGroupDescribe. */

/* ---- Endpoints ---- */

typedef struct StreamsGroupHeartbeatResponse_TopicPartition served_topic;

/* Returns the partitions that these tasks read. Task n reads partition n of each input of its subtopology, if
 * that input has so many partitions. */
static served_topic *list_input_partitions(const struct topology *t, struct assignment tasks, struct arena *a,
                                           int32_t *n)
{
    VECTOR(served_topic) all = {0};

    while (tasks.n > 0 && !allowance_exceeded(a->allowance)) {
        struct assignment some = assignment_next_topic(&tasks);
        struct topology_topics inputs = t->subtopologies[task_subtopology(some.v)].inputs;
        int32_t *partitions = partition_numbers(a, some);

        each_value (input, inputs) {
            int32_t count = 0;

            while (count < some.n && partitions[count] < input->existing)
                count++;
            if (count > 0)
                *vector_add(a, &all) =
                    (served_topic){.topic = arena_copy(a, input->name), .partitions = {partitions, count}};
        }
    }
    *n = all.n;
    return all.v;
}

void streams_put_endpoints(const struct topology *t, struct modern_member *const *members, int32_t n,
                           struct step_request *r)
{
    struct StreamsGroupHeartbeatResponse *out = r->out;
    VECTOR(struct StreamsGroupHeartbeatResponse_EndpointToPartitions) all = {0};

    for (int32_t i = 0; i < n; i++) {
        const struct StreamsGroupMemberMetadataValue_Endpoint *endpoint =
            members[i]->streams->stored.user_endpoint;
        struct assignment tasks = members[i]->assigned;

        if (!endpoint)
            continue;
        struct StreamsGroupHeartbeatResponse_EndpointToPartitions *to = vector_add(r->arena, &all);
        to->user_endpoint.host = arena_copy(r->arena, endpoint->host);
        to->user_endpoint.port = endpoint->port;
        to->active_partitions.v =
            list_input_partitions(t, tasks_with_role(tasks, TASK_ACTIVE), r->arena, &to->active_partitions.n);
        to->standby_partitions.v = list_input_partitions(t, tasks_with_role(tasks, TASK_STANDBY), r->arena,
                                                         &to->standby_partitions.n);
    }
    out->partitions_by_user_endpoint.v = all.v;
    out->partitions_by_user_endpoint.n = all.n;
}

/* ---- StreamsGroupDescribe ---- */

typedef struct StreamsGroupDescribeResponse_TopicInfo described_topic;
typedef struct StreamsGroupDescribeResponse_TaskOffset described_offset;

static struct slice *copy_names(struct arena *a, const struct slice *v, int32_t n)
{
    struct slice *to = arena_array(a, to[0], n);

    for (int32_t i = 0; i < n; i++)
        to[i] = arena_copy(a, v[i]);
    return to;
}

/* Describes internal topics. A ready topology shows the derived numbers of partitions, and any other those
 * that the application has asked for. */
static described_topic *describe_internal_topics(const struct topology *t, struct arena *a,
                                                 const internal_topic *v, int32_t n)
{
    described_topic *to = proto_new(&StreamsGroupDescribeResponse_TopicInfo_type, a, n);

    for (int32_t i = 0; i < n; i++) {
        to[i].name = arena_copy(a, v[i].name);
        to[i].partitions =
            topology_is_ready(t) ? topology_find_topic(t, v[i].name)->required : v[i].partitions;
        to[i].replication_factor = v[i].replication_factor;
        PROTO_ARRAY_NEW(a, StreamsGroupDescribeResponse_KeyValue, to[i].topic_configs, v[i].topic_configs.n);
        for (int32_t j = 0; j < v[i].topic_configs.n; j++) {
            to[i].topic_configs.v[j].key = arena_copy(a, v[i].topic_configs.v[j].key);
            to[i].topic_configs.v[j].value = arena_copy(a, v[i].topic_configs.v[j].value);
        }
    }
    return to;
}

static struct StreamsGroupDescribeResponse_Topology *describe_topology(const struct topology *t,
                                                                       struct arena *a)
{
    struct StreamsGroupDescribeResponse_Topology *out = arena_alloc(a, sizeof(*out));

    out->epoch = t->stored.epoch;
    PROTO_ARRAY_NEW(a, StreamsGroupDescribeResponse_Subtopology, out->subtopologies, t->subtopologies_n);
    for (int32_t i = 0; i < t->subtopologies_n; i++) {
        const stored_subtopology *from = t->subtopologies[i].stored;
        struct StreamsGroupDescribeResponse_Subtopology *to = &out->subtopologies.v[i];

        to->subtopology_id = topology_copy_id(t, i, a);
        to->source_topics.n = from->source_topics.n;
        to->source_topics.v = copy_names(a, from->source_topics.v, from->source_topics.n);
        to->repartition_sink_topics.n = from->repartition_sink_topics.n;
        to->repartition_sink_topics.v =
            copy_names(a, from->repartition_sink_topics.v, from->repartition_sink_topics.n);
        to->state_changelog_topics.n = from->state_changelog_topics.n;
        to->state_changelog_topics.v =
            describe_internal_topics(t, a, from->state_changelog_topics.v, from->state_changelog_topics.n);
        to->repartition_source_topics.n = from->repartition_source_topics.n;
        to->repartition_source_topics.v = describe_internal_topics(t, a, from->repartition_source_topics.v,
                                                                   from->repartition_source_topics.n);
    }
    return out;
}

static described_offset *describe_offsets(const struct topology *t, struct arena *a,
                                          struct task_offsets offsets, int32_t *n)
{
    described_offset *to = proto_new(&StreamsGroupDescribeResponse_TaskOffset_type, a, offsets.n);

    for (int32_t i = 0; i < offsets.n; i++) {
        to[i].subtopology_id = topology_copy_id(t, offsets.v[i].subtopology, a);
        to[i].partition = offsets.v[i].partition;
        to[i].offset = offsets.v[i].offset;
    }
    *n = offsets.n;
    return to;
}

static void describe_tasks(const struct topology *t, struct arena *a, struct assignment tasks,
                           struct StreamsGroupDescribeResponse_Assignment *to)
{
    TASKS_TO_IDS(a, t, tasks, TASK_ACTIVE, StreamsGroupDescribeResponse_TaskIds, to->active_tasks);
    TASKS_TO_IDS(a, t, tasks, TASK_STANDBY, StreamsGroupDescribeResponse_TaskIds, to->standby_tasks);
}

static void describe_member(const struct topology *t, struct arena *a, const struct modern_member *m,
                            struct StreamsGroupDescribeResponse_Member *to)
{
    const struct StreamsGroupMemberMetadataValue *from = &m->streams->stored;

    to->member_id = arena_copy(a, m->id);
    to->member_epoch = m->epoch;
    to->instance_id = arena_copy(a, m->instance_id);
    to->rack_id = arena_copy(a, from->rack_id);
    to->client_id = arena_copy(a, from->client_id);
    to->client_host = arena_copy(a, from->client_host);
    to->topology_epoch = from->topology_epoch;
    to->process_id = arena_copy(a, from->process_id);
    if (from->user_endpoint) {
        to->user_endpoint = arena_alloc(a, sizeof(*to->user_endpoint));
        to->user_endpoint->host = arena_copy(a, from->user_endpoint->host);
        to->user_endpoint->port = from->user_endpoint->port;
    }
    PROTO_ARRAY_NEW(a, StreamsGroupDescribeResponse_KeyValue, to->client_tags, from->client_tags.n);
    for (int32_t i = 0; i < from->client_tags.n; i++) {
        to->client_tags.v[i].key = arena_copy(a, from->client_tags.v[i].key);
        to->client_tags.v[i].value = arena_copy(a, from->client_tags.v[i].value);
    }
    to->task_offsets.v = describe_offsets(t, a, m->streams->offsets, &to->task_offsets.n);
    to->task_end_offsets.v = describe_offsets(t, a, m->streams->end_offsets, &to->task_end_offsets.n);
    describe_tasks(t, a, m->assigned, &to->assignment);
    describe_tasks(t, a, m->target, &to->target_assignment);
}

static void describe_group(const struct step *s, struct arena *a, const struct group *g,
                           struct StreamsGroupDescribeResponse_DescribedGroup *to)
{
    const struct modern_group *mg = g->modern;
    const struct topology *t = streams_topology_of(s->gs, mg);
    const char *state = g->type->state(g);

    to->group_state = SLICE(state);
    to->group_epoch = mg->epoch;
    to->assignment_epoch = mg->assignment_epoch;
    to->assignor_name = SLICE("sticky");
    to->topology = t ? describe_topology(t, a) : NULL;
    to->members.v = proto_new(&StreamsGroupDescribeResponse_Member_type, a, (int32_t)mg->members.count);
    map_each (struct modern_member, m, &mg->members)
        if (!allowance_exceeded(a->allowance))
            describe_member(t, a, m, &to->members.v[to->members.n++]);
}

void streams_describe(struct step *s, struct step_request *r)
{
    const struct slice *id = r->in;
    struct StreamsGroupDescribeResponse_DescribedGroup *out = r->out;
    const struct group *g = group_find(s->gs, *id);

    if (membership_of(g, &streams_type)) {
        describe_group(s, r->arena, g, out);
    } else {
        out->error_code = err_wire(E_GROUP_ID_NOT_FOUND);
        out->error_message = membership_not_found(s, r->arena, &streams_type, *id);
    }
    group_respond_committed(s, r);
}
