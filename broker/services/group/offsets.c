#include "base/check.h"
#include "base/time.h"
#include "broker/services/group/group_internal.h"
#include "broker/services/step/java_hash.h"
#include "metadata/kinds/deleted_topics.h"
#include "proto/records/OffsetCommit.h"
#include "proto/schema/DeleteGroups.h"
#include "proto/schema/OffsetCommit.h"
#include "proto/schema/OffsetDelete.h"
#include "proto/schema/OffsetFetch.h"

/* Decides OffsetCommit, OffsetFetch, OffsetDelete and DeleteGroups. Deletes offsets that have expired or
 * whose topic was deleted. Each change is written as a record; committed.c applies the records of offsets. */

enum { STEP_RECORDS = 1000 /* approximate limit on the tombstones of one step, so that it stays short */ };
enum { STEP_BYTES = 1 << 20 /* limit on the total size of the groups that one step of expiry scans */ };

static void record_deletion(struct step *s, const struct group *g, struct slice topic, int32_t partition)
{
    struct OffsetCommitKey key = {.group = g->id, .topic = topic, .partition = partition};

    group_record_add(s, OFFSET_COMMIT_RECORD, &key, 0, NULL);
}

/* Returns true if an open transaction commits an offset for a later topic of the same name. */
static bool has_pending_for_other_topic(const struct committed *c, struct uuid topic_id)
{
    for (const struct pending *p = c->pending; p; p = p->next)
        if (is_other_topic(p->commit->topic_id, topic_id))
            return true;
    return false;
}

/* Saves and deletes one offset of a deleted topic. A tombstone also removes the partition's pending offsets,
 * so nothing happens if one of those is for a later topic with the same name. */
static void delete_topic_offset(struct step *s, const struct group *g, struct slice topic,
                                struct uuid topic_id, const struct committed *c)
{
    if (has_pending_for_other_topic(c, topic_id))
        return;
    struct SavedOffsetValue saved = {.offset = -1, .metadata = SLICE(""), .pending_offset = -1};

    if (c->count > 0) {
        saved.offset = c->offset;
        saved.metadata = c->metadata;
    }
    for (const struct pending *p = c->pending; p; p = p->next)
        saved.pending_offset = max(saved.pending_offset, p->commit->offset);
    saved_offsets_record(s, g, topic_id, committed_partition(c), &saved);
    record_deletion(s, g, topic, committed_partition(c));
}

/* ---- OffsetCommit ---- */

static bool lowers_an_offset(const struct group *g, const struct OffsetCommitRequest *in)
{
    each (t, in->topics) {
        each (partition, t->partitions) {
            const struct committed *c = committed_find(g, t->name, partition->partition_index);

            if (c && c->count > 0 && partition->committed_offset < c->offset)
                return true;
        }
    }
    return false;
}

struct commit_order commit_order_unknown(const struct step *s)
{
    return (struct commit_order){.connected_ns = s->now.ms * NS_PER_MS, .unknown = true};
}

/* A client gives up a silent connection and commits on a new one, but its kernel goes on sending what the old
 * connection had queued. Such a late commit looks like that of a member that seeks backwards and uses several
 * connections. Closing the connection tells the two apart: only a client that still wants the commit sends it
 * again, on a new connection. An error alone wouldn't do, because the retry might use the old connection. */
enum err offsets_check_order(const struct group *g, struct step_request *r, struct commit_order *order)
{
    bool is_old = r->connected_ns < order->connected_ns;

    if (r->producer) /* a transaction commits on the producer's connection, not on the member's */
        return E_OK;
    r->overtaken = is_old && lowers_an_offset(g, r->in);
    if (r->overtaken)
        return E_NOT_COORDINATOR;
    if (!is_old || order->unknown)
        *order = (struct commit_order){.connected_ns = r->connected_ns};
    return E_OK;
}

/* Checks whether the sender of an OffsetCommit may commit for the group. `g` is NULL for an unknown group. A
 * consumer that assigns partitions to itself commits without a generation, and that commit creates the
 * group. */
static enum err check_commit(struct step *s, struct group *g, struct step_request *r)
{
    const struct OffsetCommitRequest *in = r->in;
    const bool has_generation = in->generation_id_or_member_epoch >= 0;
    const bool names_member = has_generation || in->member_id.len > 0 || in->group_instance_id.p;

