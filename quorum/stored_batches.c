/* weir-log-batches has a row for each batch, big-endian:
 *
 *     int64 base offset, uint32 number of offsets, int32 epoch, uint32 the batch's CRC, uint32 running CRC
 *
 * The running CRC-32C begins with the format's version as its value, and covers the other fields of all rows
 * so far. The list ends before the first row whose running CRC is wrong. So rows are overwritten in place,
 * and the file is never truncated. */
#include "quorum/stored_batches.h"
#include "base/whole_file.h"
#include "proto/bigend.h"

enum { FORMAT_VERSION = 1, COUNT_AT = 8, EPOCH_AT = 12, CRC_AT = 16, RUNNING_CRC_AT = 20, ROW_BYTES = 24 };

/* ---- the list ---- */

/* Returns how many listed batches end at or before `offset`. That is also the index of the batch that has
 * `offset`. */
static int count_rows_below(const struct stored_batches *s, int64_t offset)
{
    int low = 0;
    int high = s->n;

    while (low < high) {
        const int middle = (low + high) / 2;

        if (s->v[middle].offsets.end <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void stored_batches_add(struct stored_batches *s, struct slice batches)
{
    struct batch_view v;

    while (!batch_next(&batches, &v)) {
        s->n = count_rows_below(s, v.base_offset);
        if (s->n > 0 && s->v[s->n - 1].offsets.end != v.base_offset) /* the list must have no gap (rule 1) */
            s->n = 0;
        s->n_saved = min(s->n_saved, s->n);
        *vector_add(io_heap(s->io), s) = (struct stored_batches_row){
            .offsets = {v.base_offset, v.last_offset + 1}, .epoch = v.leader_epoch, .crc = v.crc};
    }
}

/* Limits the list's memory. Forgetting makes the next save rewrite the whole file, so the list first grows to
 * twice the length that is kept. */
void stored_batches_forget_old(struct stored_batches *s, int64_t snapshot)
{
    const int old = count_rows_below(s, snapshot);

    if (old <= 2 * OLD_BATCHES_KEPT)
        return;
    vector_remove(s, 0, old - OLD_BATCHES_KEPT);
    s->n_saved = 0;
}

void stored_batches_forget_deleted(struct stored_batches *s, int64_t log_start)
{
    const int deleted = count_rows_below(s, log_start);

    if (deleted <= s->n / 2) /* not worth rewriting the file */
        return;
    vector_remove(s, 0, deleted);
    s->n_saved = 0;
}

bool stored_batches_has(const struct stored_batches *s, int64_t offset)
{
    return s->n > 0 && s->v[0].offsets.first <= offset && offset < s->v[s->n - 1].offsets.end;
}

size_t stored_batches_confirm(const struct stored_batches *s, int64_t offset, struct slice batches)
{
    struct batch_view v;
    size_t len = 0;

    for (int i = count_rows_below(s, offset); i < s->n && !batch_next(&batches, &v); i++) {
        if (v.base_offset != s->v[i].offsets.first || v.leader_epoch != s->v[i].epoch || v.crc != s->v[i].crc)
            break;
        len += v.len;
    }
    return len;
}

/* ---- its file ---- */

/* Returns the running CRC for row `i`, whose other fields are encoded at `row`. */
static uint32_t running_crc(const struct stored_batches *s, int i, const uint8_t *row)
{
    return crc32c(i > 0 ? s->v[i - 1].running_crc : FORMAT_VERSION, row, RUNNING_CRC_AT);
}

/* Adds the file's rows to the list, up to the first row that is damaged or left over from an older list. */
static void decode_rows(struct stored_batches *s, struct slice file)
{
    for (size_t at = 0; at + ROW_BYTES <= file.len; at += ROW_BYTES) {
        const uint8_t *p = file.p + at;
        const struct stored_batches_row row = {
            .offsets = {(int64_t)get_be64(p), (int64_t)(get_be64(p) + get_be32(p + COUNT_AT))},
            .epoch = (int32_t)get_be32(p + EPOCH_AT),
            .crc = get_be32(p + CRC_AT),
            .running_crc = get_be32(p + RUNNING_CRC_AT)};

        if (row.running_crc != running_crc(s, s->n, p))
            return;
        *vector_add(io_heap(s->io), s) = row;
    }
}

static void encode_row(struct stored_batches *s, int i, uint8_t *p)
{
    struct stored_batches_row *row = &s->v[i];

    put_be64(p, (uint64_t)row->offsets.first);
    put_be32(p + COUNT_AT, (uint32_t)(row->offsets.end - row->offsets.first));
    put_be32(p + EPOCH_AT, (uint32_t)row->epoch);
    put_be32(p + CRC_AT, row->crc);
    row->running_crc = running_crc(s, i, p);
    put_be32(p + RUNNING_CRC_AT, row->running_crc);
}

/* Returns true if the log still has the row's first offset, in the row's epoch. The log then has that very
 * batch (rule 3). */
static bool has_same_epoch(const struct log *log, const struct stored_batches_row *row)
{
    return row->offsets.first < log_end(log) && epochs_at(log_epochs(log), row->offsets.first) == row->epoch;
}

enum err stored_batches_load(struct stored_batches *s, const char *dir, const struct log *log,
                             int64_t snapshot)
{
    char *path = path_join(io_heap(s->io), dir, STORED_BATCHES_FILE);
    struct bytes file;

    bytes_init(&file, io_heap(s->io));
    const enum err err = whole_file_read(s->io, path, INT32_MAX, &file);

    if (!err)
        decode_rows(s, bytes_slice(&file));
    bytes_drop(&file);
    heap_free(io_heap(s->io), path);
    while (s->n > 0 && !has_same_epoch(log, &s->v[s->n - 1]))
        s->n--;
    if (!stored_batches_has(s, snapshot) && !stored_batches_has(s, snapshot - 1))
        s->n = 0;
    s->n_saved = s->n;
    return err == E_NOENT || err == E_MALFORMED ? E_OK : err; /* the start rebuilds the list from the log */
}

static enum err write_new_rows(struct stored_batches *s, const char *dir)
{
    struct slice rows = {.len = (size_t)(s->n - s->n_saved) * ROW_BYTES};
    enum err err = E_OK;

    if (!s->file) {
        char *path = path_join(io_heap(s->io), dir, STORED_BATCHES_FILE);

        err = file_open(s->io, path, FILE_WRITE | FILE_CREATE, &s->file);
        heap_free(io_heap(s->io), path);
    }
    if (err)
        return err;
    rows.p = heap_alloc(io_heap(s->io), rows.len);
    for (int i = s->n_saved; i < s->n; i++)
        encode_row(s, i, rows.p + (size_t)(i - s->n_saved) * ROW_BYTES);
    err = file_write(s->file, (int64_t)s->n_saved * ROW_BYTES, &rows, 1);
    heap_free(io_heap(s->io), rows.p);
    if (!err)
        s->n_saved = s->n;
    return err;
}

enum err stored_batches_save(struct stored_batches *s, const char *dir, bool sync)
{
    enum err err = E_OK;

    if (s->n_saved < s->n)
        err = write_new_rows(s, dir);
    if (!err && sync && s->file)
        err = file_sync(&s->file, 1);
    return err == E_FULL ? E_OK : err;
}

enum err stored_batches_remove(struct stored_batches *s, const char *dir)
{
    char *path = path_join(io_heap(s->io), dir, STORED_BATCHES_FILE);
    const enum err err = path_remove(s->io, path);

    heap_free(io_heap(s->io), path);
    stored_batches_drop(s);
    *s = (struct stored_batches){.io = s->io};
    return err == E_NOENT ? E_OK : err;
}

void stored_batches_drop(struct stored_batches *s)
{
    if (s->file)
        file_unref(s->file);
    vector_drop(io_heap(s->io), s);
}
