/* Compresses and decompresses gzip, snappy, lz4 and zstd as Kafka frames them, and computes CRC-32C and XXH3.
 *
 * A stream is decompressed piece by piece: zstd and gzip in chunks of CHUNK_BYTES, lz4 and snappy in whole
 * blocks.
 *
 * Hostile input can make a stream take this much memory at most:
 *   gzip    the decompressor's state and a chunk.
 *   zstd    a chunk and a window of 128 MiB, the largest that Kafka's reader allows. The window is allocated
 *           at once, but its pages are used only as far as data is decoded. A large window is freed at the
 *           end of the stream.
 *   lz4     a block of 4 MiB, the largest that a header can announce.
 *   snappy  a whole decompressed block, because snappy can't decompress less. Java's clients write blocks of
 *           32 KiB, others write the whole batch as one block. A block can't decompress to more than
 *           SNAPPY_EXPANDS times its length. One that claims more, or more than SNAPPY_MAX_BYTES, is refused
 *           before memory is allocated.
 * In short work (codec.h), a zstd window has at most 8 MiB, and a snappy block must fit into the remaining
 * bytes.
 *
 * Some input takes long to decode and gives no output. So the libraries get their input in portions, and the
 * time is checked between the portions. */
#include "base/compression/codec.h"
#include "base/check.h"
#include "base/io.h"
#include <isa-l/crc.h>
#include <isa-l/igzip_lib.h>
#include <limits.h>
#include <lz4.h>
#include <lz4hc.h>
#include <snappy-c.h>
#define XXH_STATIC_LINKING_ONLY
#include <xxhash.h>
#include <zlib.h>
#define ZSTD_STATIC_LINKING_ONLY
#include <zstd.h>
#include <zstd_errors.h>

enum {
    CHUNK_BYTES = 32 * 1024,
    /* A cache keeps its block buffer and zstd's contexts for the next batch only up to these sizes. */
    KEEP_BYTES = 1024 * 1024,
    ZSTD_KEEP_BYTES = 4 * 1024 * 1024,
};
enum { ZSTD_WINDOW_LOG_MAX = 27, SNAPPY_EXPANDS = 22, SNAPPY_MAX_BYTES = 128 * 1024 * 1024 };
enum { SNAPPY_BLOCK_BYTES = 32 * 1024, SNAPPY_HEAD_BYTES = 16, LZ4_BLOCK_BYTES = 64 * 1024 };
enum { GZIP_PORTION_BYTES = 16 * 1024, ZSTD_PORTION_BYTES = 32 * 1024 };
/* Short work may take 8 ms, and a zstd window of 8 MiB. */
enum { SHORT_NS = 8000000, ZSTD_SHORT_WINDOW_LOG_MAX = 23 };
/* Larger input than this isn't compressed at a slow level. The highest levels may compress less than a
 * megabyte a second, and zstd's tables for those levels grow with the input. */
enum { LEVEL_MAX_BYTES = 2 * 1024 * 1024 };

static const struct codec_row {
    const char *name;
    int min, max; /* Kafka's range of compression levels; min > max: the codec has no levels */
    int other;    /* one more level that is allowed */
    int standard; /* the default level */
    int quick;    /* the highest level that counts as fast; the default level counts as fast too */
    int cost; /* at a fast level, compressing takes at most this many times as long as decompressing and parsing */
} codecs[] = {
    [CODEC_NONE] = {.name = "none", .min = 1, .other = INT_MIN},
    [CODEC_GZIP] = {.name = "gzip",
                    .min = 1,
                    .max = 9,
                    .other = -1,
                    .standard = Z_DEFAULT_COMPRESSION,
                    .quick = 6,
                    .cost = 32},
    [CODEC_SNAPPY] = {.name = "snappy", .min = 1, .other = INT_MIN, .cost = 1},
    [CODEC_LZ4] = {.name = "lz4", .min = 1, .max = 17, .other = 9, .standard = 9, .cost = 1},
    [CODEC_ZSTD] =
        {.name = "zstd", .min = -131072, .max = 22, .other = 3, .standard = 3, .quick = 3, .cost = 4},
};
enum { CODECS = sizeof(codecs) / sizeof(codecs[0]) };

