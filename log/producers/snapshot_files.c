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

static void put_big_endian(uint8_t **to, uint64_t v, int size)
{
    for (int i = size - 1; i >= 0; i--, v >>= 8)
        (*to)[i] = (uint8_t)v;
    *to += size;
}

/* Reads a signed big-endian integer of `size` bytes. */
static int64_t take_big_endian(const uint8_t **from, int size)
{
    uint64_t v = (*from)[0] & 0x80 ? UINT64_MAX : 0;

    for (int i = 0; i < size; i++)
        v = v << 8 | (*from)[i];
    *from += size;
    return (int64_t)v;
}

static void encode_row(const struct producer *r, uint8_t **to)
{
    put_big_endian(to, (uint64_t)r->id, 8);
    put_big_endian(to, (uint64_t)r->epoch, 2);
    put_big_endian(to, (uint64_t)producer_last_sequence(r), 4);
    put_big_endian(to, (uint64_t)producer_last_offset(r), 8);
    put_big_endian(to, r->n ? (uint64_t)r->past[r->n - 1].offset_delta : 0, 4);
    put_big_endian(to, (uint64_t)r->last_timestamp, 8);
    put_big_endian(to, (uint64_t)r->coordinator_epoch, 4);
    put_big_endian(to, (uint64_t)r->txn_first, 8);
}

void snapshot_encode(const struct producers *p, struct bytes *out)
{
    size_t len = SNAPSHOT_HEAD + (size_t)p->n * SNAPSHOT_ROW;
    uint8_t *head = bytes_more(out, len), *to = head + SNAPSHOT_CRC_FROM;

    put_big_endian(&to, p->n, 4);
    for (uint32_t i = 0; i < p->n; i++)
        encode_row(&p->rows[i], &to);
    ASSERT(to == head + len);
    to = head;
    put_big_endian(&to, SNAPSHOT_VERSION, 2);
    put_big_endian(&to, crc32c(0, head + SNAPSHOT_CRC_FROM, len - SNAPSHOT_CRC_FROM), 4);
}

static bool decode_row(const uint8_t *from, struct producer *r)
{
    struct producer_past past;

    *r = (struct producer){.id = take_big_endian(&from, 8)};
    r->epoch = (int16_t)take_big_endian(&from, 2);
    past.last_sequence = (int32_t)take_big_endian(&from, 4);
    past.last_offset = take_big_endian(&from, 8);
    past.offset_delta = (int32_t)take_big_endian(&from, 4);
    past.timestamp = r->last_timestamp = take_big_endian(&from, 8);
    r->coordinator_epoch = (int32_t)take_big_endian(&from, 4);
    r->txn_first = take_big_endian(&from, 8);
    if (r->txn_first < 0)
        r->txn_first = -1;
    if (past.last_offset >= 0)
        r->past[r->n++] = past;
    return r->id >= 0;
}

enum err snapshot_decode(struct producers *p, struct slice s)
{
    struct producer row;
    const uint8_t *at = s.p;

    if (s.len < SNAPSHOT_HEAD || take_big_endian(&at, 2) != SNAPSHOT_VERSION)
        return E_MALFORMED;
    uint32_t crc = (uint32_t)take_big_endian(&at, 4);
    if (crc != crc32c(0, at, s.len - SNAPSHOT_CRC_FROM))
        return E_CORRUPT_MESSAGE;
    int64_t n = take_big_endian(&at, 4);
    if (n < 0 || (uint64_t)n * SNAPSHOT_ROW != s.len - SNAPSHOT_HEAD)
        return E_MALFORMED;
    for (int64_t i = 0; i < n; i++)
        if (!decode_row(at + i * SNAPSHOT_ROW, &row))
            return E_MALFORMED;
    for (int64_t i = 0; i < n; i++) {
        (void)decode_row(at + i * SNAPSHOT_ROW, &row);
        producers_put(p, &row);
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

/* Durably deletes the snapshots outside the log's range. After a truncation they would describe records that no longer exist. */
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
    return !err && removed ? dir_sync(io, dir) : err;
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
    for (int i = l.n; i-- > 0 && !err;) {
        int64_t at = l.v[i];
        if (at <= log_start || at > log_end)
            continue;
        err = snapshot_read(p, io, dir, at);
        if (!err) {
            p->end = p->snapshot = at;
            p->snapshot_dirty = true;
            (void)producers_expire(p, now_ms, expiration_ms);
            break;
        }
        if (err == E_MALFORMED || err == E_CORRUPT_MESSAGE)
            err = snapshot_remove(io, dir, at);
    }
    snapshot_list_drop(&l);
    return err;
}
