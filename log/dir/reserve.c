#include "log/dir/reserve.h"
#include "base/trace.h"
#include "base/whole_file.h"

enum { BLOCK = 1 << 16, BLOCKS = LOG_RESERVE_BYTES / BLOCK, SECTOR = 512 };

/* Durably writes the reserve file. Its bytes are random, so that no file system can compress them. */
static enum err write_reserve(struct io *io, const char *dir, const char *path)
{
    uint8_t *block = heap_alloc(io_heap(io), BLOCK);
    struct slice v[BLOCKS];
    struct file *f;
    enum err err = file_open(io, path, FILE_WRITE | FILE_CREATE, &f);

    io_random(io, block, BLOCK);
    for (int i = 0; i < BLOCKS; i++)
        v[i] = slice_of(block, BLOCK);
    if (!err) {
        err = file_write(f, 0, v, BLOCKS);
        if (!err)
            err = file_sync(&f, 1);
        file_unref(f);
    }
    if (!err)
        err = dir_sync(io, dir);
    heap_free(io_heap(io), block);
    return err;
}

/* Sets *is_complete if the reserve file exists with its full size. */
static enum err check_reserve_complete(struct io *io, const char *path, bool *is_complete)
{
    struct file *f;
    int64_t size;
    enum err err = file_open(io, path, 0, &f);

    *is_complete = false;
    if (err)
        return err == E_NOENT ? E_OK : err;
    err = file_size(f, &size);
    *is_complete = size >= LOG_RESERVE_BYTES;
    file_unref(f);
    return err;
}

/* Deletes the reserve file. The counter rises first, so that no append takes the freed space on an old
 * budget. */
static enum err release_reserve(struct io *io, const char *dir, const char *path, atomic_uint *releases)
{
    if (releases)
        atomic_fetch_add(releases, 1);

    const enum err err = path_remove(io, path);
    if (err == E_NOENT)
        return E_OK;
    if (!err)
        TRACE(io, log_reserve_used, dir, (int)LOG_RESERVE_BYTES);
    return err;
}

enum err log_reserve_update(struct io *io, const char *dir, atomic_uint *releases, bool *on_reserve)
{
    int64_t bytes_free, bytes;

    *on_reserve = false;
    if (path_space(io, dir, &bytes_free, &bytes))
        return E_OK;

    char *path = path_join(io_heap(io), dir, LOG_RESERVE_FILE);
    bool has_reserve;
    enum err err = check_reserve_complete(io, path, &has_reserve);
    /* Writing the file needs more free space than keeping it, or it would be written and deleted in turns. */
    const int64_t bytes_needed = has_reserve ? LOG_RESERVE_BYTES : 3 * LOG_RESERVE_BYTES;
    *on_reserve = bytes_free < bytes_needed;
    if (!err && *on_reserve)
        err = release_reserve(io, dir, path, releases);
    else if (!err && !has_reserve)
        err = write_reserve(io, dir, path);
    if (err == E_FULL) { /* another writer took the space first: delete the partial file */
        *on_reserve = true;
        err = release_reserve(io, dir, path, releases);
    }
    heap_free(io_heap(io), path);
    return err;
}

void log_reserve_touch(struct io *io, const char *dir)
{
    char *path = path_join(io_heap(io), dir, LOG_RESERVE_FILE);
    uint8_t bytes[SECTOR];
    struct slice sector = slice_of(bytes, sizeof(bytes));
    struct file *f;
    enum err err = file_open(io, path, FILE_WRITE, &f);

    if (!err) {
        io_random(io, bytes, sizeof(bytes));
        err = file_write(f, 0, &sector, 1);
        if (!err)
            err = file_sync(&f, 1);
        file_unref(f);
    }
    if (err)
        (void)dir_sync(io, dir);
    heap_free(io_heap(io), path);
}
