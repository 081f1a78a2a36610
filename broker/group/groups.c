#include "base/check.h"
#include "broker/group/group_internal.h"

/* All groups of one partition of __consumer_offsets. This file passes each request to its group, loads the
 * groups from the log, and finds the group whose deadline comes first. */

static const char TOPIC[] = "__consumer_offsets";

/* In one step a record is copied, compressed, written and applied. So it counts as several times its size. */
enum { RECORD_COST = 8 };

/* ---- Effects ---- */

void group_effects_init(struct group_effects *fx, struct heap *heap)
{
    *fx = (struct group_effects){.producer = {.id = -1}};
    list_init(&fx->answers);
    list_init(&fx->answers_committed);
    arena_init(&fx->arena, heap, SIZE_MAX);
    bytes_init(&fx->scratch, heap);
}

void group_effects_reset(struct group_effects *fx)
{
    ASSERT(list_empty(&fx->answers) && list_empty(&fx->answers_committed));
    fx->records_n = 0;
    fx->producer.id = -1;
    fx->allowance = NULL;
    fx->assigned = NULL;
    fx->heard_group = fx->heard_member = SLICE_NULL;
    fx->upgraded = false;
    fx->no_memory_for = SLICE_NULL;
    ASSERT(!fx->downgraded);
    arena_reset(&fx->arena);
}

void group_effects_drop(struct group_effects *fx)
{
    group_effects_reset(fx);
    heap_free(fx->arena.heap, fx->records);
    bytes_drop(&fx->scratch);
    arena_drop(&fx->arena);
}

void group_answer(struct step *s, struct group_request *r)
{
    list_add(&s->fx->answers, &r->link);
}

void group_answer_committed(struct step *s, struct group_request *r)
{
    list_add(&s->fx->answers_committed, &r->link);
}

void group_record_add(struct step *s, int16_t type, const void *key, int value_version, const void *value)
{
    const struct proto_record *row = proto_record_find(SLICE(TOPIC), type);
    struct group_effects *fx = s->fx;
    struct batch_record *r;

    /* Only offset records can be much larger than their request. Other records are never skipped: the step may read them again. */
    if (type == OFFSET_COMMIT_RECORD && fx->records_n > 0 && allowance_exceeded(fx->allowance))
        return;
    if (fx->records_n == fx->records_room) {
        fx->records_room = fx->records_room ? 2 * fx->records_room : 8;
        fx->records =
            heap_resize(fx->arena.heap, fx->records, (size_t)fx->records_room * sizeof(fx->records[0]));
    }
    r = &fx->records[fx->records_n++];
    *r = stored_record(row, key, value_version, value, &fx->arena, &fx->scratch);
    r->timestamp = s->now.wall_ms;
    allowance_count(fx->allowance, RECORD_COST * (r->key.len + r->value.len));
}

/* ---- Deadlines ---- */

void group_wake(struct groups *gs, struct group *g, int64_t ms)
{
    deadline_set_earlier(&gs->deadlines, &g->due, ms);
}

int64_t groups_due(const struct groups *gs)
{
    int64_t first = deadlines_due(&gs->deadlines);

    return first < gs->check_due ? first : gs->check_due;
}

