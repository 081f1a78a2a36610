/* Compresses the records of a batch again, when batch_check() asks for that.
 * Loop:   any; a codec cache belongs to one thread.
 * Memory: one uncompressed copy of the records (at most `max_bytes`), and the result.
 * Always: in the batch's header only length, codec and CRC change; offsets, timestamps and producer stay. */
#pragma once
#include "proto/batch.h"

/* Adds the batch to `out`, compressed with this codec, in the framing that every client reads.
 * E_MESSAGE_TOO_LARGE  more than `max_bytes` uncompressed
 * E_CORRUPT_MESSAGE    the batch can't be decompressed
 * E_TOO_SLOW               over the step's time limit (codec.h) */
enum err batch_recompress(struct codec_cache *cache, const struct batch_view *v, enum codec codec, int level,
                          size_t max_bytes, struct bytes *out);
