#include "broker/services/registry/validation/subject_cache.h"
#include "base/check.h"
#include "base/fairness/fair_cache.h"
#include "broker/services/registry/calls/registry_calls.h"
#include "proto/order.h"
#include "proto/schema/Registry.h"
#include <stdlib.h>

enum {
    RENEW_MS = 1000,  /* a use renews ids of this age in the background, so a steady producer never waits */
    RETRY_MS = 300,   /* hides a quick change of the coordinator from producers */
    OVERDUE_MS = 1000 /* nobody waits longer for one call */
};

/* The sorted ids of a subject. A list never changes, because the pool may be reading it. */
struct id_list {
    int refs;
    struct uuid *guids; /* they follow `v`. NULL: the response didn't have a GUID for each id */
    int32_t n, v[];
};

struct cached_subject {
    struct subject_cache *cache;
    int refs;                 /* its uses, and its call */
    struct cache_entry entry; /* the subject is freed when it has no refs, and no user holds it */
    struct id_list *list;     /* NULL: it has no ids */
    int64_t asked_at, trusted_until;
    enum { NOT_ASKING, ASKING, OVERDUE } state;
    struct timer timer; /* while ASKING, for when that is overdue; otherwise for the next call */
    struct list awaiting_this_call, awaiting_next_call; /* subject_use.link */
    struct registry_call call;
    struct arena arena; /* of the call */
    char name[];
};

struct subject_cache {
    struct net_loop *net;
    struct heap *heap;
    struct map subjects;
    struct fair_cache shares;
    bool has_stopped;
    struct map postponed; /* struct postponed_batch, the oldest first */
    struct fair_cache postponed_shares;
};

static const char IS_OVERDUE[] =
    "The registry isn't available: the leader of " REGISTRY_TOPIC " doesn't answer",
                  IS_STOPPING[] = "This broker stops";

/* ---- memory ---- */

static void id_list_unref(struct heap *heap, struct id_list *list)
{
    if (list && --list->refs == 0)
        heap_free(heap, list);
}

static void replace_ids(struct cached_subject *s, const struct RegistryResponse *out)
{
    const size_t n = (size_t)out->ids.n;
    struct id_list *list = NULL;

    if (n > 0)
        list = heap_alloc(s->cache->heap, sizeof(*list) + n * (sizeof(*list->v) + sizeof(*list->guids)));
    id_list_unref(s->cache->heap, s->list);
    s->list = list;
    if (!list)
        return;
    *list = (struct id_list){.refs = 1, .n = out->ids.n};
    memcpy(list->v, out->ids.v, n * sizeof(*list->v));
    qsort(list->v, n, sizeof(*list->v), compare_int32s);
    if (out->guids.n != out->ids.n)
        return;
    list->guids = memcpy(list->v + n, out->guids.v, n * sizeof(*list->guids));
    qsort(list->guids, n, sizeof(*list->guids), compare_uuids);
}

static void update_size(struct cached_subject *s)
{
    fair_cache_resize(&s->cache->shares, &s->entry,
                      sizeof(*s) + 2 * sizeof(struct map_row) + s->call.in.subject.len +
                          (s->list ? (size_t)s->list->n * (sizeof(int32_t) + sizeof(struct uuid)) : 0));
}

static void free_if_unwanted(struct cached_subject *s)
{
    struct subject_cache *c = s->cache;

    if (s->refs > 0 || cache_entry_is_held(&s->entry))
        return;
    map_remove(&c->subjects, s->call.in.subject);
    id_list_unref(c->heap, s->list);
    heap_free(c->heap, s);
}

static void evict_down_to(struct subject_cache *c, size_t bytes)
{
    for (struct cache_entry *e; (e = fair_cache_evict(&c->shares, bytes));)
        free_if_unwanted(container_of(e, struct cached_subject, entry));
}

static void subject_unref(struct cached_subject *s)
{
    evict_down_to(s->cache, SUBJECT_CACHE_BYTES);
    s->refs--;
    free_if_unwanted(s);
}

/* ---- asking the registry ---- */

static void take_cached_ids(struct subject_use *use)
{
    id_list_unref(use->subject->cache->heap, use->list);
    use->list = use->subject->list;
    use->ids.n = 0;
    use->ids.guids = NULL;
    if (!use->list)
        return;
    use->list->refs++;
    use->ids.v = use->list->v;
    use->ids.n = use->list->n;
    use->ids.guids = use->list->guids;
}

