/* Implements connections. A read goes straight into the memory of the socket's owner. Writes wait until the
 * end of the loop's turn, so that responses that were created together are sent together.
 *
 *   dialling ──connected──► open ──sock_close()──► closing ──all sent──► ending ──► closed()
 *       └────── refused, reset, ended by the peer, closed twice ───────────┘
 *
 * 1. A connection is polled only for the events that it waits for (update_poll_events()).
 * 2. A connection is on loop->unsent while it has something to write, unless the kernel takes no more
 *    (`blocked`).
 * 3. Only net_flush() calls closed() and done(), at the end of the loop's turn. */
#include "base/system/io_uv_net.h"
#include <errno.h>
#include <netinet/tcp.h>
#include <sys/uio.h>
#include <unistd.h>

/* One connection reads and writes only so much in a turn, so that it can't starve the loop's other work. */
enum { READ_BYTES_PER_TURN = 512 * 1024, WRITE_BYTES_PER_TURN = 1024 * 1024 };
enum { IOV_AT_ONCE = 64 };
/* A range of a file of up to COPIED_RANGE_MAX bytes is copied, and sent together with the bytes around it.
 * With sendfile() such a response would take three system calls and two TCP segments, and the second segment
 * would wake the receiver again. */
enum { COPIED_RANGE_MAX = 16 * 1024, COPIED_BYTES_MAX = 64 * 1024 };
enum { LINGER_BYTES = 1024 * 1024 }; /* the most that close_gracefully() reads */

enum { WATCH_NS = 5 * NS_PER_S }; /* how often the connections that can't send are checked for a dead peer */

struct conn {
    struct sock *sock;
    struct loop *loop;
    uv_poll_t poll;
    struct list link;         /* loop->conns */
    struct list pending;      /* loop->unsent or loop->ending */
    struct out *head, **tail; /* the queue of outputs to send */
    struct out *late;         /* the outputs that were queued after sock_close(), which are only canceled */
    int part;                 /* index of the next part of `head` to send */
    size_t off;               /* bytes of that part that are already sent */
    int fd;                   /* -1 if no socket could be opened; there is no poll handle then */
    int events;               /* the events that are polled for */
    bool dialling;
    bool paused;  /* The owner has no buffer to read into. */
    bool blocked; /* The kernel takes no more bytes for now. */
    bool closing, ending;
    enum err why; /* what closed() will report */
};

static void on_event(uv_poll_t *poll, int status, int events);

static int awaited_events(const struct conn *c)
{
    int events = 0;

    if (c->dialling)
        return UV_WRITABLE;
    if (!c->paused && !c->closing)
        events |= UV_READABLE;
    if (c->blocked)
        events |= UV_WRITABLE;
    return events;
}

static void update_poll_events(struct conn *c)
{
    const int want = awaited_events(c);

    if (c->ending || want == c->events)
        return;
    c->events = want;
    poll_set(&c->poll, want, on_event);
}

/* Has net_flush() close the connection, at the end of this turn or of the next one. The first reason
 * counts. */
static void schedule_conn_close(struct conn *c, enum err why)
{
    if (c->ending)
        return;
    c->ending = true;
    c->why = why;
    list_remove(&c->pending);
    list_add(&c->loop->ending, &c->pending);
}

static void on_closed(uv_handle_t *handle)
{
    struct conn *c = container_of((uv_poll_t *)(void *)handle, struct conn, poll);

    heap_free(c->loop->io->heap, c);
}

static struct out *pop_output(struct conn *c)
{
    struct out *o = c->head;

    c->head = o->next;
    if (!c->head)
        c->tail = &c->head;
    c->part = 0;
    c->off = 0;
    return o;
}

/* Ends the sending direction, and then reads and drops what the peer has sent. With unread bytes, close()
 * would reset the connection, and the peer could lose the last bytes that were sent to it. */
static void close_gracefully(int fd)
{
    char unread[4096];
    ssize_t left = LINGER_BYTES;
    ssize_t n = 1;

    if (shutdown(fd, SHUT_WR) != 0)
        return;
    while (left > 0 && n > 0) {
        n = recv(fd, unread, sizeof(unread), MSG_DONTWAIT);
        left -= n;
    }
}

static void cancel_next_output(struct conn *c)
{
    struct out *o = c->head;

    if (o) {
        o = pop_output(c);
    } else {
        o = c->late;
        c->late = o->next;
    }
    o->done(o, E_CANCELED);
}

