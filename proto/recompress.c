#include "proto/recompress.h"
#include "proto/bigend.h"

/* Appends the decompressed bytes to `out`. Returns E_MESSAGE_TOO_LARGE if there are more than `max_bytes`. */
static enum err decompress(struct codec_cache *cache, enum codec codec, struct slice in, size_t max_bytes,
                           struct bytes *out)
{
    struct codec_stream *s = codec_open(cache, codec, in);
    struct slice piece;
    size_t had = out->len;
    enum err err;

    for (;;) {
        err = codec_next(s, &piece);
        if (err || piece.len == 0)
            break;
        if (out->len - had + piece.len > max_bytes) {
            err = E_MESSAGE_TOO_LARGE;
            break;
        }
        bytes_add(out, piece.p, piece.len);
    }
    codec_close(s);
    return err;
}

/* Appends the batch's records to `out`, converted to `codec`. Either codec may be CODEC_NONE. */
static enum err transcode_records(struct codec_cache *cache, const struct batch_view *v, enum codec codec,
                                  int level, size_t max_bytes, struct bytes *out)
{
    struct slice in = slice_of(v->p + BATCH_HEAD, v->len - BATCH_HEAD);
    struct bytes plain;
    enum err err;

    if (codec == CODEC_NONE)
        return decompress(cache, batch_codec(v), in, max_bytes, out);
    bytes_init(&plain, out->heap);
    if (batch_codec(v) == CODEC_NONE) {
        err = in.len > max_bytes ? E_MESSAGE_TOO_LARGE : E_OK;
    } else {
        err = decompress(cache, batch_codec(v), in, max_bytes, &plain);
        in = bytes_slice(&plain);
    }
    if (!err)
        err = codec_spend_compressing(cache, codec, level, in.len);
    if (!err)
        codec_compress(cache, codec, level, in, out);
    bytes_drop(&plain);
    return err;
}

enum err batch_recompress(struct codec_cache *cache, const struct batch_view *v, enum codec codec, int level,
                          size_t max_bytes, struct bytes *out)
{
    size_t had = out->len;

    bytes_add(out, v->p, BATCH_HEAD);
    enum err err = transcode_records(cache, v, codec, level, max_bytes, out);
    if (err) {
        out->len = had;
        return err;
    }
    uint8_t *p = out->p + had;
    size_t len = out->len - had;
    put_be32(p + BATCH_LENGTH_AT, (uint32_t)(len - BATCH_PREFIX));
    put_be16(p + BATCH_ATTRIBUTES_AT, (uint16_t)((v->attributes & ~BATCH_CODEC) | codec));
    put_be32(p + BATCH_CRC_AT, crc32c(0, p + BATCH_CRC_FROM, len - BATCH_CRC_FROM));
    return E_OK;
}
