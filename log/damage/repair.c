#include "log/damage/repair.h"
#include "base/check.h"
#include "log/clean/purges.h"
#include "log/clean/swap.h"
#include "log/damage/damage.h"
#include "log/damage/gaps.h"
#include "log/log_internal.h"

enum { STEP_BYTES = 1 << 20, UNSYNCED_BYTES_MAX = 32 << 20 };

struct repair {
    struct log_task task;
    struct heap *heap;
    struct repair_order order;
    enum repair_outcome outcome;
    enum err err;
    struct offset_range range; /* of the new segments */
    int64_t offset;            /* all below it is written */

    /* The sources. */
    struct repair_piece piece;
    bool needs_piece;
    int n_asked;         /* for `offset` */
    int64_t lacking_end; /* none of those has anything below it */

    /* The new segments. */
    VECTOR(struct segment *) fresh;
    struct bytes batch; /* one that is read or made here */
    int64_t bytes_written, bytes_synced;
    struct epochs epochs;
    struct ranges lost; /* they stay damaged */
    bool has_skipped, is_compacted, needs_reindex;
    bool refutes_epochs;
    struct offset_range refuted; /* the offset before `range`, if refutes_border() has found it wrong */
    struct log_swap swap;
};

static struct repair *repair_of(struct log_task *task)
{
    return container_of(task, struct repair, task);
}

static int64_t lower(int64_t a, int64_t b)
{
    return min(a, b);
}

static enum err give_up(struct repair *r, enum repair_outcome outcome)
{
    r->outcome = outcome;
    return E_CANCELED;
}

/* The segment that REPAIR_MATCH replaces. */
static struct segment *old_segment(const struct repair *r)
{
    ASSERT(r->order.method == REPAIR_MATCH);
    return log_segment_at(r->task.view, r->range.first);
}

static bool has_space_for(const struct log *log, int64_t bytes)
{
    int64_t bytes_free, all;

    return path_space(log->env->io, log->dir->path, &bytes_free, &all) ||
           bytes_free - bytes >= log->env->config.keep_free;
}

/* ---- work: writing ---- */

static struct segment *last_fresh(const struct repair *r)
{
    return r->fresh.n > 0 ? r->fresh.v[r->fresh.n - 1] : NULL;
}

static enum err begin_segment(struct repair *r, int64_t base)
{
    struct segment *full = last_fresh(r), *fresh;
    enum err err = full ? segment_finish(full) : E_OK;

    if (!err && full)
        err = segment_sync(full);
    if (!err)
        err = clean_swap_begin(r->task.view, base, &fresh);
    if (!err)
        *vector_add(r->heap, &r->fresh) = fresh;
    return err;
}

static enum err make_room_for(struct repair *r, const struct batch_view *v)
{
    enum err err = last_fresh(r) ? E_OK : begin_segment(r, lower(r->range.first, v->base_offset));
    const struct segment *s = last_fresh(r);

    if (err)
        return err;
    if (r->order.method == REPAIR_MATCH)
        return s->size + (int64_t)v->len > old_segment(r)->row.size ? give_up(r, OUTCOME_MISMATCH) : E_OK;
    if (v->last_offset - s->row.end > INT32_MAX)
        return begin_segment(r, v->base_offset);
    if (v->last_offset - s->base > INT32_MAX ||
        (s->size > 0 && s->size + (int64_t)v->len > r->task.config.segment_bytes))
        return begin_segment(r, s->row.end);
    return E_OK;
}

/* An empty batch that compaction has left has a timestamp. */
static bool is_filler(const struct batch_view *v)
{
    return v->count == 0 && v->producer_id < 0 && v->max_timestamp < 0;
}

static enum err write_batch(struct repair *r, const struct batch_view *v)
{
    const struct slice bytes = slice_of(v->p, v->len);
    enum err err = make_room_for(r, v);

    if (err)
        return err;
    ASSERT(v->base_offset >= last_fresh(r)->row.end && v->last_offset < r->range.end);
    if (v->leader_epoch >= 0)
        (void)epochs_assign(&r->epochs, v->leader_epoch, v->base_offset);
    /* No .txnindex is written here, and a filler may stand where a transaction began or ended. */
    r->needs_reindex |= v->attributes & BATCH_TRANSACTIONAL || is_filler(v);
    r->offset = v->last_offset + 1;
    r->bytes_written += (int64_t)v->len;
    return segment_append(last_fresh(r), &bytes, 1, v, 1);
}

