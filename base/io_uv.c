#include "io_uv_internal.h"
#include <errno.h>
#include <limits.h>
#include <malloc.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/random.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

enum {
    ARENAS = 2,
    MMAP_FROM_BYTES = 256 * 1024,
    SAY_MAX = 64 * 1024,
    SAY_BEHIND = 8 << 20,
    SAY_RETRY_MS = 100,
    /* The writer pauses after each write, so that a burst of lines wakes it only once. */
    SAY_PAUSE_MS = 1
};

/* The signals that ask for a stop. */
static sigset_t stop_signals(void)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    return set;
}

/* Raises the soft limit of open files, as programs that need many are meant to do. */
static int files_max_raise(void)
{
    struct rlimit r;

    ASSERT(getrlimit(RLIMIT_NOFILE, &r) == 0);
    r.rlim_cur = r.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &r);
    ASSERT(getrlimit(RLIMIT_NOFILE, &r) == 0);
    return r.rlim_cur < INT32_MAX ? (int)r.rlim_cur : INT32_MAX;
}

int io_files_max(struct io *io)
{
    return io->files_max;
}

/* Lowers *max to the limit of a cgroup or of one of its ancestors. Shortens `group`. */
static void cgroup_limit_read(const char *mount, char *group, const char *file, int64_t *max)
{
    for (char *end = group + strlen(group); end; end = strrchr(group, '/')) {
        char path[PATH_MAX + 64];
        long long limit;

        *end = '\0';
        snprintf(path, sizeof(path), "%s%s/%s", mount, group, file);
        FILE *f = fopen(path, "re");
        if (!f)
            continue;
        if (fscanf(f, "%lld", &limit) == 1 && limit > 0 && limit < *max) /* without a limit it says "max" */
            *max = limit;
        fclose(f);
    }
}

/* libuv's uv_get_constrained_memory() misses cgroups of version 2 before libuv 1.45, and the limits of ancestors. */
static int64_t memory_max_read(void)
{
    int64_t max = (int64_t)sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE);
    FILE *f = fopen("/proc/self/cgroup", "re");
    char line[PATH_MAX], *at;

    while (f && fgets(line, sizeof(line), f)) {
        line[strcspn(line, "\n")] = '\0';
        if (strncmp(line, "0::", 3) == 0)
            cgroup_limit_read("/sys/fs/cgroup", line + 3, "memory.max", &max);
        else if ((at = strstr(line, ":memory:")))
            cgroup_limit_read("/sys/fs/cgroup/memory", at + strlen(":memory:"), "memory.limit_in_bytes",
                              &max);
    }
    if (f)
        fclose(f);
    return max;
}

int64_t io_memory_max(struct io *io)
{
    return io->memory_max;
}

/* NOTIFY_SOCKET is a path, or the name of an abstract socket. The name begins with @, which stands for a zero
 * byte. */
static int notify_socket(void)
{
    const char *path = getenv("NOTIFY_SOCKET");
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    size_t len = path ? strlen(path) : 0;

    if (len == 0 || len >= sizeof(to.sun_path))
        return -1;
    memcpy(to.sun_path, path, len);
    if (path[0] == '@')
        to.sun_path[0] = 0;
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 &&
        connect(fd, (struct sockaddr *)&to, (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len)) == 0)
        return fd;
    if (fd >= 0)
        close(fd);
    return -1;
}

/* Writes past the log, whose thread may be missing too. */
_Noreturn void start_failed(const char *what, int error)
{
    const char *limit = error == EMFILE   ? "; raise the limit of open files (ulimit -n, LimitNOFILE=)"
                        : error == EAGAIN ? "; raise the limit of threads (ulimit -u, TasksMax=) or of memory"
                                          : "";

    fprintf(stderr, "weir can't start: could not create %s: %s%s\n", what, strerror(error), limit);
    _exit(EXIT_FAILURE);
}

struct io *io_uv_new(void)
{
    sigset_t stop = stop_signals();

    /* Few arenas and a fixed threshold for mmap: freed memory goes back to the system, and idle threads hold none. */
    mallopt(M_ARENA_MAX, ARENAS);
    mallopt(M_MMAP_THRESHOLD, MMAP_FROM_BYTES);
    ASSERT(signal(SIGPIPE, SIG_IGN) != SIG_ERR); /* sendfile has no flag against it */
    ASSERT(pthread_sigmask(SIG_BLOCK, &stop, NULL) == 0);

    struct heap *heap = heap_new(false);
    struct io *io = heap_alloc(heap, sizeof(*io));
    io->heap = heap;
    io->files_max = files_max_raise();
    io->memory_max = memory_max_read();
    io->trace = trace_new(heap);
    ASSERT(pthread_mutex_init(&io->lock, NULL) == 0);
    list_init(&io->loops);
    io->notify_fd = notify_socket();
    io->quiet_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    io->signal_fd = io->quiet_fd < 0 ? -1 : signalfd(-1, &stop, SFD_CLOEXEC);
    if (io->signal_fd < 0)
        start_failed("a descriptor for signals", errno);
    say_init(io);
    return io;
}

