#include "log/manifest.h"
#include "base/check.h"
#include "base/cover.h"
#include "base/whole_file.h"
#include "log/damage/damage.h"
#include "log/log_internal.h"
#include "log/manifest_file.h"
#include "log/task.h"
#include "proto/bigend.h"

/* ---- rows ---- */

uint32_t batch_digest(const struct batch_view *header)
{
    uint8_t uncovered[12];

    put_be64(uncovered, (uint64_t)header->base_offset);
    put_be32(uncovered + 8, (uint32_t)header->leader_epoch);
    return crc32c(header->crc, uncovered, sizeof(uncovered));
}

struct manifest_row manifest_row_empty(int64_t base)
{
    return (struct manifest_row){.base = base, .end = base, .max_timestamp = -1};
}

/* Builds a batch's header from its parsed fields, in the layout of proto/batch.h. The original bytes can't
 * serve: they may not be in memory, and an append sets the offset and the leader epoch only in the view. */
static void encode_header(const struct batch_view *v, uint8_t head[BATCH_HEAD])
{
    put_be64(head, (uint64_t)v->base_offset);
    put_be32(head + 8, (uint32_t)(v->len - BATCH_PREFIX));
    put_be32(head + 12, (uint32_t)v->leader_epoch);
    head[BATCH_MAGIC_AT] = 2;
    put_be32(head + 17, v->crc);
    put_be16(head + 21, v->attributes);
    put_be32(head + 23, (uint32_t)v->last_offset_delta);
    put_be64(head + 27, (uint64_t)v->base_timestamp);
    put_be64(head + 35, (uint64_t)v->max_timestamp);
    put_be64(head + 43, (uint64_t)v->producer_id);
    put_be16(head + 51, (uint16_t)v->producer_epoch);
    put_be32(head + 53, (uint32_t)v->base_sequence);
    put_be32(head + 57, (uint32_t)v->count);
}

bool batch_shows_gap(const struct batch_view *header, int64_t end)
{
    return header->base_offset != end || header->count - 1 != header->last_offset_delta;
}

void manifest_row_add(struct manifest_row *row, const struct batch_view *header)
{
    uint8_t head[BATCH_HEAD];

    encode_header(header, head);
    row->headers_crc = crc32c(row->headers_crc, head, sizeof(head));
    row->compacted |= batch_shows_gap(header, row->end);
    row->end = header->last_offset + 1;
    row->size += (int64_t)header->len;
    row->last_len = (uint32_t)header->len;
    row->last_crc = header->crc;
    row->max_timestamp = max(row->max_timestamp, header->max_timestamp);
}

bool manifest_rows_match(const struct manifest_row *a, const struct manifest_row *b)
{
    const bool has_same_extent = a->base == b->base && a->end == b->end && a->size == b->size;

    return has_same_extent && a->max_timestamp == b->max_timestamp && a->headers_crc == b->headers_crc;
}

uint32_t batches_headers_crc(uint32_t crc, struct slice batches, int64_t end)
{
    struct manifest_row row = {.headers_crc = crc};
    struct batch_view v;

    while (!batch_next(&batches, &v) && v.base_offset < end)
        if (v.count > 0)
            manifest_row_add(&row, &v);
    return row.headers_crc;
}

/* ---- the manifest of a log ---- */

enum log_doubt log_doubt(const struct log *log)
{
    return (enum log_doubt)log->manifest.doubt;
}

bool log_is_verified(const struct log *log)
{
    return log_doubt(log) == DOUBT_NONE;
}

void log_raise_doubt(struct log *log, enum log_doubt doubt)
{
    if (doubt > log_doubt(log))
        log->manifest.doubt = (uint8_t)doubt;
    log->manifest.dirty = true;
}

