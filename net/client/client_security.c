#include "net/client/client_security.h"
#include "base/check.h"
#include "base/reason.h"
#include "net/jaas_file.h"
#include "net/key_file.h"
#include <stdatomic.h>
#include <stdio.h>

enum { KEPT = 64 };

/* Certificates and login, as read from the settings and files at one moment. */
struct credentials {
    struct arena arena; /* for `login` */
    struct tls_context *tls;
    struct sasl_login login;
};

struct client_security {
    struct heap *heap;
    _Atomic int refs;
    bool encrypts, logs_in;
    /* `v` is a ring of the last KEPT credentials. Replaced credentials are kept, because another loop may
     * still use them. */
    _Atomic uint32_t n; /* how many have been loaded so far */
    struct credentials *v[KEPT];
};

static void credentials_drop(struct credentials *c)
{
    if (!c)
        return;

    struct heap *h = c->arena.heap;

    tls_context_unref(c->tls);
    arena_drop(&c->arena);
    heap_free(h, c);
}

/* Reads the client's login: from the settings, from the JAAS file, and from the file that has a bearer
 * token. */
static enum err login_read(struct io *io, const struct security_settings *settings, const char *mechanism,
                           struct credentials *c, char *why, size_t why_size)
{
    const char *url = security_setting(settings, "sasl.oauthbearer.token.endpoint.url");
    struct security_settings with_file = *settings;
    struct bytes token;
    enum err err = E_OK;

    with_file.jaas = jaas_file_read(io, settings->java_options, &c->arena);
    bytes_init(&token, c->arena.heap);
    if (url && strncmp(url, "file:", 5) == 0)
        err = key_file_read(io, url + (strncmp(url + 5, "//", 2) == 0 ? 7 : 5), &token);
    while (token.len && token.p[token.len - 1] <= ' ') /* The file's line end isn't part of the token. */
        token.len--;
    if (err)
        err = error_because(err, why, why_size, "sasl.oauthbearer.token.endpoint.url: %s", err_text(err));
    else
        err =
            sasl_login_read(&with_file, mechanism, bytes_slice(&token), &c->arena, why, why_size, &c->login);
    bytes_drop(&token);
    return err;
}

enum err client_security_renew(struct io *io, const struct security_settings *settings, const char *mechanism,
                               struct client_security *s, char *why, size_t why_size)
{
    struct credentials *c = heap_alloc(s->heap, sizeof(*c));
    uint32_t n = atomic_load(&s->n);
    enum err err = E_OK;

    arena_init(&c->arena, s->heap, SIZE_MAX);
    if (s->encrypts)
        err = tls_context_new(io, settings, false, why, why_size, &c->tls);
    if (!err && s->logs_in)
        err = login_read(io, settings, mechanism, c, why, why_size);
    if (err) {
        credentials_drop(c);
        return err;
    }
    credentials_drop(s->v[n % KEPT]);
    s->v[n % KEPT] = c;
    atomic_store(&s->n, n + 1);
    return E_OK;
}

enum err client_security_new(struct io *io, const struct security_settings *settings, const char *protocol,
                             const char *mechanism, char *why, size_t why_size, struct client_security **out)
{
    *out = NULL;
    if (strcmp(protocol, "PLAINTEXT") == 0)
        return E_OK;
    if (strcmp(protocol, "SSL") != 0 && strcmp(protocol, "SASL_PLAINTEXT") != 0 &&
        strcmp(protocol, "SASL_SSL") != 0)
        return error_because(E_INVALID_CONFIG, why, why_size,
                             "security.protocol must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL, not %s",
                             protocol);

    struct client_security *s = heap_alloc(io_heap(io), sizeof(*s));

    s->heap = io_heap(io);
    s->refs = 1;
    s->encrypts = strstr(protocol, "SSL") != NULL;
    s->logs_in = strstr(protocol, "SASL") != NULL;

    const enum err err = client_security_renew(io, settings, mechanism, s, why, why_size);

    if (err)
        client_security_unref(s);
    else
        *out = s;
    return err;
}

struct client_security *client_security_ref(struct client_security *s)
{
    if (s)
        atomic_fetch_add(&s->refs, 1);
    return s;
}

void client_security_unref(struct client_security *s)
{
    if (!s || atomic_fetch_sub(&s->refs, 1) > 1)
        return;
    for (int i = 0; i < KEPT; i++)
        credentials_drop(s->v[i]);
    heap_free(s->heap, s);
}

static const struct credentials *newest_credentials(const struct client_security *s)
{
    return s->v[(atomic_load(&s->n) - 1) % KEPT];
}

struct tls_context *client_security_tls(const struct client_security *s)
{
    return s ? newest_credentials(s)->tls : NULL;
}

const struct sasl_login *client_security_login(const struct client_security *s)
{
    return s && s->logs_in ? &newest_credentials(s)->login : NULL;
}

struct client_security *client_security_for_user(const struct client_security *s,
                                                 enum sasl_mechanism mechanism, struct slice user,
                                                 struct slice password)
{
    struct client_security *other = heap_alloc(s->heap, sizeof(*other));
    struct credentials *c = heap_alloc(s->heap, sizeof(*c));

    arena_init(&c->arena, s->heap, SIZE_MAX);
    c->tls = s->encrypts ? tls_context_ref(client_security_tls(s)) : NULL;
    c->login = (struct sasl_login){.mechanism = mechanism,
                                   .user = arena_str(&c->arena, user),
                                   .password = arena_str(&c->arena, password)};
    *other = (struct client_security){
        .heap = s->heap, .refs = 1, .encrypts = s->encrypts, .logs_in = true, .n = 1, .v = {c}};
    return other;
}
