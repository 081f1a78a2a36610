/* The least that a workload can cost: only the system calls that every broker needs, on the same sockets and the same disk.
 *
 *   floor records DIRECTORY COUNT RATE   three nodes replicate RATE frames of 300 bytes a second, and send them to a consumer
 *   floor batches DIRECTORY COUNT        they replicate frames of 64 KiB at full speed, without a consumer
 *   floor sync DIRECTORY COUNT RATE      one process appends RATE frames of 300 bytes a second, and syncs each
 *   floor tls DIRECTORY MEGABYTES KEYS   one process reads a file from the page cache, and sends it over TLS. KEYS: a key and its certificate
 *
 * Prints one line of JSON. The files stay, so that the caller can count their write-back and leave out their deletion. */
#include <fcntl.h>
#include <isa-l/crc.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { NS_PER_S = 1000 * 1000 * 1000, NS_PER_MS = 1000 * 1000 };
enum { PARTITIONS = 12, RECORD_FRAME = 300, RESPONSE_BYTES = 64 };
enum { BATCH_FRAME = 61 + 63 * 1033 }; /* a header, and as many records of 1 KB as fit into 64 KiB */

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

static int64_t now_ns(void)
{
    struct timespec ts;

    clock_gettime(CLOCK_MONOTONIC, &ts);
    return (int64_t)ts.tv_sec * NS_PER_S + ts.tv_nsec;
}

static void sleep_until(int64_t ns)
{
    clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &(struct timespec){ns / NS_PER_S, ns % NS_PER_S}, NULL);
}

static void create_files(const char *dir, int files[PARTITIONS])
{
    char name[4096];

    for (int i = 0; i < PARTITIONS; i++) {
        snprintf(name, sizeof(name), "%s/%d-%d", dir, getpid(), i);
        check((files[i] = open(name, O_RDWR | O_CREAT | O_EXCL, 0600)) >= 0, "open");
    }
}

/* ---- syncs ---- */

static int by_value(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;

    return (x > y) - (x < y);
}

/* As with a broker, a slow sync delays the frames that become due meanwhile. These then share a file and a sync, so that no queue
 * grows on a slow disk. The time to wake up doesn't count. */
static void measure_syncs(const char *dir, long count, long rate)
{
    int64_t *took = calloc((size_t)count, sizeof(*took));
    const int64_t step = NS_PER_S / rate;
    char frame[RECORD_FRAME] = "";
    int files[PARTITIONS];

    create_files(dir, files);
    for (int64_t synced = 0, due = now_ns(); synced < count;) {
        const int file = files[synced % PARTITIONS];
        int64_t written = synced;

        if (now_ns() < due) {
            sleep_until(due);
            due = now_ns();
        }
        for (; written < count && due + (written - synced) * step <= now_ns(); written++)
            write_all(file, frame, sizeof(frame));
        check(fdatasync(file) == 0, "fdatasync");
        for (; synced < written; synced++, due += step)
            took[synced] = now_ns() - due;
    }
    qsort(took, (size_t)count, sizeof(*took), by_value);
    printf("{\"p50_ms\": %.3f, \"p99_ms\": %.3f, \"max_ms\": %.3f}\n", (double)took[count / 2] / NS_PER_MS,
           (double)took[count * 99 / 100] / NS_PER_MS, (double)took[count - 1] / NS_PER_MS);
    free(took);
}

/* ---- three nodes ---- */

/* Each node leads a third of the partitions, and follows the others. A frame begins with the number of its partition. A follower's
 * acknowledgement stands for its next fetch. Nothing is parsed or indexed, and there are no timers and no heartbeats. */
enum { NODES = 3, FOLLOWERS = NODES - 1, IN_FLIGHT = 5 };
enum { PRODUCER, CONSUMER, FOLLOWER, LEADER = FOLLOWER + FOLLOWERS, PEERS = LEADER + FOLLOWERS };

struct peer {
    int fd;
    size_t received;
    char buffer[IN_FLIGHT * BATCH_FRAME];
};

struct node {
    struct peer peers[PEERS];
    size_t frame;
    int files[PARTITIONS];
    off_t ends[PARTITIONS];
    size_t committed;
};

static void connect_pair(int *client_end, int *server_end)
{
    struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof(at);
    int l = socket(AF_INET, SOCK_STREAM, 0), one = 1, fd[2];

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
    *client_end = fd[0];
    *server_end = fd[1];
}

