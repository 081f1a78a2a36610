/* Reports the logs of partitions without a leader, so that the controller can compare them
 * (metadata/election/election.h).
 *
 * 1. A log is reported once it is loaded, and the replica has applied the leader epoch that has no leader. So
 *    the log's end can't change before the next epoch, in which the report no longer counts.
 * 2. Reports are repeated until there is a leader. The repetition also brings the news of damage and repairs,
 *    and retries a load that has failed. */
#include "broker/data/replica/partitions_internal.h"
#include "broker/node/reports.h"
#include "log/damage/gaps.h"
#include "log/manifest.h"
#include "metadata/election/reported_logs.h"
#include "metadata/election/witnesses.h"
#include "metadata/kinds/deleted_topics.h"

enum { REPEAT_MS = 2000 };

/* Lists the log's damaged ranges that reach the high watermark or lie beyond it. An unverified log may have its
 * end only from the name of an empty file. So the offsets after its last batch count as damaged.
 *
 * A report has room for only SUMMARY_DAMAGE_MAX ranges, and the election counts all other offsets as intact. A log
 * that has lost its high watermark often has more ranges. The report then always includes these two:
 * - The highest damaged range at which a follower couldn't go on copying. A leader hands over leadership
 *   because of such a range. If the report hid that range, the same damaged replica would be elected again.
 *   The follower has the records of the earlier ranges, and can repair them.
 * - The last range, which shows whether the log's end can be read.
 * Merging ranges would save room, but would report the intact records between them as damaged. This replica
 * may have the only copy of those records. */
static void summarize_damage(const struct partitions *ps, const struct partition *p, struct log_summary *out)
{
    const int64_t blocked_at = p->repair ? p->repair->blocked.offset : 0;
    struct ranges damage = {0};

    ranges_add_all(&damage, ps->heap, log_damage(p->log));
    if (!out->verified && !range_is_empty(log_final_gap(p->log)))
        ranges_add(&damage, ps->heap, log_final_gap(p->log));
    for (int i = 0; i < damage.n; i++) {
        const struct offset_range range = damage.v[i];
        const bool does_rest_fit = damage.n - i <= SUMMARY_DAMAGE_MAX - out->n_damage;
        const bool leaves_room_for_last = out->n_damage < SUMMARY_DAMAGE_MAX - 1;
        const bool is_preferred = range.end > blocked_at && leaves_room_for_last;

        if (range.end >= out->hw && (does_rest_fit || is_preferred))
            out->damage[out->n_damage++] = (struct summary_range){range.first, range.end};
    }
    vector_drop(ps->heap, &damage);
}

/* Describes the log for the controller's comparison: its offsets, how far it can be trusted, and its newest
 * leader epochs. */
static void summarize(const struct partitions *ps, const struct partition *p, struct log_summary *out)
{
    const struct epochs *epochs = log_epochs(p->log);
    const bool has_records = log_start(p->log) < log_end(p->log) && log_size(p->log) > 0;
    int n = has_records ? epochs->n : 0;

    out->start = log_start(p->log);
    followed_epoch_summarize(p, out);
    out->hw = partition_proven_hw(p);
    out->end = log_end(p->log);
    out->verified = log_is_verified(p->log);
    out->damaged = log_damage(p->log)->n > 0;
    out->durable = log_settings(p->log)->durable;
    out->was_in_sync = p->was_in_sync;
    out->stopped_cleanly = store_was_closed_cleanly(ps->store, p->open);
    while (n > 0 && epochs->v[n - 1].start >= out->end) /* Kafka also lists epochs without records */
        n--;
    for (int i = summary_first_row(n); i < n; i++)
        out->epochs[out->n_epochs++] = (struct summary_epoch){epochs->v[i].epoch, epochs->v[i].start};
    summarize_damage(ps, p, out);
}

/* Returns true if nothing can change the log's end until the partition has a leader again (rule 1). */
static bool is_settled(const struct partition *p)
{
    return p->rep.role == ROLE_NONE && p->n_truncations == 0 && !log_is_lent(p->log);
}

/* Returns true if the topic is being undeleted, this log reaches the end offset of the deletion, and no other
 * witness runs. The log then has all committed records, like one that has been in the ISR. A witness that runs
 * is worth waiting for, because it may have further records of acks=1. */
