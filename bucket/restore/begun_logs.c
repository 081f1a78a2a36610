/* Checks the logs that an earlier restore command has begun to fill. Kafka ignores restore.point, so if Kafka
 * has run in between, clients may have written to a closed topic. The end offset of a log then says nothing
 * about what the log has. So a log is continued only if a restore has written its last batch below
 * goal_end(). Tiered topics need no check, because Kafka can't run in their cluster. */
#include "bucket/restore/internal.h"
#include "proto/schema/ReadReplica.h"

/* Fails the partition's topic, because clients have changed its log. That is no failure if another command
 * has just finished the topic, and so has let the clients in. */
static bool refuse_log(struct restore *r, const struct restored_partition *p)
{
    if (!restore_update_topics(r) || p->topic->state != TOPIC_RESTORING)
        return !r->err;
    return restore_fail_topic(
        r, p->topic, E_INVALID_REQUEST,
        "Others have written to %.*s-%d or deleted from it since the restore began, as Kafka "
        "allows. To keep the topic as it is, remove its setting " SETTING_RESTORE_POINT ". To get the "
        "point's records, restore it under another name with --topic and --as.",
        STR(p->topic->wanted.name), p->saved.index);
}

/* Reads the last batch below goal_end() from the leader's log into p->found. Leaves p->found empty if the log
 * has no such batch. After an error, the caller may try again. */
static enum err read_last_batch(struct restore *r, struct restored_partition *p)
{
    struct ReadReplicaRequest in = {.topic_id = p->topic->wanted.topic_id,
                                    .partition = p->saved.index,
                                    .leader_epoch = -1,
                                    .offset = goal_end(p) - 1,
                                    .max_bytes = 1,
                                    .accepts_uncommitted = true};
    const struct ReadReplicaResponse *out;
    struct client_call call;

    /* If the log ends at or before the offset that was asked for, the next request asks for the log's last
     * offset. */
    for (;;) {
        arena_reset(&r->scratch);
        restore_init_call(r, &call, client_node(p->leader), API_ReadReplica, &in);
        call.response_more = RECORD_BYTES_MAX;
        r->o.host.send(r->o.host.arg, &call, 1);
        const enum err err = restore_refusal(r, &call).err;
        if (err)
            return err;
        out = call.out;
        if (out->log_end_offset > in.offset)
            break;
        if (out->log_end_offset <= 0)
            return E_OK;
        in.offset = out->log_end_offset - 1;
    }
    /* The log has nothing below the goal. Either the restore has only set the log's start, or somebody has
     * deleted records that the point has. */
    if (in.offset < out->log_start_offset) {
        if (in.offset >= p->saved.start)
            refuse_log(r, p);
        return E_OK;
    }

    struct batch_view batch;
    if (batch_view(out->records, &batch) != E_OK || !batch_crc_ok(&batch))
        return E_KAFKA_STORAGE_ERROR; /* temporary, because a repair or another leader will help */
    p->found = batch;
    p->found.p = NULL; /* only the header is kept, and the bytes go with the response */
    return E_OK;
}

static bool needs_check(const struct restored_partition *p)
{
    if (!is_being_filled(p->topic) || !p->topic->was_begun)
        return false;
    return !p->topic->is_tiered && goal_end(p) > 0;
}

/* Calls read_last_batch(), with retries, if the partition's log needs a check. */
static bool find_last_batch(struct restore *r, struct restored_partition *p)
{
    r->stalled_since = 0;
    p->found = (struct batch_view){0};
    while (needs_check(p)) {
        enum err err = E_LEADER_NOT_AVAILABLE;

        if (p->leader >= 0)
            err = read_last_batch(r, p);
        struct refusal why = restore_refusal_of(err);
        const char *subject =
            arena_printf(&r->scratch, "%.*s-%d can't be checked", STR(p->topic->wanted.name), p->saved.index);

        why.is_temporary |= why.err == E_REPLICA_NOT_AVAILABLE || why.err == E_CORRUPT_MESSAGE;
        why.is_temporary |= why.err == E_CLUSTER_AUTHORIZATION_FAILED; /* the topic has just opened */
        if (!why.err || !restore_await_topic(r, p->topic, subject, why))
            break;
    }
    return !r->err;
}

/* Returns true if only a restore can have written the batch. No client has a restored producer's id, and no
 * client can write the empty batch that fills a gap. */
static bool is_evidently_restored(const struct batch_view *batch)
{
    if (batch->producer_id >= 0)
        return (batch->producer_id & RESTORED_PRODUCER) != 0;
    return batch->count == 0 && batch->max_timestamp == -1;
}

/* Clears p->is_foreign if a restore would have written this batch of the point exactly as p->found, judging
 * by the CRC. */
static void compare_batch(struct download *d, struct restored_partition *p, struct batch_view *batch)
{
    struct batch_view wanted = *batch;
    bool is_valid = true;

    if (batch->last_offset != p->found.last_offset)
        return;
    /* A restore rewrites the batch that contains the partition's start. The queue serves as a buffer for
     * that. */
    p->queued_end = p->saved.start;
    if (batch->base_offset < p->saved.start)
        restore_queue_from_start(d->restore, p, batch);
    if (p->queue.len > 0)
        is_valid = batch_view(bytes_slice(&p->queue), &wanted) == E_OK;
    if (is_valid && wanted.crc == p->found.crc)
        p->is_foreign = false;
    bytes_drop(&p->queue);
}

/* Sets p->is_foreign as far as the header of p->found tells. A batch without a producer id may come from a
 * restore or from a client. For such a batch, the point's batch at that offset is added to the download, and
 * compare_batch() decides. */
static void plan_comparison(struct download *d, struct restored_partition *p)
{
    const int64_t last = p->found.last_offset;
    struct batch_view extra;

    p->is_foreign = p->found.len > 0 && !is_evidently_restored(&p->found);
    if (!p->is_foreign || p->found.producer_id >= 0 || p->found.base_offset < p->saved.start)
        return;
    if (batch_view(p->last_batch, &extra) == E_OK) /* the record that the restore adds to _schemas */
        compare_batch(d, p, &extra);
    each (run, p->runs)
        if (run->first <= last)
            download_add(d, p, &(struct runs){.v = run, .n = 1}, last);
    if (ranges_contain(&p->lost, last)) /* the point's batch is lost by now, so nothing can be compared */
        p->is_foreign = false;
}

bool restore_check_begun_logs(struct restore *r)
{
    struct download d = {.restore = r, .take = compare_batch};

    each_value (p, r->partitions) {
        if (r->err || !find_last_batch(r, p))
            break;
        plan_comparison(&d, p);
    }
    download_run(&d);
    each_value (p, r->partitions)
        if (!r->err && p->is_foreign && !has_failed(p->topic))
            refuse_log(r, p);
    return !r->err;
}
