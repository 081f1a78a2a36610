/* Chooses which log to compact next, up to which offset, and which of its segments to merge into one. These
 * functions do no I/O.
 *
 * Below its offset in cleaner-offset-checkpoint, a log is "clean": no key occurs twice. The "dirty" part
 * begins at that offset. It ends before the first segment that can't be compacted yet: the active segment, a
 * segment that reaches past the last stable offset, or a segment with records younger than
 * min.compaction.lag.ms.
 *
 * A log is due for compaction if its share of dirty bytes is above min.cleanable.dirty.ratio, or if it has
 * been dirty for longer than max.compaction.lag.ms. Of the logs that are due, the log with the largest dirty
 * share is chosen. */
#pragma once
#include "log/log.h"

/* The properties of a segment that decide about compaction. Timestamps are in milliseconds, and are -1 if the
 * segment has no record. */
struct clean_segment {
    int64_t base;
    int64_t bytes;
    int64_t index_bytes; /* the size of the larger of its two index files */
    int64_t first_timestamp;
    int64_t largest_timestamp;
};

/* A summary of a log. Its segments are sorted by offset, and the last one is active. */
struct clean_view {
    const struct clean_segment *segments;
    uint32_t n;
    int64_t log_start;
    int64_t log_end;
    /* Offsets from here on aren't compacted. It is the high watermark, or the first offset of a transaction
     * that is still open. */
    int64_t stable_end;
    int64_t checkpoint; /* the log's offset in cleaner-offset-checkpoint; -1 if it was never compacted */
};

struct clean_range {
    int64_t from; /* the first offset that isn't compacted yet */
    int64_t upto; /* where compaction stops, exclusive: the base offset of a segment, or `from` */
    int64_t clean_bytes;
    int64_t dirty_bytes;
    double ratio;
    bool due; /* the log needs compaction: enough of it is uncompacted, or max.compaction.lag.ms has passed */
};

struct clean_range clean_range_of(const struct clean_view *v, const struct log_config *c, int64_t now_ms);
/* clean_count_mergeable() returns how many segments, from the index `first` on, compaction merges into one.
 * Together they must stay within segment.bytes, segment.index.bytes and 2^31-1 offsets, and none may begin at
 * `upto` or later. The result is at least 1. It is at most CLEAN_GROUP_MAX, because a cancellation has to
 * wait until all files of those segments are renamed. */
enum { CLEAN_GROUP_MAX = 64 };
uint32_t clean_count_mergeable(const struct clean_view *v, const struct log_config *c, uint32_t first,
                               int64_t upto);
