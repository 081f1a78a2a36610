/* Compresses and decompresses the records of Kafka's batches (gzip, snappy, lz4, zstd), and computes
 * checksums. No other module uses the compression libraries. A stream decompresses a batch piece by piece, so
 * it needs memory only for the codec's window, and not for the whole batch.
 *
 * Memory: the libraries' contexts come from the heap. Only a codec_cache is kept between calls, and each
 *         event loop has its own cache. */
#pragma once
#include "base/err.h"
#include "base/mem.h"

enum codec { CODEC_NONE = 0, CODEC_GZIP = 1, CODEC_SNAPPY = 2, CODEC_LZ4 = 3, CODEC_ZSTD = 4 };

/* Continues the CRC-32C checksum `crc` over these bytes, and returns the new checksum. Pass crc = 0 for the
 * first piece. Uses the CPU's CRC instructions if there are any. */
uint32_t crc32c(uint32_t crc, const void *p, size_t len);
uint64_t xxh3_64(struct slice s); /* Returns the 64-bit XXH3 hash of `s`, without a seed. */

/* Returns Kafka's name of the codec: none, gzip, snappy, lz4 or zstd. */
const char *codec_name(enum codec codec);
bool codec_find(struct slice name, enum codec *out);
/* Returns true if Kafka's settings allow this compression level for the codec. */
bool codec_level_ok(enum codec codec, int level);

/* Keeps the compression libraries' contexts for reuse, because contexts are costly to create. Only one thread
 * at a time may use a cache. */
struct codec_cache;
struct codec_cache *codec_cache_new(struct heap *h);
void codec_cache_drop(struct codec_cache *c);

/* codec_short_begin() begins "short work": work that is limited so that it doesn't block the event loop
 * `loop`. Until codec_short_end(), the streams of the cache `c` may decompress at most `bytes` in all, for at
 * most a few milliseconds, and with little memory. Beyond these limits the streams fail with E_TOO_SLOW. The
 * caller should then pass the work to the thread pool (unpacker.h). */
struct loop;
void codec_short_begin(struct codec_cache *c, struct loop *loop, size_t bytes);
void codec_short_end(struct codec_cache *c);
/* codec_spend() and codec_spend_compressing() count work against the limits that codec_short_begin() has set
 * to keep an event loop from blocking. Both return E_TOO_SLOW if the work would exceed those limits. Call
 * codec_spend() before you parse uncompressed bytes, and codec_spend_compressing() before you compress. */
enum err codec_spend(struct codec_cache *c, size_t bytes);
enum err codec_spend_compressing(struct codec_cache *c, enum codec codec, int level, size_t bytes);
/* Returns how many bytes this cache has decompressed, or counted for codec_spend(), so far. */
uint64_t codec_spent(const struct codec_cache *c);

/* Compresses `in`, and appends the result to `out`. The framing is the one that Java clients write and every
 * client reads: a gzip member, snappy in Java's block framing (xerial), an lz4 frame, or a zstd frame. The
 * level INT_MIN selects the codec's default level. For more than 2 MiB of input, the default level replaces
 * any slower level. */
void codec_compress(struct codec_cache *c, enum codec codec, int level, struct slice in, struct bytes *out);

/* A stream decompresses its input piece by piece. A codec_cache can have only one open stream at a time. For
 * snappy, a stream accepts raw blocks as well as the xerial framing. */
struct codec_stream;
struct codec_stream *codec_open(struct codec_cache *c, enum codec codec, struct slice in);
/* Reads up to `len` decompressed bytes. *got is less than `len` only at the end of the stream. Returns
 * E_CORRUPT_MESSAGE if the data isn't valid for the codec. */
enum err codec_read(struct codec_stream *s, void *to, size_t len, size_t *got);
/* Sets *out to the next piece of decompressed bytes, or to an empty slice at the end of the stream. The piece
 * is valid until the next call. This is cheaper than codec_read(). */
enum err codec_next(struct codec_stream *s, struct slice *out);
/* Returns true if every Kafka client can decompress this stream's input. Returns false if the input had
 * something that only Java clients accept, such as a second gzip member or a wrong lz4 checksum. Call this
 * after reading the stream to its end. */
bool codec_is_portable(const struct codec_stream *s);
void codec_close(struct codec_stream *s);