struct codec_stream {
    enum codec codec;
    struct slice in;   /* what is still to be decoded */
    struct slice rest; /* what is decoded, but codec_read() hasn't returned yet */
    enum err failed;
    bool begun, ended;
    bool is_only_for_java;     /* the opposite of codec_is_portable() */
    bool xerial;               /* snappy: the input has Java's block framing */
    bool block_checksums;      /* lz4: a checksum follows each block */
    bool content_checksum;     /* lz4: a checksum follows the last block */
    size_t block_max;          /* lz4: the largest block that the header allows */
    uint64_t announced_bytes;  /* lz4: the content's size as the header gives it, or 0 */
    uint64_t content_bytes;    /* lz4: the bytes that were decoded so far */
    XXH32_state_t content_sum; /* lz4: the checksum of those bytes */
};

struct codec_cache {
    struct heap *heap;
    bool in_use; /* a stream is open */
    struct codec_stream stream;
    uint64_t spent;
    struct loop *short_loop; /* the loop that does short work, or NULL if the work has no limit */
    uint64_t short_spent;    /* short work ends when `spent` exceeds this */
    int64_t short_ns;        /* short work also ends when loop_spent() exceeds this */
    uint8_t *chunk;
    uint8_t *block;
    size_t block_capacity;
    struct inflate_state *inflate;
    z_stream deflate;
    bool deflate_made;
    int deflate_level;
    void *lz4_state, *lz4hc_state;
    ZSTD_CCtx *zstd_out;
    ZSTD_DCtx *zstd_in;
};

/* isa-l uses carry-less multiplication if the processor supports that, and a table otherwise. isa-l's
 * function takes an int as the length, and omits the initial and final inversion that CRC-32C prescribes. */
uint32_t crc32c(uint32_t crc, const void *p, size_t len)
{
    crc = ~crc;
    for (; len > INT_MAX; p = (const uint8_t *)p + INT_MAX, len -= INT_MAX)
        crc = crc32_iscsi((unsigned char *)p, INT_MAX, crc);
    return ~crc32_iscsi((unsigned char *)p, (int)len, crc);
}

const char *codec_name(enum codec codec)
{
    return (unsigned)codec < CODECS ? codecs[codec].name
                                    : "unknown"; /* A damaged batch may name any codec. */
}

bool codec_find(struct slice name, enum codec *out)
{
    for (int i = 0; i < CODECS; i++) {
        if (slice_eq(name, SLICE(codecs[i].name))) {
            *out = (enum codec)i;
            return true;
        }
    }
    return false;
}

bool codec_level_ok(enum codec codec, int level)
{
    ASSERT((unsigned)codec < CODECS);
    return (level >= codecs[codec].min && level <= codecs[codec].max) || level == codecs[codec].other;
}

struct codec_cache *codec_cache_new(struct heap *h)
{
    struct codec_cache *c = heap_alloc(h, sizeof(*c));

    c->heap = h;
    return c;
}

void codec_cache_drop(struct codec_cache *c)
{
    ASSERT(!c->in_use);
    if (c->deflate_made)
        (void)deflateEnd(&c->deflate);
    (void)ZSTD_freeCCtx(c->zstd_out);
    (void)ZSTD_freeDCtx(c->zstd_in);
    heap_free(c->heap, c->chunk);
    heap_free(c->heap, c->block);
    heap_free(c->heap, c->inflate);
    heap_free(c->heap, c->lz4_state);
    heap_free(c->heap, c->lz4hc_state);
    heap_free(c->heap, c);
}

void codec_short_begin(struct codec_cache *c, struct loop *loop, size_t bytes)
{
    c->short_loop = loop;
    c->short_spent = c->spent + bytes;
    c->short_ns = loop_spent(loop) + SHORT_NS;
}

