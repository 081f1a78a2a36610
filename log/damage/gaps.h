/* Finds the gaps of a log: offsets that no batch has. Gaps are normally the work of compaction. But in an
 * unverified log, which no manifest shows to be complete (manifest.h), a gap may also be lost records.
 * Loop: that of the log. */
#pragma once
#include "log/task.h"

/* True if a read from `offset` may skip offsets that no batch has: `offset` lies between two segments, or its
 * segment may be compacted. */
bool log_may_have_gap_near(const struct log *log, int64_t offset);
/* Returns an offset from which on the log has no gaps; 0 if it has none at all. */
int64_t log_gaps_end(const struct log *log);
/* Returns the offsets between the log's last batch and the log's end. Usually empty. */
struct offset_range log_final_gap(const struct log *log);
/* True if the log can serve none of these offsets: each is damaged, or lies in a gap between segments. */
bool log_lacks_all(const struct log *log, struct offset_range offsets);
/* True if the log start offset is above the first segment's base offset. A loss of files can't cause that, so
 * the start was raised on purpose. */
bool log_starts_within_segment(const struct log *log);
/* True if readers must not skip `offset` yet, because the log may have lost records there. That is so if the
 * offset lies in a gap between the segments of an unverified log (one that no manifest shows to be complete).
 * `awaits_copy` says that the log is waiting to be copied anew from another replica. Without `awaits_copy`, a
 * gap that compaction can explain gives false. With `awaits_copy`, such a gap gives true, and so does any
 * offset below log_missed_purges_below() (clean/purges.h). */
bool log_may_have_lost(const struct log *log, int64_t offset, bool awaits_copy);
/* Raises the DOUBT_NO_MANIFEST of a compacted log to DOUBT_UNEXPLAINED_GAP if compaction can't have left one
 * of the gaps between its segments, which is where a lost, emptied or shortened file shows. Compaction has
 * read no batch from the offset `compacted_below` on, and never reads the active segment. It removes a record
 * for the sake of a later one that it has read, so it leaves no gap that reaches that far.
 *
 * Such a gap is no proof of damage: the checkpoint may lag, or the log may be a copy of a compacted log. */
void log_doubt_gaps(struct log *log, int64_t compacted_below);
/* Marks `offsets` as damaged, because they should have records that the log lacks. If they begin before the
 * log's start offset, the start offset falls to offsets.first. The log must be unverified (no manifest shows
 * it to be complete). Call this on the thread to which the log's loop has handed the log (lend.h). */
void log_note_hole(struct log *log, struct offset_range offsets);

/* A background task (task.h) that finds the first range of offsets without a batch, from a given offset on.
 * It also finds such a gap inside a segment. The manifest must already have checksums for all segments
 * (log_is_scanned()). */
struct gap_search {
    struct log_task task;
    struct offset_range gap; /* the result; empty if the log has no such gap */
};
void gap_search_init(struct gap_search *g, struct log *log, int64_t from);
