/* The small parts of io_uv_system.h on Linux. The large ones have files of their own in this folder. */
#include "base/system/io_uv_system.h"
#include "base/system/linux/io_uv_malloc.h"
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/sendfile.h>
#include <sys/signalfd.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { CPU_PERIOD_US = 100000 }; /* the kernel's default */
enum { DEFER_ACCEPT_S = 30 };

extern const char __executable_start[]; /* defined by the linker */

/* ---- the process ---- */

/* Lowers *max to the limit in `file` of the cgroup `group`, and to that of each of its ancestors. A processor
 * quota is scaled to CPU_PERIOD_US. The walk to the ancestors shortens `group`. */
static void cgroup_limit_read(const char *mount, char *group, const char *file, int64_t *max)
{
    for (char *end = group + strlen(group); end; end = strrchr(group, '/')) {
        char path[PATH_MAX + 64];
        long long limit, period;

        *end = '\0';
        snprintf(path, sizeof(path), "%s%s/%s", mount, group, file);
        FILE *f = fopen(path, "re");
        if (!f)
            continue;
        int n = fscanf(f, "%lld %lld", &limit, &period); /* without a limit the file contains "max" or -1 */
        if (n == 2 && period > 0)
            limit = limit * CPU_PERIOD_US / period;
        if (n >= 1 && limit > 0 && limit < *max)
            *max = limit;
        fclose(f);
    }
}

/* Returns `max`, or a lower limit of this process's cgroups. `file` has the limit in version 2 of cgroups,
 * and `v1_file` of the controller `v1_controller` in version 1. libuv isn't asked, because it misses the
 * limits of ancestors, and before 1.45 all of version 2. */
static int64_t cgroup_limit(const char *file, const char *v1_controller, const char *v1_file, int64_t max)
{
    FILE *f = fopen("/proc/self/cgroup", "re");
    char line[PATH_MAX];
    char mount[64];

    snprintf(mount, sizeof(mount), "/sys/fs/cgroup/%s", v1_controller);
    while (f && fgets(line, sizeof(line), f)) { /* NUMBER:CONTROLLER,…:GROUP */
        char *group = line;

        line[strcspn(line, "\n")] = '\0';
        strsep(&group, ":"); /* skips the number */
        char *names = strsep(&group, ":");
        if (!group)
            continue;
        if (!*names) /* Version 2 names no controllers. */
            cgroup_limit_read("/sys/fs/cgroup", group, file, &max);
        for (const char *name; (name = strsep(&names, ","));)
            if (strcmp(name, v1_controller) == 0)
                cgroup_limit_read(mount, group, v1_file, &max);
    }
    if (f)
        fclose(f);
    return max;
}

int64_t memory_max_read(void)
{
    return cgroup_limit("memory.max", "memory", "memory.limit_in_bytes",
                        (int64_t)sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE));
}

int cores_read(void)
{
    int64_t quota_us = cgroup_limit("cpu.max", "cpu", "cpu.cfs_quota_us",
                                    (int64_t)uv_available_parallelism() * CPU_PERIOD_US);

    return (int)divide_rounding_up(quota_us, CPU_PERIOD_US);
}

ssize_t random_read(void *to, size_t len)
{
    return getrandom(to, len, 0);
}

size_t offset_in_program(const void *code)
{
    return (size_t)((const char *)code - __executable_start);
}

/* ---- signals ---- */

bool signals_open(struct io *io, const sigset_t *set)
{
    io->signal_fd = signalfd(-1, set, SFD_CLOEXEC);
    return io->signal_fd >= 0;
}

/* The main thread has no other work, so it also returns free memory to the kernel every TRIM_MS. */
int signals_wait(struct io *io, const sigset_t *set)
{
    struct signalfd_siginfo info;
    struct pollfd v[2] = {{.fd = io->all_stopped.read_fd, .events = POLLIN},
                          {.fd = io->signal_fd, .events = POLLIN}};
    const int n = poll(v, 2, TRIM_MS);

    ASSERT(n >= 0 || errno == EINTR);
    if (n == 0)
        io_return_free_memory();
    if (n > 0 && v[0].revents)
        system_wakeup_clear(&io->all_stopped);
    if (n > 0 && v[1].revents && read(io->signal_fd, &info, sizeof(info)) == sizeof(info))
        return (int)info.ssi_signo;
    return 0;
}

void signals_close(struct io *io)
{
    close(io->signal_fd);
}

/* ---- threads ---- */

void thread_set_name(pthread_t thread, const char *name)
{
    (void)pthread_setname_np(thread, name); /* shown by top */
}

