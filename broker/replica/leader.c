/* What the leader of a partition does besides appending. It notes how far each follower has fetched, and asks
 * the controller to change the ISR. It answers the requests that wait for the high watermark (acks=all), or
 * for the replicas to delete records (DeleteRecords). The rules for the ISR and the high watermark are in
 * replication.h. */
#include "broker/registration/isr_changes.h"
#include "broker/replica/partitions_internal.h"

enum { REFUSED_REST_MS = 500, RISEN_MS = 5 };

int64_t partitions_now_ms(const struct partitions *ps)
{
    return loop_now(ps->disk->loop) / NS_PER_MS;
}

/* ---- waiting for the high watermark ---- */

static void wait_end(struct hw_wait *w, enum err err)
{
    list_remove(&w->link);
    list_remove(&w->all);
    w->done(w, err); /* last touch */
}

void partition_waits_end(struct partition *p, enum err err)
{
    verifications_end(p, err); /* first: its requests may begin to wait for the high watermark */
    while (!list_empty(&p->waits))
        wait_end(list_first(&p->waits, struct hw_wait, link), err);
    while (!list_empty(&p->start_waits))
        wait_end(list_first(&p->start_waits, struct hw_wait, link), err);
}

static void waits_pass(struct partition *p)
{
    struct hw_wait *w;

    while ((w = list_first(&p->waits, struct hw_wait, link)) && w->last_offset < p->rep.hw)
        wait_end(w, replication_enough(&p->rep) ? E_OK : E_NOT_ENOUGH_REPLICAS_AFTER_APPEND);
}

/* Ends the waits that have timed out. The timer is set to the earliest deadline of all partitions. */
static void waits_expire(struct timer *t)
{
    struct partitions *ps = container_of(t, struct partitions, wait_timer);
    int64_t now = loop_now(ps->disk->loop), next = INT64_MAX;
    struct list over;

    list_init(&over);
    list_each_safe (it, &ps->waits) {
        struct hw_wait *w = container_of(it, struct hw_wait, all);

        if (w->deadline > now) {
            next = w->deadline < next ? w->deadline : next;
            continue;
        }
        list_remove(it);
        list_add(&over, it);
    }
    ps->wait_due = next;
    if (next != INT64_MAX)
        timer_set(ps->disk->loop, &ps->wait_timer, next);
    while (!list_empty(&over))
        wait_end(list_first(&over, struct hw_wait, all), E_REQUEST_TIMED_OUT);
}

static void wait_until_due(struct partitions *ps, struct hw_wait *w)
{
    if (ps->closing) /* nothing commits any more */
        w->deadline = loop_now(ps->disk->loop);
    list_add(&ps->waits, &w->all);
    if (w->deadline < ps->wait_due) {
        ps->wait_due = w->deadline;
        timer_set(ps->disk->loop, &ps->wait_timer, w->deadline);
    }
}

void partition_wait(struct partitions *ps, struct partition *p, struct hw_wait *w)
{
    ASSERT(p->rep.role == ROLE_LEADER);
    /* The retry of an older batch goes to the end, too. Sorting would take long, because a request may have thousands. */
    list_add(&p->waits, &w->link);
    wait_until_due(ps, w);
}

static void start_waits_pass(struct partition *p)
{
    int64_t low = replication_low_watermark(&p->rep, log_start(p->log));

    list_each_safe (it, &p->start_waits) {
        struct hw_wait *w = container_of(it, struct hw_wait, link);

        if (w->last_offset <= low)
            wait_end(w, E_OK);
    }
}

void partition_wait_deleted(struct partitions *ps, struct partition *p, struct hw_wait *w)
{
    list_add(&p->start_waits, &w->link);
    wait_until_due(ps, w);
    partition_notify_followers(ps, p, INT64_MAX); /* followers hear of the new start at once */
}

/* ---- the high watermark ---- */

/* Wakes fetches with read_committed when the last stable offset has changed. After the end of a transaction nobody has
 * counted the bytes that they may read, so all of them are woken. */
