/* Replaces several segments by the compacted one. A crash at any moment leaves all old segments or the new one,
 * never a mixture. The steps and file names are Kafka's, so a Kafka broker can finish them too:
 *
 *     1  <base>.{log,index,timeindex}.cleaned   written and synced          after a crash: removed
 *     2  … .swap                                renamed, directory synced   after a crash: finished, from here on
 *     3  the old segments' files … .deleted     renamed, directory synced
 *     4  <base>.log …                           renamed, directory synced
 *
 * After a crash, the next start finishes a .swap segment. It removes every old segment whose base offset lies
 * between the base and the last batch of the .swap segment. Old segments that begin later stay, and are
 * compacted again.
 *
 * Loop: the DISK loop that owns the log. */
#pragma once
#include "log/segment.h"

/* Creates the empty segment for step 1, and deletes any files that an earlier attempt left under its names. */
enum err clean_swap_begin(struct log *log, int64_t base, struct segment **fresh);
/* Steps 1 to 4: the fully written segment `fresh` replaces n segments from `first` on, and the log takes ownership of it. An error in steps
 * 1 and 2 leaves the log unchanged; `fresh` is freed and its files are removed. After a later error the next startup must finish the swap,
 * so the directory goes offline. */
enum err clean_swap(struct log *log, uint32_t first, uint32_t n, struct segment *fresh, int64_t now_ms);
/* Deletes the files of an unfinished segment and frees it. */
enum err clean_swap_discard(struct segment *fresh);
/* Call at startup, before listing the segments in `path`. Deletes .cleaned files and completes interrupted swaps. It is idempotent. */
enum err clean_swap_recover(struct io *io, const char *path);
