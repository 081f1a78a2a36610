/* Listening sockets: they accept connections, which io_uv_sock.c then reads and writes. Also here:
 * converting addresses, and how a NET loop waits in libuv. */
#include "base/system/io_uv_net.h"
#include "base/text/ip.h"
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

enum { BACKLOG = 1024, ACCEPTS_PER_TURN = 64, ACCEPT_PAUSE_MS = 100 };

/* A listening socket. spare_fd is held in reserve: when descriptors run out, it is closed to accept a
 * connection and refuse it. Otherwise the listener would stay readable and the loop would spin. */
struct listening {
    struct listener *owner;
    struct loop *loop;
    struct list link; /* of loop->listeners */
    uv_poll_t poll;
    struct timer pause;
    int fd, spare_fd;
    bool closing;
};

static void on_wake(uv_poll_t *poll, int status, int events)
{
    system_wakeup_clear(&container_of(poll, struct loop, wake_poll)->wakeup);
}

static void on_wait_timeout(uv_timer_t *timer)
{
    /* Only ends the wait; the loop runs its own timers afterwards. libuv may call this before the wait, which
     * would then have no limit. */
    uv_stop(timer->loop);
}

void net_make_wakeable(struct loop *loop)
{
    const int error = system_wakeup_open(&loop->wakeup)
                          ? -uv_poll_init(&loop->uv, &loop->wake_poll, loop->wakeup.read_fd)
                          : errno;

    if (error)
        start_failed("an event loop", error);
    ASSERT(uv_poll_start(&loop->wake_poll, UV_READABLE, on_wake) == 0);
    ASSERT(uv_timer_init(&loop->uv, &loop->wake_timer) == 0);
    loop->is_wakeable = true;
}

void net_start(struct loop *loop)
{
    int error = -uv_loop_init(&loop->uv);

    if (error)
        start_failed("an event loop", error);
    list_init(&loop->conns);
    list_init(&loop->listeners);
    list_init(&loop->unsent);
    list_init(&loop->ending);
}

void net_wait(struct loop *loop, int64_t until)
{
    int64_t left = until - loop->now;

    loop->must_poll = false;
    if (until == 0) {
        (void)uv_run(&loop->uv, UV_RUN_NOWAIT);
        return;
    }
    uv_update_time(&loop->uv);
    if (until != INT64_MAX)
        ASSERT(uv_timer_start(&loop->wake_timer, on_wait_timeout,
                              left > 0 ? (uint64_t)(left + NS_PER_MS - 1) / NS_PER_MS : 0, 0) == 0);
    (void)uv_run(&loop->uv, UV_RUN_ONCE);
    ASSERT(uv_timer_stop(&loop->wake_timer) == 0);
}

bool net_has_no_sockets(const struct loop *loop)
{
    return list_empty(&loop->conns) && list_empty(&loop->listeners);
}

void net_end(struct loop *loop)
{
    if (loop->is_wakeable) {
        uv_close((uv_handle_t *)&loop->wake_poll, NULL);
        uv_close((uv_handle_t *)&loop->wake_timer, NULL);
        system_wakeup_close(&loop->wakeup);
    }
    ASSERT(uv_run(&loop->uv, UV_RUN_DEFAULT) == 0);
    ASSERT(uv_loop_close(&loop->uv) == 0);
}

void poll_set(uv_poll_t *poll, int events, uv_poll_cb on_event)
{
    container_of(poll->loop, struct loop, uv)->must_poll = true;
    ASSERT((events ? uv_poll_start(poll, events, on_event) : uv_poll_stop(poll)) == 0);
}

void poll_close(uv_poll_t *poll, uv_close_cb on_closed)
{
    container_of(poll->loop, struct loop, uv)->must_poll = true;
    uv_close((uv_handle_t *)poll, on_closed);
}

void net_close_all(struct loop *loop)
{
    list_each_safe (it, &loop->listeners)
        listener_close(container_of(it, struct listening, link)->owner);
    conns_close_all(loop);
}

socklen_t addr_to_native(const struct addr *a, struct sockaddr_storage *to)
{
    memset(to, 0, sizeof(*to));
    if (ip_is_v4(a->ip)) {
        struct sockaddr_in *in = (void *)to;
        in->sin_family = AF_INET;
        in->sin_port = htons(a->port);
        memcpy(&in->sin_addr, a->ip + 12, 4);
        return sizeof(*in);
    }
    struct sockaddr_in6 *in6 = (void *)to;
    in6->sin6_family = AF_INET6;
    in6->sin6_port = htons(a->port);
    memcpy(&in6->sin6_addr, a->ip, 16);
    return sizeof(*in6);
}

