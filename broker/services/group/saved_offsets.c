/* Keeps the offsets that groups had in a deleted topic, and gives them back when the topic is undeleted.
 *
 * The offsets of a deleted topic are deleted, as in Kafka. But the same batch saves each offset in a
 * SavedOffset record, whose key has the topic's id. One record for all partitions could exceed
 * max.message.bytes. In memory, the saved offsets are the committed offsets of a second struct groups,
 * groups.saved, in which a topic's id takes the place of its name. No request looks at those groups.
 * Their offsets never expire, so the field expire_ms has the record's pendingOffset.
 *
 * Always: 1. While a topic can be undeleted, none of its offsets is overwritten before it is saved.
 *         2. A saved offset is deleted when its topic can't be undeleted any more, or when an operator deletes
 *            its group. A group that expires keeps its saved offsets.
 *         3. Saved offsets count in their owner's account, and leave room for the owner's other state. */
#include "base/text/text.h"
#include "broker/services/group/group_internal.h"
#include "broker/services/group/share_hooks.h"
#include "metadata/kinds/deleted_topics.h"
#include "net/client_log.h"
#include "proto/records/SavedOffset.h"
#include "proto/schema/UndeleteOffsets.h"

/* Returns the name under which groups.saved has the topic. The name points into *id. */
static struct slice saved_name(const struct uuid *id)
{
    return slice_of(id->b, sizeof(id->b));
}

static struct uuid id_of_saved(const struct topic_offsets *t)
{
    struct uuid id;

    memcpy(id.b, t->name.p, sizeof(id.b));
    return id;
}

static const struct topic_offsets *find_saved_topic(const struct groups *gs, struct uuid topic_id)
{
    return gs->saved ? map_get(&gs->saved->by_topic, saved_name(&topic_id)) : NULL;
}

bool saved_offsets_exist(const struct groups *gs, struct uuid topic_id)
{
    return find_saved_topic(gs, topic_id) != NULL;
}

bool group_has_saved_offsets(const struct groups *gs, struct slice group, struct uuid topic_id)
{
    const struct group *saved = gs->saved ? group_find(gs->saved, group) : NULL;

    return saved && map_get(&saved->topics, saved_name(&topic_id));
}

bool offsets_are_worth_saving(const struct groups *gs, struct uuid topic_id)
{
    return image_deleted_topic(gs->image, topic_id) || group_topic_by_id(gs, topic_id);
}

/* ---- Saving ---- */

static void warn_of_unsaved_offsets(struct step *s, const struct group *g)
{
    struct arena *a = &s->fx->arena;
    char group[CLIENT_NAME_MAX];

    if (s->fx->events.n > 0) /* one step may drop a thousand offsets */
        return;
    *vector_add(a->heap, &s->fx->events) = (struct event){
        .kind = EVENT_GROUP,
        .is_warning = true,
        .text = arena_printf(a,
                             "group %s won't get its offsets back if a deleted topic is undeleted, because "
                             "memory for groups is short; see `weir accounts`",
                             client_name_text(group, g->id)),
        .group = arena_copy(a, slice_head(g->id, EVENT_NAME_BYTES + 1)),
        .streak = event_key(0, SLICE("unsaved offsets"))};
}

void saved_offsets_record(struct step *s, const struct group *g, struct uuid topic_id, int32_t partition,
                          const struct SavedOffsetValue *value)
{
    const struct SavedOffsetKey key = {.group = g->id, .topic_id = topic_id, .partition = partition};

    if (!offsets_are_worth_saving(s->gs, topic_id))
        return;
    if (owner_has_spare_memory(g->owner, heap_used(s->gs->heap), s->gs->config.memory_max))
        group_record_add(s, SAVED_OFFSET_RECORD, &key, 0, value);
    else
        warn_of_unsaved_offsets(s, g);
}

