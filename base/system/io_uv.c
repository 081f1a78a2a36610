#include "base/process_usage.h"
#include "base/system/io_uv_system.h"
#include "base/text/text.h"
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

enum {
    LOG_DROPPABLE_MAX = 64 * 1024, /* When this many bytes of io_log() wait, further lines are dropped. */
    PRIORITY_ERROR = 3,            /* syslog's LOG_ERR; more severe priorities are lower */
    LOG_RETRY_MS = 100,            /* the pause before a write to a full disk is tried again */
    /* The writer pauses after each write, so that a burst of lines wakes it only once. */
    LOG_PAUSE_MS = 1
};

/* The signals that request a shutdown. */
static sigset_t stop_signals(void)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGTERM);
    sigaddset(&set, SIGINT);
    return set;
}

/* Raises the soft limit of open files to the hard limit, and returns the new limit. macOS reports the hard
 * limit as "unlimited" but doesn't grant that, so there the limit is raised to a number that is always
 * granted. */
static int raise_open_files_limit(void)
{
    enum { ALWAYS_GRANTED = 10240 }; /* OPEN_MAX of macOS */
    struct rlimit r;

    ASSERT(getrlimit(RLIMIT_NOFILE, &r) == 0);
    const bool is_raised = r.rlim_max != RLIM_INFINITY &&
                           setrlimit(RLIMIT_NOFILE, &(struct rlimit){r.rlim_max, r.rlim_max}) == 0;
    if (!is_raised && r.rlim_cur < ALWAYS_GRANTED)
        (void)setrlimit(RLIMIT_NOFILE, &(struct rlimit){ALWAYS_GRANTED, r.rlim_max});
    ASSERT(getrlimit(RLIMIT_NOFILE, &r) == 0);
    return (int)min(r.rlim_cur, INT32_MAX);
}

int io_files_max(struct io *io)
{
    return io->files_max;
}

int io_cores(struct io *io)
{
    return io->cores;
}

static void count_entry(void *count, const char *name, bool is_dir)
{
    ++*(int *)count;
}

struct process_usage io_process_usage(struct io *io)
{
    struct process_usage usage = {.started_at_ms = io->started_at_ms};
    struct timespec cpu;
    size_t resident;

    if (clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu) == 0)
        usage.cpu_seconds = (double)cpu.tv_sec + (double)cpu.tv_nsec / NS_PER_S;
    if (uv_resident_set_memory(&resident) == 0)
        usage.resident_bytes = (int64_t)resident;
    if (dir_list(io, "/dev/fd", count_entry, &usage.files) != E_OK)
        usage.files = 0;
    return usage;
}

void io_lock(struct io *io)
{
    pthread_mutex_lock(&io->pool_lock);
}

void io_unlock(struct io *io)
{
    pthread_mutex_unlock(&io->pool_lock);
}

struct io_condition {
    pthread_cond_t variable;
};

struct io_condition *io_condition_new(struct io *io)
{
    struct io_condition *condition = heap_alloc(io->heap, sizeof(*condition));

    ASSERT(pthread_cond_init(&condition->variable, NULL) == 0);
    return condition;
}

void io_condition_drop(struct io *io, struct io_condition *condition)
{
    pthread_cond_destroy(&condition->variable);
    heap_free(io->heap, condition);
}

void io_condition_wait(struct io *io, struct io_condition *condition)
{
    pthread_cond_wait(&condition->variable, &io->pool_lock);
}

void io_condition_wake(struct io_condition *condition)
{
    pthread_cond_signal(&condition->variable);
}

int64_t io_memory_max(struct io *io)
{
    return io->memory_max;
}

/* Connects to the service manager's socket, and returns the descriptor, or -1 if there is no service manager.
 * NOTIFY_SOCKET is a path, or the name of an abstract socket. Such a name begins with @, which stands for a
 * zero byte. */
