/* Reads certificates and keys from PEM and PKCS#12. */
#include "broker/net/tls_internal.h"
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <stdio.h>

void tls_error_take(char *why, size_t why_size)
{
    unsigned long code = ERR_peek_last_error();
    const char *text = code ? ERR_reason_error_string(code) : NULL;

    (void)snprintf(why, why_size, "%s", text ? text : "it isn't valid");
    ERR_clear_error();
}

static bool starts_with(struct slice s, const char *with, size_t len)
{
    return s.len >= len && memcmp(s.p, with, len) == 0;
}

static bool is_pem(struct slice s)
{
    return memmem(s.p, s.len, "-----BEGIN ", 11) != NULL;
}

/* Java's own formats, which only Java reads. */
static bool is_java_store(struct slice s)
{
    return starts_with(s, "\xfe\xed\xfe\xed", 4) || starts_with(s, "\xce\xce\xce\xce", 4);
}

/* Writes the reason to `why`, and returns false. */
static bool reject_java_store(char *why, size_t why_size)
{
    (void)snprintf(
        why, why_size,
        "it is a JKS file, which only Java reads; convert it: keytool -importkeystore -srckeystore "
        "OLD.jks -destkeystore NEW.p12 -deststoretype PKCS12");
    return false;
}

/* OpenSSL calls this for the password of an encrypted key.
 * Without this function it would ask on the terminal. */
static int supply_key_password(char *to, int size, int writing, void *password)
{
    size_t len = password ? strlen(password) : 0;

    (void)writing;
    if (len == 0 || len > (size_t)size)
        return 0;
    memcpy(to, password, len);
    return (int)len;
}

/* False: the store has none. */
static bool read_pem_certificates(struct slice store, STACK_OF(X509) * to)
{
    BIO *in = BIO_new_mem_buf(store.p, (int)store.len);
    X509 *x;
    int n = 0;

    while ((x = PEM_read_bio_X509(in, NULL, supply_key_password, NULL))) {
        sk_X509_push(to, x);
        n++;
    }
    if (n)
        ERR_clear_error(); /* after the last certificate, OpenSSL reports "no start line" */
    BIO_free(in);
    return n > 0;
}

static bool pem_parse(struct slice store, const char *password, struct tls_keys *out, char *why,
                      size_t why_size)
{
    BIO *in = BIO_new_mem_buf(store.p, (int)store.len);

    out->key = PEM_read_bio_PrivateKey(in, NULL, supply_key_password, (void *)password);
    BIO_free(in);
    if (!out->key) {
        tls_error_take(why, why_size);
        return false;
    }
    out->chain = sk_X509_new_null();
    if (!read_pem_certificates(store, out->chain)) {
        ERR_clear_error();
        (void)snprintf(why, why_size, "it holds no certificate");
        return false;
    }
    out->certificate = sk_X509_shift(out->chain);
    return true;
}

static bool pkcs12_parse(struct slice store, const char *password, EVP_PKEY **key, X509 **certificate,
                         STACK_OF(X509) * *others, char *why, size_t why_size)
{
    const unsigned char *at = store.p;
    PKCS12 *p = d2i_PKCS12(NULL, &at, (long)store.len);
    bool ok = false;

    if (!p) {
        ERR_clear_error();
        (void)snprintf(why, why_size, "it is neither PEM nor PKCS#12");
        return false;
    }
    if (!PKCS12_verify_mac(p, password ? password : "", -1) && !PKCS12_verify_mac(p, NULL, 0))
        (void)snprintf(why, why_size, "its password is wrong");
    else if (!(ok = PKCS12_parse(p, password ? password : "", key, certificate, others)))
        tls_error_take(why, why_size);
    ERR_clear_error();
    PKCS12_free(p);
    return ok;
}

bool tls_keys_parse(struct slice store, const char *store_password, const char *key_password,
                    struct tls_keys *out, char *why, size_t why_size)
{
    bool ok;

    *out = (struct tls_keys){0};
    if (store.len > INT32_MAX || is_java_store(store))
        return reject_java_store(why, why_size);
    ok = is_pem(store)
             ? pem_parse(store, key_password, out, why, why_size)
             : pkcs12_parse(store, store_password, &out->key, &out->certificate, &out->chain, why, why_size);
    if (ok && (!out->key || !out->certificate)) {
        (void)snprintf(why, why_size, "it holds no private key with a certificate");
        ok = false;
    }
    if (!ok)
        tls_keys_drop(out);
    return ok;
}

void tls_keys_drop(struct tls_keys *k)
{
    X509_free(k->certificate);
    EVP_PKEY_free(k->key);
    sk_X509_pop_free(k->chain, X509_free);
    *k = (struct tls_keys){0};
}

bool tls_trust_parse(struct slice store, const char *password, STACK_OF(X509) * to, char *why,
                     size_t why_size)
{
    STACK_OF(X509) *others = NULL;
    EVP_PKEY *key = NULL;
    X509 *own = NULL;
    int before = sk_X509_num(to);

    if (store.len > INT32_MAX || is_java_store(store))
        return reject_java_store(why, why_size);
    if (is_pem(store)) {
        (void)read_pem_certificates(store, to);
    } else if (!pkcs12_parse(store, password, &key, &own, &others, why, why_size)) {
        return false;
    }
    while (others && sk_X509_num(others) > 0)
        sk_X509_push(to, sk_X509_shift(others));
    if (own)
        sk_X509_push(to, own);
    sk_X509_free(others);
    EVP_PKEY_free(key);
    ERR_clear_error();
    if (sk_X509_num(to) == before)
        (void)snprintf(why, why_size, "it holds no certificate");
    return sk_X509_num(to) > before;
}

static void append_and_free_bio(BIO *from, struct bytes *to)
{
    char *text;
    long len = BIO_get_mem_data(from, &text);

    bytes_add(to, text, (size_t)len);
    BIO_free(from);
}

static void certificates_print(const STACK_OF(X509) * v, struct bytes *to)
{
    BIO *out = BIO_new(BIO_s_mem());

    for (int i = 0; i < sk_X509_num(v); i++)
        (void)PEM_write_bio_X509(out, sk_X509_value(v, i));
    append_and_free_bio(out, to);
}

bool tls_store_as_pem(struct slice store, const char *store_password, const char *key_password,
                      struct bytes *certificates, struct bytes *key, char *why, size_t why_size)
{
    STACK_OF(X509) *v = sk_X509_new_null();
    struct tls_keys k = {0};
    BIO *out;
    bool ok = key ? tls_keys_parse(store, store_password, key_password, &k, why, why_size)
                  : tls_trust_parse(store, store_password, v, why, why_size);

    if (ok && key) {
        sk_X509_push(v, k.certificate);
        certificates_print(v, certificates);
        (void)sk_X509_pop(v);
        certificates_print(k.chain, certificates);
        out = BIO_new(BIO_s_mem());
        (void)PEM_write_bio_PrivateKey(out, k.key, NULL, NULL, 0, NULL, NULL);
        append_and_free_bio(out, key);
    } else if (ok) {
        certificates_print(v, certificates);
    }
    tls_keys_drop(&k);
    sk_X509_pop_free(v, X509_free);
    return ok;
}
