#include "base/check.h"
#include "broker/group/group_internal.h"
#include "broker/group/java_hash.h"

/* Decides OffsetCommit, OffsetFetch, OffsetDelete and DeleteGroups. Deletes offsets that have expired or whose
 * topic was deleted. Each change is written as a record; committed.c applies the records of offsets. */

enum { STEP_RECORDS = 1000 /* about as much as one step of expiry deletes, so that it stays short */ };
enum { STEP_BYTES = 1 << 20 /* and the size of the groups that it looks at */ };

static void record_deletion(struct step *s, const struct group *g, struct slice topic, int32_t partition)
{
    struct OffsetCommitKey key = {.group = g->id, .topic = topic, .partition = partition};

    group_record_add(s, OFFSET_COMMIT_RECORD, &key, 0, NULL);
}

/* ---- OffsetCommit ---- */

/* A commit may have an older epoch of the member if the member already had the partitions in that epoch. */
static enum err consumer_commit_check(const struct step *s, const struct consumer_group *cg,
                                      const struct step_request *r)
{
    const struct OffsetCommitRequest *in = r->in;
    const struct consumer *m = map_get(&cg->members, in->member_id);
    enum err stale = r->producer || (m && m->classic) ? E_ILLEGAL_GENERATION : E_STALE_MEMBER_EPOCH;

    if (in->generation_id_or_member_epoch < 0 && cg->members.count == 0)
        return E_OK;
    if (!m)
        return E_UNKNOWN_MEMBER_ID;
    if (r->version < 9 && !m->classic && !r->producer)
        return E_UNSUPPORTED_VERSION;
    if (in->generation_id_or_member_epoch >= m->epoch)
        return in->generation_id_or_member_epoch == m->epoch ? E_OK : stale;
    for (int32_t i = 0; i < in->topics.n; i++) {
        const struct image_topic *t = group_topic_by_name(s->gs, in->topics.v[i].name);
        for (int32_t j = 0; t && j < in->topics.v[i].partitions.n; j++) {
            int32_t partition = in->topics.v[i].partitions.v[j].partition_index;
            const struct assigned *has = assignment_find(m->assigned, t->id, partition);
            if (!has)
                has = assignment_find(m->revoking, t->id, partition);
            if (!has || in->generation_id_or_member_epoch < has->epoch)
                return stale;
        }
        if (!t)
            return stale;
    }
    return E_OK;
}

/* A consumer that assigns partitions to itself commits without a generation. It may do so while its group has
 * no members. */
static enum err commit_check(struct step *s, struct group *g, const struct step_request *r)
{
    const struct OffsetCommitRequest *in = r->in;
    struct member *m;
    int32_t generation = in->generation_id_or_member_epoch;
    bool nobody = generation < 0 && in->member_id.len == 0 && !in->group_instance_id.p;
    enum err err;

    if (!g)
        return generation < 0 ? E_OK : r->version >= 9 ? E_GROUP_ID_NOT_FOUND : E_ILLEGAL_GENERATION;
    if (nobody && r->producer)
        return E_OK; /* old clients don't name the member in a transaction */
    if (g->consumer)
        return consumer_commit_check(s, g->consumer, r);
    if (generation < 0 && g->state == GROUP_EMPTY)
        return E_OK;
    if (nobody)
        return E_UNKNOWN_MEMBER_ID;
    err = classic_member_find(g, in->member_id, in->group_instance_id, &m);
    if (err)
        return err;
    if (generation != g->generation)
        return E_ILLEGAL_GENERATION;
    if (r->producer) /* a transaction may commit offsets while the group rebalances */
        return E_OK;
    if (g->state == GROUP_COMPLETING_REBALANCE)
        return E_REBALANCE_IN_PROGRESS;
    classic_heard(s, g, m);
    return E_OK;
}

