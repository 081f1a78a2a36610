/* Looks for damage in a log before a consumer finds it. One task (task.h) reads one stretch: some megabytes of one segment.
 *
 * The stretches of a segment make one scan (scan.h), of the files that its names lead to. So a stretch that doesn't continue the last one
 * goes back to the segment's start. Damaged batches go to log_damage(), and wrong indexes to log_reindex().
 *
 * An unscanned segment (manifest.h) gets its row from that scan. Its .txnindex is compared with the markers (abort_check.h).
 *
 * The first stretch also compares the manifest and leader-epoch-checkpoint with memory. The next full sync writes again what differs.
 * It removes the files of segments that the log doesn't have.
 *
 * It reads with file_inspect(), so it sees what the disk has and leaves the page cache as it is. Only an active segment that has grown
 * since the last checkpoint is checked as consumers would get it, because appends would have to wait for a read from the disk. Where the disk
 * and the page cache differ, the right copy wins: a good batch in the cache is written back, and otherwise the cache is dropped.
 *
 * Memory: a buffer, while the pool works. */
#pragma once
#include "log/task.h"

struct log_scrub {
    struct log_task task;
    /* The results, once the task has ended with E_OK. */
    int64_t next;         /* where the next stretch begins; at least log_end() if there is none */
    bool is_partial;      /* that stretch is needed too, however far `next` is */
    int64_t bytes;        /* of the batches that were checked, from the given offset on */
    int64_t bytes_read;   /* from all files, with the read-ahead */
    struct ranges damage; /* that wasn't known before; the caller drops it, however the task has ended */
    bool restored;        /* some of that was written back from the page cache, and isn't in log_damage() */
    bool wrong_index;
    /* ---- scrub.c's own ---- */
    int64_t max_bytes;
    struct manifest_row seen;
    struct abort_check *aborts; /* of an unscanned segment */
    bool active;                /* the segment may grow, and its last index rows may still be in memory */
    int64_t indexed_offset;     /* the highest that a row of an index has named */
    bool is_first;              /* the stretch begins at the log's start */
    bool wrong_manifest;
    int64_t found_generation;   /* of the newest manifest in the directory */
    struct ranges bases;        /* at which the log has a segment, or may roll one */
    struct epochs saved_epochs; /* empty if the file is missing or malformed */
    bool check_aborts;          /* false: the log is damaged, so .txnindex has to wait for the repair */
};

/* The stretch begins at `offset`. It ends with its segment, or with the batch that reaches `max_bytes`. */
void log_scrub_init(struct log_scrub *s, struct log *log, int64_t offset, int64_t max_bytes);
int64_t log_scrub_bytes_left(const struct log *log, int64_t offset); /* from `offset` on; an estimate */
bool log_is_scanned(const struct log *log); /* no segment is unscanned; false while the log is lent */
/* Where the scrub that can't wait begins: at the first unscanned segment, or else at the one with the newest records. */
int64_t log_scrub_urgent_offset(const struct log *log);

/* The damage that precedes the log's first readable batch, with the gaps that compaction has left between those segments. Empty as a rule. */
struct offset_range log_missing_start(const struct log *log);
