/* Compares the .txnindex of unscanned segments with their batches, as there is no CRC for it yet. A transaction may begin many segments
 * before its marker, so one check goes from each stretch of a scan (scrub.h) to the next.
 *
 * Always: what the batches since `from` can't confirm is wrong, unless the log has no earlier ones.
 * Loop:   any, but one at a time.
 * Memory: a row for each transactional producer, and the markers of a stretch. */
#pragma once
#include "log/segment.h"

struct abort_check;

struct abort_check *abort_check_new(const struct log *log, int64_t from);
/* `is_compacted`: records and markers of aborted transactions may be gone. Kafka keeps their rows, and weir doesn't. */
void abort_check_add(struct abort_check *c, const struct batch_view *v, bool is_compacted);
/* The batches at these offsets were added. E_MALFORMED: a row is wrong or missing. */
enum err abort_check_end_stretch(struct abort_check *c, struct segment *s, struct offset_range offsets,
                                 bool is_compacted);
/* Later rows are made from the open transactions that a snapshot names, so these are compared too. The first function keeps those in the
 * log's memory. The second takes them if the view's segment ends there, and otherwise the snapshot at its end. E_MALFORMED: they differ. */
void abort_check_note_open(struct abort_check *c, const struct log *log);
enum err abort_check_end_segment(struct abort_check *c, const struct log *view, bool is_compacted);
bool abort_check_is_full(const struct abort_check *c);
void abort_check_drop(struct abort_check *c); /* may be NULL */
