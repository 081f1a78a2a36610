/* The requests that wait for a partition's followers: until the high watermark has passed their records
 * (acks=all, coordinators), or until all replicas have deleted records (DeleteRecords). With acks=1, a
 * request waits only while the broker may have been replaced as the leader. One timer serves all partitions
 * of the loop. */
#include "base/cover.h"
#include "broker/data/replica/partitions_internal.h"

enum {
    LEASE_CHECK_MS = 10, /* how often a request that waits for the broker's lease checks that lease */
    /* Kafka ignores the timeout of a request with acks=1, so a client may name any. The wait must outlast the
     * time after which a broker without a controller goes on alone. */
    LEASE_WAIT_MIN_MS = 2 * LEASE_PATIENCE_MS
};

static void wait_end(struct hw_wait *w, enum err err)
{
    /* A wait ends once. */
    ASSERT(!list_empty(&w->link) && !list_empty(&w->all));
    list_remove(&w->link);
    list_remove(&w->all);
    w->done(w, err); /* may free w */
}

/* ---- timeouts ---- */

static bool has_got_lease(const struct hw_wait *w)
{
    return w->lease_for && partition_may_acknowledge_alone(w->lease_for);
}

/* Returns when the timer has to look at the wait again. */
static int64_t next_check(const struct partitions *ps, const struct hw_wait *w)
{
    if (!w->lease_for)
        return w->deadline;
    return min(w->deadline, loop_now(ps->owner->loop) + LEASE_CHECK_MS * NS_PER_MS);
}

/* Ends the waits that have timed out or have got their lease, and sets the timer for the others. */
static void waits_expire(struct timer *t)
{
    struct partitions *ps = container_of(t, struct partitions, waits.timer);
    const int64_t now = loop_now(ps->owner->loop);
    int64_t next = INT64_MAX;
    struct list expired, confirmed;
    struct hw_wait *w;

    list_init(&expired);
    list_init(&confirmed);
    list_each_safe (it, &ps->waits.all) {
        w = container_of(it, struct hw_wait, all);
        const bool is_confirmed = has_got_lease(w);

        if (!is_confirmed && w->deadline > now) {
            next = min(next_check(ps, w), next);
            continue;
        }
        list_remove(it);
        list_add(is_confirmed ? &confirmed : &expired, it);
    }
    ps->waits.timer_due = next;
    if (next != INT64_MAX)
        timer_set(ps->owner->loop, t, next);
    /* The waits end only now, because their callbacks may begin or end other waits. */
    while ((w = list_first(&confirmed, struct hw_wait, all)))
        wait_end(w, E_OK);
    while ((w = list_first(&expired, struct hw_wait, all)))
        wait_end(w, E_REQUEST_TIMED_OUT);
}

static void timeout_start(struct partitions *ps, struct hw_wait *w)
{
    if (ps->stopping) /* nothing commits any more, so the wait times out at once */
        w->deadline = loop_now(ps->owner->loop);
    list_add(&ps->waits.all, &w->all);
    if (next_check(ps, w) < ps->waits.timer_due) {
        ps->waits.timer_due = next_check(ps, w);
        timer_set(ps->owner->loop, &ps->waits.timer, ps->waits.timer_due);
    }
}

/* ---- for the high watermark ---- */

void partition_wait_for_hw(struct partitions *ps, struct partition *p, struct hw_wait *w)
{
    ASSERT(p->rep.role == ROLE_LEADER);
    /* The list is in the order of arrival, so the retry of an older batch goes to the end too. Sorting would
     * take long, because a request may have thousands of batches. */
    list_add(&p->waits.for_hw, &w->link);
    timeout_start(ps, w);
}

void waits_hw_rose(struct partition *p)
{
    struct hw_wait *w;

    while ((w = list_first(&p->waits.for_hw, struct hw_wait, link)) && w->last_offset < p->rep.hw) {
        /* A request with acks=1, which waits only for the lease, doesn't need min.insync.replicas. */
        const bool has_enough_copies = w->lease_for || replication_enough(&p->rep);

        wait_end(w, has_enough_copies ? E_OK : E_NOT_ENOUGH_REPLICAS_AFTER_APPEND);
    }
}

