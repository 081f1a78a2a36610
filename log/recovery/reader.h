/* Reads the batches of a .log file one after the other, just as they are on the disk. Unlike a segment_walk
 * (segment/segment.h), a batch_reader needs no open log, and doesn't record the damage that it meets.
 * Loop:   any that may wait for the disk.
 * Memory: one buffer, whose size doesn't depend on the length that a batch header claims. */
#pragma once
#include "log/log.h"

struct batch_reader {
    struct heap *heap;
    struct file *file;
    int64_t size; /* bytes in the file */
    uint8_t *buffer;
    int64_t buffer_at;
    size_t buffer_len;
    size_t ahead; /* bytes that the next read from the file asks for; grows over time */
};

/* Opens a reader, which takes its own reference to `file`. After an error, don't call
 * batch_reader_close(). */
enum err batch_reader_open(struct batch_reader *r, struct heap *heap, struct file *file);
void batch_reader_close(struct batch_reader *r);
/* Reads the header of the batch at the file position `at` into *v, and sets v->p to NULL. Returns E_EOF if
 * the file ends at or before `at`. Returns E_CORRUPT_MESSAGE if there is no valid header, or if the file ends
 * within the batch. */
enum err batch_reader_head(struct batch_reader *r, int64_t at, struct batch_view *v);
enum err batch_reader_check_crc(struct batch_reader *r, int64_t at, const struct batch_view *v);
/* Reads the batch headers from the position row->size on, and adds them to the segment's description `row`
 * (manifest.h). Stops at the first batch that is invalid, out of order, or doesn't end before `offset`. */
enum err batch_reader_extend_row(struct batch_reader *r, struct manifest_row *row, int64_t offset);