    if (!g && !has_generation)
        return E_OK;
    if (!g)
        return r->version >= 9 ? E_GROUP_ID_NOT_FOUND : E_ILLEGAL_GENERATION;
    if (!g->type->check_commit)
        return E_GROUP_ID_NOT_FOUND;
    if (r->producer && !names_member)
        return E_OK; /* old clients don't name the member in a transaction */
    return g->type->check_commit(s, g, r);
}

/* Adds the record that commits one partition's offset. `expire_ms` is when the offset expires, which only
 * requests up to version 4 can set; otherwise it is -1. */
static enum err commit_partition_offset(struct step *s, const struct OffsetCommitRequest *in,
                                        const struct OffsetCommitRequest_OffsetCommitRequestTopic *topic,
                                        const struct OffsetCommitRequest_OffsetCommitRequestPartition *p,
                                        int64_t expire_ms)
{
    struct OffsetCommitKey key = {
        .group = in->group_id, .topic = topic->name, .partition = p->partition_index};
    size_t most = (size_t)s->gs->config.offset_metadata_max_bytes;
    struct OffsetCommitValue value;

    /* Despite the setting's name, Kafka counts the characters of a Java String, and not bytes. */
    if (p->committed_metadata.len > most && java_length(p->committed_metadata) > most)
        return E_OFFSET_METADATA_TOO_LARGE;
    proto_defaults(&OffsetCommitValue_type, &value);
    value.offset = p->committed_offset;
    value.leader_epoch = p->committed_leader_epoch;
    if (p->committed_metadata.p)
        value.metadata = p->committed_metadata;
    value.commit_timestamp = s->now.wall_ms;
    value.expire_timestamp = expire_ms;
    value.topic_id = topic->topic_id;
    const int value_version = expire_ms == -1 ? 4 : 1; /* only version 1 has the expiry time */
    group_record_add(s, OFFSET_COMMIT_RECORD, &key, value_version, &value);
    return E_OK;
}

/* Returns the expiry time for a request's retention time, or -1 if it has none. */
static int64_t expires_ms(int64_t now_ms, int64_t retention_ms)
{
    if (retention_ms == -1)
        return -1;
    return retention_ms > INT64_MAX - now_ms ? INT64_MAX : now_ms + retention_ms;
}

/* Saves and deletes the offsets that a commit would overwrite, if those belong to a deleted topic of the same
 * name. Usually the ticks after the deletion have done that already. */
static void save_overwritten_offsets(struct step *s, const struct group *g,
                                     const struct OffsetCommitRequest *in)
{
    each (t, in->topics)
        each (partition, t->partitions) {
            const struct committed *c = committed_find(g, t->name, partition->partition_index);

            if (c && is_other_topic(c->topic_id, t->topic_id) && offsets_are_worth_saving(s->gs, c->topic_id))
                delete_topic_offset(s, g, t->name, c->topic_id, c);
        }
}

void offsets_commit(struct step *s, struct step_request *r)
{
    const struct OffsetCommitRequest *in = r->in;
    struct OffsetCommitResponse *out = r->out;
    struct group *g = group_find(s->gs, in->group_id);
    enum err err = check_commit(s, g, r);
    int64_t expire_ms = expires_ms(s->now.wall_ms, in->retention_time_ms);

    if (err) {
        group_refuse(r, err);
        group_respond(s, r);
        return;
    }
    save_overwritten_offsets(s, g, in);
    if (s->fx->records.n > 0) { /* those records need their own batch, outside the commit's transaction */
        list_add(&s->fx->again, &r->link);
        return;
    }
    PROTO_ARRAY_NEW(r->arena, OffsetCommitResponse_OffsetCommitResponseTopic, out->topics, in->topics.n);
    for (int32_t i = 0; i < in->topics.n; i++) {
        const struct OffsetCommitRequest_OffsetCommitRequestTopic *from = &in->topics.v[i];
        struct OffsetCommitResponse_OffsetCommitResponseTopic *to = &out->topics.v[i];
        to->name = from->name;
        to->topic_id = from->topic_id;
        if (image_deleted_topic(s->gs->image, from->topic_id)) /* the deletion has overtaken this commit */
            groups_check_deleted_topic(s->gs, from->name, from->topic_id);
        PROTO_ARRAY_NEW(r->arena, OffsetCommitResponse_OffsetCommitResponsePartition, to->partitions,
                        from->partitions.n);
        for (int32_t j = 0; j < from->partitions.n; j++) {
            to->partitions.v[j].partition_index = from->partitions.v[j].partition_index;
            to->partitions.v[j].error_code =
                err_wire(commit_partition_offset(s, in, from, &from->partitions.v[j], expire_ms));
        }
    }
    if (r->producer)
        s->fx->producer = *r->producer;
    group_respond_committed(s, r);
}

