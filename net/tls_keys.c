/* Reads key stores and trust stores in PEM, JKS and PKCS#12. The content tells the format, whatever
 * ssl.keystore.type says.
 *
 *   key store     gives one private key with its chain of certificates. Of several, is_better_key() chooses.
 *   trust store   gives its trusted certificates and, as in Java, the certificate of each key without the
 *                 rest of its chain.
 *   passwords     The store's password proves that the file is unchanged. Without that password the check
 *                 is left out, as in Java. A key is opened with its own password, or else with the store's.
 *
 * The bytes may be hostile. The limits below bound the memory and the time that a store takes. */
#include "base/check.h"
#include "base/reason.h"
#include "base/text/text.h"
#include "net/tls_internal.h"
#include "proto/bigend.h"
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>
#include <openssl/x509v3.h>
#include <stdio.h>

enum {
    STORE_BYTES_MAX = 4 << 20,
    KEYS_MAX = 100,
    SAFES_MAX = 100, /* keytool and OpenSSL write two */
    CHAIN_MAX = 16,
    ITERATIONS_MAX = 5000000, /* of all password hashes in a store together; keytool uses 10,000 for each */
};

/* A store that is being read. */
struct store {
    const char *password, *key_password; /* Each is NULL if it isn't given. */
    struct tls_keys *best;               /* the best key so far, or NULL for a trust store */
    STACK_OF(X509) * trusted;            /* NULL for a key store */
    int n_keys;
    int64_t iterations;
    const char *fault; /* the first reason to reject the store */
};

static const char DAMAGED[] = "it is damaged";
static const char NO_PASSWORD[] = "it is encrypted, and its password isn't set";
static const char WRONG_PASSWORD[] = "its password is wrong, or it is damaged";
static const char WRONG_KEY_PASSWORD[] = "its private key needs another password: set ssl.key.password";

/* Notes a reason to reject the store, unless there is an earlier one, and returns false. */
static bool reject(struct store *s, const char *fault)
{
    if (!s->fault)
        s->fault = fault;
    return false;
}

void tls_error_take(char *why, size_t why_size)
{
    unsigned long code = ERR_peek_last_error();
    const char *text = code ? ERR_reason_error_string(code) : NULL;

    (void)snprintf(why, why_size, "%s", text ? text : "it isn't valid");
    ERR_clear_error();
}

void tls_keys_drop(struct tls_keys *k)
{
    X509_free(k->certificate);
    EVP_PKEY_free(k->key);
    sk_X509_pop_free(k->chain, X509_free);
    *k = (struct tls_keys){0};
}

/* ---- Entries ---- */

static bool is_authority(X509 *x)
{
    return X509_get_extension_flags(x) & EXFLAG_CA;
}

/* Returns true if the key of the certificate `x` should be used rather than that of `than`. A store may also
 * hold the key of its authority, or the key from before a renewal. So a key that is no authority's wins, and
 * then the key that expires later. */
static bool is_better_key(X509 *x, X509 *than)
{
    if (is_authority(x) != is_authority(than))
        return is_authority(than);
    return ASN1_TIME_compare(X509_get0_notAfter(x), X509_get0_notAfter(than)) > 0;
}

/* Keeps the key as s->best if it is the best so far. `chain` begins with the key's certificate, and this
 * function takes its ownership. */
static void offer_key(struct store *s, EVP_PKEY *key, STACK_OF(X509) * chain)
{
    X509 *own = sk_X509_value(chain, 0);

    if (!own || (s->best->key && !is_better_key(own, s->best->certificate))) {
        sk_X509_pop_free(chain, X509_free);
        return;
    }
    tls_keys_drop(s->best);
    ASSERT(EVP_PKEY_up_ref(key));
    *s->best = (struct tls_keys){.certificate = sk_X509_shift(chain), .key = key, .chain = chain};
}

static void add_certificate(STACK_OF(X509) * to, X509 *x)
{
    ASSERT(X509_add_cert(to, x, X509_ADD_FLAG_UP_REF));
}

static bool count_key(struct store *s)
{
    if (++s->n_keys > KEYS_MAX)
        return reject(s, "it holds too many private keys");
    return true;
}

