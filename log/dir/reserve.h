/* Keeps some disk space in reserve for what must still work on a full disk: starting the node, deleting
 * topics, and lowering retention. The reserve is the file `weir-reserve`, of LOG_RESERVE_BYTES. Each log
 * directory has one, and so does the directory of the metadata log.
 *
 * - Normally the file exists. Appends of records leave twice its size free in addition
 *   (log_env_config.keep_free).
 * - When the disk is full, the file is deleted, so that metadata can use its space. The directory is then "on
 *   reserve": records are refused, and changes of the metadata wait, except for changes that can free space.
 * - When three times the file's size is free, the file is written again.
 *
 * Loop:   any that may wait for the disk. Two loops may check the same directory at once.
 * Memory: one block, while the file is written. */
#pragma once
#include "base/io.h"
#include <stdatomic.h>

#define LOG_RESERVE_FILE "weir-reserve"
enum { LOG_RESERVE_BYTES = 1 << 20, LOG_KEEP_FREE_BYTES = 2 * LOG_RESERVE_BYTES };

/* Checks the disk's free space. If the disk is full, it deletes the file weir-reserve, so that metadata can
 * use that space. If there is room again, it writes and syncs the file. Sets *on_reserve to true while the
 * disk is too full to have the file. Call it at startup, when a write finds no space, and from time to time
 * while *on_reserve is true.
 * Before it deletes the file, it increments *releases, unless `releases` is NULL (see
 * log_env_config.reserve_releases). It fails only if the disk fails. Unknown free space counts as enough. */
enum err log_reserve_update(struct io *io, const char *dir, atomic_uint *releases, bool *on_reserve);
/* Probes whether the disk responds: it returns once the disk has completed a small write. It overwrites one
 * sector of the reserve file and syncs it, which needs no free space. Without a reserve file, it syncs the
 * directory. An error is ignored, because it is a response of the disk too. */
void log_reserve_touch(struct io *io, const char *dir);
