#include "log/damage/scrub.h"
#include "base/whole_file.h"
#include "log/damage/abort_check.h"
#include "log/damage/damage.h"
#include "log/damage/scan.h"
#include "log/log_internal.h"
#include "log/recovery/recovery.h"
#include "log/segment/aborted.h"

enum { SCRUB_AHEAD = 256 << 10 };

/* A walk over a stretch. The rows of the indexes are read along with the batches. */
struct stretch {
    struct log_scrub *scrub;
    struct segment *s;
    struct segment_walk walk;
    int64_t first;            /* offset */
    uint32_t index_i, time_i; /* the next rows */
    int64_t indexed_at;       /* position of the last batch that had a row */
    int64_t indexed_end;      /* position after that batch; 0: no batch had a row yet */
    bool damaged;
};

/* ---- .index and .timeindex; E_MALFORMED: a row is wrong or missing ---- */

static void note_indexed_offset(struct log_scrub *scrub, int64_t offset)
{
    if (offset < INT64_MAX && offset > scrub->indexed_offset)
        scrub->indexed_offset = offset;
}

static enum err check_index_row(struct stretch *x, const struct batch_view *v, int64_t at)
{
    struct index_row row = {.offset = INT64_MAX, .at = INT64_MAX};
    enum err err = x->index_i < x->s->index_n ? index_get(x->s, x->index_i, &row) : E_OK;

    if (err)
        return err;
    note_indexed_offset(x->scrub, row.offset);
    if (row.at < x->indexed_end || (row.at > at && row.at < at + (int64_t)v->len))
        return E_MALFORMED;
    if (x->s->log->from_kafka && row.at <= at) /* segment_walk_row() checks where such a row begins */
        row.at = row.offset > v->last_offset ? at + (int64_t)v->len : at;
    if (row.offset > v->last_offset && row.at > at)
        return !x->scrub->active && at - x->indexed_at > segment_sparse_bytes(x->s) ? E_MALFORMED : E_OK;
    x->index_i++;
    x->indexed_at = at;
    x->indexed_end = at + (int64_t)v->len;
    return row.offset == v->last_offset && row.at == at ? E_OK : E_MALFORMED;
}

/* A row has the timestamp of its batch, and no batch before it has a larger one. */
static enum err check_time_row(struct stretch *x, const struct batch_view *v)
{
    struct time_row row = {.timestamp = INT64_MAX, .offset = INT64_MAX};
    enum err err = x->time_i < x->s->time_n ? time_get(x->s, x->time_i, &row) : E_OK;

    if (err)
        return err;
    note_indexed_offset(x->scrub, row.offset);
    if (row.offset > v->last_offset)
        return row.timestamp >= v->max_timestamp ? E_OK : E_MALFORMED;
    x->time_i++;
    return row.offset >= v->base_offset && row.timestamp == v->max_timestamp ? E_OK : E_MALFORMED;
}

/* A row that is left after the last batch can only be that of an append since the walk began. */
static enum err check_rows_left(struct stretch *x)
{
    struct index_row row = {.offset = INT64_MAX};
    struct time_row time = {.offset = INT64_MAX};
    const int64_t appended_from = x->scrub->active ? x->walk.next : INT64_MAX;
    enum err err = x->index_i < x->s->index_n ? index_get(x->s, x->index_i, &row) : E_OK;

    if (!err && x->time_i < x->s->time_n)
        err = time_get(x->s, x->time_i, &time);
    note_indexed_offset(x->scrub, row.offset);
    note_indexed_offset(x->scrub, time.offset);
    return !err && (row.offset < appended_from || time.offset < appended_from) ? E_MALFORMED : err;
}

static enum err seek_rows(struct stretch *x, int64_t offset)
{
    x->indexed_at = x->walk.at;
    return index_count_rows_below(x->s, offset, &x->index_i, &x->time_i);
}

/* Leaves an index that is wrong to log_reindex(). The walk goes on without it. */
static enum err defer_if_malformed(struct segment *s, enum err err, enum reindex what)
{
    if (err == E_MALFORMED)
        s->to_reindex |= (uint8_t)what;
    return err == E_MALFORMED ? E_OK : err;
}

/* ---- the walk, in the pool ---- */

static bool is_compacted(const struct stretch *x)
{
    return x->s->log->config->cleanup_compact || x->scrub->seen.compacted;
}

static bool has_passed_lost_offsets(const struct stretch *x)
{
    return x->damaged || (x->scrub->seen.end < x->scrub->next && !x->scrub->is_partial && !is_compacted(x));
}