static void end_waits(struct list *uses, const char *problem)
{
    for (struct subject_use *use; (use = list_first(uses, struct subject_use, link));) {
        list_remove(&use->link);
        take_cached_ids(use);
        use->problem = problem ? arena_str(use->arena, SLICE(problem)) : NULL;
        loop_return(use->refreshed);
    }
}

static void ask_registry(struct cached_subject *s)
{
    struct net_loop *net = s->cache->net;

    s->refs++;
    s->state = ASKING;
    s->asked_at = loop_now(net->loop);
    list_take(&s->awaiting_this_call, &s->awaiting_next_call);
    timer_set(net->loop, &s->timer, s->asked_at + OVERDUE_MS * NS_PER_MS);
    arena_init(&s->arena, s->cache->heap, SIZE_MAX);
    registry_call(net, &s->call);
}

/* Begins or schedules the call for the uses in `awaiting_next_call`. The call that is under way won't do for
 * those uses: the registry may have decided that call before their schema was registered. */
static void plan_next_call(struct cached_subject *s)
{
    struct loop *loop = s->cache->net->loop;
    const int64_t due = s->asked_at + SUBJECT_ASK_GAP_MS * NS_PER_MS;

    if (s->cache->has_stopped || s->state == OVERDUE)
        end_waits(&s->awaiting_next_call, s->cache->has_stopped ? IS_STOPPING : IS_OVERDUE);
    if (s->state != NOT_ASKING || list_empty(&s->awaiting_next_call))
        return;
    if (due <= loop_now(loop))
        ask_registry(s);
    else
        timer_set(loop, &s->timer, due);
}

static void on_timer(struct timer *timer)
{
    struct cached_subject *s = container_of(timer, struct cached_subject, timer);

    if (s->state == ASKING) {
        s->state = OVERDUE;
        end_waits(&s->awaiting_this_call, IS_OVERDUE);
    }
    plan_next_call(s);
}

static void on_call_done(struct registry_call *call)
{
    struct cached_subject *s = container_of(call, struct cached_subject, call);
    const char *problem = call->out.status ? arena_str(&s->arena, call->out.message) : NULL;

    if (!problem)
        replace_ids(s, &call->out);
    update_size(s);
    /* While the registry fails, the old ids stay trusted, so producers of known schemas go on. */
    s->trusted_until = (problem ? loop_now(s->cache->net->loop) : s->asked_at) + SUBJECT_TRUST_MS * NS_PER_MS;
    s->state = NOT_ASKING;
    timer_stop(&s->timer);
    end_waits(&s->awaiting_this_call, problem);
    arena_drop(&s->arena);
    plan_next_call(s);
    subject_unref(s);
}

/* ---- uses ---- */

static struct cached_subject *find_or_add_subject(struct subject_cache *c, struct slice name)
{
    struct cached_subject *s = map_get(&c->subjects, name);

    if (s)
        return s;
    s = heap_alloc(c->heap, sizeof(*s) + name.len + 1);
    *s = (struct cached_subject){.cache = c,
                                 .asked_at = INT64_MIN,
                                 .trusted_until = INT64_MIN,
                                 .timer.fire = on_timer,
                                 .call = {.arena = &s->arena, .retry_ms = RETRY_MS, .done = on_call_done}};
    cache_entry_init(&s->entry);
    list_init(&s->timer.link);
    list_init(&s->awaiting_this_call);
    list_init(&s->awaiting_next_call);
    proto_defaults(&RegistryRequest_type, &s->call.in);
    s->call.in.operation = REGISTRY_LIST_IDS;
    s->call.in.subject = slice_copy_to(s->name, name);
    map_put(&c->subjects, s->call.in.subject, s);
    update_size(s);
    return s;
}

static struct slice subject_of_topic(struct slice topic, enum record_field field, struct arena *a)
{
    const struct slice suffix = field == RECORD_KEY ? SLICE("-key") : SLICE("-value");
    uint8_t *name = arena_alloc(a, topic.len + suffix.len);

    memcpy(name, topic.p, topic.len);
    memcpy(name + topic.len, suffix.p, suffix.len);
    return slice_of(name, topic.len + suffix.len);
}

struct subject_use *subject_use_begin(struct subject_cache *c, struct slice topic, enum record_field field,
                                      uint64_t user, struct arena *a)
{
    struct cached_subject *s = find_or_add_subject(c, subject_of_topic(topic, field, a));
    struct subject_use *use = arena_alloc(a, sizeof(*use));
    const int64_t now = loop_now(c->net->loop);

    *use = (struct subject_use){.ids.subject = s->name, .subject = s, .arena = a};
    s->refs++;
    fair_cache_use(&c->shares, &s->entry, user);
    s->call.user = user;
    if (now >= s->trusted_until && s->state != OVERDUE)
        return use;
    take_cached_ids(use);
    if (s->state == NOT_ASKING && !c->has_stopped && now >= s->asked_at + RENEW_MS * NS_PER_MS)
        ask_registry(s);
    return use;
}