/* expire_ms: when the offset expires, which requests up to version 4 can say; else -1. */
static enum err commit_one(struct step *s, const struct OffsetCommitRequest *in,
                           const struct OffsetCommitRequest_OffsetCommitRequestTopic *topic,
                           const struct OffsetCommitRequest_OffsetCommitRequestPartition *p,
                           int64_t expire_ms)
{
    struct OffsetCommitKey key = {
        .group = in->group_id, .topic = topic->name, .partition = p->partition_index};
    size_t most = (size_t)s->gs->config.offset_metadata_max_bytes;
    struct OffsetCommitValue value;

    if (p->committed_metadata.len > most && java_length(p->committed_metadata) > most)
        return E_OFFSET_METADATA_TOO_LARGE; /* "bytes" are a String's characters in Kafka */
    proto_defaults(&OffsetCommitValue_type, &value);
    value.offset = p->committed_offset;
    value.leader_epoch = p->committed_leader_epoch;
    if (p->committed_metadata.p)
        value.metadata = p->committed_metadata;
    value.commit_timestamp = s->now.wall_ms;
    value.expire_timestamp = expire_ms;
    value.topic_id = topic->topic_id;
    group_record_add(s, OFFSET_COMMIT_RECORD, &key, expire_ms == -1 ? 4 : 1, &value);
    return E_OK;
}

/* -1: the request doesn't say when the offset expires. */
static int64_t expires_ms(int64_t now_ms, int64_t retention_ms)
{
    if (retention_ms == -1)
        return -1;
    return retention_ms > INT64_MAX - now_ms ? INT64_MAX : now_ms + retention_ms;
}

void offsets_commit(struct step *s, struct step_request *r)
{
    const struct OffsetCommitRequest *in = r->in;
    struct OffsetCommitResponse *out = r->out;
    enum err err = commit_check(s, group_find(s->gs, in->group_id), r);
    int64_t expire_ms = expires_ms(s->now.wall_ms, in->retention_time_ms);

    if (err) {
        group_refuse(r, err);
        group_respond(s, r);
        return;
    }
    PROTO_ARRAY_NEW(r->arena, OffsetCommitResponse_OffsetCommitResponseTopic, out->topics, in->topics.n);
    for (int32_t i = 0; i < in->topics.n; i++) {
        const struct OffsetCommitRequest_OffsetCommitRequestTopic *from = &in->topics.v[i];
        struct OffsetCommitResponse_OffsetCommitResponseTopic *to = &out->topics.v[i];
        to->name = from->name;
        to->topic_id = from->topic_id;
        PROTO_ARRAY_NEW(r->arena, OffsetCommitResponse_OffsetCommitResponsePartition, to->partitions,
                        from->partitions.n);
        for (int32_t j = 0; j < from->partitions.n; j++) {
            to->partitions.v[j].partition_index = from->partitions.v[j].partition_index;
            to->partitions.v[j].error_code =
                err_wire(commit_one(s, in, from, &from->partitions.v[j], expire_ms));
        }
    }
    if (r->producer)
        s->fx->producer = *r->producer;
    group_respond_committed(s, r);
}

/* ---- OffsetFetch ---- */

typedef struct OffsetFetchResponse_OffsetFetchResponsePartitions fetched_partition;

/* c == NULL: nothing is committed. stable: the client wants to wait for open transactions. */
static void fetched_fill(struct arena *a, const struct committed *c, bool stable, fetched_partition *to)
{
    to->committed_offset = -1;
    to->metadata = SLICE("");
    if (stable && c && c->pending) {
        to->error_code = err_wire(E_UNSTABLE_OFFSET_COMMIT);
    } else if (c && c->count > 0) {
        to->committed_offset = c->offset;
        to->metadata = arena_copy(a, c->metadata);
        to->committed_leader_epoch = c->leader_epoch;
    }
}

/* True if the offset was committed for an earlier topic of the same name, which has been deleted. */
static bool other_topic(struct uuid have, struct uuid asked)
{
    return !uuid_is_zero(have) && !uuid_is_zero(asked) && !uuid_eq(have, asked);
}

/* The id of the topic that has this name now; zero: there is none. Offsets for earlier ones may still be here,
 * because this partition had no leader when their topic was deleted. */
static struct uuid id_by_name(const struct groups *gs, struct slice name)
{
    const struct image_topic *t = group_topic_by_name(gs, name);

    return t ? t->id : (struct uuid){{0}};
}

static void fetch_all(const struct groups *gs, struct arena *a, const struct group *g, bool stable,
                      struct OffsetFetchResponse_OffsetFetchResponseGroup *out)
{
    int32_t n = 0;

