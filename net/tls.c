/* Runs a TLS connection between two byte buffers, and loads the certificates and rules that connections
 * share. OpenSSL reads and writes those buffers through a BIO of weir's own, so it never sees a socket. */
#include "base/check.h"
#include "base/http_client.h"
#include "base/reason.h"
#include "base/text/text.h"
#include "base/trace.h"
#include "net/key_file.h"
#include "net/tls_internal.h"
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdatomic.h>
#include <stdio.h>

enum { CLIENT_CHAIN_MAX = 32 * 1024 }; /* bytes of a client's certificates, as in Java */

struct tls_context {
    struct heap *heap;
    SSL_CTX *ctx;
    BIO_METHOD *bio;
    struct tls_expiry expiry;
    _Atomic int refs;
    bool server;
    bool has_trust_store;
    bool checks_host; /* ssl.endpoint.identification.algorithm */
};

struct tls {
    struct tls_context *context;
    SSL *ssl;
    struct slice in;  /* received, and not yet read by OpenSSL */
    struct bytes out; /* for the peer */
    char why[256];
    enum tls_fault fault;
};

/* ---- The BIO ---- */

static int bio_read(BIO *bio, char *to, int len)
{
    struct tls *t = BIO_get_data(bio);
    size_t n = min(t->in.len, (size_t)len);

    BIO_clear_retry_flags(bio);
    if (n == 0) {
        BIO_set_retry_read(bio);
        return -1;
    }
    memcpy(to, t->in.p, n);
    t->in = slice_of(t->in.p + n, t->in.len - n);
    return (int)n;
}

static int bio_write(BIO *bio, const char *from, int len)
{
    struct tls *t = BIO_get_data(bio);

    BIO_clear_retry_flags(bio);
    bytes_add(&t->out, from, (size_t)len);
    return len;
}

/* OpenSSL needs a flush to succeed. The BIO supports no other command. */
static long bio_ctrl(BIO *bio, int cmd, long number, void *p)
{
    return cmd == BIO_CTRL_FLUSH;
}

static BIO_METHOD *bio_method_new(void)
{
    BIO_METHOD *m = BIO_meth_new(BIO_TYPE_SOURCE_SINK | 100, "buffers");

    ASSERT(m && BIO_meth_set_read(m, bio_read) && BIO_meth_set_write(m, bio_write) &&
           BIO_meth_set_ctrl(m, bio_ctrl));
    return m;
}

/* ---- The context ---- */

struct loading {
    struct io *io;
    const struct security_settings *settings;
    SSL_CTX *ctx;
    char *why;
    size_t why_size;
};

static const char *nonempty_setting(const struct loading *l, const char *name)
{
    const char *v = security_setting(l->settings, name);

    return v && *v ? v : NULL;
}

static enum err reject_setting(const struct loading *l, const char *name, const char *reason)
{
    return error_because(E_INVALID_CONFIG, l->why, l->why_size, "%s: %s", name, reason);
}

/* Reads the file that the setting `name` names. */
static enum err file_load(const struct loading *l, const char *name, struct bytes *to)
{
    const char *path = nonempty_setting(l, name);
    const enum err err = key_file_read(l->io, path, to);

    if (err == E_INVALID_CONFIG)
        return error_because(err, l->why, l->why_size, "%s: %s is larger than %d MiB", name, path,
                             KEY_FILE_MIB_MAX);
    if (err)
        return error_because(err, l->why, l->why_size, "%s: %s can't be read: %s", name, path, err_text(err));
    return E_OK;
}

static enum err install_keystore(const struct loading *l, const char *name, struct slice store)
{
    struct tls_keys k;
    char why[256];
    enum err err = E_OK;

    if (!tls_keys_parse(store, nonempty_setting(l, "ssl.keystore.password"),
                        nonempty_setting(l, "ssl.key.password"), &k, why, sizeof(why)))
        return reject_setting(l, name, why);
    if (SSL_CTX_use_cert_and_key(l->ctx, k.certificate, k.key, k.chain, 1) != 1) {
        tls_error_take(why, sizeof(why));
        err = reject_setting(l, name, why);
    }
    tls_keys_drop(&k);
    return err;
}

/* Loads the context's own key and certificate, from the settings' text or else from a file. They are `needed`
 * for a server. */
