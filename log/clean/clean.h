/* Compacts one log: of all records with the same key, only the last one stays. It is a task (task.h), so the log takes appends and reads
 * meanwhile.
 *
 *     map    the keys of the dirty part with the last offset of each, as many as fit (clean/map.h)
 *     copy   each group of segments up to there becomes one segment, batch by batch (clean/batch.h), and replaces them (clean/swap.h)
 *
 * Readers that hold a replaced segment's file can finish reading it.
 *
 * Loop:   the log's, but never during log_task_work().
 * Memory: the map (at most `map_bytes`), a copy of the producers, one step's bytes, one batch uncompressed.
 * Order:  clean_new(), run clean_task() to its end, checkpoint clean_reached_offset(), clean_drop(). */
#pragma once
#include "log/clean/choose.h"
#include "log/clean/purges.h"
#include "log/task.h"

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

/* The offset below which the log is compacted: `checkpoint`, unless a repair has put batches back before it. */
int64_t clean_known_offset(const struct log *log, int64_t checkpoint);
/* Finds what a compaction of this log would do now. checkpoint: its row of cleaner-offset-checkpoint, -1 if there is
 * none. stable_end: the high watermark, or the first offset of an open transaction. Reads no file.
 * E_COLD: the topic has a compaction lag, and timestamps aren't loaded. Run a task of clean_load_timestamps(), and call it again. */
enum err clean_find_range(const struct log *log, int64_t checkpoint, int64_t stable_end, int64_t now_ms,
                          struct clean_range *out);
void clean_load_timestamps(struct log_task *task, struct log *log);

struct clean *clean_new(struct log *log, const struct clean_range *range, uint64_t map_bytes, int64_t now_ms);
/* Sets the maximum load factor of the offset map (capped at 0.9), and the bytes that one step reads instead of CLEAN_STEP_BYTES. */
void clean_set_limits(struct clean *c, double map_load, int64_t step_bytes);
/* Where only the header of a batch would stay, a tombstone for its first key stays too. That changes nothing for a reader of the whole log,
 * because the key has a later record or was deleted. Only for a log without transactions, and with a key in each record. */
void clean_leave_no_empty_batches(struct clean *c);
/* Lets purges wait (clean/purges.h). `find_wait` runs on the log's loop before each step. The task ends with E_CANCELED if a new copy
 * needs what the next swap would purge. */
void clean_set_purge_wait(struct clean *c, struct purge_wait (*find_wait)(void *arg), void *arg);
struct held_purge clean_first_held_purge(const struct clean *c);
/* Segments that the task has replaced stay compacted, however it ends.
 * E_NOMEM: a record is too large. E_CORRUPT_MESSAGE: a batch is damaged or invalid. A log with log_damage() is never due.
 * Nor is an unverified one, because compaction would hide that it lacks a segment. */
struct log_task *clean_task(struct clean *c);
/* The offset below which the log is compacted. Valid once the task has ended with E_OK. */
int64_t clean_reached_offset(const struct clean *c);
const struct clean_progress *clean_progress(const struct clean *c);
void clean_drop(struct clean *c);
