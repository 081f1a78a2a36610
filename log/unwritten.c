#include "log/unwritten.h"
#include "base/check.h"
#include "log/log_internal.h"

/* Rounds a file position down to where a piece of the active segment may end. */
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
    const int64_t at = max(s->size - s->unwritten, 0);
    /* The next append would have to wait for a page that is being written, so the last bytes are left out. */
    const int64_t end = s->finished ? s->size : round_down(s->size);

    return (struct file_range){.at = at, .len = max(end - at, 0)};
}

/* Counts the segment's bytes up to the end of `r` as written back. */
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

/* Returns the index of the first segment with unwritten bytes, or else of the active segment. Pieces are
 * taken in order, so the segments with unwritten bytes are the last ones. */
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

        if (s->base < base)
            s->unwritten = 0;
        else if (s->base == base) /* only the bytes after `position` may still be unwritten */
            s->unwritten = min(s->unwritten, max(s->size - position, 0));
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
    /* The piece's end is rounded up to a multiple of PIECE_UNIT. */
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
    enum err err = E_OK;

    ASSERT(n <= PIECES_MAX);
    *written = 0;
    for (const struct log_piece *p = v; p < v + n; p++) {
        ranges[opened] = (struct file_range){.at = p->at, .len = p->len};
        if (file_open(io, p->path, 0, &ranges[opened].file) == E_OK)
            *written += ranges[opened++].len;
    }
    if (opened > 0)
        err = file_write_back(ranges, opened);
    while (opened > 0)
        file_unref(ranges[--opened].file);
    return err;
}
