/* Files, directories and the lookup of host names. Most of these calls may block, so NET loops don't make
 * them. */
#include "base/system/io_uv_pipes.h"
#include "base/system/io_uv_system.h"
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

enum { SLOW_CLOSE_BYTES = 8 * 1024 * 1024 }; /* See close_in_background(). */
enum { IOV_AT_ONCE = 64, FTW_FDS = 16 };

enum err err_of_errno(int error)
{
    switch (error) {
    case 0:
        return E_OK;
    case ENOENT:
    case ENOTDIR:
        return E_NOENT;
    case EEXIST:
    case ENOTEMPTY:
        return E_EXISTS;
    case EACCES:
    case EPERM:
        return E_ACCESS;
    case EROFS:
        return E_READ_ONLY;
    case EMFILE:
    case ENFILE:
        return E_FILES;
    case ENOSPC:
    case EDQUOT:
        return E_FULL;
    case ENAMETOOLONG:
    case EILSEQ:
    case EINVAL:
    case EFBIG:
    case EOVERFLOW:
    case EMLINK:
    case ELOOP:
    case EISDIR:
    case EXDEV:
    case EBUSY:
    case ETXTBSY:
        return E_UNSUITABLE;
    default: /* devices and file systems have many codes for their failures */
        return E_IO;
    }
}

/* Returns the error to report for a sync. Whatever reason a failed sync gives, the device hasn't kept what it
 * had accepted, so all reasons but a full disk count as a failure of the device. */
static enum err err_of_sync(enum err err)
{
    if (!err || err == E_FULL || err_of_device(err))
        return err;
    return E_IO;
}

void assert_may_block(void)
{
    ASSERT(!loop_current() || loop_current()->kind != LOOP_NET);
}

static enum err err_of_syscall(int result)
{
    return result == 0 ? E_OK : err_of_errno(errno);
}

enum err file_open(struct io *io, const char *path, int how, struct file **out)
{
    int flags = how & FILE_WRITE ? O_RDWR : O_RDONLY;

    if (how & (FILE_CREATE | FILE_NEW))
        flags |= O_CREAT;
    if (how & FILE_NEW)
        flags |= O_EXCL;
    assert_may_block();

    const enum err pipe_err = how ? E_OK : pipe_replace_by_copy(&path);

    if (pipe_err)
        return pipe_err;

    const int fd = open(path, flags | O_CLOEXEC, how & FILE_PRIVATE ? 0600 : FILE_MODE);

    if (fd < 0)
        return err_of_errno(errno);

    struct file *f = heap_alloc(io->heap, sizeof(*f));

    ASSERT(uv_sem_init(&f->sync_turn, 1) == 0);
    f->io = io;
    f->fd = fd;
    f->differs_at = INT64_MAX;
    atomic_init(&f->refs, 1);
    if (how & FILE_WRITE) {
        const enum err err = redo_failed_writes(f);

        if (err) {
            file_unref(f);
            return err;
        }
    }
    *out = f;
    return E_OK;
}

struct file *file_ref(struct file *f)
{
    ASSERT(atomic_fetch_add_explicit(&f->refs, 1, memory_order_relaxed) > 0);
    return f;
}

static void *close_descriptor(void *fd)
{
    close((int)(intptr_t)fd);
    return NULL;
}

/* Closes a large deleted file on another thread, if this thread's loop must not block. Returns false if the
 * caller should close the file. Closing the last descriptor of a deleted file frees all its blocks and pages,
 * which is slow. A serving loop has that descriptor if a slow consumer was still reading a segment. That is
 * rare, so a thread is started just for it. */
static bool close_in_background(int fd)
{
    struct stat st;

    if (!loop_current() || loop_current()->kind == LOOP_DISK)
        return false;

    const bool is_slow = fstat(fd, &st) == 0 && st.st_nlink == 0 && st.st_size >= SLOW_CLOSE_BYTES;

    return is_slow && run_in_background(close_descriptor, (void *)(intptr_t)fd);
}

void file_unref(struct file *f)
{
    int before = atomic_fetch_sub_explicit(&f->refs, 1, memory_order_acq_rel);

    ASSERT(before > 0);
    if (before > 1)
        return;
    if (!close_in_background(f->fd))
        close(f->fd);
    uv_sem_destroy(&f->sync_turn);
    heap_free(f->io->heap, f);
}