/* Cancels the unsent outputs, closes the socket, and calls the owner's closed(). The close is graceful only
 * if the owner has asked for it with sock_close(), and everything has been sent. */
static void close_conn_and_notify(struct conn *c)
{
    struct sock *s = c->sock;
    bool gracefully = c->closing && !c->head && c->why == E_CANCELED;

    c->ending = true;
    list_remove(&c->pending);
    list_remove(&c->link);
    while (c->head || c->late)
        cancel_next_output(c);
    enum err why = c->why;
    if (gracefully)
        close_gracefully(c->fd);
    if (c->fd >= 0) {
        poll_close(&c->poll, on_closed);
        close(c->fd);
    } else {
        heap_free(c->loop->io->heap, c);
    }
    s->impl = NULL;
    s->ops->closed(s, why);
}

static enum err close_reason_of_errno(int error)
{
    switch (error) {
    case ECONNREFUSED:
        return E_REFUSED;
    case ETIMEDOUT:
    case EHOSTUNREACH:
    case ENETUNREACH:
        return E_TIMEOUT;
    default:
        return E_RESET;
    }
}

/* Reads until the socket is empty, the owner has no buffer, or this turn's budget is used up. */
static void on_readable(struct conn *c)
{
    struct sock *s = c->sock;
    size_t budget = READ_BYTES_PER_TURN;

    while (!c->closing && !c->ending && budget > 0) {
        struct slice buffer = s->ops->get_buffer(s);
        if (c->closing || c->ending) /* get_buffer() may have closed the socket. */
            return;
        if (buffer.len == 0) {
            c->paused = true;
            return;
        }
        size_t want = min(buffer.len, budget);
        ssize_t n = socket_receive(c->fd, buffer.p, want, c->loop->step_from, &s->arrived_at);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0 && errno == EAGAIN)
            return;
        if (n <= 0) {
            schedule_conn_close(c, n == 0 ? E_EOF : close_reason_of_errno(errno));
            return;
        }
        s->ops->received(s, (size_t)n);
        step_end(c->loop, (const void *)s->ops->received);
        budget -= (size_t)n;
        if ((size_t)n < want)
            return; /* nothing more to read for now */
    }
}

static void schedule_write(struct conn *c)
{
    if (c->head && !c->dialling && !c->blocked && !c->ending && list_empty(&c->pending))
        list_add(&c->loop->unsent, &c->pending);
}

static void handle_poll_events(struct conn *c, int status, int events)
{
    int error = 0;
    socklen_t len = sizeof(error);

    /* SO_ERROR tells why the connection has failed, or whether connecting has succeeded. */
    if (status < 0 || c->dialling) {
        if (getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &error, &len) != 0)
            error = errno;
        if (status < 0 || error) {
            schedule_conn_close(c, close_reason_of_errno(error));
            return;
        }
        c->dialling = false;
        c->sock->ops->open(c->sock);
    }
    if (events & UV_WRITABLE)
        c->blocked = false;
    if (events & UV_READABLE)
        on_readable(c);
    schedule_write(c);
    update_poll_events(c);
}

static void on_event(uv_poll_t *poll, int status, int events)
{
    struct conn *c = container_of(poll, struct conn, poll);

    if (c->ending)
        return;
    loop_mark_awake(c->loop);
    c->loop->must_poll |= c->loop->is_unwatched;
    step_begin(c->loop);
    handle_poll_events(c, status, events);
    step_end(c->loop, (const void *)handle_poll_events);
}

/* Removes completely sent outputs from the queue and calls their done(), which may send more or close the
 * socket. */
static void complete_sent_outputs(struct conn *c)
{
    while (c->head) {
        while (c->part < c->head->n && c->off == part_len(&c->head->v[c->part])) {
            c->part++;
            c->off = 0;
        }
        if (c->part < c->head->n)
            return;
        struct out *o = pop_output(c);
        o->done(o, E_OK);
    }
}

/* Notes that the kernel has accepted `n` more bytes, which may complete several outputs. */
static void advance_send_position(struct conn *c, size_t n)
{
    c->sock->sent += (int64_t)n;
    while (n > 0) {
        const size_t left = part_len(&c->head->v[c->part]) - c->off;
        const size_t take = min(n, left);

        c->off += take;
        n -= take;
        complete_sent_outputs(c);
    }
}

