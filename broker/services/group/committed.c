#include "base/check.h"
#include "broker/services/group/group_internal.h"
#include "proto/bigend.h"
#include "proto/records/OffsetCommit.h"

/* The committed offsets of groups, and the offsets that open transactions will commit. They change only when
 * records are applied, by offsets_replay() and groups_transaction_ended(). */

static struct slice partition_key(const struct committed *c)
{
    return slice_of((void *)c->key, sizeof(c->key));
}

struct committed *committed_find(const struct group *g, struct slice topic, int32_t partition)
{
    const struct topic_offsets *t = g ? map_get(&g->topics, topic) : NULL;
    uint8_t key[4];

    put_be32(key, (uint32_t)partition);
    return t ? map_get(&t->partitions, slice_of(key, sizeof(key))) : NULL;
}

int32_t committed_partition(const struct committed *c)
{
    return (int32_t)get_be32(c->key);
}

/* Unlinks a pending offset from its partition and its transaction, and frees it. The caller takes over
 * p->commit. */
static void pending_remove(struct heap *heap, struct committed *partition, struct pending *p)
{
    struct pending **at = &partition->pending;

    while (*at != p)
        at = &(*at)->next;
    *at = p->next;
    list_remove(&p->link);
    heap_free(heap, p);
}

static void partition_free(struct heap *heap, struct committed *c)
{
    while (c->pending) {
        heap_free(heap, c->pending->commit);
        pending_remove(heap, c, c->pending);
    }
    heap_free(heap, c);
}

/* Frees one group's offsets for one topic. If groups.by_topic points to these offsets, it moves on to the
 * next group in the ring. */
static void topic_drop(struct groups *gs, struct topic_offsets *t)
{
    struct topic_offsets *next = container_of(t->same_topic.next, struct topic_offsets, same_topic);

    if (next == t)
        map_remove(&gs->by_topic, t->name);
    else if (map_get(&gs->by_topic, t->name) == t)
        (void)map_put(&gs->by_topic, next->name, next);
    list_remove(&t->same_topic);
    map_each (struct committed, c, &t->partitions)
        partition_free(t->group->offsets_heap, c);
    map_drop(&t->partitions);
    map_remove(&t->group->topics, t->name);
    heap_free(t->group->offsets_heap, t);
}

void offsets_drop(struct groups *gs, struct group *g)
{
    map_each (struct topic_offsets, t, &g->topics)
        topic_drop(gs, t);
    map_drop(&g->topics);
}

void offsets_move(struct group *from, struct group *to)
{
    /* The groups swap their maps together with the heaps, so no offset is copied. */
    struct map none = to->topics;

    to->topics = from->topics;
    to->offsets_heap = to->topics.heap;
    from->topics = none;
    from->offsets_heap = none.heap;
    account_charge_heap(to->owner, ACCOUNT_GROUPS, to->offsets_heap);
    account_charge_heap(from->owner, ACCOUNT_GROUPS, from->offsets_heap);
    map_each (struct topic_offsets, t, &to->topics)
        t->group = to;
}

static void partition_drop(struct groups *gs, struct topic_offsets *t, struct committed *c)
{
    map_remove(&t->partitions, partition_key(c));
    partition_free(t->group->offsets_heap, c);
    if (t->partitions.count == 0)
        topic_drop(gs, t);
}

static struct topic_offsets *find_or_add_topic(struct groups *gs, struct group *g, struct slice name)
{
    struct topic_offsets *t = map_get(&g->topics, name);

    if (t)
        return t;
    t = heap_alloc(g->offsets_heap, sizeof(*t) + name.len);
    t->group = g;
    t->name = slice_of(memcpy(t->text, name.p, name.len), name.len);
    map_init(&t->partitions, g->offsets_heap, gs->seed);
    (void)map_put(&g->topics, t->name, t);
    list_init(&t->same_topic);
    struct topic_offsets *oldest = map_get(&gs->by_topic, name);
    if (oldest)
        list_add(&oldest->same_topic, &t->same_topic);
    else
        (void)map_put(&gs->by_topic, t->name, t);
    return t;
}

/* Updates when the committed offset last changed, and the longest recent pause between two changes, for the
 * metrics. A long pause fades by an eighth with each later change, so a few quick commits don't hide it. */
static void note_move(struct committed *c, const struct committed *old)
{
    if (c->offset == old->offset) {
        c->moved_ms = old->moved_ms;
        c->pace_ms = old->pace_ms;
        return;
    }
    const int64_t pause_ms = c->commit_ms > old->moved_ms ? c->commit_ms - old->moved_ms : 1;
    const int64_t faded_ms = old->pace_ms - old->pace_ms / 8;

    c->moved_ms = c->commit_ms;
    c->pace_ms = max(pause_ms, faded_ms);
}