enum err file_size(const struct file *f, int64_t *size)
{
    struct stat st;
    enum err err = err_of_syscall(fstat(f->fd, &st));

    *size = err ? 0 : st.st_size;
    return err;
}

enum err file_skip_hole(struct file *f, int64_t at, int64_t *out)
{
    assert_may_block();
    *out = lseek(f->fd, at, SEEK_DATA);
    if (*out < 0 && (errno == EINVAL || errno == ENOTTY)) /* this system can't tell where the holes are */
        *out = at;
    if (*out >= 0)
        return E_OK;
    return errno == ENXIO ? E_EOF : err_of_errno(errno);
}

enum err descriptor_read(int fd, int64_t at, void *to, size_t len, size_t *got)
{
    *got = 0;
    while (*got < len) {
        ssize_t n = pread(fd, (uint8_t *)to + *got, len - *got, at + (int64_t)*got);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return err_of_errno(errno);
        if (n == 0)
            return E_OK;
        *got += (size_t)n;
    }
    return E_OK;
}

enum err file_read(struct file *f, int64_t at, void *to, size_t len, size_t *got)
{
    assert_may_block();
    return descriptor_read(f->fd, at, to, len, got);
}

/* Fills `iov` with the slices of `v`, without their first `skip` bytes and without empty slices. Returns how
 * many entries it has filled. */
static int fill_iovecs(const struct slice *v, int n, size_t skip, struct iovec *iov)
{
    int k = 0;

    for (int i = 0; i < n && k < IOV_AT_ONCE; i++) {
        if (skip >= v[i].len) {
            skip -= v[i].len;
            continue;
        }
        iov[k++] = (struct iovec){.iov_base = v[i].p + skip, .iov_len = v[i].len - skip};
        skip = 0;
    }
    return k;
}

enum err file_write(struct file *f, int64_t at, const struct slice *v, int n)
{
    struct iovec iov[IOV_AT_ONCE];
    size_t written = 0; /* bytes of v[0] that are already written */
    int k;

    assert_may_block();
    while ((k = fill_iovecs(v, n, written, iov)) > 0) {
        ssize_t w = pwritev(f->fd, iov, k, at);
        if (w < 0 && errno == EINTR)
            continue;
        if (w <= 0)
            return w < 0 ? err_of_errno(errno) : E_IO;
        at += w;
        /* The write may be partial. Step over the slices that are complete. */
        for (written += (size_t)w; n > 0 && written >= v->len; v++, n--)
            written -= v->len;
    }
    return E_OK;
}

/* Does nothing if the file has that size already. On XFS, ftruncate() waits until the file's new pages are on
 * the disk, even if the size stays the same. */
enum err file_resize(struct file *f, int64_t size)
{
    int64_t old_size;

    assert_may_block();
    if (file_size(f, &old_size) == E_OK && old_size == size)
        return E_OK;
    return err_of_syscall(ftruncate(f->fd, size));
}

/* Waits until no other thread syncs the file (see file.sync_turn). */
static void begin_sync_turn(struct file *f)
{
    uv_sem_wait(&f->sync_turn);
}

/* Lets the next thread sync the file, and returns the result of this sync. Once a sync has failed, all later
 * syncs fail too. */
static enum err end_sync_turn(struct file *f, enum err err)
{
    err = f->sync_failed ? E_IO : err_of_sync(err);
    f->sync_failed = err != E_OK;
    uv_sem_post(&f->sync_turn);
    return err;
}

static int compare_descriptors(const void *a, const void *b)
{
    struct file *const *x = a, *const *y = b;

    return (*x)->fd - (*y)->fd;
}

enum { SYNC_TOGETHER_FROM = 8, SLOW_SYNC_MS = 20, SLOWNESS_LASTS_MS = 10000 };

/* A few files on a fast disk aren't worth the cost of linux/io_uv_sync.c. But while a sync takes 500 ms, seven
 * files would need 3.5 s one after the other. */
static bool is_worth_syncing_together(struct io *io, int n)
{
    return n >= SYNC_TOGETHER_FROM || (n > 1 && io_clock(io) < atomic_load(&io->syncs_are_slow_until));
}

static void note_sync_time(struct io *io, int64_t began)
{
    const int64_t now = io_clock(io);

    if (now - began >= SLOW_SYNC_MS * NS_PER_MS)
        atomic_store(&io->syncs_are_slow_until, now + SLOWNESS_LASTS_MS * NS_PER_MS);
}

