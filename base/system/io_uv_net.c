/* Implements listening sockets, which accept the connections that io_uv_sock.c then reads and writes. This
 * file also converts addresses, and lets a loop wait in libuv. */
#include "base/system/io_uv_net.h"
#include "base/text/ip.h"
#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

enum { BACKLOG = 1024, ACCEPTS_PER_TURN = 64, ACCEPT_PAUSE_MS = 100 };

/* A listening socket. spare_fd is a descriptor that is held in reserve. When descriptors run out, it is
 * closed to make room for accepting a connection and refusing that connection. Otherwise the listener would
 * stay readable, and the loop would spin. */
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
    /* This only ends the wait, and the loop runs its own timers afterwards. libuv may call this just before
     * it waits, and without uv_stop() that wait would then have no time limit. */
    uv_stop(timer->loop);
}

void net_make_wakeable(struct loop *loop)
{
    if (!system_wakeup_open(&loop->wakeup))
        start_failed("an event loop", errno);

    const int error = -uv_poll_init(&loop->uv, &loop->wake_poll, loop->wakeup.read_fd);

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
    loop->must_poll = false;
    if (until == 0) {
        (void)uv_run(&loop->uv, UV_RUN_NOWAIT);
        return;
    }
    uv_update_time(&loop->uv);
    if (until != INT64_MAX) {
        const int64_t left_ms = divide_rounding_up(max(until - loop->now, 0), NS_PER_MS);

        ASSERT(uv_timer_start(&loop->wake_timer, on_wait_timeout, (uint64_t)left_ms, 0) == 0);
    }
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
    if (events)
        ASSERT(uv_poll_start(poll, events, on_event) == 0);
    else
        ASSERT(uv_poll_stop(poll) == 0);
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
    struct listening *listening = container_of(timer, struct listening, pause);

    if (listening->spare_fd < 0)
        listening->spare_fd = open_spare_fd();
    poll_set(&listening->poll, UV_READABLE, on_connection);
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

/* Handles a connection that can't be accepted, because descriptors or the kernel's memory have run out.
 * Refuses the connection with the help of the spare descriptor. If that fails too, the listener pauses. */
static void accept_failed(struct listening *listening, int error)
{
    connection_refused_log(listening->loop, error);
    if (listening->spare_fd >= 0) {
        close(listening->spare_fd);
        int fd = socket_accept(listening->fd, NULL, NULL);
        if (fd >= 0)
            close(fd);
        listening->spare_fd = open_spare_fd();
        if (fd >= 0 && listening->spare_fd >= 0)
            return;
    }
    poll_set(&listening->poll, 0, NULL);
    timer_set(listening->loop, &listening->pause, listening->loop->now + ACCEPT_PAUSE_MS * NS_PER_MS);
}

static void on_connection(uv_poll_t *poll, int status, int events)
{
    struct listening *listening = container_of(poll, struct listening, poll);
    const int accepts = listening->owner->waits_for_data ? 1 : ACCEPTS_PER_TURN;
    struct sockaddr_storage ss;

    step_begin(listening->loop);
    for (int i = 0; i < accepts && !listening->closing; i++) {
        socklen_t len = sizeof(ss);
        int fd = socket_accept(listening->fd, (struct sockaddr *)&ss, &len);
        if (fd >= 0) {
            struct addr peer = addr_from_native(&ss);
            listening->owner->arrived(listening->owner, ticket_add(listening->loop->io, listening->owner, fd),
                                      &peer);
        } else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
            accept_failed(listening, errno);
            return;
        } else if (errno == EAGAIN) {
            return;
        } /* otherwise the connection was closed before it was accepted */
    }
}

/* Sets SO_SNDBUF or SO_RCVBUF, unless `bytes` leaves the size to the kernel. */
static bool set_buffer_size(int fd, int option, int32_t bytes)
{
    return bytes <= 0 || setsockopt(fd, SOL_SOCKET, option, &bytes, sizeof(bytes)) == 0;
}

/* Lets an IPv6 socket accept IPv4 too, lets a restarted node bind its port at once, and sets the buffer
 * sizes, which accepted connections inherit. */
static bool set_listener_options(int fd, int family, const struct listener *l)
{
    const int on = 1;
    const int off = 0;

    if (family == AF_INET6 && setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof(off)) != 0)
        return false;
    return setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
           set_buffer_size(fd, SO_SNDBUF, l->send_bytes) && set_buffer_size(fd, SO_RCVBUF, l->receive_bytes);
}

/* Returns a socket that listens at `at`, or -1 with errno. Without IPv6, the wildcard address falls back to
 * IPv4. */
static int open_listening_socket(const struct listener *l, struct addr *at)
{
    struct sockaddr_storage ss;
    socklen_t len = addr_to_native(at, &ss);
    const int fd = system_open_socket(ss.ss_family, SOCK_STREAM, true);

    if (fd < 0 && errno == EAFNOSUPPORT && memcmp(at->ip, (uint8_t[16]){0}, 16) == 0) {
        at->ip[10] = at->ip[11] = 0xff;
        return open_listening_socket(l, at);
    }
    if (fd < 0)
        return -1;
    if (!set_listener_options(fd, ss.ss_family, l) || bind(fd, (struct sockaddr *)&ss, len) != 0 ||
        listen(fd, BACKLOG) != 0 || getsockname(fd, (struct sockaddr *)&ss, &len) != 0) {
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

static enum err err_of_listening(int error)
{
    switch (error) {
    case EADDRINUSE:
        return E_BUSY;
    case EADDRNOTAVAIL: /* The address isn't one of this machine. */
        return E_NOENT;
    default:
        return err_of_errno(error);
    }
}

enum err sock_listen(struct loop *loop, struct listener *l, struct addr *at)
{
    ASSERT(loop == loop_current() && loop->kind != LOOP_DISK);
    int fd = open_listening_socket(l, at);
    if (fd < 0)
        return err_of_listening(errno);
    struct listening *listening = heap_alloc(loop->io->heap, sizeof(*listening));
    int error = -uv_poll_init(&loop->uv, &listening->poll, fd);
    if (error) {
        heap_free(loop->io->heap, listening);
        close(fd);
        return error == ENOSPC ? E_FILES : err_of_errno(error); /* ENOSPC: fs.epoll.max_user_watches */
    }
    listening->owner = l;
    listening->loop = loop;
    listening->fd = fd;
    listening->spare_fd = open_spare_fd();
    listening->pause.fire = on_pause_end;
    poll_set(&listening->poll, UV_READABLE, on_connection);
    list_add(&loop->listeners, &listening->link);
    l->impl = listening;
    return E_OK;
}

static void on_poll_closed(uv_handle_t *handle)
{
    struct listening *listening = container_of((uv_poll_t *)(void *)handle, struct listening, poll);

    heap_free(listening->loop->io->heap, listening);
}

void listener_close(struct listener *l)
{
    struct listening *listening = l->impl;

    ASSERT(listening && listening->loop == loop_current());
    l->impl = NULL;
    list_remove(&listening->link);
    listening->closing = true;
    timer_stop(&listening->pause);
    poll_close(&listening->poll, on_poll_closed);
    close(listening->fd);
    if (listening->spare_fd >= 0)
        close(listening->spare_fd);
    close_unadopted_connections(listening->loop->io, l);
}