    PROTO_ARRAY_NEW(a, OffsetFetchResponse_OffsetFetchResponseTopics, out->topics,
                    g ? (int32_t)g->topics.count : 0);
    if (!g)
        return;
    map_each (struct topic_offsets, t, &g->topics) {
        struct OffsetFetchResponse_OffsetFetchResponseTopics *to = &out->topics.v[n];
        struct uuid id = id_by_name(gs, t->name);
        int32_t i = 0;
        PROTO_ARRAY_NEW(a, OffsetFetchResponse_OffsetFetchResponsePartitions, to->partitions,
                        (int32_t)t->partitions.count);
        map_each (struct committed, c, &t->partitions) {
            if (c->count == 0 || other_topic(c->topic_id, id))
                continue;
            to->partitions.v[i].partition_index = committed_partition(c);
            fetched_fill(a, c, stable, &to->partitions.v[i++]);
        }
        to->name = arena_copy(a, t->name);
        to->partitions.n = i;
        n += i > 0;
    }
    out->topics.n = n;
}

static void fetch_some(const struct groups *gs, struct arena *a, const struct group *g, bool stable,
                       const struct OffsetFetchRequest_OffsetFetchRequestGroup *in,
                       struct OffsetFetchResponse_OffsetFetchResponseGroup *out)
{
    PROTO_ARRAY_NEW(a, OffsetFetchResponse_OffsetFetchResponseTopics, out->topics, in->topics.n);
    for (int32_t i = 0; i < in->topics.n; i++) {
        const struct OffsetFetchRequest_OffsetFetchRequestTopics *from = &in->topics.v[i];
        struct OffsetFetchResponse_OffsetFetchResponseTopics *to = &out->topics.v[i];
        struct uuid id = uuid_is_zero(from->topic_id) ? id_by_name(gs, from->name) : from->topic_id;
        bool any = g && map_get(&g->topics, from->name); /* a long name isn't hashed for each partition */
        to->name = from->name;
        to->topic_id = from->topic_id;
        PROTO_ARRAY_NEW(a, OffsetFetchResponse_OffsetFetchResponsePartitions, to->partitions,
                        from->partition_indexes.n);
        for (int32_t j = 0; j < from->partition_indexes.n; j++) {
            const struct committed *c =
                any ? committed_find(g, from->name, from->partition_indexes.v[j]) : NULL;
            if (c && other_topic(c->topic_id, id) && !(stable && c->pending))
                c = NULL;
            to->partitions.v[j].partition_index = from->partition_indexes.v[j];
            fetched_fill(a, c, stable, &to->partitions.v[j]);
        }
    }
}

/* A member of the new protocol sends its epoch, and learns here that it has missed one. */
static enum err fetch_check(const struct group *g,
                            const struct OffsetFetchRequest_OffsetFetchRequestGroup *in)
{
    const struct consumer *m;

    if (!g || !g->consumer || (!in->member_id.p && in->member_epoch < 0))
        return E_OK;
    m = in->member_id.p ? map_get(&g->consumer->members, in->member_id) : NULL;
    if (!m)
        return E_UNKNOWN_MEMBER_ID;
    return in->member_epoch == m->epoch ? E_OK : E_STALE_MEMBER_EPOCH;
}

/* Adds a record that changes nothing, and the answer waits until it has committed. Only the partition's
 * leader can commit it. So a broker that was replaced without knowing it can't answer with old offsets. */
static void prove_leadership(struct step *s, struct slice group)
{
    struct OffsetCommitKey key = {.group = group, .topic = SLICE(""), .partition = -1};

    group_record_add(s, OFFSET_COMMIT_RECORD, &key, 0, NULL);
}

void offsets_fetch(struct step *s, struct step_request *r)
{
    const struct OffsetFetchRequest *in = r->in;
    struct OffsetFetchResponse *out = r->out;

    if (in->require_stable && in->groups.n > 0)
        prove_leadership(s, in->groups.v[0].group_id);
    PROTO_ARRAY_NEW(r->arena, OffsetFetchResponse_OffsetFetchResponseGroup, out->groups, in->groups.n);
    for (int32_t i = 0; i < in->groups.n; i++) {
        const struct group *g = group_find(s->gs, in->groups.v[i].group_id);
        enum err err = fetch_check(g, &in->groups.v[i]);
        out->groups.v[i].group_id = in->groups.v[i].group_id;
        out->groups.v[i].error_code = err_wire(err);
        if (err)
            continue;
        if (in->groups.v[i].topics.n < 0)
            fetch_all(s->gs, r->arena, g, in->require_stable, &out->groups.v[i]);
        else
            fetch_some(s->gs, r->arena, g, in->require_stable, &in->groups.v[i], &out->groups.v[i]);
    }
    group_respond_committed(s, r);
}

/* ---- Reading in steps ---- */

