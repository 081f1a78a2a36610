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
 * A row is written before its marker, so a crash of the process can't lose one. Recovery removes the rows
 * whose markers were never written.
 *
 * Loop:   the log's.
 * Memory: a page of rows at a time. */
#pragma once
#include "log/segment/segment.h"

enum { ABORTED_ROW = 34 };

void aborted_encode(const struct aborted *a, uint8_t row[ABORTED_ROW]);
/* Appends the aborted transaction `a` to the segment's .txnindex. On an error nothing is added. */
enum err aborted_add(struct segment *s, const struct aborted *a);
/* Removes the .txnindex entry that aborted_add() has just added. `old_crc` is s->row.aborted_crc from before
 * that call. It reads nothing from the disk, so an event loop that must not block may call it. */
enum err aborted_undo_add(struct segment *s, uint32_t old_crc);
/* Sets row->aborted_n and row->aborted_crc to describe only the .txnindex entries whose markers are before
 * `offset`. Returns E_MALFORMED if the file differs from what the manifest says (s->row). */
enum err aborted_describe_before(struct segment *s, int64_t offset, struct manifest_row *row);
/* Truncates .txnindex to its first row->aborted_n entries. */
enum err aborted_keep(struct segment *s, const struct manifest_row *row);
/* Removes the .txnindex entries whose markers are at or after `offset`: aborted_describe_before(), then
 * aborted_keep(). */
enum err aborted_truncate(struct segment *s, int64_t offset);
/* Loads the segment's .txnindex when the log is opened. With `has_row`, the manifest describes the file, and
 * the file is truncated to that description. Otherwise the description (s->row) is computed from the file.
 * Returns E_MALFORMED if the file has to be rebuilt. */
enum err aborted_load(struct segment *s, bool has_row);
/* Checks the entries of the segment's .txnindex against the count and the CRC in the manifest. Returns
 * E_MALFORMED if they differ. */
enum err aborted_verify(struct segment *s);
/* Adds to `out` the aborted transactions that have records in [from, upto) and their marker in this segment.
 * Sets *more if later segments must be searched too. It first checks the file with aborted_verify(), and
 * returns E_MALFORMED if that fails. For fetches, a long file is checked only once each time it is opened. */
enum err aborted_find(struct segment *s, int64_t from, int64_t upto, struct aborted_list *out, bool *more);