static void stable_notify(struct partition *p)
{
    int64_t stable = partition_last_stable(p);
    bool behind = stable < p->rep.hw;

    if (stable != p->stable)
        partition_notify_consumers(p, READS_COMMITTED,
                                   behind || p->stable_behind ? INT64_MAX : p->unseen_bytes);
    p->stable = stable;
    p->stable_behind = behind;
}

/* Sends followers the new high watermark a few milliseconds after it has risen. By then, most have got it together with new
 * records. To answer a fetch for the high watermark alone would double the number of fetches. */
static void followers_notify(struct timer *t)
{
    struct partitions *ps = container_of(t, struct partitions, risen_timer);

    while (!list_empty(&ps->risen)) {
        struct partition *p = list_first(&ps->risen, struct partition, risen);

        list_remove(&p->risen);
        partition_notify_followers(ps, p, INT64_MAX);
    }
}

static void followers_notify_later(struct partitions *ps, struct partition *p)
{
    if (p->rep.role != ROLE_LEADER || p->rep.n == 0 || ps->closing)
        return;
    partition_notify_followers(ps, p, 0);
    if (!list_empty(&p->risen))
        return;
    if (list_empty(&ps->risen))
        timer_set(ps->disk->loop, &ps->risen_timer, loop_now(ps->disk->loop) + RISEN_MS * NS_PER_MS);
    list_add(&ps->risen, &p->risen);
}

void partition_committed(struct partitions *ps, struct partition *p)
{
    if (p->unseen_bytes == 0) /* an earlier rise has told them, or this is a follower */
        p->unseen_bytes = INT64_MAX;
    partition_notify_consumers(p, READS_REPLICATED, p->unseen_bytes);
    stable_notify(p);
    followers_notify_later(ps, p);
    p->unseen_bytes = 0;
    ps->moved = true;
    waits_pass(p);
}

void partition_advance(struct partitions *ps, struct partition *p)
{
    int64_t to = log_settings(p->log)->durable ? log_synced(p->log) : log_end(p->log);
    bool not_synced = p->rep.role == ROLE_LEADER && to < p->rep.end; /* log.durable has just been set */

    if (not_synced) /* what clients could read before stays so */
        to = p->rep.end;
    if (replication_ends(&p->rep, to, partitions_now_ms(ps)))
        partition_committed(ps, p);
    ASSERT(not_synced || partition_invariant(p));
}

/* ---- the ISR ---- */

static void isr_refused(struct partitions *ps, struct partition *p)
{
    replication_refused(&p->rep);
    p->propose_ns = loop_now(ps->disk->loop) + (int64_t)REFUSED_REST_MS * NS_PER_MS;
    partition_advance(ps, p);
}

static void isr_answered(struct isr_change *c, bool refused)
{
    struct partitions *ps = c->arg;
    struct partition *p = partition_loaded(ps, &c->topic, c->partition);

    if (p && refused && p->rep.leader_epoch == c->leader_epoch &&
        p->rep.partition_epoch == c->partition_epoch)
        isr_refused(ps, p);
    heap_free(ps->heap, c);
}

void partition_isr_check(struct partitions *ps, struct partition *p)
{
    struct isr_change *c;

    if (ps->closing || loop_now(ps->disk->loop) < p->propose_ns ||
        !replication_propose(&p->rep, partitions_now_ms(ps)))
        return;
    c = heap_alloc(ps->heap, sizeof(*c) + (size_t)(p->rep.n + 1) * sizeof(c->isr[0]));
    c->back = ps->disk->loop;
    c->answered = isr_answered;
    c->arg = ps;
    c->topic = p->topic_id;
    c->partition = p->index;
    c->leader_epoch = p->rep.leader_epoch;
    c->partition_epoch = p->rep.partition_epoch;
    c->isr[c->n++] = (struct isr_member){.id = p->rep.self, .epoch = -1};
    for (int i = 0; i < p->rep.n; i++)
        if (p->rep.followers[i].proposed)
            c->isr[c->n++] =
                (struct isr_member){.id = p->rep.followers[i].id, .epoch = p->rep.followers[i].broker_epoch};
    TRACE(ps->io, isr_proposed, log_name(p->log), c->n, replication_isr_size(&p->rep));
    isr_changes_ask(ps->disk->node->isr_changes, c);
}