/* Returns true in the child, which ends with its parent. */
static bool fork_child(void)
{
    const pid_t pid = fork();

    check(pid > 0 || (pid == 0 && prctl(PR_SET_PDEATHSIG, SIGKILL) == 0), "fork");
    return pid == 0;
}

static void watch(int poller, int fd, int number)
{
    check(epoll_ctl(poller, EPOLL_CTL_ADD, fd, &(struct epoll_event){EPOLLIN, {.fd = number}}) == 0,
          "epoll_ctl");
}

static void append_frame(struct node *n, char *frame, bool leads)
{
    const int partition = frame[0], file = n->files[partition];
    const off_t at = n->ends[partition];

    (void)crc32_iscsi((unsigned char *)frame, (int)n->frame, 0xffffffff);
    check(pwrite(file, frame, n->frame, at) == (ssize_t)n->frame, "pwrite");
    n->ends[partition] += (off_t)n->frame;
    for (int i = FOLLOWER; leads && i < LEADER; i++) {
        if (n->frame == RECORD_FRAME)
            write_all(n->peers[i].fd, frame, n->frame);
        else
            check(sendfile(n->peers[i].fd, file, &(off_t){at}, n->frame) == (ssize_t)n->frame, "sendfile");
    }
}

static void commit_frames(struct node *n)
{
    const size_t a = n->peers[FOLLOWER].received, b = n->peers[FOLLOWER + 1].received;
    const size_t frames = (a < b ? a : b) / RESPONSE_BYTES - n->committed;

    write_all(n->peers[PRODUCER].fd, n->peers[PRODUCER].buffer, frames * RESPONSE_BYTES);
    if (n->frame == RECORD_FRAME)
        write_all(n->peers[CONSUMER].fd, n->peers[PRODUCER].buffer, frames * n->frame);
    n->committed += frames;
}

/* Returns false at the end of the work. */
static bool serve_peer(struct node *n, int number)
{
    struct peer *p = &n->peers[number];
    const size_t kept = p->received % n->frame;
    const ssize_t got = recv(p->fd, p->buffer + kept, sizeof(p->buffer) - kept, 0);

    check(got >= 0, "recv");
    p->received += (size_t)got;
    if (number == PRODUCER || number >= LEADER) {
        const size_t frames = (kept + (size_t)got) / n->frame;

        for (size_t i = 0; i < frames; i++)
            append_frame(n, p->buffer + i * n->frame, number == PRODUCER);
        if (number >= LEADER)
            write_all(p->fd, p->buffer, frames * RESPONSE_BYTES);
        if (frames > 0)
            memmove(p->buffer, p->buffer + frames * n->frame, p->received % n->frame);
    } else {
        commit_frames(n);
    }
    return got > 0;
}

static void run_node(struct node *n, const char *dir)
{
    struct epoll_event events[PEERS];
    const int poller = epoll_create1(0);

    create_files(dir, n->files);
    for (int i = 0; i < PEERS; i++)
        watch(poller, n->peers[i].fd, i);
    for (bool goes_on = true; goes_on;)
        for (int i = epoll_wait(poller, events, PEERS, -1); i-- > 0;)
            goes_on &= serve_peer(n, events[i].data.fd);
    _exit(0);
}

static void run_consumer(const int *fd)
{
    char response[IN_FLIGHT * RECORD_FRAME];
    struct epoll_event e;
    const int poller = epoll_create1(0);

    for (int i = 0; i < NODES; i++)
        watch(poller, fd[i], fd[i]);
    while (epoll_wait(poller, &e, 1, -1) == 1 && recv(e.data.fd, response, sizeof(response), 0) > 0)
        write_all(e.data.fd, response, RESPONSE_BYTES);
    _exit(0);
}

static void run_producer(const int *fd, size_t frame, long count, long rate)
{
    static char request[BATCH_FRAME], response[RESPONSE_BYTES];
    const int64_t start = now_ns();

    for (long sent = 0, acked = 0; acked < count;) {
        const int64_t due = start + sent * NS_PER_S / rate;

        if (sent == count || sent - acked == NODES * IN_FLIGHT || (acked < sent && now_ns() < due)) {
            check(recv(fd[acked++ % NODES], response, sizeof(response), MSG_WAITALL) == sizeof(response),
                  "recv");
        } else {
            sleep_until(due);
            request[0] = (char)(sent % PARTITIONS);
            write_all(fd[sent++ % NODES], request, frame);
        }
    }
    for (int i = 0; i < NODES; i++)
        check(shutdown(fd[i], SHUT_WR) == 0, "shutdown");
}

