#include "proto/batch_stream.h"

/* Takes bytes off `rest` until the stream has seen the first `len` bytes of the current batch, or `rest` is
 * empty. */
static struct slice take_up_to(struct batch_stream *s, struct slice *rest, size_t len)
{
    struct slice taken = slice_of(rest->p, min(len - s->seen, rest->len));

    *rest = slice_of(rest->p + taken.len, rest->len - taken.len);
    s->seen += taken.len;
    return taken;
}

void batch_stream_add(struct batch_stream *s, struct slice bytes)
{
    while (bytes.len > 0 && !s->is_bad) {
        struct batch_view v;
        struct slice piece;

        if (s->seen < BATCH_HEAD) {
            piece = take_up_to(s, &bytes, BATCH_HEAD);
            memcpy(s->head + s->seen - piece.len, piece.p, piece.len);
            s->crc = crc32c(0, s->head + BATCH_CRC_FROM, BATCH_HEAD - BATCH_CRC_FROM);
        }
        if (s->seen < BATCH_HEAD)
            return;
        s->is_bad = batch_head(slice_of(s->head, BATCH_HEAD), &v) != E_OK;
        if (s->is_bad)
            return;
        piece = take_up_to(s, &bytes, v.len);
        s->crc = crc32c(s->crc, piece.p, piece.len);
        if (s->seen < v.len)
            return;
        s->is_bad = s->crc != v.crc;
        if (s->is_bad)
            return;
        s->next = v.last_offset + 1;
        s->seen = 0;
    }
}
