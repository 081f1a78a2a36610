/* A leader notes how far each follower has fetched, and proposes another ISR to the controller when a
 * follower lags or has caught up. replication.h has the rules. */
#include "base/cover.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/node/reports.h"

/* How many shrinks, and how many expansions, a loop logs one by one until the lag timer fires again. */
enum { LOGGED_MAX = 20 };

/* ---- proposing ---- */

static void on_proposal_returned(struct msg *call);

/* Logs the proposed ISR. Most proposals are logged quietly, because a broker that restarts joins the ISRs of
 * thousands of partitions at once, and an unhealthy broker is refused again and again. */
static void log_proposal(struct partitions *ps, const struct partition *p)
{
    const int old_size = replication_isr_size(&p->rep);
    int size = 1;

    for (int i = 0; i < p->rep.n; i++)
        size += p->rep.followers[i].proposed;

    int *count = size < old_size ? &ps->isr.shrinks : &ps->isr.expansions;

    if (!replication_repeats_proposal(&p->rep) && ++*count <= LOGGED_MAX)
        TRACE(ps->io, isr_proposed, log_name(p->log), size, old_size);
    else
        TRACE(ps->io, isr_proposed_quietly, log_name(p->log), size, old_size);
}

/* Sends an ISR to the controller: the proposed ISR if `is_proposed` is set, and otherwise the current ISR. */
static void send_isr(struct partitions *ps, const struct partition *p, bool is_proposed)
{
    struct isr_change *c = heap_alloc(ps->heap, sizeof(*c) + (size_t)(p->rep.n + 1) * sizeof(c->isr[0]));

    c->sender = ps->owner;
    c->partition = p->id;
    c->leader_epoch = p->rep.leader_epoch;
    c->partition_epoch = p->rep.partition_epoch;
    c->n_before = replication_isr_size(&p->rep);
    c->isr[c->n++] = (struct isr_member){.id = p->rep.self, .epoch = -1};
    for (const struct replica *f = p->rep.followers; f < p->rep.followers + p->rep.n; f++) {
        const bool is_member = is_proposed ? f->proposed : f->in_isr;

        if (is_member)
            c->isr[c->n++] = (struct isr_member){.id = f->id, .epoch = is_proposed ? f->broker_epoch : -1};
    }
    report_isr_change(c, on_proposal_returned);
}

/* Proposes another ISR if replication.h asks for one. A leader whose log is offline proposes nothing: its
 * followers lag only because they can't fetch, and must stay in the ISR so that one of them can take over. */
static void propose_if_due(struct partitions *ps, struct partition *p)
{
    p->rep.cannot_store_epoch = store_is_journal_blocked(ps->store);
    move_bar_new_replicas(p);
    if (ps->stopping || log_is_offline(p->log) || !replication_propose_isr(&p->rep, partitions_now_ms(ps)))
        return;
    ASSERT(p->rep.role == ROLE_LEADER && p->rep.proposing);
    log_proposal(ps, p);
    send_isr(ps, p, true);
}

/* Stops the high watermark from waiting for the followers that an accepted ISR leaves out (rule 8 of
 * replication.h). */
static void release_witnesses(struct partitions *ps, struct partition *p, const struct isr_change *accepted)
{
    for (struct replica *f = p->rep.followers; f < p->rep.followers + p->rep.n; f++) {
        bool is_member = false;

        for (int i = 0; i < accepted->n; i++)
            is_member |= accepted->isr[i].id == f->id;
        if (!is_member)
            replication_release_witness(&p->rep, f, accepted->n);
    }
    partition_advance_hw(ps, p);
}

/* The metrics count these lines. A proposal of the current ISR is neither a change nor a failure. */
static void log_response(struct partitions *ps, const struct isr_change *c)
{
    if (c->n == c->n_before || ps->stopping)
        return;
    if (!c->accepted)
        TRACE(ps->io, isr_change_failed, c->n, c->n_before);
    else if (c->n < c->n_before)
        TRACE(ps->io, isr_shrink_accepted, c->n, c->n_before);
    else
        TRACE(ps->io, isr_expansion_accepted, c->n, c->n_before);
}

