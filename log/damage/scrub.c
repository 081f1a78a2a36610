#include "log/damage/scrub.h"
#include "base/whole_file.h"
#include "log/damage/abort_check.h"
#include "log/damage/damage.h"
#include "log/damage/scan.h"
#include "log/log_internal.h"
#include "log/recovery/recovery.h"
#include "log/segment/aborted.h"

enum { SCRUB_AHEAD = 256 << 10 }; /* the largest read-ahead */

/* The walk over one stretch. The rows of both indexes are read along with the batches. */
struct stretch_check {
    struct log_scrub *scrub;
    struct segment *segment; /* the view's copy of the segment */
    struct segment_walk walk;
    int64_t first;            /* the offset at which the stretch begins */
    uint32_t index_i, time_i; /* the next rows of .index and of .timeindex */
    int64_t indexed_at;       /* the file position of the last batch that had a row in .index */
    int64_t indexed_end;      /* the position after that batch; 0 if no batch has had a row yet */
    bool damaged;             /* the walk has skipped a damaged part */
};

static struct log_scrub *scrub_of(struct log_task *task)
{
    return container_of(task, struct log_scrub, task);
}

static enum err begin_stretch(struct log_task *task, enum err err);
static enum err scrub_stretch(struct log_task *task);
static enum err end_stretch(struct log_task *task, enum err err);
static enum err save_progress(struct log_scrub *scrub);
static enum err sync_trimmed_files(struct log_task *task);
static enum err end_trimming(struct log_task *task, enum err err);

/* ---- 1. on the log's loop: choosing the stretch ---- */

void log_scrub_init(struct log_scrub *s, struct log *log, int64_t offset, int64_t max_bytes)
{
    *s = (struct log_scrub){.next = offset, .max_bytes = max_bytes, .indexed_offset = -1};
    epochs_init(&s->saved_epochs, log->env->heap);
    log_task_init(&s->task, log, "scrubbing", begin_stretch);
}

/* True if the log's active segment is empty, and begins at `offset`. No offset of a record leads to that
 * segment, but its files may have junk too. */
static bool is_at_empty_segment(const struct log *log, int64_t offset)
{
    return offset == log->end && log->segments_n > 0 && log_active(log)->base == offset;
}

/* Returns the segment of the stretch that begins at scrub->next, or NULL if there is nothing to scrub. It may
 * raise scrub->next to the log's start offset. */
static struct segment *choose_segment(struct log_scrub *scrub)
{
    const struct log *log = scrub->task.log;
    struct segment *s = log_segment_at(log, scrub->next);

    if (s && s->unscanned) /* such a segment needs its row even if it lies before the log's start offset */
        return s;
    scrub->next = max(scrub->next, log->start);

    /* A log whose records are all deleted still has a manifest, and a file for the next append. */
    const bool is_all_deleted = log->start == log->end && log->segments_n > 0;
    if (is_all_deleted || is_at_empty_segment(log, scrub->next))
        return log_active(log);
    return scrub->next < log->end ? log_segment_at(log, scrub->next) : NULL;
}

/* Fills `bases` with the offsets at which the log has a segment, or may begin one while the task runs. */
static void list_bases(const struct log *log, struct ranges *bases)
{
    for (uint32_t i = 0; i < log->segments_n; i++)
        ranges_add(bases, log->env->heap,
                   (struct offset_range){log->segments[i]->base, log->segments[i]->base + 1});
    ranges_add(bases, log->env->heap, (struct offset_range){log->end, INT64_MAX});
}

/* Returns the check of transactions that the previous stretch has left at `offset`, or else a new check. */
static struct abort_check *take_abort_check(struct segment *s, int64_t offset)
{
    struct abort_check *c = segment_scans(s)->aborts;

    if (!c || s->scans->aborts_end != offset)
        return abort_check_new(s->log, offset);
    s->scans->aborts = NULL;
    return c;
}

/* The task's first step. It chooses the segment, and copies all that the task's thread needs to know of the
 * log. */
static enum err begin_stretch(struct log_task *task, enum err err)
{
    struct log_scrub *scrub = scrub_of(task);
    const struct log *log = task->log;
    const int64_t offset = scrub->next;

    if (err)
        return err;
    if (task->canceled)
        return E_CANCELED;