/* Returns NULL if the bytes aren't a private key in PKCS#8. */
static EVP_PKEY *decode_key(struct slice der)
{
    const unsigned char *at = der.p;
    PKCS8_PRIV_KEY_INFO *info = d2i_PKCS8_PRIV_KEY_INFO(NULL, &at, (long)der.len);
    EVP_PKEY *key = info ? EVP_PKCS82PKEY(info) : NULL;

    PKCS8_PRIV_KEY_INFO_free(info);
    return key;
}

static struct slice octets(const ASN1_OCTET_STRING *s)
{
    return slice_of(ASN1_STRING_get0_data(s), (size_t)ASN1_STRING_length(s));
}

/* Decrypts a key with the key's password, or else with the store's. decrypt() returns NULL if a password is
 * wrong. */
static EVP_PKEY *open_key(struct store *s, const X509_SIG *encrypted,
                          EVP_PKEY *(*decrypt)(struct store *s, const X509_SIG *, const char *password))
{
    EVP_PKEY *key = s->key_password ? decrypt(s, encrypted, s->key_password) : NULL;

    if (!key)
        key = decrypt(s, encrypted, s->password ? s->password : "");
    if (!key)
        reject(s, s->password || s->key_password ? WRONG_KEY_PASSWORD : NO_PASSWORD);
    return key;
}

/* ---- PEM ---- */

/* OpenSSL calls this for the password of an encrypted key. Without this function it would ask on the
 * terminal. */
static int supply_key_password(char *to, int size, int writing, void *password)
{
    size_t len = password ? strlen(password) : 0;

    if (len == 0 || len > (size_t)size)
        return 0;
    memcpy(to, password, len);
    return (int)len;
}

static bool contains(struct slice s, const char *text)
{
    return s.len && memmem(s.p, s.len, text, strlen(text));
}

static void pem_read_certificates(struct slice text, STACK_OF(X509) * to)
{
    BIO *in = BIO_new_mem_buf(text.p, (int)text.len);
    X509 *x;

    while ((x = PEM_read_bio_X509(in, NULL, supply_key_password, NULL)))
        sk_X509_push(to, x);
    BIO_free(in);
}

static EVP_PKEY *pkcs12_decrypt_key(struct store *s, const X509_SIG *encrypted, const char *password);

/* Returns the first private key of a PEM text, or NULL. This doesn't use PEM_read_bio_PrivateKey(), which
 * would hash the password as often as a hostile key demands. */
static EVP_PKEY *pem_open_key(struct store *s, BIO *in)
{
    unsigned char *der;
    long len;
    EVP_PKEY *key = NULL;

    if (!PEM_bytes_read_bio(&der, &len, NULL, PEM_STRING_EVP_PKEY, in, supply_key_password,
                            (void *)s->key_password))
        return NULL;

    X509_SIG *encrypted = d2i_X509_SIG(NULL, &(const unsigned char *){der}, len);

    if (!encrypted)
        key = d2i_AutoPrivateKey(NULL, &(const unsigned char *){der}, len);
    else if (s->key_password)
        key = pkcs12_decrypt_key(s, encrypted, s->key_password);
    X509_SIG_free(encrypted);
    OPENSSL_clear_free(der, (size_t)len);
    return key;
}

static void pem_read_key(struct store *s, struct slice text)
{
    BIO *in = BIO_new_mem_buf(text.p, (int)text.len);
    EVP_PKEY *key = pem_open_key(s, in);

    if (key) {
        STACK_OF(X509) *chain = sk_X509_new_null();

        pem_read_certificates(text, chain);
        offer_key(s, key, chain);
    } else if (contains(text, "PRIVATE KEY-----")) {
        reject(s, contains(text, "ENCRYPTED") ? WRONG_KEY_PASSWORD : DAMAGED);
    }
    EVP_PKEY_free(key);
    BIO_free(in);
}

/* ---- JKS ----
 *
 *   file          u32 0xfeedfeed, u32 version, u32 count, the entries, SHA-1(password, "Mighty Aphrodite", all bytes before)
 *   entry         u32 kind, text alias, u64 time, and then for a JKS_KEY: data key, u32 count, the certificates of its chain;
 *                 for a JKS_TRUSTED: one certificate
 *   certificate   text "X.509" (not in version 1), data
 *   text, data    a u16 or a u32 length, and that many bytes
 *
 * Numbers are big-endian, and passwords are hashed in UTF-16. */

#define JKS_MAGIC   "\xfe\xed\xfe\xed"
#define JCEKS_MAGIC "\xce\xce\xce\xce"
enum { JKS_KEY = 1, JKS_TRUSTED = 2, SHA1_LEN = 20 };