void codec_short_end(struct codec_cache *c)
{
    c->short_loop = NULL;
}

static bool exceeds_byte_limit(const struct codec_cache *c, size_t bytes)
{
    return c->short_loop && c->spent + bytes > c->short_spent;
}

static bool exceeds_time_limit(const struct codec_cache *c)
{
    return c->short_loop && loop_spent(c->short_loop) > c->short_ns;
}

enum err codec_spend(struct codec_cache *c, size_t bytes)
{
    c->spent += bytes;
    return exceeds_byte_limit(c, 0) ? E_TOO_SLOW : E_OK;
}

static bool is_quick_level(enum codec codec, int level)
{
    const struct codec_row *row = &codecs[codec];
    const bool has_levels = row->min <= row->max;

    return level <= row->quick || level == row->standard || !has_levels;
}

enum err codec_spend_compressing(struct codec_cache *c, enum codec codec, int level, size_t bytes)
{
    ASSERT((unsigned)codec < CODECS);
    if (!c->short_loop || codec == CODEC_NONE)
        return E_OK;
    if (!is_quick_level(codec, level) || exceeds_time_limit(c))
        return E_TOO_SLOW;
    return codec_spend(c, bytes * (size_t)codecs[codec].cost);
}

uint64_t codec_spent(const struct codec_cache *c)
{
    return c->spent;
}

static void *zlib_alloc(void *heap, unsigned n, unsigned size)
{
    return heap_resize(heap, NULL, (size_t)n * size);
}

static void *zstd_alloc(void *heap, size_t size)
{
    return heap_resize(heap, NULL, size);
}

static void library_free(void *heap, void *p)
{
    heap_free(heap, p);
}

static ZSTD_customMem zstd_allocator(struct heap *h)
{
    return (ZSTD_customMem){.customAlloc = zstd_alloc, .customFree = library_free, .opaque = h};
}

static uint32_t get_le32(const uint8_t *p)
{
    return (uint32_t)p[0] | (uint32_t)p[1] << 8 | (uint32_t)p[2] << 16 | (uint32_t)p[3] << 24;
}

static void put_le32(uint8_t *p, uint32_t v)
{
    for (int i = 0; i < 4; i++)
        p[i] = (uint8_t)(v >> (8 * i));
}

static uint32_t get_be32(const uint8_t *p)
{
    return __builtin_bswap32(get_le32(p));
}

static void put_be32(uint8_t *p, uint32_t v)
{
    put_le32(p, __builtin_bswap32(v));
}

static struct slice skip_bytes(struct slice s, size_t n)
{
    return slice_of(s.p + n, s.len - n);
}

uint64_t xxh3_64(struct slice s)
{
    return XXH3_64bits(s.p, s.len);
}

/* Returns the checksum that lz4 frames use. */
static uint32_t xxh32(struct slice s)
{
    return XXH32(s.p, s.len, 0);
}

/* Reuses the cache's compressor if the level is the same as last time, because a new compressor is costly. */
static void gzip_compress(struct codec_cache *c, int level, struct slice in, struct bytes *out)
{
    z_stream *z = &c->deflate;
    enum { GZIP_WINDOW = 15 + 16, MEMORY = 8 }; /* zlib's defaults; the 16 asks for gzip's framing */

    if (c->deflate_made && c->deflate_level != level) {
        (void)deflateEnd(z);
        c->deflate_made = false;
    }
    if (!c->deflate_made) {
        *z = (z_stream){.zalloc = zlib_alloc, .zfree = library_free, .opaque = c->heap};
        ASSERT(deflateInit2(z, level, Z_DEFLATED, GZIP_WINDOW, MEMORY, Z_DEFAULT_STRATEGY) == Z_OK);
        c->deflate_made = true;
        c->deflate_level = level;
    } else {
        ASSERT(deflateReset(z) == Z_OK);
    }

    const size_t capacity = deflateBound(z, in.len);
    const size_t before = out->len;

    z->next_in = in.p;
    z->avail_in = (uInt)in.len;
    z->next_out = bytes_more(out, capacity);
    z->avail_out = (uInt)capacity;
    ASSERT(deflate(z, Z_FINISH) == Z_STREAM_END);
    out->len = before + capacity - z->avail_out;
}