/* ---- OffsetFetch ---- */

typedef struct OffsetFetchResponse_OffsetFetchResponsePartitions fetched_partition;

/* Fills in one partition of an OffsetFetch response. `c` is NULL if nothing is committed. A client that asks
 * for `stable` offsets gets an error, and retries, while an open transaction may still change the offset. */
static void fill_fetched_partition(struct arena *a, const struct committed *c, bool stable,
                                   fetched_partition *to)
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

/* Returns the id of the topic that has this name now, or zero. Offsets of earlier topics with the name may
 * still be stored, if this partition of __consumer_offsets had no leader when those topics were deleted. */
static struct uuid topic_id_by_name(const struct groups *gs, struct slice name)
{
    const struct image_topic *t = group_topic_by_name(gs, name);

    return t ? t->id : (struct uuid){{0}};
}

/* Responds to an OffsetFetch that names no topics, with all offsets that the group has committed. */
static void fetch_all_offsets(const struct groups *gs, struct arena *a, const struct group *g, bool stable,
                              struct OffsetFetchResponse_OffsetFetchResponseGroup *out)
{
    int32_t n = 0;

    PROTO_ARRAY_NEW(a, OffsetFetchResponse_OffsetFetchResponseTopics, out->topics,
                    g ? (int32_t)g->topics.count : 0);
    if (!g)
        return;
    map_each (struct topic_offsets, t, &g->topics) {
        struct OffsetFetchResponse_OffsetFetchResponseTopics *to = &out->topics.v[n];
        struct uuid id = topic_id_by_name(gs, t->name);
        int32_t i = 0;
        PROTO_ARRAY_NEW(a, OffsetFetchResponse_OffsetFetchResponsePartitions, to->partitions,
                        (int32_t)t->partitions.count);
        map_each (struct committed, c, &t->partitions) {
            if (c->count == 0 || is_other_topic(c->topic_id, id))
                continue;
            to->partitions.v[i].partition_index = committed_partition(c);
            fill_fetched_partition(a, c, stable, &to->partitions.v[i++]);
        }
        to->name = arena_copy(a, t->name);
        to->partitions.n = i;
        if (i > 0) /* otherwise the next topic reuses the entry */
            n++;
    }
    out->topics.n = n;
}

static void fetch_requested_offsets(const struct groups *gs, struct arena *a, const struct group *g,
                                    bool stable, const struct OffsetFetchRequest_OffsetFetchRequestGroup *in,
                                    struct OffsetFetchResponse_OffsetFetchResponseGroup *out)
{
    PROTO_ARRAY_NEW(a, OffsetFetchResponse_OffsetFetchResponseTopics, out->topics, in->topics.n);
    for (int32_t i = 0; i < in->topics.n; i++) {
        const struct OffsetFetchRequest_OffsetFetchRequestTopics *from = &in->topics.v[i];
        struct OffsetFetchResponse_OffsetFetchResponseTopics *to = &out->topics.v[i];
        struct uuid id = uuid_is_zero(from->topic_id) ? topic_id_by_name(gs, from->name) : from->topic_id;
        /* Checked once, so that a long unknown name isn't hashed again for each partition. */
        const bool has_offsets = g && map_get(&g->topics, from->name);
        to->name = from->name;
        to->topic_id = from->topic_id;
        PROTO_ARRAY_NEW(a, OffsetFetchResponse_OffsetFetchResponsePartitions, to->partitions,
                        from->partition_indexes.n);
        for (int32_t j = 0; j < from->partition_indexes.n; j++) {
            const struct committed *c =
                has_offsets ? committed_find(g, from->name, from->partition_indexes.v[j]) : NULL;
            const bool is_unstable = stable && c && c->pending;
            /* Hide the offset of a deleted topic, but still report an open transaction. */
            if (c && is_other_topic(c->topic_id, id) && !is_unstable)
                c = NULL;
            to->partitions.v[j].partition_index = from->partition_indexes.v[j];
            fill_fetched_partition(a, c, stable, &to->partitions.v[j]);
        }
    }
}

