/* Gives groups their saved offsets, with Kafka's ordinary requests. An offset that a group has already stays:
 * so a repeated restore rewinds nobody, and isn't refused by the members that have joined since. Offsets get
 * no leader epoch, because the old ones are gone. */
#include "base/containers/map.h"
#include "bucket/restore/internal.h"
#include "proto/schema/AlterShareGroupOffsets.h"
#include "proto/schema/DescribeShareGroupOffsets.h"
#include "proto/schema/FindCoordinator.h"
#include "proto/schema/ListGroups.h"
#include "proto/schema/OffsetCommit.h"
#include "proto/schema/OffsetFetch.h"

enum { COMMITS_AT_ONCE = 64, COMMIT_OFFSETS_MAX = 200 };

/* This is only a warning for the plan, so a broker that doesn't respond is passed over. */
void restore_note_busy_groups(struct restore *r)
{
    struct client_call call;
    struct map saved;

    map_init(&saved, r->heap, r->seed);
    each (offset, r->offsets)
        map_put(&saved, offset->group, offset);
    for (int i = 0; i < r->running_brokers.n; i++) {
        arena_reset(&r->scratch);
        restore_init_call(r, &call, client_node(r->running_brokers.v[i]), API_ListGroups,
                          proto_new(&ListGroupsRequest_type, &r->scratch, 1));
        r->o.host.send(r->o.host.arg, &call, 1);
        const struct ListGroupsResponse *out = call.out;

        for (int k = 0; !call.err && k < out->groups.n; k++)
            if (!slice_is(out->groups.v[k].group_state, "Empty") &&
                map_get(&saved, out->groups.v[k].group_id))
                restore_note(r, "The group %.*s has members. Stop them first, or it gets no offsets back.",
                             STR(out->groups.v[k].group_id));
    }
    map_drop(&saved);
}

/* Offsets of one group in one topic. */
struct commit {
    struct saved_offset *v;
    int n;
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
        call->version_max = 0; /* later ones ask the topic for the lag */
    } else if (c->step == FETCHING) {
        restore_init_call(r, call, route, API_OffsetFetch, make_fetch(c, a));
    } else if (c->v->is_share) {
        restore_init_call(r, call, route, API_AlterShareGroupOffsets, make_share_commit(c, a));
    } else {
        restore_init_call(r, call, route, API_OffsetCommit, make_commit(c, a));
    }
}

static void skip_if_set(struct commit *c, int32_t partition, int64_t offset)
{
    for (int i = 0; i < c->n && offset >= 0; i++)
        if (c->v[i].partition == partition)
            c->v[i] = c->v[--c->n];
}

static void skip_existing_offsets(struct commit *c, const void *response)
{
    if (c->v->is_share) {
        const struct DescribeShareGroupOffsetsResponse *out = response;

        for (int i = 0;
             out->groups.n > 0 && out->groups.v->topics.n > 0 && i < out->groups.v->topics.v->partitions.n;
             i++)
            skip_if_set(c, out->groups.v->topics.v->partitions.v[i].partition_index,
                        out->groups.v->topics.v->partitions.v[i].start_offset);
    } else {
        const struct OffsetFetchResponse *out = response;

        for (int i = 0;
             out->groups.n > 0 && out->groups.v->topics.n > 0 && i < out->groups.v->topics.v->partitions.n;
             i++)
            skip_if_set(c, out->groups.v->topics.v->partitions.v[i].partition_index,
                        out->groups.v->topics.v->partitions.v[i].committed_offset);
    }
}

/* Once the topic is open, no restore commits these offsets any more. The list may be too long for
 * restore_note(). */
static void note_lost_offsets(struct restore *r, const struct commit *c, const char *why)
{
    const struct slice group = c->v->group, topic = c->v->topic->wanted.name;
    struct bytes text = {.heap = r->heap};

    bytes_printf(&text, "The group %.*s hasn't got its offsets back: %s. They were, as PARTITION=OFFSET:",
                 STR(group), why);
    for (int i = 0; i < c->n; i++)
        bytes_printf(&text, " %d=%lld", c->v[i].partition, (long long)c->v[i].offset);
    bytes_printf(
        &text,
        ". While the group has no members, `weir %s-groups --reset-offsets --execute --group %.*s --topic "
        "%.*s:PARTITION --to-offset OFFSET` sets one.",
        c->v->is_share ? "share" : "consumer", STR(group), STR(topic));
    *vector_add(&r->arena, &r->plan.notes) = arena_str(&r->arena, bytes_slice(&text));
    bytes_drop(&text);
}

/* A single topic comes back without the offsets of such a group, whose members may well be busy with other
 * topics. */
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

/* The old cluster had a higher offset.metadata.max.bytes. Returns false if there is no metadata to leave
 * out. */
static bool drop_metadata(struct restore *r, struct commit *c)
{
    bool had_metadata = false;

    for (int i = 0; i < c->n; i++) {
        had_metadata |= c->v[i].metadata.len > 0;
        c->v[i].metadata = SLICE("");
    }
    if (had_metadata)
        restore_note(r,
                     "The group %.*s gets offsets in %.*s without their metadata, which exceeds "
                     "offset.metadata.max.bytes.",
                     STR(c->v->group), STR(c->v->topic->wanted.name));
    return had_metadata;
}

/* Returns the reason for another attempt, if there is one. */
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

static struct commit next_commit(struct restore *r, int *at)
{
    struct commit c = {.v = &r->offsets.v[*at], .n = 1};

    while (c.n < at_most(r->offsets.n - *at, COMMIT_OFFSETS_MAX) && c.v[c.n].topic == c.v->topic &&
           c.v[c.n].is_share == c.v->is_share && slice_eq(c.v[c.n].group, c.v->group))
        c.n++;
    *at += c.n;
    return c;
}

/* A topic that only has the same name must not get them. */
static void drop_offsets_of_other_topics(struct restore *r)
{
    int n = 0;

    each (offset, r->offsets)
        if (offset->topic->state == TOPIC_RESTORING)
            r->offsets.v[n++] = *offset;
    r->offsets.n = n;
}

bool restore_commit_offsets(struct restore *r)
{
    struct commit commits[COMMITS_AT_ONCE];

    restore_begin_step(r, "Committing the groups' offsets", 0);
    drop_offsets_of_other_topics(r);
    for (int at = 0, n = 0; (at < r->offsets.n || n > 0) && !r->err;) {
        struct refusal retry = {0};

        arena_reset(&r->scratch);
        while (n < COMMITS_AT_ONCE && at < r->offsets.n)
            commits[n++] = next_commit(r, &at);
        struct client_call *calls = arena_array(&r->scratch, struct client_call, n);
        for (int i = 0; i < n; i++)
            prepare_call(r, &commits[i], &calls[i]);
        r->o.host.send(r->o.host.arg, calls, n);
        for (int i = n - 1; i >= 0; i--) {
            const struct refusal why = take_response(r, &commits[i], &calls[i]);

            retry = why.err ? why : retry;
            if (commits[i].n == 0) {
                commits[i] = commits[--n];
                r->stalled_since = 0;
            }
        }
        if (retry.err)
            restore_await_retry(r, "The groups' offsets can't be committed", retry);
    }
    if (r->err)
        r->why = arena_printf(&r->arena,
                              "%s `weir status` shows if the brokers lack memory for groups. --skip-groups "
                              "gives up the remaining offsets.",
                              r->why);
    return !r->err;
}
