/* The one rule for a segment's file that the disk fails to read (E_IO): a thread that may wait reads those
 * bytes again, one sector at a time. A sector that still fails gives filler bytes, so the reader finds a
 * damaged batch or a wrong index, exactly as if the disk had returned garbage. The disk itself has failed
 * only if one read meets many bad sectors, or if the disk can't supply another file either.
 *
 * Nothing writes over a bad sector, because the error may be a passing one, and the replica the only one.
 *
 * Loop: sectors_find() runs on the loop of the log_env. The other functions wait for the disk. */
#pragma once
#include "log/segment/segment.h"

enum { SECTOR_FILLER = 0xa5 }; /* not 0, which records often have, so that a batch's CRC fails */

/* Repeats a file_read() of the segment's file of that `kind`, which has failed with E_IO. Returns E_IO if the
 * disk has failed. */
enum err sectors_read(struct segment *s, enum segment_file kind, int64_t at, void *to, size_t len,
                      size_t *got);

/* Bytes that the pool has failed to bring into the page cache for a serving loop (segment/cold.h). */
struct failed_read {
    int64_t base; /* of the segment */
    enum segment_file kind;
    int64_t at, end;
};
/* Returns the log that has the file of `range`, and describes the range in *out. Returns NULL if there is
 * nothing to examine, because the range has damage that is known by now, or because no log of `env` has that
 * file open any more. A reader that still needs the bytes then fails again, with the log's present file. */
struct log *sectors_find(struct log_env *env, const struct log_range *range, struct failed_read *out);
/* Repeats the read, and records the damaged batches, or rebuilds the index that has the bad sector. Later
 * reads then keep away from that sector. */
enum err sectors_examine(struct log *log, const struct failed_read *read);
