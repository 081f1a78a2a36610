#include "base/check.h"
#include "broker/services/group/membership.h"
#include "proto/bigend.h"

/* Keeps the members of consumer groups, share groups and streams groups, as their records say. The same code applies a record after an
 * append and when the log is loaded. Keys, and the record of the target's epoch, have the same fields in all three types. So the
 * structs of consumer groups stand for all. */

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
    struct ConsumerGroupMemberMetadataKey key = {
        .group_id = group, .member_id = member}; /* the key is the same for all three records */

    group_record_add(s, type->membership->current_record, &key, 0, NULL);
    group_record_add(s, type->membership->target_record, &key, 0, NULL);
    group_record_add(s, type->membership->member_record, &key, 0, NULL);
}

void membership_record_end(struct step *s, const struct group *g)
{
    struct ConsumerGroupMetadataKey key = {.group_id = g->id};

    group_record_add(s, g->consumer->type->target_epoch_record, &key, 0, NULL);
    group_record_add(s, g->consumer->type->group_record, &key, 0, NULL);
}

/* ---- Memory ---- */

static void adjust_topic_counts(struct consumer_group *cg, const struct names *names, int by)
{
    for (int32_t i = 0; i < names->n; i++) {
        struct subscribed_topic *t = map_get(&cg->topics, names->v[i]);
        if (!t) {
            t = heap_alloc(cg->heap, sizeof(*t) + names->v[i].len);
            t->name = slice_of(memcpy(t->text, names->v[i].p, names->v[i].len), names->v[i].len);
            (void)map_put(&cg->topics, t->name, t);
        }
        t->lists += by;
        if (t->lists == 0) {
            map_remove(&cg->topics, t->name);
            heap_free(cg->heap, t);
        }
    }
}

/* Finds the group's list with these topics, or creates it. */
static struct topic_list *find_or_add_topic_list(struct groups *gs, struct consumer_group *cg,
                                                 const struct names *topics)
{
    struct slice key = topic_names_key(&gs->scratch, topics);
    struct topic_list *l = map_get(&cg->lists, key);
    uint8_t *at;

    if (l)
        return l;
    l = heap_alloc(cg->heap, sizeof(*l) + (size_t)topics->n * sizeof(l->v[0]) + key.len);
    l->topics = (struct names){l->v, topics->n};
    at = memcpy(l->v + topics->n, key.p, key.len);
    l->key = slice_of(at, key.len);
    for (int32_t i = 0; i < topics->n; i++) {
        l->v[i] = slice_of(at + sizeof(uint32_t), topics->v[i].len);
        at = l->v[i].p + l->v[i].len;
    }
    (void)map_put(&cg->lists, l->key, l);
    cg->lists_weight += topic_names_weight(&l->topics);
    adjust_topic_counts(cg, &l->topics, 1);
    return l;
}

/* Replaces the member's list of topics, and frees the old list if it is now unused. `list` may be NULL. */
static void set_list(struct consumer_group *cg, struct consumer *m, struct topic_list *list)
{
    struct topic_list *old = m->list;

    cg->subscriptions -= (size_t)m->topics.n;
    m->list = list;
    m->topics = list ? list->topics : (struct names){0};
    cg->subscriptions += (size_t)m->topics.n;
    if (list)
        list->members++;
    if (old && --old->members == 0) {
        adjust_topic_counts(cg, &old->topics, -1);
        cg->lists_weight -= topic_names_weight(&old->topics);
        heap_free(cg->heap, map_remove(&cg->lists, old->key));
    }
}

void consumer_refresh_topics(struct groups *gs, struct consumer_group *cg, struct consumer *m,
                             const struct consumer *like)
{
    const struct pattern *p = map_get(&cg->patterns, m->regex);
    struct names all;

    if (like && topic_names_same(&like->own, &m->own)) {
        set_list(cg, m, like->list);
        return;
    }
    all = p ? topic_names_union(&gs->scratch, &m->own, &p->topics) : m->own;
    set_list(cg, m, find_or_add_topic_list(gs, cg, &all));
}

static void held_key(const struct assigned *p, uint8_t key[HELD_KEY])
{
    memcpy(key, p->topic_id.b, sizeof(p->topic_id.b));
    put_be32(key + sizeof(p->topic_id.b), (uint32_t)p->partition);
}

bool consumer_partition_is_held(const struct consumer_group *cg, const struct assigned *p)
{
    uint8_t key[HELD_KEY];

    held_key(p, key);
    return cg && map_get(&cg->held, slice_of(key, sizeof(key)));
}