/* Adds a record without effect, so that the response waits until that record has committed. Only the current
 * leader can commit a record. So a broker that has lost leadership without knowing it can't return stale
 * offsets. The proof is that the followers fetch the record, so the caller skips this step if there are no
 * followers. */
static void prove_leadership(struct step *s, struct slice group)
{
    struct OffsetCommitKey key = {.group = group, .topic = SLICE(""), .partition = -1};

    group_record_add(s, OFFSET_COMMIT_RECORD, &key, 0, NULL);
}

void offsets_fetch(struct step *s, struct step_request *r)
{
    const struct OffsetFetchRequest *in = r->in;
    struct OffsetFetchResponse *out = r->out;

    if (in->require_stable && in->groups.n > 0 && !r->commits_alone)
        prove_leadership(s, in->groups.v[0].group_id);
    PROTO_ARRAY_NEW(r->arena, OffsetFetchResponse_OffsetFetchResponseGroup, out->groups, in->groups.n);
    for (int32_t i = 0; i < in->groups.n; i++) {
        const struct group *g = group_find(s->gs, in->groups.v[i].group_id);
        enum err err = E_OK;

        if (g && g->type->check_fetch)
            err = g->type->check_fetch(g, &in->groups.v[i]);
        out->groups.v[i].group_id = in->groups.v[i].group_id;
        out->groups.v[i].error_code = err_wire(err);
        if (err)
            continue;
        if (in->groups.v[i].topics.n < 0)
            fetch_all_offsets(s->gs, r->arena, g, in->require_stable, &out->groups.v[i]);
        else
            fetch_requested_offsets(s->gs, r->arena, g, in->require_stable, &in->groups.v[i],
                                    &out->groups.v[i]);
    }
    group_respond_committed(s, r);
}

/* ---- Subscriptions ---- */

/* Asks the group's type which offsets are in use. Free the result with subscription_drop(). */
static void subscription_read(const struct groups *gs, const struct group *g, struct subscription *to)
{
    *to = (struct subscription){.empty_since_ms = -1};
    arena_init(&to->arena, gs->heap, SIZE_MAX);
    map_init(&to->own, gs->heap, gs->seed);
    if (g->type->read_subscription)
        g->type->read_subscription(g, to);
}

/* If the subscriptions of a group of consumers are unknown, each topic counts as subscribed, so that no
 * offset in use is deleted. */
static bool is_subscribed(const struct subscription *sub, struct slice topic)
{
    return sub->topics ? map_get(sub->topics, topic) != NULL : sub->consumers;
}

static void subscription_drop(struct subscription *sub)
{
    map_drop(&sub->own);
    arena_drop(&sub->arena);
}

/* ---- Reading in steps ---- */

enum { SUBSCRIPTION_COST = 10 }; /* Decoding one member's subscription costs as much as reading 10 offsets. */

/* Returns the map's value at `place`, or the next one. Sets *same if the previous call returned that value,
 * too. */
static void *value_at(const struct map *m, struct walk_place *place, bool *same)
{
    uint32_t at = place->before;
    void *value = map_next(m, &at);

    *same = at == place->after;
    place->after = at;
    return value;
}

/* Lists the topics for which the group has offsets, but to which no member subscribes. That may decode each
 * member's subscription, so it counts as work in out->seen. */
static void find_left_over_topics(const struct groups *gs, const struct group *g, struct walked_offsets *out)
{
    struct subscription sub;

    out->facts.left_over = out->left_over;
    if (out->facts.members == 0 || g->topics.count == 0)
        return;
    subscription_read(gs, g, &sub);
    map_each (const struct topic_offsets, t, &g->topics)
        if (sub.topics && !is_subscribed(&sub, t->name) && out->facts.n_left_over < LEFT_OVER_MAX)
            out->left_over[out->facts.n_left_over++] = topic_id_by_name(gs, t->name);
    subscription_drop(&sub);
    out->seen = out->facts.members * SUBSCRIPTION_COST;
}

