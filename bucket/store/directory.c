/* A bucket in a directory, which several machines may share: an object is the file ROOT/FOLDER/NAME.
 *
 * An object is first written to the temporary file ROOT/FOLDER/.writing-TIME-RANDOM, which is then synced and
 * renamed. A crash leaves such a file behind, so each write removes the temporary files that are an hour old.
 * If a wrong clock removes a file too early, only that file's write fails.
 *
 * ROOT is never created. Without ROOT every call fails, so a file system that isn't mounted doesn't look like
 * an empty bucket. */
#include "base/text/text.h"
#include "base/whole_file.h"
#include "bucket/store/internal.h"
#include <inttypes.h>
#include <stdio.h>

#define TEMPORARY ".writing-"
enum { ROOT_MAX = 500, PATH_BYTES = ROOT_MAX + 2 * BUCKET_NAME_MAX + 2, ABANDONED_MS = 3600 * 1000 };

static enum err directory_open(struct bucket_call *c, const struct config *settings, const char *location)
{
    if (location[0] != '/' || strlen(location) > ROOT_MAX)
        return bucket_fail(
            c, E_INVALID_CONFIG,
            "bucket.url needs an absolute path of at most %d bytes, as in file:///mnt/backup/weir", ROOT_MAX);
    c->bucket->root = location;
    return E_OK;
}

static char *path_of(const struct bucket *b, const char *name, char path[PATH_BYTES])
{
    snprintf(path, PATH_BYTES, "%s/%s%s", b->root, b->folder, name);
    return path;
}

/* Turns the error of a file operation into an error of the bucket, with an explanation. A file that isn't
 * found counts as a missing object only if ROOT exists. */
static enum err explain(struct bucket_call *c, enum err err)
{
    const struct bucket *b = c->bucket;
    int64_t bytes_free, bytes;

    if (!err || err == E_CANCELED)
        return err;
    if (err == E_NOENT && path_space(b->io, b->root, &bytes_free, &bytes) != E_OK)
        return bucket_fail(c, E_IO, "the directory %s is missing; create it, or mount its file system",
                           b->root);
    if (err == E_READ_ONLY)
        return bucket_fail(c, E_ACCESS,
                           "%s; for the service, run `systemctl edit weir` and add ReadWritePaths=%s",
                           err_text(err), b->root);
    const bool is_error_of_bucket = err == E_NOENT || err == E_ACCESS || err == E_FULL;
    return bucket_fail(c, is_error_of_bucket ? err : E_IO, "%s", err_text(err));
}

/* ---- writing ---- */

/* Removes the directory entry `name` if it is a temporary file that a crashed writer has left. */
static void remove_if_abandoned(void *arg, const char *name, bool is_dir)
{
    const struct bucket *b = arg;
    char path[PATH_BYTES];
    int64_t began_ms;

    if (is_dir || sscanf(name, TEMPORARY "%18" SCNd64, &began_ms) != 1)
        return;
    if (began_ms < io_wall_ms(b->io) - ABANDONED_MS)
        (void)path_remove(b->io, path_of(b, name, path));
}

/* Calls act() for each directory of `path` whose name ends at or after byte `from`, from the top down. For
 * "/a/b/c" and 0 < from <= 2, these are "/a" and "/a/b". A directory that already exists is no error. */
static enum err each_parent(struct io *io, char *path, size_t from,
                            enum err (*act)(struct io *, const char *))
{
    for (char *slash = strchr(path + from, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = 0;
        const enum err err = act(io, path);
        *slash = '/';
        if (err && err != E_EXISTS)
            return err;
    }
    return E_OK;
}

/* Writes the object through a temporary file, so that the object appears whole or not at all. */
static enum err write_and_rename(const struct bucket *b, const char *path, struct slice content)
{
    char name[BUCKET_NAME_MAX], temporary[PATH_BYTES];
    uint64_t random;

    io_random(b->io, &random, sizeof(random));
    snprintf(name, sizeof(name), TEMPORARY "%" PRId64 "-%016" PRIx64, io_wall_ms(b->io), random);
    path_of(b, name, temporary);
    enum err err = whole_file_write(b->io, temporary, content, true);
    if (!err)
        err = path_move(b->io, temporary, path);
    if (err)
        (void)path_remove(b->io, temporary);
    return err;
}

static enum err directory_put(struct bucket_call *c, const char *name, struct slice content)
{
    struct bucket *b = c->bucket;
    char path[PATH_BYTES];

