/* Appends batches to the active segment, and begins a new segment when that one is full or too old. Batches
 * that go into the same segment are written with one call. Only their headers are copied, to set the offset
 * and the leader epoch. */
#include "base/check.h"
#include "log/log_internal.h"
#include "log/producers/marker.h"
#include "log/producers/snapshot_files.h"
#include "log/segment/aborted.h"
#include "proto/bigend.h"
#include "proto/undelete_codes.h"
#include <stdlib.h>

enum { GROUP_MAX = 32 }; /* the most batches in one write */

/* Batches that are written to the active segment with one call. All batches of a group have the same leader
 * epoch. */
struct group {
    int n;
    bool aborts;  /* the group is a single abort marker */
    size_t len;   /* the bytes of all its batches */
    int64_t next; /* offset after the last batch */
    struct batch_view views[GROUP_MAX];
    /* What is written. Each batch has two slices: its header from `heads`, and its records from the caller's
     * bytes. */
    struct slice slices[2 * GROUP_MAX];
    uint8_t heads[GROUP_MAX][BATCH_HEAD];
};

/* Rate-limits a warning: returns true at most once a minute. */
static bool claim_warning_slot(const struct log_env *env, int64_t *warned_ms)
{
    enum { QUIET_MS = 60000 };

    if (*warned_ms > 0 && llabs(env->now_ms - *warned_ms) < QUIET_MS)
        return false;
    *warned_ms = env->now_ms;
    return true;
}

/* ---- roll ---- */

/* Clients control the settings and timestamps, and could make each batch a segment with four files. So a log
 * with many segments rolls only when its active segment has a minimum size, or a minimum age by the node's
 * clock. Both minimums grow by a step with each further segment, up to Kafka's defaults. The number of
 * segments then grows with the square root of bytes and of time, and retention is delayed by only a small
 * fraction of its period. */
enum { STEP_BYTES = 1 << 20, STEP_MS = 60000, CROWDED_STEPS = 60 };
enum { DEFAULT_SEGMENT_BYTES = 1 << 30, DEFAULT_SEGMENT_MS = 7 * 24 * 3600 * 1000 };

/* True if the batch is a transaction marker. The metadata log has other control batches, which have no
 * producer. */
static bool is_marker(const struct batch_view *v)
{
    return (v->attributes & BATCH_CONTROL) && v->producer_id >= 0;
}

/* True if a transaction marker that makes the active segment grow to `bytes` may roll that segment without
 * delay. Such rolls are normally delayed, because one small request can cause thousands of markers. But in a
 * log directory on which Kafka may run again, a full segment rolls at once: Kafka may fail to replicate a
 * segment that exceeds segment.bytes. */
static bool may_marker_roll(const struct log *log, int64_t bytes)
{
    enum { SEGMENT_BYTES_MIN = 2048 };

    return log->from_kafka && bytes > log->config->segment_bytes && bytes > SEGMENT_BYTES_MIN;
}

/* Returns the size or age that the active segment must reach before it rolls, in steps of STEP_BYTES and
 * STEP_MS. For example, a log with 1,004 segments gets 5 steps, and so rolls at 5 MiB or after 5 minutes at
 * the earliest. With 0, the topic's settings apply unchanged. `next` is the batch that would make the segment
 * grow to `bytes`. */
static int64_t min_segment_steps(const struct log *log, const struct batch_view *next, int64_t bytes)
{
    const struct log_env *env = log->env;
    /* If all logs of the loop together have too many segments, the minimums begin earlier and grow faster. */
    const bool is_crowded = env->config.segments_max > 0 && env->segments_n >= env->config.segments_max;
    const int64_t n = log->segments_n;
    const int64_t steps = is_crowded ? (n + 1 - LOG_SEGMENTS_FEW) * CROWDED_STEPS : n + 1 - LOG_SEGMENTS_MANY;

    if (steps > 0)
        return steps;
    if (is_marker(next) && !may_marker_roll(log, bytes))
        return 1;
    /* Each roll writes all producers to a snapshot file, which is costly if there are many. */
    return log->producers.n >= SNAPSHOT_PRODUCERS_MANY ? 1 : 0;
}