static int connect_notify_socket(void)
{
    const char *path = getenv("NOTIFY_SOCKET");
    struct sockaddr_un to = {.sun_family = AF_UNIX};
    size_t len = path ? strlen(path) : 0;

    if (len == 0 || len >= sizeof(to.sun_path))
        return -1;
    memcpy(to.sun_path, path, len);
    if (path[0] == '@')
        to.sun_path[0] = 0;

    const int fd = system_open_socket(AF_UNIX, SOCK_DGRAM, false);

    if (fd < 0)
        return -1;
    if (connect(fd, (struct sockaddr *)&to, (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len)) != 0) {
        close(fd);
        return -1;
    }
    return fd;
}

/* Writes directly to stderr, because the log's thread may have failed to start too. */
[[noreturn]] void start_failed(const char *what, int error)
{
    const char *advice = "";

    if (error == EMFILE)
        advice = "; raise the limit of open files (ulimit -n, LimitNOFILE=)";
    else if (error == EAGAIN)
        advice = "; raise the limit of threads (ulimit -u, TasksMax=) or of memory";
    fprintf(stderr, "weir can't start: could not create %s: %s%s\n", what, strerror(error), advice);
    _exit(EXIT_FAILURE);
}

struct io *io_uv_new(void)
{
    sigset_t stop = stop_signals();

    configure_malloc();
    /* libcurl would write the secrets of its TLS connections to the file that this variable names, and has no
     * option against that. */
    ASSERT(unsetenv("SSLKEYLOGFILE") == 0);
    ASSERT(signal(SIGPIPE, SIG_IGN) != SIG_ERR); /* sendfile() has no MSG_NOSIGNAL */
    /* Every thread inherits the blocked signals, so that only signals_wait() on the main thread gets them. */
    ASSERT(pthread_sigmask(SIG_BLOCK, &stop, NULL) == 0);

    struct heap *heap = heap_new(false);
    struct io *io = heap_alloc(heap, sizeof(*io));
    io->heap = heap;
    io->files_max = raise_open_files_limit();
    io->memory_max = memory_max_read();
    io->cores = cores_read();
    io->started_at_ms = io_wall_ms(io);
    io->trace = trace_new(heap);
    ASSERT(pthread_mutex_init(&io->lock, NULL) == 0 && pthread_mutex_init(&io->pool_lock, NULL) == 0);
    list_init(&io->loops);
    write_backs_init(io);
    io->notify_fd = connect_notify_socket();
    if (!system_wakeup_open(&io->all_stopped) || !signals_open(io, &stop))
        start_failed("a descriptor for signals", errno);
    log_writer_init(io);
    return io;
}

/* Lets the signals end the process as usual from now on. */
static void unblock_signals(const sigset_t *set)
{
    ASSERT(pthread_sigmask(SIG_UNBLOCK, set, NULL) == 0);
}

/* Posts the message of io_on_stop() for the first signal. Without such a message, the signal ends the
 * process. */
static void on_signal(struct io *io, int number, const sigset_t *set)
{
    pthread_mutex_lock(&io->lock);
    struct loop *loop = io->stop_loop;
    struct msg *stop = io->stop;
    io->stop = NULL;
    unblock_signals(set);
    if (stop)
        loop_post(loop, stop, stop->run); /* under the lock, so that io_on_stop() can't return first */
    pthread_mutex_unlock(&io->lock);
    if (!stop)
        ASSERT(raise(number) == 0);
}

static bool is_any_loop_running(struct io *io)
{
    pthread_mutex_lock(&io->lock);
    bool any = io->running > 0;
    pthread_mutex_unlock(&io->lock);
    return any;
}

void io_uv_run(struct io *io)
{
    const sigset_t set = stop_signals();

    while (is_any_loop_running(io)) {
        const int number = signals_wait(io, &set);

        if (number)
            on_signal(io, number, &set);
    }
}

