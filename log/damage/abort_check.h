/* Checks a log's transaction state against its batches, where no manifest has checksums for that state yet
 * (an "unscanned" segment, see manifest.h). It compares the .txnindex files and the producer state with the
 * batches that the scrub reads (scrub.h).
 *
 * The scrub reads one "stretch", some megabytes of a segment, at a time. A transaction may begin many
 * segments before its marker, so the same abort_check is passed on from each stretch to the next.
 *
 * Always: the check begins at the offset `from`. Whatever the batches since that offset can't confirm counts
 *         as wrong, unless the log has no earlier batches.
 * Loop:   any, but one at a time.
 * Memory: an entry for each transactional producer, and the markers and producers of one stretch. */
#pragma once
#include "log/segment/segment.h"

struct abort_check;

struct abort_check *abort_check_new(const struct log *log, int64_t from);
/* Begins to check the transactions of the next batches, which lie within `offsets`. From the log's producer
 * state in memory, it copies the producers whose last batch is within `offsets`, and the producers with an
 * open transaction. They are later compared with the batches on the disk. */
void abort_check_note_producers(struct abort_check *c, const struct log *log, struct offset_range offsets);
/* Adds the next batch that the scrub has read to the check. With `is_compacted`, the records and markers of
 * aborted transactions may be gone. Kafka then keeps their .txnindex entries, and weir doesn't. */
void abort_check_add(struct abort_check *c, const struct batch_view *v, bool is_compacted);
/* Compares the segment's .txnindex with the batches at `offsets`, which must all have been passed to
 * abort_check_add(). Returns E_MALFORMED if an entry of .txnindex is wrong or missing. */
enum err abort_check_end_stretch(struct abort_check *c, struct segment *s, struct offset_range offsets,
                                 bool is_compacted);
/* Returns false if the producer state says that a producer's last batch is within `offsets`, but the scrub
 * hasn't met that batch. If the producer sent the batch again, the log would wrongly drop it as a
 * duplicate. */
bool abort_check_has_seen_last_batches(const struct abort_check *c, struct offset_range offsets);
/* At a segment's end, checks that the open transactions which the batches show equal the open transactions
 * that the log has stored. That matters because later .txnindex entries are computed from the stored state.
 * The stored state comes from memory if the segment in `view` (a task's private copy of the log) is the log's
 * last, and otherwise from the producer snapshot at the segment's end. Returns E_MALFORMED if the two
 * differ. */
enum err abort_check_end_segment(struct abort_check *c, const struct log *view, bool is_compacted);
bool abort_check_is_full(const struct abort_check *c);
void abort_check_drop(struct abort_check *c); /* `c` may be NULL */
