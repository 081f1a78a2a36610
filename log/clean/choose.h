/* Chooses the log to compact next, how far, and which of its segments become one. Does no I/O.
 * Below its cleaner checkpoint a log is clean: no key occurs twice. The dirty part begins there, and ends before
 * the first segment that can't be cleaned yet: the active one, one that reaches past the last stable offset, or
 * one with records younger than min.compaction.lag.ms.
 * A log is due if its dirty share is above min.cleanable.dirty.ratio, or if it has been dirty for longer than
 * max.compaction.lag.ms. Of those that are due, the one with the largest dirty share is chosen. */
#pragma once
#include "log/log.h"

/* The properties of a segment that decide about compaction. Timestamps are in milliseconds; -1: it has no record. */
struct clean_segment {
    int64_t base;
    int64_t bytes;
    int64_t index_bytes; /* of the larger index */
    int64_t first_timestamp;
    int64_t largest_timestamp;
};

/* A summary of a log. Its segments are sorted by offset, and the last one is active. */
struct clean_view {
    const struct clean_segment *segments;
    uint32_t n;
    int64_t log_start;
    int64_t log_end;
    /* Offsets from here on aren't cleaned: the high watermark, or the first unstable offset. */
    int64_t stable_end;
    int64_t checkpoint; /* -1: never cleaned */
};

struct clean_range {
    int64_t from; /* first dirty offset */
    int64_t upto; /* exclusive; the base of a segment, or `from` */
    int64_t clean_bytes;
    int64_t dirty_bytes;
    double ratio;
    bool due; /* dirty enough, or dirty for longer than max.compaction.lag.ms */
};

struct clean_range clean_range_of(const struct clean_view *v, const struct log_config *c, int64_t now_ms);
/* Returns how many segments from `first` on are merged into one. Together they must be within segment.bytes, segment.index.bytes and 2^31-1
 * offsets, and none may begin at `upto` or later. The result is at least 1, and at most CLEAN_GROUP_MAX because a cancellation waits until all
 * their files are renamed. */
enum { CLEAN_GROUP_MAX = 64 };
uint32_t clean_count_mergeable(const struct clean_view *v, const struct log_config *c, uint32_t first,
                               int64_t upto);
