/* What a reassignment changes for the replicas of its partition, and what the balancer needs to know of them.
 *
 * balancer.bytes.per.second applies to the "backlog" of a move that the balancer has begun
 * (metadata/balancing.h): the records that existed when this broker learned of the move. Later records are
 * copied at full speed, or a busy partition's move would never end. Nothing is backlog for a member of the
 * ISR. */
#include "broker/data/replica/partitions_internal.h"
#include "metadata/balancing.h"
#include "metadata/election/witnesses.h"

void move_init_partition(struct partition *p)
{
    p->move.target = -1;
}

void move_apply_metadata(struct partition *p, const struct image_topic *topic,
                         const struct image_partition *ip)
{
    struct partition_move *m = &p->move;
    const int32_t old_target = m->target;
    struct meta_record record;
    const struct record_partition *r = &record.partition;

    partition_record(topic, ip, &record);
    m->is_joining = r->adding.n + r->removing.n > 0 && !ids_has(r->isr, p->rep.self);
    m->adds_replicas = r->adding.n > 0;
    m->is_leaving = ids_has(r->removing, p->rep.self);
    m->target = own_move_find(p->all->owner->image, r) ? r->adding.v[0] : -1;
    m->is_throttled = m->target >= 0 && !ids_has(r->isr, m->target);
    if (m->target != old_target)
        m->backlog_end = INT64_MAX;
    if (r->leader == p->rep.self)
        move_note_leader_end(p, log_end(p->log));
}

/* Returns min.insync.replicas (`setting`), but at most the number of replicas, because a write can't reach
 * more. A replica that a reassignment adds counts only once it could be elected. Otherwise a topic with a
 * single replica would refuse writes while that replica is copied.
 *
 * The controller counts a new replica from the start, as Kafka's does. The controller's ELR is right all the
 * same: a write that fewer than min.insync.replicas have is on every replica that could be elected. */
int32_t move_limit_min_isr(const struct image_topic *topic, const struct image_partition *ip, int32_t setting)
{
    struct meta_record record;
    const struct record_partition *r = &record.partition;
    int32_t counted = 0;

    partition_record(topic, ip, &record);
    each_value (id, r->replicas)
        if (!ids_has(r->adding, id) || id == r->leader || is_witness_of(r, id))
            counted++;
    return min(setting, counted);
}

/* Only the first end that this broker learns during a move ends the backlog. */
void move_note_leader_end(struct partition *p, int64_t end)
{
    if (p->move.backlog_end == INT64_MAX)
        p->move.backlog_end = end;
}

/* What a replica copies before it is first in sync is old records, and says nothing about the traffic of the
 * partition's producers. */
void move_count_traffic(struct partition *p, size_t bytes)
{
    if (!p->was_in_sync)
        return;
    traffic_meter_advance(&p->move.meter, partitions_now_ms(p->all),
                          config_int(p->all->owner->config, C_balancer_window_ms), log_size(p->log));
    p->move.meter.received += (int64_t)bytes;
}

struct traffic partition_traffic(struct partition *p)
{
    move_count_traffic(p, 0); /* takes the samples that are due */
    return traffic_meter_read(&p->move.meter, partitions_now_ms(p->all));
}

bool move_adds_replicas(const struct partition *p)
{
    return p->move.adds_replicas;
}

/* In a leader epoch that has ended, the controller admits no replica to the ISR any more. */
bool move_is_joining(const struct partition *p)
{
    return p->move.is_joining && !handover_is_waiting(p);
}

/* A new replica's log begins at the end of the tiered records. So if the bucket has lost some of these
 * records, the move would delete the leader's copy without a replacement. */
void move_bar_new_replicas(struct partition *p)
{
    const bool is_delayed =
        p->move.is_leaving && p->rep.role == ROLE_LEADER && hooks_ask(p->all, delays_move, p);
    const struct image_topic *topic = image_topic_by_id(p->all->owner->image, p->id.topic_id);
    const struct image_partition *ip = is_delayed && topic ? image_partition(topic, p->id.index) : NULL;
    struct meta_record record = {0};

    if (ip)
        partition_record(topic, ip, &record);
    for (struct replica *f = p->rep.followers; f < p->rep.followers + p->rep.n; f++)
        f->is_barred = ip && ids_has(record.partition.adding, f->id);
}

bool partition_is_backlog(const struct partition *p, int32_t follower, int64_t offset)
{
    return p->move.is_throttled && follower == p->move.target && offset < p->move.backlog_end;
}
