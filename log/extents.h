/* Lists the offsets, size and newest timestamp of each segment of a log, for tiered storage. An "extent" is
 * that summary of one segment. The values come from the manifest in memory, so no file is read.
 * Loop: that of the log. No other thread may have the log (lend.h). */
#pragma once
#include "log/log.h"

struct extent {
    int64_t base, end; /* `end` is the next segment's base offset, or the log's end */
    int64_t size;
    /* -1 if the segment has no timestamp, or if its batches haven't been read yet to find it. */
    int64_t max_timestamp;
};
struct extents {
    VECTOR(struct extent);
};

/* Fills `out` with the segment that contains `offset` and all later segments, and discards what `out` had
 * before. The last entry is the active segment. */
void log_list_extents(const struct log *log, int64_t offset, struct heap *heap, struct extents *out);
/* Describes the segment that contains `offset`. Returns a zeroed struct if no segment begins at or before
 * `offset`. */
struct extent log_extent_at(const struct log *log, int64_t offset);
/* Returns the CRC of the log's last batch, or 0 if that isn't known. */
uint32_t log_last_batch_crc(const struct log *log);
