#include "base/cover.h"
#include "broker/data/replica/leader_batches.h"
#include "broker/data/replica/partitions_internal.h"
#include "broker/data/storage/flood_watch.h"
#include "broker/data/storage/write_back.h"
#include "broker/peer/channel.h"
#include "log/clean/purges.h"
#include "log/dir/old_format.h"
#include "log/extents.h"
#include "log/manifest.h"
#include "proto/schema/ListOffsets.h"

void follower_begin_epoch(struct partition *p)
{
    p->follower = (struct partition_follower){.leader_hw = -1,
                                              .leader_start = -1,
                                              .asked_start = -1,
                                              .supplier = p->follower.supplier,
                                              .has_supplier = p->follower.has_supplier,
                                              .lags = true};
    p->agrees = false;
}

/* Returns the offset of the next probe, or -1 if the next fetch is an ordinary one.
 *
 * After a crash, the newest batches may have wrong leader epochs, because no checksum covers that field. So
 * for each epoch that the epoch journal doesn't confirm, the follower fetches a batch that it already has,
 * and the two brokers compare their logs there. Such a fetch is a "probe". */
static int64_t probe_offset(const struct partition *p)
{
    if (p->agrees || p->rep.in_isr)
        return -1;
    const int64_t first = followed_epoch_probe_end(p);

    if (first < 0 || p->follower.probed_below >= log_recovered_tail(p->log).end)
        return -1;
    return max(first, p->follower.probed_below);
}

/* An ordinary fetch asks for the log's end. But if an empty log was restarted at a batch that begins before
 * the leader's start, the fetch asks for that start, because a lower offset would be out of range. */
int64_t follower_fetch_offset(const struct partition *p)
{
    if (probe_offset(p) >= 0)
        return probe_offset(p);
    return max(log_end(p->log), p->follower.leader_start);
}

int32_t follower_last_epoch(const struct partition *p)
{
    const struct epochs *epochs = log_epochs(p->log);

    return probe_offset(p) >= 0 ? epochs_at(epochs, probe_offset(p) - 1) : epochs_latest(epochs);
}

int64_t follower_start(const struct partition *p)
{
    const int64_t start = partition_start(p);

    return p->follower.leader_start > start && partition_tier(p) ? p->follower.leader_start : start;
}

int64_t follower_copied_below(const struct partition *p)
{
    return p->follower.copied_below;
}

int64_t partition_lag_behind_leader(const struct partition *p)
{
    return p->rep.role == ROLE_FOLLOWER ? max(p->follower.leader_hw - partition_end(p), 0) : 0;
}

bool follower_lags(const struct partition *p)
{
    return p->follower.lags;
}

bool follower_lacks_space(const struct partition *p)
{
    return open_log_lacks_space(p->open);
}

/* Returns true if the replica's next fetch may bring it into the ISR during a reassignment. That can end the
 * reassignment, which deletes the old replica. */
static bool may_end_reassignment(const struct partition *p)
{
    return move_is_joining(p) && log_end(p->log) >= p->follower.leader_hw;
}

/* A new replica syncs its copy before the old replica is deleted. */
bool follower_must_flush(const struct partition *p)
{
    if (log_flush_due(p->log))
        return true;
    return may_end_reassignment(p) && log_synced(p->log) < log_end(p->log);
}

/* The controller keeps the old replica if the new replica is damaged or unverified. So the controller must
 * learn of such a problem before the reassignment can end. */
bool follower_must_report(const struct partition *p)
{
    return may_end_reassignment(p) && partition_has_pending_report(p);
}

/* ---- responses ---- */

/* Notes that the leader has found this log to be a part of its own. */
static void note_agreement(struct partitions *ps, struct partition *p)
{
    const bool is_new = !p->agrees;

    p->agrees = true;
    if (is_new)
        hooks_tell(ps, on_agreed, p);
}

/* Translates the leader's response into the terms of log/follow.h. The response's error, if any, must be
 * OFFSET_OUT_OF_RANGE or OFFSET_MOVED_TO_TIERED_STORAGE. */
