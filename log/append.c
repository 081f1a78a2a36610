/* Appends batches to the active segment, and begins a new segment when that one is full or too old. Batches
 * that go into the same segment are written with one call. Only their headers are copied, to set the offset
 * and the leader epoch. */
#include "base/check.h"
#include "log/log_internal.h"
#include "log/producers/marker.h"
#include "log/producers/snapshot_files.h"
#include "log/segment/aborted.h"
#include "proto/bigend.h"
#include <stdlib.h>

enum { GROUP_MAX = 32 };

struct group {
    int n;
    bool aborts; /* the group is a single abort marker */
    size_t len;
    int64_t next; /* offset after the last batch */
    struct batch_view views[GROUP_MAX];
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

/* The control batches of the metadata log have no producer. */
static bool is_marker(const struct batch_view *v)
{
    return (v->attributes & BATCH_CONTROL) && v->producer_id >= 0;
}

/* Rolls by transaction markers are normally delayed, because one small request can cause thousands of
 * markers. Where Kafka may run again, a full segment rolls at once: Kafka may fail to replicate a segment
 * that exceeds segment.bytes. */
static bool may_marker_roll(const struct log *log, int64_t bytes)
{
    enum { SEGMENT_BYTES_MIN = 2048 };

    return log->from_kafka && bytes > log->config->segment_bytes && bytes > SEGMENT_BYTES_MIN;
}

/* Returns a segment's minimum size and age, in STEP_BYTES and STEP_MS. 0: the topic's settings apply
 * unchanged. */
static int64_t min_segment_steps(const struct log *log, const struct batch_view *next, int64_t bytes)
{
    const struct log_env *env = log->env;
    bool crowded = env->config.segments_max > 0 && env->segments_n >= env->config.segments_max;
    int64_t n = log->segments_n;
    int64_t steps = crowded ? (n + 1 - LOG_SEGMENTS_FEW) * CROWDED_STEPS : n + 1 - LOG_SEGMENTS_MANY;

    if (steps > 0)
        return steps;
    if (is_marker(next) && !may_marker_roll(log, bytes))
        return 1;
    return log->producers.n >= SNAPSHOT_PRODUCERS_MANY; /* each roll writes them all to a file */
}

/* Called when the settings require a roll before the active segment grows to `bytes`. Returns false if the
 * roll must be delayed. */
static bool may_roll(const struct log *log, const struct batch_view *next, int64_t bytes, int64_t now_ms)
{
    int64_t steps = min_segment_steps(log, next, bytes), age_ms = now_ms - log->active_ms;

    if (steps == 0 || bytes > steps * STEP_BYTES || bytes > DEFAULT_SEGMENT_BYTES ||
        age_ms >= steps * STEP_MS || age_ms >= DEFAULT_SEGMENT_MS)
        return true;
    if (!is_marker(next) && claim_warning_slot(log->env, &log->env->rolls_warned_ms))
        TRACE(log->env->io, log_roll_delayed, log->name, log->segments_n, log->producers.n);
    return false;
}

/* Returns the age at which the active segment rolls. It is never compacted, so on a compacted topic
 * max.compaction.lag.ms limits its age too. A jitter of that length or more is ignored, or each append would
 * roll. */
static int64_t max_active_segment_age_ms(const struct log *log)
{
    const struct log_config *c = log->config;
    int64_t ms =
        c->cleanup_compact && c->max_compaction_lag_ms > 0 && c->max_compaction_lag_ms < c->segment_ms
            ? c->max_compaction_lag_ms
            : c->segment_ms;

    return log->jitter_ms < ms ? ms - log->jitter_ms : ms;
}

static bool is_roll_due_by_time(const struct log *log, const struct segment *s, int64_t timestamp,
                                int64_t now_ms)
{
    int64_t waited =
        s->first_timestamp >= 0 && timestamp >= 0 ? timestamp - s->first_timestamp : now_ms - log->active_ms;

    return s->size > 0 && waited > max_active_segment_age_ms(log);
}

static bool are_indexes_full(const struct log *log, const struct segment *s)
{
    uint32_t bytes = (uint32_t)log->config->segment_index_bytes;

    return s->index_n != INDEX_UNKNOWN &&
           (s->index_n >= bytes / INDEX_ROW || s->time_n + 1 >= bytes / TIME_ROW) && s->size > 0;
}

/* True if `next`, after `len` more bytes, would exceed segment.bytes and a roll is allowed. */
static bool is_roll_due_by_size(const struct log *log, size_t len, const struct batch_view *next,
                                int64_t now_ms)
{
    int64_t bytes = log_active(log)->size + (int64_t)(len + next->len);

    return bytes > log->config->segment_bytes && may_roll(log, next, bytes, now_ms);
}

/* Compaction keeps the aborted transactions of a whole segment in memory. */
static bool is_txn_index_full(const struct segment *s)
{
    return s->aborted_n >= SEGMENT_ABORTED_MAX;
}

/* ROLL_NEAR_BYTES is small, because the sync that follows writes all of the segment. */
bool log_roll_is_near(const struct log *log)
{
    enum { ROLL_NEAR_BYTES = 1 << 20, ROLL_NEAR_MS = 600000 };
    const struct segment *s = log_active(log);
    int64_t soon_ms = log->env->now_ms + ROLL_NEAR_MS;

    return s->size >= ROLL_NEAR_BYTES || s->size >= log->config->segment_bytes / 4 ||
           are_indexes_full(log, s) || is_roll_due_by_time(log, s, max(s->max_timestamp, soon_ms), soon_ms);
}

static bool roll_needs_sync(const struct log *log)
{
    return log->first_name_unsynced && log->segments_n > 0 && log_active(log)->size > 0;
}

enum err log_prepare_roll(struct log *log)
{
    bool syncs_records = log->env->config.syncs_before_roll && log->synced < log->end;
    enum err err;

