#include "broker/api/fetch_part.h"
#include "broker/storage/throttle.h"

/* A range is assumed to be in the page cache if it is this close to its file's end and was written since the partition was loaded. */
enum { WARM_BYTES = 16 << 20 };
/* A fetch stops waiting once it holds more aborted transactions than this for a partition, because no memory budget covers them. */
enum { WAITING_ABORTED_MAX = 32 };

/* Sets part->diverging if the reader's log differs from this one, judging by its last fetched epoch. */
static enum err find_divergence(struct partition *p, struct fetch_part *part)
{
    const struct requested_partition *w = part->requested;
    struct epoch_end end;

    if (w->last_fetched_epoch < 0)
        return E_OK;
    end = partition_epoch_end(p, w->last_fetched_epoch);
    if (end.epoch < 0)
        return E_OFFSET_OUT_OF_RANGE;
    if (end.epoch < w->last_fetched_epoch || end.end < w->offset)
        part->diverging = end;
    return E_OK;
}

/* Sets part->warm if the range is probably in the page cache. */
static void estimate_if_cached(struct partition *p, struct fetch_part *part)
{
    int64_t size;

    /* If the size is unknown, the range counts as cold. Reading it then shows whether the disk has failed. */
    part->warm = part->range.file && part->range.base_offset >= partition_loaded_end(p) &&
                 !file_size(part->range.file, &size) && size - part->range.at <= WARM_BYTES;
}

/* True if the follower gets no records for now, because leader.replication.throttled.rate is used up. */
static bool is_throttle_exceeded(const struct serving_loop *owner, const struct fetch_part *part)
{
    struct throttle_rate rate = throttle_rate(owner->config, C_leader_replication_throttled_rate);

    return part->throttled &&
           throttle_exceeded(&owner->node->throttles->leader, &rate, loop_now(owner->loop));
}

/* Reads for a follower, which also gets uncommitted records. Its fetch offset acknowledges all records before it. */
static enum err read_for_follower(struct serving_loop *owner, const struct fetch_reader *by,
                                  struct fetch_part *part, struct partition *p, bool counted)
{
    const struct requested_partition *w = part->requested;
    struct log_limits limits = {
        .max_bytes = (size_t)w->max_bytes, .min_one = true, .up_to = log_end(partition_log(p))};
    enum err err = E_OK;

    if (w->offset < log_start(partition_log(p)) || w->offset > log_end(partition_log(p)))
        return E_OFFSET_OUT_OF_RANGE;
    if (!counted)
        err = partition_on_follower_fetch(owner->partitions, p, by->replica, by->replica_epoch, w->own_start,
                                          w->offset);
    part->hw = partition_hw(p);
    /* A follower's high watermark can't pass its own end: one that lags needs records first. */
    part->risen = part->hw > w->known_hw && w->offset > w->known_hw && !partition_hw_is_held_back(p);
    part->last_stable = partition_last_stable(p);
    part->in_sync = partition_in_sync(p, by->replica);
    part->throttled = partition_leader_throttled(p) && !part->in_sync;
    if (err || is_throttle_exceeded(owner, part))
        return err;
    err = log_read(partition_log(p), w->offset, &limits, &part->range);
    if (!err)
        estimate_if_cached(p, part);
    return err;
}

/* A leader sends consumers to a replica in their rack, if replica.selector.class says so. */
static bool redirect_to_nearer_replica(const struct serving_loop *owner, const struct fetch_reader *by,
                                       struct fetch_part *part, const struct partition *p)
{
    const char *selector = config_str(owner->config, C_replica_selector_class);
    int32_t nearest;

    if (!selector || !*selector || !by->may_read_followers || by->rack.len == 0 ||
        partition_replication(p)->role != ROLE_LEADER)
        return false;
    nearest = partition_nearest_replica(owner->partitions, p, by->rack, part->requested->offset);
    if (nearest == partition_replication(p)->self)
        return false;
    part->nearest = nearest;
    return true;
}

enum err fetch_part_read(struct serving_loop *owner, const struct fetch_reader *by, struct fetch_part *part,
                         bool counted)
{
    struct log_limits limits = {.max_bytes = (size_t)part->requested->max_bytes, .min_one = true};
    struct partition *p;
    enum err err = by->may_read_followers ? partition_find_replica(owner->partitions, &part->item.id, &p)
                                          : partition_find(owner->partitions, &part->item.id, &p);

    if (err)
        return err;
    if (part->requested->max_bytes < 0 || by->malformed)
        return E_UNKNOWN_SERVER_ERROR; /* the error that Kafka returns */
    part->hw = partition_hw(p);
    part->last_stable = partition_last_stable(p);
    part->log_start = log_start(partition_log(p));
    err = partition_epoch_check(p, part->requested->leader_epoch);
    if (!err)
        err = find_divergence(p, part);
    if (err || part->diverging.epoch >= 0)
        return err;
    if (by->replica >= 0)
        return read_for_follower(owner, by, part, p, counted);
    if (partition_replication(p)->role == ROLE_FOLLOWER &&
        (part->requested->offset < log_start(partition_log(p)) ||
         part->requested->offset > log_end(partition_log(p))))
        return E_NOT_LEADER_OR_FOLLOWER; /* the leader may have it */
    if (part->requested->offset > partition_hw(p) && part->requested->offset <= log_end(partition_log(p)))
        return E_OK; /* the records haven't committed, so consumers don't see them yet */
    part->nearest = -1;
    if (redirect_to_nearer_replica(owner, by, part, p) || part->no_space)
        return E_OK;
    limits.up_to = part->hw;
    if (by->reads == READS_COMMITTED) {
        size_t sent_max = (size_t)config_int(owner->config, C_fetch_max_bytes);

        if (limits.max_bytes > sent_max) /* aborted transactions are listed for the whole range */
            limits.max_bytes = sent_max;
        limits.up_to = part->last_stable;
        limits.aborted = &part->aborted;
        part->aborted.heap = owner->node->heap;
    }
    err = log_read(partition_log(p), part->requested->offset, &limits, &part->range);
    if (!err)
        estimate_if_cached(p, part);
    return err;
}

/* True if the reader must get a response at once, even without records. */
bool fetch_part_has_news(const struct fetch_reader *by, const struct fetch_part *part)
{
    return part->diverging.epoch >= 0 || part->nearest >= 0 || part->risen ||
           part->aborted.n > WAITING_ABORTED_MAX ||
           (by->replica >= 0 && part->log_start > part->requested->own_start);
}

void fetch_part_drop(struct fetch_part *p)
{
    if (p->range.file)
        log_range_drop(&p->range);
    if (p->aborted.v)
        heap_free(p->aborted.heap, p->aborted.v);
    p->aborted = (struct aborted_list){0};
}
