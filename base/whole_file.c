#include "base/whole_file.h"
#include <stdio.h>

char *path_join(struct heap *h, const char *dir, const char *name)
{
    size_t len = strlen(dir) + strlen(name) + 2;
    char *path = heap_alloc(h, len);
    (void)snprintf(path, len, "%s/%s", dir, name);
    return path;
}

static enum err append_content(struct file *f, size_t max, struct bytes *out)
{
    const size_t len_before = out->len;
    int64_t size;
    size_t got;
    enum err err = file_size(f, &size);

    if (err)
        return err;
    if ((uint64_t)size > max)
        return E_MALFORMED;
    err = file_read(f, 0, bytes_more(out, (size_t)size), (size_t)size, &got);
    out->len = len_before + (err ? 0 : got);
    return err;
}

enum err whole_file_read(struct io *io, const char *path, size_t max, struct bytes *out)
{
    struct file *f;
    enum err err = file_open(io, path, 0, &f);

    if (err)
        return err;
    err = append_content(f, max, out);
    file_unref(f);
    return err;
}

/* Makes `what` the file's content. An existing file is overwritten first and cut afterwards, so that it keeps
 * its blocks, which a full disk might not give back. */
static enum err write_with_flags(struct io *io, const char *path, int how, struct slice what, bool sync)
{
    struct file *f;
    enum err err = file_open(io, path, FILE_WRITE | FILE_CREATE | how, &f);

    if (err)
        return err;
    err = file_write(f, 0, &what, 1);
    if (!err && !(how & FILE_NEW))
        err = file_resize(f, (int64_t)what.len);
    if (!err && sync)
        err = file_sync(&f, 1);
    file_unref(f);
    return err;
}

enum err whole_file_write(struct io *io, const char *path, struct slice what, bool sync)
{
    return write_with_flags(io, path, 0, what, sync);
}

enum err whole_file_create(struct io *io, const char *path, struct slice what)
{
    return write_with_flags(io, path, FILE_NEW, what, false);
}

/* Replaces dir/name atomically: writes dir/name.tmp, and renames that file. */
static enum err write_temporary_and_rename(struct io *io, const char *dir, const char *name, int how,
                                           struct slice what, bool sync)
{
    struct heap *h = io_heap(io);
    char *to = path_join(h, dir, name);
    size_t len = strlen(to) + sizeof(".tmp");
    char *tmp = heap_alloc(h, len);

    (void)snprintf(tmp, len, "%s.tmp", to);
    enum err err = write_with_flags(io, tmp, how, what, sync);
    if (!err)
        err = path_move(io, tmp, to);
    if (!err && sync)
        err = dir_sync(io, dir);
    heap_free(h, tmp);
    heap_free(h, to);
    return err;
}

enum err whole_file_replace(struct io *io, const char *dir, const char *name, struct slice what)
{
    return write_temporary_and_rename(io, dir, name, 0, what, true);
}

enum err whole_file_swap(struct io *io, const char *dir, const char *name, struct slice what)
{
    return write_temporary_and_rename(io, dir, name, 0, what, false);
}

enum err whole_file_replace_private(struct io *io, const char *dir, const char *name, struct slice what)
{
    return write_temporary_and_rename(io, dir, name, FILE_PRIVATE, what, true);
}
