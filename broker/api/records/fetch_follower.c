/* A follower's fetch. It reads up to the log's end, and its offset acknowledges all records before it.
 *
 * A follower gets a new high watermark with its next response: with the next records of any partition, or
 * when max.wait is over. A response for the high watermark alone would double the number of fetches. It is
 * sent only if consumers may depend on it. */
#include "broker/api/handlers.h"
#include "broker/api/records/fetch_part.h"
#include "broker/data/replica/floods.h"
#include "broker/data/replica/follower_reads.h"
#include "broker/data/replica/repair/repair.h"
#include "broker/data/storage/throttle.h"
#include "broker/node/lost_brokers.h"
#include "proto/schema/Fetch.h"

/* Staggers the fetch deadlines of different followers, so that a large cluster's work doesn't come in
 * bursts. */
enum { STAGGER_NS = 7 * NS_PER_MS };

/* ---- on the request's loop ---- */

static void follower_begin(struct request *r, struct fetch_reader *reader)
{
    const struct FetchRequest *in = r->in;
    /* Before metadata.version 3.5, Kafka's followers send no broker epoch. */
    const struct image_broker *assumed =
        r->version < 15 ? image_broker(r->net->image, reader->replica) : NULL;

    reader->replica_epoch = assumed ? assumed->reg.epoch : in->replica_state.replica_epoch;
    /* The deadlines of one follower's fetches are aligned, so that one wake-up of a loop serves several
     * fetches. As a result, the first wait is shorter than max.wait. */
    if (in->max_wait_ms > 0)
        reader->deadline -= (reader->deadline + (int64_t)reader->replica * STAGGER_NS) %
                            ((int64_t)in->max_wait_ms * NS_PER_MS);
    reader->is_broker = authorize(r, OP_CLUSTER_ACTION, RES_CLUSTER, CLUSTER_NAME);
    if (!reader->is_broker)
        return;
    reader->runs_weir = in->runs_weir;
    reader->reports_consumers = in->reports_consumers;
    request_exempt_from_quota(r);
    lost_brokers_remove(r->net->node->lost_brokers, reader->replica);
}

static bool follower_authorize(struct request *r, const struct fetch_reader *reader, struct slice topic)
{
    return reader->is_broker;
}

static void charge_throttle(const struct net_loop *net, struct throttle *t, enum config_id setting,
                            int64_t bytes)
{
    const struct throttle_rate rate = throttle_rate(net->config, setting);

    throttle_add(t, &rate, bytes, loop_now(net->loop));
}

static bool follower_charge(struct request *r, int64_t bytes, int64_t throttled_bytes, int64_t backlog_bytes)
{
    struct throttles *all = r->net->node->throttles;

    charge_throttle(r->net, &all->leader, C_leader_replication_throttled_rate, throttled_bytes);
    charge_throttle(r->net, &all->backlog_out, C_balancer_bytes_per_second, backlog_bytes);
    return true;
}

/* ---- on the partition's loop ---- */

static bool is_throttle_exceeded(const struct serving_loop *owner, struct throttle *t, enum config_id setting)
{
    const struct throttle_rate rate = throttle_rate(owner->config, setting);

    return throttle_exceeded(t, &rate, loop_now(owner->loop));
}

/* Returns true if consumers may come to depend on the follower's high watermark. They do if they read from
 * that follower. They also do if the follower becomes the leader with an ISR below min.insync.replicas: the
 * follower can't raise the high watermark then, and would hide records that were acknowledged. */
static bool consumers_may_need_follower_hw(const struct fetch_read *read)
{
    const struct replication *rep = partition_replication(read->partition);

    if (replication_isr_size(rep) <= rep->min_isr)
        return true;
    if (!read->reader->reports_consumers)
        return fetch_has_replica_selector(read->owner->config);
    return read->part->has_consumers || partition_has_just_redirected(read->partition);
}

/* True if the follower has to learn the log's start or the high watermark now. */
static bool has_urgent_offsets(const struct fetch_read *read)
{
    const struct fetch_part *part = read->part;
    /* A follower's high watermark can't exceed its own end, so a follower that lags needs records first. */
    bool lacks_hw = part->hw > part->known_hw && part->offset > part->known_hw;

    if (part->log_start > part->own_start)
        return true;
    return lacks_hw && consumers_may_need_follower_hw(read);
}

/* Compares the follower's log with this leader's. Sets part->diverging if the logs differ, and
 * part->log_start to the start that the follower may adopt. Returns an error if the leader can't send the
 * fetch offset. */
static enum err compare_logs(const struct fetch_read *read)
{
    struct fetch_part *part = read->part;

    partition_note_deleted(read->partition, part->own_start);
    const struct follow_answer answer = partition_answer_follower(read->partition, read->reader->replica,
                                                                  part->offset, part->last_fetched_epoch);

    part->log_start = answer.start;
    if (answer.verdict == FOLLOW_DIVERGES)
        part->diverging = answer.diverging;
    if (answer.verdict == FOLLOW_OFFLOADED)
        return E_OFFSET_MOVED_TO_TIERED_STORAGE;
    if (answer.verdict == FOLLOW_WITHHELD)
        return E_REPLICA_NOT_AVAILABLE;
    return answer.verdict == FOLLOW_OUT_OF_RANGE ? E_OFFSET_OUT_OF_RANGE : E_OK;
}

