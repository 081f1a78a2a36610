#include "log/damage/scan.h"
#include "base/check.h"
#include "base/cover.h"
#include "log/damage/abort_check.h"
#include "log/damage/damage.h"
#include "log/log_internal.h"

enum {
    SCAN_AHEAD = 64 << 10,      /* the read-ahead of a scan */
    WAYPOINT_BYTES = 256 << 10, /* the distance between two of segment_scans.waypoints */
    PAST_ROW_BYTES = 32 << 10,  /* the smallest distance between two of segment.past_rows */
    SMALL_BATCH = 4096 /* a walk over the headers of larger batches gains nothing from a read-ahead */
};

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
    for (const struct damage *d = s->damage; d; d = d->next)
        if (damage_has_offsets(d))
            return true;
    return false;
}

/* True if the segment's only damaged records lie before the log's start offset, and it also has "junk", bad
 * bytes without records, after that offset. Damage before the start offset is never repaired, so nothing
 * would ever remove the junk. */
static bool has_junk_behind_deleted_damage(const struct segment *s)
{
    bool has_junk = false;

    for (const struct damage *d = s->damage; d; d = d->next) {
        if (damage_has_offsets(d) && d->last >= s->log->start)
            return false;
        has_junk |= d->first > s->log->start;
    }
    return has_junk && has_damaged_offsets(s);
}

/* Ends a scan by comparing `seen` with the manifest's row (rule 2). Returns E_CORRUPT_MESSAGE if only that
 * comparison shows damage, and otherwise E_EOF. */
static enum err compare_at_end(struct segment *s, const struct manifest_row *seen)
{
    const bool seems_intact = s->size > 0 && !has_damaged_offsets(s);

    if (seems_intact && !manifest_rows_match(seen, &s->row)) {
        COVER(only_the_manifest_shows_damage);
        damage_add_whole(s);
        return E_CORRUPT_MESSAGE;
    }
    if (has_junk_behind_deleted_damage(s)) /* have a repair replace the segment */
        damage_add_whole(s);
    return E_EOF;
}

enum err segment_scan_count(struct segment_walk *w, struct manifest_row *seen, enum err err,
                            const struct batch_view *v)
{
    if (!err) {
        manifest_row_add(seen, v);
        return E_OK;
    }
    if (err == E_EOF && segment_has_row(w->s))
        return compare_at_end(w->s, seen);
    if (err != E_CORRUPT_MESSAGE)
        return err;
    err = segment_walk_skip_damage(w);
    if (err)
        return err;
    seen->size = w->at;
    seen->end = w->next;
    return E_CORRUPT_MESSAGE;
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
    while (w.at < end) {
        err = segment_scan_next(&w, seen, &v);
        if (err && err != E_CORRUPT_MESSAGE) /* the scan goes on behind damage */
            break;
    }
    segment_walk_close(&w);
    return err == E_EOF || err == E_CORRUPT_MESSAGE ? E_OK : err;
}

enum err log_check_segment(struct log *log, int64_t *offset)
{
    struct segment *s = log_segment_at(log, max(*offset, log->start));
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
    vector_drop(s->log->env->heap, &s->scans->waypoints);
    heap_free(s->log->env->heap, s->scans);
    s->scans = NULL;
}

/* ---- past rows ---- */

/* Adds the segment's present row to s->past_rows, and thins out the older ones. A past row goes once its two
 * neighbours are nearer to each other than to the segment's end. So the distances grow with the age, and a
 * scan reads at most twice what the reader lacks. */
static void add_past_row(struct segment *s)
{
    const struct manifest_row *past = s->past_rows.v;

    for (int i = s->past_rows.n - 2; i > 0; i--)
        if (past[i + 1].size - past[i - 1].size <= s->row.size - past[i + 1].size)
            vector_remove(&s->past_rows, i, 1);
    *vector_add(s->log->env->heap, &s->past_rows) = s->row;
}

void segment_extend_row(struct segment *s, const struct batch_view *v)
{
    const int n = s->past_rows.n;
    const int64_t last_past_size = n > 0 ? s->past_rows.v[n - 1].size : 0;

    if (s->row.size - last_past_size >= PAST_ROW_BYTES)
        add_past_row(s);
    manifest_row_add(&s->row, v);
}

void segment_forget_rows_after(struct segment *s, int64_t size)
{
    while (s->past_rows.n > 0 && s->past_rows.v[s->past_rows.n - 1].size > size)
        s->past_rows.n--;
}

/* ---- the headers of a range ---- */

/* A read, and the nearest rows around it that are known to be right. The read's headers are right if a scan
 * from `before` arrives at `after`. */
struct bracket {
    /* The offset that the reader has asked for. `before` doesn't reach past it, so that the scan includes the
     * batches that the search for this offset has passed over. */
    int64_t offset;
    int64_t at, end; /* the read's file positions */
    struct manifest_row before, after;
};

/* Moves the bracket's two rows nearer to the read, if `rows` has nearer ones. */
static void narrow_bracket(struct bracket *b, const struct manifest_row *rows, int n)
{
    for (int i = 0; i < n; i++) {
        const bool is_before_read = rows[i].end <= b->offset && rows[i].size <= b->at;

        if (is_before_read && rows[i].size > b->before.size)
            b->before = rows[i];
        else if (rows[i].size >= b->end && rows[i].size < b->after.size)
            b->after = rows[i];
    }
}