/* Makes an empty batch, which consumers and followers pass over. It ends at `end`, or with its leader
 * epoch. */
static enum err build_filler(struct repair *r, int64_t end, struct batch_view *v)
{
    const struct epochs *known = log_epochs(r->task.view);
    struct batch_spec spec;

    end = lower(lower(end, r->range.end), r->offset + INT32_MAX);
    for (int i = 0; i < known->n; i++)
        if (known->v[i].start > r->offset)
            end = lower(end, known->v[i].start);
    ASSERT(end > r->offset);
    batch_spec_init(&spec);
    spec.base_offset = r->offset;
    spec.leader_epoch = epochs_at(known, r->offset);
    if (spec.leader_epoch < epochs_latest(&r->epochs))
        spec.leader_epoch = epochs_latest(&r->epochs);
    spec.last_offset_delta = (int32_t)(end - 1 - r->offset);
    spec.sparse = true;
    spec.max_timestamp = -1;
    r->batch.len = 0;
    batch_build(NULL, &spec, &r->batch);
    return batch_view(bytes_slice(&r->batch), v);
}

static enum err write_filler(struct repair *r, int64_t end)
{
    struct batch_view v;
    enum err err = build_filler(r, end, &v);

    return err ? err : write_batch(r, &v);
}

/* ---- work: choosing the next batch. The take_…() functions advance the offset if they can ---- */

/* A log that was loaded without its last batches may have lost their epochs too. As in an election, the later
 * epoch then wins. */
static bool may_have_lost_epoch(const struct repair *r, int32_t known_epoch, int32_t epoch)
{
    const struct log *view = r->task.view;
    const int64_t end = log_epoch_end(view, known_epoch).end;

    if (!r->order.accepts_diverged || epoch < known_epoch || end < r->order.loaded_end ||
        (end < view->end && epoch >= epochs_at(log_epochs(view), end)))
        return false;
    return log_lacks_all(view, (struct offset_range){r->offset, end});
}

static int32_t epoch_before_range(const struct repair *r)
{
    return epochs_at(log_epochs(r->task.view), r->range.first - 1);
}

/* Invariant 2. A log may start within its first batch. */
static bool may_come_next(const struct repair *r, const struct batch_view *v)
{
    const struct log *view = r->task.view;
    const bool is_first = r->order.method != REPAIR_MATCH && !last_fresh(r) && r->offset <= view->start;
    const bool checks_epoch = r->piece.may_diverge || (log_is_verified(view) && !r->order.accepts_gaps);
    const int32_t known_epoch = checks_epoch ? epochs_at(log_epochs(view), v->last_offset) : -1;

    if (v->base_offset < (is_first ? 0 : r->offset) || v->last_offset < r->offset ||
        v->last_offset >= r->range.end || (v->base_offset > r->offset && !r->order.accepts_gaps))
        return false;
    if (r->order.needs_known_epoch && r->piece.may_diverge && v->last_offset >= r->piece.shared_below &&
        v->leader_epoch != (known_epoch >= 0 ? known_epoch : epochs_latest(&r->epochs)))
        return false;
    if (known_epoch >= 0 && !may_have_lost_epoch(r, known_epoch, v->leader_epoch)
            ? v->leader_epoch != known_epoch
            : v->leader_epoch < epochs_latest(&r->epochs))
        return false;
    /* The epoch before the range may be the wrong one, so no records are given up because of it. */
    if (v->leader_epoch < epoch_before_range(r) && range_is_empty(r->order.skip))
        return false;
    return batch_crc_ok(v);
}

static bool read_bytes(struct repair *r, struct file *file, int64_t at, size_t len)
{
    size_t got = 0;

    r->batch.len = 0;
    return !file_read(file, at, bytes_more(&r->batch, len), len, &got) && got == len;
}

/* If the new segment is going to match, its size is the position of the next batch in the old one. So no
 * damage hides a good batch. */
static enum err take_own_by_position(struct repair *r)
{
    struct segment *old = old_segment(r);
    const int64_t at = r->bytes_written;
    struct batch_view v;
    struct file *file;

