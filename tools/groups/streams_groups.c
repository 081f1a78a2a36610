#include "tools/groups/streams_groups.h"
#include "base/text/text.h"
#include "proto/schema/DeleteTopics.h"
#include "proto/schema/Metadata.h"
#include "proto/schema/StreamsGroupDescribe.h"

typedef struct StreamsGroupDescribeResponse_Subtopology subtopology;

void streams_groups_read_response(struct tool *t, const struct groups *g, const struct client_call *call)
{
    const struct StreamsGroupDescribeResponse *out = coordinator_response(t, call);

    for (int i = 0; out && !t->ended && i < out->groups.n; i++) {
        const struct StreamsGroupDescribeResponse_DescribedGroup *from = &out->groups.v[i];
        struct group *group = group_in_response(t, g, call, from->group_id);

        if (!group || err_of_wire(from->error_code) == E_GROUP_ID_NOT_FOUND ||
            coordinator_retry_if_unavailable(t, from->error_code))
            continue;
        if (from->error_code)
            tool_fail(t, "group %.*s: %s", STR(group->id),
                      tool_error_text(t, from->error_code, from->error_message));
        group->exists = true;
        group->state = from->group_state;
        group->streams = from;
    }
}

/* Returns the group's subtopology with this index, or NULL after the last one, or if the topology is
 * unknown. */
static const subtopology *subtopology_at(const struct group *group, int i)
{
    const struct StreamsGroupDescribeResponse_Topology *topology =
        group->streams ? group->streams->topology : NULL;

    return topology && i < topology->subtopologies.n ? &topology->subtopologies.v[i] : NULL;
}

static void position_add(struct tool *t, struct positions *to, struct slice topic, int32_t partition)
{
    *vector_add(session_arena(t), to) =
        (struct position){.topic = topic, .partition = partition, .leader = NO_PARTITION};
}

/* ---- Offsets and lag ---- */

static const subtopology *find_subtopology(const struct group *group, struct slice id)
{
    const subtopology *s;

    for (int i = 0; (s = subtopology_at(group, i)); i++)
        if (slice_eq(s->subtopology_id, id))
            return s;
    return NULL;
}

/* Adds the partitions that these tasks read to group->active. A task reads the partition with its own number,
 * of each topic that its subtopology reads. */
static void add_active_partitions(struct tool *t, struct group *group,
                                  const struct StreamsGroupDescribeResponse_TaskIds *tasks)
{
    const subtopology *s = find_subtopology(group, tasks->subtopology_id);

    if (!s)
        return;
    each_value (partition, tasks->partitions) {
        each_value (topic, s->source_topics)
            position_add(t, &group->active, topic, partition);
        each (topic, s->repartition_source_topics)
            position_add(t, &group->active, topic->name, partition);
    }
}

/* Fills group->active with the partitions of the active tasks, their end offsets and their lag. Without a
 * committed offset, all records of a partition count as lag. */
static void read_lags(struct tool *t, struct group *group)
{
    struct positions *active = &group->active;
    int n = 0;

    each (member, group->streams->members)
        each (active_task, member->assignment.active_tasks)
            add_active_partitions(t, group, active_task);
    positions_sort(active);
    if (active->n == 0)
        return;
    const struct MetadataResponse *m = positions_fetch_metadata(t, active);
    if (!m)
        return;
    positions_set_leaders(active, m);
    /* Some topics of a subtopology may have fewer partitions than it has tasks. */
    for (int i = 0; i < active->n; i++)
        if (active->v[i].leader != NO_PARTITION)
            active->v[n++] = active->v[i];
    active->n = n;
    const struct positions first = positions_list_offsets(t, active, POSITION_EARLIEST);
    if (!t->ended)
        *active = positions_list_offsets(t, active, POSITION_LATEST);
    for (int i = 0; i < active->n && !t->ended; i++) {
        struct position *p = &active->v[i];
        const struct position *committed = positions_find(&group->committed, p->topic, p->partition);
        const int64_t from = committed ? committed->offset : first.v[i].offset;

        p->lag = from < 0 || p->offset < 0 ? -1 : p->offset - from;
    }
}

bool streams_groups_read_lags(struct tool *t, const struct groups *g)
{
    for (int i = 0; i < g->n && !t->ended; i++)
        if (g->v[i].exists)
            read_lags(t, &g->v[i]);
    return !t->ended;
}

static bool is_input_topic(const struct group *group, struct slice topic)
{
    const subtopology *s;

    for (int i = 0; (s = subtopology_at(group, i)); i++)
        each_value (source_topic, s->source_topics)
            if (slice_eq(source_topic, topic))
                return true;
    return false;
}

