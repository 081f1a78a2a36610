/* Decompresses the records of a batch and compresses them anew, for example with the topic's codec.
 * batch_check() says when a producer's batch needs that.
 *
 * Loop:   any, but a codec_cache belongs to one thread.
 * Memory: one uncompressed copy of the records (at most `max_bytes`), and the result.
 * Always: in the batch's header, only the length, the codec and the CRC change. The offsets, the timestamps
 *         and the producer's fields stay the same. */
#pragma once
#include "proto/batch.h"

/* Appends a copy of the batch to `out`, compressed with `codec` in the framing that every client reads.
 * Errors:
 *   E_MESSAGE_TOO_LARGE  the uncompressed records have more than `max_bytes`
 *   E_CORRUPT_MESSAGE    the batch can't be decompressed
 *   E_TOO_SLOW           the work exceeds the limits of codec_short_begin() */
enum err batch_recompress(struct codec_cache *cache, const struct batch_view *v, enum codec codec, int level,
                          size_t max_bytes, struct bytes *out);
