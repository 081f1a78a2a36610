/* The file of one cached block. It loses its name before it is written, so its space is free when the last reader has closed it, or the
 * process has ended. It is written once, and each read checks it.
 *
 *     the batches | a CRC32C for each 4 KiB of them
 *
 * Only the process that has written such a file reads it, so the format has no version.
 * Loop: DISK loops, except for cache_file_walk(). */
#pragma once
#include "log/read.h"

/* E_FULL also if it would take space that the metadata needs (log/dir/reserve.h). */
enum err cache_file_write(struct io *io, const char *dir, struct slice batches, struct file **out);
/* Removes the files that a crash has left with a name. */
void cache_files_remove(struct io *io, const char *dir);

/* E_CORRUPT_MESSAGE: the disk has changed these bytes. */
enum err cache_file_check(struct heap *heap, const struct log_range *range);
/* Calls `each` for the batches that lie wholly in the range, which begins with one. It never waits. E_COLD: they aren't in the page cache. */
enum err cache_file_walk(struct heap *heap, const struct log_range *range, log_header_fn each, void *arg);
