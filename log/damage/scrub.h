/* The scrub reads a log in the background, to find damage before a consumer does. One task (task.h) reads one
 * "stretch": some megabytes of one segment.
 *
 * Together, the stretches of a segment compare its batches with the manifest (scan.h). The files are opened
 * anew by name, so a file that was removed or exchanged is noticed. A stretch that doesn't continue the
 * previous stretch goes back to the segment's start. Damaged batches are added to log_damage(), and wrong
 * indexes are left to log_reindex().
 *
 * If the manifest has no checksums for a segment yet (it is "unscanned", see manifest.h), the scrub computes
 * them. It also compares that segment's .txnindex with the transaction markers (abort_check.h).
 *
 * A log's first stretch also compares the manifest file and leader-epoch-checkpoint with the state in memory,
 * and the next full sync rewrites a file that differs. The first stretch also removes the files of segments
 * that the log doesn't have.
 *
 * The scrub reads with file_inspect(), so it sees what the disk has, and leaves the page cache as it is. The
 * exception is an active segment that has grown since the last checkpoint. That segment is checked as
 * consumers would get it, because appends would have to wait for a read from the disk. Where the disk and the
 * page cache differ, the intact copy wins: a valid batch in the cache is written back to the disk, and
 * otherwise the cache is dropped.
 *
 * Memory: one buffer, while a thread of the pool works on the task. */
#pragma once
#include "log/task.h"

struct log_scrub {
    struct log_task task;
    /* The results, once the task has ended with E_OK. */
    /* The offset at which the next scrub task should begin; >= log_end() if the whole log is checked. */
    int64_t next;
    /* The check isn't finished: run another scrub task from `next`, even if `next` is at the log's end. */
    bool is_partial;
    int64_t bytes;      /* bytes of the batches that were checked, from the given offset on */
    int64_t bytes_read; /* bytes read from all files, including the read-ahead */
    /* The damaged offsets that weren't known before. The caller frees this set, however the task has
     * ended. */
    struct ranges damage;
    /* Some of the offsets in `damage` were repaired from the page cache, and so aren't in log_damage(). */
    bool restored;
    bool wrong_index;
    /* ---- scrub.c's own ---- */
    int64_t max_bytes;
    struct manifest_row seen;
    /* Checks .txnindex against the batches, if the manifest has no checksums for the segment yet. */
    struct abort_check *aborts;
    bool active;            /* the segment may grow, and its last index entries may still be in memory */
    int64_t indexed_offset; /* the highest offset that the scrub has met in an index entry */
    bool is_first;          /* this task checks the first bytes of the log */
    bool wrong_manifest;
    int64_t found_generation;   /* the number of the newest manifest file in the directory */
    struct ranges bases;        /* the offsets at which the log has a segment, or may begin a new one */
    struct epochs saved_epochs; /* from leader-epoch-checkpoint; empty if that is missing or malformed */
    /* False while the log is damaged: the check of .txnindex then waits for the repair. */
    bool check_aborts;
};

/* Sets up a task that checks a part of the log for damage. That part begins at `offset`. It ends with the
 * segment that contains `offset`, or with the batch that reaches `max_bytes`. */
void log_scrub_init(struct log_scrub *s, struct log *log, int64_t offset, int64_t max_bytes);
/* Estimates the bytes of the log from `offset` to its end. */
int64_t log_scrub_bytes_left(const struct log *log, int64_t offset);
/* True if all segments have been read once, so that the manifest has checksums for each. Returns false while
 * another thread has the log (lend.h). */
bool log_is_scanned(const struct log *log);
/* Returns the offset at which an urgent check for damage (a scrub) should begin. That is the base offset of
 * the first segment for which the manifest has no checksums yet, or else of the segment with the newest
 * records. */
int64_t log_scrub_urgent_offset(const struct log *log);

/* Returns the damaged offsets at the log's start, before its first readable batch. The range includes gaps
 * that compaction has left between the damaged segments. Usually it is empty. */
struct offset_range log_missing_start(const struct log *log);
