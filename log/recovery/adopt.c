/* Makes rows for a log that has no manifest: Kafka has written it last, its manifest is lost, or it never had
 * one, like a log before its first checkpoint and the metadata log.
 *
 * 1. Of what was synced, only the headers after each segment's last index row are read.
 * 2. A bad batch ends the log only if a crash may have torn it. Otherwise it stays, and reads find it
 *    damaged.
 * 3. Gaps are believed if compaction can have left them. So the log is unverified, unless nothing says that
 *    it has had a checkpoint, and it is one unbroken run of good batches from offset 0. That is all that an
 *    empty manifest would demand. */
#include "base/cover.h"
#include "log/clean/purges.h"
#include "log/damage/damage.h"
#include "log/recovery/reader.h"
#include "log/recovery/recovery.h"
#include "log/set_aside.h"

struct adoption {
    struct recovery *recovery;
    int64_t point;         /* the recovery point */
    int64_t synced;        /* the records before it were on disk, with their index rows */
    bool written_by_kafka; /* Kafka may have written the files last */
    bool is_unbroken;      /* see 3 */
    int32_t epoch;         /* of the last batch */
    /* The segment that is being read. */
    struct segment *segment;
    int64_t next_base; /* INT64_MAX: it is the last one */
    struct batch_reader reader;
};

/* ---- the recovery point ---- */

/* Kafka extends an index to segment.index.bytes while it appends to the segment or recovers it. */
static enum err check_left_open(const struct adoption *a, struct segment *s, bool *is_open)
{
    struct index_row last;
    enum err err = s->no_index ? E_OK : index_load_row_counts(s);

    if (err || s->no_index || s->index_n == 0 ||
        (!a->written_by_kafka && s->index_n != (uint32_t)s->log->config->segment_index_bytes / INDEX_ROW))
        return err;
    err = index_get(s, s->index_n - 1, &last);
    *is_open |= !err && last.at == 0;
    return err;
}

/* A killed Kafka may have truncated the segment of its recovery point, or emptied its .txnindex, without
 * lowering the point. Only its open indexes show that. Recovery trims them, so a .recovery file remembers it
 * until there is a manifest. */
static enum err find_recovery_point(struct adoption *a)
{
    struct recovery *r = a->recovery;
    struct segment *s = log_segment_at(r->log, a->point);
    bool is_open = false;
    enum err err = E_OK;

    if (r->from->past.clean)
        return E_OK;
    if (!r->log->is_metadata && r->log->segments_n > 0)
        err = check_left_open(a, log_active(r->log), &is_open);
    if (!err && !r->log->is_metadata && s)
        err = check_left_open(a, s, &is_open);
    if (!err && is_open && (s ? s->base : 0) < r->listing.limit)
        err = recovery_write_limit(r, s ? s->base : 0);
    a->written_by_kafka |= r->listing.limit < INT64_MAX;
    a->synced = a->point = min(r->listing.limit, a->point);
    return err;
}

/* True if a power cut may have taken the records from `offset` on, and kept later ones. */
static bool may_have_hole_at(const struct adoption *a, int64_t offset)
{
    return !a->recovery->from->past.same_boot && offset >= a->synced;
}

/* ---- one segment ---- */

/* A cleanly closed log ends at its recovery point, and nothing compacts the last segment. So a gap there that
 * leads beyond the point was copied from a compacted log before a crash. Otherwise the file is another log's,
 * and would make this replica the longest. */
static bool is_gap_unexplained(const struct adoption *a, const struct batch_view *v)
{
    const struct log_start *from = a->recovery->from;

    return from->is_replicated && a->next_base == INT64_MAX && v->last_offset >= a->point &&
           (from->past.clean || !(a->written_by_kafka || a->segment->log->config->cleanup_compact));
}

/* A gap may be a damaged offset. So it counts only if what follows the batch leaves room for it. A last batch
 * after a true gap was copied from another replica, and can be copied again. */
static enum err check_gap(struct adoption *a, int64_t at, const struct batch_view *v)
{
    const struct log *log = a->segment->log;
    struct batch_view after;
    enum err err = batch_reader_head(&a->reader, at + (int64_t)v->len, &after);
    bool fits;

    if (err && err != E_EOF && err != E_CORRUPT_MESSAGE)
        return err;
    if (err)
        fits = a->next_base < INT64_MAX || v->last_offset < a->point ||
               (log->config->cleanup_compact && !a->recovery->from->is_replicated);
    else
        fits = after.base_offset > v->last_offset;
    return fits && !log->is_metadata && !is_gap_unexplained(a, v) ? E_OK : E_CORRUPT_MESSAGE;
}

/* Adds batches to the row. E_EOF: up to the file's end. E_CORRUPT_MESSAGE: up to a bad one. */
static enum err read_good_batches(struct adoption *a)
{
    struct manifest_row *row = &a->segment->row;
    struct log *log = a->segment->log;
    struct batch_view v;
    enum err err;

