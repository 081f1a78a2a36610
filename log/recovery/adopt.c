/* Opens ("adopts") a log that has no manifest, by making a row for each segment from the files. Either Kafka
 * has written the log last, or its manifest is lost, or it never had one, like a log before its first
 * checkpoint and the metadata log.
 *
 * 1. Of what was synced, only the headers after each segment's last index row are read.
 * 2. A bad batch ends the log only if a crash may have torn it. Otherwise the batch stays, and reads find it
 *    damaged.
 * 3. Gaps are believed if compaction can have left them. So the log is unverified, with one exception:
 *    nothing says that the log has had a checkpoint, and it is one "unbroken" run of good batches from offset
 *    0. That is all that an empty manifest would demand. */
#include "base/cover.h"
#include "log/clean/purges.h"
#include "log/damage/damage.h"
#include "log/recovery/reader.h"
#include "log/recovery/recovery.h"
#include "log/set_aside.h"

struct adoption {
    struct recovery *recovery;
    int64_t recovery_point;
    /* The records before this offset were on disk, with their index rows. INT64_MAX after a clean stop. */
    int64_t synced;
    bool written_by_kafka; /* Kafka may have written the files last */
    bool is_unbroken;      /* the batches so far fit the exception of rule 3 */
    int32_t epoch;         /* the leader epoch of the last batch that was read */
    /* The segment that is being read. */
    struct segment *segment;
    int64_t next_base; /* the base offset of the next segment; INT64_MAX if there is none */
    struct batch_reader reader;
};

static bool is_at_last_segment(const struct adoption *a)
{
    return a->next_base == INT64_MAX;
}

/* True if the current segment can have the batch `v`: it ends before the next segment, and fits the
 * indexes. */
static bool fits_segment(const struct adoption *a, const struct batch_view *v)
{
    return v->last_offset < a->next_base && v->last_offset - a->segment->row.base <= INT32_MAX;
}

/* ---- the recovery point ---- */

/* Sets *is_open if a killed Kafka has left the segment open. Kafka extends an index to segment.index.bytes
 * while it appends to the segment or recovers it, so the index then ends with rows of zeros. */
static enum err check_left_open(const struct adoption *a, struct segment *s, bool *is_open)
{
    if (s->no_index)
        return E_OK;

    enum err err = index_load_row_counts(s);
    if (err || s->index_n == 0)
        return err;

    const bool has_full_size = s->index_n == (uint32_t)s->log->config->segment_index_bytes / INDEX_ROW;
    if (!a->written_by_kafka && !has_full_size)
        return E_OK;

    struct index_row last;
    err = index_get(s, s->index_n - 1, &last);
    if (!err && last.at == 0)
        *is_open = true;
    return err;
}

/* After a crash, lowers the checkpoint's recovery point to the base of its segment if Kafka was killed. Kafka
 * may have truncated that segment, or emptied its .txnindex, without lowering the point. Only the indexes
 * that Kafka has left open show that. Recovery trims those indexes, so a .recovery file remembers the lower
 * point until there is a manifest. */
static enum err find_recovery_point(struct adoption *a)
{
    struct recovery *r = a->recovery;
    struct segment *s = log_segment_at(r->log, a->recovery_point);
    const int64_t base = s ? s->base : 0;
    bool is_open = false;
    enum err err = E_OK;

    if (r->from->past.clean)
        return E_OK;
    if (!r->log->is_metadata && r->log->segments_n > 0)
        err = check_left_open(a, log_active(r->log), &is_open);
    if (!err && !r->log->is_metadata && s)
        err = check_left_open(a, s, &is_open);
    if (!err && is_open && base < r->listing.limit)
        err = recovery_write_limit(r, base);
    a->written_by_kafka |= r->listing.limit < INT64_MAX;
    a->synced = a->recovery_point = min(r->listing.limit, a->recovery_point);
    return err;
}

/* True if a power cut may have taken the records from `offset` on, and kept later ones. */
static bool may_have_hole_at(const struct adoption *a, int64_t offset)
{
    return !a->recovery->from->past.same_boot && offset >= a->synced;
}

/* ---- one segment ---- */

/* True if nothing explains the gap before the batch `v`, in the last segment and beyond the recovery point. A
 * cleanly closed log ends at its recovery point, and nothing compacts the last segment. So such a gap can
 * only have been copied from a compacted log before a crash. Otherwise the file is another log's, and would
 * make this replica the longest. */