static struct addr addr_from_native(const struct sockaddr_storage *ss)
{
    const struct sockaddr_in *in = (const void *)ss;
    const struct sockaddr_in6 *in6 = (const void *)ss;
    struct addr a = {.ip = {[10] = 0xff, [11] = 0xff}};

    if (ss->ss_family == AF_INET) {
        memcpy(a.ip + 12, &in->sin_addr, 4);
        a.port = ntohs(in->sin_port);
    } else {
        memcpy(a.ip, &in6->sin6_addr, 16);
        a.port = ntohs(in6->sin6_port);
    }
    return a;
}

/* connect() on a datagram socket chooses a route and sends nothing. */
enum err addr_local_for_peer(struct io *io, const struct addr *to, struct addr *from)
{
    struct sockaddr_storage ss;
    socklen_t len = addr_to_native(to, &ss);
    int fd = system_open_socket(ss.ss_family, SOCK_DGRAM, false);
    enum err err = E_OK;

    if (fd < 0)
        return err_of_errno(errno);
    if (connect(fd, (struct sockaddr *)&ss, len) != 0 || getsockname(fd, (struct sockaddr *)&ss, &len) != 0)
        err = err_of_errno(errno);
    else
        *from = addr_from_native(&ss);
    close(fd);
    return err;
}

void host_name(struct io *io, char *to, size_t capacity)
{
    if (gethostname(to, capacity) != 0)
        *to = 0;
    to[capacity - 1] = 0;
}

int ticket_add(struct io *io, const struct listener *from, int fd)
{
    pthread_mutex_lock(&io->lock);
    int number = io->next_ticket;
    io->next_ticket = number == INT32_MAX ? 0 : number + 1;
    *vector_add(io->heap, &io->tickets) = (struct ticket){.number = number, .fd = fd, .from = from};
    pthread_mutex_unlock(&io->lock);
    return number;
}

int io_uv_socket_ticket(struct io *io, int fd)
{
    ASSERT(fcntl(fd, F_SETFL, O_NONBLOCK) == 0);
    return ticket_add(io, NULL, fd);
}

int ticket_take(struct io *io, int number)
{
    int fd = -1;

    pthread_mutex_lock(&io->lock);
    for (int i = 0; i < io->tickets.n && fd < 0; i++) {
        if (io->tickets.v[i].number == number) {
            fd = io->tickets.v[i].fd;
            io->tickets.v[i] = io->tickets.v[--io->tickets.n];
        }
    }
    pthread_mutex_unlock(&io->lock);
    return fd;
}

static void close_unadopted_connections(struct io *io, const struct listener *from)
{
    pthread_mutex_lock(&io->lock);
    for (int i = io->tickets.n - 1; i >= 0; i--) {
        if (io->tickets.v[i].from == from) {
            close(io->tickets.v[i].fd);
            io->tickets.v[i] = io->tickets.v[--io->tickets.n];
        }
    }
    pthread_mutex_unlock(&io->lock);
}

static int open_spare_fd(void)
{
    return open("/dev/null", O_RDONLY | O_CLOEXEC);
}

static void on_connection(uv_poll_t *poll, int status, int events);

static void on_pause_end(struct timer *timer)
{
    struct listening *g = container_of(timer, struct listening, pause);

    if (g->spare_fd < 0)
        g->spare_fd = open_spare_fd();
    poll_set(&g->poll, UV_READABLE, on_connection);
}

void connection_refused_log(struct loop *loop, int error)
{
    if (loop->now < loop->quiet_until) {
        trace_count_only(loop->io, TR_accept_failed);
        return;
    }
    loop->quiet_until = loop->now + NS_PER_S;
    TRACE(loop->io, accept_failed,
          error == ENOSPC ? "fs.epoll.max_user_watches is reached" : strerror(error));
}

/* Called when descriptors or the kernel's memory run out. Refuses one connection, or pauses if that isn't
 * possible. */
static void accept_failed(struct listening *g, int error)
{
    connection_refused_log(g->loop, error);
    if (g->spare_fd >= 0) {
        close(g->spare_fd);
        int fd = socket_accept(g->fd, NULL, NULL);
        if (fd >= 0)
            close(fd);
        g->spare_fd = open_spare_fd();
        if (fd >= 0 && g->spare_fd >= 0)
            return;
    }
    poll_set(&g->poll, 0, NULL);
    timer_set(g->loop, &g->pause, g->loop->now + ACCEPT_PAUSE_MS * NS_PER_MS);
}

