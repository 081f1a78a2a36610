/* `weir-reserve`: a file that keeps disk space for what must work on a full disk: a start, deleting topics,
 * lowering retention. Each log directory has one, and so does the directory of the metadata log. It holds
 * LOG_RESERVE_BYTES.
 *
 *     normal       the file exists. Appends of records leave twice its size free beside it
 *                  (log_env_config.keep_free)
 *     on reserve   the disk is full: the file is deleted, and metadata uses its space. Records are refused.
 *                  Changes of the metadata wait, except those that can free space
 *     back         the file is written again when three times its size is free
 *
 * Loop:   DISK loops; two may check at once.
 * Memory: one block, while the file is written. */
#pragma once
#include "base/io.h"
#include <stdatomic.h>

#define LOG_RESERVE_FILE "weir-reserve"
enum { LOG_RESERVE_BYTES = 1 << 20, LOG_KEEP_FREE_BYTES = 2 * LOG_RESERVE_BYTES };

/* Checks the free space, and deletes or writes the reserve accordingly. Call it at a start, when a write finds no space, and from time to
 * time while *on_reserve is true. A written file is synced. Fails only if the disk fails; if the free space is unknown, it counts as
 * enough. It raises *releases, unless that is NULL, before it deletes the file (log_env_config.reserve_releases). */
enum err log_reserve_update(struct io *io, const char *dir, atomic_uint *releases, bool *on_reserve);
/* Returns when the disk has done a small write: it overwrites one sector of the reserve and syncs it, which needs no free space. Without a
 * reserve it syncs the directory. An error is a response of the disk too, and is ignored. */
void log_reserve_touch(struct io *io, const char *dir);
