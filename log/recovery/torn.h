/* After a crash, distinguishes an incomplete (torn) append from a damaged batch. Only a torn append may be truncated.
 *
 *  1. A killed process leaves a file that ends too early, never wrong bytes.
 *  2. A power cut loses whole sectors that weren't synced. They read as zeros, because the file only grows.
 *
 * So a batch is incomplete if one of its sectors is all zeros. It is also incomplete if it reaches past the
 * file's end, unless another batch follows it or its CRC is right: then its length is damaged. Without a power cut,
 * zeros can only be at the file's end.
 *
 * One case is misclassified: if the last bytes of a complete batch are zeros and alone in their sector, the
 * batch is taken for incomplete.
 *
 * Loop: the log's. Memory: up to TORN_READ_BYTES, during the call. */
#pragma once
#include "base/io.h"

enum { TORN_READ_BYTES = 8 << 20 };

/* The rest of a file, from an invalid batch on. */
struct tail {
    struct file *file;
    int64_t at, size;
    int64_t next;        /* the batch's expected base offset */
    bool may_have_holes; /* after a power cut, or if the file is preallocated */
};

enum err tail_check_torn(struct heap *h, const struct tail *t, bool *torn);
