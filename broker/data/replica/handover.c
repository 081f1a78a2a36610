/* A planned change of leader loses no record and stores none twice, whatever the producer's acks are.
 *
 * When the metadata names a new leader although the old leader still works, the replicas don't apply that
 * change at once. They first finish the old leader's epoch:
 *
 * 1. The old leader refuses further records. Its followers, the new leader among them, go on fetching from
 *    it.
 * 2. When the followers have all records, the old leader responds to the producers that wait. It then applies
 *    the metadata, and so refuses the followers' next fetches.
 * 3. A follower whose fetch is refused applies the metadata too. Meanwhile, the new leader briefly holds the
 *    requests of producers that have already come to it.
 *
 * A follower also waits in this way if only the leader epoch changes, as at the end of a move. Otherwise a leader that learns
 * of the new epoch late would refuse the follower's fetches, and so could not hand over in the next epoch.
 *
 * A replica may learn of any change late, so this delay needs no rule in replication.h and no help from the
 * controller. It is the same for a controlled shutdown, a preferred election and a reassignment. And the old
 * leader takes records until the change has committed, however slow the controllers' disks are. */
#include "base/cover.h"
#include "broker/data/replica/partitions_internal.h"
#include "metadata/program.h"
#include "metadata/topic_name.h"

enum {
    /* How long the old leader waits for its followers. The partition takes no records meanwhile. A broker is
     * fenced after 2.4 s of silence at most, so a follower that stalls either has time to catch up, or is
     * fenced and can't become leader. */
    LEADER_WAIT_MS = 2800,
    /* How long a follower waits for the old leader. A leader that gets the metadata much later than the
     * follower has stopped acknowledging records alone by then (rule 5 of broker/node/lease.h). */
    FOLLOWER_WAIT_MS = 3000,
    /* Both waits are this many times as long if a follower must sync its log before each fetch. On a slow disk,
     * one such fetch may wait for six syncs in a row. */
    SYNCING_WAIT_FACTOR = 3,
    /* How long the new leader holds producers. A held request delays the producer's other partitions too, so
     * a longer wait would cost more than a refusal, after which producers back off for 100 ms. */
    HOLD_PRODUCERS_MS = 100,
    /* A handover takes a few round trips, so a short timer can serve all events that end one. */
    CHECK_MS = 2
};

static void check_handovers(struct timer *timer);

/* ---- whether a replica waits ---- */

/* Returns true if the old leader still works, so that it is worth waiting for. A controller that deposes a
 * dead or unhealthy leader takes that leader out of the ISR, and then nobody waits. But an unhealthy leader
 * stays in the ISR if min.insync.replicas needs it. Its followers then wait only if they can reach it. */
static bool leaves_by_plan(const struct image *image, const struct image_partition *ip, int32_t old_leader)
{
    const struct image_broker *broker = image_broker(image, old_leader);
    const bool stays_in_sync = ids_has(partition_isr(ip), old_leader);
    /* The next reassignment may already be adding the old leader again. */
    const bool was_reassigned =
        !ids_has(partition_replicas(ip), old_leader) || ids_has(partition_adding(ip), old_leader);

    if (!broker)
        return false;
    if (broker->reg.in_controlled_shutdown)
        return true;
    if (broker->reg.fenced)
        return false;
    return stays_in_sync || was_reassigned;
}

/* A replica on Kafka turns to the new leader at once, so the others would wait for that replica in vain. */
static bool has_replica_on_kafka(const struct image *image, const struct partition *p)
{
    for (int i = 0; i < p->rep.n; i++)
        if (program_of_node(image, p->rep.followers[i].id) == PROGRAM_KAFKA)
            return true;
    return false;
}

/* A leader has nothing to wait for if it leads the next epoch too. */
static bool ends_epoch(const struct partition *p, const struct image_partition *ip)
{
    if (p->rep.role == ROLE_NONE || ip->leader < 0)
        return false;
    if (p->rep.role == ROLE_LEADER)
        return ip->leader != p->rep.self;
    return ip->leader != p->rep.leader || ip->leader_epoch > p->rep.leader_epoch;
}

/* Returns true if the metadata `ip` ends the replica's leader epoch, and the leader can finish that epoch. */
static bool is_planned_change(const struct partitions *ps, const struct partition *p,
                              const struct image_partition *ip)
{
    const struct image *image = ps->owner->image;

    return ends_epoch(p, ip) && leaves_by_plan(image, ip, p->rep.leader) && !has_replica_on_kafka(image, p);
}

/* The partition of a coordinator needs no handover. The coordinator starts and stops with the metadata, and
 * its clients can repeat their requests without harm. */
static bool has_coordinator(const struct image_topic *topic)
{
    return topic_is_internal(topic->name) || slice_eq(topic->name, SLICE(REGISTRY_TOPIC));
}

