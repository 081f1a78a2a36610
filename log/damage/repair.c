#include "log/damage/repair.h"
#include "base/check.h"
#include "log/clean/purges.h"
#include "log/clean/swap.h"
#include "log/damage/damage.h"
#include "log/damage/gaps.h"
#include "log/log_internal.h"

enum {
    STEP_BYTES = 1 << 20, /* the task returns to the log's loop after writing about this much */
    UNSYNCED_BYTES_MAX =
        32 << 20 /* the new segment is synced as it grows, so that no single sync takes long */
};

struct repair {
    struct log_task task;
    struct heap *heap;
    struct repair_order order;
    enum repair_outcome outcome;
    enum err err;              /* why the repair was abandoned */
    struct offset_range range; /* the offsets of the new segments */
    int64_t offset;            /* the next offset to write */

    /* The sources. */
    struct repair_piece piece; /* the latest response; its `batches` shrink as they are used */
    bool needs_piece;
    int n_asked; /* how many sources were asked for `offset`, and so the next source to ask */
    /* If none of those sources can supply `offset`, then none can supply anything before this offset. */
    int64_t lacking_end;

    /* The new segments. */
    VECTOR(struct segment *) fresh;
    struct bytes batch; /* a batch that was read from the log's own files, or a filler */
    int64_t bytes_written, bytes_synced;
    struct epochs epochs;        /* the leader epochs of the written batches */
    struct ranges lost;          /* offsets that no source has, and that stay damaged */
    bool has_skipped;            /* fillers stand for offsets that the operator has given up */
    bool is_compacted;           /* the new segments have gaps that the source's compaction has left */
    bool needs_reindex;          /* the producer state and .txnindex have to be rebuilt afterwards */
    bool refutes_epochs;         /* the source has contradicted the log's leader epochs */
    struct offset_range refuted; /* the offset before `range`, if refutes_border() has found it wrong */
    struct log_swap swap;
};

static struct repair *repair_of(struct log_task *task)
{
    return container_of(task, struct repair, task);
}

/* Notes why the repair can't succeed, and returns the error that ends its task. */
static enum err give_up(struct repair *r, enum repair_outcome outcome)
{
    r->outcome = outcome;
    return E_CANCELED;
}

/* Returns the segment that REPAIR_MATCH replaces. */
static struct segment *old_segment(const struct repair *r)
{
    ASSERT(r->order.method == REPAIR_MATCH);
    return log_segment_at(r->task.view, r->range.first);
}

/* True if `bytes` more leave as much of the disk free as appends do (invariant 4), or if the free space is
 * unknown. */
static bool has_space_for(const struct log *log, int64_t bytes)
{
    int64_t bytes_free, all;

    return path_space(log->env->io, log->dir->path, &bytes_free, &all) ||
           bytes_free - bytes >= log->env->config.keep_free;
}

static struct segment *last_fresh(const struct repair *r)
{
    return r->fresh.n > 0 ? r->fresh.v[r->fresh.n - 1] : NULL;
}

static enum err begin_repair(struct log_task *task, enum err err);
static enum err choose_next_step(struct log_task *task, enum err err);
static enum err write_next_batches(struct log_task *task);
static enum err complete_segments(struct log_task *task);
static enum err swap_segments(struct log_task *task, enum err err);
static void on_switched(struct log_task *task);
static enum err abandon_repair(struct repair *r, enum err err);
static enum err discard_segments(struct log_task *task);
static enum err end_repair(struct log_task *task, enum err err);
static enum err begin_segment(struct repair *r, int64_t base);
static enum err write_filler(struct repair *r, int64_t end);
static enum err take_next(struct repair *r);

/* ---- before the task ---- */

struct offset_range repair_segment_offsets(const struct log *log, int64_t offset)
{
    const struct segment *s = log_segment_at(log, offset);

    if (!s)
        return (struct offset_range){log->start, log->end};
    return (struct offset_range){max(s->base, log->start), log_segment_end(log, log_segment_number(log, s))};
}

struct offset_range repair_offsets_to_replace(const struct log *log, int64_t offset)
{
    struct offset_range r = repair_segment_offsets(log, offset);

    if (log_is_verified(log) || log->epochs.n == 0)
        return r;

