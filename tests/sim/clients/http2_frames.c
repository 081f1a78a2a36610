#include "tests/sim/clients/http2_frames.h"
#include "base/check.h"
#include "base/text/text.h"

enum { HEAD_BYTES = 9, SHORT_TEXT_MAX = 126 };

static void add_big_endian(struct bytes *to, uint32_t number, int len)
{
    while (len-- > 0)
        *bytes_more(to, 1) = (uint8_t)(number >> 8 * len);
}

static void add_head(struct bytes *to, enum frame_type type, uint8_t flags, uint32_t stream, size_t len)
{
    add_big_endian(to, (uint32_t)len, 3);
    add_big_endian(to, type << 8 | flags, 2);
    add_big_endian(to, stream, 4);
}

void http2_add_frame(struct bytes *to, struct http2_frame frame)
{
    add_head(to, frame.type, frame.flags, frame.stream, frame.payload.len);
    bytes_add(to, frame.payload.p, frame.payload.len);
}

void http2_add_number(struct bytes *to, enum frame_type type, uint32_t stream, uint32_t number)
{
    add_head(to, type, 0, stream, 4);
    add_big_endian(to, number, 4);
}

static void add_text(struct bytes *to, struct slice text)
{
    ASSERT(text.len <= SHORT_TEXT_MAX);
    add_big_endian(to, (uint32_t)text.len, 1);
    bytes_add(to, text.p, text.len);
}

/* Each field is a literal without indexing (RFC 7541, 6.2.2). */
void http2_add_headers(struct bytes *to, enum frame_type type, uint8_t flags, uint32_t stream,
                       const char *lines)
{
    struct bytes block = {.heap = to->heap};

    for (struct slice rest = SLICE(lines), name, value; slice_cut(&rest, '\n', &value) && value.len > 0;) {
        slice_cut(&value, ' ', &name);
        add_big_endian(&block, 0, 1);
        add_text(&block, name);
        add_text(&block, value);
    }
    http2_add_frame(to, (struct http2_frame){type, flags, stream, bytes_slice(&block)});
    bytes_drop(&block);
}

bool http2_take_frame(struct slice *rest, struct http2_frame *out)
{
    const uint8_t *p = rest->p;

    if (rest->len < HEAD_BYTES)
        return false;
    const size_t len = (size_t)(p[0] << 16 | p[1] << 8 | p[2]);

    if (rest->len < HEAD_BYTES + len)
        return false;
    *out = (struct http2_frame){p[3], p[4], (uint32_t)p[5] << 24 | p[6] << 16 | p[7] << 8 | p[8],
                                slice_of(p + HEAD_BYTES, len)};
    *rest = slice_of(p + HEAD_BYTES + len, rest->len - HEAD_BYTES - len);
    return true;
}