bool log_doubt_first_segment(struct log *log)
{
    struct segment *s = log_is_lent(log) ? NULL : log_segment_at(log, log->start);

    if (!s || s->doubted || !log_is_verified(log))
        return false;

    const bool has_live_records = log->start < s->row.end;
    if (!has_live_records || !damage_is_all_deleted(s))
        return false;
    COVER(deleted_damage_makes_a_log_unverified);
    TRACE(log->env->io, log_first_segment_unconfirmed, log->name, (long long)s->base);
    s->doubted = true;
    log_raise_doubt(log, DOUBT_WRONG_RECORDS);
    return true;
}

void log_note_written_by_kafka(struct log *log)
{
    /* A log that has missed tombstones may have wrong records, whoever has written it last. */
    if (log_doubt(log) != DOUBT_NO_MANIFEST || log_damage_state(log)->missed_purges_below > 0)
        return;
    log->manifest.doubt = DOUBT_FROM_KAFKA;
    log->manifest.compact_from = INT64_MAX;
    log->manifest.dirty = true;
}

bool log_was_compacted(const struct log *log)
{
    return log->manifest.compacted;
}

const struct manifest_tip *log_manifest_tip(const struct log *log)
{
    return &log->manifest.tip;
}

int64_t log_batches_end(const struct log *log, uint32_t i)
{
    return log->segments[i]->row.end;
}

bool log_has_gap_between_segments(const struct log *log)
{
    for (uint32_t i = 0; i + 1 < log->segments_n; i++)
        if (log_batches_end(log, i) < log_segment_end(log, i))
            return true;
    return false;
}

bool log_shows_compaction(const struct log *log)
{
    for (uint32_t i = 0; i < log->segments_n; i++)
        if (log->segments[i]->row.compacted)
            return true;
    return log_has_gap_between_segments(log);
}

const struct manifest_row *log_segment_row(const struct log *log, int64_t offset)
{
    ASSERT(log->start <= offset && offset < log->end);
    return &log_segment_at(log, offset)->row;
}

bool log_knows_headers_crc(const struct log *log, struct offset_range offsets, uint32_t *crc)
{
    const struct segment *s = log_segment_at(log, offsets.first);
    const bool is_one_segment = s && s->base == offsets.first && s->row.end == offsets.end;

    if (!is_one_segment || log_damage(log)->n > 0)
        return false;
    if (s->unscanned || s->row.compacted)
        return false;
    *crc = s->row.headers_crc;
    return true;
}

int64_t log_newest_timestamp(const struct log *log, int64_t offset)
{
    int64_t newest = 0;

    for (uint32_t i = 0; i < log->segments_n && log->segments[i]->base <= offset; i++) {
        const struct segment *s = log->segments[i];
        const bool lacks_timestamps = s->row.size > 0 && s->row.max_timestamp < 0;

        if (s->unscanned || lacks_timestamps)
            return INT64_MAX;
        newest = max(s->row.max_timestamp, newest);
    }
    return newest;
}

void log_set_verified(struct log *log)
{
    ASSERT(!log_is_lent(log));
    for (uint32_t i = 0; i < log->segments_n; i++)
        ASSERT(!log->segments[i]->unscanned);
    log->manifest.compacted |= log_shows_compaction(log);
    log->manifest.doubt = DOUBT_NONE;
    if (log->damage)
        log->damage->missed_purges_below = 0;
    log->manifest.dirty = true;
}

void log_set_compacted(struct log *log)
{
    log->manifest.dirty |= !log->manifest.compacted;
    log->manifest.compacted = true;
}

void log_permit_compaction(struct log *log)
{
    ASSERT(!log_is_lent(log));
    log->manifest.may_compact = true;
}

static bool is_known_complete(const struct log *log)
{
    return log_damage(log)->n == 0 && log_is_verified(log);
}