struct jks_reader {
    struct store *store;
    struct slice rest;
    uint32_t version;
};

/* Takes the next `len` bytes. After a fault, this function and the following ones return a null slice or 0,
 * so their callers needn't check each step. */
static struct slice jks_take(struct jks_reader *r, size_t len)
{
    struct slice taken = slice_of(r->rest.p, len);

    if (r->store->fault || len > r->rest.len) {
        reject(r->store, DAMAGED);
        return SLICE_NULL;
    }
    r->rest = slice_of(r->rest.p + len, r->rest.len - len);
    return taken;
}

static uint32_t jks_u32(struct jks_reader *r)
{
    struct slice s = jks_take(r, 4);

    return s.p ? get_be32(s.p) : 0;
}

static void jks_skip_text(struct jks_reader *r)
{
    struct slice len = jks_take(r, 2);

    jks_take(r, len.p ? get_be16(len.p) : 0);
}

/* Computes SHA-1 of the password in UTF-16, followed by `first` and `second`. */
static void jks_hash(const char *password, struct slice first, struct slice second, uint8_t to[SHA1_LEN])
{
    EVP_MD_CTX *md = EVP_MD_CTX_new();
    unsigned char *utf16 = NULL;
    int len = 0;

    memset(to, 0, SHA1_LEN);
    if (OPENSSL_utf82uni(password, -1, &utf16, &len) && EVP_DigestInit(md, EVP_sha1())) {
        (void)EVP_DigestUpdate(md, utf16, (size_t)len - 2); /* without the zero at its end */
        (void)EVP_DigestUpdate(md, first.p, first.len);
        (void)EVP_DigestUpdate(md, second.p, second.len);
        (void)EVP_DigestFinal(md, to, NULL);
    }
    OPENSSL_clear_free(utf16, (size_t)len);
    EVP_MD_CTX_free(md);
}

/* An encrypted key is a salt, the key XOR a stream of hashes, and SHA-1(password, key). Each hash of the
 * stream is SHA-1(password, the hash before), and the salt stands before the first. */
static EVP_PKEY *jks_decrypt_key(struct store *s, const X509_SIG *encrypted, const char *password)
{
    const ASN1_OCTET_STRING *data;
    struct slice in, plain;
    uint8_t hash[SHA1_LEN], before[SHA1_LEN];
    EVP_PKEY *key = NULL;

    X509_SIG_get0(encrypted, NULL, &data);
    in = octets(data);
    if (in.len <= 2 * SHA1_LEN) {
        reject(s, DAMAGED);
        return NULL;
    }
    plain.len = in.len - 2 * SHA1_LEN;
    plain.p = OPENSSL_memdup(in.p + SHA1_LEN, plain.len);
    ASSERT(plain.p);
    memcpy(hash, in.p, SHA1_LEN);
    for (size_t i = 0; i < plain.len; i++) {
        if (i % SHA1_LEN == 0) {
            memcpy(before, hash, SHA1_LEN);
            jks_hash(password, slice_of(before, SHA1_LEN), SLICE_NULL, hash);
        }
        plain.p[i] ^= hash[i % SHA1_LEN];
    }
    jks_hash(password, plain, SLICE_NULL, hash);
    if (CRYPTO_memcmp(hash, in.p + in.len - SHA1_LEN, SHA1_LEN) == 0) { /* The password is right. */
        key = decode_key(plain);
        if (!key)
            reject(s, DAMAGED);
    }
    OPENSSL_clear_free(plain.p, plain.len);
    return key;
}

static void jks_read_certificate(struct jks_reader *r, STACK_OF(X509) * to)
{
    if (r->version > 1)
        jks_skip_text(r);

    const struct slice der = jks_take(r, jks_u32(r));
    X509 *x = der.p ? d2i_X509(NULL, &(const unsigned char *){der.p}, (long)der.len) : NULL;

    if (x)
        sk_X509_push(to, x);
    else
        reject(r->store, DAMAGED);
}

static EVP_PKEY *jks_open_key(struct store *s, struct slice der)
{
    X509_SIG *encrypted = d2i_X509_SIG(NULL, &(const unsigned char *){der.p}, (long)der.len);
    EVP_PKEY *key = NULL;

    if (!encrypted)
        reject(s, DAMAGED);
    else if (count_key(s))
        key = open_key(s, encrypted, jks_decrypt_key);
    X509_SIG_free(encrypted);
    return key;
}

