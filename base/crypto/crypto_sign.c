/* Verifies the signatures of JSON Web Tokens (RFC 7518): RSA (PKCS#1) and elliptic curves. */
#include "base/check.h"
#include "base/crypto/crypto.h"
#include <openssl/bn.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>

enum { RSA_BITS_MIN = 2048, NUMBER_MAX = 1024, SIGNATURE_MAX = 1024 };

struct public_key {
    struct heap *heap;
    EVP_PKEY *key;
    size_t half; /* the bytes of each of the two numbers in an elliptic-curve signature; 0 for an RSA key */
};

/* Creates a key of this type from the parameters in `b`. Returns NULL if OpenSSL refuses the parameters. */
static struct public_key *key_new(struct heap *h, const char *type, OSSL_PARAM_BLD *b, size_t half)
{
    OSSL_PARAM *params = OSSL_PARAM_BLD_to_param(b);
    EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
    struct public_key *k = NULL;
    EVP_PKEY *key = NULL;

    if (params && ctx && EVP_PKEY_fromdata_init(ctx) == 1 &&
        EVP_PKEY_fromdata(ctx, &key, EVP_PKEY_PUBLIC_KEY, params) == 1) {
        k = heap_alloc(h, sizeof(*k));
        *k = (struct public_key){.heap = h, .key = key, .half = half};
    }
    EVP_PKEY_CTX_free(ctx);
    OSSL_PARAM_free(params);
    ERR_clear_error();
    return k;
}

struct public_key *public_key_rsa(struct heap *h, struct slice n, struct slice e)
{
    if (n.len > NUMBER_MAX || e.len > NUMBER_MAX)
        return NULL;

    OSSL_PARAM_BLD *b = OSSL_PARAM_BLD_new();
    BIGNUM *bn = BN_bin2bn(n.p, (int)n.len, NULL);
    BIGNUM *be = BN_bin2bn(e.p, (int)e.len, NULL);
    struct public_key *k = NULL;

    if (BN_num_bits(bn) >= RSA_BITS_MIN && OSSL_PARAM_BLD_push_BN(b, OSSL_PKEY_PARAM_RSA_N, bn) &&
        OSSL_PARAM_BLD_push_BN(b, OSSL_PKEY_PARAM_RSA_E, be))
        k = key_new(h, "RSA", b, 0);
    BN_free(bn);
    BN_free(be);
    OSSL_PARAM_BLD_free(b);
    return k;
}

/* Returns the bytes of a coordinate on this curve, or 0 if the curve isn't supported. */
static size_t coordinate_bytes(const char *curve)
{
    if (strcmp(curve, "P-256") == 0)
        return 32;
    if (strcmp(curve, "P-384") == 0)
        return 48;
    if (strcmp(curve, "P-521") == 0)
        return 66;
    return 0;
}

struct public_key *public_key_ec(struct heap *h, const char *curve, struct slice x, struct slice y)
{
    const size_t half = coordinate_bytes(curve);
    uint8_t point[1 + 2 * 66] = {4}; /* The 4 announces an uncompressed point: x, and then y. */

    if (half == 0 || x.len != half || y.len != half)
        return NULL;
    memcpy(point + 1, x.p, half);
    memcpy(point + 1 + half, y.p, half);

    OSSL_PARAM_BLD *b = OSSL_PARAM_BLD_new();
    struct public_key *k = NULL;

    if (OSSL_PARAM_BLD_push_utf8_string(b, OSSL_PKEY_PARAM_GROUP_NAME, curve, 0) &&
        OSSL_PARAM_BLD_push_octet_string(b, OSSL_PKEY_PARAM_PUB_KEY, point, 1 + 2 * half))
        k = key_new(h, "EC", b, half);
    OSSL_PARAM_BLD_free(b);
    return k;
}

void public_key_drop(struct public_key *k)
{
    if (!k)
        return;
    EVP_PKEY_free(k->key);
    heap_free(k->heap, k);
}

/* Converts an elliptic-curve signature, whose two numbers a token has one after the other, to the DER form
 * that OpenSSL expects. Returns the length, or 0 if the signature doesn't fit the key. */
static size_t signature_to_der(const struct public_key *k, struct slice signature, uint8_t to[SIGNATURE_MAX])
{
    ECDSA_SIG *s = ECDSA_SIG_new();
    uint8_t *at = to;
    int len = 0;

    if (signature.len == 2 * k->half && ECDSA_SIG_set0(s, BN_bin2bn(signature.p, (int)k->half, NULL),
                                                       BN_bin2bn(signature.p + k->half, (int)k->half, NULL)))
        len = i2d_ECDSA_SIG(s, &at);
    ECDSA_SIG_free(s);
    return len > 0 ? (size_t)len : 0;
}

bool signature_is_valid(const struct public_key *k, struct slice algorithm, struct slice text,
                        struct slice signature)
{
    static const struct {
        const char *name;
        size_t half;
        const EVP_MD *(*digest)(void);
    } known[] = {{"RS256", 0, EVP_sha256},  {"RS384", 0, EVP_sha384},  {"RS512", 0, EVP_sha512},
                 {"ES256", 32, EVP_sha256}, {"ES384", 48, EVP_sha384}, {"ES512", 66, EVP_sha512}};
    uint8_t der[SIGNATURE_MAX];
    const EVP_MD *digest = NULL;

    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
        if (slice_eq(algorithm, SLICE(known[i].name)) && known[i].half == k->half)
            digest = known[i].digest();
    if (digest && k->half)
        signature = slice_of(der, signature_to_der(k, signature, der));
    if (!digest || signature.len == 0)
        return false;

    EVP_MD_CTX *ctx = EVP_MD_CTX_new();
    const bool ok = EVP_DigestVerifyInit(ctx, NULL, digest, NULL, k->key) == 1 &&
                    EVP_DigestVerify(ctx, signature.p, signature.len, text.p, text.len) == 1;

    EVP_MD_CTX_free(ctx);
    ERR_clear_error();
    return ok;
}
