#include "log/recovery/torn.h"
#include "base/check.h"
#include "log/old_format.h"
#include "proto/batch.h"

enum { SECTOR = 512, AHEAD_MAX = INT32_MAX };

static bool is_all_zero(struct slice s)
{
    for (size_t i = 0; i < s.len; i++)
        if (s.p[i])
            return false;
    return true;
}

/* Returns true if the part of `bytes` in one of the file's sectors is all zeros. `at` is where `bytes` begin in the
 * file. */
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

/* Applies has_zeroed_sector() to the header and the records separately, because they are written from two different buffers. */
static bool batch_has_zeroed_sector(struct slice batch, int64_t at)
{
    return has_zeroed_sector(slice_of(batch.p, BATCH_HEAD), at) ||
           has_zeroed_sector(slice_of(batch.p + BATCH_HEAD, batch.len - BATCH_HEAD), at + BATCH_HEAD);
}

/* Returns true if a valid batch that could follow begins somewhere after the first byte. */
static bool valid_batch_follows(struct slice bytes, int64_t next)
{
    for (size_t i = 1; i + BATCH_HEAD <= bytes.len; i++) {
        struct slice rest = slice_of(bytes.p + i, bytes.len - i);
        struct batch_view v;

        if (rest.p[BATCH_MAGIC_AT] != 2 || batch_view(rest, &v))
            continue;
        if (v.base_offset > next && v.base_offset - next < AHEAD_MAX && batch_crc_ok(&v))
            return true;
    }
    return false;
}

/* True if the batch is complete, and only its length says otherwise. */
static bool has_wrong_length(struct slice rest, const struct batch_view *v)
{
    return crc32c(0, rest.p + BATCH_CRC_FROM, rest.len - BATCH_CRC_FROM) == v->crc;
}

static bool looks_partly_written(struct slice rest, const struct tail *t)
{
    struct batch_view v;
    enum err err = batch_head(rest, &v);

    if (is_old_format(rest))
        return false;
    if (rest.len < BATCH_HEAD)
        return true;
    if (!t->may_have_holes && valid_batch_follows(rest, t->next))
        return false;
    if (err)
        return has_zeroed_sector(slice_of(rest.p, BATCH_HEAD), t->at);
    if (v.len <= rest.len)
        return (t->may_have_holes || v.len < rest.len) &&
               batch_has_zeroed_sector(slice_of(rest.p, v.len), t->at);
    return !has_wrong_length(rest, &v) &&
           (batch_has_zeroed_sector(rest, t->at) || !valid_batch_follows(rest, t->next));
}

/* Reads the header, and more only if that is needed: a preallocated file has only zeros here. */
enum err tail_check_torn(struct heap *h, const struct tail *t, bool *torn)
{
    size_t len = t->size - t->at < TORN_READ_BYTES ? (size_t)(t->size - t->at) : TORN_READ_BYTES, got;
    uint8_t *buf = heap_alloc(h, BATCH_HEAD);
    enum err err;

    ASSERT(t->size > t->at);
    err = file_read(t->file, t->at, buf, len < BATCH_HEAD ? len : BATCH_HEAD, &got);
    if (!err && (!t->may_have_holes || !is_all_zero(slice_of(buf, got)))) {
        buf = heap_resize(h, buf, len);
        err = file_read(t->file, t->at, buf, len, &got);
    }
    if (!err)
        *torn = looks_partly_written(slice_of(buf, got), t);
    heap_free(h, buf);
    return err;
}
