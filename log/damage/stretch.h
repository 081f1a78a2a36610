/* Lets another thread check a log's batches against the manifest, for example before an upload to the bucket.
 * So the log's own loop needn't read the batches.
 *
 * A "row" (manifest.h) summarizes a segment's batches up to some position, with the CRC of their headers. A
 * "stretch" is the bytes between two rows of a segment that are known to be right (scan.h). The stretch's
 * batches are right if adding them to the first row gives the second row. A long stretch is "surveyed" first:
 * a walk over its batch headers computes further rows, which divide the long stretch into short ones.
 *
 * Loop:   that of the log, and no other thread may have the log (lend.h). The functions that take bytes do no
 *         I/O, and run anywhere.
 * Memory: after a survey, the segment keeps a row for each STRETCH_BYTES, until a reader has reached the last
 *         of those rows. */
#pragma once
#include "log/log.h"

enum { STRETCH_BYTES = 512 << 10 };

struct stretch {
    struct manifest_row before, after;
};
/* Finds the stretch (a byte range with known checksums) that contains the first batch at or after `offset`.
 * Returns E_EOF if there is no such batch. Returns E_OFFSET_NOT_AVAILABLE if the manifest has no checksums
 * for that batch's segment yet. */
enum err log_find_stretch(struct log *log, int64_t offset, struct stretch *out);
/* True if the stretch (a byte range of a segment with known checksums) has at most STRETCH_BYTES, or only one
 * batch. */
bool stretch_is_short(const struct stretch *s);
/* True if `bytes` are exactly the batches that the byte range `s` of a segment should have: their headers
 * match the checksum in `s`, and the batches from the offset `from` on have valid CRCs. The CRCs of earlier
 * batches aren't checked, because damage in deleted records is never repaired. */
bool stretch_has_batches(const struct stretch *s, struct slice bytes, int64_t from);

/* A walk over the batch headers of a long stretch (a byte range of a segment with known checksums). It
 * computes checksums at positions in between, so that the range can then be read and checked in short
 * parts. */
struct survey {
    struct stretch of;
    /* The size, end offset and checksum of the segment's batches that the survey has passed so far. It begins
     * as of.before, and seen.size is the file position of the next bytes to read. */
    struct manifest_row seen;
    VECTOR(struct manifest_row) rows;
};
/* Continues the walk over a segment's batch headers with `bytes`, which the caller has read from the file
 * position s->seen.size. Returns false if the bytes aren't those that the manifest describes. The walk is
 * complete when s->seen.size equals s->of.after.size. */
bool survey_add(struct survey *s, struct heap *heap, struct slice bytes);
/* Stores the intermediate checksums that the completed survey `s` has computed in their segment, so that
 * log_find_stretch() returns short byte ranges there. The log must not have been truncated or rewritten since
 * the survey began. */
void log_keep_survey(struct log *log, const struct survey *s);
