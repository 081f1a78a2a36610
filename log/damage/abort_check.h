/* Compares the .txnindex of unscanned segments and the producers' state with the batches, as no manifest covers them yet. A transaction may
 * begin many segments before its marker, so one check goes from each stretch of a scan (scrub.h) to the next.
 *
 * Always: what the batches since `from` can't confirm is wrong, unless the log has no earlier ones.
 * Loop:   any, but one at a time.
 * Memory: a row for each transactional producer, and the markers and producers of a stretch. */
#pragma once
#include "log/segment/segment.h"

struct abort_check;

struct abort_check *abort_check_new(const struct log *log, int64_t from);
/* Begins a stretch within `offsets`. It keeps what the log has in memory about their producers, and about open transactions. */
void abort_check_note_producers(struct abort_check *c, const struct log *log, struct offset_range offsets);
/* `is_compacted`: records and markers of aborted transactions may be gone. Kafka keeps their rows, and weir doesn't. */
void abort_check_add(struct abort_check *c, const struct batch_view *v, bool is_compacted);
/* The batches at these offsets were added. E_MALFORMED: a row is wrong or missing. */
enum err abort_check_end_stretch(struct abort_check *c, struct segment *s, struct offset_range offsets,
                                 bool is_compacted);
/* False if the log remembers a producer's last batch at these offsets, and hasn't got it. It would take that batch for a retry. */
bool abort_check_has_seen_last_batches(const struct abort_check *c, struct offset_range offsets);
/* Later rows are made from the open transactions, so these are compared too: those from memory if the view's segment is the last one, and
 * otherwise those of the snapshot at its end. E_MALFORMED: they differ. */
enum err abort_check_end_segment(struct abort_check *c, const struct log *view, bool is_compacted);
bool abort_check_is_full(const struct abort_check *c);
void abort_check_drop(struct abort_check *c); /* may be NULL */