/* Decides a roll that the topic's settings ask for, before the batch `next` makes the active segment grow to
 * `bytes`. Returns false, and warns the operator, if the segment must first get larger or older. */
static bool may_roll(const struct log *log, const struct batch_view *next, int64_t bytes, int64_t now_ms)
{
    const int64_t steps = min_segment_steps(log, next, bytes);
    const int64_t age_ms = now_ms - log->active_ms;
    const bool is_large_enough = bytes > steps * STEP_BYTES || bytes > DEFAULT_SEGMENT_BYTES;
    const bool is_old_enough = age_ms >= steps * STEP_MS || age_ms >= DEFAULT_SEGMENT_MS;

    if (steps == 0 || is_large_enough || is_old_enough)
        return true;
    if (!is_marker(next) && claim_warning_slot(log->env, &log->env->rolls_warned_ms))
        TRACE(log->env->io, log_roll_delayed, log->name, log->segments_n, log->producers.n);
    return false;
}

/* Returns the age at which the active segment rolls. The active segment is never compacted, so on a compacted
 * topic max.compaction.lag.ms limits that age too. A jitter as long as the age is ignored, or each append
 * would roll. */
static int64_t max_active_segment_age_ms(const struct log *log)
{
    const struct log_config *c = log->config;
    const bool has_lag_limit = c->cleanup_compact && c->max_compaction_lag_ms > 0;
    const int64_t ms = has_lag_limit ? min(c->max_compaction_lag_ms, c->segment_ms) : c->segment_ms;

    return log->jitter_ms < ms ? ms - log->jitter_ms : ms;
}

/* True if the active segment `s` is too old for a batch with this timestamp. As in Kafka, the age counts from
 * the timestamp of the segment's first batch. If either batch has no timestamp, the node's clock decides. */
static bool is_roll_due_by_time(const struct log *log, const struct segment *s, int64_t timestamp,
                                int64_t now_ms)
{
    const bool has_timestamps = s->first_timestamp >= 0 && timestamp >= 0;
    const int64_t age_ms = has_timestamps ? timestamp - s->first_timestamp : now_ms - log->active_ms;

    return s->size > 0 && age_ms > max_active_segment_age_ms(log);
}

/* True if one of the segment's indexes has reached segment.index.bytes. The time index keeps room for the row
 * that segment_finish() adds. */
static bool are_indexes_full(const struct log *log, const struct segment *s)
{
    const uint32_t bytes = (uint32_t)log->config->segment_index_bytes;

    if (s->index_n == INDEX_UNKNOWN || s->size == 0)
        return false;
    return s->index_n >= bytes / INDEX_ROW || s->time_n + 1 >= bytes / TIME_ROW;
}

/* True if the active segment must roll because the batch `next` would make it exceed segment.bytes. `len` is
 * the bytes of the batches that are still to be written before `next`. */
static bool is_roll_due_by_size(const struct log *log, size_t len, const struct batch_view *next,
                                int64_t now_ms)
{
    int64_t bytes = log_active(log)->size + (int64_t)(len + next->len);

    return bytes > log->config->segment_bytes && may_roll(log, next, bytes, now_ms);
}

/* A segment's aborted transactions are limited, because compaction keeps all of them in memory. */
static bool is_txn_index_full(const struct segment *s)
{
    return s->aborted_n >= SEGMENT_ABORTED_MAX;
}

bool log_roll_is_near(const struct log *log)
{
    /* ROLL_NEAR_BYTES is small, because the sync that follows writes all of the segment. */
    enum { ROLL_NEAR_BYTES = 1 << 20, ROLL_NEAR_MS = 600000 };
    const struct segment *s = log_active(log);
    const int64_t soon_ms = log->env->now_ms + ROLL_NEAR_MS;
    const bool is_filling_up = s->size >= ROLL_NEAR_BYTES || s->size >= log->config->segment_bytes / 4;

    return is_filling_up || are_indexes_full(log, s) ||
           is_roll_due_by_time(log, s, max(s->max_timestamp, soon_ms), soon_ms);
}

