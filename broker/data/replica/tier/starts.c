#include "broker/data/replica/tier/starts.h"
#include "broker/data/replica/partitions_internal.h"
#include "proto/schema/AlterTier.h"

enum { CHANGES_MAX = 1000 /* in one request */, PAUSE_MS = 100 /* after each request */ };

/* A start offset that the controller hasn't committed yet. */
struct new_start {
    struct list link;
    struct partition_id id;
    int64_t offset;
    bool is_first; /* see tier_starts_raise() */
};

static void remove_entry(struct tier_starts *s, struct new_start *e)
{
    list_remove(&e->link);
    map_remove(&s->by_id, partition_id_key(&e->id));
    heap_free(s->owner->node->heap, e);
}

static void send_after(struct tier_starts *s, int64_t ms)
{
    s->is_busy = true;
    timer_set(s->owner->loop, &s->timer, loop_now(s->owner->loop) + ms * NS_PER_MS);
}

void tier_starts_raise(struct tier_starts *s, const struct partition_id *id, int64_t start, bool is_first)
{
    struct new_start *e = map_get(&s->by_id, partition_id_key(id));

    if (!e) {
        e = heap_alloc(s->owner->node->heap, sizeof(*e));
        e->id = *id;
        e->is_first = true;
        map_put(&s->by_id, partition_id_key(&e->id), e);
        list_add(&s->entries, &e->link);
    }
    e->is_first &= is_first;
    e->offset = max(start, e->offset);
    if (!s->is_busy && !s->stopped)
        send_after(s, 0);
}

/* Returns true if this broker may still ask for the entry's start. `p` may be NULL. */
static bool may_send(const struct partition *p, const struct new_start *e)
{
    if (!p || p->rep.role != ROLE_LEADER)
        return false;
    return log_settings(p->log)->tiered && e->offset <= p->rep.hw;
}

static void on_response(struct msg *m);

/* Sends the first entries to the controller in one AlterTier, and drops the entries that are obsolete. */
static void send_starts(struct timer *t)
{
    struct tier_starts *s = container_of(t, struct tier_starts, timer);
    VECTOR(struct AlterTierRequest_Change) changes = {0};

    arena_init(&s->arena, s->owner->node->heap, SIZE_MAX);
    list_each_safe (it, &s->entries) {
        struct new_start *e = container_of(it, struct new_start, link);
        const struct partition *p = partition_find_loaded(s->owner->partitions, &e->id);

        if (!may_send(p, e))
            remove_entry(s, e);
        else
            *vector_add(&s->arena, &changes) =
                (struct AlterTierRequest_Change){.topic_id = e->id.topic_id,
                                                 .partition_id = e->id.index,
                                                 .leader_epoch = p->rep.leader_epoch,
                                                 .start = e->offset,
                                                 .is_first_start = e->is_first,
                                                 .catalog = SLICE(""),
                                                 .old_catalog = SLICE("")};
        if (changes.n == CHANGES_MAX)
            break;
    }
    s->call = (struct tier_changes){
        .arena = &s->arena,
        .in = {.broker_id = s->owner->node->id, .changes = {.v = changes.v, .n = changes.n}}};
    s->is_busy = s->is_sending = changes.n > 0;
    if (s->is_sending)
        report_tier_changes(s->owner->node, s->owner->loop, &s->call, on_response);
}

/* Removes the entries that the controller has committed, unless they were raised again meanwhile. The
 * request's other entries go to the end of the list, so that they can't keep later entries out of the
 * requests. */
static void on_response(struct msg *m)
{
    struct tier_starts *s = container_of(m, struct tier_starts, call.report.call);

    for (int i = 0; i < s->call.in.changes.n && !s->call.err; i++) {
        struct new_start *e = list_first(&s->entries, struct new_start, link);

        list_remove(&e->link);
        list_add(&s->entries, &e->link);
        if (!s->call.out.results.v[i] && e->offset == s->call.in.changes.v[i].start)
            remove_entry(s, e);
    }
    arena_drop(&s->arena);
    s->is_sending = false;
    if (s->stopped)
        loop_return(s->stopped);
    else
        send_after(s, PAUSE_MS);
}

void tier_starts_init(struct tier_starts *s, struct serving_loop *owner, uint64_t seed)
{
    *s = (struct tier_starts){.owner = owner, .timer.fire = send_starts};
    map_init(&s->by_id, owner->node->heap, seed);
    list_init(&s->entries);
    list_init(&s->timer.link);
}

void tier_starts_stop(struct tier_starts *s, struct msg *call)
{
    s->stopped = call;
    timer_stop(&s->timer);
    if (!s->is_sending)
        loop_return(call);
}

void tier_starts_drop(struct tier_starts *s)
{
    list_each_safe (it, &s->entries)
        remove_entry(s, container_of(it, struct new_start, link));
    map_drop(&s->by_id);
}
