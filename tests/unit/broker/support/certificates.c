#include "certificates.h"
#include "tests/check.h"
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdlib.h>

enum { SIM_START_S = 1767225600 };

static char *pem_of(BIO *out)
{
    char *text, *copy;
    long len = BIO_get_mem_data(out, &text);

    copy = strndup(text, (size_t)len);
    BIO_free(out);
    return copy;
}

static void subject_set(X509_NAME *name, const char *subject)
{
    char *copy = strdup(subject), *rest = copy, *one;

    while ((one = strsep(&rest, ","))) {
        char *value = strchr(one, '=');

        *value++ = 0;
        for (char *c = value; *c; c++) /* a comma inside a value */
            *c = *c == ';' ? ',' : *c;
        CHECK(X509_NAME_add_entry_by_txt(name, one, MBSTRING_UTF8, (unsigned char *)value, -1, -1, 0));
    }
    free(copy);
}

static void extension_add(X509 *x, int nid, const char *value)
{
    X509_EXTENSION *e = X509V3_EXT_conf_nid(NULL, NULL, nid, value);

    CHECK(e && X509_add_ext(x, e, -1));
    X509_EXTENSION_free(e);
}

struct certificate certificate_make(const char *subject, const char *host, const struct certificate *issuer,
                                    int64_t from, int64_t to)
{
    X509 *x = X509_new();
    EVP_PKEY *key = EVP_EC_gen("P-256");
    BIO *out;
    struct certificate c = {.x509 = x, .pkey = key};
    char alt[100];

    X509_set_version(x, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(x), issuer ? 2 : 1);
    ASN1_TIME_set(X509_getm_notBefore(x), SIM_START_S + from);
    ASN1_TIME_set(X509_getm_notAfter(x), SIM_START_S + to);
    subject_set(X509_get_subject_name(x), subject);
    X509_set_issuer_name(x, X509_get_subject_name(issuer ? issuer->x509 : x));
    X509_set_pubkey(x, key);
    if (!issuer)
        extension_add(x, NID_basic_constraints, "critical,CA:TRUE");
    if (host) {
        snprintf(alt, sizeof(alt), "%s:%s", strspn(host, "0123456789.") == strlen(host) ? "IP" : "DNS", host);
        extension_add(x, NID_subject_alt_name, alt);
    }
    CHECK(X509_sign(x, issuer ? issuer->pkey : key, EVP_sha256()) > 0);
    out = BIO_new(BIO_s_mem());
    CHECK(PEM_write_bio_X509(out, x));
    c.certificate = pem_of(out);
    out = BIO_new(BIO_s_mem());
    CHECK(PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL));
    c.key = pem_of(out);
    return c;
}

void certificate_drop(struct certificate *c)
{
    X509_free(c->x509);
    EVP_PKEY_free(c->pkey);
    free(c->certificate);
    free(c->key);
}

static const char *list_get(const void *arg, const char *name)
{
    for (const char *const *v = arg; *v; v += 2)
        if (strcmp(v[0], name) == 0)
            return v[1];
    return NULL;
}

struct security_settings settings_list(const char *const *v)
{
    return (struct security_settings){.get = list_get, .arg = v};
}
