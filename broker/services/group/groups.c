#include "base/check.h"
#include "base/text/text.h"
#include "broker/services/group/membership.h"
#include "broker/services/group/share_hooks.h"
#include "proto/bigend.h"
#include "proto/records/LegacyOffsetCommit.h"
#include "proto/records/OffsetCommit.h"
#include "proto/schema/Heartbeat.h"
#include "proto/schema/JoinGroup.h"
#include "proto/schema/LeaveGroup.h"
#include "proto/schema/SyncGroup.h"

/* All groups of one partition of __consumer_offsets. This file passes each request to its group, loads the
 * groups from the log, and finds the group whose deadline comes first. */

static const char TOPIC[] = "__consumer_offsets";

const struct group_type *const group_types[] = {&classic_type, &consumer_type, &share_type, &streams_type,
                                                NULL};

enum { DELETION_RETRY_MS = 1000 /* after the records for a deleted topic couldn't be appended */ };

/* A deleted topic for which some groups may still have committed offsets, or saved offsets that are due for
 * deletion. */
struct deleted_topic {
    struct list link;
    struct uuid id;
    struct slice name;
    bool by_name; /* see offsets_delete_topic() */
    uint8_t text[];
};

/* ---- Steps ---- */

struct step group_step_begin(struct groups *gs, struct step_time now, struct step_effects *fx)
{
    ASSERT(!gs->unfinished.downgraded);
    gs->unfinished = (struct unfinished){0};
    return (struct step){.gs = gs, .now = now, .fx = fx};
}

void group_respond(struct step *s, struct step_request *r)
{
    list_add(&s->fx->responses, &r->link);
}

void group_respond_committed(struct step *s, struct step_request *r)
{
    list_add(&s->fx->responses_committed, &r->link);
}

struct slice group_next_owner(const struct step *s, struct slice id)
{
    const struct group *g = group_find(s->gs, id);

    return owner_name(owner_after_write(g ? g->owner : NULL, s->user));
}

/* Returns the group's id from a record's key. Every key begins with a 2-byte type, a 2-byte length and that
 * id. */
static struct slice group_id_in_key(struct slice key)
{
    return key.len < 4 ? SLICE("") : slice_head(slice_of(key.p + 4, key.len - 4), get_be16(key.p + 2));
}

static bool is_about_an_offset(int16_t record_type)
{
    return record_type == OFFSET_COMMIT_RECORD || record_type == SAVED_OFFSET_RECORD;
}

void group_record_add(struct step *s, int16_t type, const void *key, int value_version, const void *value)
{
    /* Once the allowance is exceeded, skip offset records, which alone can be much larger than their request.
     * Other records are never skipped, because the step may read them again. */
    if (is_about_an_offset(type) && s->fx->records.n > 0 && allowance_exceeded(s->fx->allowance))
        return;
    step_add_record(s->fx, proto_record_find(SLICE(TOPIC), type), key, value_version, value, s->now.wall_ms);
    if (value)
        step_name_owner(s->fx,
                        group_next_owner(s, group_id_in_key(s->fx->records.v[s->fx->records.n - 1].key)));
}

/* ---- Deleted topics ---- */

static void queue_deleted_topic(struct groups *gs, struct slice topic, struct uuid topic_id, bool by_name)
{
    struct deleted_topic *t;

    if (gs->loaded && !map_get(&gs->by_topic, topic) && !saved_offsets_exist(gs, topic_id))
        return;
    t = heap_alloc(gs->heap, sizeof(*t) + topic.len);
    t->id = topic_id;
    t->name = slice_of(memcpy(t->text, topic.p, topic.len), topic.len);
    t->by_name = by_name;
    list_add(&gs->deleted_topics, &t->link);
}

void groups_topic_deleted(struct groups *gs, struct slice topic, struct uuid topic_id)
{
    queue_deleted_topic(gs, topic, topic_id, true);
}

void groups_check_deleted_topic(struct groups *gs, struct slice topic, struct uuid topic_id)
{
    queue_deleted_topic(gs, topic, topic_id, false);
}

static void deleted_topic_drop(struct groups *gs, struct deleted_topic *t)
{
    list_remove(&t->link);
    heap_free(gs->heap, t);
}