/* The value at that place, or the next one. *same: the last call returned it, too. */
static void *value_at(const struct map *m, struct walk_place *place, bool *same)
{
    uint32_t at = place->before;
    void *value = map_next(m, &at);

    *same = at == place->after;
    place->after = at;
    return value;
}

bool groups_walk_offsets(const struct groups *gs, struct offsets_walk *walk, struct walked_offsets *out)
{
    bool same;
    const struct group *g = value_at(&gs->by_id, &walk->group, &same);
    const struct topic_offsets *t;
    const struct committed *c = NULL;

    out->n = out->seen = 0;
    if (!g)
        return false;
    if (!same)
        walk->topic = (struct walk_place){0};
    t = value_at(&g->topics, &walk->topic, &same);
    if (!t) {
        walk->group.before = walk->group.after;
        return true;
    }
    if (!same)
        walk->partition = 0;
    out->group = g->id;
    out->state = group_state_name(g);
    out->topic_id = id_by_name(gs, t->name);
    while (!uuid_is_zero(out->topic_id) && out->seen < out->room &&
           (c = map_next(&t->partitions, &walk->partition))) {
        out->seen++;
        if (c->count > 0 && c->offset >= 0 && !other_topic(c->topic_id, out->topic_id))
            out->v[out->n++] = (struct partition_offset){committed_partition(c), c->offset};
    }
    if (!c)
        walk->topic.before = walk->topic.after;
    return true;
}

/* ---- Subscriptions ---- */

/* The topics that a group's members subscribe to. Their offsets aren't deleted and don't expire. */
struct subscription {
    struct arena arena;
    struct map own;
    const struct map *topics; /* by name */
    bool known;
    bool consumers; /* the group's members are consumers, and not connectors or others */
};

static void subscription_read(const struct groups *gs, const struct group *g, struct subscription *to)
{
    arena_init(&to->arena, gs->heap, SIZE_MAX);
    to->consumers = g->consumer || (g->protocol_type.p && slice_eq(g->protocol_type, SLICE("consumer")));
    to->known = group_subscription(gs, g, &to->arena, &to->own) || g->consumer;
    to->topics = g->consumer ? &g->consumer->topics : &to->own;
}

static bool subscribed(const struct subscription *sub, struct slice topic)
{
    return sub->known ? map_get(sub->topics, topic) != NULL : sub->consumers;
}

static void subscription_drop(struct subscription *sub)
{
    map_drop(&sub->own);
    arena_drop(&sub->arena);
}

/* ---- OffsetDelete, DeleteGroups ---- */

static enum err delete_check(const struct group *g, const struct subscription *sub)
{
    return group_is_empty(g) || sub->consumers ? E_OK : E_NON_EMPTY_GROUP;
}

static void delete_topic(struct step *s, const struct group *g, const struct subscription *sub,
                         const struct OffsetDeleteRequest_OffsetDeleteRequestTopic *from, struct arena *a,
                         struct OffsetDeleteResponse_OffsetDeleteResponseTopic *to)
{
    bool keep = subscribed(sub, from->name);

    to->name = from->name;
    PROTO_ARRAY_NEW(a, OffsetDeleteResponse_OffsetDeleteResponsePartition, to->partitions,
                    from->partitions.n);
    for (int32_t i = 0; i < from->partitions.n; i++) {
        int32_t partition = from->partitions.v[i].partition_index;
        to->partitions.v[i].partition_index = partition;
        if (keep)
            to->partitions.v[i].error_code = err_wire(E_GROUP_SUBSCRIBED_TO_TOPIC);
        else if (committed_find(g, from->name, partition))
            record_deletion(s, g, from->name, partition);
    }
}

void offsets_delete(struct step *s, struct step_request *r)
{
    const struct OffsetDeleteRequest *in = r->in;
    struct OffsetDeleteResponse *out = r->out;
    const struct group *g = group_find(s->gs, in->group_id);
    struct subscription sub;
    enum err err;

    if (in->group_id.len == 0 || !g) {
        out->error_code = err_wire(g || in->group_id.len ? E_GROUP_ID_NOT_FOUND : E_INVALID_GROUP_ID);
        group_respond(s, r);
        return;
    }
    subscription_read(s->gs, g, &sub);
    err = delete_check(g, &sub);
    out->error_code = err_wire(err);
    if (!err)
        PROTO_ARRAY_NEW(r->arena, OffsetDeleteResponse_OffsetDeleteResponseTopic, out->topics, in->topics.n);
    for (int32_t i = 0; i < out->topics.n; i++)
        delete_topic(s, g, &sub, &in->topics.v[i], r->arena, &out->topics.v[i]);
    subscription_drop(&sub);
    group_respond_committed(s, r);
}