    if (at >= old->size || segment_file(old, SEGMENT_LOG, &file) || !read_bytes(r, file, at, BATCH_HEAD) ||
        batch_head(bytes_slice(&r->batch), &v) || (int64_t)v.len > old->size - at)
        return E_OK;
    if ((int64_t)v.len > io_memory_max(old->log->env->io) / 4) /* no CRC covers the length */
        return E_OK;
    if (!read_bytes(r, file, at, v.len) || batch_view(bytes_slice(&r->batch), &v) || !may_come_next(r, &v))
        return E_OK;
    return write_batch(r, &v);
}

/* Returns the offset up to which the log can't serve anything from r->offset on. */
static int64_t own_lacking_end(const struct repair *r)
{
    const struct offset_range damage = ranges_next(log_damage(r->task.view), r->offset);

    return damage.first <= r->offset ? damage.end : r->offset;
}

/* Damage that wasn't known ends the pass, so that nobody gives it up unseen. */
static enum err take_own_by_offset(struct repair *r)
{
    struct log *view = r->task.view;
    struct log_limits limits = {.up_to = lower(r->range.end, ranges_next(log_damage(view), r->offset).first),
                                .min_one = true};
    struct log_range range;
    struct batch_view v;
    bool is_good;
    enum err err;

    if (own_lacking_end(r) > r->offset)
        return E_OK;
    if ((err = log_read(view, r->offset, &limits, &range)))
        return err;
    if (!range.file) {
        r->offset = limits.up_to;
        return E_OK;
    }
    r->offset = max(range.base_offset, r->offset);
    is_good = read_bytes(r, range.file, range.at, range.len) && !batch_view(bytes_slice(&r->batch), &v) &&
              may_come_next(r, &v);
    log_range_drop(&range);
    if (is_good)
        return write_batch(r, &v);
    log_note_bad_batch(view, &range);
    return E_CORRUPT_MESSAGE;
}

static enum err take_own(struct repair *r)
{
    if (r->order.method == REPAIR_COPY)
        return E_OK;
    return r->order.method == REPAIR_MATCH ? take_own_by_position(r) : take_own_by_offset(r);
}

/* Rebuilding the producers reads the rest of the log. An old batch, as the scrubber finds them, isn't worth
 * that. */
static bool has_live_producer(const struct log_env *env, const struct batch_view *v)
{
    return v->producer_id >= 0 && v->max_timestamp > env->now_ms - env->config.producer_expiration_ms;
}

/* A disk can put back a manifest from before a truncation. That shows when a source for which the caller
 * vouches has another epoch. */
static bool refutes_epochs(const struct repair *r, const struct batch_view *v)
{
    return r->order.method == REPAIR_COPY && !r->order.accepts_gaps && v->base_offset == r->offset &&
           v->leader_epoch != epochs_at(log_epochs(r->task.view), v->base_offset);
}

/* True if a source's batch shows that ours before the range is wrong: it crosses the range's start, or has a
 * lower epoch. */
static bool refutes_border(const struct repair *r, const struct batch_view *v)
{
    const bool overlaps = !last_fresh(r) && v->base_offset < r->range.first;

    return r->order.method == REPAIR_COPY && (overlaps || v->leader_epoch < epoch_before_range(r)) &&

           batch_crc_ok(v);
}

static enum err take_from_piece(struct repair *r)
{
    const int64_t end =
        r->order.method == REPAIR_FILL ? lower(own_lacking_end(r), r->range.end) : r->range.end;
    struct slice rest = r->piece.batches;
    struct batch_view v;
    enum err err;

    if (r->piece.is_lacking || r->offset >= r->piece.end)
        return E_OK;
    while (!(err = batch_next(&rest, &v)) && v.last_offset < r->offset)
        r->piece.batches = rest;
    if (err == E_EOF || (!err && v.base_offset > r->offset)) {
        r->is_compacted |= r->order.accepts_gaps;
        if (r->order.accepts_gaps)
            r->offset = lower(end, err ? r->piece.end : v.base_offset);
        return E_OK;
    }
    if (!err && is_filler(&v) && batch_crc_ok(&v)) /* it may reach beyond our segment or our damage */
        return write_filler(r, lower(end, v.last_offset + 1));
    if (err || !may_come_next(r, &v)) {
        r->refutes_epochs |= !err && refutes_epochs(r, &v);
        if (!err && refutes_border(r, &v))
            r->refuted = (struct offset_range){r->range.first - 1, r->range.first};
        return E_OK;
    }
    r->is_compacted |= v.count <= v.last_offset_delta;
    r->needs_reindex |= has_live_producer(r->task.view->env, &v);
    return write_batch(r, &v);
}

