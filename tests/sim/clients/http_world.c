#include "tests/sim/clients/http_world.h"
#include "base/call.h"
#include "base/check.h"

enum { SERVER = 1, CLIENT = 2, PORT = 80 };

/* ---- the client ---- */

static void on_open(struct sock *s)
{
    (void)s;
}

static struct slice get_buffer(struct sock *s)
{
    struct http_world *w = container_of(s, struct http_world, sock);

    return w->is_deaf ? SLICE_NULL : slice_of(w->buffer, sizeof(w->buffer));
}

static void on_received(struct sock *s, size_t len)
{
    struct http_world *w = container_of(s, struct http_world, sock);

    bytes_add(&w->received, w->buffer, len);
}

static void on_closed(struct sock *s, enum err why)
{
    container_of(s, struct http_world, sock)->is_connected = false;
}

static void on_sent(struct out *out, enum err err)
{
    (void)out; /* it is freed with the client's heap */
}

static void send_bytes(struct loop *loop, void *arg)
{
    static const struct sock_ops ops = {
        .open = on_open, .get_buffer = get_buffer, .received = on_received, .closed = on_closed};
    struct http_world *w = arg;
    struct heap *heap = io_heap(w->client);
    const struct addr to = sim_addr(SERVER, PORT);

    if (!w->is_connected) {
        w->is_connected = true;
        w->received.len = 0;
        sock_dial(loop, &w->sock, &ops, &to);
    }
    if (w->sending.len == 0)
        return;
    struct part *part = heap_alloc(heap, sizeof(*part));
    struct out *out = heap_alloc(heap, sizeof(*out));

    *part = (struct part){.mem = heap_copy(heap, w->sending), .len = w->sending.len};
    *out = (struct out){.v = part, .n = 1, .done = on_sent};
    sock_send(&w->sock, out);
}

const char *http_world_send(struct http_world *w, struct slice bytes, int64_t ms)
{
    w->sending = bytes;
    ASSERT(sim_call(w->sim, w->client, LOOP_NET, send_bytes, w));
    (void)sim_run(w->sim, NULL, NULL, ms * NS_PER_MS);
    bytes_add(&w->received, "", 1);
    w->received.len--;
    return (const char *)w->received.p;
}

static void close_client(struct loop *loop, void *arg)
{
    struct http_world *w = arg;

    if (!w->is_connected)
        return;
    sock_close(&w->sock);
    sock_close(&w->sock);
}

void http_world_disconnect(struct http_world *w)
{
    ASSERT(sim_call(w->sim, w->client, LOOP_NET, close_client, w));
    (void)sim_run(w->sim, NULL, NULL, 10 * NS_PER_MS);
}

/* ---- the server ---- */

static void start_server(struct loop *loop, void *arg)
{
    struct http_world *w = arg;
    struct addr at = sim_addr(SERVER, PORT);

    w->loop = loop;
    w->http = http_new(w->server, loop, &w->options);
    ASSERT(http_listen(w->http, &at) == E_OK);
}

void http_world_init(struct http_world *w, const struct http_options *options)
{
    *w = (struct http_world){.sim = sim_new(1), .options = *options};
    w->server = sim_node(w->sim, SERVER);
    w->client = sim_node(w->sim, CLIENT);
    bytes_init(&w->received, io_heap(w->client));
    ASSERT(sim_call(w->sim, w->server, LOOP_NET, start_server, w));
}

static void on_server_stopped(struct msg *call)
{
    struct http_world *w = container_of(call, struct http_world, stop);

    http_drop(w->http);
    w->http = NULL;
}

static void stop_server(struct loop *loop, void *arg)
{
    struct http_world *w = arg;

    http_stop(w->http, call_begin(loop, &w->stop, on_server_stopped));
}

void http_world_drop(struct http_world *w)
{
    ASSERT(sim_call(w->sim, w->server, LOOP_NET, stop_server, w));
    (void)sim_run(w->sim, NULL, NULL, NS_PER_S);
    ASSERT(!w->http);
    sim_exit(w->sim, SERVER);
    sim_drop(w->sim);
}
