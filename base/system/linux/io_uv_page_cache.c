/* The functions that use Linux's control over its page cache: reads that don't wait or don't fill the cache,
 * the write-back of ranges, and the repetition of writes that have failed. */
#include "base/system/io_uv_system.h"
#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <sys/xattr.h>
#include <unistd.h>

#define FAILED_WRITE_ATTRIBUTE "user.weir.failed_write" /* see mark_failed_write() */

enum { WARM_STEP = 16 * 1024, PAGES_AT_ONCE = 1024, INSPECT_PAGES = 80 };

static enum err note_missed_peek(struct file *f)
{
    atomic_store(&f->peek_missed, true);
    return E_COLD;
}

/* Some file systems lack RWF_NOWAIT. On those this is an ordinary read, which may wait for the disk, because
 * otherwise the result would be E_COLD for ever. */
enum err file_peek(struct file *f, int64_t at, void *to, size_t len, size_t *got)
{
    struct iovec iov = {.iov_base = to, .iov_len = len};
    int64_t size;
    ssize_t n;

    *got = 0;
    do {
        n = preadv2(f->fd, &iov, 1, at, RWF_NOWAIT);
        if (n < 0 && errno == EOPNOTSUPP)
            n = preadv2(f->fd, &iov, 1, at, 0);
    } while (n < 0 && errno == EINTR);
    if (n < 0) /* EIO is left to file_warm(), whose caller can examine the disk */
        return errno == EAGAIN || errno == EIO ? note_missed_peek(f) : err_of_errno(errno);
    *got = (size_t)n;
    if ((size_t)n == len)
        return E_OK;

    /* The read was short, either because the file ends there or because the next page isn't cached. */
    const enum err err = file_size(f, &size);

    if (!err && at + n < size)
        return note_missed_peek(f);
    return err;
}

/* Sets the lowest bit of in[i] if page i of the range is in memory. Returns false if the kernel doesn't tell.
 * `at` is the start of a page. The range is mapped only because mincore() needs a mapping. */
static bool find_cached_pages(struct file *f, int64_t at, size_t len, uint8_t *in)
{
    void *p = mmap(NULL, len, PROT_READ, MAP_SHARED, f->fd, at);
    bool known = p != MAP_FAILED && mincore(p, len, in) == 0;

    if (p != MAP_FAILED)
        (void)munmap(p, len);
    return known;
}

static bool is_in_page_cache(struct file *f, int64_t at, size_t len)
{
    const int64_t page = sysconf(_SC_PAGESIZE);
    const int64_t end = at + (int64_t)len;
    uint8_t in[PAGES_AT_ONCE];
    bool warm = true;

    for (int64_t from = at & ~(page - 1); warm && from < end; from += PAGES_AT_ONCE * page) {
        size_t bytes = (size_t)min(end - from, PAGES_AT_ONCE * page);

        warm = find_cached_pages(f, from, bytes, in);
        for (size_t i = 0; warm && i < (bytes + (size_t)page - 1) / (size_t)page; i++)
            warm = in[i] & 1;
    }
    return warm;
}

/* readahead() doesn't wait for the pages, so the pages are read as well. After file_peek() has missed, even
 * cached pages are read: many kernels refuse RWF_NOWAIT for the page that would start their next read-ahead,
 * until an ordinary read has passed that page. */
enum err file_warm(struct file *f, int64_t at, size_t len)
{
    uint8_t scratch[WARM_STEP];
    size_t got = sizeof(scratch);
    enum err err = E_OK;

    assert_may_block();
    if (!atomic_exchange(&f->peek_missed, false) && is_in_page_cache(f, at, len))
        return E_OK;
    (void)!readahead(f->fd, at, len); /* only a hint */
    for (size_t done = 0; done < len && got == sizeof(scratch) && !err; done += got)
        err = file_read(f, at + (int64_t)done, scratch, min(len - done, sizeof(scratch)), &got);
    /* The kernel's read-ahead uses large folios, each of which fails as a whole for one bad sector. Without
     * that read-ahead, and without the failed folios, the sector's neighbours can be read. */
    if (err == E_IO) {
        (void)posix_fadvise(f->fd, 0, 0, POSIX_FADV_RANDOM);
        (void)posix_fadvise(f->fd, 0, 0, POSIX_FADV_DONTNEED);
    }
    return err;
}

