#include "log/recovery/reader.h"

/* The read-ahead doubles with each read, so that a look at a few headers is cheap, and a long scan needs few
 * calls. */
enum { AHEAD_MIN = 8192, AHEAD_MAX = 262144 };

enum err batch_reader_open(struct batch_reader *r, struct heap *heap, struct file *file)
{
    *r = (struct batch_reader){.heap = heap, .ahead = AHEAD_MIN};

    const enum err err = file_size(file, &r->size);
    if (!err)
        r->file = file_ref(file);
    return err;
}

void batch_reader_close(struct batch_reader *r)
{
    file_unref(r->file);
    heap_free(r->heap, r->buffer);
}

/* Sets *out to at least `len` bytes from the file position `at` on. `len` is at most AHEAD_MIN. Returns
 * E_CORRUPT_MESSAGE if the file ends earlier. */
static enum err read_at_least(struct batch_reader *r, int64_t at, size_t len, struct slice *out)
{
    const int64_t buffer_end = r->buffer_at + (int64_t)r->buffer_len;

    if (at < r->buffer_at || at + (int64_t)len > buffer_end) {
        if (at > buffer_end + AHEAD_MIN) /* the records of large batches are being skipped */
            r->ahead = AHEAD_MIN;
        r->buffer = heap_resize(r->heap, r->buffer, r->ahead);
        r->buffer_at = at;
        r->buffer_len = 0;

        const enum err err = file_read(r->file, at, r->buffer, r->ahead, &r->buffer_len);
        if (err)
            return err;
        if (r->ahead < AHEAD_MAX)
            r->ahead *= 2;
    }
    *out = slice_of(r->buffer + (at - r->buffer_at), r->buffer_len - (size_t)(at - r->buffer_at));
    return out->len < len ? E_CORRUPT_MESSAGE : E_OK;
}

enum err batch_reader_head(struct batch_reader *r, int64_t at, struct batch_view *v)
{
    struct slice bytes;
    enum err err = E_EOF;

    if (at < r->size)
        err = read_at_least(r, at, BATCH_HEAD, &bytes);
    if (!err) {
        const bool is_valid = !batch_head(bytes, v) && (int64_t)v->len <= r->size - at;

        err = is_valid ? E_OK : E_CORRUPT_MESSAGE;
    }
    v->p = NULL;
    return err;
}

enum err batch_reader_check_crc(struct batch_reader *r, int64_t at, const struct batch_view *v)
{
    struct slice bytes;
    uint32_t crc = 0;

    for (size_t done = BATCH_CRC_FROM; done < v->len; done += bytes.len) {
        enum err err = read_at_least(r, at + (int64_t)done, 1, &bytes);

        if (err)
            return err;
        crc = crc32c(crc, bytes.p, min(bytes.len, v->len - done));
    }
    return crc == v->crc ? E_OK : E_CORRUPT_MESSAGE;
}

enum err batch_reader_extend_row(struct batch_reader *r, struct manifest_row *row, int64_t offset)
{
    struct batch_view v;
    enum err err;

    while (!(err = batch_reader_head(r, row->size, &v))) {
        if (v.base_offset < row->end || v.last_offset >= offset)
            break;
        manifest_row_add(row, &v);
    }
    return err == E_EOF || err == E_CORRUPT_MESSAGE ? E_OK : err;
}
