#include "log/damage/scan.h"
#include "base/check.h"
#include "base/cover.h"
#include "log/damage/damage.h"
#include "log/log_internal.h"

enum { SCAN_AHEAD = 64 << 10, MARK_BYTES = 256 << 10, SMALL_BATCH = 4096 };

enum err segment_scan_open(struct segment_walk *w, struct segment *s, const struct manifest_row *seen,
                           size_t ahead)
{
    enum err err = segment_walk_open(w, s, ahead);

    ASSERT(seen->base == s->base && seen->size <= s->size);
    w->at = seen->size;
    w->next = seen->end;
    return err;
}

enum err segment_scan_count(struct segment_walk *w, struct manifest_row *seen, enum err err,
                            const struct batch_view *v)
{
    struct segment *s = w->s;

    if (!err) {
        manifest_row_add(seen, v);
    } else if (err == E_CORRUPT_MESSAGE && !(err = segment_walk_skip_damage(w))) {
        seen->size = w->at;
        seen->end = w->next;
        err = E_CORRUPT_MESSAGE;
    } else if (err == E_EOF && segment_has_row(s) && s->size > 0 && !s->damage &&
               !manifest_rows_match(seen, &s->row)) {
        COVER(only_the_manifest_shows_damage);
        damage_add_whole(s);
        err = E_CORRUPT_MESSAGE;
    }
    return err;
}

enum err segment_scan_next(struct segment_walk *w, struct manifest_row *seen, struct batch_view *v)
{
    return segment_scan_count(w, seen, segment_walk_batch(w, v), v);
}

enum err segment_scan_to(struct segment *s, struct manifest_row *seen, int64_t end)
{
    struct segment_walk w;
    struct batch_view v;
    enum err err = segment_scan_open(&w, s, seen, SCAN_AHEAD);

    if (err)
        return err;
    while ((!err || err == E_CORRUPT_MESSAGE) && w.at < end)
        err = segment_scan_next(&w, seen, &v);
    segment_walk_close(&w);
    return err == E_EOF || err == E_CORRUPT_MESSAGE ? E_OK : err;
}

enum err log_check_segment(struct log *log, int64_t *offset)
{
    struct segment *s = log_segment_at(log, *offset > log->start ? *offset : log->start);
    struct manifest_row seen = manifest_row_empty(s ? s->base : 0);
    enum err err = log_sync(&log, 1, LOG_SYNC_DATA);

    if (!err)
        err = log_release_files(log); /* an open descriptor would hide that a file is gone */
    if (!err && s)
        err = segment_scan_to(s, &seen, INT64_MAX);
    if (err)
        return log_handle_error(log, err, "reading");
    *offset = s == log_active(log) ? INT64_MAX : log_segment_end(log, log_segment_number(log, s));
    return log_damage(log)->n > 0 ? E_CORRUPT_MESSAGE : E_OK;
}

/* ---- between calls ---- */

struct segment_scans *segment_scans(struct segment *s)
{
    if (s->scans && s->scans->truncations != s->log->truncations)
        segment_scans_drop(s);
    if (!s->scans) {
        s->scans = heap_alloc(s->log->env->heap, sizeof(*s->scans));
        s->scans->truncations = s->log->truncations;
    }
    return s->scans;
}

void segment_scans_drop(struct segment *s)
{
    if (s->scans)
        vector_drop(s->log->env->heap, &s->scans->marks);
    heap_free(s->log->env->heap, s->scans);
    s->scans = NULL;
}

/* ---- the headers of a range ---- */

/* Scans the segment from its last mark to its end, and sets further marks. A serving loop does that in several calls. */
static enum err confirm_marks(struct segment *s, struct segment_scans *scans)
{
    struct manifest_row seen =
        scans->marks.n > 0 ? scans->marks.v[scans->marks.n - 1] : manifest_row_empty(s->base);
    enum err err;

    for (const int64_t began = seen.size; s->size - seen.size > MARK_BYTES;) {
        if (cold_is_active(s) && seen.size - began > COLD_SCAN_MAX)
            return cold_pause(s, seen.size);
        if ((err = segment_scan_to(s, &seen, seen.size + MARK_BYTES)) || s->damage)
            return err;
        *vector_add(s->log->env->heap, &scans->marks) = seen;
    }
    err = segment_scan_to(s, &seen, INT64_MAX);
    if (!err && !s->damage)
        scans->n_confirmed = scans->marks.n;
    return err;
}

/* One scan of the whole segment confirms its marks. From then on, each read scans only from the mark before it to the mark after it.
 * That includes the batches that the search for `offset` has passed over. */
static enum err compare_with_row(struct segment *s, int64_t offset, int64_t at, int64_t end)
{
    struct segment_scans *scans = segment_scans(s);
    struct manifest_row seen = manifest_row_empty(s->base);
    const struct manifest_row *expected = &s->row;
    const int64_t confirmed = scans->n_confirmed > 0 ? scans->marks.v[scans->n_confirmed - 1].size : 0;
    enum err err = s->size - confirmed > MARK_BYTES ? confirm_marks(s, scans) : E_OK;

    for (int i = 0; i < scans->n_confirmed && expected == &s->row; i++) {
        if (scans->marks.v[i].end <= offset && scans->marks.v[i].size <= at)
            seen = scans->marks.v[i];
        else if (scans->marks.v[i].size >= end)
            expected = &scans->marks.v[i];
    }
    if (!err && !s->damage)
        err = segment_scan_to(s, &seen, expected->size);
    if (!err && !s->damage && !manifest_rows_match(&seen, expected))
        damage_add_whole(s);
    return err;
}

static enum err walk_headers(struct segment *s, const struct batch_view *first, int64_t at, int64_t *end)
{
    struct segment_walk w;
    struct batch_view v;
    enum err err = segment_walk_open(&w, s, first->len < SMALL_BATCH ? SCAN_AHEAD : 0);

    if (err)
        return err;
    w.at = at;
    w.next = first->base_offset;
    while (!err && w.at < *end)
        err = segment_walk_head(&w, &v);
    segment_walk_close(&w);
    if (damage_next(s, at) < *end)
        *end = damage_next(s, at);
    if (err && err != E_EOF)
        return err;
    return damage_at_position(s, at) ? E_CORRUPT_MESSAGE : E_OK;
}

/* Damage before the log's start isn't in log_damage(), so the reader would wait for a repair that never comes. */
static enum err refuse_damaged(struct segment *s)
{
    if (ranges_next(log_damage(s->log), s->base).first >= s->row.end)
        damage_add_whole(s);
    return E_CORRUPT_MESSAGE;
}

/* Without gaps, a walk knows each offset and epoch. But a file of the wrong size may be another log's, whose first batches fit by chance. */
enum err segment_check_headers(struct segment *s, int64_t offset, const struct batch_view *first, int64_t at,
                               int64_t *end)
{
    const int64_t end_max = at + (int64_t)first->len + COLD_SCAN_MAX;
    int64_t size;
    enum err err = segment_file_size(s, SEGMENT_LOG, &size);

    if (err)
        return err;
    *end = *end < end_max ? *end : end_max;
    cold_expect(s, (size_t)(*end - at));
    if (!segment_has_row(s) || (!s->row.compacted && (size == s->row.size || s->preallocated)))
        return walk_headers(s, first, at, end);
    err = s->damage ? E_OK : compare_with_row(s, offset, at, *end);
    return err || !s->damage ? err : refuse_damaged(s);
}
