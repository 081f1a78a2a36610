#include "log/recovery/torn.h"
#include "base/check.h"
#include "log/dir/old_format.h"
#include "log/log_internal.h"
#include "proto/batch.h"

enum { SECTOR = 512 }; /* the smallest unit that a disk writes, and so that a power cut can lose */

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
        const size_t rest_of_sector = SECTOR - (size_t)((at + (int64_t)i) % SECTOR);
        const size_t n = min(rest_of_sector, bytes.len - i);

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

/* True if `rest` has all records of the batch `v`, so that only the batch's length says that it goes on. That
 * can't be told of a compressed batch. */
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

/* Classifies `rest`, the bytes of a file from its invalid batch at the position `at` on. */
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
    /* The batch claims more bytes than the file has. Either the file was cut short, or the length is
     * damaged. */
    return v.count > 0 && has_all_records(h, rest, v) ? TAIL_DAMAGED : TAIL_CUT_SHORT;
}

enum err tail_classify(struct heap *h, struct file *file, int64_t at, int64_t size, enum tail *out)
{
    ASSERT(size > at);

    const size_t len = (size_t)min(size - at, TORN_READ_BYTES);
    uint8_t *buf = heap_alloc(h, BATCH_HEAD);
    size_t got;
    enum err err = file_read(file, at, buf, min(len, BATCH_HEAD), &got);

    /* A header of zeros already decides the matter, so the rest of the file is read only for another
     * header. */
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
    enum err err;

    *out = at;
    for (;;) {
        size_t got;

        err = file_skip_hole(file, at, &at); /* a hole of a sparse file is zeros, and needn't be read */
        if (!err)
            err = file_read(file, at, buf, UNUSED_BYTES_MIN, &got);
        if (err || got == 0)
            break;

        size_t used = got;
        while (used > 0 && !buf[used - 1])
            used--;
        if (used > 0)
            *out = divide_rounding_up(at + (int64_t)used, SECTOR) * SECTOR;
        at += (int64_t)got;
    }
    heap_free(h, buf);
    return err == E_EOF ? E_OK : err;
}

/* True if the zeros at the end of this .log file may be space that was never used. `preallocate` may have
 * been turned off since the file was created. So a sparse file also counts as preallocated if its last
 * UNUSED_BYTES_MIN bytes were never written. */
static bool is_preallocated(const struct log *log, struct file *file, int64_t size)
{
    int64_t data;

    if (log->is_metadata)
        return false;
    if (log->config->preallocate)
        return true;
    return size >= UNUSED_BYTES_MIN && file_skip_hole(file, size - UNUSED_BYTES_MIN, &data) == E_EOF;
}

enum err tail_find_unused(const struct log *log, struct file *file, int64_t at, int64_t size, int64_t *out)
{
    int64_t zeros = size;
    enum err err = E_OK;

    if (is_preallocated(log, file, size))
        err = tail_find_final_zeros(log->env->heap, file, at, &zeros);
    *out = min(zeros, size);
    return err;
}
