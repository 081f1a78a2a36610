#include "base/check.h"
#include "broker/group/group_internal.h"
#include "proto/bigend.h"

/* The records of a group of the new protocol (KIP-848). A group has one record for itself and one for the epoch
 * of its target assignment. Each member has three: its metadata, its target assignment and its current
 * assignment. Only records change such a group in memory. The same code applies them after an append and when the
 * log is loaded. */

/* ---- Writing ---- */

static int32_t *partition_epochs(struct arena *a, struct assignment topic)
{
    int32_t *v = arena_alloc(a, (size_t)topic.n * sizeof(v[0]));

    for (int32_t i = 0; i < topic.n; i++)
        v[i] = topic.v[i].epoch;
    return v;
}

void consumer_record_group(struct step *s, struct slice group, int32_t epoch, int64_t topics_hash)
{
    struct ConsumerGroupMetadataKey key = {.group_id = group};
    struct ConsumerGroupMetadataValue value = {.epoch = epoch, .metadata_hash = topics_hash};

    group_record_add(s, CONSUMER_GROUP_RECORD, &key, 0, &value);
}

void consumer_record_member(struct step *s, struct slice group, const struct consumer *m)
{
    struct ConsumerGroupMemberMetadataKey key = {.group_id = group, .member_id = m->id};
    struct ConsumerGroupMemberMetadataValue_ClassicMemberMetadata classic;
    struct ConsumerGroupMemberMetadataValue value;

    proto_defaults(&ConsumerGroupMemberMetadataValue_type, &value);
    value.instance_id = m->instance_id;
    value.rack_id = m->rack_id;
    value.client_id = m->client_id;
    value.client_host = m->client_host;
    value.subscribed_topic_names.v = m->own.v;
    value.subscribed_topic_names.n = m->own.n;
    value.subscribed_topic_regex = m->regex.p ? m->regex : SLICE(""); /* Kafka never has null here */
    value.rebalance_timeout_ms = m->rebalance_timeout_ms;
    value.server_assignor = m->assignor;
    if (m->classic) {
        classic.session_timeout_ms = m->classic_session_ms;
        PROTO_ARRAY_NEW(&s->fx->arena, ConsumerGroupMemberMetadataValue_ClassicProtocol,
                        classic.supported_protocols, m->classic->n);
        for (int32_t i = 0; i < m->classic->n; i++) {
            classic.supported_protocols.v[i].name = m->classic->v[i].name;
            classic.supported_protocols.v[i].metadata = m->classic->v[i].metadata;
        }
        value.classic_member_metadata = &classic;
    }
    group_record_add(s, CONSUMER_MEMBER_RECORD, &key, 0, &value);
}

void consumer_record_target_epoch(struct step *s, struct slice group, int32_t epoch, int64_t wall_ms)
{
    struct ConsumerGroupTargetAssignmentMetadataKey key = {.group_id = group};
    struct ConsumerGroupTargetAssignmentMetadataValue value = {.assignment_epoch = epoch,
                                                               .assignment_timestamp = wall_ms};

    group_record_add(s, CONSUMER_TARGET_EPOCH_RECORD, &key, 0, &value);
}

void consumer_record_target(struct step *s, struct slice group, struct slice member, struct assignment target)
{
    struct ConsumerGroupTargetAssignmentMemberKey key = {.group_id = group, .member_id = member};
    struct ConsumerGroupTargetAssignmentMemberValue value;
    struct arena *a = &s->fx->arena;

    PROTO_ARRAY_NEW(a, ConsumerGroupTargetAssignmentMemberValue_TopicPartition, value.topic_partitions,
                    assignment_count_topics(target));
    for (int32_t i = 0; i < value.topic_partitions.n; i++) {
        struct assignment topic = assignment_next_topic(&target);
        value.topic_partitions.v[i].topic_id = topic.v[0].topic_id;
        value.topic_partitions.v[i].partitions.v = partition_numbers(a, topic);
        value.topic_partitions.v[i].partitions.n = topic.n;
    }
    group_record_add(s, CONSUMER_TARGET_RECORD, &key, 0, &value);
}

typedef struct ConsumerGroupCurrentMemberAssignmentValue_TopicPartitions current_topic;

