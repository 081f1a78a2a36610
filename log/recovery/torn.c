#include "log/recovery/torn.h"
#include "base/check.h"
#include "log/dir/old_format.h"
#include "log/log_internal.h"
#include "proto/batch.h"

enum { SECTOR = 512 };

static bool is_all_zero(struct slice s)
{
    for (size_t i = 0; i < s.len; i++)
        if (s.p[i])
            return false;
    return true;
}

/* Returns true if the part of `bytes` in one of the file's sectors is all zeros. `at` is where `bytes` begin
 * in the file. */
static bool has_zeroed_sector(struct slice bytes, int64_t at)
{
    for (size_t i = 0; i < bytes.len;) {
        size_t n = SECTOR - (size_t)((at + (int64_t)i) % SECTOR);

        if (n > bytes.len - i)
            n = bytes.len - i;
        if (is_all_zero(slice_of(bytes.p + i, n)))
            return true;
        i += n;
    }
    return false;
}

/* Applies has_zeroed_sector() to the header and the records separately, because they are written from two
 * different buffers. */
static bool batch_has_zeroed_sector(struct slice batch, int64_t at)
{
    return has_zeroed_sector(slice_of(batch.p, BATCH_HEAD), at) ||
           has_zeroed_sector(slice_of(batch.p + BATCH_HEAD, batch.len - BATCH_HEAD), at + BATCH_HEAD);
}

/* True if all records of the batch are there, and only its length says otherwise. That can't be told of a
 * compressed batch. */
static bool has_all_records(struct heap *h, struct slice rest, struct batch_view v)
{
    struct record_iter it;
    struct record record;
    int32_t n = 0;

    if (batch_codec(&v) != CODEC_NONE)
        return false;
    v.len = rest.len;
    record_iter_open(&it, h, NULL, &v, rest.len);
    while (n < v.count && !record_next(&it, &record))
        n++;
    record_iter_close(&it);
    return n == v.count;
}

static enum tail classify_bytes(struct heap *h, struct slice rest, int64_t at)
{
    struct batch_view v;

    if (is_old_format(rest))
        return TAIL_DAMAGED;
    if (rest.len < BATCH_HEAD)
        return TAIL_CUT_SHORT;
    if (batch_head(rest, &v))
        return has_zeroed_sector(slice_of(rest.p, BATCH_HEAD), at) ? TAIL_HAS_HOLE : TAIL_DAMAGED;
    if (v.len <= rest.len)
        return batch_has_zeroed_sector(slice_of(rest.p, v.len), at) ? TAIL_HAS_HOLE : TAIL_DAMAGED;
    return v.count > 0 && has_all_records(h, rest, v) ? TAIL_DAMAGED : TAIL_CUT_SHORT;
}

/* If the batch header is all zeros, the rest of the file isn't read. */
enum err tail_classify(struct heap *h, struct file *file, int64_t at, int64_t size, enum tail *out)
{
    size_t len = size - at < TORN_READ_BYTES ? (size_t)(size - at) : TORN_READ_BYTES, got;
    uint8_t *buf = heap_alloc(h, BATCH_HEAD);
    enum err err;

    ASSERT(size > at);
    err = file_read(file, at, buf, min(len, BATCH_HEAD), &got);
    if (!err && !is_all_zero(slice_of(buf, got))) {
        buf = heap_resize(h, buf, len);
        err = file_read(file, at, buf, len, &got);
    }
    if (!err)
        *out = classify_bytes(h, slice_of(buf, got), at);
    heap_free(h, buf);
    return err;
}

enum err tail_find_final_zeros(struct heap *h, struct file *file, int64_t at, int64_t *out)
{
    uint8_t *buf = heap_alloc(h, UNUSED_BYTES_MIN);
    size_t got;
    enum err err;

    *out = at;
    while (!(err = file_skip_hole(file, at, &at)) &&
           !(err = file_read(file, at, buf, UNUSED_BYTES_MIN, &got)) && got > 0) {
        size_t used = got;

        while (used > 0 && !buf[used - 1])
            used--;
        if (used > 0)
            *out = (at + (int64_t)used + SECTOR - 1) / SECTOR * SECTOR;
        at += (int64_t)got;
    }
    heap_free(h, buf);
    return err == E_EOF ? E_OK : err;
}

/* `preallocate` may have been turned off since the file was created. So a sparse file also counts as
 * preallocated if its last UNUSED_BYTES_MIN bytes were never written. */
static bool is_preallocated(const struct log *log, struct file *file, int64_t size)
{
    int64_t data;

    if (log->is_metadata)
        return false;
    return log->config->preallocate ||
           (size >= UNUSED_BYTES_MIN && file_skip_hole(file, size - UNUSED_BYTES_MIN, &data) == E_EOF);
}

enum err tail_find_unused(const struct log *log, struct file *file, int64_t at, int64_t size, int64_t *out)
{
    int64_t zeros = size;
    enum err err =
        is_preallocated(log, file, size) ? tail_find_final_zeros(log->env->heap, file, at, &zeros) : E_OK;

    *out = min(zeros, size);
    return err;
}
