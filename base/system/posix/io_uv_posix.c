/* Implements io_uv_system.h without Linux's own calls. This variant is simpler and slower than the Linux
 * variant, and promises less:
 * - Each serving loop has a thread of its own.
 * - Nothing asks what is in the page cache. So a serving loop may wait for the disk, and a scrub reads what
 *   the cache has.
 * - A failed write isn't remembered for the next process.
 * - A sync is fsync(), which on macOS leaves the bytes in the disk's own cache. F_FULLFSYNC would empty that,
 *   at some 20 ms for each sync.
 * - A peer that vanishes while bytes are on their way is noticed only when TCP gives up. */
#include "base/libc.h"
#include "base/system/io_uv_system.h"
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/file.h>
#include <unistd.h>

#ifdef __APPLE__
#define TCP_KEEPIDLE TCP_KEEPALIVE
#endif

/* ---- the process ---- */

int64_t memory_max_read(void)
{
    const uint64_t total = uv_get_total_memory();
    const uint64_t limit = uv_get_constrained_memory(); /* 0 if there is no limit */

    return (int64_t)(limit > 0 && limit < total ? limit : total);
}

int cores_read(void)
{
    return (int)uv_available_parallelism();
}

ssize_t random_read(void *to, size_t len)
{
    enum { ENTROPY_MAX = 256 };
    const size_t n = min(len, ENTROPY_MAX);

    return getentropy(to, n) == 0 ? (ssize_t)n : -1;
}

size_t offset_in_program(const void *code)
{
    Dl_info program;

    return dladdr(code, &program) ? (size_t)((const char *)code - (const char *)program.dli_fbase) : 0;
}

/* The allocator keeps its defaults. */

void configure_malloc(void)
{
}

void trim_arena_later(struct loop *loop)
{
}

void io_keep_free_memory(void)
{
}

void io_return_free_memory(void)
{
}

void io_populate_pages(void *p, size_t len)
{
}

/* ---- signals ----
 *
 * The signals have a handler, and are unblocked, only while the main thread waits. At all other times they
 * stay pending, as they do on Linux. */

static const int STOP_SIGNALS[] = {SIGTERM, SIGINT};
enum { N_STOP_SIGNALS = sizeof(STOP_SIGNALS) / sizeof(*STOP_SIGNALS) };

static const struct system_wakeup *_Atomic main_thread_wakeup;
static atomic_int caught_signal;

static void catch_signal(int number)
{
    const int error = errno;

    caught_signal = number;
    (void)system_wakeup_send(main_thread_wakeup);
    errno = error;
}

bool signals_open(struct io *io, const sigset_t *set)
{
    return true;
}

int signals_wait(struct io *io, const sigset_t *set)
{
    const struct sigaction catching = {.sa_handler = catch_signal, .sa_flags = SA_RESTART};
    struct sigaction actions[N_STOP_SIGNALS];
    sigset_t mask;

    main_thread_wakeup = &io->all_stopped;
    for (int i = 0; i < N_STOP_SIGNALS; i++)
        ASSERT(sigaction(STOP_SIGNALS[i], &catching, &actions[i]) == 0);
    ASSERT(pthread_sigmask(SIG_UNBLOCK, set, &mask) == 0);
    (void)poll(&(struct pollfd){.fd = io->all_stopped.read_fd, .events = POLLIN}, 1, -1);
    ASSERT(pthread_sigmask(SIG_SETMASK, &mask, NULL) == 0);
    for (int i = 0; i < N_STOP_SIGNALS; i++)
        ASSERT(sigaction(STOP_SIGNALS[i], &actions[i], NULL) == 0);
    system_wakeup_clear(&io->all_stopped);
    return atomic_exchange(&caught_signal, 0);
}

void signals_close(struct io *io)
{
}

/* ---- threads ---- */

void thread_set_name(pthread_t thread, const char *name)
{
}

/* POSIX has no futex, so a thread that waits for a word sleeps on a condition variable, called a bed. The
 * word's address chooses the bed. Words that share a bed wake each other's threads, which does no harm. */
enum { BEDS = 61 };
static struct bed {
    uv_mutex_t lock;
    uv_cond_t woken;
} beds[BEDS];

static void init_beds(void)
{
    for (int i = 0; i < BEDS; i++)
        ASSERT(uv_mutex_init(&beds[i].lock) == 0 && uv_cond_init(&beds[i].woken) == 0);
}