static current_topic *encode_current_assignment(struct arena *a, struct assignment has, int32_t *n)
{
    current_topic *v;

    *n = assignment_count_topics(has);
    v = proto_new(&ConsumerGroupCurrentMemberAssignmentValue_TopicPartitions_type, a, *n);
    for (int32_t i = 0; i < *n; i++) {
        struct assignment topic = assignment_next_topic(&has);
        v[i].topic_id = topic.v[0].topic_id;
        v[i].partitions.v = partition_numbers(a, topic);
        v[i].assignment_epochs.v = partition_epochs(a, topic);
        v[i].partitions.n = v[i].assignment_epochs.n = topic.n;
    }
    return v;
}

void consumer_record_current(struct step *s, struct slice group, const struct consumer *m)
{
    struct ConsumerGroupCurrentMemberAssignmentKey key = {.group_id = group, .member_id = m->id};
    struct ConsumerGroupCurrentMemberAssignmentValue value;
    struct arena *a = &s->fx->arena;

    proto_defaults(&ConsumerGroupCurrentMemberAssignmentValue_type, &value);
    value.member_epoch = m->epoch;
    value.previous_member_epoch = m->previous_epoch;
    value.state = (int8_t)m->state;
    value.assigned_partitions.v = encode_current_assignment(a, m->assigned, &value.assigned_partitions.n);
    value.partitions_pending_revocation.v =
        encode_current_assignment(a, m->revoking, &value.partitions_pending_revocation.n);
    group_record_add(s, CONSUMER_CURRENT_RECORD, &key, 0, &value);
}

void consumer_record_removal(struct step *s, struct slice group, struct slice member)
{
    struct ConsumerGroupMemberMetadataKey key = {
        .group_id = group, .member_id = member}; /* the key is the same for all three records */

    group_record_add(s, CONSUMER_CURRENT_RECORD, &key, 0, NULL);
    group_record_add(s, CONSUMER_TARGET_RECORD, &key, 0, NULL);
    group_record_add(s, CONSUMER_MEMBER_RECORD, &key, 0, NULL);
}