/* Returns the leader's followers that the controller has fenced. Bit i stands for p->rep.followers[i]. */
static uint64_t find_fenced_followers(const struct partitions *ps, const struct partition *p)
{
    uint64_t fenced = 0;

    for (int i = 0; i < p->rep.n; i++) {
        const struct image_broker *broker = image_broker(ps->owner->image, p->rep.followers[i].id);

        if (!broker || broker->reg.fenced)
            fenced |= UINT64_C(1) << i;
    }
    return fenced;
}

/* Returns true if the old leader has refused this follower's epoch, but may still lead in the next one. For
 * example, a move ends and raises the epoch from 5 to 6, and then another broker leads from epoch 7 on. A
 * follower that is still in epoch 5 has to finish epoch 6 too. The follower's metadata no longer says who led
 * that epoch, so the follower just tries: any broker but the epoch's leader refuses the fetch. */
static bool may_lead_next_epoch(const struct partition *p, const struct image_partition *ip)
{
    const bool skips_an_epoch = ip->leader != p->rep.leader && ip->leader_epoch > p->rep.leader_epoch + 1;

    return p->rep.role == ROLE_FOLLOWER && skips_an_epoch &&
           fetchers_last_refusal(p) == E_FENCED_LEADER_EPOCH;
}

/* Returns true if the followers have the leader's last records, and the producers have their results. A leader
 * whose disk keeps it from committing anything has nothing to wait for. */
static bool has_leader_finished(const struct partitions *ps, const struct partition *p)
{
    const bool cannot_commit = p->rep.owes_epoch && store_is_journal_blocked(ps->store);

    if (log_is_offline(p->log) || cannot_commit)
        return true;
    return !waits_are_announced(p) &&
           replication_is_drained(&p->rep, log_end(p->log), find_fenced_followers(ps, p));
}

/* Returns true if waiting would bring no further record from the old leader to its followers. */
static bool is_epoch_finished(const struct partitions *ps, const struct partition *p)
{
    if (p->rep.role == ROLE_LEADER)
        return has_leader_finished(ps, p);
    if (ps->handovers.is_stopping)
        return true;
    if (fetchers_last_refusal(p) == E_UNKNOWN_LEADER_EPOCH) /* the leader hasn't even begun this epoch */
        return false;
    return fetchers_is_failing(p) && !may_lead_next_epoch(p, partition_in_image(ps, p));
}

/* Followers sync before they fetch with log.durable, and while a reassignment is adding them. */
static int longest_wait_ms(const struct partition *p)
{
    const bool do_followers_sync = log_settings(p->log)->durable || move_adds_replicas(p);
    const int wait_ms = p->rep.role == ROLE_LEADER ? LEADER_WAIT_MS : FOLLOWER_WAIT_MS;

    return do_followers_sync ? SYNCING_WAIT_FACTOR * wait_ms : wait_ms;
}

static void begin_handover(struct partitions *ps, struct partition *p)
{
    struct loop *loop = ps->owner->loop;

    ASSERT(p->handover.state == HANDOVER_NONE);
    p->handover.state = HANDOVER_WAITING;
    p->handover.began = loop_now(loop);
    p->handover.deadline = p->handover.began + longest_wait_ms(p) * NS_PER_MS;
    if (list_empty(&ps->handovers.waiting))
        timer_set(loop, &ps->handovers.check, loop_now(loop) + CHECK_MS * NS_PER_MS);
    list_add(&ps->handovers.waiting, &p->handover.link);
    if (p->rep.role == ROLE_LEADER) {
        replication_begin_handover(&p->rep);
        partition_advance_hw(ps, p);
    }
}

bool handover_delays_metadata(struct partitions *ps, struct partition *p, const struct image_topic *topic,
                              const struct image_partition *ip)
{
    const bool is_due = p->handover.state == HANDOVER_NONE && is_planned_change(ps, p, ip);

    /* The old leader may have refused the last fetch before its own epoch had begun, so ask once more. */
    if (is_due && fetchers_last_refusal(p) == E_NOT_LEADER_OR_FOLLOWER && !partition_agrees_with_leader(p))
        fetchers_update(ps->fetchers, p);
    if (is_due && !has_coordinator(topic) && !is_epoch_finished(ps, p))
        begin_handover(ps, p);
    return p->handover.state == HANDOVER_WAITING;
}

/* ---- while a replica waits ---- */

bool handover_is_waiting(const struct partition *p)
{
    return p->handover.state == HANDOVER_WAITING;
}

bool handover_refuses_appends(const struct partition *p)
{
    const bool stops_with_followers = p->all->handovers.is_stopping && p->rep.n > 0;

    return p->handover.state == HANDOVER_WAITING || stops_with_followers;
}

