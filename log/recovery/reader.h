/* Reads the batches of a .log file as they are, one after the other. Unlike a segment_walk it needs no log, and notes no damage.
 * Loop:   any that may wait for the disk.
 * Memory: one buffer, whatever length a header claims. */
#pragma once
#include "log/log.h"

struct batch_reader {
    struct heap *heap;
    struct file *file;
    int64_t size; /* of the file */
    uint8_t *buffer;
    int64_t buffer_at;
    size_t buffer_len;
    size_t ahead; /* how much the next read takes; it grows */
};

/* Takes its own reference to the file. After an error there is nothing to close. */
enum err batch_reader_open(struct batch_reader *r, struct heap *heap, struct file *file);
void batch_reader_close(struct batch_reader *r);
/* E_EOF: the file ends at `at`, or before. E_CORRUPT_MESSAGE: there is no header, or the file ends within its batch. v->p is NULL. */
enum err batch_reader_head(struct batch_reader *r, int64_t at, struct batch_view *v);
enum err batch_reader_check_crc(struct batch_reader *r, int64_t at, const struct batch_view *v);
/* Adds the headers that follow `row` to it, while their batches are in order and end before `offset`. */
enum err batch_reader_extend_row(struct batch_reader *r, struct manifest_row *row, int64_t offset);