/* The page cache may have the last good copy of a batch that is damaged on disk. Writing it back also makes
 * the disk replace a bad sector. Returns what segment_walk_batch() does. */
static enum err restore_from_cache(struct stretch *x, struct batch_view *v)
{
    struct segment_walk *w = &x->walk;
    struct log *view = x->s->log;
    int64_t at = w->at;
    struct slice batch;
    enum err err;

    cold_inspect(view, INSPECT_AS_READ);
    w->buf_len = 0;
    err = segment_walk_batch(w, v);
    w->buf_len = 0;
    cold_inspect(view, INSPECT_DISK);
    if (err)
        return err;
    batch = slice_of(v->p, v->len);
    if ((err = file_write(w->file, at, &batch, 1)) || (err = file_sync(&w->file, 1)))
        return err;
    TRACE(view->env->io, damage_restored, view->name, (long long)v->base_offset, (long long)v->last_offset,
          view->dir->path);
    ranges_add(&x->scrub->damage, view->env->heap, (struct offset_range){v->base_offset, v->last_offset + 1});
    x->scrub->restored = true;
    return E_OK;
}

/* E_EOF: the segment has ended. */
static enum err check_next_batch(struct stretch *x)
{
    int64_t at = x->walk.at;
    struct batch_view v;
    enum err err = segment_walk_batch(&x->walk, &v);

    if (err == E_CORRUPT_MESSAGE && x->s->log->env->cold.inspect == INSPECT_DISK)
        err = restore_from_cache(x, &v);
    err = segment_scan_count(&x->walk, &x->scrub->seen, err, &v);
    if (err == E_CORRUPT_MESSAGE) {
        x->damaged = true;
        return seek_rows(x, x->walk.next);
    }
    if (err == E_EOF && check_rows_left(x) != E_OK)
        x->s->to_reindex |= REINDEX_INDEXES;
    if (err)
        return err;
    if (x->s->unscanned && v.producer_id >= 0)
        abort_check_add(x->scrub->aborts, &v, is_compacted(x));
    err = check_index_row(x, &v, at);
    return err ? err : check_time_row(x, &v);
}

static enum err check_transactions(const struct stretch *x)
{
    const struct log_scrub *scrub = x->scrub;
    const struct offset_range offsets = {x->first, scrub->is_partial ? x->walk.next : x->s->log->end};
    const enum err err = abort_check_end_stretch(scrub->aborts, x->s, offsets, is_compacted(x));

    if (err || has_passed_lost_offsets(x))
        return err;
    if (!abort_check_has_seen_last_batches(scrub->aborts, offsets))
        return E_MALFORMED;
    return scrub->is_partial ? E_OK : abort_check_end_segment(scrub->aborts, x->s->log, is_compacted(x));
}

static enum err check_txn_index(const struct stretch *x)
{
    const struct log_scrub *scrub = x->scrub;

    if (x->s->unscanned)
        return check_transactions(x);
    return scrub->is_partial || x->s->damage || !scrub->check_aborts ? E_OK : aborted_verify(x->s);
}

static enum err walk_stretch(struct stretch *x)
{
    struct log_scrub *scrub = x->scrub;
    struct segment_walk *w = &x->walk;
    enum err err = defer_if_malformed(x->s, seek_rows(x, x->first), REINDEX_INDEXES);

    for (const int64_t began = w->at; !err && (w->at - began < scrub->max_bytes || w->at == x->s->size);) {
        int64_t at = w->at;

        err = defer_if_malformed(x->s, check_next_batch(x), REINDEX_INDEXES);
        if (w->next > scrub->next)
            scrub->bytes += w->at - at;
    }
    if (err && err != E_EOF)
        return err;
    scrub->is_partial = !err;
    if (err || w->next > scrub->next)
        scrub->next = err ? x->s->log->end : w->next;
    if (w->file)
        file_drop_differing_cache(w->file, w->at);
    return defer_if_malformed(x->s, check_txn_index(x), REINDEX_ABORTED);
}

/* Makes the next read of the file return what the disk has. E_MALFORMED: it is missing, or has a bad
 * sector. */
static enum err inspect_file(struct io *io, const char *path)
{
    uint8_t bytes[4096];
    size_t got = sizeof(bytes);
    int64_t at = 0;
    struct file *file;
    enum err err = file_open(io, path, 0, &file);

    if (err)
        return err == E_NOENT ? E_MALFORMED : err;
    for (; !err && got == sizeof(bytes); at += (int64_t)got)
        err = file_inspect(file, INSPECT_DISK, at, bytes, sizeof(bytes), &got);
    file_drop_differing_cache(file, at);
    file_unref(file);
    return err == E_IO ? E_MALFORMED : err;
}