/* Where the operator hasn't given the offsets up, their empty batch gets a wrong CRC. So they are damaged for
 * every reader. */
static enum err replace_lost_offsets(struct repair *r)
{
    const struct offset_range skip = r->order.skip;
    const int64_t end = lower(r->lacking_end, own_lacking_end(r));
    struct batch_view v;
    enum err err;

    if (skip.first >= skip.end)
        return give_up(r, OUTCOME_LACKING);
    if (r->offset >= skip.first && r->offset < skip.end) {
        r->has_skipped = true;
        return write_filler(r, lower(end, skip.end));
    }
    if ((err = build_filler(r, r->offset < skip.first ? lower(end, skip.first) : end, &v)))
        return err;
    v.p[BATCH_CRC_FROM - 1] ^= 1;
    v.crc ^= 1;
    ranges_add(&r->lost, r->heap, (struct offset_range){v.base_offset, v.last_offset + 1});
    return write_batch(r, &v);
}

/* Advances the offset, or sets needs_piece. */
static enum err take_next(struct repair *r)
{
    const int64_t offset = r->offset;
    enum err err = r->order.prefers_sources ? E_OK : take_own(r);

    if (!err && r->offset == offset)
        err = take_from_piece(r);
    r->needs_piece = !err && r->offset == offset && r->n_asked < r->order.n_sources;
    if (r->needs_piece)
        return E_OK;
    if (!err && r->offset == offset && r->order.prefers_sources)
        err = take_own(r);
    if (!err && r->offset == offset)
        err = replace_lost_offsets(r);
    ASSERT(err || (r->offset > offset && r->offset <= r->range.end));
    r->n_asked = 0;
    r->lacking_end = INT64_MAX;
    return err;
}

static enum err write_next_batches(struct log_task *task)
{
    struct repair *r = repair_of(task);
    const int64_t until = r->bytes_written + STEP_BYTES;
    enum err err = has_space_for(task->view, (int64_t)r->piece.batches.len) ? E_OK : E_FULL;

    if (err)
        return give_up(r, OUTCOME_NO_SPACE);
    while (!err && !r->needs_piece && r->offset < r->range.end && r->bytes_written < until)
        err = take_next(r);
    if (err || r->bytes_written - r->bytes_synced < UNSYNCED_BYTES_MAX)
        return err;
    r->bytes_synced = r->bytes_written;
    return segment_sync(last_fresh(r));
}

/* Without a row to match, the range ends with a batch: consumers and followers can't get past a gap at the
 * end of a log. */
static enum err complete_segments(struct log_task *task)
{
    struct repair *r = repair_of(task);
    enum err err = last_fresh(r) ? E_OK : begin_segment(r, r->range.first);

    if (err)
        return err;
    if (r->order.method == REPAIR_MATCH)
        return manifest_rows_match(&last_fresh(r)->row, &old_segment(r)->row) ? E_OK
                                                                              : give_up(r, OUTCOME_MISMATCH);
    if (last_fresh(r)->row.end == r->range.end || !r->order.accepts_gaps)
        return E_OK;
    r->offset = r->range.end - 1;
    return write_filler(r, r->range.end);
}

static enum err discard_segments(struct log_task *task)
{
    struct repair *r = repair_of(task);

    for (int i = 0; i < r->fresh.n; i++)
        clean_swap_discard(r->fresh.v[i]);
    return E_OK;
}

/* ---- on the log's loop ---- */

/* A verified log only learns where epochs began within its gaps. An unverified one may have had wrong epochs
 * in the range. */
