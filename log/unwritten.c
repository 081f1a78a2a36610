#include "log/unwritten.h"
#include "base/check.h"
#include "log/log_internal.h"

static int64_t round_down(int64_t position)
{
    return position / PIECE_UNIT * PIECE_UNIT;
}

void segment_add_unwritten(struct segment *s, int64_t bytes)
{
    if (!s->log->is_metadata)
        s->unwritten += bytes;
}

struct file_range segment_unwritten_range(const struct segment *s)
{
    const int64_t at = s->size > s->unwritten ? s->size - s->unwritten : 0;
    const int64_t end = s->finished ? s->size : round_down(s->size);

    return (struct file_range){.at = at, .len = end > at ? end - at : 0};
}

static void mark_written(struct segment *s, const struct file_range *r)
{
    s->unwritten = s->size - (r->at + r->len);
}

enum err segment_write_back_if_due(struct segment *s, struct file *file)
{
    struct file_range r = segment_unwritten_range(s);

    if (s->log->env->config.never_wait || r.len < PIECE_BYTES_ALONE)
        return E_OK;
    r.file = file;
    mark_written(s, &r);
    return file_write_back(&r, 1);
}

/* Pieces are taken in order, so the segments with unwritten bytes are the last ones. */
static uint32_t first_unwritten_segment(const struct log *log)
{
    uint32_t i = log->segments_n > 0 ? log->segments_n - 1 : 0;

    while (i > 0 && segment_unwritten_range(log->segments[i - 1]).len > 0)
        i--;
    return i;
}

void log_mark_written(struct log *log, int64_t base, int64_t position)
{
    for (uint32_t i = first_unwritten_segment(log); i < log->segments_n; i++) {
        struct segment *s = log->segments[i];
        const int64_t later = s->base == base && s->size > position ? s->size - position : 0;

        if (s->base <= base && s->unwritten > later)
            s->unwritten = later;
    }
}

int64_t log_unwritten_bytes(const struct log *log)
{
    int64_t bytes = 0;

    for (uint32_t i = first_unwritten_segment(log); i < log->segments_n; i++)
        bytes += segment_unwritten_range(log->segments[i]).len;
    return log_unavailable(log) ? 0 : bytes;
}

struct log_piece log_take_piece(struct log *log, int64_t max_bytes)
{
    struct segment *s = log->segments[first_unwritten_segment(log)];
    struct file_range r = segment_unwritten_range(s);
    const int64_t most = round_down(r.at + max_bytes + PIECE_UNIT - 1) - r.at;

    ASSERT(r.len > 0 && most > 0);
    r.len = min(r.len, most);
    mark_written(s, &r);
    return (struct log_piece){segment_path(s, SEGMENT_LOG, s->suffix), r.at, r.len};
}

enum err log_pieces_write_back(struct io *io, const struct log_piece *v, int n, int64_t *written)
{
    struct file_range ranges[PIECES_MAX];
    int opened = 0;
    enum err err;

    ASSERT(n <= PIECES_MAX);
    *written = 0;
    for (const struct log_piece *p = v; p < v + n; p++) {
        ranges[opened] = (struct file_range){.at = p->at, .len = p->len};
        if (file_open(io, p->path, 0, &ranges[opened].file) == E_OK)
            *written += ranges[opened++].len;
    }
    err = opened > 0 ? file_write_back(ranges, opened) : E_OK;
    while (opened > 0)
        file_unref(ranges[--opened].file);
    return err;
}
