#include "http_caller.h"
#include "base/check.h"
#include <stdlib.h>

static const int64_t TIMEOUT_NS = 15 * NS_PER_S;

static void wait_for_event(struct http_caller *c)
{
    c->is_waiting = true;
    fiber_leave(&c->caller.fibers);
    c->is_waiting = false;
}

static void wake(struct http_caller *c)
{
    if (c->is_waiting)
        timer_set(c->caller.loop, &c->caller.timer, loop_now(c->caller.loop));
    c->is_waiting = false;
}

static void on_open(struct sock *s)
{
    (void)s;
}

static struct slice get_buffer(struct sock *s)
{
    struct http_caller *c = container_of(s, struct http_caller, sock);

    return slice_of(c->buffer, sizeof(c->buffer));
}

static void on_received(struct sock *s, size_t len)
{
    struct http_caller *c = container_of(s, struct http_caller, sock);

    bytes_add(&c->response, c->buffer, len);
    wake(c);
}

static void on_closed(struct sock *s, enum err why)
{
    struct http_caller *c = container_of(s, struct http_caller, sock);

    c->node = 0;
    timer_stop(&c->timeout);
    wake(c);
}

static void on_sent(struct out *out, enum err err)
{
    out->n = 0;
    wake(container_of(out, struct http_caller, out));
}

static void close_at_once(struct timer *t)
{
    struct http_caller *c = container_of(t, struct http_caller, timeout);

    sock_close(&c->sock);
    sock_close(&c->sock);
}

static void connect_to(struct http_caller *c, int node)
{
    static const struct sock_ops ops = {on_open, get_buffer, on_received, on_closed};
    const struct addr to = sim_addr(node, c->port);

    if (c->node)
        close_at_once(&c->timeout);
    while (c->node)
        wait_for_event(c);
    c->node = node;
    c->connections++;
    c->request.heap = c->response.heap = io_heap(c->caller.io);
    c->timeout.fire = close_at_once;
    list_init(&c->timeout.link);
    sock_dial(c->caller.loop, &c->sock, &ops, &to);
}

/* Returns 0 if the response isn't complete. */
static int parse_response(struct http_caller *c)
{
    bytes_add(&c->response, "", 1);
    c->response.len--;

    const char *text = (const char *)c->response.p, *end = strstr(text, "\r\n\r\n"),
               *length = strstr(text, "Content-Length:");

    if (!end)
        return 0;
    ASSERT(length);
    c->body = SLICE(end + 4);
    return c->body.len < (size_t)atoi(strchr(length, ' ')) ? 0 : atoi(strchr(text, ' '));
}

int http_caller_request(struct http_caller *c, int node, const char *target, const char *json)
{
    if (c->node != node)
        connect_to(c, node);
    c->request.len = c->response.len = 0;
    bytes_printf(
        &c->request,
        "%s HTTP/1.1\r\nHost: 10.0.0.%d\r\nContent-Type: application/json\r\nContent-Length: %zu\r\n\r\n%s",
        target, node, strlen(json), json);
    c->part = (struct part){.mem = bytes_slice(&c->request), .len = c->request.len};
    c->out = (struct out){.v = &c->part, .n = 1, .done = on_sent};
    timer_set(c->caller.loop, &c->timeout, loop_now(c->caller.loop) + TIMEOUT_NS);
    sock_send(&c->sock, &c->out);
    while (c->out.n > 0 || (c->node && !parse_response(c)))
        wait_for_event(c);
    timer_stop(&c->timeout);
    return parse_response(c);
}