enum err saved_offsets_replay(struct groups *gs, const struct proto_record *row, struct slice key,
                              struct slice value, struct slice owner)
{
    struct SavedOffsetKey k;
    struct SavedOffsetValue v = {0};
    enum err err = proto_record_key_read(row, key, &gs->scratch, &k);

    if (!err && value.p)
        err = proto_record_value_read(row, value, &gs->scratch, &v);
    if (err)
        return err;
    if (!gs->saved) {
        gs->saved = groups_new(gs->heap, gs->seed, &gs->config);
        gs->saved->is_unlisted = true;
    }
    const struct OffsetCommitKey commit_key = {
        .group = k.group, .topic = saved_name(&k.topic_id), .partition = k.partition};
    const struct OffsetCommitValue commit = {
        .offset = v.offset, .metadata = v.metadata, .expire_timestamp = v.pending_offset};

    offsets_replay(gs->saved, -1, &commit_key, value.p ? &commit : NULL);
    struct group *saved = group_find(gs->saved, k.group);
    if (saved && saved->topics.count == 0)
        group_drop(gs->saved, saved);
    else if (saved)
        group_set_owner(gs->saved, saved, owner);
    return E_OK;
}

void saved_offsets_loaded(struct groups *gs)
{
    struct image_deleted_topics all = image_deleted_topics_all(gs->image);

    for (const struct image_deleted_topic *d; (d = image_deleted_topics_next(&all));)
        groups_check_deleted_topic(gs, d->name, d->id);
    if (gs->saved)
        map_each (const struct topic_offsets, t, &gs->saved->by_topic)
            groups_check_deleted_topic(gs, SLICE(""), id_of_saved(t));
}

/* ---- Deleting ---- */

static void record_tombstone(struct step *s, const struct topic_offsets *t, const struct committed *c)
{
    const struct SavedOffsetKey key = {
        .group = t->group->id, .topic_id = id_of_saved(t), .partition = committed_partition(c)};

    group_record_add(s, SAVED_OFFSET_RECORD, &key, 0, NULL);
}

void saved_offsets_delete_topic(struct step *s, struct uuid topic_id)
{
    if (offsets_are_worth_saving(s->gs, topic_id))
        return;
    each_in_ring(t, find_saved_topic(s->gs, topic_id)) map_each (const struct committed, c, &t->partitions)
    {
        if (step_is_full(s))
            return;
        record_tombstone(s, t, c);
    }
}

bool saved_offsets_delete_group(struct step *s, struct slice group, size_t max_bytes)
{
    const struct group *saved = s->gs->saved ? group_find(s->gs->saved, group) : NULL;
    size_t bytes = 0;

    if (!saved)
        return true;
    map_each (const struct topic_offsets, t, &saved->topics)
        map_each (const struct committed, c, &t->partitions) {
            if (bytes > max_bytes)
                return false;
            record_tombstone(s, t, c);
            bytes += sizeof(struct batch_record) + group.len + t->name.len;
        }
    return true;
}

/* ---- UndeleteOffsets ---- */

/* The work of one UndeleteOffsets request. */
struct undeletion {
    const struct image_topic *topic;
    struct step_request *request;
    size_t bytes; /* of the records so far */
    VECTOR(struct UndeleteOffsetsResponse_BusyGroup) busy_groups;
    VECTOR(struct UndeleteOffsetsResponse_PendingOffset) pending;
};

/* Returns true if the group `g`, which is NULL if it has expired, has yet to get this saved offset. */
static bool lacks_offset(const struct undeletion *u, const struct group *g, const struct committed *saved)
{
    const int32_t partition = committed_partition(saved);
    const struct committed *c = committed_find(g, u->topic->name, partition);

    if (saved->offset < 0 || !image_partition(u->topic, partition))
        return false;
    return !c || (!c->pending && is_other_topic(c->topic_id, u->topic->id));
}

/* Commits the offset without a leader epoch, so that no consumer compares the deleted topic's epochs with the
 * new ones. */