void waits_isr_changed(struct partition *p)
{
    if (replication_enough(&p->rep))
        return;
    list_each_safe (it, &p->waits.for_hw) {
        struct hw_wait *w = container_of(it, struct hw_wait, link);

        if (w->ends_below_min_isr)
            wait_end(w, E_NOT_ENOUGH_REPLICAS_AFTER_APPEND);
    }
}

/* ---- before a wait begins ---- */

void partition_announce_wait(struct partition *p, struct hw_wait *w)
{
    list_add(&p->waits.after_flush, &w->link);
}

bool hw_wait_withdraw(struct hw_wait *w)
{
    const bool is_announced = !list_empty(&w->link); /* otherwise waits_end() has run */

    list_remove(&w->link);
    return is_announced;
}

bool waits_are_announced(const struct partition *p)
{
    return !list_empty(&p->waits.after_flush);
}

/* ---- for the lease ---- */

/* The lease is checked with the real clock. The loop's own clock stands still during a callback, and the
 * process may have been paused in this very callback. */
bool partition_may_acknowledge_alone(const struct partition *p)
{
    const struct serving_loop *owner = p->all->owner;

    if (p->rep.n == 0) /* no other replica can lead */
        return true;
    if (handover_refuses_appends(p) || handover_awaits_followers(p))
        return false;
    return lease_holds(&owner->node->lease, owner->image->offset, io_clock(owner->node->io) / NS_PER_MS);
}

void partition_wait_for_lease(struct partitions *ps, struct partition *p, struct hw_wait *w)
{
    COVER(leader_waits_for_its_lease);
    w->lease_for = ps->stopping ? NULL : p; /* on a broker that stops, every wait times out at once */
    w->deadline = max(w->deadline, loop_now(ps->owner->loop) + LEASE_WAIT_MIN_MS * NS_PER_MS);
    partition_wait_for_hw(ps, p, w);
}

/* ---- for a deletion of records ---- */

void partition_wait_deleted(struct partitions *ps, struct partition *p, struct hw_wait *w)
{
    list_add(&p->waits.for_deletion, &w->link);
    timeout_start(ps, w);
    watchers_wake_all(p); /* so that the followers get the new log start at once */
}

void waits_follower_fetched(struct partition *p)
{
    if (list_empty(&p->waits.for_deletion))
        return;
    const int64_t low = replication_low_watermark(&p->rep, partition_start(p));

    list_each_safe (it, &p->waits.for_deletion) {
        struct hw_wait *w = container_of(it, struct hw_wait, link);

        if (w->last_offset <= low)
            wait_end(w, E_OK);
    }
}

/* ---- beginning and end ---- */

void waits_init(struct partitions *ps)
{
    list_init(&ps->waits.all);
    list_init(&ps->waits.timer.link);
    ps->waits.timer.fire = waits_expire;
    ps->waits.timer_due = INT64_MAX;
}

void waits_init_partition(struct partition *p)
{
    list_init(&p->waits.for_hw);
    list_init(&p->waits.for_deletion);
    list_init(&p->waits.after_flush);
}

void waits_end(struct partition *p, enum err err)
{
    /* The gate goes first, because the requests that it releases may begin to wait for the high watermark. */
    transaction_gate_end(p, err);
    while (!list_empty(&p->waits.for_hw))
        wait_end(list_first(&p->waits.for_hw, struct hw_wait, link), err);
    while (!list_empty(&p->waits.for_deletion))
        wait_end(list_first(&p->waits.for_deletion, struct hw_wait, link), err);
    while (waits_are_announced(p))
        (void)hw_wait_withdraw(list_first(&p->waits.after_flush, struct hw_wait, link));
}

void waits_stop(struct partitions *ps)
{
    timer_stop(&ps->waits.timer);
}