static const uint8_t xerial_magic[8] = {0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0};

/* Writes Java's block framing: a header (magic, version 1, oldest compatible version 1), then each block
 * after its length. */
static void snappy_compress_framed(struct slice in, struct bytes *out)
{
    uint8_t *head = bytes_more(out, SNAPPY_HEAD_BYTES);

    memcpy(head, xerial_magic, sizeof(xerial_magic));
    put_be32(head + 8, 1);
    put_be32(head + 12, 1);
    while (in.len > 0) {
        const size_t n = min(in.len, SNAPPY_BLOCK_BYTES);
        const size_t before = out->len;
        size_t len = snappy_max_compressed_length(n);
        uint8_t *to = bytes_more(out, 4 + len);
        ASSERT(snappy_compress((const char *)in.p, n, (char *)to + 4, &len) == SNAPPY_OK);
        put_be32(to, (uint32_t)len);
        out->len = before + 4 + len;
        in = skip_bytes(in, n);
    }
}

static const uint8_t lz4_magic[4] = {0x04, 0x22, 0x4d, 0x18};
/* The flags in the header of an lz4 frame. */
enum {
    LZ4_VERSION_BITS = 0xc0,
    LZ4_VERSION = 0x40,
    LZ4_INDEPENDENT = 0x20,
    LZ4_BLOCK_SUM = 0x10,
    LZ4_SIZE = 0x08,
    LZ4_SUM = 0x04,
    LZ4_RESERVED = 0x02,
    LZ4_DICT = 0x01
};
/* The header's next byte gives the largest size of a block, as a class: 4 is 64 KiB, and each further class
 * is four times as large. The byte's other bits are reserved. */
enum { LZ4_CLASS_SHIFT = 4, LZ4_CLASS_64_KIB = 4, LZ4_CLASS_RESERVED = 0x8f };
/* This bit in a block's length means that the block isn't compressed. */
#define LZ4_STORED 0x80000000u

/* As in Java, the default level uses the fast compressor and any other level uses LZ4 HC. */
static int lz4_compress_block(struct codec_cache *c, int level, const uint8_t *from, int n, uint8_t *to,
                              int capacity)
{
    if (level == codecs[CODEC_LZ4].standard) {
        if (!c->lz4_state)
            c->lz4_state = heap_alloc(c->heap, (size_t)LZ4_sizeofState());
        return LZ4_compress_fast_extState(c->lz4_state, (const char *)from, (char *)to, n, capacity, 1);
    }
    if (!c->lz4hc_state)
        c->lz4hc_state = heap_alloc(c->heap, (size_t)LZ4_sizeofStateHC());
    return LZ4_compress_HC_extStateHC(c->lz4hc_state, (const char *)from, (char *)to, n, capacity, level);
}

/* Returns the byte with which an lz4 header ends: a checksum of the header's `len` bytes behind the magic. */
static uint8_t lz4_header_checksum(const uint8_t *frame, size_t len)
{
    return (uint8_t)(xxh32(slice_of(frame + sizeof(lz4_magic), len)) >> 8);
}