static int64_t deletion_due(const struct groups *gs)
{
    return list_empty(&gs->deleted_topics) ? NEVER : gs->deletion_due;
}

/* Deletes the next batch of offsets of the first deleted topic. The topic leaves the list when a step finds
 * no more of its offsets. */
static void delete_next_topic_offsets(struct step *s)
{
    struct deleted_topic *t = list_first(&s->gs->deleted_topics, struct deleted_topic, link);

    offsets_delete_topic(s, t->name, t->id, t->by_name);
    saved_offsets_delete_topic(s, t->id);
    if (s->fx->records.n == 0)
        deleted_topic_drop(s->gs, t);
    else
        s->gs->unfinished.deletes_topic = true;
}

/* ---- Deadlines ---- */

void group_wake_no_later_than(struct groups *gs, struct group *g, int64_t ms)
{
    deadline_set_earlier(&gs->deadlines, &g->due, ms);
}

int64_t groups_due(const void *core)
{
    const struct groups *gs = core;
    const int64_t first = min(deadlines_due(&gs->deadlines), deletion_due(gs));

    return min(first, gs->check_due);
}

void groups_tick(void *core, struct step_time now, struct step_effects *fx)
{
    struct groups *gs = core;
    struct step s = group_step_begin(gs, now, fx);

    if (deletion_due(gs) <= now.ms) {
        delete_next_topic_offsets(&s);
    } else if (deadlines_due(&gs->deadlines) <= now.ms) {
        struct group *g = container_of(deadlines_first(&gs->deadlines), struct group, due);
        deadline_set(&gs->deadlines, &g->due, NEVER);
        g->type->tick(&s, g);
        classic_keep_reserve(g);
    } else if (gs->check_due <= now.ms && offsets_expire(&s)) {
        gs->check_due = now.ms + gs->config.offsets_retention_check_ms;
    }
}

/* ---- Groups ---- */

struct groups *groups_new(struct heap *heap, uint64_t seed, const struct group_config *config)
{
    struct groups *gs = heap_alloc(heap, sizeof(*gs));

    gs->heap = heap;
    gs->seed = seed;
    gs->config = *config;
    gs->check_due = NEVER;
    map_init(&gs->by_id, heap, seed);
    map_init(&gs->by_topic, heap, seed);
    map_init(&gs->transactions, heap, seed);
    list_init(&gs->deleted_topics);
    deadlines_init(&gs->deadlines, heap);
    arena_init(&gs->scratch, heap, SIZE_MAX);
    return gs;
}

void groups_adopt_image(struct groups *gs, const struct image *image)
{
    if (!gs->image || gs->image->names.root != image->names.root)
        gs->topic_sets++;
    gs->image = image;
    gs->images++;
}

const struct image_topic *group_topic_by_name(const struct groups *gs, struct slice name)
{
    return gs->image ? image_topic_by_name(gs->image, name) : NULL;
}

const struct image_topic *group_topic_by_id(const struct groups *gs, struct uuid id)
{
    return gs->image ? image_topic_by_id(gs->image, id) : NULL;
}

void groups_configure(struct groups *gs, const struct group_config *config)
{
    gs->config = *config;
}

struct group *group_find(const struct groups *gs, struct slice id)
{
    return map_get(&gs->by_id, id);
}

/* Charges the account for the memory that a group takes outside its two heaps, and for the group's entry in a
 * ListGroups response. `sign` is 1 to charge, and -1 to take the charge back. */
static void charge_entry(const struct groups *gs, struct account *a, const struct group *g, int sign)
{
    account_charge(a, ACCOUNT_GROUPS, sign * (int64_t)(sizeof(*g) + g->id.len + 2 * ENTRY_BYTES));
    if (!gs->is_unlisted)
        account_charge(a, ACCOUNT_GROUP_LIST, sign * (int64_t)group_listed_bytes(g->id));
}

static void release_owner(const struct groups *gs, struct group *g)
{
    if (g->owner)
        charge_entry(gs, g->owner, g, -1);
    account_unref(g->owner);
}

void group_set_owner(struct groups *gs, struct group *g, struct slice name)
{
    struct account *owner = owner_after_record(gs->config.accounts, g->owner, name);

    if (owner == g->owner) {
        account_unref(owner);
        return;
    }
    charge_entry(gs, owner, g, 1);
    account_charge_heap(owner, ACCOUNT_GROUPS, g->heap);
    account_charge_heap(owner, ACCOUNT_GROUPS, g->offsets_heap);
    release_owner(gs, g);
    g->owner = owner;
}