/* The pages that file_inspect() reads at once. `buf` is aligned to a page, as O_DIRECT requires. */
struct pages {
    int64_t at;
    size_t page, n; /* the size of a page, and the number of pages */
    uint8_t *buf;
    size_t got;                    /* the bytes that were read into `buf` */
    uint8_t cached[INSPECT_PAGES]; /* The lowest bit tells whether the page was cached before the read. */
};

/* Reads the pages from the disk, past the page cache. Returns 0 or an errno value, which is EINVAL if the
 * file system lacks O_DIRECT. */
static int read_directly(struct file *f, struct pages *p)
{
    const int flags = fcntl(f->fd, F_GETFL);
    ssize_t n;

    if (flags < 0 || fcntl(f->fd, F_SETFL, flags | O_DIRECT) != 0)
        return EINVAL;
    do
        n = pread(f->fd, p->buf, p->n * p->page, p->at);
    while (n < 0 && errno == EINTR);
    const int error = n < 0 ? errno : 0;
    (void)fcntl(f->fd, F_SETFL, flags);
    p->got = n < 0 ? 0 : (size_t)n;
    return error;
}

/* Compares the cached pages with what a direct read got from the disk, and notes the first difference in
 * f->differs_at. A direct read first writes the dirty pages back, so only damage makes a page differ. */
static void compare_with_cache(struct file *f, const struct pages *p, uint8_t *scratch)
{
    for (size_t i = 0, done = 0; done < p->got; i++, done += p->page) {
        const size_t len = min(p->got - done, p->page);
        const int64_t at = p->at + (int64_t)done;
        size_t got;
        size_t same = 0;

        if (!(p->cached[i] & 1) || file_read(f, at, scratch, len, &got) != E_OK)
            continue;
        if (memcmp(scratch, p->buf + done, got) == 0)
            continue;
        while (scratch[same] == p->buf[done + same])
            same++;
        f->differs_at = min(f->differs_at, at + (int64_t)same);
    }
}

/* Reads the pages through the page cache, and then drops each run of pages that weren't cached before. */
static enum err read_and_drop_new_pages(struct file *f, struct pages *p)
{
    enum err err = file_read(f, p->at, p->buf, p->n * p->page, &p->got);

    for (size_t first = 0, end; first < p->n; first = end + 1) {
        for (end = first; end < p->n && !(p->cached[end] & 1);)
            end++;
        if (end > first)
            (void)posix_fadvise(f->fd, p->at + (int64_t)(first * p->page), (int64_t)((end - first) * p->page),
                                POSIX_FADV_DONTNEED);
    }
    return err;
}

static enum err inspect_pages(struct file *f, enum inspect how, struct pages *p)
{
    /* If the kernel doesn't tell which pages are cached, all count as cached, so that none is dropped. */
    if (!find_cached_pages(f, p->at, p->n * p->page, p->cached))
        memset(p->cached, 1, p->n);
    if (how == INSPECT_AS_READ)
        return read_and_drop_new_pages(f, p);

    const int error = read_directly(f, p);

    if (error == EINVAL)
        return read_and_drop_new_pages(f, p);
    compare_with_cache(f, p, p->buf + p->n * p->page);
    return err_of_errno(error);
}

/* Reads whole pages, up to INSPECT_PAGES at a time, and copies the wanted bytes out of them. */
enum err file_inspect(struct file *f, enum inspect how, int64_t at, void *to, size_t len, size_t *got)
{
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    const size_t most = min(len / page + 2, INSPECT_PAGES); /* The range may begin and end within pages. */
    /* One more page is for the alignment, and one is for compare_with_cache(). */
    uint8_t *memory = heap_alloc(f->io->heap, (most + 2) * page);
    struct pages p = {.page = page, .buf = memory + -(uintptr_t)memory % page};
    enum err err = E_OK;

