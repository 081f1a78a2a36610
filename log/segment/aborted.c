#include "log/segment/aborted.h"
#include "base/check.h"
#include "log/log_internal.h"
#include "proto/bigend.h"

enum { PAGE_ROWS = 120 };

void aborted_encode(const struct aborted *a, uint8_t row[ABORTED_ROW])
{
    row[0] = row[1] = 0;
    put_be64(row + 2, (uint64_t)a->producer_id);
    put_be64(row + 10, (uint64_t)a->first);
    put_be64(row + 18, (uint64_t)a->last);
    put_be64(row + 26, (uint64_t)a->stable);
}

/* Returns false if the row is invalid. */
static bool row_decode(const uint8_t row[ABORTED_ROW], struct aborted *a)
{
    *a = (struct aborted){.producer_id = (int64_t)get_be64(row + 2),
                          .first = (int64_t)get_be64(row + 10),
                          .last = (int64_t)get_be64(row + 18),
                          .stable = (int64_t)get_be64(row + 26)};
    return row[0] == 0 && row[1] == 0 && a->producer_id >= 0 && a->first >= 0 && a->first <= a->last;
}

static enum err rows_truncate(struct segment *s, uint32_t n)
{
    struct file *file;
    enum err err = segment_file(s, SEGMENT_ABORTED, &file);

    if (!err)
        err = file_resize(file, (int64_t)n * ABORTED_ROW);
    if (err)
        return err;
    s->aborted_n = n;
    s->unsynced |= 1 << SEGMENT_ABORTED;
    return E_OK;
}

enum err aborted_add(struct segment *s, const struct aborted *a)
{
    uint8_t row[ABORTED_ROW] = {0};
    struct slice bytes = slice_of(row, sizeof(row));
    struct file *file;
    enum err err = segment_file(s, SEGMENT_ABORTED, &file);

    aborted_encode(a, row);
    if (err)
        return err;
    err = file_write(file, (int64_t)s->aborted_n * ABORTED_ROW, &bytes, 1);
    if (err) {
        enum err undo_err = rows_truncate(s, s->aborted_n);

        return undo_err ? undo_err : err;
    }
    s->row.aborted_n = ++s->aborted_n;
    s->row.aborted_crc = crc32c(s->row.aborted_crc, row, sizeof(row));
    if (s == log_active(s->log))
        segment_tail(s)->aborted_last = a->last;
    s->unsynced |= 1 << SEGMENT_ABORTED;
    return E_OK;
}

enum err aborted_undo_add(struct segment *s, uint32_t old_crc)
{
    ASSERT(s->aborted_n > 0);
    s->row.aborted_crc = old_crc;
    return rows_truncate(s, --s->row.aborted_n);
}

/* The rows that one read returns. */
struct rows {
    uint32_t n;
    struct aborted v[PAGE_ROWS];
};

static enum err rows_read(struct segment *s, uint32_t i, uint32_t n, struct rows *out)
{
    uint8_t bytes[PAGE_ROWS * ABORTED_ROW];
    struct file *file;
    size_t got = 0;
    enum err err = segment_file(s, SEGMENT_ABORTED, &file);

    n = min(n, s->aborted_n - i);
    if (!err)
        err = cold_read(s, SEGMENT_ABORTED, file, (int64_t)i * ABORTED_ROW, bytes, (size_t)n * ABORTED_ROW,
                        &got);
    if (!err && got < (size_t)n * ABORTED_ROW)
        err = E_MALFORMED;
    for (out->n = 0; !err && out->n < n; out->n++)
        if (!row_decode(bytes + (size_t)out->n * ABORTED_ROW, &out->v[out->n]))
            err = E_MALFORMED;
    return err;
}

/* Finds the index of the first row whose marker is at or after `offset`. */
static enum err find_first_row_from(struct segment *s, int64_t offset, uint32_t *out)
{
    uint32_t low = 0, high = s->aborted_n;
    struct rows one;

    while (low < high) {
        uint32_t mid = low + (high - low) / 2;
        enum err err = rows_read(s, mid, 1, &one);

        if (err)
            return err;
        ASSERT(one.n == 1);
        if (one.v[0].last < offset)
            low = mid + 1;
        else
            high = mid;
    }
    *out = low;
    return E_OK;
}

/* Extends *row by the file's rows that follow it, up to `n` in all, while their markers are before
 * `offset`. */