static struct follow_answer read_answer(const struct partition *p,
                                        const struct FetchResponse_PartitionData *in)
{
    struct follow_answer a = {.verdict = FOLLOW_MATCHES,
                              .leader_epoch = p->rep.leader_epoch,
                              .start =
                                  in->log_start_offset >= 0 ? in->log_start_offset : p->follower.asked_start,
                              .diverging = {in->diverging_epoch.epoch, in->diverging_epoch.end_offset}};
    struct batch_view first = {0};

    if (in->error_code) {
        const bool is_out_of_range = err_of_wire(in->error_code) == E_OFFSET_OUT_OF_RANGE;

        a.verdict = is_out_of_range ? FOLLOW_OUT_OF_RANGE : FOLLOW_OFFLOADED;
    } else if (a.diverging.epoch >= 0) {
        a.verdict = FOLLOW_DIVERGES;
    } else if (batch_view(in->records, &first) == E_OK) {
        /* A batch that begins before the log's end may cause a truncation, so its CRC must be right. The
         * append checks the CRC of any other batch. */
        if (first.base_offset >= log_end(p->log) || batch_crc_ok(&first))
            a.batch = (struct offset_range){first.base_offset, first.last_offset + 1};
    }
    return a;
}

/* Returns the epoch of the last leader that was elected uncleanly, or 0 if there is none. For a follower in
 * the ISR the result is 0 too, because such a follower has no committed record that its leader lacks. */
static int32_t find_unclean_epoch(const struct partitions *ps, const struct partition *p)
{
    if (p->rep.in_isr && p->rep.role == ROLE_FOLLOWER)
        return 0;
    const struct image_partition *ip = partition_in_image(ps, p);

    return ip ? ip->unclean_epoch : 0;
}

struct follow_replica follower_describe(const struct partitions *ps, const struct partition *p)
{
    return (struct follow_replica){.log = log_claim(p->log),
                                   .hw = p->rep.hw,
                                   .vouched_end = log_is_verified(p->log) ? partition_followed_epoch(p).end
                                                                          : log_start(p->log),
                                   .unclean_epoch = find_unclean_epoch(ps, p),
                                   .in_isr = p->rep.in_isr,
                                   .is_compacted = log_settings(p->log)->cleanup_compact};
}

static struct follow_step decide(const struct partitions *ps, const struct partition *p,
                                 const struct follow_answer *answer)
{
    const struct follow_replica replica = follower_describe(ps, p);

    return follow_decide(&replica, answer);
}

/* Returns the work for a step that truncates or restarts the log, and tells the operator if records are lost.
 * The follower then forgets what the leader has said about the old log. */
static struct follower_work plan_truncation(struct partitions *ps, struct partition *p,
                                            const struct follow_answer *answer, struct follow_step step)
{
    const bool is_empty = log_start(p->log) == log_end(p->log);

    /* An empty log only moves its start to the leader's first batch, and then takes the same response. */
    if (is_empty && answer->verdict == FOLLOW_MATCHES)
        return (struct follower_work){.kind = WORK_TRUNCATE, .step = step, .precedes_append = true};
    if (step.action == FOLLOW_TRUNCATE)
        TRACE(ps->io, follower_truncates, log_name(p->log), (long long)step.offset,
              (long long)log_end(p->log), p->rep.leader);
    else if (!is_empty) /* an empty log, such as a new replica's, loses nothing */
        TRACE(ps->io, follower_restarts, log_name(p->log), (long long)step.offset, (long long)log_end(p->log),
              p->rep.leader);
    follower_begin_epoch(p);
    return (struct follower_work){.kind = WORK_TRUNCATE, .step = step, .start = answer->start};
}

/* Looks for gaps in the offsets that appending `batches` would leave in the log. Returns the end of the last
 * batch that shows a gap, but at most `limit`. Returns 0 if there is no gap below `limit`. */
static int64_t find_gaps_end(const struct log *log, struct slice batches, int64_t limit)
{
    int64_t gaps_end = 0;
    struct batch_view v;

    for (int64_t end = log_end(log); end < limit && !batch_next(&batches, &v); end = v.last_offset + 1)
        if (batch_shows_gap(&v, end))
            gaps_end = v.last_offset + 1;
    return min(gaps_end, limit);
}

/* Rules 2 and 3 of log/clean/purges.h, before the append of `batches`. A leader that runs Kafka sends no
 * purge offset, so any gap may be a purge. The follower then only warns its own later followers. */