static enum err keys_load(const struct loading *l, bool needed)
{
    const char *key = nonempty_setting(l, "ssl.keystore.key");
    const char *chain = nonempty_setting(l, "ssl.keystore.certificate.chain");
    struct bytes store;
    enum err err = E_OK;

    bytes_init(&store, io_heap(l->io));
    if (key && chain) {
        bytes_printf(&store, "%s\n%s\n", key, chain);
        err = install_keystore(l, "ssl.keystore.key", bytes_slice(&store));
    } else if (key || chain) {
        err = reject_setting(l, "ssl.keystore.key", "set it together with ssl.keystore.certificate.chain");
    } else if (nonempty_setting(l, "ssl.keystore.location")) {
        err = file_load(l, "ssl.keystore.location", &store);
        if (!err)
            err = install_keystore(l, "ssl.keystore.location", bytes_slice(&store));
    } else if (needed) {
        err = reject_setting(l, "ssl.keystore.location",
                             "TLS needs a certificate and its private key, in JKS, PKCS#12 or PEM");
    }
    bytes_drop(&store);
    return err;
}

/* Loads the trusted certificates. Without a trust store, a client trusts the authorities that the operating
 * system trusts, and a server trusts none. */
static enum err trust_load(const struct loading *l, bool server)
{
    const char *text = nonempty_setting(l, "ssl.truststore.certificates");
    const char *name = text ? "ssl.truststore.certificates" : "ssl.truststore.location";
    STACK_OF(X509) *v = sk_X509_new_null();
    struct bytes store;
    char why[256];
    enum err err = E_OK;

    bytes_init(&store, io_heap(l->io));
    if (text)
        bytes_add(&store, text, strlen(text));
    else if (nonempty_setting(l, name))
        err = file_load(l, name, &store);
    else if (!server)
        (void)SSL_CTX_set_default_verify_paths(l->ctx);
    if (!err && store.len &&
        !tls_trust_parse(bytes_slice(&store), nonempty_setting(l, "ssl.truststore.password"), v, why,
                         sizeof(why)))
        err = reject_setting(l, name, why);
    for (int i = 0; i < sk_X509_num(v); i++) {
        /* This call only fills OpenSSL's cache of the certificate's extensions. If a handshake filled the
         * cache, ThreadSanitizer would take that for a race. */
        (void)X509_check_purpose(sk_X509_value(v, i), -1, 0);
        (void)X509_STORE_add_cert(SSL_CTX_get_cert_store(l->ctx), sk_X509_value(v, i));
    }
    if (server && SSL_CTX_get_verify_mode(l->ctx) != SSL_VERIFY_NONE)
        for (int i = 0; i < sk_X509_num(v); i++) /* clients choose their certificate by this list */
            (void)SSL_CTX_add_client_CA(l->ctx, sk_X509_value(v, i));
    sk_X509_pop_free(v, X509_free);
    bytes_drop(&store);
    return err;
}

/* Takes the next word of a list that is separated by commas or blanks. *at may be NULL. */
static bool next_word(const char **at, struct slice *out)
{
    const char *p = *at ? *at + strspn(*at, ", ") : "";
    size_t len = strcspn(p, ", ");

    *out = slice_of(p, len);
    *at = p + len;
    return len > 0;
}

/* Returns OpenSSL's number for a version of TLS, or 0 if weir doesn't support that version. */
static int tls_version_of(struct slice name)
{
    if (slice_is(name, "TLSv1.2"))
        return TLS1_2_VERSION;
    if (slice_is(name, "TLSv1.3"))
        return TLS1_3_VERSION;
    return 0;
}

/* Allows the versions from the oldest to the newest of ssl.enabled.protocols, or both versions without that
 * setting. */
static enum err protocols_set(const struct loading *l)
{
    const char *at = nonempty_setting(l, "ssl.enabled.protocols");
    int oldest = at ? 0 : TLS1_2_VERSION;
    int newest = at ? 0 : TLS1_3_VERSION;
    struct slice word;

    while (next_word(&at, &word)) {
        const int version = tls_version_of(word);

        if (!version)
            return reject_setting(l, "ssl.enabled.protocols", "only TLSv1.2 and TLSv1.3 are supported");
        if (!oldest || version < oldest)
            oldest = version;
        newest = max(version, newest);
    }
    ASSERT(SSL_CTX_set_min_proto_version(l->ctx, oldest) && SSL_CTX_set_max_proto_version(l->ctx, newest));
    return E_OK;
}

