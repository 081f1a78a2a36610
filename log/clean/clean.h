/* Compacts one log, as Kafka's log cleaner does: of all records with the same key, only the last one stays.
 * The work runs as a task (task.h), so the log takes appends and reads meanwhile. It has two phases:
 *
 * 1. Map: read the part of the log that isn't compacted yet, and note the last offset of each key, for as
 *    many keys as fit in memory (clean/map.h).
 * 2. Copy: rewrite each group of segments up to there as one new segment, batch by batch (clean/batch.h). The
 *    new segment then replaces the group (clean/swap.h).
 *
 * A reader that holds the file of a replaced segment can finish reading it.
 *
 * Loop:   that of the log, but never call these functions during log_task_work().
 * Memory: the map (at most `map_bytes`), a copy of the producer state, the bytes of one step, and one
 *         uncompressed batch.
 * Order:  call clean_new(), run clean_task() to its end, save clean_reached_offset() in the checkpoint, and
 *         call clean_drop(). */
#pragma once
#include "log/clean/choose.h"
#include "log/clean/purges.h"
#include "log/task.h"

struct clean;

enum { CLEAN_STEP_BYTES = 256 * 1024 };

struct clean_progress {
    int64_t bytes_read; /* bytes read to build the offset map, plus bytes read to rewrite the segments */
    int64_t bytes_written;
    int64_t records_read;
    int64_t records_kept;
    uint32_t segments_before;
    uint32_t segments_after;
};

/* Finds the offsets that a compaction of this log would cover now, without reading a file. `checkpoint` is
 * the log's offset in cleaner-offset-checkpoint, or -1 if it has none. `stable_end` is the high watermark, or
 * the first offset of an open transaction.
 * Returns E_COLD if the topic has a compaction lag setting, and the segments' timestamps aren't loaded yet.
 * Then run the task that clean_load_timestamps() sets up, and call again. */
enum err clean_find_range(const struct log *log, int64_t checkpoint, int64_t stable_end, int64_t now_ms,
                          struct clean_range *out);
void clean_load_timestamps(struct log_task *task, struct log *log);

struct clean *clean_new(struct log *log, const struct clean_range *range, uint64_t map_bytes, int64_t now_ms);
/* Sets the maximum load factor of the offset map (capped at 0.9), and the bytes that one step reads instead
 * of CLEAN_STEP_BYTES. */
void clean_set_limits(struct clean *c, double map_load, int64_t step_bytes);
/* Makes this compaction write no batch without records. Where only a batch's header would stay, a tombstone
 * for the batch's first key stays too. That changes nothing for a reader of the whole log, because the key
 * has a later record or was deleted. Use it only for a log that has no transactions, and a key in each
 * record. */
void clean_leave_no_empty_batches(struct clean *c);
/* Makes this compaction keep expired tombstones and markers until all copies of the log, such as the other
 * replicas and the backup, have them (clean/purges.h). The callback `find_wait` tells up to which offset the
 * copies have the log, and runs on the log's loop before each step. The task ends with E_CANCELED if a new
 * copy turns up that needs a tombstone or marker which the segment being written has already left out. */
void clean_set_purge_wait(struct clean *c, struct purge_wait (*find_wait)(void *arg), void *arg);
struct held_purge clean_first_held_purge(const struct clean *c);
/* Returns the task that does the compaction (task.h). However the task ends, the segments that it has already
 * replaced stay compacted. It ends with E_NOMEM if a record is too large, and with E_CORRUPT_MESSAGE if a
 * batch is damaged or invalid.
 * A log with damage (log_damage()) is never due for compaction. Nor is an unverified log (manifest.h),
 * because compaction would hide that the log lacks a segment. */
struct log_task *clean_task(struct clean *c);
/* The offset below which the log is compacted. Valid once the task has ended with E_OK. */
int64_t clean_reached_offset(const struct clean *c);
const struct clean_progress *clean_progress(const struct clean *c);
void clean_drop(struct clean *c);