static bool is_last_undeleted_log(const struct partitions *ps, const struct image_topic *topic,
                                  const struct image_partition *ip, int64_t end)
{
    const struct image *image = ps->owner->image;
    const int32_t index = partition_index(ip);
    struct meta_record r;
    struct uuid deleted_id;

    if (!topic_is_being_undeleted(image, topic, &deleted_id))
        return false;
    const struct image_deleted_topic *deleted = image_deleted_topic(image, deleted_id);
    const int64_t needed = deleted && index < deleted->n_end_offsets ? deleted->end_offsets[index] : 0;

    partition_record(topic, ip, &r);
    each_value (id, partition_replicas(ip))
        if (id != ps->owner->node->id && is_witness_of(&r.partition, id) && broker_is_unfenced(image, id))
            return false;
    return needed > 0 && end >= needed;
}

/* Reports the replica's log, or that the log is offline. A replica that isn't loaded is loaded now, and
 * reported afterwards. */
static void report_if_settled(struct partitions *ps, const struct image_topic *topic,
                              const struct image_partition *ip)
{
    const struct partition_id id = partition_id_of(topic, partition_index(ip));
    const struct partition *p = partition_find_loaded(ps, &id);
    struct log_summary log = {.topic = id.topic_id, .index = id.index, .leader_epoch = ip->leader_epoch};

    if (!partition_awaits_comparison(ps->owner->image, ip))
        return;
    log.offline = store_has_failed(ps->store, topic, id.index);
    if (log.offline) {
        report_log(ps->owner->node, id, &log);
    } else if (p && is_settled(p)) {
        summarize(ps, p, &log);
        /* A kept log wasn't closed, even if its broker has stopped cleanly before. */
        log.stopped_cleanly &= !topic_is_being_undeleted(ps->owner->image, topic, &(struct uuid){0});
        log.was_in_sync |= is_last_undeleted_log(ps, topic, ip, log.end);
        report_log(ps->owner->node, id, &log);
    }
    if (!p)
        store_load_later(ps->store, topic, id.index);
}

/* Returns true if the partition has no leader, and this broker has one of its several replicas. */
static bool lacks_leader(const struct partitions *ps, const struct image_partition *ip)
{
    if (!ip || ip->leader >= 0)
        return false;
    return ip->n_replicas > 1 && ids_has(partition_replicas(ip), ps->owner->node->id);
}

static void schedule_repeat(struct partitions *ps)
{
    timer_set(ps->owner->loop, &ps->leaderless.repeat, loop_now(ps->owner->loop) + REPEAT_MS * NS_PER_MS);
}

/* Repeats the reports (rule 2), and withdraws the report of each partition that no longer needs one. */
static void repeat_reports(struct timer *timer)
{
    struct partitions *ps = container_of(timer, struct partitions, leaderless.repeat);

    map_each (struct partition_id, id, &ps->leaderless.ids) {
        const struct image_topic *topic = image_topic_by_id(ps->owner->image, id->topic_id);
        const struct image_partition *ip = topic ? image_partition(topic, id->index) : NULL;

        if (lacks_leader(ps, ip)) {
            report_if_settled(ps, topic, ip);
        } else {
            report_log(ps->owner->node, *id, NULL);
            heap_free(ps->heap, map_remove(&ps->leaderless.ids, partition_id_key(id)));
        }
    }
    if (ps->leaderless.ids.count > 0)
        schedule_repeat(ps);
}

void leaderless_check(struct partitions *ps, const struct image_topic *topic,
                      const struct image_partition *ip)
{
    const struct partition_id id = partition_id_of(topic, partition_index(ip));

    if (ps->stopping || !lacks_leader(ps, ip))
        return;
    if (ps->leaderless.ids.count == 0)
        schedule_repeat(ps);
    if (!map_get(&ps->leaderless.ids, partition_id_key(&id))) {
        struct partition_id *kept = heap_alloc(ps->heap, sizeof(*kept));

        *kept = id;
        map_put(&ps->leaderless.ids, partition_id_key(kept), kept);
    }
    report_if_settled(ps, topic, ip);
}

/* ---- start and stop ---- */

void leaderless_init(struct partitions *ps, uint64_t seed)
{
    map_init(&ps->leaderless.ids, ps->heap, seed);
    ps->leaderless.repeat.fire = repeat_reports;
}

void leaderless_stop(struct partitions *ps)
{
    timer_stop(&ps->leaderless.repeat);
}

void leaderless_drop(struct partitions *ps)
{
    map_each (struct partition_id, id, &ps->leaderless.ids)
        heap_free(ps->heap, id);
    map_drop(&ps->leaderless.ids);
}