    struct segment *s = choose_segment(scrub);
    if (!s) {
        scrub->next = log->end;
        return E_OK;
    }

    /* The segment's checksum needs all its batches. So any other stretch goes back to the segment's start. */
    const bool continues_last_stretch = offset > 0 && s->scans && segment_scans(s)->scrub_next == offset;
    scrub->seen = continues_last_stretch ? s->scans->scrubbed : manifest_row_empty(s->base);
    if (s->unscanned) {
        const struct offset_range rest = {scrub->seen.end, log_segment_end(log, log_segment_number(log, s))};

        scrub->aborts = take_abort_check(s, rest.first);
        abort_check_note_producers(scrub->aborts, log, rest);
    }
    (void)segment_tail_write(s); /* the view needs the index rows from memory, which may lead past damage */
    scrub->active = s == log_active(log);
    scrub->is_first = scrub->next == log->start;
    if (scrub->is_first)
        list_bases(log, &scrub->bases);
    scrub->check_aborts = log_damage(log)->n == 0 && !log_awaits_reindex(log);
    log_task_view(task, log_segment_number(log, s), 1);

    /* Appends would have to wait for a read that bypasses the page cache. */
    const bool is_growing = scrub->active && log->recovered < log->end;
    cold_inspect(task->view, is_growing ? INSPECT_AS_READ : INSPECT_DISK);
    return log_task_continue(task, scrub_stretch, end_stretch);
}

/* ---- 2. on the task's thread: the indexes. These functions return E_MALFORMED for a wrong or missing row ---- */

/* Remembers the highest offset in an index row. A row beyond the stretch may be that of a later append, which
 * only the log's loop can tell: see end_stretch(). INT64_MAX stands for no row. */
static void note_indexed_offset(struct log_scrub *scrub, int64_t offset)
{
    if (offset < INT64_MAX)
        scrub->indexed_offset = max(scrub->indexed_offset, offset);
}

/* Compares the next row of .index with `v`, the batch at the file position `at`. The row must describe either
 * that batch, and is then used up, or a later one. */
static enum err check_index_row(struct stretch_check *check, const struct batch_view *v, int64_t at)
{
    const int64_t end = at + (int64_t)v->len;
    struct index_row row = {.offset = INT64_MAX, .at = INT64_MAX};
    enum err err = E_OK;

    if (check->index_i < check->segment->index_n)
        err = index_get(check->segment, check->index_i, &row);
    if (err)
        return err;
    note_indexed_offset(check->scrub, row.offset);

    const bool points_back = row.at < check->indexed_end;
    const bool points_into_batch = row.at > at && row.at < end;
    if (points_back || points_into_batch)
        return E_MALFORMED;
    /* A row of Kafka's coarse indexes (segment.h) points before the batch with its offset, so here only its
     * offset counts. segment_walk_row() checks where such a row begins. */
    if (check->segment->log->from_kafka && row.at <= at)
        row.at = row.offset > v->last_offset ? end : at;
    if (row.offset > v->last_offset && row.at > at) { /* the row is a later batch's */
        /* The last rows of an active segment may still be in memory. */
        const bool is_too_sparse =
            !check->scrub->active && at - check->indexed_at > segment_sparse_bytes(check->segment);

        return is_too_sparse ? E_MALFORMED : E_OK;
    }
    check->index_i++;
    check->indexed_at = at;
    check->indexed_end = end;
    return row.offset == v->last_offset && row.at == at ? E_OK : E_MALFORMED;
}

/* Compares the next row of .timeindex with the batch `v`. A row has the timestamp of its batch, and no
 * earlier batch has a larger timestamp. */
static enum err check_time_row(struct stretch_check *check, const struct batch_view *v)
{
    struct time_row row = {.timestamp = INT64_MAX, .offset = INT64_MAX};
    enum err err = E_OK;

    if (check->time_i < check->segment->time_n)
        err = time_get(check->segment, check->time_i, &row);
    if (err)
        return err;
    note_indexed_offset(check->scrub, row.offset);
    if (row.offset > v->last_offset) /* the row is a later batch's */
        return row.timestamp >= v->max_timestamp ? E_OK : E_MALFORMED;
    check->time_i++;
    return row.offset >= v->base_offset && row.timestamp == v->max_timestamp ? E_OK : E_MALFORMED;
}