/* Finds followers that have stopped fetching. No request or message would tell this. */
static void isr_tick(struct timer *t)
{
    struct partitions *ps = container_of(t, struct partitions, isr_timer);
    bool leads = false;

    map_each (struct partition, p, &ps->loaded) {
        if (p->rep.role != ROLE_LEADER || p->rep.n == 0)
            continue;
        leads = true;
        partition_isr_check(ps, p);
    }
    ps->isr_ticks = false;
    if (leads)
        partition_isr_watch(ps);
}

void partition_isr_watch(struct partitions *ps)
{
    int64_t lag_ms = config_int(ps->disk->config, C_replica_lag_time_max_ms);

    if (ps->isr_ticks || ps->closing)
        return;
    ps->isr_ticks = true;
    timer_set(ps->disk->loop, &ps->isr_timer, loop_now(ps->disk->loop) + lag_ms / 2 * NS_PER_MS);
}

enum err partition_fetched(struct partitions *ps, struct partition *p, int32_t replica, int64_t broker_epoch,
                           int64_t log_start, int64_t offset)
{
    struct replica *f = replication_follower(&p->rep, replica);

    if (!f || broker_epoch < f->image_epoch)
        return E_NOT_LEADER_OR_FOLLOWER;
    if (replication_fetched(&p->rep, f, broker_epoch, log_start, offset, partitions_now_ms(ps)))
        partition_committed(ps, p);
    if (!list_empty(&p->start_waits))
        start_waits_pass(p);
    if (!f->in_isr)
        partition_isr_check(ps, p);
    return E_OK;
}

bool partition_in_sync(const struct partition *p, int32_t replica)
{
    const struct replica *f = replication_follower(&p->rep, replica);

    return f && f->in_isr;
}

int32_t partition_nearest(const struct partitions *ps, const struct partition *p, struct slice rack,
                          int64_t offset)
{
    const struct image *image = ps->disk->image;
    const struct image_broker *self = image_broker(image, p->rep.self);
    const struct replica *best = NULL;

    if (self && slice_eq(self->reg.rack, rack))
        return p->rep.self;
    for (int i = 0; i < p->rep.n; i++) {
        const struct replica *f = &p->rep.followers[i];
        const struct image_broker *b = image_broker(image, f->id);

        if (b && f->in_isr && f->active && f->start >= 0 && f->start <= offset && f->end >= offset &&
            slice_eq(b->reg.rack, rack) && (!best || f->end > best->end))
            best = f;
    }
    return best ? best->id : p->rep.self;
}

void leader_begin(struct partitions *ps)
{
    list_init(&ps->waits);
    ps->wait_due = INT64_MAX;
    ps->wait_timer.fire = waits_expire;
    list_init(&ps->wait_timer.link);
    list_init(&ps->changed);
    list_init(&ps->followers);
    list_init(&ps->risen);
    ps->risen_timer.fire = followers_notify;
    list_init(&ps->risen_timer.link);
    ps->isr_timer.fire = isr_tick;
    list_init(&ps->isr_timer.link);
}

void partitions_end_waits(struct partitions *ps)
{
    ps->closing = true;
    map_each (struct partition, p, &ps->loaded)
        partition_waits_end(p, E_NOT_LEADER_OR_FOLLOWER);
}

void leader_stop(struct partitions *ps)
{
    partitions_end_waits(ps);
    timer_stop(&ps->isr_timer);
    timer_stop(&ps->risen_timer);
    timer_stop(&ps->wait_timer);
}