bool groups_walk_offsets(const struct groups *gs, struct offsets_walk *walk, int64_t now_ms,
                         struct walked_offsets *out)
{
    bool same;
    const struct group *g = value_at(&gs->by_id, &walk->group, &same);

    out->n = out->seen = 0;
    out->ends_group = false;
    if (!g)
        return false;
    if (!same) /* another group than in the previous call: begin at its first topic */
        walk->topic = (struct walk_place){0};
    const struct topic_offsets *t = value_at(&g->topics, &walk->topic, &same);
    out->group = g->id;
    if (!t) { /* all topics are read: report the facts about the group, and go on to the next group */
        walk->group.before = walk->group.after;
        out->ends_group = true;
        out->facts =
            (struct walked_group){.members = (int32_t)group_member_count(g),
                                  .chooses_partitions = !g->type->protocol_type(g).len,
                                  .rebalances = g->rebalances.count,
                                  .keeps_rebalancing = rebalances_keep_coming(&g->rebalances, now_ms),
                                  .restarting_ms = rebalances_restarting_ms(&g->rebalances, now_ms)};
        find_left_over_topics(gs, g, out);
        return true;
    }
    if (!same)
        walk->partition = 0;
    out->state = g->type->state(g);
    out->topic_id = topic_id_by_name(gs, t->name);
    const bool topic_exists = !uuid_is_zero(out->topic_id);
    const struct committed *c = NULL;
    while (topic_exists && out->seen < out->capacity) {
        c = map_next(&t->partitions, &walk->partition);
        if (!c)
            break;
        out->seen++;
        if (c->count > 0 && c->offset >= 0 && !is_other_topic(c->topic_id, out->topic_id))
            out->v[out->n++] =
                (struct partition_offset){committed_partition(c), c->offset, c->moved_ms, c->pace_ms};
    }
    if (!c) /* the topic is finished, so the next call reads the next topic */
        walk->topic.before = walk->topic.after;
    return true;
}

/* ---- OffsetDelete, DeleteGroups ---- */

/* OffsetDelete is allowed in a group with members only if these are consumers. For other members, such as
 * connectors, the coordinator can't tell which offsets are in use. */
static enum err delete_check(const struct group *g, const struct subscription *sub)
{
    return g->type->is_empty(g) || sub->consumers ? E_OK : E_NON_EMPTY_GROUP;
}

static void delete_requested_offsets(struct step *s, const struct group *g, const struct subscription *sub,
                                     const struct OffsetDeleteRequest_OffsetDeleteRequestTopic *from,
                                     struct arena *a,
                                     struct OffsetDeleteResponse_OffsetDeleteResponseTopic *to)
{
    bool is_in_use = is_subscribed(sub, from->name);

