#include "base/growth.h"
#include "broker/group/group_internal.h"
#include "proto/bigend.h"

/* Refuses requests for which there is no memory (base/growth.h). The groups' heaps measure the memory in use. Only the growth by
 * one request is estimated, so errors of the estimates don't accumulate. */

enum {
    ENTRY_BYTES = 64,  /* a row of a map, and what the allocator adds to a block */
    MAP_BYTES = 400,   /* a map with its first rows */
    RECORD_FACTOR = 8, /* a record takes about this many times its size in memory */
    RECORD_USUAL = 1 << 20,
    MEMBER_RECORDS = 3,
};

/* Each record has the group's id in its key, and the records that remove all members or offsets are made in one step. So a long id
 * counts once for each of them. */
static size_t group_size(const struct group *g)
{
    size_t offsets = heap_used(g->offsets_heap), members = g->consumer ? g->consumer->members.count : 0;

    return heap_used(g->heap) + offsets +
           g->id.len * (MEMBER_RECORDS * members + offsets / (sizeof(struct committed) + ENTRY_BYTES));
}

bool group_may_grow(const struct groups *gs, const struct group *g, size_t bytes)
{
    struct growth growth = {.bytes = bytes, .owner_bytes = (g ? group_size(g) : 0) + bytes, .is_new = !g};

    return growth_fits(growth, heap_used(gs->heap), gs->config.memory_max);
}

/* ---- Classic groups and offsets: from the request ---- */

static size_t protocols_size(const member_protocol *v, int32_t n)
{
    size_t size = (size_t)n * (sizeof(v[0]) + sizeof(struct protocol_votes) + ENTRY_BYTES);

    for (int32_t i = 0; i < n; i++)
        size += 2 * v[i].name.len + v[i].metadata.len;
    return size;
}

static size_t join_growth(const struct group *g, const struct step_request *r)
{
    const struct JoinGroupRequest *in = r->in;
    size_t size = protocols_size(in->protocols.v, in->protocols.n);
    const struct member *m = !g                        ? NULL
                             : in->group_instance_id.p ? map_get(&g->static_members, in->group_instance_id)
                                                       : map_get(&g->members, in->member_id);

    if (m)
        return growth_between(protocols_size(m->protocols->v, m->protocols->n), size);
    return size + sizeof(*m) + MAP_BYTES + 2 * (r->client_id.len + in->group_instance_id.len) +
           in->protocol_type.len;
}

static size_t sync_growth(const struct group *g, const struct SyncGroupRequest *in)
{
    size_t before = 0, after = 0;

    for (int32_t i = 0; i < in->assignments.n; i++)
        after += in->assignments.v[i].assignment.len;
    if (after > 0)
        map_each (struct member, m, &g->members)
            before += m->assignment.len;
    return growth_between(before, after);
}

/* A partition with a committed offset may have one pending offset for free, so transactions still commit when memory is full. */
static size_t commit_growth(const struct group *g, const struct step_request *r)
{
    const struct OffsetCommitRequest *in = r->in;
    size_t bytes = 0;

    for (int32_t i = 0; i < in->topics.n; i++) {
        const struct OffsetCommitRequest_OffsetCommitRequestTopic *t = &in->topics.v[i];

        if (!g || !map_get(&g->topics, t->name))
            bytes += sizeof(struct topic_offsets) + t->name.len + MAP_BYTES;
        for (int32_t j = 0; j < t->partitions.n; j++) {
            const struct committed *c = committed_find(g, t->name, t->partitions.v[j].partition_index);
            size_t metadata = t->partitions.v[j].committed_metadata.len;

            if (c && !(r->producer && c->pending))
                bytes += growth_between(c->metadata.len, metadata);
            else
                bytes += sizeof(*c) + ENTRY_BYTES + metadata + in->group_id.len;
        }
    }
    return bytes;
}

/* All members of a classic group are in one record. A group that is far too large for it could never become stable. */
static bool exceeds_record(const struct groups *gs, const struct group *g, size_t bytes)
{
    size_t record =
        gs->config.record_max_bytes > RECORD_USUAL ? (size_t)gs->config.record_max_bytes : RECORD_USUAL;

    return bytes > 0 && (g && !g->consumer ? heap_used(g->heap) : 0) + bytes > RECORD_FACTOR * record;
}

/* Null: the request can't add to a group. */
static struct slice growing_group(const struct step_request *r)
{
    const struct ConsumerGroupHeartbeatRequest *beat = r->in;