/* Checks that no index row is left after the segment's last batch. Only the active segment may have such a
 * row, from an append since the walk began. */
static enum err check_rows_left(struct stretch_check *check)
{
    struct index_row row = {.offset = INT64_MAX};
    struct time_row time = {.offset = INT64_MAX};
    const int64_t appended_from = check->scrub->active ? check->walk.next : INT64_MAX;
    enum err err = E_OK;

    if (check->index_i < check->segment->index_n)
        err = index_get(check->segment, check->index_i, &row);
    if (!err && check->time_i < check->segment->time_n)
        err = time_get(check->segment, check->time_i, &time);
    note_indexed_offset(check->scrub, row.offset);
    note_indexed_offset(check->scrub, time.offset);
    if (err)
        return err;
    return min(row.offset, time.offset) < appended_from ? E_MALFORMED : E_OK;
}

/* Makes the rows for `offset`, where the walk is now, the next ones to compare. */
static enum err seek_rows(struct stretch_check *check, int64_t offset)
{
    check->indexed_at = check->walk.at;
    return index_count_rows_below(check->segment, offset, &check->index_i, &check->time_i);
}

/* If `err` says that an index is wrong, leaves the rebuild of `what` to log_reindex(), and returns E_OK, so
 * that the scrub goes on. */
static enum err defer_if_malformed(struct segment *s, enum err err, enum reindex what)
{
    if (err != E_MALFORMED)
        return err;
    s->to_reindex |= (uint8_t)what;
    return E_OK;
}

/* ---- the batches and the transactions ---- */

static bool is_compacted(const struct stretch_check *check)
{
    return check->segment->log->config->cleanup_compact || check->scrub->seen.compacted;
}

/* True if the walk has passed offsets whose batches are lost. The check of transactions can then confirm
 * nothing more, because those batches may have begun or ended any transaction. */
static bool has_passed_lost_offsets(const struct stretch_check *check)
{
    const bool ends_with_gap = !check->scrub->is_partial && check->scrub->seen.end < check->scrub->next;

    if (check->damaged)
        return true;
    return ends_with_gap && !is_compacted(check);
}

/* Reads the walk's next batch, which is damaged on the disk, from the page cache, and writes it back. The
 * page cache may have the last good copy, and the write also makes the disk replace a bad sector. The results
 * are those of segment_walk_batch(). */
static enum err restore_from_cache(struct stretch_check *check, struct batch_view *v)
{
    struct segment_walk *w = &check->walk;
    struct log *view = check->segment->log;
    const int64_t at = w->at;

    /* Empty the walk's buffer each time that the way of reading changes. */
    cold_inspect(view, INSPECT_AS_READ);
    w->buf_len = 0;

    enum err err = segment_walk_batch(w, v);
    w->buf_len = 0;
    cold_inspect(view, INSPECT_DISK);
    if (err)
        return err;

    const struct slice batch = slice_of(v->p, v->len);
    err = file_write(w->file, at, &batch, 1);
    if (!err)
        err = file_sync(&w->file, 1);
    if (err)
        return err;
    TRACE(view->env->io, damage_restored, view->name, (long long)v->base_offset, (long long)v->last_offset,
          view->dir->path);
    ranges_add(&check->scrub->damage, view->env->heap,
               (struct offset_range){v->base_offset, v->last_offset + 1});
    check->scrub->restored = true;
    return E_OK;
}

/* Checks the walk's next batch and its index rows, or records and skips a damaged part. Returns E_EOF at the
 * segment's end, and E_MALFORMED if an index is wrong. */
static enum err check_next_batch(struct stretch_check *check)
{
    int64_t at = check->walk.at;
    struct batch_view v;
    enum err err = segment_walk_batch(&check->walk, &v);

    if (err == E_CORRUPT_MESSAGE && check->segment->log->env->cold.inspect == INSPECT_DISK)
        err = restore_from_cache(check, &v);
    err = segment_scan_count(&check->walk, &check->scrub->seen, err, &v);
    if (err == E_CORRUPT_MESSAGE) {
        check->damaged = true;
        return seek_rows(check, check->walk.next);
    }
    if (err == E_EOF && check_rows_left(check) != E_OK)
        check->segment->to_reindex |= REINDEX_INDEXES;
    if (err)
        return err;
    if (check->segment->unscanned && v.producer_id >= 0)
        abort_check_add(check->scrub->aborts, &v, is_compacted(check));
    err = check_index_row(check, &v, at);
    return err ? err : check_time_row(check, &v);
}

