/* Implements base/kerberos.h with MIT's libkrb5, through its GSS-API. The first login loads the library, so a
 * node that doesn't use Kerberos needs neither the package nor its memory. */
#include "base/kerberos.h"
#include "base/libc.h"
#include "base/system/io_uv_internal.h"
#include <dlfcn.h>
#include <gssapi/gssapi_ext.h>
#include <gssapi/gssapi_krb5.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define FUNCTIONS(X)                                                                                         \
    X(gss_accept_sec_context)                                                                                \
    X(gss_acquire_cred_from)                                                                                 \
    X(gss_canonicalize_name)                                                                                 \
    X(gss_delete_sec_context)                                                                                \
    X(gss_display_name)                                                                                      \
    X(gss_display_status)                                                                                    \
    X(gss_import_name)                                                                                       \
    X(gss_init_sec_context)                                                                                  \
    X(gss_release_buffer)                                                                                    \
    X(gss_release_cred)                                                                                      \
    X(gss_release_name)                                                                                      \
    X(gss_unwrap)                                                                                            \
    X(gss_wrap)

#define FIELD(name) typeof(name) *name;
static struct {
    pthread_once_t once;
    /* The logins of this process as a client share their tickets, so only one login at a time may fetch
     * tickets. */
    pthread_mutex_t tickets;
    char why[200]; /* why the library can't be loaded, or empty if it is loaded */
    FUNCTIONS(FIELD)
} lib = {.once = PTHREAD_ONCE_INIT, .tickets = PTHREAD_MUTEX_INITIALIZER};

/* The state of one login, to which kerberos.impl points. */
struct context {
    gss_ctx_id_t gss;
    gss_cred_id_t credential;
    gss_name_t service, client;
};

/* Copies of the library's OID variables, so that they need not be looked up with dlsym(). */
static gss_OID_desc krb5 = {9, "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02"},
                    host_service = {10, "\x2a\x86\x48\x86\xf7\x12\x01\x02\x01\x04"},
                    principal_name = {10, "\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01"};