static void adopt_epochs(struct repair *r, struct log *log)
{
    const int32_t after = epochs_at(&log->epochs, r->range.end);

    if (!log_is_verified(log)) {
        for (int i = log->epochs.n; i-- > 0;)
            if (log->epochs.v[i].start >= r->range.first && log->epochs.v[i].start < r->range.end)
                vector_remove(&log->epochs, i, 1);
        if (after > epochs_latest(&r->epochs) && r->range.end < log->end)
            (void)epochs_assign(&r->epochs, after, r->range.end);
    }
    epochs_merge(&log->epochs, &r->epochs);
    if (log_past_state(log) == PAST_NONE)
        (void)epochs_truncate_start(&log->epochs, log->start);
    log->epochs_dirty = true;
}

static void on_switched(struct log_task *task)
{
    struct repair *r = repair_of(task);
    struct log *log = task->log;
    struct log_damage *state = log_damage_edit(log);

    r->outcome = OUTCOME_INSTALLED;
    state->repairs++;
    /* A missed marker leaves its transaction open. */
    if (r->needs_reindex || log_missed_purges_below(log) > 0)
        state->reindex_from = lower(state->reindex_from, r->range.first);
    if (r->order.method == REPAIR_MATCH)
        return;
    log->manifest.amendments++;
    if (r->is_compacted) {
        log_set_compacted(log);
        log_note_purges(log, r->range.end);
    }
    if (log->config->cleanup_compact)
        state->compact_from = lower(state->compact_from, r->range.first);
    adopt_epochs(r, log);
}

static enum err end_pass(struct log_task *task, enum err err)
{
    return err ? err : repair_of(task)->err;
}

static enum err abandon_pass(struct repair *r, enum err err)
{
    if (r->refutes_epochs && !r->task.canceled && log_is_verified(r->task.log))
        log_raise_doubt(r->task.log, DOUBT_NO_MANIFEST);
    if (!range_is_empty(r->refuted) && !r->task.canceled && !log_is_verified(r->task.log))
        log_note_missing(r->task.log, r->refuted);
    r->err = err ? err : E_CANCELED;
    r->needs_piece = false;
    return log_task_continue(&r->task, discard_segments, end_pass);
}

static enum err swap_segments(struct log_task *task, enum err err)
{
    struct repair *r = repair_of(task);

    if (err || task->canceled)
        return abandon_pass(r, err);
    ASSERT(r->offset == r->range.end && r->swap.bases.end <= log_active(task->log)->base);
    r->swap.fresh = r->fresh.v;
    r->swap.fresh_n = (uint32_t)r->fresh.n;
    return log_task_swap(task, &r->swap);
}

static enum err choose_next_step(struct log_task *task, enum err err)
{
    struct repair *r = repair_of(task);

    if (err || task->canceled)
        return abandon_pass(r, err);
    if (r->offset < r->range.end)
        return log_task_continue(task, write_next_batches, choose_next_step);
    return log_task_continue(task, complete_segments, swap_segments);
}

static enum err begin_pass(struct log_task *task, enum err err)
{
    struct repair *r = repair_of(task);
    const struct log *log = task->log;
    const struct offset_range offsets = r->order.offsets;
    const struct segment *first = log_segment_at(log, offsets.first);
    const bool is_match = r->order.method == REPAIR_MATCH;

    if (err || task->canceled || offsets.first < log->start || !first || offsets.end > log_active(log)->base)
        return err ? err : E_CANCELED;
    r->range.first = repair_segment_offsets(log, offsets.first).first;
    r->range.end = repair_segment_offsets(log, offsets.end - 1).end;
    r->swap = (struct log_swap){.bases = r->range, .switched = on_switched, .then = end_pass};
    if (is_match) {
        r->range = (struct offset_range){first->base, first->row.end};
        r->swap.bases = (struct offset_range){first->base, repair_segment_offsets(log, first->base).end};
    } else if (r->range.first <= log->start) {
        r->swap.bases.first = 0;
    }
    r->offset = r->range.first;
    log_task_view(task, 0, log->segments_n);
    ranges_add_all(&log_damage_edit(task->view)->ranges, r->heap, log_damage(log));
    return choose_next_step(task, E_OK);
}

struct offset_range repair_segment_offsets(const struct log *log, int64_t offset)
{
    const struct segment *s = log_segment_at(log, offset);