/* The pieces of one sendmsg(). */
struct gathered {
    struct iovec iov[IOV_AT_ONCE];
    size_t n, len;                    /* the entries of `iov`, and their bytes */
    bool more;                        /* A further part follows, which isn't among the pieces. */
    size_t copied;                    /* the bytes of `copies` that are in use */
    uint8_t copies[COPIED_BYTES_MAX]; /* the small ranges of files */
};

/* Adds a part, from its byte `off` on, to the pieces. Returns false if the part has to wait for the next
 * system call. */
static bool gather_part(struct gathered *g, const struct part *p, size_t off)
{
    size_t len = part_len(p) - off;
    uint8_t *copy = g->copies + g->copied;

    if (len == 0)
        return true;
    if (g->n == IOV_AT_ONCE)
        return false;
    if (p->file) {
        if (len > COPIED_RANGE_MAX || len > sizeof(g->copies) - g->copied ||
            pread(p->file->fd, copy, len, p->at + (off_t)off) != (ssize_t)len)
            return false;
        g->copied += len;
    }
    g->iov[g->n++] = (struct iovec){.iov_base = p->file ? copy : p->mem.p + off, .iov_len = len};
    g->len += len;
    return true;
}

static void gather_next_parts(const struct conn *c, struct gathered *g)
{
    size_t off = c->off;
    int part = c->part;

    g->n = g->len = g->copied = 0;
    g->more = false;
    for (const struct out *o = c->head; o && !g->more; o = o->next, part = 0)
        for (; part < o->n && !g->more; part++, off = 0)
            g->more = !gather_part(g, &o->v[part], off);
}

static ssize_t send_file_part(const struct conn *c)
{
    const struct part *p = &c->head->v[c->part];
    off_t at = p->at + (off_t)c->off;
    size_t left = p->len - c->off;
    ssize_t n = socket_send_file(c->fd, p->file->fd, at, min(left, WRITE_BYTES_PER_TURN));

    if (n == 0)
        errno = EIO; /* the file is shorter than the range to send */
    return n == 0 ? -1 : n;
}

/* Sends the next pieces with one system call, and returns the same as send(). *all tells whether the kernel
 * may take more right away. */
static ssize_t write_next(struct conn *c, bool *all)
{
    struct gathered g;

    gather_next_parts(c, &g);
    *all = true;
    if (g.n == 0) /* The next part is a range of a file that wasn't copied. */
        return send_file_part(c);

    const ssize_t n = socket_send(c->fd, &(struct msghdr){.msg_iov = g.iov, .msg_iovlen = g.n}, g.more);

    *all = n >= 0 && (size_t)n == g.len;
    return n;
}

static void schedule_dead_peer_check(struct loop *loop);

/* Checks the connections that can't send, and does so again later while any of them is left. */
static void close_conns_of_dead_peers(struct timer *timer)
{
    struct loop *loop = container_of(timer, struct loop, watch);

    loop->watching = false;
    list_each (it, &loop->conns) {
        struct conn *c = container_of(it, struct conn, link);

        if (!c->blocked || c->ending)
            continue;
        if (socket_peer_is_dead(c->fd))
            schedule_conn_close(c, E_TIMEOUT);
        else
            schedule_dead_peer_check(loop);
    }
}

static void schedule_dead_peer_check(struct loop *loop)
{
    if (loop->watching)
        return;
    loop->watching = true;
    loop->watch.fire = close_conns_of_dead_peers;
    timer_set(loop, &loop->watch, loop_now(loop) + WATCH_NS);
}

/* Sends the connection's outputs until the kernel takes no more, or this turn's budget is used up. */
static void conn_write(struct conn *c)
{
    ssize_t budget = WRITE_BYTES_PER_TURN;

    complete_sent_outputs(c);
    while (c->head && !c->ending && !c->blocked && budget > 0) {
        bool all;
        ssize_t n = write_next(c, &all);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0 && errno != EAGAIN) {
            schedule_conn_close(c, close_reason_of_errno(errno));
            return;
        }
        c->blocked = n < 0 || !all;
        budget -= n;
        if (n > 0)
            advance_send_position(c, (size_t)n);
    }
    if (c->closing && !c->head)
        schedule_conn_close(c, E_CANCELED);
    if (c->blocked)
        schedule_dead_peer_check(c->loop);
    schedule_write(c);
    update_poll_events(c);
}

void net_flush(struct loop *loop)
{
    struct list now;
    struct conn *c;

    list_init(&now);
    list_take(&now, &loop->unsent);
    while ((c = list_first(&now, struct conn, pending))) {
        list_remove(&c->pending);
        conn_write(c);
        step_end(loop, (const void *)conn_write);
    }
    list_take(&now, &loop->ending);
    while ((c = list_first(&now, struct conn, pending))) {
        close_conn_and_notify(c);
        step_end(loop, (const void *)close_conn_and_notify);
    }
}

