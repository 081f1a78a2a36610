/* Writes newly appended records from the page cache to the disk at a steady pace. Left to itself, the kernel
 * writes dirty pages in bursts, and appends wait during each burst. This write-back makes nothing durable:
 * only a sync does.
 *
 * "Unwritten" bytes are those at a log's end whose write-back hasn't begun. A "piece" is a byte range of them
 * in one segment file.
 *
 * A loop that may wait for the disk writes back while it appends. So compaction, moves and repairs go at
 * their disk's speed. A serving loop (log_env_config.never_wait) takes pieces instead, and has another thread
 * write them. It does so for logs with log.durable too, whose appends can be far ahead of their syncs. The
 * metadata log waits for each sync, so it has no unwritten bytes.
 *
 * Loop:   that of the log, except for log_pieces_write_back().
 * Memory: a piece has only a path, and no pointer to a log or file descriptor. So the log may be truncated,
 *         moved or deleted meanwhile.
 * Always: a piece ends before the page that the next append writes to. */
#pragma once
#include "log/segment/segment.h"

enum {
    /* A range of the active segment that is written to the disk ends at a multiple of this file position. */
    PIECE_UNIT = 16 << 10,
    PIECES_MAX = 16, /* the most file ranges (pieces) in one call of log_pieces_write_back() */
    /* The bytes that a thread writes back at once if it doesn't know the disk's speed. */
    PIECE_BYTES_ALONE = 1 << 20
};

struct log_piece {
    char *path;
    int64_t at, len;
};

/* Returns how many appended bytes wait to be written from the page cache to the disk, and can be taken with
 * log_take_piece(). */
int64_t log_unwritten_bytes(const struct log *log);
/* Returns the oldest range of appended bytes that hasn't been written back, of about `max_bytes` at most. The
 * log counts the range as written from now on. log_unwritten_bytes() must be above 0. The caller frees the
 * piece's path. */
struct log_piece log_take_piece(struct log *log, int64_t max_bytes);
/* Writes these `n` file ranges from the page cache to the disk, and waits for that. A range whose file can't
 * be opened is skipped, and left to the kernel. Sets *written to the bytes of the other ranges. */
enum err log_pieces_write_back(struct io *io, const struct log_piece *v, int n, int64_t *written);

/* ---- for log/ ---- */

/* Writes the segment's appended bytes back to the disk once PIECE_BYTES_ALONE have gathered, unless the loop
 * must never wait. Call it before each append to `file`, the segment's .log. */
enum err segment_write_back_if_due(struct segment *s, struct file *file);
void segment_add_unwritten(struct segment *s, int64_t bytes);
/* Notes that a sync has written the log up to `position` in the segment with the base offset `base`, so that
 * those bytes need no write-back. Writing them back again would take no time, and so make the disk look
 * faster than it is. */
void log_mark_written(struct log *log, int64_t base, int64_t position);
/* Returns the byte range of the segment's .log that waits for its write-back. The result's `file` isn't
 * set. */
struct file_range segment_unwritten_range(const struct segment *s);