    const int64_t first_with_epoch = min(log->epochs.v[0].start, log->end);
    while (r.end < first_with_epoch && ranges_contain(log_damage(log), r.end))
        r.end = repair_segment_offsets(log, r.end).end;
    return r;
}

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
    if (order->offsets.end > log->recovered)
        return log_sync(&log, 1, LOG_SYNC_ALL);
    return E_OK;
}

struct repair *repair_new(struct log *log, const struct repair_order *order)
{
    struct repair *r = heap_alloc(log->env->heap, sizeof(*r));

    ASSERT(order->offsets.first < order->offsets.end);
    ASSERT(order->method != REPAIR_COPY || order->n_sources == 1);
    ASSERT(order->method == REPAIR_COPY || !order->accepts_kafka);
    ASSERT(order->method == REPAIR_MATCH || !order->prefers_sources);
    ASSERT(order->method == REPAIR_FILL || !order->accepts_diverged);
    ASSERT(order->method == REPAIR_FILL || range_is_empty(order->skip));
    *r = (struct repair){.heap = log->env->heap, .order = *order, .lacking_end = INT64_MAX};
    bytes_init(&r->batch, r->heap);
    epochs_init(&r->epochs, r->heap);
    log_task_init(&r->task, log, "repairing", begin_repair);
    return r;
}

struct log_task *repair_task(struct repair *r)
{
    return &r->task;
}

/* ---- the task; its steps run on the log's loop, unless their comment says otherwise ---- */

/* The task's first step. It widens the ordered offsets to whole segments, and gives the task a view of the
 * log. */
static enum err begin_repair(struct log_task *task, enum err err)
{
    struct repair *r = repair_of(task);
    const struct log *log = task->log;
    const struct offset_range offsets = r->order.offsets;
    const struct segment *first = log_segment_at(log, offsets.first);
    const bool is_match = r->order.method == REPAIR_MATCH;

    if (err)
        return err;

    /* The log may have changed since repair_prepare(). The offsets must still lie in its closed segments. */
    const bool is_in_closed_segments =
        first && offsets.first >= log->start && offsets.end <= log_active(log)->base;
    if (task->canceled || !is_in_closed_segments)
        return E_CANCELED;
    r->range.first = repair_segment_offsets(log, offsets.first).first;
    r->range.end = repair_segment_offsets(log, offsets.end - 1).end;
    r->swap = (struct log_swap){.bases = r->range, .switched = on_switched, .then = end_repair};
    if (is_match) { /* the segment's checksum also covers its records before the log's start offset */
        r->range = (struct offset_range){first->base, first->row.end};
        r->swap.bases = (struct offset_range){first->base, repair_segment_offsets(log, first->base).end};
    } else if (r->range.first <= log->start) { /* the segments that begin before the start offset go too */
        r->swap.bases.first = 0;
    }
    r->offset = r->range.first;
    log_task_view(task, 0, log->segments_n);
    ranges_add_all(&log_damage_edit(task->view)->ranges, r->heap, log_damage(log));
    return choose_next_step(task, E_OK);
}

/* Runs between the steps of writing, which gives the caller a chance to supply a piece or to cancel the
 * task. */
static enum err choose_next_step(struct log_task *task, enum err err)
{
    struct repair *r = repair_of(task);

    if (err || task->canceled)
        return abandon_repair(r, err);
    if (r->offset < r->range.end)
        return log_task_continue(task, write_next_batches, choose_next_step);
    return log_task_continue(task, complete_segments, swap_segments);
}

/* On the task's thread: writes batches until the step has done enough, a source has to be asked, or the range
 * is complete. */
static enum err write_next_batches(struct log_task *task)
{
    struct repair *r = repair_of(task);
    const int64_t until = r->bytes_written + STEP_BYTES;

    if (!has_space_for(task->view, (int64_t)r->piece.batches.len))
        return give_up(r, OUTCOME_NO_SPACE);
    while (!r->needs_piece && r->offset < r->range.end && r->bytes_written < until) {
        const enum err err = take_next(r);

        if (err)
            return err;
    }
    if (r->bytes_written - r->bytes_synced < UNSYNCED_BYTES_MAX)
        return E_OK;
    r->bytes_synced = r->bytes_written;
    return segment_sync(last_fresh(r));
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
    /* Should this piece turn out not to supply r->offset, `next` is the first offset that it may supply: that
     * of its first batch after a gap, or the one after a first batch that was refused. */
    if (!batch_head(piece->batches, &v) && v.last_offset >= r->offset)
        next = v.base_offset > r->offset ? v.base_offset : v.last_offset + 1;
    r->lacking_end = min(r->lacking_end, next);
    r->piece = *piece;
    r->needs_piece = false;
    r->n_asked++;
}