    if (!roll_needs_sync(log) && !syncs_records)
        return E_OK;
    err = syncs_records && segment_sync(log_active(log)) ? E_IO : log_names_sync(log);
    log->first_name_unsynced = err != E_OK;
    return err ? log_handle_error(log, err, "rolling a segment") : E_OK;
}

static enum err roll_if_due(struct log *log, const struct log_append *a, const struct batch_view *v)
{
    const int64_t last_offset = v->last_offset, now_ms = a->now_ms;
    struct segment *s = log_active(log);
    bool too_far = last_offset - (s ? s->base : log->end) > INT32_MAX;
    enum err err;

    if (roll_needs_sync(log) && log->env->config.never_wait)
        return too_far ? E_FULL : E_OK;
    if (last_offset - log->end > INT32_MAX) /* the leader's log has a gap that no segment can span */
        return log_skip_to(log, v->base_offset, now_ms);
    if (!s)
        return log_roll(log, log->end, now_ms);
    err = segment_load_timestamps(s);
    if (err)
        return log_handle_error(log, err, "reading timestamps");
    if ((s->size > 0 && is_roll_due_by_size(log, 0, v, now_ms)) || too_far || is_txn_index_full(s) ||
        ((are_indexes_full(log, s) || is_roll_due_by_time(log, s, v->max_timestamp, now_ms)) &&
         may_roll(log, v, s->size + (int64_t)v->len, now_ms))) {
        err = log_prepare_roll(log);
        return err ? err : log_roll(log, log->end, now_ms);
    }
    return E_OK;
}

/* True if another append like this one, with the current time, would need a roll that has to wait for a
 * sync. */
static bool is_next_roll_held_up(const struct log *log, const struct log_append *a)
{
    const struct segment *s = log_active(log);

    return roll_needs_sync(log) && log->env->config.never_wait &&
           (s->size + (int64_t)a->bytes.len > log->config->segment_bytes || are_indexes_full(log, s) ||
            is_roll_due_by_time(log, s, a->now_ms, a->now_ms));
}

/* Kafka recovers a segment without an index before all others. It then ignores the leader epochs that it
 * finds in earlier segments, and doesn't start if a power cut has torn one of them. */
static void create_index(struct segment *s)
{
    struct file *file;
    enum err err = segment_file(s, SEGMENT_INDEX, &file);

    if (err)
        (void)log_handle_error(s->log, err, "indexing");
}

/* Creates an empty segment file, whose name preserves the end offset across a restart. A power cut may lose
 * records of the old segment and keep the new one. Recovery detects that gap and drops what follows it. A
 * missing first segment would leave the log unverified, so its name has to be on disk before records go into
 * a second one. A loop that may wait calls log_prepare_roll(). On other loops the first segment grows until a
 * sync has ended. That is rare, because log_sync_due() asks for the sync early, and is_next_roll_held_up()
 * makes producers wait. */
enum err log_roll(struct log *log, int64_t base, int64_t now_ms)
{
    struct segment *old = log_active(log), *fresh;
    enum err err = E_OK;
    char *path;

