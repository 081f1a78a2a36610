/* Compacts one log: of all records with the same key, only the last one stays. It works in short steps, and the log
 * takes appends and reads in between.
 *
 *     map    the keys of the dirty part with the last offset of each, as many as fit (clean_map.h)
 *     copy   each group of segments up to there becomes one segment, batch by batch (clean_batch.h), and replaces them (clean_swap.h)
 *
 * Readers that hold a replaced segment's file can finish reading it.
 *
 * Loop:   the log's. A log has one compaction at a time, which must end before the log is closed or deleted.
 * Memory: the map (24 bytes a key, at most `map_bytes`), one step's bytes, one batch uncompressed.
 * Order:  clean_new(), clean_step() until it isn't E_BUSY, checkpoint clean_reached_offset(), clean_drop(). */
#pragma once
#include "log/clean_choose.h"

struct clean;

enum { CLEAN_STEP_BYTES = 256 * 1024 };

struct clean_progress {
    int64_t bytes_read; /* both passes */
    int64_t bytes_written;
    int64_t records_read;
    int64_t records_kept;
    uint32_t segments_before;
    uint32_t segments_after;
};

/* Finds what a compaction of this log would do now. checkpoint: its row of cleaner-offset-checkpoint, -1 if there is
 * none. stable_end: the high watermark, or the first offset of an open transaction. May load timestamps of segments. */
enum err clean_find_range(struct log *log, int64_t checkpoint, int64_t stable_end, int64_t now_ms,
                          struct clean_range *out);

struct clean *clean_new(struct log *log, const struct clean_range *range, uint64_t map_bytes, int64_t now_ms);
/* Sets the maximum load factor of the offset map (capped at 0.9) and the bytes that one step reads. */
void clean_set_limits(struct clean *c, double map_load, int64_t step_bytes);
/* Runs one step, which reads about CLEAN_STEP_BYTES, or the amount set by clean_set_limits().
 * E_BUSY         there is more to do
 * E_OK           done
 * E_CANCELED     retention or a truncation removed segments: start again. Segments already replaced stay compacted
 * E_NOMEM        a record is too large: this log can't be cleaned
 * E_CORRUPT_MESSAGE   a batch is damaged: this log can't be cleaned
 * E_FULL         no space for the copy: try again later
 * else           the directory is offline */
enum err clean_step(struct clean *c, int64_t now_ms);
/* Limits the time that each further step may take on this loop (codec.h). A step then stops at a batch that is too slow to process, and
 * clean_has_long_batch() returns true. In that case call clean_process_long_batch() before the next step. It may run on any thread, and doesn't
 * touch the log. */
void clean_use_short_steps(struct clean *c, struct loop *loop);
bool clean_has_long_batch(const struct clean *c);
void clean_process_long_batch(struct clean *c, struct codec_cache *codecs);
/* Detaches the compaction from its log, so that the log may be closed while clean_process_long_batch() still runs. Only clean_drop() may follow. */
void clean_leave_log(struct clean *c);
/* The offset below which the log is compacted. Valid once clean_step() has returned E_OK. */
int64_t clean_reached_offset(const struct clean *c);
const struct clean_progress *clean_progress(const struct clean *c);
void clean_drop(struct clean *c); /* allowed at any time; deletes an unfinished copy */