int64_t repair_bytes_written(const struct repair *r)
{
    return r->bytes_written;
}

/* On the task's thread: ends the new segments. REPAIR_MATCH compares its segment with the manifest. The other
 * methods make sure that the range ends with a batch, because consumers and followers can't get past a gap at
 * the end of a log. */
static enum err complete_segments(struct log_task *task)
{
    struct repair *r = repair_of(task);

    if (!last_fresh(r)) { /* the whole range is a gap */
        const enum err err = begin_segment(r, r->range.first);

        if (err)
            return err;
    }
    if (r->order.method == REPAIR_MATCH) {
        if (!manifest_rows_match(&last_fresh(r)->row, &old_segment(r)->row))
            return give_up(r, OUTCOME_MISMATCH);
        return E_OK;
    }
    if (last_fresh(r)->row.end == r->range.end || !r->order.accepts_gaps)
        return E_OK;
    r->offset = r->range.end - 1;
    return write_filler(r, r->range.end);
}

/* Has the new segments replace the old ones (clean/swap.h). */
static enum err swap_segments(struct log_task *task, enum err err)
{
    struct repair *r = repair_of(task);

    if (err || task->canceled)
        return abandon_repair(r, err);
    ASSERT(r->offset == r->range.end && r->swap.bases.end <= log_active(task->log)->base);
    r->swap.fresh = r->fresh.v;
    r->swap.fresh_n = (uint32_t)r->fresh.n;
    return log_task_swap(task, &r->swap);
}

/* Gives the log the leader epochs of the new segments. A verified log only learns where epochs began within
 * its gaps. An unverified log may have had wrong epochs in the range, so those are replaced. */
static void adopt_epochs(struct repair *r, struct log *log)
{
    const int32_t epoch_after_range = epochs_at(&log->epochs, r->range.end);

    if (!log_is_verified(log)) {
        for (int i = log->epochs.n; i-- > 0;)
            if (log->epochs.v[i].start >= r->range.first && log->epochs.v[i].start < r->range.end)
                vector_remove(&log->epochs, i, 1);
        /* The epoch of the later batches may have been among the removed ones. It now begins at the range's
         * end. */
        if (epoch_after_range > epochs_latest(&r->epochs) && r->range.end < log->end)
            (void)epochs_assign(&r->epochs, epoch_after_range, r->range.end);
    }
    epochs_merge(&log->epochs, &r->epochs);
    if (log_past_state(log) == PAST_NONE)
        (void)epochs_truncate_start(&log->epochs, log->start);
    log->epochs_dirty = true;
}

/* Notes what the new segments change for the log, and what work is left. The swap saves all of that in the
 * same manifest as the new segments. */
static void on_switched(struct log_task *task)
{
    struct repair *r = repair_of(task);
    struct log *log = task->log;
    struct log_damage *state = log_damage_edit(log);

    r->outcome = OUTCOME_INSTALLED;
    state->repairs++;
    /* If the log had missed a purged marker, that marker's transaction still seems open. */
    if (r->needs_reindex || log_missed_purges_below(log) > 0)
        state->reindex_from = min(state->reindex_from, r->range.first);
    if (r->order.method == REPAIR_MATCH) /* the segment is exactly what it was before the damage */
        return;
    log->manifest.amendments++;
    if (r->is_compacted) {
        log_set_compacted(log);
        log_note_purges(log, r->range.end);
    }
    if (log->config->cleanup_compact) /* the new batches may have keys that compaction has already handled */
        log->manifest.compact_from = min(log->manifest.compact_from, r->range.first);
    adopt_epochs(r, log);
}

/* Ends the repair without changing the segments. `err` is E_OK if the task was canceled. What the source has
 * shown to be wrong is noted first, for the next repair (repair.h, invariant 1). */
