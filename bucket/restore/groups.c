/* Gives the groups their saved offsets, with Kafka's ordinary requests. An offset that a group has already is
 * left as it is. So a repeated restore rewinds no consumer, and isn't refused because of the members that
 * have joined since. The offsets get no leader epoch, because the restored logs don't have the old epochs. */
#include "base/containers/map.h"
#include "base/text/text.h"
#include "bucket/restore/internal.h"
#include "proto/schema/AlterShareGroupOffsets.h"
#include "proto/schema/DescribeShareGroupOffsets.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/ListGroups.h"
#include "proto/schema/OffsetCommit.h"
#include "proto/schema/OffsetFetch.h"

enum { COMMITS_AT_ONCE = 64, COMMIT_OFFSETS_MAX = 200 };

/* Warns in the plan of the groups that have members now, because a coordinator refuses offsets for such a
 * group. This is only a warning, so a broker that doesn't respond is skipped. */
void restore_note_busy_groups(struct restore *r)
{
    struct client_call call;
    struct map saved;

    map_init(&saved, r->heap, r->seed);
    each (offset, r->offsets)
        map_put(&saved, offset->group, offset);
    each_value (broker, r->running_brokers) {
        arena_reset(&r->scratch);
        restore_init_call(r, &call, client_node(broker), API_ListGroups,
                          proto_new(&ListGroupsRequest_type, &r->scratch, 1));
        r->o.host.send(r->o.host.arg, &call, 1);
        const struct ListGroupsResponse *out = call.out;
        if (call.err)
            continue;
        each (group, out->groups)
            if (!slice_is(group->group_state, "Empty") && map_get(&saved, group->group_id))
                restore_note(r, "The group %.*s has members. Stop them first, or it gets no offsets back.",
                             STR(group->group_id));
    }
    map_drop(&saved);
}

/* The work of giving one group its offsets in one topic. It takes three requests: to find the group's
 * coordinator, to fetch the offsets that the group has already, and to commit the others. */
struct commit {
    struct saved_offset *v; /* the offsets that are left to commit; all have the same group and topic */
    int n;                  /* 0 when the work is done */
    int32_t coordinator;
    enum { FINDING, FETCHING, COMMITTING } step;
};

#define NEW(type) ((struct type *)proto_new(&type##_type, a, 1))

static int32_t *list_partitions(const struct commit *c, struct arena *a)
{
    int32_t *v = arena_array(a, int32_t, c->n);

    for (int i = 0; i < c->n; i++)
        v[i] = c->v[i].partition;
    return v;
}

static void *make_fetch(const struct commit *c, struct arena *a)
{
    struct OffsetFetchRequest *in = NEW(OffsetFetchRequest);

    PROTO_ARRAY_NEW(a, OffsetFetchRequest_OffsetFetchRequestGroup, in->groups, 1);
    PROTO_ARRAY_NEW(a, OffsetFetchRequest_OffsetFetchRequestTopics, in->groups.v->topics, 1);
    in->groups.v->group_id = c->v->group;
    *in->groups.v->topics.v = (struct OffsetFetchRequest_OffsetFetchRequestTopics){
        .name = c->v->topic->wanted.name,
        .topic_id = c->v->topic->wanted.topic_id,
        .partition_indexes = {list_partitions(c, a), c->n}};
    return in;
}

static void *make_share_fetch(const struct commit *c, struct arena *a)
{
    struct DescribeShareGroupOffsetsRequest *in = NEW(DescribeShareGroupOffsetsRequest);

    PROTO_ARRAY_NEW(a, DescribeShareGroupOffsetsRequest_DescribeShareGroupOffsetsRequestGroup, in->groups, 1);
    PROTO_ARRAY_NEW(a, DescribeShareGroupOffsetsRequest_DescribeShareGroupOffsetsRequestTopic,
                    in->groups.v->topics, 1);
    in->groups.v->group_id = c->v->group;
    in->groups.v->topics.v->topic_name = c->v->topic->wanted.name;
    in->groups.v->topics.v->partitions.v = list_partitions(c, a);
    in->groups.v->topics.v->partitions.n = c->n;
    return in;
}

static void *make_commit(const struct commit *c, struct arena *a)
{
    struct OffsetCommitRequest *in = NEW(OffsetCommitRequest);

    in->group_id = c->v->group;
    PROTO_ARRAY_NEW(a, OffsetCommitRequest_OffsetCommitRequestTopic, in->topics, 1);
    in->topics.v->name = c->v->topic->wanted.name;
    in->topics.v->topic_id = c->v->topic->wanted.topic_id;
    PROTO_ARRAY_NEW(a, OffsetCommitRequest_OffsetCommitRequestPartition, in->topics.v->partitions, c->n);
    for (int i = 0; i < c->n; i++) {
        in->topics.v->partitions.v[i].partition_index = c->v[i].partition;
        in->topics.v->partitions.v[i].committed_offset = c->v[i].offset;
        in->topics.v->partitions.v[i].committed_metadata = c->v[i].metadata;
    }
    return in;
}

