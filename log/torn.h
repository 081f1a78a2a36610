/* After a crash, distinguishes an incomplete (torn) append from a damaged batch. Only a torn append may be truncated.
 *
 *  1. A killed process leaves a file that ends too early, never wrong bytes.
 *  2. A power cut loses whole sectors that weren't synced. They read as zeros, because the file only grows.
 *
 * So a batch is incomplete if one of its sectors is all zeros. It is also incomplete if it reaches past the
 * file's end, unless another batch follows it: then its length is damaged.
 *
 * One case is misclassified: if the last bytes of a complete batch are zeros and alone in their sector, the
 * batch is taken for incomplete.
 *
 * Loop: the log's. Memory: up to TORN_READ_BYTES, during the call. */
#pragma once
#include "base/io.h"

enum { TORN_READ_BYTES = 8 << 20 };

/* Sets *torn if the invalid batch at position `at` of a file of `size` bytes is a torn write. `next` is its expected base offset. */
enum err tail_check_torn(struct heap *h, struct file *file, int64_t at, int64_t size, int64_t next,
                         bool *torn);
