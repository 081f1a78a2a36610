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
    ASSERT(
        HMAC(openssl_digest(d), key.len ? key.p : (const uint8_t *)"", (int)key.len, in.p, in.len, to, NULL));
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
    volatile uint8_t differs = a.len != b.len;

    for (size_t i = 0; i < a.len && i < b.len; i++)
        differs |= a.p[i] ^ b.p[i];
    return !differs;
}

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void base64_add(struct bytes *to, struct slice in)
{
    for (size_t i = 0; i < in.len; i += 3) {
        size_t n = min(in.len - i, 3);
        uint32_t v =
            (uint32_t)in.p[i] << 16 | (n > 1 ? (uint32_t)in.p[i + 1] << 8 : 0) | (n > 2 ? in.p[i + 2] : 0);
        char four[4] = {digits[v >> 18], digits[v >> 12 & 63], n > 1 ? digits[v >> 6 & 63] : '=',
                        n > 2 ? digits[v & 63] : '='};

        bytes_add(to, four, 4);
    }
}

static int base64_digit_value(uint8_t c)
{
    const char *at = c ? strchr(digits, c) : NULL;

    return at ? (int)(at - digits) : c == '-' ? 62 : c == '_' ? 63 : -1;
}

struct slice base64_read(struct arena *a, struct slice text)
{
    struct slice out;
    uint32_t v = 0;
    size_t bits = 0;

    while (text.len > 0 && text.p[text.len - 1] == '=')
        text.len--;
    if (text.len % 4 == 1)
        return SLICE_NULL;
    out = slice_of(arena_alloc(a, text.len * 3 / 4 + 1), 0);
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
