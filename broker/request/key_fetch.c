/* Implements key_fetch.h:
 *
 *   idle ──timer──► looking up the host ──► connecting to an address ──► reading the response ──► idle
 *                                                  ▲                             │
 *                                                  └── another address ◄─failed──┘
 *
 * `busy` is true in all states but "idle". The lookup or the socket will call back then, so a stopped fetch is freed only in
 * these callbacks. */
#include "broker/request/key_fetch.h"
#include "base/check.h"
#include "broker/request/internal.h"
#include "net/jaas.h"
#include "net/sasl/sasl.h"
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#define FIRST_KEYS_NS (1 * NS_PER_S)  /* between two attempts while there are no keys */
#define LOOK_NS       (10 * NS_PER_S) /* how often the timer checks whether newer keys are needed */
#define RESPONSE_NS   (10 * NS_PER_S) /* the timeout for each address */
/* Replaced keys are kept until KEPT newer sets have come, because a job of the pool may be using them. */
enum { KEPT = 16, ADDRS_MAX = 8, RESPONSE_MAX = 256 * 1024 };

struct token_keys {
    struct heap *heap;
    _Atomic int refs;
    const char *text;
    const char *login; /* the options of its login module, which say how to verify an https: server */
    struct http_url url;
    struct tls_context *tls; /* NULL: plain text */
    int64_t refresh_ns;
    _Atomic uint32_t n; /* how many sets of keys have come so far */
    struct jwt_keys *v[KEPT];
};

struct key_fetch {
    struct net *net;
    struct token_keys *keys;
    const char *listener;
    struct timer timer; /* for LOOK_NS, or for RESPONSE_NS while `busy` */
    int64_t due;
    bool busy, stopping;
    bool failing; /* the last fetch failed, and that has been logged */
    struct lookup lookup;
    struct addr addrs[ADDRS_MAX];
    int tried;
    struct stream stream;
    struct stream_buffers buffers;
    struct bytes request;
    struct part part;
    struct out out;
    struct http_response response;
    char why[200];
};

/* ---- The keys ---- */

static const char *module_option(const void *arg, const char *name)
{
    return jaas_option(arg, name);
}

static const char *options_text(struct heap *h, const struct jaas *module)
{
    struct bytes text;

    bytes_init(&text, h);
    for (int i = 0; i < module->n; i++)
        bytes_printf(&text, "%s=%s\n", module->v[i].name, module->v[i].value);
    bytes_add(&text, "", 1);
    return (const char *)text.p;
}

enum err token_keys_new(struct io *io, const struct security_settings *settings, const char *url, char *why,
                        size_t why_size, struct token_keys **out)
{
    const char *refresh =
        sasl_setting(settings, SASL_OAUTHBEARER, "sasl.oauthbearer.jwks.endpoint.refresh.ms");
    struct token_keys *k = heap_alloc(io_heap(io), sizeof(*k));
    struct jaas module = {0};
    struct arena a;
    enum err err = E_OK;
    char reason[300] = "it must be file:/PATH, http://HOST/PATH or https://HOST/PATH";

    *out = NULL;
    arena_init(&a, io_heap(io), SIZE_MAX);
    k->heap = io_heap(io);
    k->refs = 1;
    k->text = heap_str(k->heap, SLICE(url));
    k->refresh_ns = (refresh ? strtoll(refresh, NULL, 10) : 3600000) * (NS_PER_S / 1000);
    if (!http_url_parse(k->text, &k->url) ||
        sasl_module_read(settings, SASL_OAUTHBEARER, &a, &module, reason, sizeof(reason)))
        err = E_INVALID_CONFIG;
    else if (k->url.tls)
        err = tls_context_new(io, &(struct security_settings){.get = module_option, .arg = &module}, false,
                              reason, sizeof(reason), &k->tls);
    k->login = options_text(k->heap, &module);
    arena_drop(&a);
    if (err) {
        (void)snprintf(why, why_size, "sasl.oauthbearer.jwks.endpoint.url: %s", reason);
        token_keys_unref(k);
    } else {
        *out = k;
    }
    return err;
}