enum err log_inherit_claim(struct log *copy, const struct log *original)
{
    ASSERT(copy->start <= original->start && copy->end <= original->end);
    if (!is_known_complete(copy) || !is_known_complete(original))
        return E_CORRUPT_MESSAGE;
    /* The copy's leader epochs are as doubtful as the original's, so the copy gets the same recovered
     * tail. */
    log_confirm_tail(copy, copy->end);
    copy->manifest.recovered_tail = log_recovered_tail(original);
    copy->manifest.dirty |= !range_is_empty(log_recovered_tail(copy));
    if (log_was_compacted(original))
        log_set_compacted(copy);
    /* The copy of a tiered log keeps its own start offset, because it has a producer snapshot only there. */
    if (log_past_state(original) != PAST_NONE)
        return E_OK;

    const enum err err = log_start_set(copy, original->start, original->start);
    if (err || copy->end < original->end || epochs_are_equal(&copy->epochs, &original->epochs))
        return err;
    (void)epochs_truncate_end(&copy->epochs, 0);
    each (epoch, original->epochs)
        (void)epochs_assign(&copy->epochs, epoch->epoch, epoch->start);
    copy->epochs_dirty = copy->manifest.dirty = true;
    return E_OK;
}

bool log_is_continued_by(const struct log *log, int64_t end, const struct batch_view *v)
{
    return !batch_shows_gap(v, end) && v->leader_epoch >= epochs_latest(&log->epochs);
}

void log_require_manifest(struct log *log, int64_t end)
{
    log->manifest.required_end = end;
    log->manifest.dirty = true;
}

bool log_manifest_is_required(const struct log *log)
{
    return !log->is_metadata && log->manifest.required_end > log->synced;
}

bool log_manifest_is_due(const struct log *log)
{
    const struct log_manifest *m = &log->manifest;

    if (log->is_metadata || log->segments_n == 0)
        return false;
    /* The generations differ if the writing of the last manifest has failed, or hasn't ended yet. */
    return m->dirty || m->generation != m->tip.generation;
}

/* ---- from memory to the file's content, and back ---- */

int32_t log_partition_index(const struct log *log)
{
    enum log_dir_kind kind;
    struct slice topic;
    int32_t index;

    return log_dir_parse(log->name, &kind, &topic, &index) ? index : -1;
}

/* Returns what the manifest saves of a segment. An unverified log has taken the CRC of .txnindex from that
 * file itself. If the scrub has found the file wrong, the segment counts as unscanned until the file is
 * rebuilt, so that no manifest vouches for the wrong CRC. */
static struct manifest_segment describe_segment(const struct segment *s)
{
    const bool has_wrong_crc = !log_is_verified(s->log) && s->to_reindex & REINDEX_ABORTED;

    return (struct manifest_segment){s->row, s->unscanned || has_wrong_crc, s->snapshot_crc};
}

struct manifest_tip log_current_tip(const struct log *log)
{
    struct manifest_tip tip = log->manifest.tip;

    tip.active = describe_segment(log_active(log));
    tip.recovered_tail = log_recovered_tail(log);
    tip.has_producers = log->producers.n > 0;
    tip.snapshot = log->producers.snapshot;
    tip.snapshot_crc = log->producers.snapshot_crc;
    return tip;
}

