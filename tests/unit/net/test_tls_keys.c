/* Key stores and trust stores as Java's keytool writes them. */
#include "net/tls_internal.h"
#include "tests/check.h"
#include "tests/unit/broker/support/stores.h"
#include <openssl/pem.h>
#include <openssl/pkcs12.h>

#define STORE "store-secret"
#define KEY   "key-secret"

struct store_row {
    struct slice (*file)(void);
    const char *password, *key_password;
    const char *expected; /* the names of the certificates, or the reason for the rejection */
};

static void add_name(char to[300], X509 *x)
{
    size_t len = strlen(to);

    X509_NAME_oneline(X509_get_subject_name(x), to + len, 300 - (int)len);
}

/* The certificate of the chosen key and its chain, or the reason for the rejection. */
static const char *read_keys(struct slice file, const char *password, const char *key_password)
{
    static char text[300];
    struct tls_keys k;

    text[0] = 0;
    if (!tls_keys_parse(file, password, key_password, &k, text, sizeof(text)))
        return text;
    CHECK(X509_check_private_key(k.certificate, k.key) == 1);
    add_name(text, k.certificate);
    for (int i = 0; i < sk_X509_num(k.chain); i++)
        add_name(text, sk_X509_value(k.chain, i));
    tls_keys_drop(&k);
    return text;
}

static int by_subject(const X509 *const *a, const X509 *const *b)
{
    return -X509_subject_name_cmp(*a, *b); /* longer names first */
}

static const char *read_trust(struct slice file, const char *password)
{
    static char text[300];
    STACK_OF(X509) *v = sk_X509_new(by_subject);

    text[0] = 0;
    if (tls_trust_parse(file, password, v, text, sizeof(text))) {
        sk_X509_sort(v);
        for (int i = 0; i < sk_X509_num(v); i++)
            add_name(text, sk_X509_value(v, i));
    }
    sk_X509_pop_free(v, X509_free);
    return text;
}

static const struct store_row key_stores[] = {
    {server_jks, STORE, KEY, "/CN=server/CN=authority"},
    {server_jks, NULL, KEY, "/CN=server/CN=authority"},
    {server_p12, STORE, NULL, "/CN=server/CN=authority"},
    {server_p12, STORE, KEY, "/CN=server/CN=authority"},
    {legacy_p12, STORE, NULL, "/CN=server/CN=authority"},
    {umlaut_jks, "pässword", NULL, "/CN=server/CN=authority"},
    {several_jks, STORE, NULL, "/CN=server/CN=authority"},
    {several_p12, STORE, NULL, "/CN=server/CN=authority"},
    {server_jks, "wrong", KEY, "its password is wrong, or it is damaged"},
    {server_p12, "wrong", NULL, "its password is wrong, or it is damaged"},
    {server_jks, STORE, NULL, "its private key needs another password: set ssl.key.password"},
    {server_jks, STORE, "wrong", "its private key needs another password: set ssl.key.password"},
    {server_p12, NULL, NULL, "it is encrypted, and its password isn't set"},
    {trust_jks, STORE, NULL, "it holds no private key with a certificate"},
};

/* A key store gives the node's key with its chain, or says which password is wrong. The key of an authority and an expired key
 * aren't chosen. */
TEST_EACH(tls_keys, a_key_store_gives_its_key_or_a_reason, key_stores)
{
    CHECK_STR(read_keys(row->file(), row->password, row->key_password), row->expected);
}

static const struct store_row trust_stores[] = {
    {trust_jks, STORE, NULL, "/CN=authority/CN=old"},
    {trust_jks, NULL, NULL, "/CN=authority/CN=old"},
    {trust_p12, STORE, NULL, "/CN=authority/CN=old"},
    {open_p12, NULL, NULL, "/CN=authority/CN=old"},
    {open_p12, "changeit", NULL, "/CN=authority/CN=old"},
    {server_jks, STORE, NULL, "/CN=authority/CN=server"},
    {legacy_p12, STORE, NULL, "/CN=authority/CN=server"},
    {umlaut_jks, NULL, NULL, "/CN=server"}, /* the authority is only in the key's chain */
    {trust_jks, "wrong", NULL, "its password is wrong, or it is damaged"},
    {trust_p12, NULL, NULL, "it is encrypted, and its password isn't set"},
};

