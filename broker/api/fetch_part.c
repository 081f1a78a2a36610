#include "broker/api/fetch_part.h"
#include "broker/storage/throttle.h"

/* A range this near to its file's end, written since the partition was loaded, is taken to be in memory. */
enum { WARM_BYTES = 16 << 20 };
/* A fetch that waits holds no longer list of aborted transactions for a partition, because no budget counts it. */
enum { WAITING_ABORTED_MAX = 32 };

static enum err part_diverges(struct partition *p, struct fetch_part *part)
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

static void part_take_range(struct partition *p, struct fetch_part *part)
{
    int64_t size;

    /* If the size is unknown, the range counts as cold. Reading it then shows whether the disk has failed. */
    part->warm = part->range.file && part->range.base_offset >= p->warm_from &&
                 !file_size(part->range.file, &size) && size - part->range.at <= WARM_BYTES;
}

/* True if the follower gets no records for now, because leader.replication.throttled.rate is used up. */
static bool must_wait(const struct partitions *ps, const struct fetch_part *part)
{
    struct throttle_rate rate = throttle_rate(ps->disk->config, C_leader_replication_throttled_rate);

    return part->throttled &&
           throttle_exceeded(&ps->disk->node->throttles->leader, &rate, loop_now(ps->disk->loop));
}

/* A follower also gets uncommitted records. Its fetch offset tells which records it has. */
static enum err replica_read(struct partitions *ps, const struct fetch_reader *by, struct fetch_part *part,
                             struct partition *p, bool counted)
{
    const struct requested_partition *w = part->requested;
    struct log_limits limits = {.max_bytes = (size_t)w->max_bytes, .min_one = true, .up_to = log_end(p->log)};
    enum err err = E_OK;

    if (w->offset < log_start(p->log) || w->offset > log_end(p->log))
        return E_OFFSET_OUT_OF_RANGE;
    if (!counted)
        err = partition_fetched(ps, p, by->replica, by->replica_epoch, w->own_start, w->offset);
    part->hw = p->rep.hw;
    /* A follower's high watermark can't pass its own end: one that lags needs records first. */
    part->risen = part->hw > w->known_hw && w->offset > w->known_hw && list_empty(&p->risen);
    part->last_stable = partition_last_stable(p);
    part->in_sync = partition_in_sync(p, by->replica);
    part->throttled = p->throttled_leader && !part->in_sync;
    if (err || must_wait(ps, part))
        return err;
    err = log_read(p->log, w->offset, &limits, &part->range);
    if (!err)
        part_take_range(p, part);
    return err;
}

/* A leader sends consumers to a replica in their rack, if replica.selector.class says so. */
static bool is_nearer_elsewhere(const struct partitions *ps, const struct fetch_reader *by,
                                struct fetch_part *part, const struct partition *p)
{
    const char *selector = config_str(ps->disk->config, C_replica_selector_class);
    int32_t nearest;

    if (!selector || !*selector || !by->may_read_followers || by->rack.len == 0 || p->rep.role != ROLE_LEADER)
        return false;
    nearest = partition_nearest(ps, p, by->rack, part->requested->offset);
    if (nearest == p->rep.self)
        return false;
    part->nearest = nearest;
    return true;
}

enum err fetch_part_read(struct partitions *ps, const struct fetch_reader *by, struct fetch_part *part,
                         bool counted)
{
    struct log_limits limits = {.max_bytes = (size_t)part->requested->max_bytes, .min_one = true};
    struct partition *p;
    enum err err = by->may_read_followers
                       ? partition_find_replica(ps, &part->item.topic_id, part->item.partition, &p)
                       : partition_find(ps, &part->item.topic_id, part->item.partition, &p);

    if (err)
        return err;
    if (part->requested->max_bytes < 0 || by->malformed)
        return E_UNKNOWN_SERVER_ERROR; /* Kafka's code for them */
    part->hw = p->rep.hw;
    part->last_stable = partition_last_stable(p);
    part->log_start = log_start(p->log);
    err = partition_epoch_check(p, part->requested->leader_epoch);
    if (!err)
        err = part_diverges(p, part);
    if (err || part->diverging.epoch >= 0)
        return err;
    if (by->replica >= 0)
        return replica_read(ps, by, part, p, counted);
    if (p->rep.role == ROLE_FOLLOWER &&
        (part->requested->offset < log_start(p->log) || part->requested->offset > log_end(p->log)))
        return E_NOT_LEADER_OR_FOLLOWER; /* the leader may have it */
    if (part->requested->offset > p->rep.hw && part->requested->offset <= log_end(p->log))
        return E_OK; /* the records haven't committed, so consumers don't see them yet */
    part->nearest = -1;
    if (is_nearer_elsewhere(ps, by, part, p) || part->no_room)
        return E_OK;
    limits.up_to = part->hw;
    if (by->reads == READS_COMMITTED) {
        size_t sent_max = (size_t)config_int(ps->disk->config, C_fetch_max_bytes);

        if (limits.max_bytes > sent_max) /* aborted transactions are listed for the whole range */
            limits.max_bytes = sent_max;
        limits.up_to = part->last_stable;
        limits.aborted = &part->aborted;
        part->aborted.heap = ps->heap;
    }
    err = log_read(p->log, part->requested->offset, &limits, &part->range);
    if (!err)
        part_take_range(p, part);
    return err;
}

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