static enum err abandon_repair(struct repair *r, enum err err)
{
    if (r->refutes_epochs && !r->task.canceled && log_is_verified(r->task.log))
        log_raise_doubt(r->task.log, DOUBT_NO_MANIFEST);
    if (!range_is_empty(r->refuted) && !r->task.canceled && !log_is_verified(r->task.log))
        log_note_missing(r->task.log, r->refuted);
    r->err = err ? err : E_CANCELED;
    r->needs_piece = false;
    return log_task_continue(&r->task, discard_segments, end_repair);
}

/* On the task's thread: deletes the new segments of an abandoned repair. */
static enum err discard_segments(struct log_task *task)
{
    struct repair *r = repair_of(task);

    each_value (segment, r->fresh)
        clean_swap_discard(segment);
    return E_OK;
}

static enum err end_repair(struct log_task *task, enum err err)
{
    return err ? err : repair_of(task)->err;
}

/* ---- after the task ---- */

enum repair_outcome repair_outcome(const struct repair *r)
{
    return r->outcome;
}

bool repair_has_skipped(const struct repair *r)
{
    return r->has_skipped;
}

enum err repair_finish(const struct repair *r, struct log *log)
{
    enum err err = log_unavailable(log);

    ASSERT(r->outcome == OUTCOME_INSTALLED);
    if (!err)
        err = log_reindex_repaired(log);
    if (err)
        return log_handle_error(log, err, "repairing");
    if (log->truncations != r->task.truncations) /* the range may have other records by now */
        return E_OK;
    ranges_remove(&log_damage_edit(log)->ranges, r->heap, r->swap.bases);
    each_value (lost, r->lost)
        log_note_damage(log, lost);
    /* A read may already have found damage in a new segment, which the removal above has forgotten. */
    for (uint32_t i = 0; i < log->segments_n; i++)
        for (const struct damage *d = log->segments[i]->damage; d; d = d->next)
            log_note_damage(log, (struct offset_range){d->first, d->last + 1});
    return log_sync(&log, 1, LOG_SYNC_ALL);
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

/* ---- on the task's thread: writing the new segments ---- */

/* Begins another new segment at the offset `base`. The previous new segment is completed and synced first. */
static enum err begin_segment(struct repair *r, int64_t base)
{
    struct segment *full = last_fresh(r);
    struct segment *fresh;
    enum err err = E_OK;

    if (full)
        err = segment_finish(full);
    if (!err && full)
        err = segment_sync(full);
    if (!err)
        err = clean_swap_begin(r->task.view, base, &fresh);
    if (!err)
        *vector_add(r->heap, &r->fresh) = fresh;
    return err;
}

/* Makes sure that the last new segment can take the batch `v`, and begins another segment if needed.
 * REPAIR_MATCH writes only one segment, and gives up as soon as that is larger than the manifest says. */
static enum err make_room_for(struct repair *r, const struct batch_view *v)
{
    if (!last_fresh(r)) {
        const enum err err = begin_segment(r, min(r->range.first, v->base_offset));

        if (err)
            return err;
    }

    const struct segment *s = last_fresh(r);
    const int64_t new_size = s->size + (int64_t)v->len;
    if (r->order.method == REPAIR_MATCH) {
        if (new_size > old_segment(r)->row.size)
            return give_up(r, OUTCOME_MISMATCH);
        return E_OK;
    }
    /* An index stores 31 bits of an offset. After a gap that no segment can span, the next one begins at the
     * batch. */
    if (v->last_offset - s->row.end > INT32_MAX)
        return begin_segment(r, v->base_offset);

    const bool is_full = s->size > 0 && new_size > r->task.config.segment_bytes;
    if (is_full || v->last_offset - s->base > INT32_MAX)
        return begin_segment(r, s->row.end);
    return E_OK;
}

/* True if the batch is a "filler": an empty batch with which a repair has replaced lost offsets. An empty
 * batch that compaction has left is different, because it has a timestamp. */
static bool is_filler(const struct batch_view *v)
{
    return v->count == 0 && v->producer_id < 0 && v->max_timestamp < 0;
}

/* Appends the batch to the new segments, and moves r->offset past it. */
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

/* Builds a filler in r->batch, which consumers and followers pass over. The filler begins at r->offset. It
 * ends at `end`, or earlier if the range or its leader epoch does, or if one batch can't span that many
 * offsets. */
static enum err build_filler(struct repair *r, int64_t end, struct batch_view *v)
{
    const struct epochs *known = log_epochs(r->task.view);
    struct batch_spec spec;