/* Writes a frame of independent blocks of 64 KiB. Only the header has a checksum. */
static void lz4_compress_frame(struct codec_cache *c, int level, struct slice in, struct bytes *out)
{
    uint8_t *head = bytes_more(out, 7);

    memcpy(head, lz4_magic, 4);
    head[4] = LZ4_VERSION | LZ4_INDEPENDENT;
    head[5] = LZ4_CLASS_64_KIB << LZ4_CLASS_SHIFT;
    head[6] = lz4_header_checksum(head, 2);
    while (in.len > 0) {
        const size_t n = min(in.len, LZ4_BLOCK_BYTES);
        const size_t before = out->len;
        uint8_t *to = bytes_more(out, 4 + n);
        /* With room for only n - 1 bytes, the compressor returns 0 unless the block shrinks. */
        const int len = lz4_compress_block(c, level, in.p, (int)n, to + 4, (int)n - 1);

        if (len > 0) {
            put_le32(to, (uint32_t)len);
            out->len = before + 4 + (size_t)len;
        } else {
            put_le32(to, (uint32_t)n | LZ4_STORED);
            memcpy(to + 4, in.p, n);
        }
        in = skip_bytes(in, n);
    }
    put_le32(bytes_more(out, 4), 0); /* The length 0 ends the frame. */
}

static void zstd_compress(struct codec_cache *c, int level, struct slice in, struct bytes *out)
{
    const size_t capacity = ZSTD_compressBound(in.len);
    const size_t before = out->len;

    if (!c->zstd_out)
        c->zstd_out = ZSTD_createCCtx_advanced(zstd_allocator(c->heap));
    ASSERT(c->zstd_out && !ZSTD_isError(ZSTD_CCtx_setParameter(c->zstd_out, ZSTD_c_compressionLevel, level)));
    size_t n = ZSTD_compress2(c->zstd_out, bytes_more(out, capacity), capacity, in.p, in.len);
    ASSERT(!ZSTD_isError(n));
    out->len = before + n;
    if (ZSTD_sizeof_CCtx(c->zstd_out) > ZSTD_KEEP_BYTES) {
        (void)ZSTD_freeCCtx(c->zstd_out);
        c->zstd_out = NULL;
    }
}

void codec_compress(struct codec_cache *c, enum codec codec, int level, struct slice in, struct bytes *out)
{
    ASSERT((unsigned)codec < CODECS && in.len <= INT32_MAX);
    if (level == INT_MIN || (in.len > LEVEL_MAX_BYTES && !is_quick_level(codec, level)))
        level = codecs[codec].standard;
    switch (codec) {
    case CODEC_NONE:
        bytes_add(out, in.p, in.len);
        break;
    case CODEC_GZIP:
        gzip_compress(c, level, in, out);
        break;
    case CODEC_SNAPPY:
        snappy_compress_framed(in, out);
        break;
    case CODEC_LZ4:
        lz4_compress_frame(c, level, in, out);
        break;
    case CODEC_ZSTD:
        zstd_compress(c, level, in, out);
        break;
    }
}

struct codec_stream *codec_open(struct codec_cache *c, enum codec codec, struct slice in)
{
    ASSERT(!c->in_use && (unsigned)codec < CODECS && in.len <= INT32_MAX);
    c->in_use = true;
    c->stream = (struct codec_stream){.codec = codec, .in = in};
    return &c->stream;
}

bool codec_is_portable(const struct codec_stream *s)
{
    return !s->is_only_for_java;
}

void codec_close(struct codec_stream *s)
{
    struct codec_cache *c = container_of(s, struct codec_cache, stream);

    ASSERT(c->in_use);
    c->in_use = false;
    if (c->block_capacity > KEEP_BYTES) {
        heap_free(c->heap, c->block);
        c->block = NULL;
        c->block_capacity = 0;
    }
    if (c->zstd_in && ZSTD_sizeof_DCtx(c->zstd_in) > ZSTD_KEEP_BYTES) {
        (void)ZSTD_freeDCtx(c->zstd_in);
        c->zstd_in = NULL;
    }
}

static uint8_t *reserve_block_buffer(struct codec_cache *c, size_t len)
{
    if (len > c->block_capacity) {
        heap_free(c->heap, c->block);
        c->block = heap_resize(c->heap, NULL, len);
        c->block_capacity = len;
    }
    return c->block;
}

static uint8_t *get_chunk_buffer(struct codec_cache *c)
{
    if (!c->chunk)
        c->chunk = heap_resize(c->heap, NULL, CHUNK_BYTES);
    return c->chunk;
}