/* Drops records that no stored checksum confirms, as in a damaged segment, so that the follower waits while
 * the repair may still replace them. A repair that has stalled may need this follower. Producers wait for a member
 * of the ISR, so nothing is withheld from such a member. */
static void withhold_during_repair(const struct fetch_read *read, const struct replica *follower)
{
    if (read->part->records->range.is_unchecked && !follower->in_isr &&
        partition_may_repair_offset(read->partition, read->part->offset))
        fetch_part_drop_records(read->part, read->owner->node->heap, read->found);
}

/* Returns true if the fetch may open no more files on this loop. Each range keeps a file open, and one user's
 * topic may have more partitions than the process has descriptors. A fetch gets 1/FILES_PART of the
 * descriptors, divided among the loops, but at least RANGES_MIN on each. The remaining partitions are treated
 * as if max.bytes were used up. */
static bool holds_enough_files(const struct fetch_read *read)
{
    enum { RANGES_MIN = 64, FILES_PART = 64 };
    const struct node *node = read->owner->node;

    return read->found->ranges >= RANGES_MIN &&
           read->found->ranges >= io_files_max(node->io) / FILES_PART / node->serving->n;
}

/* Kafka stops copying a partition if one response has more than its segment.bytes. A delayed roll makes a
 * segment larger than that. */
static int64_t max_bytes_to_send(const struct fetch_read *read)
{
    const int32_t segment_bytes = partition_settings(read->partition)->segment_bytes;
    const bool may_be_kafka = !read->reader->runs_weir;

    return may_be_kafka && segment_bytes < read->part->max_bytes ? segment_bytes : read->part->max_bytes;
}

/* Notes how much the follower has synced, and tells the follower how much all replicas have copied. A
 * follower that runs Kafka doesn't say what it has synced, so its fetch offset is used instead. */
static void exchange_copied_offsets(const struct fetch_read *read, struct replica *follower)
{
    struct fetch_part *part = read->part;

    if (read->is_first)
        follower->synced = part->synced >= 0 ? min(part->synced, part->offset) : part->offset;
    if (part->synced >= 0)
        part->copied_below = partition_copied_below(read->partition);
}

/* Reads one partition for a follower, and takes the fetch offset as the follower's acknowledgement. The
 * offset counts only when the request arrives. After a wait, the follower may have restarted and lost those
 * records. */
static enum err follower_read(const struct fetch_read *read)
{
    const struct fetch_reader *reader = read->reader;
    struct fetch_part *part = read->part;
    struct partition *p = read->partition;
    const struct replication *rep = partition_replication(p);
    struct replica *follower = replication_follower(rep, reader->replica);
    const int64_t acknowledged =
        part->owes_epoch ? replication_unacknowledged_offset(rep, part->offset) : part->offset;
    int64_t end = partition_end(p);
    struct throttles *throttles = read->owner->node->throttles;
    const bool is_backlog = partition_is_backlog(p, reader->replica, part->offset);
    enum err err = compare_logs(read);

    if (err || part->diverging.epoch >= 0)
        return err;
    if (read->is_first)
        err = partition_on_follower_fetch(read->owner->partitions, p, reader->replica, reader->replica_epoch,
                                          part->own_start, acknowledged);
    if (err || !follower)
        return E_NOT_LEADER_OR_FOLLOWER;
    exchange_copied_offsets(read, follower);
    follower->reports_consumers = reader->reports_consumers;
    partition_note_follower_space(p, reader->replica, part->lacks_space);
    part->hw = partition_hw(p);
    part->last_stable = partition_last_stable(p);
    part->has_reached_epoch = part->owes_epoch && rep->in_isr && part->offset >= rep->epoch_start;
    const bool is_urgent = has_urgent_offsets(read) || follower->fetches_owed > 0 || part->has_reached_epoch;
    const bool is_caught_up = follower->end == end && part->offset == end;

    read->found->is_urgent |= is_urgent;
    /* A follower outside the ISR joins it by its fetches, so each of them has to count. */
    part->is_idle = follower->in_isr && is_caught_up && !is_urgent;
    const bool is_throttled = partition_leader_throttled(p) && !follower->in_isr;

    if (part->offset == end || holds_enough_files(read))
        return E_OK;
    if (is_throttled &&
        is_throttle_exceeded(read->owner, &throttles->leader, C_leader_replication_throttled_rate))
        return E_OK;
    if (is_backlog && is_throttle_exceeded(read->owner, &throttles->backlog_out, C_balancer_bytes_per_second))
        return E_OK;
    err = fetch_part_find_records(read, end, max_bytes_to_send(read));
    if (err == E_CORRUPT_MESSAGE)
        partition_blocks_follower(read->owner->partitions, p, reader->replica, part->offset);
    if (part->records) {
        part->records->purged_below = part->synced >= 0 ? partition_purged_below_for_followers(p) : 0;
        part->records->is_throttled = is_throttled;
        part->records->is_backlog = is_backlog;
        withhold_during_repair(read, follower);
    }
    return err;
}

const struct fetch_kind fetch_by_follower = {.watches = WATCH_FOLLOWER,
                                             .begin = follower_begin,
                                             .authorize = follower_authorize,
                                             .charge = follower_charge,
                                             .read = follower_read};