/* Replaces the partition's committed offset. */
static void committed_put(struct topic_offsets *t, struct committed *c)
{
    struct committed *old = map_put(&t->partitions, partition_key(c), c);

    c->moved_ms = c->commit_ms;
    if (old && old->count > 0)
        note_move(c, old);
    if (old)
        c->pending = old->pending;
    heap_free(t->group->offsets_heap, old);
}

static struct transaction *find_or_add_transaction(struct groups *gs, int64_t producer_id)
{
    uint8_t key[8];

    put_be64(key, (uint64_t)producer_id);
    struct transaction *txn = map_get(&gs->transactions, slice_of(key, sizeof(key)));
    if (!txn) {
        txn = heap_alloc(gs->heap, sizeof(*txn));
        memcpy(txn->producer_id, key, sizeof(key));
        list_init(&txn->pending);
        (void)map_put(&gs->transactions, slice_of(txn->producer_id, sizeof(key)), txn);
    }
    return txn;
}

/* Stores a transaction's pending offset. A second offset for the same partition replaces the first. */
static void pending_put(struct groups *gs, struct topic_offsets *t, int64_t producer_id, struct committed *c)
{
    struct committed *partition = map_get(&t->partitions, partition_key(c));
    struct transaction *txn = find_or_add_transaction(gs, producer_id);

    if (!partition) { /* nothing is committed yet: an entry with count == 0 holds the pending offsets */
        partition = heap_alloc(t->group->offsets_heap, sizeof(*partition));
        memcpy(partition->key, c->key, sizeof(c->key));
        (void)map_put(&t->partitions, partition_key(partition), partition);
    }
    struct pending **at = &partition->pending;
    while (*at && (*at)->transaction != txn)
        at = &(*at)->next;
    struct pending *p = *at;
    if (p) {
        *at = p->next;
    } else {
        p = heap_alloc(t->group->offsets_heap, sizeof(*p));
        *p = (struct pending){.transaction = txn, .topic = t};
        list_add(&txn->pending, &p->link);
    }
    p->next = partition->pending; /* at the front, because a request may repeat the partition many times */
    partition->pending = p;
    heap_free(t->group->offsets_heap, p->commit);
    p->commit = c;
}

void offsets_replay(struct groups *gs, int64_t producer_id, const struct OffsetCommitKey *key,
                    const struct OffsetCommitValue *v)
{
    struct group *g = group_find(gs, key->group);

    if (!v) {
        struct committed *c = committed_find(g, key->topic, key->partition);
        if (c)
            partition_drop(gs, map_get(&g->topics, key->topic), c);
        return;
    }
    if (!g)
        g = group_new(gs, key->group, -1);
    struct topic_offsets *t = find_or_add_topic(gs, g, key->topic);
    struct committed *c = heap_alloc(t->group->offsets_heap, sizeof(*c) + v->metadata.len);
    put_be32(c->key, (uint32_t)key->partition);
    c->leader_epoch = v->leader_epoch;
    c->offset = v->offset;
    c->commit_ms = stored_time(v->commit_timestamp);
    c->expire_ms = v->expire_timestamp;
    c->count = ++gs->commits;
    c->topic_id = v->topic_id;
    c->metadata = slice_of(memcpy(c->text, v->metadata.p, v->metadata.len), v->metadata.len);
    if (producer_id == -1)
        committed_put(t, c);
    else
        pending_put(gs, t, producer_id, c);
}

void groups_transaction_ended(void *core, int64_t producer_id, bool commit)
{
    struct groups *gs = core;
    uint8_t key[8];

    put_be64(key, (uint64_t)producer_id);
    struct transaction *txn = map_remove(&gs->transactions, slice_of(key, sizeof(key)));
    if (!txn)
        return;
    list_each_safe (it, &txn->pending) {
        struct pending *p = container_of(it, struct pending, link);
        struct topic_offsets *t = p->topic;
        struct committed *c = p->commit;
        struct committed *partition = map_get(&t->partitions, partition_key(c));

        pending_remove(t->group->offsets_heap, partition, p);
        /* A pending offset doesn't replace an offset whose record is later in the log. */
        if (commit && c->count > partition->count)
            committed_put(t, c);
        else
            heap_free(t->group->offsets_heap, c);
        /* After an abort, drop an entry that only served to hold pending offsets. */
        if (!commit && partition->count == 0 && !partition->pending)
            partition_drop(gs, t, partition);
    }
    heap_free(gs->heap, txn);
}

void open_transactions_drop(struct groups *gs)
{
    map_each (struct transaction, txn, &gs->transactions) {
        ASSERT(list_empty(&txn->pending));
        heap_free(gs->heap, txn);
    }
    map_drop(&gs->transactions);
}
