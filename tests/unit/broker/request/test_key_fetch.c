/* An OAUTHBEARER listener that fetches its verification keys from a URL, and a simulated server for these keys. */
#include "broker/request/key_fetch.h"
#include "tests/unit/broker/support/net_world.h"

enum { KEY_SERVER = 2, PORT = 80 };
#define KEYS                                                                                                 \
    "{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY\","    \
    "\"y\":\"T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU\"}]}"

struct key_server {
    const char *response; /* NULL: the server never responds */
    bool endless;         /* the server repeats the response forever */
    struct io *io;
    struct listener listener;
    struct sock sock;
    struct part part;
    struct out out;
    uint8_t buffer[1000];
    int n_requests;
};

static void response_sent(struct out *out, enum err err)
{
    struct key_server *k = container_of(out, struct key_server, out);

    if (!err && k->endless)
        sock_send(&k->sock, out);
}

static void opened(struct sock *s)
{
    (void)s;
}

static struct slice get_buffer(struct sock *s)
{
    struct key_server *k = container_of(s, struct key_server, sock);

    return slice_of(k->buffer, sizeof(k->buffer));
}

static void received(struct sock *s, size_t len)
{
    struct key_server *k = container_of(s, struct key_server, sock);

    CHECK(memmem(k->buffer, len, "Host: node2:80\r\n", 16) != NULL);
    k->n_requests++;
    if (!k->response)
        return;
    k->part = (struct part){.mem = SLICE(k->response), .len = strlen(k->response)};
    k->out = (struct out){.v = &k->part, .n = 1, .done = response_sent};
    sock_send(s, &k->out);
}

static void closed(struct sock *s, enum err why)
{
    (void)s;
    (void)why;
}

static void arrived(struct listener *l, int ticket, const struct addr *peer)
{
    static const struct sock_ops ops = {
        .open = opened, .get_buffer = get_buffer, .received = received, .closed = closed};
    struct key_server *k = container_of(l, struct key_server, listener);

    (void)peer;
    sock_adopt(k->sock.loop, &k->sock, &ops, ticket);
}

static void serve(struct loop *loop, void *arg)
{
    struct key_server *k = arg;
    struct addr at = sim_addr(KEY_SERVER, PORT);

    k->sock.loop = loop;
    k->listener.arrived = arrived;
    CHECK_OK(sock_listen(loop, &k->listener, &at));
}

static const struct served {
    const char *response;
    bool endless, works;
} served[] = {
    {"HTTP/1.1 200 OK\r\nContent-Length: 137\r\n\r\n" KEYS, false, true},
    {"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}", false, false},
    {"HTTP/1.1 200 OK\r\n\r\n                                                                     ", true,
     false},
    {NULL, false, false},
};

/* An OAUTHBEARER listener opens before it has fetched the keys that verify tokens. A JWKS server that never responds, or responds
 * endlessly, neither delays the node's shutdown nor makes it use unlimited memory. */
TEST_EACH(key_fetch, a_listener_fetches_jwks_keys_in_the_background, served)
{
    struct key_server k = {.response = row->response, .endless = row->endless};
    struct net_world *w = net_world_make(1);
    const struct listener_security *s;

    w->properties = "listeners=SASL_PLAINTEXT://10.0.0.1:9092,CONTROLLER://:9093\n"
                    "sasl.enabled.mechanisms=OAUTHBEARER\n"
                    "sasl.oauthbearer.expected.issuer=us\nsasl.oauthbearer.expected.audience=kafka\n"
                    "sasl.oauthbearer.jwks.endpoint.url=http://node2:80/keys\n";
    k.io = sim_node(w->sim, KEY_SERVER);
    CHECK(sim_call(w->sim, k.io, LOOP_NET, serve, &k));
    net_world_start(w);
    s = w->shared->net_listeners[0].security;
    CHECK(!token_keys_newest(s->keys));
    net_world_run(w, 800);
    CHECK(k.n_requests > 0);
    CHECK_EQ(token_keys_newest(s->keys) != NULL, row->works);
    CHECK(heap_used(io_heap(w->io)) < w->heap_before + (1 << 20));
    net_world_drop(w);
}

#define SETTINGS                                                                                             \
    "listeners=SASL_PLAINTEXT://10.0.0.1:9092,CONTROLLER://:9093\nsasl.enabled.mechanisms=OAUTHBEARER\n"     \
    "sasl.oauthbearer.expected.issuer=us\nsasl.oauthbearer.expected.audience=kafka\n"                        \
    "sasl.oauthbearer.jwks.endpoint.url=http://node2:80/"

/* Applies changed settings, as after kafka-configs.sh. */
static void settings_change(struct loop *loop, void *arg)
{
    struct net_world *w = arg;
    const struct config_listener *l = w->shared->net_listeners[0].config;
    struct listener_security *changed;
    struct small_world settings;
    char why[300];

    (void)loop;
    CHECK_OK(
        listener_security_new(w->io, small_config(&settings, w->properties), l, why, sizeof(why), &changed));
    listener_security_set(w->shared, l, changed);
    heap_drop(settings.heap);
}

/* If the JWKS URL of an OAUTHBEARER listener changes, the listener fetches new keys at once. If its settings are reloaded with the same
 * URL, it keeps its keys. */
TEST(key_fetch, a_changed_jwks_url_takes_effect)
{
    struct key_server k = {.response = served[0].response};
    struct net_world *w = net_world_make(1);
    const struct token_keys *first, *second;

    w->properties = SETTINGS "first\n";
    k.io = sim_node(w->sim, KEY_SERVER);
    CHECK(sim_call(w->sim, k.io, LOOP_NET, serve, &k));
    net_world_start(w);
    net_world_run(w, 800);
    first = w->shared->net_listeners[0].security->keys;
    CHECK(token_keys_newest(first) && k.n_requests == 1);
    CHECK(sim_call(w->sim, w->io, LOOP_NET, settings_change, w));
    CHECK(w->shared->net_listeners[0].security->keys == first);
    w->properties = SETTINGS "second\n";
    CHECK(sim_call(w->sim, w->io, LOOP_NET, settings_change, w));
    net_world_run(w, 800);
    second = w->shared->net_listeners[0].security->keys;
    CHECK(token_keys_newest(second) && k.n_requests == 2);
    net_world_drop(w);
}
