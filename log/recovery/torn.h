/* Tells whether a crash can explain an invalid batch that recovery has found, or whether the disk must have
 * damaged the batch. A crash can explain two things:
 *
 * 1. A killed process leaves a file that ends too early, but never wrong bytes.
 * 2. A power cut loses whole sectors that weren't synced. Those sectors read as zeros, because the file only
 *    grows.
 *
 * A partition's log ends at the invalid batch in either case. The answer only decides which bytes are saved
 * (set_aside.h), and what the operator is told. The metadata log refuses to open unless a crash explains the
 * batch.
 *
 * Loop:   that of the log.
 * Memory: up to TORN_READ_BYTES, during the call. */
#pragma once
#include "base/io.h"

struct log;

enum { TORN_READ_BYTES = 8 << 20, UNUSED_BYTES_MIN = 256 << 10 };

enum tail {
    TAIL_CUT_SHORT, /* the file ends within the batch */
    TAIL_HAS_HOLE,  /* a sector of the batch is all zeros */
    TAIL_DAMAGED
};
/* Tells from the bytes of an invalid batch whether a crash can explain it, or whether the disk has damaged
 * it, and sets *out accordingly. The batch is at the position `at` of a file that has `size` bytes. */
enum err tail_classify(struct heap *h, struct file *file, int64_t at, int64_t size, enum tail *out);
/* Sets *out to the position where a preallocated file's trailing zeros begin, rounded up to a sector. It is
 * `at` if only zeros follow `at`, and `size` if the file isn't preallocated. */
enum err tail_find_unused(const struct log *log, struct file *file, int64_t at, int64_t size, int64_t *out);
/* Sets *out to the position where the zeros at the file's end begin, searching no further back than `at`.
 * Unlike tail_find_unused(), it does so whether or not the file is preallocated. *out is rounded up to a
 * sector, so it may lie beyond the file's end. */
enum err tail_find_final_zeros(struct heap *h, struct file *file, int64_t at, int64_t *out);