void groups_tick(struct groups *gs, struct group_time now, struct group_effects *fx)
{
    struct step s = {.gs = gs, .now = now, .fx = fx};

    gs->now = now;
    if (deadlines_due(&gs->deadlines) <= now.ms) {
        struct group *g = container_of(deadlines_first(&gs->deadlines), struct group, due);
        deadline_set(&gs->deadlines, &g->due, NEVER);
        if (g->consumer)
            consumer_tick(&s, g);
        else
            classic_tick(&s, g);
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

struct group *group_new(struct groups *gs, struct slice id, int64_t wall_ms)
{
    struct group *g = heap_alloc(gs->heap, sizeof(*g));

    g->heap = heap_part(gs->heap);
    g->offsets_heap = heap_part(gs->heap);
    g->id = heap_copy(gs->heap, id);
    g->state_since_ms = wall_ms;
    g->join_due = g->sync_due = NEVER;
    map_init(&g->members, g->heap, gs->seed);
    map_init(&g->static_members, g->heap, gs->seed);
    map_init(&g->joining, g->heap, gs->seed);
    map_init(&g->votes.protocols, g->heap, gs->seed);
    map_init(&g->topics, g->offsets_heap, gs->seed);
    ASSERT(!map_put(&gs->by_id, g->id, g));
    return g;
}

bool group_is_empty(const struct group *g)
{
    return g->consumer ? g->consumer->members.count == 0 : g->state == GROUP_EMPTY;
}

void group_record_end(struct step *s, const struct group *g)
{
    struct GroupMetadataKey key = {.group = g->id};

    if (g->consumer)
        consumer_record_end(s, g);
    else
        group_record_add(s, GROUP_METADATA_RECORD, &key, 0, NULL);
}

void group_end(struct groups *gs, struct group *g)
{
    if (g->topics.count == 0) {
        group_drop(gs, g);
        return;
    }
    classic_drop(g);
    consumer_drop(gs, g);
}

void group_drop(struct groups *gs, struct group *g)
{
    deadline_set(&gs->deadlines, &g->due, NEVER);
    classic_drop(g);
    consumer_drop(gs, g);
    offsets_drop(gs, g);
    map_remove(&gs->by_id, g->id);
    heap_drop(g->heap);
    heap_drop(g->offsets_heap);
    heap_free(gs->heap, g->id.p);
    heap_free(gs->heap, g);
}

void groups_close(struct groups *gs, enum err err, struct group_effects *fx)
{
    struct step s = {.gs = gs, .fx = fx};

    map_each (struct group, g, &gs->by_id) {
        classic_close(&s, g, err);
        group_drop(gs, g);
    }
    map_drop(&gs->by_id);
    map_drop(&gs->by_topic);
    transactions_forget(gs);
    deadlines_drop(&gs->deadlines);
    arena_drop(&gs->scratch);
    heap_free(gs->heap, gs);
}

/* ---- Records ---- */

static enum err replay_offset(struct groups *gs, int64_t producer_id, const struct proto_record *row,
                              struct slice key, struct slice value)
{
    struct OffsetCommitKey k;
    struct OffsetCommitValue v;
    struct LegacyOffsetCommitValue old;
    enum err err = proto_record_key_read(row, key, &gs->scratch, &k); /* both kinds have the same key */

    if (!err && !value.p) {
        offsets_replay(gs, producer_id, &k, NULL);
        return E_OK;
    }
    if (!err && row->type == OFFSET_COMMIT_RECORD) {
        err = proto_record_value_read(row, value, &gs->scratch, &v);
    } else if (!err) {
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

static enum err replay_group(struct groups *gs, const struct proto_record *row, struct slice key,
                             struct slice value)
{
    struct GroupMetadataKey k;
    struct GroupMetadataValue v;
    enum err err = proto_record_key_read(row, key, &gs->scratch, &k);

    if (err)
        return err;
    if (!value.p) {
        struct group *g = group_find(gs, k.group);
        if (g && !g->consumer)
            group_end(gs, g);
        return E_OK;
    }
    err = proto_record_value_read(row, value, &gs->scratch, &v);
    return err ? err : classic_replay(gs, k.group, &v);
}

/* producer_id: the record's transaction; -1: in none. decided: the record comes from a step and not from the
 * log, so what it says of members is in memory already. */
static enum err replay(struct groups *gs, int64_t producer_id, struct slice key, struct slice value,
                       bool decided)
{
    const struct proto_record *row;
    enum err err = proto_record_type(SLICE(TOPIC), key, &row);

    arena_reset(&gs->scratch);
    if (err)
        return err == E_UNSUPPORTED_VERSION ? E_OK : err;
    switch (row->type) {
    case LEGACY_OFFSET_COMMIT_RECORD:
    case OFFSET_COMMIT_RECORD:
        return replay_offset(gs, producer_id, row, key, value);
    case GROUP_METADATA_RECORD:
        return decided && value.p ? E_OK : replay_group(gs, row, key, value);
    case CONSUMER_GROUP_RECORD:
    case CONSUMER_MEMBER_RECORD:
    case CONSUMER_TARGET_EPOCH_RECORD:
    case CONSUMER_TARGET_RECORD:
    case CONSUMER_CURRENT_RECORD:
    case CONSUMER_PATTERN_RECORD:
        return consumer_replay(gs, row, key, value);
    default:
        return E_OK;
    }
}

enum err groups_replay(struct groups *gs, struct slice key, struct slice value)
{
    return replay(gs, -1, key, value, false);
}

enum err groups_replay_pending(struct groups *gs, int64_t producer_id, struct slice key, struct slice value)
{
    return replay(gs, producer_id, key, value, false);
}

void groups_loaded(struct groups *gs, struct group_time now)
{
    struct group_effects fx; /* stays empty: no request waits yet */
    struct step s = {.gs = gs, .now = now, .fx = &fx};

    gs->now = now;
    group_effects_init(&fx, gs->heap);
    map_each (struct group, g, &gs->by_id) {
        if (g->consumer)
            consumer_loaded(&s, g);
        else
            classic_loaded(&s, g);
    }
    ASSERT(fx.records_n == 0);
    group_effects_drop(&fx);
    gs->check_due = now.ms + gs->config.offsets_retention_check_ms;
}

void groups_appended(struct groups *gs, struct group_effects *fx, enum err err, struct group_time now)
{
    struct step s = {.gs = gs, .now = now, .fx = fx};
    struct consumer *m;
    struct group *g;

    if (err) {
        list_each (it, &fx->answers_committed)
            group_refuse(container_of(it, struct group_request, link), err);
        list_take(&fx->answers, &fx->answers_committed);
        fx->records_n = 0;
        if (gs->check_due <= now.ms)
            gs->check_due = now.ms + gs->config.offsets_retention_check_ms;
    }
    for (int32_t i = 0; i < fx->records_n; i++)
        ASSERT(!replay(gs, fx->producer.id, fx->records[i].key, fx->records[i].value, true));
    if (fx->assigned)
        classic_assigned(&s, fx->assigned, err);
    fx->assigned = NULL;
    if (fx->downgraded)
        migration_downgraded(&s, err);
    g = err ? NULL : group_find(gs, fx->heard_group);
    if (g && fx->upgraded)
        consumer_loaded(&s, g);
    m = g && g->consumer ? map_get(&g->consumer->members, fx->heard_member) : NULL;
    if (m) {
        consumer_heard(&s, g, m);
        if (m->classic) /* it has joined, and must ask for its assignment */
            consumer_must_act(&s, g, m);
    }
    fx->heard_group = fx->heard_member = SLICE_NULL;
}

/* ---- Requests ---- */

void groups_request(struct groups *gs, struct group_request *r, struct group_time now,
                    struct group_effects *fx)
{
    struct step s = {.gs = gs, .now = now, .fx = fx};

    gs->now = now;
    fx->allowance = r->arena->allowance;
    if (!limits_admit(&s, r))
        return;
    switch (r->api) {
    case API_JoinGroup:
        classic_join(&s, r);
        break;
    case API_SyncGroup:
        classic_sync(&s, r);
        break;
    case API_Heartbeat:
        classic_heartbeat(&s, r);
        break;
    case API_LeaveGroup:
        classic_leave(&s, r);
        break;
    case API_OffsetCommit:
        offsets_commit(&s, r);
        break;
    case API_OffsetFetch:
        offsets_fetch(&s, r);
        break;
    case API_OffsetDelete:
        offsets_delete(&s, r);
        break;
    case API_DeleteGroups:
        groups_delete(&s, r);
        break;
    case API_ConsumerGroupHeartbeat:
        consumer_heartbeat(&s, r);
        break;
    case API_ConsumerGroupDescribe:
        consumer_describe(&s, r);
        break;
    case API_ListGroups:
        groups_list(&s, r);
        break;
    case API_DescribeGroups:
        groups_describe(&s, r);
        break;
    default:
        ASSERT(!"an API of groups");
    }
    limits_review(&s, r);
}
