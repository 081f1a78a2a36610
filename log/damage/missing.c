#include "log/damage/missing.h"
#include "log/log_internal.h"

static int64_t higher(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* ---- the end of the log ---- */

/* An index has no checksum, and a wrong row could make up a billion lost offsets. Between two rows lie at most the index interval and one
 * batch, and a record seldom takes less than a byte. */
static bool may_follow(const struct segment *s, struct index_row before, struct index_row row)
{
    const int64_t step_max = segment_sparse_bytes(s) + s->log->config->max_message_bytes;

    return row.offset > before.offset && row.offset - before.offset <= step_max && row.at > before.at &&
           row.at - before.at <= step_max;
}

/* Sets *row to the last row of the offset index, or to {base - 1, 0} if there is none that follows the one before it. */
static enum err get_last_row(struct segment *s, struct index_row *row)
{
    const struct index_row none = {.offset = s->base - 1};
    struct index_row before = none;
    enum err err = index_load_row_counts(s);

    *row = none;
    if (!err && s->index_n > 1)
        err = index_get(s, s->index_n - 2, &before);
    if (!err && s->index_n > 0)
        err = index_get(s, s->index_n - 1, row);
    if (!may_follow(s, before, *row) || row->offset - s->base > INT32_MAX ||
        row->at > s->log->config->segment_bytes)
        *row = none;
    return err;
}

/* Raises *end to what the indexes of a lost segment show. A clean stop writes indexes even for an empty segment. */
static enum err read_lost_segment_end(struct log *log, int64_t base, int64_t *end)
{
    struct segment *s = segment_new(log, base, "");
    struct index_row row;
    enum err err;

    segment_indexes_forget(s);
    err = get_last_row(s, &row);
    if (!err)
        *end = higher(*end, higher(row.offset + 1, base + (s->time_n > 0 || !log->opening->past.clean)));
    segment_free(s);
    return err == E_FULL ? E_OK : err;
}

/* Sets *has if the valid batches from the index row before `offset` on reach beyond it. */
static enum err check_has_offset(struct segment *s, int64_t offset, bool *has)
{
    struct segment_walk w;
    struct batch_view v;
    enum err err = segment_walk_row(&w, s, offset - 1, 0);

    *has = false;
    if (err)
        return err == E_MALFORMED ? E_OK : err;
    while (!err && w.next <= offset)
        err = segment_walk_batch(&w, &v);
    *has = !err;
    segment_walk_close(&w);
    return err == E_EOF || err == E_CORRUPT_MESSAGE ? E_OK : err;
}

/* A killed process has written each batch before its index row. The scan drops a row that points beyond the file, so its offset is saved as
 * damage first. */
static enum err note_cut_active_segment(struct log *log)
{
    struct segment *s = log_active(log);
    struct index_row row;
    bool is_row_wrong;
    enum err err = s->no_index ? E_OK : get_last_row(s, &row);

    if (err || s->no_index || row.at == 0 || row.at + BATCH_HEAD <= s->size)
        return err;
    if ((err = check_has_offset(s, row.offset, &is_row_wrong)) || is_row_wrong)
        return err;
    log_note_damage(log, (struct offset_range){row.offset, row.offset + 1});
    return log_damage_save(log);
}

/* The recovery point is lowered before records below it are truncated, and before a new copy gets its first segment
 * (log_limit_recovery_point()). Only the directory of that copy is created earlier. */
static bool may_be_new_copy(const struct log *log, const struct log_listing *listing)
{
    return !log->opening->past.clean && log->dir_exists && log->segments_n == 0 && !listing->has_epochs;
}

static enum err find_known_end(struct log *log, const struct log_listing *listing, int64_t *end)
{
    const struct log_start *from = log->opening;
    const struct ranges *lost = &listing->lost_bases;
    enum err err = E_OK;

    *end = may_be_new_copy(log, listing) || from->recovery_point > OFFSET_MAX ? 0 : from->recovery_point;
    if (lost->n > 0 && (log->segments_n == 0 || lost->v[lost->n - 1].first > log_active(log)->base))
        return read_lost_segment_end(log, lost->v[lost->n - 1].end - 1, end);
    if (from->past.clean || !from->past.same_boot || log->segments_n == 0)
        return E_OK;
    err = note_cut_active_segment(log);
    if (log_damage(log)->n > 0 && log->limit == INT64_MAX)
        *end = higher(*end, log_damage(log)->v[log_damage(log)->n - 1].end);
    return err;
}

/* ---- the start of the log ---- */

/* True if the offsets from the checkpoint's log start offset on should still be there. */
static bool is_start_certain(const struct log *log, const struct log_listing *listing)
{
    const struct log_start *from = log->opening;

    if (log->segments_n == 0 || (from->past.clean && (from->start >= 0 || listing->lost_bases.n > 0)))
        return true;
    if (!from->past.clean && !from->past.same_boot && log->limit == 0)
        return false; /* log_restart_at() may have been interrupted */
    return (listing->has_first_snapshot && !from->foreign) ||
           ranges_next(&listing->lost_bases, 0).first < log->segments[0]->base;
}

/* Retention may have moved the start since the checkpoint, unless the stop was clean. */
static int64_t find_known_start(const struct log *log, const struct log_listing *listing, int64_t first)
{
    int64_t lost = ranges_next(&listing->lost_bases, 0).first;

    if (lost >= first || (log->opening->past.clean && log->opening->start >= 0))
        return log->start;
    return higher(lost, log->start);
}

/* A full disk may refuse its files. They are created when they are needed, and until then the next start finds the same loss. */
static enum err add_first_segment(struct log *log, int64_t base)
{
    struct segment *s = segment_new(log, base, "");
    enum err err = log->dir_exists ? E_OK : log_create_dir(log);

    log_segments_splice(log, 0, 0, &s, 1);
    if (err)
        return err;
    err = segment_create_log(s);
    if (!err)
        err = index_keep_rows(s, 0, 0);
    s->finished = true;
    return err == E_FULL ? E_OK : err;
}

enum err log_find_missing_files(struct log *log, const struct log_listing *listing, int64_t *end)
{
    int64_t first, start;
    enum err err;

    *end = 0;
    if (log->promised)
        return E_OK;
    err = find_known_end(log, listing, end);
    first = log->segments_n > 0 ? log->segments[0]->base : *end;
    start = find_known_start(log, listing, first);
    return !err && start < first && is_start_certain(log, listing) ? add_first_segment(log, start) : err;
}

/* ---- the ends of segments ---- */

/* Kafka's compaction and its followers leave gaps there. Only an index without its .log shows that one of them is a loss. */
static enum err accept_foreign_gap(struct log *log, uint32_t i, const struct log_listing *listing)
{
    struct offset_range gap = {.end = log_batches_end(log, i)};
    enum err err;

    if (i + 1 == log->segments_n || (!log->opening->past.clean && !log->config->cleanup_compact &&
                                     gap.end > log->opening->recovery_point))
        return E_OK;
    err = segment_find_end(log->segments[i], &gap.first);
    if (err || gap.first >= gap.end || ranges_next(&listing->lost_bases, gap.first).first < gap.end ||
        ranges_contain(log_damage(log), gap.first))
        return err;
    err = log_write_gap_file(log, gap);
    if (!err)
        log_add_gap(log, gap);
    return err ? err : log_names_sync(log);
}

/* This reads the last page of each index and the batch headers after its last row. It also rebuilds an index that is far too sparse. */
enum err log_check_segment_ends(struct log *log, const struct log_listing *listing)
{
    for (uint32_t i = 0; i < log->segments_n; i++) {
        struct segment *s = log->segments[i];
        struct batch_view head;
        int64_t at;
        enum err err = log->opening->foreign ? accept_foreign_gap(log, i, listing) : E_OK;

        if (!err)
            err = segment_find(s, INT64_MAX, &at, &head);
        if (err && err != E_EOF && !err_damaged(err))
            return err;
        if (s != log_active(log) && !s->unsynced)
            segment_release_files(s);
    }
    return E_OK;
}