static double seconds(struct timeval t)
{
    return (double)t.tv_sec + (double)t.tv_usec / 1e6;
}

static void measure_nodes(const char *dir, size_t frame, long count, long rate)
{
    static struct node nodes[NODES];
    int producer[NODES], consumer[NODES], state;
    struct rusage all;

    for (int i = 0; i < NODES; i++) {
        nodes[i].frame = frame;
        connect_pair(&producer[i], &nodes[i].peers[PRODUCER].fd);
        connect_pair(&consumer[i], &nodes[i].peers[CONSUMER].fd);
        for (int k = 0; k < FOLLOWERS; k++)
            connect_pair(&nodes[(i + 1 + k) % NODES].peers[LEADER + k].fd, &nodes[i].peers[FOLLOWER + k].fd);
    }
    for (int i = 0; i < NODES; i++)
        if (fork_child())
            run_node(&nodes[i], dir);
    if (fork_child())
        run_consumer(consumer);
    run_producer(producer, frame, count, rate);
    for (int i = 0; i < NODES; i++)
        check(wait(&state) > 0 && state == 0, "node");
    getrusage(RUSAGE_CHILDREN, &all); /* the consumer still runs, so it doesn't count */
    printf("{\"cpu\": %.6f, \"switches\": %ld}\n", seconds(all.ru_utime) + seconds(all.ru_stime),
           all.ru_nvcsw + all.ru_nivcsw);
}

/* ---- TLS ---- */

enum { TLS_RECORD = 16 * 1024 };

static SSL *tls_on(int fd, const char *keys)
{
    SSL *ssl = SSL_new(SSL_CTX_new(TLS_method()));

    check(ssl && SSL_set_fd(ssl, fd) == 1, "SSL_new");
    if (keys)
        check(SSL_use_certificate_chain_file(ssl, keys) == 1 &&
                  SSL_use_PrivateKey_file(ssl, keys, SSL_FILETYPE_PEM) == 1,
              keys);
    check((keys ? SSL_accept(ssl) : SSL_connect(ssl)) == 1, "handshake");
    return ssl;
}

static double cpu_seconds(void)
{
    struct rusage own;

    getrusage(RUSAGE_SELF, &own);
    return seconds(own.ru_utime) + seconds(own.ru_stime);
}

/* Only the sender counts. The cipher is OpenSSL's default, as between weir and librdkafka. */
static void measure_tls(const char *dir, off_t bytes, const char *keys)
{
    static char record[TLS_RECORD], block[1 << 20];
    int files[PARTITIONS], reader, sender;

    create_files(dir, files);
    for (off_t at = 0; at < bytes; at += (off_t)sizeof(block))
        write_all(files[0], block, sizeof(block));
    connect_pair(&reader, &sender);
    if (fork_child()) {
        for (SSL *ssl = tls_on(reader, NULL); SSL_read(ssl, record, sizeof(record)) > 0;)
            continue;
        _exit(0);
    }
    SSL *ssl = tls_on(sender, keys);
    const double before = cpu_seconds();
    for (off_t at = 0; at < bytes; at += TLS_RECORD)
        check(pread(files[0], record, TLS_RECORD, at) == TLS_RECORD &&
                  SSL_write(ssl, record, TLS_RECORD) == TLS_RECORD,
              "send");
    printf("{\"cpu\": %.6f}\n", cpu_seconds() - before);
}

int main(int argc, char **argv)
{
    if (argc == 5 && strcmp(argv[1], "records") == 0)
        measure_nodes(argv[2], RECORD_FRAME, atol(argv[3]), atol(argv[4]));
    else if (argc == 4 && strcmp(argv[1], "batches") == 0)
        measure_nodes(argv[2], BATCH_FRAME, atol(argv[3]), NS_PER_S);
    else if (argc == 5 && strcmp(argv[1], "sync") == 0)
        measure_syncs(argv[2], atol(argv[3]), atol(argv[4]));
    else if (argc == 5 && strcmp(argv[1], "tls") == 0)
        measure_tls(argv[2], atol(argv[3]) * 1000 * 1000, argv[4]);
    else
        check(false, "usage: floor records|batches|sync|tls DIRECTORY COUNT [RATE|KEYS]");
    return 0;
}
