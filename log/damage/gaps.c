#include "log/damage/gaps.h"
#include "base/check.h"
#include "base/cover.h"
#include "log/clean/purges.h"
#include "log/log_internal.h"

enum { HEADS_AHEAD = 64 << 10 }; /* the read-ahead of a walk over batch headers */

/* True if `offset` lies within the log, in the gap between a segment's last batch and the next segment. */
static bool is_between_segments(const struct log *log, int64_t offset)
{
    const struct segment *s = log_segment_at(log, offset);
    const bool is_in_log = offset >= log->start && offset < log->end;

    return is_in_log && s && offset >= s->row.end;
}

bool log_may_have_gap_near(const struct log *log, int64_t offset)
{
    const struct segment *s = log_segment_at(log, offset);

    if (!s)
        return false;
    if (s->row.compacted || is_between_segments(log, offset))
        return true;
    /* Nothing is known about an unscanned segment's gaps, except that compaction leaves the active segment
     * alone. */
    return s->unscanned && log->config->cleanup_compact && s != log_active(log);
}

int64_t log_gaps_end(const struct log *log)
{
    for (uint32_t i = log->segments_n; i-- > 0;)
        if (log_may_have_gap_near(log, log_segment_end(log, i) - 1))
            return log_segment_end(log, i);
    return 0;
}

bool log_lacks_all(const struct log *log, struct offset_range offsets)
{
    while (offsets.first < offsets.end) {
        const struct offset_range damage = ranges_next(log_damage(log), offsets.first);

        if (damage.first <= offsets.first)
            offsets.first = damage.end;
        else if (is_between_segments(log, offsets.first))
            offsets.first = log_segment_end(log, log_segment_number(log, log_segment_at(log, offsets.first)));
        else
            return false;
    }
    return true;
}

struct offset_range log_final_gap(const struct log *log)
{
    for (uint32_t i = log->segments_n; i-- > 0;)
        if (log->segments[i]->size > 0 && log->segments[i]->row.end > log->start)
            return (struct offset_range){log->segments[i]->row.end, log->end};
    return (struct offset_range){log->start, log->end};
}

bool log_starts_within_segment(const struct log *log)
{
    return log->segments_n > 0 && log->start > log->segments[0]->base;
}

bool log_may_have_lost(const struct log *log, int64_t offset, bool awaits_copy)
{
    if (awaits_copy && offset < log_missed_purges_below(log))
        return true;
    if (log_is_verified(log))
        return false;

    const bool may_be_compacted = log_was_compacted(log) || log->config->cleanup_compact;
    if (may_be_compacted && !awaits_copy)
        return false;
    return is_between_segments(log, offset);
}

void log_doubt_gaps(struct log *log, int64_t compacted_below)
{
    for (uint32_t i = 0; i + 1 < log->segments_n && log_doubt(log) == DOUBT_NO_MANIFEST; i++) {
        const int64_t next_base = log->segments[i + 1]->base;
        const bool has_read_later_batch = next_base < compacted_below && next_base < log_active(log)->base;

        if (is_between_segments(log, next_base - 1) && !has_read_later_batch) {
            COVER(log_has_an_unexplained_gap);
            log_raise_doubt(log, DOUBT_UNEXPLAINED_GAP);
        }
    }
}

void log_note_hole(struct log *log, struct offset_range offsets)
{
    ASSERT(offsets.first < offsets.end && !log_is_verified(log));
    TRACE(log->env->io, log_has_hole, log->name, (long long)offsets.first, (long long)offsets.end - 1);
    if (!log_segment_at(log, offsets.first)) { /* a segment without a file stands for the lost offsets */
        struct segment *missing = segment_new(log, offsets.first, "");

        COVER(unverified_log_has_lost_its_first_segments);
        missing->row.end = log->segments_n > 0 ? log->segments[0]->base : log->end;
        log_segments_splice(log, 0, 0, &missing, 1);
    }
    log->start = min(offsets.first, log->start);
    log_note_damage(log, offsets);
    log_assert_valid(log);
}

/* ---- the search for a gap. While it runs, gap.first is the next offset to look at, and the gap is empty ---- */

static enum err choose_next_segment(struct log_task *task, enum err err);
static enum err search_segment(struct log_task *task);

void gap_search_init(struct gap_search *g, struct log *log, int64_t from)
{
    g->gap = (struct offset_range){max(from, log->start), 0};
    log_task_init(&g->task, log, "verifying", choose_next_segment);
}

/* Goes through the segments until a gap is found. Only a segment whose row says that it is compacted has to
 * be read. Any other segment can have a gap only after its last batch. */
static enum err choose_next_segment(struct log_task *task, enum err err)
{
    struct offset_range *gap = &container_of(task, struct gap_search, task)->gap;
    const struct log *log = task->log;

    if (err)
        return err;
    if (task->canceled)
        return E_CANCELED;
    for (uint32_t i = 0; i < log->segments_n && range_is_empty(*gap); i++) {
        const struct segment *s = log->segments[i];

        if (log_segment_end(log, i) <= gap->first)
            continue;
        if (s->row.compacted) {
            log_task_view(task, i, 1);
            return log_task_continue(task, search_segment, choose_next_segment);
        }
        *gap = (struct offset_range){max(s->row.end, gap->first), log_segment_end(log, i)};
    }
    return E_OK;
}

/* On the task's thread: moves gap->first past the segment's batches as long as they follow each other. The
 * gap then ends at the next batch, or at the segment's end. */
static enum err search_segment(struct log_task *task)
{
    struct offset_range *gap = &container_of(task, struct gap_search, task)->gap;
    struct segment_walk w;
    struct batch_view v;
    enum err err = segment_walk_to(&w, task->view->segments[0], gap->first, HEADS_AHEAD);

    if (err)
        return err;
    while (!(err = segment_walk_head(&w, &v))) {
        if (v.base_offset > gap->first)
            break;
        gap->first = max(gap->first, v.last_offset + 1);
    }
    gap->end = err ? task->view->end : v.base_offset;
    segment_walk_close(&w);
    return err == E_EOF ? E_OK : err;
}
