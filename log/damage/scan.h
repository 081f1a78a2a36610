/* Compares the batches of a segment with its row of the manifest.
 *
 * 1. A scan begins at the segment's start, and adds each good batch to a row of its own, `seen`. That is also its position, so a scan can
 *    be closed and opened again.
 * 2. If the two rows differ in the end, and no batch was found damaged, then the whole segment is.
 * 3. A batch may look good and yet be another log's, or have a wrong offset after a gap. So nothing is copied or compacted from a segment
 *    before a scan has confirmed its headers.
 * 4. A scan for a copy may begin at a row that the segment had earlier. So a follower that lacks little causes a short scan.
 *
 * Limit:  no scan can confirm a segment with known damage. Its good batches are still handed out,
 *         because they may be the last copy. A valid batch of another log would pass among them.
 * Loop:   the log's.
 * Memory: a segment that segment_check_headers() had to scan keeps a row for each 256 KB, until the next segment is scanned.
 *         The past rows of a segment of 1 GB take less than 2 KB. */
#pragma once
#include "log/read.h"
#include "log/segment/segment.h"

/* `seen` is manifest_row_empty(s->base) at first. End with segment_walk_close(). */
enum err segment_scan_open(struct segment_walk *w, struct segment *s, const struct manifest_row *seen,
                           size_t ahead);
/* Reads the next good batch. E_CORRUPT_MESSAGE: it has noted and skipped a damaged part instead. E_EOF: the scan is complete. */
enum err segment_scan_next(struct segment_walk *w, struct manifest_row *seen, struct batch_view *v);
/* The second half of that, for a caller that has got `err` and `v` from segment_walk_batch(). */
enum err segment_scan_count(struct segment_walk *w, struct manifest_row *seen, enum err err,
                            const struct batch_view *v);
/* Scans on to the position `end` at least. With INT64_MAX it completes the scan. Damage is no error here. */
enum err segment_scan_to(struct segment *s, struct manifest_row *seen, int64_t end);

/* log_limits.checks_header, for a read from `offset` that has found `first` at the position `at`, and ends at *end.
 * It may lower *end. */
enum err segment_check_headers(struct segment *s, int64_t offset, const struct batch_view *first, int64_t at,
                               const struct log_limits *limits, int64_t *end);
/* Scans the segment at *offset, and advances that to the next one, or to INT64_MAX. It waits for the disk.
 * E_CORRUPT_MESSAGE: the log has damage. */
enum err log_check_segment(struct log *log, int64_t *offset);

/* Adds an appended batch to the segment's row, and keeps some of its past rows: the nearer to the end, the more. */
void segment_extend_row(struct segment *s, const struct batch_view *v);
void segment_forget_rows_after(struct segment *s, int64_t size);

/* What the scans of a segment keep between calls. A truncation of the log clears it. */
struct segment_scans {
    uint32_t truncations;
    VECTOR(struct manifest_row) marks;    /* `seen` at rising positions, from where the scan began */
    int n_confirmed;                      /* the marks of a scan that has ended with a match */
    VECTOR(struct manifest_row) surveyed; /* stretch.h; at rising positions */
    struct manifest_row scrubbed;         /* `seen` of the scrub */
    int64_t scrub_next;                   /* the stretch that continues it; 0: none */
    struct abort_check *aborts;           /* of the scrub; may be NULL */
    int64_t aborts_end;                   /* it has seen the batches below it */
};
struct segment_scans *segment_scans(struct segment *s); /* creates it if there is none */
void segment_scans_drop(struct segment *s);
