#include "broker/security/gssapi.h"
#include "base/check.h"

enum {
    NO_LAYER = 1,
    CHOICE_BYTES = 4
}; /* the layer message: a bit mask of layers, and their largest message size */

enum stage {
    KNOW,   /* Kerberos exchanges tokens until both sides are authenticated */
    OFFER,  /* the server offers the security layers that it supports */
    CHOOSE, /* the client chooses one */
    END
};

struct gssapi {
    struct heap *heap;
    struct arena arena; /* for `login` and the service */
    struct kerberos_login login;
    struct kerberos kerberos;
    enum stage stage;
    struct slice in;
    struct bytes out, why, principal, realm;
    enum err err;
    struct slow_work work;
    bool running, dropped;
    void (*done)(void *arg);
    void *arg;
};

struct gssapi *gssapi_new(struct heap *h, const struct kerberos_login *login, const char *service)
{
    struct gssapi *g = heap_alloc(h, sizeof(*g));
    struct bytes *const all[] = {&g->out, &g->why, &g->principal, &g->realm};

    g->heap = h;
    arena_init(&g->arena, h, SIZE_MAX);
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        bytes_init(all[i], h);
    g->login = *login;
    g->login.principal = login->principal ? arena_str(&g->arena, SLICE(login->principal)) : NULL;
    g->login.keytab = login->keytab ? arena_str(&g->arena, SLICE(login->keytab)) : NULL;
    g->login.tickets = login->tickets ? arena_str(&g->arena, SLICE(login->tickets)) : NULL;
    g->kerberos = (struct kerberos){.login = &g->login,
                                    .service = service ? arena_str(&g->arena, SLICE(service)) : NULL};
    return g;
}

void gssapi_drop(struct gssapi *g)
{
    if (!g)
        return;
    if (g->running) {
        g->dropped = true;
        return;
    }
    struct bytes *const all[] = {&g->out, &g->why, &g->principal, &g->realm};

    kerberos_end(&g->kerberos);
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        bytes_drop(all[i]);
    arena_drop(&g->arena);
    heap_free(g->heap, g);
}

/* ---- On the thread ---- */

static enum err fail_authentication(struct gssapi *g, const char *why)
{
    bytes_printf(&g->why, "%s", why);
    return E_SASL_AUTHENTICATION_FAILED;
}

/* Sends the server's offer or the client's choice: no security layer. A client may add a user name, which Kafka ignores in favor of the
 * principal. */
static enum err send_no_security_layer(struct gssapi *g)
{
    static const uint8_t none[CHOICE_BYTES] = {NO_LAYER};

    return kerberos_seal(&g->kerberos, slice_of(none, sizeof(none)), &g->out, &g->why);
}

static enum err check_peer_security_layer(struct gssapi *g)
{
    struct bytes message;
    enum err err;

    bytes_init(&message, g->heap);
    err = kerberos_unseal(&g->kerberos, g->in, &message, &g->why);
    if (!err && (message.len < CHOICE_BYTES || !(message.p[0] & NO_LAYER)))
        err = fail_authentication(g, "the peer wants a GSSAPI security layer, which Kafka doesn't have");
    bytes_drop(&message);
    return err;
}

static enum err process_client_token(struct gssapi *g)
{
    bool ready = false;
    enum err err = E_OK;

    if (g->stage == KNOW) {
        err = kerberos_step(&g->kerberos, g->in, &g->out, &ready, &g->why);
        if (err || !ready)
            return err;
        g->stage = OFFER;
        if (g->out.len) /* the client responds with an empty token */
            return E_OK;
    }
    if (g->stage == OFFER) {
        g->stage = CHOOSE;
        return send_no_security_layer(g);
    }
    ASSERT(g->stage == CHOOSE);
    err = check_peer_security_layer(g);
    if (!err) {
        kerberos_client(&g->kerberos, &g->principal, &g->realm);
        g->stage = END;
    }
    return err;
}

static enum err process_server_token(struct gssapi *g)
{
    bool ready = false;
    enum err err;

    if (g->stage == KNOW) {
        err = kerberos_step(&g->kerberos, g->in, &g->out, &ready, &g->why);
        g->stage = ready ? OFFER : KNOW;
        return err;
    }
    if (g->stage == OFFER) {
        g->stage = CHOOSE;
        err = check_peer_security_layer(g);
        return err ? err : send_no_security_layer(g);
    }
    g->stage = END;
    return E_OK;
}

static void process_token_on_worker(struct slow_work *w)
{
    struct gssapi *g = container_of(w, struct gssapi, work);

    g->out.len = g->why.len = 0;
    g->err = g->kerberos.service ? process_server_token(g) : process_client_token(g);
}

/* ---- On the NET loop ---- */

static void on_token_processed(struct slow_work *w)
{
    struct gssapi *g = container_of(w, struct gssapi, work);

    g->running = false;
    if (w->no_thread) {
        g->err = E_BUSY;
        g->out.len = g->why.len = 0;
        bytes_printf(&g->why, "no thread could be started for the login");
    }
    if (g->dropped) {
        void (*done)(void *arg) = g->done;
        void *arg = g->arg;

        gssapi_drop(g);
        done(arg);
        return;
    }
    g->done(g->arg); /* may drop it */
}

void gssapi_start(struct gssapi *g, struct host_lookups *threads, struct slice token, void (*done)(void *arg),
                  void *arg)
{
    ASSERT(!g->running && g->stage != END);
    g->running = true;
    g->done = done;
    g->arg = arg;
    g->in = token;
    g->kerberos.io = threads->io;
    g->work = (struct slow_work){.run = process_token_on_worker, .done = on_token_processed};
    slow_work_start(threads, &g->work);
}

bool gssapi_is_running(const struct gssapi *g)
{
    return g && g->running;
}

void gssapi_result(const struct gssapi *g, struct gssapi_result *out)
{
    ASSERT(!g->running);
    *out = (struct gssapi_result){.err = g->err,
                                  .why = g->err ? (const char *)g->why.p : NULL,
                                  .token = g->out.len ? bytes_slice(&g->out) : SLICE(""),
                                  .done = !g->err && g->stage == END,
                                  .principal = bytes_slice(&g->principal),
                                  .realm = bytes_slice(&g->realm)};
}