bool net_has_pending_work(const struct loop *loop)
{
    return !list_empty(&loop->unsent) || !list_empty(&loop->ending);
}

static struct conn *conn_new(struct loop *loop, struct sock *s, const struct sock_ops *ops, int fd)
{
    struct conn *c = heap_alloc(loop->io->heap, sizeof(*c));

    ASSERT(loop == loop_current() && loop->kind != LOOP_DISK);
    c->sock = s;
    c->loop = loop;
    c->fd = fd;
    c->tail = &c->head;
    c->dialling = true; /* an adopted connection is writable at once, which calls open() too */
    list_init(&c->pending);
    list_add(&loop->conns, &c->link);
    *s = (struct sock){.impl = c, .loop = loop, .ops = ops};
    if (fd < 0)
        return c;
    int error = uv_poll_init(&loop->uv, &c->poll, fd);
    if (error) { /* the kernel has no memory, or fs.epoll.max_user_watches is reached */
        connection_refused_log(loop, -error);
        close(fd);
        c->fd = -1;
        return c;
    }
    socket_set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    socket_set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    socket_set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, KEEP_INTERVAL_S);
    socket_set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, KEEP_COUNT);
    socket_set_system_options(fd);
    return c;
}

void sock_adopt(struct loop *loop, struct sock *s, const struct sock_ops *ops, int ticket)
{
    int fd = ticket_take(loop->io, ticket);
    struct conn *c = conn_new(loop, s, ops, fd);
    struct sockaddr_storage ss;
    socklen_t len = sizeof(ss);

    if (c->fd < 0)
        schedule_conn_close(c, fd < 0 ? E_CANCELED : E_RESET);
    else if (getpeername(fd, (struct sockaddr *)&ss, &len) == 0)
        socket_disable_local_pacing(fd, &ss);
    update_poll_events(c);
}

void sock_dial(struct loop *loop, struct sock *s, const struct sock_ops *ops, const struct addr *to)
{
    struct sockaddr_storage ss;
    socklen_t len = addr_to_native(to, &ss);
    int fd = system_open_socket(ss.ss_family, SOCK_STREAM, true);
    struct conn *c = conn_new(loop, s, ops, fd);

    if (c->fd >= 0)
        socket_disable_local_pacing(fd, &ss);
    if (c->fd < 0)
        schedule_conn_close(c, E_RESET);
    else if (connect(fd, (struct sockaddr *)&ss, len) != 0 && errno != EINPROGRESS)
        schedule_conn_close(c, close_reason_of_errno(errno));
    update_poll_events(c);
}

static struct conn *conn_of(const struct sock *s)
{
    struct conn *c = s->impl;

    ASSERT(c && c->loop == loop_current());
    return c;
}

bool sock_release(struct sock *s, int *ticket)
{
    struct conn *c = conn_of(s);

    if (c->head || c->dialling || c->closing || c->ending)
        return false;
    list_remove(&c->pending);
    list_remove(&c->link);
    poll_close(&c->poll, on_closed);
    s->impl = NULL;
    *ticket = ticket_add(c->loop->io, NULL, c->fd);
    return true;
}

void sock_send(struct sock *s, struct out *out)
{
    struct conn *c = conn_of(s);

    if (c->closing) {
        out->next = c->late;
        c->late = out;
        return;
    }
    out->next = NULL;
    *c->tail = out;
    c->tail = &out->next;
    schedule_write(c);
}

void sock_resume_reading(struct sock *s)
{
    struct conn *c = conn_of(s);

    c->paused = false;
    update_poll_events(c);
}

void sock_close(struct sock *s)
{
    struct conn *c = conn_of(s);

    if (c->closing || !c->head || c->dialling)
        schedule_conn_close(c, E_CANCELED);
    c->closing = true;
    update_poll_events(c);
}

void sock_reset(struct sock *s)
{
    struct conn *c = conn_of(s);
    const struct linger at_once = {.l_onoff = 1};

    (void)setsockopt(c->fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
    c->closing = false; /* otherwise a FIN would precede the reset */
    schedule_conn_close(c, E_CANCELED);
}

void conns_close_all(struct loop *loop)
{
    list_each (it, &loop->conns)
        schedule_conn_close(container_of(it, struct conn, link), E_CANCELED);
}