static void adjust_held_counts(struct consumer_group *cg, struct assignment a, int by)
{
    for (int32_t i = 0; cg->type->exclusive && i < a.n; i++) {
        uint8_t key[HELD_KEY];
        struct held_partition *h;
        held_key(&a.v[i], key);
        h = map_get(&cg->held, slice_of(key, sizeof(key)));
        if (!h) {
            h = heap_alloc(cg->heap, sizeof(*h));
            memcpy(h->key, key, sizeof(key));
            (void)map_put(&cg->held, slice_of(h->key, sizeof(h->key)), h);
        }
        h->members += by;
        if (h->members == 0) {
            map_remove(&cg->held, slice_of(h->key, sizeof(h->key)));
            heap_free(cg->heap, h);
        }
    }
}

void membership_set_assignment(struct consumer_group *cg, struct assignment *to, struct assignment from)
{
    heap_free(cg->heap, to->v);
    *to = (struct assignment){0};
    if (from.n == 0)
        return;
    to->v = heap_alloc(cg->heap, (size_t)from.n * sizeof(from.v[0]));
    to->n = from.n;
    memcpy(to->v, from.v, (size_t)from.n * sizeof(from.v[0]));
}

void membership_set_text(struct consumer_group *cg, struct slice *to, struct slice from)
{
    heap_free(cg->heap, to->p);
    *to = heap_copy(cg->heap, from);
}

struct consumer *membership_find_or_add(struct consumer_group *cg, struct slice id)
{
    struct consumer *m = map_get(&cg->members, id);

    if (m)
        return m;
    m = heap_alloc(cg->heap, sizeof(*m));
    m->id = heap_copy(cg->heap, id);
    m->client_id = heap_copy(cg->heap, SLICE("")); /* the log may lack the member's own record */
    m->client_host = heap_copy(cg->heap, SLICE(""));
    m->deadline = m->rebalance_due = NEVER;
    (void)map_put(&cg->members, m->id, m);
    return m;
}

static void clear_assignment(struct consumer_group *cg, struct consumer *m)
{
    adjust_held_counts(cg, m->assigned, -1);
    adjust_held_counts(cg, m->revoking, -1);
    membership_set_assignment(cg, &m->assigned, (struct assignment){0});
    membership_set_assignment(cg, &m->revoking, (struct assignment){0});
}

void membership_set_current(struct consumer_group *cg, struct consumer *m, struct assignment assigned,
                            struct assignment revoking)
{
    clear_assignment(cg, m);
    membership_set_assignment(cg, &m->assigned, assigned);
    membership_set_assignment(cg, &m->revoking, revoking);
    adjust_held_counts(cg, m->assigned, 1);
    adjust_held_counts(cg, m->revoking, 1);
    m->rebalance_due = NEVER;
}

void membership_set_target(struct consumer_group *cg, struct consumer *m, struct assignment target)
{
    membership_set_assignment(cg, &m->target, target);
    m->has_target = true;
}

void membership_set_instance_id(struct consumer_group *cg, struct consumer *m, struct slice instance_id)
{
    if (m->instance_id.p && map_get(&cg->static_members, m->instance_id) == m)
        map_remove(&cg->static_members, m->instance_id);
    membership_set_text(cg, &m->instance_id, instance_id);
    if (m->instance_id.p)
        (void)map_put(&cg->static_members, m->instance_id, m);
}

static void consumer_free(struct consumer_group *cg, struct consumer *m)
{
    if (cg->type->free_member)
        cg->type->free_member(cg, m);
    clear_assignment(cg, m);
    membership_set_assignment(cg, &m->target, (struct assignment){0});
    set_list(cg, m, NULL);
    if (m->instance_id.p && map_get(&cg->static_members, m->instance_id) == m)
        map_remove(&cg->static_members, m->instance_id);
    map_remove(&cg->members, m->id);
    heap_free(cg->heap, m->own.v);
    subscribers_remove(cg, m);
    heap_free(cg->heap, m->regex.p);
    votes_remove(&cg->votes, m->classic);
    heap_free(cg->heap, m->classic);
    heap_free(cg->heap, m->id.p);
    heap_free(cg->heap, m->instance_id.p);
    heap_free(cg->heap, m->rack_id.p);
    heap_free(cg->heap, m->client_id.p);
    heap_free(cg->heap, m->client_host.p);
    heap_free(cg->heap, m->assignor.p);
    heap_free(cg->heap, m);
}