static void on_connection(uv_poll_t *poll, int status, int events)
{
    struct listening *g = container_of(poll, struct listening, poll);
    const int accepts = g->owner->waits_for_data ? 1 : ACCEPTS_PER_TURN;
    struct sockaddr_storage ss;

    step_begin(g->loop);
    for (int i = 0; i < accepts && !g->closing; i++) {
        socklen_t len = sizeof(ss);
        int fd = socket_accept(g->fd, (struct sockaddr *)&ss, &len);
        if (fd >= 0) {
            struct addr peer = addr_from_native(&ss);
            g->owner->arrived(g->owner, ticket_add(g->loop->io, g->owner, fd), &peer);
        } else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
            accept_failed(g, errno);
            return;
        } else if (errno == EAGAIN) {
            return;
        } /* otherwise the connection was closed before it was accepted */
    }
}

/* Sets the buffer sizes. Accepted connections inherit them from the listening socket. */
static bool set_buffer_sizes(int fd, const struct listener *l)
{
    return (l->send_bytes <= 0 ||
            setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &l->send_bytes, sizeof(l->send_bytes)) == 0) &&
           (l->receive_bytes <= 0 ||
            setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &l->receive_bytes, sizeof(l->receive_bytes)) == 0);
}

/* Returns a socket that listens at `at`, or -1 with errno. Without IPv6, the wildcard address falls back to
 * IPv4. */
static int open_listening_socket(const struct listener *l, struct addr *at)
{
    struct sockaddr_storage ss;
    socklen_t len = addr_to_native(at, &ss);
    int on = 1, off = 0, fd = system_open_socket(ss.ss_family, SOCK_STREAM, true);

    if (fd < 0 && errno == EAFNOSUPPORT && memcmp(at->ip, (uint8_t[16]){0}, 16) == 0) {
        at->ip[10] = at->ip[11] = 0xff;
        return open_listening_socket(l, at);
    }
    if (fd < 0)
        return -1;
    if ((ss.ss_family == AF_INET6 && setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off)) != 0) ||
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0 || !set_buffer_sizes(fd, l) ||
        bind(fd, (struct sockaddr *)&ss, len) != 0 || listen(fd, BACKLOG) != 0 ||
        getsockname(fd, (struct sockaddr *)&ss, &len) != 0) {
        int error = errno;
        close(fd);
        errno = error;
        return -1;
    }
    if (l->waits_for_data)
        socket_defer_accept(fd);
    at->port = addr_from_native(&ss).port;
    return fd;
}

enum err sock_listen(struct loop *loop, struct listener *l, struct addr *at)
{
    ASSERT(loop == loop_current() && loop->kind != LOOP_DISK);
    int fd = open_listening_socket(l, at);
    if (fd < 0)
        return errno == EADDRINUSE ? E_BUSY : errno == EADDRNOTAVAIL ? E_NOENT : err_of_errno(errno);
    struct listening *g = heap_alloc(loop->io->heap, sizeof(*g));
    int error = -uv_poll_init(&loop->uv, &g->poll, fd);
    if (error) {
        heap_free(loop->io->heap, g);
        close(fd);
        return error == ENOSPC ? E_FILES : err_of_errno(error); /* ENOSPC: fs.epoll.max_user_watches */
    }
    g->owner = l;
    g->loop = loop;
    g->fd = fd;
    g->spare_fd = open_spare_fd();
    g->pause.fire = on_pause_end;
    poll_set(&g->poll, UV_READABLE, on_connection);
    list_add(&loop->listeners, &g->link);
    l->impl = g;
    return E_OK;
}

static void on_poll_closed(uv_handle_t *handle)
{
    struct listening *g = container_of((uv_poll_t *)(void *)handle, struct listening, poll);

    heap_free(g->loop->io->heap, g);
}

void listener_close(struct listener *l)
{
    struct listening *g = l->impl;

    ASSERT(g && g->loop == loop_current());
    l->impl = NULL;
    list_remove(&g->link);
    g->closing = true;
    timer_stop(&g->pause);
    poll_close(&g->poll, on_poll_closed);
    close(g->fd);
    if (g->spare_fd >= 0)
        close(g->spare_fd);
    close_unadopted_connections(g->loop->io, l);
}