static enum err load_saved_epochs(struct log_scrub *scrub)
{
    const struct log *view = scrub->task.view;
    char *dir = log_path(view), *path = path_join(view->env->heap, dir, EPOCHS_FILE);
    enum err err = inspect_file(view->env->io, path);

    if (!err)
        err = epochs_load(&scrub->saved_epochs, view->env->io, dir);
    heap_free(view->env->heap, path);
    heap_free(view->env->heap, dir);
    return err == E_NOENT || err == E_MALFORMED ? E_OK : err;
}

/* A checkpoint may have replaced the manifest since the view was made. Then it is only written once more. */
static enum err check_manifest(struct log_scrub *scrub)
{
    const struct log *view = scrub->task.view;
    char *dir = log_path(view), *path = manifest_path(view->env->heap, dir, view->manifest.tip.generation);
    struct manifest m = {.epochs.heap = view->env->heap};
    enum err err = inspect_file(view->env->io, path);

    if (!err)
        err = manifest_read(view->env->io, dir, view->manifest.tip.generation, &m);
    scrub->wrong_manifest = err || m.tip.manifest_crc != view->manifest.tip.manifest_crc;
    manifest_drop(&m);
    heap_free(view->env->heap, path);
    heap_free(view->env->heap, dir);
    return err == E_MALFORMED ? E_OK : err;
}

/* A disk may bring back files that were deleted. Such segments are removed, and such a manifest is replaced
 * by a higher generation. */
static enum err check_names(struct log_scrub *scrub)
{
    struct log *view = scrub->task.view;
    char *path = log_path(view);
    struct listing l;
    enum err err = listing_read(view->env->io, path, &l);

    scrub->found_generation = l.generation;
    for (int i = 0; i < l.segments.n && !err; i++) {
        struct segment *s = segment_new(view, l.segments.v[i].base, "");

        if (!ranges_contain(&scrub->bases, s->base))
            err = segment_remove_files(s);
        segment_free(s);
    }
    listing_drop(&l);
    heap_free(view->env->heap, path);
    return err;
}

static void drop_abort_check(struct log_scrub *scrub)
{
    abort_check_drop(scrub->aborts);
    scrub->aborts = NULL;
}

static enum err scrub_stretch(struct log_task *task)
{
    struct log_scrub *scrub = container_of(task, struct log_scrub, task);
    struct stretch x = {.scrub = scrub, .s = task->view->segments[0], .first = scrub->seen.end};
    int64_t most = min(scrub->max_bytes, x.s->size);
    size_t ahead = most < SCRUB_AHEAD ? (size_t)most : SCRUB_AHEAD;
    struct file *file;
    enum err err = log_restore_dir(task->view);

    if (!err && x.s->size == 0) /* for trim_file(): a walk opens no empty segment */
        err = segment_file(x.s, SEGMENT_LOG, &file);
    if (err || (err = segment_scan_open(&x.walk, x.s, &scrub->seen, ahead)))
        return err;
    err = walk_stretch(&x);
    if (scrub->aborts && (has_passed_lost_offsets(&x) || abort_check_is_full(scrub->aborts)))
        drop_abort_check(scrub);
    segment_walk_close(&x.walk);
    if (err || !scrub->is_first || (err = check_names(scrub)) || (err = check_manifest(scrub)))
        return err;
    return load_saved_epochs(scrub);
}

/* ---- on the log's loop ---- */

/* Gives an unscanned segment its row. The page cache has what was appended during the stretch; otherwise the
 * next stretch reads it. */
static void adopt_row(struct log_scrub *scrub, struct segment *s)
{
    struct manifest_row *seen = &scrub->seen;
    struct log_range cold = {0};

    if (seen->size < s->size && s->size - seen->size <= COLD_SCAN_MAX) {
        cold_begin(s->log);
        (void)!cold_end(s->log, segment_scan_to(s, seen, INT64_MAX), &cold);
        log_range_drop(&cold);
    }
    scrub->is_partial = seen->size < s->size;
    if (scrub->is_partial)
        return;
    seen->aborted_n = s->row.aborted_n;
    seen->aborted_crc = s->row.aborted_crc;
    s->row = *seen;
    segment_forget_rows_after(s, 0);
    s->unscanned = false;
    s->log->manifest.dirty = true;
    if (seen->compacted)
        log_set_compacted(s->log);
}

