/* Checks that a segment has exactly the batches that its manifest describes. A "row" (manifest.h) summarizes
 * the batches from a segment's start up to some position: their size, their end offset, and the CRC of their
 * headers. A "scan" reads the batches, and computes such a row to compare with the manifest's row.
 *
 * 1. A scan begins at the segment's start, and adds each valid batch to its own row, `seen`. That row is also
 *    the scan's position, so a scan can be closed and opened again.
 * 2. If the two rows differ at the segment's end, and no single batch was found damaged, the whole segment
 *    counts as damaged.
 * 3. A batch may have a valid CRC and yet come from another log, or have a wrong offset after a gap. So
 *    nothing is copied or compacted from a segment before a scan has confirmed its batch headers.
 * 4. A scan for a copy needn't begin at the segment's start. It may begin at a row that the segment had
 *    earlier, when it was shorter (segment.past_rows). So a follower that lacks only a few batches causes
 *    only a short scan.
 *
 * Limit:  no scan can confirm a segment with known damage. Its valid batches are still handed out, because
 * they may be the last copy. A valid batch from another log would go unnoticed among them.
 * Loop:   that of the log.
 * Memory: when segment_check_headers() has to scan a segment, the segment keeps a row for each 256 KB, until
 *         the next segment is scanned. The earlier rows of a segment of 1 GB take less than 2 KB. */
#pragma once
#include "log/read.h"
#include "log/segment/segment.h"

/* Opens a walk that continues a scan after the batches that `seen` summarizes. For a new scan, `seen` is
 * manifest_row_empty(s->base). Close the walk with segment_walk_close(). */
enum err segment_scan_open(struct segment_walk *w, struct segment *s, const struct manifest_row *seen,
                           size_t ahead);
/* Reads the next valid batch into *v, and adds it to the summary `seen`. Returns E_CORRUPT_MESSAGE if it has
 * recorded and skipped a damaged part instead. Returns E_EOF when the scan is complete. */
enum err segment_scan_next(struct segment_walk *w, struct manifest_row *seen, struct batch_view *v);
/* Does the bookkeeping of segment_scan_next() for a caller that has read the batch itself. `err` and `v` are
 * the results of segment_walk_batch(). */
enum err segment_scan_count(struct segment_walk *w, struct manifest_row *seen, enum err err,
                            const struct batch_view *v);
/* Continues the scan `seen` until it has reached at least the file position `end`. With INT64_MAX, it
 * completes the scan. Damage is recorded in the segment, and isn't returned as an error. */
enum err segment_scan_to(struct segment *s, struct manifest_row *seen, int64_t end);

/* Validates the batch headers of a read that has asked for log_limits.checks_header. The read is from
 * `offset`, its first batch `first` is at the file position `at`, and it ends at the position *end. The
 * function may shorten the read by lowering *end. */
enum err segment_check_headers(struct segment *s, int64_t offset, const struct batch_view *first, int64_t at,
                               const struct log_limits *limits, int64_t *end);
/* Scans the segment that contains *offset for damage. It then sets *offset to the next segment's base offset,
 * or to INT64_MAX after the last segment. It waits for the disk. Returns E_CORRUPT_MESSAGE if the log has any
 * damage. */
enum err log_check_segment(struct log *log, int64_t *offset);

/* Adds an appended batch to the segment's manifest row. It also keeps some earlier values of that row in
 * s->past_rows, as starting points for scans. They lie closer together near the segment's end. */
void segment_extend_row(struct segment *s, const struct batch_view *v);
void segment_forget_rows_after(struct segment *s, int64_t size);

/* What the scans of a segment keep between calls. A truncation of the log clears it. */
struct segment_scans {
    uint32_t truncations;
    /* Values of a scan's summary at rising file positions, from where the scan began. Later checks can start
     * and stop at these "marks". */
    VECTOR(struct manifest_row) marks;
    /* How many of the marks belong to a scan that has matched the manifest. */
    int n_confirmed;
    /* The summaries that a survey has found (stretch.h), at rising file positions. */
    VECTOR(struct manifest_row) surveyed;
    struct manifest_row scrubbed; /* the summary of the batches that the scrub has read so far */
    /* The offset at which the scrub continues `scrubbed`; 0 if there is none. */
    int64_t scrub_next;
    struct abort_check *aborts; /* the scrub's check of transactions; may be NULL */
    int64_t aborts_end;         /* `aborts` has seen the batches below this offset */
};
/* Returns the state that the segment's scans keep, and creates it if there is none. */
struct segment_scans *segment_scans(struct segment *s);
void segment_scans_drop(struct segment *s);
