/* Reads and writes small files as a whole, such as checkpoints and snapshots.
 *
 * Loop:   the calls may block, so make them on a DISK loop (io.h). A serving loop may call the functions that
 *         write without a sync.
 * Memory: the file's whole content is in the caller's buffer. */
#pragma once
#include "base/io.h"

/* Returns the path "dir/name", which the caller must free. */
char *path_join(struct heap *h, const char *dir, const char *name);

/* Appends the file's content to `out`. Returns E_NOENT if the file is missing, and E_MALFORMED if the file is
 * larger than `max` bytes. */
enum err whole_file_read(struct io *io, const char *path, size_t max, struct bytes *out);
/* Overwrites a file in place, which works even on a full disk if the file doesn't grow. A crash may leave any
 * content in the file, so use this only for data with a checksum. */
enum err whole_file_write(struct io *io, const char *path, struct slice what, bool sync);
/* Creates a new file with this content, without a sync. Returns E_EXISTS if the file exists already. */
enum err whole_file_create(struct io *io, const char *path, struct slice what);
/* Replaces the file dir/name atomically and durably. After an error or a crash, the file has either its old
 * or its new content. The temporary file dir/name.tmp may be left behind, and the next call overwrites it. */
enum err whole_file_replace(struct io *io, const char *dir, const char *name, struct slice what);
/* Like whole_file_replace(), but only the file's owner may read the new file. Use this for secrets. */
enum err whole_file_replace_private(struct io *io, const char *dir, const char *name, struct slice what);
/* Like whole_file_replace(), but without syncs. So the replacement is atomic if the process crashes, but not
 * if the power fails. After a power cut the file may be torn or missing, unless the caller has synced the
 * file and then `dir`. Use this for content that can be rebuilt. */
enum err whole_file_swap(struct io *io, const char *dir, const char *name, struct slice what);