static bool is_gap_unexplained(const struct adoption *a, const struct batch_view *v)
{
    const struct log_start *from = a->recovery->from;
    const bool leads_beyond_point = is_at_last_segment(a) && v->last_offset >= a->recovery_point;
    const bool may_be_compacted = a->written_by_kafka || a->segment->log->config->cleanup_compact;
    const bool may_be_copied = !from->past.clean && may_be_compacted;

    return from->is_replicated && leads_beyond_point && !may_be_copied;
}

/* True if the segment's last readable batch `v` may follow a gap, although no later header confirms its
 * offset. The next segment or the recovery point can do that instead. Without either, a replica drops the
 * batch: after a true gap it was copied from another replica, and can be copied again. Only the single copy
 * of a compacted log keeps it. */
static bool may_end_after_gap(const struct adoption *a, const struct batch_view *v)
{
    if (!is_at_last_segment(a) || v->last_offset < a->recovery_point)
        return true;
    return a->segment->log->config->cleanup_compact && !a->recovery->from->is_replicated;
}

/* Checks the gap before `v`, the batch at the file position `at`. What looks like a gap may be a damaged base
 * offset. So the gap counts only if what follows the batch leaves room for the batch's offsets. Otherwise the
 * result is E_CORRUPT_MESSAGE. */
static enum err check_gap(struct adoption *a, int64_t at, const struct batch_view *v)
{
    struct batch_view after;
    const enum err err = batch_reader_head(&a->reader, at + (int64_t)v->len, &after);

    if (err && err != E_EOF && err != E_CORRUPT_MESSAGE)
        return err;

    const bool has_room = err ? may_end_after_gap(a, v) : after.base_offset > v->last_offset;
    if (!has_room || a->segment->log->is_metadata || is_gap_unexplained(a, v))
        return E_CORRUPT_MESSAGE;
    return E_OK;
}

/* True if a crash may have torn the batch, so that its CRC has to be checked. In the metadata log, the whole
 * segment of the recovery point is checked. */
static bool needs_crc_check(const struct adoption *a, const struct batch_view *v)
{
    if (v->last_offset >= a->recovery_point)
        return true;
    return a->segment->log->is_metadata && a->next_base > a->recovery_point;
}

/* Adds the batches that follow to the segment's row. Returns E_EOF at the file's end, and E_CORRUPT_MESSAGE
 * at a bad batch. */
static enum err read_good_batches(struct adoption *a)
{
    struct manifest_row *row = &a->segment->row;
    struct batch_view v;
    enum err err;

    while (!(err = batch_reader_head(&a->reader, row->size, &v))) {
        if (v.base_offset < row->end || !fits_segment(a, &v))
            return E_CORRUPT_MESSAGE;
        if (v.base_offset > row->end)
            err = check_gap(a, row->size, &v);
        if (!err && needs_crc_check(a, &v)) {
            a->segment->log->env->counters.recovered_bytes += v.len;
            err = batch_reader_check_crc(&a->reader, row->size, &v);
        }
        if (err)
            return err;
        a->is_unbroken &= v.base_offset == row->end && v.leader_epoch >= a->epoch;
        a->epoch = v.leader_epoch;
        manifest_row_add(row, &v);
    }
    return err;
}

/* Moves the end of the segment's row forward to the file position `at`, without reading the bytes in between.
 * That needs a later batch at `at`, which begins at the offset `latest` or before. Returns E_EOF if there is
 * no such batch. */
static enum err skip_to_position(struct adoption *a, int64_t at, int64_t latest)
{
    struct manifest_row *row = &a->segment->row;
    struct batch_view v;

    if (at <= row->size)
        return E_EOF;

    const enum err err = batch_reader_head(&a->reader, at, &v);
    if (err)
        return err == E_CORRUPT_MESSAGE ? E_EOF : err;
    if (v.base_offset <= row->end || v.base_offset > latest || !fits_segment(a, &v))
        return E_EOF;
    row->size = at;
    row->end = v.base_offset;
    a->is_unbroken = false;
    return E_OK;
}

/* Skips to the batch that index row i points to. No CRC covers that batch's offset, so the index row has to
 * confirm it. Returns E_EOF if the index row doesn't lead forward to such a batch. */
static enum err skip_to_index_row(struct adoption *a, uint32_t i)
{
    struct index_row row;
    struct batch_view v, later;
    enum err err = index_get(a->segment, i, &row);