static void note_purges(struct partitions *ps, struct partition *p,
                        const struct FetchResponse_PartitionData *in, struct slice batches)
{
    const bool has_purge_offset = in->copied_below >= 0;
    int64_t gaps_end;

    if (!log_settings(p->log)->cleanup_compact)
        return;
    if (!p->follower.has_supplier || p->follower.supplier != p->rep.leader)
        log_note_purges(p->log, 0); /* drops the previous leader's purge offset */
    p->follower.supplier = p->rep.leader;
    p->follower.has_supplier = true;
    if (has_purge_offset && !log_may_miss_purges(p->log, in->purged_below)) {
        /* Purges before the log's end have taken nothing from this log. */
        log_note_purges(p->log, in->purged_below > log_end(p->log) ? in->purged_below : 0);
        return;
    }
    gaps_end = find_gaps_end(p->log, batches, has_purge_offset ? in->purged_below : INT64_MAX);
    log_note_purges(p->log, gaps_end);
    if (gaps_end <= log_end(p->log) || !has_purge_offset || log_start(p->log) == log_end(p->log))
        return;
    COVER(follower_may_have_missed_a_purge);
    log_note_missed_purges(p->log, gaps_end);
    hooks_tell(ps, on_health_changed, p, false);
}

/* Appends the batches of a response, up to the first batch that can't be right (leader_batches.h). Sets
 * `work` if the follower must then sync its log, or pause for its disk, before it fetches again. */
static enum err append_records(struct partitions *ps, struct partition *p,
                               const struct FetchResponse_PartitionData *in, struct follower_work *work)
{
    const struct follower_position at = {.end = follower_fetch_offset(p),
                                         .last_epoch = epochs_latest(log_epochs(p->log)),
                                         .leader_epoch = p->rep.leader_epoch,
                                         .leader_hw = p->follower.leader_hw};
    struct log_append a = {.bytes = batches_from_leader(in->records, &at),
                           .origin = LOG_FROM_LEADER,
                           .now_ms = io_wall_ms(ps->io),
                           .base_offset = -1};
    enum err err = E_CORRUPT_MESSAGE; /* unless at least the first batch is usable */

    note_purges(ps, p, in, a.bytes);
    if (a.bytes.len > 0)
        err = log_append(p->log, &a);
    partition_advance_hw(ps, p); /* even after an error: earlier batches stay appended */
    if (a.base_offset >= 0) {
        ps->follower.replicated_bytes += a.bytes.len;
        move_count_traffic(p, a.bytes.len);
        open_log_count_append(p->open, a.bytes.len, !p->rep.in_isr);
        store_appended(ps->store, p->open);
    }
    if (err == E_CORRUPT_MESSAGE)
        hooks_tell(ps, on_bad_batch, p);
    if (err)
        return err;
    if (a.flush_due) {
        work->kind = WORK_FLUSH;
        return E_OK;
    }
    work->pause_ms = partition_pause_ms(p, a.bytes.len);
    if (work->pause_ms > 0)
        work->kind = WORK_PAUSE;
    return E_OK;
}

/* Takes over the leader's high watermark and log start, as far as this log reaches. The function writes
 * nothing, so it frees space even on a full disk. */
static enum err follow_offsets(struct partitions *ps, struct partition *p, int64_t hw, int64_t start)
{
    if (replication_follow_leader_hw(&p->rep, hw))
        partition_hw_rose(ps, p); /* consumers may read from a follower */
    const struct follow_step step =
        decide(ps, p, &(struct follow_answer){.verdict = FOLLOW_MATCHES, .start = start});

    if (step.action != FOLLOW_RAISE_START)
        return E_OK;
    return store_delete_records(ps->store, p->open, step.offset);
}

/* Applies the offsets from the leader's last response. That is worth repeating after a job: with log.durable
 * the log reaches further after a flush, and a fetch session doesn't send unchanged offsets again. */
static enum err follow_leader_offsets(struct partitions *ps, struct partition *p)
{
    return follow_offsets(ps, p, p->follower.leader_hw, p->follower.leader_start);
}

/* Frees space after a truncation has found no room for the records that it sets aside. The part of the log
 * that stays takes over the leader's start now, as it would after the truncation. That start also serves as
 * the high watermark, because all offsets before a leader's start are committed. */
static void free_space_for_truncation(struct partitions *ps, struct partition *p,
                                      const struct follower_work *work)
{
    const int64_t start = min(work->start, work->step.offset);

    if (work->err == E_FULL && work->step.action == FOLLOW_TRUNCATE)
        (void)follow_offsets(ps, p, start, start);
}

