/* A pass goes through the offsets of a segment in order. At each it has a batch of its own or a gap, and asks what the source has there:
 *
 *                         the source has a batch    has a gap             lacks it         has given it up
 *     own gap, damaged    restore it                nothing to restore    stays damaged    write an empty batch
 *     own gap *           take its tombstones       -                     -                -
 *     own batch *         merge the two             remove the values     keep it          keep it
 *
 * Only a compacted log asks the source in the rows with *. Other logs keep what they have there.
 *
 * Where one replica of a compacted log is damaged, the pass trusts the batches of the other. That is unsafe if the trusted replica is damaged
 * further on, and the first one has removed records from that later part. A removed record may have been:
 *
 *     the tombstone of a trusted value        unless the trusted replica has compacted that part too, and so has no such value
 *     the marker of a trusted transaction     unless that transaction has ended before that part
 *
 * The pass then ends with OBSTACLE_DELETED_KEY, and changes nothing. If the source only has to catch up, it is OBSTACLE_SOURCE_BEHIND. */
#include "log/damage/repair.h"
#include "base/check.h"
#include "log/aborted.h"
#include "log/clean/batch.h"
#include "log/clean/clean.h"
#include "log/clean/swap.h"
#include "log/damage/damage.h"
#include "log/log_internal.h"

enum { STEP_BYTES = 1 << 20, UNSYNCED_BYTES_MAX = 32 << 20 };

/* Describes the trusted batches of one replica: those that the pass has taken from it because the other replica is damaged there. */
struct trust {
    int64_t
        sure_below; /* none of their values has a tombstone below this offset; INT64_MAX: there is no such batch */
    VECTOR(int64_t) open; /* the producers of those whose marker hasn't come yet */
};

struct repair {
    struct log_task task;
    struct heap *heap;
    struct repair_options options;
    bool compacted;
    int64_t own_compacted_below; /* clean_known_offset() */
    int64_t end;                 /* of the closed segments */
    int64_t offset;              /* all below it is decided */
    struct repair_piece piece;
    bool needs_piece;
    bool is_source_behind; /* its log ends before `piece`, and our damage doesn't keep it from catching up */

    /* The segment that is being read, and its replacement. */
    struct segment *old; /* NULL: `fresh` continues one that was full */
    int64_t old_end;
    int64_t at, next; /* of the walk */
    struct segment *fresh;
    int64_t fresh_synced; /* bytes */
    bool fresh_differs;
    struct codec_cache *codecs[2]; /* for two batches that are merged */
    struct bytes batch;            /* one that is made here */

    VECTOR(struct segment *) written; /* they wait to be swapped in */
    int64_t installing;               /* the base of the one that is being swapped in */
    struct ranges restored;           /* by those, and by `fresh` */
    struct ranges result;             /* by the segments that are swapped in */
    struct epochs epochs;             /* of the restored batches */
    bool needs_reindex;               /* producers or .txnindex may lack some of them */
    struct trust in_source, in_own;
    enum repair_obstacle obstacle;
    enum err err;
};

/* What the source has from repair.offset up to `end`. */
struct source_part {
    enum { SOURCE_BATCH, SOURCE_GAP, SOURCE_LACKING, SOURCE_GIVEN_UP } kind;
    int64_t end;
    struct batch_view batch;
};

static struct repair *repair_of(struct log_task *task)
{
    return container_of(task, struct repair, task);
}

