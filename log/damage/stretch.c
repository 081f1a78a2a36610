#include "log/damage/stretch.h"
#include "log/damage/scan.h"
#include "log/log_internal.h"

/* Shortens the stretch around `offset`, if `rows` has rows that are nearer to that offset. */
static void narrow_stretch(struct stretch *s, int64_t offset, const struct manifest_row *rows, int n)
{
    for (int i = 0; i < n; i++) {
        if (rows[i].end <= offset && rows[i].size > s->before.size)
            s->before = rows[i];
        else if (rows[i].end > offset && rows[i].size > 0 && rows[i].size <= s->after.size)
            s->after = rows[i];
    }
}

/* Shortens the stretch around `offset` with the rows that earlier scans and surveys have confirmed. */
static void narrow_by_scans(struct segment *segment, int64_t offset, struct stretch *s)
{
    struct segment_scans *scans = segment_scans(segment);
    const int n = scans->surveyed.n;

    narrow_stretch(s, offset, scans->waypoints.v, scans->n_confirmed);
    narrow_stretch(s, offset, scans->surveyed.v, n);
    if (n > 0 && s->after.size >= scans->surveyed.v[n - 1].size) /* the reader has reached the survey's end */
        vector_drop(segment->log->env->heap, &scans->surveyed);
}

enum err log_find_stretch(struct log *log, int64_t offset, struct stretch *out)
{
    const struct segment *first = log_segment_at(log, offset);

    for (uint32_t i = first ? log_segment_number(log, first) : 0; i < log->segments_n; i++) {
        struct segment *s = log->segments[i];

        if (!segment_has_row(s))
            return E_OFFSET_NOT_AVAILABLE;
        if (s->row.end <= offset || s->row.size == 0)
            continue;
        *out = (struct stretch){.before = manifest_row_empty(s->base), .after = s->row};
        narrow_stretch(out, offset, s->past_rows.v, s->past_rows.n);
        if (s->scans)
            narrow_by_scans(s, offset, out);
        return E_OK;
    }
    return E_EOF;
}

bool stretch_is_short(const struct stretch *s)
{
    const int64_t len = s->after.size - s->before.size;

    return len <= STRETCH_BYTES || len == s->after.last_len;
}

bool stretch_has_batches(const struct stretch *s, struct slice bytes, int64_t from)
{
    struct manifest_row seen = s->before;
    struct batch_view v;

    while (!batch_next(&bytes, &v)) {
        if (v.last_offset >= from && !batch_crc_ok(&v))
            break;
        manifest_row_add(&seen, &v);
    }
    return manifest_rows_match(&seen, &s->after);
}

bool survey_add(struct survey *s, struct heap *heap, struct slice bytes)
{
    struct batch_view v;
    size_t at = 0;

    /* Only headers are needed, so the last batch may reach beyond `bytes`. */
    for (; at < bytes.len && !batch_head(slice_of(bytes.p + at, bytes.len - at), &v); at += v.len) {
        const int64_t stretch_at = s->rows.n > 0 ? s->rows.v[s->rows.n - 1].size : s->of.before.size;

        /* End the current short stretch before a batch that would make it too long, unless it is empty. */
        if (s->seen.size > stretch_at && s->seen.size + (int64_t)v.len - stretch_at > STRETCH_BYTES)
            *vector_add(heap, &s->rows) = s->seen;
        manifest_row_add(&s->seen, &v);
    }
    if (s->seen.size <
        s->of.after.size) /* more bytes have to follow, and these must have begun with a header */
        return at > 0;
    *vector_add(heap, &s->rows) = s->seen;
    return manifest_rows_match(&s->seen, &s->of.after);
}

void log_keep_survey(struct log *log, const struct survey *s)
{
    struct segment *segment = log_segment_at(log, s->seen.base);

    if (!segment || segment->base != s->seen.base) /* retention has deleted the segment meanwhile */
        return;

    /* Another reader may be at another place in the segment. So the rows of its survey stay, and the new rows
     * are merged in. */
    struct segment_scans *scans = segment_scans(segment);
    int at = 0;
    each (row, s->rows) {
        while (at < scans->surveyed.n && scans->surveyed.v[at].size < row->size)
            at++;
        *vector_insert(log->env->heap, &scans->surveyed, at) = *row;
    }
}
