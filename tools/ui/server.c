/*   READING_HEAD ──► READING_BODY ──► RUNNING ──► SENDING ──► SENT ──► CLOSED
 *        └──── a file or a refusal ──────┼───────────┘                   ▲
 *                                        └──► STOPPING ──────────────────┘
 *
 * When the client closes the connection, RUNNING becomes STOPPING, and the states without a child become CLOSED.
 *
 * 1. A connection has a child in RUNNING and STOPPING only. Meanwhile only the child writes to the socket.
 * 2. Sockets block, for the child's sake. The server uses MSG_DONTWAIT, and never waits for a client.
 * 3. At most COMMANDS_MAX connections have a command, which needs the secret. Beyond CONNS_MAX, the oldest connection without a command
 *    is closed. So other users of the machine can neither use up the connections nor end a command. */
#include "tools/ui/server.h"
#include "base/check.h"
#include "base/json.h"
#include "net/http/server.h"
#include "tools/roll/processes.h"
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { CONNS_MAX = 128, COMMANDS_MAX = 32 };
enum { HEAD_MAX = 64 << 10 }; /* browsers also send the cookies of all other servers on this host */
enum { READ_MAX = 64 << 10, STDERR_MAX = 16 << 10 };
enum { STOP_TIMEOUT_S = 10, DEFER_ACCEPT_S = 30, POLL_MS = 1000 };

/* The page can run only its own files, can't turn text into HTML, talks only to this server, and can't be embedded in another page. */
static const char HEADERS[] =
    "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; "
    "img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'\r\n"
    "Cross-Origin-Opener-Policy: same-origin\r\n"
    "Cross-Origin-Resource-Policy: same-origin\r\n"
    "X-Content-Type-Options: nosniff\r\n"
    "Referrer-Policy: same-origin\r\n"
    "Cache-Control: no-store\r\n"
    "Allow: GET, POST\r\n"
    "Connection: close\r\n";

struct conn {
    struct list link;
    enum { READING_HEAD, READING_BODY, RUNNING, STOPPING, SENDING, SENT, CLOSED } state;
    int socket;
    struct bytes in, out;
    size_t head_len, sent; /* of `in` and of `out` */
    struct arena arena;
    struct ui_response response;
    pid_t child;
    int stderr_pipe; /* ends when the child ends; -1: there is no child */
    struct bytes stderr_text;
    time_t kill_at_s; /* in STOPPING */
};

struct ui_server {
    struct heap *heap;
    const struct ui_options *options;
    int listener, signals; /* both are -1 while the server shuts down */
    struct list conns;     /* the oldest first */
    int n_conns;
};

static time_t monotonic_s(void)
{
    struct timespec now;

    ASSERT(clock_gettime(CLOCK_MONOTONIC, &now) == 0);
    return now.tv_sec;
}

