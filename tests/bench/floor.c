/* Measures the minimum cost of a workload: only the system calls that every broker needs, on the same sockets and disk.
 * A child process is the client. Its CPU time isn't measured.
 *
 *   floor produce FILE BYTES FRAME     receive frames into memory, CRC32C, append, respond with 64 bytes per frame
 *   floor consume FILE BYTES FRAME     a 64-byte request per frame; the response is 64 bytes and sendfile
 *   floor request FILE COUNT FLIGHT    as produce, with frames of 1 KiB and FLIGHT of them in flight
 *   floor members FILE ROUNDS N        in each round, each of N connections sends a request of 100 bytes and gets a response
 *   floor replicated FILE COUNT RATE   three processes append 300 bytes each; the leader responds when both followers have
 *   floor sync FILE COUNT FILES        1 KiB appended and fdatasynced, each millisecond at the most, to FILES in turn
 *
 * Prints one line of JSON. */
#include <errno.h>
#include <fcntl.h>
#include <isa-l/crc.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { RESPONSE_BYTES = 64, NS_PER_S = 1000 * 1000 * 1000, NS_PER_MS = 1000 * 1000 };

static uint32_t crc_of_all; /* keeps the checksum from being optimised away */

static void check(int ok, const char *what)
{
    if (ok)
        return;
    perror(what);
    exit(1);
}

static void write_all(int fd, const char *p, size_t len)
{
    while (len > 0) {
        ssize_t n = write(fd, p, len);
        check(n > 0, "write");
        p += n;
        len -= (size_t)n;
    }
}

static void client(int fd, long frames, size_t send_bytes, size_t response_bytes, long flight)
{
    char *out = calloc(1, send_bytes), *in = malloc(1 << 20);
    long sent = 0;
    size_t got = 0;

    while (got < (size_t)frames * response_bytes) {
        while (sent < frames && sent < (long)(got / response_bytes) + flight) {
            write_all(fd, out, send_bytes);
            sent++;
        }
        ssize_t n = read(fd, in, 1 << 20);
        check(n > 0, "read");
        got += (size_t)n;
    }
    _exit(0);
}

/* Forks a child that connects over loopback and runs client(). Returns the server's socket. */
static int client_start(long frames, size_t send_bytes, size_t response_bytes, long flight)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof(at);
    int l = socket(AF_INET, SOCK_STREAM, 0), one = 1;

    check(bind(l, (struct sockaddr *)&at, len) == 0 && listen(l, 1) == 0, "listen");
    check(getsockname(l, (struct sockaddr *)&at, &len) == 0, "getsockname");
    if (fork() == 0) {
        int fd = socket(AF_INET, SOCK_STREAM, 0);
        check(connect(fd, (struct sockaddr *)&at, len) == 0, "connect");
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
        client(fd, frames, send_bytes, response_bytes, flight);
    }
    int fd = accept4(l, NULL, NULL, SOCK_NONBLOCK);
    check(fd >= 0, "accept");
    (void)!setsockopt(fd, IPPROTO_TCP, TCP_CONGESTION, "reno", 4); /* as weir does within a host */
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    close(l);
    return fd;
}

static int poller;

static void wait_for(int fd, uint32_t events)
{
    static uint32_t armed;
    struct epoll_event e = {.events = events};

    if (armed != events) {
        check(epoll_ctl(poller, armed ? EPOLL_CTL_MOD : EPOLL_CTL_ADD, fd, &e) == 0, "epoll_ctl");
        armed = events;
    }
    check(epoll_wait(poller, &e, 1, -1) == 1, "epoll_wait");
}

static void receive(int fd, char *to, size_t len)
{
    while (len > 0) {
        ssize_t n = recv(fd, to, len, 0);
        if (n < 0 && errno == EAGAIN) {
            wait_for(fd, EPOLLIN);
            continue;
        }
        check(n > 0, "recv");
        to += n;
        len -= (size_t)n;
    }
}

static void serve_produce(int fd, int file, long frames, size_t frame)
{
    char *buffer = malloc(frame), response[RESPONSE_BYTES] = "";
    int64_t at = 0;

    for (long i = 0; i < frames; i++) {
        receive(fd, buffer, frame);
        crc_of_all ^= crc32_iscsi((unsigned char *)buffer, (int)frame, 0xffffffff);
        check(pwrite(file, buffer, frame, at) == (ssize_t)frame, "pwrite");
        at += (int64_t)frame;
        check(send(fd, response, sizeof(response), MSG_NOSIGNAL) == sizeof(response), "send");
    }
}

static void serve_consume(int fd, int file, long frames, size_t frame)
{
    char request[RESPONSE_BYTES], response[RESPONSE_BYTES] = "";

    for (long i = 0; i < frames; i++) {
        off_t at = (off_t)(i * (long)frame), end = at + (off_t)frame;
        receive(fd, request, sizeof(request));
        while (send(fd, response, sizeof(response), MSG_NOSIGNAL | MSG_MORE) < 0) {
            check(errno == EAGAIN, "send");
            wait_for(fd, EPOLLOUT);
        }
        while (at < end) {
            if (sendfile(fd, file, &at, (size_t)(end - at)) >= 0)
                continue;
            check(errno == EAGAIN, "sendfile");
            wait_for(fd, EPOLLOUT);
        }
    }
}