/* From now on, signals end the process as usual. */
static void signals_default(const sigset_t *set)
{
    ASSERT(pthread_sigmask(SIG_UNBLOCK, set, NULL) == 0);
}

static void on_signal(struct io *io, const struct signalfd_siginfo *info, const sigset_t *set)
{
    pthread_mutex_lock(&io->lock);
    struct loop *loop = io->stop_loop;
    struct msg *stop = io->stop;
    io->stop = NULL;
    signals_default(set);
    if (stop)
        loop_post(loop, stop, stop->run); /* before io_on_stop() can return */
    pthread_mutex_unlock(&io->lock);
    if (!stop)
        ASSERT(raise((int)info->ssi_signo) == 0);
}

static bool any_running(struct io *io)
{
    pthread_mutex_lock(&io->lock);
    bool any = io->running > 0;
    pthread_mutex_unlock(&io->lock);
    return any;
}

void io_uv_run(struct io *io)
{
    sigset_t set = stop_signals();
    struct signalfd_siginfo info;
    struct pollfd v[2] = {{.fd = io->quiet_fd, .events = POLLIN}, {.fd = io->signal_fd, .events = POLLIN}};
    uint64_t count;

    while (any_running(io)) {
        int n = poll(v, 2, -1);
        ASSERT(n > 0 || errno == EINTR);
        if (n > 0 && v[1].revents && read(io->signal_fd, &info, sizeof(info)) == sizeof(info))
            on_signal(io, &info, &set);
        if (n > 0 && v[0].revents)
            ASSERT(read(io->quiet_fd, &count, sizeof(count)) == sizeof(count) || errno == EAGAIN);
    }
}

void io_uv_drop(struct io *io)
{
    struct heap *heap = io->heap;

    list_each_safe (it, &io->loops) {
        struct loop *loop = container_of(it, struct loop, link);
        ASSERT(loop->stopping);
        ASSERT(pthread_join(loop->thread, NULL) == 0);
        heap_free(heap, loop);
    }
    for (int i = 0; i < io->tickets.n; i++)
        close(io->tickets.v[i].fd);
    vector_drop(heap, &io->tickets);
    say_end(io);
    trace_drop(io->trace, heap);
    if (io->notify_fd >= 0)
        close(io->notify_fd);
    close(io->quiet_fd);
    close(io->signal_fd);
    pthread_mutex_destroy(&io->lock);
    heap_free(heap, io);
    heap_drop(heap);
}

void io_on_stop(struct io *io, struct loop *loop, struct msg *stop, msg_fn run)
{
    if (stop)
        stop->run = run;
    pthread_mutex_lock(&io->lock);
    io->stop_loop = loop;
    io->stop = stop;
    pthread_mutex_unlock(&io->lock);
}

int64_t io_wall_ms(struct io *io)
{
    struct timespec ts;

    clock_gettime(CLOCK_REALTIME, &ts);
    return (int64_t)ts.tv_sec * 1000 + ts.tv_nsec / NS_PER_MS;
}

void io_random(struct io *io, void *to, size_t len)
{
    for (uint8_t *p = to; len > 0;) {
        ssize_t n = getrandom(p, len, 0);
        ASSERT(n > 0 || errno == EINTR);
        if (n > 0)
            p += n, len -= (size_t)n;
    }
}