/* Takes the controller's response to a proposal. An accepted ISR takes effect only when it arrives with the
 * metadata. A refused ISR is withdrawn, unless the request was sent more than once. Then a late copy could
 * still add a follower that has fallen behind since. So the high watermark goes on waiting for that follower,
 * and the leader sends its current ISR. That raises the partition epoch, which makes every copy invalid. */
static void on_proposal_returned(struct msg *call)
{
    struct isr_change *c = container_of(call, struct isr_change, report.call);
    struct partitions *ps = c->sender->partitions;
    struct partition *p = partition_find_loaded(ps, &c->partition);
    const bool has_same_leader = p && p->rep.leader_epoch == c->leader_epoch;
    const bool is_current = has_same_leader && p->rep.partition_epoch == c->partition_epoch;

    log_response(ps, c);
    if (has_same_leader && c->accepted && replication_awaits_release(&p->rep))
        release_witnesses(ps, p, c);
    if (is_current && c->refused && !c->repeated) {
        COVER(proposed_isr_is_refused);
        replication_on_proposal_refused(&p->rep, partitions_now_ms(ps));
        partition_advance_hw(ps, p);
    } else if (is_current && c->refused && !ps->stopping) {
        COVER(repeated_proposal_is_withdrawn);
        send_isr(ps, p, false);
    }
    heap_free(ps->heap, c);
}

void isr_admit_followers(struct partitions *ps, struct partition *p)
{
    for (const struct replica *f = p->rep.followers; f < p->rep.followers + p->rep.n; f++)
        if (!f->in_isr && f->end >= 0)
            propose_if_due(ps, p);
}

/* ---- witnesses outside the ISR ---- */

/* How long an idle partition delays the release of its witnesses, so that busy partitions go first. */
enum { IDLE_RELEASE_MS = 1000 };

void isr_release_witnesses(struct partitions *ps, struct partition *p)
{
    if (replication_awaits_release(&p->rep))
        propose_if_due(ps, p);
}

void isr_check_witnesses(struct partitions *ps, struct partition *p)
{
    if (!replication_awaits_release(&p->rep) || ps->stopping)
        return;
    if (p->rep.hw < log_end(p->log))
        propose_if_due(ps, p);
    if (!ps->isr.is_release_due)
        timer_set(ps->owner->loop, &ps->isr.release, loop_now(ps->owner->loop) + IDLE_RELEASE_MS * NS_PER_MS);
    ps->isr.is_release_due = true;
}

static void release_all_witnesses(struct timer *t)
{
    struct partitions *ps = container_of(t, struct partitions, isr.release);

    ps->isr.is_release_due = false;
    list_each (it, &ps->loaded) {
        struct partition *p = container_of(it, struct partition, link);

        isr_release_witnesses(ps, p);
        isr_check_witnesses(ps,
                            p); /* sets the timer again, because a back-off may have delayed the release */
    }
}

/* ---- resigning ---- */

/* If all disks are full, the replicas pass the leadership around. Each replica does so at most this often. */
enum { LEADER_RESIGNS_EVERY_MS = 30000 };

void isr_resign(struct partitions *ps, struct partition *p)
{
    const struct image_partition *ip = partition_in_image(ps, p);
    const bool leads = p->rep.role == ROLE_LEADER;
    struct partition_resignation *r = &p->resignation;

    if (ps->stopping || !ip)
        return;
    if (ip->partition_epoch < r->next_epoch || !ids_has(partition_isr(ip), p->rep.self))
        return;
    /* A leader needs one successor. A follower stays if the ISR would fall below min.insync.replicas: the
     * high watermark would then stand still, so the leader would add that follower again at once. */
    const int n_needed = leads ? 1 : p->rep.min_isr;

    if (partition_isr(ip).n - 1 < n_needed)
        return;
    if (leads && partitions_now_ms(ps) < r->next_leader_ms)
        return;
    r->next_epoch = (int64_t)ip->partition_epoch + 1;
    if (leads)
        r->next_leader_ms = partitions_now_ms(ps) + LEADER_RESIGNS_EVERY_MS;
    report_resignation(ps->owner->node, p->id, store_dir_id(ps->store, p->open));
}

