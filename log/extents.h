/* Lists the segments of a log as its manifest has them. It reads no file.
 * Loop: the log's. The log must not be lent. */
#pragma once
#include "log/log.h"

struct extent {
    int64_t base, end; /* `end` is the next one's base, or the log's end */
    int64_t size;
    int64_t max_timestamp; /* -1: none, or not known */
};
struct extents {
    VECTOR(struct extent);
};

/* Replaces the content of `out` by the segments from the one with `offset` on. The last is the active one. */
void log_list_extents(const struct log *log, int64_t offset, struct heap *heap, struct extents *out);
/* Zeroed if no segment begins that early. */
struct extent log_extent_at(const struct log *log, int64_t offset);
uint32_t log_last_batch_crc(const struct log *log); /* 0: not known */