/* Reads one entry. A trust store takes the entry's first certificate, and a key store the entry's key with
 * its chain. */
static void jks_read_entry(struct jks_reader *r)
{
    struct store *s = r->store;
    STACK_OF(X509) *chain = sk_X509_new_null();
    const uint32_t kind = jks_u32(r);
    uint32_t n_certificates = 1;
    struct slice encrypted = SLICE_NULL;
    EVP_PKEY *key = NULL;

    jks_skip_text(r);              /* the alias */
    jks_take(r, sizeof(uint64_t)); /* the time */
    if (kind == JKS_KEY) {
        encrypted = jks_take(r, jks_u32(r));
        n_certificates = jks_u32(r);
    } else if (kind != JKS_TRUSTED) {
        reject(s, DAMAGED);
    }
    for (uint32_t i = 0; i < n_certificates && !s->fault; i++)
        jks_read_certificate(r, chain);
    if (s->trusted && sk_X509_num(chain) > 0)
        add_certificate(s->trusted, sk_X509_value(chain, 0));
    if (s->best && kind == JKS_KEY && !s->fault)
        key = jks_open_key(s, encrypted);
    if (key)
        offer_key(s, key, chain);
    else
        sk_X509_pop_free(chain, X509_free);
    EVP_PKEY_free(key);
}

static void jks_read(struct store *s, struct slice file)
{
    struct jks_reader r = {.store = s,
                           .rest = slice_of(file.p, file.len > SHA1_LEN ? file.len - SHA1_LEN : 0)};
    uint8_t hash[SHA1_LEN];

    if (s->password && r.rest.len) {
        jks_hash(s->password, SLICE("Mighty Aphrodite"), r.rest, hash);
        if (CRYPTO_memcmp(hash, file.p + r.rest.len, SHA1_LEN) != 0)
            reject(s, WRONG_PASSWORD);
    }
    jks_take(&r, strlen(JKS_MAGIC));
    r.version = jks_u32(&r);
    if (r.version != 1 && r.version != 2)
        reject(s, DAMAGED);
    for (uint32_t n = jks_u32(&r); n > 0 && !s->fault; n--)
        jks_read_entry(&r);
}

/* ---- PKCS#12 ----
 *
 * A file is a list of safes, which may be encrypted. A safe is a list of bags, each with one key or one
 * certificate. OpenSSL's PKCS12_parse() isn't enough here: it knows only one key and one password, and has no
 * limit on its work. */

/* The attribute with which Java marks a trusted certificate. */
#define JAVA_TRUSTED_OID "2.16.840.1.113894.746875.1.1"

struct pkcs12_reader {
    struct store *store;
    EVP_PKEY *keys[KEYS_MAX]; /* store->n_keys of them; NULL in a trust store */
    STACK_OF(X509) * chains;  /* the certificates that aren't marked as trusted */
};

/* Counts the iterations of one password hash against ITERATIONS_MAX. Without a number, there is one
 * iteration. */
static bool count_iterations(struct store *s, const ASN1_INTEGER *iterations)
{
    int64_t n = 1;
    const bool is_readable = !iterations || ASN1_INTEGER_get_int64(&n, iterations);

    if (!is_readable || n < 1 || n > ITERATIONS_MAX - s->iterations)
        return reject(s, "checking its passwords would take too long");
    s->iterations += n;
    return true;
}

/* Unpacks an algorithm's parameters as the ASN.1 type `type`, or gives NULL if they have another type. */
#define ALGORITHM_PARAMETERS(algorithm, type)                                                                \
    ((type *)ASN1_TYPE_unpack_sequence(ASN1_ITEM_rptr(type), (algorithm)->parameter))

/* Counts the iterations with which an algorithm hashes a password. Returns false if they are too many, or
 * their number is unknown. The number is in the parameters of PBES1, or in those of PBKDF2 within PBES2. */
