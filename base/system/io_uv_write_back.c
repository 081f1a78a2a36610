/* A "write-back" writes a part of a file to the disk without a sync. This file keeps the errors of
 * write-backs, so that later syncs report them.
 *
 * Linux reports a failed write once to each descriptor that is open. A descriptor that is opened later gets
 * the error only if no other descriptor has got it yet. So if a write-back gets the error, a later sync can
 * succeed although bytes are lost. Therefore:
 * 1. A write-back is in io.write_backs before it waits for the kernel. A write-back that fails stays there.
 * 2. A sync that the kernel has confirmed looks there for its inode, and waits for the write-backs that had
 *    begun by then.
 * For the next process, linux/io_uv_page_cache.c marks the file itself. */
#include "base/system/io_uv_system.h"
#include <sys/stat.h>

struct write_back {
    struct list link;
    uint64_t number; /* counts the write-backs in the order in which they began */
    dev_t device;
    ino_t inode;
    bool has_failed; /* false while the write-back is running */
};

void write_backs_init(struct io *io)
{
    struct write_backs *all = &io->write_backs;

    ASSERT(pthread_mutex_init(&all->lock, NULL) == 0 && pthread_cond_init(&all->ended, NULL) == 0);
    list_init(&all->list);
}

void write_backs_drop(struct io *io)
{
    list_each_safe (it, &io->write_backs.list)
        heap_free(io->heap, container_of(it, struct write_back, link));
    pthread_cond_destroy(&io->write_backs.ended);
    pthread_mutex_destroy(&io->write_backs.lock);
}

static struct write_back *write_back_begin(struct io *io, const struct stat *file)
{
    struct write_backs *all = &io->write_backs;
    struct write_back *w = heap_alloc(io->heap, sizeof(*w));

    pthread_mutex_lock(&all->lock);
    *w = (struct write_back){.number = ++all->begun, .device = file->st_dev, .inode = file->st_ino};
    list_add(&all->list, &w->link);
    pthread_mutex_unlock(&all->lock);
    return w;
}

static void write_back_end(struct io *io, struct write_back *w, bool has_failed)
{
    struct write_backs *all = &io->write_backs;

    pthread_mutex_lock(&all->lock);
    w->has_failed = has_failed;
    if (!has_failed) {
        list_remove(&w->link);
        heap_free(io->heap, w);
    }
    pthread_cond_broadcast(&all->ended);
    pthread_mutex_unlock(&all->lock);
}

enum err write_back_range(struct io *io, int fd, int64_t at, int64_t len)
{
    struct stat file;

    if (fstat(fd, &file) != 0)
        return E_IO;
    struct write_back *w = write_back_begin(io, &file);
    const bool has_failed = !range_write_and_wait(fd, at, len);
    if (has_failed)
        mark_failed_write(fd);
    write_back_end(io, w, has_failed);
    return has_failed ? E_IO : E_OK;
}

static const struct write_back *find_oldest(const struct write_backs *all, const struct stat *file)
{
    list_each (it, &all->list) {
        const struct write_back *w = container_of(it, struct write_back, link);

        if (w->device == file->st_dev && w->inode == file->st_ino)
            return w;
    }
    return NULL;
}

enum err write_backs_check(struct io *io, int fd)
{
    struct write_backs *all = &io->write_backs;
    const struct write_back *w;
    struct stat file;

    pthread_mutex_lock(&all->lock);
    const uint64_t last = list_empty(&all->list) ? 0 : all->begun;
    pthread_mutex_unlock(&all->lock);
    if (last == 0)
        return E_OK;
    if (fstat(fd, &file) != 0)
        return E_IO;
    pthread_mutex_lock(&all->lock);
    while ((w = find_oldest(all, &file)) && !w->has_failed && w->number <= last)
        pthread_cond_wait(&all->ended, &all->lock);
    const enum err err = w && w->has_failed ? E_IO : E_OK;
    pthread_mutex_unlock(&all->lock);
    return err;
}