/* True if the name of the log's first segment has to be synced before the log may roll. log_roll() says
 * why. */
static bool roll_needs_sync(const struct log *log)
{
    return log->first_name_unsynced && log->segments_n > 0 && log_active(log)->size > 0;
}

/* True if the log can't roll now: the roll needs a sync, and the log's loop must not wait for the disk. */
static bool is_roll_blocked(const struct log *log)
{
    return roll_needs_sync(log) && log->env->config.never_wait;
}

enum err log_prepare_roll(struct log *log)
{
    const bool syncs_records = log->env->config.syncs_before_roll && log->synced < log->end;
    enum err err;

    if (!roll_needs_sync(log) && !syncs_records)
        return E_OK;
    if (syncs_records && segment_sync(log_active(log)))
        err = E_IO; /* whatever the error was, a failed sync must not be retried */
    else
        err = log_names_sync(log);
    log->first_name_unsynced = err != E_OK;
    return err ? log_handle_error(log, err, "rolling a segment") : E_OK;
}

/* True if a segment with the base offset `base` can't hold `offset`. The indexes store an offset as a
 * difference of 31 bits. */
static bool is_beyond_index(int64_t base, int64_t offset)
{
    return offset - base > INT32_MAX;
}

/* True if the batch `v` has to go into a new segment, and not into the active segment `s`. */
static bool needs_new_segment(const struct log *log, const struct segment *s, const struct batch_view *v,
                              int64_t now_ms)
{
    if (s->size > 0 && is_roll_due_by_size(log, 0, v, now_ms))
        return true;
    if (is_beyond_index(s->base, v->last_offset) || is_txn_index_full(s)) /* these rolls are never delayed */
        return true;

    const bool is_due = are_indexes_full(log, s) || is_roll_due_by_time(log, s, v->max_timestamp, now_ms);
    return is_due && may_roll(log, v, s->size + (int64_t)v->len, now_ms);
}

/* Makes sure that the log has an active segment which can take the batch `v`. */
static enum err roll_if_due(struct log *log, const struct log_append *a, const struct batch_view *v)
{
    struct segment *s = log_active(log);

    /* Until the sync has ended, the segment takes each batch that it can, whatever the settings say. */
    if (is_roll_blocked(log))
        return is_beyond_index(s->base, v->last_offset) ? E_FULL : E_OK;
    if (is_beyond_index(log->end, v->last_offset)) /* the leader's log has a gap that no segment can span */
        return log_skip_to(log, v->base_offset, a->now_ms);
    if (!s)
        return log_roll(log, log->end, a->now_ms);

    enum err err = segment_load_timestamps(s);
    if (err)
        return log_handle_error(log, err, "reading timestamps");
    if (!needs_new_segment(log, s, v, a->now_ms))
        return E_OK;
    err = log_prepare_roll(log);
    return err ? err : log_roll(log, log->end, a->now_ms);
}

/* True if another append like `a`, with the current time, would need a roll that has to wait for a sync. */
static bool is_next_roll_held_up(const struct log *log, const struct log_append *a)
{
    const struct segment *s = log_active(log);

    if (!is_roll_blocked(log))
        return false;
    return s->size + (int64_t)a->bytes.len > log->config->segment_bytes || are_indexes_full(log, s) ||
           is_roll_due_by_time(log, s, a->now_ms, a->now_ms);
}

/* Creates the .index of a new segment before it has a row, for Kafka's sake. Kafka recovers a segment without
 * an index before all others. Kafka then ignores the leader epochs that it finds in earlier segments, and
 * doesn't start if a power cut has torn one of those segments. */
static void create_index(struct segment *s)
{
    struct file *file;
    enum err err = segment_file(s, SEGMENT_INDEX, &file);

    if (err)
        (void)log_handle_error(s->log, err, "indexing");
}

/* Completes the indexes of the segment that is about to be rolled, and saves the producer state at its
 * end. */
static enum err close_active_segment(struct log *log, struct segment *s)
{
    enum err err = segment_finish(s);

    if (err || s->size == 0)
        return err;