void log_manifest_encode(struct log *log, int64_t start, struct manifest_tip *tip, struct bytes *out)
{
    const struct log_damage *damage = log_damage_state(log);
    const struct manifest_row *last = &tip->active.row;
    struct log_manifest *own = &log->manifest;
    struct heap *heap = log->env->heap;
    /* A truncation within damage leaves an unscanned segment, which only an unverified log may have. */
    const bool becomes_unverified = log_is_verified(log) && tip->active.unscanned;
    struct manifest m = {.topic_id = log->topic_id,
                         .partition = log_partition_index(log),
                         .doubt = becomes_unverified ? DOUBT_NO_MANIFEST : log_doubt(log),
                         .compacted = own->compacted,
                         .past = own->past,
                         .start = start,
                         .reindex_from = damage->reindex_from,
                         .compact_from = own->compact_from,
                         .purged_below = own->purged_below,
                         .missed_purges_below = damage->missed_purges_below,
                         .tip = *tip,
                         .epochs.heap = heap};

    if (own->generation == 0) /* the log's first manifest */
        io_random(log->env->io, &own->tip.log_id, sizeof(own->tip.log_id));
    m.tip.log_id = own->tip.log_id;
    m.tip.generation = ++own->generation;
    /* List the segments before the last one, except those that lie wholly before `start`. */
    for (uint32_t i = 0; i < log->segments_n && log->segments[i]->base < last->base; i++)
        if (start < last->base && start < log_segment_end(log, i))
            *vector_add(heap, &m.closed) = describe_segment(log->segments[i]);
    /* An empty log saves no epochs, unless they describe its records in the bucket. */
    if (start < last->end || own->past == PAST_KEPT) {
        epochs_merge(&m.epochs, &log->epochs);
        (void)epochs_truncate_end(&m.epochs, last->end);
        ranges_add_all(&m.damage, heap, &damage->ranges);
    }
    manifest_encode(&m, out);
    *tip = m.tip;
    manifest_drop(&m);
}

void log_manifest_restore(struct log *log, const struct manifest *m)
{
    enum log_doubt doubt = m->doubt;

    ASSERT(log->segments_n == 0);
    /* The closed segments come first, and then the active one. */
    for (int i = 0; i <= m->closed.n; i++) {
        const struct manifest_segment *saved = i < m->closed.n ? &m->closed.v[i] : &m->tip.active;
        struct segment *s = segment_new(log, saved->row.base, "");

        s->row = saved->row;
        s->unscanned = saved->unscanned;
        s->snapshot_crc = saved->snapshot_crc;
        if (saved->unscanned && doubt == DOUBT_NONE)
            doubt = DOUBT_NO_MANIFEST;
        log_segment_push(log, s);
    }
    log->start = m->start;
    epochs_merge(&log->epochs, &m->epochs);

    /* Most logs have never had damage, and need no struct log_damage. */
    if (m->damage.n > 0 || m->reindex_from < INT64_MAX || m->missed_purges_below > 0) {
        ranges_add_all(&log_damage_edit(log)->ranges, log->env->heap, &m->damage);
        log->damage->reindex_from = m->reindex_from;
        log->damage->missed_purges_below = m->missed_purges_below;
    }
    log->manifest = (struct log_manifest){.tip = m->tip,
                                          .recovered_tail = m->tip.recovered_tail,
                                          .generation = m->tip.generation,
                                          .described_end = m->tip.active.row.end,
                                          .purged_below = m->purged_below,
                                          .compact_from = m->compact_from,
                                          .past = (uint8_t)m->past,
                                          .doubt = (uint8_t)doubt,
                                          .compacted = m->compacted};
}

/* ---- the recovered tail ---- */

struct offset_range log_recovered_tail(const struct log *log)
{
    return range_intersection(log->manifest.recovered_tail, (struct offset_range){log->start, log->end});
}

void log_confirm_tail(struct log *log, int64_t below)
{
    if (range_is_empty(log->manifest.recovered_tail) || log_is_lent(log))
        return;
    log->manifest.recovered_tail =
        range_intersection(log_recovered_tail(log), (struct offset_range){below, INT64_MAX});
    /* As a rule, the tail is confirmed before a checkpoint has saved it, and then nothing has to be
     * written. */
    log->manifest.dirty |= !range_is_empty(log->manifest.tip.recovered_tail);
}

int64_t log_made_up_from(const struct log *log, int32_t newest_epoch)
{
    const int64_t from = epochs_end_of(&log->epochs, newest_epoch, log->end).end;
    const struct offset_range tail = log_recovered_tail(log);

    if (from < log->start || from >= log->end)
        return log->end;

    const bool is_in_last_segment = from >= log_segment_at(log, log->end - 1)->base;
    const bool is_in_tail = tail.first <= from && from < tail.end;
    const bool lacks_checksum = !log_is_verified(log) || is_in_tail;
    return is_in_last_segment && lacks_checksum ? from : log->end;
}