    end = min(min(end, r->range.end), r->offset + INT32_MAX);
    each (epoch, *known)
        if (epoch->start > r->offset)
            end = min(end, epoch->start);
    ASSERT(end > r->offset);
    batch_spec_init(&spec);
    spec.base_offset = r->offset;
    spec.leader_epoch = max(epochs_at(known, r->offset), epochs_latest(&r->epochs)); /* epochs never fall */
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

/* ---- which batch may come next ---- */

/* True if a source's batch may have `epoch`, although the log expects `known_epoch` at r->offset. A log that
 * was loaded without its last batches may have lost their epochs too. As in an election, the later epoch then
 * wins. */
static bool may_have_lost_epoch(const struct repair *r, int32_t known_epoch, int32_t epoch)
{
    const struct log *view = r->task.view;
    const int64_t known_end = log_epoch_end(view, known_epoch).end;

    if (!r->order.accepts_diverged || epoch < known_epoch)
        return false;
    if (known_end < r->order.loaded_end) /* the log was loaded with a later epoch, so it has lost none here */
        return false;
    if (known_end < view->end && epoch >= epochs_at(log_epochs(view), known_end)) /* epochs have to rise */
        return false;
    return log_lacks_all(view, (struct offset_range){r->offset, known_end});
}

static int32_t epoch_before_range(const struct repair *r)
{
    return epochs_at(log_epochs(r->task.view), r->range.first - 1);
}

/* True if the batch continues the offsets that were written so far, and ends within the range. */
static bool has_next_offsets(const struct repair *r, const struct batch_view *v)
{
    /* A log may start within its first batch, so that batch may begin before the range. */
    const bool is_first_of_log =
        r->order.method != REPAIR_MATCH && !last_fresh(r) && r->offset <= r->task.view->start;
    const int64_t lowest_base = is_first_of_log ? 0 : r->offset;

    if (v->base_offset < lowest_base || v->last_offset < r->offset || v->last_offset >= r->range.end)
        return false;
    return v->base_offset <= r->offset || r->order.accepts_gaps;
}

/* Returns the leader epoch that the log expects of the batch, or -1 if it expects none. The log's epochs
 * don't count if it is unverified, or compacted, unless the batch comes from a source that may have
 * diverged. */
static int32_t expected_epoch(const struct repair *r, const struct batch_view *v)
{
    const struct log *view = r->task.view;
    const bool are_epochs_reliable = log_is_verified(view) && !r->order.accepts_gaps;

    if (!are_epochs_reliable && !r->piece.may_diverge)
        return -1;
    return epochs_at(log_epochs(view), v->last_offset);
}

/* True if the batch's leader epoch fits the log, and the batches that were written so far. No CRC covers that
 * epoch. */
static bool has_next_epoch(const struct repair *r, const struct batch_view *v)
{
    const int32_t expected = expected_epoch(r, v);
    const int32_t previous = epochs_latest(&r->epochs);
    const bool may_have_diverged = r->piece.may_diverge && v->last_offset >= r->piece.shared_below;

    if (r->order.needs_known_epoch && may_have_diverged) {
        if (v->leader_epoch != (expected >= 0 ? expected : previous))
            return false;
    }
    /* The epoch before the range may itself be the wrong one, so no records are given up because of it. */
    if (v->leader_epoch < epoch_before_range(r) && range_is_empty(r->order.skip))
        return false;
    if (expected >= 0 && !may_have_lost_epoch(r, expected, v->leader_epoch))
        return v->leader_epoch == expected;
    return v->leader_epoch >= previous;
}

/* True if the batch may be written next (repair.h, invariant 2). */
static bool may_come_next(const struct repair *r, const struct batch_view *v)
{
    if (!has_next_offsets(r, v) || !has_next_epoch(r, v))
        return false;
    return batch_crc_ok(v);
}

/* ---- finding the next batch. Each take_*() function advances r->offset if it can ---- */

/* Reads `len` bytes of `file`, the .log file of the log's own segment `s`, into r->batch. Returns false if they
 * can't all be read. */
static bool read_bytes(struct repair *r, struct segment *s, struct file *file, int64_t at, size_t len)
{
    size_t got = 0;

    r->batch.len = 0;
    return !cold_read(s, SEGMENT_LOG, file, at, bytes_more(&r->batch, len), len, &got) && got == len;
}

/* For REPAIR_MATCH: writes the old segment's next batch, if that batch is good. If the new segment is going
 * to match, its size so far is the position of the next batch in the old file. So no damage hides a good
 * batch. */
static enum err take_own_by_position(struct repair *r)
{
    struct segment *old = old_segment(r);
    const int64_t at = r->bytes_written;
    struct batch_view v;
    struct file *file;