/* Finds a cipher suite by its standard name, which Kafka's settings use. OpenSSL has names of its own. */
static const SSL_CIPHER *cipher_find(SSL_CTX *ctx, struct slice name)
{
    STACK_OF(SSL_CIPHER) *all = SSL_CTX_get_ciphers(ctx);

    for (int i = 0; i < sk_SSL_CIPHER_num(all); i++)
        if (slice_eq(name, SLICE(SSL_CIPHER_standard_name(sk_SSL_CIPHER_value(all, i)))))
            return sk_SSL_CIPHER_value(all, i);
    return NULL;
}

static bool is_for_tls_1_3(const SSL_CIPHER *c)
{
    return SSL_CIPHER_get_protocol_id(c) >> 8 == 0x13; /* The ids of those suites are 0x1301 and up. */
}

/* Applies ssl.cipher.suites. OpenSSL has one list of suites for TLS 1.2 and one for TLS 1.3, and a version
 * without any suite is turned off. A suite that can't be used is left out, because that allows less and never
 * more. */
static enum err ciphers_set(const struct loading *l, bool server)
{
    const char *at = nonempty_setting(l, "ssl.cipher.suites");
    struct bytes for_1_2, for_1_3;
    struct slice word;
    enum err err = E_OK;

    if (!at)
        return E_OK;
    bytes_init(&for_1_2, io_heap(l->io));
    bytes_init(&for_1_3, io_heap(l->io));
    while (next_word(&at, &word)) {
        const SSL_CIPHER *c = cipher_find(l->ctx, word);
        struct bytes *to = c && is_for_tls_1_3(c) ? &for_1_3 : &for_1_2;

        if (c)
            bytes_printf(to, "%s%s", to->len ? ":" : "", SSL_CIPHER_get_name(c));
        else if (server)
            TRACE(l->io, cipher_suite_ignored, STR(word));
    }
    if (for_1_2.len + for_1_3.len == 0)
        err = reject_setting(l, "ssl.cipher.suites",
                             "it names no cipher suite that OpenSSL has and that is safe");
    bytes_add(&for_1_2, "", 1); /* With the NUL, an empty list has the length 1. */
    bytes_add(&for_1_3, "", 1);
    if (!err) {
        (void)SSL_CTX_set_ciphersuites(l->ctx, (char *)for_1_3.p);
        if (for_1_2.len > 1)
            (void)SSL_CTX_set_cipher_list(l->ctx, (char *)for_1_2.p);
        if (for_1_2.len == 1)
            (void)SSL_CTX_set_min_proto_version(l->ctx, TLS1_3_VERSION);
        if (for_1_3.len == 1)
            (void)SSL_CTX_set_max_proto_version(l->ctx, TLS1_2_VERSION);
    }
    bytes_drop(&for_1_2);
    bytes_drop(&for_1_3);
    return err;
}

/* A client always checks the server's certificate. A server asks for the client's certificate as
 * ssl.client.auth says. */
static enum err peer_check_set(const struct loading *l, bool server)
{
    const char *wanted = nonempty_setting(l, "ssl.client.auth");
    int mode = SSL_VERIFY_PEER;

    if (server && (!wanted || slice_is_caseless(SLICE(wanted), "none")))
        mode = SSL_VERIFY_NONE;
    else if (server && slice_is_caseless(SLICE(wanted), "required"))
        mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    else if (server && !slice_is_caseless(SLICE(wanted), "requested"))
        return reject_setting(l, "ssl.client.auth", "it must be required, requested or none");
    SSL_CTX_set_verify(l->ctx, mode, NULL);
    return E_OK;
}

/* Turns off renegotiation, compression and the resumption of sessions, and lets an idle connection free its
 * buffers. As in Java, a certificate in the trust store is trusted even if its own issuer isn't in that store
 * (PARTIAL_CHAIN). */
static void options_set(SSL_CTX *ctx)
{
    (void)SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET | SSL_OP_NO_COMPRESSION |
                                       SSL_OP_CIPHER_SERVER_PREFERENCE);
    (void)SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE |
                                    SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    (void)SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
    (void)SSL_CTX_set_num_tickets(ctx, 0);
    (void)X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(ctx), X509_V_FLAG_PARTIAL_CHAIN);
}