/* Returns E_OK if the log can take `bytes` now. E_FULL makes the fetcher ask for the records again after a
 * back-off. */
static enum err check_room(struct partitions *ps, struct partition *p, size_t bytes)
{
    return store_lacks_files(ps->store, p->open, 0) || write_back_holds_log(p->open, bytes) ? E_FULL : E_OK;
}

/* Applies a response that has found no difference between the logs: appends its records, if any, and takes
 * over the leader's offsets. `may_append` is false if the response has no batch that continues the log. */
static enum err apply_records(struct partitions *ps, struct partition *p,
                              const struct FetchResponse_PartitionData *in, bool may_append,
                              struct follower_work *work)
{
    if (is_old_format(in->records))
        return E_UNSUPPORTED_FOR_MESSAGE_FORMAT;
    if (in->records.len > 0 && !may_append) {
        hooks_tell(ps, on_bad_batch, p);
        return E_CORRUPT_MESSAGE;
    }
    if (may_append && !partition_is_ready(ps, &p->id, FOR_APPENDING)) {
        *work = (struct follower_work){.kind = WORK_PREPARE, .precedes_append = true};
        return E_OK;
    }
    if (may_append) {
        enum err err = check_room(ps, p, in->records.len);

        if (!err)
            err = append_records(ps, p, in, work);
        if (err)
            return err;
    }
    move_note_leader_end(p, p->follower.leader_hw);
    p->follower.lags = p->follower.leader_hw > log_end(p->log);
    return follow_leader_offsets(ps, p);
}

/* Returns true if the log has reached the start of the leader's epoch, and the follower has yet to store that
 * epoch (followed_epoch.c). The follower does so before it appends the response, because the leader hasn't
 * compared the epochs of the new batches yet. Kafka doesn't say where its epoch begins, so with Kafka the
 * epoch's first batch in the log is the sign. */
static bool must_store_epoch(const struct partition *p, const struct FetchResponse_PartitionData *in)
{
    if (!partition_owes_epoch(p, p->rep.leader_epoch))
        return false;
    return in->has_reached_epoch || epochs_latest(log_epochs(p->log)) == p->rep.leader_epoch;
}

/* Returns true if the leader's response to a probe shows no difference in the leader epochs. Four errors
 * count as well. The leader reports damage, or a gap that it withholds, only after it has found no
 * difference. And if the leader has deleted or offloaded the offset, there is nothing left to compare. */
static bool passes_probe(const struct FetchResponse_PartitionData *in, enum err err)
{
    if (!err)
        return in->diverging_epoch.epoch < 0;
    return err == E_CORRUPT_MESSAGE || err == E_OFFSET_NOT_AVAILABLE || err == E_OFFSET_OUT_OF_RANGE ||
           err == E_OFFSET_MOVED_TO_TIERED_STORAGE;
}

/* Compares the batches that a probe has brought with the log, and plans a truncation if they differ.
 * Otherwise the next probe goes to the log's next leader epoch, if there is one. */
static void end_probe(struct partitions *ps, struct partition *p,
                      const struct FetchResponse_PartitionData *in, struct follower_work *work)
{
    const int64_t offset = probe_offset(p);
    const struct follow_replica replica = follower_describe(ps, p);
    const struct follow_answer answer = {.verdict = FOLLOW_MATCHES, .start = in->log_start_offset};
    const struct epochs *epochs = log_epochs(p->log);
    const int64_t epoch_end = epochs_end_of(epochs, epochs_at(epochs, offset), log_end(p->log)).end;
    const struct follow_step step =
        follow_decide_after_probe(&replica, &answer, in->records, log_last_batch_crc(p->log));

    p->follower.probed_below = epoch_end > offset ? epoch_end : INT64_MAX;
    COVER(follower_probes_unconfirmed_epochs);
    if (step.action == FOLLOW_TRUNCATE || step.action == FOLLOW_RESTART)
        *work = plan_truncation(ps, p, &answer, step);
}

/* Returns true if the leader's error leaves the follower nothing to do but to fetch again later. Two errors
 * instead say that the log must begin at another offset. If the leader has offloaded the next record, the
 * follower first gives tiered storage some time to restart the log with what the bucket knows. */
