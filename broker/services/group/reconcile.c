#include "base/check.h"
#include "broker/services/group/group_internal.h"
#include <stdlib.h>

/* Takes a member of a consumer group from its current assignment to its target assignment (KIP-848). The
 * member first revokes the partitions that aren't in its target. It gets new ones when other members have
 * revoked them. The tasks of a streams group move in the same way.
 *
 *     a STABLE member has a new target, an UNREVOKED one has revoked its partitions, an UNRELEASED one waits
 *       │
 *       ├─ it has partitions to revoke ─────────────► UNREVOKED    keeps its epoch, and gets no new partitions
 *       ├─ others still have some of its target ────► UNRELEASED   gets the epoch of the target, and what is free
 *       └─ neither ─────────────────────────────────► STABLE       gets the epoch of the target, and all of it
 *
 * Always: a partition is assigned to one member at a time, and to the next only when no member holds it. */

/* ---- Assignments ---- */

int assigned_cmp(const struct assigned *a, const struct assigned *b)
{
    int c = memcmp(a->topic_id.b, b->topic_id.b, sizeof(a->topic_id.b));

    return c ? c : (a->partition > b->partition) - (a->partition < b->partition);
}

struct assignment assignment_next_topic(struct assignment *rest)
{
    struct assignment first = {.v = rest->v};

    while (first.n < rest->n && uuid_eq(first.v[first.n].topic_id, first.v[0].topic_id))
        first.n++;
    rest->v += first.n;
    rest->n -= first.n;
    return first;
}

int32_t assignment_count_topics(struct assignment a)
{
    int32_t n = 0;

    while (assignment_next_topic(&a).n > 0)
        n++;
    return n;
}

bool assignment_same(struct assignment a, struct assignment b)
{
    return a.n == b.n && (a.n == 0 || memcmp(a.v, b.v, (size_t)a.n * sizeof(a.v[0])) == 0);
}

const struct assigned *assignment_find(struct assignment a, struct uuid topic_id, int32_t partition)
{
    const struct assigned key = {.topic_id = topic_id, .partition = partition};

    while (a.n > 0) {
        int32_t half = a.n / 2;
        int c = assigned_cmp(&key, &a.v[half]);
        if (c == 0)
            return &a.v[half];
        if (c > 0) {
            a.v += half + 1;
            a.n -= half + 1;
        } else {
            a.n = half;
        }
    }
    return NULL;
}

int32_t *partition_numbers(struct arena *a, struct assignment topic)
{
    int32_t *v = arena_array(a, v[0], topic.n);

    for (int32_t i = 0; i < topic.n; i++)
        v[i] = topic.v[i].partition;
    return v;
}

int32_t *partition_epochs(struct arena *a, struct assignment topic)
{
    int32_t *v = arena_array(a, v[0], topic.n);

    for (int32_t i = 0; i < topic.n; i++)
        v[i] = topic.v[i].epoch;
    return v;
}

static int assigned_order(const void *a, const void *b)
{
    return assigned_cmp(a, b);
}

struct assignment assignment_normalize(struct assignment a)
{
    struct assignment to = {.v = a.v};

    if (a.n > 0)
        qsort(a.v, (size_t)a.n, sizeof(a.v[0]), assigned_order);
    for (int32_t i = 0; i < a.n; i++)
        if (a.v[i].partition >= 0 && (to.n == 0 || assigned_cmp(&to.v[to.n - 1], &a.v[i]) != 0))
            to.v[to.n++] = a.v[i];
    return to;
}

/* Compares x.v[i] with y.v[j], to merge two sorted assignments. An assignment that has ended sorts last. */
static int merge_order(struct assignment x, int32_t i, struct assignment y, int32_t j)
{
    if (i >= x.n)
        return 1;
    if (j >= y.n)
        return -1;
    return assigned_cmp(&x.v[i], &y.v[j]);
}

struct assignment assignment_union(struct arena *a, struct assignment x, struct assignment y)
{
    struct assignment all = assignment_alloc(a, x.n + y.n);

    for (int32_t i = 0, j = 0; i < x.n || j < y.n;) {
        const int c = merge_order(x, i, y, j);

        all.v[all.n++] = c <= 0 ? x.v[i] : y.v[j];
        i += c <= 0;
        j += c >= 0;
    }
    return all;
}

struct assignment assignment_with_revoking(struct arena *a, const struct modern_member *m)
{
    return assignment_union(a, m->assigned, m->revoking);
}

static void append_partition(struct assignment *to, const struct assigned *p, int32_t epoch)
{
    to->v[to->n] = *p;
    to->v[to->n++].epoch = epoch;
}

struct assignment assignment_alloc(struct arena *a, int32_t capacity)
{
    return (struct assignment){.v = arena_array(a, struct assigned, capacity)};
}

/* ---- Reconciliation ---- */

static bool is_subscribed(const struct reconcile *r, struct uuid topic)
{
    int32_t low = 0;
    int32_t high = r->topics_n;

    while (low < high) {
        int32_t mid = (low + high) / 2;
        int c = memcmp(topic.b, r->topics[mid].b, sizeof(topic.b));
        if (c == 0)
            return true;
        if (c < 0)
            high = mid;
        else
            low = mid + 1;
    }
    return !r->topics; /* NULL stands for all topics */
}

