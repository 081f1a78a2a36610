/* The state and the functions that the steps of log recovery share. Recovery runs when a log is opened, and
 * recover.c calls the steps in order.
 * Loop: that of the log. All calls wait for the disk. */
#pragma once
#include "log/log_internal.h"
#include "log/manifest_file.h"

/* The files that a partition's directory has for one base offset. */
struct listed_segment {
    int64_t base;
    uint8_t kinds; /* bit (1 << kind) is set for each enum segment_file that exists */
};

struct listing {
    struct heap *heap;
    VECTOR(struct listed_segment) segments; /* sorted by base offset */
    /* The names of *.deleted and *.tmp files to remove, each ending in a NUL. */
    struct bytes leftovers;
    int64_t generation; /* the number of the newest manifest file; 0 if there is none */
    int n_manifests;
    /* The lowest offset in the name of a <offset>.recovery file, or INT64_MAX if there is no such file. The
     * recovery point is at most this offset. */
    int64_t limit;
    /* There are .cleaned or .swap files, so a replacement of segments was interrupted (clean/swap.h). */
    bool has_swap;
};

struct recovery {
    struct log *log;
    const struct log_start *from;
    char *path;
    struct listing listing;
    int64_t rewrite_from; /* the entries of .txnindex may be missing or wrong from this offset on */
};

/* ---- listing.c ---- */
/* Lists the files of a partition's directory. Call listing_drop(out) whatever the result. */
enum err listing_read(struct io *io, const char *dir, struct listing *out);
void listing_drop(struct listing *l);
/* Adds a segment to r->log for each .log file in r->listing whose base offset is at least `from`. The new
 * segments' sizes and checksums (segment.row) are still empty. It also removes the *.deleted and *.tmp files,
 * and the files of all other segments that the log doesn't have. */
enum err listing_add_segments(struct recovery *r, int64_t from);
bool listing_has_file(const struct listing *l, int64_t base, enum segment_file kind);
/* Durably creates the file <offset>.recovery, so that after a crash the next recovery scans the log from
 * `offset` at the latest. */
enum err recovery_write_limit(struct recovery *r, int64_t offset);
enum err recovery_remove_limit(struct recovery *r);

/* ---- tail.c: the batches that were appended after the last checkpoint ---- */
/* Scans the batches that the manifest doesn't describe yet, from the segment with the index `i` on. It keeps
 * the batches up to the first invalid one, and adds them to their segments' sizes and checksums
 * (segment.row). It removes all that follows from the log. */
enum err recovery_scan_tail(struct recovery *r, uint32_t i);
/* Truncates the segment's .log file to s->row.size. */
enum err recovery_cut_segment(struct recovery *r, struct segment *s);
/* Deletes the segment with the index `first`, and all later segments. */
enum err recovery_drop_segments(struct recovery *r, uint32_t first);
/* Counts the usable entries at the start of the segment's offset index (*index_n) and time index (*time_n):
 * those that are in order, and lie before the offset `limit`. */
enum err recovery_count_index_rows(struct segment *s, int64_t limit, uint32_t *index_n, uint32_t *time_n);
/* Rebuilds the entries of the segment's two indexes from the offset `from` on. */
enum err recovery_index_tail(struct segment *s, int64_t from);

/* ---- adopt.c, recover_epochs.c: a log without a manifest ---- */
/* Builds the state of a log that has no manifest from the log's files: each segment's size and end offset
 * (segment.row), the log start offset and the recovery point. */
enum err recovery_adopt_files(struct recovery *r);
enum err recovery_adopt_epochs(struct recovery *r);
