/* Syncs many directories at little more than the cost of syncing one, as file_sync() does for files.
 *
 * Loop: dirs_sync() waits for the disk, so call it on an event loop that may block (a DISK loop, see io.h). */
#pragma once
#include "base/io.h"

enum { DIRS_SYNC_MAX = 64 }; /* the most directories in one call, which needs a descriptor for each */

/* Does what dir_sync() does for each of the `n` paths, and sets errs[i] to the result for paths[i]. */
void dirs_sync(struct io *io, const char *const *paths, int n, enum err *errs);