void subject_refresh(struct subject_use *use, struct msg *call)
{
    use->refreshed = call;
    list_add(&use->subject->awaiting_next_call, &use->link);
    plan_next_call(use->subject);
}

const char *subject_use_problem(const struct subject_use *use)
{
    return use->problem;
}

void subject_use_end(struct subject_use *use)
{
    id_list_unref(use->subject->cache->heap, use->list);
    subject_unref(use->subject);
}

/* ---- first batches that were postponed ---- */

enum { POSTPONED_BYTES = 4 << 20, POSTPONED_MS = 30000 /* by then the producer has given the batch up */ };

struct postponed_batch {
    struct {
        struct uuid topic_id;
        int64_t partition, producer_id;
    } key;
    int64_t expires_at;
    struct cache_entry entry;
};

static void remove_postponed(struct subject_cache *c, struct postponed_batch *b)
{
    fair_cache_remove(&c->postponed_shares, &b->entry);
    heap_free(c->heap, map_remove(&c->postponed, slice_of(&b->key, sizeof(b->key))));
}

/* Forgets the batches that have expired, and then as many as the limit of memory demands. */
static void forget_postponed(struct subject_cache *c, int64_t now)
{
    for (struct postponed_batch *b; (b = map_next(&c->postponed, &(uint32_t){0})) && b->expires_at <= now;)
        remove_postponed(c, b);
    for (struct cache_entry *e; (e = fair_cache_evict(&c->postponed_shares, POSTPONED_BYTES));)
        remove_postponed(c, container_of(e, struct postponed_batch, entry));
}

static void add_postponed(struct subject_cache *c, const struct postponed_batch *model, uint64_t user)
{
    struct postponed_batch *b = heap_alloc(c->heap, sizeof(*b));

    *b = *model;
    map_put(&c->postponed, slice_of(&b->key, sizeof(b->key)), b);
    cache_entry_init(&b->entry);
    fair_cache_resize(&c->postponed_shares, &b->entry, sizeof(*b) + 2 * sizeof(struct map_row));
    fair_cache_use(&c->postponed_shares, &b->entry, user);
}

bool subject_cache_keeps_order(struct subject_cache *c, const struct partition_id *partition,
                               const struct batch_view *head, bool is_postponed, uint64_t user)
{
    const int64_t now = loop_now(c->net->loop);
    const struct postponed_batch b = {.key = {partition->topic_id, partition->index, head->producer_id},
                                      .expires_at = now + POSTPONED_MS * NS_PER_MS};

    forget_postponed(c, now);

    struct postponed_batch *first =
        c->postponed.count > 0 ? map_get(&c->postponed, slice_of(&b.key, sizeof(b.key))) : NULL;

    if (head->base_sequence != 0)
        return !first;
    if (first)
        remove_postponed(c, first);
    if (is_postponed && head->producer_id >= 0)
        add_postponed(c, &b, user);
    return true;
}

/* ---- start and stop ---- */

struct subject_cache *subject_cache_new(struct net_loop *net)
{
    struct subject_cache *c = heap_alloc(net->node->heap, sizeof(*c));
    uint64_t seed;

    io_random(net->node->io, &seed, sizeof(seed));
    *c = (struct subject_cache){.net = net, .heap = net->node->heap};
    map_init(&c->subjects, c->heap, seed);
    fair_cache_init(&c->shares, c->heap, seed);
    map_init(&c->postponed, c->heap, seed);
    fair_cache_init(&c->postponed_shares, c->heap, seed);
    return c;
}

/* The calls under way end when their sender stops. */
void subject_cache_stop(struct subject_cache *c, struct msg *call)
{
    c->has_stopped = true;
    map_each (struct cached_subject, s, &c->subjects) {
        timer_stop(&s->timer);
        plan_next_call(s);
    }
    loop_return(call);
}

void subject_cache_drop(struct subject_cache *c)
{
    forget_postponed(c, INT64_MAX);
    fair_cache_drop(&c->postponed_shares);
    map_drop(&c->postponed);
    evict_down_to(c, 0);
    ASSERT(c->subjects.count == 0);
    map_drop(&c->subjects);
    fair_cache_drop(&c->shares);
    heap_free(c->heap, c);
}