static bool must_retry_later(struct partition *p, enum err err)
{
    if (err == E_OFFSET_MOVED_TO_TIERED_STORAGE)
        return hooks_ask(p->all, delays_restart, p);
    return err && err != E_OFFSET_OUT_OF_RANGE;
}

/* Returns true for errors that mean that a new leader, topic or tier hasn't reached both brokers yet. */
static bool is_stale_metadata_error(enum err err)
{
    switch (err) {
    case E_NOT_LEADER_OR_FOLLOWER:
    case E_OFFSET_MOVED_TO_TIERED_STORAGE:
    case E_UNKNOWN_LEADER_EPOCH:
    case E_FENCED_LEADER_EPOCH:
    case E_UNKNOWN_TOPIC_ID:
    case E_UNKNOWN_TOPIC_OR_PARTITION:
    case E_REPLICA_NOT_AVAILABLE:
    case E_OFFSET_NOT_AVAILABLE:
    case E_INCONSISTENT_TOPIC_ID:
        return true;
    default:
        return false;
    }
}

void follower_log_failure(struct partitions *ps, const struct partition *p, enum err err, bool is_refusal)
{
    if (is_stale_metadata_error(err) || err == E_FULL) /* a full directory is logged once, by itself */
        return;
    if (is_refusal)
        TRACE(ps->io, follower_refused, log_name(p->log), p->rep.leader, err_text(err));
    else
        TRACE(ps->io, follower_failed, log_name(p->log), p->rep.leader, err_text(err));
}

enum err follower_apply(struct partitions *ps, struct partition *p,
                        const struct FetchResponse_PartitionData *in, struct follower_work *work)
{
    const int64_t offset = follower_fetch_offset(p);
    const enum err err = in->error_code ? err_of_wire(in->error_code) : E_OK;

    ASSERT(p->rep.role == ROLE_FOLLOWER && p->n_truncations == 0);
    *work = (struct follower_work){.kind = WORK_NONE};
    if (probe_offset(p) >= 0 && passes_probe(in, err)) {
        end_probe(ps, p, in, work);
        return E_OK;
    }
    if (err == E_CORRUPT_MESSAGE) /* the leader compares the logs before it reads */
        note_agreement(ps, p);
    if (must_retry_later(p, err))
        return err;

    const struct follow_answer answer = read_answer(p, in);
    const struct follow_step step = decide(ps, p, &answer);

    p->follower.asked_start = -1;
    if (answer.verdict == FOLLOW_MATCHES) {
        p->follower.leader_hw = in->high_watermark;
        p->follower.copied_below = in->copied_below >= 0 ? in->copied_below : INT64_MAX;
        p->follower.leader_start = min(answer.start, offset);
    }
    if (step.action == FOLLOW_TRUNCATE || step.action == FOLLOW_RESTART) {
        *work = plan_truncation(ps, p, &answer, step);
        return E_OK;
    }
    if (step.action == FOLLOW_ASK_START) {
        work->kind = WORK_ASK_START;
        return E_OK;
    }
    if (answer.verdict != FOLLOW_MATCHES)
        return E_OFFSET_OUT_OF_RANGE;
    note_agreement(ps, p);
    /* The follower deletes old records before it writes anything, so that a full disk gets space. An error
     * doesn't matter here, because apply_records() follows the offsets again. */
    if (step.action != FOLLOW_WAIT)
        (void)follow_leader_offsets(ps, p);
    if (must_store_epoch(p, in)) {
        *work = (struct follower_work){.kind = WORK_STORE_EPOCH, .precedes_append = true};
        return E_OK;
    }
    return apply_records(ps, p, in, step.action == FOLLOW_APPEND, work);
}

uint64_t partitions_replicated_bytes(const struct partitions *ps)
{
    return ps->follower.replicated_bytes;
}

/* ---- asking for the leader's log start offset ---- */

/* A ListOffsets request to the leader. A follower needs it after OFFSET_OUT_OF_RANGE from Kafka, which sends
 * no offsets with an error. */
struct start_query {
    struct node_call call;
    struct heap *heap;
    struct arena arena;
    struct follower_work *work;
    struct msg *done;
};

static void on_start_listed(struct node_call *call);