/* Returns when the first of these certificates expires, in seconds since 1970, or INT64_MAX if there is
 * none. */
static int64_t first_expiry(const STACK_OF(X509) * v)
{
    const struct tm epoch = {.tm_year = 70, .tm_mday = 1};
    int64_t first = INT64_MAX;

    for (int i = 0; i < sk_X509_num(v); i++) {
        struct tm end;
        int days, seconds;

        if (!ASN1_TIME_to_tm(X509_get0_notAfter(sk_X509_value(v, i)), &end) ||
            !OPENSSL_gmtime_diff(&days, &seconds, &epoch, &end))
            continue;
        first = min(first, (int64_t)days * 24 * 60 * 60 + seconds);
    }
    return first;
}

/* The context's own certificate is verified only to find its issuers as a peer would. A verification leaves
 * the chain that it has found even if it fails. */
static struct tls_expiry find_expiry(SSL_CTX *ctx)
{
    X509_STORE *store = SSL_CTX_get_cert_store(ctx);
    X509 *own = SSL_CTX_get0_certificate(ctx);
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    STACK_OF(X509) *trusted = X509_STORE_get1_all_certs(store);
    STACK_OF(X509) *issuers = NULL;
    struct tls_expiry expiry = {.chain = INT64_MAX, .trusted = first_expiry(trusted)};

    ASSERT(check);
    if (own && SSL_CTX_get0_chain_certs(ctx, &issuers) && X509_STORE_CTX_init(check, store, own, issuers)) {
        (void)X509_verify_cert(check);
        expiry.chain = first_expiry(X509_STORE_CTX_get0_chain(check));
    }
    X509_STORE_CTX_free(check);
    sk_X509_pop_free(trusted, X509_free);
    return expiry;
}

enum err tls_context_new(struct io *io, const struct security_settings *settings, bool server, char *why,
                         size_t why_size, struct tls_context **out)
{
    struct tls_context *c = heap_alloc(io_heap(io), sizeof(*c));
    struct loading l = {.io = io, .settings = settings, .why = why, .why_size = why_size};
    const char *check = security_setting(settings, "ssl.endpoint.identification.algorithm");
    enum err err;

    l.ctx = c->ctx = SSL_CTX_new(TLS_method());
    ASSERT(c->ctx);
    c->heap = io_heap(io);
    c->bio = bio_method_new();
    c->refs = 1;
    c->server = server;
    if (server)
        (void)SSL_CTX_set_max_cert_list(c->ctx, CLIENT_CHAIN_MAX);
    c->checks_host = !server && (!check || *check); /* Only the empty value turns the check off. */
    c->has_trust_store = nonempty_setting(&l, "ssl.truststore.certificates") ||
                         nonempty_setting(&l, "ssl.truststore.location");
    options_set(c->ctx);
    err = protocols_set(&l);
    if (!err)
        err = ciphers_set(&l, server);
    if (!err)
        err = peer_check_set(&l, server);
    if (!err)
        err = keys_load(&l, server);
    if (!err)
        err = trust_load(&l, server);
    if (!err)
        c->expiry = find_expiry(c->ctx);
    ERR_clear_error();
    if (err)
        tls_context_unref(c);
    *out = err ? NULL : c;
    return err;
}

struct tls_expiry tls_context_expiry(const struct tls_context *c)
{
    return c->expiry;
}

static int choose_http_version(SSL *ssl, const unsigned char **chosen, unsigned char *chosen_len,
                               const unsigned char *offered, unsigned offered_len, void *unused)
{
    /* ALPN's list has each name behind its length. The preferred name comes first. */
    static const unsigned char known[] = "\2h2\10http/1.1";
    const int result = SSL_select_next_proto((unsigned char **)chosen, chosen_len, known, sizeof(known) - 1,
                                             offered, offered_len);

    return result == OPENSSL_NPN_NEGOTIATED ? SSL_TLSEXT_ERR_OK : SSL_TLSEXT_ERR_NOACK;
}

void tls_context_offer_http2(struct tls_context *c)
{
    SSL_CTX_set_alpn_select_cb(c->ctx, choose_http_version, NULL);
}

struct tls_context *tls_context_ref(struct tls_context *c)
{
    atomic_fetch_add(&c->refs, 1);
    return c;
}

