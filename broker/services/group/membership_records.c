#include "base/check.h"
#include "broker/services/group/membership.h"
#include "proto/bigend.h"
#include "proto/records/ConsumerGroupMemberMetadata.h"
#include "proto/records/ConsumerGroupMetadata.h"
#include "proto/records/ConsumerGroupTargetAssignmentMetadata.h"

/* Keeps the members of consumer groups, share groups and streams groups, as their records say. The same code
 * applies a record after an append and when the log is loaded. Keys, and the record of the target's epoch,
 * have the same fields in all three types. So the structs of consumer groups stand for all. */

/* ---- Writing ---- */

void membership_record_target_epoch(struct step *s, const struct group_type *type, struct slice group,
                                    int32_t epoch, int64_t wall_ms)
{
    struct ConsumerGroupTargetAssignmentMetadataKey key = {.group_id = group};
    struct ConsumerGroupTargetAssignmentMetadataValue value = {.assignment_epoch = epoch,
                                                               .assignment_timestamp = wall_ms};

    group_record_add(s, type->membership->target_epoch_record, &key, 0, &value);
}

void membership_record_removal(struct step *s, const struct group_type *type, struct slice group,
                               struct slice member)
{
    /* All three records have the same key. Kafka needs the assignments' tombstones before the member's. */
    struct ConsumerGroupMemberMetadataKey key = {.group_id = group, .member_id = member};

    group_record_add(s, type->membership->current_record, &key, 0, NULL);
    group_record_add(s, type->membership->target_record, &key, 0, NULL);
    group_record_add(s, type->membership->member_record, &key, 0, NULL);
}

void membership_record_end(struct step *s, const struct group *g)
{
    struct ConsumerGroupMetadataKey key = {.group_id = g->id};

    group_record_add(s, g->modern->type->target_epoch_record, &key, 0, NULL);
    group_record_add(s, g->modern->type->group_record, &key, 0, NULL);
}

/* ---- Memory ---- */

/* Counts a list of topics in (by == 1) or out (by == -1) of the group's subscribed topics. A topic's entry
 * exists while some list has the topic. */
static void adjust_topic_counts(struct modern_group *mg, const struct names *names, int by)
{
    each_value (name, *names) {
        struct subscribed_topic *t = map_get(&mg->topics, name);
        if (!t) {
            t = heap_alloc(mg->heap, sizeof(*t) + name.len);
            t->name = slice_of(memcpy(t->text, name.p, name.len), name.len);
            (void)map_put(&mg->topics, t->name, t);
        }
        t->lists += by;
        if (t->lists == 0) {
            map_remove(&mg->topics, t->name);
            heap_free(mg->heap, t);
        }
    }
}

/* Finds the group's list with these topics, or creates it. */
static struct topic_list *find_or_add_topic_list(struct groups *gs, struct modern_group *mg,
                                                 const struct names *topics)
{
    struct slice key = topic_names_key(&gs->scratch, topics);
    struct topic_list *l = map_get(&mg->lists, key);

    if (l)
        return l;
    /* One block has the struct, the slices of the names, and the key, into which those slices point. */
    l = heap_alloc(mg->heap, sizeof(*l) + (size_t)topics->n * sizeof(l->v[0]) + key.len);
    l->topics = (struct names){l->v, topics->n};
    uint8_t *at = memcpy(l->v + topics->n, key.p, key.len);
    l->key = slice_of(at, key.len);
    for (int32_t i = 0; i < topics->n; i++) {
        l->v[i] = slice_of(at + sizeof(uint32_t), topics->v[i].len);
        at = l->v[i].p + l->v[i].len;
    }
    (void)map_put(&mg->lists, l->key, l);
    mg->lists_weight += topic_names_weight(&l->topics);
    adjust_topic_counts(mg, &l->topics, 1);
    return l;
}

/* Replaces the member's list of topics, and frees the old list if it is now unused. `list` may be NULL. */
static void set_list(struct modern_group *mg, struct modern_member *m, struct topic_list *list)
{
    struct topic_list *old = m->list;

    mg->subscriptions -= (size_t)m->topics.n;
    m->list = list;
    m->topics = list ? list->topics : (struct names){0};
    mg->subscriptions += (size_t)m->topics.n;
    if (list)
        list->members++;
    if (old && --old->members == 0) {
        adjust_topic_counts(mg, &old->topics, -1);
        mg->lists_weight -= topic_names_weight(&old->topics);
        heap_free(mg->heap, map_remove(&mg->lists, old->key));
    }
}

void consumer_refresh_topics(struct groups *gs, struct modern_group *mg, struct modern_member *m,
                             const struct modern_member *like)
{
    const struct pattern *p = map_get(&mg->patterns, m->regex);

    if (like && topic_names_same(&like->own, &m->own)) {
        set_list(mg, m, like->list);
        return;
    }
    const struct names all = p ? topic_names_union(&gs->scratch, &m->own, &p->topics) : m->own;
    set_list(mg, m, find_or_add_topic_list(gs, mg, &all));
}

