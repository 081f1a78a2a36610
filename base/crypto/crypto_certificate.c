/* Issues certificates for a small authority of our own, or for the operator's: P-256 keys, X.509 version 3,
 * everything as PEM text. */
#include "base/check.h"
#include "base/crypto/crypto.h"
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

enum { DAY_S = 24 * 3600, VALID_DAYS = 3650 };

/* A certificate authority, as read from its PEM text. */
struct issuer {
    STACK_OF(X509) * all; /* all certificates of the text */
    X509 *certificate;    /* the certificate that belongs to `key` */
    EVP_PKEY *key;
};

/* Refuses encrypted keys: there is no terminal to type their password. */
static int refuse_password_prompt(char *to, int capacity, int writing, void *arg)
{
    (void)to, (void)capacity, (void)writing, (void)arg;
    return 0;
}

static void issuer_drop(struct issuer *i)
{
    sk_X509_pop_free(i->all, X509_free);
    EVP_PKEY_free(i->key);
    ERR_clear_error();
}

/* Reads the private key and all certificates of `pem`. Returns false unless one certificate belongs to the
 * key and may sign others. The caller must call issuer_drop() in either case. */
static bool issuer_read(struct slice pem, struct issuer *out)
{
    BIO *in = BIO_new_mem_buf(pem.p, (int)pem.len);

    *out = (struct issuer){.all = sk_X509_new_null()};
    out->key = PEM_read_bio_PrivateKey(in, NULL, refuse_password_prompt, NULL);
    BIO_free(in);
    in = BIO_new_mem_buf(pem.p, (int)pem.len);
    for (X509 *x; out->key && (x = PEM_read_bio_X509(in, NULL, refuse_password_prompt, NULL));) {
        ASSERT(sk_X509_push(out->all, x));
        if (!out->certificate && X509_check_private_key(x, out->key) == 1 && X509_check_ca(x))
            out->certificate = x;
    }
    BIO_free(in);
    return out->certificate != NULL;
}

static void copy_and_free_bio(BIO *from, struct bytes *to)
{
    char *text;
    long len = BIO_get_mem_data(from, &text);

    bytes_add(to, text, (size_t)len);
    BIO_free(from);
}

static void write_certificate(X509 *x, struct bytes *to)
{
    BIO *out = BIO_new(BIO_s_mem());

    ASSERT(PEM_write_bio_X509(out, x));
    copy_and_free_bio(out, to);
}

/* Returns the certificate of the authority that has issued `x`, or NULL if `by` lacks that certificate. A
 * root is its own parent. */
static X509 *find_parent(const struct issuer *by, X509 *x)
{
    if (X509_check_issued(x, x) == X509_V_OK)
        return x;
    for (int i = 0; i < sk_X509_num(by->all); i++)
        if (X509_check_issued(sk_X509_value(by->all, i), x) == X509_V_OK)
            return sk_X509_value(by->all, i);
    return NULL;
}

/* Writes the issuer's certificate, and then the certificates of the authorities above it, in order. `left`
 * ends the loop if authorities have signed each other in a circle. */
static void write_chain(const struct issuer *by, bool with_root, struct bytes *to)
{
    X509 *x = by->certificate;

    for (int left = sk_X509_num(by->all); x && left > 0; left--) {
        X509 *parent = find_parent(by, x);
        const bool is_root = parent == x;

        if (!is_root || with_root)
            write_certificate(x, to);
        x = is_root ? NULL : parent;
    }
}

static bool extension_add(X509V3_CTX *ctx, X509 *x, int nid, const char *value)
{
    X509_EXTENSION *e = X509V3_EXT_conf_nid(NULL, ctx, nid, value);
    bool ok = e && X509_add_ext(x, e, -1) == 1;

    X509_EXTENSION_free(e);
    return ok;
}

/* Adds the extensions that clients check: those of an authority if `hosts` is NULL, and otherwise those of a
 * node or a client. Some clients reject an authority without these extensions, or a certificate without its
 * issuer's key id. */
