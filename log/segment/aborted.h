/* The aborted transactions of a partition. Consumers with isolation.level=read_committed skip their records.
 *
 * Kafka's file <base>.txnindex has one row for each aborted transaction whose marker is in that segment. A
 * transaction without records in this partition has no row. Numbers are big endian:
 *
 *     OFFSET  SIZE  DESCRIPTION
 *          0     2  version: 0
 *          2     8  producer id
 *         10     8  first offset of the transaction; may be in an earlier segment
 *         18     8  offset of its marker; rises from row to row
 *         26     8  last stable offset after the marker: the first offset of the oldest transaction
 *                   that is still open, or else the offset after the marker
 *
 * A row is written before its marker, so a crash of the process can't lose one. Recovery removes the rows whose
 * markers were never written.
 *
 * Loop:   the log's.
 * Memory: a page of rows at a time. */
#pragma once
#include "log/segment/segment.h"

enum { ABORTED_ROW = 34 };

void aborted_encode(const struct aborted *a, uint8_t row[ABORTED_ROW]);
/* Appends a row. On an error nothing is added. */
enum err aborted_add(struct segment *s, const struct aborted *a);
/* Removes the row that aborted_add() has just added. It reads nothing, so a serving loop may call it. */
enum err aborted_undo_add(struct segment *s, uint32_t old_crc);
/* Sets the .txnindex fields of *row to the rows of markers before `offset`. E_MALFORMED: the file differs from the segment's row. */
enum err aborted_describe_before(struct segment *s, int64_t offset, struct manifest_row *row);
enum err aborted_keep(struct segment *s, const struct manifest_row *row); /* removes all later rows */
enum err aborted_truncate(struct segment *s, int64_t offset);             /* both of these */
/* When the log is opened: cuts the file to the segment's row, or makes that row from it. E_MALFORMED: the file has to be rebuilt. */
enum err aborted_load(struct segment *s, bool has_row);
/* Compares the rows that the segment should have with their CRC. E_MALFORMED: they differ. */
enum err aborted_verify(struct segment *s);
/* Adds to `out` the aborted transactions that have records in [from, upto) and their marker in this segment. Sets *more if later segments
 * must be searched too. E_MALFORMED: aborted_verify() has failed. Fetches repeat that for a long file only when it is opened. */
enum err aborted_find(struct segment *s, int64_t from, int64_t upto, struct aborted_list *out, bool *more);