/* ---- the timer that finds followers that have stopped fetching ---- */

/* Runs twice in each replica.lag.time.max.ms, and proposes an ISR without the followers that lag. Two other
 * slow jobs share this timer: repeating a failed truncation before a replica leads (follow_metadata.c), and
 * freeing the inherited producers (commit.c). The timer stops when no partition needs it. */
static void check_lagging_followers(struct timer *t)
{
    struct partitions *ps = container_of(t, struct partitions, isr.timer);
    bool is_timer_needed = false;

    list_each_safe (it, &ps->loaded) {
        struct partition *p = container_of(it, struct partition, link);

        if (p->has_tried_cut) {
            p->has_tried_cut = false;
            partition_apply_metadata(ps, p);
            is_timer_needed |= p->has_tried_cut;
        }
        is_timer_needed |= partition_expire_inherited_producers(ps, p);
        if (p->rep.role != ROLE_LEADER || p->rep.n == 0)
            continue;
        is_timer_needed = true;
        partition_advance_hw(ps, p); /* a follower that was about to join may have stopped */
        propose_if_due(ps, p);
    }
    if (ps->isr.shrinks > LOGGED_MAX || ps->isr.expansions > LOGGED_MAX)
        TRACE(ps->io, isr_proposed_many, ps->isr.shrinks, ps->isr.expansions, LOGGED_MAX);
    ps->isr.shrinks = ps->isr.expansions = 0;
    ps->isr.ticking = false;
    if (is_timer_needed)
        isr_start_lag_timer(ps);
}

void isr_init(struct partitions *ps)
{
    list_init(&ps->isr.timer.link);
    ps->isr.timer.fire = check_lagging_followers;
    ps->isr.release.fire = release_all_witnesses;
}

void isr_start_lag_timer(struct partitions *ps)
{
    int64_t lag_ms = config_int(ps->owner->config, C_replica_lag_time_max_ms);

    if (ps->isr.ticking || ps->stopping)
        return;
    ps->isr.ticking = true;
    timer_set(ps->owner->loop, &ps->isr.timer, loop_now(ps->owner->loop) + lag_ms / 2 * NS_PER_MS);
}

void isr_stop(struct partitions *ps)
{
    timer_stop(&ps->isr.timer);
    timer_stop(&ps->isr.release);
}

/* ---- a fetch ---- */

enum err partition_on_follower_fetch(struct partitions *ps, struct partition *p, int32_t replica,
                                     int64_t broker_epoch, int64_t log_start, int64_t offset)
{
    struct replica *f = replication_follower(&p->rep, replica);

    if (!f || broker_epoch < f->image_epoch)
        return E_NOT_LEADER_OR_FOLLOWER;
    /* A later fetch on another connection may have overtaken this fetch, whose offset is then outdated.
     * Waking the follower's fetches makes the follower report its offset again. */
    if (offset < f->end) {
        COVER(fetch_offset_goes_back);
        watchers_wake_followers(p);
    }
    if (f->fetches_owed == 1) /* this fetch may confirm the end, for which a consumer may be waiting */
        watchers_wake_all(p);
    if (replication_on_follower_fetch(&p->rep, f, broker_epoch, log_start, offset, partitions_now_ms(ps)))
        partition_hw_rose(ps, p);
    waits_follower_fetched(p);
    if (!f->in_isr)
        propose_if_due(ps, p);
    return E_OK;
}

bool partition_confirm_end(struct partitions *ps, struct partition *p, int64_t offset, int64_t valid_ms)
{
    if (replication_confirm_end(&p->rep, offset, valid_ms, partitions_now_ms(ps)))
        return true;
    COVER(consumer_waits_for_a_confirmed_end);
    watchers_wake_followers(p);
    return false;
}