    char *path = log_path(log);
    err = snapshot_write(&log->producers, log->env->io, path);
    heap_free(log->env->heap, path);
    return err;
}

/* Begins a new active segment at the offset `base`. The name of its empty file preserves the log's end offset
 * across a restart.
 *
 * A power cut may lose records of the old segment, and keep the new segment. Recovery detects that gap, and
 * drops what follows it. But a missing first segment would leave the log unverified, so the first segment's
 * name has to be on disk before records go into a second segment. A loop that may wait calls
 * log_prepare_roll() for that. On other loops the first segment grows until a sync has ended. That is rare,
 * because log_sync_due() asks for the sync early, and is_next_roll_held_up() makes producers wait. */
enum err log_roll(struct log *log, int64_t base, int64_t now_ms)
{
    struct segment *old = log_active(log);
    enum err err = E_OK;

    if (old && old->size == 0 && old->base == base)
        return E_OK;
    if (!log->dir_exists)
        err = log_create_dir(log);
    if (!err && old)
        err = close_active_segment(log, old);

    /* Deleted records need neither an index nor a snapshot, and only this roll lets retention free their
     * space. So a full disk doesn't stop the roll. */
    const bool is_all_deleted = old && log->start == log->end && log_past_state(log) == PAST_NONE;
    if (err == E_FULL && log->dir_exists && is_all_deleted)
        err = E_OK;

    struct segment *fresh = segment_new(log, base, "");
    if (!err)
        err = segment_create_log(fresh);
    if (err) {
        segment_free(fresh);
        return log_handle_error(log, err, "rolling a segment");
    }
    /* With log.durable the files stay open for their sync, because a new descriptor may not report a failed
     * write. */
    if (old && !log->config->durable)
        segment_files_close(old);
    fresh->snapshot_crc = log->producers.snapshot == base ? log->producers.snapshot_crc : 0;
    log_segment_push(log, fresh);
    log->manifest.dirty = true;
    log->first_name_unsynced |= !old;
    log->active_ms = now_ms;
    if (log->config->segment_jitter_ms > 0) {
        uint64_t random;

        io_random(log->env->io, &random, sizeof random);
        log->jitter_ms = (int32_t)(random % (uint64_t)log->config->segment_jitter_ms);
    }
    log->env->counters.rolls++;
    const bool are_epochs_unsaved = log->epochs_dirty || log->saving_epochs;
    if (old && (log->from_kafka || are_epochs_unsaved))
        create_index(fresh);
    if (old)
        TRACE(log->env->io, log_rolled, log->name, (long long)base);
    return E_OK;
}

enum err log_roll_durably(struct log *log)
{
    enum err err = log_prepare_roll(log);

    if (!err)
        err = log_roll(log, log->end, io_wall_ms(log->env->io));
    return err ? err : log_sync(&log, 1, LOG_SYNC_ALL);
}

/* ---- groups ---- */

/* Takes the next batch from `rest`. `next` is the offset after the previous batch. A batch from the leader
 * already has its offsets, and is validated. Any other batch gets the offsets from `next` on, but only in the
 * view `v`. */
static enum err read_next_batch(struct log *log, const struct log_append *a, struct slice *rest, int64_t next,
                                struct batch_view *v)
{
    enum err err = batch_next(rest, v);

    if (err == E_EOF)
        return err;
    if (a->origin != LOG_FROM_LEADER) {
        ASSERT(!err); /* batch_check() has validated the batch, or this broker has built it */
        v->base_offset = next;
        v->last_offset = next + v->last_offset_delta;
        v->leader_epoch = a->leader_epoch;
        return E_OK;
    }
    if (err || !batch_crc_ok(v))
        return E_CORRUPT_MESSAGE;
    if (v->base_offset < next || v->base_offset > OFFSET_MAX)
        return E_OFFSET_OUT_OF_RANGE;
    return E_OK;
}

/* Adds the batch to the group. The caller's bytes stay unchanged, so the offset and the leader epoch from `v`
 * go into a copy of the header. */