/* Syncs at most SYNCS_AT_ONCE files, and returns the first error. All threads take the files' turns in the
 * order of the descriptors, so they can't deadlock. */
static enum err sync_together(struct file *const *v, int n)
{
    struct file *files[SYNCS_AT_ONCE];
    int fds[SYNCS_AT_ONCE];
    enum err errs[SYNCS_AT_ONCE];
    enum err first = E_OK;

    memcpy(files, v, (size_t)n * sizeof(*v));
    qsort(files, (size_t)n, sizeof(*files), compare_descriptors);
    for (int i = 0; i < n; i++) {
        ASSERT(i == 0 || files[i] != files[i - 1]);
        begin_sync_turn(files[i]);
        fds[i] = files[i]->fd;
    }
    const int64_t began = io_clock(v[0]->io);

    sync_descriptors(fds, n, OF_FILES, errs);
    note_sync_time(v[0]->io, began);
    for (int i = 0; i < n; i++) {
        if (!errs[i])
            errs[i] = write_backs_check(files[i]->io, fds[i]);

        const enum err err = end_sync_turn(files[i], errs[i]);

        if (!first)
            first = err;
    }
    return first;
}

/* Starts the writes of all files first, so that one commit of the file system's journal covers most of the
 * files. */
enum err file_sync(struct file *const *v, int n)
{
    enum err first = E_OK;

    assert_may_block();
    for (int i = 0; i < n && n > 1; i++)
        range_start_writing(v[i]->fd, 0, 0); /* the sync reports the errors */
    for (int done = 0; done < n;) {
        const int count = is_worth_syncing_together(v[0]->io, n) ? min(n - done, SYNCS_AT_ONCE) : 1;
        const enum err err = sync_together(v + done, count);

        if (!first)
            first = err;
        done += count;
    }
    return first;
}

/* Starts all writes first, so that the disk can order them. Starting a write doesn't consume its error, so
 * the wait for that write still reports the error. */
enum err file_write_back(const struct file_range *v, int n)
{
    enum err err = E_OK;

    assert_may_block();
    for (int i = 0; i < n && n > 1; i++)
        range_start_writing(v[i].file->fd, v[i].at, v[i].len);
    for (int i = 0; i < n; i++)
        if (write_back_range(v[i].file->io, v[i].file->fd, v[i].at, v[i].len))
            err = E_IO;
    return err;
}

/* Compares two entries of a struct names, without their prefixes. */
static int compare_names(const void *a, const void *b)
{
    const char *const *x = a, *const *y = b;

    return strcmp(*x + 1, *y + 1);
}

struct names {
    VECTOR(char *); /* each name is prefixed with 'd' (directory) or 'f' (file) */
};

static enum err read_names(DIR *dir, struct arena *a, struct names *names)
{
    for (;;) {
        errno = 0; /* Only errno tells an error of readdir() from the directory's end. */
        const struct dirent *e = readdir(dir);
        struct stat st;

        if (!e)
            return err_of_errno(errno);
        if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0)
            continue;

        bool is_dir = e->d_type == DT_DIR;

        /* Some file systems don't give the type. A link counts as what it points to. */
        if (e->d_type == DT_UNKNOWN || e->d_type == DT_LNK)
            is_dir = fstatat(dirfd(dir), e->d_name, &st, 0) == 0 && S_ISDIR(st.st_mode);
        *vector_add(a, names) = arena_printf(a, "%c%s", is_dir ? 'd' : 'f', e->d_name);
    }
}

enum err dir_list(struct io *io, const char *path, dir_cb visit, void *arg)
{
    struct arena a;
    struct names names = {0};

    assert_may_block();
    DIR *dir = opendir(path);
    if (!dir)
        return err_of_errno(errno);
    arena_init(&a, io->heap, SIZE_MAX);
    enum err err = read_names(dir, &a, &names);
    closedir(dir);
    if (!err && names.n > 0) {
        qsort(names.v, (size_t)names.n, sizeof(*names.v), compare_names);
        each_value (name, names)
            visit(arg, name + 1, name[0] == 'd');
    }
    arena_drop(&a);
    return err;
}

enum err dir_make(struct io *io, const char *path)
{
    assert_may_block();
    return err_of_syscall(mkdir(path, DIR_MODE));
}