static void held_key(const struct assigned *p, uint8_t key[HELD_KEY])
{
    memcpy(key, p->topic_id.b, sizeof(p->topic_id.b));
    put_be32(key + sizeof(p->topic_id.b), (uint32_t)p->partition);
}

bool consumer_partition_is_held(const struct modern_group *mg, const struct assigned *p)
{
    uint8_t key[HELD_KEY];

    held_key(p, key);
    return mg && map_get(&mg->held, slice_of(key, sizeof(key)));
}

/* Counts a member in (by == 1) or out (by == -1) as a holder of these partitions. Share groups need no such
 * counts, because their members may share a partition. */
static void adjust_held_counts(struct modern_group *mg, struct assignment a, int by)
{
    if (!mg->type->exclusive)
        return;
    each (partition, a) {
        uint8_t key[HELD_KEY];

        held_key(partition, key);
        struct held_partition *h = map_get(&mg->held, slice_of(key, sizeof(key)));
        if (!h) {
            h = heap_alloc(mg->heap, sizeof(*h));
            memcpy(h->key, key, sizeof(key));
            (void)map_put(&mg->held, slice_of(h->key, sizeof(h->key)), h);
        }
        h->members += by;
        if (h->members == 0) {
            map_remove(&mg->held, slice_of(h->key, sizeof(h->key)));
            heap_free(mg->heap, h);
        }
    }
}

void membership_set_assignment(struct modern_group *mg, struct assignment *to, struct assignment from)
{
    heap_free(mg->heap, to->v);
    *to = (struct assignment){0};
    if (from.n == 0)
        return;
    to->v = heap_array(mg->heap, from.v[0], from.n);
    to->n = from.n;
    memcpy(to->v, from.v, (size_t)from.n * sizeof(from.v[0]));
}

void membership_set_text(struct modern_group *mg, struct slice *to, struct slice from)
{
    heap_free(mg->heap, to->p);
    *to = heap_copy(mg->heap, from);
}

struct modern_member *membership_find_or_add(struct modern_group *mg, struct slice id)
{
    struct modern_member *m = map_get(&mg->members, id);

    if (m)
        return m;
    m = heap_alloc(mg->heap, sizeof(*m));
    m->id = heap_copy(mg->heap, id);
    m->client_id = heap_copy(mg->heap, SLICE("")); /* the log may lack the member's own record */
    m->client_host = heap_copy(mg->heap, SLICE(""));
    m->deadline = m->rebalance_due = NEVER;
    (void)map_put(&mg->members, m->id, m);
    return m;
}

static void clear_assignment(struct modern_group *mg, struct modern_member *m)
{
    adjust_held_counts(mg, m->assigned, -1);
    adjust_held_counts(mg, m->revoking, -1);
    membership_set_assignment(mg, &m->assigned, (struct assignment){0});
    membership_set_assignment(mg, &m->revoking, (struct assignment){0});
}

void membership_set_current(struct modern_group *mg, struct modern_member *m, struct assignment assigned,
                            struct assignment revoking)
{
    clear_assignment(mg, m);
    membership_set_assignment(mg, &m->assigned, assigned);
    membership_set_assignment(mg, &m->revoking, revoking);
    adjust_held_counts(mg, m->assigned, 1);
    adjust_held_counts(mg, m->revoking, 1);
    m->rebalance_due = NEVER;
}

void membership_set_target(struct modern_group *mg, struct modern_member *m, struct assignment target)
{
    membership_set_assignment(mg, &m->target, target);
    m->has_target = true;
}

void membership_set_instance_id(struct modern_group *mg, struct modern_member *m, struct slice instance_id)
{
    if (m->instance_id.p && map_get(&mg->static_members, m->instance_id) == m)
        map_remove(&mg->static_members, m->instance_id);
    membership_set_text(mg, &m->instance_id, instance_id);
    if (m->instance_id.p)
        (void)map_put(&mg->static_members, m->instance_id, m);
}

static void remove_member(struct modern_group *mg, struct modern_member *m)
{
    if (mg->type->free_member)
        mg->type->free_member(mg, m);
    clear_assignment(mg, m);
    membership_set_assignment(mg, &m->target, (struct assignment){0});
    set_list(mg, m, NULL);
    if (m->instance_id.p && map_get(&mg->static_members, m->instance_id) == m)
        map_remove(&mg->static_members, m->instance_id);
    map_remove(&mg->members, m->id);
    heap_free(mg->heap, m->own.v);
    subscribers_remove(mg, m);
    heap_free(mg->heap, m->regex.p);
    votes_remove(&mg->votes, m->classic);
    heap_free(mg->heap, m->classic);
    heap_free(mg->heap, m->id.p);
    heap_free(mg->heap, m->instance_id.p);
    heap_free(mg->heap, m->rack_id.p);
    heap_free(mg->heap, m->client_id.p);
    heap_free(mg->heap, m->client_host.p);
    heap_free(mg->heap, m->assignor.p);
    heap_free(mg->heap, m);
}