static bool count_work(struct store *s, const X509_ALGOR *algorithm)
{
    PBEPARAM *pbes1 = ALGORITHM_PARAMETERS(algorithm, PBEPARAM);
    PBE2PARAM *pbes2 = pbes1 ? NULL : ALGORITHM_PARAMETERS(algorithm, PBE2PARAM);
    PBKDF2PARAM *pbkdf2 = NULL;
    bool ok;

    if (pbes2 && OBJ_obj2nid(pbes2->keyfunc->algorithm) == NID_id_pbkdf2)
        pbkdf2 = ALGORITHM_PARAMETERS(pbes2->keyfunc, PBKDF2PARAM);
    if (pbes1)
        ok = count_iterations(s, pbes1->iter);
    else if (pbkdf2)
        ok = count_iterations(s, pbkdf2->iter);
    else
        ok = reject(s, "it is protected by an unknown algorithm");
    PBEPARAM_free(pbes1);
    PBE2PARAM_free(pbes2);
    PBKDF2PARAM_free(pbkdf2);
    return ok;
}

/* Returns the decrypted bytes, which the caller frees with OPENSSL_clear_free(), or a null slice if the
 * password is wrong. Java 8 and OpenSSL 1 encrypted with RC2, which OpenSSL 3 keeps in its legacy provider.
 * That provider is loaded into a library context of its own, so TLS never sees it. */
static struct slice pkcs12_decrypt(struct store *s, const X509_ALGOR *algorithm, struct slice in,
                                   const char *password)
{
    const int nid = OBJ_obj2nid(algorithm->algorithm);
    int len = 0;
    bool is_legacy = nid != NID_pbes2 && nid != NID_pbe_WithSHA1And3_Key_TripleDES_CBC;
    OSSL_LIB_CTX *library = is_legacy ? OSSL_LIB_CTX_new() : NULL;
    OSSL_PROVIDER *usual = library ? OSSL_PROVIDER_load(library, "default") : NULL;
    OSSL_PROVIDER *legacy = library ? OSSL_PROVIDER_load(library, "legacy") : NULL;
    unsigned char *plain = NULL;

    if (is_legacy && !legacy)
        reject(s, "its old encryption needs OpenSSL's legacy provider, which isn't installed");
    else if (count_work(s, algorithm) &&
             !PKCS12_pbe_crypt_ex(algorithm, password, -1, in.p, (int)in.len, &plain, &len, 0, library, NULL))
        plain = NULL;
    if (legacy)
        OSSL_PROVIDER_unload(legacy);
    if (usual)
        OSSL_PROVIDER_unload(usual);
    OSSL_LIB_CTX_free(library);
    return slice_of(plain, plain ? (size_t)len : 0);
}

static EVP_PKEY *pkcs12_decrypt_key(struct store *s, const X509_SIG *encrypted, const char *password)
{
    const X509_ALGOR *algorithm;
    const ASN1_OCTET_STRING *data;

    X509_SIG_get0(encrypted, &algorithm, &data);

    const struct slice plain = pkcs12_decrypt(s, algorithm, octets(data), password);
    EVP_PKEY *key = plain.p ? decode_key(plain) : NULL;

    OPENSSL_clear_free(plain.p, plain.len);
    return key;
}

static void pkcs12_read_key(struct pkcs12_reader *r, const PKCS12_SAFEBAG *bag)
{
    struct store *s = r->store;
    const X509_SIG *encrypted = PKCS12_SAFEBAG_get0_pkcs8(bag);

    if (!count_key(s) || !s->best) /* A trust store only counts its keys. */
        return;
    if (encrypted)
        r->keys[s->n_keys - 1] = open_key(s, encrypted, pkcs12_decrypt_key);
    else
        r->keys[s->n_keys - 1] = EVP_PKCS82PKEY(PKCS12_SAFEBAG_get0_p8inf(bag));
}

/* A trust store takes the certificates that Java has marked as trusted, and those that have a key. Any other
 * unmarked certificate may belong to a key's chain. */
static void pkcs12_read_certificate(struct pkcs12_reader *r, const PKCS12_SAFEBAG *bag)
{
    ASN1_OBJECT *trusted_oid = OBJ_txt2obj(JAVA_TRUSTED_OID, 1);
    bool is_trusted = X509at_get_attr_by_OBJ(PKCS12_SAFEBAG_get0_attrs(bag), trusted_oid, -1) >= 0;
    bool has_key = PKCS12_SAFEBAG_get0_attr(bag, NID_localKeyID) != NULL;
    X509 *x = PKCS12_SAFEBAG_get1_cert(bag);

    if (!x)
        reject(r->store, DAMAGED);
    else if (r->store->trusted && (is_trusted || has_key))
        add_certificate(r->store->trusted, x);
    else if (!is_trusted)
        add_certificate(r->chains, x);
    X509_free(x);
    ASN1_OBJECT_free(trusted_oid);
}