/* Compares the transactions that the stretch has shown with .txnindex and the producer state (abort_check.h).
 * Returns E_MALFORMED if they differ. */
static enum err check_transactions(const struct stretch_check *check)
{
    const struct log_scrub *scrub = check->scrub;
    const struct offset_range offsets = {check->first,
                                         scrub->is_partial ? check->walk.next : check->segment->log->end};
    const enum err err = abort_check_end_stretch(scrub->aborts, check->segment, offsets, is_compacted(check));

    if (err || has_passed_lost_offsets(check))
        return err;
    if (!abort_check_has_seen_last_batches(scrub->aborts, offsets))
        return E_MALFORMED;
    if (scrub->is_partial)
        return E_OK;
    return abort_check_end_segment(scrub->aborts, check->segment->log, is_compacted(check));
}

/* Checks .txnindex after a stretch. If the manifest has that file's CRC, one comparison at the segment's end
 * is enough. */
static enum err check_txn_index(const struct stretch_check *check)
{
    const struct log_scrub *scrub = check->scrub;

    if (check->segment->unscanned)
        return check_transactions(check);
    if (scrub->is_partial || check->segment->damage || !scrub->check_aborts)
        return E_OK;
    return aborted_verify(check->segment);
}

/* Checks about scrub->max_bytes of batches, and sets scrub->next and scrub->is_partial. The walk may begin
 * before scrub->next, if the scrub had to go back to the segment's start. */
static enum err walk_stretch(struct stretch_check *check)
{
    struct log_scrub *scrub = check->scrub;
    struct segment_walk *w = &check->walk;
    const int64_t began = w->at;
    enum err err = defer_if_malformed(check->segment, seek_rows(check, check->first), REINDEX_INDEXES);

    while (!err) {
        const int64_t at = w->at;

        /* At the segment's end, one more call compares the segment with its row, and needs no stretch of its
         * own. */
        if (at - began >= scrub->max_bytes && at != check->segment->size)
            break;
        err = defer_if_malformed(check->segment, check_next_batch(check), REINDEX_INDEXES);
        if (w->next > scrub->next)
            scrub->bytes += w->at - at;
    }
    if (err && err != E_EOF)
        return err;
    scrub->is_partial = err != E_EOF;
    scrub->next = scrub->is_partial ? max(scrub->next, w->next) : check->segment->log->end;
    if (w->file)
        file_drop_differing_cache(w->file, w->at);
    return defer_if_malformed(check->segment, check_txn_index(check), REINDEX_ABORTED);
}

/* True if the next stretch can continue this stretch's check of transactions. */
static bool can_check_continue(const struct stretch_check *check)
{
    return !has_passed_lost_offsets(check) && !abort_check_is_full(check->scrub->aborts);
}

static void drop_abort_check(struct log_scrub *scrub)
{
    abort_check_drop(scrub->aborts);
    scrub->aborts = NULL;
}

/* ---- the log's other files, and the whole step ---- */

/* Makes the next read of a small file return what the disk has, by dropping a page cache that differs.
 * Returns E_MALFORMED if the file is missing, or has a bad sector. */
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

/* Looks for files that were deleted, and that a bad disk has brought back. It removes the files of such
 * segments. It also notes the newest manifest's generation, so that the next manifest gets a higher one. */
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

/* Sets scrub->wrong_manifest if the disk doesn't have the manifest that the log has last written. A
 * checkpoint may have replaced that manifest since the view was made. The only harm then is that the manifest
 * is written once more. */
static enum err check_manifest(struct log_scrub *scrub)
{
    const struct log *view = scrub->task.view;
    char *dir = log_path(view);
    char *path = manifest_path(view->env->heap, dir, view->manifest.tip.generation);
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

/* Loads leader-epoch-checkpoint as the disk has it. end_stretch() compares the result with the log's
 * epochs. */
static enum err load_saved_epochs(struct log_scrub *scrub)
{
    const struct log *view = scrub->task.view;
    char *dir = log_path(view);
    char *path = path_join(view->env->heap, dir, EPOCHS_FILE);
    enum err err = inspect_file(view->env->io, path);