static bool has_gzip_magic(struct slice s)
{
    return s.len >= 2 && s.p[0] == 0x1f && s.p[1] == 0x8b;
}

/* Decompresses one portion of the input. Several gzip members may follow one another. As in Java, other bytes
 * after the last member are ignored. */
static enum err gzip_decompress_next(struct codec_cache *c, struct codec_stream *s, struct slice *out)
{
    if (!c->inflate)
        c->inflate = heap_alloc(c->heap, sizeof(*c->inflate));

    struct inflate_state *z = c->inflate;

    if (!s->begun) {
        isal_inflate_init(z);
        z->crc_flag = ISAL_GZIP;
        s->begun = true;
    }
    z->next_in = s->in.p;
    z->avail_in = (uint32_t)min(s->in.len, GZIP_PORTION_BYTES);
    z->next_out = get_chunk_buffer(c);
    z->avail_out = CHUNK_BYTES;
    if (isal_inflate(z) != ISAL_DECOMP_OK)
        return E_CORRUPT_MESSAGE;
    *out = slice_of(c->chunk, CHUNK_BYTES - z->avail_out);
    const bool has_progressed = z->next_in > s->in.p || out->len > 0;
    s->in = skip_bytes(s->in, (size_t)(z->next_in - s->in.p));
    if (z->block_state == ISAL_BLOCK_FINISH) {
        s->ended = !has_gzip_magic(s->in);
        s->is_only_for_java |= s->in.len > 0;
        s->begun = false;
        return E_OK;
    }
    return has_progressed ? E_OK : E_CORRUPT_MESSAGE; /* Without progress, the input has ended too early. */
}

/* Decompresses one raw snappy block. The length that the block claims is checked before memory is
 * allocated. */
static enum err snappy_decompress_block(struct codec_cache *c, struct slice in, struct slice *out)
{
    size_t len;

    if (snappy_uncompressed_length((const char *)in.p, in.len, &len) != SNAPPY_OK || len > SNAPPY_MAX_BYTES ||
        len / SNAPPY_EXPANDS > in.len)
        return E_CORRUPT_MESSAGE;
    if (exceeds_byte_limit(c, len))
        return E_TOO_SLOW;
    uint8_t *to = reserve_block_buffer(c, len ? len : 1);
    if (snappy_uncompress((const char *)in.p, in.len, (char *)to, &len) != SNAPPY_OK)
        return E_CORRUPT_MESSAGE;
    *out = slice_of(to, len);
    return E_OK;
}

static bool has_xerial_header(struct slice s)
{
    return s.len >= SNAPPY_HEAD_BYTES && memcmp(s.p, xerial_magic, sizeof(xerial_magic)) == 0;
}

/* Decompresses the next block. Input without Java's framing is one raw block. */
static enum err snappy_decompress_next(struct codec_cache *c, struct codec_stream *s, struct slice *out)
{
    if (!s->begun && has_xerial_header(s->in)) {
        s->xerial = true;
        s->in = skip_bytes(s->in, SNAPPY_HEAD_BYTES);
    }
    s->begun = true;
    if (!s->xerial) {
        s->ended = true;
        return snappy_decompress_block(c, s->in, out);
    }
    /* A further header means that streams were concatenated, which only Java reads. */
    s->is_only_for_java |= has_xerial_header(s->in);
    while (has_xerial_header(s->in))
        s->in = skip_bytes(s->in, SNAPPY_HEAD_BYTES);
    s->ended = s->in.len == 0;
    if (s->ended)
        return E_OK;
    if (s->in.len < 4 || get_be32(s->in.p) > s->in.len - 4)
        return E_CORRUPT_MESSAGE;
    struct slice block = slice_of(s->in.p + 4, get_be32(s->in.p));
    s->in = skip_bytes(s->in, 4 + block.len);
    return snappy_decompress_block(c, block, out);
}