void word_wait(_Atomic uint32_t *word, int64_t until)
{
    struct timespec ts = {.tv_sec = until / NS_PER_S, .tv_nsec = until % NS_PER_S};

    syscall(SYS_futex, word, FUTEX_WAIT_BITSET_PRIVATE, 0, until == INT64_MAX ? NULL : &ts, NULL,
            FUTEX_BITSET_MATCH_ANY);
}

void word_wake(_Atomic uint32_t *word)
{
    syscall(SYS_futex, word, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0);
}

/* ---- files ---- */

/* Takes an "open file description" lock, which also excludes the locks that Kafka takes through Java. */
bool descriptor_lock(int fd)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};

    return fcntl(fd, F_OFD_SETLK, &lock) == 0;
}

/* ---- sockets ---- */

int socket_accept(int listener, struct sockaddr *peer, socklen_t *len)
{
    return accept4(listener, peer, len, SOCK_CLOEXEC | SOCK_NONBLOCK);
}

void socket_defer_accept(int listener)
{
    socket_set_option(listener, IPPROTO_TCP, TCP_DEFER_ACCEPT, DEFER_ACCEPT_S);
}

void socket_set_system_options(int fd)
{
    socket_set_option(fd, SOL_SOCKET, SO_TIMESTAMPNS, 1);
    socket_set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEP_IDLE_S);
}

static bool is_loopback(const struct sockaddr_storage *peer)
{
    const struct sockaddr_in *in = (const void *)peer;
    const struct sockaddr_in6 *in6 = (const void *)peer;

    if (peer->ss_family == AF_INET)
        return ntohl(in->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
    if (peer->ss_family != AF_INET6)
        return false;
    if (IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr))
        return in6->sin6_addr.s6_addr[12] == IN_LOOPBACKNET;
    return IN6_IS_ADDR_LOOPBACK(&in6->sin6_addr);
}

/* Turns pacing off for a connection within this machine, where pacing has no use. If the system's congestion
 * control paces, as bbr does, setting its timers is a third of what a fetch costs. "reno" is in every kernel,
 * and doesn't pace. If reno can't be used, nothing changes. */
void socket_disable_local_pacing(int fd, const struct sockaddr_storage *peer)
{
    if (is_loopback(peer))
        (void)!setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, "reno", 4);
}

/* While a loop is busy, requests queue in its sockets, and only the kernel knows for how long. The kernel's
 * timestamps are on the wall clock, so the bytes' age is subtracted from the loop's time. */
ssize_t socket_receive(int fd, void *to, size_t len, int64_t now, int64_t *arrived_at)
{
    union {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(sizeof(struct timespec))];
    } stamp;
    struct msghdr m = {.msg_iov = &(struct iovec){to, len},
                       .msg_iovlen = 1,
                       .msg_control = &stamp,
                       .msg_controllen = sizeof(stamp)};
    struct timespec wall, then;

    clock_gettime(CLOCK_REALTIME, &wall);
    const ssize_t n = recvmsg(fd, &m, 0);
    *arrived_at = 0;
    if (n > 0 && m.msg_controllen == sizeof(stamp)) {
        memcpy(&then, CMSG_DATA(&stamp.header), sizeof(then));
        *arrived_at = now - (wall.tv_sec - then.tv_sec) * NS_PER_S - (wall.tv_nsec - then.tv_nsec);
    }
    return n;
}

ssize_t socket_send(int fd, const struct msghdr *m, bool more_follows)
{
    return sendmsg(fd, m, MSG_NOSIGNAL | (more_follows ? MSG_MORE : 0));
}

ssize_t socket_send_file(int fd, int file, off_t at, size_t len)
{
    return sendfile(fd, file, &at, len);
}

/* With data in flight, the kernel sends no keepalive but retransmits for 15 minutes, while queued responses
 * hold their memory. TCP_USER_TIMEOUT would shorten this, but would also disconnect a consumer that pauses
 * for longer with its receive window closed. So a timer checks the connections that can't send. A live peer
 * acknowledges each window probe. A peer is dead if it has missed VANISHED_TRIES transmissions in a row and
 * has acknowledged nothing for VANISHED_MS. */
bool socket_peer_is_dead(int fd)
{
    enum { VANISHED_MS = 30000, VANISHED_TRIES = 3 };
    struct tcp_info info;
    socklen_t len = sizeof(info);

    return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 &&
           info.tcpi_last_ack_recv >= VANISHED_MS &&
           (info.tcpi_retransmits >= VANISHED_TRIES || info.tcpi_probes >= VANISHED_TRIES);
}