struct group *group_new(struct groups *gs, struct slice id, int64_t wall_ms)
{
    struct group *g = heap_alloc(gs->heap, sizeof(*g));

    g->heap = heap_part(gs->heap);
    g->offsets_heap = heap_part(gs->heap);
    g->id = heap_copy(gs->heap, id);
    group_set_owner(gs, g, SLICE_NULL);
    classic_init(gs, g);
    g->classic.state_since_ms = wall_ms;
    map_init(&g->topics, g->offsets_heap, gs->seed);
    ASSERT(!map_put(&gs->by_id, g->id, g));
    return g;
}

uint32_t group_member_count(const struct group *g)
{
    return g->type->membership ? g->modern->members.count : g->classic.members.count;
}

void group_clear(struct groups *gs, struct group *g)
{
    g->type->drop(gs, g);
    classic_init(gs, g);
}

void group_end(struct groups *gs, struct group *g)
{
    if (g->topics.count == 0)
        group_drop(gs, g);
    else
        group_clear(gs, g);
}

void group_drop(struct groups *gs, struct group *g)
{
    deadline_set(&gs->deadlines, &g->due, NEVER);
    g->type->drop(gs, g);
    offsets_drop(gs, g);
    map_remove(&gs->by_id, g->id);
    heap_drop(g->heap);
    heap_drop(g->offsets_heap);
    release_owner(gs, g);
    heap_free(gs->heap, g->id.p);
    heap_free(gs->heap, g);
}

void groups_close(void *core, enum err err, struct step_effects *fx)
{
    struct groups *gs = core;
    struct step s = {.gs = gs, .fx = fx};

    map_each (struct group, g, &gs->by_id) {
        if (g->type->refuse_waiting)
            g->type->refuse_waiting(&s, g, err);
        group_drop(gs, g);
    }
    if (gs->saved)
        groups_close(gs->saved, err, fx);
    map_drop(&gs->by_id);
    map_drop(&gs->by_topic);
    open_transactions_drop(gs);
    list_each_safe (it, &gs->deleted_topics)
        deleted_topic_drop(gs, container_of(it, struct deleted_topic, link));
    deadlines_drop(&gs->deadlines);
    arena_drop(&gs->scratch);
    heap_free(gs->heap, gs);
}

/* ---- Records ---- */

/* Applies the record of a committed offset. A record of the legacy type is converted to the current type. */
static enum err replay_offset(struct groups *gs, int64_t producer_id, const struct proto_record *row,
                              struct slice key, struct slice value)
{
    struct OffsetCommitKey k;
    struct OffsetCommitValue v;
    enum err err = proto_record_key_read(row, key, &gs->scratch, &k); /* both types have the same key */

    if (err)
        return err;
    if (!value.p) {
        offsets_replay(gs, producer_id, &k, NULL);
        return E_OK;
    }
    if (row->type == OFFSET_COMMIT_RECORD) {
        err = proto_record_value_read(row, value, &gs->scratch, &v);
    } else {
        struct LegacyOffsetCommitValue old;

        err = proto_record_value_read(row, value, &gs->scratch, &old);
        proto_defaults(&OffsetCommitValue_type, &v);
        v.offset = old.offset;
        v.metadata = old.metadata;
        v.commit_timestamp = old.commit_timestamp;
    }
    if (!err)
        offsets_replay(gs, producer_id, &k, &v);
    return err;
}

const struct group_type *group_type_of_record(int16_t record)
{
    if (record < 0 || record >= 64) /* beyond the bits of group_type.records */
        return NULL;
    for (const struct group_type *const *type = group_types; *type; type++)
        if ((*type)->records & RECORD_BIT(record))
            return *type;
    return NULL;
}

/* Applies one record to the groups, and gives the record's group its `owner`. Unknown types of record are
 * skipped. `producer_id` names the record's transaction, or is -1. `decided` says that the record comes from
 * a step, and not from the log. A step has already changed a classic group, so of that step's records for the
 * group only a tombstone is applied. */