static void ask_for_start(struct partitions *ps, const struct partition *p, struct follower_work *work,
                          struct channel *to_leader, struct msg *done)
{
    enum { EARLIEST = -2, VERSION_WITH_EPOCH = 4 };
    const struct image_topic *topic = image_topic_by_id(ps->owner->image, p->id.topic_id);
    struct start_query *q = heap_alloc(ps->heap, sizeof(*q));

    *q = (struct start_query){.heap = ps->heap, .work = work, .done = done};
    arena_init(&q->arena, ps->heap, SIZE_MAX);

    struct ListOffsetsRequest *in = proto_new(&ListOffsetsRequest_type, &q->arena, 1);

    in->replica_id = p->rep.self;
    PROTO_ARRAY_NEW(&q->arena, ListOffsetsRequest_ListOffsetsTopic, in->topics, 1);
    PROTO_ARRAY_NEW(&q->arena, ListOffsetsRequest_ListOffsetsPartition, in->topics.v[0].partitions, 1);
    in->topics.v[0].name = arena_copy(&q->arena, topic->name);

    struct ListOffsetsRequest_ListOffsetsPartition *asked = in->topics.v[0].partitions.v;

    asked->partition_index = p->id.index;
    asked->current_leader_epoch = p->rep.leader_epoch;
    asked->timestamp = EARLIEST;
    q->call = (struct node_call){.to = to_node(p->rep.leader),
                                 .api_key = API_ListOffsets,
                                 .version_min = VERSION_WITH_EPOCH,
                                 .in = in,
                                 .arena = &q->arena,
                                 .done = on_start_listed};
    channel_send(to_leader, &q->call);
}

/* Puts the leader's start into the work's result. Without a usable offset, the fetch's own error stands. */
static void on_start_listed(struct node_call *call)
{
    struct start_query *q = container_of(call, struct start_query, call);
    const struct ListOffsetsResponse *out = call->out;

    q->work->err = call->err ? call->err : E_OFFSET_OUT_OF_RANGE;
    if (out && out->topics.n == 1 && out->topics.v[0].partitions.n == 1) {
        const struct ListOffsetsResponse_ListOffsetsPartitionResponse *found = out->topics.v[0].partitions.v;

        q->work->start = found->offset;
        if (found->error_code)
            q->work->err = err_of_wire(found->error_code);
        else if (found->offset >= 0)
            q->work->err = E_OK;
    }
    loop_return(q->done);
    arena_drop(&q->arena);
    heap_free(q->heap, q);
}

/* ---- work ---- */

void follower_work_start(struct partitions *ps, struct partition *p, struct follower_work *work,
                         struct channel *to_leader, struct msg *call)
{
    if (work->kind == WORK_ASK_START)
        ask_for_start(ps, p, work, to_leader, call);
    else if (work->kind == WORK_PREPARE)
        partition_prepare(ps, &p->id, FOR_APPENDING, call);
    else if (work->kind == WORK_FLUSH)
        partition_flush(ps, p, call);
    else if (work->kind == WORK_PAUSE)
        write_back_pause(ps->store, work->pause_ms, call);
    else if (work->kind == WORK_STORE_EPOCH)
        followed_epoch_store(ps, p, call);
    else if (work->kind == WORK_REPORT)
        partition_await_report(ps, p, &work->err, call);
    else
        partition_truncate(ps, p, &work->step, &work->err, call);
}

/* Returns true if preparing or syncing the log has failed. These jobs have no result, so the log's state must
 * tell. */
static bool has_disk_work_failed(struct partitions *ps, const struct partition *p,
                                 const struct follower_work *work)
{
    if (work->kind == WORK_PREPARE)
        return !partition_is_ready(ps, &p->id, FOR_APPENDING);
    return work->kind == WORK_FLUSH && follower_must_flush(p);
}

enum err follower_work_end(struct partitions *ps, struct partition *p, const struct follower_work *work)
{
    if (work->kind == WORK_ASK_START) {
        p->follower.asked_start = work->err ? -1 : work->start;
        return work->err;
    }
    if (work->kind == WORK_REPORT) {
        if (!work->err)
            partition_on_report_delivered(p);
        return work->err;
    }
    if (work->kind == WORK_TRUNCATE && work->err) {
        free_space_for_truncation(ps, p, work);
        return work->err;
    }
    if (has_disk_work_failed(ps, p, work))
        return log_directory(p->log)->full ? E_FULL : E_KAFKA_STORAGE_ERROR;
    return follow_leader_offsets(ps, p);
}