enum err dir_sync(struct io *io, const char *path)
{
    assert_may_block();
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return err_of_errno(errno);
    enum err err = err_of_sync(err_of_syscall(fsync(fd)));
    close(fd);
    return err;
}

void dirs_sync(struct io *io, const char *const *paths, int n, enum err *errs)
{
    int fds[DIRS_SYNC_MAX];
    int n_open = 0;

    ASSERT(n <= DIRS_SYNC_MAX);
    assert_may_block();
    while (n_open < n && is_worth_syncing_together(io, n)) {
        fds[n_open] = open(paths[n_open], O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (fds[n_open] < 0)
            break;
        n_open++;
    }
    sync_descriptors(fds, n_open, OF_DIRECTORIES, errs);
    for (int i = 0; i < n_open; i++) {
        errs[i] = err_of_sync(errs[i]);
        close(fds[i]);
    }
    /* The next directory gets an attempt of its own, because it may only have lacked a descriptor. */
    if (n_open < n) {
        errs[n_open] = dir_sync(io, paths[n_open]);
        dirs_sync(io, paths + n_open + 1, n - n_open - 1, errs + n_open + 1);
    }
}

enum err path_move(struct io *io, const char *from, const char *to)
{
    assert_may_block();
    return err_of_syscall(rename(from, to));
}

static int remove_visited_path(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    return remove(path);
}

enum err path_remove(struct io *io, const char *path)
{
    assert_may_block();
    return err_of_syscall(nftw(path, remove_visited_path, FTW_FDS, FTW_DEPTH | FTW_PHYS));
}

enum err path_space(struct io *io, const char *path, int64_t *bytes_free, int64_t *bytes)
{
    struct statvfs st;

    assert_may_block();
    if (statvfs(path, &st) != 0)
        return err_of_errno(errno);
    *bytes_free = (int64_t)st.f_bavail * (int64_t)st.f_frsize;
    *bytes = (int64_t)st.f_blocks * (int64_t)st.f_frsize;
    return E_OK;
}

enum err path_check_writable(struct io *io, const char *path)
{
    assert_may_block();
    return err_of_syscall(access(path, R_OK | W_OK));
}

enum err path_lock(struct io *io, const char *path, struct file **out)
{
    struct file *f = NULL;
    enum err err = file_open(io, path, FILE_WRITE | FILE_CREATE, &f);

    if (!f)
        return err;
    if (descriptor_lock(f->fd)) {
        *out = f;
        return E_OK;
    }
    err = errno == EAGAIN || errno == EACCES ? E_BUSY : err_of_errno(errno);
    file_unref(f);
    return err;
}

static struct addr addr_from_sockaddr(const struct sockaddr *sa, uint16_t port)
{
    struct addr a = {.port = port, .ip = {[10] = 0xff, [11] = 0xff}};

    if (sa->sa_family == AF_INET)
        memcpy(a.ip + 12, &((const struct sockaddr_in *)(const void *)sa)->sin_addr, 4);
    else
        memcpy(a.ip, &((const struct sockaddr_in6 *)(const void *)sa)->sin6_addr, 16);
    return a;
}

enum err addr_resolve(struct io *io, const char *host, uint16_t port, struct addr *v, int max, int *n)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_family = AF_UNSPEC}, *found;

    assert_may_block();
    *n = 0;

    const int error = getaddrinfo(host, NULL, &hints, &found);

    if (error == EAI_AGAIN)
        return E_TIMEOUT;
    if (error == EAI_SYSTEM)
        return err_of_errno(errno);
    if (error)
        return E_NOENT;
    for (struct addrinfo *it = found; it && *n < max; it = it->ai_next)
        if (it->ai_family == AF_INET || it->ai_family == AF_INET6)
            v[(*n)++] = addr_from_sockaddr(it->ai_addr, port);
    freeaddrinfo(found);
    return *n ? E_OK : E_NOENT;
}

void host_full_name(struct io *io, char *to, size_t capacity)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_CANONNAME}, *found;

    assert_may_block();
    host_name(io, to, capacity);
    if (getaddrinfo(to, NULL, &hints, &found) != 0) {
        snprintf(to, capacity, "localhost");
        return;
    }
    if (found->ai_canonname)
        snprintf(to, capacity, "%s", found->ai_canonname);
    freeaddrinfo(found);
}
