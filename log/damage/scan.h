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

/* Opens the iterator `w` to check the segment's batches, beginning after the batches that `seen` already
 * summarizes (their size, end offset and checksum). To begin at the segment's start, pass
 * manifest_row_empty(s->base) as `seen`. Close the iterator with segment_walk_close(). */
enum err segment_scan_open(struct segment_walk *w, struct segment *s, const struct manifest_row *seen,
                           size_t ahead);
/* Reads the next valid batch into *v, and adds it to the summary `seen`. Returns E_CORRUPT_MESSAGE if it has
 * recorded and skipped a damaged part instead. Returns E_EOF when the scan is complete. */
enum err segment_scan_next(struct segment_walk *w, struct manifest_row *seen, struct batch_view *v);
/* Adds a batch that the caller has read itself to `seen`, the running summary of a segment's batches. `err`
 * and `v` are the results of segment_walk_batch(). Like segment_scan_next(), it records and skips a damaged
 * part, and compares `seen` with the manifest at the segment's end. */
enum err segment_scan_count(struct segment_walk *w, struct manifest_row *seen, enum err err,
                            const struct batch_view *v);
/* Checks the segment's batches that follow those which `seen` summarizes, and adds them to `seen`, until it
 * has reached at least the file position `end`. With INT64_MAX, it checks up to the segment's end. Damage is
 * recorded in the segment, and isn't returned as an error. */
enum err segment_scan_to(struct segment *s, struct manifest_row *seen, int64_t end);

/* Validates the offsets and leader epochs in the batch headers that log_read() is about to return, as
 * log_limits.checks_header asks. The read begins at `offset`, with the batch `first` at the file position
 * `at`, and ends at the file position *end. The function may shorten the read by lowering *end. */
enum err segment_check_headers(struct segment *s, int64_t offset, const struct batch_view *first, int64_t at,
                               const struct log_limits *limits, int64_t *end);
/* Scans the segment that contains *offset for damage. It then sets *offset to the next segment's base offset,
 * or to INT64_MAX after the last segment. It waits for the disk. Returns E_CORRUPT_MESSAGE if the log has any
 * damage. */
enum err log_check_segment(struct log *log, int64_t *offset);

/* Adds an appended batch to s->row, the segment's size, end offset and checksums for the manifest. It also
 * keeps some earlier values of s->row in s->past_rows, so that a later check can start in the middle of the
 * segment. The kept values lie closer together near the segment's end. */
void segment_extend_row(struct segment *s, const struct batch_view *v);
void segment_forget_rows_after(struct segment *s, int64_t size);

/* The progress of the checks (scans) that compare a segment's batches with the manifest, kept between calls.
 * A truncation of the log clears this state. */
struct segment_scans {
    uint32_t truncations;
    /* Summaries (size, end offset and checksum) of the segment's batches up to rising file positions, from
     * where the scan began. Later checks can start and stop at these positions, which are called
     * "waypoints". */
    VECTOR(struct manifest_row) waypoints;
    /* How many entries of `waypoints` are known to be right, because the scan that computed them has matched
     * the manifest. */
    int n_confirmed;
    /* Summaries (size, end offset and checksum) of the segment's batches up to rising file positions, which
     * another thread has computed from the batch headers (struct survey in stretch.h). */
    VECTOR(struct manifest_row) surveyed;
    /* The size, end offset and checksum of the batches that the scrub (scrub.h) has read so far. */
    struct manifest_row scrubbed;
    /* The offset at which the scrub continues to add batches to `scrubbed`; 0 if no scrub of this segment is
     * under way. */
    int64_t scrub_next;
    struct abort_check *aborts; /* the scrub's check of transactions; may be NULL */
    int64_t aborts_end;         /* `aborts` has seen the batches below this offset */
};
/* Returns the segment's state for checks against the manifest (s->scans), and creates that state if there is
 * none. */
struct segment_scans *segment_scans(struct segment *s);
void segment_scans_drop(struct segment *s);