static int hex_digit(int c)
{
    return c >= '0' && c <= '9' ? c - '0' : c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* Where the kernel doesn't say, each start counts as another boot. */
void io_boot_id(struct io *io, uint8_t id[16])
{
    FILE *f = fopen("/proc/sys/kernel/random/boot_id", "re");
    int n = 0, c, digit;

    memset(id, 0, 16);
    while (f && n < 32 && (c = getc(f)) != EOF)
        if ((digit = hex_digit(c)) >= 0)
            id[n / 2] = (uint8_t)(id[n / 2] << 4 | digit), n++;
    if (f)
        (void)fclose(f);
    if (n < 32)
        io_random(io, id, 16);
}

struct heap *io_heap(struct io *io)
{
    return io->heap;
}

struct trace *io_trace(struct io *io)
{
    return io->trace;
}

bool io_notify(struct io *io, const char *text)
{
    if (io->notify_fd >= 0)
        (void)!send(io->notify_fd, text, strlen(text), MSG_DONTWAIT | MSG_NOSIGNAL);
    return io->notify_fd >= 0;
}

/* systemd names the device and inode of the journal's stream, because stderr may lead elsewhere meanwhile. */
static bool stderr_is_journal(void)
{
    const char *stream = getenv("JOURNAL_STREAM");
    struct stat st;
    char text[64];

    if (!stream || fstat(STDERR_FILENO, &st))
        return false;
    snprintf(text, sizeof(text), "%llu:%llu", (unsigned long long)st.st_dev, (unsigned long long)st.st_ino);
    return strcmp(stream, text) == 0;
}

static bool say_is_ending(struct say *say)
{
    pthread_mutex_lock(&say->lock);
    bool ending = say->ending;
    pthread_mutex_unlock(&say->lock);
    return ending;
}

/* If the pipe is full, waits for its reader. If the disk is full, retries until the process ends. */
static void write_all(struct say *say, struct slice text)
{
    while (text.len > 0) {
        ssize_t n = write(STDERR_FILENO, text.p, text.len);
        int error = n < 0 ? errno : 0;

        if (n > 0)
            text = slice_of(text.p + n, text.len - (size_t)n);
        else if (error == EAGAIN)
            (void)poll(&(struct pollfd){.fd = STDERR_FILENO, .events = POLLOUT}, 1, -1);
        else if (err_of_errno(error) == E_FULL && !say_is_ending(say))
            (void)poll(NULL, 0, SAY_RETRY_MS);
        else if (error != EINTR)
            return; /* stderr is closed */
    }
}

static void *say_run(void *arg)
{
    struct io *io = arg;
    struct say *say = &io->say;
    struct bytes text;

    bytes_init(&text, io->heap);
    pthread_mutex_lock(&say->lock);
    for (;;) {
        while (say->waiting.len == 0 && !say->ending)
            pthread_cond_wait(&say->some, &say->lock);
        if (say->waiting.len == 0)
            break;
        struct bytes taken = say->waiting;
        say->waiting = text;
        if (say->dropped)
            bytes_printf(&taken, "(%llu lines were dropped here)\n", (unsigned long long)say->dropped);
        say->dropped = say->droppable = 0;
        pthread_mutex_unlock(&say->lock);
        write_all(say, bytes_slice(&taken));
        if (taken.room > 2 * SAY_MAX)
            bytes_drop(&taken);
        text = taken;
        text.len = 0;
        (void)poll(NULL, 0, SAY_PAUSE_MS);
        pthread_mutex_lock(&say->lock);
    }
    pthread_mutex_unlock(&say->lock);
    bytes_drop(&text);
    return NULL;
}

void say_init(struct io *io)
{
    ASSERT(pthread_mutex_init(&io->say.lock, NULL) == 0 && pthread_cond_init(&io->say.some, NULL) == 0);
    bytes_init(&io->say.waiting, io->heap);
    bytes_init(&io->say.newest, io->heap);
    io->say.journal = stderr_is_journal();
}

void say_end(struct io *io)
{
    struct say *say = &io->say;

    pthread_mutex_lock(&say->lock);
    say->ending = true;
    pthread_cond_signal(&say->some);
    pthread_mutex_unlock(&say->lock);
    if (say->started)
        ASSERT(pthread_join(say->thread, NULL) == 0);
    else
        say_run(io);
    bytes_drop(&say->waiting);
    bytes_drop(&say->newest);
    pthread_cond_destroy(&say->some);
    pthread_mutex_destroy(&say->lock);
}

static void say_add(struct io *io, int priority, struct slice line, bool droppable)
{
    struct say *say = &io->say;

    pthread_mutex_lock(&say->lock); /* never held over a write */
    if (!say->started)              /* if pthread_create() fails, the next line tries again */
        say->started = pthread_create(&say->thread, NULL, say_run, io) == 0;
    bytes_add_line(&say->newest, line, RECENT_LOG_BYTES);
    if (droppable && say->droppable + line.len + 1 > SAY_MAX) {
        say->dropped++;
    } else {
        if (say->journal)
            bytes_printf(&say->waiting, "<%d>", priority);
        bytes_add(&say->waiting, line.p, line.len);
        bytes_add(&say->waiting, "\n", 1);
        say->droppable += droppable ? line.len + 1 : 0;
        pthread_cond_signal(&say->some);
    }
    pthread_mutex_unlock(&say->lock);
}

void io_log(struct io *io, int priority, struct slice line)
{
    say_add(io, priority, line, true);
}

void io_log_always(struct io *io, int priority, struct slice line)
{
    say_add(io, priority, line, false);
}

bool io_log_is_behind(struct io *io)
{
    pthread_mutex_lock(&io->say.lock);
    bool behind = io->say.waiting.len >= SAY_BEHIND;
    pthread_mutex_unlock(&io->say.lock);
    return behind;
}

struct slice io_recent_log(struct io *io, struct arena *a)
{
    pthread_mutex_lock(&io->say.lock);
    struct slice lines = arena_copy(a, bytes_slice(&io->say.newest));
    pthread_mutex_unlock(&io->say.lock);
    return lines;
}