/* Cuts off what a file has after the bytes that have just matched. No other replica is needed for that. */
static enum err trim_file(struct segment *copy, enum segment_file kind, int64_t expected)
{
    struct file *file = copy->files[kind] ? copy->files[kind]->file : NULL;
    int64_t size = 0;
    enum err err = file ? file_size(file, &size) : E_OK;
    char *path;

    if (err || size <= expected)
        return err;
    path = segment_path(copy, kind, copy->suffix);
    TRACE(copy->log->env->io, log_junk, copy->log->name, path, (long long)expected, (long long)size);
    heap_free(copy->log->env->heap, path);
    copy->unsynced |= (uint8_t)(1u << kind);
    return file_resize(file, expected);
}

/* The task's last work. Without it a power cut would bring the junk back. */
static enum err sync_trimmed_files(struct log_task *task)
{
    return segment_sync(task->view->segments[0]);
}

static enum err end_trimming(struct log_task *task, enum err err)
{
    return err;
}

/* No offset leads to an empty active segment, but its files may have junk too. */
static bool is_at_empty_segment(const struct log *log, int64_t offset)
{
    return offset == log->end && log->segments_n > 0 && log_active(log)->base == offset;
}

/* Damage before the log's start is never repaired. */
static bool needs_repair(const struct segment *s)
{
    for (const struct damage *d = s->damage; d; d = d->next)
        if (d->last >= s->log->start)
            return true;
    return false;
}

static enum err save_progress(struct log_scrub *scrub)
{
    struct segment *copy = scrub->task.view->segments[0], *s = log_segment_at(scrub->task.log, copy->base);
    enum err err;

    if (s->unscanned && !scrub->is_partial)
        adopt_row(scrub, s);
    if (scrub->is_partial) {
        segment_scans(s)->scrubbed = scrub->seen;
        s->scans->scrub_next = scrub->next;
        return E_OK;
    }
    segment_scans_drop(s);
    scrub->is_partial = !scrub->active && is_at_empty_segment(s->log, scrub->next);
    if (needs_repair(copy) || s->preallocated)
        return E_OK;
    err = trim_file(copy, SEGMENT_LOG, s->size);
    if (!err && !copy->damage)
        err = trim_file(copy, SEGMENT_ABORTED, (int64_t)s->row.aborted_n * ABORTED_ROW);
    return err || !copy->unsynced ? err : log_task_continue(&scrub->task, sync_trimmed_files, end_trimming);
}

/* Leaves the check where the next stretch finds it. */
static void pass_abort_check_on(struct log_scrub *scrub)
{
    struct segment *s = log_segment_at(scrub->task.log, scrub->next);

    if (!s || !s->unscanned)
        return;
    abort_check_drop(segment_scans(s)->aborts);
    s->scans->aborts = scrub->aborts;
    s->scans->aborts_end = scrub->is_partial ? scrub->seen.end : scrub->next;
    scrub->aborts = NULL;
}

static struct abort_check *take_abort_check(struct segment *s, int64_t offset)
{
    struct abort_check *c = segment_scans(s)->aborts;

    if (!c || s->scans->aborts_end != offset)
        return abort_check_new(s->log, offset);
    s->scans->aborts = NULL;
    return c;
}

/* A stretch that was read counts, even if the task was canceled meanwhile. */
static enum err end_stretch(struct log_task *task, enum err err)
{
    struct log_scrub *scrub = container_of(task, struct log_scrub, task);
    const struct log *view = task->view;
    bool is_stale = log_task_is_stale(task);

    if (!is_stale && !err && scrub->is_first && !epochs_are_equal(&scrub->saved_epochs, &task->log->epochs))
        task->log->epochs_dirty = true;
    task->log->manifest.dirty |= scrub->wrong_manifest;
    if (scrub->found_generation > task->log->manifest.generation)
        task->log->manifest.generation = scrub->found_generation;
    vector_drop(view->env->heap, &scrub->bases);
    epochs_drop(&scrub->saved_epochs);
    if (!is_stale && !err)
        pass_abort_check_on(scrub);
    drop_abort_check(scrub);
    if (is_stale)
        return E_CANCELED;
    ranges_add_all(&scrub->damage, view->env->heap, log_damage(view));
    scrub->bytes_read = (int64_t)view->env->cold.peeked;
    if (scrub->indexed_offset >= task->log->end) /* the walk took it for the row of a later append */
        view->segments[0]->to_reindex |= REINDEX_INDEXES;
    scrub->wrong_index = view->segments[0]->to_reindex != 0;
    return err ? err : save_progress(scrub);
}