/* A trust store gives the certificates that Java trusts. */
TEST_EACH(tls_keys, a_trust_store_gives_what_java_trusts, trust_stores)
{
    CHECK_STR(read_trust(row->file(), row->password), row->expected);
}

/* A JKS file that ends too early is rejected, also without the password that checks it. */
TEST(tls_keys, a_truncated_store_is_rejected)
{
    struct slice file = server_jks();

    for (size_t len = 4; len < file.len; len += 37)
        CHECK_STR(read_keys(slice_of(file.p, len), NULL, KEY), "it is damaged");
}

/* A count of four billion entries takes neither time nor memory. */
TEST(tls_keys, counts_are_not_believed)
{
    struct slice file = trust_jks();

    memset(file.p + 8, 0xff, 4);
    CHECK_STR(read_trust(file, NULL), "it is damaged");
}

/* A store can't make the node hash its password two billion times. */
TEST(tls_keys, the_work_for_a_password_is_limited)
{
    struct slice file = trust_p12();
    PKCS12 *p = d2i_PKCS12(NULL, &(const unsigned char *){file.p}, (long)file.len);
    unsigned char *der = NULL;
    int len;

    CHECK(PKCS12_setup_mac(p, INT32_MAX, NULL, 0, EVP_sha256()));
    len = i2d_PKCS12(p, &der);
    CHECK_STR(read_trust(slice_of(der, (size_t)len), STORE), "checking its passwords would take too long");
    OPENSSL_free(der);
    PKCS12_free(p);
}

/* Nor can an encrypted key in PEM. */
TEST(tls_keys, the_work_for_a_pem_key_is_limited)
{
    X509_ALGOR *costly = PKCS5_pbe2_set(EVP_aes_256_cbc(), INT32_MAX, NULL, 0), *algorithm;
    X509_SIG *key = X509_SIG_new();
    ASN1_OCTET_STRING *data;
    BIO *out = BIO_new(BIO_s_mem());
    char *text;
    long len;

    X509_SIG_getm(key, &algorithm, &data);
    CHECK(X509_ALGOR_copy(algorithm, costly) && ASN1_STRING_set(data, "0123456789abcdef", 16));
    CHECK(PEM_write_bio_PKCS8(out, key));
    len = BIO_get_mem_data(out, &text);
    CHECK_STR(read_keys(slice_of(text, (size_t)len), NULL, KEY),
              "checking its passwords would take too long");
    BIO_free(out);
    X509_SIG_free(key);
    X509_ALGOR_free(costly);
}

/* A key in PEM may be PKCS#8 or in OpenSSL's older form, encrypted or not, and may follow its certificate. */
TEST(tls_keys, each_form_of_a_pem_key_is_read)
{
    struct tls_keys k;
    char why[256], name[300] = "", *text;

    CHECK(tls_keys_parse(server_p12(), STORE, NULL, &k, why, sizeof(why)));
    add_name(name, k.certificate);
    for (int i = 0; i < 4; i++) {
        const EVP_CIPHER *cipher = i % 2 ? EVP_aes_256_cbc() : NULL;
        BIO *out = BIO_new(BIO_s_mem());
        long len;

        CHECK(PEM_write_bio_X509(out, k.certificate));
        CHECK(i < 2 ? PEM_write_bio_PrivateKey(out, k.key, cipher, NULL, 0, NULL, (void *)KEY)
                    : PEM_write_bio_PrivateKey_traditional(out, k.key, cipher, NULL, 0, NULL, (void *)KEY));
        len = BIO_get_mem_data(out, &text);
        CHECK_STR(read_keys(slice_of(text, (size_t)len), NULL, KEY), name);
        if (cipher)
            CHECK(strstr(read_keys(slice_of(text, (size_t)len), NULL, "wrong"), "needs another password"));
        BIO_free(out);
    }
    tls_keys_drop(&k);
}

/* The error for JCEKS has the command that converts it, and the error for any other format names the known ones. */
TEST(tls_keys, other_formats_are_explained)
{
    CHECK(strstr(read_keys(SLICE("\xce\xce\xce\xce"), STORE, NULL), "keytool -importkeystore"));
    CHECK_STR(read_keys(SLICE("nonsense"), STORE, NULL), "it is neither JKS, PKCS#12 nor PEM");
    CHECK_STR(read_keys(SLICE_NULL, STORE, NULL), "it is neither JKS, PKCS#12 nor PEM");
}
