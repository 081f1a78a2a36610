#include "log/producers/snapshot_files.h"
#include "base/check.h"
#include "base/compression/codec.h"
#include "base/whole_file.h"
#include "proto/bigend.h"
#include <stdio.h>

enum {
    SNAPSHOT_VERSION = 1,
    SNAPSHOT_HEAD = 10,
    SNAPSHOT_CRC_FROM = 6,
    SNAPSHOT_ROW = 46,
    SNAPSHOT_NAME_DIGITS = 20,
    SNAPSHOT_FILE_MAX = 1 << 30,
};

/* Writes the row for one of the producer's batches; `is_last` is set for its newest batch. Kafka drops each
 * expired row by itself. So no row gets a later timestamp than the producer's last row, or that earlier row
 * would outlive the last one, and replace it. */
static void encode_row(const struct producer *r, const struct producer_past *batch, bool is_last, uint8_t *to)
{
    const bool has_own_timestamp = !is_last && batch->timestamp < r->last_timestamp;

    put_be64(to, (uint64_t)r->id);
    put_be16(to + 8, (uint16_t)r->epoch);
    put_be32(to + 10, (uint32_t)batch->last_sequence);
    put_be64(to + 14, (uint64_t)batch->last_offset);
    put_be32(to + 22, (uint32_t)batch->offset_delta);
    put_be64(to + 26, (uint64_t)(has_own_timestamp ? batch->timestamp : r->last_timestamp));
    put_be32(to + 34, (uint32_t)r->coordinator_epoch);
    put_be64(to + 38, (uint64_t)r->txn_first);
}

void snapshot_encode(const struct producers *p, struct bytes *out)
{
    static const struct producer_past no_batch = {.last_offset = -1, .last_sequence = -1};
    uint32_t n_rows = 0;

    for (uint32_t i = 0; i < p->n; i++)
        n_rows += max(p->rows[i].n, 1);

    const size_t len = SNAPSHOT_HEAD + (size_t)n_rows * SNAPSHOT_ROW;
    uint8_t *head = bytes_more(out, len);
    uint8_t *to = head + SNAPSHOT_HEAD;
    for (uint32_t i = 0; i < p->n; i++) {
        const struct producer *r = &p->rows[i];

        for (int j = 0; j < r->n - 1; j++) {
            encode_row(r, &r->past[j], false, to);
            to += SNAPSHOT_ROW;
        }
        encode_row(r, r->n ? &r->past[r->n - 1] : &no_batch, true, to);
        to += SNAPSHOT_ROW;
    }
    ASSERT(to == head + len);
    put_be16(head, SNAPSHOT_VERSION);
    put_be32(head + SNAPSHOT_CRC_FROM, n_rows);
    put_be32(head + 2, crc32c(0, head + SNAPSHOT_CRC_FROM, len - SNAPSHOT_CRC_FROM));
}

static int64_t row_producer_id(const uint8_t *row)
{
    return (int64_t)get_be64(row);
}

/* Adds a row to what the producer's earlier rows have put into `r`. A row that doesn't continue those rows
 * replaces them. */
static void decode_row(const uint8_t *row, struct producer *r)
{
    const int16_t epoch = (int16_t)get_be16(row + 8);
    const int64_t txn_first = (int64_t)get_be64(row + 38);
    const struct producer_past batch = {.last_sequence = (int32_t)get_be32(row + 10),
                                        .last_offset = (int64_t)get_be64(row + 14),
                                        .offset_delta = (int32_t)get_be32(row + 22),
                                        .timestamp = (int64_t)get_be64(row + 26)};

    if (epoch != r->epoch || batch.last_offset <= producer_last_offset(r) || r->n == PRODUCER_BATCHES_MAX)
        r->n = 0;
    if (batch.last_offset >= 0)
        r->past[r->n++] = batch;
    r->epoch = epoch;
    r->last_timestamp = batch.timestamp;
    r->coordinator_epoch = (int32_t)get_be32(row + 34);
    r->txn_first = txn_first < 0 ? -1 : txn_first;
}