    if (at >= old->size || segment_file(old, SEGMENT_LOG, &file))
        return E_OK;
    if (!read_bytes(r, old, file, at, BATCH_HEAD) || batch_head(bytes_slice(&r->batch), &v))
        return E_OK;
    /* No CRC covers the length, so a wrong one must not exhaust the memory. */
    if ((int64_t)v.len > old->size - at || (int64_t)v.len > io_memory_max(old->log->env->io) / 4)
        return E_OK;
    if (!read_bytes(r, old, file, at, v.len) || batch_view(bytes_slice(&r->batch), &v) ||
        !may_come_next(r, &v))
        return E_OK;
    return write_batch(r, &v);
}

/* Returns the end of the log's damage at r->offset, or r->offset itself if that offset isn't damaged. */
static int64_t own_lacking_end(const struct repair *r)
{
    const struct offset_range damage = ranges_next(log_damage(r->task.view), r->offset);

    return damage.first <= r->offset ? damage.end : r->offset;
}

/* For REPAIR_FILL: writes the log's own next batch, unless r->offset is known to be damaged. Damage that
 * wasn't known ends the repair, so that nobody gives up those offsets without having seen them. */
static enum err take_own_by_offset(struct repair *r)
{
    struct log *view = r->task.view;
    const struct log_limits limits = {
        .up_to = min(r->range.end, ranges_next(log_damage(view), r->offset).first), .min_one = true};
    struct log_range range;
    struct batch_view v;

    if (own_lacking_end(r) > r->offset)
        return E_OK;

    const enum err err = log_read(view, r->offset, &limits, &range);
    if (err)
        return err;
    if (!range.file) { /* a gap reaches up to the next damage, or to the end of the range */
        r->offset = limits.up_to;
        return E_OK;
    }
    r->offset = max(range.base_offset, r->offset);

    const bool is_good =
        read_bytes(r, log_segment_at(view, range.base_offset), range.file, range.at, range.len) &&
        !batch_view(bytes_slice(&r->batch), &v) && may_come_next(r, &v);
    log_range_drop(&range);
    if (is_good)
        return write_batch(r, &v);
    log_note_bad_batch(view, &range);
    return E_CORRUPT_MESSAGE;
}

static enum err take_own(struct repair *r)
{
    if (r->order.method == REPAIR_MATCH)
        return take_own_by_position(r);
    if (r->order.method == REPAIR_FILL)
        return take_own_by_offset(r);
    return E_OK; /* REPAIR_COPY uses none of the log's own batches */
}

/* True if the batch's producer may not have expired yet, so that the producer state needs the batch.
 * Rebuilding that state reads the rest of the log. An old batch, as the scrub finds them, isn't worth
 * that. */
static bool has_live_producer(const struct log_env *env, const struct batch_view *v)
{
    return v->producer_id >= 0 && v->max_timestamp > env->now_ms - env->config.producer_expiration_ms;
}

/* True if the refused batch `v` shows that the log's leader epochs are wrong: a source for which the caller
 * vouches has another epoch. That happens when a disk has put back a manifest from before a truncation. */
static bool refutes_epochs(const struct repair *r, const struct batch_view *v)
{
    const bool is_exact_copy = r->order.method == REPAIR_COPY && !r->order.accepts_gaps;

    return is_exact_copy && v->base_offset == r->offset &&
           v->leader_epoch != epochs_at(log_epochs(r->task.view), v->base_offset);
}

/* True if the refused batch `v` shows that the log's own batch before the range is wrong: `v` begins before
 * the range, or has a lower epoch than that batch. */
static bool refutes_border(const struct repair *r, const struct batch_view *v)
{
    const bool overlaps = !last_fresh(r) && v->base_offset < r->range.first;
    const bool contradicts = overlaps || v->leader_epoch < epoch_before_range(r);

    return r->order.method == REPAIR_COPY && contradicts && batch_crc_ok(v);
}

/* Writes the batch at r->offset from the source's latest response, or skips a gap that the source has
 * there. */
static enum err take_from_piece(struct repair *r)
{
    /* REPAIR_FILL keeps the log's own batches, so a source's gap or filler counts only within the damage. */
    const int64_t end = r->order.method == REPAIR_FILL ? min(own_lacking_end(r), r->range.end) : r->range.end;
    struct slice rest = r->piece.batches;
    struct batch_view v;
    enum err err;