/* True if the member still owns one of these partitions. If the heartbeat omits its partitions, it is assumed
 * to own them all. */
static bool still_owns(const struct reconcile *r, struct assignment some)
{
    each (owned, r->owned)
        if (assignment_find(some, owned->topic_id, owned->partition))
            return true;
    return r->owned.n < 0 && some.n > 0;
}

bool owns_only_assigned(const struct modern_member *m, struct assignment owned)
{
    each (p, owned)
        if (!assignment_find(m->assigned, p->topic_id, p->partition))
            return false;
    return owned.n >= 0;
}

static bool is_unreleased(const struct reconcile *r, const struct assigned *p)
{
    if (r->unreleased)
        return assignment_find(*r->unreleased, p->topic_id, p->partition) != NULL;
    return consumer_partition_is_held(r->group, p);
}

static void set_epoch(struct modern_member *m, int32_t epoch)
{
    m->previous_epoch = m->epoch;
    m->epoch = epoch;
}

/* Takes the member one step along the diagram at the top. It walks through the member's assignment and its
 * target together, which are both sorted, and decides for each partition whether the member keeps it, must
 * revoke it, gets it now, or must wait for its previous owner. */
static void advance_towards_target(const struct reconcile *r, struct modern_member *m)
{
    struct assignment keep = assignment_alloc(r->arena, m->assigned.n + r->target.n);
    struct assignment revoke = assignment_alloc(r->arena, m->assigned.n);
    bool unreleased = false;

    for (int32_t i = 0, j = 0; i < m->assigned.n || j < r->target.n;) {
        const int order = merge_order(m->assigned, i, r->target, j);
        const bool is_assigned = order <= 0;
        const bool is_in_target = order >= 0;
        const struct assigned *p = is_assigned ? &m->assigned.v[i] : &r->target.v[j];

        i += is_assigned;
        j += is_in_target;
        if (is_assigned) {
            const bool stays = is_in_target && is_subscribed(r, p->topic_id);
            append_partition(stays ? &keep : &revoke, p, p->epoch);
        } else if (is_subscribed(r, p->topic_id)) {
            /* A partition that this member itself was revoking has no other owner to wait for. */
            if (is_unreleased(r, p) && !assignment_find(m->revoking, p->topic_id, p->partition))
                unreleased = true;
            else
                append_partition(&keep, p, r->target_epoch);
        }
    }
    if (still_owns(r, revoke)) { /* the member gets new partitions only after revoking these */
        int32_t n = 0;
        for (int32_t k = 0; k < keep.n; k++)
            if (assignment_find(m->assigned, keep.v[k].topic_id, keep.v[k].partition))
                keep.v[n++] = keep.v[k];
        keep.n = n;
        m->state = CONSUMER_UNREVOKED;
        m->revoking = revoke;
        set_epoch(m, m->epoch);
    } else {
        m->state = unreleased ? CONSUMER_UNRELEASED : CONSUMER_STABLE;
        m->revoking = (struct assignment){0};
        set_epoch(m, r->target_epoch);
    }
    m->assigned = keep;
}

/* Makes the member revoke the partitions of topics that it no longer subscribes to. That happens at once,
 * although the target assignment doesn't reflect the new subscription yet. These partitions are merged, in
 * sorted order, with those that the member is already revoking. */
static void drop_unsubscribed(const struct reconcile *r, struct modern_member *m)
{
    struct assignment keep = assignment_alloc(r->arena, m->assigned.n);
    struct assignment revoke = assignment_alloc(r->arena, m->revoking.n + m->assigned.n);
    int32_t i = 0;

    each (have, m->assigned) {
        if (is_subscribed(r, have->topic_id)) {
            append_partition(&keep, have, have->epoch);
            continue;
        }
        for (; i < m->revoking.n && assigned_cmp(&m->revoking.v[i], have) < 0; i++)
            append_partition(&revoke, &m->revoking.v[i], m->revoking.v[i].epoch);
        append_partition(&revoke, have, have->epoch);
    }
    for (; i < m->revoking.n; i++)
        append_partition(&revoke, &m->revoking.v[i], m->revoking.v[i].epoch);
    if (keep.n == m->assigned.n)
        return;
    m->assigned = keep;
    set_epoch(m, m->epoch);
    if (still_owns(r, revoke)) {
        m->state = CONSUMER_UNREVOKED;
        m->revoking = revoke;
    }
}

void reconcile(const struct reconcile *r, struct modern_member *m)
{
    const bool is_still_revoking = m->state == CONSUMER_UNREVOKED && still_owns(r, m->revoking);
    const bool has_reached_target = m->state == CONSUMER_STABLE && m->epoch == r->target_epoch;

    if (!is_still_revoking && !has_reached_target)
        advance_towards_target(r, m);
    else if (r->subscription_changed)
        drop_unsubscribed(r, m);
}

bool reconcile_has_changed(const struct modern_member *before, const struct modern_member *after)
{
    return before->epoch != after->epoch || before->previous_epoch != after->previous_epoch ||
           before->state != after->state || !assignment_same(before->assigned, after->assigned) ||
           !assignment_same(before->revoking, after->revoking);
}
