/* Tests the built-in certificate authority, which secures a node with one flag. */
#include "base/crypto/crypto.h"
#include "tests/check.h"

enum { NOW_S = 1767225600 };

struct authority {
    struct heap *heap;
    struct bytes pem, key, certificate, trusted;
};

static struct authority authority_new(void)
{
    struct authority a = {.heap = heap_new(true)};

    bytes_init(&a.pem, a.heap);
    bytes_init(&a.key, a.heap);
    bytes_init(&a.certificate, a.heap);
    bytes_init(&a.trusted, a.heap);
    authority_create("test", NOW_S, &a.pem);
    return a;
}

static void authority_drop(struct authority *a)
{
    bytes_drop(&a->pem);
    bytes_drop(&a->key);
    bytes_drop(&a->certificate);
    bytes_drop(&a->trusted);
    heap_drop(a->heap);
}

static bool has(const struct bytes *text, const char *word)
{
    return memmem(text->p, text->len, word, strlen(word)) != NULL;
}

/* The public certificate that is extracted from the certificate authority's PEM file doesn't contain the private key. */
TEST(certificate, public_certificate_has_no_private_key)
{
    struct authority a = authority_new();

    CHECK(has(&a.pem, "PRIVATE KEY"));
    CHECK(authority_certificate(bytes_slice(&a.pem), &a.trusted));
    CHECK(has(&a.trusted, "BEGIN CERTIFICATE") && !has(&a.trusted, "PRIVATE KEY"));
    authority_drop(&a);
}

/* If the certificate authority's PEM file is damaged or a host's IP address is invalid, the certificate functions return an error. */
TEST(certificate, invalid_input_is_rejected)
{
    struct authority a = authority_new();
    uint8_t secret[DIGEST_MAX];

    CHECK(authority_issue(bytes_slice(&a.pem), "node", "DNS:a.example,IP:10.0.0.1", NOW_S, &a.key,
                          &a.certificate));
    CHECK(!authority_issue(bytes_slice(&a.pem), "node", "IP:300.0.0.1", NOW_S, &a.key, &a.certificate));
    CHECK(!authority_issue(SLICE("nonsense"), "node", "DNS:a", NOW_S, &a.key, &a.certificate));
    CHECK(!authority_certificate(slice_of(a.pem.p, a.pem.len / 2), &a.trusted));
    CHECK(!authority_derive_secret(SLICE(""), "admin", secret));
    authority_drop(&a);
}

/* Passwords are derived from the certificate authority's PEM file. The same authority and user name always give the same password; another
 * authority or name gives a different one. */
TEST(certificate, same_authority_derives_the_same_secret)
{
    struct authority a = authority_new(), b = authority_new();
    uint8_t one[DIGEST_MAX], same[DIGEST_MAX], other[DIGEST_MAX], foreign[DIGEST_MAX];
    const size_t len = digest_len(DIGEST_SHA256);

    CHECK(authority_derive_secret(bytes_slice(&a.pem), "admin", one));
    bytes_add(&a.pem, "\n", 1); /* an editor may add a newline */
    CHECK(authority_derive_secret(bytes_slice(&a.pem), "admin", same));
    CHECK(authority_derive_secret(bytes_slice(&a.pem), "node", other));
    CHECK(authority_derive_secret(bytes_slice(&b.pem), "admin", foreign));
    CHECK(memcmp(one, same, len) == 0);
    CHECK(memcmp(one, other, len) != 0 && memcmp(one, foreign, len) != 0);
    authority_drop(&a);
    authority_drop(&b);
}
