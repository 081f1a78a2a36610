#include "log/damage/compare.h"
#include "base/check.h"
#include "base/cover.h"
#include "log/log_internal.h"

enum { STEP_BYTES = 4 << 20, READ_AHEAD = 256 << 10 };

static int64_t lower(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* ---- CRCs of headers ---- */

static uint32_t add_header(uint32_t crc, const struct batch_view *v)
{
    struct manifest_row row = {.headers_crc = crc};

    if (v->count > 0)
        manifest_row_add(&row, v);
    return row.headers_crc;
}

uint32_t batches_headers_crc(struct slice batches, int64_t end)
{
    struct batch_view v;
    uint32_t crc = 0;

    while (!batch_next(&batches, &v) && v.base_offset < end)
        crc = add_header(crc, &v);
    return crc;
}

bool log_knows_headers_crc(const struct log *log, struct offset_range offsets, uint32_t *crc)
{
    const struct segment *s = log_segment_at(log, offsets.first);

    if (!s || s->unscanned || s->row.compacted || s->base != offsets.first || s->row.end != offsets.end ||
        log_damage(log)->n > 0)
        return false;
    *crc = s->row.headers_crc;
    return true;
}

/* ---- two batches ---- */

static bool is_as_produced(const struct batch_view *v)
{
    return v->count > v->last_offset_delta && !(v->attributes & BATCH_DELETE_HORIZON);
}

static bool may_be_cleaned(const struct log_compare *c, const struct batch_view *v)
{
    return v->base_offset < c->order.compacted_below ||
           (v->base_offset < c->cleanable_below && v->max_timestamp <= c->cleanable_ms);
}

static bool may_lose_tombstones(const struct log_compare *c, const struct batch_view *v)
{
    return v->base_offset < c->order.compacted_below || v->max_timestamp <= c->deletable_ms;
}

/* Here and below, a batch is NULL if that log has no records at the offsets of the other batch. */
static bool do_batches_fit(const struct log_compare *c, const struct batch_view *own,
                           const struct batch_view *other)
{
    if (own && other && add_header(0, own) == add_header(0, other))
        return true;
    if (c->order.depth != COMPARE_KEYS)
        return false;
    if (!own || !other)
        return own || c->order.ends_early || may_be_cleaned(c, other);
    return own->base_offset == other->base_offset && own->last_offset == other->last_offset &&
           own->leader_epoch == other->leader_epoch && own->producer_id == other->producer_id &&
           !(is_as_produced(own) && is_as_produced(other));
}

/* A file that is wrong in one place is likely to be wrong after it too. */
static void note_mismatch(struct log_compare *c, int64_t offset)
{
    const int64_t end = lower(c->task.view->end, c->order.offsets.end);

    c->result = COMPARE_DIFFERS;
    c->offset = offset > c->offset ? lower(offset, end - 1) : c->offset;
    c->difference = (struct offset_range){c->offset, end};
    c->cause = (struct offset_range){c->offset, c->offset + 1};
}

static void compare_batches(struct log_compare *c, const struct batch_view *own,
                            const struct batch_view *other)
{
    struct codec_cache *codecs = c->task.view->env->config.codecs;

    if (c->result != COMPARE_RUNNING)
        return;
    if (!do_batches_fit(c, own, other)) {
        c->lacks_batch = !own;
        c->lacks_recent_batch = !own && !may_lose_tombstones(c, other);
        note_mismatch(c, lower(own ? own->base_offset : INT64_MAX, other ? other->base_offset : INT64_MAX));
    } else if (c->order.depth == COMPARE_KEYS) {
        if (own)
            live_keys_add(&c->keys, codecs, own, KEYS_OWN);
        if (other)
            live_keys_add(&c->keys, codecs, other,
                          own || may_lose_tombstones(c, other) ? KEYS_OTHER : KEYS_MISSED);
    }
}

/* ---- work: one step ---- */

/* Takes the piece's next batch with records, if that begins before `end`. */
static bool take_other_batch(struct log_compare *c, int64_t end, struct batch_view *v)
{
    for (struct slice rest = c->piece.batches; !batch_next(&rest, v) && v->base_offset < end;) {
        c->piece.batches = rest;
        if (v->count > 0 && v->last_offset >= c->offset)
            return true;
    }
    return false;
}

static void pass_own_gap(struct log_compare *c, int64_t end)
{
    struct batch_view other;

    if (!range_is_empty(range_intersection(c->order.unexplained, (struct offset_range){c->own_offset, end})))
        c->keys.n_gaps++;
    while (take_other_batch(c, end, &other))
        compare_batches(c, NULL, &other);
    c->own_offset = end;
}

static void pass_own_batch(struct log_compare *c, const struct batch_view *own)
{
    struct batch_view other;

    pass_own_gap(c, own->base_offset);
    if (c->piece.has_headers_crc)
        c->own_crc = add_header(c->own_crc, own);
    else if (c->offset >= c->order.offsets.end)
        compare_batches(c, own, own);
    else
        compare_batches(c, own, take_other_batch(c, own->last_offset + 1, &other) ? &other : NULL);
    c->own_offset = own->last_offset + 1;
}

static void end_piece(struct log_compare *c)
{
    const struct offset_range all = c->order.offsets;
    enum live_keys_result keys = KEYS_EQUAL;

    if (c->piece.has_headers_crc && c->own_crc != c->piece.headers_crc) {
        c->result = COMPARE_DIFFERS;
        c->difference = c->cause = (struct offset_range){c->offset, c->piece.end};
        return;
    }
    c->offset = c->piece.end;
    if (c->offset < all.end)
        return;
    if (c->order.depth == COMPARE_KEYS && c->offset < c->outdated_by_end) {
        c->piece = (struct repair_piece){.end = c->outdated_by_end};
        return;
    }
    if (c->order.depth == COMPARE_KEYS)
        keys = live_keys_end_pass(&c->keys, all.first);
    if (keys == KEYS_NEED_PASS)
        c->offset = c->piece.end = all.first;
    else
        c->result = keys == KEYS_EQUAL ? COMPARE_EQUAL : COMPARE_DIFFERS;
    c->is_only_suspected = keys == KEYS_SUSPECTED;
    c->differs_in_keys = keys == KEYS_DIFFER || c->is_only_suspected;
    c->difference = c->cause = all;
}

static enum err compare_next_batches(struct log_task *task)
{
    struct log_compare *c = container_of(task, struct log_compare, task);
    const int64_t end = lower(c->piece.end, task->view->end), until = c->bytes_read + STEP_BYTES;
    struct segment_walk w;
    struct batch_view v;
    enum err err = segment_walk_to(&w, task->view->segments[0], c->own_offset, READ_AHEAD);

    if (err)
        return err;
    while (!err && c->result == COMPARE_RUNNING && c->own_offset < end && c->bytes_read < until) {
        err = segment_walk_batch(&w, &v);
        if (err == E_EOF || (!err && v.base_offset >= end)) {
            pass_own_gap(c, end);
            err = E_OK;
        } else if (!err && v.count > 0 && v.last_offset >= c->own_offset) {
            pass_own_batch(c, &v);
            c->bytes_read += (int64_t)v.len;
        } else if (err == E_CORRUPT_MESSAGE && !segment_walk_skip_damage(&w) && w.next <= task->view->start) {
            err = E_OK; /* damage before the log's start is never repaired */
        }
    }
    segment_walk_close(&w);
    if (!err && c->result == COMPARE_RUNNING && c->own_offset >= c->piece.end)
        end_piece(c);
    return err;
}

/* ---- on the log's loop ---- */

static enum err end_step(struct log_task *task, enum err err)
{
    return err || !task->canceled ? err : E_CANCELED;
}

static enum err begin_step(struct log_task *task, enum err err)
{
    const int64_t offset = container_of(task, struct log_compare, task)->own_offset;
    const struct segment *s = log_segment_at(task->log, offset);

    if (err || task->canceled || !s || offset >= task->log->end)
        return err ? err : E_CANCELED;
    log_task_view(task, log_segment_number(task->log, s), 1);
    return log_task_continue(task, compare_next_batches, end_step);
}

struct log_task *log_compare_step(struct log_compare *c, struct log *log)
{
    ASSERT(c->result == COMPARE_RUNNING && !log_compare_needs_piece(c));
    log_task_init(&c->task, log, "verifying", begin_step);
    return &c->task;
}

void log_compare_init(struct log_compare *c, const struct log *log, const struct compare_order *order)
{
    const int64_t lag_ms = log->config->min_compaction_lag_ms;
    uint64_t secret[2];

    *c = (struct log_compare){.order = *order, .offset = order->offsets.first};
    if (order->offsets.first >= order->offsets.end)
        c->result = COMPARE_EQUAL;
    if (order->depth != COMPARE_KEYS)
        return;
    if (log->config->cleanup_compact && log->segments_n > 0)
        c->cleanable_below = log_active(log)->base;
    c->cleanable_ms = lag_ms > 0 ? io_wall_ms(log->env->io) - lag_ms : INT64_MAX;
    c->deletable_ms = io_wall_ms(log->env->io) - log->config->delete_retention_ms;
    io_random(log->env->io, secret, sizeof(secret));
    live_keys_init(&c->keys, log->env->heap, order->key_bytes, secret);
}

bool log_compare_needs_piece(const struct log_compare *c)
{
    return c->offset >= c->piece.end;
}

int64_t log_compare_headers_end(const struct log_compare *c, const struct log *log)
{
    if (c->order.depth != COMPARE_HEADERS)
        return 0;
    return lower(repair_segment_offsets(log, c->offset).end, c->order.offsets.end);
}

void log_compare_supply(struct log_compare *c, const struct log *log, const struct repair_piece *piece)
{
    ASSERT(log_compare_needs_piece(c) && !piece->is_lacking && piece->end > c->offset);
    c->piece = *piece;
    c->piece.end = lower(piece->end, c->order.offsets.end);
    c->piece.has_headers_crc &= c->order.depth == COMPARE_HEADERS;
    c->own_offset = c->offset;
    c->own_crc = 0;
    c->bytes_read += (int64_t)piece->batches.len;
    if (c->piece.has_headers_crc &&
        log_knows_headers_crc(log, (struct offset_range){c->offset, c->piece.end}, &c->own_crc))
        end_piece(c);
}

void log_compare_drop(struct log_compare *c)
{
    ASSERT(!c->task.view);
    live_keys_drop(&c->keys);
}

void log_note_difference(struct log *log, struct offset_range offsets)
{
    ASSERT(offsets.first < offsets.end);
    log->manifest.unverified = log->manifest.dirty = true;
    TRACE(log->env->io, log_differs, log->name, (long long)offsets.first, (long long)offsets.end - 1);
    if (!log_segment_at(log, offsets.first)) {
        struct segment *missing = segment_new(log, offsets.first, "");

        COVER(verification_finds_lost_first_segments);
        missing->row.end = log->segments_n > 0 ? log->segments[0]->base : log->end;
        log_segments_splice(log, 0, 0, &missing, 1);
    }
    log->start = offsets.first < log->start ? offsets.first : log->start;
    log_note_damage(log, offsets);
    log_assert_valid(log);
}