    if (!err)
        err = epochs_load(&scrub->saved_epochs, view->env->io, dir);
    heap_free(view->env->heap, path);
    heap_free(view->env->heap, dir);
    return err == E_NOENT || err == E_MALFORMED ? E_OK : err;
}

/* On the task's thread: checks one stretch. The log's first stretch also checks the log's other files. */
static enum err scrub_stretch(struct log_task *task)
{
    struct log_scrub *scrub = scrub_of(task);
    struct stretch_check check = {
        .scrub = scrub, .segment = task->view->segments[0], .first = scrub->seen.end};
    const size_t ahead = (size_t)min(min(scrub->max_bytes, check.segment->size), SCRUB_AHEAD);
    struct file *file;
    enum err err = log_restore_dir(task->view);

    /* A walk doesn't open the file of an empty segment, but trim_file() needs that file. */
    if (!err && check.segment->size == 0)
        err = segment_file(check.segment, SEGMENT_LOG, &file);
    if (!err)
        err = segment_scan_open(&check.walk, check.segment, &scrub->seen, ahead);
    if (err)
        return err;
    err = walk_stretch(&check);
    if (scrub->aborts && !can_check_continue(&check))
        drop_abort_check(scrub);
    segment_walk_close(&check.walk);
    if (err || !scrub->is_first)
        return err;
    err = check_names(scrub);
    if (!err)
        err = check_manifest(scrub);
    return err ? err : load_saved_epochs(scrub);
}

/* ---- 3. on the log's loop: taking the results ---- */

/* Stores the check of transactions in the segment of the next stretch, if that stretch will need it. */
static void store_abort_check(struct log_scrub *scrub)
{
    struct segment *s = log_segment_at(scrub->task.log, scrub->next);

    if (!s || !s->unscanned)
        return;
    abort_check_drop(segment_scans(s)->aborts);
    s->scans->aborts = scrub->aborts;
    s->scans->aborts_end = scrub->is_partial ? scrub->seen.end : scrub->next;
    scrub->aborts = NULL;
}

/* Takes the results of the stretch to the log. A stretch that was read counts even if the task was canceled
 * meanwhile, but not if the log was truncated. */
static enum err end_stretch(struct log_task *task, enum err err)
{
    struct log_scrub *scrub = scrub_of(task);
    struct log *log = task->log;
    const struct log *view = task->view;
    const bool is_stale = log_task_is_stale(task);
    const bool has_succeeded = !is_stale && !err;

