#include "log/damage/scan.h"
#include "base/check.h"
#include "base/cover.h"
#include "log/damage/abort_check.h"
#include "log/damage/damage.h"
#include "log/log_internal.h"

enum { SCAN_AHEAD = 64 << 10, MARK_BYTES = 256 << 10, PAST_ROW_BYTES = 32 << 10, SMALL_BATCH = 4096 };

enum err segment_scan_open(struct segment_walk *w, struct segment *s, const struct manifest_row *seen,
                           size_t ahead)
{
    enum err err = segment_walk_open(w, s, ahead);

    ASSERT(seen->base == s->base && seen->size <= s->size);
    w->at = seen->size;
    w->next = seen->end;
    return err;
}

static bool has_damaged_offsets(const struct segment *s)
{
    const struct damage *d = s->damage;

    while (d && d->last < d->first)
        d = d->next;
    return d;
}

/* Damage before the log's start is never repaired, so nothing would remove bytes without records after the
 * start. */
static bool has_junk_behind_deleted_damage(const struct segment *s)
{
    bool has_junk = false;

    for (const struct damage *d = s->damage; d; d = d->next) {
        if (d->first <= d->last && d->last >= s->log->start)
            return false;
        has_junk |= d->first > s->log->start;
    }
    return has_junk && has_damaged_offsets(s);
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
    } else if (err == E_EOF && segment_has_row(s) && s->size > 0 && !has_damaged_offsets(s) &&
               !manifest_rows_match(seen, &s->row)) {
        COVER(only_the_manifest_shows_damage);
        damage_add_whole(s);
        err = E_CORRUPT_MESSAGE;
    } else if (err == E_EOF && segment_has_row(s) && has_junk_behind_deleted_damage(s)) {
        damage_add_whole(s);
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
    if (!s->scans)
        return;
    abort_check_drop(s->scans->aborts);
    vector_drop(s->log->env->heap, &s->scans->surveyed);
    vector_drop(s->log->env->heap, &s->scans->marks);
    heap_free(s->log->env->heap, s->scans);
    s->scans = NULL;
}

/* ---- past rows ---- */

/* A row goes once its neighbours are nearer to each other than to the end. So a scan reads at most twice what
 * the reader lacks. */
void segment_extend_row(struct segment *s, const struct batch_view *v)
{
    const struct manifest_row *past = s->past_rows.v;
    const int n = s->past_rows.n;

    if (s->row.size - (n > 0 ? past[n - 1].size : 0) >= PAST_ROW_BYTES) {
        for (int i = n - 2; i > 0; i--)
            if (past[i + 1].size - past[i - 1].size <= s->row.size - past[i + 1].size)
                vector_remove(&s->past_rows, i, 1);
        *vector_add(s->log->env->heap, &s->past_rows) = s->row;
    }
    manifest_row_add(&s->row, v);
}

void segment_forget_rows_after(struct segment *s, int64_t size)
{
    while (s->past_rows.n > 0 && s->past_rows.v[s->past_rows.n - 1].size > size)
        s->past_rows.n--;
}

/* ---- the headers of a range ---- */

/* A read, and the nearest rows around it that are known to be right. They include the batches that the search
 * for `offset` has passed over. */
struct bracket {
    int64_t offset, at, end;
    struct manifest_row before, after;
};

static void narrow_bracket(struct bracket *b, const struct manifest_row *rows, int n)
{
    for (int i = 0; i < n; i++) {
        if (rows[i].end <= b->offset && rows[i].size <= b->at && rows[i].size > b->before.size)
            b->before = rows[i];
        else if (rows[i].size >= b->end && rows[i].size < b->after.size)
            b->after = rows[i];
    }
}

static void drop_marks(struct segment *s)
{
    if (!s->scans)
        return;
    vector_drop(s->log->env->heap, &s->scans->marks);
    s->scans->n_confirmed = 0;
}

/* The reader has left the segment before this one. Without dropping its marks, the copy of a whole disk would
 * fill the memory. */
static void begin_marks(struct segment *s, const struct manifest_row *first)
{
    const uint32_t i = log_segment_number(s->log, s);

    if (i > 0)
        drop_marks(s->log->segments[i - 1]);
    drop_marks(s);
    *vector_add(s->log->env->heap, &s->scans->marks) = *first;
}

/* Scans the segment from its last mark to its end, and sets further marks. A serving loop does that in
 * several calls. */
static enum err confirm_marks(struct segment *s, struct segment_scans *scans)
{
    struct manifest_row seen = scans->marks.v[scans->marks.n - 1];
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

/* One scan to the segment's end confirms its marks. Later reads only look them up. */
static enum err narrow_by_marks(struct segment *s, struct bracket *b)
{
    struct segment_scans *scans = segment_scans(s);
    enum err err = E_OK;

    if (scans->marks.n == 0 || scans->marks.v[0].size > b->at)
        begin_marks(s, &b->before);
    if (scans->n_confirmed == 0 || scans->marks.v[scans->n_confirmed - 1].size < b->end)
        err = confirm_marks(s, scans);
    narrow_bracket(b, scans->marks.v, scans->n_confirmed);
    return err;
}

/* Scans from a known row before the read to one after it. */
static enum err compare_with_row(struct segment *s, int64_t offset, int64_t at, int64_t end)
{
    struct bracket b = {offset, at, end, .before = manifest_row_empty(s->base), .after = s->row};
    enum err err = E_OK;

    narrow_bracket(&b, s->past_rows.v, s->past_rows.n);
    if (b.after.size - b.before.size > 2 * (end - at + MARK_BYTES))
        err = narrow_by_marks(s, &b);
    if (!err && !s->damage)
        err = segment_scan_to(s, &b.before, b.after.size);
    if (!err && !s->damage && !manifest_rows_match(&b.before, &b.after))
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

/* Damage before the log's start isn't in log_damage(), so the reader would wait for a repair that never
 * comes. */
static enum err refuse_damaged(struct segment *s)
{
    if (ranges_next(log_damage(s->log), s->base).first >= s->row.end)
        damage_add_whole(s);
    return E_CORRUPT_MESSAGE;
}

enum err segment_check_headers(struct segment *s, int64_t offset, const struct batch_view *first, int64_t at,
                               const struct log_limits *limits, int64_t *end)
{
    const int64_t end_max = at + (int64_t)first->len + COLD_SCAN_MAX;
    int64_t size;
    enum err err = segment_file_size(s, SEGMENT_LOG, &size);

    if (err)
        return err;
    *end = *end < end_max ? *end : end_max;
    cold_expect(s, (size_t)(*end - at));
    if (!segment_has_row(s))
        return walk_headers(s, first, at, end);
    err = s->damage ? E_OK : compare_with_row(s, offset, at, *end);
    if (err || !s->damage)
        return err;
    if (limits->needs_whole_segment)
        return refuse_damaged(s);
    /* Without gaps, a walk knows each offset and epoch. But a file of the wrong size may be another log's,
     * whose first batches fit by chance. */
    if (limits->is_for_follower || (!s->row.compacted && (size == s->row.size || s->preallocated)))
        return walk_headers(s, first, at, end);
    return refuse_damaged(s);
}