static struct bed *lock_bed(_Atomic uint32_t *word)
{
    static uv_once_t once = UV_ONCE_INIT;
    struct bed *bed = &beds[(uintptr_t)word % BEDS];

    uv_once(&once, init_beds);
    uv_mutex_lock(&bed->lock);
    return bed;
}

void word_wait(_Atomic uint32_t *word, int64_t until)
{
    const int64_t hour_ns = 3600 * (int64_t)NS_PER_S; /* limits the wait, so that its end can't overflow */
    const int64_t left = until - clock_ns();
    struct bed *bed = lock_bed(word);

    if (atomic_load(word) == 0 && left > 0)
        (void)uv_cond_timedwait(&bed->woken, &bed->lock, (uint64_t)min(left, hour_ns));
    uv_mutex_unlock(&bed->lock);
}

void word_wake(_Atomic uint32_t *word)
{
    struct bed *bed = lock_bed(word);

    uv_cond_broadcast(&bed->woken);
    uv_mutex_unlock(&bed->lock);
}

/* A serving loop sleeps and wakes as a NET loop does. */

struct scheduler *scheduler_new(struct heap *heap)
{
    return NULL;
}

void scheduler_add(struct scheduler *s, struct loop *loop)
{
    net_make_wakeable(loop);
}

void *scheduler_thread_main(void *loop)
{
    return loop_thread_main(loop);
}

void scheduler_wake(struct scheduler *s, struct loop *loop)
{
    ASSERT(system_wakeup_send(&loop->wakeup));
}

void scheduler_end(struct scheduler *s)
{
}

void scheduler_drop(struct scheduler *s, struct heap *heap)
{
}

/* ---- files ---- */

void sync_descriptors(const int *fds, int n, enum descriptor_kind kind, enum err *errs)
{
    for (int i = 0; i < n; i++)
        errs[i] = fsync(fds[i]) == 0 ? E_OK : err_of_errno(errno);
}

void range_start_writing(int fd, int64_t at, int64_t len)
{
}

bool range_write_and_wait(int fd, int64_t at, int64_t len)
{
    return fsync(fd) == 0;
}

void mark_failed_write(int fd)
{
}

enum err redo_failed_writes(struct file *f)
{
    return E_OK;
}

/* Tries an "open file description" lock first, because that also excludes Kafka and the Linux build. POSIX
 * has had such locks only since 2024, so older systems get flock(). */
bool descriptor_lock(int fd)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};

    if (fcntl(fd, F_OFD_SETLK, &lock) == 0)
        return true;
    return errno != EAGAIN && errno != EACCES && flock(fd, LOCK_EX | LOCK_NB) == 0;
}

enum err file_peek(struct file *f, int64_t at, void *to, size_t len, size_t *got)
{
    return descriptor_read(f->fd, at, to, len, got);
}

enum err file_warm(struct file *f, int64_t at, size_t len)
{
    assert_may_block();
    return E_OK;
}

enum err file_inspect(struct file *f, enum inspect how, int64_t at, void *to, size_t len, size_t *got)
{
    return file_read(f, at, to, len, got);
}

void file_drop_differing_cache(struct file *f, int64_t end)
{
}

/* ---- sockets ---- */

/* Sets both flags on the new socket, because systems differ in what a connection inherits from its
 * listener. */
int socket_accept(int listener, struct sockaddr *peer, socklen_t *len)
{
    const int fd = accept(listener, peer, len);

    if (fd >= 0) {
        (void)fcntl(fd, F_SETFD, FD_CLOEXEC);
        (void)fcntl(fd, F_SETFL, O_NONBLOCK);
    }
    return fd;
}

void socket_defer_accept(int listener)
{
}

void socket_set_system_options(int fd)
{
    socket_set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEP_IDLE_S);
}

void socket_disable_local_pacing(int fd, const struct sockaddr_storage *peer)
{
}

ssize_t socket_receive(int fd, void *to, size_t len, int64_t now, int64_t *arrived_at)
{
    *arrived_at = 0;
    return recv(fd, to, len, 0);
}

ssize_t socket_send(int fd, const struct msghdr *m, bool more_follows)
{
    return sendmsg(fd, m, MSG_NOSIGNAL);
}

ssize_t socket_send_file(int fd, int file, off_t at, size_t len)
{
    uint8_t copy[32 << 10];
    const ssize_t n = pread(file, copy, min(len, sizeof(copy)), at);

    return n <= 0 ? n : send(fd, copy, (size_t)n, MSG_NOSIGNAL);
}

bool socket_peer_is_dead(int fd)
{
    return false;
}