static void load_gssapi_library(void)
{
    void *so = dlopen(KERBEROS_LIBRARY, RTLD_NOW | RTLD_LOCAL);

    if (!so) {
        (void)snprintf(lib.why, sizeof(lib.why),
                       "the Kerberos library can't be loaded; install the package libgssapi-krb5-2 (%s)",
                       dlerror());
        return;
    }
#define FIND(name)                                                                                           \
    lib.name = (typeof(name) *)dlsym(so, #name);                                                             \
    if (!lib.name)                                                                                           \
        (void)snprintf(lib.why, sizeof(lib.why), "the Kerberos library lacks %s", #name);
    FUNCTIONS(FIND)
}

/* Returns false, with the reason in `why`, if the Kerberos library can't be loaded. */
static bool ensure_library_loaded(struct bytes *why)
{
    ASSERT(pthread_once(&lib.once, load_gssapi_library) == 0);
    if (lib.why[0])
        bytes_printf(why, "%s", lib.why);
    return !lib.why[0];
}

static void append_gss_status_text(struct bytes *why, OM_uint32 code, int type)
{
    OM_uint32 minor, more = 0;
    gss_buffer_desc text;

    do {
        if (lib.gss_display_status(&minor, code, type, &krb5, &more, &text))
            return;
        bytes_printf(why, "%s%.*s", why->len ? ": " : "", (int)text.length, (char *)text.value);
        lib.gss_release_buffer(&minor, &text);
    } while (more);
}

/* Appends the library's text for an error to `why`. Returns E_BUSY if a new login may succeed: the server
 * took this login for a replay, or the ticket isn't valid yet. */
static enum err explain_gss_error(struct bytes *why, OM_uint32 major, OM_uint32 minor)
{
    int32_t code = (int32_t)minor;

    if (minor) /* the minor code is more specific */
        append_gss_status_text(why, minor, GSS_C_MECH_CODE);
    else
        append_gss_status_text(why, major, GSS_C_GSS_CODE);
    if (code == KRB5KRB_AP_ERR_SKEW)
        bytes_printf(why, "; synchronize the clocks of the machines");
    if (code == KRB5_REALM_UNKNOWN || code == KRB5_CONFIG_NODEFREALM)
        bytes_printf(why, "; check %s", getenv("KRB5_CONFIG") ?: "/etc/krb5.conf");
    if (code == KRB5KRB_AP_ERR_REPEAT || code == KRB5KRB_AP_ERR_TKT_NYV)
        return E_BUSY;
    return E_SASL_AUTHENTICATION_FAILED;
}

static enum err import_gss_name(const char *text, gss_OID type, gss_name_t *out, struct bytes *why)
{
    gss_buffer_desc buffer = {.length = strlen(text), .value = (void *)(uintptr_t)text};
    OM_uint32 minor;
    const OM_uint32 major = lib.gss_import_name(&minor, &buffer, type, out);

    return GSS_ERROR(major) ? explain_gss_error(why, major, minor) : E_OK;
}

/* Gets the credential with which a server accepts logins, or a client logs in. A client with a keytab uses
 * the keytab to get tickets on demand. It keeps those tickets in a cache in memory, which all logins of the
 * same principal share. */
static enum err acquire_credential(const struct kerberos_login *l, bool server, gss_cred_id_t *out,
                                   struct bytes *why)
{
    gss_key_value_element_desc v[2];
    gss_key_value_set_desc from = {.count = 0, .elements = v};
    char shared[300];
    gss_OID_set_desc mechanisms = {.count = 1, .elements = &krb5};
    gss_name_t name = GSS_C_NO_NAME;
    OM_uint32 major, minor, ignored;
    enum err err = l->principal ? import_gss_name(l->principal, &principal_name, &name, why) : E_OK;

    if (err)
        return err;
    if (l->keytab)
        v[from.count++] = (gss_key_value_element_desc){server ? "keytab" : "client_keytab", l->keytab};
    (void)snprintf(shared, sizeof(shared), "MEMORY:weir-%s", l->principal ? l->principal : "");
    if (!server && !l->has_tickets)
        v[from.count++] = (gss_key_value_element_desc){"ccache", shared};
    else if (!server && l->tickets)
        v[from.count++] = (gss_key_value_element_desc){"ccache", l->tickets};
    major = lib.gss_acquire_cred_from(&minor, name, GSS_C_INDEFINITE, &mechanisms,
                                      server ? GSS_C_ACCEPT : GSS_C_INITIATE, &from, out, NULL, NULL);
    if (name)
        lib.gss_release_name(&ignored, &name);
    if (!GSS_ERROR(major))
        return E_OK;
    /* If a client's keytab lacks the key, the library only reports that a file of tickets is missing. */
    if (server || l->has_tickets || (int32_t)minor != KRB5_FCC_NOFILE)
        return explain_gss_error(why, major, minor);
    bytes_printf(why, "the keytab %s has no key of %s", l->keytab, l->principal);
    return E_SASL_AUTHENTICATION_FAILED;
}

static bool keytab_is_readable(const struct kerberos_login *l, struct bytes *why)
{
    if (!l->keytab || access(l->keytab, R_OK) == 0)
        return true;
    bytes_printf(why, "the keytab %s can't be read: %s", l->keytab, err_text(err_of_errno(errno)));
    return false;
}

enum err kerberos_check(struct io *io, const struct kerberos_login *login, struct bytes *why)
{
    gss_cred_id_t credential = GSS_C_NO_CREDENTIAL;
    OM_uint32 minor;

    if (!ensure_library_loaded(why) || !keytab_is_readable(login, why))
        return E_NOENT;

    const enum err err = acquire_credential(login, true, &credential, why);

    if (credential)
        lib.gss_release_cred(&minor, &credential);
    return err;
}

static enum err context_new(struct kerberos *k, struct bytes *why)
{
    if (!ensure_library_loaded(why) || !keytab_is_readable(k->login, why))
        return E_SASL_AUTHENTICATION_FAILED;

    struct context *c = heap_alloc(k->io->heap, sizeof(*c));
    const bool is_server = !k->service;

    k->impl = c;
    enum err err = acquire_credential(k->login, is_server, &c->credential, why);
    if (!err && k->service)
        err = import_gss_name(k->service, &host_service, &c->service, why);
    return err;
}

/* Handles the peer's token and appends ours to `out`. Sets *ready when the GSSAPI handshake is complete. */
static enum err exchange_token(struct kerberos *k, struct slice token, struct bytes *out, bool *ready,
                               struct bytes *why)
{
    enum err err = k->impl ? E_OK : context_new(k, why);
    gss_buffer_desc in = {.length = token.len, .value = token.p}, response = GSS_C_EMPTY_BUFFER;
    struct context *c = k->impl;
    OM_uint32 major, minor, ignored;

    if (err)
        return err;
    if (k->service)
        major = lib.gss_init_sec_context(&minor, c->credential, &c->gss, c->service, &krb5,
                                         GSS_C_MUTUAL_FLAG | GSS_C_INTEG_FLAG, 0, GSS_C_NO_CHANNEL_BINDINGS,
                                         &in, NULL, &response, NULL, NULL);
    else
        major = lib.gss_accept_sec_context(&minor, &c->gss, c->credential, &in, GSS_C_NO_CHANNEL_BINDINGS,
                                           &c->client, NULL, &response, NULL, NULL, NULL);
    if (!GSS_ERROR(major))
        bytes_add(out, response.value, response.length);
    lib.gss_release_buffer(&ignored, &response);
    *ready = major == GSS_S_COMPLETE;
    return GSS_ERROR(major) ? explain_gss_error(why, major, minor) : E_OK;
}

enum err kerberos_step(struct kerberos *k, struct slice token, struct bytes *out, bool *ready,
                       struct bytes *why)
{
    const bool may_fetch_tickets = k->service && !k->impl; /* This is a client's first step. */

    if (may_fetch_tickets)
        pthread_mutex_lock(&lib.tickets);
    const enum err err = exchange_token(k, token, out, ready, why);
    if (may_fetch_tickets)
        pthread_mutex_unlock(&lib.tickets);
    return err;
}

enum err kerberos_seal(struct kerberos *k, struct slice message, struct bytes *out, struct bytes *why)
{
    struct context *c = k->impl;
    gss_buffer_desc in = {.length = message.len, .value = message.p};
    gss_buffer_desc sealed = GSS_C_EMPTY_BUFFER;
    OM_uint32 minor, ignored;
    const OM_uint32 major = lib.gss_wrap(&minor, c->gss, 0, GSS_C_QOP_DEFAULT, &in, NULL, &sealed);

    bytes_add(out, sealed.value, sealed.length);
    lib.gss_release_buffer(&ignored, &sealed);
    return GSS_ERROR(major) ? explain_gss_error(why, major, minor) : E_OK;
}

enum err kerberos_unseal(struct kerberos *k, struct slice sealed, struct bytes *out, struct bytes *why)
{
    struct context *c = k->impl;
    gss_buffer_desc in = {.length = sealed.len, .value = sealed.p};
    gss_buffer_desc message = GSS_C_EMPTY_BUFFER;
    OM_uint32 minor, ignored;
    const OM_uint32 major = lib.gss_unwrap(&minor, c->gss, &in, &message, NULL, NULL);

    bytes_add(out, message.value, message.length);
    lib.gss_release_buffer(&ignored, &message);
    return GSS_ERROR(major) ? explain_gss_error(why, major, minor) : E_OK;
}

static void append_gss_name(gss_name_t name, struct bytes *out)
{
    gss_buffer_desc text = GSS_C_EMPTY_BUFFER;
    OM_uint32 minor;

    if (!GSS_ERROR(lib.gss_display_name(&minor, name, &text, NULL)))
        bytes_add(out, text.value, text.length);
    lib.gss_release_buffer(&minor, &text);
}

void kerberos_client(struct kerberos *k, struct bytes *principal, struct bytes *realm)
{
    struct context *c = k->impl;
    gss_name_t any = GSS_C_NO_NAME, full = GSS_C_NO_NAME;
    struct bytes ignored, text;
    OM_uint32 minor;

    append_gss_name(c->client, principal);
    /* Find this machine's default realm by canonicalizing a principal that has no realm. */
    bytes_init(&ignored, k->io->heap);
    bytes_init(&text, k->io->heap);
    if (!import_gss_name("x", &principal_name, &any, &ignored) &&
        !GSS_ERROR(lib.gss_canonicalize_name(&minor, any, &krb5, &full)))
        append_gss_name(full, &text);

    const uint8_t *at = text.len ? memchr(text.p, '@', text.len) : NULL;

    if (at)
        bytes_add(realm, at + 1, text.len - (size_t)(at + 1 - text.p));
    if (any)
        lib.gss_release_name(&minor, &any);
    if (full)
        lib.gss_release_name(&minor, &full);
    bytes_drop(&text);
    bytes_drop(&ignored);
}

void kerberos_end(struct kerberos *k)
{
    struct context *c = k->impl;
    OM_uint32 minor;

    if (!c)
        return;
    if (c->gss)
        lib.gss_delete_sec_context(&minor, &c->gss, GSS_C_NO_BUFFER);
    if (c->credential)
        lib.gss_release_cred(&minor, &c->credential);
    if (c->service)
        lib.gss_release_name(&minor, &c->service);
    if (c->client)
        lib.gss_release_name(&minor, &c->client);
    heap_free(k->io->heap, c);
    k->impl = NULL;
}
