#include "log/damage/suspect.h"
#include "base/check.h"
#include "base/cover.h"
#include "log/log_internal.h"
#include "log/set_aside.h"

struct offset_range log_suspect_offsets(const struct log *log)
{
    return range_intersection(log->manifest.suspect, (struct offset_range){log->start, log->end});
}

void log_mark_suspect(struct log *log, struct offset_range offsets)
{
    ASSERT(!log_is_lent(log));
    log->manifest.suspect = range_span(log->manifest.suspect, offsets);
}

/* As a rule, the suspicion ends before a checkpoint has saved it. */
void log_clear_suspect(struct log *log, int64_t below)
{
    ASSERT(!log_is_lent(log));
    log->manifest.suspect =
        range_intersection(log_suspect_offsets(log), (struct offset_range){below, INT64_MAX});
    log->manifest.dirty |= !range_is_empty(log->manifest.tip.suspect);
}

/* A compacted log is going to be replaced as a whole. The repair doesn't wait for room, because as a rule this disk is the bad one. */
static enum err keep_contradicted(struct log *log, struct offset_range offsets, int64_t set_aside_room)
{
    if (log->config->cleanup_compact)
        offsets.end = log->end;
    return log_set_aside_if_room(log, offsets, set_aside_room);
}

/* Returns the offset up to which batches are replaced along with a refuted one. The same disk fault may have written the rest of its leader
 * epoch. Later epochs stay suspect instead, because they may be the last copy of records that were appended after that fault.
 * A compacted log is always replaced as a whole. */
static int64_t find_suspect_end(const struct log *log, int64_t refuted_end)
{
    const int64_t end = log_suspect_offsets(log).end;
    const int64_t epoch_end =
        epochs_end_of(&log->epochs, epochs_at(&log->epochs, refuted_end - 1), log->end).end;

    return !log->config->cleanup_compact && refuted_end <= epoch_end && epoch_end < end ? epoch_end : end;
}

enum err log_keep_refuted(struct log *log, struct refutation *r, int64_t set_aside_room)
{
    struct offset_range kept = range_intersection(log_suspect_offsets(log), r->offsets);

    if (!range_is_empty(kept)) {
        COVER(suspect_batches_are_refuted);
        kept.end = find_suspect_end(log, kept.end);
        r->offsets = range_span(r->offsets, kept);
        kept.end = log_suspect_offsets(log).end; /* the repair may have to replace the whole log after all */
    }
    if (r->exceeds_other_log)
        kept = range_span(kept, r->offsets);
    if (range_is_empty(kept))
        return r->has_other_batches ? keep_contradicted(log, r->offsets, set_aside_room) : E_OK;
    return log_set_aside(log, kept, r->is_outdated ? 0 : kept.end, set_aside_room);
}

int64_t log_made_up_from(const struct log *log, int32_t newest_epoch)
{
    const int64_t from = epochs_end_of(&log->epochs, newest_epoch, log->end).end;
    const struct offset_range suspect = log_suspect_offsets(log);

    if (from < log->start || from >= log->end || from < log_segment_at(log, log->end - 1)->base)
        return log->end;
    return !log_is_verified(log) || (suspect.first <= from && from < suspect.end) ? from : log->end;
}
