#include "quorum/metadata_snapshot.h"
#include "base/check.h"
#include "base/trace.h"
#include "base/whole_file.h"
#include "proto/batch.h"
#include "quorum/stamp.h"
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define PART ".fetched.tmp" /* the suffix of the file into which a snapshot is fetched */
enum { READ_AHEAD = 1 << 18, OFFSET_DIGITS = 20, EPOCH_DIGITS = 10 };

/* ---- names ---- */

void metadata_snapshot_name(struct snapshot_id id, char name[SNAPSHOT_NAME_LEN + 1])
{
    int n = snprintf(name, SNAPSHOT_NAME_LEN + 1, "%020" PRId64 "-%010" PRIu32 ".checkpoint", id.offset,
                     (uint32_t)id.epoch); /* a request may name a negative epoch; no file has that name */

    ASSERT(n == SNAPSHOT_NAME_LEN);
}

bool metadata_snapshot_parse(const char *name, struct snapshot_id *out)
{
    char again[SNAPSHOT_NAME_LEN + 1];

    if (strlen(name) != SNAPSHOT_NAME_LEN || strspn(name, "0123456789") != OFFSET_DIGITS ||
        strspn(name + OFFSET_DIGITS + 1, "0123456789") != EPOCH_DIGITS)
        return false;
    out->offset = strtoll(name, NULL, 10);
    out->epoch = (int32_t)strtoll(name + OFFSET_DIGITS + 1, NULL, 10);
    if (out->epoch < 0)
        return false;
    metadata_snapshot_name(*out, again); /* the comparison checks the dash, the suffix, and overflows */
    return strcmp(again, name) == 0;
}

/* Returns the path of a snapshot's file, which the caller must free. All fetched snapshots have the same
 * path, so that abandoned fetches leave at most one file. */
static char *metadata_snapshot_path(struct heap *h, const char *dir, struct snapshot_id id,
                                    const char *suffix)
{
    const size_t len = strlen(dir) + 1 + SNAPSHOT_NAME_LEN + strlen(suffix) + 1;
    char *path = heap_alloc(h, len);
    char name[SNAPSHOT_NAME_LEN + 1];

    metadata_snapshot_name(strcmp(suffix, PART) == 0 ? (struct snapshot_id){0} : id, name);
    (void)snprintf(path, len, "%s/%s%s", dir, name, suffix);
    return path;
}

static enum err open_with_suffix(struct io *io, const char *dir, struct snapshot_id id, const char *suffix,
                                 int how, struct file **out)
{
    char *path = metadata_snapshot_path(io_heap(io), dir, id, suffix);
    enum err err = file_open(io, path, how, out);

    heap_free(io_heap(io), path);
    return err;
}

/* ---- the files ---- */

/* Adds a directory's entry to the front of the list, if it is a snapshot. Names arrive oldest first, so a
 * full list drops its oldest snapshot. */
static void list_add_snapshot(void *arg, const char *name, bool is_dir)
{
    struct metadata_snapshot_list *l = arg;
    struct snapshot_id id;

    if (is_dir || !metadata_snapshot_parse(name, &id) || id.offset == 0)
        return;
    if (l->n < METADATA_SNAPSHOT_LIST_MAX)
        l->n++;
    memmove(l->v + 1, l->v, (size_t)(l->n - 1) * sizeof(l->v[0]));
    l->v[0] = id;
}

enum err metadata_snapshot_list_read(struct io *io, const char *dir, struct metadata_snapshot_list *out)
{
    out->n = 0;
    return dir_list(io, dir, list_add_snapshot, out);
}

enum err metadata_snapshot_prune(struct io *io, const char *dir, int keep, int64_t *oldest)
{
    struct metadata_snapshot_list l;
    enum err err = metadata_snapshot_list_read(io, dir, &l);

    ASSERT(keep > 0);
    *oldest = -1;
    for (int i = keep; i < l.n && !err; i++) {
        char *path = metadata_snapshot_path(io_heap(io), dir, l.v[i], "");

        err = path_remove(io, path);
        heap_free(io_heap(io), path);
    }
    if (!err && l.n >= keep)
        *oldest = l.v[keep - 1].offset;
    return err;
}

/* ---- reading ---- */

/* Feeds the file's batches to the reader, and checks their stamps. The file is read in parts. A batch that a
 * part cuts off is read again with the next part. */
static enum err load_batches(struct snapshot_reader *s, struct file *file, const char *cluster_id,
                             struct snapshot_id id)
{
    size_t part_bytes = READ_AHEAD;
    int64_t at = 0;
    int64_t size;
    struct bytes buf;
    enum err err = file_size(file, &size);

    bytes_init(&buf, s->free_list->heap);
    while (!err && at < size) {
        buf.len = 0;
        err = file_read(file, at, bytes_more(&buf, part_bytes), part_bytes, &buf.len);
        struct slice rest = bytes_slice(&buf);

        while (!err && rest.len > 0) {
            size_t used;

            err = snapshot_read_batch(s, rest, &used);
            if (!err)
                rest = slice_of(rest.p + used, rest.len - used);
        }
        if (err == E_TRUNCATED && rest.len < buf.len) { /* some batches were complete */
            err = E_OK;
        } else if (err == E_TRUNCATED && buf.len == part_bytes) { /* one batch is longer than a part */
            err = E_OK;
            part_bytes *= 2;
        }
        if (!err && !stamps_fit_snapshot(bytes_slice(&buf), cluster_id, id, at))
            err = E_INCONSISTENT_CLUSTER_ID;
        at += (int64_t)(buf.len - rest.len);
    }
    bytes_drop(&buf);
    return err;
}