    if (r->piece.is_lacking || r->offset >= r->piece.end)
        return E_OK;
    while (!(err = batch_next(&rest, &v)) && v.last_offset < r->offset) /* drop the batches that are done */
        r->piece.batches = rest;
    if (err && err != E_EOF) /* the response is malformed, so ask the next source */
        return E_OK;

    const int64_t next_base = err == E_EOF ? r->piece.end : v.base_offset;
    if (next_base > r->offset) {
        if (r->order.accepts_gaps) {
            r->is_compacted = true;
            r->offset = min(end, next_base);
        }
        return E_OK;
    }
    /* The source's filler may reach beyond this log's segment or damage, so write one that fits. */
    if (is_filler(&v) && batch_crc_ok(&v))
        return write_filler(r, min(end, v.last_offset + 1));
    if (!may_come_next(r, &v)) {
        r->refutes_epochs |= refutes_epochs(r, &v);
        if (refutes_border(r, &v))
            r->refuted = (struct offset_range){r->range.first - 1, r->range.first};
        return E_OK;
    }
    r->is_compacted |= v.count <= v.last_offset_delta;
    r->needs_reindex |= has_live_producer(r->task.view->env, &v);
    return write_batch(r, &v);
}

/* Handles offsets that neither the log nor any source has. That ends the repair, unless the operator has
 * given up some offsets (repair_order.skip). Then a filler takes their place. */
static enum err replace_lost_offsets(struct repair *r)
{
    const struct offset_range skip = r->order.skip;
    const int64_t end = min(r->lacking_end, own_lacking_end(r));
    struct batch_view v;

    if (range_is_empty(skip))
        return give_up(r, OUTCOME_LACKING);
    if (r->offset >= skip.first && r->offset < skip.end) {
        r->has_skipped = true;
        return write_filler(r, min(end, skip.end));
    }

    /* The operator hasn't given up these offsets. Their filler gets a wrong CRC, so they stay damaged for
     * every reader. */
    const enum err err = build_filler(r, r->offset < skip.first ? min(end, skip.first) : end, &v);
    if (err)
        return err;
    v.p[BATCH_CRC_FROM - 1] ^= 1; /* the last byte of the CRC */
    v.crc ^= 1;
    ranges_add(&r->lost, r->heap, (struct offset_range){v.base_offset, v.last_offset + 1});
    return write_batch(r, &v);
}

/* Advances r->offset by one batch or gap, or sets r->needs_piece. It tries the log's own batch, and then each
 * source in turn. With `prefers_sources`, the log's own batch comes last. */
static enum err take_next(struct repair *r)
{
    const int64_t offset = r->offset;
    enum err err = E_OK;

    if (!r->order.prefers_sources)
        err = take_own(r);
    if (!err && r->offset == offset)
        err = take_from_piece(r);
    r->needs_piece = !err && r->offset == offset && r->n_asked < r->order.n_sources;
    if (r->needs_piece)
        return E_OK;
    if (!err && r->offset == offset && r->order.prefers_sources)
        err = take_own(r);
    if (!err && r->offset == offset)
        err = replace_lost_offsets(r);
    if (!err)
        ASSERT(r->offset > offset && r->offset <= r->range.end);
    /* The next offset begins with the first source again. */
    r->n_asked = 0;
    r->lacking_end = INT64_MAX;
    return err;
}