static void add_batch_to_group(struct group *g, const struct batch_view *v)
{
    uint8_t *head = g->heads[g->n];

    memcpy(head, v->p, BATCH_HEAD);
    put_be64(head, (uint64_t)v->base_offset);
    put_be32(head + BATCH_PREFIX, (uint32_t)v->leader_epoch);
    g->slices[2 * g->n] = slice_of(head, BATCH_HEAD);
    g->slices[2 * g->n + 1] = slice_of(v->p + BATCH_HEAD, v->len - BATCH_HEAD);
    g->views[g->n] = *v;
    g->n++;
    g->len += v->len;
    g->next = v->last_offset + 1;
}

static bool is_abort_marker(const struct batch_view *v)
{
    struct marker m;

    return is_marker(v) && marker_read(v, &m) && !m.commit;
}

/* True if the batch `v` may follow the batches of `g` in the same write: it needs no roll, and has their
 * leader epoch. */
static bool fits_group(const struct log *log, const struct group *g, const struct batch_view *v,
                       int64_t now_ms)
{
    return !is_roll_due_by_size(log, g->len, v, now_ms) &&
           !is_beyond_index(log_active(log)->base, v->last_offset) &&
           v->leader_epoch == g->views[0].leader_epoch;
}

/* Moves batches from `rest` into `g` while they fit into the active segment. If the first batch needs a new
 * segment, the log is rolled first. An abort marker gets a group of its own, because it needs a row in
 * .txnindex.
 *
 * Returns E_EOF if `rest` is empty. A bad batch that follows good ones only ends the group, and the next call
 * returns its error. */
static enum err fill_batch_group(struct log *log, const struct log_append *a, struct slice *rest,
                                 struct group *g)
{
    g->n = 0;
    g->aborts = false;
    g->len = 0;
    g->next = log->end;
    while (g->n < GROUP_MAX && !g->aborts) {
        struct slice after_batch = *rest;
        struct batch_view v;
        enum err err = read_next_batch(log, a, &after_batch, g->next, &v);

        if (err)
            return g->n > 0 ? E_OK : err;

        const bool aborts = is_abort_marker(&v);
        if (g->n == 0)
            err = roll_if_due(log, a, &v);
        else if (aborts || !fits_group(log, g, &v, a->now_ms))
            break;
        if (err)
            return err;
        add_batch_to_group(g, &v);
        g->aborts = aborts;
        *rest = after_batch;
    }
    return E_OK;
}

/* If the group is a marker that aborts a transaction with records in this log, adds that transaction to
 * .txnindex, and sets *added. The row is written before the marker: if a crash kept the marker and lost the
 * row, consumers would read aborted records. */
static enum err write_txn_index_row(struct log *log, const struct group *g, bool *added)
{
    struct producer_batch b;
    struct aborted a;
    enum err err;

    *added = false;
    if (!g->aborts)
        return E_OK;
    producer_batch_from_view(&g->views[0], &b);
    if (!producers_describe_abort(&log->producers, &b, &a))
        return E_OK;
    err = aborted_add(log_active(log), &a);
    *added = !err;
    return err ? log_handle_error(log, err, "noting an aborted transaction") : E_OK;
}

/* Records the leader epoch of `first`, the batch that is about to be appended, if that batch begins a new
 * epoch. */
static void note_leader_epoch(struct log *log, const struct batch_view *first)
{
    if (first->leader_epoch < 0)
        return;
    /* The manifest of a log without records has no epoch, although memory keeps the last one. So the first
     * batch of such a log always has to save its epoch. */
    if (epochs_assign(&log->epochs, first->leader_epoch, first->base_offset) || log->start == log->end)
        log->epochs_dirty = log->manifest.dirty = true;
}

/* Updates the producer state for an appended batch that has a producer id. */
static void apply_to_producers(struct log *log, const struct batch_view *v)
{
    const uint32_t n_before = log->producers.n;
    struct producer_batch b;

    producer_batch_from_view(v, &b);
    b.appended_ms = log->env->now_ms;
    producers_apply(&log->producers, &b);
    if (log->producers.n > n_before)
        log_evict_excess_producers(log->env);
}

