#include "log/segment/aborted.h"
#include "base/check.h"
#include "log/log_internal.h"
#include "proto/bigend.h"

enum { PAGE_ROWS = 120 }; /* the rows that one read gets: 4,080 bytes */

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
    const bool has_version_0 = row[0] == 0 && row[1] == 0;
    const bool has_valid_offsets = a->first >= 0 && a->first <= a->last;

    return has_version_0 && a->producer_id >= 0 && has_valid_offsets;
}

/* Cuts the segment's .txnindex after its first `n` rows. */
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
    if (err) { /* the failed write may have left a part of the row */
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

/* The rows that one read of .txnindex returns. */
struct rows {
    uint32_t n;
    struct aborted v[PAGE_ROWS];
};

/* Reads `n` rows from the index `i` on, or as many as the file has. Returns E_MALFORMED if a row is invalid,
 * or if the file has become shorter. */
static enum err rows_read(struct segment *s, uint32_t i, uint32_t n, struct rows *out)
{
    uint8_t bytes[PAGE_ROWS * ABORTED_ROW];
    struct file *file;
    size_t got = 0;
    enum err err = segment_file(s, SEGMENT_ABORTED, &file);

    ASSERT(n <= PAGE_ROWS);
    n = min(n, s->aborted_n - i);

    const size_t len = (size_t)n * ABORTED_ROW;
    if (!err)
        err = cold_read(s, SEGMENT_ABORTED, file, (int64_t)i * ABORTED_ROW, bytes, len, &got);
    if (!err && got < len)
        err = E_MALFORMED;
    for (out->n = 0; !err && out->n < n; out->n++)
        if (!row_decode(bytes + (size_t)out->n * ABORTED_ROW, &out->v[out->n]))
            err = E_MALFORMED;
    return err;
}

/* Finds the index of the first row whose marker is at or after `offset`. */
static enum err find_first_row_from(struct segment *s, int64_t offset, uint32_t *out)
{
    uint32_t low = 0;
    uint32_t high = s->aborted_n;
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

/* Adds further rows of .txnindex to the count and the CRC in `summary`, until it has `n` rows, or a row's
 * marker is at or after `offset`. Returns E_MALFORMED if the markers' offsets don't rise. */
static enum err extend_summary(struct segment *s, uint32_t n, int64_t offset, struct manifest_row *summary)
{
    int64_t last_marker = s->base - 1;

    while (summary->aborted_n < n) {
        struct rows rows;
        const enum err err =
            rows_read(s, summary->aborted_n, min(n - summary->aborted_n, (uint32_t)PAGE_ROWS), &rows);

        if (err)
            return err;
        each (aborted, rows) {
            uint8_t bytes[ABORTED_ROW];

            if (aborted->last >= offset)
                return E_OK;
            if (aborted->last <= last_marker)
                return E_MALFORMED;
            aborted_encode(aborted, bytes);
            summary->aborted_crc = crc32c(summary->aborted_crc, bytes, sizeof(bytes));
            summary->aborted_n++;
            last_marker = aborted->last;
        }
    }
    return E_OK;
}

enum err aborted_describe_before(struct segment *s, int64_t offset, struct manifest_row *row)
{
    row->aborted_n = row->aborted_crc = 0;
    if (offset <= s->base)
        return E_OK;
    if (s->aborted_n < s->row.aborted_n) /* the file has lost rows */
        return E_MALFORMED;

    enum err err = extend_summary(s, s->row.aborted_n, offset, row);
    if (err)
        return err;

    /* The manifest has only the CRC of the whole file. So the later rows are needed to confirm the earlier
     * ones. */
    struct manifest_row all = *row;
    err = extend_summary(s, s->row.aborted_n, INT64_MAX, &all);
    if (err)
        return err;
    return all.aborted_crc == s->row.aborted_crc ? E_OK : E_MALFORMED;
}

enum err aborted_keep(struct segment *s, const struct manifest_row *row)
{
    if (s->aborted_n > row->aborted_n) {
        const enum err err = rows_truncate(s, row->aborted_n);

        if (err)
            return err;
    }
    s->row.aborted_n = row->aborted_n;
    s->row.aborted_crc = row->aborted_crc;
    return E_OK;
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
    s->aborted_n = (uint32_t)divide_rounding_up(size, ABORTED_ROW); /* so a torn row is truncated too */
    if (has_row)
        return aborted_truncate(s, INT64_MAX);
    /* The next manifest will describe this file, which the last process may not have synced. */
    if (s->row.end >= s->log->recovered)
        s->unsynced |= 1 << SEGMENT_ABORTED;
    err = extend_summary(s, s->aborted_n, s->row.end, &s->row);
    if (!err && s->row.aborted_n < s->aborted_n) /* some rows have markers that the segment lacks */
        return E_MALFORMED;
    return err;
}

enum err aborted_verify(struct segment *s)
{
    struct manifest_row all = s->row;
    enum err err = aborted_describe_before(s, INT64_MAX, &all);

    if (s->files[SEGMENT_ABORTED])
        s->files[SEGMENT_ABORTED]->is_verified = !err;
    return err;
}

/* True if a search has to compare .txnindex with the manifest first. A short file costs only one read, so it
 * is compared each time. A long file is compared once after it is opened. */
static bool must_verify(const struct segment *s)
{
    const struct log_file *f = s->files[SEGMENT_ABORTED];
    const bool is_verified = f && f->is_verified;

    if (s->log->state == LOG_VIEW) /* a compaction deletes records on the word of these rows */
        return true;
    return s->row.aborted_n <= PAGE_ROWS || !is_verified;
}

enum err aborted_find(struct segment *s, int64_t from, int64_t upto, struct aborted_list *out, bool *more)
{
    struct rows rows;
    uint32_t i = 0;
    enum err err = E_OK;

    *more = true;
    if (s->tail && from > s->tail->aborted_last) /* a consumer that keeps up needs no file */
        return E_OK;
    if (must_verify(s))
        err = aborted_verify(s);
    if (!err && s->aborted_n > 0)
        err = find_first_row_from(s, from, &i);
    for (; !err && *more && i < s->aborted_n; i += rows.n) {
        err = rows_read(s, i, PAGE_ROWS, &rows);
        if (err)
            return err;
        each (aborted, rows) {
            if (aborted->first < upto)
                *vector_add(out->heap, out) = *aborted;
            out->rows_read++;
            /* No transaction that was aborted later begins before this row's last stable offset. */
            if (aborted->stable >= upto) {
                *more = false;
                break;
            }
        }
    }
    return err;
}
