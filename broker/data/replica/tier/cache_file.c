#include "broker/data/replica/tier/cache_file.h"
#include "base/whole_file.h"
#include "log/dir/reserve.h"
#include <stdio.h>

#define NAME_PREFIX "weir-cache."

enum {
    CHUNK = 4096,       /* the bytes that one CRC covers */
    WINDOW_CHUNKS = 16, /* the most that is read at once */
    /* The cache leaves more of the disk free than appends do, so that it never causes a full disk. */
    KEEP_FREE_BYTES = 2 * LOG_KEEP_FREE_BYTES
};

static size_t count_chunks(size_t len)
{
    return (len + CHUNK - 1) / CHUNK;
}

static uint32_t chunk_crc(struct slice bytes, size_t i)
{
    const size_t rest = bytes.len - i * CHUNK;

    return crc32c(0, bytes.p + i * CHUNK, min(rest, CHUNK));
}

/* ---- writing ---- */

/* Creates a file with a random name, and unlinks it at once. */
static enum err open_nameless(struct io *io, const char *dir, struct file **out)
{
    unsigned long long random;
    char name[sizeof(NAME_PREFIX) + 2 * sizeof(random)];

    io_random(io, &random, sizeof(random));
    snprintf(name, sizeof(name), NAME_PREFIX "%016llx", random);

    char *path = path_join(io_heap(io), dir, name);
    enum err err = file_open(io, path, FILE_WRITE | FILE_NEW, out);

    if (!err) {
        err = path_remove(io, path);
        if (err)
            file_unref(*out);
    }
    heap_free(io_heap(io), path);
    return err;
}

enum err cache_file_write(struct io *io, const char *dir, struct slice batches, struct file **out)
{
    const size_t n = count_chunks(batches.len);
    int64_t bytes_free;
    int64_t bytes;
    struct file *file;

    if (!path_space(io, dir, &bytes_free, &bytes) && bytes_free - (int64_t)batches.len < KEEP_FREE_BYTES)
        return E_FULL;
    enum err err = open_nameless(io, dir, &file);

    if (err)
        return err;
    uint32_t *crcs = heap_array(io_heap(io), uint32_t, n);

    for (size_t i = 0; i < n; i++)
        crcs[i] = chunk_crc(batches, i);
    err = file_write(file, 0, (struct slice[]){batches, slice_of(crcs, n * sizeof(*crcs))}, 2);
    heap_free(io_heap(io), crcs);
    if (err)
        file_unref(file);
    else
        *out = file;
    return err;
}

struct listing {
    struct io *io;
    const char *dir;
};

static void remove_if_cached(void *arg, const char *name, bool is_dir)
{
    const struct listing *l = arg;

    if (is_dir || strncmp(name, NAME_PREFIX, strlen(NAME_PREFIX)) != 0)
        return;
    char *path = path_join(io_heap(l->io), l->dir, name);

    (void)path_remove(l->io, path);
    heap_free(io_heap(l->io), path);
}

void cache_files_remove(struct io *io, const char *dir)
{
    (void)dir_list(io, dir, remove_if_cached, &(struct listing){io, dir});
}

/* ---- reading ---- */

/* Some chunks of a cache file, read into memory and checked against their CRCs. */
struct window {
    struct file *file;
    /* file_read() in the pool, or file_peek() on a loop that must not wait for the disk. */
    enum err (*read)(struct file *f, int64_t at, void *to, size_t len, size_t *got);
    int64_t crcs_at; /* where the file's batches end, and its CRCs begin */
    int64_t at, end; /* the positions in the file that `bytes` has */
    struct bytes bytes;
};

/* Finds the file's CRCs, whose position follows from the file's size. Fails if the range reaches into
 * them. */
static enum err window_open(struct window *w, const struct log_range *range)
{
    const int64_t with_crc = CHUNK + sizeof(uint32_t);
    int64_t size;
    const enum err err = file_size(range->file, &size);

    w->file = range->file;
    w->crcs_at = size - divide_rounding_up(size, with_crc) * (int64_t)sizeof(uint32_t);
    return !err && range->at + (int64_t)range->len > w->crcs_at ? E_CORRUPT_MESSAGE : err;
}

static enum err read_exactly(const struct window *w, int64_t at, void *to, size_t len)
{
    size_t got;
    const enum err err = w->read(w->file, at, to, len, &got);

    return !err && got < len ? E_CORRUPT_MESSAGE : err;
}

/* Reads and checks the chunks that have the positions from `at` to `end`, but at most WINDOW_CHUNKS. */
static enum err window_move(struct window *w, int64_t at, int64_t end)
{
    const int64_t first = at - at % CHUNK;
    const size_t n = min(count_chunks((size_t)(end - first)), WINDOW_CHUNKS);
    uint32_t crcs[WINDOW_CHUNKS];

    w->at = first;
    w->end = min(first + (int64_t)n * CHUNK, w->crcs_at);
    w->bytes.len = 0;

    const size_t len = (size_t)(w->end - w->at);
    enum err err = read_exactly(w, w->at, bytes_more(&w->bytes, len), len);

    if (!err)
        err = read_exactly(w, w->crcs_at + w->at / CHUNK * (int64_t)sizeof(*crcs), crcs, n * sizeof(*crcs));
    for (size_t i = 0; i < n && !err; i++)
        err = crcs[i] == chunk_crc(bytes_slice(&w->bytes), i) ? E_OK : E_CORRUPT_MESSAGE;
    return err;
}

enum err cache_file_check(struct heap *heap, const struct log_range *range)
{
    const int64_t end = range->at + (int64_t)range->len;
    struct window w = {.read = file_read, .bytes.heap = heap};
    enum err err = window_open(&w, range);

    for (int64_t at = range->at; !err && at < end; at = w.end)
        err = window_move(&w, at, end);
    bytes_drop(&w.bytes);
    return err;
}

enum err cache_file_walk(struct heap *heap, const struct log_range *range, log_header_fn visit, void *arg)
{
    const int64_t end = range->at + (int64_t)range->len;
    struct window w = {.read = file_peek, .bytes.heap = heap};
    struct batch_view v;
    enum err err = window_open(&w, range);

    for (int64_t at = range->at; !err && at + BATCH_HEAD <= end; at += (int64_t)v.len) {
        if (at + BATCH_HEAD > w.end)
            err = window_move(&w, at, at + BATCH_HEAD);
        if (!err)
            err = batch_head(slice_of(w.bytes.p + (at - w.at), BATCH_HEAD), &v);
        v.p = NULL; /* the window has only the batch's header, so `visit` gets no bytes */
        if (err || at + (int64_t)v.len > end || !visit(arg, &v, at))
            break;
    }
    bytes_drop(&w.bytes);
    return err;
}