static void *make_share_commit(const struct commit *c, struct arena *a)
{
    struct AlterShareGroupOffsetsRequest *in = NEW(AlterShareGroupOffsetsRequest);

    in->group_id = c->v->group;
    PROTO_ARRAY_NEW(a, AlterShareGroupOffsetsRequest_AlterShareGroupOffsetsRequestTopic, in->topics, 1);
    in->topics.v->topic_name = c->v->topic->wanted.name;
    PROTO_ARRAY_NEW(a, AlterShareGroupOffsetsRequest_AlterShareGroupOffsetsRequestPartition,
                    in->topics.v->partitions, c->n);
    for (int i = 0; i < c->n; i++) {
        in->topics.v->partitions.v[i].partition_index = c->v[i].partition;
        in->topics.v->partitions.v[i].start_offset = c->v[i].offset;
    }
    return in;
}

/* Prepares the request of the commit's current step. */
static void prepare_call(struct restore *r, const struct commit *c, struct client_call *call)
{
    const struct client_route route = client_node(c->coordinator);
    struct arena *a = &r->scratch;

    if (c->step == FINDING) {
        struct FindCoordinatorRequest *in = NEW(FindCoordinatorRequest);

        in->coordinator_keys.v = &c->v->group;
        in->coordinator_keys.n = 1;
        restore_init_call(r, call, client_any(), API_FindCoordinator, in);
    } else if (c->step == FETCHING && c->v->is_share) {
        restore_init_call(r, call, route, API_DescribeShareGroupOffsets, make_share_fetch(c, a));
        call->version_max = 0; /* later versions ask the leaders for the lag, and the topic is closed */
    } else if (c->step == FETCHING) {
        restore_init_call(r, call, route, API_OffsetFetch, make_fetch(c, a));
    } else if (c->v->is_share) {
        restore_init_call(r, call, route, API_AlterShareGroupOffsets, make_share_commit(c, a));
    } else {
        restore_init_call(r, call, route, API_OffsetCommit, make_commit(c, a));
    }
}

/* Drops the partition from the commit if `offset`, which the group has there now, is set. */
static void skip_if_set(struct commit *c, int32_t partition, int64_t offset)
{
    if (offset < 0)
        return;
    for (int i = 0; i < c->n; i++)
        if (c->v[i].partition == partition)
            c->v[i] = c->v[--c->n];
}

/* Drops the partitions in which the group has an offset already. The response is about one group and one
 * topic. */
static void skip_existing_offsets(struct commit *c, const void *response)
{
    if (c->v->is_share) {
        const struct DescribeShareGroupOffsetsResponse *out = response;

        if (out->groups.n > 0 && out->groups.v[0].topics.n > 0)
            each (partition, out->groups.v[0].topics.v[0].partitions)
                skip_if_set(c, partition->partition_index, partition->start_offset);
    } else {
        const struct OffsetFetchResponse *out = response;

        if (out->groups.n > 0 && out->groups.v[0].topics.n > 0)
            each (partition, out->groups.v[0].topics.v[0].partitions)
                skip_if_set(c, partition->partition_index, partition->committed_offset);
    }
}

const char *restore_lost_offsets_text(struct arena *a, const char *group_type, struct slice group,
                                      struct slice topic, const char *why, struct slice offsets,
                                      const char *connection_flags)
{
    const char *line_format = shell_quote(a, arena_printf(a, "%.*s,%%s\\n", STR(topic)));

    return arena_printf(a,
                        "The group %.*s hasn't got its offsets back: %s. While the group has no members, "
                        "this command sets them, from pairs of PARTITION,OFFSET: `printf %s%.*s | weir "
                        "%s-groups --reset-offsets --execute --group %s --from-file /dev/stdin%s`",
                        STR(group), why, line_format, STR(offsets), group_type,
                        shell_word(a, arena_str(a, group)), connection_flags ?: "");
}

/* Tells the operator the offsets that a group hasn't got back. Once the topic is open, no restore commits
 * them any more, so the operator has to. The list may be too long for restore_note(). */
static void note_lost_offsets(struct restore *r, const struct commit *c, const char *why)
{
    struct bytes offsets = {.heap = r->heap};

    each (saved, *c)
        bytes_printf(&offsets, " %d,%lld", saved->partition, (long long)saved->offset);
    *vector_add(&r->arena, &r->plan.notes) = restore_lost_offsets_text(
        &r->arena, c->v->is_share ? "share" : "consumer", c->v->group, c->v->topic->wanted.name, why,
        bytes_slice(&offsets), r->o.connection_flags);
    bytes_drop(&offsets);
}

/* Handles a coordinator's lasting refusal. The restore of a whole cluster fails. A single topic comes back
 * without this group's offsets, because the group's members may well be busy with other topics. */