void membership_drop(struct groups *gs, struct group *g)
{
    struct modern_group *mg = g->modern;

    map_each (struct modern_member, m, &mg->members)
        remove_member(mg, m);
    if (mg->type->free_group)
        mg->type->free_group(gs, mg);
    ASSERT(mg->topics.count == 0 && mg->lists_weight == 0 && mg->subscriptions == 0 && mg->held.count == 0);
    map_each (struct pattern, p, &mg->patterns)
        patterns_replay(gs, mg, p->regex, NULL);
    map_drop(&mg->patterns);
    map_drop(&mg->subscribers);
    map_drop(&mg->members);
    map_drop(&mg->static_members);
    map_drop(&mg->topics);
    map_drop(&mg->lists);
    map_drop(&mg->held);
    map_drop(&mg->votes.protocols);
    heap_free(mg->heap, mg);
}

/* ---- Replay ---- */

/* Finds or creates the group. Returns NULL if a group of another type has this id and has members. */
static struct modern_group *find_or_add_group(struct groups *gs, const struct group_type *type,
                                              struct slice id)
{
    struct group *g = group_find(gs, id);

    if (!g)
        g = group_new(gs, id, -1);
    if (g->type == type)
        return g->modern;
    if (!g->type->is_empty(g))
        return NULL;
    g->type->drop(gs, g);
    struct modern_group *mg = heap_alloc(g->heap, sizeof(*mg));
    mg->heap = g->heap;
    mg->group = g;
    mg->type = type->membership;
    mg->epoch = CONSUMER_NEW_GROUP_EPOCH;
    mg->assignment_epoch = -1;
    map_init(&mg->members, mg->heap, gs->seed);
    map_init(&mg->static_members, mg->heap, gs->seed);
    map_init(&mg->topics, mg->heap, gs->seed);
    map_init(&mg->lists, mg->heap, gs->seed);
    map_init(&mg->held, mg->heap, gs->seed);
    map_init(&mg->patterns, mg->heap, gs->seed);
    map_init(&mg->subscribers, mg->heap, gs->seed);
    map_init(&mg->votes.protocols, mg->heap, gs->seed);
    g->type = type;
    g->modern = mg;
    if (mg->type->init_group)
        mg->type->init_group(gs, mg);
    return mg;
}

/* Applies a tombstone to the group. `name` is the second field of the record's key, usually a member id. The
 * tombstone of an unknown member changes nothing. */
static void replay_tombstone(struct groups *gs, struct group *g, int16_t record, struct slice name)
{
    struct modern_group *mg = g->modern;
    const struct membership_type *type = mg->type;
    struct modern_member *m = name.p ? map_get(&mg->members, name) : NULL;

    if (record == type->group_record) {
        group_end(gs, g);
    } else if (record == type->target_epoch_record) {
        mg->assignment_epoch = -1;
        mg->assignment_ms = 0;
    } else if (record != type->member_record && record != type->target_record &&
               record != type->current_record) {
        type->apply(gs, mg, record, name, NULL);
    } else if (m && record == type->member_record) {
        remove_member(mg, m);
    } else if (m && record == type->target_record) {
        membership_set_assignment(mg, &m->target, (struct assignment){0});
        m->has_target = false;
    } else if (m) {
        clear_assignment(mg, m);
        m->epoch = m->previous_epoch = CONSUMER_LEFT;
    }
}

enum err membership_replay(struct groups *gs, const struct proto_record *row, struct slice key,
                           struct slice value)
{
    const struct group_type *type = group_type_of_record(row->type);
    /* Every key of these types has the group's id and perhaps one more string, so this struct holds them
     * all. */
    struct ConsumerGroupMemberMetadataKey k = {.group_id = SLICE_NULL};
    enum err err = proto_record_key_read(row, key, &gs->scratch, &k);

    if (err)
        return err;
    if (!value.p) {
        struct group *g = group_find(gs, k.group_id);

        if (membership_of(g, type))
            replay_tombstone(gs, g, row->type, k.member_id);
        return E_OK;
    }
    void *v = proto_new(row->value, &gs->scratch, 1);
    err = proto_record_value_read(row, value, &gs->scratch, v);
    if (err)
        return err;
    struct modern_group *mg = find_or_add_group(gs, type, k.group_id);
    if (!mg)
        return E_MALFORMED;
    if (row->type == mg->type->target_epoch_record) {
        const struct ConsumerGroupTargetAssignmentMetadataValue *target = v;

        mg->assignment_epoch = target->assignment_epoch;
        mg->assignment_ms = stored_time(target->assignment_timestamp);
    } else {
        mg->type->apply(gs, mg, row->type, k.member_id, v);
    }
    return E_OK;
}
