/* The local file that caches one block of tiered records. The file is unlinked before it is written, so its
 * space is freed when the last reader has closed it, or when the process has ended. The file is written once,
 * and each read checks its checksums. The format is:
 *
 *     the batches | a CRC32C for each 4 KiB of the batches
 *
 * Only the process that has written such a file reads it, so the format has no version.
 *
 * Loop: a loop that may block on the disk, except for cache_file_walk(). */
#pragma once
#include "log/read.h"

/* Writes `batches` to a new cache file in `dir`. Returns E_FULL if the disk is full, and also if the file
 * would take the space that is reserved for the metadata (log/dir/reserve.h). */
enum err cache_file_write(struct io *io, const char *dir, struct slice batches, struct file **out);
/* Removes the cache files in `dir` that a crash has left before they were unlinked. */
void cache_files_remove(struct io *io, const char *dir);

/* Checks the range against the file's checksums. Returns E_CORRUPT_MESSAGE if the disk has changed these
 * bytes. */
enum err cache_file_check(struct heap *heap, const struct log_range *range);
/* Calls `visit` for every batch that lies wholly in the range. The range must begin with a batch. Never waits
 * for the disk: returns E_COLD if the bytes aren't in the page cache. */
enum err cache_file_walk(struct heap *heap, const struct log_range *range, log_header_fn visit, void *arg);