    while (!(err = batch_reader_head(&a->reader, row->size, &v))) {
        if (v.base_offset < row->end || v.last_offset >= a->next_base ||
            v.last_offset - row->base > INT32_MAX)
            return E_CORRUPT_MESSAGE;
        if (v.base_offset > row->end && (err = check_gap(a, row->size, &v)))
            return err;
        if (v.last_offset >= a->point || (log->is_metadata && a->next_base > a->point)) {
            log->env->counters.recovered_bytes += v.len;
            if ((err = batch_reader_check_crc(&a->reader, row->size, &v)))
                return err;
        }
        a->is_unbroken &= v.base_offset == row->end && v.leader_epoch >= a->epoch;
        a->epoch = v.leader_epoch;
        manifest_row_add(row, &v);
    }
    return err;
}

/* Moves the row's end to position `at`, if a later batch is there that begins at offset `latest` or before.
 * E_EOF: there is none. */
static enum err skip_to_position(struct adoption *a, int64_t at, int64_t latest)
{
    struct manifest_row *row = &a->segment->row;
    struct batch_view v;
    enum err err = at > row->size ? batch_reader_head(&a->reader, at, &v) : E_EOF;

    if (err)
        return err == E_CORRUPT_MESSAGE ? E_EOF : err;
    if (v.base_offset <= row->end || v.base_offset > latest || v.last_offset >= a->next_base ||
        v.last_offset - row->base > INT32_MAX)
        return E_EOF;
    row->size = at;
    row->end = v.base_offset;
    a->is_unbroken = false;
    return E_OK;
}

/* A row has the last offset of its batch, or of a later one, which must then exist. No CRC covers the batch's
 * own offset. */
static enum err skip_to_index_row(struct adoption *a, uint32_t i)
{
    struct index_row row;
    struct batch_view v, later;
    enum err err = index_get(a->segment, i, &row);

    if (err || row.at <= a->segment->row.size)
        return err ? err : E_EOF;
    err = batch_reader_head(&a->reader, row.at, &v);
    if (!err && v.last_offset < row.offset)
        err = batch_reader_head(&a->reader, row.at + (int64_t)v.len, &later);
    if (err)
        return err == E_CORRUPT_MESSAGE ? E_EOF : err;
    return skip_to_position(a, row.at, row.offset - v.last_offset_delta);
}

static enum err skip_synced_batches(struct adoption *a)
{
    struct segment *s = a->segment;
    uint32_t n, time_n;
    enum err err;

    if (s->no_index)
        return E_OK;
    err = index_load_row_counts(s);
    n = s->index_n;
    if (!err && a->next_base > a->synced)
        err = recovery_count_index_rows(s, a->synced, &n, &time_n);
    if (!err && n > 0)
        err = skip_to_index_row(a, n - 1);
    return err == E_EOF ? E_OK : err;
}

/* Goes on where the bad batch's own length points, or else the index or the checkpoint. E_EOF: none leads to
 * a batch. */
static enum err skip_bad_batch(struct adoption *a)
{
    const struct segment *s = a->segment;
    const struct manifest_row *saved = log_checkpointed_row(s->log);
    struct batch_view bad;
    enum err err = batch_reader_head(&a->reader, s->row.size, &bad);

    if (!err)
        err = skip_to_position(a, s->row.size + (int64_t)bad.len, s->row.end + bad.last_offset_delta + 1);
    else if (err == E_CORRUPT_MESSAGE)
        err = E_EOF;
    for (uint32_t i = 0; err == E_EOF && !s->no_index && i < s->index_n; i++)
        err = skip_to_index_row(a, i);
    if (err == E_EOF && saved->base == s->base)
        err = skip_to_position(a, saved->size - saved->last_len, saved->end - 1);
    if (err == E_EOF && saved->base == s->base)
        err = skip_to_position(a, saved->size, saved->end);
    return err;
}

/* Extends the row as far as batches can be found. */
static enum err read_segment(struct adoption *a)
{
    struct segment *s = a->segment;
    enum err err = segment_open_reader(s, &a->reader);

    if (err)
        return err;
    s->size = a->reader.size;
    err = skip_synced_batches(a);
    while (!err && (err = read_good_batches(a)) == E_CORRUPT_MESSAGE)
        err = s->log->is_metadata || may_have_hole_at(a, s->row.end) ? E_EOF : skip_bad_batch(a);
    batch_reader_close(&a->reader);
    return err == E_EOF ? E_OK : err;
}

/* Returns the offset that the segment's batches must have reached, if its file has bad bytes after the
 * row. */