/* Returns the bags of a safe, which is decrypted if necessary. Returns NULL after a fault. */
static STACK_OF(PKCS12_SAFEBAG) * pkcs12_open_safe(struct store *s, PKCS7 *safe)
{
    const PKCS7_ENC_CONTENT *content =
        PKCS7_type_is_encrypted(safe) && safe->d.encrypted ? safe->d.encrypted->enc_data : NULL;
    STACK_OF(PKCS12_SAFEBAG) *bags = NULL;

    if (PKCS7_type_is_data(safe) && safe->d.data) {
        bags = PKCS12_unpack_p7data(safe);
    } else if (content && content->enc_data) {
        struct slice plain =
            pkcs12_decrypt(s, content->algorithm, octets(content->enc_data), s->password ? s->password : "");

        if (plain.p)
            bags = (void *)ASN1_item_d2i(NULL, &(const unsigned char *){plain.p}, (long)plain.len,
                                         ASN1_ITEM_rptr(PKCS12_SAFEBAGS));
        if (!bags)
            reject(s, s->password ? WRONG_PASSWORD : NO_PASSWORD);
        OPENSSL_clear_free(plain.p, plain.len);
    }
    if (!bags)
        reject(s, DAMAGED);
    return bags;
}

static void pkcs12_read_safe(struct pkcs12_reader *r, PKCS7 *safe)
{
    STACK_OF(PKCS12_SAFEBAG) *bags = pkcs12_open_safe(r->store, safe);

    for (int i = 0; i < sk_PKCS12_SAFEBAG_num(bags) && !r->store->fault; i++) {
        const PKCS12_SAFEBAG *bag = sk_PKCS12_SAFEBAG_value(bags, i);
        int kind = PKCS12_SAFEBAG_get_nid(bag);

        if (kind == NID_keyBag || kind == NID_pkcs8ShroudedKeyBag)
            pkcs12_read_key(r, bag);
        else if (kind == NID_certBag)
            pkcs12_read_certificate(r, bag);
    }
    sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free);
}

static X509 *find_issuer(STACK_OF(X509) * all, X509 *x)
{
    for (int i = 0; i < sk_X509_num(all); i++)
        if (X509_check_issued(sk_X509_value(all, i), x) == X509_V_OK)
            return sk_X509_value(all, i);
    return NULL;
}

/* Builds the key's chain, and offers the key to the store. The bags have no order, so the key's certificate
 * is found by its public key, and the rest of the chain by the issuers. */
static void pkcs12_offer_key(struct pkcs12_reader *r, EVP_PKEY *key)
{
    STACK_OF(X509) *chain = sk_X509_new_null();
    X509 *x = NULL;

    for (int i = 0; i < sk_X509_num(r->chains) && !x; i++)
        if (X509_check_private_key(sk_X509_value(r->chains, i), key) == 1)
            x = sk_X509_value(r->chains, i);
    while (x && sk_X509_num(chain) < CHAIN_MAX) {
        add_certificate(chain, x);
        if (X509_check_issued(x, x) == X509_V_OK) /* This is the root. */
            break;
        x = find_issuer(r->chains, x);
    }
    offer_key(r->store, key, chain);
}

/* Checks the file's MAC, if there is a MAC and a password. */
static bool pkcs12_check_password(struct store *s, PKCS12 *file)
{
    const X509_ALGOR *algorithm;
    const ASN1_INTEGER *iterations;

    if (!s->password || !PKCS12_mac_present(file))
        return true;
    PKCS12_get0_mac(NULL, &algorithm, NULL, &iterations, file);

    bool is_affordable;

    if (OBJ_obj2nid(algorithm->algorithm) == NID_pbmac1) /* PBMAC1 has the iterations in its parameters. */
        is_affordable = count_work(s, algorithm);
    else
        is_affordable = count_iterations(s, iterations);
    if (!is_affordable)
        return false;
    if (!PKCS12_verify_mac(file, s->password, -1))
        return reject(s, WRONG_PASSWORD);
    return true;
}