static void give_up(struct restore *r, struct commit *c, struct refusal why)
{
    const bool has_members = why.err == E_UNKNOWN_MEMBER_ID || why.err == E_NON_EMPTY_GROUP;

    if (r->o.topic)
        note_lost_offsets(r, c, has_members ? "it has members" : why.text);
    else
        restore_fail(r, why.err, "The group %.*s can't get its offsets back: %s.", STR(c->v->group),
                     has_members ? "it has members. Stop them" : why.text);
    c->n = 0;
}

/* Removes the metadata from the offsets, which the coordinator has refused because the old cluster had a
 * higher offset.metadata.max.bytes. Returns false if there is no metadata to remove. */
static bool drop_metadata(struct restore *r, struct commit *c)
{
    bool had_metadata = false;

    each (saved, *c) {
        had_metadata |= saved->metadata.len > 0;
        saved->metadata = SLICE("");
    }
    if (had_metadata)
        restore_note(r,
                     "The group %.*s gets offsets in %.*s without their metadata, which exceeds "
                     "offset.metadata.max.bytes.",
                     STR(c->v->group), STR(c->v->topic->wanted.name));
    return had_metadata;
}

/* Takes the response to the commit's current step, and advances the commit. After a temporary error the
 * commit begins anew, and the function returns that error, so that the caller waits. */
static struct refusal take_response(struct restore *r, struct commit *c, const struct client_call *call)
{
    const struct refusal why = restore_refusal(r, call);

    if (why.is_temporary) {
        c->step = FINDING;
        return why;
    }
    if (why.err == E_OFFSET_METADATA_TOO_LARGE && drop_metadata(r, c)) {
        c->step = FETCHING; /* the offsets with short metadata are committed by now */
    } else if (why.err) {
        give_up(r, c, why);
    } else if (c->step == FINDING) {
        const struct FindCoordinatorResponse *out = call->out;

        c->coordinator = out->coordinators.n > 0 ? out->coordinators.v->node_id : -1;
        c->step = FETCHING;
    } else if (c->step == FETCHING) {
        skip_existing_offsets(c, call->out);
        c->step = COMMITTING;
    } else {
        c->n = 0;
    }
    return restore_refusal_of(E_OK);
}

static bool is_same_group_and_topic(const struct saved_offset *a, const struct saved_offset *b)
{
    return a->topic == b->topic && a->is_share == b->is_share && slice_eq(a->group, b->group);
}

/* Returns the commit that begins at the index *at of r->offsets, and advances *at past its offsets. */
static struct commit next_commit(struct restore *r, int *at)
{
    struct commit c = {.v = &r->offsets.v[*at], .n = 1};
    const int n_max = min(r->offsets.n - *at, COMMIT_OFFSETS_MAX);

    while (c.n < n_max && is_same_group_and_topic(&c.v[c.n], &c.v[0]))
        c.n++;
    *at += c.n;
    return c;
}

/* Keeps only the offsets in topics that this restore has created. A topic that only has the same name must
 * not get them. */
static void drop_offsets_of_other_topics(struct restore *r)
{
    int n = 0;

    each (offset, r->offsets)
        if (offset->topic->state == TOPIC_RESTORING)
            r->offsets.v[n++] = *offset;
    r->offsets.n = n;
}

/* Takes one step in each of the `n` commits, with all requests at once. Removes the commits that are done,
 * and returns how many are left. */
static int advance_commits(struct restore *r, struct commit *commits, int n)
{
    struct client_call *calls = arena_array(&r->scratch, struct client_call, n);
    struct refusal retry = {0};

    for (int i = 0; i < n; i++)
        prepare_call(r, &commits[i], &calls[i]);
    r->o.host.send(r->o.host.arg, calls, n);
    /* The loop goes backwards, because the last commit takes the place of a finished one. */
    for (int i = n - 1; i >= 0; i--) {
        const struct refusal why = take_response(r, &commits[i], &calls[i]);

        if (why.err)
            retry = why;
        if (commits[i].n == 0) {
            commits[i] = commits[--n];
            r->stalled_since = 0;
        }
    }
    if (retry.err)
        restore_await_retry(r, "The groups' offsets can't be committed", retry);
    return n;
}

bool restore_commit_offsets(struct restore *r)
{
    struct commit commits[COMMITS_AT_ONCE];
    int n_commits = 0;
    int at = 0;

    restore_begin_step(r, "Committing the groups' offsets", 0);
    drop_offsets_of_other_topics(r);
    while (at < r->offsets.n || n_commits > 0) {
        if (r->err)
            break;
        arena_reset(&r->scratch);
        while (n_commits < COMMITS_AT_ONCE && at < r->offsets.n)
            commits[n_commits++] = next_commit(r, &at);
        n_commits = advance_commits(r, commits, n_commits);
    }
    if (r->err)
        r->why = arena_printf(&r->arena,
                              "%s `weir status` shows if the brokers lack memory for groups. --skip-groups "
                              "gives up the remaining offsets.",
                              r->why);
    return !r->err;
}