    assert_may_block();
    (void)posix_fadvise(f->fd, 0, 0, POSIX_FADV_RANDOM);  /* no read-ahead */
    (void)posix_fadvise(f->fd, 0, 0, POSIX_FADV_NOREUSE); /* a cached page doesn't count as recently used */
    /* A short read, p.got < p.n * page, means that the file has ended. */
    for (*got = 0; *got < len && p.got == p.n * page && !err;) {
        const size_t skip = ((size_t)at + *got) % page; /* the bytes of the first page before the range */
        const size_t wanted = skip + len - *got;

        p.at = at + (int64_t)*got - (int64_t)skip;
        p.n = wanted < most * page ? (wanted + page - 1) / page : most;
        err = inspect_pages(f, how, &p);

        const size_t end = min(p.got, wanted);

        if (!err && end > skip) {
            memcpy((uint8_t *)to + *got, p.buf + skip, end - skip);
            *got += end - skip;
        }
    }
    heap_free(f->io->heap, memory);
    return err;
}

/* The kernel ignores a range that covers just a part of a large folio, so the whole file is dropped. */
void file_drop_differing_cache(struct file *f, int64_t end)
{
    assert_may_block();
    if (f->differs_at < end)
        (void)posix_fadvise(f->fd, 0, 0, POSIX_FADV_DONTNEED);
}

/* Pages that Linux couldn't write stay in the cache, and count as clean. The next process would read those
 * pages, and its syncs would succeed without writing them. So the file gets an extended attribute, and
 * whoever opens the file for writing makes its cached pages dirty again.
 *
 * The attribute needn't reach the disk, because it matters only as long as the cache lasts. A file system
 * that is too broken to take the attribute has to be mounted again, which empties the cache. */
void mark_failed_write(int fd)
{
    (void)fsetxattr(fd, FAILED_WRITE_ATTRIBUTE, "", 0, 0);
}

/* Makes the file's cached pages dirty, by writing each page over itself from a mapping of the file. Writing a
 * copy from a buffer could undo another thread's write. */
static enum err dirty_cached_pages(struct file *f, size_t size)
{
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    uint8_t *p = mmap(NULL, size, PROT_READ, MAP_SHARED, f->fd, 0);
    enum err err = E_OK;

    if (p == MAP_FAILED)
        return err_of_errno(errno);
    for (size_t at = 0; at < size && !err; at += page) {
        const struct slice bytes = slice_of(p + at, min(size - at, page));
        uint8_t cached;

        if (mincore(bytes.p, bytes.len, &cached) != 0 || cached & 1)
            err = file_write(f, (int64_t)at, &bytes, 1);
    }
    (void)munmap(p, size);
    return err;
}

enum err redo_failed_writes(struct file *f)
{
    int64_t size;

    if (fgetxattr(f->fd, FAILED_WRITE_ATTRIBUTE, NULL, 0) < 0)
        return E_OK;
    enum err err = file_size(f, &size);
    if (size > 0)
        err = dirty_cached_pages(f, (size_t)size);
    if (!err)
        (void)fremovexattr(f->fd, FAILED_WRITE_ATTRIBUTE);
    return err;
}

void range_start_writing(int fd, int64_t at, int64_t len)
{
    (void)!sync_file_range(fd, at, len, SYNC_FILE_RANGE_WRITE);
}

/* A sandbox may refuse sync_file_range() with any error, which must not count as a failed write. So this
 * probes with an invalid descriptor, which involves no disk, and for which the real call gives EBADF. */
static bool has_sync_file_range(void)
{
    return sync_file_range(-1, 0, 0, 0) != 0 && errno == EBADF;
}

bool range_write_and_wait(int fd, int64_t at, int64_t len)
{
    enum { AND_WAIT = SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER };

    return sync_file_range(fd, at, len, AND_WAIT) == 0 || !has_sync_file_range();
}