/* Returns NULL if there is nothing to scrub. An unscanned segment needs its row even if it lies before the
 * log's start. A log whose records are all deleted still has a manifest, and a file for the next append. */
static struct segment *choose_segment(struct log_scrub *scrub)
{
    const struct log *log = scrub->task.log;
    struct segment *s = log_segment_at(log, scrub->next);

    if (s && s->unscanned)
        return s;
    scrub->next = max(scrub->next, log->start);
    if (is_at_empty_segment(log, scrub->next) || (log->start == log->end && log->segments_n > 0))
        return log_active(log);
    return scrub->next < log->end ? log_segment_at(log, scrub->next) : NULL;
}

static void list_bases(const struct log *log, struct ranges *bases)
{
    for (uint32_t i = 0; i < log->segments_n; i++)
        ranges_add(bases, log->env->heap,
                   (struct offset_range){log->segments[i]->base, log->segments[i]->base + 1});
    ranges_add(bases, log->env->heap, (struct offset_range){log->end, INT64_MAX});
}

static enum err begin_stretch(struct log_task *task, enum err err)
{
    struct log_scrub *scrub = container_of(task, struct log_scrub, task);
    const struct log *log = task->log;
    const int64_t offset = scrub->next;
    struct segment *s;

    if (err || task->canceled)
        return err ? err : E_CANCELED;
    if (!(s = choose_segment(scrub))) {
        scrub->next = log->end;
        return E_OK;
    }
    scrub->seen = manifest_row_empty(s->base);
    if (offset > 0 && s->scans && segment_scans(s)->scrub_next == offset)
        scrub->seen = s->scans->scrubbed;
    if (s->unscanned) {
        const struct offset_range rest = {scrub->seen.end, log_segment_end(log, log_segment_number(log, s))};

        scrub->aborts = take_abort_check(s, rest.first);
        abort_check_note_producers(scrub->aborts, log, rest);
    }
    (void)!segment_tail_write(s); /* these index rows may lead past damage */
    scrub->active = s == log_active(log);
    scrub->is_first = scrub->next == log->start;
    if (scrub->is_first)
        list_bases(log, &scrub->bases);
    scrub->check_aborts = log_damage(log)->n == 0 && !log_awaits_reindex(log);
    log_task_view(task, log_segment_number(log, s), 1);
    cold_inspect(task->view, scrub->active && log->recovered < log->end ? INSPECT_AS_READ : INSPECT_DISK);
    return log_task_continue(task, scrub_stretch, end_stretch);
}

void log_scrub_init(struct log_scrub *s, struct log *log, int64_t offset, int64_t max_bytes)
{
    *s = (struct log_scrub){.next = offset, .max_bytes = max_bytes, .indexed_offset = -1};
    epochs_init(&s->saved_epochs, log->env->heap);
    log_task_init(&s->task, log, "scrubbing", begin_stretch);
}

int64_t log_scrub_bytes_left(const struct log *log, int64_t offset)
{
    int64_t bytes = log_size(log);

    for (uint32_t i = 0; i < log->segments_n && log->segments[i]->base < offset; i++) {
        const struct segment *s = log->segments[i];
        int64_t end = log_segment_end(log, i);

        bytes -= offset >= end
                     ? s->size
                     : (int64_t)((double)s->size * (double)(offset - s->base) / (double)(end - s->base));
    }
    return bytes;
}

static const struct segment *first_unscanned(const struct log *log)
{
    for (uint32_t i = 0; i < log->segments_n && !log_is_verified(log); i++)
        if (log->segments[i]->unscanned)
            return log->segments[i];
    return NULL;
}

bool log_is_scanned(const struct log *log)
{
    return !log_is_lent(log) && !first_unscanned(log);
}

int64_t log_scrub_urgent_offset(const struct log *log)
{
    const struct segment *s = first_unscanned(log);

    s = s ? s : log_segment_at(log, log->end - 1);
    return s ? s->base : log->end;
}

struct offset_range log_missing_start(const struct log *log)
{
    struct offset_range missing = {log_start(log), log_start(log)};

    for (int64_t at = missing.first; !log_is_lent(log) && log_damage(log)->n > 0 && at < log->end;) {
        const struct segment *s = log_segment_at(log, at);

        if (ranges_contain(log_damage(log), at))
            at = missing.end = ranges_next(log_damage(log), at).end;
        else if (s && at >= s->row.end)
            at = log_segment_end(log, log_segment_number(log, s));
        else
            break;
    }
    return missing;
}