    b->puts++;
    (void)dir_list(b->io, path_of(b, "", path), remove_if_abandoned, b);
    enum err err = each_parent(b->io, path_of(b, name, path), strlen(b->root) + 1, dir_make);
    if (!err)
        err = write_and_rename(b, path, content);
    /* All parents are synced, because another writer may have created a parent without syncing it yet. */
    if (!err)
        err = each_parent(b->io, path, strlen(b->root), dir_sync);
    err = explain(c, err);
    return err == E_NOENT ? E_IO : err; /* in bucket.h, E_NOENT means a missing object */
}

/* Removes the object's file, and syncs its directory. Without that sync, a power cut could bring a restore
 * point back after the objects that the point needs have gone. */
static enum err directory_remove(struct bucket_call *c, const char *name)
{
    struct bucket *b = c->bucket;
    char path[PATH_BYTES];
    const enum err err = path_remove(b->io, path_of(b, name, path));

    b->removals++;
    if (err && err != E_NOENT)
        return explain(c, err);
    *strrchr(path, '/') = 0;
    return explain(c, dir_sync(b->io, path));
}

/* ---- reading ---- */

static enum err open_object(const struct bucket *b, const char *name, struct file **file, int64_t *size)
{
    char path[PATH_BYTES];
    enum err err = file_open(b->io, path_of(b, name, path), 0, file);

    if (err)
        return err;
    err = file_size(*file, size);
    if (err)
        file_unref(*file);
    return err;
}

static enum err directory_get(struct bucket_call *c, const char *name, int64_t at, size_t len,
                              struct bytes *to)
{
    struct file *file;
    int64_t size;
    enum err err = open_object(c->bucket, name, &file, &size);

    c->bucket->gets++;
    if (err)
        return explain(c, err);
    if (at < size) {
        len = min(len, (size_t)(size - at));
        err = file_read(file, at, bytes_more(to, len), len, &to->len);
    }
    file_unref(file);
    return explain(c, err);
}

/* The state of a listing, which walks the tree of directories depth first. */
struct walk {
    struct bucket_call *call;
    const char *prefix; /* NULL if the walk lists the top-level folders, not objects */
    bucket_list_fn visit;
    void *arg;
    /* The current entry's path within the folder. A path that is cut off here is too long to be a valid
     * name. */
    char name[BUCKET_NAME_MAX + 1];
    bool is_stopped;
    enum err err;
};

static void visit_entry(void *arg, const char *entry, bool is_dir);

/* Remembers an error of the walk. E_NOENT is no error: a folder that nothing was written to has no directory,
 * and other processes may remove objects during the walk. */
static void note_error(struct walk *w, enum err err)
{
    err = explain(w->call, err);
    if (err && err != E_NOENT)
        w->err = err;
}

/* Walks the directory w->name, unless no name in it can begin with the prefix. */
static void visit_directory(struct walk *w)
{
    const struct bucket *b = w->call->bucket;
    const struct slice start = slice_head(SLICE(w->prefix ?: ""), strlen(w->name));
    char path[PATH_BYTES];

    if (slice_eq(start, slice_of(w->name, start.len)))
        note_error(w, dir_list(b->io, path_of(b, w->name, path), visit_entry, w));
}

/* Reports the file w->name, with its size, to the caller of the listing. */
static void visit_file(struct walk *w)
{
    struct file *file = NULL;
    int64_t size = 0;
    enum err err = bucket_wait(w->call, 0);

    if (!err)
        err = open_object(w->call->bucket, w->name, &file, &size);
    note_error(w, err);
    if (err)
        return;
    file_unref(file);
    w->is_stopped = !w->visit(w->arg, w->name, size);
}

/* Handles one entry of the directory w->name. The entry is appended to w->name for the time of the call. */
static void visit_entry(void *arg, const char *entry, bool is_dir)
{
    struct walk *w = arg;
    const size_t parent_len = strlen(w->name);

    snprintf(w->name + parent_len, sizeof(w->name) - parent_len, "%s", entry);
    if (!w->err && !w->is_stopped && bucket_name_is_valid(w->name)) {
        if (!w->prefix) {
            w->is_stopped = is_dir && !w->visit(w->arg, w->name, 0);
        } else if (is_dir) {
            memcpy(w->name + strlen(w->name), "/", sizeof("/"));
            visit_directory(w);
        } else if (slice_starts_with(SLICE(w->name), w->prefix)) {
            visit_file(w);
        }
    }
    w->name[parent_len] = 0;
}

static enum err directory_list(struct bucket_call *c, const char *prefix, bucket_list_fn visit, void *arg)
{
    struct walk w = {.call = c, .prefix = prefix, .visit = visit, .arg = arg};

    c->bucket->lists++;
    visit_directory(&w);
    return w.err;
}

const struct bucket_kind BUCKET_DIRECTORY = {
    .scheme = "file://",
    .open = directory_open,
    .put = directory_put,
    .get = directory_get,
    .remove = directory_remove,
    .list = directory_list,
};