static void close_descriptor(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

static bool has_command(const struct conn *c)
{
    return c->response.argv.n > 0 && c->state != SENT;
}

/* A child gets SIGTERM first, so that a persistent query ends its transaction. */
static void disconnect(struct conn *c)
{
    if (c->state == RUNNING) {
        shutdown(c->socket, SHUT_RDWR); /* the child may be blocked in a write */
        process_signal(c->child, SIGTERM);
        c->kill_at_s = monotonic_s() + STOP_TIMEOUT_S;
        c->state = STOPPING;
    } else if (c->state != STOPPING) {
        c->state = CLOSED;
    }
    close_descriptor(&c->socket);
}

/* ---- the response ---- */

static void add_response_head(struct conn *c)
{
    const struct ui_response *r = &c->response;

    bytes_printf(&c->out, "HTTP/1.1 %d %s\r\nContent-Type: %s; charset=utf-8\r\n%s\r\n", r->status,
                 http_reason_phrase(r->status), r->type, HEADERS);
}

static void respond(struct conn *c, struct ui_response response)
{
    c->response = response;
    add_response_head(c);
    bytes_add(&c->out, response.text.p, response.text.len);
    c->state = SENDING;
}

/* Returns true if all of c->out has been sent. */
static bool send_output(struct conn *c)
{
    const ssize_t n = send(c->socket, c->out.p + c->sent, c->out.len - c->sent, MSG_DONTWAIT | MSG_NOSIGNAL);

    if (n > 0)
        c->sent += (size_t)n;
    else if (errno != EAGAIN)
        disconnect(c);
    return c->sent == c->out.len;
}

/* ---- the command ---- */

static void finish_command(struct conn *c, int exit_code)
{
    struct json j = {.out = &c->out};

    close_descriptor(&c->stderr_pipe);
    bytes_printf(&c->out, "\n"); /* the child may have died in the middle of a line */
    json_open(&j, NULL, '{');
    json_int(&j, "exit", exit_code);
    json_text(&j, "stderr", c->stderr_text.len ? bytes_slice(&c->stderr_text) : SLICE(""));
    json_close(&j, '}');
    bytes_printf(&c->out, "\n");
    c->state = c->state == STOPPING ? CLOSED : SENDING;
}

/* The input is a file in memory, which other users can't read. Returns 0 or an errno. */
static int start_child(struct conn *c, struct slice input)
{
    int file = memfd_create("request", MFD_CLOEXEC), ends[2] = {-1, -1}, error;

    errno = file < 0 ? errno : ENOMEM; /* a short write sets no errno */
    if (file < 0 || pwrite(file, input.p, input.len, 0) != (ssize_t)input.len || pipe2(ends, O_CLOEXEC) != 0)
        error = errno;
    else
        error = process_start_self(c->response.argv.v, (int[]){file, c->socket, ends[1]}, &c->child);
    close_descriptor(&file);
    close_descriptor(&ends[1]);
    c->stderr_pipe = ends[0];
    return error;
}

static void start_command(struct conn *c)
{
    add_response_head(c);
    if (!send_output(c)) { /* the head fits into the empty buffer of any live socket */
        disconnect(c);
        return;
    }
    const int error = start_child(c, slice_of(c->in.p + c->head_len, (size_t)c->response.input_len));

    bytes_drop(&c->in);
    c->state = RUNNING;
    if (error) {
        bytes_printf(&c->stderr_text, "weir: a process can't be started: %s\n", strerror(error));
        finish_command(c, PROCESS_NOT_RUN);
    }
}

/* Keeps the end of stderr, because the last message says why a command has failed. */
static void read_child_stderr(struct conn *c)
{
    struct bytes *text = &c->stderr_text;
    uint8_t buffer[STDERR_MAX];
    const ssize_t n = read(c->stderr_pipe, buffer, sizeof(buffer));

    if (n <= 0) {
        finish_command(c, process_wait(c->child));
        return;
    }
    bytes_add(text, buffer, (size_t)n);
    if (text->len > STDERR_MAX) {
        memmove(text->p, text->p + text->len - STDERR_MAX, STDERR_MAX);
        text->len = STDERR_MAX;
    }
}

/* ---- the request ---- */

static int count_commands(const struct ui_server *s)
{
    int n = 0;

    list_each (it, &s->conns)
        n += has_command(container_of(it, struct conn, link));
    return n;
}

static void read_head(struct ui_server *s, struct conn *c)
{
    c->head_len = http_head_length(bytes_slice(&c->in));
    if (c->head_len == 0) {
        if (c->in.len >= HEAD_MAX)
            respond(c, ui_refusal(400, "The headers of the request are too long."));
        return;
    }
    c->response = ui_route(s->options, slice_of(c->in.p, c->head_len), &c->arena);
    if (!has_command(c))
        respond(c, c->response);
    else if (count_commands(s) > COMMANDS_MAX)
        respond(c, ui_refusal(503, "Too many queries are running. Stop one, and try again."));
    else
        c->state = READING_BODY;
}

/* Reads in every state, and drops what it doesn't need. Closing a socket with unread bytes would discard the response. */
static void read_socket(struct ui_server *s, struct conn *c)
{
    uint8_t buffer[READ_MAX];
    const ssize_t n = recv(c->socket, buffer, sizeof(buffer), MSG_DONTWAIT);

    if (n == 0 || (n < 0 && errno != EAGAIN))
        disconnect(c);
    if (n <= 0 || (c->state != READING_HEAD && c->state != READING_BODY))
        return;
    bytes_add(&c->in, buffer, (size_t)n);
    if (c->state == READING_HEAD)
        read_head(s, c);
    if (c->state == READING_BODY && c->in.len - c->head_len >= (size_t)c->response.input_len)
        start_command(c);
}

/* ---- connections ---- */

static void free_conn(struct ui_server *s, struct conn *c)
{
    ASSERT(c->stderr_pipe < 0);
    close_descriptor(&c->socket);
    list_remove(&c->link);
    s->n_conns--;
    bytes_drop(&c->in);
    bytes_drop(&c->out);
    bytes_drop(&c->stderr_text);
    arena_drop(&c->arena);
    heap_free(s->heap, c);
}

static void accept_conn(struct ui_server *s)
{
    const int fd = accept4(s->listener, NULL, NULL, SOCK_CLOEXEC);

    if (fd < 0)
        return;
    list_each_safe (it, &s->conns)
        if (s->n_conns == CONNS_MAX && !has_command(container_of(it, struct conn, link)))
            free_conn(s, container_of(it, struct conn, link));

    struct conn *c = heap_alloc(s->heap, sizeof(*c));
    *c = (struct conn){.state = READING_HEAD, .socket = fd, .stderr_pipe = -1};
    bytes_init(&c->in, s->heap);
    bytes_init(&c->out, s->heap);
    bytes_init(&c->stderr_text, s->heap);
    arena_init(&c->arena, s->heap, SIZE_MAX);
    list_add(&s->conns, &c->link);
    s->n_conns++;
}

static void serve_conn(struct ui_server *s, struct conn *c, bool socket_is_ready, bool stderr_is_ready)
{
    if (socket_is_ready)
        read_socket(s, c);
    if (stderr_is_ready)
        read_child_stderr(c);
    if (c->state == SENDING && send_output(c)) {
        shutdown(c->socket, SHUT_WR);
        c->state = SENT;
    }
    if (s->listener < 0)
        disconnect(c);
    if (c->state == STOPPING && monotonic_s() >= c->kill_at_s)
        process_signal(c->child, SIGKILL);
    if (c->state == CLOSED)
        free_conn(s, c);
}

/* ---- the server ---- */

static void begin_shutdown(struct ui_server *s)
{
    struct signalfd_siginfo info;

    ASSERT(read(s->signals, &info, sizeof(info)) == sizeof(info));
    close_descriptor(&s->signals);
    close_descriptor(&s->listener);
}

void ui_server_run(struct ui_server *s)
{
    while (s->listener >= 0 || s->n_conns > 0) {
        struct pollfd fds[2 + 2 * CONNS_MAX] = {{s->signals, POLLIN, 0}, {s->listener, POLLIN, 0}};
        struct pollfd *next = fds + 2;

        list_each (it, &s->conns) {
            const struct conn *c = container_of(it, struct conn, link);

            *next++ = (struct pollfd){c->socket, c->state == SENDING ? POLLIN | POLLOUT : POLLIN, 0};
            *next++ = (struct pollfd){c->stderr_pipe, POLLIN, 0};
        }
        if (poll(fds, (nfds_t)(next - fds), POLL_MS) < 0)
            continue;
        if (fds[0].revents)
            begin_shutdown(s);
        next = fds + 2;
        list_each_safe (it, &s->conns) {
            serve_conn(s, container_of(it, struct conn, link), next[0].revents, next[1].revents);
            next += 2;
        }
        if (fds[1].revents)
            accept_conn(s);
    }
}

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/* Unless `host` is an IP address, the family is AF_UNSPEC, which socket() refuses. */
static union address make_address(const char *host, uint16_t port)
{
    union address at = {.v6 = {0}};

    if (inet_pton(AF_INET, host, &at.v4.sin_addr) == 1) {
        at.v4.sin_family = AF_INET;
        at.v4.sin_port = htons(port);
    } else if (inet_pton(AF_INET6, host, &at.v6.sin6_addr) == 1) {
        at.v6.sin6_family = AF_INET6;
        at.v6.sin6_port = htons(port);
    }
    return at;
}

/* With TCP_DEFER_ACCEPT a connection arrives together with its request, so a flood of connections can't displace it before it is read. */
static bool listen_on(int fd, union address at, uint16_t *port)
{
    socklen_t len = sizeof(at);

    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_DEFER_ACCEPT, &(int){DEFER_ACCEPT_S}, sizeof(int));
    if (bind(fd, &at.any, len) != 0 || listen(fd, SOMAXCONN) != 0 || getsockname(fd, &at.any, &len) != 0)
        return false;
    *port = ntohs(at.any.sa_family == AF_INET ? at.v4.sin_port : at.v6.sin6_port);
    return true;
}

struct ui_server *ui_server_new(struct heap *heap, const struct ui_options *options, uint16_t *port)
{
    struct ui_server *s = heap_alloc(heap, sizeof(*s));
    const union address at = make_address(options->host, *port);
    sigset_t stop;

    sigemptyset(&stop);
    sigaddset(&stop, SIGINT);
    sigaddset(&stop, SIGTERM);
    ASSERT(sigprocmask(SIG_BLOCK, &stop, NULL) == 0);
    ASSERT(signal(SIGCHLD, SIG_DFL) != SIG_ERR); /* an inherited SIG_IGN would discard exit codes */
    *s = (struct ui_server){.heap = heap,
                            .options = options,
                            .listener =
                                socket(at.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0),
                            .signals = signalfd(-1, &stop, SFD_CLOEXEC)};
    list_init(&s->conns);
    if (s->listener >= 0 && s->signals >= 0 && listen_on(s->listener, at, port))
        return s;

    const int error = errno;
    ui_server_drop(s);
    errno = error;
    return NULL;
}

void ui_server_drop(struct ui_server *s)
{
    ASSERT(s->n_conns == 0);
    close_descriptor(&s->listener);
    close_descriptor(&s->signals);
    heap_free(s->heap, s);
}