    switch (r->api) {
    case API_JoinGroup:
        return ((const struct JoinGroupRequest *)r->in)->group_id;
    case API_SyncGroup:
        return ((const struct SyncGroupRequest *)r->in)->group_id;
    case API_OffsetCommit:
        return ((const struct OffsetCommitRequest *)r->in)->group_id;
    case API_ConsumerGroupHeartbeat:
        return beat->member_epoch < 0 ? SLICE_NULL : beat->group_id;
    default:
        return SLICE_NULL;
    }
}

bool limits_admit(struct step *s, struct step_request *r)
{
    struct slice id = growing_group(r);
    const struct group *g = id.p ? group_find(s->gs, id) : NULL;
    size_t bytes = 0;

    if (r->api == API_OffsetCommit)
        bytes = commit_growth(g, r);
    else if (r->api == API_JoinGroup && (!g || !g->consumer || group_is_empty(g)))
        bytes = join_growth(g, r);
    else if (r->api == API_SyncGroup && g && !g->consumer)
        bytes = sync_growth(g, r->in);
    if (r->api == API_JoinGroup && exceeds_record(s->gs, g, bytes)) {
        group_refuse(r, E_GROUP_MAX_SIZE_REACHED);
    } else if (!group_may_grow(s->gs, g, bytes)) {
        s->fx->no_memory_for = id;
        group_refuse(r, E_COORDINATOR_NOT_AVAILABLE);
    } else {
        return true;
    }
    group_respond(s, r);
    return false;
}

/* ---- Groups of the new protocol: their topics ---- */

/* One step may compute a group's assignment or remove all its members. These limits keep it short, however much memory there is. */
enum { LISTS_WEIGHT_MAX = 200000, SUBSCRIPTIONS_MAX = 5000000, NAME_BYTES_PER_WEIGHT = 128 };

size_t topic_names_weight(const struct names *names)
{
    size_t bytes = 0;

    for (int32_t i = 0; i < names->n; i++)
        bytes += names->v[i].len;
    return (size_t)names->n + bytes / NAME_BYTES_PER_WEIGHT;
}

bool limits_allow_topics(const struct consumer_group *cg, size_t weight, size_t subscriptions)
{
    return (weight == 0 || (cg ? cg->lists_weight : 0) + weight <= LISTS_WEIGHT_MAX) &&
           (subscriptions == 0 || (cg ? cg->subscriptions : 0) + subscriptions <= SUBSCRIPTIONS_MAX);
}

bool limits_allow_subscription(struct step *s, const struct consumer_group *cg, const struct consumer *old,
                               const struct names *topics)
{
    bool shared = cg && map_get(&cg->lists, topic_names_key(&s->fx->arena, topics));
    size_t freed = old && old->list && old->list->members == 1 ? topic_names_weight(&old->topics) : 0;

    return limits_allow_topics(cg, shared ? 0 : growth_between(freed, topic_names_weight(topics)),
                               growth_between(old ? (size_t)old->topics.n : 0, (size_t)topics->n));
}

/* ---- Groups of the new protocol: from the records ---- */

/* A step that writes a member's record may add a subscription, so the usual limits apply. Other steps mostly move partitions between
 * members, which must go on in a large group and when memory is full. They can add the new partitions of a topic, too, so they stop at
 * one and a half times the total limit. A record counts in full even if it replaces an older one. */
void limits_review(struct step *s, struct step_request *r)
{
    struct slice id = growing_group(r);
    struct groups *gs = s->gs;
    struct growth growth = {0};
    bool has_member = false;

    if (s->too_many_topics) {
        groups_appended(gs, s->fx, E_GROUP_MAX_SIZE_REACHED, s->now);
        return;
    }
    for (int32_t i = 0; id.p && i < s->fx->records.n; i++) {
        const struct batch_record *record = &s->fx->records.v[i];
        int type = get_be16(record->key.p);

        if (type >= CONSUMER_GROUP_RECORD && record->value.p) {
            growth.bytes += record->key.len + RECORD_FACTOR * record->value.len;
            has_member |= type == CONSUMER_MEMBER_RECORD;
        }
    }
    if (has_member
            ? group_may_grow(gs, group_find(gs, id), growth.bytes)
            : growth_fits(growth, heap_used(gs->heap), gs->config.memory_max + gs->config.memory_max / 2))
        return;
    s->fx->no_memory_for = id;
    groups_appended(gs, s->fx, E_COORDINATOR_NOT_AVAILABLE, s->now);
}