/* Writes the group to the active segment, and updates the leader epochs, .txnindex and the producer state. If
 * the write fails, the group's epoch and its row of .txnindex are taken back. */
static enum err write_batch_group(struct log *log, struct group *g)
{
    const uint32_t old_aborted_crc = log_active(log)->row.aborted_crc;
    bool is_unbroken = log_is_continued_by(log, log->end, &g->views[0]);
    bool has_txn_index_row;

    ASSERT(!is_beyond_index(log_active(log)->base, g->next - 1));
    note_leader_epoch(log, &g->views[0]);

    enum err err = write_txn_index_row(log, g, &has_txn_index_row);
    if (!err)
        err = segment_append(log_active(log), g->slices, 2 * g->n, g->views, g->n);
    if (err && has_txn_index_row) {
        const enum err undo_err = aborted_undo_add(log_active(log), old_aborted_crc);

        if (undo_err)
            err = log_handle_error(log, undo_err, "appending");
    }
    if (err) {
        (void)epochs_truncate_end(&log->epochs, log->end);
        return err;
    }
    for (int i = 0; i < g->n; i++) {
        if (i > 0 && !log_is_continued_by(log, g->views[i - 1].last_offset + 1, &g->views[i]))
            is_unbroken = false;
        if (g->views[i].producer_id >= 0)
            apply_to_producers(log, &g->views[i]);
    }
    producers_advance(&log->producers, g->next);
    if (log_active(log)->row.compacted)
        log_set_compacted(log);
    /* Recovery accepts a gap or a falling leader epoch only if a manifest describes it (manifest.h, rule
     * 7). */
    if (!is_unbroken)
        log_require_manifest(log, g->next);
    return E_OK;
}

/* ---- checks ---- */

/* Refuses a client's transactional batch if it would open a transaction, and too many are open. Producers
 * retry on E_NOT_ENOUGH_REPLICAS. */
static enum err check_open_transaction_limit(struct log *log, const struct producer_batch *b)
{
    struct log_env *env = log->env;
    const struct producer *producer = producers_get(&log->producers, b->producer_id);
    const bool is_already_open = producer && producer->txn_first >= 0;

    if (is_already_open || log_may_open_transaction(log))
        return E_OK;
    if (claim_warning_slot(env, &env->transactions_warned_ms))
        TRACE(env->io, log_transactions_full, log->name, log->producers.open_n);
    return E_NOT_ENOUGH_REPLICAS;
}

/* Returns the offset at which the log's topic was last undeleted, or 0 if it never was. */
static int64_t start_of_life(const struct log *log, int32_t leader_epoch)
{
    const int32_t first_epoch = leader_epoch / EPOCHS_PER_LIFE * EPOCHS_PER_LIFE;
    int64_t start = log->end;

    if (first_epoch <= 0)
        return 0;
    for (int i = log->epochs.n - 1; i >= 0 && log->epochs.v[i].epoch >= first_epoch; i--)
        start = log->epochs.v[i].start;
    return start;
}

bool log_has_forgotten_producer(const struct log *log, int32_t leader_epoch, int64_t producer_id)
{
    if (leader_epoch < EPOCHS_PER_LIFE)
        return false;
    const struct producer *known = producers_get(&log->producers, producer_id);

    return !known || (known->n > 0 && producer_last_offset(known) < start_of_life(log, leader_epoch));
}

/* Checks the epoch, the sequence number and the transaction of a batch that has a producer id. For a
 * duplicate, *past receives the original batch. */
static enum err check_producer(struct log *log, const struct log_append *a, const struct batch_view *v,
                               struct producer_past *past)
{
    const bool is_from_client = a->origin == LOG_FROM_CLIENT;
    struct producer_batch b;

    producer_batch_from_view(v, &b);
    b.transaction_version = a->transaction_version;
    b.sequences_from = start_of_life(log, a->leader_epoch);