    /* The next full sync rewrites the small files that were found wrong. */
    if (has_succeeded && scrub->is_first && !epochs_are_equal(&scrub->saved_epochs, &log->epochs))
        log->epochs_dirty = true;
    log->manifest.dirty |= scrub->wrong_manifest;
    log->manifest.generation = max(log->manifest.generation, scrub->found_generation);
    vector_drop(view->env->heap, &scrub->bases);
    epochs_drop(&scrub->saved_epochs);
    if (has_succeeded)
        store_abort_check(scrub);
    drop_abort_check(scrub);
    if (is_stale)
        return E_CANCELED;
    ranges_add_all(&scrub->damage, view->env->heap, log_damage(view));
    scrub->bytes_read = (int64_t)view->env->cold.peeked;
    /* The walk has taken a row beyond its batches for that of a later append. But no such append has come. */
    if (scrub->indexed_offset >= log->end)
        view->segments[0]->to_reindex |= REINDEX_INDEXES;
    scrub->wrong_index = view->segments[0]->to_reindex != 0;
    return err ? err : save_progress(scrub);
}

/* Gives the unscanned segment `s` the row that the scrub has computed. If the segment has grown during the
 * stretch, the new batches are scanned here, from the page cache. If that isn't possible, another stretch has
 * to read them. */
static void adopt_row(struct log_scrub *scrub, struct segment *s)
{
    struct manifest_row *seen = &scrub->seen;
    struct log_range cold = {0};

    if (seen->size < s->size && s->size - seen->size <= COLD_SCAN_MAX) {
        cold_begin(s->log);
        (void)cold_end(s->log, segment_scan_to(s, seen, INT64_MAX), &cold);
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

/* True if a repair will replace the segment. Damage before the log's start offset is never repaired. */
static bool needs_repair(const struct segment *s)
{
    for (const struct damage *d = s->damage; d; d = d->next)
        if (d->last >= s->log->start)
            return true;
    return false;
}

/* Cuts off the junk that a file of the view's segment `copy` has after its `expected` bytes, which have just
 * matched. No other replica is needed for that. A file that the scrub hasn't opened is left alone. */
static enum err trim_file(struct segment *copy, enum segment_file kind, int64_t expected)
{
    if (!copy->files[kind])
        return E_OK;

    struct file *file = copy->files[kind]->file;
    int64_t size = 0;
    const enum err err = file_size(file, &size);
    if (err || size <= expected)
        return err;

    char *path = segment_path(copy, kind, copy->suffix);
    TRACE(copy->log->env->io, log_junk, copy->log->name, path, (long long)expected, (long long)size);
    heap_free(copy->log->env->heap, path);
    copy->unsynced |= (uint8_t)(1u << kind);
    return file_resize(file, expected);
}

/* Stores in the segment where the next stretch continues. If the segment is done, it cuts junk off the
 * segment's files instead. */
static enum err save_progress(struct log_scrub *scrub)
{
    struct segment *copy = scrub->task.view->segments[0];
    struct segment *s = log_segment_at(scrub->task.log, copy->base);

    if (s->unscanned && !scrub->is_partial)
        adopt_row(scrub, s);
    if (scrub->is_partial) {
        segment_scans(s)->scrubbed = scrub->seen;
        s->scans->scrub_next = scrub->next;
        return E_OK;
    }
    segment_scans_drop(s);
    scrub->is_partial = !scrub->active && is_at_empty_segment(s->log, scrub->next);
    /* A repair may still need all bytes of the file, and preallocated space is no junk. */
    if (needs_repair(copy) || s->preallocated)
        return E_OK;

    enum err err = trim_file(copy, SEGMENT_LOG, s->size);
    if (!err && !copy->damage)
        err = trim_file(copy, SEGMENT_ABORTED, (int64_t)s->row.aborted_n * ABORTED_ROW);
    if (err || !copy->unsynced)
        return err;
    return log_task_continue(&scrub->task, sync_trimmed_files, end_trimming);
}

/* On the task's thread: syncs the files that trim_file() has cut. Otherwise a power cut would bring the junk
 * back. */
static enum err sync_trimmed_files(struct log_task *task)
{
    return segment_sync(task->view->segments[0]);
}

static enum err end_trimming(struct log_task *task, enum err err)
{
    return err;
}

/* ---- questions about a log ---- */

int64_t log_scrub_bytes_left(const struct log *log, int64_t offset)
{
    int64_t bytes = log_size(log);

    for (uint32_t i = 0; i < log->segments_n && log->segments[i]->base < offset; i++) {
        const struct segment *s = log->segments[i];
        const int64_t end = log_segment_end(log, i);

        if (offset >= end)
            bytes -= s->size;
        else /* assume that all offsets of the segment have the same size */
            bytes -= (int64_t)((double)s->size * (double)(offset - s->base) / (double)(end - s->base));
    }
    return bytes;
}

static const struct segment *first_unscanned(const struct log *log)
{
    if (log_is_verified(log)) /* only an unverified log has unscanned segments */
        return NULL;
    for (uint32_t i = 0; i < log->segments_n; i++)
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

    if (!s)
        s = log_segment_at(log, log->end - 1);
    return s ? s->base : log->end;
}

struct offset_range log_missing_start(const struct log *log)
{
    struct offset_range missing = {log_start(log), log_start(log)};

    if (log_is_lent(log) || log_damage(log)->n == 0)
        return missing;
    for (int64_t offset = missing.first; offset < log->end;) {
        const struct segment *s = log_segment_at(log, offset);

        if (ranges_contain(log_damage(log), offset)) {
            missing.end = ranges_next(log_damage(log), offset).end;
            offset = missing.end;
        } else if (s && offset >= s->row.end) { /* a gap counts only if more damage follows it */
            offset = log_segment_end(log, log_segment_number(log, s));
        } else {
            break;
        }
    }
    return missing;
}