struct positions streams_group_input_offsets(struct tool *t, const struct group *group)
{
    struct positions out = {0};

    if (!subtopology_at(group, 0) && !t->ended)
        tool_fail(t, "%.*s isn't a streams group with a known topology; name its topics with --input-topic",
                  STR(group->id));
    each (committed, group->committed)
        if (is_input_topic(group, committed->topic))
            *vector_add(session_arena(t), &out) = *committed;
    return out;
}

/* ---- Internal topics ---- */

/* What follows the application's id in the names that Kafka Streams gives to its topics. */
#define INTERNAL_NAME                                                                                        \
    "-(.*-)?(changelog|repartition|subscription-(registration|response)-topic|"                              \
    "KTABLE-FK-JOIN-SUBSCRIPTION-(REGISTRATION|RESPONSE)-\\d+-topic)"

/* Adds an internal topic to group->topics_to_delete, if the flags ask for that. A member may call any topic a
 * changelog in its topology, even another application's. So the topic's name must also be the group's id,
 * followed by the pattern `internal`. */
static void choose_topic(struct tool *t, struct group *group, const struct pattern *internal,
                         struct slice topic)
{
    const struct flag_value *named = flag_list(&t->flags, "delete-internal-topic");
    const size_t len = group->id.len;
    bool wanted = flag_given(&t->flags, "delete-all-internal-topics");

    for (int i = 0; i < named->n; i++)
        wanted = wanted || slice_is(topic, named->list[i]);
    if (!wanted || is_input_topic(group, topic))
        return;
    if (slice_eq(slice_head(topic, len), group->id) &&
        pattern_matches(internal, slice_of(topic.p + len, topic.len - len)))
        position_add(t, &group->topics_to_delete, topic, -1);
    else
        tool_warn(t, "weir: topic %.*s is kept, because it isn't named like an internal topic of %.*s",
                  STR(topic), (int)len, group->id.p);
}

bool streams_groups_choose_internal_topics(struct tool *t, const struct groups *g)
{
    const struct flag_value *named = flag_list(&t->flags, "delete-internal-topic");
    const struct pattern *internal = pattern_new(t, INTERNAL_NAME);
    const subtopology *s;

    each (group, *g) {
        if (!slice_is(group->state, "Empty"))
            continue;
        if (!subtopology_at(group, 0) && flag_given(&t->flags, "delete-all-internal-topics"))
            tool_fail(t,
                      "nothing was changed, because the internal topics of %.*s aren't known; use `weir "
                      "topics --delete`",
                      STR(group->id));
        for (int i = 0; (s = subtopology_at(group, i)); i++) {
            each (repartition_source_topic, s->repartition_source_topics)
                choose_topic(t, group, internal, repartition_source_topic->name);
            each (state_changelog_topic, s->state_changelog_topics)
                choose_topic(t, group, internal, state_changelog_topic->name);
        }
        positions_sort(&group->topics_to_delete);
    }
    for (int i = 0; i < named->n; i++) {
        bool found = false;

        each (group, *g)
            found = found || positions_find(&group->topics_to_delete, SLICE(named->list[i]), -1);
        if (!found)
            tool_fail(t, "nothing was changed, because %s isn't an internal topic of a group without members",
                      named->list[i]);
    }
    return !t->ended;
}

bool streams_group_delete_internal_topics(struct tool *t, const struct group *group)
{
    struct DeleteTopicsRequest *in = session_request(t, API_DeleteTopics);
    bool failed = false;

    if (group->topics_to_delete.n == 0)
        return false;
    in->timeout_ms = t->timeout_ms;
    PROTO_ARRAY_NEW(session_arena(t), DeleteTopicsRequest_DeleteTopicState, in->topics,
                    group->topics_to_delete.n);
    for (int i = 0; i < in->topics.n; i++)
        in->topics.v[i].name = group->topics_to_delete.v[i].topic;
    const struct DeleteTopicsResponse *out = session_send(t, client_any(), API_DeleteTopics, in);
    if (!out)
        return false;
    each (r, out->responses) {
        if (!r->error_code || err_of_wire(r->error_code) == E_UNKNOWN_TOPIC_OR_PARTITION)
            continue;
        tool_fail(t, "the internal topic %.*s wasn't deleted: %s", STR(r->name),
                  tool_error_text(t, r->error_code, r->error_message));
        failed = true;
    }
    return !failed;
}
