#include "broker/api/records/fetch_part.h"
#include "broker/data/replica/leader_batches.h"
#include "broker/data/replica/read_checks.h"
#include "broker/data/replica/records.h"
#include "broker/data/replica/repair/repair.h"

bool fetch_has_replica_selector(const struct config *config)
{
    const char *selector = config_str(config, C_replica_selector_class);

    return selector && *selector;
}

void fetch_part_init(struct fetch_part *part, struct slice topic, struct uuid topic_id, int32_t index)
{
    part->topic = topic;
    part->copied_below = -1;
    part->id = (struct partition_id){.topic_id = topic_id, .index = index};
    list_init(&part->active);
    list_init(&part->in_shard);
}

void fetch_part_ask(struct fetch_part *part, const struct FetchRequest_FetchPartition *in)
{
    if (part->offset != in->fetch_offset)
        part->warmed = 0;
    part->leader_epoch = in->current_leader_epoch < 0 ? -1 : in->current_leader_epoch;
    part->last_fetched_epoch = in->last_fetched_epoch;
    part->max_bytes = in->partition_max_bytes;
    part->offset = in->fetch_offset;
    part->own_start = in->log_start_offset;
    part->synced = in->synced_offset;
    part->known_hw = in->high_watermark;
    part->lacks_space = in->lacks_space;
    part->has_consumers = in->has_consumers;
    part->owes_epoch = in->owes_epoch;
}

/* A name may be long. The parts of one topic of a request point to the same name, which spares the comparison
 * of its bytes. */
bool fetch_parts_share_topic(const struct fetch_part *a, const struct fetch_part *b)
{
    if (a->topic.len == 0 && b->topic.len == 0)
        return uuid_eq(a->id.topic_id, b->id.topic_id);
    return (a->topic.p == b->topic.p && a->topic.len == b->topic.len) || slice_eq(a->topic, b->topic);
}

/* ---- records ---- */

/* Adds the records to the totals in `found` if `sign` is 1, and subtracts them if `sign` is -1. */
static void count_records(struct fetch_found *found, const struct fetch_records *records, int sign)
{
    held_files_add(records->held_in, sign);
    found->ranges += sign;
    found->searches += records->is_search ? sign : 0;
    found->bytes += records->is_search ? 0 : sign * (int64_t)records->range.len;
    found->aborted_rows += sign * (int64_t)records->aborted.rows_read;
}

/* Returns true if the log must validate the batch headers, which no CRC covers (log_limits.checks_header).
 * That is done for a follower that is catching up, and not for one that follows the log's end. */
static bool must_check_headers(const struct fetch_read *read)
{
    const struct follower_position at = {.end = read->part->offset,
                                         .last_epoch = read->part->last_fetched_epoch,
                                         .leader_epoch = partition_replication(read->partition)->leader_epoch,
                                         .leader_hw = read->part->hw};

    return read->reader->is_broker && !follower_is_at_tail(&at);
}

enum err fetch_part_find_records(const struct fetch_read *read, int64_t up_to, int64_t max_bytes)
{
    struct fetch_part *part = read->part;
    struct heap *heap = read->owner->node->heap;
    struct aborted_list aborted = {.heap = heap};
    const struct log_limits limits = {.up_to = up_to,
                                      .max_bytes = (size_t)max_bytes,
                                      .min_one = true,
                                      .checks_header = must_check_headers(read),
                                      .is_for_follower = read->reader->is_broker,
                                      .aborted = read->reader->reads_committed ? &aborted : NULL};
    struct log_range range;

    if (records_may_be_lost(read->partition, part->offset, !read->reader->is_broker))
        return E_CORRUPT_MESSAGE;
    if (read->reader->is_broker && partition_withholds_offset(read->partition, part->offset))
        return E_OFFSET_NOT_AVAILABLE; /* unlike FOLLOW_WITHHELD, this says that the leader epochs agree */
    partition_check_if_refetched(read->owner->partitions, read->partition, read->reader->kind->watches,
                                 part->offset);
    const enum err err = records_try_find(read->partition, read->reader->user, part->offset, &limits, &range);

    if (err == E_REMOTE) {
        part->is_idle = false;
        read->found->has_remote = true;
        return E_OK;
    }
    if (!range.file) {
        vector_drop(heap, &aborted);
        return err;
    }
    part->records = heap_alloc(heap, sizeof(*part->records));
    *part->records = (struct fetch_records){
        .range = range, .held_in = read->reader->files, .aborted = aborted, .is_search = err == E_COLD};
    part->is_idle = false;
    /* A range ends with its block of the bucket, so waiting for min.bytes wouldn't make it longer. */
    read->found->is_urgent |= !err && part->offset < partition_local_start(read->partition);
    count_records(read->found, part->records, 1);
    return E_OK;
}

void fetch_part_drop_records(struct fetch_part *part, struct heap *heap, struct fetch_found *found)
{
    if (!part->records)
        return;
    count_records(found, part->records, -1);
    log_range_drop(&part->records->range);
    vector_drop(heap, &part->records->aborted);
    heap_free(heap, part->records);
    part->records = NULL;
}

/* ---- reading ---- */

static enum err check_and_read(const struct fetch_read *read)
{
    struct fetch_part *part = read->part;
    const struct partition *p = read->partition;

    if (part->max_bytes < 0 || read->reader->is_malformed)
        return E_UNKNOWN_SERVER_ERROR; /* the error that Kafka returns */
    part->hw = partition_hw(p);
    part->last_stable = partition_last_stable(p);
    part->log_start = partition_start(p);
    const enum err err = partition_epoch_check(p, part->leader_epoch);

    if (err)
        return err;
    return read->reader->kind->read(read);
}

void fetch_part_read(const struct fetch_read *read, enum err err)
{
    struct fetch_part *part = read->part;

    fetch_part_drop_records(part, read->owner->node->heap, read->found);
    part->diverging.epoch = part->nearest = -1;
    part->has_reached_epoch = false;
    part->copied_below = -1;
    part->is_idle = true;
    if (!err)
        err = check_and_read(read);
    part->err = err;
    /* More waiting doesn't help a reader that gets an error, or must truncate. */
    const bool has_failed = err && err != E_PENDING;

    if (has_failed || part->diverging.epoch >= 0) {
        part->is_idle = false;
        read->found->is_urgent = true;
    }
}