static int64_t now_ns(void)
{
    struct timespec ts;

    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (int64_t)ts.tv_sec * NS_PER_S + ts.tv_nsec;
}

static int by_value(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

static int sync_mode(const char *path, long count, int files)
{
    int64_t *took = calloc((size_t)count, sizeof(*took));
    int *fd = calloc((size_t)files, sizeof(*fd));
    char name[4096], record[1024] = "";

    for (int i = 0; i < files; i++) {
        snprintf(name, sizeof(name), "%s.%d", path, i);
        check((fd[i] = open(name, O_RDWR | O_CREAT | O_APPEND, 0600)) >= 0, "open");
        check(unlink(name) == 0, "unlink");
    }
    for (long i = 0; i < count; i++) {
        int64_t before = now_ns();

        check(write(fd[i % files], record, sizeof(record)) == sizeof(record), "write");
        check(fdatasync(fd[i % files]) == 0, "fdatasync");
        took[i] = now_ns() - before;
        if (took[i] < NS_PER_MS)
            usleep((useconds_t)(NS_PER_MS - took[i]) / 1000);
    }
    qsort(took, (size_t)count, sizeof(*took), by_value);
    printf("{\"p50_ms\": %.3f, \"p99_ms\": %.3f, \"max_ms\": %.3f}\n", (double)took[count / 2] / 1e6,
           (double)took[count * 99 / 100] / 1e6, (double)took[count - 1] / 1e6);
    return 0;
}

/* Responds to the requests of all connections, in one thread. */
static void serve_members(int listener, long rounds, int n)
{
    struct epoll_event events[256], e = {.events = EPOLLIN};
    char request[1024], response[RESPONSE_BYTES] = "";

    for (int i = 0; i < n; i++) {
        e.data.fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK);
        check(e.data.fd >= 0 && epoll_ctl(poller, EPOLL_CTL_ADD, e.data.fd, &e) == 0, "accept");
    }
    for (long left = rounds * n; left > 0;) {
        int ready = epoll_wait(poller, events, 256, -1);

        for (int i = 0; i < ready; i++, left--) {
            check(recv(events[i].data.fd, request, sizeof(request), 0) > 0, "recv");
            check(send(events[i].data.fd, response, sizeof(response), MSG_NOSIGNAL) == sizeof(response),
                  "send");
        }
    }
}

static void run_members(const struct sockaddr_in *at, long rounds, int n)
{
    char request[100] = "", response[RESPONSE_BYTES];
    int *fd = calloc((size_t)n, sizeof(*fd)), one = 1;

    for (int i = 0; i < n; i++) {
        check((fd[i] = socket(AF_INET, SOCK_STREAM, 0)) >= 0, "socket");
        check(connect(fd[i], (const struct sockaddr *)at, sizeof(*at)) == 0, "connect");
        setsockopt(fd[i], IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    }
    for (long round = 0; round < rounds; round++) {
        for (int i = 0; i < n; i++)
            write_all(fd[i], request, sizeof(request));
        for (int i = 0; i < n; i++)
            check(recv(fd[i], response, sizeof(response), MSG_WAITALL) == sizeof(response), "recv");
    }
    _exit(0);
}

static double seconds(struct timeval t)
{
    return (double)t.tv_sec + (double)t.tv_usec / 1e6;
}

static void report(const struct rusage *before, long frames, size_t frame)
{
    struct rusage after;
    int state = 0;

    getrusage(RUSAGE_SELF, &after);
    check(wait(&state) > 0 && state == 0, "client");
    printf("{\"frames\": %ld, \"bytes\": %ld, \"user\": %.6f, \"system\": %.6f}\n", frames,
           frames * (long)frame, seconds(after.ru_utime) - seconds(before->ru_utime),
           seconds(after.ru_stime) - seconds(before->ru_stime));
}

static int members_mode(long rounds, int n)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    socklen_t len = sizeof(at);
    struct rusage before;

    check((poller = epoll_create1(0)) >= 0, "epoll_create1");
    check(bind(listener, (struct sockaddr *)&at, len) == 0 && listen(listener, n) == 0, "listen");
    check(getsockname(listener, (struct sockaddr *)&at, &len) == 0, "getsockname");
    if (fork() == 0)
        run_members(&at, rounds, n);
    getrusage(RUSAGE_SELF, &before);
    serve_members(listener, rounds, n);
    report(&before, rounds * n, 100);
    return 0;
}

/* ---- a replicated append ---- */

enum { RECORD_FRAME = 300, FOLLOWERS = 2 };