bool handover_awaits_followers(const struct partition *p)
{
    return p->rep.leader_epoch > 0 &&
           replication_awaits_first_fetch(&p->rep, FOLLOWER_WAIT_MS, partitions_now_ms(p->all));
}

bool handovers_are_waiting(const struct partitions *ps)
{
    return !list_empty(&ps->handovers.waiting);
}

bool handover_holds_producers(const struct partition *p)
{
    if (p->handover.state != HANDOVER_WAITING || p->rep.role != ROLE_FOLLOWER)
        return false;
    if (loop_now(p->all->owner->loop) - p->handover.began >= HOLD_PRODUCERS_MS * NS_PER_MS)
        return false;
    const struct image_partition *ip = partition_in_image(p->all, p);

    return ip && ip->leader == p->rep.self;
}

/* ---- the end of the wait ---- */

/* Returns true if the old leader's epoch is still to be finished. A broker that stops waits for its followers
 * even if the metadata names no successor yet. */
static bool has_reason_to_wait(const struct partitions *ps, const struct partition *p)
{
    const struct image_partition *ip = partition_in_image(ps, p);
    const bool stops_as_leader = ps->handovers.is_stopping && ip->leader == p->rep.self;
    const bool changes_leader = stops_as_leader || is_planned_change(ps, p, ip);

    return changes_leader && !is_epoch_finished(ps, p);
}

static void follow_into_next_epoch(struct partitions *ps, struct partition *p)
{
    COVER(follower_finishes_a_skipped_epoch);
    replication_follow_next_epoch(&p->rep);
    fetchers_update(ps->fetchers, p);
}

/* Applies the metadata that the replica has delayed. That may free `p`. */
static void end_handover(struct partitions *ps, struct partition *p)
{
    const struct partition_id id = p->id;

    list_remove(&p->handover.link);
    p->handover.state = HANDOVER_ENDING;
    partition_apply_or_remove(ps, p);
    p = partition_find_loaded(ps, &id);
    if (p)
        p->handover.state = HANDOVER_NONE;
}

void handovers_check(struct partitions *ps)
{
    struct loop_handovers *all = &ps->handovers;
    const int64_t now = loop_now(ps->owner->loop);
    struct partition *p;
    struct list unchecked;
    int n_late = 0; /* only the first leader that times out is logged */

    /* Ending one handover may change the list, so the walk works on a list of its own. */
    list_init(&unchecked);
    list_take(&unchecked, &all->waiting);
    while ((p = list_first(&unchecked, struct partition, handover.link))) {
        const bool would_wait = has_reason_to_wait(ps, p);

        if (would_wait && now < p->handover.deadline) {
            if (may_lead_next_epoch(p, partition_in_image(ps, p)))
                follow_into_next_epoch(ps, p);
            list_remove(&p->handover.link);
            list_add(&all->waiting, &p->handover.link);
            continue;
        }
        if (would_wait && p->rep.role == ROLE_LEADER && n_late++ == 0)
            TRACE(ps->io, handover_timed_out, log_name(p->log), longest_wait_ms(p));
        end_handover(ps, p);
    }
    if (!list_empty(&all->waiting)) {
        timer_set(ps->owner->loop, &all->check, now + CHECK_MS * NS_PER_MS);
        return;
    }
    timer_stop(&all->check);
    if (all->stopped)
        loop_return(all->stopped);
    all->stopped = NULL;
}

static void check_handovers(struct timer *timer)
{
    handovers_check(container_of(timer, struct partitions, handovers.check));
}

/* ---- start and stop ---- */

void handovers_init(struct partitions *ps)
{
    list_init(&ps->handovers.waiting);
    list_init(&ps->handovers.check.link);
    ps->handovers.check.fire = check_handovers;
}

void handover_forget(struct partition *p)
{
    if (p->handover.state == HANDOVER_WAITING)
        list_remove(&p->handover.link);
}

/* The controller lets a broker stop when the other brokers know the new leaders. This broker may not know
 * them yet, so each partition that it still leads begins its handover here. */
void partitions_hand_over(struct partitions *ps, struct msg *call)
{
    ps->handovers.is_stopping = true;
    ps->handovers.stopped = call;
    list_each (it, &ps->loaded) {
        struct partition *p = container_of(it, struct partition, link);
        const bool leads_followers = p->rep.role == ROLE_LEADER && p->rep.n > 0;

        if (leads_followers && p->handover.state == HANDOVER_NONE && !is_epoch_finished(ps, p)) {
            COVER(stopping_leader_waits_for_followers);
            begin_handover(ps, p);
        }
    }
    handovers_check(ps);
}

void handovers_stop(struct partitions *ps)
{
    ps->handovers.is_stopping = true;
    list_each (it, &ps->handovers.waiting)
        container_of(it, struct partition, handover.link)->handover.deadline = 0;
    handovers_check(ps);
}