    if (old && old->size == 0 && old->base == base)
        return E_OK;
    if (!log->dir_exists)
        err = log_create_dir(log);
    if (!err && old)
        err = segment_finish(old);
    if (!err && old && old->size > 0) {
        path = log_path(log);
        err = snapshot_write(&log->producers, log->env->io, path);
        heap_free(log->env->heap, path);
    }
    /* Deleted records need neither an index nor a snapshot, and only this roll lets retention free their
     * space. */
    if (err == E_FULL && log->dir_exists && old && log->start == log->end && log_past_state(log) == PAST_NONE)
        err = E_OK;
    fresh = segment_new(log, base, "");
    if (!err)
        err = segment_create_log(fresh);
    if (err) {
        segment_free(fresh);
        return log_handle_error(log, err, "rolling a segment");
    }
    if (old && !log->config->durable) /* a new descriptor may not report a failed write */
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
    if (old && (log->from_kafka || log->epochs_dirty || log->saving_epochs))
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

/* Takes the next batch from `rest`. A batch from the leader is validated; any other gets offsets from `next`
 * on. */
static enum err read_next_batch(struct log *log, const struct log_append *a, struct slice *rest, int64_t next,
                                struct batch_view *v)
{
    enum err err = batch_next(rest, v);

    if (err == E_EOF)
        return err;
    if (a->origin != LOG_FROM_LEADER) {
        ASSERT(!err); /* batch_check() or our own coordinator made it */
        v->base_offset = next;
        v->last_offset = next + v->last_offset_delta;
        v->leader_epoch = a->leader_epoch;
        return E_OK;
    }
    if (err || !batch_crc_ok(v))
        return E_CORRUPT_MESSAGE;
    return v->base_offset < next || v->base_offset > OFFSET_MAX ? E_OFFSET_OUT_OF_RANGE : E_OK;
}

static void add_batch_to_group(struct group *g, const struct batch_view *v)
{
    uint8_t *head = g->heads[g->n];

    memcpy(head, v->p, BATCH_HEAD);
    put_be64(head, (uint64_t)v->base_offset);
    put_be32(head + 12, (uint32_t)v->leader_epoch);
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

/* Takes batches from `rest` while they fit into the active segment, which is rolled first if the first batch
 * needs that. An error after some good batches is returned with the next group. */
static enum err fill_batch_group(struct log *log, const struct log_append *a, struct slice *rest,
                                 struct group *g)
{
    struct batch_view v;
    enum err err = E_OK;

    g->n = 0;
    g->aborts = false;
    g->len = 0;
    g->next = log->end;
    while (g->n < GROUP_MAX && !g->aborts) {
        bool aborts;
        struct slice ahead = *rest;
        struct segment *s = log_active(log);

        err = read_next_batch(log, a, &ahead, g->next, &v);
        if (err)
            break;
        aborts = is_abort_marker(&v);
        if (g->n > 0 && (aborts || is_roll_due_by_size(log, g->len, &v, a->now_ms) ||
                         v.last_offset - s->base > INT32_MAX || v.leader_epoch != g->views[0].leader_epoch))
            break;
        if (g->n == 0) {
            err = roll_if_due(log, a, &v);
            if (err)
                return err;
        }
        add_batch_to_group(g, &v);
        g->aborts = aborts;
        *rest = ahead;
    }
    return g->n > 0 ? E_OK : err;
}

/* Writes the row of .txnindex before the marker. If a crash lost the row, consumers would read aborted
 * records. */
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

static enum err write_batch_group(struct log *log, struct group *g)
{
    const uint32_t aborted_crc = log_active(log)->row.aborted_crc;
    bool aborted, begins_epoch, continues = log_is_continued_by(log, log->end, &g->views[0]);
    enum err err;

    ASSERT(g->next - 1 - log_active(log)->base <= INT32_MAX);
    /* The manifest of a log without records has no epoch, although memory keeps the last one. */
    begins_epoch = g->views[0].leader_epoch >= 0 &&
                   (epochs_assign(&log->epochs, g->views[0].leader_epoch, g->views[0].base_offset) ||
                    log->start == log->end);
    if (begins_epoch)
        log->epochs_dirty = log->manifest.dirty = true;
    err = write_txn_index_row(log, g, &aborted);
    if (!err)
        err = segment_append(log_active(log), g->slices, 2 * g->n, g->views, g->n);
    if (err && aborted) {
        enum err undo_err = aborted_undo_add(log_active(log), aborted_crc);

        err = undo_err ? log_handle_error(log, undo_err, "appending") : err;
    }
    if (err) {
        (void)epochs_truncate_end(&log->epochs, log->end);
        return err;
    }
    for (int i = 0; i < g->n; i++) {
        struct producer_batch b;

        continues &= i == 0 || log_is_continued_by(log, g->views[i - 1].last_offset + 1, &g->views[i]);
        if (g->views[i].producer_id < 0)
            continue;
        uint32_t had = log->producers.n;
        producer_batch_from_view(&g->views[i], &b);
        b.appended_ms = log->env->now_ms;
        producers_apply(&log->producers, &b);
        if (log->producers.n > had)
            log_evict_excess_producers(log->env);
    }
    producers_advance(&log->producers, g->next);
    if (log_active(log)->row.compacted)
        log_set_compacted(log);
    if (!continues)
        log_require_manifest(log, g->next);
    return E_OK;
}

/* ---- checks ---- */

static enum err check_open_transaction_limit(struct log *log, const struct producer_batch *b)
{
    struct log_env *env = log->env;
    const struct producer *r = producers_get(&log->producers, b->producer_id);

    if ((r && r->txn_first >= 0) || log_may_open_transaction(log))
        return E_OK;
    if (claim_warning_slot(env, &env->transactions_warned_ms))
        TRACE(env->io, log_transactions_full, log->name, log->producers.open_n);
    return E_NOT_ENOUGH_REPLICAS;
}

/* Validates an append before anything is changed. For a duplicate, *past receives the original batch. */
static enum err validate_append(struct log *log, const struct log_append *a, struct producer_past *past)
{
    struct slice rest = a->bytes;
    struct batch_view v;
    enum err err = E_OK;

    if (log_unavailable(log))
        return log_unavailable(log);
    if (log_is_still_full(log, a->now_ms))
        return E_FULL;
    err = log_check_space(log, a->bytes.len, a->now_ms);
    if (err)
        return err;
    if (a->origin == LOG_FROM_LEADER || a->origin == LOG_FROM_BACKUP)
        return E_OK;
    for (int n = 0; !err && rest.len > 0; n++) {
        struct producer_batch b;

        if (n == GROUP_MAX)
            return E_RECORD_LIST_TOO_LARGE;
        if (batch_next(&rest, &v))
            return E_CORRUPT_MESSAGE;
        /* No setting refuses a marker, or its transaction would never end. */
        if (a->bytes.len > (size_t)log->config->segment_bytes && !(v.attributes & BATCH_CONTROL))
            return E_RECORD_LIST_TOO_LARGE;
        if (v.producer_id < 0)
            continue;
        producer_batch_from_view(&v, &b);
        b.transaction_version = a->transaction_version;
        err = producers_check(&log->producers, &b,
                              a->origin == LOG_FROM_CLIENT ? FROM_CLIENT : FROM_COORDINATOR, past);
        if (err == E_OUT_OF_ORDER_SEQUENCE_NUMBER && a->earlier_producers &&
            producers_check(a->earlier_producers, &b, FROM_CLIENT, past) == E_DUPLICATE_SEQUENCE_NUMBER)
            err = E_DUPLICATE_SEQUENCE_NUMBER;
        if (!err && b.transactional && a->origin == LOG_FROM_CLIENT)
            err = check_open_transaction_limit(log, &b);
    }
    return err;
}

static void record_appended_group(struct log *log, struct log_append *a, const struct group *g)
{
    if (!log_unsynced(log))
        log->unsynced_ms = a->now_ms;
    log->end = g->next;
    log->env->counters.bytes_in += g->len;
    a->last_offset = g->next - 1;
    for (int i = 0; i < g->n; i++)
        if (g->views[i].max_timestamp > a->max_timestamp)
            a->max_timestamp = g->views[i].max_timestamp;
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
    enum err err;

    log->env->now_ms = a->now_ms;
    a->base_offset = -1;
    a->last_offset = -1;
    a->max_timestamp = -1;
    a->duplicate = false;
    a->flush_due = false;
    err = validate_append(log, a, &past);
    if (err == E_DUPLICATE_SEQUENCE_NUMBER && a->origin == LOG_FROM_CLIENT) {
        a->duplicate = true;
        a->base_offset = past.last_offset - past.offset_delta;
        a->last_offset = past.last_offset;
        a->max_timestamp = past.timestamp;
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
    if (err == E_EOF)
        err = a->base_offset < 0 ? E_CORRUPT_MESSAGE : E_OK;
    if (err == E_FULL && a->origin == LOG_FROM_BACKUP && a->base_offset >= 0)
        err = E_OK;
    log->env->counters.appends++;
    a->flush_due = log_flush_due(log) || is_next_roll_held_up(log, a);
    log_assert_valid(log);
    return err;
}