static bool extensions_add(X509 *x, X509 *issuer, const char *hosts)
{
    X509V3_CTX ctx;

    X509V3_set_ctx(&ctx, issuer, x, NULL, NULL, 0);
    if (!extension_add(&ctx, x, NID_subject_key_identifier, "hash"))
        return false;
    if (!hosts)
        return extension_add(&ctx, x, NID_basic_constraints, "critical,CA:TRUE") &&
               extension_add(&ctx, x, NID_key_usage, "critical,keyCertSign,cRLSign");
    if (X509_get0_subject_key_id(issuer) &&
        !extension_add(&ctx, x, NID_authority_key_identifier, "keyid:always"))
        return false;
    return extension_add(&ctx, x, NID_basic_constraints, "critical,CA:FALSE") &&
           extension_add(&ctx, x, NID_key_usage, "critical,digitalSignature") &&
           extension_add(&ctx, x, NID_ext_key_usage, "serverAuth,clientAuth") &&
           extension_add(&ctx, x, NID_subject_alt_name, hosts);
}

/* Derives the serial number from the new key, which makes the number unique within the authority. A serial
 * number must be positive, so the highest bit is cleared and the lowest bit is set. */
static void set_serial_number(X509 *x)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    uint64_t serial = 0;
    unsigned len;

    ASSERT(X509_pubkey_digest(x, EVP_sha256(), digest, &len));
    for (int i = 0; i < 8; i++)
        serial = serial << 8 | digest[i];
    ASSERT(ASN1_INTEGER_set_uint64(X509_get_serialNumber(x), serial >> 1 | 1));
}

/* Creates a key, and a certificate for the key that `by` signs. If `by` is NULL, the new key signs its own
 * certificate. */
static bool issue_certificate(const char *name, const char *hosts, int64_t now_s, const struct issuer *by,
                              struct bytes *key_to, struct bytes *certificate_to)
{
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *x = X509_new();
    X509 *issuer = by ? by->certificate : x;
    EVP_PKEY *signing_key = by ? by->key : key;

    ASSERT(key && x && X509_set_version(x, X509_VERSION_3) && X509_set_pubkey(x, key));
    set_serial_number(x);
    ASN1_TIME_set(X509_getm_notBefore(x), (time_t)(now_s - DAY_S)); /* allows for clock skew */
    ASN1_TIME_set(X509_getm_notAfter(x), (time_t)(now_s + (int64_t)VALID_DAYS * DAY_S));

    /* Without a digest, X509_sign() takes the key's own: SHA-256, or none for Ed25519. */
    const bool ok = X509_NAME_add_entry_by_txt(X509_get_subject_name(x), "CN", MBSTRING_UTF8,
                                               (const uint8_t *)name, -1, -1, 0) &&
                    X509_set_issuer_name(x, X509_get_subject_name(issuer)) &&
                    extensions_add(x, issuer, hosts) && X509_sign(x, signing_key, NULL) > 0;

    if (ok) {
        BIO *out = BIO_new(BIO_s_mem());

        ASSERT(PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL));
        copy_and_free_bio(out, key_to);
        write_certificate(x, certificate_to);
    }
    X509_free(x);
    EVP_PKEY_free(key);
    ERR_clear_error();
    return ok;
}

void authority_create(const char *name, int64_t now_s, struct bytes *pem)
{
    struct bytes certificate;

    bytes_init(&certificate, pem->heap);
    ASSERT(issue_certificate(name, NULL, now_s, NULL, pem, &certificate));
    bytes_add(pem, certificate.p, certificate.len);
    bytes_drop(&certificate);
}

bool authority_issue(struct slice authority, const char *name, const char *hosts, int64_t now_s,
                     struct bytes *key, struct bytes *certificate)
{
    struct issuer by;
    bool ok = issuer_read(authority, &by) && issue_certificate(name, hosts, now_s, &by, key, certificate);

    if (ok)
        write_chain(&by, false, certificate);
    issuer_drop(&by);
    return ok;
}

bool authority_certificate(struct slice authority, struct bytes *certificate)
{
    struct issuer by;
    bool ok = issuer_read(authority, &by);

    if (ok)
        write_certificate(by.certificate, certificate);
    issuer_drop(&by);
    return ok;
}

void authority_chain(struct slice authority, struct bytes *certificates)
{
    struct issuer by;

    if (issuer_read(authority, &by))
        write_chain(&by, true, certificates);
    issuer_drop(&by);
}

bool authority_derive_secret(struct slice authority, const char *purpose, uint8_t to[DIGEST_MAX])
{
    struct issuer by;
    uint8_t *key = NULL;
    bool ok = issuer_read(authority, &by);
    int len = ok ? i2d_PrivateKey(by.key, &key) : 0;

    if (len > 0)
        hmac_make(DIGEST_SHA256, slice_of(key, (size_t)len), SLICE(purpose), to);
    OPENSSL_clear_free(key, len > 0 ? (size_t)len : 0);
    issuer_drop(&by);
    return len > 0;
}