/* Reads the header of an lz4 frame: the magic, the flags, the class of the block size, optionally the
 * content's size, and a checksum. Blocks that depend on earlier blocks, and dictionaries, are refused,
 * because Java's clients can't read them. */
static enum err lz4_read_header(struct codec_stream *s)
{
    if (s->in.len < 7 || memcmp(s->in.p, lz4_magic, 4) != 0)
        return E_CORRUPT_MESSAGE;

    const int flags = s->in.p[4];
    const int size_class = s->in.p[5] >> LZ4_CLASS_SHIFT & 7;
    const size_t head = 2 + (flags & LZ4_SIZE ? 8 : 0); /* the bytes between the magic and the checksum */

    if ((flags & LZ4_VERSION_BITS) != LZ4_VERSION || flags & LZ4_RESERVED)
        return E_CORRUPT_MESSAGE;
    if (!(flags & LZ4_INDEPENDENT) || flags & LZ4_DICT)
        return E_CORRUPT_MESSAGE;
    if (s->in.p[5] & LZ4_CLASS_RESERVED || size_class < LZ4_CLASS_64_KIB)
        return E_CORRUPT_MESSAGE;
    if (s->in.len < 4 + head + 1 || s->in.p[4 + head] != lz4_header_checksum(s->in.p, head))
        return E_CORRUPT_MESSAGE;
    s->block_checksums = flags & LZ4_BLOCK_SUM;
    s->content_checksum = flags & LZ4_SUM;
    s->block_max = (size_t)LZ4_BLOCK_BYTES << (2 * (size_class - LZ4_CLASS_64_KIB));
    if (flags & LZ4_SIZE)
        s->announced_bytes = get_le32(s->in.p + 6) | (uint64_t)get_le32(s->in.p + 10) << 32;
    (void)XXH32_reset(&s->content_sum, 0);
    s->in = skip_bytes(s->in, 4 + head + 1);
    return E_OK;
}

/* Reads the end of an lz4 frame. Java ignores a wrong size or checksum of the content, and bytes after the
 * frame. So these faults are no error, but other clients couldn't read the batch. */
static enum err lz4_read_end(struct codec_stream *s)
{
    size_t sum = s->content_checksum ? 4 : 0;

    s->ended = true;
    if (s->in.len < sum)
        return E_CORRUPT_MESSAGE;

    const bool has_trailing_bytes = s->in.len > sum;
    const bool has_wrong_sum = s->content_checksum && get_le32(s->in.p) != XXH32_digest(&s->content_sum);
    const bool has_wrong_size = s->announced_bytes && s->announced_bytes != s->content_bytes;

    s->is_only_for_java = has_trailing_bytes || has_wrong_sum || has_wrong_size;
    return E_OK;
}

/* Decompresses the next block, which is its length, its bytes, and optionally its checksum. */
static enum err lz4_decompress_next(struct codec_cache *c, struct codec_stream *s, struct slice *out)
{
    if (!s->begun && lz4_read_header(s))
        return E_CORRUPT_MESSAGE;
    s->begun = true;
    if (s->in.len < 4)
        return E_CORRUPT_MESSAGE;

    const uint32_t word = get_le32(s->in.p);
    const uint32_t len = word & ~LZ4_STORED;
    const uint32_t sum = s->block_checksums ? 4 : 0;

    s->in = skip_bytes(s->in, 4);
    if (word == 0)
        return lz4_read_end(s);
    if (len > s->block_max || len > s->in.len || sum > s->in.len - len)
        return E_CORRUPT_MESSAGE;
    struct slice block = slice_of(s->in.p, len);
    if (sum && get_le32(block.p + len) != xxh32(block))
        return E_CORRUPT_MESSAGE;
    s->in = skip_bytes(s->in, len + sum);
    *out = block;
    if (!(word & LZ4_STORED)) {
        uint8_t *to = reserve_block_buffer(c, s->block_max);
        int n = LZ4_decompress_safe((const char *)block.p, (char *)to, (int)len, (int)s->block_max);
        if (n < 0)
            return E_CORRUPT_MESSAGE;
        *out = slice_of(to, (size_t)n);
    }
    s->content_bytes += out->len;
    if (s->content_checksum)
        (void)XXH32_update(&s->content_sum, out->p, out->len);
    return E_OK;
}

