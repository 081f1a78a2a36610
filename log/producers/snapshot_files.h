/* Reads and writes producer snapshots. The file `<offset, 20 digits>.snapshot` has the state of all producers
 * (producers.h) from the log below that offset, in Kafka's format (big endian):
 *
 *     OFFSET  SIZE  DESCRIPTION
 *          0     2  version: 1
 *          2     4  CRC-32C of all that follows
 *          6     4  n, how many rows
 *         10  46*n  id 8, epoch 2, last sequence 4, last offset 8, its offset delta 4, last timestamp 8,
 *                   coordinator epoch 4, first offset of the open transaction 8 (-1: none)
 *
 * A producer has one row for each of its last five batches, oldest first, or one row with the offset -1 if it
 * has no batch. So a log that is loaded from a snapshot recognizes the same retries as the log that wrote it.
 * Kafka writes only a producer's last row. When Kafka reads a file, a later row replaces an earlier one with
 * the same id, so Kafka gets that row too.
 *
 * A snapshot is written when a segment is rolled and at a clean shutdown. At a start the newest snapshot is
 * read, and the log is scanned from its offset on. A damaged snapshot is deleted. Then an older one is read,
 * or none, and a longer part of the log is scanned.
 *
 * Loop:   the log's own.
 * Memory: the file's bytes while it is read or written. */
#pragma once
#include "base/containers/vector.h"
#include "base/io.h"
#include "log/producers/producers.h"

/* The offsets of a partition's snapshot files, in ascending order. */
struct snapshot_list {
    struct heap *heap;
    VECTOR(int64_t);
};

enum err snapshot_list_read(struct snapshot_list *out, struct io *io, const char *dir);
void snapshot_list_drop(struct snapshot_list *l);

void snapshot_encode(const struct producers *p, struct bytes *out);
/* Adds the producers in `s`, the content of a snapshot file, to `p`. If the snapshot is invalid, it returns
 * E_MALFORMED or E_CORRUPT_MESSAGE, and adds nothing. */
enum err snapshot_decode(struct producers *p, struct slice s);

/* Loads the producers from `s`, the content of the snapshot file for `offset`, into the empty state `p`.
 * Returns an error if the snapshot is invalid, which includes that it describes a record at or after
 * `offset`. */
enum err snapshot_decode_at(struct producers *p, struct slice s, int64_t offset);

/* Writes the producer state `p` to the snapshot file for the offset p->end, unless that file exists already.
 * The file isn't synced, so a power cut may leave it incomplete. */
enum err snapshot_write(struct producers *p, struct io *io, const char *dir);
/* Opens the newest snapshot, so that the caller can sync it together with other files. */
enum err snapshot_open(const struct producers *p, struct io *io, const char *dir, struct file **out);
enum err snapshot_sync(struct io *io, const char *dir, int64_t offset);

/* Fills the empty producer state `p` from the snapshot file for `offset` in the directory `dir`. */
enum err snapshot_read(struct producers *p, struct io *io, const char *dir, int64_t offset);
/* Replaces the state in `p` by the newest valid snapshot whose offset is in (log_start, log_end], without the
 * expired producers. It deletes the snapshot files outside that range, and damaged ones. The caller must then
 * apply the log's batches from p->end on, which is the snapshot's offset, or log_start if there is no
 * snapshot. It is used at startup and after a truncation. */
enum err snapshot_reload(struct producers *p, struct io *io, const char *dir, int64_t log_start,
                         int64_t log_end, int64_t now_ms, int64_t expiration_ms);

enum err snapshot_remove(struct io *io, const char *dir, int64_t offset); /* a missing file is no error */
/* Removes the snapshot files whose offsets are below `offset`. */
enum err snapshot_remove_before(struct io *io, const char *dir, int64_t offset);