/* ---- before files are truncated, deleted or replaced ---- */

enum err log_manifest_remove(struct log *log)
{
    char *dir = log_path(log);
    enum err err = manifest_remove_before(log->env->io, dir, INT64_MAX);

    heap_free(log->env->heap, dir);
    return err ? err : log_names_sync(log);
}

/* Durably writes a manifest file, and then removes the older ones. The file gets its real name only when it
 * is complete and synced. If the partition's directory is missing, it is created. */
static enum err write_manifest(struct log *log, int64_t generation, struct slice bytes)
{
    struct io *io = log->env->io;
    char *dir = log_path(log);
    char *path = manifest_temporary_path(log->env->heap, dir, generation);
    enum err err = E_NOENT;

    if (log->dir_exists)
        err = whole_file_write(io, path, bytes, true);
    if (err == E_NOENT) {
        err = log_create_dir(log);
        if (!err)
            err = whole_file_write(io, path, bytes, true);
    }
    if (!err)
        err = manifest_install(io, dir, generation);
    if (err)
        (void)path_remove(io, path);
    else
        err = dir_sync(io, dir);
    if (!err)
        err = manifest_remove_before(io, dir, generation);
    heap_free(log->env->heap, path);
    heap_free(log->env->heap, dir);
    return err;
}

enum err log_manifest_save_cut(struct log *log, int64_t start, struct manifest_segment last)
{
    /* The producer state after the cut isn't known yet. With `has_producers`, recovery looks for
     * producers. */
    struct manifest_tip tip = {
        .active = last, .recovered_tail = log_recovered_tail(log), .has_producers = true};
    struct bytes bytes;

    if (log->is_metadata)
        return E_OK;
    log->manifest.dirty = true;
    log->manifest.compact_from = min(log->manifest.compact_from, last.row.end);
    bytes_init(&bytes, log->env->heap);
    log_manifest_encode(log, start, &tip, &bytes);

    enum err err = write_manifest(log, tip.generation, bytes_slice(&bytes));
    bytes_drop(&bytes);
    if (!err)
        log->manifest.tip = tip;
    /* A full disk must not stop a deletion. No manifest is better than one that describes deleted records
     * (manifest.h, rule 6). */
    if (err == E_FULL && log->dir_exists)
        err = log_manifest_remove(log);
    if (!err)
        log->manifest.described_end = last.row.end;
    return err;
}

static enum err on_manifest_synced(struct log_task *task, enum err err);
static enum err remove_manifest(struct log_task *task);

enum err log_task_save_manifest(struct log_task *task, log_advance_fn then)
{
    ASSERT(task->view);
    task->log->manifest.dirty = true;
    task->manifest_generation = task->log->manifest.generation + 1;
    task->after_manifest = then;
    return log_task_sync(task, LOG_SYNC_ALL, on_manifest_synced);
}

/* Continues the task after the sync. If the disk was too full for the new manifest, the old manifests are
 * removed instead (manifest.h, rule 6). */
static enum err on_manifest_synced(struct log_task *task, enum err err)
{
    struct log *log = task->log;

    if (err != E_FULL || log->is_metadata)
        return task->after_manifest(task, err);
    /* Another sync is still writing an older manifest, which could appear after the removal. So try again. */
    if (log->manifest.n_writers > 0)
        return log_task_sync(task, LOG_SYNC_ALL, on_manifest_synced);
    COVER(full_disk_removes_a_manifest);
    return log_task_continue(task, remove_manifest, task->after_manifest);
}

/* On the task's thread: durably removes the manifests that are older than the task's attempt to write one. */
static enum err remove_manifest(struct log_task *task)
{
    char *dir = log_path(task->view);
    enum err err = manifest_remove_before(task->view->env->io, dir, task->manifest_generation);

    heap_free(task->view->env->heap, dir);
    return err ? err : log_names_sync(task->view);
}