void membership_drop(struct groups *gs, struct group *g)
{
    struct consumer_group *cg = g->consumer;

    map_each (struct consumer, m, &cg->members)
        consumer_free(cg, m);
    if (cg->type->free_group)
        cg->type->free_group(gs, cg);
    ASSERT(cg->topics.count == 0 && cg->lists_weight == 0 && cg->subscriptions == 0 && cg->held.count == 0);
    map_each (struct pattern, p, &cg->patterns)
        patterns_replay(gs, cg, p->regex, NULL);
    map_drop(&cg->patterns);
    map_drop(&cg->subscribers);
    map_drop(&cg->members);
    map_drop(&cg->static_members);
    map_drop(&cg->topics);
    map_drop(&cg->lists);
    map_drop(&cg->held);
    map_drop(&cg->votes.protocols);
    heap_free(cg->heap, cg);
}

/* ---- Replay ---- */

/* Finds or creates the group. Returns NULL if a group of another type has this id and has members. */
static struct consumer_group *find_or_add_group(struct groups *gs, const struct group_type *type,
                                                struct slice id)
{
    struct group *g = group_find(gs, id);
    struct consumer_group *cg;

    if (!g)
        g = group_new(gs, id, -1);
    if (g->type == type)
        return g->consumer;
    if (!g->type->is_empty(g))
        return NULL;
    g->type->drop(gs, g);
    cg = heap_alloc(g->heap, sizeof(*cg));
    cg->heap = g->heap;
    cg->group = g;
    cg->type = type->membership;
    cg->epoch = CONSUMER_NEW_GROUP_EPOCH;
    cg->assignment_epoch = -1;
    map_init(&cg->members, cg->heap, gs->seed);
    map_init(&cg->static_members, cg->heap, gs->seed);
    map_init(&cg->topics, cg->heap, gs->seed);
    map_init(&cg->lists, cg->heap, gs->seed);
    map_init(&cg->held, cg->heap, gs->seed);
    map_init(&cg->patterns, cg->heap, gs->seed);
    map_init(&cg->subscribers, cg->heap, gs->seed);
    map_init(&cg->votes.protocols, cg->heap, gs->seed);
    g->type = type;
    g->consumer = cg;
    if (cg->type->init_group)
        cg->type->init_group(gs, cg);
    return cg;
}

static void replay_tombstone(struct groups *gs, struct group *g, int16_t record, struct slice name)
{
    struct consumer_group *cg = g->consumer;
    const struct membership_type *type = cg->type;
    struct consumer *m = name.p ? map_get(&cg->members, name) : NULL;

    if (record == type->group_record) {
        group_end(gs, g);
    } else if (record == type->target_epoch_record) {
        cg->assignment_epoch = -1;
        cg->assignment_ms = 0;
    } else if (record != type->member_record && record != type->target_record &&
               record != type->current_record) {
        type->apply(gs, cg, record, name, NULL);
    } else if (m && record == type->member_record) {
        consumer_free(cg, m);
    } else if (m && record == type->target_record) {
        membership_set_assignment(cg, &m->target, (struct assignment){0});
        m->has_target = false;
    } else if (m) {
        clear_assignment(cg, m);
        m->epoch = m->previous_epoch = CONSUMER_LEFT;
    }
}

enum err membership_replay(struct groups *gs, const struct proto_record *row, struct slice key,
                           struct slice value)
{
    const struct group_type *type = group_type_of_record(row->type);
    /* the other keys begin with the same fields */
    struct ConsumerGroupMemberMetadataKey k = {.group_id = SLICE_NULL};
    struct consumer_group *cg;
    enum err err = proto_record_key_read(row, key, &gs->scratch, &k);
    void *v;

    if (err)
        return err;
    if (!value.p) {
        struct group *g = group_find(gs, k.group_id);

        if (membership_of(g, type))
            replay_tombstone(gs, g, row->type, k.member_id);
        return E_OK;
    }
    v = proto_new(row->value, &gs->scratch, 1);
    err = proto_record_value_read(row, value, &gs->scratch, v);
    if (err)
        return err;
    cg = find_or_add_group(gs, type, k.group_id);
    if (!cg)
        return E_MALFORMED;
    if (row->type == cg->type->target_epoch_record) {
        const struct ConsumerGroupTargetAssignmentMetadataValue *target = v;

        cg->assignment_epoch = target->assignment_epoch;
        cg->assignment_ms = stored_time(target->assignment_timestamp);
    } else {
        cg->type->apply(gs, cg, row->type, k.member_id, v);
    }
    return E_OK;
}
