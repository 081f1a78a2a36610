/* Small files that are read and written whole: checkpoints, snapshots.
 * Loop: DISK loops; a serving loop may write without a sync. Memory: a file's bytes, for as long as the caller holds them. */
#pragma once
#include "base/io.h"

/* Returns "dir/name". The caller frees it. */
char *path_join(struct heap *h, const char *dir, const char *name);

/* Appends the file's content to `out`. E_NOENT: it is missing. E_MALFORMED: it is larger than `max`. */
enum err whole_file_read(struct io *io, const char *path, size_t max, struct bytes *out);
/* Overwrites a file in place, which works on a full disk if the file doesn't grow. A crash may leave any content in it, so use this only
 * for data with a checksum. */
enum err whole_file_write(struct io *io, const char *path, struct slice what, bool sync);
enum err whole_file_create(struct io *io, const char *path, struct slice what); /* no sync; E_EXISTS */
/* Replaces dir/name, on disk when it returns. After an error or a crash it has its old bytes or the new ones.
 * dir/name.tmp may be left behind; the next call overwrites it. */
enum err whole_file_replace(struct io *io, const char *dir, const char *name, struct slice what);
/* Like whole_file_replace(), but only the file's owner may read it. Use it for secrets. */
enum err whole_file_replace_private(struct io *io, const char *dir, const char *name, struct slice what);
/* Like whole_file_replace(), but safe only if the process crashes. After a power cut the file may be torn or missing,
 * until the caller has synced it and then `dir`. This is for content that can be rebuilt. */
enum err whole_file_swap(struct io *io, const char *dir, const char *name, struct slice what);