    if (err)
        return err;
    if (row.at <= a->segment->row.size)
        return E_EOF;
    err = batch_reader_head(&a->reader, row.at, &v);
    /* A row of Kafka's coarse indexes (segment.h) has the last offset of a later batch, which must then
     * exist. */
    if (!err && v.last_offset < row.offset)
        err = batch_reader_head(&a->reader, row.at + (int64_t)v.len, &later);
    if (err)
        return err == E_CORRUPT_MESSAGE ? E_EOF : err;
    return skip_to_position(a, row.at, row.offset - v.last_offset_delta);
}

/* Skips to the segment's last synced index row, so that opening a large log reads little (rule 1). */
static enum err skip_synced_batches(struct adoption *a)
{
    struct segment *s = a->segment;

    if (s->no_index)
        return E_OK;

    enum err err = index_load_row_counts(s);
    uint32_t n_synced = s->index_n;
    uint32_t n_time_rows;
    if (!err && a->next_base > a->synced)
        err = recovery_count_index_rows(s, a->synced, &n_synced, &n_time_rows);
    if (!err && n_synced > 0)
        err = skip_to_index_row(a, n_synced - 1);
    return err == E_EOF ? E_OK : err;
}

/* Skips the bad batch at the end of the segment's row. It tries where that batch's own length points, then
 * each index row, and then the two places that the checkpoint knows: its last batch, and the batch after that
 * one. Returns E_EOF if none of those leads to a batch. */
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

/* Extends the current segment's row as far as batches can be found, and sets the segment's size to that of
 * its file. */
static enum err read_segment(struct adoption *a)
{
    struct segment *s = a->segment;
    enum err err = segment_open_reader(s, &a->reader);

    if (err)
        return err;
    s->size = a->reader.size;
    err = skip_synced_batches(a);
    while (!err) {
        err = read_good_batches(a);
        if (err != E_CORRUPT_MESSAGE)
            break;
        if (s->log->is_metadata || may_have_hole_at(a, s->row.end)) /* the bad batch ends the row (rule 2) */
            err = E_EOF;
        else
            err = skip_bad_batch(a);
    }
    batch_reader_close(&a->reader);
    return err == E_EOF ? E_OK : err;
}

/* For a segment whose file has bad bytes after its row: returns the offset that the segment's batches are
 * known to have reached, or 0. If the row ends before that offset, the bad bytes are damage, and not a torn
 * append. */
static int64_t find_known_end(const struct adoption *a)
{
    const struct segment *s = a->segment;

    if (s->log->is_metadata)
        return a->next_base <= a->recovery_point ? a->next_base : 0;
    if (is_at_last_segment(a))
        return a->recovery_point;
    return may_have_hole_at(a, s->row.end) ? 0 : a->next_base;
}

/* Makes the bad bytes after the segment's row a part of the segment, which then claims the offsets up to
 * `end`. Reads will find those offsets damaged. */
static enum err claim_bad_bytes(struct adoption *a, int64_t end)
{
    struct segment *s = a->segment;

    /* Bad bytes at the log's end may hide records beyond the recovery point, which their repair would
     * destroy. That is so even after a clean stop, if the disk has put that point back. So keep a copy, if
     * there is space. */
    if (is_at_last_segment(a)) {
        const enum err err = segment_set_aside(s, s->row.size, s->row.end, false);

        if (err && err != E_FULL)
            return err;
    }
    s->row.end = end;
    s->row.size = s->size;
    a->is_unbroken = false;
    return E_OK;
}

/* True if the gap between the current segment and the next one may be records that a crash has taken. */
static bool may_be_lost_in_crash(const struct adoption *a)
{
    const struct log *log = a->segment->log;
    /* Kafka compacts beyond its recovery point, so it may have left the gap itself. */
    const bool may_be_compacted = a->written_by_kafka && log->config->cleanup_compact;

    if (log->is_metadata && a->next_base > a->recovery_point)
        return true;
    return may_have_hole_at(a, a->segment->row.end) && !may_be_compacted;
}

/* Makes the row of segment i. If a crash has broken the log in that segment or at its end, the log ends
 * there, and the later segments are deleted. */
static enum err adopt_segment(struct adoption *a, uint32_t i)
{
    struct log *log = a->recovery->log;
    struct segment *s = log->segments[i];

    a->segment = s;
    a->next_base = i + 1 < log->segments_n ? log->segments[i + 1]->base : INT64_MAX;

    enum err err = read_segment(a);
    if (!err && s->row.size < s->size && s->row.end < find_known_end(a))
        err = claim_bad_bytes(a, find_known_end(a));