static void connect_pair(int fd[2])
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof(at);
    int l = socket(AF_INET, SOCK_STREAM, 0), one = 1;

    check(bind(l, (struct sockaddr *)&at, len) == 0 && listen(l, 1) == 0, "listen");
    check(getsockname(l, (struct sockaddr *)&at, &len) == 0, "getsockname");
    fd[0] = socket(AF_INET, SOCK_STREAM, 0);
    check(connect(fd[0], (struct sockaddr *)&at, len) == 0 && (fd[1] = accept(l, NULL, NULL)) >= 0,
          "connect");
    for (int i = 0; i < 2; i++) {
        (void)!setsockopt(fd[i], IPPROTO_TCP, TCP_CONGESTION, "reno", 4);
        setsockopt(fd[i], IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
    }
    close(l);
}

/* fd[0] brings the records. A follower has no other connection. */
static void serve_replica(const char *path, long count, const int *fd, int followers)
{
    char name[4096], frame[RECORD_FRAME];
    struct epoll_event events[1 + FOLLOWERS];
    int file, awaited = 0;

    snprintf(name, sizeof(name), "%s.%d", path, getpid());
    check((file = open(name, O_RDWR | O_CREAT, 0600)) >= 0 && unlink(name) == 0, "open");
    check((poller = epoll_create1(0)) >= 0, "epoll_create1");
    for (int i = 0; i <= followers; i++)
        check(epoll_ctl(poller, EPOLL_CTL_ADD, fd[i], &(struct epoll_event){EPOLLIN, {.u32 = (uint32_t)i}}) ==
                  0,
              "epoll_ctl");
    for (long done = 0; done < count;) {
        int ready = epoll_wait(poller, events, 1 + FOLLOWERS, -1);

        for (int i = 0; i < ready; i++) {
            uint32_t from = events[i].data.u32;

            check(recv(fd[from], frame, sizeof(frame), 0) > 0, "recv");
            awaited = from == 0 ? followers : awaited - 1;
            if (from == 0)
                check(pwrite(file, frame, sizeof(frame), done * RECORD_FRAME) == sizeof(frame), "pwrite");
            for (int k = 1; from == 0 && k <= followers; k++)
                write_all(fd[k], frame, sizeof(frame));
            if (awaited == 0) {
                write_all(fd[0], frame, RESPONSE_BYTES);
                done++;
            }
        }
    }
    _exit(0);
}

static int replicated_mode(const char *path, long count, long rate)
{
    int pairs[1 + FOLLOWERS][2], leader[1 + FOLLOWERS], state;
    char frame[RECORD_FRAME] = "";
    struct rusage all;

    for (int i = 0; i <= FOLLOWERS; i++) {
        connect_pair(pairs[i]);
        leader[i] = pairs[i][1];
        if (i > 0 && fork() == 0)
            serve_replica(path, count, &pairs[i][0], 0);
    }
    if (fork() == 0)
        serve_replica(path, count, leader, FOLLOWERS);
    for (int64_t i = 0, due = now_ns(); i < count; i++, due += NS_PER_S / rate) {
        clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &(struct timespec){due / NS_PER_S, due % NS_PER_S},
                        NULL);
        write_all(pairs[0][0], frame, sizeof(frame));
        check(recv(pairs[0][0], frame, RESPONSE_BYTES, MSG_WAITALL) == RESPONSE_BYTES, "recv");
    }
    while (wait(&state) > 0)
        check(state == 0, "replica");
    getrusage(RUSAGE_CHILDREN, &all);
    printf("{\"us\": %.1f, \"switches\": %.2f}\n",
           (seconds(all.ru_utime) + seconds(all.ru_stime)) * 1e6 / (double)count,
           (double)(all.ru_nvcsw + all.ru_nivcsw) / (double)count);
    return 0;
}

int main(int argc, char **argv)
{
    struct rusage before;

    check(argc == 5, "floor produce|consume|request|members|replicated|sync FILE N N");
    const char *mode = argv[1];
    if (strcmp(mode, "members") == 0)
        return members_mode(atol(argv[3]), atoi(argv[4]));
    if (strcmp(mode, "replicated") == 0)
        return replicated_mode(argv[2], atol(argv[3]), atol(argv[4]));
    if (strcmp(mode, "sync") == 0)
        return sync_mode(argv[2], atol(argv[3]), atoi(argv[4]));
    int file = open(argv[2], O_RDWR | O_CREAT, 0600), is_request = strcmp(mode, "request") == 0;
    int is_consume = strcmp(mode, "consume") == 0;
    size_t frame = is_request ? 1024 : (size_t)atol(argv[4]);
    long frames = is_request ? atol(argv[3]) : atol(argv[3]) / (long)frame,
         flight = is_request ? atol(argv[4]) : 5;
    int fd;

    check(file >= 0, "open");
    check((poller = epoll_create1(0)) >= 0, "epoll_create1");
    if (is_consume)
        fd = client_start(frames, RESPONSE_BYTES, RESPONSE_BYTES + frame, flight);
    else
        fd = client_start(frames, frame, RESPONSE_BYTES, flight);
    getrusage(RUSAGE_SELF, &before);
    if (is_consume)
        serve_consume(fd, file, frames, frame);
    else
        serve_produce(fd, file, frames, frame);
    report(&before, frames, frame);
    return 0;
}