    to->name = from->name;
    PROTO_ARRAY_NEW(a, OffsetDeleteResponse_OffsetDeleteResponsePartition, to->partitions,
                    from->partitions.n);
    for (int32_t i = 0; i < from->partitions.n; i++) {
        int32_t partition = from->partitions.v[i].partition_index;
        to->partitions.v[i].partition_index = partition;
        if (is_in_use)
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

    if (in->group_id.len == 0 || !g || !g->type->check_commit) {
        const bool names_no_group = !g && in->group_id.len == 0;

        out->error_code = err_wire(names_no_group ? E_INVALID_GROUP_ID : E_GROUP_ID_NOT_FOUND);
        group_respond(s, r);
        return;
    }
    subscription_read(s->gs, g, &sub);
    const enum err err = delete_check(g, &sub);
    out->error_code = err_wire(err);
    if (!err)
        PROTO_ARRAY_NEW(r->arena, OffsetDeleteResponse_OffsetDeleteResponseTopic, out->topics, in->topics.n);
    for (int32_t i = 0; i < out->topics.n; i++)
        delete_requested_offsets(s, g, &sub, &in->topics.v[i], r->arena, &out->topics.v[i]);
    subscription_drop(&sub);
    group_respond_committed(s, r);
}

int64_t group_empty_since_ms(const struct groups *gs, const struct group *g)
{
    struct subscription sub;

    subscription_read(gs, g, &sub);
    subscription_drop(&sub);
    return sub.empty_since_ms;
}

bool group_record_deletion(struct step *s, const struct group *g, size_t max_bytes)
{
    size_t bytes = 0;

    if (!saved_offsets_delete_group(s, g->id, max_bytes))
        return false;
    map_each (struct topic_offsets, t, &g->topics)
        map_each (struct committed, c, &t->partitions) {
            if (bytes > max_bytes)
                return false;
            record_deletion(s, g, t->name, committed_partition(c));
            bytes += sizeof(struct batch_record) + g->id.len + t->name.len;
        }
    g->type->record_end(s, g);
    return true;
}

void groups_delete(struct step *s, struct step_request *r)
{
    const struct DeleteGroupsRequest *in = r->in;
    struct DeleteGroupsResponse *out = r->out;
    const struct group *g = group_find(s->gs, in->groups_names.v[0]);

    PROTO_ARRAY_NEW(r->arena, DeleteGroupsResponse_DeletableGroupResult, out->results, 1);
    out->results.v[0].group_id = in->groups_names.v[0];
    if (!g || !g->type->is_empty(g))
        out->results.v[0].error_code = err_wire(g ? E_NON_EMPTY_GROUP : E_GROUP_ID_NOT_FOUND);
    else if (g->type->defer_deletion && g->type->defer_deletion(s, g, r))
        return; /* the group's type responds later */
    else
        (void)group_record_deletion(s, g, SIZE_MAX);
    group_respond_committed(s, r);
}

/* ---- Expired offsets, deleted topics ---- */

bool step_is_full(const struct step *s)
{
    return s->fx->records.n >= STEP_RECORDS;
}

/* An offset's own expiry time wins. Otherwise the retention counts from when the group became empty, or from
 * the commit if the group has no such time. */
static bool is_expired(const struct step *s, const struct subscription *sub, const struct committed *c)
{
    int64_t from = sub->empty_since_ms != -1 ? sub->empty_since_ms : c->commit_ms;

    if (c->expire_ms != -1)
        return s->now.wall_ms >= c->expire_ms;
    return s->now.wall_ms - from >= s->gs->config.offsets_retention_ms;
}

/* Deletes a group's expired offsets, up to the limit of one step. Returns true if the group has no offsets
 * left. */
static bool expire_group_offsets(struct step *s, const struct group *g)
{
    struct subscription sub;
    bool deletes_all = true;

    subscription_read(s->gs, g, &sub);
    if (!sub.may_expire) {
        subscription_drop(&sub);
        return false;
    }
    map_each (struct topic_offsets, t, &g->topics) {
        const bool has_subscribers = is_subscribed(&sub, t->name);

        map_each (struct committed, c, &t->partitions) {
            const bool is_in_use = has_subscribers || c->pending;

            if (is_in_use || !is_expired(s, &sub, c) || step_is_full(s))
                deletes_all = false;
            else
                record_deletion(s, g, t->name, committed_partition(c));
        }
    }
    subscription_drop(&sub);
    return deletes_all;
}

/* Deletes expired offsets, up to the limit of one step. Returns true when all groups have been checked. */
bool offsets_expire(struct step *s)
{
    uint32_t from = s->gs->check_from;
    size_t bytes = 0;
    struct group *g;

    while ((g = map_next(&s->gs->by_id, &s->gs->check_from))) {
        if (expire_group_offsets(s, g) && g->type->is_empty(g))
            g->type->record_end(s, g);
        if (step_is_full(s)) {
            s->gs->check_from = from; /* the group may have more expired offsets */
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

void offsets_delete_topic(struct step *s, struct slice topic, struct uuid topic_id, bool by_name)
{
    each_in_ring(t, map_get(&s->gs->by_topic, topic)) map_each (struct committed, c, &t->partitions)
    {
        const struct uuid id = c->count > 0 ? c->topic_id : c->pending->commit->topic_id;
        /* Spare the offsets of a later topic with the same name. */
        const bool is_of_topic = by_name ? !is_other_topic(id, topic_id) : uuid_eq(id, topic_id);

        if (step_is_full(s))
            return;
        if (is_of_topic)
            delete_topic_offset(s, t->group, topic, topic_id, c);
    }
}
