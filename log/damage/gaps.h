/* Finds the offsets of a log that no batch has. In an unverified log, they may be lost records as well as the work of compaction.
 * Loop: the log's. */
#pragma once
#include "log/task.h"

/* True if a read from `offset` may pass over a gap. */
bool log_may_have_gap_near(const struct log *log, int64_t offset);
int64_t log_gaps_end(const struct log *log);              /* no read from there on passes over a gap */
struct offset_range log_final_gap(const struct log *log); /* after its last batch; empty as a rule */
bool log_lacks_all(const struct log *log, struct offset_range offsets); /* damaged, or between segments */
bool log_starts_within_segment(const struct log *log);                  /* which no loss of files can cause */
/* True if readers must not pass over the offset yet: it lies between the segments of an unverified log. If compaction can explain that, they
 * wait only while the log `awaits_copy`. So they do before a purge that it may have missed (clean/purges.h). */
bool log_may_have_lost(const struct log *log, int64_t offset, bool awaits_copy);
/* On a lent, unverified log: these offsets should have records, so they count as damaged. The start falls to the first of them. */
void log_note_hole(struct log *log, struct offset_range offsets);

/* A task (task.h) that finds the first gap of a scanned log from an offset on, also within a segment. */
struct gap_search {
    struct log_task task;
    struct offset_range gap; /* empty: there is none */
};
void gap_search_init(struct gap_search *g, struct log *log, int64_t from);