void io_uv_drop(struct io *io)
{
    struct heap *heap = io->heap;

    if (io->scheduler)
        scheduler_end(io->scheduler);
    list_each (it, &io->loops) {
        struct loop *loop = container_of(it, struct loop, link);
        ASSERT(loop->stopping);
        ASSERT(pthread_join(loop->thread, NULL) == 0);
    }
    list_each_safe (it, &io->loops) {
        struct loop *loop = container_of(it, struct loop, link);

        heap_free(heap, loop->read_buffer);
        heap_free(heap, loop);
    }
    if (io->scheduler)
        scheduler_drop(io->scheduler, heap);
    each (ticket, io->tickets)
        close(ticket->fd);
    vector_drop(heap, &io->tickets);
    write_backs_drop(io);
    log_writer_end(io);
    trace_drop(io->trace, heap);
    if (io->notify_fd >= 0)
        close(io->notify_fd);
    system_wakeup_close(&io->all_stopped);
    signals_close(io);
    pthread_mutex_destroy(&io->lock);
    pthread_mutex_destroy(&io->pool_lock);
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

const char *io_env(struct io *io, const char *name)
{
    const char *value = getenv(name);

    return value && *value ? value : NULL;
}

void io_random(struct io *io, void *to, size_t len)
{
    for (uint8_t *p = to; len > 0;) {
        ssize_t n = random_read(p, len);
        ASSERT(n > 0 || errno == EINTR);
        if (n > 0) {
            p += n;
            len -= (size_t)n;
        }
    }
}

/* Reads the 32 hexadecimal digits of the kernel's UUID. If the kernel provides no boot id, the id is random,
 * so that each start counts as a new boot. */
void io_boot_id(struct io *io, uint8_t id[16])
{
    char text[SYSTEM_BOOT_ID_MAX];
    int n = 0;

    system_read_boot_id(text);
    memset(id, 0, 16);
    for (const char *c = text; *c && n < 32; c++) {
        const int digit = hex_digit((uint8_t)*c);

        if (digit < 0)
            continue;
        id[n / 2] = (uint8_t)(id[n / 2] << 4 | digit);
        n++;
    }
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

/* Returns true if stderr is systemd's journal. JOURNAL_STREAM has the device and inode of the journal's
 * stream. They are compared with those of stderr, because stderr may have been redirected since systemd set
 * the variable. */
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

static bool log_writer_is_ending(struct log_writer *log)
{
    pthread_mutex_lock(&log->lock);
    bool ending = log->ending;
    pthread_mutex_unlock(&log->lock);
    return ending;
}

/* Writes all of `text`. If stderr is a full pipe, waits for the pipe's reader. If stderr is on a full disk,
 * retries until the process ends. */
static void write_all_to_stderr(struct log_writer *log, struct slice text)
{
    while (text.len > 0) {
        ssize_t n = write(STDERR_FILENO, text.p, text.len);
        int error = n < 0 ? errno : 0;

        if (n > 0)
            text = slice_of(text.p + n, text.len - (size_t)n);
        else if (error == EAGAIN)
            (void)poll(&(struct pollfd){.fd = STDERR_FILENO, .events = POLLOUT}, 1, -1);
        else if (err_of_errno(error) == E_FULL && !log_writer_is_ending(log))
            (void)poll(NULL, 0, LOG_RETRY_MS);
        else if (error != EINTR)
            return; /* stderr is closed */
    }
}

/* Writes the waiting lines to stderr until log_writer_end(). The thread swaps two buffers, so that other
 * threads can add lines to one while it writes the other without the lock. */
static void *log_writer_thread_main(void *arg)
{
    struct io *io = arg;
    struct log_writer *log = &io->log;
    struct bytes spare;

    bytes_init(&spare, io->heap);
    pthread_mutex_lock(&log->lock);
    for (;;) {
        while (log->waiting.len == 0 && !log->ending)
            pthread_cond_wait(&log->has_lines, &log->lock);
        if (log->waiting.len == 0)
            break;

        struct bytes taken = log->waiting;
        const uint64_t added = log->progress.added;

        log->waiting = spare;
        if (log->dropped)
            bytes_printf(&taken, "(%llu lines were dropped here)\n", (unsigned long long)log->dropped);
        log->dropped = log->droppable = 0;
        pthread_mutex_unlock(&log->lock);

        write_all_to_stderr(log, bytes_slice(&taken));
        if (taken.capacity > 2 * LOG_DROPPABLE_MAX) /* Don't keep the memory of a burst. */
            bytes_drop(&taken);
        spare = taken;
        spare.len = 0;
        (void)poll(NULL, 0, LOG_PAUSE_MS);

        pthread_mutex_lock(&log->lock);
        log->progress.written = added;
    }
    pthread_mutex_unlock(&log->lock);
    bytes_drop(&spare);
    return NULL;
}

void log_writer_init(struct io *io)
{
    ASSERT(pthread_mutex_init(&io->log.lock, NULL) == 0 && pthread_cond_init(&io->log.has_lines, NULL) == 0);
    bytes_init(&io->log.waiting, io->heap);
    bytes_init(&io->log.newest, io->heap);
    /* The buffer of recent lines gets its full size now, so that it never has to grow. */
    (void)bytes_more(&io->log.newest, RECENT_LOG_BYTES + RECENT_LOG_BYTES / 4);
    io->log.newest.len = 0;
    io->log.journal = stderr_is_journal();
}

void log_writer_end(struct io *io)
{
    struct log_writer *log = &io->log;

    pthread_mutex_lock(&log->lock);
    log->ending = true;
    pthread_cond_signal(&log->has_lines);
    pthread_mutex_unlock(&log->lock);
    if (log->started)
        ASSERT(pthread_join(log->thread, NULL) == 0);
    else
        log_writer_thread_main(io); /* If the thread couldn't be started, lines may still wait. */
    bytes_drop(&log->waiting);
    bytes_drop(&log->newest);
    pthread_cond_destroy(&log->has_lines);
    pthread_mutex_destroy(&log->lock);
}

static void log_writer_add(struct io *io, int priority, struct slice line, bool droppable)
{
    struct log_writer *log = &io->log;
    /* Errors have more room, so that the lines which clients cause can't make an error be dropped. */
    const size_t room = priority <= PRIORITY_ERROR ? 2 * LOG_DROPPABLE_MAX : LOG_DROPPABLE_MAX;

    pthread_mutex_lock(&log->lock); /* Nobody holds this lock during a write, so this doesn't wait long. */
    if (!log->started)              /* If pthread_create() fails, the next line tries again. */
        log->started = pthread_create(&log->thread, NULL, log_writer_thread_main, io) == 0;
    bytes_add_line(&log->newest, line, RECENT_LOG_BYTES);
    if (droppable && log->droppable + line.len + 1 > room) {
        log->dropped++;
    } else {
        if (log->journal)
            bytes_printf(&log->waiting, "<%d>", priority);
        bytes_add(&log->waiting, line.p, line.len);
        bytes_add(&log->waiting, "\n", 1);
        if (droppable)
            log->droppable += line.len + 1;
        else
            log->progress.added++;
        pthread_cond_signal(&log->has_lines);
    }
    pthread_mutex_unlock(&log->lock);
}

void io_log(struct io *io, int priority, struct slice line)
{
    log_writer_add(io, priority, line, true);
}

void io_log_always(struct io *io, int priority, struct slice line)
{
    log_writer_add(io, priority, line, false);
}

struct log_progress io_log_progress(struct io *io)
{
    pthread_mutex_lock(&io->log.lock);
    struct log_progress progress = io->log.progress;
    pthread_mutex_unlock(&io->log.lock);
    return progress;
}

struct slice io_recent_log(struct io *io, struct arena *a)
{
    pthread_mutex_lock(&io->log.lock);
    struct slice lines = arena_copy(a, bytes_slice(&io->log.newest));
    pthread_mutex_unlock(&io->log.lock);
    return lines;
}