enum err snapshot_decode(struct producers *p, struct slice s)
{
    if (s.len < SNAPSHOT_HEAD || get_be16(s.p) != SNAPSHOT_VERSION)
        return E_MALFORMED;
    if (get_be32(s.p + 2) != crc32c(0, s.p + SNAPSHOT_CRC_FROM, s.len - SNAPSHOT_CRC_FROM))
        return E_CORRUPT_MESSAGE;
    if ((uint64_t)get_be32(s.p + SNAPSHOT_CRC_FROM) * SNAPSHOT_ROW != s.len - SNAPSHOT_HEAD)
        return E_MALFORMED;
    /* Check all rows first, so that an invalid snapshot adds nothing. */
    for (size_t at = SNAPSHOT_HEAD; at < s.len; at += SNAPSHOT_ROW)
        if (row_producer_id(s.p + at) < 0)
            return E_MALFORMED;
    for (size_t at = SNAPSHOT_HEAD; at < s.len;) {
        struct producer r = {.id = row_producer_id(s.p + at)};

        /* The rows of one producer follow each other. */
        for (; at < s.len && row_producer_id(s.p + at) == r.id; at += SNAPSHOT_ROW)
            decode_row(s.p + at, &r);
        producers_put(p, &r);
    }
    return E_OK;
}

enum err snapshot_decode_at(struct producers *p, struct slice s, int64_t offset)
{
    enum err err = snapshot_decode(p, s);

    for (uint32_t i = 0; i < p->n && !err; i++)
        if (producer_last_offset(&p->rows[i]) >= offset || p->rows[i].txn_first >= offset)
            err = E_MALFORMED;
    if (err)
        producers_clear(p, p->end);
    return err;
}

/* Returns the path of the snapshot at `offset`. The caller frees it. */
static char *snapshot_path(struct heap *h, const char *dir, int64_t offset)
{
    char name[SNAPSHOT_NAME_DIGITS + sizeof(".snapshot") + 1];

    (void)snprintf(name, sizeof(name), "%020lld.snapshot", (long long)offset);
    return path_join(h, dir, name);
}

/* Sets *out to the offset in the name of a snapshot file. Returns false if `name` is no such name. */
static bool parse_snapshot_offset(const char *name, int64_t *out)
{
    uint64_t v = 0;

    for (int i = 0; i < SNAPSHOT_NAME_DIGITS; i++) {
        if (name[i] < '0' || name[i] > '9' || v > (INT64_MAX - 9) / 10)
            return false;
        v = v * 10 + (uint64_t)(name[i] - '0');
    }
    *out = (int64_t)v;
    return strcmp(name + SNAPSHOT_NAME_DIGITS, ".snapshot") == 0;
}

static void add_listed_snapshot(void *arg, const char *name, bool is_dir)
{
    struct snapshot_list *l = arg;
    int64_t offset;

    if (!is_dir && parse_snapshot_offset(name, &offset))
        *vector_add(l->heap, l) = offset;
}

enum err snapshot_list_read(struct snapshot_list *out, struct io *io, const char *dir)
{
    *out = (struct snapshot_list){.heap = io_heap(io)};
    enum err err = dir_list(io, dir, add_listed_snapshot, out);
    if (err)
        snapshot_list_drop(out);
    return err;
}

void snapshot_list_drop(struct snapshot_list *l)
{
    vector_drop(l->heap, l);
}

enum err snapshot_write(struct producers *p, struct io *io, const char *dir)
{
    struct bytes out;

    if (p->end <= p->snapshot)
        return E_OK;
    char *path = snapshot_path(p->heap, dir, p->end);
    bytes_init(&out, p->heap);
    snapshot_encode(p, &out);
    enum err err = whole_file_write(io, path, bytes_slice(&out), false);
    if (!err) {
        p->snapshot = p->end;
        p->snapshot_crc = get_be32(out.p + 2);
        p->snapshot_dirty = true;
    }
    bytes_drop(&out);
    heap_free(p->heap, path);
    return err;
}