static void commit_saved_offset(struct step *s, struct undeletion *u, struct slice group,
                                const struct committed *saved)
{
    const struct OffsetCommitKey key = {
        .group = group, .topic = u->topic->name, .partition = committed_partition(saved)};
    struct OffsetCommitValue value;

    proto_defaults(&OffsetCommitValue_type, &value);
    value.offset = undeleted_offset(u->request->in, key.partition, saved->offset);
    value.metadata = saved->metadata;
    value.commit_timestamp = s->now.wall_ms;
    value.topic_id = u->topic->id;
    group_record_add(s, OFFSET_COMMIT_RECORD, &key, 4, &value);
    u->bytes += sizeof(struct batch_record) + group.len + key.topic.len + value.metadata.len;
}

/* Commits the saved offsets that one group lacks, or lists them in the response if the group has members. */
static void undelete_for_group(struct step *s, struct undeletion *u, const struct topic_offsets *t)
{
    const struct offsets_undeletion *in = u->request->in;
    struct UndeleteOffsetsResponse_Coordinator *out = u->request->out;
    struct arena *a = u->request->arena;
    const struct group *g = group_find(s->gs, t->group->id);
    VECTOR(struct UndeleteOffsetsResponse_Offset) lacking = {0};

    if (g && !g->type->check_commit) /* a share group */
        return;
    s->user = g ? NULL : t->group->owner; /* an expired group comes back with its owner */
    map_each (const struct committed, saved, &t->partitions) {
        const int32_t partition = committed_partition(saved);

        if (saved->expire_ms >= 0)
            *vector_add(a, &u->pending) = (struct UndeleteOffsetsResponse_PendingOffset){
                .group_id = arena_copy(a, t->group->id), .partition = partition, .offset = saved->expire_ms};
        if (!lacks_offset(u, g, saved))
            continue;
        if (g && !g->type->is_empty(g))
            *vector_add(a, &lacking) = (struct UndeleteOffsetsResponse_Offset){
                .partition = partition, .offset = undeleted_offset(in, partition, saved->offset)};
        else if (u->bytes <= in->max_bytes)
            commit_saved_offset(s, u, t->group->id, saved);
        else
            out->remaining++;
    }
    s->user = NULL;
    if (lacking.n == 0)
        out->restored++;
    else
        *vector_add(a, &u->busy_groups) = (struct UndeleteOffsetsResponse_BusyGroup){
            .group_id = arena_copy(a, t->group->id), .offsets = {lacking.v, lacking.n}};
}

void saved_offsets_undelete(struct step *s, struct step_request *r)
{
    const struct offsets_undeletion *in = r->in;
    struct UndeleteOffsetsResponse_Coordinator *out = r->out;
    const struct image_deleted_topic *deleted = image_deleted_topic(s->gs->image, in->deleted_id);
    struct undeletion u = {.topic = group_topic_by_id(s->gs, in->topic_id), .request = r};
    const bool knows_undeletion = deleted && u.topic && uuid_eq(deleted->undeleted_id, in->topic_id);
    /* That also protects the offsets of a newer topic that had the name, and was deleted to make room. */
    const bool has_saved_all = list_empty(&s->gs->deleted_topics);

    if (!knows_undeletion || !has_saved_all) {
        group_refuse(r, knows_undeletion ? E_COORDINATOR_LOAD_IN_PROGRESS : E_UNKNOWN_TOPIC_ID);
        group_respond(s, r);
        return;
    }
    each_in_ring(t, find_saved_topic(s->gs, in->deleted_id)) undelete_for_group(s, &u, t);
    out->busy_groups.v = u.busy_groups.v;
    out->busy_groups.n = u.busy_groups.n;
    out->pending_offsets.v = u.pending.v;
    out->pending_offsets.n = u.pending.n;
    share_undelete_offsets(s, r);
    group_respond_committed(s, r);
}