enum err metadata_snapshot_load(struct io *io, const char *dir, const char *cluster_id, struct snapshot_id id,
                                bool part, struct free_list *g, struct image **image, struct voters *voters)
{
    struct snapshot_reader s;
    struct file *file;
    enum err err = open_with_suffix(io, dir, id, part ? PART : "", 0, &file);

    *image = NULL;
    if (err)
        return err;
    snapshot_read_start(&s, g);
    err = load_batches(&s, file, cluster_id, id);
    if (s.why[0])
        TRACE(io, metadata_snapshot_refused, (long long)id.offset, s.why);
    *voters = s.voters;
    const enum err end_err = snapshot_read_end(&s, id.offset, id.epoch, image); /* also frees the reader */

    if (!end_err && err)
        image_unref(*image, g);
    if (err || end_err)
        *image = NULL;
    file_unref(file);
    return err ? err : end_err;
}

enum err metadata_snapshot_open(struct io *io, const char *dir, struct snapshot_id id, struct file **out)
{
    enum err err = open_with_suffix(io, dir, id, "", 0, out);

    return err == E_NOENT ? E_SNAPSHOT_NOT_FOUND : err;
}

/* ---- from another voter ---- */

/* Returns false if the disk is known to have less than `size` bytes free. */
static bool may_fit_on_disk(struct io *io, const char *dir, int64_t size)
{
    int64_t bytes_free;
    int64_t bytes_total;

    return path_space(io, dir, &bytes_free, &bytes_total) || size <= bytes_free;
}

enum err metadata_snapshot_part_write(struct io *io, const char *dir, struct snapshot_id id, int64_t at,
                                      int64_t size, struct slice bytes)
{
    struct file *file;
    int64_t written;
    enum err err = open_with_suffix(io, dir, id, PART, FILE_WRITE | FILE_CREATE, &file);

    if (err)
        return err;
    if (at == 0)
        err = file_resize(file, 0);
    if (!err && at == 0 && !may_fit_on_disk(io, dir, size))
        err = E_FULL;
    if (!err)
        err = file_size(file, &written);
    if (!err && written != at) /* the earlier pieces are gone */
        err = E_OFFSET_OUT_OF_RANGE;
    if (!err)
        err = file_write(file, at, &bytes, 1);
    file_unref(file);
    return err;
}

enum err metadata_snapshot_rename(struct io *io, const char *dir, struct snapshot_id id, const char *was,
                                  const char *now)
{
    struct heap *h = io_heap(io);
    char *from = metadata_snapshot_path(h, dir, id, was);
    char *to = metadata_snapshot_path(h, dir, id, now);
    enum err err = path_move(io, from, to);

    if (!err)
        err = dir_sync(io, dir);
    heap_free(h, from);
    heap_free(h, to);
    return err;
}

enum err metadata_snapshot_part_finish(struct io *io, const char *dir, struct snapshot_id id)
{
    struct file *file;
    enum err err = open_with_suffix(io, dir, id, PART, FILE_WRITE, &file);

    if (err)
        return err;
    err = file_sync(&file, 1);
    file_unref(file);
    if (err)
        return err;
    return metadata_snapshot_rename(io, dir, id, PART, "");
}

/* ---- writing ---- */

void metadata_snapshot_start(struct metadata_snapshot_writer *w, struct io *io, const char *dir,
                             const char *cluster_id, struct snapshot_id id, const struct image *image,
                             const struct voters *voters)
{
    ASSERT(image->offset < id.offset && image->epoch <= id.epoch);
    *w = (struct metadata_snapshot_writer){.io = io, .dir = dir, .cluster_id = cluster_id, .id = id};
    snapshot_start(&w->records, io_heap(io), image, voters);
    bytes_init(&w->out, io_heap(io));
}

enum err metadata_snapshot_write_next(struct metadata_snapshot_writer *w, bool *more)
{
    enum err err = E_OK;

    if (!w->file) {
        err = open_with_suffix(w->io, w->dir, w->id, ".tmp", FILE_WRITE | FILE_CREATE, &w->file);
        if (!err)
            err = file_resize(w->file, 0);
    }
    if (err)
        return err;
    w->out.len = 0;
    *more = snapshot_write_batch(&w->records, SNAPSHOT_BATCH_MAX, &w->out);
    const struct slice batch = bytes_slice(&w->out);

    stamp_snapshot_batches(batch, w->cluster_id, w->id, w->at);
    err = file_write(w->file, w->at, &batch, 1);
    w->at += (int64_t)batch.len;
    if (err || *more)
        return err;
    err = file_sync(&w->file, 1);
    if (!err)
        err = metadata_snapshot_rename(w->io, w->dir, w->id, ".tmp", "");
    if (!err) {
        file_unref(w->file);
        w->file = NULL;
    }
    return err;
}

void metadata_snapshot_end(struct metadata_snapshot_writer *w)
{
    char *path = metadata_snapshot_path(io_heap(w->io), w->dir, w->id, ".tmp");

    snapshot_end(&w->records);
    bytes_drop(&w->out);
    if (w->file) {
        file_unref(w->file);
        (void)path_remove(w->io, path); /* if this fails, the next start removes the file */
    }
    w->file = NULL;
    heap_free(io_heap(w->io), path);
}