    const enum err err =
        producers_check(&log->producers, &b, is_from_client ? FROM_CLIENT : FROM_COORDINATOR, past);
    /* The retry of a batch that is older than the producer's last five looks out of order. */
    if (err == E_OUT_OF_ORDER_SEQUENCE_NUMBER && a->earlier_producers &&
        producers_check(a->earlier_producers, &b, FROM_CLIENT, past) == E_DUPLICATE_SEQUENCE_NUMBER)
        return E_DUPLICATE_SEQUENCE_NUMBER;
    if (!err && b.transactional && is_from_client)
        return check_open_transaction_limit(log, &b);
    return err;
}

/* Validates an append before anything is changed. For a duplicate, *past receives the original batch. */
static enum err validate_append(struct log *log, const struct log_append *a, struct producer_past *past)
{
    if (log_unavailable(log))
        return log_unavailable(log);
    if (log_is_still_full(log, a->now_ms))
        return E_FULL;

    enum err err = log_check_space(log, a->bytes.len, a->now_ms);
    if (err)
        return err;
    /* Another log has already accepted these batches, so no limit of this log refuses them. */
    if (a->origin == LOG_FROM_LEADER || a->origin == LOG_FROM_BACKUP)
        return E_OK;

    struct slice rest = a->bytes;
    for (int n = 0; !err && rest.len > 0; n++) {
        struct batch_view v;

        if (n == GROUP_MAX)
            return E_RECORD_LIST_TOO_LARGE;
        if (batch_next(&rest, &v))
            return E_CORRUPT_MESSAGE;
        /* No setting refuses a marker, or its transaction would never end. */
        if (a->bytes.len > (size_t)log->config->segment_bytes && !(v.attributes & BATCH_CONTROL))
            return E_RECORD_LIST_TOO_LARGE;
        if (v.producer_id >= 0)
            err = check_producer(log, a, &v, past);
    }
    return err;
}

/* Moves the log's end past a group that was written, which makes its batches visible to readers. Also adds
 * the group to the results in `a`. */
static void record_appended_group(struct log *log, struct log_append *a, const struct group *g)
{
    ASSERT(g->n > 0 && g->next > log->end);
    if (!log_unsynced(log))
        log->unsynced_ms = a->now_ms;
    log->end = g->next;
    log->env->counters.bytes_in += g->len;
    a->last_offset = g->next - 1;
    for (int i = 0; i < g->n; i++)
        a->max_timestamp = max(a->max_timestamp, g->views[i].max_timestamp);
    if (log->dir->full) {
        log->dir->full = false;
        TRACE(log->env->io, log_dir_has_space, log->dir->path);
    }
}

enum err log_append(struct log *log, struct log_append *a)
{
    struct slice rest = a->bytes;
    struct producer_past past = {0};
    struct group g;

    log->env->now_ms = a->now_ms;
    a->base_offset = -1;
    a->last_offset = -1;
    a->max_timestamp = -1;
    a->duplicate = false;
    a->flush_due = false;

    enum err err = validate_append(log, a, &past);
    if (err == E_DUPLICATE_SEQUENCE_NUMBER && a->origin == LOG_FROM_CLIENT) {
        a->duplicate = true;
        a->base_offset = past.last_offset - past.offset_delta;
        a->last_offset = past.last_offset;
        a->max_timestamp = past.timestamp;
        /* The original may still wait for its sync, and the retry must not be acknowledged earlier. */
        a->flush_due = log->config->durable && past.last_offset >= log->synced;
        return E_OK;
    }
    while (!err) {
        err = fill_batch_group(log, a, &rest, &g);
        if (!err)
            err = write_batch_group(log, &g);
        if (err)
            break;
        if (a->base_offset < 0)
            a->base_offset = g.views[0].base_offset;
        record_appended_group(log, a, &g);
    }

    const bool has_appended = a->base_offset >= 0;
    if (err == E_EOF) /* all bytes are used up, and an append needs at least one batch */
        err = has_appended ? E_OK : E_CORRUPT_MESSAGE;
    if (err == E_FULL && a->origin == LOG_FROM_BACKUP && has_appended)
        err = E_OK;
    log->env->counters.appends++;
    a->flush_due = log_flush_due(log) || is_next_roll_held_up(log, a);
    log_assert_valid(log);
    return err;
}
