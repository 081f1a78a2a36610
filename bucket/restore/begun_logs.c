/* Kafka ignores restore.point, so clients may have used a topic between two attempts. The end of a log then
 * says nothing about what it has. So a log is continued only if a restore has written its last batch below
 * the goal. Tiered topics need no check, because Kafka can't run in their cluster. */
#include "bucket/restore/internal.h"
#include "proto/schema/ReadReplica.h"

static bool refuse_log(struct restore *r, const struct restored_partition *p)
{
    if (!restore_update_topics(r) || p->topic->state != TOPIC_RESTORING) /* another tool has finished it */
        return !r->err;
    return restore_fail_topic(
        r, p->topic, E_INVALID_REQUEST,
        "Others have written to %.*s-%d or deleted from it since the restore began, as Kafka "
        "allows. To keep the topic as it is, remove its setting " SETTING_RESTORE_POINT ". To get the "
        "point's records, restore it under another name with --topic and --as.",
        STR(p->topic->wanted.name), p->saved.index);
}

/* Sets p->found, unless the log has nothing to check. Returns why it must be tried again. */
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
    struct batch_view batch;
    enum err err;

    for (;; in.offset = out->log_end_offset - 1) {
        arena_reset(&r->scratch);
        restore_init_call(r, &call, client_node(p->leader), API_ReadReplica, &in);
        call.response_more = RECORD_BYTES_MAX;
        r->o.host.send(r->o.host.arg, &call, 1);
        if ((err = restore_refusal(r, &call).err))
            return err;
        out = call.out;
        if (out->log_end_offset > in.offset)
            break;
        if (out->log_end_offset <= 0)
            return E_OK;
    }
    if (in.offset < out->log_start_offset) {
        if (in.offset >= p->saved.start)
            refuse_log(r, p);
        return E_OK;
    }
    if (batch_view(out->records, &batch) || !batch_crc_ok(&batch)) /* a repair or another leader will help */
        return E_KAFKA_STORAGE_ERROR;
    p->found = batch;
    p->found.p = NULL;
    return E_OK;
}

static bool find_last_batch(struct restore *r, struct restored_partition *p)
{
    r->stalled_since = 0;
    p->found = (struct batch_view){0};
    while (is_being_filled(p->topic) && p->topic->was_begun && !p->topic->is_tiered && goal_end(p) > 0) {
        struct refusal why =
            restore_refusal_of(p->leader < 0 ? E_LEADER_NOT_AVAILABLE : read_last_batch(r, p));
        const char *subject =
            arena_printf(&r->scratch, "%.*s-%d can't be checked", STR(p->topic->wanted.name), p->saved.index);

        why.is_temporary |= why.err == E_REPLICA_NOT_AVAILABLE || why.err == E_CORRUPT_MESSAGE;
        why.is_temporary |= why.err == E_CLUSTER_AUTHORIZATION_FAILED; /* the topic has just opened */
        if (!why.err || !restore_await_topic(r, p->topic, subject, why))
            break;
    }
    return !r->err;
}

/* No client has such a producer id, or can write the empty batch that fills a gap. */
static bool has_mark_of_restore(const struct batch_view *batch)
{
    return batch->producer_id >= 0 ? (batch->producer_id & RESTORED_PRODUCER) != 0
                                   : batch->count == 0 && batch->max_timestamp == -1;
}

static void compare_batch(struct download *d, struct restored_partition *p, struct batch_view *batch)
{
    struct batch_view wanted = *batch;

    if (batch->last_offset != p->found.last_offset)
        return;
    p->queued_end = p->saved.start;
    if (batch->base_offset < p->saved.start)
        restore_queue_from_start(d->restore, p, batch);
    if ((p->queue.len == 0 || batch_view(bytes_slice(&p->queue), &wanted) == E_OK) &&
        wanted.crc == p->found.crc)
        p->is_foreign = false;
    bytes_drop(&p->queue);
}

static void plan_comparison(struct download *d, struct restored_partition *p)
{
    const int64_t last = p->found.last_offset;
    struct batch_view extra;

    p->is_foreign = p->found.len > 0 && !has_mark_of_restore(&p->found);
    if (!p->is_foreign || p->found.producer_id >= 0 || p->found.base_offset < p->saved.start)
        return;
    if (batch_view(p->last_batch, &extra) == E_OK)
        compare_batch(d, p, &extra);
    each (run, p->runs)
        if (run->first <= last)
            download_add(d, p, &(struct runs){.v = run, .n = 1}, last);
    if (ranges_contain(&p->lost, last)) /* its original is lost by now */
        p->is_foreign = false;
}

bool restore_check_begun_logs(struct restore *r)
{
    struct download d = {.restore = r, .take = compare_batch};

    for (int i = 0; i < r->partitions.n && !r->err && find_last_batch(r, r->partitions.v[i]); i++)
        plan_comparison(&d, r->partitions.v[i]);
    download_run(&d);
    for (int i = 0; i < r->partitions.n && !r->err; i++)
        if (r->partitions.v[i]->is_foreign && !has_failed(r->partitions.v[i]->topic))
            refuse_log(r, r->partitions.v[i]);
    return !r->err;
}