/* Decompresses one portion of the input. A window that is too large for short work gives E_TOO_SLOW, so that
 * the pool tries again with the full limit. */
static enum err zstd_decompress_next(struct codec_cache *c, struct codec_stream *s, struct slice *out)
{
    if (!c->zstd_in) {
        c->zstd_in = ZSTD_createDCtx_advanced(zstd_allocator(c->heap));
        ASSERT(c->zstd_in != NULL);
    }
    if (!s->begun) {
        int window_log = c->short_loop ? ZSTD_SHORT_WINDOW_LOG_MAX : ZSTD_WINDOW_LOG_MAX;

        (void)ZSTD_DCtx_reset(c->zstd_in, ZSTD_reset_session_only);
        ASSERT(!ZSTD_isError(ZSTD_DCtx_setParameter(c->zstd_in, ZSTD_d_windowLogMax, window_log)));
    }
    s->begun = true;
    ZSTD_inBuffer from = {.src = s->in.p, .size = min(s->in.len, ZSTD_PORTION_BYTES)};
    ZSTD_outBuffer to = {.dst = get_chunk_buffer(c), .size = CHUNK_BYTES};
    size_t more = ZSTD_decompressStream(c->zstd_in, &to, &from);
    if (c->short_loop && ZSTD_getErrorCode(more) == ZSTD_error_frameParameter_windowTooLarge)
        return E_TOO_SLOW;
    if (ZSTD_isError(more))
        return E_CORRUPT_MESSAGE;
    *out = slice_of(c->chunk, to.pos);
    s->in = skip_bytes(s->in, from.pos);
    s->ended = more == 0 && s->in.len == 0; /* Another frame may follow a complete frame. */

    const bool has_progressed = from.pos > 0 || to.pos > 0 || s->ended;

    return has_progressed ? E_OK : E_CORRUPT_MESSAGE; /* Without progress, the input has ended too early. */
}

static enum err decode_next(struct codec_cache *c, struct codec_stream *s, struct slice *out)
{
    switch (s->codec) {
    case CODEC_NONE:
        *out = s->in;
        s->ended = true;
        return E_OK;
    case CODEC_GZIP:
        return gzip_decompress_next(c, s, out);
    case CODEC_SNAPPY:
        return snappy_decompress_next(c, s, out);
    case CODEC_LZ4:
        return lz4_decompress_next(c, s, out);
    case CODEC_ZSTD:
        return zstd_decompress_next(c, s, out);
    }
    ASSERT(false);
    return E_CORRUPT_MESSAGE;
}

enum err codec_next(struct codec_stream *s, struct slice *out)
{
    struct codec_cache *c = container_of(s, struct codec_cache, stream);

    ASSERT(c->in_use);
    *out = s->rest;
    s->rest = SLICE_NULL;
    while (out->len == 0 && !s->ended && !s->failed) {
        if (exceeds_time_limit(c))
            s->failed = E_TOO_SLOW;
        else
            s->failed = decode_next(c, s, out);
        if (!s->failed)
            s->failed = codec_spend(c, out->len);
    }
    if (s->failed)
        *out = SLICE_NULL;
    return s->failed;
}

enum err codec_read(struct codec_stream *s, void *to, size_t len, size_t *got)
{
    for (*got = 0; *got < len;) {
        struct slice next;
        enum err err = codec_next(s, &next);
        if (err || next.len == 0)
            return err;
        const size_t n = min(next.len, len - *got);
        memcpy((uint8_t *)to + *got, next.p, n);
        *got += n;
        s->rest = skip_bytes(next, n);
    }
    return E_OK;
}