static int64_t find_known_end(const struct adoption *a)
{
    const struct segment *s = a->segment;

    if (s->log->is_metadata)
        return a->next_base <= a->point ? a->next_base : 0;
    if (a->next_base == INT64_MAX)
        return a->point;
    return may_have_hole_at(a, s->row.end) ? 0 : a->next_base;
}

/* The bad bytes at the log's end may hide records beyond the recovery point, which their repair would
 * destroy. That is so even after a clean stop, if the disk has put that point back. */
static enum err keep_hidden_end(const struct adoption *a)
{
    struct segment *s = a->segment;
    const bool may_hide = a->next_base == INT64_MAX;
    const enum err err = may_hide ? segment_set_aside(s, s->row.size, s->row.end, false) : E_OK;

    return err == E_FULL ? E_OK : err;
}

static enum err adopt_segment(struct adoption *a, uint32_t i)
{
    struct log *log = a->recovery->log;
    struct segment *s = a->segment = log->segments[i];
    bool is_torn;
    enum err err;

    a->next_base = i + 1 < log->segments_n ? log->segments[i + 1]->base : INT64_MAX;
    if ((err = read_segment(a)))
        return err;
    if (s->row.size < s->size && s->row.end < find_known_end(a)) {
        if ((err = keep_hidden_end(a)))
            return err;
        s->row.end = find_known_end(a);
        s->row.size = s->size;
        a->is_unbroken = false;
    }
    is_torn = s->row.size < s->size;
    if (is_torn && (err = recovery_cut_segment(a->recovery, s)))
        return err;
    if (a->next_base == INT64_MAX || a->next_base == s->row.end)
        return E_OK;
    /* Kafka compacts beyond its recovery point. */
    if (is_torn || (log->is_metadata && a->next_base > a->point) ||
        (may_have_hole_at(a, s->row.end) && !(a->written_by_kafka && log->config->cleanup_compact)))
        return recovery_drop_segments(a->recovery, i + 1);
    if (s->row.end >= a->synced && !log->config->cleanup_compact) /* nothing has compacted such new records */
        s->row.end = a->next_base;
    a->is_unbroken = false;
    return E_OK;
}

/* ---- the whole log ---- */

/* After a crash, the log may have been truncated or shortened by retention since the checkpoint. But none of
 * that leaves it without files. */
static void claim_checkpointed_offsets(const struct adoption *a)
{
    const struct log_start *from = a->recovery->from;
    struct log *log = a->recovery->log;
    const int64_t first = log->segments_n > 0 ? log->segments[0]->base : a->point;

    if (log->is_metadata || (!from->past.clean && log->segments_n > 0))
        return;
    if (log->segments_n > 0 ? from->start >= 0 && from->start < first : first > 0) {
        struct segment *s = segment_new(log, min(log->start, first), "");

        s->row.end = first;
        s->no_index = true;
        log_segments_splice(log, 0, 0, &s, 1);
    }
    if (log->segments_n > 0 && log_active(log)->row.end < a->point)
        log_active(log)->row.end = a->point;
}

enum err recovery_adopt_files(struct recovery *r)
{
    const struct log_start *from = r->from;
    struct log *log = r->log;
    struct adoption a = {.recovery = r,
                         .point = from->recovery_point <= OFFSET_MAX ? from->recovery_point : 0,
                         .synced = INT64_MAX,
                         .written_by_kafka = from->past.written_by_kafka,
                         .epoch = -1};
    enum err err = find_recovery_point(&a);

    a.is_unbroken =
        !log->is_metadata && r->listing.generation == 0 && from->tip.active.row.end == 0 && a.point == 0 &&
        (log->segments_n == 0 || (log->segments[0]->base == 0 && a.synced == 0 && !a.written_by_kafka));
    for (uint32_t i = 0; i < log->segments_n && !err; i++)
        err = adopt_segment(&a, i);
    log->start = from->start > 0 && !a.is_unbroken ? from->start : 0;
    log->recovered = a.synced;
    claim_checkpointed_offsets(&a);
    log->manifest.doubt = a.is_unbroken ? DOUBT_NONE : DOUBT_NO_MANIFEST;
    log->manifest.dirty = true;
    for (uint32_t i = 0; i < log->segments_n; i++) {
        struct segment *s = log->segments[i];

        if (a.is_unbroken && from->is_replicated)
            log->manifest.recovered_tail.end = s->row.end;
        s->unscanned = !a.is_unbroken && s->row.end > s->base;
        log->manifest.compacted |= a.is_unbroken && s->row.compacted;
        if (s->unscanned || s->row.compacted)
            log_note_purges(log, s->row.end);
        /* An interrupted swap leaves no index at all. After a crash the active segment may not have had any
         * yet. */
        if (s->no_index && s->base < r->rewrite_from && (from->past.clean || s != log_active(log)))
            r->rewrite_from = s->base;
    }
    if (!a.is_unbroken && !log->is_metadata)
        COVER(log_opens_unverified);
    return err;
}