static void pkcs12_read(struct store *s, struct slice der)
{
    struct pkcs12_reader r = {.store = s, .chains = sk_X509_new_null()};
    PKCS12 *file = der.len ? d2i_PKCS12(NULL, &(const unsigned char *){der.p}, (long)der.len) : NULL;
    STACK_OF(PKCS7) *safes = file ? PKCS12_unpack_authsafes(file) : NULL;

    if (!safes)
        reject(s, "it is neither JKS, PKCS#12 nor PEM");
    else if (sk_PKCS7_num(safes) > SAFES_MAX)
        reject(s, "it has too many parts");
    else if (pkcs12_check_password(s, file))
        for (int i = 0; i < sk_PKCS7_num(safes) && !s->fault; i++)
            pkcs12_read_safe(&r, sk_PKCS7_value(safes, i));
    for (int i = 0; i < KEYS_MAX; i++) {
        if (r.keys[i])
            pkcs12_offer_key(&r, r.keys[i]);
        EVP_PKEY_free(r.keys[i]);
    }
    if (s->trusted && s->n_keys == 0) /* `openssl pkcs12 -export -nokeys` marks no certificate as trusted */
        ASSERT(X509_add_certs(s->trusted, r.chains, X509_ADD_FLAG_UP_REF));
    sk_X509_pop_free(r.chains, X509_free);
    sk_PKCS7_pop_free(safes, PKCS7_free);
    PKCS12_free(file);
}

/* ---- Any format ---- */

static void store_read(struct store *s, struct slice file)
{
    if (file.len > STORE_BYTES_MAX)
        reject(s, "it is too large for a store of keys or certificates");
    else if (slice_starts_with(file, JKS_MAGIC))
        jks_read(s, file);
    else if (slice_starts_with(file, JCEKS_MAGIC))
        reject(s,
               "it is a JCEKS file; convert it: keytool -importkeystore -srckeystore OLD -srcstoretype JCEKS "
               "-destkeystore NEW.p12 -deststoretype PKCS12");
    else if (!contains(file, "-----BEGIN "))
        pkcs12_read(s, file);
    else if (s->best)
        pem_read_key(s, file);
    else
        pem_read_certificates(file, s->trusted);
    ERR_clear_error();
}

bool tls_keys_parse(struct slice store, const char *store_password, const char *key_password,
                    struct tls_keys *out, char *why, size_t why_size)
{
    struct store s = {.password = store_password, .key_password = key_password, .best = out};

    *out = (struct tls_keys){0};
    store_read(&s, store);
    if (!out->key)
        reject(&s, "it holds no private key with a certificate");
    if (!s.fault)
        return true;
    tls_keys_drop(out);
    return fail_because(why, why_size, "%s", s.fault);
}

bool tls_trust_parse(struct slice store, const char *password, STACK_OF(X509) * to, char *why,
                     size_t why_size)
{
    struct store s = {.password = password, .trusted = to};
    int before = sk_X509_num(to);

    store_read(&s, store);
    if (sk_X509_num(to) == before)
        reject(&s, "it holds no certificate");
    if (s.fault)
        return fail_because(why, why_size, "%s", s.fault);
    return true;
}

/* ---- Conversion to PEM ---- */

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

static bool key_store_as_pem(struct slice store, const char *store_password, const char *key_password,
                             struct bytes *certificates, struct bytes *key, char *why, size_t why_size)
{
    struct tls_keys k;

    if (!tls_keys_parse(store, store_password, key_password, &k, why, why_size))
        return false;

    BIO *certificate_text = BIO_new(BIO_s_mem());
    BIO *key_text = BIO_new(BIO_s_mem());

    (void)PEM_write_bio_X509(certificate_text, k.certificate);
    append_and_free_bio(certificate_text, certificates);
    certificates_print(k.chain, certificates);
    (void)PEM_write_bio_PrivateKey(key_text, k.key, NULL, NULL, 0, NULL, NULL);
    append_and_free_bio(key_text, key);
    tls_keys_drop(&k);
    return true;
}

bool tls_store_as_pem(struct slice store, const char *store_password, const char *key_password,
                      struct bytes *certificates, struct bytes *key, char *why, size_t why_size)
{
    if (key)
        return key_store_as_pem(store, store_password, key_password, certificates, key, why, why_size);

    STACK_OF(X509) *trusted = sk_X509_new_null();
    const bool ok = tls_trust_parse(store, store_password, trusted, why, why_size);

    if (ok)
        certificates_print(trusted, certificates);
    sk_X509_pop_free(trusted, X509_free);
    return ok;
}