struct token_keys *token_keys_ref(struct token_keys *k)
{
    if (k)
        atomic_fetch_add(&k->refs, 1);
    return k;
}

void token_keys_unref(struct token_keys *k)
{
    if (!k || atomic_fetch_sub(&k->refs, 1) > 1)
        return;
    for (int i = 0; i < KEPT; i++)
        jwt_keys_drop(k->v[i]);
    tls_context_unref(k->tls);
    heap_free(k->heap, (void *)k->text);
    heap_free(k->heap, (void *)k->login);
    heap_free(k->heap, k);
}

bool token_keys_same(const struct token_keys *a, const struct token_keys *b)
{
    return strcmp(a->text, b->text) == 0 && strcmp(a->login, b->login) == 0;
}

struct jwt_keys *token_keys_newest(const struct token_keys *k)
{
    uint32_t n = k ? atomic_load(&k->n) : 0;

    return n ? k->v[(n - 1) % KEPT] : NULL;
}

static void keys_add(struct token_keys *k, struct jwt_keys *newest)
{
    uint32_t n = atomic_load(&k->n);

    jwt_keys_drop(k->v[n % KEPT]);
    k->v[n % KEPT] = newest;
    atomic_store(&k->n, n + 1);
}

/* ---- Fetching ---- */

static void fetch_free(struct key_fetch *f)
{
    struct net *net = f->net;

    timer_stop(&f->timer);
    bytes_drop(&f->request);
    http_response_reset(&f->response);
    stream_buffers_drop(&f->buffers);
    token_keys_unref(f->keys);
    heap_free(net->heap, f);
    net->n_fetches--;
    net_finish_stop_if_idle(net);
}

/* Called when the response has been read, or when all addresses have failed. */
static void fetch_end(struct key_fetch *f)
{
    struct jwt_keys *newest = NULL;
    int64_t now = loop_now(f->net->loop);

    if (f->stopping) {
        fetch_free(f);
        return;
    }
    if (f->response.state == HTTP_DONE) {
        newest = jwt_keys_new(f->keys->heap, bytes_slice(&f->response.body));
        (void)snprintf(f->why, sizeof(f->why), "the document has no key that can verify signatures");
    }
    if (newest) {
        if (f->failing || !token_keys_newest(f->keys))
            TRACE(f->net->io, net_keys_fetched, f->listener, f->keys->text);
        keys_add(f->keys, newest);
        f->due = now + f->keys->refresh_ns;
    } else if (!f->failing) {
        TRACE(f->net->io, net_keys_missing, f->listener, f->keys->text, f->why);
    }
    f->failing = !newest;
    f->busy = false;
    http_response_reset(&f->response);
    stream_buffers_drop(&f->buffers);
    timer_set(f->net->loop, &f->timer, now + (token_keys_newest(f->keys) ? LOOK_NS : FIRST_KEYS_NS));
}

static void abort_connection(struct key_fetch *f)
{
    stream_close(&f->stream);
    stream_close(&f->stream);
}

static struct key_fetch *fetch_from_sock(struct sock *s)
{
    return container_of(s, struct key_fetch, stream.sock);
}

static void on_request_sent(struct out *out, enum err err)
{
    (void)out;
    (void)err; /* on_server_closed() gets the error, too */
}

static void on_server_connected(struct sock *s)
{
    struct key_fetch *f = fetch_from_sock(s);

    f->part = (struct part){.mem = bytes_slice(&f->request), .len = f->request.len};
    f->out = (struct out){.v = &f->part, .n = 1, .done = on_request_sent};
    stream_send(&f->stream, &f->out);
}

static struct slice server_get_buffer(struct sock *s)
{
    struct key_fetch *f = fetch_from_sock(s);

    return http_response_buffer(&f->response);
}

