#include "broker/request/key_fetch.h"
#include "base/check.h"
#include "base/http_client.h"
#include "broker/request/internal.h"
#include "net/jaas.h"
#include "net/sasl/sasl.h"
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#define FIRST_KEYS_NS (1 * NS_PER_S)  /* between two attempts while there are no keys */
#define LOOK_NS       (10 * NS_PER_S) /* how often the timer checks whether newer keys are needed */
enum { RESPONSE_MS = 10000, RESPONSE_MAX = 256 * 1024 };
/* Replaced keys are kept until KEPT newer sets have come, because a job of the pool may be using them. */
enum { KEPT = 16 };

struct token_keys {
    struct heap *heap;
    _Atomic int refs;
    const char *url;
    const char *login;       /* the login module's options, which say how to verify an https: server */
    struct tls_context *tls; /* NULL for an http: server */
    int64_t refresh_ns;
    _Atomic uint32_t n; /* how many sets of keys have come so far */
    struct jwt_keys *v[KEPT];
};

struct key_fetch {
    struct net *net;
    struct token_keys *keys;
    const char *listener;
    struct timer timer; /* runs unless `busy` */
    int64_t due;
    bool busy;               /* the pool has the job, so only its end may free a stopped fetch */
    bool failing;            /* the last fetch failed, and that has been logged */
    struct pool_queue queue; /* not shared, so that a slow server delays nothing else */
    struct pool_job job;
    struct http_call http;
    struct jwt_keys *fetched; /* NULL after a failure, whose reason is in http.why */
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
    char reason[300];

    *out = NULL;
    arena_init(&a, io_heap(io), SIZE_MAX);
    k->heap = io_heap(io);
    k->refs = 1;
    k->url = heap_str(k->heap, SLICE(url));
    k->refresh_ns = (refresh ? strtoll(refresh, NULL, 10) : 3600000) * (NS_PER_S / 1000);
    if (!http_check_url(url, reason) ||
        sasl_module_read(settings, SASL_OAUTHBEARER, &a, &module, reason, sizeof(reason)))
        err = E_INVALID_CONFIG;
    else if (strncasecmp(url, "https:", 6) == 0)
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
    heap_free(k->heap, (void *)k->url);
    heap_free(k->heap, (void *)k->login);
    heap_free(k->heap, k);
}

static bool token_keys_same(const struct token_keys *a, const struct token_keys *b)
{
    return strcmp(a->url, b->url) == 0 && strcmp(a->login, b->login) == 0;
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
    token_keys_unref(f->keys);
    heap_free(net->heap, f);
    net->n_fetches--;
    net_finish_stop_if_idle(net);
}

/* Downloads and parses the key set, in the pool. */
static void fetch_keys(struct pool_job *job)
{
    struct key_fetch *f = container_of(job, struct key_fetch, job);
    struct http_call *call = &f->http;
    struct bytes body;
    struct arena a;

    bytes_init(&body, f->keys->heap);
    arena_init(&a, f->keys->heap, SIZE_MAX);
    if (f->keys->tls)
        tls_context_export(f->keys->tls, &a, &call->tls);
    f->fetched = NULL;
    if (http_call(f->net->io, call, &body)) {
        if (call->status == 200)
            f->fetched = jwt_keys_new(f->keys->heap, bytes_slice(&body));
        if (call->status != 200)
            (void)snprintf(call->why, sizeof(call->why), "the server responded with status %d", call->status);
        else if (!f->fetched)
            (void)snprintf(call->why, sizeof(call->why),
                           "the document has no key that can verify signatures");
    }
    arena_drop(&a);
    bytes_drop(&body);
}

/* Publishes the new keys. After a failure the old keys stay in use. Only a change between success and failure
 * is logged. */
static void on_keys_fetched(struct msg *call)
{
    struct key_fetch *f = container_of(call, struct key_fetch, job.call);
    struct jwt_keys *newest = f->fetched;
    int64_t now = loop_now(f->net->loop);

    if (f->http.canceled) {
        jwt_keys_drop(newest);
        fetch_free(f);
        return;
    }
    if (newest) {
        if (f->failing || !token_keys_newest(f->keys))
            TRACE(f->net->io, net_keys_fetched, f->listener, f->keys->url);
        keys_add(f->keys, newest);
        f->due = now + f->keys->refresh_ns;
    } else if (!f->failing) {
        TRACE(f->net->io, net_keys_missing, f->listener, f->keys->url, f->http.why);
    }
    f->failing = !newest;
    f->busy = false;
    timer_set(f->net->loop, &f->timer, now + (token_keys_newest(f->keys) ? LOOK_NS : FIRST_KEYS_NS));
}

static void fetch_if_due(struct timer *timer)
{
    struct key_fetch *f = container_of(timer, struct key_fetch, timer);
    const struct jwt_keys *newest = token_keys_newest(f->keys);
    int64_t now = loop_now(f->net->loop);

    if (newest && now < f->due && !jwt_keys_need_refresh(newest)) {
        timer_set(f->net->loop, timer, now + LOOK_NS);
        return;
    }
    f->busy = true;
    pool_call(f->net->loop, &f->queue, &f->job, fetch_keys, on_keys_fetched);
}

struct key_fetch *key_fetch_start(struct net *net, struct token_keys *k, const char *listener)
{
    struct key_fetch *f = heap_alloc(net->heap, sizeof(*f));

    f->net = net;
    f->keys = token_keys_ref(k);
    f->listener = listener;
    f->http = (struct http_call){.url = k->url,
                                 .accept = "application/json",
                                 .timeout_ms = RESPONSE_MS,
                                 .total_ms = 2 * RESPONSE_MS,
                                 .body_max = RESPONSE_MAX};
    pool_queue_init(&f->queue, net->shared->node->pool, 1);
    f->timer.fire = fetch_if_due;
    list_init(&f->timer.link);
    net->n_fetches++;
    timer_set(net->loop, &f->timer, loop_now(net->loop));
    return f;
}

struct key_fetch *key_fetch_renew(struct net *net, struct key_fetch *f, struct token_keys **k,
                                  const char *listener)
{
    if (f && *k && token_keys_same(f->keys, *k)) {
        token_keys_unref(*k);
        *k = token_keys_ref(f->keys);
        return f;
    }
    key_fetch_stop(f);
    return *k ? key_fetch_start(net, *k, listener) : NULL;
}

void key_fetch_stop(struct key_fetch *f)
{
    if (!f)
        return;
    f->http.canceled = true;
    if (!f->busy)
        fetch_free(f);
}
