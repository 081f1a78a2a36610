/* Compression and checksums. No other module uses the compression libraries.
 * Streams decompress a batch's records piece by piece, so memory is bounded by the codec's window.
 * Memory: contexts come from the heap. Only a codec_cache is kept between calls; each loop has its own. */
#pragma once
#include "base/err.h"
#include "base/mem.h"

enum codec { CODEC_NONE = 0, CODEC_GZIP = 1, CODEC_SNAPPY = 2, CODEC_LZ4 = 3, CODEC_ZSTD = 4 };

/* Pass crc = 0 for the first piece. Uses hardware acceleration if available. */
uint32_t crc32c(uint32_t crc, const void *p, size_t len);
uint64_t xxh3_64(struct slice s); /* without a seed */

const char *codec_name(enum codec codec); /* Kafka's names: none, gzip, snappy, lz4, zstd */
bool codec_find(struct slice name, enum codec *out);
bool codec_level_ok(enum codec codec, int level); /* the ranges that Kafka's settings allow */

/* Reusable compression state: contexts are costly to make. One thread at a time. */
struct codec_cache;
struct codec_cache *codec_cache_new(struct heap *h);
void codec_cache_drop(struct codec_cache *c);

/* Begins "short work": work that is limited so that it doesn't block `loop`. Until codec_short_end(), the streams of this cache may
 * decompress `bytes` in all, for a few milliseconds and with little memory. Beyond that they fail with E_TOO_SLOW, and the caller should
 * pass the work to the unpacker (unpacker.h). */
struct loop;
void codec_short_begin(struct codec_cache *c, struct loop *loop, size_t bytes);
void codec_short_end(struct codec_cache *c);
/* Call these before you parse uncompressed bytes, or compress. They count that work. E_TOO_SLOW: it exceeds the limits of short work. */
enum err codec_spend(struct codec_cache *c, size_t bytes);
enum err codec_spend_compressing(struct codec_cache *c, enum codec codec, int level, size_t bytes);
uint64_t codec_spent(const struct codec_cache *c); /* all bytes decompressed or counted so far */

/* Appends the compressed bytes to `out`, in the framing that Java clients write and every client reads:
 * gzip member, snappy in Java's block framing (xerial), lz4 frame, zstd frame. level: INT_MIN is the codec's default.
 * For more than 2 MiB of input, the default is used instead of any slower level. */
void codec_compress(struct codec_cache *c, enum codec codec, int level, struct slice in, struct bytes *out);

/* Decompression as a stream. One stream at a time on a cache. snappy: raw blocks as well as xerial framing. */
struct codec_stream;
struct codec_stream *codec_open(struct codec_cache *c, enum codec codec, struct slice in);
/* Reads up to len bytes; *got < len only at the end. E_CORRUPT_MESSAGE: the data isn't valid for the codec. */
enum err codec_read(struct codec_stream *s, void *to, size_t len, size_t *got);
/* Returns the next piece of decompressed bytes, valid until the next call; empty at the end. Cheaper than codec_read(). */
enum err codec_next(struct codec_stream *s, struct slice *out);
/* At the end of a stream: false if it had what only Java's readers accept, such as a second gzip member or a wrong lz4 checksum. */
bool codec_is_portable(const struct codec_stream *s);
void codec_close(struct codec_stream *s);