enum err snapshot_open(const struct producers *p, struct io *io, const char *dir, struct file **out)
{
    char *path = snapshot_path(p->heap, dir, p->snapshot);
    enum err err = file_open(io, path, FILE_WRITE, out);

    heap_free(p->heap, path);
    return err;
}

enum err snapshot_sync(struct io *io, const char *dir, int64_t offset)
{
    struct file *file;
    enum err err =
        snapshot_open(&(struct producers){.heap = io_heap(io), .snapshot = offset}, io, dir, &file);

    if (err)
        return err;
    err = file_sync(&file, 1);
    file_unref(file);
    return err;
}

enum err snapshot_remove(struct io *io, const char *dir, int64_t offset)
{
    struct heap *h = io_heap(io);
    char *path = snapshot_path(h, dir, offset);
    enum err err = path_remove(io, path);

    heap_free(h, path);
    return err == E_NOENT ? E_OK : err;
}

enum err snapshot_remove_before(struct io *io, const char *dir, int64_t offset)
{
    struct snapshot_list l;
    enum err err = snapshot_list_read(&l, io, dir);

    if (err)
        return err;
    for (int i = 0; i < l.n && !err; i++)
        if (l.v[i] < offset)
            err = snapshot_remove(io, dir, l.v[i]);
    snapshot_list_drop(&l);
    return err;
}

/* Durably deletes the snapshots outside (log_start, log_end]. After a truncation, such a snapshot would
 * describe records that no longer exist. */
static enum err remove_snapshots_outside_log(struct io *io, const char *dir, const struct snapshot_list *l,
                                             int64_t log_start, int64_t log_end)
{
    bool removed = false;
    enum err err = E_OK;

    for (int i = 0; i < l->n && !err; i++) {
        if (l->v[i] > log_start && l->v[i] <= log_end)
            continue;
        err = snapshot_remove(io, dir, l->v[i]);
        removed = true;
    }
    if (err || !removed)
        return err;
    return dir_sync(io, dir);
}

enum err snapshot_read(struct producers *p, struct io *io, const char *dir, int64_t offset)
{
    struct bytes text;
    char *path = snapshot_path(p->heap, dir, offset);

    bytes_init(&text, p->heap);
    enum err err = whole_file_read(io, path, SNAPSHOT_FILE_MAX, &text);
    if (!err)
        err = snapshot_decode_at(p, bytes_slice(&text), offset);
    if (!err)
        p->snapshot_crc = get_be32(text.p + 2);
    bytes_drop(&text);
    heap_free(p->heap, path);
    return err;
}

enum err snapshot_reload(struct producers *p, struct io *io, const char *dir, int64_t log_start,
                         int64_t log_end, int64_t now_ms, int64_t expiration_ms)
{
    struct snapshot_list l;

    producers_clear(p, log_start);
    enum err err = snapshot_list_read(&l, io, dir);
    if (err)
        return err;
    err = remove_snapshots_outside_log(io, dir, &l, log_start, log_end);
    /* Try the snapshots from the newest to the oldest, until one is valid. */
    for (int i = l.n - 1; i >= 0 && !err; i--) {
        const int64_t at = l.v[i];

        if (at <= log_start || at > log_end)
            continue;
        err = snapshot_read(p, io, dir, at);
        if (!err) {
            p->end = p->snapshot = at;
            p->snapshot_dirty = true; /* nothing tells whether the file was synced */
            (void)producers_expire(p, now_ms, expiration_ms);
            break;
        }
        if (err == E_MALFORMED || err == E_CORRUPT_MESSAGE)
            err = snapshot_remove(io, dir, at);
    }
    snapshot_list_drop(&l);
    return err;
}