void consumer_record_end(struct step *s, const struct group *g)
{
    struct ConsumerGroupMetadataKey key = {.group_id = g->id};

    patterns_record_unused(s, g->id, g->consumer, NULL, 0, NULL);
    group_record_add(s, CONSUMER_TARGET_EPOCH_RECORD, &key, 0, NULL);
    group_record_add(s, CONSUMER_GROUP_RECORD, &key, 0, NULL);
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
    for (int32_t i = 0; i < a.n; i++) {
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

static void set_assignment(struct consumer_group *cg, struct assignment *to, struct assignment from)
{
    heap_free(cg->heap, to->v);
    *to = (struct assignment){0};
    if (from.n == 0)
        return;
    to->v = heap_alloc(cg->heap, (size_t)from.n * sizeof(from.v[0]));
    to->n = from.n;
    memcpy(to->v, from.v, (size_t)from.n * sizeof(from.v[0]));
}

static void set_text(struct consumer_group *cg, struct slice *to, struct slice from)
{
    heap_free(cg->heap, to->p);
    *to = heap_copy(cg->heap, from);
}

static struct consumer *find_or_add_member(struct consumer_group *cg, struct slice id)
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
    set_assignment(cg, &m->assigned, (struct assignment){0});
    set_assignment(cg, &m->revoking, (struct assignment){0});
}

static void consumer_free(struct consumer_group *cg, struct consumer *m)
{
    clear_assignment(cg, m);
    set_assignment(cg, &m->target, (struct assignment){0});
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

void consumer_drop(struct groups *gs, struct group *g)
{
    struct consumer_group *cg = g->consumer;

    map_each (struct consumer, m, &cg->members)
        consumer_free(cg, m);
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

/* Finds or creates the consumer group. Returns NULL if a group of another type has this id and has members. */
static struct consumer_group *find_or_add_consumer_group(struct groups *gs, struct slice id)
{
    struct group *g = group_find(gs, id);
    struct consumer_group *cg;

    if (!g)
        g = group_new(gs, id, -1);
    if (g->type == &consumer_type)
        return g->consumer;
    if (!g->type->is_empty(g))
        return NULL;
    g->type->drop(gs, g);
    cg = heap_alloc(g->heap, sizeof(*cg));
    cg->heap = g->heap;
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
    g->type = &consumer_type;
    g->consumer = cg;
    return cg;
}

static void replay_classic_metadata(struct groups *gs, struct consumer_group *cg, struct consumer *m,
                                    const struct ConsumerGroupMemberMetadataValue_ClassicMemberMetadata *v)
{
    int32_t n = v->supported_protocols.n;
    member_protocol *protocols = arena_alloc(&gs->scratch, (size_t)n * sizeof(protocols[0]));

    for (int32_t i = 0; i < n; i++)
        protocols[i] = (member_protocol){.name = v->supported_protocols.v[i].name,
                                         .metadata = v->supported_protocols.v[i].metadata};
    m->classic = member_protocols_copy(cg->heap, protocols, n);
    votes_add(&cg->votes, m->classic);
    m->classic_session_ms = v->session_timeout_ms;
}

static void replay_member(struct groups *gs, struct consumer_group *cg, struct slice id,
                          const struct ConsumerGroupMemberMetadataValue *v)
{
    struct consumer *m = find_or_add_member(cg, id);

    heap_free(cg->heap, m->own.v);
    m->own = topic_names_copy(cg->heap, v->subscribed_topic_names.v, v->subscribed_topic_names.n);
    subscribers_remove(cg, m);
    set_text(cg, &m->regex, v->subscribed_topic_regex);
    subscribers_add(cg, m);
    consumer_refresh_topics(gs, cg, m, NULL);
    if (m->instance_id.p && map_get(&cg->static_members, m->instance_id) == m)
        map_remove(&cg->static_members, m->instance_id);
    set_text(cg, &m->instance_id, v->instance_id);
    if (m->instance_id.p)
        (void)map_put(&cg->static_members, m->instance_id, m);
    set_text(cg, &m->rack_id, v->rack_id);
    set_text(cg, &m->client_id, v->client_id);
    set_text(cg, &m->client_host, v->client_host);
    set_text(cg, &m->assignor, v->server_assignor);
    m->rebalance_timeout_ms = v->rebalance_timeout_ms;
    votes_remove(&cg->votes, m->classic);
    heap_free(cg->heap, m->classic);
    m->classic = NULL;
    if (v->classic_member_metadata && v->classic_member_metadata->supported_protocols.n > 0)
        replay_classic_metadata(gs, cg, m, v->classic_member_metadata);
}

/* Converts a stored assignment. Old records have no per-partition epochs, so the member's epoch is used. */
static struct assignment decode_current_assignment(struct arena *a, const current_topic *v, int32_t n,
                                                   int32_t epoch)
{
    struct assignment to = {0};
    int32_t sum = 0;

    for (int32_t i = 0; i < n; i++)
        sum += v[i].partitions.n;
    to.v = arena_alloc(a, (size_t)sum * sizeof(to.v[0]));
    for (int32_t i = 0; i < n; i++)
        for (int32_t j = 0; j < v[i].partitions.n; j++)
            to.v[to.n++] = (struct assigned){
                .topic_id = v[i].topic_id,
                .partition = v[i].partitions.v[j],
                .epoch = v[i].assignment_epochs.n == v[i].partitions.n ? v[i].assignment_epochs.v[j]
                         : epoch > 0                                   ? epoch
                                                                       : 0,
            };
    return assignment_normalize(to);
}

static void replay_current_assignment(struct groups *gs, struct consumer_group *cg, struct slice id,
                                      const struct ConsumerGroupCurrentMemberAssignmentValue *v)
{
    struct consumer *m = find_or_add_member(cg, id);

    clear_assignment(cg, m);
    m->epoch = v->member_epoch;
    m->previous_epoch = v->previous_member_epoch;
    m->state = (enum consumer_state)v->state;
    set_assignment(cg, &m->assigned,
                   decode_current_assignment(&gs->scratch, v->assigned_partitions.v, v->assigned_partitions.n,
                                             v->member_epoch));
    set_assignment(cg, &m->revoking,
                   decode_current_assignment(&gs->scratch, v->partitions_pending_revocation.v,
                                             v->partitions_pending_revocation.n, v->member_epoch));
    adjust_held_counts(cg, m->assigned, 1);
    adjust_held_counts(cg, m->revoking, 1);
    m->rebalance_due = NEVER;
}

static void replay_target(struct groups *gs, struct consumer_group *cg, struct slice id,
                          const struct ConsumerGroupTargetAssignmentMemberValue *v)
{
    struct consumer *m = find_or_add_member(cg, id);
    struct assignment to = {0};
    int32_t sum = 0;

    for (int32_t i = 0; i < v->topic_partitions.n; i++)
        sum += v->topic_partitions.v[i].partitions.n;
    to.v = arena_alloc(&gs->scratch, (size_t)sum * sizeof(to.v[0]));
    for (int32_t i = 0; i < v->topic_partitions.n; i++)
        for (int32_t j = 0; j < v->topic_partitions.v[i].partitions.n; j++)
            to.v[to.n++] = (struct assigned){.topic_id = v->topic_partitions.v[i].topic_id,
                                             .partition = v->topic_partitions.v[i].partitions.v[j]};
    set_assignment(cg, &m->target, assignment_normalize(to));
    m->has_target = true;
}

static void replay_tombstone(struct groups *gs, int16_t type, struct slice group, struct slice member)
{
    struct group *g = group_find(gs, group);
    struct consumer_group *cg = consumer_group_of(g);
    struct consumer *m = cg && member.p ? map_get(&cg->members, member) : NULL;

    if (type == CONSUMER_GROUP_RECORD && cg) {
        group_end(gs, g);
    } else if (type == CONSUMER_PATTERN_RECORD && cg) {
        /* the key has the expression where others have the member's id */
        patterns_replay(gs, cg, member, NULL);
    } else if (type == CONSUMER_TARGET_EPOCH_RECORD && cg) {
        cg->assignment_epoch = -1;
        cg->assignment_ms = 0;
    } else if (type == CONSUMER_MEMBER_RECORD && m) {
        consumer_free(cg, m);
    } else if (type == CONSUMER_TARGET_RECORD && m) {
        set_assignment(cg, &m->target, (struct assignment){0});
        m->has_target = false;
    } else if (type == CONSUMER_CURRENT_RECORD && m) {
        clear_assignment(cg, m);
        m->epoch = m->previous_epoch = CONSUMER_LEFT;
    }
}

enum err consumer_replay(struct groups *gs, const struct proto_record *row, struct slice key,
                         struct slice value)
{
    /* the other keys begin with the same fields */
    struct ConsumerGroupMemberMetadataKey k = {.group_id = SLICE_NULL};
    struct consumer_group *cg;
    enum err err = proto_record_key_read(row, key, &gs->scratch, &k);
    void *v;

    if (err)
        return err;
    if (!value.p) {
        replay_tombstone(gs, row->type, k.group_id, k.member_id);
        return E_OK;
    }
    v = proto_new(row->value, &gs->scratch, 1);
    err = proto_record_value_read(row, value, &gs->scratch, v);
    if (err)
        return err;
    cg = find_or_add_consumer_group(gs, k.group_id);
    if (!cg)
        return E_MALFORMED;
    if (row->type == CONSUMER_GROUP_RECORD) {
        cg->epoch = ((struct ConsumerGroupMetadataValue *)v)->epoch;
        cg->topics_hash = ((struct ConsumerGroupMetadataValue *)v)->metadata_hash;
    } else if (row->type == CONSUMER_TARGET_EPOCH_RECORD) {
        cg->assignment_epoch = ((struct ConsumerGroupTargetAssignmentMetadataValue *)v)->assignment_epoch;
        cg->assignment_ms =
            stored_time(((struct ConsumerGroupTargetAssignmentMetadataValue *)v)->assignment_timestamp);
    } else if (row->type == CONSUMER_PATTERN_RECORD) {
        patterns_replay(gs, cg, k.member_id, v);
    } else if (row->type == CONSUMER_MEMBER_RECORD) {
        replay_member(gs, cg, k.member_id, v);
    } else if (row->type == CONSUMER_TARGET_RECORD) {
        replay_target(gs, cg, k.member_id, v);
    } else {
        replay_current_assignment(gs, cg, k.member_id, v);
    }
    return E_OK;
}