static enum err apply_record(struct groups *gs, int64_t producer_id, struct slice key, struct slice value,
                             struct slice owner, bool decided)
{
    const struct proto_record *row;
    enum err err = proto_record_type(SLICE(TOPIC), key, &row);

    arena_reset(&gs->scratch);
    if (err)
        return err == E_UNSUPPORTED_VERSION ? E_OK : err;
    if (row->type == SAVED_OFFSET_RECORD)
        return saved_offsets_replay(gs, row, key, value, owner);
    const struct group_type *type = group_type_of_record(row->type);
    if (row->type == OFFSET_COMMIT_RECORD || row->type == LEGACY_OFFSET_COMMIT_RECORD)
        err = replay_offset(gs, producer_id, row, key, value);
    else if (!type)
        return E_OK;
    else if (!decided || !value.p || type->membership)
        err = type->replay(gs, row, key, value);
    if (err || !owner.p)
        return err;
    struct group *g = group_find(gs, group_id_in_key(key));
    if (g)
        group_set_owner(gs, g, owner);
    return E_OK;
}

enum err groups_replay(void *core, struct slice key, struct slice value, struct slice owner)
{
    return apply_record(core, -1, key, value, owner, false);
}

enum err groups_replay_pending(void *core, int64_t producer_id, struct slice key, struct slice value,
                               struct slice owner)
{
    return apply_record(core, producer_id, key, value, owner, false);
}

/* Notes that the log has the group's current state. Called after loading, and after each record that isn't an
 * offset. `g` is NULL if that record has deleted the group. */
static void note_change(struct group *g, struct step_time now)
{
    if (!g)
        return;
    if (g->type->membership)
        g->modern->changed_ms = now.wall_ms;
    else
        classic_on_stored(g);
}

void groups_loaded(void *core, struct step_time now, struct step_effects *fx)
{
    struct groups *gs = core;
    struct step s = group_step_begin(gs, now, fx);

    map_each (struct group, g, &gs->by_id) {
        note_change(g, now);
        g->type->loaded(&s, g);
    }
    gs->loaded = true;
    saved_offsets_loaded(gs);
    gs->check_due = now.ms + gs->config.offsets_retention_check_ms;
}

/* True if the record gives a consumer, share or streams group a new epoch. */
static bool begins_epoch(const struct group *g, const struct batch_record *r)
{
    if (!g || !g->type->membership)
        return false;
    return r->value.p && get_be16(r->key.p) == g->type->membership->group_record;
}

void groups_appended(void *core, struct step_effects *fx, enum err err, struct step_time now)
{
    struct groups *gs = core;
    struct step s = {.gs = gs, .now = now, .fx = fx};
    struct slice rebalancing = SLICE_NULL;

    if (err) {
        list_take(&fx->responses_committed, &fx->again);
        step_fail(fx, group_refuse, err);
        /* Postpone the coordinator's own deletions, which would otherwise fail again at once. */
        if (gs->unfinished.deletes_topic)
            gs->deletion_due = now.ms + DELETION_RETRY_MS;
        if (gs->check_due <= now.ms)
            gs->check_due = now.ms + gs->config.offsets_retention_check_ms;
    }
    each (r, fx->records) {
        ASSERT(!apply_record(gs, fx->producer.id, r->key, r->value, owner_of_step_record(r), true));
        if (is_about_an_offset((int16_t)get_be16(r->key.p)))
            continue;
        struct group *g = group_find(gs, group_id_in_key(r->key));
        note_change(g, now);
        if (begins_epoch(g, r))
            rebalancing = group_id_in_key(r->key);
    }
    if (rebalancing.p && group_find(gs, rebalancing))
        rebalance_begins(&s, group_find(gs, rebalancing));
    for (const struct group_type *const *type = group_types; *type; type++)
        if ((*type)->appended)
            (*type)->appended(&s, err);
    membership_appended(&s, err);
    gs->unfinished = (struct unfinished){0};
}

/* ---- Requests of the classic protocol ---- */

/* Finds the group that a request of the classic protocol names. A group whose type admits no members of that
 * protocol counts as missing. */
static struct group *find_for_classic_member(const struct step *s, struct slice id)
{
    struct group *g = group_find(s->gs, id);

    return g && g->type->join ? g : NULL;
}

/* A missing group is treated as a classic one. */
static const struct group_type *type_or_classic(const struct group *g)
{
    return g ? g->type : &classic_type;
}

