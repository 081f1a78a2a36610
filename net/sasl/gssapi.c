#include "net/sasl/gssapi.h"
#include "base/check.h"

/* The message about security layers has a bit mask of layers, and three bytes for their largest message
 * size. */
enum { NO_LAYER = 1, CHOICE_BYTES = 4 };

enum stage {
    AUTHENTICATE, /* Kerberos exchanges tokens until both sides are authenticated */
    OFFER,        /* the server offers the security layers that it supports */
    CHOOSE,       /* the client chooses one */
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
    struct bytes *const all[] = {&g->out, &g->why, &g->principal, &g->realm};

    kerberos_end(&g->kerberos);
    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        bytes_drop(all[i]);
    arena_drop(&g->arena);
    heap_free(g->heap, g);
}

static enum err fail_authentication(struct gssapi *g, const char *why)
{
    bytes_printf(&g->why, "%s", why);
    return E_SASL_AUTHENTICATION_FAILED;
}

/* Sends the server's offer or the client's choice: no security layer. A client may add a user name, which
 * Kafka ignores in favor of the principal. */
static enum err send_no_security_layer(struct gssapi *g)
{
    static const uint8_t none[CHOICE_BYTES] = {NO_LAYER};

    return kerberos_seal(&g->kerberos, slice_of(none, sizeof(none)), &g->out, &g->why);
}

/* Checks that the server's offer, or the client's choice, includes "no security layer". */
static enum err check_peer_security_layer(struct gssapi *g)
{
    struct bytes message;

    bytes_init(&message, g->heap);

    enum err err = kerberos_unseal(&g->kerberos, g->in, &message, &g->why);

    if (!err && (message.len < CHOICE_BYTES || !(message.p[0] & NO_LAYER)))
        err = fail_authentication(g, "the peer wants a GSSAPI security layer, which Kafka doesn't have");
    bytes_drop(&message);
    return err;
}

/* The server's step. If the last token of Kerberos must still be sent, the offer waits for the next step. */
static enum err process_client_token(struct gssapi *g)
{
    bool ready = false;
    enum err err = E_OK;

    if (g->stage == AUTHENTICATE) {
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

/* The client's step. The step after its choice has only the server's confirmation. */
static enum err process_server_token(struct gssapi *g)
{
    bool ready = false;
    enum err err;

    if (g->stage == AUTHENTICATE) {
        err = kerberos_step(&g->kerberos, g->in, &g->out, &ready, &g->why);
        g->stage = ready ? OFFER : AUTHENTICATE;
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

enum err gssapi_step(struct gssapi *g, struct io *io, struct slice token, struct gssapi_result *out)
{
    enum err err;

    ASSERT(g->stage != END);
    g->kerberos.io = io;
    g->in = token;
    g->out.len = g->why.len = 0;
    if (g->kerberos.service)
        err = process_server_token(g);
    else
        err = process_client_token(g);
    *out = (struct gssapi_result){.why = err ? (const char *)g->why.p : NULL,
                                  .token = g->out.len ? bytes_slice(&g->out) : SLICE(""),
                                  .done = !err && g->stage == END,
                                  .principal = bytes_slice(&g->principal),
                                  .realm = bytes_slice(&g->realm)};
    return err;
}
