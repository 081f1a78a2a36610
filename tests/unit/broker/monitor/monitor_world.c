#include "tests/unit/broker/monitor/monitor_world.h"
#include <stdlib.h>

static void sent(struct out *out, enum err err)
{
    (void)out;
    (void)err;
}

static void on_open(struct sock *s)
{
    struct getter *g = container_of(s, struct getter, sock);

    g->part = (struct part){.mem = SLICE(g->text), .len = strlen(g->text)};
    g->out = (struct out){.v = &g->part, .n = 1, .done = sent};
    if (g->part.len)
        sock_send(s, &g->out);
}

static struct slice on_get_buffer(struct sock *s)
{
    struct getter *g = container_of(s, struct getter, sock);

    return g->reads_nothing ? SLICE_NULL : slice_of(g->buffer, sizeof(g->buffer));
}

static void on_received(struct sock *s, size_t len)
{
    struct getter *g = container_of(s, struct getter, sock);

    bytes_add(&g->got, g->buffer, len);
}

static void on_closed(struct sock *s, enum err why)
{
    (void)why;
    container_of(s, struct getter, sock)->closed = true;
}

static const struct sock_ops getter_ops = {
    .open = on_open, .get_buffer = on_get_buffer, .received = on_received, .closed = on_closed};

static void dial(struct loop *loop, void *arg)
{
    struct getter *g = arg;
    struct addr to = sim_addr(1, PORT);

    sock_dial(loop, &g->sock, &getter_ops, &to);
}

static bool is_closed(void *arg)
{
    return ((struct getter *)arg)->closed;
}

struct getter *get_begin(struct node_world *w, const char *text)
{
    struct getter *g = calloc(1, sizeof(*g));

    g->w = w;
    g->text = text;
    bytes_init(&g->got, io_heap(w->client));
    CHECK(sim_call(w->sim, w->client, LOOP_NET, dial, g));
    return g;
}

void get_end(struct getter *g)
{
    bytes_drop(&g->got);
    free(g);
}

const char *get_wait(struct getter *g, int64_t ms)
{
    CHECK(sim_run(g->w->sim, is_closed, g, ms * NS_PER_MS));
    bytes_add(&g->got, "", 1);
    return (const char *)g->got.p;
}

struct getter *get(struct node_world *w, const char *text)
{
    struct getter *g = get_begin(w, text);

    (void)get_wait(g, WAIT_MS);
    return g;
}

void check_response(struct node_world *w, const char *text, const char *status, const char *part)
{
    struct getter *g = get(w, text);
    const char *response = (const char *)g->got.p;

    if (strncmp(response, status, strlen(status)) != 0 || !strstr(response, part))
        test_fail(__FILE__, __LINE__, "%.30s got the response: %.300s", text, response);
    get_end(g);
}