static void on_server_data(struct sock *s, size_t len)
{
    struct key_fetch *f = fetch_from_sock(s);

    http_response_received(&f->response, len);
    if (f->response.state != HTTP_MORE)
        abort_connection(f);
}

static void try_next_address(struct key_fetch *f);

static void on_server_closed(struct sock *s, enum err why)
{
    struct key_fetch *f = fetch_from_sock(s);

    timer_stop(&f->timer);
    if (why == E_EOF)
        http_response_ended(&f->response);
    if (f->response.state == HTTP_BAD)
        (void)snprintf(f->why, sizeof(f->why), "%s", f->response.why);
    else if (f->response.state == HTTP_MORE)
        (void)snprintf(f->why, sizeof(f->why), "%s",
                       why == E_TLS        ? stream_error_text(&f->stream)
                       : why == E_CANCELED ? err_text(E_TIMEOUT)
                                           : err_text(why));
    try_next_address(f);
}

static const struct sock_ops server_ops = {.open = on_server_connected,
                                           .get_buffer = server_get_buffer,
                                           .received = on_server_data,
                                           .closed = on_server_closed};

/* Connects to the next address, unless the response is complete. */
static void try_next_address(struct key_fetch *f)
{
    const struct stream_tls tls = {.context = f->keys->tls,
                                   .host = f->keys->url.host,
                                   .io = f->net->io,
                                   .buffers = &f->buffers,
                                   .handshakes = &f->net->owner->dialing};

    if (f->stopping || f->response.state == HTTP_DONE || f->tried == f->lookup.n) {
        fetch_end(f);
        return;
    }
    http_response_reset(&f->response);
    timer_set(f->net->loop, &f->timer, loop_now(f->net->loop) + RESPONSE_NS);
    stream_dial(&f->stream, f->net->loop, &server_ops, &f->addrs[f->tried++], &tls);
}

static void on_host_resolved(struct lookup *l)
{
    struct key_fetch *f = container_of(l, struct key_fetch, lookup);

    (void)snprintf(f->why, sizeof(f->why), "no address found for %.150s", f->keys->url.host);
    try_next_address(f);
}

static void on_refresh_or_timeout(struct timer *timer)
{
    struct key_fetch *f = container_of(timer, struct key_fetch, timer);
    const struct jwt_keys *newest = token_keys_newest(f->keys);
    int64_t now = loop_now(f->net->loop);

    if (f->busy) {
        abort_connection(f);
        return;
    }
    if (newest && now < f->due && !jwt_keys_need_refresh(newest)) {
        timer_set(f->net->loop, timer, now + LOOK_NS);
        return;
    }
    f->busy = true;
    f->tried = 0;
    f->lookup = (struct lookup){.io = f->net->io,
                                .host = f->keys->url.host,
                                .port = f->keys->url.port,
                                .v = f->addrs,
                                .max = ADDRS_MAX,
                                .done = on_host_resolved};
    host_lookup_start(f->net->loop, &f->net->owner->dialing, &f->lookup);
}

struct key_fetch *key_fetch_start(struct net *net, struct token_keys *k, const char *listener)
{
    struct key_fetch *f = heap_alloc(net->heap, sizeof(*f));

    f->net = net;
    f->keys = token_keys_ref(k);
    f->listener = listener;
    f->buffers.heap = net->heap;
    bytes_init(&f->request, net->heap);
    http_response_init(&f->response, net->heap, RESPONSE_MAX);
    http_write_get_request(&k->url, "application/json", &f->request);
    f->timer.fire = on_refresh_or_timeout;
    list_init(&f->timer.link);
    net->n_fetches++;
    timer_set(net->loop, &f->timer, loop_now(net->loop));
    return f;
}

void key_fetch_stop(struct key_fetch *f)
{
    if (!f)
        return;
    f->stopping = true;
    if (!f->busy)
        fetch_free(f);
    else if (f->tried > 0) /* otherwise the lookup's callback frees it */
        abort_connection(f);
}
