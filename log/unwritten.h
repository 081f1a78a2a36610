/* The records at a log's end that are only in the page cache, and their way to the disk. Left to itself, the kernel writes them in bursts,
 * and appends wait during each. So they are written back steadily. That makes nothing durable: only a sync does.
 *
 * A loop that may wait does that while it appends, so compaction, moves and repairs go at their disk's speed. The owner of a log with
 * `never_wait` takes pieces, and has another thread write them. That includes logs with log.durable, whose appends can be far
 * ahead of their syncs. The metadata log waits for each sync, so it has nothing unwritten.
 *
 * Loop:   the log's, except for log_pieces_write_back().
 * Memory: a piece refers to no log and has no descriptor. The log may be truncated, moved or deleted meanwhile.
 * Always: a piece ends before the page that the next append writes to. */
#pragma once
#include "log/segment/segment.h"

enum {
    PIECE_UNIT = 16 << 10,      /* a piece of the active segment ends at a multiple of this */
    PIECES_MAX = 16,            /* that are written at once */
    PIECE_BYTES_ALONE = 1 << 20 /* what a thread writes at once if it doesn't know the disk's speed */
};

struct log_piece {
    char *path;
    int64_t at, len;
};

int64_t log_unwritten_bytes(const struct log *log); /* that can be taken */
/* Takes the oldest of these bytes, about `max_bytes` at most. There must be some. The caller frees the path. */
struct log_piece log_take_piece(struct log *log, int64_t max_bytes);
/* Waits for the disk. A piece whose file can't be opened is left to the kernel. *written: the bytes of the others. */
enum err log_pieces_write_back(struct io *io, const struct log_piece *v, int n, int64_t *written);

/* ---- for log/ ---- */

/* Call it before an append to the segment's `file`. */
enum err segment_write_back_if_due(struct segment *s, struct file *file);
void segment_add_unwritten(struct segment *s, int64_t bytes);
/* A sync has written the log up to this position in the segment with this base. Writing that back would make the disk look fast. */
void log_mark_written(struct log *log, int64_t base, int64_t position);
struct file_range segment_unwritten_range(const struct segment *s); /* without its file */