    const bool is_torn = s->row.size < s->size;
    if (!err && is_torn)
        err = recovery_cut_segment(a->recovery, s);
    if (err || is_at_last_segment(a) || a->next_base == s->row.end)
        return err;

    /* There is a gap before the next segment. */
    if (is_torn || may_be_lost_in_crash(a))
        return recovery_drop_segments(a->recovery, i + 1);
    /* Nothing has compacted such new records. So the segment claims the missing offsets, which count as
     * damage. */
    if (s->row.end >= a->synced && !log->config->cleanup_compact)
        s->row.end = a->next_base;
    a->is_unbroken = false;
    return E_OK;
}

/* ---- the whole log ---- */

/* Extends the log to the start offset and the recovery point of the checkpoints, so that files which are
 * missing at either end count as damage. */
static void claim_checkpointed_offsets(const struct adoption *a)
{
    const struct log_start *from = a->recovery->from;
    struct log *log = a->recovery->log;
    const bool has_files = log->segments_n > 0;

    if (log->is_metadata)
        return;
    /* After a crash, the log may have been truncated or shortened by retention since the checkpoint. But none
     * of that leaves the log without files. */
    if (!from->past.clean && has_files)
        return;

    const int64_t first = has_files ? log->segments[0]->base : a->recovery_point;
    const int64_t known_start = has_files ? from->start : 0;
    if (known_start >= 0 && known_start < first) { /* a segment without a file stands for the lost offsets */
        struct segment *s = segment_new(log, min(log->start, first), "");

        s->row.end = first;
        s->no_index = true;
        log_segments_splice(log, 0, 0, &s, 1);
    }
    if (log->segments_n > 0)
        log_active(log)->row.end = max(log_active(log)->row.end, a->recovery_point);
}

/* True if nothing says that the log has had a checkpoint, so that it may turn out to be unbroken (rule 3). */
static bool may_be_new_log(const struct adoption *a)
{
    const struct recovery *r = a->recovery;
    const struct log *log = r->log;
    const bool had_manifest = r->listing.generation != 0 || r->from->tip.active.row.end != 0;

    if (log->is_metadata || had_manifest || a->recovery_point != 0)
        return false;
    if (log->segments_n == 0)
        return true;
    return log->segments[0]->base == 0 && a->synced == 0 && !a->written_by_kafka;
}

/* Notes what is known about the segment `s`, once it is clear whether the whole log is unbroken. */
static void settle_segment(const struct adoption *a, struct segment *s)
{
    struct recovery *r = a->recovery;
    struct log *log = r->log;

    if (a->is_unbroken && r->from->is_replicated) /* no checksum covers any epoch (manifest.h, rule 8) */
        log->manifest.recovered_tail.end = s->row.end;
    s->unscanned = !a->is_unbroken && s->row.end > s->base;
    log->manifest.compacted |= a->is_unbroken && s->row.compacted;
    if (s->unscanned || s->row.compacted) /* the segment may have lost tombstones to compaction */
        log_note_purges(log, s->row.end);

    /* An interrupted swap leaves no index at all, so .txnindex has to be rebuilt too. But after a crash, the
     * active segment may just not have had any index yet. */
    const bool may_be_too_new = !r->from->past.clean && s == log_active(log);
    if (s->no_index && !may_be_too_new)
        r->rewrite_from = min(r->rewrite_from, s->base);
}

enum err recovery_adopt_files(struct recovery *r)
{
    const struct log_start *from = r->from;
    struct log *log = r->log;
    struct adoption a = {.recovery = r,
                         .recovery_point = from->recovery_point <= OFFSET_MAX ? from->recovery_point : 0,
                         .synced = INT64_MAX,
                         .written_by_kafka = from->past.written_by_kafka,
                         .epoch = -1};
    enum err err = find_recovery_point(&a);

    a.is_unbroken = may_be_new_log(&a);
    for (uint32_t i = 0; i < log->segments_n && !err; i++)
        err = adopt_segment(&a, i);
    log->start = from->start > 0 && !a.is_unbroken ? from->start : 0;
    log->recovered = a.synced;
    claim_checkpointed_offsets(&a);
    log->manifest.doubt = a.is_unbroken ? DOUBT_NONE : DOUBT_NO_MANIFEST;
    log->manifest.dirty = true;
    for (uint32_t i = 0; i < log->segments_n; i++)
        settle_segment(&a, log->segments[i]);
    if (!a.is_unbroken && !log->is_metadata)
        COVER(log_opens_unverified);
    return err;
}
