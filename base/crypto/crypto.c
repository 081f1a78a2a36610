#include "base/crypto/crypto.h"
#include "base/check.h"
#include <openssl/evp.h>
#include <openssl/hmac.h>

static const EVP_MD *openssl_digest(enum digest d)
{
    return d == DIGEST_SHA512 ? EVP_sha512() : EVP_sha256();
}

size_t digest_len(enum digest d)
{
    return d == DIGEST_SHA512 ? 64 : 32;
}

void digest_make(enum digest d, struct slice in, uint8_t *to)
{
    ASSERT(EVP_Digest(in.p, in.len, to, NULL, openssl_digest(d), NULL));
}

void hmac_make(enum digest d, struct slice key, struct slice in, uint8_t *to)
{
    const uint8_t *key_bytes = key.len ? key.p : (const uint8_t *)""; /* OpenSSL takes NULL as no key. */

    ASSERT(HMAC(openssl_digest(d), key_bytes, (int)key.len, in.p, in.len, to, NULL));
}

void password_stretch(enum digest d, struct slice password, struct slice salt, int iterations, uint8_t *to)
{
    ASSERT(iterations > 0 &&
           PKCS5_PBKDF2_HMAC((const char *)password.p, (int)password.len, salt.p, (int)salt.len, iterations,
                             openssl_digest(d), (int)digest_len(d), to));
}

void scram_keys_make(enum digest d, struct slice stretched, uint8_t *stored, uint8_t *server)
{
    uint8_t client[DIGEST_MAX];

    hmac_make(d, stretched, SLICE("Client Key"), client);
    digest_make(d, slice_of(client, digest_len(d)), stored);
    hmac_make(d, stretched, SLICE("Server Key"), server);
}

bool secret_eq(struct slice a, struct slice b)
{
    volatile uint8_t differs = a.len != b.len; /* volatile, so that the compiler can't end the loop early */

    for (size_t i = 0; i < a.len && i < b.len; i++)
        differs |= a.p[i] ^ b.p[i];
    return !differs;
}

/* Base64 writes three bytes as four of these digits, of six bits each. '=' fills up the last four. */
static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void base64_add(struct bytes *to, struct slice in)
{
    for (size_t i = 0; i < in.len; i += 3) {
        const size_t n = min(in.len - i, 3);
        char four[4] = {'=', '=', '=', '='};
        uint32_t bits = 0;

        for (size_t j = 0; j < n; j++)
            bits |= (uint32_t)in.p[i + j] << (16 - 8 * j);
        for (size_t j = 0; j <= n; j++)
            four[j] = digits[bits >> (18 - 6 * j) & 63];
        bytes_add(to, four, 4);
    }
}

/* Returns -1 if `c` is no digit. The URL-safe alphabet has '-' and '_' in place of '+' and '/'. */
static int base64_digit_value(uint8_t c)
{
    const char *at = c ? strchr(digits, c) : NULL;

    if (at)
        return (int)(at - digits);
    if (c == '-')
        return 62;
    return c == '_' ? 63 : -1;
}

struct slice base64_read(struct arena *a, struct slice text)
{
    uint32_t v = 0;
    size_t bits = 0; /* how many of the lowest bits of `v` aren't in `out` yet */

    while (text.len > 0 && text.p[text.len - 1] == '=')
        text.len--;
    if (text.len % 4 == 1) /* One digit alone doesn't make a byte. */
        return SLICE_NULL;

    struct slice out = slice_of(arena_alloc(a, text.len * 3 / 4 + 1), 0);

    for (size_t i = 0; i < text.len && out.p; i++) {
        int d = base64_digit_value(text.p[i]);

        if (d < 0)
            return SLICE_NULL;
        v = v << 6 | (uint32_t)d;
        bits += 6;
        if (bits < 8)
            continue;
        bits -= 8;
        out.p[out.len++] = (uint8_t)(v >> bits);
    }
    return out;
}