/* The first member creates a classic group, which replaces an empty group of another type. */
static void handle_join_group(struct step *s, struct step_request *r)
{
    const struct JoinGroupRequest *in = r->in;
    struct group *g = group_find(s->gs, in->group_id);
    const bool replaces_empty_group =
        g && g->type != &classic_type && !g->type->keeps_id && g->type->is_empty(g);
    const bool creates = !g || replaces_empty_group;
    enum err err = classic_join_check(s->gs, in);

    if (!err && !creates && !g->type->join) {
        classic_join_refuse(s, r, SLICE(""), E_INCONSISTENT_GROUP_PROTOCOL);
        return;
    }
    if (!err && creates && in->member_id.len > 0)
        err = E_UNKNOWN_MEMBER_ID;
    if (err) {
        classic_join_refuse(s, r, in->member_id, err);
        return;
    }
    if (replaces_empty_group) {
        /* A join can't be undone. So append the old group's tombstones first, and then decide the request
         * again. */
        g->type->record_end(s, g);
        list_add(&s->fx->again, &r->link);
        return;
    }
    if (!g)
        g = group_new(s->gs, in->group_id, s->now.wall_ms);
    if (!g->type->membership) /* a classic group grows before it writes the record that names its owner */
        group_set_owner(s->gs, g, group_next_owner(s, g->id));
    g->type->join(s, g, r);
    classic_keep_reserve(g);
    if (creates) /* so that the next coordinator knows the group, too */
        classic_record_group(s, g, false);
}

static void handle_sync_group(struct step *s, struct step_request *r)
{
    struct group *g = find_for_classic_member(s, ((const struct SyncGroupRequest *)r->in)->group_id);

    type_or_classic(g)->sync(s, g, r);
    classic_keep_reserve(g);
}

static void handle_heartbeat(struct step *s, struct step_request *r)
{
    struct group *g = find_for_classic_member(s, ((const struct HeartbeatRequest *)r->in)->group_id);

    type_or_classic(g)->heartbeat(s, g, r);
}

static void handle_leave_group(struct step *s, struct step_request *r)
{
    struct group *g = find_for_classic_member(s, ((const struct LeaveGroupRequest *)r->in)->group_id);

    type_or_classic(g)->leave(s, g, r);
    classic_keep_reserve(g);
}

/* ---- All requests ---- */

static void (*const DECIDE[])(struct step *s, struct step_request *r) = {
    [API_JoinGroup] = handle_join_group,
    [API_SyncGroup] = handle_sync_group,
    [API_Heartbeat] = handle_heartbeat,
    [API_LeaveGroup] = handle_leave_group,
    [API_OffsetCommit] = offsets_commit,
    [API_OffsetFetch] = offsets_fetch,
    [API_OffsetDelete] = offsets_delete,
    [API_DeleteGroups] = groups_delete,
    [API_ConsumerGroupHeartbeat] = consumer_heartbeat,
    [API_ConsumerGroupDescribe] = consumer_describe,
    [API_ListGroups] = groups_list,
    [API_DescribeGroups] = classic_describe,
    [API_ShareGroupHeartbeat] = share_heartbeat,
    [API_ShareGroupDescribe] = share_describe,
    [API_DescribeShareGroupOffsets] = share_list_partitions,
    [API_AlterShareGroupOffsets] = share_alter_offsets,
    [API_DeleteShareGroupOffsets] = share_delete_offsets,
    [API_StreamsGroupHeartbeat] = streams_heartbeat,
    [API_StreamsGroupDescribe] = streams_describe,
};

void groups_request(void *core, struct step_request *r, struct step_time now, struct step_effects *fx)
{
    struct groups *gs = core;
    struct step s = group_step_begin(gs, now, fx);

    s.request = r;
    fx->allowance = r->arena->allowance;
    if (!limits_admit(&s, r))
        return;
    if (r->api == API_ListOwned) /* weir's own keys are too large for the table */
        groups_list_owned(&s, r);
    else if (r->api == API_RemoveOwned)
        groups_remove_owned(&s, r);
    else if (r->api == API_UndeleteOffsets)
        saved_offsets_undelete(&s, r);
    else
        DECIDE[r->api](&s, r);
    limits_review(&s, r);
}
