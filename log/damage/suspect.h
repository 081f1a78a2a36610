/* For whoever takes the batches of a range that log_read() has found: a follower, a coordinator, a move between directories.
 *
 * log_read() checks only the header of the first batch (log_limits.checks_header), and no CRC covers the base offset and the leader epoch of the others. So a reader stops
 * before a batch that it can't trust, and reads again from there. That batch is then the first, and the log finds out whether it is damaged.
 *
 * Loop: any, except for log_note_bad_batch(). */
#pragma once
#include "log/log.h"

/* Returns the first batch, and the whole batches after it as long as each continues the one before or is confirmed by the one after. */
struct slice batches_trim_suspect(struct slice records);
/* Notes that the first batch of `range` is damaged, and logs it. The range may have been dropped. */
void log_note_bad_batch(struct log *log, const struct log_range *range);

/* What a follower knows before it appends. */
struct follower_position {
    int64_t end;
    int32_t last_epoch; /* -1: none */
    int32_t leader_epoch;
    int64_t gaps_below; /* compaction may have left gaps below this offset */
};
/* batches_trim_suspect() for a leader's response. A leader doesn't check the headers of its latest batches, so even the first may be refused. */
struct slice batches_from_leader(struct slice records, const struct follower_position *at);