void groups_delete(struct step *s, struct step_request *r)
{
    const struct DeleteGroupsRequest *in = r->in;
    struct DeleteGroupsResponse *out = r->out;

    PROTO_ARRAY_NEW(r->arena, DeleteGroupsResponse_DeletableGroupResult, out->results, in->groups_names.n);
    for (int32_t i = 0; i < in->groups_names.n; i++) {
        const struct group *g = group_find(s->gs, in->groups_names.v[i]);
        out->results.v[i].group_id = in->groups_names.v[i];
        if (!g || !group_is_empty(g)) {
            out->results.v[i].error_code = err_wire(g ? E_NON_EMPTY_GROUP : E_GROUP_ID_NOT_FOUND);
            continue;
        }
        map_each (struct topic_offsets, t, &g->topics)
            map_each (struct committed, c, &t->partitions)
                record_deletion(s, g, t->name, committed_partition(c));
        group_record_end(s, g);
    }
    group_respond_committed(s, r);
}

/* ---- Old offsets, deleted topics ---- */

static bool is_full(const struct step_effects *fx)
{
    return fx->records.n >= STEP_RECORDS;
}

/* An empty group's offsets age from the moment when it became empty. */
static bool is_old(const struct step *s, const struct group *g, const struct committed *c)
{
    int64_t from = c->commit_ms;

    if (c->expire_ms != -1)
        return s->now.wall_ms >= c->expire_ms;
    if (g->protocol_type.p && g->state == GROUP_EMPTY && g->state_since_ms != -1)
        from = g->state_since_ms;
    return s->now.wall_ms - from >= s->gs->config.offsets_retention_ms;
}

/* Deletes a group's expired offsets, but not more than one step may. true: no offsets are left. */
static bool expire_topics(struct step *s, const struct group *g)
{
    struct subscription sub;
    bool all = true;

    if (!g->consumer && g->state != GROUP_EMPTY && g->state != GROUP_STABLE)
        return false;
    subscription_read(s->gs, g, &sub);
    if (g->state == GROUP_STABLE && !sub.known)
        all = false;
    else
        map_each (struct topic_offsets, t, &g->topics) {
            bool keep = subscribed(&sub, t->name);
            map_each (struct committed, c, &t->partitions) {
                if (keep || c->pending || !is_old(s, g, c) || is_full(s->fx))
                    all = false;
                else
                    record_deletion(s, g, t->name, committed_partition(c));
            }
        }
    subscription_drop(&sub);
    return all;
}

bool offsets_expire(struct step *s)
{
    uint32_t from = s->gs->check_from;
    size_t bytes = 0;
    struct group *g;

    while ((g = map_next(&s->gs->by_id, &s->gs->check_from))) {
        if (expire_topics(s, g) && group_is_empty(g))
            group_record_end(s, g);
        if (is_full(s->fx)) {
            s->gs->check_from = from; /* it may have more */
            return false;
        }
        bytes += sizeof(*g) + heap_used(g->heap) + heap_used(g->offsets_heap);
        if (bytes > STEP_BYTES)
            return false;
        from = s->gs->check_from;
    }
    s->gs->check_from = 0;
    return true;
}

/* Returns true if an open transaction commits an offset for a later topic of the same name. */
static bool pending_for_another(const struct committed *c, struct uuid topic_id)
{
    for (const struct pending *p = c->pending; p; p = p->next)
        if (other_topic(p->commit->topic_id, topic_id))
            return true;
    return false;
}

void offsets_delete_topic(struct step *s, struct slice topic, struct uuid topic_id)
{
    const struct topic_offsets *oldest = map_get(&s->gs->by_topic, topic), *t = oldest;

    if (!t)
        return;
    do {
        map_each (struct committed, c, &t->partitions) {
            const struct committed *of = c->count > 0 ? c : c->pending->commit;
            if (other_topic(of->topic_id, topic_id) || pending_for_another(c, topic_id))
                continue;
            if (is_full(s->fx))
                return;
            record_deletion(s, t->group, topic, committed_partition(c));
        }
        t = container_of(t->same_topic.next, struct topic_offsets, same_topic);
    } while (t != oldest);
}