static void drop_waypoints(struct segment *s)
{
    if (!s->scans)
        return;
    vector_drop(s->log->env->heap, &s->scans->waypoints);
    s->scans->n_confirmed = 0;
}

/* Begins the segment's waypoints anew with `first`, a row that is known to be right. It also drops the
 * waypoints of the previous segment, which the reader has left. Otherwise the copy of a whole disk would fill
 * the memory. */
static void begin_waypoints(struct segment *s, const struct manifest_row *first)
{
    const uint32_t i = log_segment_number(s->log, s);

    if (i > 0)
        drop_waypoints(s->log->segments[i - 1]);
    drop_waypoints(s);
    *vector_add(s->log->env->heap, &s->scans->waypoints) = *first;
}

/* Scans the segment from its last waypoint to its end, and sets further waypoints on the way. If the scan
 * matches the manifest, all waypoints are confirmed. A serving loop needs several calls for a long
 * segment. */
static enum err confirm_waypoints(struct segment *s, struct segment_scans *scans)
{
    struct manifest_row seen = scans->waypoints.v[scans->waypoints.n - 1];
    const int64_t began = seen.size;

    while (s->size - seen.size > WAYPOINT_BYTES) {
        if (cold_is_active(s) && seen.size - began > COLD_SCAN_MAX)
            return cold_pause(s, seen.size);

        const enum err err = segment_scan_to(s, &seen, seen.size + WAYPOINT_BYTES);
        if (err || s->damage)
            return err;
        *vector_add(s->log->env->heap, &scans->waypoints) = seen;
    }

    const enum err err = segment_scan_to(s, &seen, INT64_MAX);
    if (!err && !s->damage)
        scans->n_confirmed = scans->waypoints.n;
    return err;
}

/* Narrows the bracket with the segment's waypoints. The first read pays for one scan to the segment's end,
 * which confirms the waypoints. Later reads only look them up. */
static enum err narrow_by_waypoints(struct segment *s, struct bracket *b)
{
    struct segment_scans *scans = segment_scans(s);
    enum err err = E_OK;

    if (scans->waypoints.n == 0 || scans->waypoints.v[0].size > b->at)
        begin_waypoints(s, &b->before);
    if (scans->n_confirmed == 0 || scans->waypoints.v[scans->n_confirmed - 1].size < b->end)
        err = confirm_waypoints(s, scans);
    narrow_bracket(b, scans->waypoints.v, scans->n_confirmed);
    return err;
}

/* Confirms the headers of the read of `offset` between the file positions `at` and `end`, by a scan from a
 * known row before the read to one after it. A difference is recorded as damage of the segment. */
static enum err compare_with_row(struct segment *s, int64_t offset, int64_t at, int64_t end)
{
    struct bracket b = {
        .offset = offset, .at = at, .end = end, .before = manifest_row_empty(s->base), .after = s->row};
    enum err err = E_OK;

    narrow_bracket(&b, s->past_rows.v, s->past_rows.n);
    /* If the scan would be far longer than the read, each of the following reads would repeat that scan. */
    if (b.after.size - b.before.size > 2 * (end - at + WAYPOINT_BYTES))
        err = narrow_by_waypoints(s, &b);
    if (!err && !s->damage)
        err = segment_scan_to(s, &b.before, b.after.size);
    if (!err && !s->damage && !manifest_rows_match(&b.before, &b.after))
        damage_add_whole(s);
    return err;
}

/* Checks the headers of a read where no checksum can: each batch must fit its neighbours and the log's leader
 * epochs. The read begins with the batch `first`, at the position `at`. Lowers *end to the first damaged
 * part. */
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
    *end = min(*end, damage_next(s, at));
    if (err && err != E_EOF)
        return err;
    return damage_at_position(s, at) ? E_CORRUPT_MESSAGE : E_OK;
}

/* Refuses a read from a damaged segment. If all of the segment's damage lies before the log's start offset,
 * it isn't in log_damage(), and the reader would wait for a repair that never comes. So the whole segment is
 * then marked as damaged. */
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
    *end = min(*end, end_max); /* one read must not keep a serving loop busy for long */
    cold_expect(s, (size_t)(*end - at));
    if (!segment_has_row(s))
        return walk_headers(s, first, at, end);
    if (!s->damage)
        err = compare_with_row(s, offset, at, *end);
    if (err || !s->damage)
        return err;

    /* The segment is damaged, so the manifest's checksum can't confirm its other batches. */
    if (limits->needs_whole_segment)
        return refuse_damaged(s);

    /* Without gaps, a walk knows each offset and epoch. But a file of the wrong size may be another log's,
     * whose first batches fit by chance. A follower gets the batches in any case, because they may be the
     * last copy. */
    const bool has_right_size = size == s->row.size || s->preallocated;
    const bool can_walk_confirm = !s->row.compacted && has_right_size;
    if (limits->is_for_follower || can_walk_confirm)
        return walk_headers(s, first, at, end);
    return refuse_damaged(s);
}