    if (!s)
        return (struct offset_range){log->start, log->end};
    return (struct offset_range){s->base > log->start ? s->base : log->start,
                                 log_segment_end(log, log_segment_number(log, s))};
}

struct repair *repair_new(struct log *log, const struct repair_order *order)
{
    struct repair *r = heap_alloc(log->env->heap, sizeof(*r));

    ASSERT(order->offsets.first < order->offsets.end);
    ASSERT(order->method != REPAIR_COPY || order->n_sources == 1);
    ASSERT(order->method == REPAIR_MATCH || !order->prefers_sources);
    ASSERT(order->method == REPAIR_FILL || order->skip.first >= order->skip.end);
    *r = (struct repair){.heap = log->env->heap, .order = *order, .lacking_end = INT64_MAX};
    bytes_init(&r->batch, r->heap);
    epochs_init(&r->epochs, r->heap);
    log_task_init(&r->task, log, "repairing", begin_pass);
    return r;
}

struct log_task *repair_task(struct repair *r)
{
    return &r->task;
}

bool repair_needs(const struct repair *r, int *source, int64_t *offset)
{
    *source = r->n_asked;
    *offset = r->offset;
    return r->needs_piece;
}

void repair_supply(struct repair *r, const struct repair_piece *piece)
{
    struct batch_view v;
    int64_t next = piece->end;

    ASSERT(r->needs_piece && piece->end > r->offset);
    if (!batch_head(piece->batches, &v) && v.last_offset >= r->offset)
        next = v.base_offset > r->offset ? v.base_offset : v.last_offset + 1;
    r->lacking_end = lower(r->lacking_end, next);
    r->piece = *piece;
    r->needs_piece = false;
    r->n_asked++;
}

int64_t repair_bytes_written(const struct repair *r)
{
    return r->bytes_written;
}

enum repair_outcome repair_outcome(const struct repair *r)
{
    return r->outcome;
}

bool repair_has_skipped(const struct repair *r)
{
    return r->has_skipped;
}

void repair_drop(struct repair *r)
{
    ASSERT(!r->task.view);
    bytes_drop(&r->batch);
    epochs_drop(&r->epochs);
    vector_drop(r->heap, &r->fresh);
    vector_drop(r->heap, &r->lost);
    heap_free(r->heap, r);
}

/* ---- before and after the pass, on a lent log ---- */

enum err repair_prepare(struct log *log, const struct repair_order *order)
{
    int64_t bytes = 0;

    if (log_unavailable(log))
        return log_unavailable(log);
    for (uint32_t i = 0; i < log->segments_n && log->segments[i]->base < order->offsets.end; i++)
        if (log_segment_end(log, i) > order->offsets.first)
            bytes += log->segments[i]->row.size;
    if (!has_space_for(log, bytes))
        return E_FULL;
    if (!log_active(log) || order->offsets.end > log_active(log)->base)
        return log_roll_durably(log);
    return order->offsets.end > log->recovered ? log_sync(&log, 1, LOG_SYNC_ALL) : E_OK;
}

enum err repair_finish(const struct repair *r, struct log *log)
{
    enum err err = log_unavailable(log) ? log_unavailable(log) : log_reindex_repaired(log);

    ASSERT(r->outcome == OUTCOME_INSTALLED);
    if (err || log->truncations != r->task.truncations)
        return err ? log_handle_error(log, err, "repairing") : E_OK;
    ranges_remove(&log_damage_edit(log)->ranges, r->heap, r->swap.bases);
    for (int i = 0; i < r->lost.n; i++)
        log_note_damage(log, r->lost.v[i]);
    for (uint32_t i = 0; i < log->segments_n; i++) /* found in a new segment meanwhile */
        for (const struct damage *d = log->segments[i]->damage; d; d = d->next)
            log_note_damage(log, (struct offset_range){d->first, d->last + 1});
    return log_sync(&log, 1, LOG_SYNC_ALL);
}

struct offset_range repair_pass_offsets(const struct log *log, int64_t offset)
{
    struct offset_range r = repair_segment_offsets(log, offset);

    while (!log_is_verified(log) && log->epochs.n > 0 && r.end < lower(log->epochs.v[0].start, log->end) &&
           ranges_contain(log_damage(log), r.end))
        r.end = repair_segment_offsets(log, r.end).end;
    return r;
}