static int64_t lower(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static enum err give_up(struct repair *r, enum repair_obstacle obstacle)
{
    r->obstacle = obstacle;
    return E_CANCELED;
}

/* ---- the source ---- */

/* An empty batch that compaction has left has a timestamp. */
static bool is_filler(const struct batch_view *v)
{
    return v->count == 0 && v->producer_id < 0 && v->max_timestamp < 0;
}

/* E_BUSY: the next piece is needed. */
static enum err look_at_source(struct repair *r, struct source_part *part)
{
    struct slice rest = r->piece.batches;
    struct batch_view *v = &part->batch;
    enum err err;

    *part = (struct source_part){.kind = SOURCE_LACKING, .end = r->task.view->start};
    if (r->offset < part->end)
        return E_OK;
    r->needs_piece = r->offset >= r->piece.end;
    if (r->needs_piece)
        return E_BUSY;
    part->end = r->piece.end;
    if (r->piece.kind != PIECE_BATCHES) {
        part->kind = r->piece.kind == PIECE_LACKING ? SOURCE_LACKING : SOURCE_GIVEN_UP;
        return E_OK;
    }
    while (!(err = batch_next(&rest, v)) && v->last_offset < r->offset)
        r->piece.batches = rest;
    if (err == E_EOF || (!err && v->base_offset > r->offset)) {
        part->kind = SOURCE_GAP;
        part->end = err ? part->end : lower(part->end, v->base_offset);
    } else if (!err && batch_crc_ok(v)) {
        part->kind = is_filler(v) ? SOURCE_GIVEN_UP : SOURCE_BATCH;
        part->end = v->last_offset + 1;
    }
    return E_OK;
}

/* Returns the highest leader epoch that a batch before `offset` may have. In a compacted log the offset may lie in a gap, where an epoch
 * may have begun that the log knows only from its next batch. */
static int32_t max_epoch_before(const struct repair *r, int64_t offset)
{
    const struct log *view = r->task.view;

    if (!r->compacted && offset < view->end)
        return epochs_at(&view->epochs, offset);
    for (int i = 0; i < view->epochs.n; i++)
        if (view->epochs.v[i].start >= offset)
            return view->epochs.v[i].epoch;
    return r->options.leader_epoch;
}

/* The log's own leader epochs may lack those that began within the damage. */
static bool fits_gap(const struct repair *r, const struct batch_view *v, int64_t gap_end)
{
    const struct log *view = r->task.view;
    struct offset_range damage = ranges_next(log_damage(view), gap_end);
    int64_t good = damage.first <= gap_end ? damage.end : gap_end;

    return v->base_offset >= r->fresh->last_end && v->last_offset < gap_end &&
           v->leader_epoch >= epochs_at(&view->epochs, v->base_offset) &&
           v->leader_epoch <= max_epoch_before(r, good);
}

/* A topic may have been compacted formerly. In any other, a gap is damage that the source doesn't know of. */
static bool may_have_gap(const struct repair *r)
{
    return r->compacted || r->offset < r->own_compacted_below || r->offset < r->piece.compacted_below;
}

static bool is_same_batch(const struct batch_view *a, const struct batch_view *b)
{
    return a->base_offset == b->base_offset && a->last_offset == b->last_offset &&
           a->leader_epoch == b->leader_epoch;
}

static bool has_lost_records(const struct batch_view *v)
{
    return v->count <= v->last_offset_delta;
}

/* ---- trust ---- */

static bool is_trusting(const struct trust *t)
{
    return t->sure_below < INT64_MAX;
}

static void end_transaction(struct trust *t, int64_t producer_id)
{
    for (int i = t->open.n; i-- > 0;)
        if (t->open.v[i] == producer_id)
            vector_remove(&t->open, i, 1);
}

/* A replica that is compacted below an offset has no value whose tombstone is below it. A filler has no value at all. */
static void trust_batch(struct repair *r, struct trust *t, const struct batch_view *v,
                        int64_t compacted_below)
{
    if (!r->compacted || is_filler(v))
        return;
    t->sure_below = lower(t->sure_below, compacted_below);
    end_transaction(t, v->producer_id);
    if (batch_is_transactional_data(v))
        *vector_add(r->heap, &t->open) = v->producer_id;
}

/* The trusted replica lacks the offsets up to `end`, and the other one has removed records there. */
static enum err check_removal(struct repair *r, const struct trust *t, int64_t end)
{
    bool may_revive_key = end > t->sure_below && !r->options.may_revive_keys;

    if (!may_revive_key && t->open.n == 0)
        return E_OK;
    return give_up(r, r->is_source_behind ? OBSTACLE_SOURCE_BEHIND : OBSTACLE_DELETED_KEY);
}

/* ---- the new segment ---- */

/* A repair never fills the disk: the other logs there would stop taking appends. */
static enum err check_space(struct repair *r)
{
    const struct log *view = r->task.view;
    int64_t needed = (r->old ? r->old->size - r->at : 0) + (int64_t)r->piece.batches.len, bytes_free, all;

    if (path_space(view->env->io, view->dir->path, &bytes_free, &all))
        return E_OK;
    return bytes_free - needed < view->env->config.keep_free ? give_up(r, OBSTACLE_NO_SPACE) : E_OK;
}

static enum err copy_aborted(struct repair *r)
{
    struct aborted_list list = {.heap = r->heap};
    bool more;
    enum err err = r->old->aborted_n ? aborted_find(r->old, r->old->base, INT64_MAX, &list, &more) : E_OK;

    if (err == E_MALFORMED)
        err = log_rebuild_aborted(r->old);
    for (int i = 0; i < list.n && !err && list.v[i].last < r->offset; i++)
        err = aborted_add(r->fresh, &list.v[i]);
    vector_drop(r->heap, &list);
    return err;
}

static enum err write_batch(struct repair *r, struct slice bytes)
{
    struct batch_view v;
    enum err err = batch_view(bytes, &v);

    ASSERT(!err && v.base_offset >= r->fresh->last_end);
    if (r->fresh->size + (int64_t)v.len > INT32_MAX)
        return give_up(r, OBSTACLE_TOO_LARGE);
    if (r->fresh->size - r->fresh_synced >= UNSYNCED_BYTES_MAX) {
        r->fresh_synced = r->fresh->size;
        if ((err = segment_sync(r->fresh)))
            return err;
    }
    if (v.attributes & BATCH_CONTROL) {
        end_transaction(&r->in_source, v.producer_id);
        end_transaction(&r->in_own, v.producer_id);
    }
    return segment_append(r->fresh, &bytes, 1, &v, 1);
}

static void note_epoch(struct repair *r, int32_t epoch, int64_t offset)
{
    if (epoch >= 0)
        (void)epochs_assign(&r->epochs, epoch, offset);
}

/* Rebuilding the producers reads the rest of the log. An old batch outside a transaction, as the scrubber finds them, isn't worth that. */
static void note_new_batch(struct repair *r, const struct batch_view *v)
{
    const struct log_env *env = r->task.view->env;
    bool has_live_producer =
        v->producer_id >= 0 && v->max_timestamp > env->now_ms - env->config.producer_expiration_ms;

    note_epoch(r, v->leader_epoch, v->base_offset);
    r->needs_reindex |= r->compacted || v->attributes & BATCH_TRANSACTIONAL || has_live_producer;
}

/* Writes an empty batch, which consumers and followers pass over. It ends at *end, unless it has to lower that. */
static enum err write_filler(struct repair *r, int64_t first, int64_t *end, int32_t min_epoch)
{
    const struct epochs *epochs = &r->task.view->epochs;
    int32_t epoch = epochs_at(epochs, first);
    struct batch_spec spec;

    if (epoch < epochs_latest(&r->epochs)) /* it began within the damage */
        epoch = epochs_latest(&r->epochs);
    *end = lower(*end, r->fresh->base + INT32_MAX + 1);
    for (int i = 0; i < epochs->n; i++)
        if (epochs->v[i].start > first)
            *end = lower(*end, epochs->v[i].start);
    batch_spec_init(&spec);
    spec.base_offset = first;
    spec.leader_epoch = epoch > min_epoch ? epoch : min_epoch;
    spec.last_offset_delta = (int32_t)(*end - 1 - first);
    spec.sparse = true;
    spec.max_timestamp = -1;
    note_epoch(r, spec.leader_epoch, first);
    r->batch.len = 0;
    batch_build(NULL, &spec, &r->batch);
    return write_batch(r, bytes_slice(&r->batch));
}

static enum err write_merged(struct repair *r, const struct batch_view *own, const struct batch_view *other)
{
    enum err err;

    r->batch.len = 0;
    err = clean_batch_merge(r->heap, r->codecs, own, other, &r->batch);
    if (err || r->batch.len == 0)
        return err;
    if (!own) /* its leader epoch may have begun in our gap */
        note_epoch(r, other->leader_epoch, other->base_offset);
    r->needs_reindex |= other != NULL;
    r->fresh_differs |= !own || !slice_eq(bytes_slice(&r->batch), slice_of(own->p, own->len));
    return write_batch(r, bytes_slice(&r->batch));
}

/* ---- deciding about offsets ---- */

static bool is_damage_ahead(const struct repair *r)
{
    return ranges_next(log_damage(r->task.view), r->offset).first < r->end;
}

static enum err restore(struct repair *r, const struct source_part *part, int64_t *end)
{
    const struct batch_view *v = &part->batch;
    enum err err = E_OK;

    if (part->kind == SOURCE_GIVEN_UP)
        err = write_filler(r, r->offset, end, v->leader_epoch);
    else if (part->kind == SOURCE_GAP || has_lost_records(v))
        err = check_removal(r, &r->in_own, *end);
    if (!err && part->kind == SOURCE_BATCH) {
        err = write_batch(r, slice_of(v->p, v->len));
        note_new_batch(r, v);
        trust_batch(r, &r->in_source, v, r->piece.compacted_below);
    }
    r->fresh_differs = true;
    ranges_add(&r->restored, r->heap, (struct offset_range){r->offset, *end});
    return err;
}

/* Whole segments may be missing after the old one. True if their batches have to go on in another segment. */
static bool is_fresh_full(const struct repair *r, const struct source_part *part)
{
    const struct segment *s = r->fresh;
    bool is_batch = part->kind == SOURCE_BATCH;

    return r->offset > s->base && part->kind != SOURCE_LACKING &&
           ((is_batch ? part->end - 1 : r->offset) - s->base > INT32_MAX ||
            (is_batch && s->size + (int64_t)part->batch.len > r->task.config.segment_bytes));
}

/* After DeleteRecords a log may start within a batch. If its first segment is lost, the empty one in its place begins there too. */
static enum err align_first_segment(struct repair *r, const struct batch_view *v)
{
    struct log *view = r->task.view;

    if (r->old != view->segments[0] || r->old->size > 0 || r->fresh->size > 0 ||
        v->base_offset >= r->fresh->base)
        return E_OK;
    clean_swap_discard(r->fresh);
    return clean_swap_begin(view, v->base_offset, &r->fresh);
}

/* Decides about the first offsets of a gap that ends at `gap_end`. E_EOF: the new segment is full. */
static enum err cross_gap(struct repair *r, int64_t gap_end)
{
    struct offset_range damage = ranges_next(log_damage(r->task.view), r->offset);
    bool is_damaged = damage.first <= r->offset;
    int64_t end = lower(gap_end, is_damaged ? damage.end : damage.first);
    struct source_part part;
    enum err err;

    if (!is_damaged && !is_trusting(&r->in_source)) {
        r->offset = end;
        return E_OK;
    }
    if ((err = look_at_source(r, &part)))
        return err;
    if (part.kind == SOURCE_BATCH && (err = align_first_segment(r, &part.batch)))
        return err;
    if (part.kind == SOURCE_BATCH ? !fits_gap(r, &part.batch, gap_end)
                                  : part.kind == SOURCE_GAP && !may_have_gap(r))
        part.kind = SOURCE_LACKING;
    if (gap_end == r->old_end && is_fresh_full(r, &part))
        return E_EOF;
    end = part.kind == SOURCE_BATCH ? part.end : lower(end, part.end);
    if (part.kind == SOURCE_LACKING)
        err = is_damaged ? E_OK : check_removal(r, &r->in_source, end);
    else if (damage.first < end)
        err = restore(r, &part, &end);
    else if (part.kind == SOURCE_BATCH)
        err = write_merged(r, NULL, &part.batch);
    r->offset = end;
    return err;
}

/* Clears *confirmed if the source lacks the batch. */
static enum err merge_own_batch(struct repair *r, const struct batch_view *own, bool is_damaged,
                                bool *confirmed)
{
    bool is_data = !(own->attributes & BATCH_CONTROL);
    struct source_part part;
    enum err err = look_at_source(r, &part);

    if (err)
        return err;
    if (part.kind == SOURCE_BATCH && is_same_batch(own, &part.batch)) {
        if (is_damaged)
            trust_batch(r, &r->in_source, own, r->piece.compacted_below);
        return write_merged(r, own, &part.batch);
    }
    if (part.kind == SOURCE_GAP && part.end > own->last_offset) {
        if (is_data && is_damage_ahead(r)) { /* that may hold the tombstones of its values, and its marker */
            r->fresh_differs = true;
            return is_trusting(&r->in_own) ? write_merged(r, own, NULL) : E_OK;
        }
    } else if (part.kind != SOURCE_GIVEN_UP) {
        *confirmed = false;
        trust_batch(r, &r->in_own, own, r->own_compacted_below);
        err = has_lost_records(own) ? check_removal(r, &r->in_source, own->last_offset + 1) : E_OK;
    }
    return err ? err : write_batch(r, slice_of(own->p, own->len));
}

/* True if our batch has a wrong leader epoch, which no CRC covers, and the source can supply its offsets. */
static bool must_replace(const struct repair *r, const struct batch_view *own, const struct source_part *part)
{
    if (part->kind == SOURCE_BATCH)
        return part->batch.leader_epoch != own->leader_epoch &&
               fits_gap(r, &part->batch, own->last_offset + 1);
    return part->kind != SOURCE_LACKING && !fits_gap(r, own, own->last_offset + 1);
}

/* A good batch at damaged offsets is from a pass that a crash has ended, or the damage wasn't on the disk. A batch that must be
 * replaced is left out, and cross_gap() then restores its offsets. */
static enum err keep_own_batch(struct repair *r, const struct batch_view *own)
{
    bool is_damaged = ranges_next(log_damage(r->task.view), r->offset).first <= own->last_offset;
    bool needs_source =
        r->compacted && (is_damage_ahead(r) || (is_trusting(&r->in_source) && has_lost_records(own)));
    bool confirmed = is_damaged && fits_gap(r, own, own->last_offset + 1);
    struct source_part part = {.kind = SOURCE_LACKING};
    enum err err = is_damaged ? look_at_source(r, &part) : E_OK;

    if (err || must_replace(r, own, &part))
        return err;
    err = needs_source ? merge_own_batch(r, own, is_damaged, &confirmed)
                       : write_batch(r, slice_of(own->p, own->len));
    if (err)
        return err;
    if (confirmed) {
        ranges_add(&r->restored, r->heap, (struct offset_range){r->offset, own->last_offset + 1});
        note_new_batch(r, own);
    }
    r->offset = own->last_offset + 1;
    return E_OK;
}

/* ---- work: writing a segment ---- */

static enum err cross_gaps_until(struct repair *r, int64_t offset)
{
    enum err err = E_OK;

    while (!err && r->offset < offset)
        err = cross_gap(r, offset);
    return err;
}

/* True for the filler of complete_segment(). It counts as a gap, because a batch of a less compacted source may overlap it. */
static bool only_ends_segment(const struct repair *r, const struct batch_view *own)
{
    return r->compacted && is_filler(own) && own->base_offset == r->old_end - 1;
}

/* E_EOF: the old segment has no more. */
static enum err copy_own_batches(struct repair *r)
{
    struct segment_walk w;
    struct batch_view own;
    int64_t began = r->at;
    enum err err = segment_walk_open(&w, r->old, STEP_BYTES);

    if (err)
        return err;
    w.at = r->at;
    w.next = r->next;
    while (!err && w.at - began < STEP_BYTES) {
        err = w.at < r->old->size ? segment_walk_batch(&w, &own) : E_EOF;
        if (err == E_CORRUPT_MESSAGE)
            err = segment_walk_skip_damage(&w);
        else if (!err && !only_ends_segment(r, &own) && !(err = cross_gaps_until(r, own.base_offset)))
            err = keep_own_batch(r, &own);
        if (!err) {
            r->at = w.at;
            r->next = w.next;
        }
    }
    segment_walk_close(&w);
    return err;
}

static enum err begin_segment(struct repair *r)
{
    struct log *view = r->task.view;

    if (r->offset == r->old_end) {
        int64_t damaged = ranges_next(log_damage(view), r->offset).first;

        r->old = log_segment_at(view, r->compacted || damaged < r->offset ? r->offset : damaged);
        r->old_end = log_segment_end(view, log_segment_number(view, r->old));
        r->offset = r->next = r->old->base;
        r->at = 0;
    }
    r->fresh_differs = false;
    r->fresh_synced = 0;
    r->needs_reindex |= !r->old; /* that also writes the producer snapshot at its base */
    return clean_swap_begin(view, r->offset, &r->fresh);
}

/* A closed segment has a batch with its last offset. Otherwise recovery would take the gap for lost files. */
static enum err complete_segment(struct repair *r)
{
    struct segment *s = r->fresh;
    int64_t last = r->offset - 1, end = r->offset;
    bool stays_damaged =
        ranges_contain(log_damage(r->task.view), last) && !ranges_contain(&r->restored, last);
    enum err err = r->old ? copy_aborted(r) : E_OK;

    if (!r->fresh_differs && r->offset == r->old_end) {
        clean_swap_discard(s);
    } else {
        if (!err && s->last_end <= last && last - s->base <= INT32_MAX && !stays_damaged)
            err = write_filler(r, last, &end, 0);
        if (!err)
            err = segment_finish(s);
        if (!err)
            err = segment_sync(s);
        segment_files_close(s);
        *vector_add(r->heap, &r->written) = s;
    }
    r->fresh = r->old = NULL;
    return err;
}

static enum err write_next_batches(struct log_task *task)
{
    struct repair *r = repair_of(task);
    enum err err = r->fresh ? E_OK : begin_segment(r);

    if (!err)
        err = check_space(r);
    if (!err)
        err = r->old ? copy_own_batches(r) : E_EOF;
    if (err == E_EOF) {
        err = cross_gaps_until(r, r->old_end);
        if (!err || err == E_EOF)
            err = complete_segment(r);
    }
    return err == E_BUSY ? E_OK : err;
}

/* ---- work: swapping a segment in ---- */

/* Returns how many segments of `log` the next written one replaces, and sets *i to its place. */
static uint32_t find_place(const struct repair *r, const struct log *log, uint32_t *i)
{
    const struct segment *s = log_segment_at(log, r->written.v[0]->base);
    bool replaces = !s || s->base == r->written.v[0]->base; /* NULL: see align_first_segment() */

    *i = s ? log_segment_number(log, s) + !replaces : 0;
    return replaces;
}

static enum err seal_segment(struct log_task *task)
{
    return clean_swap_seal(repair_of(task)->written.v[0]);
}

static enum err install_segment(struct log_task *task)
{
    struct repair *r = repair_of(task);
    uint32_t i, n = find_place(r, task->view, &i);
    enum err err = clean_swap_install(task->view, i, n, r->written.v[0]);

    vector_remove(&r->written, 0, 1);
    return err;
}

static enum err discard_segments(struct log_task *task)
{
    struct repair *r = repair_of(task);

    if (r->fresh)
        clean_swap_discard(r->fresh);
    for (int i = 0; i < r->written.n; i++)
        clean_swap_discard(r->written.v[i]);
    return E_OK;
}

/* ---- on the log's loop ---- */

static enum err choose_next_step(struct log_task *task, enum err err);

static enum err on_discarded(struct log_task *task, enum err err)
{
    return repair_of(task)->err;
}

static enum err on_segment_installed(struct log_task *task, enum err err)
{
    if (!err && !log_task_is_stale(task))
        log_segment_at(task->log, repair_of(task)->installing)->suffix = "";
    log_removals_pass_home(task->view->env, task->view->dir);
    return choose_next_step(task, err);
}

static enum err splice_segment(struct log_task *task, enum err err)
{
    struct repair *r = repair_of(task);
    struct log *log = task->log;
    struct segment *fresh;
    uint32_t i, n;

    if (err || log_task_is_stale(task))
        return choose_next_step(task, err ? err : E_CANCELED);
    n = find_place(r, log, &i);
    if (n > 0)
        segment_free(log->segments[i]);
    fresh = segment_copy(log, r->written.v[0]);
    log_segments_splice(log, i, n, &fresh, 1);
    log->rewrites++;
    log->manifest.dirty = true;
    r->installing = fresh->base;
    return log_task_continue(task, install_segment, on_segment_installed);
}

/* The new segments lack the damaged bytes, so only weir-damage keeps readers from passing over them. If the pass has come across damage
 * that isn't in that file, nothing is swapped in. In a compacted log the batches before that damage haven't been merged, either. */
static bool has_found_more_damage(const struct repair *r)
{
    return r->task.view->manifest.dirty;
}

/* Once segments are being swapped in, a cancellation waits for all of them. */
static enum err choose_next_step(struct log_task *task, enum err err)
{
    struct repair *r = repair_of(task);
    bool is_over = !r->fresh && r->offset == r->old_end &&
                   (r->offset == r->end || !(is_damage_ahead(r) || is_trusting(&r->in_source)));
    bool may_swap = !r->fresh && (!r->compacted || (is_over && r->restored.n > 0));

    if (!err && may_swap && has_found_more_damage(r))
        err = E_CANCELED;
    if (!err && may_swap) {
        if (r->written.n > 0)
            return log_task_continue(task, seal_segment, splice_segment);
        ranges_add_all(&r->result, r->heap, &r->restored);
    }
    if (!err && !is_over && !task->canceled)
        return log_task_continue(task, write_next_batches, choose_next_step);
    r->err = err || is_over ? err : E_CANCELED;
    r->needs_piece = false;
    return log_task_continue(task, discard_segments, on_discarded);
}

static enum err begin_pass(struct log_task *task, enum err err)
{
    struct repair *r = repair_of(task);
    const struct log *log = task->log;

    if (err || task->canceled || !repair_is_prepared(log))
        return err ? err : E_CANCELED;
    log_task_view(task, 0, log->segments_n);
    ranges_add_all(&log_damage_edit(task->view)->ranges, r->heap, log_damage(log));
    task->view->manifest.dirty = false;
    r->compacted = log->config->cleanup_compact;
    r->own_compacted_below = clean_known_offset(log, r->options.compacted_below);
    r->offset = r->old_end = log->segments[0]->base;
    r->end = log_active(log)->base;
    return choose_next_step(task, E_OK);
}

struct repair *repair_new(struct log *log, const struct repair_options *options)
{
    struct repair *r = heap_alloc(log->env->heap, sizeof(*r));

    *r = (struct repair){.heap = log->env->heap,
                         .options = *options,
                         .in_source.sure_below = INT64_MAX,
                         .in_own.sure_below = INT64_MAX};
    for (int i = 0; i < 2; i++)
        r->codecs[i] = codec_cache_new(r->heap);
    bytes_init(&r->batch, r->heap);
    epochs_init(&r->epochs, r->heap);
    log_task_init(&r->task, log, "repairing", begin_pass);
    return r;
}

struct log_task *repair_task(struct repair *r)
{
    return &r->task;
}

bool repair_needs(const struct repair *r, int64_t *offset)
{
    *offset = r->offset;
    return r->needs_piece;
}

void repair_supply(struct repair *r, const struct repair_piece *piece)
{
    ASSERT(r->needs_piece && piece->end > r->offset);
    r->piece = *piece;
    r->needs_piece = false;
    r->is_source_behind = piece->kind == PIECE_LACKING && piece->end == INT64_MAX && !is_damage_ahead(r);
}

enum repair_obstacle repair_obstacle(const struct repair *r)
{
    return r->obstacle;
}

const struct ranges *repair_result(const struct repair *r)
{
    return &r->result;
}

void repair_drop(struct repair *r)
{
    ASSERT(!r->task.view);
    for (int i = 0; i < 2; i++)
        codec_cache_drop(r->codecs[i]);
    bytes_drop(&r->batch);
    epochs_drop(&r->epochs);
    vector_drop(r->heap, &r->in_source.open);
    vector_drop(r->heap, &r->in_own.open);
    vector_drop(r->heap, &r->written);
    vector_drop(r->heap, &r->restored);
    vector_drop(r->heap, &r->result);
    heap_free(r->heap, r);
}

/* ---- before and after the pass, on a lent log ---- */

static bool is_active_damaged(const struct log *log)
{
    return ranges_next(log_damage(log), log_active(log)->base).first < INT64_MAX;
}

bool repair_is_prepared(const struct log *log)
{
    return log_active(log) && !is_active_damaged(log) && !log->manifest.dirty;
}

enum err repair_prepare(struct log *log)
{
    enum err err = log->dir->offline ? E_KAFKA_STORAGE_ERROR : E_OK;

    if (!err && log_active(log) && is_active_damaged(log))
        err = log_roll_durably(log);
    if (!err && (err = log_damage_save(log)))
        err = log_handle_error(log, err, "repairing");
    return err;
}

enum err repair_finish(const struct repair *r, struct log *log)
{
    struct log_damage *state;
    enum err err = E_OK;

    if (log->dir->offline)
        return E_KAFKA_STORAGE_ERROR;
    if (r->result.n == 0 || log->truncations != r->task.truncations)
        return E_OK;
    epochs_merge(&log->epochs, &r->epochs);
    (void)epochs_truncate_end(&log->epochs, log->end);
    (void)epochs_truncate_start(&log->epochs, log->start);
    log->epochs_dirty = true;
    state = log_damage_edit(log);
    if (r->needs_reindex) {
        state->reindex_from = lower(state->reindex_from, r->compacted ? log->start : r->result.v[0].first);
        err = log_damage_save(log);
    }
    if (!err)
        err = log_reindex_repaired(log);
    if (err)
        return log_handle_error(log, err, "repairing");
    if (r->compacted)
        state->compact_from = lower(state->compact_from, r->result.v[0].first);
    for (int i = 0; i < r->result.n; i++)
        ranges_remove(&log_damage_edit(log)->ranges, r->heap, r->result.v[i]);
    for (uint32_t i = 0; i < log->segments_n; i++) /* found in a new segment meanwhile */
        for (const struct damage *d = log->segments[i]->damage; d; d = d->next)
            log_note_damage(log, (struct offset_range){d->first, d->last + 1});
    err = log_damage_save(log);
    log_assert_valid(log);
    return err ? log_handle_error(log, err, "repairing") : E_OK;
}
