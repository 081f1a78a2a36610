#include "broker/request/listener_security.h"
#include "net/jaas_file.h"
#include "net/key_file.h"
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

static const char *get_listener_setting(const void *arg, const char *name)
{
    const struct listener_settings *s = arg;

    return config_listener_value(s->config, s->listener, name);
}

struct security_settings listener_settings(const struct listener_settings *s)
{
    return (struct security_settings){.get = get_listener_setting,
                                      .arg = s,
                                      .listener = s->listener,
                                      .java_options = config_java_options(s->config)};
}

static int64_t setting_as_number(const struct security_settings *s, const char *name)
{
    const char *text = security_setting(s, name);

    return text ? strtoll(text, NULL, 10) : 0; /* the settings have been validated */
}

/* Reads after how long a client must log in again. A mechanism's own setting overrides the listener's. */
static void read_session_lifetimes(struct listener_security *s, const struct security_settings *settings)
{
    for (int i = 0; i < SASL_MECHANISMS; i++) {
        char name[80];

        (void)snprintf(name, sizeof(name), "%s.connections.max.reauth.ms", sasl_name((enum sasl_mechanism)i));
        const char *setting = security_setting(settings, name) ? name : "connections.max.reauth.ms";
        const int64_t ms = setting_as_number(settings, setting);

        s->session_ms[i] = max(ms, 0);
    }
}

/* Returns the path in a file: URL, or NULL if the URL has another form. */
static const char *file_url_path(const char *url)
{
    if (!url || strncmp(url, "file:", 5) != 0)
        return NULL;
    url += 5;
    return strncmp(url, "//", 2) == 0 ? url + 2 : url;
}

/* Checks the Kerberos keytab now. Otherwise a missing keytab would only show when the first client logs
 * in. */
static enum err check_keytab(struct io *io, const struct sasl_rules *rules, char *why, size_t why_size)
{
    struct bytes reason;
    enum err err;

    bytes_init(&reason, io_heap(io));
    err = kerberos_check(io, sasl_kerberos(rules), &reason);
    if (err)
        (void)snprintf(why, why_size, "GSSAPI: %.*s", STR(reason));
    bytes_drop(&reason);
    return err ? E_INVALID_CONFIG : E_OK;
}

/* Sets up the listener's SASL mechanisms. The keys that verify tokens are read here if they are in a file,
 * and are fetched later if they are on a server (key_fetch.h). */
static enum err sasl_read(struct io *io, struct listener_security *s, struct security_settings *settings,
                          char *why, size_t why_size)
{
    const char *url = sasl_setting(settings, SASL_OAUTHBEARER, "sasl.oauthbearer.jwks.endpoint.url");
    uint8_t secret[SASL_SECRET];
    struct bytes keys;
    struct arena a;
    enum err err = E_OK;

    io_random(io, secret, sizeof(secret));
    bytes_init(&keys, s->heap);
    arena_init(&a, s->heap, SIZE_MAX);
    settings->jaas = jaas_file_read(io, settings->java_options, &a);
    if (url && !file_url_path(url)) {
        err = token_keys_new(io, settings, url, why, why_size, &s->keys);
    } else if (url) {
        err = key_file_read(io, file_url_path(url), &keys);
        (void)snprintf(why, why_size, "sasl.oauthbearer.jwks.endpoint.url: %s", err_text(err));
    }
    if (!err)
        err = sasl_rules_new(s->heap, settings, secret, bytes_slice(&keys), why, why_size, &s->sasl);
    if (!err && sasl_is_enabled(s->sasl, SASL_GSSAPI))
        err = check_keytab(io, s->sasl, why, why_size);
    arena_drop(&a);
    bytes_drop(&keys);
    return err;
}

enum err listener_security_new(struct io *io, const struct config *c, const struct config_listener *l,
                               char *why, size_t why_size, struct listener_security **out)
{
    const struct listener_settings own = {.config = c, .listener = l->name};
    struct security_settings settings = listener_settings(&own);

    *out = NULL;
    if (strcmp(l->protocol, "PLAINTEXT") == 0)
        return E_OK;
    struct listener_security *s = heap_alloc(io_heap(io), sizeof(*s));

    s->heap = io_heap(io);
    s->refs = 1;
    s->refusal_delay_ns =
        setting_as_number(&settings, "connection.failed.authentication.delay.ms") * NS_PER_MS;
    s->token_max = (int32_t)setting_as_number(&settings, "sasl.server.max.receive.size");
    read_session_lifetimes(s, &settings);
    enum err err = name_rules_new(s->heap, security_setting(&settings, "ssl.principal.mapping.rules"), why,
                                  why_size, &s->names);

    if (!err && strstr(l->protocol, "SSL"))
        err = tls_context_new(io, &settings, true, why, why_size, &s->tls);
    if (!err && strstr(l->protocol, "SASL"))
        err = sasl_read(io, s, &settings, why, why_size);
    if (err)
        listener_security_unref(s);
    else
        *out = s;
    return err;
}

struct listener_security *listener_security_ref(struct listener_security *s)
{
    if (s)
        atomic_fetch_add(&s->refs, 1);
    return s;
}

void listener_security_unref(struct listener_security *s)
{
    if (!s || atomic_fetch_sub(&s->refs, 1) > 1)
        return;
    tls_context_unref(s->tls);
    sasl_rules_drop(s->sasl);
    token_keys_unref(s->keys);
    name_rules_drop(s->names);
    heap_free(s->heap, s);
}

struct digest_input {
    struct io *io;
    struct bytes all;
};

/* Adds a setting to the digest's input. If the setting names a file, the file's content is added too, so that
 * a renewed certificate changes the digest. */
static void add_setting_and_file(void *arg, const char *name, const char *value)
{
    struct digest_input *in = arg;
    const char *path = strstr(name, ".location") ? value : file_url_path(value);

    bytes_printf(&in->all, "%s=%s\n", name, value);
    if (path && *path)
        (void)key_file_read(in->io, path, &in->all); /* if it can't be read, that is a change too */
}

void listener_security_digest(struct io *io, const struct config *c, const char *listener,
                              uint8_t to[DIGEST_MAX])
{
    struct digest_input in = {.io = io};
    struct arena a;
    const char *jaas;

    bytes_init(&in.all, io_heap(io));
    arena_init(&a, io_heap(io), SIZE_MAX);
    jaas = jaas_file_path(config_java_options(c), &a);
    if (jaas)
        (void)key_file_read(io, jaas, &in.all);
    arena_drop(&a);
    config_each_security_setting(c, listener, add_setting_and_file, &in);
    memset(to, 0, DIGEST_MAX);
    digest_make(DIGEST_SHA512, bytes_slice(&in.all), to);
    bytes_drop(&in.all);
}