void tls_context_unref(struct tls_context *c)
{
    if (!c || atomic_fetch_sub(&c->refs, 1) > 1)
        return;
    SSL_CTX_free(c->ctx);
    BIO_meth_free(c->bio);
    heap_free(c->heap, c);
}

/* ---- A context for the HTTP client ---- */

/* Returns a key and certificates as one PEM text. Each of the three may be NULL. */
static const char *pem_text(EVP_PKEY *key, X509 *first, const STACK_OF(X509) * others, struct arena *a)
{
    BIO *out = BIO_new(BIO_s_mem());
    char *text;

    if (key)
        (void)PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL);
    if (first)
        (void)PEM_write_bio_X509(out, first);
    for (int i = 0; i < sk_X509_num(others); i++)
        (void)PEM_write_bio_X509(out, sk_X509_value(others, i));
    const long len = BIO_get_mem_data(out, &text);
    const char *copy = len ? arena_str(a, slice_of(text, (size_t)len)) : "";

    BIO_free(out);
    return copy;
}

void tls_context_export(const struct tls_context *c, struct arena *a, struct http_tls *out)
{
    STACK_OF(X509) *trusted = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(c->ctx));
    STACK_OF(X509) * issuers;
    STACK_OF(SSL_CIPHER) *ciphers = SSL_CTX_get_ciphers(c->ctx);
    X509 *own = SSL_CTX_get0_certificate(c->ctx);

    *out = (struct http_tls){.authorities = c->has_trust_store ? pem_text(NULL, NULL, trusted, a) : NULL,
                             .refuses_1_2 = SSL_CTX_get_min_proto_version(c->ctx) == TLS1_3_VERSION,
                             .refuses_1_3 = SSL_CTX_get_max_proto_version(c->ctx) == TLS1_2_VERSION,
                             .accepts_any_host = !c->checks_host};
    sk_X509_pop_free(trusted, X509_free);
    if (own && SSL_CTX_get0_chain_certs(c->ctx, &issuers)) {
        out->certificates = pem_text(NULL, own, issuers, a);
        out->key = pem_text(SSL_CTX_get0_privatekey(c->ctx), NULL, NULL, a);
    }
    for (int i = 0; i < sk_SSL_CIPHER_num(ciphers); i++) {
        const SSL_CIPHER *cipher = sk_SSL_CIPHER_value(ciphers, i);
        const char **list = is_for_tls_1_3(cipher) ? &out->ciphers_1_3 : &out->ciphers_1_2;

        if (*list)
            *list = arena_printf(a, "%s:%s", *list, SSL_CIPHER_get_name(cipher));
        else
            *list = SSL_CIPHER_get_name(cipher);
    }
}

/* ---- One connection ---- */

static bool is_ip(const char *host)
{
    ASN1_OCTET_STRING *ip = a2i_IPADDRESS(host);

    ERR_clear_error();
    ASN1_OCTET_STRING_free(ip);
    return ip != NULL;
}

/* Sets the time and the host that the peer's certificate must fit. The time is that of `io`, so that the
 * simulator can set it. A host name, but no IP address, is also sent to the server (SNI). */
static void set_certificate_checks(struct tls *t, struct io *io, const char *host)
{
    X509_VERIFY_PARAM *p = SSL_get0_param(t->ssl);

    X509_VERIFY_PARAM_set_time(p, io_wall_ms(io) / 1000);
    if (!host)
        return;
    if (is_ip(host)) {
        if (t->context->checks_host)
            ASSERT(X509_VERIFY_PARAM_set1_ip_asc(p, host));
        return;
    }
    (void)SSL_set_tlsext_host_name(t->ssl, host);
    if (t->context->checks_host)
        ASSERT(X509_VERIFY_PARAM_set1_host(p, host, 0));
}

struct tls *tls_new(struct tls_context *c, struct io *io, const char *host)
{
    struct tls *t = heap_alloc(c->heap, sizeof(*t));
    BIO *bio = BIO_new(c->bio);

    t->context = tls_context_ref(c);
    t->ssl = SSL_new(c->ctx);
    ASSERT(t->ssl && bio);
    bytes_init(&t->out, c->heap);
    BIO_set_data(bio, t);
    BIO_set_init(bio, 1);
    SSL_set_bio(t->ssl, bio, bio);
    set_certificate_checks(t, io, host);
    if (c->server)
        SSL_set_accept_state(t->ssl);
    else
        SSL_set_connect_state(t->ssl);
    return t;
}