static enum err extend_row(struct segment *s, uint32_t n, int64_t offset, struct manifest_row *row)
{
    uint8_t bytes[ABORTED_ROW];
    int64_t last = s->base - 1;
    struct rows rows;

    while (row->aborted_n < n) {
        const uint32_t left = n - row->aborted_n;
        enum err err = rows_read(s, row->aborted_n, left < PAGE_ROWS ? left : PAGE_ROWS, &rows);

        for (uint32_t i = 0; !err && i < rows.n; last = rows.v[i++].last) {
            if (rows.v[i].last >= offset || rows.v[i].last <= last)
                return rows.v[i].last >= offset ? E_OK : E_MALFORMED;
            aborted_encode(&rows.v[i], bytes);
            row->aborted_crc = crc32c(row->aborted_crc, bytes, sizeof(bytes));
            row->aborted_n++;
        }
        if (err)
            return err;
    }
    return E_OK;
}

enum err aborted_describe_before(struct segment *s, int64_t offset, struct manifest_row *row)
{
    struct manifest_row all;
    enum err err;

    row->aborted_n = row->aborted_crc = 0;
    if (offset <= s->base)
        return E_OK;
    err = s->aborted_n < s->row.aborted_n ? E_MALFORMED : extend_row(s, s->row.aborted_n, offset, row);
    all = *row;
    if (!err)
        err = extend_row(s, s->row.aborted_n, INT64_MAX, &all);
    return !err && all.aborted_crc != s->row.aborted_crc ? E_MALFORMED : err;
}

enum err aborted_keep(struct segment *s, const struct manifest_row *row)
{
    enum err err = s->aborted_n > row->aborted_n ? rows_truncate(s, row->aborted_n) : E_OK;

    if (!err) {
        s->row.aborted_n = row->aborted_n;
        s->row.aborted_crc = row->aborted_crc;
    }
    return err;
}

enum err aborted_truncate(struct segment *s, int64_t offset)
{
    struct manifest_row row = s->row;
    enum err err = aborted_describe_before(s, offset, &row);

    return err ? err : aborted_keep(s, &row);
}

enum err aborted_load(struct segment *s, bool has_row)
{
    int64_t size;
    enum err err = segment_file_size(s, SEGMENT_ABORTED, &size);

    if (err)
        return err;
    s->aborted_n = (uint32_t)((size + ABORTED_ROW - 1) / ABORTED_ROW); /* so a torn row is truncated too */
    if (has_row)
        return aborted_truncate(s, INT64_MAX);
    s->unsynced |= s->row.end >= s->log->recovered ? 1 << SEGMENT_ABORTED : 0;
    err = extend_row(s, s->aborted_n, s->row.end, &s->row);
    return !err && s->row.aborted_n < s->aborted_n ? E_MALFORMED : err;
}

enum err aborted_verify(struct segment *s)
{
    struct manifest_row all = s->row;
    enum err err = aborted_describe_before(s, INT64_MAX, &all);

    if (s->files[SEGMENT_ABORTED])
        s->files[SEGMENT_ABORTED]->is_verified = !err;
    return err;
}

/* A compaction deletes records on the word of these rows, so a view always verifies them. */
static bool must_verify(const struct segment *s)
{
    const struct log_file *f = s->files[SEGMENT_ABORTED];

    return s->log->state == LOG_VIEW || s->row.aborted_n <= PAGE_ROWS || !f || !f->is_verified;
}

enum err aborted_find(struct segment *s, int64_t from, int64_t upto, struct aborted_list *out, bool *more)
{
    struct rows rows;
    uint32_t i = 0;
    enum err err = E_OK;

    *more = true;
    if (s->tail && from > s->tail->aborted_last)
        return err;
    if (must_verify(s))
        err = aborted_verify(s);
    if (!err && s->aborted_n > 0)
        err = find_first_row_from(s, from, &i);
    for (; !err && *more && i < s->aborted_n; i += rows.n) {
        err = rows_read(s, i, PAGE_ROWS, &rows);
        for (uint32_t j = 0; !err && *more && j < rows.n; j++) {
            if (rows.v[j].first < upto)
                *vector_add(out->heap, out) = rows.v[j];
            out->rows_read++;
            *more = rows.v[j].stable < upto;
        }
    }
    return err;
}