void tls_free(struct tls *t)
{
    struct tls_context *c = t->context;

    SSL_free(t->ssl);
    bytes_drop(&t->out);
    heap_free(c->heap, t);
    tls_context_unref(c);
}

void tls_receive(struct tls *t, struct slice in)
{
    ASSERT(t->in.len == 0);
    t->in = in;
}

size_t tls_unread_bytes(const struct tls *t)
{
    return t->in.len;
}

void tls_receive_end(struct tls *t)
{
    t->in = SLICE_NULL;
}

enum tls_fault tls_fault_of_verdict(long verdict, char *why, size_t why_size)
{
    (void)snprintf(why, why_size, "the peer's certificate isn't accepted: %s",
                   X509_verify_cert_error_string(verdict));
    switch (verdict) {
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        return TLS_FAULT_HOST;
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE: /* another authority with the same name */
        return TLS_FAULT_AUTHORITY;
    default:
        return TLS_FAULT_OTHER;
    }
}

/* Notes why the connection has failed, unless an earlier reason is known. */
static enum tls_result record_tls_failure(struct tls *t)
{
    long verdict = SSL_get_verify_result(t->ssl);

    if (t->why[0])
        return TLS_FAILED;
    if (verdict != X509_V_OK) {
        t->fault = tls_fault_of_verdict(verdict, t->why, sizeof(t->why));
    } else {
        bool is_tls = ERR_GET_REASON(ERR_peek_error()) != SSL_R_WRONG_VERSION_NUMBER;

        t->fault = is_tls ? TLS_FAULT_OTHER : TLS_FAULT_NO_HANDSHAKE;
        tls_error_take(t->why, sizeof(t->why));
    }
    ERR_clear_error();
    return TLS_FAILED;
}

static enum tls_result translate_ssl_result(struct tls *t, int returned)
{
    switch (SSL_get_error(t->ssl, returned)) {
    case SSL_ERROR_NONE:
        return TLS_DONE;
    case SSL_ERROR_WANT_READ:
        if (SSL_get_state(t->ssl) != TLS_ST_SR_CLNT_HELLO)
            return TLS_MORE;
        /* OpenSSL has already allocated the size that the hello announces, which may be 128 KB. Waiting for
         * the rest would let anybody hold that memory. */
        (void)snprintf(t->why, sizeof(t->why), "the client's hello doesn't fit into one record");
        return TLS_FAILED;
    case SSL_ERROR_ZERO_RETURN:
        return TLS_ENDED;
    default:
        return record_tls_failure(t);
    }
}

enum tls_result tls_handshake(struct tls *t)
{
    ERR_clear_error();
    return translate_ssl_result(t, SSL_do_handshake(t->ssl));
}

enum tls_result tls_read(struct tls *t, struct slice to, size_t *got)
{
    ERR_clear_error();
    *got = 0;
    return translate_ssl_result(t, SSL_read_ex(t->ssl, to.p, to.len, got));
}

bool tls_has_plaintext(const struct tls *t)
{
    return SSL_pending(t->ssl) > 0;
}

enum tls_result tls_write(struct tls *t, struct slice from)
{
    while (from.len > 0) {
        size_t n = 0;

        ERR_clear_error();

        const enum tls_result r = translate_ssl_result(t, SSL_write_ex(t->ssl, from.p, from.len, &n));

        if (r != TLS_DONE)
            return r;
        from = slice_of(from.p + n, from.len - n);
    }
    return TLS_DONE;
}

void tls_send_close_notify(struct tls *t)
{
    ERR_clear_error();
    if (SSL_is_init_finished(t->ssl))
        (void)SSL_shutdown(t->ssl);
    ERR_clear_error();
}

struct bytes *tls_output_buffer(struct tls *t)
{
    return &t->out;
}

const char *tls_error_text(const struct tls *t)
{
    return t->why[0] ? t->why : "the connection ended during the handshake";
}

enum tls_fault tls_fault(const struct tls *t)
{
    return t->fault;
}

bool tls_peer_name(const struct tls *t, struct bytes *to)
{
    X509 *x = SSL_get1_peer_certificate(t->ssl);

    if (!x)
        return false;
    tls_name_print(X509_get_subject_name(x), to);
    X509_free(x);
    return true;
}
